use serde_json::Value;

use crate::Outcome;
use crate::meter::Meter;

/// N status commands, one after the other.
pub(crate) async fn rtt(address: &str, n: u64) -> Outcome<Value> {
    let client = confd_ha::Client::builder().tcp(address).token("token").connect().await?;
    client.status().await?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        client.status().await?;
    }
    meter.stop();
    Ok(meter.line(n))
}
