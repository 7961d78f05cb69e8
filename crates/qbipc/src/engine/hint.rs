use std::fmt;

/// Advice on how to fix an error. Returned by [`Error::hint`](super::Error::hint).
///
/// The [setting](Self::setting) is separate from the text, so that a program can name its own flag
/// or configuration key instead:
///
/// ```
/// use qbipc::engine::{Hint, Setting};
///
/// fn advice(hint: Hint) -> String {
///     match hint.setting() {
///         Some(Setting::ServerUids) => format!("{} with --server-uid", hint.text()),
///         _ => hint.text().to_owned(),
///     }
/// }
///
/// let hint = Hint::new("accept its user").with_setting(Setting::ServerUids);
/// assert_eq!(hint.to_string(), "accept its user with `server_uids`");
/// assert_eq!(advice(hint), "accept its user with --server-uid");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Hint {
    text: &'static str,
    setting: Option<Setting>,
}

impl Hint {
    /// Creates a hint from a lowercase clause.
    pub const fn new(text: &'static str) -> Self {
        Self { text, setting: None }
    }

    /// Adds the setting to change. The text must read well with and without " with SETTING".
    #[must_use]
    pub const fn with_setting(self, setting: Setting) -> Self {
        Self { setting: Some(setting), ..self }
    }

    /// Returns the advice, without the name of the setting.
    pub const fn text(&self) -> &'static str {
        self.text
    }

    /// Returns the setting to change, if any.
    pub const fn setting(&self) -> Option<Setting> {
        self.setting
    }
}

impl fmt::Display for Hint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text)?;
        self.setting.map_or(Ok(()), |setting| write!(f, " with `{setting}`"))
    }
}

/// A client setting that a [`Hint`] refers to.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Setting {
    /// [`Builder::server_uids`](super::Builder::server_uids).
    ServerUids,
    /// [`Builder::shm_root`](super::Builder::shm_root).
    ShmRoot,
    /// [`Builder::max_msg_size`](super::Builder::max_msg_size).
    MaxMsgSize,
    /// [`Builder::call_timeout`](super::Builder::call_timeout).
    CallTimeout,
    /// [`Builder::event_capacity`](super::Builder::event_capacity).
    EventCapacity,
    /// [`Builder::event_bytes`](super::Builder::event_bytes).
    EventBytes,
    /// `max_message` of the cpg client.
    MaxMessage,
    /// `max_assemblies` of the cpg client.
    MaxAssemblies,
    /// `max_assembly_bytes` of the cpg client.
    MaxAssemblyBytes,
    /// `pid` of the cpg client.
    Pid,
}

impl Setting {
    /// Returns the name of the builder method.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ServerUids => "server_uids",
            Self::ShmRoot => "shm_root",
            Self::MaxMsgSize => "max_msg_size",
            Self::CallTimeout => "call_timeout",
            Self::EventCapacity => "event_capacity",
            Self::EventBytes => "event_bytes",
            Self::MaxMessage => "max_message",
            Self::MaxAssemblies => "max_assemblies",
            Self::MaxAssemblyBytes => "max_assembly_bytes",
            Self::Pid => "pid",
        }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
