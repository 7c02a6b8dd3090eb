//! Handles client requests to query or change the log's membership. The replica performs the change itself: see
//! `paxos-members`.

use alloc::boxed::Box;

use paxos_members::{Change, Changeable, Members, Objection, Opaque, Roles};

use super::{Log, Service};
use crate::{Batch, Reply, State};

impl<R: Log + Changeable, S: State> Service<R, S> {
    /// Allows clients to change the membership. The replica must also be made changeable, using [`Batch::CHANGES`].
    ///
    /// The service rejects a change that depends on a node that is more than 1,024 slots behind, because the log would
    /// stall until that node has caught up. A driver that measures the lag itself can turn this check off with
    /// [`Tuning::with_measured_lag`](crate::Tuning::with_measured_lag).
    #[must_use]
    pub fn changeable(self) -> Self {
        Self { membership_reporter: Some(Opaque(R::report)), ..self }
    }
}

impl<R: Log, S: State> Service<R, S> {
    /// Returns the response to [`Ask::Members`](crate::Ask::Members): the replica's report, or a rejection if the
    /// membership is fixed.
    pub(super) fn membership_reply(&self) -> Reply {
        let report = self.membership_reporter.and_then(|Opaque(report_on)| report_on(&self.replica));
        report.map_or(Reply::Objection(Objection::Fixed), |report| Reply::Members(Box::new(report)))
    }

    /// Queues a change to the given members. Returns the rejection to send, or `None` if the change was queued.
    pub(super) fn enqueue_change(&mut self, token: u64, mut members: Members) -> Option<Reply> {
        let report = match self.membership_reply() {
            Reply::Members(report) => report,
            rejection => return Some(rejection),
        };
        if self.leading_ballot.is_none() {
            return Some(Reply::NotLeader { leader: self.leader });
        }

        // If the caller measures how far each node lags, every live node counts as ready. Otherwise estimate readiness.
        let ready_nodes = if self.tuning.measured { report.alive } else { report.ready() };
        if let Err(objection) = report.check_with(&members, ready_nodes) {
            return Some(Reply::Objection(objection));
        }

        // Keep the current note on the members' roles, unless the change brings its own.
        Roles::copy_forward(&report.configuration.members, &mut members);
        let batch = Batch::of_change(&Change::To(members));
        if self.queue.push_change(token, batch) { None } else { Some(Reply::Busy) }
    }
}
