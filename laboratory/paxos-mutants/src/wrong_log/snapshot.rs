//! The bug of the mutant S2: the store's snapshots omit the responses that were sent to clients. The store passes its
//! snapshots to the log, so the log's wrapper is where they are changed.

use paxos_kv::{Batch, Command, Found, Machine, Operation, Query, SessionId};
use paxos_messages::{Bytes, Slot, multi::Entry};

/// Rebuilds a snapshot with the same keys, values and sessions, but without the responses that clients received.
pub(super) fn without_responses(upto: Slot, state: &Bytes) -> Bytes {
    let original = Machine::restore(state).expect("the service has just created this snapshot");
    let mut rebuilt = Machine::new();

    // Fill all slots but the last with no-ops, so that the new snapshot also ends at `upto`.
    for slot in 0..upto.0.saturating_sub(1) {
        rebuilt.apply(Slot(slot), &Entry::Noop, |_| {});
    }

    // In the last slot, reopen the sessions, and write all keys through one extra session.
    let all_keys = Query::Range { start: b""[..].into(), end: None, limit: u32::MAX };
    let Ok(Found::Page(page)) = original.read(&all_keys) else { unreachable!("a range read returns a page") };
    let session_count = original.sessions() as u64;
    let mut commands: Vec<Command> = (0..=session_count).map(|nonce| Command::Open { nonce }).collect();

    let extra_session = SessionId(session_count + 1);
    for ((key, value), sequence) in page.entries.into_iter().zip(0..) {
        let operation = Operation::Put { key, value };
        commands.push(Command::Do { session: extra_session, sequence, acknowledged: 0, operation });
    }
    rebuilt.apply(rebuilt.applied(), &Entry::Command(Batch::of(&commands)), |_| {});

    rebuilt.snapshot()
}
