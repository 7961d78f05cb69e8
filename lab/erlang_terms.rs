//! Our reader of Erlang terms against another one: what both accept, both read alike.

use bytes::{Bytes, BytesMut};
use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestCaseResult, TestRng, TestRunner};
use quorate_codec::DecodeError;
use quorate_codec::confd_ha::term::{Dialect, RawTerm, Term};
use quorate_tests::seeds::{Seeds, Tally};

const ATOM_CACHE_REF: u8 = 82;

fn decode(bytes: &[u8]) -> Result<Term, DecodeError> {
    Term::decode(&Bytes::copy_from_slice(bytes))
}

/// Any term we can write, not nested too deep.
fn terms() -> impl Strategy<Value = Term> {
    terms_with(any::<f64>().prop_filter("finite", |f| f.is_finite()).boxed())
}

/// The same, with floats of 32 bits: the other library keeps no more of a float that is text.
fn terms_with_small_floats() -> impl Strategy<Value = Term> {
    let floats = any::<f32>().prop_filter("finite", |f| f.is_finite());
    terms_with(floats.prop_map(f64::from).boxed())
}

fn terms_with(floats: BoxedStrategy<f64>) -> impl Strategy<Value = Term> {
    let leaf = prop_oneof![
        any::<i128>().prop_map(|value| Term::Integer(value >> 1)),
        any::<i32>().prop_map(|value| Term::Integer(value.into())),
        any::<u8>().prop_map(|value| Term::Integer(value.into())),
        floats.prop_map(Term::Float),
        // No atoms of latin-1 beyond ASCII: the other library takes them for UTF-8.
        "[a-z]{0,255}|[a-zæøå]{0,100}€".prop_map(Term::Atom),
        proptest::collection::vec(any::<u8>(), 0..40).prop_map(Term::Binary),
    ];
    leaf.prop_recursive(6, 64, 8, |inner| {
        let terms = || proptest::collection::vec(inner.clone(), 0..8);
        let tail = inner.clone().prop_filter("improper", |tail| !matches!(tail, Term::List(_)));
        prop_oneof![
            terms().prop_map(Term::Tuple),
            terms().prop_map(Term::List),
            proptest::collection::vec(any::<u8>(), 0..300).prop_map(|bytes| {
                Term::List(bytes.into_iter().map(|byte| Term::Integer(byte.into())).collect())
            }),
            (proptest::collection::vec(inner.clone(), 1..4), tail)
                .prop_map(|(elements, tail)| Term::ImproperList(elements, Box::new(tail))),
        ]
    })
}

/// Bytes that look like a term: tags of all kinds with short, sometimes wrong, lengths.
fn nearly_terms() -> impl Strategy<Value = Vec<u8>> {
    let short = || proptest::collection::vec(any::<u8>(), 0..6);
    let sized = |tag: u8, width: usize, bytes: Vec<u8>, lie: u8| {
        let len = if lie < 8 { usize::from(lie) } else { bytes.len() };
        let mut out = vec![tag];
        out.extend_from_slice(&u32::try_from(len).unwrap().to_be_bytes()[4 - width..]);
        out.extend(bytes);
        out
    };
    let piece = prop_oneof![
        any::<u8>().prop_map(|value| vec![97, value]),
        any::<[u8; 4]>().prop_map(|value| [&[98][..], &value].concat()),
        (
            prop_oneof![
                Just((100, 2)),
                Just((115, 1)),
                Just((118, 2)),
                Just((119, 1)),
                Just((107, 2)),
                Just((109, 4))
            ],
            short(),
            any::<u8>()
        )
            .prop_map(move |((tag, width), bytes, lie)| sized(tag, width, bytes, lie)),
        (0u8..20, 0u8..2, any::<[u8; 20]>()).prop_map(|(digits, sign, bytes)| {
            [&[110, digits, sign], &bytes[..digits.into()]].concat()
        }),
        (0u8..20, 0u8..2, any::<[u8; 20]>()).prop_map(|(digits, sign, bytes)| {
            [&[111, 0, 0, 0, digits, sign], &bytes[..digits.into()]].concat()
        }),
        any::<f64>().prop_map(|value| [&[70][..], &value.to_bits().to_be_bytes()].concat()),
        (0u8..4).prop_map(|arity| vec![104, arity]),
        (0u8..4).prop_map(|arity| vec![105, 0, 0, 0, arity]),
        Just(vec![106]),
        (1u8..4).prop_map(|count| vec![108, 0, 0, 0, count]),
    ];
    proptest::collection::vec(piece, 1..12)
        .prop_map(|pieces| std::iter::once(131).chain(pieces.into_iter().flatten()).collect())
}

/// The other library's term as ours; `None` for what we refuse on purpose.
fn ours(term: &eetf::Term) -> Option<Term> {
    let all = |elements: &[eetf::Term]| elements.iter().map(ours).collect::<Option<Vec<_>>>();
    Some(match term {
        eetf::Term::FixInteger(integer) => Term::Integer(integer.value.into()),
        eetf::Term::BigInteger(integer) => Term::Integer(integer.value.to_string().parse().ok()?),
        eetf::Term::Float(float) => Term::Float(float.value),
        eetf::Term::Atom(atom) => Term::Atom(atom.name.clone()),
        eetf::Term::Binary(binary) => Term::Binary(binary.bytes.clone()),
        eetf::Term::ByteList(list) => {
            Term::List(list.bytes.iter().map(|&byte| Term::Integer(byte.into())).collect())
        }
        eetf::Term::Tuple(tuple) => Term::Tuple(all(&tuple.elements)?),
        eetf::Term::List(list) => Term::List(all(&list.elements)?),
        eetf::Term::ImproperList(list) => {
            let mut elements = all(&list.elements)?;
            match ours(&list.last)? {
                // A list whose tail is a list is one list; the other library keeps them apart.
                Term::List(tail) => {
                    elements.extend(tail);
                    Term::List(elements)
                }
                tail => Term::ImproperList(elements, Box::new(tail)),
            }
        }
        other => panic!("{other} was not written"),
    })
}

/// Runs `test` on 2,000 values of `strategy`, which have to reach each of the `cases`.
fn check<S: Strategy>(
    strategy: &S,
    cases: &[&str],
    test: impl Fn(S::Value, &Tally) -> TestCaseResult,
) {
    Seeds::new(20).require(cases).run(|seed, tally| {
        let config = ProptestConfig {
            cases: 100,
            max_global_rejects: 100_000,
            failure_persistence: None,
            ..ProptestConfig::default()
        };
        let random = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
        let mut runner = TestRunner::new_with_rng(config, random);
        runner.run(strategy, |value| test(value, tally)).unwrap_or_else(|error| panic!("{error}"));
    });
}

/// Runs `test` on terms, which have to include every kind.
fn check_terms(terms: &impl Strategy<Value = Term>, test: impl Fn(Term) -> TestCaseResult) {
    let kinds = ["integer", "float", "atom", "binary", "tuple", "list", "improper list"];
    check(terms, &kinds, |term, tally| {
        let kind = match term {
            Term::Integer(_) => "integer",
            Term::Float(_) => "float",
            Term::Atom(_) => "atom",
            Term::Binary(_) => "binary",
            Term::Tuple(_) => "tuple",
            Term::List(_) => "list",
            Term::ImproperList(..) => "improper list",
            _ => unreachable!("{term} is not generated"),
        };
        test(term).inspect(|()| tally.reach([kind]))
    });
}

#[test]
fn what_we_write_as_erlang_the_other_reads_alike() {
    check_terms(&terms(), |term| {
        let mut bytes = BytesMut::new();
        term.encode(Dialect::Erlang, &mut bytes);
        let theirs = eetf::Term::decode(&bytes[..]).unwrap();
        prop_assert_eq!(ours(&theirs), Some(term.clone()));
        prop_assert_eq!(decode(&bytes).unwrap(), term);
        Ok(())
    });
}

#[test]
fn what_we_write_as_libconfd_the_other_reads_alike() {
    check_terms(&terms_with_small_floats(), |term| {
        let mut bytes = BytesMut::new();
        term.encode(Dialect::Libconfd, &mut bytes);
        let theirs = eetf::Term::decode(&bytes[..]).unwrap();
        prop_assert_eq!(ours(&theirs), Some(term.clone()));
        prop_assert_eq!(decode(&bytes).unwrap(), term);
        Ok(())
    });
}

#[test]
fn what_the_other_writes_we_read_alike() {
    check_terms(&terms(), |term| {
        prop_assume!(!is_miswritten(&term));
        let mut bytes = BytesMut::new();
        term.encode(Dialect::Erlang, &mut bytes);
        let theirs = eetf::Term::decode(&bytes[..]).unwrap();
        let mut again = Vec::new();
        theirs.encode(&mut again).unwrap();
        prop_assert_eq!(decode(&again).unwrap(), term);
        Ok(())
    });
}

#[test]
fn nearly_terms_are_read_alike_or_refused_by_both() {
    check(&nearly_terms(), &["read", "refused"], |bytes, tally| {
        let we = decode(&bytes);
        prop_assume!(!may_hold_latin1(&bytes));
        // The other library panics when it meets it; tests/library checks that we refuse it.
        prop_assume!(!bytes.contains(&ATOM_CACHE_REF));
        let they = eetf::Term::decode(&bytes[..]);
        tally.reach([if we.is_ok() { "read" } else { "refused" }]);
        match (&we, &they) {
            (Ok(we), Ok(they)) => prop_assert_eq!(Some(we.clone()), ours(they)),
            // What we refuse and they do not is beyond our bounds.
            (Err(error), Ok(they)) => {
                prop_assert!(ours(they).is_none(), "{} but {}", error, they);
            }
            (Ok(we), Err(error)) => prop_assert!(false, "{} but {}", we, error),
            (Err(_), Err(_)) => {}
        }
        Ok(())
    });
}

#[test]
fn every_prefix_is_refused_and_a_raw_term_survives() {
    check_terms(&terms(), |term| {
        let raw = term.to_raw(Dialect::Libconfd).unwrap();
        prop_assert_eq!(raw.term(), term);
        for len in 0..raw.as_bytes().len() {
            prop_assert!(RawTerm::from_bytes(raw.as_bytes().slice(..len)).is_err());
        }
        prop_assert_eq!(RawTerm::from_bytes(raw.as_bytes().clone()), Ok(raw));
        Ok(())
    });
}

#[test]
fn no_bytes_make_it_panic() {
    // Arbitrary bytes are hardly ever a term.
    let inputs = (proptest::collection::vec(any::<u8>(), 0..200), nearly_terms());
    check(&inputs, &["read"], |(arbitrary, nearly), tally| {
        for term in [arbitrary, nearly].iter().filter_map(|bytes| decode(bytes).ok()) {
            tally.reach(["read"]);
            let mut again = BytesMut::new();
            term.encode(Dialect::Erlang, &mut again);
            prop_assert_eq!(decode(&again), Ok(term));
        }
        Ok(())
    });
}

/// Whether there may be an atom in latin-1 beyond ASCII, which the other library takes for UTF-8.
fn may_hold_latin1(bytes: &[u8]) -> bool {
    let after_version = bytes.get(1..).unwrap_or_default();
    !after_version.is_ascii() && after_version.iter().any(|byte| matches!(byte, 100 | 115))
}

/// Whether the other library writes a wrong list for it: one of small integers, some negative, as a
/// list of bytes.
fn is_miswritten(term: &Term) -> bool {
    let small = |term: &Term| matches!(term, Term::Integer(..=255));
    let negative = |term: &Term| matches!(term, Term::Integer(..0));
    match term {
        Term::List(elements) => {
            elements.iter().all(small) && elements.iter().any(negative)
                || elements.iter().any(is_miswritten)
        }
        Term::Tuple(elements) => elements.iter().any(is_miswritten),
        Term::ImproperList(elements, tail) => {
            elements.iter().any(is_miswritten) || is_miswritten(tail)
        }
        _ => false,
    }
}
