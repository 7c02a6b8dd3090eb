//! Seeded runs of bare replicas, with partitions, leadership transfers, restarts and compactions. The tests of backups
//! copy their logs into real data directories.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use paxos_catalogue::StoreNode;
use paxos_kv::{Batch, Command, Custom, DigestHasher, Machine, Service, SessionId};
use paxos_messages::{
    Ballot, Slot,
    multi::{Entry, Output, Request, Timer},
};
use paxos_multi::Options;
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Process, TimerOp};
use paxos_quorums::Quorums;
use paxos_server::{Config, StateMachine, backup::Backup};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::killed_nodes::replace_log;

/// The commands that have been applied, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct History(Vec<u64>);

impl StateMachine for History {
    const NAME: &'static str = "history";
    type Command = u64;
    type Query = ();
    type Answer = ();

    fn apply(&mut self, number: u64) {
        self.0.push(number);
    }

    fn read(&self, (): ()) {}
}

/// A bare replica of either protocol.
pub(crate) trait Replica:
    Process<Request = Request<Batch>, Output = Output<Batch>, Timer = Timer, Record: Serialize + DeserializeOwned>
{
    /// The process that can interpret this replica's records.
    type Store: StoreNode<Record = Self::Record>;

    /// Whether storing an entry from `ballot` is a vote in that ballot. A Raft node also receives older terms' entries.
    fn votes_in(&self, _ballot: Ballot) -> bool {
        true
    }
}

impl Replica for paxos_multi::Replica<Batch> {
    type Store = Service<Self>;
}

impl Replica for paxos_raft::Replica<Batch> {
    type Store = Service<Self>;

    fn votes_in(&self, ballot: Ballot) -> bool {
        self.term().0 == ballot.round
    }
}

pub(crate) type MakeReplica<P> = fn(NodeId, Quorums, Options) -> P;

/// Replaces the node's log, and removes the files that describe the old one.
pub(crate) fn replace_data<R: Serialize + DeserializeOwned>(config: &Config, records: &[R]) {
    replace_log(config.data(), records);
    for name in ["state-digest", "answers-digest", "chosen"] {
        _ = fs::remove_file(config.data().join(name));
    }
}

pub(crate) fn history_in(backup: &Backup) -> Vec<u64> {
    history_of(&backup.machine().unwrap())
}

fn history_of(machine: &Machine<Custom<History>>) -> Vec<u64> {
    machine.state().machine().0.clone()
}

/// Replicas whose disks sync at once.
pub(crate) struct Run<P: Replica> {
    seed: u64,
    make: MakeReplica<P>,
    pub(crate) nodes: Vec<Node<P>>,
    /// The commands that have been proposed, in the order of their numbers.
    proposals: Vec<Batch>,
    /// Each vote that has ever been stored, with its voters.
    votes: BTreeMap<(Slot, Ballot), (Entry<Batch>, NodeSet)>,
    /// The sender, the receiver and the message of everything that is in flight.
    network: Vec<(NodeId, NodeId, P::Message)>,
    /// The node that a partition has cut off from the others.
    isolated: Option<NodeId>,
}

pub(crate) struct Node<P: Replica> {
    replica: P,
    pub(crate) disk: Vec<P::Record>,
    timers: BTreeSet<Timer>,
    machine: Machine<Custom<History>>,
    /// The commands that the node has applied in any of its runs.
    pub(crate) longest_history: Vec<u64>,
}

impl<P: Replica> Run<P> {
    pub(crate) fn new(seed: u64, node_count: u8, make: MakeReplica<P>) -> Self {
        let members = NodeSet::first(node_count);
        let nodes = members.iter().map(|id| Node {
            replica: new_replica(make, id, members),
            disk: Vec::new(),
            timers: BTreeSet::new(),
            machine: Machine::with(Custom::default()),
            longest_history: Vec::new(),
        });

        let mut run = Self {
            seed,
            make,
            nodes: nodes.collect(),
            proposals: Vec::new(),
            votes: BTreeMap::new(),
            network: Vec::new(),
            isolated: None,
        };
        for id in members {
            run.restart(id);
        }
        run.handle(NodeId(1), Event::Request(Request::Campaign));
        run
    }

    /// Takes a random step. Returns whether n1 has restarted or compacted its log.
    pub(crate) fn take_step(&mut self, step: u64) -> bool {
        let seed = self.seed;
        let pick = |purpose, count: u64| DigestHasher::new().word(seed).word(step).word(purpose).finish() % count;
        let id = NodeId(1 + pick(0, self.nodes.len() as u64) as u8);
        let other = NodeId(1 + pick(1, self.nodes.len() as u64) as u8);

        match pick(2, 1_000) {
            0..6 => {
                self.restart(id);
                return id == NodeId(1);
            }
            6..16 => {
                self.compact(id, pick(3, 4) == 0);
                return id == NodeId(1);
            }
            16..26 => self.isolated = self.isolated.xor(Some(id)),
            26..46 => self.handle(id, Event::Request(Request::Transfer(other))),
            46..52 => self.handle(id, Event::Request(Request::Campaign)),
            52..110 => self.fire(id, Timer::Heartbeat),
            110..120 => self.fire(id, Timer::Election),
            120..260 => self.propose(id),
            _ if self.network.is_empty() => {}
            _ => {
                // Let a message overtake a few others.
                let index = pick(3, self.network.len().min(3) as u64) as usize;
                let (from, to, message) = self.network.remove(index);
                if from == to || (self.isolated != Some(from) && self.isolated != Some(to)) {
                    self.handle(to, Event::Receive { from, message });
                }
            }
        }
        false
    }

    pub(crate) fn members(&self) -> NodeSet {
        NodeSet::first(self.nodes.len() as u8)
    }

    /// Returns the slot and the number of each command that one of `voters` has voted for in a ballot that chose it.
    pub(crate) fn commands_chosen_with(&self, voters: NodeSet) -> impl Iterator<Item = (Slot, u64)> {
        self.votes.iter().filter_map(move |((slot, _), (entry, all_voters))| {
            let is_chosen = 2 * all_voters.len() > self.nodes.len() && !all_voters.intersection(voters).is_empty();
            let Entry::Command(batch) = entry else { return None };
            let index = self.proposals.iter().position(|proposal| proposal == batch)?;
            is_chosen.then_some((*slot, index as u64 + 1))
        })
    }

    fn propose(&mut self, id: NodeId) {
        let proposal = command(self.proposals.len() as u64 + 1);
        self.proposals.push(proposal.clone());
        self.handle(id, Event::Request(Request::Propose(proposal)));
    }

    fn restart(&mut self, id: NodeId) {
        let replica = new_replica(self.make, id, self.members());
        let node = self.node(id);
        node.replica = replica;
        node.timers.clear();
        node.machine = Machine::with(Custom::default());
        for record in &node.disk {
            node.replica.replay(record.clone());
        }

        self.handle(id, Event::Start);
    }

    /// Replaces the node's log with a checkpoint, after a new snapshot if `takes_snapshot` is set.
    fn compact(&mut self, id: NodeId, takes_snapshot: bool) {
        if takes_snapshot {
            let machine = &self.node(id).machine;
            let request = Request::Compact { upto: machine.applied(), state: machine.snapshot() };
            self.handle(id, Event::Request(request));
        }

        let node = self.node(id);
        node.disk = node.replica.checkpoint();
    }

    fn fire(&mut self, id: NodeId, timer: Timer) {
        if self.node(id).timers.remove(&timer) {
            self.handle(id, Event::Timeout(timer));
        }
    }

    fn handle(&mut self, id: NodeId, event: EventOf<P>) {
        let node = self.node(id);
        let mut out = Effects::new();
        node.replica.step(event, &mut out);

        let has_written = !out.records.is_empty();
        node.disk.extend(out.records);
        for operation in out.timers {
            match operation {
                TimerOp::Set(timer) => node.timers.insert(timer),
                TimerOp::Cancel(timer) => node.timers.remove(&timer),
            };
        }
        for output in out.outputs {
            node.apply(output);
        }

        for sent in out.sends.into_iter().chain(out.sends_after_sync) {
            self.network.extend(sent.to.iter().map(|to| (id, to, sent.message.clone())));
        }
        if has_written {
            self.note_votes(id);
        }
    }

    fn note_votes(&mut self, id: NodeId) {
        let replica = &self.nodes[usize::from(id.0) - 1].replica;
        for record in replica.checkpoint() {
            if let Some((slot, entry)) = P::Store::entry(&record)
                && let Some(ballot) = P::Store::accepted_in(&record).filter(|ballot| replica.votes_in(*ballot))
            {
                self.votes.entry((slot, ballot)).or_insert_with(|| (entry.clone(), NodeSet::default())).1.insert(id);
            }
        }
    }

    fn node(&mut self, id: NodeId) -> &mut Node<P> {
        &mut self.nodes[usize::from(id.0) - 1]
    }
}

impl<P: Replica> Node<P> {
    /// Whether the node stores a value for `slot`, on its own or as part of a snapshot.
    pub(crate) fn has_slot(&self, slot: Slot) -> bool {
        self.replica.checkpoint().iter().any(|record| {
            P::Store::entry(record).is_some_and(|(stored, _)| stored == slot)
                || P::Store::part(record).is_some_and(|part| part.upto > slot)
        })
    }

    fn apply(&mut self, output: Output<Batch>) {
        match output {
            Output::Chosen { slot, value } => self.machine.apply(slot, &value, drop),
            Output::Installed { state, .. } => self.machine = Machine::of_snapshot(&state).unwrap(),
            _ => return,
        }

        let history = history_of(&self.machine);
        if history.len() > self.longest_history.len() {
            self.longest_history = history;
        }
    }
}

fn new_replica<P>(make: MakeReplica<P>, id: NodeId, members: NodeSet) -> P {
    make(id, Quorums::majority(members).unwrap(), Options::default())
}

/// A batch that appends `number` to the history, whichever batches precede it. They all use the session that the
/// first one opens.
pub(crate) fn command(number: u64) -> Batch {
    let operation = Custom::<History>::operation(&number).unwrap();
    let append = Command::Do { session: SessionId(1), sequence: number, acknowledged: 0, operation };
    Batch::of(&[Command::Open { nonce: number }, append])
}
