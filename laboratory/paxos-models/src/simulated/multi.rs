//! A cluster that keeps a log. All leaders get commands and reads. From time to time, a random node makes a snapshot,
//! campaigns, or becomes the target of a leadership transfer.

use std::{collections::BTreeMap, hash::Hash, sync::Arc, time::Duration};

use paxos_messages::{
    Bytes, Fact, Observed, Slot,
    multi::{Entry, Output, PART, Request},
};
use paxos_multi::Options;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, World, timed::Load};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{Cluster, Mix, OPTIONS, Operator, random_node};

/// A cluster that keeps a log.
pub type Multi<F> = Cluster<F, MultiLoad>;

/// Lets every node accept commands as soon as it starts. This is for logs without a leader.
#[must_use]
pub fn without_leader<F>(cluster: Multi<F>) -> Multi<F> {
    Cluster { load: Arc::new(|rng, members| MultiLoad { leads: members, ..MultiLoad::new(rng, members) }), ..cluster }
}

/// A cluster of `nodes` nodes that keep a log. `make` creates each node, with [`OPTIONS`].
///
/// # Panics
///
/// If `nodes` is 0.
pub fn multi<P, F: Fn(NodeId, Quorums, Options) -> P>(nodes: u8, make: F) -> Multi<impl Fn(NodeId, Quorums) -> P> {
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");
    let cluster = Cluster::new(quorums, move |id, quorums| make(id, quorums, OPTIONS), MultiLoad::new);
    Cluster { adapt: MultiLoad::adapt, ..cluster }
}

/// The requests to the nodes.
#[derive(Clone, Debug)]
pub struct MultiLoad {
    rng: ChaCha8Rng,
    members: NodeSet,
    /// During the faults, the maximum time between two calls of `ask`, in milliseconds.
    pace: u64,
    asked: u64,
    mended: bool,
    /// The nodes that accept commands, because they believe that they are the leader, or because the log has no leader.
    leads: NodeSet,
    /// The first slot that each node has not delivered to its application since its last start.
    delivered: BTreeMap<NodeId, Slot>,
    /// The first slot in which a node has learned a command that was proposed after the faults. `None` until there is
    /// one.
    marked: Option<Slot>,
    operator: Operator,
    mix: Mix,
    /// Whether nodes are asked to take over. An aimed fault needs a leader that lasts until its moment.
    is_restless: bool,
    /// A node that has just begun to lead, although another one still believes that it leads.
    successor: Option<NodeId>,
    /// The nodes that believe that they lead, although another leader has just delivered a slot.
    rivals: NodeSet,
    /// With [`Mix::unlike`]: the snapshots that the nodes make next. All nodes make them at the same slots.
    compactions: Vec<(NodeId, Slot)>,
    /// The number of these snapshots so far.
    snapshots: u64,
    complaint: Option<String>,
}

/// A snapshot in two parts. Each of its bytes differs from those of the last snapshots, also of the same node.
fn unlike_state(number: u64) -> Bytes {
    vec![b'a' + (number % 26) as u8; PART + 1].into()
}

impl MultiLoad {
    fn new(mut rng: ChaCha8Rng, members: NodeSet) -> Self {
        let pace = rng.random_range(5..=100);
        let (delivered, leads) = (BTreeMap::new(), NodeSet::EMPTY);
        Self {
            rng,
            members,
            pace,
            asked: 0,
            mended: false,
            leads,
            delivered,
            marked: None,
            operator: Operator::default(),
            mix: Mix::default(),
            is_restless: true,
            successor: None,
            rivals: NodeSet::EMPTY,
            compactions: Vec::new(),
            snapshots: 0,
            complaint: None,
        }
    }

    fn adapt(&mut self, mix: &Mix) {
        self.mix = mix.clone();
        if !mix.aims.is_empty() {
            self.operator.aim(&mut self.rng);
            self.is_restless = self.rng.random_bool(0.3);
        }
    }

    /// The number of changes of the voters that were chosen and settled.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.operator.settled
    }
}

impl<P> Load<P> for MultiLoad
where
    P: Observed<Request = Request<String>, Output = Output<String>, Decree = Entry<String>> + Clone + Hash,
{
    fn ask(&mut self, now: Duration, world: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        self.asked += 1;
        self.operator.follow(world);
        if let (false, Some(next)) = (self.mended, self.operator.next(self.members, &mut self.rng)) {
            requests.extend(self.leads.iter().map(|leader| (leader, Request::Propose(next.to_string()))));
        }
        for leader in self.leads {
            let what = if self.mended { "after" } else { "c" };
            requests.push((leader, Request::Propose(format!("{what}{}at{leader}", self.asked))));
            let more = if self.mix.joined { self.rng.random_range(0..3) } else { 0 };
            requests.extend(
                (0..more).map(|nth| (leader, Request::Propose(format!("{what}{}.{nth}at{leader}", self.asked)))),
            );
            requests.push((leader, Request::Read(self.asked)));
        }
        if self.mended {
            return Some(now + Duration::from_millis(100));
        }
        let node = random_node(self.members, &mut self.rng);
        match self.rng.random_range(0..20) {
            0..3 if !self.mix.without_snapshots && !self.mix.unlike => {
                if let Some(upto) = self.delivered.get(&node).copied() {
                    requests.push((node, Request::Compact { upto, state: format!("to {upto}").as_bytes().into() }));
                }
            }
            3 if self.is_restless => requests.push((node, Request::Campaign)),
            4 if self.is_restless => requests.extend(self.leads.iter().map(|leader| (leader, Request::Transfer(node)))),
            _ => {}
        }
        Some(now + Duration::from_millis(self.rng.random_range(1..=self.pace)))
    }

    /// A replaced leader can answer with old data only until its next heartbeat is refused. Random requests would miss
    /// this moment. So its successor gets a command at once, and it gets a read as soon as this command is chosen.
    fn react(&mut self, requests: &mut Vec<(NodeId, P::Request)>) {
        if let Some(successor) = self.successor.take() {
            self.asked += 1;
            requests.push((successor, Request::Propose(format!("c{}at{successor}", self.asked))));
        }
        for (node, upto) in std::mem::take(&mut self.compactions) {
            self.snapshots += 1;
            requests.push((node, Request::Compact { upto, state: unlike_state(self.snapshots) }));
        }
        for rival in std::mem::take(&mut self.rivals) {
            self.asked += 1;
            requests.push((rival, Request::Read(self.asked)));
        }
    }

    fn hand_over(&self, successor: NodeId) -> Option<P::Request> {
        Some(Request::Transfer(successor))
    }

    fn see(&mut self, _: Duration, happening: &Happening<'_, P>) {
        match happening {
            Happening::Told(id, Output::Leads { .. }) => {
                self.successor = Some(*id).filter(|_| !self.mix.aims.is_empty() && !self.leads.is_empty());
                self.leads.insert(*id);
            }
            Happening::Told(id, Output::Installed { upto, state })
                if self.mix.unlike && state.as_slice().first() != state.as_slice().last() =>
            {
                self.complaint = Some(format!("{id} mixed parts of two different snapshots of the slots below {upto}"));
            }
            Happening::Told(id, Output::Follows { .. }) => self.leads = self.leads.without(*id),
            Happening::Crashed(id, _) => {
                self.leads = self.leads.without(*id);
                self.delivered.remove(id);
            }
            Happening::Fact(id, Fact::Learned { slot, value }) => {
                self.delivered.insert(*id, slot.next());
                if self.mix.unlike && slot.next().0 % 16 == 0 {
                    self.compactions.push((*id, slot.next()));
                }
                if !self.mix.aims.is_empty() && self.leads.contains(*id) {
                    self.rivals = self.leads.without(*id);
                }
                if let Entry::Command(command) = value
                    && command.starts_with("after")
                {
                    self.marked = self.marked.or(Some(*slot));
                }
            }
            Happening::Fact(id, Fact::Installed { upto }) => _ = self.delivered.insert(*id, *upto),
            _ => {}
        }
    }

    fn mended(&mut self, _: Duration) {
        self.mended = true;
    }

    fn complaint(&mut self, _: &World<P>) -> Option<String> {
        self.complaint.take()
    }

    fn stopped(&self) -> NodeSet {
        self.operator.may_stop()
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<P>) -> bool {
        let Some((marked, nodes)) = self.marked.zip(self.operator.members(nodes)) else { return false };
        nodes.iter().all(|id| self.delivered.get(&id).is_some_and(|delivered| marked < *delivered))
    }
}
