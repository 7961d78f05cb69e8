use std::sync::Arc;

use super::{Address, Confchg, Cpg, Event, TotemConfchg};
use crate::qb::service::View;

/// The group's members and the ring's nodes, as reported by events so far.
#[derive(Clone, Debug, Default)]
pub struct GroupView {
    confchg: Option<Confchg>,
    ring: Option<TotemConfchg>,
}

impl GroupView {
    /// Returns the members, by node and process id.
    pub fn members(&self) -> &[Address] {
        self.confchg.as_ref().map_or(&[], |confchg| &confchg.members)
    }

    /// Returns the ring, once an event has reported it.
    pub fn ring(&self) -> Option<&TotemConfchg> {
        self.ring.as_ref()
    }
}

impl View<Cpg> for GroupView {
    #[inline]
    fn fold(&mut self, event: &Event) {
        match event {
            Event::Confchg(confchg) => self.confchg = Some(confchg.clone()),
            Event::TotemConfchg(ring) => self.ring = Some(ring.clone()),
            _ => {}
        }
    }

    fn replay(&self) -> Vec<Event> {
        let members = |confchg: &Confchg| {
            let (joined, left) = (Arc::default(), Arc::default());
            Event::Confchg(Confchg { joined, left, ..confchg.clone() })
        };
        let ring = self.ring.clone().map(Event::TotemConfchg);
        self.confchg.as_ref().map(members).into_iter().chain(ring).collect()
    }

    fn is_complete(&self, us: &Address) -> bool {
        self.members().contains(us)
    }
}
