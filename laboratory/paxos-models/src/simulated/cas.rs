//! A cluster that keeps registers. Clients at every node change a few registers, and their history is checked.
//!
//! The invariants check the changes of one register, as a log. The client history covers all registers. It must be
//! linearizable: clients get the answers that a single store would give if it executed one operation at a time.

use std::{
    collections::{BTreeMap, VecDeque},
    hash::Hash,
    time::Duration,
};

use paxos_cas::{Edit, Output, RegisterOf, Request};
use paxos_judge::{Action, Before, Call, End};
use paxos_messages::Observed;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, World, timed::Load};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{Cluster, History, random_node};

/// A cluster that keeps registers.
pub type Cas<F> = Cluster<F, CasLoad>;

/// A cluster of `nodes` nodes with CASPaxos. `make` creates each node.
///
/// # Panics
///
/// If `nodes` is 0.
pub fn cas<P, F: Fn(NodeId, Quorums) -> P>(nodes: u8, make: F) -> Cas<F> {
    Cluster::new(Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes"), make, CasLoad::new)
}

/// An answer of a node to a client. Each register stores its changes, so that the invariants can check them.
type Answer = Output<char, Edit, String, RegisterOf<Edit, Vec<Edit>>>;

/// The requests to the nodes, and the history of the clients.
#[derive(Clone, Debug)]
pub struct CasLoad {
    rng: ChaCha8Rng,
    members: NodeSet,
    /// During the faults, the maximum time between two calls of `ask`, in milliseconds. Each call makes at most one
    /// request.
    pace: u64,
    /// The requests that wait for an answer, by node and register. The first of them gets the next answer. Each request
    /// has its own client.
    waiting: BTreeMap<(NodeId, char), VecDeque<Call>>,
    /// For each register, the last value that any client has received. A compare-and-swap expects this value.
    seen: BTreeMap<char, String>,
    /// The number of clients so far.
    clients: u64,
    history: History,
    /// The registers that each node must still read at the end. `None` until the faults have ended.
    last: Option<BTreeMap<NodeId, VecDeque<char>>>,
}

impl CasLoad {
    fn new(mut rng: ChaCha8Rng, members: NodeSet) -> Self {
        let (pace, history) = (rng.random_range(5..=60), History::default());
        Self { rng, members, pace, waiting: BTreeMap::new(), seen: BTreeMap::new(), clients: 0, history, last: None }
    }

    /// The client history. The outcome of calls that have not ended is unknown.
    #[must_use]
    pub fn history(&self) -> Vec<Call> {
        self.history.calls.iter().chain(self.waiting.values().flatten()).cloned().collect()
    }

    /// 1 if the check of the client history was given up, otherwise 0.
    #[must_use]
    pub const fn undecided(&self) -> u64 {
        self.history.undecided
    }

    fn choose(&mut self) -> Request<char, Edit> {
        let key = KEYS[self.rng.random_range(0..KEYS.len())];
        // The value contains the last time in the history, so that different writes have different values.
        let value = format!("{}.", self.history.clock);
        let edit = match self.rng.random_range(0..20) {
            0 => return Request::Collect(key),
            1..7 => Edit::Get,
            7..12 => Edit::Append(value),
            12..14 => Edit::Put(value),
            14..17 => Edit::Swap(self.seen.get(&key).cloned().unwrap_or_default(), value),
            _ => Edit::Delete,
        };
        // Each write with an unknown outcome can double the work of the checker. So if a register has too many open
        // writes, its clients only read it.
        Request::Change(key, if self.open(key) < MOST_OPEN { edit } else { Edit::Get })
    }

    /// The number of writes to a register that still wait for an answer, or whose outcome will stay unknown.
    fn open(&self, key: char) -> usize {
        let calls = self.history.calls.iter().chain(self.waiting.values().flatten());
        let unknown = calls.filter(|call| call.end == End::Unknown && call.key.starts_with(key));
        unknown.filter(|call| !matches!(call.action, Action::Get { .. })).count()
    }

    /// The number of clients that wait for an answer from a node.
    fn waits(&self, id: NodeId) -> usize {
        KEYS.iter().filter_map(|key| self.waiting.get(&(id, *key))).map(VecDeque::len).sum()
    }

    /// Handles the answer of a node. It belongs to the client that has waited longest for this register at this node.
    /// `found` is `None` if the node does not know the outcome.
    fn answered(&mut self, now: Duration, id: NodeId, key: char, change: &Edit, found: Option<Option<&String>>) {
        let first = self.waiting.get_mut(&(id, key)).and_then(VecDeque::pop_front);
        let Some(mut call) = first.filter(|call| call.action == action(change, None)) else {
            let what = format!("{id} responded to `{key} {change}`, but no client was waiting for that response");
            return self.history.complain(what);
        };
        if let Some(found) = found {
            call.action = action(change, Some(found));
            call.end = End::Returned(self.history.time(now));
            found.into_iter().for_each(|text| _ = self.seen.insert(key, text.clone()));
        }
        self.history.calls.push(call);
    }
}

/// A change as an action of the client history. `found` is `None` if the value before the change is not known.
/// Otherwise it contains this value, or `None` if the register was empty.
fn action(change: &Edit, found: Option<Option<&String>>) -> Action {
    let before = Before { existed: None, value: found.map(Option::<&String>::cloned) };
    match change.clone() {
        Edit::Get => Action::Get { result: found.flatten().cloned() },
        Edit::Put(value) => Action::Put { value, before },
        Edit::Swap(old, value) => {
            let swapped = found.flatten() == Some(&old);
            Action::CompareAndSwap { expect: Some(old), value, swapped, before }
        }
        Edit::Append(suffix) => Action::Append { suffix, before },
        Edit::Delete => Action::Delete { before },
    }
}

impl<P> Load<P> for CasLoad
where
    P: Observed<Request = Request<char, Edit>, Output = Answer> + Clone + Hash,
{
    fn ask(&mut self, now: Duration, _: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        if let Some(last) = &self.last {
            let free = last.iter().filter(|(id, _)| self.waits(**id) == 0);
            let read = free.filter_map(|(id, keys)| Some((*id, Request::Change(*keys.front()?, Edit::Get))));
            requests.extend(read);
            return Some(now + Duration::from_millis(10));
        }
        let node = random_node(self.members, &mut self.rng);
        if self.waits(node) < 4 {
            requests.push((node, self.choose()));
        }
        Some(now + Duration::from_millis(self.rng.random_range(1..=self.pace)))
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        match happening {
            Happening::Asked(id, Request::Change(key, change)) => {
                self.clients += 1;
                let (client, invoke) = (self.clients, self.history.time(now));
                let call =
                    Call { client, key: key.to_string(), action: action(change, None), invoke, end: End::Unknown };
                self.waiting.entry((*id, *key)).or_default().push_back(call);
            }
            Happening::Crashed(id, _) => {
                let forgotten = KEYS.iter().filter_map(|key| self.waiting.remove(&(*id, *key)));
                self.history.calls.extend(forgotten.flatten());
            }
            Happening::Told(id, Output::Changed { key, change, before, .. }) => {
                self.answered(now, *id, *key, change, Some(before.as_ref()));
                if let Some(keys) = self.last.as_mut().and_then(|last| last.get_mut(id))
                    && keys.front() == Some(key)
                    && *change == Edit::Get
                {
                    keys.pop_front();
                }
            }
            Happening::Told(id, Output::Unknown { key, change }) => self.answered(now, *id, *key, change, None),
            _ => {}
        }
    }

    fn mended(&mut self, _: Duration) {
        self.last = Some(self.members.iter().map(|id| (id, VecDeque::from(KEYS))).collect());
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<P>) -> bool {
        let Some(last) = &self.last else { return false };
        nodes.iter().all(|id| last.get(&id).is_some_and(VecDeque::is_empty))
    }

    fn complaint(&mut self, _: &World<P>) -> Option<String> {
        let calls = self.history();
        self.history.complaint(&calls)
    }
}

/// The registers. The invariants check the first one.
const KEYS: [char; 3] = [paxos_cas::JUDGED, 'y', 'z'];

/// The maximum number of open writes to a register. With more of them, the check of the history would take too long.
const MOST_OPEN: usize = 8;
