//! A running exporter, and a parser for its metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use quorate_fixtures::live::{Namespace, wait_until};
use quorate_tests::process::Running;

use crate::support::quorate;

/// An exporter that listens on an ephemeral port.
pub(crate) struct Exporter<'a> {
    process: Running,
    address: String,
    /// The exporter's network namespace, if it differs from the test's.
    namespace: Option<&'a Namespace>,
}

impl<'a> Exporter<'a> {
    pub(crate) fn start(words: &str) -> Self {
        Self::started("127.0.0.1:0", words, None)
    }

    pub(crate) fn start_in(namespace: &'a Namespace, words: &str) -> Self {
        namespace.run(|| Self::started(":0", words, Some(namespace)))
    }

    fn started(listen: &str, words: &str, namespace: Option<&'a Namespace>) -> Self {
        let mut process =
            Running::start(&mut quorate(&format!("exporter --listen {listen} {words}")));
        let line = process.line().expect("the exporter prints its address");
        let address =
            line.strip_prefix("serving http://").and_then(|url| url.strip_suffix("/metrics"));
        let address = address.unwrap_or_else(|| panic!("no address: {line}")).to_owned();
        Self { process, address, namespace }
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Sends a GET request with one header line.
    pub(crate) fn get(&self, path: &str, header: &str) -> Response {
        let get = || {
            let mut stream = TcpStream::connect(&self.address).unwrap();
            stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
            write!(stream, "GET {path} HTTP/1.0\r\n{header}\r\n\r\n").unwrap();
            let mut response = String::new();
            stream.read_to_string(&mut response).expect("the exporter responds");
            response
        };
        let response = self.namespace.map_or_else(get, |namespace| namespace.run(get));
        let (head, body) = response.split_once("\r\n\r\n").expect("the response has headers");
        Response { head: head.to_lowercase(), body: body.to_owned() }
    }

    pub(crate) fn scrape(&self) -> Metrics {
        let response = self.get("/metrics", "accept: */*");
        assert!(response.head.starts_with("http/1.0 200"), "{}", response.head);
        Metrics::parse(&response.body)
    }

    /// Scrapes once the background task has seen the first membership.
    pub(crate) fn scrape_all(&self) -> Metrics {
        wait_until("the membership is seen", || {
            self.scrape().types.contains_key("quorate_nodes_left_total")
        });
        self.scrape()
    }

    /// Sends SIGTERM, and returns the exit code.
    pub(crate) fn terminate(mut self) -> Option<i32> {
        self.process.terminate();
        self.process.wait()
    }
}

/// An HTTP response.
pub(crate) struct Response {
    /// The status line and the headers, in lower case.
    pub(crate) head: String,
    pub(crate) body: String,
}

type Labels = BTreeMap<String, String>;

/// The metrics of one scrape.
#[derive(Debug)]
pub(crate) struct Metrics {
    /// The type of each metric.
    pub(crate) types: BTreeMap<String, String>,
    samples: Vec<(String, Labels, f64)>,
}

impl Metrics {
    pub(crate) fn parse(text: &str) -> Self {
        let types = text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
        let types = types.map(|(name, kind)| (name.to_owned(), kind.to_owned())).collect();
        let samples = text.lines().filter(|line| !line.starts_with('#')).map(sample).collect();
        Self { types, samples }
    }

    /// Returns the value of the sample with these labels. Panics if several match.
    pub(crate) fn value(&self, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
        let has_labels = |all: &Labels| {
            labels.iter().all(|(key, value)| all.get(*key).is_some_and(|found| found == value))
        };
        let mut samples =
            self.samples.iter().filter(|(metric, all, _)| metric == name && has_labels(all));
        let value = samples.next().map(|(_, _, value)| *value);
        assert!(samples.next().is_none(), "{name} has several values for {labels:?}: {self:?}");
        value
    }

    /// Returns the names of a metric's labels, without a histogram's `le`.
    pub(crate) fn labels(&self, name: &str) -> BTreeSet<&str> {
        let samples = self
            .samples
            .iter()
            .filter(|(metric, ..)| metric == name || metric.strip_suffix("_count") == Some(name));
        samples.flat_map(|(_, labels, _)| labels.keys().map(String::as_str)).collect()
    }
}

/// Reads `name{key="value",key="value"} 1`.
fn sample(line: &str) -> (String, Labels, f64) {
    let (name, value) = line.rsplit_once(' ').unwrap_or_else(|| panic!("no sample: {line}"));
    let (name, labels) = name.split_once('{').unwrap_or((name, "}"));
    let labels = labels.strip_suffix('}').unwrap().split("\",").filter(|label| !label.is_empty());
    let labels = labels.map(|label| {
        let (key, value) = label.split_once("=\"").unwrap_or_else(|| panic!("no label: {line}"));
        (key.to_owned(), value.trim_end_matches('"').to_owned())
    });
    (name.to_owned(), labels.collect(), value.parse().unwrap())
}
