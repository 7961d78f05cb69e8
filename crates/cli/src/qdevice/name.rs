//! A quorum device's name among the arguments.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

use quorate_codec::votequorum::QdeviceName;
use votequorum::Error;

use crate::bytes::{printable, unescaped};

/// A name as `status` prints it, in text or JSON. Anything else stands for itself.
#[derive(Clone, Debug)]
pub(super) struct Name(Vec<u8>);

impl From<OsString> for Name {
    fn from(word: OsString) -> Self {
        let word = word.into_vec();
        let bytes = unescaped(&word);
        let is_printed = QdeviceName::new(&bytes).is_ok_and(|name| {
            [name.to_string(), printable(&name)].iter().any(|text| text.as_bytes() == word)
        });
        Self(if is_printed { bytes } else { word })
    }
}

impl Name {
    pub(super) fn checked(&self) -> Result<QdeviceName, Error> {
        QdeviceName::new(&self.0).map_err(Error::invalid_input)
    }

    pub(super) fn as_str(&self) -> Option<&str> {
        std::str::from_utf8(&self.0).ok()
    }
}
