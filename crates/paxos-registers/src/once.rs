//! Each write is executed only once, without a log: a register stores the answers that it has given.
//!
//! A client that receives no answer repeats its request, perhaps at another node. But the first request may have
//! changed the register too. A store on a log keeps the answers of each session in one place. Here there is no such
//! place, because there is no order between registers. So each register stores its own answers in its value. The next
//! change, at any node, reads this value and finds them.
//!
//! The answers are sent with every change, so their number is limited. If there is no room, the oldest session expires,
//! but only in this register. The register stores the number of the last expired session. A later write of this session
//! or an older one gets the answer that its outcome is unknown. This works because sessions are numbered in the order
//! in which they are opened. So a new session has a higher number than all sessions that have expired in any register.

use alloc::collections::BTreeMap;

use paxos_kv::{Failure, Outcome, SessionId, WINDOW};

/// The answers that a register has given to writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Answers {
    /// Sessions up to this number have expired here. There is no session 0.
    expired: u64,
    /// The newer sessions that have written to this register. Each has at least one stored answer.
    sessions: BTreeMap<SessionId, Session>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
struct Session {
    /// The client has received the answers to all operations below this number.
    acknowledged: u64,
    /// The outcomes of the writes that are not acknowledged, by the numbers of the operations. Answers to reads are not
    /// stored, because a repeated read can be executed again.
    answers: BTreeMap<u64, Outcome>,
}

/// How many answers a register may store, and how many it has. They are counted once for all writes of a change.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    most: usize,
    used: usize,
}

impl Answers {
    /// The room of a register that may store `most` answers.
    pub(crate) fn room(&self, most: usize) -> Room {
        Room { most, used: self.sessions.values().map(|session| session.answers.len()).sum() }
    }

    // ANCHOR: once
    /// Executes a write with `run`, or returns its stored response if it is a duplicate. `room` limits what is stored.
    pub(crate) fn once(
        &mut self,
        room: &mut Room,
        (id, sequence, acknowledged): (SessionId, u64, u64),
        run: impl FnOnce() -> Outcome,
    ) -> Outcome {
        if id.0 <= self.expired {
            return Outcome::Failed(Failure::SessionExpired);
        }
        let known = self.sessions.get(&id);
        if sequence < known.map_or(0, |session| session.acknowledged).max(acknowledged) {
            return Outcome::Failed(Failure::Acknowledged);
        }
        if let Some(answer) = known.and_then(|session| session.answers.get(&sequence)) {
            return answer.clone();
        }
        room.used -= self.sessions.entry(id).or_default().acknowledge(acknowledged);
        self.make(room, id);
        if id.0 <= self.expired {
            return Outcome::Failed(Failure::SessionExpired); // this session was the oldest one
        }
        let outcome = run();
        self.sessions.entry(id).or_default().answers.insert(sequence, outcome.clone());
        room.used += 1;
        outcome
    }
    // ANCHOR_END: once

    /// About the size of the answers in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.sessions.values().map(|session| 32 * (1 + session.answers.len())).sum()
    }

    /// Lets the oldest sessions expire until there is room for one more answer. Stops when `id` has expired, because
    /// then no answer has to be stored.
    fn make(&mut self, room: &mut Room, id: SessionId) {
        while self.expired < id.0 && room.most <= room.used {
            let Some((oldest, session)) = self.sessions.pop_first() else { return };
            (self.expired, room.used) = (oldest.0, room.used - session.answers.len());
        }
    }
}

/// The default number of answers that a register keeps: the maximum number of open operations of one client.
pub(crate) const ROOM: usize = WINDOW as usize;

impl Session {
    /// Returns the number of answers that are removed.
    fn acknowledge(&mut self, below: u64) -> usize {
        self.acknowledged = self.acknowledged.max(below);
        self.answers.extract_if(..self.acknowledged, |_, _| true).count()
    }
}

#[cfg(test)]
mod tests {
    use alloc::{vec, vec::Vec};

    use paxos_kv::Written;

    use super::*;

    /// The test tries all sequences of five requests from three clients, including repeated and late requests. No write
    /// may be executed twice, a repeated request must get the same answer, and the number of stored answers must stay
    /// within its limit.
    #[test]
    fn no_write_is_executed_twice_with_any_limit() {
        let asked: Vec<(SessionId, u64, u64)> =
            (1..=3).flat_map(|id| [(0, 0), (1, 0), (1, 1)].map(|(nth, below)| (SessionId(id), nth, below))).collect();
        for room in 1..=3 {
            let (mut open, mut expired) = (vec![(Answers::default(), BTreeMap::new(), 5)], 0);
            while let Some((before, done, steps)) = open.pop() {
                for asked in &asked {
                    let (mut answers, mut done) = (before.clone(), done.clone());
                    let number = done.len() as u64;
                    let mut counted = answers.room(room);
                    let outcome =
                        answers.once(&mut counted, *asked, || Outcome::Wrote(Written::Appended { length: number }));
                    let kept: usize = answers.sessions.values().map(|session| session.answers.len()).sum();
                    assert!(kept <= room && kept == counted.used, "{answers:?}");
                    match outcome {
                        Outcome::Wrote(written) => {
                            let first = *done.entry((asked.0, asked.1)).or_insert(written);
                            assert_eq!(first, written, "{asked:?} to {before:?}");
                        }
                        Outcome::Failed(failure) => {
                            assert!(failure.is_unknown());
                            expired += u64::from(failure == Failure::SessionExpired);
                        }
                        _ => panic!("{outcome:?}"),
                    }
                    if 1 < steps {
                        open.push((answers, done, steps - 1));
                    }
                }
            }
            assert!(0 < expired);
        }
    }

    #[test]
    fn a_refused_session_removes_no_answer_of_another_one() {
        let write = || Outcome::Wrote(Written::Appended { length: 1 });
        let mut answers = Answers::default();
        let room = &mut answers.room(1);
        assert_eq!(answers.once(room, (SessionId(7), 0, 0), write), write());
        assert_eq!(answers.once(room, (SessionId(5), 0, 0), write), Outcome::Failed(Failure::SessionExpired));
        assert_eq!(
            answers.once(room, (SessionId(7), 0, 0), || panic!("the write must not be executed again")),
            write()
        );
    }

    #[test]
    fn a_session_that_was_never_opened_has_expired() {
        let room = &mut Room { most: 1, used: 0 };
        let outcome = Answers::default().once(room, (SessionId(0), 0, 0), || panic!("the write must not be executed"));
        assert_eq!(outcome, Outcome::Failed(Failure::SessionExpired));
    }
}
