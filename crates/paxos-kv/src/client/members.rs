//! The client's methods for membership changes, which add, replace and remove nodes.
//!
//! `Goal` in `paxos-members` plans each change, and the leader validates it. `ChangeOperation` in `paxos-host` decides
//! which request to send next, and this file sends it.

use std::{
    boxed::Box,
    collections::BTreeMap,
    error, fmt,
    string::{String, ToString},
    time::Duration,
};

use paxos_host::{
    change_operation::{
        CHANGE_RETRY_DELAY, ChangeFailure, ChangeOperation, MovePlanner, ProposalOutcome, Step, plan_towards,
    },
    trust::Era,
};
use paxos_members::{Configuration, Goal, Members, Objection, Report};
use paxos_messages::Bytes;
use paxos_process::NodeId;
use tokio::time::{Instant, sleep};

use super::{Client, Error};
use crate::{Ask, Query, Reply};

/// The reason why a membership request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeError {
    /// The membership can't be changed in this way. A new node may already have been added as a learner.
    Refused(Objection),
    /// No response arrived in time. If the error is [`Error::Unknown`], the membership may have changed or may still
    /// change.
    Unanswered(Error),
}

impl Client {
    /// Returns the leader's report on the current membership.
    ///
    /// # Errors
    ///
    /// If no leader responds in time, or if the cluster doesn't support membership changes.
    pub async fn members(&self) -> Result<Report, ChangeError> {
        let (report, _era) = self.members_and_era().await?;
        Ok(report)
    }

    /// Returns the leader's report and its era, which changes whenever the client switches to another cluster.
    async fn members_and_era(&self) -> Result<(Report, Era), ChangeError> {
        match self.send_to_leader(&Ask::Members).await? {
            (Reply::Members(report), era) => Ok((*report, era)),
            (other, _) => Err(ChangeError::from_reply(other)),
        }
    }

    /// Returns the cluster's initial members, and the protocol that is recorded in its nodes' identity.
    ///
    /// # Errors
    ///
    /// The same as for [`members`](Self::members).
    pub async fn founding(&self) -> Result<(Members, String), ChangeError> {
        let (reply, _era) = self.send_to_leader(&Ask::Founding).await?;
        match reply {
            Reply::Founding { members, protocol } => Ok((*members, protocol)),
            other => Err(ChangeError::from_reply(other)),
        }
    }

    /// Changes the membership until `goal` is reached and the removed voters can be stopped. Once `timeout` has passed,
    /// the call only waits for the result of its last change. A new node is first added as a learner. Start it at that
    /// point, and it becomes a voter when it has caught up.
    ///
    /// `on_progress` is called with each report from the leader and, if the next change has to wait, the reason. It is
    /// safe to drop the future and call this method again, because a new call continues where the previous one stopped.
    ///
    /// # Errors
    ///
    /// If the goal is impossible or would leave the cluster without a quorum, if no leader responds, or if the timeout
    /// expires.
    pub async fn change_members(
        &self,
        goal: &Goal,
        timeout: Duration,
        on_progress: impl FnMut(&Report, Option<&Objection>),
    ) -> Result<Report, ChangeError> {
        self.change_members_by(|current| plan_towards(goal, current), timeout, on_progress).await
    }

    /// Changes the addresses of some members in a single membership change, trying for at most `timeout`. First start
    /// the nodes at their new addresses, or stop them. It is safe to retry the call.
    ///
    /// # Errors
    ///
    /// If a node is running but a voter can't reach it at its new address, if no leader responds, or if the timeout
    /// expires.
    pub async fn move_members(
        &self,
        addresses: &BTreeMap<NodeId, String>,
        timeout: Duration,
    ) -> Result<Report, ChangeError> {
        let mut planner = MovePlanner::new(addresses.clone());
        self.change_members_by(|current| planner.plan(current), timeout, |_, _| {}).await
    }

    /// Like [`change_members`](Self::change_members), but with your own `plan`. The plan receives the current
    /// configuration and returns the next membership, or `None` once its goal is reached.
    ///
    /// # Errors
    ///
    /// If the plan or the leader rejects the change, if no leader responds, or if the timeout expires.
    pub async fn change_members_by(
        &self,
        mut plan: impl FnMut(&Configuration) -> Result<Option<Members>, Objection>,
        timeout: Duration,
        mut on_progress: impl FnMut(&Report, Option<&Objection>),
    ) -> Result<Report, ChangeError> {
        let start = Instant::now();
        let mut operation = ChangeOperation::new(timeout, self.0.timeout);
        let mut step = Step::FetchMembers;

        loop {
            step = match step {
                Step::FetchMembers => match self.members_and_era().await {
                    Ok((report, era)) => operation.on_report(report, era),
                    Err(error) => operation.on_failure(error.into_failure()),
                },
                Step::Plan(report) => {
                    on_progress(&report, None);
                    operation.on_plan(plan(&report.configuration), start.elapsed())
                }
                Step::Propose { leader, next, era } => {
                    operation.on_proposal_outcome(self.propose_change(leader, next, era).await, start.elapsed())
                }
                Step::Wait { delay, report, obstacle } => {
                    on_progress(&report, obstacle.as_ref());
                    if !delay.is_zero() {
                        sleep(delay).await;
                    }
                    operation.resume()
                }
                Step::Finish(result) => return result.map_err(ChangeError::from_failure),
            };
        }
    }

    /// Asks `node`, the leader in `era`, to change the membership to `next_members`.
    async fn propose_change(&self, node: NodeId, next_members: Members, era: Era) -> ProposalOutcome {
        let deadline = Instant::now() + self.0.timeout;
        let link = match self.0.router.link_to(node, deadline).await {
            Ok(link) if link.era() == era => link,
            _ => return ProposalOutcome::NotDone,
        };

        match self.0.router.send_on_link(node, &link, &Ask::Change(Box::new(next_members)), deadline).await {
            Ok(Reply::Members(report)) => ProposalOutcome::Chosen(*report),
            Ok(Reply::Objection(objection)) => ProposalOutcome::Rejected(objection),
            Err(Error::NotDone(_)) => ProposalOutcome::NotDone,
            _ => ProposalOutcome::Unknown,
        }
    }

    /// Sends a membership request to the leader. Every node responds to such requests, so a read is used to find the
    /// leader first. The read and the request share a connection, because a leader that restarted between them could
    /// have forgotten which changes are chosen.
    async fn send_to_leader(&self, request: &Ask) -> Result<(Reply, Era), Error> {
        let router = &self.0.router;
        let deadline = Instant::now() + self.0.timeout;

        loop {
            let leader = router.send(&Ask::Read(Query::Get { key: Bytes::default() }), deadline).await?;
            match router.send_on_link(leader.node, &leader.link, request, deadline).await {
                Err(_) if Instant::now() + CHANGE_RETRY_DELAY < deadline => sleep(CHANGE_RETRY_DELAY).await,
                result => return Ok((result?, leader.link.era())),
            }
        }
    }
}

impl ChangeError {
    /// Converts a response that isn't the expected one into an error.
    fn from_reply(reply: Reply) -> Self {
        if let Reply::Objection(objection) = reply {
            Self::Refused(objection)
        } else {
            Error::unexpected_response().into()
        }
    }

    fn from_failure(failure: ChangeFailure) -> Self {
        match failure {
            ChangeFailure::Rejected(objection) => Self::Refused(objection),
            ChangeFailure::NotDone(reason) => Error::NotDone(reason).into(),
            ChangeFailure::Unknown(reason) => Error::Unknown(reason).into(),
        }
    }

    fn into_failure(self) -> ChangeFailure {
        match self {
            Self::Refused(objection) => ChangeFailure::Rejected(objection),
            Self::Unanswered(Error::NotDone(reason)) => ChangeFailure::NotDone(reason),
            Self::Unanswered(Error::Failed(failure)) => ChangeFailure::NotDone(failure.to_string()),
            Self::Unanswered(Error::Unknown(reason)) => ChangeFailure::Unknown(reason),
        }
    }
}

impl From<Error> for ChangeError {
    fn from(error: Error) -> Self {
        Self::Unanswered(error)
    }
}

impl fmt::Display for ChangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(objection) => write!(f, "the request was rejected: {objection}"),
            Self::Unanswered(error) => error.fmt(f),
        }
    }
}

impl error::Error for ChangeError {}
