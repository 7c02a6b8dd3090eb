//! Adds, replaces and removes nodes. `Goal` of `paxos-members` plans each change, and the leader checks it.

use std::{boxed::Box, collections::BTreeMap, error, fmt, string::String, time::Duration};

use paxos_members::{Configuration, Goal, Members, Objection, Report};
use paxos_messages::Bytes;
use paxos_process::NodeId;
use tokio::time::{Instant, sleep};

use super::{Client, Error, connections::Era, leader::REPLACED};
use crate::{Ask, Query, Reply};

mod course;

use course::{Course, Round};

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
        self.members_in(&mut None).await
    }

    /// The members in this `era`. If there is none, the cluster that answers sets it.
    async fn members_in(&self, era: &mut Option<Era>) -> Result<Report, ChangeError> {
        match self.ask_leader(&Ask::Members).await? {
            (_, its) if *era.get_or_insert(its) != its => Err(Error::NotDone(REPLACED.into()).into()),
            (Reply::Members(report), _) => Ok(*report),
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

    /// Changes the members until `goal` is reached and the removed voters may stop. After `limit`, the call only
    /// waits for the result of its last change. A new node becomes a learner first. Start it then: it becomes a voter when it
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
        self.change_members_by(|now| goal.check(now).and_then(|()| goal.next(now)), limit, watch).await
    }

    /// Stores other `addresses` for some members in one change, but does not try for longer than `limit`. Start the nodes at
    /// their new addresses first, or stop them. It is harmless to repeat the call.
    ///
    /// # Errors
    ///
    /// If a node runs, but a voter does not reach it at its new address, if no leader answers, or if the time is over.
    pub async fn move_members(
        &self,
        addresses: &BTreeMap<NodeId, String>,
        limit: Duration,
    ) -> Result<Report, ChangeError> {
        let mut first = None;
        // A report can have addresses that the log lacks. So there is a change even if the first report has all of them.
        let plan = |now: &Configuration| {
            let has_changed = *first.get_or_insert(now.members.number) < now.members.number;
            let has_all = addresses.iter().all(|(node, at)| now.members.addresses.get(node) == Some(at));
            now.moved(addresses).map(|next| (!(has_changed && has_all)).then_some(next))
        };
        self.change_members_by(plan, limit, |_, _| {}).await
    }

    /// Like [`change_members`](Self::change_members), with a `plan` of your own. It gets the members, and returns the next
    /// change, or `None` when its goal is reached.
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
        let (begin, mut course, mut answer) = (Instant::now(), Course::new(limit, self.0.deadline), None);
        let mut era = None; // the plan is for one cluster
        loop {
            let report = match answer.take() {
                Some(report) => report,
                None => self.members_in(&mut era).await.map_err(|error| course.truthful(error))?,
            };
            course.see(report.configuration.members.number);
            watch(&report, None);
            // The leader checks the change too. But only its report includes which of its connections are closed.
            let check = |next: Option<Members>| {
                next.iter().try_for_each(|next| report.check_with(next, report.alive)).map(|()| next)
            };
            let round = match plan(&report.configuration).and_then(check) {
                Ok(None) => return Ok(report),
                Ok(Some(next)) => {
                    course.may_ask()?;
                    let number = next.number;
                    match self.propose(report.node, next, era).await {
                        Ok(Reply::Objection(objection)) => Round::Objected(objection),
                        Ok(Reply::Members(after)) => {
                            answer = Some(*after).filter(|after| number <= after.configuration.members.number);
                            Round::Chosen
                        }
                        Err(Error::NotDone(_)) => Round::Declined,
                        _ => Round::Unanswered(number),
                    }
                }
                Err(objection) => Round::Objected(objection),
            };
            course.after(&round, begin.elapsed())?;
            watch(
                &report,
                if let (Round::Objected(why), false) = (&round, course.is_open()) { Some(why) } else { None },
            );
            if answer.is_none() {
                sleep(PAUSE).await;
            }
        }
    }

    /// Asks the leader `node` of this `era` for a change.
    async fn propose(&self, node: NodeId, next: Members, era: Option<Era>) -> Result<Reply, Error> {
        let (leader, deadline) = (&self.0.leader, Instant::now() + self.0.deadline);
        let link = leader.link_to(node, deadline).await?;
        if Some(link.era()) != era {
            return Err(Error::NotDone(REPLACED.into()));
        }
        leader.ask_on(node, &link, &Ask::Change(Box::new(next)), deadline).await
    }

    /// Every node answers requests about the members. So a read finds the leader first. Both use the same connection,
    /// because a leader that restarts between them can forget which changes are chosen.
    async fn ask_leader(&self, ask: &Ask) -> Result<(Reply, Era), Error> {
        let (leader, deadline) = (&self.0.leader, Instant::now() + self.0.deadline);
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
}

impl From<Error> for ChangeError {
    fn from(error: Error) -> Self {
        Self::Unanswered(error)
    }
}

impl fmt::Display for ChangeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(objection) => write!(f, "refused: {objection}"),
            Self::Unanswered(error) => error.fmt(f),
        }
    }
}

impl error::Error for ChangeError {}

/// The pause between two steps of a change.
const PAUSE: Duration = Duration::from_millis(50);
