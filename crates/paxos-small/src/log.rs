//! The interface that a layer requires of the log below it. A *layer*, such as [`Reads`](crate::Reads), wraps a log and
//! adds one feature.

use paxos_messages::{
    Slot,
    multi::{Entry, Output, Refusal, Request, Timer},
};
use paxos_process::{Process, Value};

use crate::{Effects, Message, Record, Replica};

/// A `paxos-small` log, with fixed or [changing](crate::Changing) membership.
pub trait Log:
    Process<
        Message = Message<Self::Command>,
        Record = Record<Self::Command>,
        Timer = Timer,
        Request = Request<Self::Command>,
        Output = Output<Self::Command>,
    >
{
    /// The application's command type.
    type Command: Value;

    /// The replica underneath all the layers.
    fn replica(&self) -> &Replica<Self::Command>;

    /// Proposes `value` in the next free slot and returns that slot.
    ///
    /// # Errors
    ///
    /// [`Refusal::NotLeader`] if this node isn't the leader, or [`Refusal::Busy`] if the membership can change and the
    /// leader doesn't know the next slot's voters yet or lacks promises from a quorum of them.
    fn append(&mut self, value: Entry<Self::Command>, out: &mut Effects<Self::Command>) -> Result<Slot, Refusal>;
}

impl<V: Value> Log for Replica<V> {
    type Command = V;

    fn replica(&self) -> &Self {
        self
    }

    fn append(&mut self, value: Entry<V>, out: &mut Effects<V>) -> Result<Slot, Refusal> {
        let leader = self.lead.as_mut().filter(|leader| leader.is_elected).ok_or(Refusal::NotLeader(None))?;
        let slot = leader.next;
        Self::propose(leader, self.nodes, value, out);
        Ok(slot)
    }
}
