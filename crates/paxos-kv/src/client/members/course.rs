//! When a change of members goes on, and what its caller may be told if it ends without its goal.

use std::{format, time::Duration};

use paxos_members::Objection;

use super::{ChangeError, Error};

/// What one call has done so far. All times count from its beginning.
pub(super) struct Course {
    limit: Duration,
    /// How long the call waits after its limit for the end of a change that it has made.
    grace: Duration,
    is_late: bool,
    /// Whether the leader may have proposed a change of this call.
    has_acted: bool,
    /// The number of a change without an answer. It can be chosen until the members have this number.
    open: Option<u64>,
    /// Since when the leader has missed nodes.
    doubted: Option<Duration>,
}

/// How one round has ended.
pub(super) enum Round {
    /// The plan or the leader has objected.
    Objected(Objection),
    /// The node has not proposed the change, because it is busy or does not lead.
    Declined,
    /// The change was chosen. The members show whether it has had an effect.
    Chosen,
    /// The change with this number was sent, but there was no answer.
    Unanswered(u64),
}

impl Course {
    pub(super) const fn new(limit: Duration, grace: Duration) -> Self {
        Self { limit, grace, is_late: false, has_acted: false, open: None, doubted: None }
    }

    /// The members have this number.
    pub(super) fn see(&mut self, number: u64) {
        self.open.take_if(|open| *open <= number);
    }

    /// Whether a change of this call can still be chosen.
    pub(super) const fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Fails if the time for further changes is over.
    pub(super) fn may_ask(&self) -> Result<(), ChangeError> {
        if self.is_late { Err(self.timeout(&Objection::InProgress)) } else { Ok(()) }
    }

    /// Fails if the call must end after this round. It never ends before it has looked at the result of its last change.
    pub(super) fn after(&mut self, round: &Round, now: Duration) -> Result<(), ChangeError> {
        self.is_late = self.limit <= now;
        self.doubted = self.doubted.or(Some(now)).filter(|_| matches!(round, Round::Objected(it) if is_doubt(it)));
        let is_certain = self.doubted.is_some_and(|since| self.is_late || since + DOUBT <= now);
        match round {
            Round::Chosen => self.has_acted = true,
            Round::Unanswered(number) => (self.has_acted, self.open) = (true, Some(*number)),
            Round::Declined => self.may_ask()?,
            Round::Objected(objection) if is_certain || !objection.may_pass() => {
                return Err(self.truthful(ChangeError::Refused(objection.clone())));
            }
            Round::Objected(Objection::InProgress) if self.has_acted && now < self.limit.saturating_add(self.grace) => {
            }
            Round::Objected(objection) if self.is_late => return Err(self.timeout(objection)),
            Round::Objected(_) => {}
        }
        Ok(())
    }

    /// The error of the whole call, from that of its last request. It says "not done" or "refused" only if this is certain.
    pub(super) fn truthful(&self, error: ChangeError) -> ChangeError {
        match error {
            ChangeError::Unanswered(Error::NotDone(why)) if self.has_acted => Error::Unknown(why).into(),
            ChangeError::Refused(objection) if self.is_open() => {
                Error::Unknown(format!("the change got no answer, and its repetition is refused: {objection}")).into()
            }
            error => error,
        }
    }

    fn timeout(&self, objection: &Objection) -> ChangeError {
        Error::Unknown(format!("the time of {:?} is over: {objection}", self.limit)).into()
    }
}

/// The leader can miss a running node for a moment, but not for long.
const fn is_doubt(objection: &Objection) -> bool {
    matches!(
        objection,
        Objection::NoQuorum(_) | Objection::NoElection(_) | Objection::Version(_) | Objection::Unreachable { .. }
    )
}

/// How long the leader may miss nodes before a change is refused.
const DOUBT: Duration = Duration::from_secs(3);

#[cfg(test)]
mod tests {
    use paxos_process::{NodeId, NodeSet};

    use super::{
        Round::{Chosen, Declined, Objected, Unanswered},
        *,
    };

    const MISSES: Round = Objected(Objection::NoQuorum(NodeSet::EMPTY));
    const SETTLES: Round = Objected(Objection::InProgress);

    /// A call has a limit of 10 s and a grace of 5 s. Its rounds end at these seconds, and the members have the number 1.
    #[track_caller]
    fn check(rounds: &[(u64, Round)], expected: &str) {
        let mut course = Course::new(Duration::from_secs(10), Duration::from_secs(5));
        let ended = rounds.iter().try_for_each(|(second, round)| {
            course.see(1);
            course.after(round, Duration::from_secs(*second))
        });
        let outcome = match ended {
            Ok(()) if course.may_ask().is_ok() => "goes on",
            Ok(()) => "only looks",
            Err(ChangeError::Refused(_)) => "refused",
            Err(ChangeError::Unanswered(Error::Unknown(_))) => "unknown",
            Err(error) => panic!("{error}"),
        };
        assert_eq!(outcome, expected);
    }

    #[test]
    fn a_late_call_looks_at_the_result_of_its_last_change() {
        check(&[(9, Chosen)], "goes on");
        check(&[(11, Chosen)], "only looks");
        check(&[(11, Unanswered(2))], "only looks");
        check(&[(9, Chosen), (14, SETTLES)], "only looks");
        check(&[(9, Chosen), (15, SETTLES)], "unknown");
        check(&[(11, SETTLES)], "unknown");
        check(&[(11, Declined)], "unknown");
        check(&[(1, Chosen), (11, Objected(Objection::Behind(NodeId(4))))], "unknown");
    }

    #[test]
    fn a_change_that_can_still_be_chosen_is_not_called_refused() {
        check(&[(1, Declined), (2, MISSES), (4, MISSES)], "goes on");
        check(&[(1, Declined), (2, MISSES), (5, MISSES)], "refused");
        check(&[(1, Unanswered(1)), (2, MISSES), (5, MISSES)], "refused");
        check(&[(1, Unanswered(2)), (2, MISSES), (5, MISSES)], "unknown");
        check(&[(1, Unanswered(2)), (2, Objected(Objection::Fixed))], "unknown");
    }
}
