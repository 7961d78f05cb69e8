//! Whether members were told the same, as far as they have to be.

use std::collections::{HashMap, HashSet};
use std::fmt;

use corosync_cpg::Address;

use super::record::{Step, View};

/// What became of a member.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Fate {
    /// It was told everything up to the end.
    Survived,
    /// It ended before, by itself or with its daemon.
    Ended,
}

/// A member, what it was told since all were in the group, and what became of it.
#[derive(Clone, Debug)]
pub(super) struct Told {
    pub(super) member: Address,
    pub(super) fate: Fate,
    pub(super) steps: Vec<Step>,
}

/// A view, and the messages that were delivered in it.
#[derive(Debug)]
struct Span<'a> {
    view: &'a View,
    messages: Vec<(Address, u32)>,
}

/// Views and rings, and how many messages came between them.
impl fmt::Display for Told {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} was told:", self.member)?;
        let mut messages = 0;
        for step in &self.steps {
            let Step::Message(..) = step else {
                write!(f, "\n  {messages} messages; {step:?}")?;
                messages = 0;
                continue;
            };
            messages += 1;
        }
        write!(f, "\n  {messages} messages")
    }
}

/// Judges what the members of a group were told:
///
/// - members of one node were told exactly the same, rings included; one that ended, the beginning;
/// - two members that go from one view to the next together were told the same messages in between, in
///   the same order, and the same of who joined and left;
/// - any two members were told the messages that both were told in the same order;
///   Where they come from different partitions, the first messages of one may be missing on the other's
///   side, see [`first_common`];
/// - the messages of a sender come in its order, none twice, and none is left out while it and the one
///   that is told are in the same views; all that it sent came back to itself.
pub(super) fn judge(all: &[Told]) -> Result<(), String> {
    for told in all {
        senders(told).map_err(|error| format!("{}: {error}", told.member))?;
    }
    for (index, one) in all.iter().enumerate() {
        for other in &all[index + 1..] {
            let problem = |error| format!("{} and {}: {error}", one.member, other.member);
            if one.member.node == other.member.node {
                same_node(one, other).map_err(problem)?;
            }
            same_order(one, other).map_err(problem)?;
            same_views(one, other).map_err(problem)?;
        }
    }
    Ok(())
}

/// The messages of each sender, as one member was told them.
fn senders(told: &Told) -> Result<(), String> {
    // What has to come next of each sender.
    let mut next: HashMap<Address, u32> = HashMap::new();
    let mut without_gap: HashSet<Address> = HashSet::new();
    for span in spans(&told.steps) {
        let members: HashSet<_> = span.view.members.iter().copied().collect();
        without_gap.retain(|sender| members.contains(sender));
        for (from, number) in span.messages {
            if !members.contains(&from) {
                return Err(format!("message {number} of {from} comes while it is no member"));
            }
            let expected = next.entry(from).or_insert(number);
            let is_next = number == *expected;
            if number < *expected || (without_gap.contains(&from) && !is_next) {
                return Err(format!("message {number} of {from} comes in place of {expected}"));
            }
            *expected = number + 1;
            without_gap.insert(from);
        }
    }
    Ok(())
}

fn same_node(one: &Told, other: &Told) -> Result<(), String> {
    let may_be_shorter = one.fate == Fate::Ended || other.fate == Fate::Ended;
    let differs = one.steps.iter().zip(&other.steps).position(|(one, other)| one != other);
    match differs {
        Some(at) => Err(format!(
            "on the same node, step {at} differs: {:?}, {:?}",
            one.steps[at], other.steps[at]
        )),
        None if may_be_shorter || one.steps.len() == other.steps.len() => Ok(()),
        None => {
            Err(format!("on the same node, {} and {} steps", one.steps.len(), other.steps.len()))
        }
    }
}

fn same_order(one: &Told, other: &Told) -> Result<(), String> {
    let place: HashMap<_, _> = messages(&other.steps).zip(0_usize..).collect();
    let mut last = None;
    for message in messages(&one.steps).filter(|message| place.contains_key(message)) {
        let at = Some(place[&message]);
        if at <= last {
            return Err(format!("message {} of {} in another order", message.1, message.0));
        }
        last = at;
    }
    Ok(())
}

/// Compares the views that both are in, and what is delivered between two of them.
fn same_views(one: &Told, other: &Told) -> Result<(), String> {
    let (ours, theirs) = (spans(&one.steps), spans(&other.steps));
    let mut from = 0_usize;
    // Where both are told of the next view, if they go there together. All begin with the same.
    let mut came_together = Some((0, 0));
    for (i, span) in ours.iter().enumerate() {
        let members = &span.view.members;
        if !members.contains(&one.member) || !members.contains(&other.member) {
            continue;
        }
        let is_it = |j: &usize| theirs[*j].view.members == *members;
        // A node that has lost the others for a moment comes back to a view that they may never have left.
        let stayed = || from.checked_sub(1).filter(is_it);
        let Some(j) = (from..theirs.len()).find(is_it).or_else(stayed) else {
            // It was over before it could be told, if one of them ended.
            let may_lack =
                other.fate == Fate::Ended || (one.fate == Fate::Ended && i + 1 == ours.len());
            return if may_lack {
                Ok(())
            } else {
                Err(format!("the second was never told of the view {members:?}"))
            };
        };
        from = j + 1;
        let came_from_one_view = came_together == Some((i, j));
        if came_from_one_view && span.view != theirs[j].view {
            return Err(format!("told differently: {:?}, {:?}", span.view, theirs[j].view));
        }
        let next =
            |spans: &[Span<'_>], at: usize| spans.get(at + 1).map(|span| span.view.members.clone());
        let go_on_together = match (next(&ours, i), next(&theirs, j)) {
            (Some(ours), Some(theirs)) => ours == theirs,
            (None, None) => one.fate == Fate::Survived && other.fate == Fate::Survived,
            _ => false,
        };
        came_together = go_on_together.then_some((i + 1, j + 1));
        let (mut ours, mut theirs) = (span.messages.clone(), theirs[j].messages.clone());
        if !came_from_one_view {
            first_common(&mut ours, &mut theirs);
        }
        if go_on_together && ours != theirs {
            return Err(format!("in the view {members:?}, {}", difference(&ours, &theirs)));
        }
    }
    Ok(())
}

/// Drops the messages of each sender that come before the first that both were told.
///
/// The packets of a node that comes back with many messages waiting go on where a message was cut in two.
/// The other nodes then ignore what that node sends until a packet ends with a whole message, or the
/// count of cut messages starts again, while the node itself delivers all. No member can know.
fn first_common(ours: &mut Vec<(Address, u32)>, theirs: &mut Vec<(Address, u32)>) {
    let firsts = |messages: &[(Address, u32)]| {
        let mut firsts = HashMap::new();
        for (from, number) in messages {
            firsts.entry(*from).or_insert(*number);
        }
        firsts
    };
    let (our_firsts, their_firsts) = (firsts(ours), firsts(theirs));
    ours.retain(|(from, number)| their_firsts.get(from).is_some_and(|first| number >= first));
    theirs.retain(|(from, number)| our_firsts.get(from).is_some_and(|first| number >= first));
}

fn difference(ours: &[(Address, u32)], theirs: &[(Address, u32)]) -> String {
    match ours.iter().zip(theirs).position(|(ours, theirs)| ours != theirs) {
        Some(at) => format!("message {at} differs: {:?}, {:?}", ours[at], theirs[at]),
        None => format!("{} and {} messages", ours.len(), theirs.len()),
    }
}

fn spans(steps: &[Step]) -> Vec<Span<'_>> {
    let mut spans: Vec<Span<'_>> = Vec::new();
    for step in steps {
        match step {
            Step::View(view) => spans.push(Span { view, messages: Vec::new() }),
            Step::Message(from, number) => {
                // All begin with a view.
                if let Some(span) = spans.last_mut() {
                    span.messages.push((*from, *number));
                }
            }
            Step::Ring(..) => {}
        }
    }
    spans
}

fn messages(steps: &[Step]) -> impl Iterator<Item = (Address, u32)> + '_ {
    steps.iter().filter_map(|step| match step {
        Step::Message(from, number) => Some((*from, *number)),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use corosync_cpg::{NodeId, Reason, RingId};

    use super::*;

    fn member(node: u32, pid: u32) -> Address {
        Address::new(NodeId::new(node), pid)
    }

    fn view(members: &[u32], joined: &[u32], left: &[u32]) -> Step {
        let all = |nodes: &[u32]| nodes.iter().map(|&node| member(node, 1)).collect::<Vec<_>>();
        let because = |nodes: &[u32], reason| {
            all(nodes).into_iter().map(|member| (member, reason)).collect::<Vec<_>>()
        };
        Step::View(View {
            members: all(members),
            joined: because(joined, Reason::NodeUp),
            left: because(left, Reason::NodeDown),
        })
    }

    fn said(node: u32, number: u32) -> Step {
        Step::Message(member(node, 1), number)
    }

    /// Three nodes, of which the third is alone for a while.
    fn story() -> Vec<Told> {
        let begin = [view(&[1, 2, 3], &[3], &[]), said(1, 4), said(2, 7), said(3, 0)];
        let two = [view(&[1, 2], &[], &[3]), said(1, 5), said(2, 8), said(1, 6)];
        let one = [view(&[3], &[], &[1, 2]), said(3, 1)];
        let end = [said(3, 2), said(1, 7), said(2, 9)];
        let of_two = [&begin[..], &two, &[view(&[1, 2, 3], &[3], &[])], &end].concat();
        let of_one = [&begin[..], &one, &[view(&[1, 2, 3], &[1, 2], &[])], &end].concat();
        [(1, of_two.clone()), (2, of_two), (3, of_one)]
            .map(|(node, steps)| Told { member: member(node, 1), fate: Fate::Survived, steps })
            .into()
    }

    /// What is said of the story if a step of the second member is another.
    fn changed(change: impl FnOnce(&mut Vec<Step>)) -> String {
        let mut all = story();
        change(&mut all[1].steps);
        judge(&all).expect_err("it is noticed")
    }

    #[test]
    fn a_partition_is_no_fault() {
        judge(&story()).unwrap();
    }

    #[test]
    fn messages_in_another_order_are_found() {
        for (first, second) in [(1, 2), (5, 6), (9, 10), (3, 5)] {
            let error = changed(|steps| steps.swap(first, second));
            assert!(error.contains("2:1"), "{error}");
        }
    }

    #[test]
    fn messages_that_are_lost_or_come_twice_are_found() {
        for at in [1, 2, 3, 5, 6, 7, 9, 10, 11] {
            changed(|steps| drop(steps.remove(at)));
            changed(|steps| steps.insert(at, steps[at].clone()));
        }
    }

    #[test]
    fn a_message_that_all_lack_is_found() {
        let mut all = story();
        for told in &mut all {
            told.steps.retain(|step| *step != said(1, 5));
        }
        judge(&all).unwrap_err();
    }

    #[test]
    fn views_that_differ_are_found() {
        // A reason, a member, and a view that one of them alone is told of.
        changed(|steps| steps[4] = view(&[1, 2], &[], &[]));
        changed(|steps| steps[8] = view(&[1, 2], &[3], &[]));
        changed(|steps| drop(steps.remove(8)));
        changed(|steps| steps.insert(6, view(&[2], &[], &[1])));
    }

    #[test]
    fn the_first_messages_of_a_node_that_comes_back_may_be_missing_elsewhere() {
        let backlog = [said(3, 2), said(3, 3), said(3, 4)];
        let mut all = story();
        for told in &mut all {
            told.steps.retain(|step| *step != said(3, 2));
            told.steps.push(said(3, 5));
        }
        let at = all[2].steps.len() - 3;
        all[2].steps.splice(at..at, backlog.clone());
        judge(&all).unwrap();
        // Those of one side are told the same all the same.
        let at = all[1].steps.len() - 3;
        all[1].steps.splice(at..at, backlog);
        judge(&all).unwrap_err();
    }

    #[test]
    fn a_node_may_lose_another_that_does_not_notice() {
        let mut all = story();
        // After the message 5 of the first node.
        let away = [view(&[1], &[], &[2]), view(&[1, 2], &[2], &[])];
        all[0].steps.splice(6..6, away);
        judge(&all).unwrap();
        // From then on both are told the same.
        all[0].steps.remove(9);
        judge(&all).unwrap_err();
    }

    #[test]
    fn a_message_of_no_member_is_found() {
        changed(|steps| steps.insert(6, said(3, 1)));
    }

    #[test]
    fn members_of_one_node_are_told_the_same() {
        let mut all = story();
        let ring = |seq| Step::Ring(RingId::new(NodeId::new(1), seq), vec![NodeId::new(1)]);
        all.truncate(2);
        all[1].member = member(1, 2);
        judge(&all).unwrap();
        all[0].steps.insert(5, ring(8));
        judge(&all).unwrap_err();
        all[1].steps.insert(5, ring(12));
        judge(&all).unwrap_err();
        all[1].steps[5] = ring(8);
        judge(&all).unwrap();
    }

    #[test]
    fn a_member_that_ended_was_told_the_beginning() {
        let mut all = story();
        all[1].fate = Fate::Ended;
        all[1].steps.truncate(6);
        judge(&all).unwrap();
        all[1].fate = Fate::Survived;
        judge(&all).unwrap_err();
    }
}
