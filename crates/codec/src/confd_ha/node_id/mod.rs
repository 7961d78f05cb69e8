//! Node ids: any value of ConfD's type `confd_value_t`.
//!
//! In practice an id is a string, but every type is supported and encoded exactly as by libconfd.
//! Decoding accepts any integer, atom or float tag.

mod calendar;
mod decode;
mod double;
mod encode;
mod text;

use std::net::{Ipv4Addr, Ipv6Addr};

use bytes::Bytes;
pub use calendar::{Date, Datetime, Duration, Time, Timezone};
pub use double::{Double, NotFinite};

use super::term::RawTerm;
use crate::wire_enum::wire_enum;

/// The id of an HA node.
///
/// Usually created from a string: `NodeId::from("node1")`.
///
/// A decoded id shares its frame's memory and keeps the whole frame alive, so copy ids that you
/// store for long.
///
/// | variant | C type | term |
/// |---|---|---|
/// | `Buf` | `C_BUF`, `C_STR` | `<<bytes>>` |
/// | `Int32` | `C_INT32` | `N` |
/// | `Double` | `C_DOUBLE` | a float |
/// | `Ipv4`, `Ipv6` | `C_IPV4`, `C_IPV6` | a tuple of 4 or 8 integers |
/// | `Bool` | `C_BOOL` | `true`, `false` |
/// | `List` | `C_LIST` | a list |
/// | `XmlTag` | `C_XMLTAG` | `[Ns\|Tag]` |
/// | `NoExists`, `Default` | `C_NOEXISTS`, `C_DEFAULT` | `not_found`, `default` |
/// | every other but `Other` | the type of that name | `{Type, Value}` |
#[doc(alias = "confd_value_t")]
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum NodeId {
    /// A string: any bytes.
    Buf(Bytes),
    /// A signed 8-bit integer.
    Int8(i8),
    /// A signed 16-bit integer.
    Int16(i16),
    /// A signed 32-bit integer, the only integer type that is encoded without a type tag.
    Int32(i32),
    /// A signed 64-bit integer.
    Int64(i64),
    /// An unsigned 8-bit integer.
    Uint8(u8),
    /// An unsigned 16-bit integer.
    Uint16(u16),
    /// An unsigned 32-bit integer.
    Uint32(u32),
    /// An unsigned 64-bit integer.
    Uint64(u64),
    /// A finite number.
    Double(Double),
    /// An IPv4 address.
    Ipv4(Ipv4Addr),
    /// An IPv6 address.
    Ipv6(Ipv6Addr),
    /// A boolean.
    Bool(bool),
    /// An XML name.
    Qname(Box<Qname>),
    /// A date and time.
    Datetime(Datetime),
    /// A date.
    Date(Date),
    /// A time of day.
    Time(Time),
    /// A duration.
    Duration(Duration),
    /// The hash of an enumeration's value.
    EnumValue(i32),
    /// 32 flags.
    Bit32(u32),
    /// 64 flags.
    Bit64(u64),
    /// Several values.
    List(Vec<Self>),
    /// An object identifier.
    Oid(Vec<u32>),
    /// Binary data.
    Binary(Bytes),
    /// An IPv4 network.
    Ipv4Prefix(Ipv4Addr, u8),
    /// An IPv6 network.
    Ipv6Prefix(Ipv6Addr, u8),
    /// An IPv4 address and the length of its network's prefix.
    Ipv4AndPlen(Ipv4Addr, u8),
    /// An IPv6 address and the length of its network's prefix.
    Ipv6AndPlen(Ipv6Addr, u8),
    /// A fixed-point decimal number.
    Decimal64 {
        /// The unscaled value.
        value: i64,
        /// The number of digits after the decimal point.
        fraction_digits: u8,
    },
    /// An identity.
    IdentityRef {
        /// The hash of its namespace.
        namespace: u32,
        /// The hash of its name.
        identity: u32,
    },
    /// A dotted quad.
    Dquad([u8; 4]),
    /// Bytes, written as hexadecimal text.
    Hexstr(Bytes),
    /// More than 64 flags.
    BitBig(Bytes),
    /// An element's name.
    XmlTag {
        /// The hash of its namespace.
        namespace: u32,
        /// The hash of its name.
        tag: u32,
    },
    /// No value.
    NoExists,
    /// The default value.
    Default,
    /// A value of an unrecognized type, preserved unchanged.
    Other(RawTerm),
}

/// An XML name with its prefix.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Qname {
    /// The prefix, if there is one. No prefix is written as the atom `undefined`.
    pub prefix: Option<String>,
    /// The name.
    pub name: String,
}

wire_enum! {
    /// The type tag of an encoded value (`enum confd_vtype`).
    pub enum ValueType(i64) {
        /// Decoded only: libconfd writes a string as a bare binary.
        Buf = 5 => "C_BUF",
        /// A signed 8-bit integer.
        Int8 = 6 => "C_INT8",
        /// A signed 16-bit integer.
        Int16 = 7 => "C_INT16",
        /// Decoded only: libconfd writes it as a bare integer.
        Int32 = 8 => "C_INT32",
        /// A signed 64-bit integer.
        Int64 = 9 => "C_INT64",
        /// An unsigned 8-bit integer.
        Uint8 = 10 => "C_UINT8",
        /// An unsigned 16-bit integer.
        Uint16 = 11 => "C_UINT16",
        /// An unsigned 32-bit integer.
        Uint32 = 12 => "C_UINT32",
        /// An unsigned 64-bit integer.
        Uint64 = 13 => "C_UINT64",
        /// An XML name.
        Qname = 18 => "C_QNAME",
        /// A date and time.
        Datetime = 19 => "C_DATETIME",
        /// A date.
        Date = 20 => "C_DATE",
        /// A time of day.
        Time = 23 => "C_TIME",
        /// A duration.
        Duration = 27 => "C_DURATION",
        /// The hash of an enumeration's value.
        EnumValue = 28 => "C_ENUM_VALUE",
        /// 32 flags.
        Bit32 = 29 => "C_BIT32",
        /// 64 flags.
        Bit64 = 30 => "C_BIT64",
        /// An object identifier.
        Oid = 38 => "C_OID",
        /// Binary data.
        Binary = 39 => "C_BINARY",
        /// An IPv4 network.
        Ipv4Prefix = 40 => "C_IPV4PREFIX",
        /// An IPv6 network.
        Ipv6Prefix = 41 => "C_IPV6PREFIX",
        /// A decimal number.
        Decimal64 = 43 => "C_DECIMAL64",
        /// An identity.
        IdentityRef = 44 => "C_IDENTITYREF",
        /// Four bytes.
        Dquad = 46 => "C_DQUAD",
        /// Bytes as hexadecimal text.
        Hexstr = 47 => "C_HEXSTR",
        /// An IPv4 address and a prefix length.
        Ipv4AndPlen = 48 => "C_IPV4_AND_PLEN",
        /// An IPv6 address and a prefix length.
        Ipv6AndPlen = 49 => "C_IPV6_AND_PLEN",
        /// More than 64 flags.
        BitBig = 50 => "C_BITBIG",
    }
}

#[cfg(test)]
mod tests;
