//! Leads one call that changes the members: when it asks, proposes and waits, and what its caller is told in the end.
//!
//! Create a [`Course`], and begin with [`Step::Ask`]. Each [`Step`] names the method that gets its result and returns
//! the next step.

#[cfg(test)]
mod tests;

use alloc::{collections::BTreeMap, format, string::String};
use core::time::Duration;

use paxos_members::{Configuration, Goal, Members, Objection, Report};
use paxos_process::NodeId;

use crate::belief::{Era, REPLACED};

/// What one call has done so far. All times count from its beginning.
#[derive(Clone, Debug, Default)]
pub struct Course {
    limit: Duration,
    grace: Duration,
    /// The era of the first report. The plan is only for this cluster.
    era: Option<Era>,
    /// The report with which the current round has begun.
    report: Option<Report>,
    /// The report for the next round, if the answer to a change has brought it.
    next_report: Option<Report>,
    /// The number of the change that the leader is being asked for.
    proposal: Option<u64>,
    /// Whether the last round has ended after the limit.
    is_late: bool,
    /// Whether the leader may have proposed a change of this call.
    has_acted: bool,
    /// The number of a change without an answer. It can be chosen until the members have this number.
    open: Option<u64>,
    /// Since when the leader has missed nodes.
    doubt: Option<Duration>,
}

/// What the driver does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Find the leader with a read, and ask it for the members on the same connection. Then call [`Course::on_report`]
    /// or [`Course::on_failure`].
    Ask,
    /// Make a [`Plan`] for the members in this report, and call [`Course::on_plan`].
    Plan(Report),
    /// Ask for a change once, and call [`Course::on_answer`].
    Propose {
        /// The node to ask.
        leader: NodeId,
        /// The change.
        next: Members,
        /// The change is not sent on a connection of another era.
        era: Era,
    },
    /// Wait, and call [`Course::resume`].
    Pause {
        /// How long. It can be zero.
        time: Duration,
        /// The report of the round that has ended, for the user.
        report: Report,
        /// Why the next change must wait, for the user.
        obstacle: Option<Objection>,
    },
    /// Return this to the caller.
    End(Result<Report, Failure>),
}

/// The next change, or `None` if the goal is reached. See [`towards`] and [`Move`].
pub type Plan = Result<Option<Members>, Objection>;

/// The result of [`Step::Propose`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The change was chosen. The members show whether it has had an effect.
    Members(Report),
    /// The leader objects.
    Objection(Objection),
    /// The change was not sent, or the node is busy or does not lead.
    NotDone,
    /// The node may have proposed the change.
    Unknown,
}

/// Why a request or the whole call has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The members cannot change in this way. Earlier changes of the call stay.
    Refusal(Objection),
    /// Nothing has changed, or will change.
    NotDone(String),
    /// The members may have changed, or may still change.
    Unknown(String),
}

impl Course {
    /// A call that asks for no change after `limit`. Then it waits at most `grace` for the end of a change that it has
    /// made.
    pub fn new(limit: Duration, grace: Duration) -> Self {
        Self { limit, grace, ..Self::default() }
    }

    /// The leader has reported the members on a connection of this `era`.
    pub fn on_report(&mut self, report: Report, era: Era) -> Step {
        if *self.era.get_or_insert(era) != era {
            return self.on_failure(Failure::NotDone(REPLACED.into()));
        }
        self.begin_round(report)
    }

    /// Ends the call after this failure of its last request. The caller is told "not done" or "refused" only if this is
    /// certain.
    pub fn on_failure(&self, failure: Failure) -> Step {
        Step::End(Err(match failure {
            Failure::NotDone(why) if self.has_acted => Failure::Unknown(why),
            Failure::Refusal(objection) if self.open.is_some() => Failure::Unknown(format!(
                "the membership change got no response, and the retry was rejected: {objection}"
            )),
            Failure::Refusal(_) | Failure::NotDone(_) | Failure::Unknown(_) => failure,
        }))
    }

    /// The caller has made its plan for the last report.
    pub fn on_plan(&mut self, plan: Plan, now: Duration) -> Step {
        let (report, era) = self.report.as_ref().zip(self.era).expect("a plan follows a report");
        let next = match plan {
            Ok(None) => return Step::End(Ok(report.clone())),
            Ok(Some(next)) => next,
            Err(objection) => return self.on_objection(objection, now),
        };
        // The leader checks the change too. But only its report includes which of its connections are closed.
        if let Err(objection) = report.check_with(&next, report.alive) {
            return self.on_objection(objection, now);
        }
        if self.is_late {
            return self.timeout(&Objection::InProgress);
        }
        self.proposal = Some(next.number);
        Step::Propose { leader: report.node, next, era }
    }

    /// The request for a change has ended. Even a late call goes on to look at the result of a change that it may have
    /// made.
    pub fn on_answer(&mut self, answer: Answer, now: Duration) -> Step {
        let number = self.proposal.take().expect("an answer follows a proposal");
        self.is_late = self.limit <= now;
        match answer {
            Answer::Objection(objection) => return self.on_objection(objection, now),
            Answer::NotDone if self.is_late => return self.timeout(&Objection::InProgress),
            Answer::NotDone => {}
            Answer::Members(after) => {
                self.has_acted = true;
                self.next_report = Some(after).filter(|after| number <= after.configuration.members.number);
            }
            Answer::Unknown => {
                self.has_acted = true;
                self.open = Some(number);
            }
        }
        self.doubt = None;
        self.pause(None)
    }

    /// The pause is over.
    pub fn resume(&mut self) -> Step {
        self.next_report.take().map_or(Step::Ask, |report| self.begin_round(report))
    }

    fn begin_round(&mut self, report: Report) -> Step {
        self.open.take_if(|open| *open <= report.configuration.members.number);
        self.report = Some(report.clone());
        Step::Plan(report)
    }

    fn on_objection(&mut self, objection: Objection, now: Duration) -> Step {
        self.is_late = self.limit <= now;
        self.doubt = is_doubt(&objection).then(|| self.doubt.unwrap_or(now));
        let is_certain = self.doubt.is_some_and(|since| self.is_late || since + LONGEST_DOUBT <= now);
        let awaits_own_change =
            objection == Objection::InProgress && self.has_acted && now < self.limit.saturating_add(self.grace);
        if is_certain || !objection.may_pass() {
            self.on_failure(Failure::Refusal(objection))
        } else if self.is_late && !awaits_own_change {
            self.timeout(&objection)
        } else {
            // An open change can be chosen in spite of an objection to its repetition.
            self.pause(self.open.is_none().then_some(objection))
        }
    }

    fn pause(&mut self, obstacle: Option<Objection>) -> Step {
        let time = if self.next_report.is_some() { Duration::ZERO } else { PAUSE };
        Step::Pause { time, report: self.report.take().expect("a round begins with a report"), obstacle }
    }

    fn timeout(&self, objection: &Objection) -> Step {
        Step::End(Err(Failure::Unknown(format!("timed out after {:?}: {objection}", self.limit))))
    }
}

/// The plan that leads from the members of `now` to `goal`.
///
/// # Errors
///
/// If the goal is impossible, or the next change must wait.
pub fn towards(goal: &Goal, now: &Configuration) -> Plan {
    goal.check(now).and_then(|()| goal.next(now))
}

/// Plans one change that stores other addresses for some members.
#[derive(Clone, Debug)]
pub struct Move {
    addresses: BTreeMap<NodeId, String>,
    /// The last change that it has planned.
    planned: Option<Members>,
}

impl Move {
    /// A move to these addresses.
    pub const fn to(addresses: BTreeMap<NodeId, String>) -> Self {
        Self { addresses, planned: None }
    }

    /// A report can have addresses that the log lacks. So the move is done only when the members are those that it has
    /// planned.
    ///
    /// # Errors
    ///
    /// If the members of `now` cannot move in this way.
    pub fn plan(&mut self, now: &Configuration) -> Plan {
        let next = now.moved(&self.addresses)?;
        // The leader can add a note to the addresses, so only those of members count.
        let mut found = now.members.clone();
        found.addresses.retain(|node, _| now.members.nodes().contains(*node));
        let is_done = self.planned.replace(next.clone()) == Some(found);
        Ok((!is_done).then_some(next))
    }
}

/// The leader can miss a running node for a moment, but not for long.
const fn is_doubt(objection: &Objection) -> bool {
    matches!(
        objection,
        Objection::NoQuorum(_) | Objection::NoElection(_) | Objection::Version(_) | Objection::Unreachable { .. }
    )
}

/// The pause between two requests of a call.
pub const PAUSE: Duration = Duration::from_millis(50);
/// How long the leader may miss nodes before a change is refused.
const LONGEST_DOUBT: Duration = Duration::from_secs(3);
