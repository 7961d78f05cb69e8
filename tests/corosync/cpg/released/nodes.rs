//! A watch built from the released commit: `nodes SERVICE`. It prints the number of nodes at each change.

use corosync_cmap::{Client, Error, Nodes};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let args: Vec<_> = std::env::args().collect();
    let client = Client::builder().service(&args[1]).connect().await?;
    let mut watch = client.watch_nodes().await?;
    loop {
        println!("{:?}", watch.last().known().map(Nodes::len));
        watch.changed().await?;
    }
}
