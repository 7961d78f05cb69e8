use std::fmt;

use prometheus_client::encoding::{
    DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, EncodeMetric,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use votequorum::NodeId;

use crate::state::Config;

/// The names of labels, with their values.
pub(super) type Labels<const N: usize> = [(&'static str, String); N];

/// Where metrics are written, each with its samples. One without samples is left out.
#[derive(Debug)]
pub(super) struct Page<'a>(pub(super) DescriptorEncoder<'a>);

impl Page<'_> {
    pub(super) fn gauge<const N: usize, V: EncodeGaugeValue>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<N>, V)>,
    ) -> fmt::Result {
        let samples = samples.into_iter().map(|(labels, value)| (labels, ConstGauge::new(value)));
        self.metric(name, help, MetricType::Gauge, samples)
    }

    /// `name` is without the suffix `_total`, which is added.
    pub(super) fn counter<const N: usize, V: EncodeCounterValue>(
        &mut self,
        name: &str,
        help: &str,
        samples: impl IntoIterator<Item = (Labels<N>, V)>,
    ) -> fmt::Result {
        let samples = samples.into_iter().map(|(labels, value)| (labels, ConstCounter::new(value)));
        self.metric(name, help, MetricType::Counter, samples)
    }

    fn metric<const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        kind: MetricType,
        samples: impl Iterator<Item = (Labels<N>, impl EncodeMetric)>,
    ) -> fmt::Result {
        let mut samples = samples.peekable();
        if samples.peek().is_none() {
            return Ok(());
        }
        let mut metric = self.0.encode_descriptor(name, help, None, kind)?;
        samples.try_for_each(|(labels, value)| value.encode(metric.encode_family(&labels)?))
    }
}

/// The labels of a node, which are the same in all metrics.
pub(super) fn node_labels(id: NodeId, config: &Config) -> Labels<2> {
    [("node_id", id.to_string()), ("node", config.name(id))]
}
