use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{Html, IntoResponse};
use axum::routing::get;
use prometheus_client::encoding::prometheus_text;
use quorate_codec::qb::CsError;
use serde_json::json;
use tokio::net::TcpListener;

use super::connections;
use super::metrics::Metrics;
use crate::failure::{Exit, Failure};
use crate::log;

const INDEX: &str = "<!doctype html><title>quorate exporter</title><h1>quorate exporter</h1><ul>\
    <li><a href=/metrics>/metrics</a>: what Prometheus reads\
    <li><a href=/-/ready>/-/ready</a>: whether corosync answers\
    <li><a href=/healthz>/healthz</a>: whether this program runs</ul>\n";

/// Listens at `ADDRESS:PORT`, or at `:PORT` of every address.
pub(super) async fn listen(address: &str) -> Result<TcpListener, Failure> {
    let port = address.strip_prefix(':').and_then(|port| port.parse::<u16>().ok());
    let listener = match port {
        // The second is for machines without IPv6.
        Some(port) => {
            let any: [SocketAddr; 2] =
                [(Ipv6Addr::UNSPECIFIED, port).into(), (Ipv4Addr::UNSPECIFIED, port).into()];
            TcpListener::bind(&any[..]).await
        }
        None => TcpListener::bind(address).await,
    };
    listener.map_err(|error| {
        let remedy = match error.kind() {
            io::ErrorKind::InvalidInput => {
                return Failure::usage(format!(
                    "--listen {address}: expected ADDRESS:PORT or :PORT"
                ));
            }
            io::ErrorKind::AddrInUse => "; another program listens there, choose another port",
            io::ErrorKind::AddrNotAvailable => "; this machine does not have that address",
            _ => "",
        };
        let text = format!("cannot listen at {address}: {error}{remedy}");
        Failure::new(Exit::Failed, CsError::Library, text)
    })
}

pub(super) async fn serve(
    listener: TcpListener,
    metrics: Metrics,
    as_json: bool,
) -> Result<(), Failure> {
    let url = format!("http://{}/metrics", listener.local_addr()?);
    log::line(if as_json {
        json!({ "serving": url }).to_string()
    } else {
        format!("serving {url}")
    });
    let scrape_timeout = metrics.timeout;
    let router = Router::new()
        .route("/", get(Html(INDEX)))
        .route("/metrics", get(scrape))
        .route("/-/ready", get(is_ready))
        .route("/healthz", get("ok\n"))
        .with_state(metrics);
    match connections::serve(listener, router, scrape_timeout).await {}
}

async fn scrape(State(metrics): State<Metrics>, headers: HeaderMap) -> impl IntoResponse {
    let text = metrics.text(patience(&headers)).await;
    ([(CONTENT_TYPE, prometheus_text::CONTENT_TYPE)], text)
}

/// How long Prometheus waits, less a part for the way.
fn patience(headers: &HeaderMap) -> Duration {
    let timeout = headers.get("X-Prometheus-Scrape-Timeout-Seconds");
    let timeout = timeout.and_then(|seconds| seconds.to_str().ok()?.parse().ok());
    let timeout = timeout.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    timeout.map_or(Duration::MAX, |timeout| timeout.mul_f64(0.9))
}

async fn is_ready(State(metrics): State<Metrics>) -> impl IntoResponse {
    match metrics.check().await {
        Ok(()) => (StatusCode::OK, "corosync answers\n".to_owned()),
        Err(silence) => (StatusCode::SERVICE_UNAVAILABLE, format!("{silence}\n")),
    }
}
