//! Model-based tests of the session of a libqb service.

/// Returns deterministic pseudorandom bytes.
fn bytes(seed: u64, len: usize) -> Vec<u8> {
    let mut random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let next = || {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        let [byte, ..] = random.to_be_bytes();
        byte
    };
    std::iter::repeat_with(next).take(len).collect()
}

#[test]
fn random_operations_preserve_the_session_invariants() {
    for seed in 0..2_400u16 {
        let mut input = bytes(seed.into(), 60 + usize::from(seed) % 40 * 40);
        // The first byte selects the kind of service, so each kind gets the same share of seeds.
        input[0] = (seed % 6).to_le_bytes()[0];
        let outcome = std::panic::catch_unwind(|| quorate_models::qb::session::run(&input));
        assert!(outcome.is_ok(), "seed {seed}");
    }
}

#[test]
fn random_operations_preserve_the_cpg_session_invariants() {
    for seed in 0..1_000 {
        let input = bytes(seed, 60 + usize::try_from(seed % 40).unwrap() * 20);
        // Half of the inputs start by joining the group.
        let joined = [4, 19, 0, 0, 19, 19, 19];
        let start = if seed % 2 == 0 { &joined[..] } else { &[] };
        let input = [start, &input].concat();
        let run = || (quorate_models::cpg::SESSION.decode)(&input);
        assert!(std::panic::catch_unwind(run).is_ok(), "seed {seed}");
    }
}
