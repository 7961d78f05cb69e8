use quorate_codec::cfg::Cfg;
use quorate_codec::cmap::Cmap;
use quorate_codec::qb::service::Service;
use quorate_codec::qb::{CsError, UnknownEvent};
use quorate_codec::quorum::Quorum;
use quorate_codec::votequorum::Votequorum;
use quorate_codec::{cfg, cmap, quorum, votequorum};

/// An unknown event can have the maximum message size, so its body counts towards a reader's byte
/// limit.
#[test]
fn held_bytes_include_the_body_of_an_unknown_event() {
    let unknown = || UnknownEvent::new(99, CsError::Ok, vec![0; 1000]);
    assert_eq!(Votequorum::held_by(&votequorum::Event::Unknown(unknown())), 1000);
    assert_eq!(Quorum::held_by(&quorum::Event::Unknown(unknown())), 1000);
    assert_eq!(Cmap::held_by(&cmap::Event::Unknown(unknown())), 1000);
    assert_eq!(Cfg::held_by(&cfg::Event::Unknown(unknown())), 1000);
}
