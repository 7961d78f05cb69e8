//! How the daemon is installed on this node, from the vendor's files and the parameters.

mod configuration;
mod owner;
mod reader;
mod unit;
mod variables;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use confd_ha::Endpoint;

pub(crate) use self::configuration::Configuration;
use self::configuration::last_change;
pub(crate) use self::owner::proven_owner;
use self::reader::Reader;
pub(crate) use self::variables::Variables;
use crate::database::{Database, Usage};
use crate::error::Error;
use crate::files::Inode;
use crate::flavour::Flavour;
use crate::process::Process;

const UNITS: &str = "/etc/systemd/system";

/// They name the configuration, to the Erlang runtime and to the vendor's command.
const CONF_OPTIONS: [&str; 3] = ["-conffile", "-c", "--conf"];

/// The value of `ipc_users` that turns the check of a TCP listener off.
pub(crate) const ANY_USER: &str = "any";

#[derive(Clone, Debug)]
pub(crate) struct Installation {
    /// `confd` or `ncs`.
    pub(crate) program: PathBuf,
    pub(crate) conf: PathBuf,
    pub(crate) configuration: Configuration,
    pub(crate) variables: Variables,
    /// `None` leaves it at the agent's own.
    pub(crate) work_dir: Option<PathBuf>,
    /// A name or a uid; `None` for root.
    pub(crate) user: Option<String>,
    /// Why the daemon must not be started as `user` or any other.
    pub(crate) user_conflict: Option<String>,
    /// The users that may listen at an endpoint, each a name or a uid: the proven owner of the database,
    /// the one that the vendor's files name, and those of the parameters `user` and `ipc_users`.
    pub(crate) users: Vec<String>,
    pub(crate) max_files: Option<u64>,
    /// Several if the choice depends on the daemon's version.
    pub(crate) endpoints: Vec<Endpoint>,
    /// One of them is NSO's default socket, although no parameter, variable or setting chooses it.
    pub(crate) guesses_socket: bool,
    pub(crate) access_file: Option<PathBuf>,
    pub(crate) database: Database,
    /// Where each setting comes from, by the name of its parameter, unless it is the default.
    pub(crate) origins: BTreeMap<&'static str, String>,
    /// The files that gave `variables`, in the order in which they apply.
    pub(crate) variable_files: Vec<PathBuf>,
    /// The first file that could not be read. It stops a start, but never a stop.
    pub(crate) error: Option<Arc<Error>>,
}

impl Installation {
    /// `directory` holds `bin`. `parameter` returns the resource's parameters, which take precedence.
    pub(crate) fn read(
        flavour: Flavour,
        directory: &Path,
        parameter: impl Fn(&str) -> Option<String>,
    ) -> Self {
        Reader::new(flavour, &parameter, Path::new(UNITS)).read(directory)
    }

    /// Reads only the [`users`](Self::users). Unlike [`read`](Self::read), this looks no name up.
    pub(crate) fn read_users(
        flavour: Flavour,
        directory: &Path,
        parameter: impl Fn(&str) -> Option<String>,
    ) -> Vec<String> {
        Reader::new(flavour, &parameter, Path::new(UNITS)).read_users(directory)
    }

    /// Replaces the endpoints with those that a running daemon was started with.
    pub(crate) fn restore_endpoints(&mut self, endpoints: Vec<Endpoint>) {
        if endpoints != self.endpoints {
            self.guesses_socket = is_socket_one_of_several(&endpoints);
            self.endpoints = endpoints;
        }
    }

    pub(crate) fn ipc_ports(&self) -> impl Iterator<Item = u16> {
        self.endpoints.iter().filter_map(|endpoint| match endpoint {
            Endpoint::Tcp { port, .. } => Some(*port),
            _ => None,
        })
    }

    /// A path in the configuration, if it is set and can be made absolute.
    pub(crate) fn file(&self, setting: &str) -> Option<PathBuf> {
        resolve(self.work_dir.as_deref(), Path::new(self.configuration.get(setting)?))
    }

    /// The file that the daemon was started with, which is [`conf`](Self::conf) unless it names another.
    fn conf_of(&self, daemon: Process) -> PathBuf {
        let found = named_conf(daemon).or_else(|| daemon.file(&self.conf));
        found.unwrap_or_else(|| self.conf.clone())
    }

    /// What that file says now, with the daemon's own environment. Blocks.
    pub(crate) fn configuration_of(&self, daemon: Process) -> Result<Configuration, Error> {
        Configuration::read(&self.conf_of(daemon), &daemon.variables().collect())
    }

    /// Whether that file is newer than the daemon. Blocks.
    pub(crate) fn has_changed_under(&self, daemon: Process) -> Result<bool, Error> {
        Ok(last_change(&self.conf_of(daemon))? + daemon.age()? > SystemTime::now())
    }

    /// Whether the daemon is known to have both another file and another database than the resource. Blocks.
    ///
    /// Neither tells alone: a file can be a copy, and its database can depend on the daemon's environment.
    pub(crate) fn is_foreign(&self, daemon: Process) -> bool {
        let Database { parameter, configured, .. } = &self.database;
        let own =
            Vec::from_iter(parameter.iter().chain(configured).filter_map(|path| Inode::of(path)));
        let is_other = |path| {
            daemon
                .file(path)
                .and_then(|found| Inode::of(&found))
                .is_some_and(|found| !own.contains(&found))
        };
        let settings = self.configuration_of(daemon).unwrap_or_default();
        let are_known = !own.is_empty() && settings.db_dirs().next().is_some();
        let has_other_file = Inode::of(&self.conf_of(daemon)) != Inode::of(&self.conf);
        has_other_file && are_known && settings.db_dirs().all(is_other)
    }

    /// The database as the running daemon uses it. Blocks.
    pub(crate) fn database_of(&self, daemon: Option<Process>) -> Database {
        let usage = daemon.map(|process| {
            let mut variables = self.variables.clone();
            variables.extend(process.variables());
            let configuration = Configuration::read(&self.conf, &variables).unwrap_or_default();
            let work_dir = process.work_dir();
            let directories = configuration.db_dirs().map(|it| resolve(work_dir.as_deref(), it));
            Usage { directories: directories.flatten().collect(), open_files: process.open_files() }
        });
        Database { usage: Some(usage.unwrap_or_default()), ..self.database.clone() }
    }

    /// The options with which the daemon is started in phase 0.
    pub(crate) fn start_options(&self, flavour: Flavour) -> Vec<String> {
        let text = |path: &Path| path.to_string_lossy().into_owned();
        let mut words = vec!["--start-phase0".to_owned(), "-c".to_owned(), text(&self.conf)];
        if flavour == Flavour::Nso {
            words.extend(self.work_dir.iter().flat_map(|path| ["--cd".to_owned(), text(path)]));
            let extra = self.variables.get("NCS_EXTRA_ARGS").and_then(|text| shlex::split(text));
            // It would restart a daemon that the agent has killed.
            words.extend(extra.into_iter().flatten().filter(|word| word != "--heart"));
        }
        words
    }
}

/// The configuration file on the daemon's command line.
pub(crate) fn named_conf(daemon: Process) -> Option<PathBuf> {
    let words = daemon.words();
    let named = words.array_windows().filter(|[option, _]| CONF_OPTIONS.contains(&&**option));
    named.map(|[_, path]| Path::new(path)).find_map(|path| daemon.file(path))
}

/// Where NSO listens from 6.7 on, unless it is told otherwise.
pub(crate) fn default_socket() -> Endpoint {
    Endpoint::Unix(Endpoint::NSO_LOCAL_SOCKET.into())
}

fn is_socket_one_of_several(endpoints: &[Endpoint]) -> bool {
    endpoints.len() > 1 && endpoints.contains(&default_socket())
}

fn resolve(work_dir: Option<&Path>, path: &Path) -> Option<PathBuf> {
    if path.is_absolute() { Some(path.to_owned()) } else { Some(work_dir?.join(path)) }
}

/// Reads `HOST[:PORT]`.
pub(crate) fn tcp(address: &str, default_port: u16) -> Option<Endpoint> {
    match Endpoint::parse_tcp(address)? {
        Endpoint::Tcp { host, port }
            if port == Flavour::Confd.port() && !address.ends_with(&format!(":{port}")) =>
        {
            Some(Endpoint::Tcp { host, port: default_port })
        }
        endpoint => Some(endpoint),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files;

    #[test]
    fn an_nso_system_install_needs_no_parameters() {
        let root = tempfile::tempdir().unwrap();
        let at = |path: &str| root.path().join(path);
        let write = |path: &str, text: &str| {
            let text = text.replace("ROOT", root.path().to_str().unwrap());
            files::replace(&at(path), text.as_bytes(), 0o644).unwrap();
        };
        write("opt/current/ncsrc", "if true; then NCS_DIR=ROOT/opt/current; fi; export NCS_DIR");
        write("opt/installdirs", "NCS_CONFIG_DIR=ROOT/etc\nNCS_RUN_DIR=ROOT/run\n");
        write("etc/ncs.systemd.conf", "NCS_EXTRA_ARGS=--heart --nolog\nCHECK=true\n");
        write("etc/ncs.conf", "<c><cdb><db-dir>${NCS_RUN_DIR}/cdb</db-dir></cdb></c>");
        write(
            "etc/ncs.conf.d/ipc.conf",
            "<ncs-config><ncs-ipc-access-check>\
             <enabled>${CHECK:-false}</enabled><filename>secret</filename></ncs-ipc-access-check></ncs-config>",
        );
        // In Cisco's examples, the root of a fragment is the section itself.
        write(
            "etc/ncs.conf.d/local.conf",
            "<ncs-local-ipc><enabled>true</enabled></ncs-local-ipc>",
        );
        write("run/cdb/A.cdb", "");
        let read = Installation::read(Flavour::Nso, &at("opt/current"), |_| None);
        assert!(read.error.is_none(), "{:?}", read.error);
        assert_eq!(read.database.configured, [at("run/cdb")]);
        assert_eq!(read.endpoints, [Endpoint::Unix("/tmp/nso/nso-ipc".into())]);
        assert_eq!(read.access_file, Some(at("run/secret")));
        let options = read.start_options(Flavour::Nso);
        assert_eq!(options[3..], ["--cd", at("run").to_str().unwrap(), "--nolog"]);
    }
}
