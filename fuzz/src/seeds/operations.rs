//! Lists of operations, each of which shows something that has to be right.
//!
//! What the bytes mean is in the `operation` modules of `tests/models`.

mod confd;
mod cpg;
mod cpg_session;
mod ring;
mod session;
mod views;
mod votequorum;

use super::Seeds;

pub(crate) fn add(seeds: &mut Seeds) {
    for (variant, kind) in (0..).zip(session::KINDS) {
        for (name, list) in session::LISTS {
            let list = [&[variant], *list].concat();
            seeds.add("qb_session", &format!("{kind} {name}"), &list);
        }
    }
    let lists = [
        ("qb_ring", ring::LISTS),
        ("votequorum_state", votequorum::LISTS),
        ("cpg_assembler", cpg::PARTS),
        ("confd_ha_session", confd::ORDERS),
        ("confd_event_session", confd::EVENTS),
    ];
    for (target, lists) in lists {
        for (name, list) in lists {
            seeds.add(target, name, list);
        }
    }
    for (name, list) in views::lists() {
        seeds.add("view_frames", name, &list);
    }
    for (name, list) in cpg_session::lists() {
        seeds.add("cpg_session", name, &list);
    }
}
