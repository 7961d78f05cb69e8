//! `--record`: a proxy between the checks and both daemons.

use std::fs::File;
use std::io;
use std::path::Path;

use confd_ha::{Builder, Endpoint};
use futures::FutureExt;
use quorate_fixtures::captures::Recording;
use quorate_fixtures::record::Proxy;
use quorate_fixtures::replay::Place;
use tempfile::TempDir;
use tokio::net::lookup_host;

use crate::failure::{Exit, Failure};
use crate::log;

pub(super) struct Recorder<'a> {
    file: &'a Path,
    proxy: Proxy,
    /// Holds the proxy's sockets.
    directory: TempDir,
}

impl<'a> Recorder<'a> {
    /// Returns the recorder, and builders that connect through it.
    pub(super) async fn start(
        file: &'a Path,
        builders: [Builder; 2],
    ) -> Result<(Self, [Builder; 2]), Failure> {
        let mut recorder = Self { file, proxy: Proxy::new(), directory: tempfile::tempdir()? };
        let [first, second] = builders;
        let builders = [recorder.forward(1, first).await?, recorder.forward(2, second).await?];
        // Fails before the daemons are touched, and keeps an older recording until there is a new one.
        let writable = File::options().create(true).append(true).open(file);
        writable.map_err(|error| Failure::from(error).about(file.display()))?;
        Ok((recorder, builders))
    }

    /// Puts the proxy in front of the first of a daemon's addresses that accepts a connection.
    async fn forward(&mut self, number: u8, builder: Builder) -> Result<Builder, Failure> {
        let unreachable = |text: String| {
            Failure::without_code(Exit::NotThere, text).about(format_args!("daemon {number}"))
        };
        // A builder keeps an invalid address to itself until it is used, and selects the default.
        drop(builder.clone().events()?);
        let socket = self.directory.path().join(number.to_string());
        let places = resolve(builder.selected_endpoint()).await;
        let mut errors = Vec::new();
        for place in places.map_err(|error| unreachable(error.to_string()))? {
            match self.proxy.confd(place, Place::Unix(socket.clone())).await {
                Ok(_) => return Ok(builder.unix(socket)),
                Err(error) => errors.push(error.to_string()),
            }
        }
        Err(unreachable(errors.join("; ")))
    }

    pub(super) fn finish(self) -> Result<(), Failure> {
        if let Some(reason) = self.proxy.stopped().now_or_never() {
            log::warn(format_args!("{reason}; the rest of the run is not in the file"));
        }
        let mut recording = self.proxy.finish();
        if let Recording::Confd(capture) = &mut recording {
            capture.scenario = "conformance".into();
            capture.client = concat!("quorate ", env!("CARGO_PKG_VERSION")).into();
        }
        recording.save(self.file).map_err(|error| Failure::without_code(Exit::Failed, error))
    }
}

async fn resolve(endpoint: &Endpoint) -> io::Result<Vec<Place>> {
    let alternatives = match endpoint {
        Endpoint::FirstOf(alternatives) => alternatives.as_slice(),
        single => std::slice::from_ref(single),
    };
    let mut places = Vec::new();
    for alternative in alternatives {
        match alternative {
            Endpoint::Unix(path) => places.push(Place::Unix(path.clone())),
            Endpoint::Tcp { host, port } => {
                places.extend(lookup_host((host.as_str(), *port)).await?.map(Place::Tcp));
            }
            other => return Err(io::Error::other(format!("cannot record {other}"))),
        }
    }
    Ok(places)
}
