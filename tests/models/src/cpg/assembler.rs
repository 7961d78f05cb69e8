use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_codec::corosync::NodeId;
use quorate_codec::cpg::{Address, Assembler, Bounds, Dropped, FragmentType, PartialDeliver};

use crate::{Input, Memory, Target};

/// The opcodes and their arguments.
pub mod operation {
    /// The first part of a message. Arguments: the process, the total length in two bytes, the
    /// part's length and the part.
    pub const FIRST: u8 = 0;
    /// As [`FIRST`]: a part in the middle.
    pub const CONTINUED: u8 = 1;
    /// As [`FIRST`]: the last part.
    pub const LAST: u8 = 2;
    /// As [`FIRST`]: a part of an unknown kind.
    pub const STRANGE: u8 = 3;
    /// A process leaves. Argument: the process.
    pub const LEFT: u8 = 4;
}

const PROCESSES: usize = 5;

const BOUNDS: Bounds = Bounds { message: 600, assemblies: 3, memory: 1000 };

/// Checks the assembler against a model that keeps all parts and joins them at the end.
pub const ASSEMBLER: Target = Target {
    name: "cpg_assembler",
    check: run,
    decode: run,
    // Parts are held by the model and by the assembler, whose buffers grow by doubling.
    memory: Memory { per_byte: 4, beside: 16 * 1024 },
};

/// A partly received message.
struct Parts {
    total: usize,
    parts: Vec<Bytes>,
    /// When the last part came.
    last: usize,
}

/// The model's state for all processes.
#[derive(Default)]
struct Model {
    messages: BTreeMap<Address, Parts>,
    /// The processes whose messages were evicted.
    forgotten: BTreeSet<Address>,
    now: usize,
}

impl Model {
    /// Returns the number of buffered bytes.
    fn held(&self) -> usize {
        self.messages.values().flat_map(|parts| &parts.parts).map(Bytes::len).sum()
    }
}

fn run(bytes: &[u8]) {
    let mut input = Input::new(bytes);
    let mut assembler = Assembler::new(BOUNDS);
    let mut model = Model::default();
    while !input.is_empty() {
        let kind = match input.byte() % 5 {
            operation::FIRST => FragmentType::First,
            operation::CONTINUED => FragmentType::Continued,
            operation::LAST => FragmentType::Last,
            operation::STRANGE => FragmentType::Unknown(9),
            _ => {
                let from = process(&mut input);
                assembler.left(from);
                model.messages.remove(&from);
                model.forgotten.remove(&from);
                check(&assembler, &model);
                continue;
            }
        };
        let from = process(&mut input);
        let total = u32::from(input.u16());
        let payload = Bytes::copy_from_slice(input.bytes());
        let part = PartialDeliver { group: Bytes::new(), total, from, kind, payload };
        assert_eq!(assembler.push(&part), expected(&mut model, &part), "{part:?}");
        check(&assembler, &model);
    }
}

fn process(input: &mut Input<'_>) -> Address {
    let pid = u32::try_from(input.below(PROCESSES)).unwrap_or_default();
    Address::new(NodeId::new(1), pid)
}

fn expected(model: &mut Model, part: &PartialDeliver) -> Result<Option<Bytes>, Dropped> {
    let total = part.total as usize;
    model.now += 1;
    let before = model.messages.remove(&part.from);
    let was_forgotten = model.forgotten.remove(&part.from);
    let mut now = match (part.kind, before) {
        (FragmentType::First, _) => {
            if total > BOUNDS.message {
                return Err(Dropped::TooLong { total: part.total });
            }
            Parts { total, parts: Vec::new(), last: 0 }
        }
        _ if was_forgotten => return Err(Dropped::TooMuch),
        (_, None) => return Ok(None),
        (FragmentType::Unknown(_), Some(_)) => return Err(Dropped::Inconsistent),
        (_, Some(before)) => before,
    };
    now.last = model.now;
    now.parts.push(part.payload.clone());
    let whole = now.parts.concat();
    let is_last = part.kind == FragmentType::Last;
    if total != now.total || whole.len() > total || (is_last && whole.len() != total) {
        return Err(Dropped::Inconsistent);
    }
    if is_last {
        return Ok(Some(whole.into()));
    }
    while model.messages.len() == BOUNDS.assemblies || model.held() + whole.len() > BOUNDS.memory {
        let by_age = model.messages.iter().map(|(from, parts)| (parts.last, *from));
        let (_, oldest) = by_age.min().expect("one message has room");
        model.messages.remove(&oldest);
        model.forgotten.insert(oldest);
    }
    model.messages.insert(part.from, now);
    Ok(None)
}

fn check(assembler: &Assembler, model: &Model) {
    assert_eq!(assembler.under_way(), (model.messages.len(), model.held()));
    assert!(model.messages.len() <= BOUNDS.assemblies && model.held() <= BOUNDS.memory);
}
