//! ConfD, and NSO, which contains it: what differs.

use std::path::Path;

/// Which of the two an agent looks after: the name it is called by.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Flavour {
    Confd,
    Nso,
}

impl Flavour {
    /// By the name of the program: `nso` or `ncs`; anything else is ConfD.
    pub(crate) fn of(program: &Path) -> Self {
        let name = program.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with("nso") || name.starts_with("ncs") { Self::Nso } else { Self::Confd }
    }

    /// The name of the agent.
    pub(crate) fn agent(self) -> &'static str {
        match self {
            Self::Confd => "confd",
            Self::Nso => "nso",
        }
    }

    /// What people call it.
    pub(crate) fn product(self) -> &'static str {
        match self {
            Self::Confd => "ConfD",
            Self::Nso => "NSO",
        }
    }

    /// The command that starts and stops the daemon.
    pub(crate) fn command(self) -> &'static str {
        match self {
            Self::Confd => "confd",
            Self::Nso => "ncs",
        }
    }

    pub(crate) fn port(self) -> u16 {
        match self {
            Self::Confd => 4565,
            Self::Nso => 4569,
        }
    }

    /// The default port for replication.
    pub(crate) fn ha_port(self) -> u16 {
        match self {
            Self::Confd => 4569,
            Self::Nso => 4570,
        }
    }

    /// A variable such as `NCS_IPC_PORT`, by its last word.
    pub(crate) fn ipc_variable(self, name: &str) -> String {
        format!("{}_IPC_{name}", self.command().to_uppercase())
    }

    /// Where it is installed if nothing says otherwise.
    pub(crate) fn directory(self) -> &'static str {
        match self {
            Self::Confd => "/opt/confd",
            Self::Nso => "/opt/ncs/current",
        }
    }

    /// Where its configuration is, below its directory or not.
    pub(crate) fn configuration(self) -> &'static str {
        match self {
            Self::Confd => "etc/confd/confd.conf",
            Self::Nso => "/etc/ncs/ncs.conf",
        }
    }
}
