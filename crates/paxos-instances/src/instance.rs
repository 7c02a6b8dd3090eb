//! The [`Decision`] trait for protocols that can decide one slot, its implementations for Basic Paxos and Fast Paxos,
//! and the state of a slot that hasn't been learned yet.

use paxos_messages::{
    Ballot, Observed, Slot,
    single::{Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process, TimerOp, Value};
use paxos_quorums::Quorums;

/// A single-decree consensus protocol that can decide one slot of the log.
pub trait Decision<V: Value>:
    Observed<
        Decree = V,
        Message = Message<V>,
        Record = Record<V>,
        Timer = Timer,
        Request = Request<V>,
        Output = Output<V>,
    > + Clone
{
    /// Whether the protocol starts with a fast ballot, which depends on particular nodes. If so, the log watches for
    /// unresponsive nodes and reports them through [`without`](Self::without).
    const IS_FAST: bool = false;

    /// Creates the instance for `slot` on node `id`, in its initial state.
    ///
    /// `slots_lost` is the number of slots that this node's command has already lost to other commands. An
    /// implementation can use it so that the same node doesn't always win when several keep competing for the same
    /// slots.
    fn begin(id: NodeId, quorums: Quorums, slot: Slot, slots_lost: u64) -> Self;

    /// Tells a new instance, before this node proposes in it, that the nodes in `absent` probably won't reply.
    fn without(&mut self, _absent: NodeSet, _quorums: &Quorums, _slots_lost: u64) {}
}

/// Decides a slot with Basic Paxos. When two nodes compete for a slot, the higher ballot wins, so a node that has
/// already lost slots starts in a higher round.
impl<V: Value> Decision<V> for paxos_basic::Replica<V> {
    fn begin(id: NodeId, quorums: Quorums, _: Slot, slots_lost: u64) -> Self {
        let mut replica = Self::new(id, quorums);
        if slots_lost > 0 {
            // Pretend that this round has already been used, so that the next ballot is higher.
            replica.replay(Record::Round(Ballot { round: slots_lost, node: id }));
        }
        replica
    }
}

/// Decides a slot with Fast Paxos. The *coordinator*, which resolves collisions in the fast ballot, rotates from slot
/// to slot. This spreads the coordinator's work, and while one node is down, the others can still resolve collisions in
/// most slots.
impl<V: Value> Decision<V> for paxos_fast::Replica<V> {
    const IS_FAST: bool = true;

    fn begin(id: NodeId, quorums: Quorums, slot: Slot, _: u64) -> Self {
        let members = quorums.members();
        let coordinator_index = usize::try_from(slot.0 % members.len() as u64).unwrap_or(0);
        let coordinator = members.iter().nth(coordinator_index).unwrap_or(id);
        Self::new(id, quorums).coordinated_by(coordinator)
    }

    /// Skips the fast ballot if it depends on an `absent` node.
    ///
    /// The fast ballot needs a fast quorum, and it needs the coordinator if there is a collision. If either is
    /// unavailable, the slot would stall until a timeout, so the node starts with a ballot of its own, as in Basic
    /// Paxos (*Fast Paxos*, §3.3).
    fn without(&mut self, absent: NodeSet, quorums: &Quorums, slots_lost: u64) {
        let live_nodes = quorums.members().difference(absent);
        if absent.contains(self.proposer().coordinator()) || !quorums.is_fast(live_nodes) {
            self.replay(Record::Round(Ballot { round: slots_lost, node: self.id() }));
        }
    }
}

/// The protocol instance that decides one slot, together with its retry timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Instance<D> {
    pub(crate) protocol: D,
    retry_timer: RetryTimer,
}

/// An instance's virtual retry timer. All instances share one real timer, so this only counts that timer's ticks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum RetryTimer {
    /// The timer is not running.
    Off,
    /// The timer was set after the last tick.
    Set,
    /// The timer was set before the last tick, and fires at the next one.
    Due,
}

impl<D> Instance<D> {
    pub(crate) const fn new(protocol: D) -> Self {
        Self { protocol, retry_timer: RetryTimer::Off }
    }

    pub(crate) fn apply_timer_op(&mut self, operation: TimerOp<Timer>) {
        self.retry_timer = match operation {
            TimerOp::Set(Timer::Retry) => RetryTimer::Set,
            TimerOp::Cancel(Timer::Retry) => RetryTimer::Off,
        };
    }

    /// Advances the retry timer by one tick of the real timer, and returns whether it fires.
    pub(crate) fn tick(&mut self) -> bool {
        let previous = self.retry_timer;
        self.retry_timer = if previous == RetryTimer::Set { RetryTimer::Due } else { RetryTimer::Off };
        previous == RetryTimer::Due
    }
}
