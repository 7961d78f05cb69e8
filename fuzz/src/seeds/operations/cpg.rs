use quorate_models::cpg::operation::{CONTINUED, FIRST, LAST, LEFT, STRANGE};

pub(super) const PARTS: &[(&str, &[u8])] = &[
    (
        "three parts",
        &[FIRST, 0, 6, 0, 2, 1, 2, CONTINUED, 0, 6, 0, 2, 3, 4, LAST, 0, 6, 0, 2, 5, 6],
    ),
    (
        "two senders",
        &[FIRST, 0, 2, 0, 1, 1, FIRST, 1, 2, 0, 1, 7, LAST, 0, 2, 0, 1, 2, LAST, 1, 2, 0, 1, 8],
    ),
    ("from the start", &[FIRST, 0, 2, 0, 1, 1, FIRST, 0, 3, 0, 1, 4, LAST, 0, 3, 0, 2, 5, 6]),
    ("sender leaves", &[FIRST, 0, 2, 0, 1, 1, LEFT, 0, LAST, 0, 2, 0, 1, 2]),
    ("began before", &[CONTINUED, 0, 6, 0, 2, 1, 2, LAST, 0, 6, 0, 2, 5, 6]),
    ("too long", &[FIRST, 0, 89, 2, 1, 1, LAST, 0, 89, 2, 1, 2]),
    ("too many", &[FIRST, 0, 1, 0, 0, FIRST, 1, 1, 0, 0, FIRST, 2, 1, 0, 0, FIRST, 3, 1, 0, 0]),
    ("too much", &[FIRST, 0, 88, 2, 0, FIRST, 1, 88, 2, 0, LEFT, 0, FIRST, 1, 88, 2, 0]),
    ("too short", &[FIRST, 0, 4, 0, 1, 1, LAST, 0, 4, 0, 1, 2]),
    ("overrun", &[FIRST, 0, 2, 0, 1, 1, CONTINUED, 0, 2, 0, 2, 2, 3]),
    ("another total", &[FIRST, 0, 2, 0, 1, 1, LAST, 0, 3, 0, 2, 2, 3]),
    ("strange", &[FIRST, 0, 2, 0, 1, 1, STRANGE, 0, 2, 0, 1, 2, STRANGE, 0, 2, 0, 1, 2]),
];
