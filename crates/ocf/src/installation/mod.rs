//! How the daemon is installed on this node, from the vendor's files and the parameters.

mod configuration;
mod variables;

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use self::configuration::{Configuration, fragments};
pub(crate) use self::variables::Variables;
use crate::database::{Database, Usage};
use crate::error::Error;
use crate::files;
use crate::flavour::Flavour;
use crate::process::Process;

/// Where the daemon takes IPC connections.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) enum Endpoint {
    Tcp(String),
    Unix(PathBuf),
}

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
    pub(crate) max_files: Option<u64>,
    /// Two if the default applies, and depends on NSO's version.
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) access_file: Option<PathBuf>,
    pub(crate) database: Database,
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
        let path = |name: &str| parameter(name).map(PathBuf::from);
        let mut variables = Variables::new();
        let mut errors = Vec::new();
        let mut conf = path("conf").unwrap_or_else(|| directory.join(flavour.configuration()));
        if flavour == Flavour::Nso {
            for script in [directory.join("ncsrc"), directory.with_file_name("installdirs")] {
                errors.extend(variables::source(&script, &mut variables).err());
            }
            if let (None, Some(directory)) = (path("conf"), variables.get("NCS_CONFIG_DIR")) {
                conf = Path::new(directory).join("ncs.conf");
            }
        }
        let unit_file = Some(conf.with_file_name("ncs.systemd.conf")).filter(|file| file.exists());
        for file in unit_file.iter().chain(&path("env_file")) {
            match files::read(file) {
                Ok(Some(text)) => variables.extend(variables::assignments(&text)),
                Ok(None) => errors.push(Error::file(file)(ErrorKind::NotFound.into())),
                Err(error) => errors.push(error),
            }
        }
        let configuration = Configuration::read(&conf, &variables).map_err(|it| errors.push(it));
        let configuration = configuration.unwrap_or_default();

        let db_dir = configuration.get("cdb/dbdir").map(Path::new);
        let is_ours =
            parameter("start_command").is_none() && parameter("mode").as_deref() != Some("roles");
        let work_dir = path("work_dir").or_else(|| match (variables.get("NCS_RUN_DIR"), db_dir) {
            _ if !is_ours => None,
            // The daemon has been started in Pacemaker's directory, and has its database there.
            (_, Some(db_dir))
                if db_dir.is_relative() && db_dir.file_name().is_some() && db_dir.is_dir() =>
            {
                std::env::current_dir().ok()
            }
            (Some(run_dir), _) => Some(run_dir.into()),
            (None, _) => conf.parent().filter(|parent| parent.is_absolute()).map(Path::to_owned),
        });
        let resolve = |path: &Path| resolve(work_dir.as_deref(), path);
        let database = Database {
            parameter: path("db_dir"),
            configured: configuration.db_dirs().filter_map(resolve).collect(),
            volatile: configuration.volatile_by().is_some(),
            usage: None,
        };

        let unit = unit_settings(flavour);
        // The owner of existing data decides: any other user could not write it, or would spoil it.
        let owned = database.sample().or(unit_file).and_then(|file| file.metadata().ok());
        let owner = owned.map(|metadata| metadata.uid().to_string());
        let user = parameter("user").or(owner).or_else(|| unit.get("User").cloned());
        let max_files = parameter("max_files").or_else(|| unit.get("LimitNOFILE").cloned());
        let max_files = max_files.and_then(|text| text.split(':').next()?.parse().ok());

        let check = format!("{}ipcaccesscheck", flavour.command());
        let is_checked = configuration.flag(&format!("{check}/enabled")) == Some(true);
        let secret = configuration.get(&format!("{check}/filename")).filter(|_| is_checked);
        let endpoints = match (path("unix"), parameter("addr")) {
            (Some(path), _) => vec![Endpoint::Unix(path)],
            (None, Some(address)) => vec![Endpoint::Tcp(address)],
            (None, None) => endpoints(flavour, &configuration, &variables, work_dir.as_deref()),
        };
        Self {
            program: directory.join("bin").join(flavour.command()),
            access_file: path("access_file").or_else(|| resolve(Path::new(secret?))),
            user: user.filter(|user| user != "0" && user != "root"),
            max_files: max_files.or_else(|| (flavour == Flavour::Nso).then_some(65_535)),
            error: errors.into_iter().next().map(Arc::new),
            conf,
            configuration,
            variables,
            work_dir,
            endpoints,
            database,
        }
    }

    /// A path in the configuration, if it is set and can be made absolute.
    pub(crate) fn file(&self, setting: &str) -> Option<PathBuf> {
        resolve(self.work_dir.as_deref(), Path::new(self.configuration.get(setting)?))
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

fn resolve(work_dir: Option<&Path>, path: &Path) -> Option<PathBuf> {
    if path.is_absolute() { Some(path.to_owned()) } else { Some(work_dir?.join(path)) }
}

/// The settings of the daemon's systemd unit, which is disabled but still describes its needs.
fn unit_settings(flavour: Flavour) -> Variables {
    let unit = PathBuf::from(format!("/etc/systemd/system/{}.service", flavour.command()));
    let paths = [unit.clone()].into_iter().chain(fragments(&unit));
    paths
        .filter_map(|path| files::read(&path).ok()?)
        .flat_map(|it| variables::assignments(&it))
        .collect()
}

/// As for the daemon, the environment takes precedence over the configuration.
fn endpoints(
    flavour: Flavour,
    configuration: &Configuration,
    variables: &Variables,
    work_dir: Option<&Path>,
) -> Vec<Endpoint> {
    let variable = |name: &str| variables.get(&flavour.ipc_variable(name)).map(String::as_str);
    let setting =
        |name: &str| configuration.get(&format!("{}ipcaddress/{name}", flavour.command()));
    let port = variable("PORT").or_else(|| setting("port")).and_then(|port| port.parse().ok());
    let port = port.unwrap_or_else(|| flavour.port());
    let tcp = Endpoint::Tcp(match variable("ADDR").or_else(|| setting("ip")) {
        None | Some("0.0.0.0") => format!("127.0.0.1:{port}"),
        Some("::") => format!("[::1]:{port}"),
        Some(ip) if ip.contains(':') => format!("[{ip}]:{port}"),
        Some(ip) => format!("{ip}:{port}"),
    });
    let path = variable("PATH").or_else(|| configuration.get("ncslocalipc/path"));
    let path = Path::new(path.unwrap_or("/tmp/nso/nso-ipc"));
    let unix = Endpoint::Unix(resolve(work_dir, path).unwrap_or_else(|| path.to_owned()));
    match (variable("PATH"), variable("PORT"), configuration.flag("ncslocalipc/enabled")) {
        _ if flavour == Flavour::Confd => vec![tcp],
        (Some(_), ..) | (None, None, Some(true)) => vec![unix],
        (None, None, None) => vec![unix, tcp],
        _ => vec![tcp],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            "<c><ncs-local-ipc><enabled>true</enabled></ncs-local-ipc><ncs-ipc-access-check>\
             <enabled>${CHECK:-false}</enabled><filename>secret</filename></ncs-ipc-access-check></c>",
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
