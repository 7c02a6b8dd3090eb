//! A slot that is not learned: the protocol that decides it, and the timer for this decision.

use paxos_messages::{
    Ballot, Observed, Slot,
    single::{Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process, TimerOp, Value};
use paxos_quorums::Quorums;

/// A protocol that decides one value, and can be used for one slot of a log.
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
    /// Whether the first ballot needs certain nodes, so that [`without`](Self::without) can save time.
    const IS_FAST: bool = false;

    /// Creates the instance of `slot` on node `id`, before any message.
    ///
    /// If several nodes always want the same slots, no node should win each time. `lost` is the number of slots that
    /// the command of this node has already lost to other commands.
    fn begin(id: NodeId, quorums: Quorums, slot: Slot, lost: u64) -> Self;

    /// This node will propose in a new instance, and the nodes `absent` will probably not answer.
    fn without(&mut self, _absent: NodeSet, _quorums: &Quorums, _lost: u64) {}
}

/// If two nodes want the same slot, the one with the higher ballot gets it. So a node that has lost starts with a
/// higher round.
impl<V: Value> Decision<V> for paxos_basic::Replica<V> {
    fn begin(id: NodeId, quorums: Quorums, _: Slot, lost: u64) -> Self {
        let mut replica = Self::new(id, quorums);
        if 0 < lost {
            replica.replay(Record::Round(Ballot { round: lost, node: id }));
        }
        replica
    }
}

/// Each node is the coordinator of some slots, in turn. So the nodes share the work of the coordinator, and while one
/// of them is down, the others resolve the collisions in most slots.
impl<V: Value> Decision<V> for paxos_fast::Replica<V> {
    const IS_FAST: bool = true;

    fn begin(id: NodeId, quorums: Quorums, slot: Slot, _: u64) -> Self {
        let members = quorums.members();
        let turn = usize::try_from(slot.0 % members.len() as u64).unwrap_or(0);
        Self::new(id, quorums).coordinated_by(members.iter().nth(turn).unwrap_or(id))
    }

    /// The fast ballot needs a fast quorum, and the coordinator after a collision. Without them, the slot would wait
    /// for a timeout. So the node begins with a ballot of its own, as in Basic Paxos (*Fast Paxos*, §3.3).
    fn without(&mut self, absent: NodeSet, quorums: &Quorums, lost: u64) {
        if absent.contains(self.proposer().coordinator()) || !quorums.is_fast(quorums.members().difference(absent)) {
            self.replay(Record::Round(Ballot { round: lost, node: self.id() }));
        }
    }
}

/// The protocol that decides one slot, and its timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Instance<D> {
    pub(crate) decision: D,
    retry: Retry,
}

/// The timer of one decision. All instances share one real timer, so this value only counts how often that timer has
/// fired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Retry {
    /// It is not set.
    Off,
    /// It was set after the real timer last fired.
    Set,
    /// It was set before that. It fires together with the real timer the next time.
    Due,
}

impl<D> Instance<D> {
    pub(crate) const fn new(decision: D) -> Self {
        Self { decision, retry: Retry::Off }
    }

    pub(crate) fn set(&mut self, operation: TimerOp<Timer>) {
        self.retry = match operation {
            TimerOp::Set(Timer::Retry) => Retry::Set,
            TimerOp::Cancel(Timer::Retry) => Retry::Off,
        };
    }

    /// The real timer has fired. Returns whether the timer of this decision fires too.
    pub(crate) fn is_due(&mut self) -> bool {
        let before = self.retry;
        self.retry = if before == Retry::Set { Retry::Due } else { Retry::Off };
        before == Retry::Due
    }
}
