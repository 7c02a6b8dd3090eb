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

/// A Multi-Paxos node that runs the state machine `M` and the node part `P`.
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

/// Creates a cluster of `nodes` nodes, each built by `make`. Its clients generate their requests with `command` and
/// `query`.
///
/// # Panics
///
/// Panics if `nodes` is 0.
pub fn own_cluster<M: StateMachine, F>(
    nodes: u8,
    make: F,
    command: RequestGenerator<M::Command>,
    query: RequestGenerator<Option<M::Query>>,
) -> Cluster<F, CustomLoad<M>> {
    let generators = Arc::new(Generators { command, query });
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");

    let mut cluster =
        Cluster::new(quorums, make, move |rng, members| CustomLoad::new(rng, members, Arc::clone(&generators)));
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
    session: Option<SessionId>,
    /// The sequence number of the next new command.
    next_sequence: u64,
    /// For each slot, the fingerprint of the first node seen to have applied exactly the slots below it.
    fingerprints: BTreeMap<Slot, u64>,
    /// The first slot that each node hasn't applied.
    applied: BTreeMap<NodeId, Slot>,
    /// The first slot that no node has ever applied.
    max_applied: Slot,
    /// The pending linearizable reads by token, each with the value of `max_applied` when it started.
    pending_reads: BTreeMap<u64, Slot>,
    /// The slot that all nodes must reach to count as recovered. It is set when the faults end.
    recovery_target: Option<Slot>,
    /// Describes the first diverging state or stale read.
    failure: Option<String>,
    operator: Operator,
    requests_snapshots: bool,
    generators: Arc<Generators<M>>,
}

struct Generators<M: StateMachine> {
    command: RequestGenerator<M::Command>,
    query: RequestGenerator<Option<M::Query>>,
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
            applied: BTreeMap::new(),
            max_applied: Slot(0),
            pending_reads: BTreeMap::new(),
            recovery_target: None,
            failure: None,
            operator: Operator::default(),
            requests_snapshots: true,
            generators,
        }
    }

    /// The number of changes to the set of voters that have been chosen and settled.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.operator.settled
    }

    /// Returns a new command or a retry of a recent one. Until a session is open, returns a command that opens one.
    fn next_command(&mut self) -> Command {
        let Some(session) = self.session else { return Command::Open { nonce: self.rng.random() } };

        let steps_back = self.rng.random_range(0..4_u64).min(self.next_sequence);
        let sequence = self.next_sequence - steps_back;
        self.next_sequence += u64::from(steps_back == 0);

        // The command is derived from its sequence number, so a retry is identical to the original.
        let operation = Custom::<M>::operation(&(self.generators.command)(sequence.wrapping_mul(GOLDEN_RATIO) >> 16))
            .expect("cannot encode the generated command");
        Command::Do { session, sequence, acknowledged: sequence.saturating_sub(100), operation }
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
    fn ask(&mut self, now: Duration, world: &World<N>, requests: &mut Vec<(NodeId, Request)>) -> Option<Duration> {
        for id in self.members.iter().filter(|id| world.is_up(*id)) {
            self.check_state(id, world.process(id));
        }
        self.operator.follow(world);

        let command = self.next_command();
        let command_for = |node| (node, Request::client(self.next_sequence, Ask::Execute(command.clone())));
        requests.extend(self.leaders.iter().map(command_for));

        if let Some(query) = (self.generators.query)(self.rng.random()) {
            let query = Custom::<M>::query(&query).expect("cannot encode the generated query");
            let ask = if self.rng.random() { Ask::Read(query) } else { Ask::ReadStale(query) };
            let node = random_node(self.members, &mut self.rng);
            let token = self.rng.random::<u64>() / 2;
            if matches!(ask, Ask::Read(_)) {
                self.pending_reads.insert(token, self.max_applied);
            }
            requests.push((node, Request::client(token, ask)));
        }

        // Until the faults end, also request membership changes, elections and snapshots.
        if self.recovery_target.is_none() {
            if let Some(next_members) = self.operator.next(self.members, &mut self.rng) {
                let change = Request::client(1 << 63, Ask::Change(Box::new(next_members)));
                requests.extend(self.leaders.iter().map(|node| (node, change.clone())));
            }

            let node = random_node(self.members, &mut self.rng);
            match self.rng.random_range(0..40) {
                0 => requests.push((node, Request::Campaign)),
                1 if self.requests_snapshots => requests.push((node, Request::Snapshot)),
                _ => {}
            }
        }

        Some(now + Duration::from_millis(self.rng.random_range(1..=40)))
    }

    fn hand_over(&self, successor: NodeId) -> Option<Request> {
        Some(Request::Transfer(successor))
    }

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
                self.applied.insert(*id, slot.next());
                self.max_applied = self.max_applied.max(slot.next());
            }
            Happening::Told(id, Output::Restored { upto }) => _ = self.applied.insert(*id, *upto),
            Happening::Told(id, Output::Answer { token, reply: Reply::Found(_) }) => {
                let applied = self.applied.get(id).copied().unwrap_or(Slot(0));
                if self.pending_reads.remove(token).is_some_and(|required| applied < required) {
                    self.failure.get_or_insert_with(|| {
                        format!("{id} served a stale read: it lacked slot {applied}, which had already been applied")
                    });
                }
            }
            _ => {}
        }
    }

    fn mended(&mut self, _: Duration) {
        self.recovery_target = self.fingerprints.last_key_value().map(|(applied, _)| Slot(applied.0 + 10));
    }

    fn stopped(&self) -> NodeSet {
        self.operator.may_stop()
    }

    fn has_recovered(&self, nodes: NodeSet, world: &World<N>) -> bool {
        let Some((target, nodes)) = self.recovery_target.zip(self.operator.members(nodes)) else { return false };
        nodes.iter().all(|id| world.process(id).applied() >= target)
    }

    fn complaint(&mut self, _: &World<N>) -> Option<String> {
        self.failure.take()
    }
}

/// The first 64 bits of the fractional part of the golden ratio. Multiplying by it scatters consecutive sequence
/// numbers.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
