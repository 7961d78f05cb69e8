use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use quorate_fixtures::live::skip;

/// A client built against libqb.
pub(crate) struct Judge {
    client: PathBuf,
}

impl Judge {
    /// The judge, if it is installed; prints a message if not, and fails if it is required.
    pub(crate) fn get() -> Option<&'static Self> {
        static JUDGE: OnceLock<Result<Judge, String>> = OnceLock::new();
        match JUDGE.get_or_init(Self::build) {
            Ok(judge) => Some(judge),
            Err(problem) => {
                skip(&format!("install gcc and libqb-dev: {problem}"));
                None
            }
        }
    }

    fn build() -> Result<Self, String> {
        let client = Path::new(env!("CARGO_TARGET_TMPDIR")).join("libqb-client");
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/libqb/client.c");
        let compiled = Command::new("gcc")
            .args(["-Wall", "-Wextra", "-O2", "-o"])
            .arg(&client)
            .args([source, "-lqb"])
            .output();
        match compiled {
            Ok(output) if output.status.success() => Ok(Self { client }),
            Ok(output) => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
            Err(error) => Err(format!("no gcc: {error}")),
        }
    }

    pub(crate) fn client(&self) -> &Path {
        &self.client
    }
}

/// Waits until no files are left that this process has made for this client. Other tests serve
/// their own clients meanwhile.
pub(crate) async fn wait_until_clean_of_client(client: u32) {
    let prefix = format!("qb-{}-{client}-", std::process::id());
    let deadline = Instant::now() + Duration::from_secs(10);
    while !files_with(&prefix).is_empty() {
        assert!(Instant::now() < deadline, "{:?}", files_with(&prefix));
        // The task that removes them runs on this thread.
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Waits until no files are left that this server has made.
pub(crate) fn wait_until_clean_of(server: u32) {
    let deadline = Instant::now() + Duration::from_secs(10);
    while !files_of(server).is_empty() {
        assert!(Instant::now() < deadline, "{:?}", files_of(server));
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Removes what is left of a server that was killed.
pub(crate) fn remove_remains_of(server: u32) {
    for directory in files_of(server) {
        std::fs::remove_dir_all(directory).unwrap();
    }
}

fn files_of(server: u32) -> Vec<PathBuf> {
    files_with(&format!("qb-{server}-"))
}

fn files_with(prefix: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir("/dev/shm").unwrap().map(Result::unwrap);
    let matching = entries
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix))
        .map(|entry| entry.path());
    matching.collect()
}
