//! Both sides of a ring, and a hostile process that writes to its memory.
//!
//! `Model` predicts each side's next step from the shared memory and that side's private state,
//! using only the protocol's description. Comparing the memory before and after a step shows that
//! each side writes only to its own fields.

mod model;
pub mod operation;

use std::sync::atomic::Ordering;

use crate::{Input, Memory, Target};
use quorate_codec::qb::ring::RingSize;

use self::model::Model;
use qbipc::ring::{HeapRing, RingMemory, RingReader, RingWriter};

/// The size of the ring, then operations of a byte and its arguments.
pub const RING: Target = Target {
    name: "qb_ring",
    check: |_| {},
    decode: run,
    memory: Memory { per_byte: 1024, beside: 64 * 1024 },
};

/// libqb's smallest ring, and smaller ones that fill and wrap sooner.
const SIZES: [RingSize; 4] =
    [RingSize::model(12), RingSize::model(33), RingSize::model(64), RingSize::model(1024)];

fn run(bytes: &[u8]) {
    let mut input = Input::new(bytes);
    let [size] = input.array();
    let size = SIZES.into_iter().cycle().nth((size % 4).into()).unwrap_or(RingSize::model(1024));
    let max_len = match input.byte() {
        0 => u32::MAX,
        some => some.into(),
    };
    let ring = HeapRing::new(size);
    let mut model = Model::new(&ring, size, max_len);
    let mut writer = RingWriter::new(&ring, size, max_len);
    let mut reader = RingReader::new(&ring, size, max_len);
    while !input.is_empty() {
        match input.byte() % operation::COUNT {
            operation::STAGE => model.stage(&mut writer, a_message(input.byte(), input.byte())),
            operation::COMMIT => model.commit(&mut writer),
            operation::POP => model.pop(&mut reader),
            hostile => scribble(&ring, &model, hostile, &mut input),
        }
        assert_eq!(reader.is_ready(), model.is_ready());
        assert_eq!(writer.staged(), model.staged());
    }
}

/// Writes to the ring as the hostile process.
fn scribble(ring: &HeapRing, model: &Model<'_>, hostile: u8, input: &mut Input<'_>) {
    match hostile {
        operation::WORD => store(ring, input.u16().into(), input.u32()),
        operation::WRITE_PT => ring.write_pt().store(a_pointer(input), Ordering::Relaxed),
        operation::READ_PT => ring.read_pt().store(a_pointer(input), Ordering::Relaxed),
        operation::SEMAPHORE => {
            let (tokens, waiters) = (input.u32(), input.byte());
            let value = u64::from(waiters) << 32 | u64::from(tokens);
            ring.semaphore().store(value, Ordering::Relaxed);
        }
        operation::OTHERS => {
            ring.ref_count().store(input.u32(), Ordering::Relaxed);
            ring.flow_control().store(input.u32(), Ordering::Relaxed);
        }
        // Forge a message at the reader's position.
        _ => {
            let at = model.reader_at();
            store(ring, at, input.u16().into());
            store(ring, at + 1, 0xA1A1_A1A1);
            ring.write_pt().store(input.u16().into(), Ordering::Relaxed);
            ring.semaphore().fetch_add(input.byte().into(), Ordering::Relaxed);
        }
    }
}

/// Mostly inside the ring or just beyond it, sometimes anywhere.
fn a_pointer(input: &mut Input<'_>) -> u32 {
    match input.u16() {
        u16::MAX => input.u32(),
        near => near.into(),
    }
}

fn store(ring: &HeapRing, word: usize, value: u32) {
    let words = ring.data().len();
    if let Some(word) = ring.data().get(word % words) {
        word.store(value, Ordering::Relaxed);
    }
}

fn a_message(len: u8, seed: u8) -> Vec<u8> {
    // Some messages are long enough to fill a small ring.
    let len = if seed == u8::MAX { 16 * usize::from(len) } else { len.into() };
    (0..len).map(|index| seed.wrapping_add(u8::try_from(index % 256).unwrap_or(0))).collect()
}
