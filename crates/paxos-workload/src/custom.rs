//! The clients of a state machine of your own, and the comparison of its states.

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

pub(crate) type Node<M, P> = Service<Replica<Batch>, Custom<M, P>>;

/// A simulated node with a state machine of your own.
pub trait OwnNode: Observed<Request = Request, Output = Output> + Clone + Hash {
    /// The state machine of the clients.
    type Machine: StateMachine;

    /// The first slot that this node has not applied.
    fn applied(&self) -> Slot;

    /// A number that is equal for equal states.
    fn fingerprint(&self) -> u64;
}

impl<M: StateMachine, P: NodePart<M>> OwnNode for Node<M, P> {
    type Machine = M;

    fn applied(&self) -> Slot {
        self.machine().applied()
    }

    fn fingerprint(&self) -> u64 {
        // The digest of the machine covers only commands and answers.
        let mut hasher = DefaultHasher::new();
        self.machine().hash(&mut hasher);
        hasher.finish()
    }
}

/// Turns a random number into a request.
pub(crate) type Draw<T> = Arc<dyn Fn(u64) -> T + Send + Sync + RefUnwindSafe>;

/// A cluster of `nodes` nodes that `make` creates. Its clients send these commands and queries.
///
/// # Panics
///
/// If `nodes` is 0.
pub fn own_cluster<M: StateMachine, F>(
    nodes: u8,
    make: F,
    command: Draw<M::Command>,
    query: Draw<Option<M::Query>>,
) -> Cluster<F, CustomLoad<M>> {
    let examples = Arc::new(Examples { command, query });
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");
    let mut cluster =
        Cluster::new(quorums, make, move |rng, members| CustomLoad::new(rng, members, Arc::clone(&examples)));
    cluster.adapt = |load, mix| load.makes_snapshots = !mix.without_snapshots;
    cluster.invariants.retain(|invariant| *invariant != Invariant::Validity); // as for the key-value store
    cluster
}

/// The requests to the nodes, and the check of their states.
#[derive(Clone, Debug)]
pub struct CustomLoad<M: StateMachine> {
    rng: ChaCha8Rng,
    members: NodeSet,
    leads: NodeSet,
    session: Option<SessionId>,
    /// The number of commands so far.
    commands: u64,
    /// The hash of the first state that was seen before each slot.
    states: BTreeMap<Slot, u64>,
    /// The first slot that each node has not applied, and the first one that no node has ever applied.
    applied: BTreeMap<NodeId, Slot>,
    newest: Slot,
    /// For the token of each read that must not be stale: `newest` when the read began.
    reads: BTreeMap<u64, Slot>,
    /// All nodes must reach this slot after the faults.
    goal: Option<Slot>,
    /// The first node with a wrong state or a stale read.
    wrong: Option<String>,
    operator: Operator,
    makes_snapshots: bool,
    examples: Arc<Examples<M>>,
}

struct Examples<M: StateMachine> {
    command: Draw<M::Command>,
    query: Draw<Option<M::Query>>,
}

impl<M: StateMachine> fmt::Debug for Examples<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(M::NAME)
    }
}

impl<M: StateMachine> CustomLoad<M> {
    fn new(rng: ChaCha8Rng, members: NodeSet, examples: Arc<Examples<M>>) -> Self {
        let (leads, states) = (NodeSet::EMPTY, BTreeMap::new());
        let (session, goal, wrong, operator) = Default::default();
        Self {
            rng,
            members,
            leads,
            session,
            commands: 0,
            states,
            applied: BTreeMap::new(),
            newest: Slot(0),
            reads: BTreeMap::new(),
            goal,
            wrong,
            operator,
            makes_snapshots: true,
            examples,
        }
    }

    /// The number of changes of the voters that were chosen and settled.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.operator.settled
    }

    /// The next command, or one of the last commands again.
    fn command(&mut self) -> Command {
        let Some(session) = self.session else { return Command::Open { nonce: self.rng.random() } };
        let again = self.rng.random_range(0..4_u64).min(self.commands);
        let sequence = self.commands - again;
        self.commands += u64::from(again == 0);
        // The number of the command is also the random number for it, so a repeated command is the same command.
        let operation = Custom::<M>::operation(&(self.examples.command)(sequence.wrapping_mul(FACTOR) >> 16))
            .expect("cannot encode the generated command");
        Command::Do { session, sequence, acknowledged: sequence.saturating_sub(100), operation }
    }

    /// Checks that nodes with the same applied slots have the same state.
    fn check(&mut self, id: NodeId, node: &impl OwnNode) {
        let (applied, state) = (node.applied(), node.fingerprint());
        if *self.states.entry(applied).or_insert(state) != state {
            self.wrong.get_or_insert_with(|| {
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
            self.check(id, world.process(id));
        }
        self.operator.follow(world);
        let command = self.command();
        let ask = |node| (node, Request::client(self.commands, Ask::Execute(command.clone())));
        requests.extend(self.leads.iter().map(ask));
        if let Some(query) = (self.examples.query)(self.rng.random()) {
            let query = Custom::<M>::query(&query).expect("cannot encode the generated query");
            let ask = if self.rng.random() { Ask::Read(query) } else { Ask::ReadStale(query) };
            let (node, token) = (random_node(self.members, &mut self.rng), self.rng.random::<u64>() / 2);
            self.reads.extend(matches!(ask, Ask::Read(_)).then_some((token, self.newest)));
            requests.push((node, Request::client(token, ask)));
        }
        if self.goal.is_none() {
            if let Some(next) = self.operator.next(self.members, &mut self.rng) {
                let change = Request::client(1 << 63, Ask::Change(Box::new(next)));
                requests.extend(self.leads.iter().map(|node| (node, change.clone())));
            }
            let node = random_node(self.members, &mut self.rng);
            match self.rng.random_range(0..40) {
                0 => requests.push((node, Request::Campaign)),
                1 if self.makes_snapshots => requests.push((node, Request::Snapshot)),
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
            Happening::Told(id, Output::Leads { .. }) => _ = self.leads.insert(*id),
            Happening::Told(id, Output::Follows { .. }) | Happening::Crashed(id, _) => {
                self.leads = self.leads.without(*id);
            }
            Happening::Told(_, Output::Answer { reply: Reply::Done(Outcome::Opened(session)), .. }) => {
                self.session.get_or_insert(*session);
            }
            Happening::Told(id, Output::Applied { slot, .. }) => {
                self.applied.insert(*id, slot.next());
                self.newest = self.newest.max(slot.next());
            }
            Happening::Told(id, Output::Restored { upto }) => _ = self.applied.insert(*id, *upto),
            Happening::Told(id, Output::Answer { token, reply: Reply::Found(_) }) => {
                let applied = self.applied.get(id).copied().unwrap_or(Slot(0));
                if self.reads.remove(token).is_some_and(|needed| applied < needed) {
                    self.wrong.get_or_insert_with(|| {
                        format!("{id} served a stale read: it lacked slot {applied}, which had already been applied")
                    });
                }
            }
            _ => {}
        }
    }

    fn mended(&mut self, _: Duration) {
        self.goal = self.states.last_key_value().map(|(applied, _)| Slot(applied.0 + 10));
    }

    fn stopped(&self) -> NodeSet {
        self.operator.may_stop()
    }

    fn has_recovered(&self, nodes: NodeSet, world: &World<N>) -> bool {
        let Some((goal, nodes)) = self.goal.zip(self.operator.members(nodes)) else { return false };
        nodes.iter().all(|id| goal <= world.process(id).applied())
    }

    fn complaint(&mut self, _: &World<N>) -> Option<String> {
        self.wrong.take()
    }
}

/// The first 64 bits of the fractional part of the golden ratio. It spreads the numbers of commands.
const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
