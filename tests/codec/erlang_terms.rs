//! The limits of Erlang terms. `lab/erlang_terms.rs` compares the reader with another library.

use bytes::Bytes;
use quorate_codec::DecodeError;
use quorate_codec::confd_ha::term::{Dialect, RawTerm, Term};

const ATOM_CACHE_REF: u8 = 82;

fn decode(bytes: &[u8]) -> Result<Term, DecodeError> {
    Term::decode(&Bytes::copy_from_slice(bytes))
}

fn nested(depth: usize) -> Vec<u8> {
    let mut bytes = vec![131];
    bytes.extend((0..depth).flat_map(|_| *b"h\x01"));
    bytes.push(b'j');
    bytes
}

#[test]
fn nesting_is_limited_to_sixteen_levels() {
    for (depth, fits) in [(15, true), (16, true), (17, false), (500_000, false)] {
        assert_eq!(decode(&nested(depth)).is_ok(), fits, "{depth}");
        assert_eq!(
            RawTerm::from_bytes(Bytes::from(nested(depth)).slice(1..)).is_ok(),
            fits,
            "{depth}"
        );
    }
}

#[test]
fn integers_are_limited_to_128_bits() {
    let big = |tag: &[u8], digits: usize, sign: u8, last: u8| {
        let mut bytes = [&[131], tag].concat();
        bytes.push(u8::try_from(digits).unwrap());
        bytes.push(sign);
        bytes.extend((1..digits).map(|_| 0xff));
        bytes.push(last);
        decode(&bytes)
    };
    for tag in [&[110][..], &[111, 0, 0, 0]] {
        assert_eq!(big(tag, 16, 0, 0x7f), Ok(Term::Integer(i128::MAX)));
        assert_eq!(big(tag, 16, 1, 0x7f), Ok(Term::Integer(-i128::MAX)));
        assert!(big(tag, 16, 0, 0x80).is_err());
        assert!(big(tag, 17, 0, 1).is_err());
        // Any number of leading zeros is accepted.
        assert_eq!(big(tag, 2, 0, 0), Ok(Term::Integer(255)));
        let mut padded = [&[131], tag, &[200, 0, 7]].concat();
        padded.extend([0; 199]);
        assert_eq!(decode(&padded), Ok(Term::Integer(7)));
    }
}

#[test]
fn unsupported_tags_are_rejected_by_name() {
    for (tag, name) in [
        (77, "bit string"),
        (80, "compressed"),
        (112, "fun"),
        (113, "fun"),
        (117, "fun"),
        (116, "map"),
        (ATOM_CACHE_REF, "atom cache"),
        (1, "the tag of a term"),
    ] {
        let error = decode(&[131, 104, 1, tag, 0, 0, 0, 0]).unwrap_err();
        assert_eq!(error.offset(), 3);
        assert!(error.to_string().contains(name), "{error}");
    }
}

#[test]
fn pids_ports_and_references_round_trip_unchanged() {
    let node = b"d\0\x03n@h";
    for (tag, before, numbers, shown) in [
        (103, &b""[..], 9, "#Pid<..>"),
        (88, b"", 12, "#Pid<..>"),
        (102, b"", 5, "#Port<..>"),
        (89, b"", 8, "#Port<..>"),
        (120, b"", 12, "#Port<..>"),
        (101, b"", 5, "#Ref<..>"),
        (114, b"\0\x03", 13, "#Ref<..>"),
        (90, b"\0\x03", 16, "#Ref<..>"),
    ] {
        let identifier = [&[tag], before, node, &vec![7; numbers]].concat();
        let tuple = [&[104, 2][..], &identifier, &[97, 1]].concat();
        let raw = RawTerm::from_bytes(Bytes::from(tuple.clone())).unwrap();
        let elements = vec![Term::Identifier(identifier), Term::Integer(1)];
        assert_eq!(
            (raw.term(), raw.to_string()),
            (Term::Tuple(elements), format!("{{{shown},1}}"))
        );
        assert_eq!(raw.term().to_raw(Dialect::Erlang), Ok(raw));
        for len in 0..tuple.len() {
            assert!(RawTerm::from_bytes(Bytes::copy_from_slice(&tuple[..len])).is_err(), "{len}");
        }
    }
    // Deeply nested pids must not overflow the stack.
    assert!(RawTerm::from_bytes(Bytes::from(vec![103; 1_000_000])).is_err());
}

#[test]
fn invalid_floats_and_atoms_are_rejected() {
    let mut text = b"\x83c1.5e+00".to_vec();
    text.resize(33, 0);
    assert_eq!(decode(&text), Ok(Term::Float(1.5)));
    for word in ["inf", "nan", "-inf", "infinity", "", "1.5x", "1e999"] {
        let mut text = [b"\x83c", word.as_bytes()].concat();
        text.resize(33, 0);
        assert!(decode(&text).is_err(), "{word}");
    }
    for bits in [f64::NAN, f64::INFINITY] {
        let bytes = [&[131, 70][..], &bits.to_bits().to_be_bytes()].concat();
        assert!(decode(&bytes).is_err());
    }
    assert!(decode(b"\x83w\x01\xff").is_err());
    assert_eq!(decode(b"\x83s\x01\xe5"), Ok(Term::Atom("å".into())));
    let atom = |tag: &[u8], len: usize| {
        let mut bytes = [&[131], tag].concat();
        bytes.extend(vec![b'a'; len]);
        decode(&bytes).is_ok()
    };
    assert!(atom(&[100, 0, 255], 255) && !atom(&[100, 1, 0], 256));
    assert!(atom(&[118, 0, 255], 255) && !atom(&[118, 1, 0], 256));
}

#[test]
fn binary_that_is_not_text_prints_as_numbers() {
    assert_eq!(Term::Binary(vec![1, 2, 3]).to_string(), "<<1,2,3>>");
}
