//! HTTP connections, bounded in number and time. Each serves one request.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use rustix::process::{Resource, getrlimit};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};

use crate::log;

const MAX_CONNECTIONS: usize = 128;

const MAX_HEADER_BYTES: usize = 32 * 1024;

/// How long a client has to send its request, and again to read the response.
const IO_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a client has to send its request while another waits for a slot.
const CROWDED_TIMEOUT: Duration = Duration::from_millis(250);

pub(super) async fn serve(
    listener: TcpListener,
    router: Router,
    scrape_timeout: Duration,
) -> Infallible {
    let descriptors = getrlimit(Resource::Nofile).current.and_then(|limit| limit.try_into().ok());
    let limit = (descriptors.unwrap_or(usize::MAX) / 4).clamp(1, MAX_CONNECTIONS);
    let slots = Arc::new(Semaphore::new(limit));
    let is_crowded = watch::Sender::new(false);
    let mut has_warned = false;
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                log::warn(format_args!("cannot accept a connection: {error}"));
                sleep(Duration::from_secs(1)).await;
                continue;
            }
        };
        if slots.available_permits() == 0 {
            is_crowded.send_replace(true);
            if !std::mem::replace(&mut has_warned, true) {
                log::warn(format_args!("reached {limit} HTTP connections; closing idle ones"));
            }
        }
        let slot = Arc::clone(&slots).acquire_owned().await;
        is_crowded.send_replace(false);
        let serving = serve_one(stream, router.clone(), is_crowded.subscribe());
        tokio::spawn(async move {
            let _slot = slot;
            timeout(2 * IO_TIMEOUT + scrape_timeout, serving).await
        });
    }
}

async fn serve_one(stream: TcpStream, router: Router, mut is_crowded: watch::Receiver<bool>) {
    let (router, has_request) = (TowerToHyperService::new(router), AtomicBool::new(false));
    let service = service_fn(|request| {
        has_request.store(true, Ordering::Relaxed);
        router.call(request)
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IO_TIMEOUT)
        .max_buf_size(MAX_HEADER_BYTES)
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), service);
    let is_evicted = async {
        sleep(CROWDED_TIMEOUT).await;
        is_crowded.wait_for(|is_crowded| *is_crowded).await.is_ok()
            && !has_request.load(Ordering::Relaxed)
    };
    tokio::select! {
        biased;
        _ = connection => {}
        true = is_evicted => {}
    }
}
