//! A cluster of Egalitarian Paxos. Clients at every node append to two texts and read them, and their history is
//! checked. Nodes also recover commands without a reason, and forget executed ones.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    hash::Hash,
    time::Duration,
};

use paxos::epaxos::{Command as _, CommandId, Deps, Note, Output, Request};
use paxos_judge::{Action, Before, Call, End};
use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, Happening, World, timed::Load};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{Cluster, History, random_node};

/// A cluster of `nodes` nodes with Egalitarian Paxos. `make` creates each node.
///
/// # Panics
///
/// If `nodes` is 0.
pub fn graph<P, F: Fn(NodeId, Quorums) -> P>(nodes: u8, make: F) -> Cluster<F, GraphLoad> {
    Cluster::new(Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes"), make, GraphLoad::new)
}

/// The same kinds of requests for random runs without a clock, and limits for all faults. The nodes propose `commands`
/// commands in turn, and other nodes recover them at any moment.
#[must_use]
pub fn graph_bounds(nodes: u8, commands: u32) -> Bounds<Request<Note>> {
    let count = u32::from(nodes);
    let node = |position: u32| NodeId((position % count + 1) as u8);
    let round = |number: u32| {
        let note = match number % 7 {
            4 => Note::Get('x'),
            6 => Note::GetAll,
            other => Note::Append(KEYS[usize::from(other == 3)], format!("{number}.")),
        };
        let earlier = number.saturating_sub(1);
        let recover = Request::Recover(CommandId { owner: node(earlier), number: u64::from(earlier / count + 1) });
        [(node(number), Request::Propose(note)), (node(2 * number + 1), recover), (node(number + 1), Request::Compact)]
    };
    let (fires, duplicates, drops, crashes, cuts, may_crash) = (1_000, 100, 100, 8, 60, NodeSet::first(nodes));
    let requests = Bounds::requests((0..commands).flat_map(round).collect());
    Bounds { ahead: 2, fires, duplicates, drops, crashes, cuts, may_crash, ..requests }
}

/// The requests to the nodes, and the history of the clients.
#[derive(Clone, Debug)]
pub struct GraphLoad {
    rng: ChaCha8Rng,
    members: NodeSet,
    /// During the faults, the maximum time between two requests, in milliseconds.
    pace: u64,
    /// The calls without an answer, by node and key. A node answers them in this order. Each has its own client.
    waiting: BTreeMap<(NodeId, char), VecDeque<Call>>,
    committed: Deps,
    history: History,
    /// The keys that each node must still read at the end. `None` until the faults have ended.
    last: Option<Vec<(NodeId, char)>>,
}

impl GraphLoad {
    fn new(mut rng: ChaCha8Rng, members: NodeSet) -> Self {
        let (pace, (waiting, committed, history, last)) = (rng.random_range(5..=60), Default::default());
        Self { rng, members, pace, waiting, committed, history, last }
    }

    /// The client history. The outcome of calls that have not ended is unknown.
    ///
    /// Such an append is left out if no answer contains its suffix, which is unique. It can come after all other calls,
    /// so it does not change the verdict, but the checker would try it at every position.
    #[must_use]
    pub fn history(&self) -> Vec<Call> {
        let texts = self.history.calls.iter().filter_map(|call| match &call.action {
            Action::Get { result } => result.as_deref(),
            Action::Append { before, .. } => before.value.as_ref()?.as_deref(),
            _ => None,
        });
        let seen: BTreeSet<_> = texts.flat_map(|text| text.split_inclusive('.')).collect();
        let matters = |call: &&Call| match &call.action {
            Action::Append { suffix, .. } => call.end != End::Unknown || seen.contains(suffix.as_str()),
            _ => true,
        };
        self.history.calls.iter().chain(self.waiting.values().flatten()).filter(matters).cloned().collect()
    }

    /// 1 if the check of the client history was given up, otherwise 0.
    #[must_use]
    pub const fn undecided(&self) -> u64 {
        self.history.undecided
    }

    fn waits(&self, place: (NodeId, char)) -> usize {
        self.waiting.get(&place).map_or(0, VecDeque::len)
    }

    /// `text` is the answer, or `None` if the node does not know the outcome.
    fn answered(&mut self, now: Duration, id: NodeId, note: &Note, text: Option<&str>) {
        let Some(key) = note.access().key().copied() else { return };
        let first = self.waiting.get_mut(&(id, key)).and_then(VecDeque::pop_front);
        let Some(mut call) = first.filter(|call| call.action == action(note, None)) else {
            return self
                .history
                .complain(format!("{id} responded to `{note}`, but no client was waiting for that response"));
        };
        if text.is_some() {
            (call.action, call.end) = (action(note, text), End::Returned(self.history.time(now)));
            self.last.iter_mut().for_each(|last| last.retain(|place| *place != (id, key) || *note != Note::Get(key)));
        }
        self.history.calls.push(call);
    }
}

/// A command on one key as an action of the client history. `text` is its answer, if there is one.
fn action(note: &Note, text: Option<&str>) -> Action {
    let value = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let Note::Append(_, suffix) = note else { return Action::Get { result: text.and_then(value) } };
    let value = text.map(|text| value(text.strip_suffix(suffix.as_str()).unwrap_or(text)));
    Action::Append { suffix: suffix.clone(), before: Before { existed: None, value } }
}

impl<P: Observed<Request = Request<Note>, Output = Output<Note>> + Clone + Hash> Load<P> for GraphLoad {
    fn ask(&mut self, now: Duration, _: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        if let Some(last) = &self.last {
            let free = last.iter().filter(|place| self.waits(**place) == 0);
            requests.extend(free.map(|(id, key)| (*id, Request::Propose(Note::Get(*key)))));
            return Some(now + Duration::from_millis(10));
        }
        let [node, owner] = [(); 2].map(|()| random_node(self.members, &mut self.rng));
        let key = KEYS[usize::from(self.rng.random_bool(0.3))];
        let request = match self.rng.random_range(0..20) {
            0 | 1 => Request::Compact,
            2..5 => Request::Recover(CommandId { owner, number: self.committed.of(owner) + 1 }),
            5 => Request::Propose(Note::GetAll),
            6..10 => Request::Propose(Note::Get(key)),
            // No two requests are made in the same millisecond, so all suffixes differ.
            _ => Request::Propose(Note::Append(key, format!("{}.", now.as_millis()))),
        };
        requests.extend((self.waits((node, key)) < 2).then_some((node, request)));
        Some(now + Duration::from_millis(self.rng.random_range(1..=self.pace)))
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        match happening {
            Happening::Asked(id, Request::Propose(note @ (Note::Append(key, _) | Note::Get(key)))) => {
                let invoke = self.history.time(now); // no two calls have the same time
                let call = Call {
                    client: invoke,
                    key: key.to_string(),
                    action: action(note, None),
                    invoke,
                    end: End::Unknown,
                };
                self.waiting.entry((*id, *key)).or_default().push_back(call);
            }
            Happening::Crashed(id, _) => {
                self.history.calls.extend(KEYS.iter().filter_map(|key| self.waiting.remove(&(*id, *key))).flatten());
            }
            Happening::Told(_, Output::Committed(command, _)) => self.committed.add(*command),
            Happening::Told(id, Output::Executed { command, answer, is_asked: true, .. }) => {
                self.answered(now, *id, command, Some(answer));
            }
            Happening::Told(id, Output::Unknown(command)) => self.answered(now, *id, command, None),
            _ => {}
        }
    }

    fn mended(&mut self, _: Duration) {
        self.last = Some(self.members.iter().flat_map(|id| KEYS.map(|key| (id, key))).collect());
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<P>) -> bool {
        self.last.as_ref().is_some_and(|last| last.iter().all(|(id, _)| !nodes.contains(*id)))
    }

    fn complaint(&mut self, _: &World<P>) -> Option<String> {
        let calls = self.history();
        self.history.complaint(&calls)
    }
}

const KEYS: [char; 2] = ['x', 'y'];
