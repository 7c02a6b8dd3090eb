//! A simulated CASPaxos cluster. Clients at every node read and change a few registers, and their history is checked at
//! the end of the run.
//!
//! The invariants observe only one register, and treat its changes as a log. The client history covers all registers
//! and must be linearizable: clients receive the responses that a single store would give if it executed one operation
//! at a time.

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

/// A cluster that replicates registers.
pub type Cas<F> = Cluster<F, CasLoad>;

/// Creates a CASPaxos cluster of `nodes` nodes, using `make` to create each one.
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn cas<P, F: Fn(NodeId, Quorums) -> P>(nodes: u8, make: F) -> Cas<F> {
    Cluster::new(Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes"), make, CasLoad::new)
}

/// A node's response to a client. Each register keeps a list of its changes, so that the invariants can check them.
type Response = Output<char, Edit, String, RegisterOf<Edit, Vec<Edit>>>;

/// The workload for a [`Cas`] cluster, which also records the client history.
#[derive(Clone, Debug)]
pub struct CasLoad {
    rng: ChaCha8Rng,
    members: NodeSet,
    /// The maximum interval between polls of this workload during the faults. Each poll makes at most one request.
    max_interval_ms: u64,
    /// The calls that are waiting for a response, by node and register, oldest first. Each call has its own client.
    pending: BTreeMap<(NodeId, char), VecDeque<Call>>,
    /// The latest value that any client has received from each register. The next compare-and-swap expects this value.
    last_values: BTreeMap<char, String>,
    client_count: u64,
    history: History,
    /// The registers that each node still has to read to show that it has recovered. `None` until the faults have
    /// ended.
    final_reads: Option<BTreeMap<NodeId, VecDeque<char>>>,
}

impl CasLoad {
    fn new(mut rng: ChaCha8Rng, members: NodeSet) -> Self {
        let max_interval_ms = rng.random_range(5..=60);
        let history = History::default();
        Self {
            rng,
            members,
            max_interval_ms,
            pending: BTreeMap::new(),
            last_values: BTreeMap::new(),
            client_count: 0,
            history,
            final_reads: None,
        }
    }

    /// Returns the client history. Calls that are still pending have an unknown outcome.
    #[must_use]
    pub fn history(&self) -> Vec<Call> {
        self.history.calls.iter().chain(self.pending.values().flatten()).cloned().collect()
    }

    /// Returns 1 if the linearizability checker gave up on the history, otherwise 0.
    #[must_use]
    pub const fn undecided(&self) -> u64 {
        self.history.undecided_count
    }

    /// Picks a request. The width of each range in the `match` is that request's relative weight.
    fn random_request(&mut self) -> Request<char, Edit> {
        let key = KEYS[self.rng.random_range(0..KEYS.len())];
        // Basing the value on the latest timestamp gives different writes different values.
        let value = format!("{}.", self.history.last_timestamp);

        let edit = match self.rng.random_range(0..20) {
            0 => return Request::Collect(key),
            1..7 => Edit::Get,
            7..12 => Edit::Append(value),
            12..14 => Edit::Put(value),
            14..17 => Edit::Swap(self.last_values.get(&key).cloned().unwrap_or_default(), value),
            _ => Edit::Delete,
        };

        // Each write with an unknown outcome can double the checker's work, so clients only read a register that
        // already has too many of them.
        Request::Change(key, if self.unresolved_writes(key) < MAX_UNRESOLVED_WRITES { edit } else { Edit::Get })
    }

    /// Counts the writes to a register that are still pending or whose outcome will never be known.
    fn unresolved_writes(&self, key: char) -> usize {
        let all_calls = self.history.calls.iter().chain(self.pending.values().flatten());
        let is_write = |call: &Call| !matches!(call.action, Action::Get { .. });
        all_calls.filter(|call| call.end == End::Unknown && call.key.starts_with(key) && is_write(call)).count()
    }

    /// Counts the clients that are waiting for a response from node `id`.
    fn pending_count(&self, id: NodeId) -> usize {
        KEYS.iter().filter_map(|key| self.pending.get(&(id, *key))).map(VecDeque::len).sum()
    }

    /// Matches a response from node `id` with that node's oldest pending call for the register, and moves the call to
    /// the history. `old_value` is `None` if the outcome is unknown, and `Some(None)` if the register was empty.
    fn on_response(&mut self, now: Duration, id: NodeId, key: char, change: &Edit, old_value: Option<Option<&String>>) {
        let oldest = self.pending.get_mut(&(id, key)).and_then(VecDeque::pop_front);
        let Some(mut call) = oldest.filter(|call| call.action == to_action(change, None)) else {
            let problem = format!("{id} responded to `{key} {change}`, but no client was waiting for that response");
            return self.history.report_problem(problem);
        };

        if let Some(old_value) = old_value {
            call.action = to_action(change, Some(old_value));
            call.end = End::Returned(self.history.next_timestamp(now));
            if let Some(text) = old_value {
                self.last_values.insert(key, text.clone());
            }
        }
        self.history.calls.push(call);
    }
}

/// Converts a change to an action in the client history. `old_value` is the register's value before the change: `None`
/// if it is unknown, and `Some(None)` if the register was empty.
fn to_action(change: &Edit, old_value: Option<Option<&String>>) -> Action {
    let before = Before { existed: None, value: old_value.map(Option::<&String>::cloned) };
    match change.clone() {
        Edit::Get => Action::Get { result: old_value.flatten().cloned() },
        Edit::Put(value) => Action::Put { value, before },
        Edit::Swap(expected, value) => {
            let swapped = old_value.flatten() == Some(&expected);
            Action::CompareAndSwap { expect: Some(expected), value, swapped, before }
        }
        Edit::Append(suffix) => Action::Append { suffix, before },
        Edit::Delete => Action::Delete { before },
    }
}

impl<P> Load<P> for CasLoad
where
    P: Observed<Request = Request<char, Edit>, Output = Response> + Clone + Hash,
{
    fn ask(&mut self, now: Duration, _: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        if let Some(final_reads) = &self.final_reads {
            for (id, unread_keys) in final_reads {
                if self.pending_count(*id) == 0
                    && let Some(key) = unread_keys.front()
                {
                    requests.push((*id, Request::Change(*key, Edit::Get)));
                }
            }
            return Some(now + Duration::from_millis(10));
        }

        let node = random_node(self.members, &mut self.rng);
        if self.pending_count(node) < MAX_PENDING_CALLS_PER_NODE {
            requests.push((node, self.random_request()));
        }
        Some(now + Duration::from_millis(self.rng.random_range(1..=self.max_interval_ms)))
    }

    /// Records each request and its response in the client history.
    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        match happening {
            Happening::Asked(id, Request::Change(key, change)) => {
                self.client_count += 1;
                let client = self.client_count;
                let invoked_at = self.history.next_timestamp(now);
                let call = Call {
                    client,
                    key: key.to_string(),
                    action: to_action(change, None),
                    invoke: invoked_at,
                    end: End::Unknown,
                };
                self.pending.entry((*id, *key)).or_default().push_back(call);
            }
            Happening::Crashed(id, _) => {
                // A crashed node never responds to these calls, so their outcome stays unknown.
                let lost_calls = KEYS.iter().filter_map(|key| self.pending.remove(&(*id, *key)));
                self.history.calls.extend(lost_calls.flatten());
            }
            Happening::Told(id, Output::Changed { key, change, before: old_value, .. }) => {
                self.on_response(now, *id, *key, change, Some(old_value.as_ref()));

                if let Some(unread_keys) = self.final_reads.as_mut().and_then(|final_reads| final_reads.get_mut(id))
                    && unread_keys.front() == Some(key)
                    && *change == Edit::Get
                {
                    unread_keys.pop_front();
                }
            }
            Happening::Told(id, Output::Unknown { key, change }) => self.on_response(now, *id, *key, change, None),
            _ => {}
        }
    }

    fn on_faults_end(&mut self, _: Duration) {
        self.final_reads = Some(self.members.iter().map(|id| (id, VecDeque::from(KEYS))).collect());
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<P>) -> bool {
        let Some(final_reads) = &self.final_reads else { return false };
        nodes.iter().all(|id| final_reads.get(&id).is_some_and(VecDeque::is_empty))
    }

    fn failure(&mut self, _: &World<P>) -> Option<String> {
        let calls = self.history();
        self.history.find_problem(&calls)
    }
}

/// The names of the registers. The invariants observe only the first one.
const KEYS: [char; 3] = [paxos_cas::JUDGED, 'y', 'z'];

/// While faults are being injected, a node with this many pending calls receives no new requests.
const MAX_PENDING_CALLS_PER_NODE: usize = 4;

/// The maximum number of unresolved writes to one register. With more, checking the history would take too long.
const MAX_UNRESOLVED_WRITES: usize = 8;
