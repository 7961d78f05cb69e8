//! The checks of `validate-all` and `start`. They refuse only what is certainly wrong.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::{env, fs};

use crate::durability::Needs;
use crate::error::Error;
use crate::firewall::Protocol;
use crate::flavour::Flavour;
use crate::outcome::{Code, Outcome};
use crate::parameters::{Gate, Parameters};
use crate::{command, firewall, remark};

/// The action `validate-all`.
pub(crate) async fn validate(parameters: &Parameters) -> Result<(), Outcome> {
    start(parameters).await?;
    hooks(parameters)?;
    refuse(Code::Installed, unset_tls_file(parameters))?;
    refuse(Code::Configured, remark::no_fencing().await)
}

/// The checks that do not look at the node.
pub(crate) fn consistency(parameters: &Parameters) -> Result<(), Outcome> {
    let has_token = parameters.token_file.is_some()
        || env::var_os("OCF_RESKEY_token").is_some_and(|it| !it.is_empty());
    refuse(Code::Configured, (!has_token).then(|| Error::NoToken.to_string()))?;
    refuse(Code::Configured, remark::never_reopened(parameters))?;
    refuse(Code::Configured, strict(parameters, Needs::of_parameters))
}

/// The checks of `start`. What the default of `durability` needs counts as missing on this node
/// alone, so that Pacemaker leaves the resource running on the others.
pub(crate) async fn start(parameters: &Parameters) -> Result<(), Outcome> {
    installation(parameters)?;
    refuse(Code::Installed, remark::hidden_sockets())?;
    // Only root can ask the kernel.
    if !parameters.rules.strict || !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let Err(error) = firewall::check_owned_tables().await else { return Ok(()) };
    let refusal = Needs::one("nftables with `flags owner`").refusal();
    refuse(Code::Installed, refusal.map(|refusal| format!("{refusal}: {error}")))
}

/// Checks what the daemon needs on this node to start and to take part in HA.
fn installation(parameters: &Parameters) -> Result<(), Outcome> {
    refuse(Code::Configured, remark::never_reopened(parameters))?;
    refuse(Code::Installed, program(parameters))?;
    refuse(Code::Installed, configuration(parameters))?;
    refuse(Code::Installed, strict(parameters, Needs::of_node))?;
    refuse(Code::Installed, parameters.installation.user_conflict.clone())?;
    refuse(Code::Installed, remark::other_starter(parameters))?;
    refuse(Code::Installed, missing_file(parameters))?;
    refuse(Code::Installed, firewall(parameters))
}

fn refuse(code: Code, problem: Option<String>) -> Result<(), Outcome> {
    problem.map_or(Ok(()), |problem| Err(code.because(problem)))
}

fn strict(parameters: &Parameters, needs: fn(&Parameters) -> Needs) -> Option<String> {
    needs(parameters).refusal().filter(|_| parameters.rules.strict)
}

fn program(parameters: &Parameters) -> Option<String> {
    let custom = parameters.start.as_ref().and_then(|words| words.first());
    let program = custom.map_or(&*parameters.installation.program, Path::new);
    (parameters.rules.managed && program.is_absolute() && !program.exists()).then(|| {
        format!("there is no {}: see {}_dir", program.display(), parameters.flavour.command())
    })
}

fn hooks(parameters: &Parameters) -> Result<(), Outcome> {
    for (name, words) in [
        ("north_down", &parameters.north_down),
        ("north_up", &parameters.north_up),
        ("after_phase0", &parameters.after_phase0),
        ("after_phase1", &parameters.after_phase1),
    ] {
        let missing = words.iter().flatten().next().filter(|program| !is_command(program));
        refuse(Code::Installed, missing.map(|program| format!("{name}: {program} cannot be run")))?;
    }
    Ok(())
}

/// Whether a word is the name or the path of a program.
fn is_command(word: &str) -> bool {
    let is_program = |path: &Path| {
        let found = fs::metadata(path);
        found.is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
    };
    match word.contains('/') {
        true => is_program(Path::new(word)),
        false => env::split_paths(&command::search_path())
            .any(|directory| is_program(&directory.join(word))),
    }
}

fn configuration(parameters: &Parameters) -> Option<String> {
    let Parameters { installation, rules, .. } = parameters;
    let settings = &installation.configuration;
    if !rules.managed && !installation.conf.exists() {
        let need = format!("the configuration {}, or conf", installation.conf.display());
        return Needs::one(need).refusal().filter(|_| rules.strict);
    }
    if let Some(error) = &installation.error {
        return Some(error.to_string());
    }
    let problem = if !settings.has("ha/enabled") || settings.flag("ha/enabled") == Some(false) {
        "ha/enabled is not true"
    } else if settings.flag("haraft/enabled") == Some(true) {
        "ha-raft is enabled, and would control the roles too"
    } else if rules.gate == Gate::Process && !rules.stays_open && rules.volatile {
        "a restart loses the running datastore, so nodes cannot be closed by one: set northbound_ports"
    } else {
        return None;
    };
    Some(format!("{}: {problem}", installation.conf.display()))
}

fn missing_file(parameters: &Parameters) -> Option<String> {
    let installation = &parameters.installation;
    let has_tls = installation.configuration.flag("ha/ssl/enabled") != Some(false);
    let tls = ["ha/ssl/keyfile", "ha/ssl/certfile", "ha/ssl/cacertfile"].into_iter();
    let tls = tls.filter(|_| has_tls && parameters.rules.managed);
    let others = [("access_file", &installation.access_file), ("work_dir", &installation.work_dir)];
    let files = tls.map(|setting| ("ha/ssl", installation.file(setting)));
    files.chain(others.map(|(name, path)| (name, path.clone()))).find_map(|(name, path)| {
        path.filter(|it| !it.exists()).map(|it| format!("{name}: there is no {}", it.display()))
    })
}

/// From 6.7 on, NSO replicates over TLS by default. A system install has its version in its path.
fn unset_tls_file(parameters: &Parameters) -> Option<String> {
    let installation = &parameters.installation;
    let version = || {
        let directory = installation.program.parent()?.parent()?.canonicalize().ok()?;
        let mut numbers = directory.file_name()?.to_str()?.strip_prefix("ncs-")?.split('.');
        Some((numbers.next()?.parse::<u32>().ok()?, numbers.next()?.parse::<u32>().ok()?))
    };
    let settings = &installation.configuration;
    let is_default = || !settings.has("ha/ssl/enabled") && version() >= Some((6, 7));
    let has_tls = parameters.flavour == Flavour::Nso
        && settings.has("ha/enabled")
        && (settings.flag("ha/ssl/enabled") == Some(true) || is_default());
    let is_unset = |name: &&str| !settings.has(&format!("ha/ssl/{}", name.replace('-', "")));
    let name =
        ["key-file", "cert-file", "ca-cert-file"].into_iter().find(is_unset).filter(|_| has_tls)?;
    Some(format!(
        "{}: replication uses TLS, and ha/ssl/{name} is not set",
        installation.conf.display()
    ))
}

fn firewall(parameters: &Parameters) -> Option<String> {
    let ports = parameters.ports.as_ref()?;
    let ipc = parameters.installation.ipc_ports();
    match ipc.chain([parameters.rules.ha_port]).find(|port| ports.has(Protocol::Tcp, *port)) {
        Some(port) => Some(format!("northbound_ports includes {port}, the IPC or HA port")),
        None => (!is_command("nft")).then(|| "northbound_ports needs nft: install nftables".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_missing_on_the_node_is_named() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
        let problem = || {
            let [root, conf] = ["", "confd.conf"].map(path);
            let set = [("confd_dir", &*root), ("conf", &*conf), ("durability", "normal")];
            let parameters = Parameters::of_test(Flavour::Confd, &set);
            let outcome = installation(&parameters).err()?;
            assert_eq!(outcome.code, Code::Installed);
            Some(outcome.reason)
        };
        let configure = |enabled: &str| {
            let ha = format!("<confdConfig><ha><enabled>{enabled}</enabled></ha></confdConfig>");
            fs::write(path("confd.conf"), ha).unwrap();
        };
        assert!(problem().unwrap().contains("bin/confd"));
        fs::create_dir(path("bin")).unwrap();
        fs::write(path("bin/confd"), "").unwrap();
        assert!(problem().unwrap().contains("confd.conf"));
        configure("false");
        assert!(problem().unwrap().contains("ha/enabled"));
        for enabled in ["true", "${NOT_KNOWN_HERE}"] {
            configure(enabled);
            assert_eq!(problem(), None);
        }
    }

    #[test]
    fn a_hook_that_cannot_be_run_is_named() {
        let with = |command| hooks(&Parameters::of_test(Flavour::Confd, &[("north_up", command)]));
        assert_eq!(with("sh -c true"), Ok(()));
        assert_eq!(with("/bin/sh -c true"), Ok(()));
        for command in ["/opt/missing up", "/etc/passwd up", "no-such-program"] {
            let outcome = with(command).unwrap_err();
            assert_eq!(outcome.code, Code::Installed);
            assert!(outcome.reason.contains("north_up"), "{outcome}");
        }
    }

    #[test]
    fn strict_durability_does_not_guess() {
        let directory = tempfile::tempdir().unwrap();
        let conf = directory.path().join("ncs.conf");
        let ha = "<enabled>true</enabled><port>4570</port><tick-timeout>P0D</tick-timeout>";
        fs::write(&conf, format!("<c><ha>{ha}</ha></c>")).unwrap();
        let problem = |fragment: &str, set: &str| {
            let path = directory.path().join("ncs.conf.d/a.conf");
            let text = format!("<ncs-config>{fragment}</ncs-config>");
            crate::files::replace(&path, text.as_bytes(), 0o644).unwrap();
            let set = format!("{set} northbound_ports=830 conf={}", conf.display());
            strict(&nso_with(&set), Needs::of_node)
        };
        let port = "<ha><port>4571</port></ha>";
        assert_eq!(problem("", "durability=strict"), None);
        assert_eq!(problem(port, "durability=strict ha_port=4571"), None);
        for (fragment, name) in [
            (port, "ha_port"),
            ("<ha><port>${UNKNOWN}</port></ha>", "ha_port"),
            ("<cdb><replication>${UNKNOWN}</replication></cdb>", "cdb/replication"),
            ("<cdb><persistent>${UNKNOWN}</persistent></cdb>", "cdb/persistent"),
        ] {
            assert!(problem(fragment, "durability=strict").unwrap().contains(name), "{fragment}");
            assert_eq!(problem(fragment, "durability=normal"), None);
        }
    }

    /// With the code `Configured`, Pacemaker would stop the resource on all nodes.
    #[test]
    fn default_durability_is_refused_on_one_node_with_both_ways_out() {
        let conf = tempfile::NamedTempFile::new().unwrap();
        for (tick, set, need) in [
            ("PT5S", "", "northbound_ports and a tick timeout of PT0S"),
            ("PT5S", "northbound_ports=830", "a tick timeout of PT0S"),
            ("PT0S", "northbound_ports=830 on_no_primary=ignore", "on_no_primary=close-north"),
            (
                "PT0S",
                "northbound_ports=830 mode=roles conf=/nope",
                "the configuration /nope, or conf",
            ),
        ] {
            let ha = format!("<enabled>true</enabled><tick-timeout>{tick}</tick-timeout>");
            fs::write(&conf, format!("<c><ha>{ha}</ha></c>")).unwrap();
            let set = format!("{set} start_command=true conf={}", conf.path().display());
            let reason =
                format!("strict durability needs {need}: provide that, or set durability=normal");
            assert!(reason.len() <= 128, "crm_mon would cut {reason}");
            assert_eq!(installation(&nso_with(&set)), Err(Code::Installed.because(reason)));
            let normal = installation(&nso_with(&format!("{set} durability=normal")));
            assert!(normal.err().is_none_or(|outcome| outcome.reason.contains("needs nft")));
        }
    }

    /// `set` has words such as `name=value`.
    fn nso_with(set: &str) -> Parameters {
        let set = Vec::from_iter(set.split(' ').filter_map(|word| word.split_once('=')));
        Parameters::of_test(Flavour::Nso, &set)
    }

    #[test]
    fn what_is_certainly_wrong_is_refused() {
        let conf = tempfile::NamedTempFile::new().unwrap();
        for (ha, set, problem) in [
            ("", "north_down=true", "north_up"),
            ("", "access_file=/nope", "/nope"),
            ("</ha><cdb><persistent>false</persistent></cdb><ha>", "", "northbound_ports"),
            ("", "northbound_ports=4570", "4570"),
            ("", "northbound_ports=4000-4569", "4569"),
            ("", "northbound_ports=830 durability=strict", "PT0S"),
            ("<ssl><key-file>/no/key</key-file></ssl>", "", "/no/key"),
        ] {
            fs::write(&conf, format!("<c><ha><enabled>true</enabled>{ha}</ha></c>")).unwrap();
            let conf = conf.path().display();
            let set = format!("{set} durability=normal start_command=true conf={conf}");
            let outcome = installation(&nso_with(&set)).unwrap_err();
            assert!(outcome.reason.contains(problem), "{outcome}");
        }
    }

    #[test]
    fn tls_needs_its_files_where_it_is_the_default() {
        let root = tempfile::tempdir().unwrap();
        let off = "<ssl><enabled>false</enabled></ssl>";
        for (version, ssl, is_refused) in
            [("6.6.2", "", false), ("6.7", "", true), ("6.7", off, false)]
        {
            let directory = root.path().join(format!("ncs-{version}"));
            let (conf, text) =
                (directory.join("conf"), format!("<c><ha><enabled>true</enabled>{ssl}</ha></c>"));
            crate::files::replace(&conf, text.as_bytes(), 0o644).unwrap();
            let set = format!("ncs_dir={} conf={}", directory.display(), conf.display());
            assert_eq!(unset_tls_file(&nso_with(&set)).is_some(), is_refused, "{version} {ssl}");
        }
    }
}
