//! Adds, replaces and removes nodes. `Goal` of `paxos-members` plans each change, and the leader checks it. `Course` of
//! `paxos-host` says which request comes next.

use std::{
    boxed::Box,
    collections::BTreeMap,
    error, fmt,
    string::{String, ToString},
    time::Duration,
};

use paxos_host::{
    belief::Era,
    course::{Answer, Course, Failure, Move, PAUSE, Step, towards},
};
use paxos_members::{Configuration, Goal, Members, Objection, Report};
use paxos_messages::Bytes;
use paxos_process::NodeId;
use tokio::time::{Instant, sleep};

use super::{Client, Error};
use crate::{Ask, Query, Reply};

/// Why a request about the members has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeError {
    /// The members cannot change in this way. A new node may already be a learner.
    Refused(Objection),
    /// There was no answer in time. With [`Error::Unknown`], the members may have changed, or may still change.
    Unanswered(Error),
}

impl Client {
    /// Returns what the leader knows about the members.
    ///
    /// # Errors
    ///
    /// If no leader answers in time, or if its members cannot change.
    pub async fn members(&self) -> Result<Report, ChangeError> {
        Ok(self.members_and_era().await?.0)
    }

    async fn members_and_era(&self) -> Result<(Report, Era), ChangeError> {
        match self.ask_leader(&Ask::Members).await? {
            (Reply::Members(report), era) => Ok((*report, era)),
            (other, _) => Err(ChangeError::of(other)),
        }
    }

    /// Returns the first members of the log, and the protocol in the identity of its nodes.
    ///
    /// # Errors
    ///
    /// The same as for [`members`](Self::members).
    pub async fn founding(&self) -> Result<(Members, String), ChangeError> {
        match self.ask_leader(&Ask::Founding).await?.0 {
            Reply::Founding { members, protocol } => Ok((*members, protocol)),
            other => Err(ChangeError::of(other)),
        }
    }

    /// Changes the members until `goal` is reached and the removed voters may stop. After `limit`, the call only waits
    /// for the result of its last change. A new node becomes a learner first. Start it then: it becomes a voter when it
    /// has caught up.
    ///
    /// `watch` gets each report of the leader, and the reason why the next change must wait. It is harmless to drop the
    /// future, and to repeat the call: it continues where the last one has ended.
    ///
    /// # Errors
    ///
    /// If the goal is impossible or would cost the quorum, if no leader answers, or if the time is over.
    pub async fn change_members(
        &self,
        goal: &Goal,
        limit: Duration,
        watch: impl FnMut(&Report, Option<&Objection>),
    ) -> Result<Report, ChangeError> {
        self.change_members_by(|now| towards(goal, now), limit, watch).await
    }

    /// Stores other `addresses` for some members in one change, but does not try for longer than `limit`. Start the
    /// nodes at their new addresses first, or stop them. It is harmless to repeat the call.
    ///
    /// # Errors
    ///
    /// If a node runs, but a voter does not reach it at its new address, if no leader answers, or if the time is over.
    pub async fn move_members(
        &self,
        addresses: &BTreeMap<NodeId, String>,
        limit: Duration,
    ) -> Result<Report, ChangeError> {
        let mut change = Move::to(addresses.clone());
        self.change_members_by(|now| change.plan(now), limit, |_, _| {}).await
    }

    /// Like [`change_members`](Self::change_members), with a `plan` of your own. It gets the members, and returns the
    /// next change, or `None` when its goal is reached.
    ///
    /// # Errors
    ///
    /// If the plan or the leader objects, if no leader answers, or if the time is over.
    pub async fn change_members_by(
        &self,
        mut plan: impl FnMut(&Configuration) -> Result<Option<Members>, Objection>,
        limit: Duration,
        mut watch: impl FnMut(&Report, Option<&Objection>),
    ) -> Result<Report, ChangeError> {
        let begin = Instant::now();
        let mut course = Course::new(limit, self.0.deadline);
        let mut step = Step::Ask;
        loop {
            step = match step {
                Step::Ask => match self.members_and_era().await {
                    Ok((report, era)) => course.on_report(report, era),
                    Err(error) => course.on_failure(error.into_failure()),
                },
                Step::Plan(report) => {
                    watch(&report, None);
                    course.on_plan(plan(&report.configuration), begin.elapsed())
                }
                Step::Propose { leader, next, era } => {
                    course.on_answer(self.propose(leader, next, era).await, begin.elapsed())
                }
                Step::Pause { time, report, obstacle } => {
                    watch(&report, obstacle.as_ref());
                    if !time.is_zero() {
                        sleep(time).await;
                    }
                    course.resume()
                }
                Step::End(result) => return result.map_err(ChangeError::of_failure),
            };
        }
    }

    /// Asks the leader `node` of this `era` for a change.
    async fn propose(&self, node: NodeId, next: Members, era: Era) -> Answer {
        let deadline = Instant::now() + self.0.deadline;
        let link = match self.0.leader.link_to(node, deadline).await {
            Ok(link) if link.era() == era => link,
            _ => return Answer::NotDone,
        };
        match self.0.leader.ask_on(node, &link, &Ask::Change(Box::new(next)), deadline).await {
            Ok(Reply::Members(after)) => Answer::Members(*after),
            Ok(Reply::Objection(objection)) => Answer::Objection(objection),
            Err(Error::NotDone(_)) => Answer::NotDone,
            _ => Answer::Unknown,
        }
    }

    /// Every node answers requests about the members. So a read finds the leader first. Both use the same connection,
    /// because a leader that restarts between them can forget which changes are chosen.
    async fn ask_leader(&self, ask: &Ask) -> Result<(Reply, Era), Error> {
        let leader = &self.0.leader;
        let deadline = Instant::now() + self.0.deadline;
        loop {
            let read = leader.ask(&Ask::Read(Query::Get { key: Bytes::default() }), deadline).await?;
            match leader.ask_on(read.node, &read.link, ask, deadline).await {
                Err(_) if Instant::now() + PAUSE < deadline => sleep(PAUSE).await,
                answer => return Ok((answer?, read.link.era())),
            }
        }
    }
}

impl ChangeError {
    fn of(reply: Reply) -> Self {
        if let Reply::Objection(objection) = reply { Self::Refused(objection) } else { Error::mismatch().into() }
    }

    fn of_failure(failure: Failure) -> Self {
        match failure {
            Failure::Refusal(objection) => Self::Refused(objection),
            Failure::NotDone(why) => Error::NotDone(why).into(),
            Failure::Unknown(why) => Error::Unknown(why).into(),
        }
    }

    fn into_failure(self) -> Failure {
        match self {
            Self::Refused(objection) => Failure::Refusal(objection),
            Self::Unanswered(Error::NotDone(why)) => Failure::NotDone(why),
            Self::Unanswered(Error::Failed(failure)) => Failure::NotDone(failure.to_string()),
            Self::Unanswered(Error::Unknown(why)) => Failure::Unknown(why),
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
