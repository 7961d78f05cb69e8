use std::fmt;
use std::time::Duration;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;

use super::page::Page;
use super::reading::Reading;
use super::silence::Silence;
use super::totem::Pauses;
use super::{config, links, rings, totem};

/// What one scrape has found.
#[derive(Debug)]
pub(super) struct Scrape {
    pub(super) quorate: Result<bool, Silence>,
    pub(super) reading: Reading,
    pub(super) pauses: Option<Pauses>,
    pub(super) took: Duration,
}

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Self { quorate, reading, pauses, took } = self;
        let mut page = Page(encoder);
        page.gauge(
            "quorate_up",
            "Whether corosync runs and answers.",
            [([], u32::from(quorate.is_ok()))],
        )?;
        page.gauge(
            "quorate_silent",
            "Whether there is a connection to corosync, but no answer in time.",
            [([], u32::from(*quorate == Err(Silence::Silent)))],
        )?;
        page.gauge(
            "ha_cluster_corosync_quorate",
            "Whether the partition of this node is quorate.",
            quorate.iter().map(|quorate| ([], u32::from(*quorate))),
        )?;
        if let Some(config) = &reading.config {
            config::encode(config, reading.links.is_some(), &mut page)?;
            if let Some(votes) = &reading.votes {
                votes.encode(config, &mut page)?;
            }
            if let Some(links) = &reading.links {
                links::encode(links, config, &mut page)?;
            }
            if let (Some(rings), Some(votes)) = (&reading.rings, &reading.votes) {
                rings::encode(rings, &votes.0, &mut page)?;
            }
        }
        if let Some(totem) = &reading.totem {
            totem::encode(totem, &mut page)?;
        }
        if let Some(pauses) = pauses {
            pauses.encode(&mut page)?;
        }
        if let Some(programs) = &reading.programs {
            programs.encode(&mut page)?;
        }
        let is_complete = quorate.is_ok() && reading.problem.is_none();
        let collector = || [("collector", "corosync".to_owned())];
        page.gauge(
            "ha_cluster_scrape_success",
            "Whether everything could be read.",
            [(collector(), u32::from(is_complete))],
        )?;
        page.gauge(
            "ha_cluster_scrape_duration_seconds",
            "How long it took to read corosync.",
            [(collector(), took.as_secs_f64())],
        )
    }
}
