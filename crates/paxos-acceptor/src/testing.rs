//! Test helpers shared by both acceptors.

use alloc::vec::Vec;
use core::fmt::Debug;

use paxos_messages::Ballot;
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Outgoing, Process};

/// The sender of every message. It isn't a member, but an acceptor replies to any node.
pub(crate) const SENDER: NodeId = NodeId(9);

pub(crate) const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

/// The effects of a step: the records, the promises and votes that wait for them, and the refusals.
pub(crate) type Answer<A> = (Vec<<A as Process>::Record>, Vec<<A as Process>::Message>, Vec<<A as Process>::Message>);

pub(crate) fn receive<A: Process>(acceptor: &mut A, message: A::Message) -> Answer<A> {
    let mut out = Effects::new();
    acceptor.step(Event::Receive { from: SENDER, message }, &mut out);
    assert!(out.timers.is_empty() && out.outputs.is_empty(), "an acceptor has no timers and no outputs");
    let messages = |sent: Vec<Outgoing<A::Message>>| {
        assert!(sent.iter().all(|sent| sent.to == NodeSet::only(SENDER)), "only the sender gets an answer");
        sent.into_iter().map(|sent| sent.message).collect()
    };
    (out.records, messages(out.sends_after_sync), messages(out.sends))
}

/// Restores an acceptor from these records.
pub(crate) fn restored<A: Process + Default>(records: impl IntoIterator<Item = A::Record>) -> A {
    let mut acceptor = A::default();
    records.into_iter().for_each(|record| acceptor.replay(record));
    acceptor
}

/// Checks that an acceptor ignores each of these events in each of these states.
pub(crate) fn check_ignored<A: Process + Clone + Debug + Eq>(states: &[A], events: &[EventOf<A>])
where
    EventOf<A>: Clone + Debug,
{
    for (before, event) in states.iter().flat_map(|state| events.iter().map(move |event| (state, event))) {
        let (mut after, mut out) = (before.clone(), Effects::new());
        after.step(event.clone(), &mut out);
        assert!(out.is_empty() && after == *before, "{before:?} {event:?}");
    }
}

/// Tries every sequence of four of these messages, and checks after each message that the records alone restore the
/// acceptor, even when a checkpoint has replaced the earlier ones.
pub(crate) fn check_restored<A: Process<Message: Clone, Record: Clone> + Default + Debug + Eq>(
    messages: &[A::Message],
) {
    let all = messages.len();
    for (sequence, checkpoint_after) in (0..all.pow(4)).flat_map(|sequence| (0..4).map(move |turn| (sequence, turn))) {
        let (mut acceptor, mut records) = (A::default(), Vec::new());
        for turn in 0..4_u32 {
            records.extend(receive(&mut acceptor, messages[sequence / all.pow(turn) % all].clone()).0);
            if turn == checkpoint_after {
                records = acceptor.checkpoint();
            }
            assert_eq!(acceptor, restored(records.clone()), "{sequence}");
        }
    }
}
