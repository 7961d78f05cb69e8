use std::sync::{OnceLock, mpsc};
use std::thread;

use rust_corosync::{CsError, DispatchFlags, TrackFlags, cpg, votequorum};

// A callback cannot capture anything.
static QUORATE: OnceLock<mpsc::Sender<bool>> = OnceLock::new();

fn main() -> Result<(), CsError> {
    let (sender, changes) = mpsc::channel();
    QUORATE.set(sender).unwrap();

    let model = cpg::ModelData::ModelV1(cpg::Model1Data {
        flags: cpg::Model1Flags::None,
        deliver_fn: Some(|_, _, node, _, payload, _| {
            println!("node {node}: {}", payload.escape_ascii());
        }),
        confchg_fn: None,
        totem_confchg_fn: None,
    });
    let group = cpg::initialize(&model, 0)?;
    cpg::join(&group, "announcements")?;
    let reader = group.clone();
    thread::spawn(move || cpg::dispatch(&reader, DispatchFlags::Blocking));

    let quorum = votequorum::initialize(&votequorum::Callbacks {
        quorum_notification_fn: Some(|_, _, quorate, _| {
            QUORATE.get().unwrap().send(quorate).unwrap();
        }),
        nodelist_notification_fn: None,
        expectedvotes_notification_fn: None,
    })?;
    votequorum::trackstart(&quorum, 0, TrackFlags::Changes)?;
    thread::spawn(move || votequorum::dispatch(&quorum, DispatchFlags::Blocking));

    let mut was_quorate = false;
    for is_quorate in changes {
        if is_quorate && !was_quorate {
            let send = || cpg::mcast_joined(&group, cpg::Guarantee::TypeAgreed, b"serving");
            while send() == Err(CsError::CsErrTryAgain) {
                thread::yield_now();
            }
        }
        was_quorate = is_quorate;
    }
    Ok(())
}
