//! Checks the addresses of the members by calling them.
//!
//! Before a learner votes, the leader asks each voter to call all others at the addresses in the change. A working leader
//! shows only that its own links work, and these can use other addresses. Before a member moves, the voters call this member.
//! A node to which no voter is connected counts as down and prevents nothing, so that a dead voter can be replaced.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    io, mem,
    sync::{Arc, Mutex, OnceLock},
    thread,
    time::{Duration, Instant},
};

use paxos_kv::{
    Ask, Reply,
    members::{Members, Objection},
};
use paxos_node::{Address, Client, ClientError, Key, Roster, Stats};
use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::{
    node::{settings::Settings, target::target_at},
    operator::wire::{Calls, Question, Strays, WireAsk, unpack},
    os::threads::{each, spawn},
};

mod jobs;

use jobs::Jobs;

/// The calls of one node.
pub(crate) struct Reaching {
    node: NodeId,
    cluster: String,
    /// The options that name the cluster in a printed command.
    target: String,
    key: Option<Key>,
    roster: Roster,
    stats: OnceLock<Stats>,
    /// On the leader: the objection to each change, with the nodes that are called and those that move.
    checks: Jobs<(Members, NodeSet, NodeSet), Option<Objection>>,
    calls: Jobs<Calls, Called>,
    strays: Mutex<Strays>,
    /// The result of the last check. A new objection is logged, because clients of an earlier version cannot read it.
    logged: Mutex<Option<Objection>>,
}

/// The results of [`Calls`].
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Called {
    /// The peers to which the node is connected, at any address.
    linked: NodeSet,
    failed: BTreeMap<NodeId, Failure>,
    would_be_elsewhere: bool,
}

#[derive(Clone, Serialize, Deserialize)]
struct Failure {
    why: String,
    /// Whether another node has answered.
    is_taken: bool,
}

impl Reaching {
    pub(crate) fn new(settings: &Settings, roster: Roster) -> Arc<Self> {
        let (node, cluster, key) = (settings.id, settings.cluster.clone(), settings.for_client().1.key);
        let target = target_at(settings, &roster.claimed(node).unwrap_or_else(|| settings.own.clone()).to_string());
        let (stats, strays, logged) = Default::default();
        Arc::new(Self {
            node,
            cluster,
            target,
            key,
            roster,
            stats,
            checks: Jobs::new(),
            calls: Jobs::new(),
            strays,
            logged,
        })
    }

    /// Looks for strays on a new thread, until this value is dropped.
    pub(crate) fn start(self: &Arc<Self>, stats: &Stats) -> io::Result<()> {
        self.stats.get_or_init(|| stats.clone());
        let this = Arc::downgrade(self);
        let look = move || {
            while this.upgrade().map(|this| this.find_strays()).is_some() {
                thread::sleep(BETWEEN_LOOKS);
            }
        };
        spawn("addresses", look)
    }

    pub(crate) fn strays(&self) -> Strays {
        let mut strays = self.strays.lock().expect("the lock is never poisoned").clone();
        strays.retain(|node, at| self.roster.published(*node).is_some_and(|published| published.to_string() != *at));
        strays
    }

    fn find_strays(&self) {
        let (linked, before) = (self.linked(), self.strays());
        let stray = |node| {
            let (published, claimed) = (self.roster.published(node)?, self.roster.claimed(node)?);
            let works = linked.contains(node) && self.roster.address(node)? == published;
            if works || claimed == published || !self.is_at(node, &claimed) || self.is_at(node, &published) {
                return None;
            }
            if !before.contains_key(&node) {
                warn!(
                    target: "paxos::node", node = %self.node,
                    "{node} answers at {claimed}, but not at its address {published}. Use `paxos members move {}={claimed} \
                     {}`. Without a leader, restart this node with the new address in --peers",
                    node.0, self.target
                );
            }
            Some((node, claimed.to_string()))
        };
        let strays = self.peers().map(|(node, _)| node).filter_map(stray).collect();
        *self.strays.lock().expect("the lock is never poisoned") = strays;
    }

    /// The objection to the addresses in `next`, if `voters` are the current ones. While the calls run, it is `InProgress`.
    pub(crate) fn objection(self: &Arc<Self>, next: &Members, voters: NodeSet) -> Option<Objection> {
        let has_moved = |node: &NodeId| {
            let both = self.roster.published(*node).zip(next.addresses.get(node));
            both.is_some_and(|(now, next)| now.to_string() != *next)
        };
        let moved: NodeSet = next.nodes().iter().filter(has_moved).collect();
        let called = if next.voters().is_subset(voters) { moved } else { moved.union(next.voters()) };
        let this = (!called.is_empty()).then(|| Arc::clone(self))?;
        let check = move |(next, called, moved)| {
            let found = this.check(&next, called, moved);
            let last = mem::replace(&mut *this.logged.lock().expect("the lock is never poisoned"), found.clone());
            if let Some(Objection::Unreachable { from, to, address, why, .. }) = &found
                && found != last
            {
                warn!(target: "paxos::node", node = %this.node, why, "a change waits: {from} cannot reach {to} at {address}");
            }
            found
        };
        self.checks.poll((next.clone(), called, moved), check).unwrap_or(Some(Objection::InProgress))
    }

    fn check(&self, next: &Members, called: NodeSet, moved: NodeSet) -> Option<Objection> {
        let target = |node| Some((node, (next.addresses.get(&node)?.clone(), self.roster.run(node))));
        let targets = next.nodes().iter().filter_map(target).collect();
        let calls = Calls { id: RandomState::new().hash_one(self.node), targets, called, moved };
        let callers = next.voters().intersection(self.linked()).with(self.node);
        let results =
            each(callers, |node| if node == self.node { Ok(self.call_all(&calls)) } else { self.ask(node, &calls) });
        let running = results.values().flatten().fold(callers, |all, called| all.union(called.linked));
        let unreachable = |from, to, why: &str| {
            let address = next.addresses.get(&to).cloned().unwrap_or_default();
            let others = [self.roster.claimed(to), self.roster.address(to)].into_iter().flatten();
            let mut others = others.filter(|at| !at.is_unspecified() && at.to_string() != address);
            let found = others.find(|at| self.is_at(to, at)).map(|at| at.to_string());
            Objection::Unreachable { from, to, address, why: why.into(), found }
        };
        let running = running.union(self.strays().into_keys().collect());
        for (&from, result) in &results {
            let Called { linked, failed, .. } = match result {
                Ok(called) => called,
                Err(error) => return Some(unreachable(self.node, from, &error.to_string())),
            };
            // A node need not reach itself, for example behind a NAT. But a single node has no other witness.
            for to in called.iter().filter(|to| *to != from || results.len() == 1) {
                let is_unlinked = to != from && !linked.contains(to) && !moved.contains(to);
                let runs = || {
                    let is_found = || self.roster.claimed(to).is_some_and(|at| self.is_at(to, &at));
                    running.contains(to) || moved.contains(to) && is_found()
                };
                match failed.get(&to) {
                    Some(Failure { why, is_taken }) if *is_taken || runs() => return Some(unreachable(from, to, why)),
                    None if is_unlinked && runs() => return Some(unreachable(from, to, "it has no connection")),
                    _ => {}
                }
            }
        }
        let is_affected = |node| moved.contains(node) || node == self.node && !moved.is_empty();
        let mut affected = results.iter().filter(|(node, _)| is_affected(**node));
        let (node, _) = affected.find(|(_, called)| called.as_ref().is_ok_and(|called| called.would_be_elsewhere))?;
        Some(Objection::NotStartedAt(*node, next.addresses.get(node)?.clone()))
    }

    /// Lets `peer` make the calls. An earlier version can only report its connections.
    fn ask(&self, peer: NodeId, calls: &Calls) -> Result<Called, ClientError> {
        let address = self.roster.address(peer).ok_or_else(|| ClientError::Unsent("it has no address".into()))?;
        let (mut operator, deadline) = (self.connect(&address)?, Instant::now() + 2 * PATIENCE);
        if operator.fingerprint().run().is_none()
            && let Reply::Inspected(inspection) = operator.ask(&Ask::Inspect.into(), deadline)?
        {
            let linked = inspection.peers.iter().filter(|peer| peer.connected).map(|peer| peer.node).collect();
            return Ok(Called { linked, ..Called::default() });
        }
        loop {
            match unpack(&operator.ask(&Question::Reach(calls.clone()).into(), deadline)?)? {
                Some(called) => return Ok(called),
                None => thread::sleep(PAUSE),
            }
        }
    }

    /// The answer to [`Question::Reach`]. `None` while the calls run.
    pub(crate) fn answer(self: &Arc<Self>, calls: &Calls) -> Option<Called> {
        let this = Arc::clone(self);
        self.calls.poll(calls.clone(), move |calls| this.call_all(&calls))
    }

    /// A dead machine can be silent. So a node without a connection is called only if it moves.
    fn call_all(&self, Calls { targets, called, moved, .. }: &Calls) -> Called {
        let results = each(self.linked().union(*moved), |node| {
            let (address, run) = targets.get(&node).filter(|_| called.contains(node))?;
            self.call(node, &address.parse().ok()?, *run).err()
        });
        // A link that has come up in the meantime says nothing about the address.
        let linked = self.linked().intersection(results.keys().copied().collect());
        let failed = results.into_iter().filter_map(|(node, failed)| Some((node, failed?))).collect();
        let addresses = targets.iter().filter_map(|(node, (at, _))| Some((*node, at.parse().ok()?))).collect();
        Called { linked, failed, would_be_elsewhere: self.roster.would_be_elsewhere(&addresses) }
    }

    fn is_at(&self, node: NodeId, address: &Address) -> bool {
        self.call(node, address, self.roster.run(node)).is_ok()
    }

    /// `run` tells the member from a node with the same ID in another cluster, or in a copy.
    fn call(&self, node: NodeId, address: &Address, run: Option<u64>) -> Result<(), Failure> {
        let why = match self.connect(address) {
            Ok(other) if other.node() != node => format!("{} answers there", other.node()),
            Ok(other) if other.fingerprint().run() != run => {
                format!(
                    "the {node} there has not called the leader: it belongs to another cluster, or its --peers are wrong"
                )
            }
            Ok(_) => return Ok(()),
            Err(ClientError::Refused(why)) => why,
            Err(error) => return Err(Failure { why: error.to_string(), is_taken: false }),
        };
        Err(Failure { why, is_taken: true })
    }

    fn connect(&self, address: &Address) -> Result<Client<WireAsk, Reply>, ClientError> {
        let key = self.key.as_ref();
        address.reach(Instant::now() + PATIENCE, |at, until| Client::operate(at, &self.cluster, key, until))
    }

    fn linked(&self) -> NodeSet {
        self.peers().filter_map(|(node, is_connected)| is_connected.then_some(node)).collect()
    }

    fn peers(&self) -> impl Iterator<Item = (NodeId, bool)> {
        self.stats.get().into_iter().flat_map(|stats| stats.counts().peers).map(|(node, peer)| (node, peer.connected))
    }
}

/// The time limit for a handshake, which takes several round trips.
const PATIENCE: Duration = Duration::from_secs(6);
/// The pause between two questions whether the calls have ended.
const PAUSE: Duration = Duration::from_millis(10);
const BETWEEN_LOOKS: Duration = Duration::from_millis(500);
