//! Derives the installation from the parameters and the vendor's files.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use confd_ha::Endpoint;

use super::configuration::Configuration;
use super::owner::{doubt_about, proven_owner};
use super::unit::Unit;
use super::variables::{self, Variables};
use super::{ANY_USER, Installation, is_socket_one_of_several, resolve, tcp};
use crate::database::Database;
use crate::error::Error;
use crate::files;
use crate::flavour::Flavour;

/// A value, if a source has one, and what operators call that source.
type Candidate<T> = Option<(T, String)>;

pub(super) struct Reader<'a> {
    flavour: Flavour,
    parameter: &'a dyn Fn(&str) -> Option<String>,
    unit: Unit,
    variables: Variables,
    variable_files: Vec<PathBuf>,
    origins: BTreeMap<&'static str, String>,
    errors: Vec<Error>,
}

fn from<T>(value: Option<T>, source: impl ToString) -> Candidate<T> {
    value.map(|value| (value, source.to_string()))
}

impl<'a> Reader<'a> {
    pub(super) fn new(
        flavour: Flavour,
        parameter: &'a dyn Fn(&str) -> Option<String>,
        units: &Path,
    ) -> Self {
        let unit = Unit::read(&units.join(format!("{}.service", flavour.command())));
        let (variables, variable_files, origins, errors) = Default::default();
        Self { flavour, parameter, unit, variables, variable_files, origins, errors }
    }

    pub(super) fn read(mut self, directory: &Path) -> Installation {
        let flavour = self.flavour;
        let conf = self.read_variables(directory);
        let settings = self.settings(&conf);
        let work_dir = self.work_dir(&conf, &settings);
        let resolve = |path: &Path| resolve(work_dir.as_deref(), path);
        let database = self.database(&settings, work_dir.as_deref());
        let users = self.users(&conf, &database);
        let (user, user_conflict) = self.user(self.named_user(&conf), &database);
        let of_unit = from(self.unit.max_files.clone(), self.unit.path.display());
        let max_files = self.choose("max_files", [of_unit]);
        let max_files = max_files.and_then(|text: String| text.split(':').next()?.parse().ok());
        let check = format!("{}ipcaccesscheck", flavour.command());
        let is_checked = settings.flag(&format!("{check}/enabled")) == Some(true);
        let secret = settings.get(&format!("{check}/filename")).filter(|_| is_checked);
        let secret = from(secret.and_then(|path| resolve(Path::new(path))), "the configuration");
        let endpoints = self.endpoints(&settings, work_dir.as_deref());
        let is_socket_chosen = settings.flag("ncslocalipc/enabled") == Some(true)
            || settings.get("ncslocalipc/path").is_some();
        Installation {
            program: directory.join("bin").join(flavour.command()),
            access_file: self.choose("access_file", [secret]),
            guesses_socket: is_socket_one_of_several(&endpoints) && !is_socket_chosen,
            endpoints,
            user: user.filter(|user| !is_root(user)),
            max_files: max_files.or_else(|| (flavour == Flavour::Nso).then_some(65_535)),
            error: self.errors.into_iter().next().map(Arc::new),
            configuration: settings,
            variables: self.variables,
            variable_files: self.variable_files,
            origins: self.origins,
            conf,
            work_dir,
            user_conflict,
            users,
            database,
        }
    }

    pub(super) fn read_users(mut self, directory: &Path) -> Vec<String> {
        let conf = self.read_variables(directory);
        let settings = self.settings(&conf);
        let work_dir = self.work_dir(&conf, &settings);
        let database = self.database(&settings, work_dir.as_deref());
        self.users(&conf, &database)
    }

    fn users(&self, conf: &Path, database: &Database) -> Vec<String> {
        let listed = (self.parameter)("ipc_users").filter(|list| list != ANY_USER);
        let listed = listed.iter().flat_map(|list| list.split_whitespace()).map(str::to_owned);
        let owner = proven_owner(database).map(|uid| uid.to_string());
        let named = self.named_user(conf).map(|(user, _)| user);
        let users = [owner, (self.parameter)("user"), named].into_iter().flatten().chain(listed);
        // Root needs no lookup.
        users.map(|user| if is_root(&user) { "0".to_owned() } else { user }).collect()
    }

    /// The parameter, or else the first candidate that has a value.
    fn choose<T: From<String>>(
        &mut self,
        name: &'static str,
        others: impl IntoIterator<Item = Candidate<T>>,
    ) -> Option<T> {
        let parameter = from((self.parameter)(name).map(T::from), "the parameter");
        let (value, source) = parameter.or_else(|| others.into_iter().flatten().next())?;
        self.origins.insert(name, source);
        Some(value)
    }

    /// Whether the agent starts the daemon with the vendor's command.
    fn is_ours(&self) -> bool {
        (self.parameter)("start_command").is_none()
            && (self.parameter)("mode").as_deref() != Some("roles")
    }

    /// Returns the configuration file, which depends on some variables and locates others.
    fn read_variables(&mut self, directory: &Path) -> PathBuf {
        self.variables.clone_from(&self.unit.environment);
        self.variable_files.extend((!self.variables.is_empty()).then(|| self.unit.path.clone()));
        let mut named = None;
        if self.flavour == Flavour::Nso {
            // The scripts may run as root, so no file of the daemon's user has been read yet.
            let own_path = || crate::command::search_path().to_string_lossy().into_owned();
            let search_path = self.variables.get("PATH").cloned().unwrap_or_else(own_path);
            for script in [directory.join("ncsrc"), directory.with_file_name("installdirs")] {
                self.errors
                    .extend(variables::source(&script, &search_path, &mut self.variables).err());
                self.variable_files.extend(script.exists().then_some(script));
            }
            named = self.variables.get("NCS_CONFIG_DIR").map(|it| Path::new(it).join("ncs.conf"));
        }
        let conf = self.choose("conf", [from(named, "NCS_CONFIG_DIR")]);
        let conf = conf.unwrap_or_else(|| directory.join(self.flavour.configuration()));
        let mut paths = self.unit.environment_files.clone();
        paths.retain(|path| *path != systemd_conf(&conf));
        paths.push(systemd_conf(&conf));
        paths.retain(|path| path.exists());
        for path in paths.into_iter().chain((self.parameter)("env_file").map(PathBuf::from)) {
            match files::read(&path) {
                Ok(Some(text)) => self.variables.extend(variables::assignments(&text)),
                Ok(None) => self.errors.push(Error::file(&path)(ErrorKind::NotFound.into())),
                Err(error) => self.errors.push(error),
            }
            self.variable_files.push(path);
        }
        conf
    }

    fn settings(&mut self, conf: &Path) -> Configuration {
        let settings = Configuration::read(conf, &self.variables);
        settings.map_err(|error| self.errors.push(error)).unwrap_or_default()
    }

    fn database(&mut self, settings: &Configuration, work_dir: Option<&Path>) -> Database {
        Database {
            parameter: self.choose("db_dir", []),
            configured: settings.db_dirs().filter_map(|path| resolve(work_dir, path)).collect(),
            volatile: settings.volatile_by().is_some(),
            usage: None,
        }
    }

    fn work_dir(&mut self, conf: &Path, settings: &Configuration) -> Option<PathBuf> {
        let db_dir = settings.get("cdb/dbdir").map(Path::new);
        // The daemon has been started in Pacemaker's directory, and has its database there.
        let is_here =
            db_dir.is_some_and(|it| it.is_relative() && it.file_name().is_some() && it.is_dir());
        let candidates = [
            from(std::env::current_dir().ok().filter(|_| is_here), "the existing database"),
            from(self.variables.get("NCS_RUN_DIR").map(PathBuf::from), "NCS_RUN_DIR"),
            from(
                conf.parent().filter(|it| it.is_absolute()).map(Path::to_owned),
                "the directory of conf",
            ),
        ];
        let is_ours = self.is_ours();
        self.choose("work_dir", candidates.into_iter().filter(|_| is_ours))
    }

    fn named_user(&self, conf: &Path) -> Candidate<String> {
        // Root owns files of settings for whichever user.
        let of_file = owner(systemd_conf(conf)).filter(|(user, _)| !is_root(user));
        from(self.unit.user.clone(), format_args!("User in {}", self.unit.path.display()))
            .or(of_file)
    }

    /// The user, and why the daemon must not be started if the sources disagree. Any other user than
    /// the owner of the data could not write it, or would spoil it.
    fn user(
        &mut self,
        named: Candidate<String>,
        database: &Database,
    ) -> (Option<String>, Option<String>) {
        let sample = database.sample();
        let doubt = sample.as_deref().filter(|_| self.derives_user()).and_then(doubt_about);
        let of_data = sample.and_then(owner);
        let conflict = of_data.as_ref().zip(named.as_ref()).filter(|_| self.derives_user());
        let conflict = conflict.filter(|((owner, _), (user, _))| match uid(user) {
            Some(uid) => uid != *owner,
            None => is_root(owner),
        });
        let conflict = conflict.map(|((owner, data), (user, source))| {
            format!(
                "set the parameter user, or run chown: {data} is {owner}, but {source} is {user}"
            )
        });
        let of_data = of_data.filter(|(owner, _)| conflict.is_none() || !is_root(owner));
        let of_data = of_data.filter(|_| doubt.is_none());
        let conflict = conflict.or_else(|| doubt.filter(|_| named.is_none()));
        (self.choose("user", [of_data, named]), conflict)
    }

    /// Whether the agent starts the daemon as a user that the installation has to show.
    fn derives_user(&self) -> bool {
        self.is_ours() && (self.parameter)("user").is_none()
    }

    fn endpoints(&mut self, settings: &Configuration, work_dir: Option<&Path>) -> Vec<Endpoint> {
        let flavour = self.flavour;
        if let Some(path) = self.choose("unix", []) {
            return vec![Endpoint::Unix(path)];
        }
        if let Some(address) = self.choose::<String>("addr", []) {
            let endpoint = tcp(&address, flavour.port());
            let invalid = || Error::Installation(format!("addr {address:?} is not HOST:PORT"));
            self.errors.extend(endpoint.is_none().then(invalid));
            return Vec::from_iter(endpoint);
        }
        let variable =
            |name: &str| self.variables.get(&flavour.ipc_variable(name)).map(String::as_str);
        let setting = |name: &str| settings.get(&format!("{}ipcaddress/{name}", flavour.command()));
        let tcp = |ip: Option<&str>, port: Option<&str>| {
            let host = match ip {
                None | Some("0.0.0.0") => "127.0.0.1",
                Some("::") => "::1",
                Some(ip) => ip,
            };
            let port = port.and_then(|port| port.parse().ok()).unwrap_or_else(|| flavour.port());
            Endpoint::Tcp { host: host.to_owned(), port }
        };
        let unix = |path: &str| {
            Endpoint::Unix(resolve(work_dir, Path::new(path)).unwrap_or_else(|| path.into()))
        };
        if let Some(path) = variable("PATH").filter(|_| flavour == Flavour::Nso) {
            let endpoint = unix(path);
            self.origins.insert("unix", flavour.ipc_variable("PATH"));
            return vec![endpoint];
        }
        let local = unix(settings.get("ncslocalipc/path").unwrap_or(Endpoint::NSO_LOCAL_SOCKET));
        let configured = tcp(setting("ip"), setting("port"));
        let overridden = tcp(
            variable("ADDR").or_else(|| setting("ip")),
            variable("PORT").or_else(|| setting("port")),
        );
        let is_local = settings.flag("ncslocalipc/enabled");
        let mut endpoints = match if flavour == Flavour::Nso { is_local } else { Some(false) } {
            Some(true) => vec![local],
            Some(false) => vec![configured.clone()],
            None => vec![local, configured.clone()],
        };
        // Only some versions of the daemon let these variables override their configuration.
        let has_variable = variable("PORT").is_some() || overridden != configured;
        let source = if has_variable {
            endpoints.retain(|endpoint| *endpoint != overridden);
            endpoints.insert(0, overridden);
            format!("{}, then the configuration", flavour.ipc_variable("*"))
        } else {
            "the configuration and its defaults".to_owned()
        };
        self.origins.insert("addr", source);
        endpoints
    }
}

fn owner(path: PathBuf) -> Candidate<String> {
    let uid = path.metadata().ok().map(|file| file.uid().to_string());
    from(uid, format_args!("the owner of {}", path.display()))
}

fn systemd_conf(conf: &Path) -> PathBuf {
    conf.with_file_name("ncs.systemd.conf")
}

fn is_root(user: &str) -> bool {
    user == "0" || user == "root"
}

/// `None` if there is no such user. It waits for as long as the directory takes, because giving up
/// would report a conflict, and refuse a start.
fn uid(user: &str) -> Option<String> {
    if user.parse::<u32>().is_ok() {
        return Some(user.to_owned());
    }
    let output = Command::new("id").args(["-u", "--", user]).stdin(Stdio::null()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An NSO with a database, this unit, and the variables `A=file` and `B=file` in `ROOT/more`.
    fn read(unit: &str, user: Option<&str>) -> Installation {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let text = text.replace("ROOT", root.path().to_str().unwrap());
            files::replace(&root.path().join(path), text.as_bytes(), 0o644).unwrap();
        };
        write("ncs.service", unit);
        write("more", "A=file\nB=file");
        write("opt/ncsrc", "NCS_CONFIG_DIR=ROOT; PATH=/ncs:$PATH");
        write(
            "ncs.conf",
            "<c><cdb><db-dir>cdb</db-dir></cdb><ncs-local-ipc><enabled>0</enabled></ncs-local-ipc></c>",
        );
        write("cdb/A.cdb", "a");
        let parameter = |name: &str| user.filter(|_| name == "user").map(str::to_owned);
        Reader::new(Flavour::Nso, &parameter, root.path()).read(&root.path().join("opt"))
    }

    #[test]
    fn the_unit_gives_its_variables() {
        let unit = "Environment=A=unit \"C=c d\"\nEnvironment=PATH=/unit NCS_IPC_PORT=4000\n\
                    EnvironmentFile=ROOT/more\nEnvironmentFile=-ROOT/missing";
        let read = read(unit, None);
        assert!(read.error.is_none(), "{:?}", read.error);
        let values = ["A", "B", "C", "PATH"].map(|name| read.variables[name].as_str());
        assert_eq!(values, ["file", "file", "c d", "/ncs:/unit"]);
        assert_eq!(read.endpoints, [4000, 4569].map(Endpoint::localhost));
    }

    #[test]
    fn a_database_of_another_user_is_a_conflict() {
        let conflicting = read("User=54321", None);
        assert!(conflicting.user_conflict.unwrap().contains("ncs.service is 54321"));
        assert!(conflicting.user.is_some(), "it is never root");
        assert_eq!(read("User=54321", Some("root")).user_conflict, None);
        let own = format!("User={}", rustix::process::geteuid().as_raw());
        assert_eq!(read(&own, None).user_conflict, None);
    }
}
