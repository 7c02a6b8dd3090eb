//! Test fixtures and assertions shared by the single-decree and Multi-Paxos acceptors.

use alloc::{vec, vec::Vec};
use core::fmt::Debug;

use paxos_messages::Ballot;
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Outgoing, Process};

/// The sender of every message. It isn't a member, but an acceptor replies to any node.
pub(crate) const SENDER: NodeId = NodeId(9);

pub(crate) const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot { round, node: NodeId(node) }
}

/// The effects with which an acceptor replies to one message.
#[derive(Debug, PartialEq)]
pub(crate) struct Reply<R, M> {
    pub(crate) records: Vec<R>,
    /// The promises and votes, which may be sent only once the records are synced.
    pub(crate) commitments: Vec<M>,
    /// The refusals, which may be sent immediately.
    pub(crate) refusals: Vec<M>,
}

impl<R, M> Reply<R, M> {
    /// The acceptor ignores the message.
    pub(crate) const fn none() -> Self {
        Self::after_sync(Vec::new(), Vec::new())
    }

    /// The acceptor writes `records` and then sends `commitments`.
    pub(crate) const fn after_sync(records: Vec<R>, commitments: Vec<M>) -> Self {
        Self { records, commitments, refusals: Vec::new() }
    }

    /// The acceptor sends only this refusal.
    pub(crate) fn refusal(message: M) -> Self {
        Self { refusals: vec![message], ..Self::none() }
    }
}

/// Delivers `message` from [`SENDER`] and returns the acceptor's reply.
pub(crate) fn receive<A: Process>(acceptor: &mut A, message: A::Message) -> Reply<A::Record, A::Message> {
    let mut out = Effects::new();
    acceptor.step(Event::Receive { from: SENDER, message }, &mut out);
    assert!(out.timers.is_empty() && out.outputs.is_empty(), "an acceptor has no timers and no outputs");

    let messages = |sends: Vec<Outgoing<A::Message>>| {
        assert!(sends.iter().all(|sent| sent.to == NodeSet::only(SENDER)), "only the sender gets an answer");
        sends.into_iter().map(|sent| sent.message).collect()
    };
    Reply { records: out.records, commitments: messages(out.sends_after_sync), refusals: messages(out.sends) }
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
    const LENGTH: u32 = 4;

    // A sequence is a number with `LENGTH` digits in this base, and each digit selects a message.
    let base = messages.len();
    for sequence in 0..base.pow(LENGTH) {
        for checkpoint_after in 0..LENGTH {
            let mut acceptor = A::default();
            let mut records = Vec::new();

            for position in 0..LENGTH {
                let message = messages[sequence / base.pow(position) % base].clone();
                records.extend(receive(&mut acceptor, message).records);
                if position == checkpoint_after {
                    records = acceptor.checkpoint();
                }

                assert_eq!(acceptor, restore_from(records.clone()), "{sequence}");
            }
        }
    }
}
