//! A replicated counter. Run it once on every node: each line of standard input adds one.
//! Answers never contradict each other while a replica that has the latest sum keeps running, each
//! node has one vote, and the expected votes count all nodes. Lowering them, by hand or through
//! `last_man_standing` or `allow_downscale`, lets a stale replica answer.
//! The guide, "Replicated state", explains when a side may answer.

use std::{collections::VecDeque, error::Error};

use corosync_cpg::view::{Event, Group};
use tokio::sync::{mpsc, oneshot};

/// Gets the sum, or `None` if this replica must not answer. Dropped if the outcome is unknown.
pub(crate) type Add = oneshot::Sender<Option<u64>>;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let (adds, requests) = mpsc::channel::<Add>(1);
    std::thread::spawn(move || {
        for _ in std::io::stdin().lines() {
            let (add, sum) = oneshot::channel();
            let _ = adds.blocking_send(add);
            match sum.blocking_recv() {
                Ok(Some(sum)) => println!("{sum}"),
                Ok(None) => println!("this side must not answer"),
                Err(_) => println!("something has changed: one may have been added or not"),
            }
        }
    });
    run(Group::join("counter").await?, votequorum::Client::builder(), requests).await
}

pub(crate) async fn run(
    mut group: Group,
    votes: votequorum::Builder,
    mut requests: mpsc::Receiver<Add>,
) -> Result<(), Box<dyn Error>> {
    let votes = votes.reconnect(votequorum::Reconnect::new().including_first());
    let votes = votes.call_timeout(None).connect().await?;
    let (mut sum, mut base, mut in_sync, mut serving) = (0_u64, 0, false, false);
    let mut waiting = VecDeque::new();
    loop {
        tokio::select! {
            Some(add) = requests.recv() => match serving && group.send("add").is_ok() {
                true => waiting.push_back(add),
                false => _ = add.send(None),
            },
            Some(event) = group.next() => match event? {
                Event::View(view) => group.share(view.id, format!("{sum} {in_sync}"))?,
                Event::States(view, states) => {
                    let mut weight = 0;
                    for (member, state) in &states {
                        let state = std::str::from_utf8(state)?;
                        let (theirs, in_sync) = state.split_once(' ').ok_or("invalid state")?;
                        sum = sum.max(theirs.parse()?);
                        // A restarted replica has forgotten what it confirmed. Node 1 breaks ties.
                        if in_sync.parse()? {
                            weight += 2 + usize::from(member.node.get() == 1);
                        }
                    }
                    // This fails only if corosync is gone, which ends the view.
                    let Ok(info) = votes.local_info().await else { continue };
                    let nodes = info.highest_expected.saturating_sub(info.qdevice_votes) as usize;
                    serving = view.quorate && (weight > nodes || states.len() >= nodes);
                    (base, in_sync) = (sum, in_sync || serving);
                }
                Event::Message(_) => sum += 1,
                Event::Confirmed { position, .. } => {
                    _ = waiting.pop_front().map(|add| add.send(Some(base + position + 1)));
                }
                Event::Ended => (serving, waiting) = (false, VecDeque::new()),
                _ => {}
            },
        }
    }
}
