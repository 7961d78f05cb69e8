use qbipc::engine::{Begin, Reader};
use quorate_codec::cmap::{ChangeKinds, Cmap, InvalidKey, Key, Map, Prefix, Target, Topic};

use crate::{Client, Error};

/// votequorum resets this key while corosync reports its change, which frees the reported value.
const CRASHING_KEY: &str = "quorum.cancel_wait_for_all";

/// Selects the keys and the kinds of change that [`Client::watch`] reports.
///
/// # Examples
///
/// ```
/// use corosync_cmap::{ChangeKinds, Watched};
///
/// let members = Watched::prefix("runtime.members.")?.with_current();
/// let token = Watched::key("totem.token")?.kinds(ChangeKinds::MODIFY);
/// # Ok::<(), corosync_cmap::InvalidKey>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Watched {
    target: Result<Target, BadText>,
    pub(crate) kinds: ChangeKinds,
    pub(crate) has_current: bool,
    allows_crash: bool,
}

/// Why a string selects no key.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum BadText {
    Invalid,
    EndsInDot,
}

impl Watched {
    /// Selects all changes to one key, which need not exist yet.
    ///
    /// # Errors
    ///
    /// Fails if the key is invalid.
    pub fn key(key: &str) -> Result<Self, InvalidKey> {
        Ok(Key::new(key)?.into())
    }

    /// Selects all changes to keys that start with `prefix`. An empty prefix matches every key.
    ///
    /// # Errors
    ///
    /// Fails if the prefix is invalid.
    #[doc(alias = "CMAP_TRACK_PREFIX")]
    pub fn prefix(prefix: &str) -> Result<Self, InvalidKey> {
        Ok(Prefix::new(prefix)?.into())
    }

    /// Restricts the selection to the given kinds of change.
    #[must_use]
    pub fn kinds(mut self, kinds: ChangeKinds) -> Self {
        self.kinds = kinds;
        self
    }

    /// Starts the stream with the current values, as [`Event::Started`](crate::Event::Started).
    ///
    /// The changes that follow continue exactly from those values: none is lost, and each replaces the
    /// value that the stream last reported for its key. The same holds for the values in
    /// [`Event::Lagged`](crate::Event::Lagged) and [`Event::Restored`](crate::Event::Restored). To
    /// ensure that, the stream keeps a copy of the watched values.
    #[must_use]
    pub fn with_current(mut self) -> Self {
        self.has_current = true;
        self
    }

    /// Allows a watch that covers `quorum.cancel_wait_for_all`, as one of `quorum.` or of all keys does.
    ///
    /// **corosync can crash** if that key is set during such a watch, as by `pcs quorum unblock`.
    #[must_use]
    pub fn allow_daemon_crash(mut self) -> Self {
        self.allows_crash = true;
        self
    }

    fn new(target: Result<Target, BadText>) -> Self {
        Self { target, kinds: ChangeKinds::all(), has_current: false, allows_crash: false }
    }

    pub(crate) async fn subscribe(&self, client: &Client) -> Result<(Target, Reader<Cmap>), Error> {
        let target = self.checked_target()?;
        let kinds = if self.has_current { ChangeKinds::all() } else { self.kinds };
        let topic = Topic::new(Map::Icmap, target.clone(), kinds).map_err(Error::invalid_input)?;
        Ok((target, client.inner.subscribe(topic, Begin::Now).await?))
    }

    fn checked_target(&self) -> Result<Target, Error> {
        let target = self.target.clone().map_err(|problem| match problem {
            BadText::Invalid => Error::invalid_input(InvalidKey),
            BadText::EndsInDot => Error::invalid_input(
                "the watched key ends in a dot; use `watch_prefix` for the keys that start with it, or \
                 `Watched::key` if it is a whole key",
            ),
        })?;
        let can_crash = match &target {
            Target::Key(key) => key.as_str() == CRASHING_KEY,
            Target::Prefix(prefix) => CRASHING_KEY.starts_with(prefix.as_str()),
        };
        if can_crash && !self.allows_crash {
            return Err(Error::invalid_input(format!(
                "this watch covers `{CRASHING_KEY}`, and corosync can crash if that key is set \
                 meanwhile; watch other keys or a longer prefix, or use `Watched::allow_daemon_crash`"
            )));
        }
        Ok(target)
    }
}

impl From<Key> for Watched {
    fn from(key: Key) -> Self {
        Self::new(Ok(Target::Key(key)))
    }
}

/// Selects one key. If the key is invalid or ends in a dot, [`Client::watch`] returns
/// [`InvalidInput`](crate::ErrorKind::InvalidInput).
impl From<&str> for Watched {
    fn from(key: &str) -> Self {
        Self::new(match key.ends_with('.') {
            true => Err(BadText::EndsInDot),
            false => Key::new(key).map(Target::Key).map_err(|InvalidKey| BadText::Invalid),
        })
    }
}

impl From<String> for Watched {
    fn from(key: String) -> Self {
        key.as_str().into()
    }
}

impl From<&String> for Watched {
    fn from(key: &String) -> Self {
        key.as_str().into()
    }
}

impl From<Prefix> for Watched {
    fn from(prefix: Prefix) -> Self {
        Self::new(Ok(Target::Prefix(prefix)))
    }
}
