//! Messages whose body is a C struct, declared once for reading, writing and measuring.

use bytes::BufMut;

use crate::corosync::{NodeId, RingId, TrackFlags};
use crate::{DecodeError, Fields};

/// A member of such a struct.
pub(crate) trait Field: Sized {
    /// Its length on the wire.
    const LEN: usize;

    fn put(&self, out: &mut impl BufMut);

    /// Reads it. Errors refer to it as `name`.
    fn take(fields: &mut Fields<'_>, name: &'static str) -> Result<Self, DecodeError>;
}

/// Implements [`Message`](super::Message) from the fields in wire order: `field: "name in C"`, and
/// `+ N` if N bytes of padding follow. Fields that are not sent come last, after `;`, with their values.
macro_rules! layout {
    ($Name:ident, $id:expr, $name:literal {
        $($field:ident: $label:literal $(+ $pad:literal)?),+ $(,)? $(; $($other:ident = $value:expr),+)?
    }) => {
        impl $crate::qb::Message for $Name {
            const ID: i32 = $id.code();
            const NAME: &'static str = $name;

            #[inline]
            fn body_len(&self) -> usize {
                0 $(+ $crate::qb::layout::len_of(&self.$field) $(+ $pad)?)+
            }

            #[inline]
            fn write(&self, out: &mut impl bytes::BufMut) {
                $(
                    $crate::qb::layout::Field::put(&self.$field, out);
                    $(out.put_slice(&[0; $pad]);)?
                )+
            }

            #[inline]
            fn read(fields: &mut $crate::Fields<'_>) -> Result<Self, $crate::DecodeError> {
                $(
                    let $field = $crate::qb::layout::Field::take(fields, $label)?;
                    $(fields.skip($pad)?;)?
                )+
                Ok(Self { $($field,)+ $($($other: $value),+)? })
            }
        }
    };
}

/// Implements [`Field`] for a type that is an integer on the wire, given both conversions.
macro_rules! integer {
    ($Type:ty as $Int:ty, $to:expr, $from:expr) => {
        impl $crate::qb::layout::Field for $Type {
            const LEN: usize = size_of::<$Int>();

            #[inline]
            fn put(&self, out: &mut impl bytes::BufMut) {
                let to: fn(Self) -> $Int = $to;
                out.put_slice(&to(*self).to_ne_bytes());
            }

            #[inline]
            fn take(
                fields: &mut $crate::Fields<'_>,
                name: &'static str,
            ) -> Result<Self, $crate::DecodeError> {
                fields.array(name).map(<$Int>::from_ne_bytes).map($from)
            }
        }
    };
}

pub(crate) use {integer, layout};

pub(crate) const fn len_of<F: Field>(_: &F) -> usize {
    F::LEN
}

integer!(u8 as u8, Self::from, Self::from);
integer!(i32 as i32, Self::from, Self::from);
integer!(u32 as u32, Self::from, Self::from);
integer!(u64 as u64, Self::from, Self::from);
integer!(bool as u32, u32::from, |word| word != 0);
integer!(NodeId as u32, Self::get, Self::new);
integer!(TrackFlags as u32, |flags| flags.bits(), Self::from_bits_retain);

/// With both members aligned to 8 bytes. votequorum has a layout of its own.
impl Field for RingId {
    const LEN: usize = 16;

    #[inline]
    fn put(&self, out: &mut impl BufMut) {
        out.put_u32_ne(self.node.get());
        out.put_u32_ne(0);
        out.put_u64_ne(self.seq);
    }

    #[inline]
    fn take(fields: &mut Fields<'_>, _: &'static str) -> Result<Self, DecodeError> {
        let node = NodeId::take(fields, "ring_id.nodeid")?;
        fields.skip(4)?;
        Ok(Self { node, seq: fields.u64_ne("ring_id.seq")? })
    }
}
