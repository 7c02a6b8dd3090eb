//! Gives the leaderless protocols a common interface for proposing a value and recognising the answer.

use std::time::Duration;

use paxos_cas::Edit;
use paxos_epaxos::Note;
use paxos_instances::{Decision, Options};
use paxos_messages::{
    Timed,
    multi::{self, Entry},
    single,
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;

pub(crate) trait Protocol: Process<Timer: Timed> {
    const NAME: &str;
    /// The number of commands that a test may have pending at one node.
    const MAX_COMMANDS: u8 = 60;
    /// The longest that the pending commands may take once an outage has ended.
    const MAX_RECOVERY_TIME: Duration = Duration::from_secs(5);

    fn create(id: NodeId, members: NodeSet) -> Self;

    /// A request of n1 that is as independent of those with other numbers as the protocol allows.
    fn proposal(number: u8) -> Self::Request {
        Self::rival_proposal(NodeId(1), number)
    }

    /// A request of `node` that conflicts with the other nodes' requests that have the same number.
    fn rival_proposal(node: NodeId, number: u8) -> Self::Request;

    /// Whether `output` answers a request of `node`, which emitted it.
    fn is_answer(node: NodeId, output: &Self::Output) -> bool;
}

/// A value that identifies its proposer and its request.
pub(crate) type Value = (NodeId, u8);

impl Protocol for paxos_basic::Replica<Value> {
    const NAME: &str = "Basic Paxos";
    const MAX_COMMANDS: u8 = 1;

    fn create(id: NodeId, members: NodeSet) -> Self {
        Self::new(id, Quorums::majority(members).unwrap())
    }

    fn rival_proposal(node: NodeId, number: u8) -> Self::Request {
        single::Request::Propose((node, number))
    }

    fn is_answer(_: NodeId, output: &Self::Output) -> bool {
        matches!(output, single::Output::Learned(_))
    }
}

impl Protocol for paxos_fast::Replica<Value> {
    const NAME: &str = "Fast Paxos";
    const MAX_COMMANDS: u8 = 1;

    fn create(id: NodeId, members: NodeSet) -> Self {
        Self::new(id, Quorums::fast(members).unwrap())
    }

    fn rival_proposal(node: NodeId, number: u8) -> Self::Request {
        single::Request::Propose((node, number))
    }

    fn is_answer(_: NodeId, output: &Self::Output) -> bool {
        matches!(output, single::Output::Learned(_))
    }
}

impl<D: Decision<Entry<Value>>> Protocol for paxos_instances::Replica<D, Value> {
    const NAME: &str = if D::IS_FAST { "Fast Paxos log" } else { "Basic Paxos log" };

    fn create(id: NodeId, members: NodeSet) -> Self {
        let quorums = if D::IS_FAST { Quorums::fast(members) } else { Quorums::majority(members) };
        Self::new(id, quorums.unwrap(), Options::default())
    }

    fn rival_proposal(node: NodeId, number: u8) -> Self::Request {
        multi::Request::Propose((node, number))
    }

    fn is_answer(node: NodeId, output: &Self::Output) -> bool {
        matches!(output, multi::Output::Chosen { value: Entry::Command((proposer, _)), .. } if *proposer == node)
    }
}

impl Protocol for paxos_cas::Replica<u8, Edit> {
    const NAME: &str = "CASPaxos";

    fn create(id: NodeId, members: NodeSet) -> Self {
        Self::new(id, Quorums::majority(members).unwrap())
    }

    fn rival_proposal(node: NodeId, number: u8) -> Self::Request {
        paxos_cas::Request::Change(number, Edit::Put(node.to_string()))
    }

    fn is_answer(_: NodeId, output: &Self::Output) -> bool {
        matches!(output, paxos_cas::Output::Changed { .. })
    }
}

impl Protocol for paxos_epaxos::Replica<Note> {
    const NAME: &str = "EPaxos";
    /// The replica backs off by itself, and the driver doesn't lengthen its timers.
    const MAX_RECOVERY_TIME: Duration = Duration::from_secs(8);

    fn create(id: NodeId, members: NodeSet) -> Self {
        Self::new(id, Quorums::majority(members).unwrap())
    }

    fn rival_proposal(node: NodeId, number: u8) -> Self::Request {
        paxos_epaxos::Request::Propose(Note::Append(number.into(), node.to_string()))
    }

    fn is_answer(_: NodeId, output: &Self::Output) -> bool {
        matches!(output, paxos_epaxos::Output::Executed { is_asked: true, .. })
    }
}
