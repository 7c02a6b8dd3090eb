//! Multi-Paxos nodes with deliberate bugs, which the benchmark's tests must detect.
//!
//! For example, a node that votes before its disk has synced is faster than any correct node, but it can lose
//! acknowledged writes. If the benchmark didn't detect this, the incorrect node would come out on top.

use paxos_catalogue::{StoreNode, Subject};
use paxos_kv::{Batch, Service};
use paxos_messages::{
    Slot, Wrapper,
    multi::{Message, Timer},
};
use paxos_multi::Replica;
use paxos_process::{BulkId, EffectsOf, Event, EventOf, Outgoing, Process};

/// The unmodified key-value store on Multi-Paxos.
type CorrectNode = Service<Replica<Batch>>;

/// Wraps a correct node and injects a bug.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct BuggyNode {
    node: CorrectNode,
    bug: Bug,
    /// The node's most recent request for missing values.
    last_fetch: Option<Outgoing<Message<Batch>>>,
}

/// A bug that can be injected into a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Bug {
    /// The node restarts without its data after a crash, so it forgets all its promises and votes.
    LosesData,
    /// The node sends its votes before they are durable.
    VotesBeforeSync,
    /// The node requests missing values at every heartbeat, even while the reply is still in flight. It receives the
    /// same values many times, which leaves no bandwidth for new ones on a slow link.
    FetchesTooOften,
    /// The leader doesn't check that a quorum still replies. Its heartbeats then prevent a follower that can reach a
    /// quorum from replacing it.
    NeverStepsDown,
}

impl BuggyNode {
    pub(crate) const fn new(node: CorrectNode, bug: Bug) -> Self {
        Self { node, bug, last_fetch: None }
    }
}

impl Process for BuggyNode {
    type Message = <CorrectNode as Process>::Message;
    type Record = <CorrectNode as Process>::Record;
    type Timer = <CorrectNode as Process>::Timer;
    type Request = <CorrectNode as Process>::Request;
    type Output = <CorrectNode as Process>::Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        // A leader's election timer triggers its quorum check.
        let is_quorum_check = event == Event::Timeout(Timer::Election) && self.node.replica().leads().is_some();
        if is_quorum_check && self.bug == Bug::NeverStepsDown {
            return;
        }

        let is_heartbeat = matches!(event, Event::Receive { message: Message::Heartbeat { .. }, .. });
        let first_new_send = out.sends.len();
        self.node.step(event, out);

        match self.bug {
            Bug::LosesData | Bug::NeverStepsDown => {}
            Bug::VotesBeforeSync => out.sends.append(&mut out.sends_after_sync),
            Bug::FetchesTooOften => {
                let is_fetch = |sent: &&Outgoing<_>| matches!(sent.message, Message::Fetch { .. });
                if let Some(fetch) = out.sends[first_new_send..].iter().rfind(is_fetch) {
                    self.last_fetch = Some(fetch.clone());
                } else if is_heartbeat && self.node.replica().learner().is_behind() {
                    out.sends.extend(self.last_fetch.clone());
                }
            }
        }
    }

    /// Batches consecutive requests as a correct node does, so that the bug is the only difference.
    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        let mut events = events.into_iter().peekable();
        while events.peek().is_some() {
            let requests = std::iter::from_fn(|| events.next_if(|event| matches!(event, Event::Request(_))));
            self.node.step_all(requests, out);

            if let Some(event) = events.next() {
                self.step(event, out);
            }
        }
    }

    fn replay(&mut self, record: Self::Record) {
        if self.bug != Bug::LosesData {
            self.node.replay(record);
        }
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.node.checkpoint()
    }

    fn bulk(message: &Self::Message) -> Option<BulkId> {
        CorrectNode::bulk(message)
    }
}

impl Wrapper for BuggyNode {
    type Inner = CorrectNode;

    fn inner(&self) -> &Self::Inner {
        &self.node
    }
}

impl Subject for BuggyNode {}

impl StoreNode for BuggyNode {
    fn about(message: &Self::Message) -> (Option<String>, Option<Slot>) {
        CorrectNode::about(message)
    }
}
