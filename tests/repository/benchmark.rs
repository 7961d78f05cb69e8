//! `benches/peers/run` says when its run was unsteady. That package is outside the workspace, so its
//! own tests would not run.

#[path = "../../benches/peers/src/spread.rs"]
mod spread;

use self::spread::Spread;

fn spread_of(sections: &[(&'static str, &[f64])]) -> Spread {
    let mut spread = Spread::default();
    for (section, times) in sections {
        for time in *times {
            spread.add(section, *time);
        }
    }
    spread
}

#[test]
fn warning_names_the_fastest_and_the_slowest_row() {
    let spread = spread_of(&[("shared memory", &[44.4, 101.0, 75.4, 34.4, 65.6])]);
    let warning = spread.warning("shared memory").unwrap();
    assert!(warning.starts_with("The same C loop took between 34 and 101 µs"), "{warning}");
}

#[test]
fn only_a_factor_of_more_than_one_and_a_half_gives_a_warning() {
    let spread = spread_of(&[("at", &[20.0, 30.0]), ("above", &[20.0, 30.1])]);
    assert_eq!(spread.warning("at"), None);
    assert!(spread.warning("above").is_some());
}

#[test]
fn rows_of_different_sections_are_not_compared() {
    let spread = spread_of(&[("shared memory", &[22.0, 28.0]), ("sockets", &[56.3, 44.1])]);
    assert_eq!(spread.warning("shared memory"), None);
    assert_eq!(spread.warning("sockets"), None);
}

#[test]
fn section_with_one_row_or_none_gives_no_warning() {
    let spread = spread_of(&[("sockets", &[56.3])]);
    assert_eq!(spread.warning("sockets"), None);
    assert_eq!(spread.warning("ConfD"), None);
}
