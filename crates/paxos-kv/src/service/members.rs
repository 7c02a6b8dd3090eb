//! Requests about the members of the log. The replica carries out a change: see `paxos-members`.

use alloc::boxed::Box;

use paxos_members::{Change, Changeable, Function, Members, Objection, Report, Roles};
use paxos_messages::{Tunable, Tuning};

use super::{Log, Service};
use crate::{Batch, Reply, State};

impl<R: Log + Changeable, S: State> Service<R, S> {
    /// Lets clients change the members. The replica must be changeable too, with [`Batch::CHANGES`].
    #[must_use]
    pub fn changeable(self) -> Self {
        Self { report: Some(Function(R::report)), ..self }
    }
}

/// Tunes the replica too.
impl<R: Log + Tunable, S: State> Tunable for Service<R, S> {
    fn tuned(self, tuning: Tuning) -> Self {
        let mut service = self.map_replica(|replica| replica.tuned(tuning)).with_overlapping_reads(tuning.short_waits);
        service.shrinking.is_on = tuning.shrinking;
        if tuning.measured { service.measured() } else { Self { ready: Function(Report::ready), ..service } }
    }
}

impl<R: Log, S: State> Service<R, S> {
    /// For a driver that measures which nodes can vote now, and itself refuses a change that needs others. Without this
    /// call, the service [guesses](paxos_members::Report::ready) by the slots that a node lacks.
    #[must_use]
    pub fn measured(self) -> Self {
        Self { ready: Function(|report| report.alive), ..self }
    }

    /// The answer to [`Ask::Members`](crate::Ask::Members).
    pub(super) fn members(&self) -> Reply {
        let report = self.report.and_then(|report| report.0(&self.replica));
        report.map_or(Reply::Objection(Objection::Fixed), |report| Reply::Members(Box::new(report)))
    }

    /// Proposes these members, or returns the reason against it.
    pub(super) fn change(&mut self, token: u64, mut members: Members) -> Option<Reply> {
        let report = match self.members() {
            Reply::Members(report) => report,
            fixed => return Some(fixed),
        };
        if self.leads.is_none() {
            return Some(Reply::NotLeader { leader: self.leader });
        }
        if let Err(objection) = report.check_with(&members, self.ready.0(&report)) {
            return Some(Reply::Objection(objection));
        }
        Roles::carry(&report.configuration.members, &mut members);
        (!self.queue.push_alone(token, Batch::of_change(&Change::To(members)))).then_some(Reply::Busy)
    }
}
