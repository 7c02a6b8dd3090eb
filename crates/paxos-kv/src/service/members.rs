//! Requests about the members of the log. The replica carries out a change: see `paxos-members`.

use alloc::boxed::Box;

use paxos_members::{Change, Changeable, Function, Members, Objection, Roles};

use super::{Log, Service};
use crate::{Batch, Reply, State};

impl<R: Log + Changeable, S: State> Service<R, S> {
    /// Lets clients change the members. The replica must be changeable too, with [`Batch::CHANGES`].
    #[must_use]
    pub fn changeable(self) -> Self {
        Self { report: Some(Function(R::report)), ..self }
    }
}

impl<R: Log, S: State> Service<R, S> {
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
        let ready = if self.tuning.0.measured { report.alive } else { report.ready() };
        if let Err(objection) = report.check_with(&members, ready) {
            return Some(Reply::Objection(objection));
        }
        Roles::carry(&report.configuration.members, &mut members);
        (!self.queue.push_alone(token, Batch::of_change(&Change::To(members)))).then_some(Reply::Busy)
    }
}
