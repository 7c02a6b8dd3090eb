//! Simulated clients for a user-defined state machine. They send random requests, and check that the nodes reach
//! identical states and never serve a stale linearizable read.

use std::{
    collections::BTreeMap,
    fmt,
    hash::{DefaultHasher, Hash, Hasher as _},
    panic::RefUnwindSafe,
    sync::Arc,
    time::Duration,
};

use paxos_kv::{
    Ask, Batch, Command, Custom, NodePart, Outcome, Output, Reply, Request, Service, SessionId, StateMachine,
};
use paxos_messages::{Observed, Slot};
use paxos_multi::Replica;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Invariant, World, timed::Load};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::{cluster::Cluster, operator::Operator, random_node};

/// A Multi-Paxos node that runs the state machine `M`, and next to it the unreplicated component `P`.
pub(crate) type Node<M, P> = Service<Replica<Batch>, Custom<M, P>>;

/// A simulated node that runs a user-defined state machine.
pub trait OwnNode: Observed<Request = Request, Output = Output> + Clone + Hash {
    /// The state machine that the clients' requests are for.
    type Machine: StateMachine;

    /// The first slot that this node has not applied.
    fn applied(&self) -> Slot;

    /// A hash of the node's replicated state. Equal states have equal fingerprints.
    fn fingerprint(&self) -> u64;
}

impl<M: StateMachine, P: NodePart<M>> OwnNode for Node<M, P> {
    type Machine = M;

    fn applied(&self) -> Slot {
        self.machine().applied()
    }

    fn fingerprint(&self) -> u64 {
        // Hash the whole machine, because its own digest covers only commands and responses.
        let mut hasher = DefaultHasher::new();
        self.machine().hash(&mut hasher);
        hasher.finish()
    }
}

/// Turns a random number into a command or query.
pub(crate) type RequestGenerator<T> = Arc<dyn Fn(u64) -> T + Send + Sync + RefUnwindSafe>;

/// Creates a cluster of `node_count` nodes that run a user-defined state machine. `make_node` builds each node, and the
/// clients generate their requests with `make_command` and `make_query`.
///
/// # Panics
///
/// Panics if `node_count` is 0.
pub fn own_cluster<M: StateMachine, F>(
    node_count: u8,
    make_node: F,
    make_command: RequestGenerator<M::Command>,
    make_query: RequestGenerator<Option<M::Query>>,
) -> Cluster<F, CustomLoad<M>> {
    let generators = Arc::new(Generators { make_command, make_query });
    let quorums = Quorums::majority(NodeSet::first(node_count)).expect("a cluster has nodes");

    let mut cluster =
        Cluster::new(quorums, make_node, move |rng, members| CustomLoad::new(rng, members, Arc::clone(&generators)));
    cluster.adapt = |load, mix| load.requests_snapshots = !mix.without_snapshots;
    // `Validity` compares chosen batches with client requests, so it holds only if each batch has a single command.
    cluster.invariants.retain(|invariant| *invariant != Invariant::Validity);
    cluster
}

/// The workload for a user-defined state machine. It sends requests to the nodes and compares their states.
#[derive(Clone, Debug)]
pub struct CustomLoad<M: StateMachine> {
    rng: ChaCha8Rng,
    members: NodeSet,
    /// The nodes that currently consider themselves leader.
    leaders: NodeSet,
    /// The session in which all commands are sent, once it is open. The nodes use it to deduplicate retries.
    session: Option<SessionId>,
    /// The sequence number of the next new command.
    next_sequence: u64,
    /// For each slot, the fingerprint of the first node seen to have applied exactly the slots below it.
    fingerprints: BTreeMap<Slot, u64>,
    /// The first slot that each node hasn't applied.
    first_unapplied: BTreeMap<NodeId, Slot>,
    /// The first slot that no node has ever applied.
    max_first_unapplied: Slot,
    /// The pending linearizable reads by request token, each with the value of `max_first_unapplied` when it started.
    pending_reads: BTreeMap<u64, Slot>,
    /// The slot that all nodes must reach to count as recovered. It is set when the faults end.
    recovery_target: Option<Slot>,
    /// Describes the first diverging state or stale read.
    failure: Option<String>,
    /// Requests membership changes, if the cluster has spare nodes.
    operator: Operator,
    requests_snapshots: bool,
    generators: Arc<Generators<M>>,
}

/// The user's functions that turn random numbers into requests.
struct Generators<M: StateMachine> {
    make_command: RequestGenerator<M::Command>,
    make_query: RequestGenerator<Option<M::Query>>,
}

impl<M: StateMachine> fmt::Debug for Generators<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(M::NAME)
    }
}

impl<M: StateMachine> CustomLoad<M> {
    fn new(rng: ChaCha8Rng, members: NodeSet, generators: Arc<Generators<M>>) -> Self {
        Self {
            rng,
            members,
            leaders: NodeSet::EMPTY,
            session: None,
            next_sequence: 0,
            fingerprints: BTreeMap::new(),
            first_unapplied: BTreeMap::new(),
            max_first_unapplied: Slot(0),
            pending_reads: BTreeMap::new(),
            recovery_target: None,
            failure: None,
            operator: Operator::default(),
            requests_snapshots: true,
            generators,
        }
    }

    /// The number of changes to the set of voters that have been completed.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.operator.settled
    }

    /// Returns a new command or a retry of a recent one. Until a session is open, returns a command that opens one.
    fn next_command(&mut self) -> Command {
        let Some(session) = self.session else { return Command::Open { nonce: self.rng.random() } };

        // Step back to the sequence number of a recent command to retry it. A step of 0 means a new command.
        let steps_back = self.rng.random_range(0..MAX_RETRY_DISTANCE + 1).min(self.next_sequence);
        let sequence = self.next_sequence - steps_back;
        self.next_sequence += u64::from(steps_back == 0);

        // The command is derived from its sequence number, so a retry is identical to the original.
        let number = sequence.wrapping_mul(GOLDEN_RATIO) >> 16;
        let operation = Custom::<M>::operation(&(self.generators.make_command)(number))
            .expect("cannot encode the generated command");
        Command::Do { session, sequence, acknowledged: sequence.saturating_sub(ACKNOWLEDGEMENT_LAG), operation }
    }

    /// Checks that nodes that have applied the same slots have the same state.
    fn check_state(&mut self, id: NodeId, node: &impl OwnNode) {
        let applied = node.applied();
        let fingerprint = node.fingerprint();
        if *self.fingerprints.entry(applied).or_insert(fingerprint) != fingerprint {
            self.failure.get_or_insert_with(|| {
                format!(
                    "{id}'s state after applying all slots below {applied} differs from the state first seen at that \
                     point. `apply` of {} must depend only on the state and the command",
                    M::NAME
                )
            });
        }
    }
}

impl<M: StateMachine, N: OwnNode<Machine = M>> Load<N> for CustomLoad<M> {
    /// Compares the nodes' states and adds the next requests: a command for every leader, and possibly a query. Returns
    /// the time of the next call.
    fn ask(&mut self, now: Duration, world: &World<N>, requests: &mut Vec<(NodeId, Request)>) -> Option<Duration> {
        for id in self.members.iter().filter(|id| world.is_up(*id)) {
            self.check_state(id, world.process(id));
        }
        self.operator.follow(world);

        let command = self.next_command();
        let command_for = |node| (node, Request::client(self.next_sequence, Ask::Execute(command.clone())));
        requests.extend(self.leaders.iter().map(command_for));

        if let Some(query) = (self.generators.make_query)(self.rng.random()) {
            let query = Custom::<M>::query(&query).expect("cannot encode the generated query");
            let read = if self.rng.random() { Ask::Read(query) } else { Ask::ReadStale(query) };
            let node = random_node(self.members, &mut self.rng);
            let token = self.rng.random::<u64>() / 2; // stays below `MEMBERSHIP_CHANGE_TOKEN`
            if matches!(read, Ask::Read(_)) {
                self.pending_reads.insert(token, self.max_first_unapplied);
            }
            requests.push((node, Request::client(token, read)));
        }

        // Until the faults end, also request membership changes, elections and snapshots.
        if self.recovery_target.is_none() {
            if let Some(next_members) = self.operator.next(self.members, &mut self.rng) {
                let change = Request::client(MEMBERSHIP_CHANGE_TOKEN, Ask::Change(Box::new(next_members)));
                requests.extend(self.leaders.iter().map(|node| (node, change.clone())));
            }

            let node = random_node(self.members, &mut self.rng);
            // An election and a snapshot each have a chance of 1 in 40.
            match self.rng.random_range(0..40) {
                0 => requests.push((node, Request::Campaign)),
                1 if self.requests_snapshots => requests.push((node, Request::Snapshot)),
                _ => {}
            }
        }

        Some(now + Duration::from_millis(self.rng.random_range(1..=40)))
    }

    /// Returns the request that transfers leadership to `successor`.
    fn transfer_request(&self, successor: NodeId) -> Option<Request> {
        Some(Request::Transfer(successor))
    }

    /// Observes an event in the simulation. Tracks the leaders, the session and the applied slots from the nodes'
    /// outputs (`Told`), and checks that linearizable reads aren't stale.
    fn see(&mut self, _: Duration, happening: &Happening<'_, N>) {
        match happening {
            Happening::Told(id, Output::Leads { .. }) => _ = self.leaders.insert(*id),
            Happening::Told(id, Output::Follows { .. }) | Happening::Crashed(id, _) => {
                self.leaders = self.leaders.without(*id);
            }
            Happening::Told(_, Output::Answer { reply: Reply::Done(Outcome::Opened(session)), .. }) => {
                self.session.get_or_insert(*session);
            }
            Happening::Told(id, Output::Applied { slot, .. }) => {
                self.first_unapplied.insert(*id, slot.next());
                self.max_first_unapplied = self.max_first_unapplied.max(slot.next());
            }
            Happening::Told(id, Output::Restored { upto }) => _ = self.first_unapplied.insert(*id, *upto),
            Happening::Told(id, Output::Answer { token, reply: Reply::Found(_) }) => {
                let applied = self.first_unapplied.get(id).copied().unwrap_or(Slot(0));
                if self.pending_reads.remove(token).is_some_and(|required| applied < required) {
                    self.failure.get_or_insert_with(|| {
                        format!("{id} served a stale read: it lacked slot {applied}, which had already been applied")
                    });
                }
            }
            _ => {}
        }
    }

    /// Called when all faults have ended. Sets the slot that the nodes must reach to count as recovered.
    fn on_faults_end(&mut self, _: Duration) {
        self.recovery_target = self.fingerprints.last_key_value().map(|(applied, _)| Slot(applied.0 + RECOVERY_SLOTS));
    }

    /// Returns the removed nodes that can be shut down permanently.
    fn stopped(&self) -> NodeSet {
        self.operator.may_stop()
    }

    fn has_recovered(&self, nodes: NodeSet, world: &World<N>) -> bool {
        let Some((target, nodes)) = self.recovery_target.zip(self.operator.members(nodes)) else { return false };
        nodes.iter().all(|id| world.process(id).applied() >= target)
    }

    /// Takes the first failure that the checks found, if any.
    fn failure(&mut self, _: &World<N>) -> Option<String> {
        self.failure.take()
    }
}

/// The first 64 bits of the fractional part of the golden ratio. Multiplying by it scatters consecutive sequence
/// numbers.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

/// A retry repeats one of this many most recent commands.
const MAX_RETRY_DISTANCE: u64 = 3;

/// A command acknowledges the responses to those that are more than this many sequence numbers older.
const ACKNOWLEDGEMENT_LAG: u64 = 100;

/// The request token of every membership change. The tokens of commands and reads are lower.
const MEMBERSHIP_CHANGE_TOKEN: u64 = 1 << 63;

/// The number of further slots that the nodes must apply after the faults end.
const RECOVERY_SLOTS: u64 = 10;
