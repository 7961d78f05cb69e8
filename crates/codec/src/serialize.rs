//! Serde forms of types that are not plain structures. The names are stable: see the crate's features.

#[cfg(feature = "qb")]
use bytes::Bytes;
use serde::{Serialize, Serializer};

/// Serializes types as the text that `Display` writes.
macro_rules! to_text {
    ($($Type:ty),+ $(,)?) => {$(
        impl Serialize for $Type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }
    )+};
}

#[cfg(feature = "confd")]
to_text!(
    crate::confd_ha::Address,
    crate::confd_ha::ErrorCode,
    crate::confd_ha::HaState,
    crate::confd_ha::NodeId,
);

#[cfg(feature = "qb")]
mod corosync {
    use std::fmt;

    use serde::de::{Deserialize, Deserializer, Error, SeqAccess, Visitor};

    use super::{Bytes, Serialize, Serializer};
    use crate::corosync::RingId;
    use crate::votequorum::{MasterWins, NodeInfoFlags, NodeState, QdeviceName, Vote};

    /// The same, and reads them with `FromStr`.
    macro_rules! as_text {
        ($($Type:ty),+ $(,)?) => {
            to_text!($($Type),+);
            $(
                impl<'de> Deserialize<'de> for $Type {
                    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                        String::deserialize(from)?.parse().map_err(Error::custom)
                    }
                }
            )+
        };
    }

    #[cfg(feature = "cmap")]
    as_text!(crate::cmap::Key);
    as_text!(MasterWins, NodeInfoFlags, NodeState, RingId, Vote);

    impl Serialize for QdeviceName {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serialize(self.as_bytes(), serializer)
        }
    }

    impl<'de> Deserialize<'de> for QdeviceName {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            Self::new(deserialize(deserializer)?).map_err(Error::custom)
        }
    }

    /// Bytes that are text nearly always: a string if they are UTF-8, a list of numbers if not. Formats
    /// for programs get bytes in any case.
    pub(crate) fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        match std::str::from_utf8(bytes) {
            Ok(text) if serializer.is_human_readable() => serializer.serialize_str(text),
            _ => serializer.serialize_bytes(bytes),
        }
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
        if from.is_human_readable() {
            from.deserialize_any(TextOrBytes)
        } else {
            from.deserialize_byte_buf(TextOrBytes)
        }
    }

    struct TextOrBytes;

    impl<'de> Visitor<'de> for TextOrBytes {
        type Value = Bytes;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("text or bytes")
        }

        fn visit_str<E: Error>(self, text: &str) -> Result<Bytes, E> {
            self.visit_bytes(text.as_bytes())
        }

        fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
            Ok(Bytes::copy_from_slice(bytes))
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Bytes, A::Error> {
            let mut bytes = Vec::new();
            while let Some(byte) = list.next_element()? {
                bytes.push(byte);
            }
            Ok(bytes.into())
        }
    }
}

#[cfg(feature = "qb")]
pub(crate) use corosync::{deserialize, serialize};
