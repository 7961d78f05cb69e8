//! A member built from the released commit: `member CPG QUORUM UID STATE_LEN`. In each view it shares a
//! state and sends one message.

use corosync_cpg::view::{Event, Group};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args: Vec<_> = std::env::args().collect();
    let cpg = corosync_cpg::Builder::new().service(&args[1]).server_uids([args[3].parse()?]);
    let quorum = corosync_quorum::Builder::new().service(&args[2]).server_uids([args[3].parse()?]);
    let mut group = Group::builder().cpg(cpg).quorum(quorum).join("g").await?;
    while let Some(event) = group.next().await {
        match event? {
            Event::View(view) => group.share(view.id, vec![1; args[4].parse()?])?,
            Event::States(..) => group.send("old")?,
            // Shows the others that it has received their message intact.
            Event::Message(message) if message.payload == vec![2; 100_000] => group.send("got it")?,
            _ => {}
        }
    }
    Ok(())
}
