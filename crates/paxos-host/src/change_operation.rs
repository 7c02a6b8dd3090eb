//! The client's side of a membership change: when to fetch the members, propose a change or wait, and what to report to
//! the caller at the end.
//!
//! Create a [`ChangeOperation`] and start with [`Step::FetchMembers`]. Each [`Step`] documents the method that takes
//! its result and returns the next step. The operation runs in *rounds*, each of which starts with a report of the
//! current members and proposes at most one change.

#[cfg(test)]
mod tests;

use alloc::{collections::BTreeMap, format, string::String};
use core::time::Duration;

use paxos_members::{Configuration, Goal, Members, Objection, Report};
use paxos_process::NodeId;

use crate::trust::{CLUSTER_REPLACED_ERROR, Era};

/// The state of one client operation that changes the members. All times are measured from the start of the operation.
#[derive(Clone, Debug, Default)]
pub struct ChangeOperation {
    /// When the operation stops proposing changes.
    timeout: Duration,
    /// How long after the timeout the operation still waits for its own change to settle.
    grace_period: Duration,
    /// The era of the first report. The plan applies only to that era's cluster.
    era: Option<Era>,
    /// The report with which the current round started.
    report: Option<Report>,
    /// The report for the next round, if the response to a proposal already contained it.
    next_report: Option<Report>,
    /// The number of the change that is currently being proposed to the leader.
    proposed_number: Option<u64>,
    /// Whether the previous round finished after the timeout.
    has_timed_out: bool,
    /// Whether the leader may have proposed one of this operation's changes.
    may_have_proposed: bool,
    /// The number of a change that got no response. The change can still be chosen until the members reach this number.
    unresolved_number: Option<u64>,
    /// When the leader started to report that it can't reach some nodes.
    nodes_missing_since: Option<Duration>,
}

/// What the client must do next to advance the operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Find the leader with a read, and request the members on the same connection. Then call
    /// [`ChangeOperation::on_report`] or [`ChangeOperation::on_failure`].
    FetchMembers,
    /// Make a [`Plan`] for the members in this report, then call [`ChangeOperation::on_plan`].
    Plan(Report),
    /// Request a change once, without retrying, then call [`ChangeOperation::on_proposal_outcome`].
    Propose {
        /// The node to send the request to.
        leader: NodeId,
        /// The members after the change.
        next: Members,
        /// The operation's era. Don't send the request on a connection from another era.
        era: Era,
    },
    /// Wait, then call [`ChangeOperation::resume`].
    Wait {
        /// How long to wait, which may be zero.
        delay: Duration,
        /// The report of the round that has just finished, to show to the user.
        report: Report,
        /// Why the next change has to wait, to show to the user.
        obstacle: Option<Objection>,
    },
    /// Return this result to the caller.
    Finish(Result<Report, ChangeFailure>),
}

/// The next change, or `None` if the goal has been reached. See [`plan_towards`] and [`MovePlanner`].
pub type Plan = Result<Option<Members>, Objection>;

/// The result of [`Step::Propose`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// The change was chosen. The members in the report show whether it took effect.
    Chosen(Report),
    /// The leader rejected the change.
    Rejected(Objection),
    /// The request wasn't sent, or the node is busy or isn't the leader.
    NotDone,
    /// The node may have proposed the change.
    Unknown,
}

/// Why a single request, or the whole operation, failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeFailure {
    /// The members can't be changed in this way. The operation's earlier changes remain in effect.
    Rejected(Objection),
    /// Nothing has changed, and nothing will.
    NotDone(String),
    /// The members may have changed, or may still change.
    Unknown(String),
}

impl ChangeOperation {
    /// Creates an operation that proposes no further changes once the timeout has elapsed. It then waits for at most
    /// `grace_period` for a change that it has already made to settle.
    pub fn new(timeout: Duration, grace_period: Duration) -> Self {
        Self { timeout, grace_period, ..Self::default() }
    }

    /// Handles the leader's membership report, which arrived on a connection from `era`. If the era has changed, the
    /// client has switched to another cluster, and the operation fails.
    pub fn on_report(&mut self, report: Report, era: Era) -> Step {
        if *self.era.get_or_insert(era) != era {
            return self.on_failure(ChangeFailure::NotDone(CLUSTER_REPLACED_ERROR.into()));
        }
        self.start_round(report)
    }

    /// Finishes the operation because its last request failed. The caller gets `NotDone` or `Rejected` only if that
    /// outcome is certain, and `Unknown` otherwise.
    pub fn on_failure(&self, failure: ChangeFailure) -> Step {
        Step::Finish(Err(match failure {
            ChangeFailure::NotDone(reason) if self.may_have_proposed => ChangeFailure::Unknown(reason),
            ChangeFailure::Rejected(objection) if self.unresolved_number.is_some() => ChangeFailure::Unknown(format!(
                "the membership change got no response, and the retry was rejected: {objection}"
            )),
            ChangeFailure::Rejected(_) | ChangeFailure::NotDone(_) | ChangeFailure::Unknown(_) => failure,
        }))
    }

    /// Handles the plan that the caller made for the last report.
    pub fn on_plan(&mut self, plan: Plan, now: Duration) -> Step {
        let (report, era) = self.report.as_ref().zip(self.era).expect("a plan follows a report");
        let next = match plan {
            Ok(None) => return Step::Finish(Ok(report.clone())),
            Ok(Some(next)) => next,
            Err(objection) => return self.on_objection(objection, now),
        };

        // The leader checks the change too, but its closed connections are reflected only in its report.
        if let Err(objection) = report.check_with(&next, report.alive) {
            return self.on_objection(objection, now);
        }
        if self.has_timed_out {
            return self.timeout_step(&Objection::InProgress);
        }

        self.proposed_number = Some(next.number);
        Step::Propose { leader: report.node, next, era }
    }

    /// Handles the outcome of a proposal. Even after its timeout, the operation continues in order to check the result
    /// of a change that it may have made.
    pub fn on_proposal_outcome(&mut self, outcome: ProposalOutcome, now: Duration) -> Step {
        let number = self.proposed_number.take().expect("an answer follows a proposal");
        self.has_timed_out = now >= self.timeout;

        match outcome {
            ProposalOutcome::Rejected(objection) => return self.on_objection(objection, now),
            ProposalOutcome::NotDone if self.has_timed_out => return self.timeout_step(&Objection::InProgress),
            ProposalOutcome::NotDone => {}
            ProposalOutcome::Chosen(report) => {
                self.may_have_proposed = true;
                // If the response already shows the new members, the next round needn't fetch them.
                let shows_change = report.configuration.members.number >= number;
                self.next_report = shows_change.then_some(report);
            }
            ProposalOutcome::Unknown => {
                self.may_have_proposed = true;
                self.unresolved_number = Some(number);
            }
        }

        self.nodes_missing_since = None;
        self.wait_step(None)
    }

    /// Starts the next round after a [`Step::Wait`].
    pub fn resume(&mut self) -> Step {
        self.next_report.take().map_or(Step::FetchMembers, |report| self.start_round(report))
    }

    /// Stores `report` and asks the caller for a plan.
    fn start_round(&mut self, report: Report) -> Step {
        // Once the members have reached an unresolved change's number, that change either is chosen or never will be.
        self.unresolved_number.take_if(|number| report.configuration.members.number >= *number);
        self.report = Some(report.clone());
        Step::Plan(report)
    }

    /// Decides whether an objection ends the operation or only delays the next round.
    fn on_objection(&mut self, objection: Objection, now: Duration) -> Step {
        self.has_timed_out = now >= self.timeout;
        self.nodes_missing_since = is_about_missing_nodes(&objection).then(|| self.nodes_missing_since.unwrap_or(now));

        let has_given_up_on_nodes =
            self.nodes_missing_since.is_some_and(|since| self.has_timed_out || now >= since + MISSING_NODES_TIMEOUT);
        let awaits_own_change = objection == Objection::InProgress
            && self.may_have_proposed
            && now < self.timeout.saturating_add(self.grace_period);
        let is_permanent = !objection.is_transient();

        if has_given_up_on_nodes || is_permanent {
            self.on_failure(ChangeFailure::Rejected(objection))
        } else if self.has_timed_out && !awaits_own_change {
            self.timeout_step(&objection)
        } else {
            // An unresolved change can still be chosen even though its retry was rejected, so the objection isn't shown
            // to the user.
            self.wait_step(self.unresolved_number.is_none().then_some(objection))
        }
    }

    /// Ends the round with a wait, which takes no time if the next report is already known.
    fn wait_step(&mut self, obstacle: Option<Objection>) -> Step {
        let delay = if self.next_report.is_some() { Duration::ZERO } else { CHANGE_RETRY_DELAY };
        Step::Wait { delay, report: self.report.take().expect("a round begins with a report"), obstacle }
    }

    /// Finishes the operation with an unknown outcome. `objection` is what it was waiting for.
    fn timeout_step(&self, objection: &Objection) -> Step {
        Step::Finish(Err(ChangeFailure::Unknown(format!("timed out after {:?}: {objection}", self.timeout))))
    }
}

/// Plans the next change on the way from the `current` configuration to `goal`.
///
/// # Errors
///
/// Fails if the goal is impossible, or if the next change has to wait.
pub fn plan_towards(goal: &Goal, current: &Configuration) -> Plan {
    goal.check(current).and_then(|()| goal.next(current))
}

/// Plans a single change that gives some members new addresses.
#[derive(Clone, Debug)]
pub struct MovePlanner {
    addresses: BTreeMap<NodeId, String>,
    /// The members that the previous call of `plan` aimed for.
    last_planned: Option<Members>,
}

impl MovePlanner {
    /// Creates a planner that moves members to these `addresses`.
    pub const fn new(addresses: BTreeMap<NodeId, String>) -> Self {
        Self { addresses, last_planned: None }
    }

    /// Plans the move, or returns `None` once it is done.
    ///
    /// A report can contain addresses that aren't in the log, so matching addresses prove nothing. The move is done
    /// only when the members are exactly the ones that were last planned.
    ///
    /// # Errors
    ///
    /// Fails if the `current` members can't move to these addresses.
    pub fn plan(&mut self, current: &Configuration) -> Plan {
        let next = current.moved(&self.addresses)?;

        // The leader can store the learners' roles in an extra entry of the address map, so compare only the entries of
        // members.
        let mut current_members = current.members.clone();
        current_members.addresses.retain(|node, _| current.members.nodes().contains(*node));

        let is_done = self.last_planned.replace(next.clone()) == Some(current_members);
        Ok((!is_done).then_some(next))
    }
}

/// Whether `objection` can mean that the leader is out of touch with some nodes. That can happen to a running node for
/// a moment, but not for long.
const fn is_about_missing_nodes(objection: &Objection) -> bool {
    matches!(
        objection,
        Objection::NoQuorum(_) | Objection::NoElection(_) | Objection::Version(_) | Objection::Unreachable { .. }
    )
}

/// The delay between two requests of one operation.
pub const CHANGE_RETRY_DELAY: Duration = Duration::from_millis(50);
/// How long the leader may be out of touch with nodes before the change counts as rejected.
const MISSING_NODES_TIMEOUT: Duration = Duration::from_secs(3);
