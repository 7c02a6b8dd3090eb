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

    /// Returns the limit for what `world` does next. It grows with the pending messages, with the requests, which a
    /// process may have queued, and with the length of the log, because a new leader or a lagging node may have to
    /// handle every slot.
    pub(crate) fn of<P: Observed>(world: &World<P>) -> Self {
        let held_count: usize = world.nodes.iter().map(|node| node.held_messages.len()).sum();
        let item_count = world.network.len() + held_count + world.request_count + world.history.proposals.len();
        Self::IDLE.with_more_work(item_count, world.nodes.len())
    }

    /// Raises the limit to allow for `item_count` more messages, requests or proposals.
    const fn with_more_work(self, item_count: usize, node_count: usize) -> Self {
        Self { limit: self.limit + STEPS_PER_ITEM_AND_NODE * node_count * item_count, ..self }
    }

    /// Raises the limit for a process that may generate its own workload.
    pub(crate) const fn for_own_workload(self) -> Self {
        Self { limit: self.limit.saturating_mul(OWN_WORKLOAD_FACTOR), ..self }
    }

    /// Counts a message that `node` has received from itself. A process may use such messages to work through a long
    /// task, so it may exceed the limit by [`EXTRA_OWN_MESSAGES`].
    pub(crate) fn count_own_message(&mut self, node: NodeId) {
        self.taken += 1;
        if self.taken > self.limit + EXTRA_OWN_MESSAGES {
            self.report_own_messages(node);
        }
    }

    fn report_own_messages(self, node: NodeId) -> ! {
        panic!(
            "{node} never stops sending messages to itself: it has received {} in a row, so look for a message that \
             causes itself to be sent again",
            self.taken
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

/// Watches the messages that a node sends to itself and receives within the same choice.
///
/// A search may run into the same loop in many states, so this stops two kinds of loop at the ordinary limit: one that
/// repeats a state, and one that fills the network, which would make every further step slower.
pub(super) struct LoopDetector {
    steps: StepLimit,
    max_network_size: usize,
    /// The fingerprint of the node's state when the steps reached the ordinary limit.
    state_at_limit: Option<u64>,
}

impl LoopDetector {
    /// Creates a detector for a node that has `queued_count` of its own messages waiting.
    pub(super) fn new<P: Observed>(world: &World<P>, queued_count: usize) -> Self {
        let steps = StepLimit::of(world).with_more_work(queued_count, world.nodes.len());
        Self { steps, max_network_size: world.network.len() + steps.limit, state_at_limit: None }
    }

    /// Counts a message that `node` is about to receive from itself. `state` returns a fingerprint of everything that
    /// determines the node's further steps.
    pub(super) fn count(&mut self, node: NodeId, network_size: usize, state: &dyn Fn() -> u64) {
        self.steps.count_own_message(node);
        let Some(excess_steps) = self.steps.taken.checked_sub(self.steps.limit) else { return };

        let is_repeated = excess_steps <= MAX_CYCLE_LENGTH && self.check_repetition(state());
        if is_repeated || network_size > self.max_network_size {
            self.steps.report_own_messages(node);
        }
    }

    fn check_repetition(&mut self, state: u64) -> bool {
        let is_repeated = self.state_at_limit == Some(state);
        self.state_at_limit.get_or_insert(state);
        is_repeated
    }
}

/// The steps allowed for each pending message, request or proposal. Deciding a slot takes a few steps per node.
const STEPS_PER_ITEM_AND_NODE: usize = 40;
const OWN_WORKLOAD_FACTOR: usize = 100;
const EXTRA_OWN_MESSAGES: usize = 1_000_000;
/// The longest cycle of states that a [`LoopDetector`] looks for.
const MAX_CYCLE_LENGTH: usize = 64;
