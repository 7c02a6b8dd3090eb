//! The switches of a service. It keeps them as one value, so no copy of its settings can omit one.

use core::hash::{Hash, Hasher};

use paxos_messages::{Tunable, Tuning};

use super::{Log, Service};
use crate::State;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Switches(pub(super) Tuning);

/// They add nothing, because saved searches contain hashes of services.
impl Hash for Switches {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Tunes the replica too.
impl<R: Log + Tunable, S: State> Tunable for Service<R, S> {
    fn tuned(self, tuning: Tuning) -> Self {
        Self { replica: self.replica.tuned(tuning), tuning: Switches(tuning), ..self }
    }
}

impl<R: Log, S: State> Service<R, S> {
    /// For a driver that measures which nodes can vote now, and itself refuses a change that needs others. Without this
    /// call, the service [guesses](paxos_members::Report::ready) by the slots that a node lacks.
    #[must_use]
    pub fn measured(mut self) -> Self {
        self.tuning.0.measured = true;
        self
    }

    /// With `true`, as many confirmations of reads can be in progress as [batches](crate::Options::pipeline), instead
    /// of one. This saves a read up to one round trip, if the replica of a leader has the option of the same name.
    #[must_use]
    pub const fn with_overlapping_reads(mut self, is_on: bool) -> Self {
        self.tuning.0.short_waits = is_on;
        self
    }

    /// How many confirmations of reads can be in progress.
    pub(super) const fn most_confirmations(&self) -> usize {
        if self.tuning.0.short_waits { self.options.pipeline } else { 1 }
    }

    /// A node without data that has the settings of this one.
    pub(crate) fn blank(&self, replica: R) -> Self {
        Self { report: self.report, tuning: self.tuning, ..Self::of(replica, self.options) }
    }
}
