//! Sessions: each command is executed only once, even if the log contains it twice.
//!
//! A client that receives no answer repeats its command, perhaps at another node. But the first command may have been
//! chosen too. So each command contains its session and its number in this session, and the store keeps the answers of
//! each session. If an operation is in the log twice, the store executes it once and gives the same answer again
//! (Ongaro, *Consensus: Bridging Theory and Practice*, 2014, §6.3).
//!
//! There are three rules. They depend only on the log, so every node keeps the same answers:
//!
//! - **A session is opened through the log**, and its number is never used again. If clients could choose the numbers,
//!   a command of an expired session would look like the first command of a new session, and would be executed a second
//!   time. With this rule, a session that is not open has expired.
//! - **A session keeps the answers of [`WINDOW`] operations**, from the first one that its client has not acknowledged.
//!   So a client can have many operations in progress at the same time, and they can arrive in any order. An operation
//!   above the window is not executed. An operation below it was acknowledged, and is not executed again.
//! - **A session expires only if there is no room** for a new one. The new session replaces the one that has been
//!   unused for the largest number of commands. The store uses no clock, so a session does not expire because its
//!   client is silent, or because other clients send many commands. It expires only if [`MAX_SESSIONS`] other sessions
//!   were opened or used after its last command, or if a state machine of your own gives long answers that the clients
//!   do not acknowledge.

use alloc::collections::{BTreeMap, VecDeque};

use paxos_messages::Bytes;

use crate::{Failure, Found, Outcome, SessionId, Written, hash::Fold};

/// The number of operations in the window of a session. The window begins at the first operation whose answer the
/// client has not acknowledged. Only operations in the window are executed.
pub const WINDOW: u64 = 1_024;
/// The maximum number of open sessions.
pub const MAX_SESSIONS: usize = 4_096;

/// The answer to a write. Answers to reads are not stored, because a repeated read can be executed again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Answer {
    Wrote(Written),
    Failed(Failure),
    /// The answer of a state machine of your own. `None` if it was too long.
    Custom(Option<Bytes>),
}

/// All sessions that are open.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Sessions {
    /// The number of sessions that were opened. It is also the number of the last one.
    pub(crate) opened: u64,
    pub(crate) open: BTreeMap<SessionId, Session>,
    /// The bytes in the answers of all sessions.
    bytes: usize,
}

/// One session.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Session {
    /// The number of the last command that used this session. The store counts all commands.
    pub(crate) used: u64,
    /// The client has acknowledged all operations below this number.
    pub(crate) acknowledged: u64,
    /// The answers to the operations from `acknowledged` on. `None` if an operation has not arrived, or was a read.
    answers: VecDeque<Option<Answer>>,
    /// The bytes in these answers. Only those of a state machine of your own have some.
    bytes: usize,
}

/// If the stored answers of a session have more bytes than this, its next write is refused.
pub(crate) const MAX_ANSWERS: usize = 1 << 20;
/// If the stored answers of all sessions have more bytes than this, the session with the oldest last command expires.
const MAX_ALL_ANSWERS: usize = 128 << 20;

impl Sessions {
    pub(crate) const fn new() -> Self {
        Self { opened: 0, open: BTreeMap::new(), bytes: 0 }
    }

    /// Opens a session for the command number `now`. If there are too many sessions, one expires.
    pub(crate) fn open(&mut self, now: u64) -> SessionId {
        if MAX_SESSIONS <= self.open.len() {
            self.expire();
        }
        self.opened += 1;
        let id = SessionId(self.opened);
        self.open.insert(id, Session::new(now, 0));
        id
    }

    /// Removes the session with the oldest last command.
    fn expire(&mut self) {
        let unused = self.open.iter().min_by_key(|(id, session)| (session.used, **id)).map(|(id, _)| *id);
        if let Some(session) = unused.and_then(|id| self.open.remove(&id)) {
            self.bytes -= session.bytes;
        }
    }

    /// Adds a restored session.
    pub(crate) fn restore(&mut self, id: SessionId, session: Session) {
        self.bytes += session.bytes;
        self.open.insert(id, session);
    }

    /// Executes an operation [once](Session::once). `now` is the number of this command among all commands of the log.
    pub(crate) fn once(
        &mut self,
        (id, sequence, acknowledged): (SessionId, u64, u64),
        now: u64,
        is_read: bool,
        run: impl FnOnce() -> Outcome,
    ) -> Outcome {
        let Some(session) = self.open.get_mut(&id) else {
            return Outcome::Failed(Failure::SessionExpired);
        };
        let before = session.bytes;
        session.used = now;
        let outcome = session.once(sequence, acknowledged, is_read, run);
        self.bytes = self.bytes - before + session.bytes;
        while MAX_ALL_ANSWERS < self.bytes {
            self.expire();
        }
        outcome
    }

    /// Adds the sessions to a digest. This takes longer if many answers are stored.
    pub(crate) fn fold(&self, fold: Fold) -> Fold {
        self.open.iter().fold(fold.word(self.opened).word(self.open.len() as u64), |fold, (id, session)| {
            let fold = fold.word(id.0).word(session.used).word(session.acknowledged);
            session.answers.iter().fold(fold.word(session.answers.len() as u64), |fold, answer| {
                let (kind, number, _) = encode(answer.as_ref()); // `Custom` has a hash of its answers
                fold.word(kind.into()).word(number)
            })
        })
    }
}

impl Session {
    pub(crate) const fn new(used: u64, acknowledged: u64) -> Self {
        Self { used, acknowledged, answers: VecDeque::new(), bytes: 0 }
    }

    /// Executes an operation or, if it has already been executed, returns the stored response.
    fn once(&mut self, sequence: u64, acknowledged: u64, is_read: bool, run: impl FnOnce() -> Outcome) -> Outcome {
        self.acknowledge(acknowledged);
        let Some(ahead) = sequence.checked_sub(self.acknowledged) else {
            return Outcome::Failed(Failure::Acknowledged);
        };
        if WINDOW <= ahead {
            return Outcome::Failed(Failure::TooManyUnderWay);
        }
        if let Some(answer) = self.answer(ahead as usize) {
            return answer.into();
        }
        if is_read {
            return run(); // the response isn't stored, because a retried read can be executed again
        }
        let is_full = MAX_ANSWERS < self.bytes;
        let outcome = if is_full { Outcome::Failed(Failure::TooManyUnderWay) } else { run() };
        match &outcome {
            Outcome::Wrote(written) => self.keep(ahead as usize, Answer::Wrote(*written)),
            Outcome::Failed(failure) => self.keep(ahead as usize, Answer::Failed(*failure)),
            Outcome::Found(Found::Value(answer)) => self.keep(ahead as usize, Answer::Custom(answer.clone())),
            Outcome::Found(Found::Page(_)) | Outcome::Opened(_) => {}
        }
        outcome
    }

    fn acknowledge(&mut self, below: u64) {
        let Some(more) = below.checked_sub(self.acknowledged) else { return };
        let dropped = usize::try_from(more).map_or(self.answers.len(), |more| more.min(self.answers.len()));
        self.bytes -= self.answers.drain(..dropped).map(|answer| length(answer.as_ref())).sum::<usize>();
        self.acknowledged = below;
    }

    fn answer(&self, ahead: usize) -> Option<Answer> {
        self.answers.get(ahead).cloned().flatten()
    }

    fn keep(&mut self, ahead: usize, answer: Answer) {
        if self.answers.len() <= ahead {
            self.answers.resize(ahead + 1, None);
        }
        self.bytes += length(Some(&answer));
        self.answers[ahead] = Some(answer);
    }

    /// The answers to the operations from `acknowledged` on.
    pub(crate) const fn answers(&self) -> &VecDeque<Option<Answer>> {
        &self.answers
    }

    /// Adds the next answer of a restored session.
    pub(crate) fn restore(&mut self, answer: Option<Answer>) {
        self.bytes += length(answer.as_ref());
        self.answers.push_back(answer);
    }
}

fn length(answer: Option<&Answer>) -> usize {
    if let Some(Answer::Custom(Some(bytes))) = answer { bytes.len() } else { 0 }
}

impl From<Answer> for Outcome {
    fn from(answer: Answer) -> Self {
        match answer {
            Answer::Wrote(written) => Self::Wrote(written),
            Answer::Failed(failure) => Self::Failed(failure),
            Answer::Custom(answer) => Self::Found(Found::Value(answer)),
        }
    }
}

/// An answer as a kind and a number, for digests and snapshots. If the kind is [`BYTES`], this number of bytes follows.
pub(crate) fn encode(answer: Option<&Answer>) -> (u8, u64, &[u8]) {
    let (kind, number) = match answer {
        None => (0, 0),
        Some(Answer::Wrote(Written::Put { existed })) => (1, u64::from(*existed)),
        Some(Answer::Wrote(Written::Deleted { existed })) => (2, u64::from(*existed)),
        Some(Answer::Wrote(Written::Compared { swapped, existed })) => {
            (3, u64::from(*swapped) << 1 | u64::from(*existed))
        }
        Some(Answer::Wrote(Written::Appended { length })) => (4, *length),
        Some(Answer::Failed(failure)) => (5, *failure as u64),
        Some(Answer::Custom(Some(bytes))) => return (BYTES, bytes.len() as u64, bytes.as_slice()),
        Some(Answer::Custom(None)) => (7, 0),
    };
    (kind, number, &[])
}

/// Decodes a result of [`encode`]. `bytes` returns as many bytes as it is asked for. Returns `None` if there are too
/// few, or if the numbers are not such a result.
pub(crate) fn decode<'a>(
    kind: u8,
    number: u64,
    bytes: impl FnOnce(usize) -> Option<&'a [u8]>,
) -> Option<Option<Answer>> {
    const FAILURES: [Failure; 8] = [
        Failure::KeyTooLong,
        Failure::ValueTooLong,
        Failure::SessionExpired,
        Failure::Acknowledged,
        Failure::TooManyUnderWay,
        Failure::Unreadable,
        Failure::StoreFull,
        Failure::NoRanges,
    ];
    let flag = |number: u64| if number < 2 { Some(number == 1) } else { None };
    Some(Some(match kind {
        0 if number == 0 => return Some(None),
        1 => Answer::Wrote(Written::Put { existed: flag(number)? }),
        2 => Answer::Wrote(Written::Deleted { existed: flag(number)? }),
        3 => Answer::Wrote(Written::Compared { swapped: flag(number >> 1)?, existed: number & 1 == 1 }),
        4 => Answer::Wrote(Written::Appended { length: number }),
        5 => Answer::Failed(*FAILURES.get(usize::try_from(number).ok()?)?),
        BYTES => Answer::Custom(Some(bytes(usize::try_from(number).ok()?)?.into())),
        7 if number == 0 => Answer::Custom(None),
        _ => return None,
    }))
}

/// The kind of an answer that consists of bytes.
const BYTES: u8 = 6;

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn the_session_with_the_oldest_command_expires_if_all_answers_need_too_much_memory() {
        let (mut sessions, answer) = (Sessions::new(), Bytes::from(vec![0; MAX_ANSWERS]));
        let fit = (MAX_ALL_ANSWERS / MAX_ANSWERS) as u64;
        (0..=fit).for_each(|now| _ = sessions.open(now));
        let mut write = |id, now| {
            sessions.once((SessionId(id), 0, 0), now, false, || Outcome::Found(Found::Value(Some(answer.clone()))))
        };
        (1..=fit).for_each(|id| _ = write(id, 1_000 + id));
        write(1, 2_000); // the answer is repeated, but the session has been used
        write(fit + 1, 3_000);
        assert_eq!([1, 2].map(|id| sessions.open.contains_key(&SessionId(id))), [true, false]);
        assert_eq!(sessions.bytes, MAX_ALL_ANSWERS);
    }
}
