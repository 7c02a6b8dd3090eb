//! Deduplicates writes without a log, by storing the responses in the register that was written.
//!
//! A client numbers its requests within a *session*. If it gets no response, it retries the request, possibly at
//! another node, even though the first attempt may already have changed the register. A log-based store keeps each
//! session's responses in one place, but this store can't, because changes to different registers aren't ordered.
//! Instead, each register stores its own responses ([`Answers`]) as part of its value, where the next change finds
//! them, whichever node makes it.
//!
//! The stored responses travel with every change, so their number is limited. When a register is full, its oldest
//! session expires in that register only, and the register remembers the highest session number that has expired. A
//! later write from that session or an older one gets a response that says its outcome is unknown. This works because
//! sessions are numbered in the order in which they are opened, so a new session has a higher number than any session
//! that has expired in any register.

use alloc::collections::BTreeMap;

use paxos_kv::{Failure, Outcome, SessionId, WINDOW};

/// The responses to writes that a register stores, so that a retried write isn't executed twice.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Answers {
    /// All sessions up to and including this number have expired in this register. Session numbers start at 1.
    expired: u64,
    /// The unexpired sessions that have written to this register. Each has at least one stored response.
    sessions: BTreeMap<SessionId, Session>,
}

/// What a register remembers about one client session.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
struct Session {
    /// The client has received the responses to all operations below this sequence number.
    acknowledged: u64,
    /// The outcomes of unacknowledged writes, by sequence number. Responses to reads aren't stored, because a retried
    /// read can safely be executed again.
    answers: BTreeMap<u64, Outcome>,
}

/// How many responses a register may store, and how many it currently holds. Keeping a running count avoids recounting
/// them for each write in a change.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    limit: usize,
    used: usize,
}

impl Answers {
    /// Counts the stored responses, for a register that may hold up to `limit` of them.
    pub(crate) fn capacity(&self, limit: usize) -> Capacity {
        Capacity { limit, used: self.sessions.values().map(|session| session.answers.len()).sum() }
    }

    // ANCHOR: once
    /// Executes a write with `run`, or returns its stored response if it is a duplicate. `capacity` limits the number
    /// of stored responses.
    pub(crate) fn execute_once(
        &mut self,
        capacity: &mut Capacity,
        (id, sequence, acknowledged): (SessionId, u64, u64),
        run: impl FnOnce() -> Outcome,
    ) -> Outcome {
        if id.0 <= self.expired {
            return Outcome::Failed(Failure::SessionExpired);
        }

        let session = self.sessions.get(&id);
        if sequence < session.map_or(0, |session| session.acknowledged).max(acknowledged) {
            return Outcome::Failed(Failure::Acknowledged);
        }
        if let Some(response) = session.and_then(|session| session.answers.get(&sequence)) {
            return response.clone();
        }

        capacity.used -= self.sessions.entry(id).or_default().acknowledge(acknowledged);
        self.make_space(capacity, id);
        if id.0 <= self.expired {
            return Outcome::Failed(Failure::SessionExpired); // this session was the oldest
        }

        let outcome = run();
        self.sessions.entry(id).or_default().answers.insert(sequence, outcome.clone());
        capacity.used += 1;
        outcome
    }
    // ANCHOR_END: once

    /// The approximate size of the stored responses, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        const BYTES_PER_ITEM: usize = 32; // for each session and each response
        self.sessions.values().map(|session| BYTES_PER_ITEM * (1 + session.answers.len())).sum()
    }

    /// Expires the oldest sessions until there is space for one more response. Stops early if `session_id` itself
    /// expires, because its response then doesn't need to be stored.
    fn make_space(&mut self, capacity: &mut Capacity, session_id: SessionId) {
        while self.expired < session_id.0 && capacity.used >= capacity.limit {
            let Some((oldest_id, session)) = self.sessions.pop_first() else { return };
            self.expired = oldest_id.0;
            capacity.used -= session.answers.len();
        }
    }
}

/// The default limit on a register's stored responses. It equals the number of operations that one client may have in
/// flight.
pub(crate) const DEFAULT_MAX_RESPONSES: usize = WINDOW as usize;

impl Session {
    /// Discards the responses below this sequence number and returns how many were removed.
    fn acknowledge(&mut self, acknowledged: u64) -> usize {
        self.acknowledged = self.acknowledged.max(acknowledged);
        self.answers.extract_if(..self.acknowledged, |_, _| true).count()
    }
}

#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};

    use paxos_kv::Written;

    use super::*;

    /// Explores every sequence of five requests from three clients, including duplicate and delayed requests. A write
    /// must never be executed twice, a duplicate must get the original response, and the number of stored responses
    /// must stay within the limit.
    #[test]
    fn no_write_is_executed_twice_with_any_limit() {
        // Each request is a session, a sequence number and an acknowledgement.
        let requests: Vec<(SessionId, u64, u64)> =
            (1..=3).flat_map(|id| [(SessionId(id), 0, 0), (SessionId(id), 1, 0), (SessionId(id), 1, 1)]).collect();

        for limit in 1..=3 {
            // A depth-first search. Each state has the stored responses, the result of each executed write, and the
            // number of requests left.
            let mut stack = vec![(Answers::default(), BTreeMap::new(), 5)];
            let mut expirations = 0;
            while let Some((before, executed, steps_left)) = stack.pop() {
                for request in &requests {
                    let mut responses = before.clone();
                    let mut executed = executed.clone();
                    let mut capacity = responses.capacity(limit);

                    // The length differs from that of every earlier write, which exposes a second execution.
                    let length = executed.len() as u64;
                    let outcome = responses
                        .execute_once(&mut capacity, *request, || Outcome::Wrote(Written::Appended { length }));

                    let stored_count: usize = responses.sessions.values().map(|session| session.answers.len()).sum();
                    assert!(stored_count <= limit && stored_count == capacity.used, "{responses:?}");
                    match outcome {
                        Outcome::Wrote(written) => {
                            let (session, sequence, _) = *request;
                            let original = *executed.entry((session, sequence)).or_insert(written);
                            assert_eq!(original, written, "{request:?} to {before:?}");
                        }
                        Outcome::Failed(failure) => {
                            assert!(failure.is_unknown());
                            expirations += u64::from(failure == Failure::SessionExpired);
                        }
                        _ => panic!("{outcome:?}"),
                    }

                    if steps_left > 1 {
                        stack.push((responses, executed, steps_left - 1));
                    }
                }
            }
            assert!(expirations > 0);
        }
    }

    #[test]
    fn a_rejected_write_does_not_evict_a_newer_session() {
        let write = || Outcome::Wrote(Written::Appended { length: 1 });
        let mut responses = Answers::default();
        let capacity = &mut responses.capacity(1);

        assert_eq!(responses.execute_once(capacity, (SessionId(7), 0, 0), write), write());
        assert_eq!(
            responses.execute_once(capacity, (SessionId(5), 0, 0), write),
            Outcome::Failed(Failure::SessionExpired)
        );
        assert_eq!(
            responses.execute_once(capacity, (SessionId(7), 0, 0), || panic!("the write must not be executed again")),
            write()
        );
    }

    #[test]
    fn session_zero_counts_as_expired() {
        let capacity = &mut Capacity { limit: 1, used: 0 };
        let outcome = Answers::default()
            .execute_once(capacity, (SessionId(0), 0, 0), || panic!("the write must not be executed"));
        assert_eq!(outcome, Outcome::Failed(Failure::SessionExpired));
    }
}
