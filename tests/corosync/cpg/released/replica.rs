//! A replica built from the released commit: `replica SERVICE UID`. It appends each line of its input to
//! the state, and prints the result. An empty line reads the state.

use corosync_cpg::ConnectOptions;
use corosync_cpg::view::{Group, StateMachine};

type Error = Box<dyn std::error::Error + Send + Sync>;

struct Text(String);

impl StateMachine for Text {
    type Output = String;

    fn apply(&mut self, command: &[u8]) -> String {
        self.0.push_str(&String::from_utf8_lossy(command));
        self.0.clone()
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.clone().into()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), Error> {
        self.0 = String::from_utf8(snapshot.to_vec())?;
        Ok(())
    }
}

#[tokio::main(worker_threads = 1)]
async fn main() -> Result<(), Error> {
    let args: Vec<_> = std::env::args().collect();
    let options = ConnectOptions::new(&args[1]).server_uids([args[2].parse()?]);
    let replica = Group::builder().connect_options(options).replica("g", Text(String::new())).await?;
    for line in std::io::stdin().lines() {
        let outcome = match line?.as_str() {
            "" => replica.read(|text| text.0.clone()).await,
            command => replica.submit(command).await,
        };
        match outcome {
            Ok(text) => println!("ok {text}"),
            Err(error) => println!("{error}"),
        }
    }
    Ok(())
}
