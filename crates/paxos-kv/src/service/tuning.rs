//! The service's optional optimisations. They are stored as a single value, so that copying a service's settings cannot
//! miss one.

use paxos_messages::{Tunable, Tuning};

use super::{Log, Service};
use crate::State;

/// Applies the tuning to both the service and its replica.
impl<R: Log + Tunable, S: State> Tunable for Service<R, S> {
    fn tuned(self, tuning: Tuning) -> Self {
        Self { replica: self.replica.tuned(tuning), tuning, ..self }
    }
}

impl<R: Log, S: State> Service<R, S> {
    /// Declares that the driver, which runs this service, measures which nodes are ready to vote and rejects any
    /// membership change that depends on unready ones. This is the default, unless a tuning has turned
    /// [`measured`](Tuning::measured) off. In that case, the service [estimates](paxos_members::Report::ready)
    /// readiness from the number of slots that each node is missing.
    #[must_use]
    pub fn measured(mut self) -> Self {
        self.tuning.measured = true;
        self
    }

    /// Sets whether read confirmations may overlap. If enabled, as many confirmations can be in flight as
    /// [batches](crate::Options::pipeline), instead of only one. This saves each read up to one round trip, provided
    /// that the leader's replica has the option of the same name enabled. Both are on by default.
    #[must_use]
    pub const fn with_overlapping_reads(mut self, enabled: bool) -> Self {
        self.tuning.short_waits = enabled;
        self
    }

    /// Returns the maximum number of read confirmations in flight.
    pub(super) const fn max_confirmations(&self) -> usize {
        if self.tuning.short_waits { self.options.pipeline } else { 1 }
    }

    /// Creates an empty node that runs on `replica` and has the same settings as this one.
    pub(crate) fn empty_with_same_settings(&self, replica: R) -> Self {
        Self { membership_reporter: self.membership_reporter, tuning: self.tuning, ..Self::of(replica, self.options) }
    }
}
