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
    /// Returns the maximum number of read confirmations in flight.
    pub(super) const fn max_confirmations(&self) -> usize {
        if self.tuning.short_waits { self.options.pipeline } else { 1 }
    }

    /// Creates an empty node that runs on `replica` and has the same settings as this one.
    pub(crate) fn empty_with_same_settings(&self, replica: R) -> Self {
        Self { membership_reporter: self.membership_reporter, tuning: self.tuning, ..Self::of(replica, self.options) }
    }
}
