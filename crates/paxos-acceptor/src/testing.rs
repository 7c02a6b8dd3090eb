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
pub(crate) type Reply<A> = (Vec<<A as Process>::Record>, Vec<<A as Process>::Message>, Vec<<A as Process>::Message>);

/// Delivers `message` from [`SENDER`] and returns the acceptor's reply.
pub(crate) fn receive<A: Process>(acceptor: &mut A, message: A::Message) -> Reply<A> {
    let mut out = Effects::new();
    acceptor.step(Event::Receive { from: SENDER, message }, &mut out);
    assert!(out.timers.is_empty() && out.outputs.is_empty(), "an acceptor has no timers and no outputs");

    let messages = |sends: Vec<Outgoing<A::Message>>| {
        assert!(sends.iter().all(|sent| sent.to == NodeSet::only(SENDER)), "only the sender gets an answer");
        sends.into_iter().map(|sent| sent.message).collect()
    };
    (out.records, messages(out.sends_after_sync), messages(out.sends))
}

/// Creates an acceptor and replays these records, as a node does after a restart.
pub(crate) fn restore_from<A: Process + Default>(records: impl IntoIterator<Item = A::Record>) -> A {
    let mut acceptor = A::default();
    for record in records {
        acceptor.replay(record);
    }
    acceptor
}

/// Checks that an acceptor ignores each of these events in each of these states.
pub(crate) fn assert_events_ignored<A: Process + Clone + Debug + Eq>(states: &[A], events: &[EventOf<A>])
where
    EventOf<A>: Clone + Debug,
{
    for before in states {
        for event in events {
            let mut after = before.clone();
            let mut out = Effects::new();
            after.step(event.clone(), &mut out);
            assert!(out.is_empty() && after == *before, "{before:?} {event:?}");
        }
    }
}

/// Tries every sequence of four of these messages, and checks after each message that the records alone restore the
/// acceptor, even when a checkpoint has replaced the earlier ones.
pub(crate) fn assert_records_restore_state<A: Process<Message: Clone, Record: Clone> + Default + Debug + Eq>(
    messages: &[A::Message],
) {
    // A sequence is a four-digit number in this base, and each digit selects a message.
    let base = messages.len();
    for sequence in 0..base.pow(4) {
        for checkpoint_after in 0..4 {
            let mut acceptor = A::default();
            let mut records = Vec::new();

            for position in 0..4_u32 {
                let message = messages[sequence / base.pow(position) % base].clone();
                let (new_records, _, _) = receive(&mut acceptor, message);
                records.extend(new_records);
                if position == checkpoint_after {
                    records = acceptor.checkpoint();
                }

                assert_eq!(acceptor, restore_from(records.clone()), "{sequence}");
            }
        }
    }
}
