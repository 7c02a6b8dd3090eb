//! Nodes of Multi-Paxos that are incorrect on purpose. The tests must find them.
//!
//! A node that votes before its disk has synced is faster than all correct nodes, but it can lose acknowledged writes.
//! If the benchmark did not detect this, the incorrect node would look best.

use paxos_catalogue::{StoreNode, Subject};
use paxos_kv::{Batch, Service};
use paxos_messages::{
    Slot, Wrapper,
    multi::{Message, Timer},
};
use paxos_multi::Replica;
use paxos_process::{BulkId, EffectsOf, Event, EventOf, Outgoing, Process};

/// A node without a mistake.
type Correct = Service<Replica<Batch>>;

/// A node with a mistake.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Wrong {
    node: Correct,
    mistake: Mistake,
    /// Its last request for missing values.
    asked: Option<Outgoing<Message<Batch>>>,
}

/// The mistake of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mistake {
    /// After a crash it starts without its data, so it forgets all promises and votes.
    Forgets,
    /// It votes before its votes are on the disk.
    Hurries,
    /// It asks for missing values at each heartbeat, although the answer is still on its way. So it gets the same
    /// values many times, and on a slow link there is no room for new ones.
    Insists,
    /// As the leader, it does not check whether a quorum still answers. Its heartbeats then keep a follower that
    /// reaches a quorum from replacing it.
    Stays,
}

impl Wrong {
    pub(crate) const fn new(node: Correct, mistake: Mistake) -> Self {
        Self { node, mistake, asked: None }
    }
}

impl Process for Wrong {
    type Message = <Correct as Process>::Message;
    type Record = <Correct as Process>::Record;
    type Timer = <Correct as Process>::Timer;
    type Request = <Correct as Process>::Request;
    type Output = <Correct as Process>::Output;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let checks_quorum = event == Event::Timeout(Timer::Election) && self.node.replica().leads().is_some();
        if checks_quorum && self.mistake == Mistake::Stays {
            return;
        }
        let is_heartbeat = matches!(event, Event::Receive { message: Message::Heartbeat { .. }, .. });
        let earlier = out.sends.len();
        self.node.step(event, out);
        match self.mistake {
            Mistake::Forgets | Mistake::Stays => {}
            Mistake::Hurries => out.sends.append(&mut out.sends_after_sync),
            Mistake::Insists => {
                let asks = |sent: &&Outgoing<_>| matches!(sent.message, Message::Fetch { .. });
                if let Some(asked) = out.sends[earlier..].iter().rfind(asks) {
                    self.asked = Some(asked.clone());
                } else if is_heartbeat && self.node.replica().learner().is_behind() {
                    out.sends.extend(self.asked.clone());
                }
            }
        }
    }

    /// Requests share a batch as on a correct node, so that only the mistake differs.
    fn step_all(&mut self, events: impl IntoIterator<Item = EventOf<Self>>, out: &mut EffectsOf<Self>) {
        let mut events = events.into_iter().peekable();
        while events.peek().is_some() {
            self.node.step_all(std::iter::from_fn(|| events.next_if(|event| matches!(event, Event::Request(_)))), out);
            events.next().into_iter().for_each(|event| self.step(event, out));
        }
    }

    fn replay(&mut self, record: Self::Record) {
        if self.mistake != Mistake::Forgets {
            self.node.replay(record);
        }
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.node.checkpoint()
    }

    fn bulk(message: &Self::Message) -> Option<BulkId> {
        Correct::bulk(message)
    }
}

impl Wrapper for Wrong {
    type Inner = Correct;

    fn inner(&self) -> &Self::Inner {
        &self.node
    }
}

impl Subject for Wrong {}

impl StoreNode for Wrong {
    fn about(message: &Self::Message) -> (Option<String>, Option<Slot>) {
        Correct::about(message)
    }
}
