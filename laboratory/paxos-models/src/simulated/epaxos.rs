//! A simulated Egalitarian Paxos (EPaxos) cluster. Clients at every node read and append to two strings, and their
//! history is checked for linearizability. Nodes are also asked at random to recover commands, whether or not the node
//! that proposed them has failed, and to forget executed commands.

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

/// Creates an Egalitarian Paxos cluster of `nodes` nodes, using `make` to create each one.
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn epaxos<P, F: Fn(NodeId, Quorums) -> P>(nodes: u8, make: F) -> Cluster<F, EpaxosLoad> {
    Cluster::new(Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes"), make, EpaxosLoad::new)
}

/// Returns bounds for untimed random runs, with the same kinds of requests as [`EpaxosLoad`] and with limits for the
/// faults. The nodes take turns to propose `commands` commands, which other nodes can recover at any moment.
#[must_use]
pub fn epaxos_bounds(nodes: u8, commands: u32) -> Bounds<Request<Note>> {
    let node_count = u32::from(nodes);
    let node_at = |position: u32| NodeId((position % node_count + 1) as u8);

    // Each round proposes one command, recovers the previous one and compacts one node.
    let round_of_requests = |number: u32| {
        let command = match number % 7 {
            3 => Note::Append(KEYS[1], format!("{number}.")),
            4 => Note::Get(KEYS[0]),
            6 => Note::GetAll,
            _ => Note::Append(KEYS[0], format!("{number}.")),
        };

        // Each node numbers its own commands from 1.
        let previous = number.saturating_sub(1);
        let previous_id = CommandId { owner: node_at(previous), number: u64::from(previous / node_count + 1) };

        [
            (node_at(number), Request::Propose(command)),
            (node_at(2 * number + 1), Request::Recover(previous_id)),
            (node_at(number + 1), Request::Compact),
        ]
    };

    let requests = Bounds::requests((0..commands).flat_map(round_of_requests).collect());
    Bounds {
        ahead: 2,
        fires: 1_000,
        duplicates: 100,
        drops: 100,
        crashes: 8,
        cuts: 60,
        may_crash: NodeSet::first(nodes),
        ..requests
    }
}

/// The workload for an Egalitarian Paxos cluster, which also records the client history.
#[derive(Clone, Debug)]
pub struct EpaxosLoad {
    rng: ChaCha8Rng,
    members: NodeSet,
    /// The maximum interval between requests while faults are being injected.
    max_interval_ms: u64,
    /// The calls that are waiting for a response, by node and key, in the order in which the node will respond. Each
    /// call has its own client.
    pending: BTreeMap<(NodeId, char), VecDeque<Call>>,
    /// For each node, the highest number among the committed commands that it proposed. Recoveries target the next
    /// number.
    committed: Deps,
    history: History,
    /// The keys that each node still has to read to show that it has recovered. `None` until the faults have ended.
    final_reads: Option<Vec<(NodeId, char)>>,
}

impl EpaxosLoad {
    fn new(mut rng: ChaCha8Rng, members: NodeSet) -> Self {
        let max_interval_ms = rng.random_range(5..=60);
        Self {
            rng,
            members,
            max_interval_ms,
            pending: BTreeMap::new(),
            committed: Deps::default(),
            history: History::default(),
            final_reads: None,
        }
    }

    /// Returns the client history. Calls that are still pending have an unknown outcome.
    ///
    /// An append with an unknown outcome is omitted if its unique suffix appears in no response. It can be ordered
    /// after all other calls, so it doesn't affect the verdict, but the checker would try it at every position.
    #[must_use]
    pub fn history(&self) -> Vec<Call> {
        let observed_values = self.history.calls.iter().filter_map(|call| match &call.action {
            Action::Get { result } => result.as_deref(),
            Action::Append { before, .. } => before.value.as_ref()?.as_deref(),
            _ => None,
        });
        let observed_suffixes: BTreeSet<_> = observed_values.flat_map(|text| text.split_inclusive('.')).collect();

        let affects_verdict = |call: &&Call| match &call.action {
            Action::Append { suffix, .. } => call.end != End::Unknown || observed_suffixes.contains(suffix.as_str()),
            _ => true,
        };
        self.history.calls.iter().chain(self.pending.values().flatten()).filter(affects_verdict).cloned().collect()
    }

    /// Returns 1 if the linearizability checker gave up on the history, otherwise 0.
    #[must_use]
    pub const fn undecided(&self) -> u64 {
        self.history.undecided_count
    }

    fn pending_count(&self, node_and_key: (NodeId, char)) -> usize {
        self.pending.get(&node_and_key).map_or(0, VecDeque::len)
    }

    /// Matches a response from node `id` with that node's oldest pending call for the key, and moves the call to the
    /// history. `response` is `None` if the node doesn't know the outcome.
    fn on_response(&mut self, now: Duration, id: NodeId, command: &Note, response: Option<&str>) {
        let Some(key) = command.access().key().copied() else { return };
        let oldest = self.pending.get_mut(&(id, key)).and_then(VecDeque::pop_front);
        let Some(mut call) = oldest.filter(|call| call.action == to_action(command, None)) else {
            let problem = format!("{id} responded to `{command}`, but no client was waiting for that response");
            return self.history.report_problem(problem);
        };

        if response.is_some() {
            call.action = to_action(command, response);
            call.end = End::Returned(self.history.next_timestamp(now));
            if let Some(final_reads) = &mut self.final_reads
                && *command == Note::Get(key)
            {
                final_reads.retain(|read| *read != (id, key));
            }
        }
        self.history.calls.push(call);
    }
}

/// Converts a single-key command and its response, if any, to an action in the client history.
fn to_action(command: &Note, response: Option<&str>) -> Action {
    let non_empty = |string: &str| (!string.is_empty()).then(|| string.to_owned());
    let Note::Append(_, suffix) = command else { return Action::Get { result: response.and_then(non_empty) } };

    // An append responds with the new value, so removing the suffix gives the old one.
    let old_value = response.map(|new_value| non_empty(new_value.strip_suffix(suffix.as_str()).unwrap_or(new_value)));
    Action::Append { suffix: suffix.clone(), before: Before { existed: None, value: old_value } }
}

impl<P: Observed<Request = Request<Note>, Output = Output<Note>> + Clone + Hash> Load<P> for EpaxosLoad {
    fn ask(&mut self, now: Duration, _: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        if let Some(final_reads) = &self.final_reads {
            let ready_reads = final_reads.iter().filter(|read| self.pending_count(**read) == 0);
            requests.extend(ready_reads.map(|(id, key)| (*id, Request::Propose(Note::Get(*key)))));
            return Some(now + Duration::from_millis(10));
        }

        let node = random_node(self.members, &mut self.rng);
        let owner = random_node(self.members, &mut self.rng);
        let key = KEYS[usize::from(self.rng.random_bool(0.3))];

        // The width of each range is that request's relative weight.
        let request = match self.rng.random_range(0..20) {
            0 | 1 => Request::Compact,
            2..5 => Request::Recover(CommandId { owner, number: self.committed.of(owner) + 1 }),
            5 => Request::Propose(Note::GetAll),
            6..10 => Request::Propose(Note::Get(key)),
            // No two requests are made in the same millisecond, so all suffixes differ.
            _ => Request::Propose(Note::Append(key, format!("{}.", now.as_millis()))),
        };

        if self.pending_count((node, key)) < MAX_PENDING_CALLS {
            requests.push((node, request));
        }
        Some(now + Duration::from_millis(self.rng.random_range(1..=self.max_interval_ms)))
    }

    /// Records each request and its response in the client history, and tracks the committed commands.
    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        match happening {
            Happening::Asked(id, Request::Propose(command @ (Note::Append(key, _) | Note::Get(key)))) => {
                let invoked_at = self.history.next_timestamp(now); // unique, so it can also serve as the client's ID
                let call = Call {
                    client: invoked_at,
                    key: key.to_string(),
                    action: to_action(command, None),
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
            Happening::Told(_, Output::Committed(command_id, _)) => self.committed.add(*command_id),
            Happening::Told(id, Output::Executed { command, answer: response, is_asked: true, .. }) => {
                self.on_response(now, *id, command, Some(response));
            }
            Happening::Told(id, Output::Unknown(command)) => self.on_response(now, *id, command, None),
            _ => {}
        }
    }

    fn on_faults_end(&mut self, _: Duration) {
        self.final_reads = Some(self.members.iter().flat_map(|id| KEYS.map(|key| (id, key))).collect());
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<P>) -> bool {
        self.final_reads.as_ref().is_some_and(|reads| reads.iter().all(|(id, _)| !nodes.contains(*id)))
    }

    fn failure(&mut self, _: &World<P>) -> Option<String> {
        let calls = self.history();
        self.history.find_problem(&calls)
    }
}

/// The keys of the two strings that clients read and append to.
const KEYS: [char; 2] = ['x', 'y'];

/// The maximum number of pending calls for each node and key.
const MAX_PENDING_CALLS: usize = 2;
