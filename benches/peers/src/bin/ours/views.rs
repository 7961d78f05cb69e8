use bytes::Bytes;
use corosync_cpg::view::{Event, Group, SendError};
use serde_json::Value;

use crate::Outcome;
use crate::groups::{ENDED, GROUP, Load};
use crate::meter::Meter;

/// Sends as fast as the group accepts, until all messages have arrived.
pub(crate) async fn flood(load: Load) -> Outcome<Value> {
    let payload = Bytes::from(vec![0; load.size]);
    let mut group = Group::join(GROUP).await?;
    let mut meter = Meter::new();
    let (mut unsent, mut came) = (0, 0);
    while came < load.total {
        match group.next().await.ok_or(ENDED)?? {
            Event::View(view) => group.share(view.id, Bytes::new())?,
            Event::States(view, _) if view.members.len() == load.members => {
                (unsent, came) = (load.send, 0);
                meter.start();
            }
            Event::Message(_) => came += 1,
            Event::Ended => unsent = 0,
            _ => {}
        }
        while unsent > 0 {
            match group.send(payload.clone()) {
                Ok(()) => unsent -= 1,
                Err(SendError::Full) => break,
                Err(error) => return Err(error.into()),
            }
        }
    }
    meter.stop();
    Ok(meter.line(load.total))
}

/// Shares a state as long as this member's messages together, and waits for all states.
pub(crate) async fn state(load: Load) -> Outcome<Value> {
    let state = Bytes::from(vec![1; load.send as usize * load.size]);
    let mut group = Group::join(GROUP).await?;
    let mut meter = Meter::new();
    loop {
        match group.next().await.ok_or(ENDED)?? {
            Event::View(view) if view.members.len() == load.members => {
                meter.start();
                group.share(view.id, state.clone())?;
            }
            Event::States(_, states) => {
                meter.stop();
                let bytes: usize = states.values().map(Bytes::len).sum();
                return Ok(meter.line((bytes / load.size) as u64));
            }
            _ => {}
        }
    }
}
