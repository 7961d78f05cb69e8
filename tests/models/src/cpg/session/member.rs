//! The reader of a membership, and a model of the events that it receives.

use std::collections::VecDeque;
use std::time::Instant;

use quorate_codec::cpg::{Address, Assembler, Bounds, Event, GroupView};
use quorate_codec::qb::session::{End, Item, ReaderId, Ticket};

const BOUNDS: Bounds = Bounds { message: 200, assemblies: 2, memory: 300 };

#[derive(Debug)]
pub(super) struct Member {
    pub(super) id: ReaderId,
    /// The pending join.
    pub(super) call: Option<Ticket>,
    pub(super) deadline: Option<Instant>,
    pub(super) readable: bool,
    pub(super) end: Option<End>,
    /// The events since the join that have not been read. `None` if the daemon had already violated
    /// the protocol, because it may then send events for a join that it refused.
    due: Option<VecDeque<Event>>,
    assembler: Assembler,
}

impl Member {
    pub(super) fn new(
        id: ReaderId,
        call: Ticket,
        deadline: Option<Instant>,
        is_honest: bool,
    ) -> Self {
        let (due, assembler) = (is_honest.then(VecDeque::new), Assembler::new(BOUNDS));
        Self { id, call: Some(call), deadline, readable: false, end: None, due, assembler }
    }

    /// Records an event that the session has accepted. A member's messages omit the group name.
    pub(super) fn expects(&mut self, mut event: Event) {
        if let Event::Deliver(message) = &mut event {
            message.group.clear();
        }
        self.due.iter_mut().for_each(|due| due.push_back(event.clone()));
    }

    pub(super) fn told(&mut self, item: Item<Event>) {
        match item {
            Item::Event(event) => {
                if let Some(due) = &mut self.due {
                    assert_eq!(due.pop_front(), Some(event.clone()), "every event, in order");
                }
                self.assemble(&event);
            }
            Item::Lost { .. } => {}
            item => panic!("{item:?}: a member is not told of what it has missed"),
        }
    }

    /// Whether it has read every event, or has overflowed.
    pub(super) fn is_up_to_date(&self) -> bool {
        self.due.as_ref().is_none_or(VecDeque::is_empty) || self.end == Some(End::Overflowed)
    }

    /// Checks that the session's view has the members of the last configuration change.
    pub(super) fn check_view(&self, view: &GroupView) {
        let last = self.due.iter().flatten().rev().find_map(|event| match event {
            Event::Confchg(confchg) => Some(&confchg.members),
            _ => None,
        });
        if let Some(members) = last {
            assert_eq!(view.members(), &**members);
        }
    }

    fn assemble(&mut self, event: &Event) {
        match event {
            Event::PartialDeliver(part) => {
                if let Ok(Some(message)) = self.assembler.push(part) {
                    assert_eq!(message.len(), part.total as usize, "it is whole");
                }
            }
            Event::Confchg(confchg) => {
                let left: Vec<Address> = confchg.left.iter().map(|(process, _)| *process).collect();
                left.into_iter().for_each(|process| self.assembler.left(process));
            }
            _ => {}
        }
        let (messages, bytes) = self.assembler.under_way();
        assert!(messages <= BOUNDS.assemblies && bytes <= BOUNDS.memory);
    }
}
