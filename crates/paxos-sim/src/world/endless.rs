//! Stops a run in which the nodes keep replying to each other, or to themselves, without any new request or timeout.
//!
//! Such a run never returns control to the script, search or simulation that started it. It therefore ends in a panic,
//! which those tools report together with the steps that led there.

use paxos_messages::Observed;
use paxos_process::NodeId;

use super::World;

/// Counts the steps that follow from one event, and panics once there are far more than a correct protocol needs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StepLimit {
    taken: usize,
    limit: usize,
}

impl StepLimit {
    /// The limit for a cluster that has no work waiting.
    pub(crate) const IDLE: Self = Self { taken: 0, limit: 10_000 };

    /// Returns the limit for what `world` does next. It grows with the pending messages and requests, and with the
    /// length of the log, because a new leader or a lagging node may have to handle every slot.
    pub(crate) fn of<P: Observed>(world: &World<P>) -> Self {
        let held_count: usize =
            world.nodes.iter().map(|node| node.held_requests.len() + node.held_messages.len()).sum();
        Self::IDLE.with_more_work(world.network.len() + held_count + world.history.proposals.len())
    }

    /// Raises the limit to allow for `item_count` more messages, requests or proposals.
    pub(crate) const fn with_more_work(self, item_count: usize) -> Self {
        Self { limit: self.limit + STEPS_PER_ITEM * item_count, ..self }
    }

    /// Multiplies the limit by `factor`.
    pub(crate) const fn times(self, factor: usize) -> Self {
        Self { limit: self.limit.saturating_mul(factor), ..self }
    }

    /// Counts a message that `node` has received from itself.
    pub(crate) fn count_own_message(&mut self, node: NodeId) {
        self.taken += 1;
        assert!(
            self.taken <= self.limit,
            "{node} never stops sending messages to itself: it has received {} in a row, so look for a message that \
             causes itself to be sent again",
            self.limit
        );
    }

    /// Counts a delivery or a sync while the cluster is expected to become idle.
    pub(crate) fn count_step(&mut self) {
        self.taken += 1;
        assert!(
            self.taken <= self.limit,
            "the nodes never stop sending messages: they are still busy after {} steps without a request or a \
             timeout, so look for a message that causes itself to be sent again",
            self.limit
        );
    }
}

/// The steps allowed for each pending message, request or proposal. Deciding a slot takes a few steps per node.
const STEPS_PER_ITEM: usize = 100;
