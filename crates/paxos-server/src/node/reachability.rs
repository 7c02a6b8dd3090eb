//! Makes the test calls that check the addresses of the members. The rules are in `paxos_host::reachability`.

use std::{
    hash::{BuildHasher, RandomState},
    io, mem,
    sync::{Arc, Mutex, OnceLock},
    thread,
    time::{Duration, Instant},
};

use paxos_host::reachability::{Answer, CallResults, Calls, Check, Strays, find_strays, uncorrected};
use paxos_kv::{Ask, Reply, members::Objection};
use paxos_node::{Address, Client, ClientError, Key, Roster, Stats};
use paxos_process::{NodeId, NodeSet};
use tracing::warn;

use crate::{
    node::{settings::Settings, target::target_at},
    operator::wire::{Question, WireAsk, unpack},
    os::threads::{each, spawn},
};

mod jobs;

use jobs::Jobs;

/// The calls of one node.
pub(crate) struct Reachability {
    node: NodeId,
    cluster: String,
    /// The options that name the cluster in a printed command.
    target: String,
    key: Option<Key>,
    roster: Roster,
    stats: OnceLock<Stats>,
    /// On the leader: the objection to each change.
    checks: Jobs<Check, Option<Objection>>,
    calls: Jobs<Calls, CallResults>,
    strays: Mutex<Strays>,
    /// The result of the last check. A new objection is logged, because clients of an earlier version cannot read it.
    logged: Mutex<Option<Objection>>,
}

impl Reachability {
    pub(crate) fn new(settings: &Settings, roster: Roster) -> Arc<Self> {
        let node = settings.id;
        let target = target_at(settings, &roster.claimed(node).unwrap_or_else(|| settings.own.clone()).to_string());
        Arc::new(Self {
            node,
            cluster: settings.cluster.clone(),
            target,
            key: settings.for_client().1.key,
            roster,
            stats: OnceLock::new(),
            checks: Jobs::new(),
            calls: Jobs::new(),
            strays: Mutex::default(),
            logged: Mutex::default(),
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
        let roster = self.roster.snapshot();
        uncorrected(&self.strays.lock().expect("the lock is never poisoned"), &roster)
    }

    fn find_strays(&self) {
        let before = self.strays();
        let roster = self.roster.snapshot();
        let strays =
            find_strays(self.peers().map(|(node, _)| node).collect(), self.linked(), &roster, |at| self.call(at));
        for (node, claimed) in strays.iter().filter(|(node, _)| !before.contains_key(node)) {
            let published = roster.published(*node).expect("a stray has an address");
            warn!(
                target: "paxos::node", node = %self.node,
                "{node} is reachable at {claimed}, but not at its registered address {published}. Run `paxos members \
                 move {}={claimed} {}`. If there is no leader, restart this node with the new address in --peers",
                node.0, self.target
            );
        }
        *self.strays.lock().expect("the lock is never poisoned") = strays;
    }

    /// The objection to the addresses in a change. While the calls run, it is `InProgress`.
    pub(crate) fn objection(self: &Arc<Self>, check: Check) -> Option<Objection> {
        let this = Arc::clone(self);
        let run = move |check| {
            let found = this.run(&check);
            let last = mem::replace(&mut *this.logged.lock().expect("the lock is never poisoned"), found.clone());
            if let Some(Objection::Unreachable { from, to, address, why, .. }) = &found
                && found != last
            {
                warn!(
                    target: "paxos::node", node = %this.node, why,
                    "a membership change is waiting, because {from} cannot reach {to} at {address}"
                );
            }
            found
        };
        self.checks.poll(check, run).unwrap_or(Some(Objection::InProgress))
    }

    fn run(&self, check: &Check) -> Option<Objection> {
        let calls = check.calls(RandomState::new().hash_one(self.node), &self.roster.snapshot());
        let results = each(check.callers(self.node, self.linked()), |node| {
            if node == self.node {
                Ok(self.call_all(&calls))
            } else {
                self.ask(node, &calls).map_err(|error| error.to_string())
            }
        });
        check.objection(&results, &self.roster.snapshot(), &self.strays(), |at| self.call(at))
    }

    /// Lets `peer` make the calls. An earlier version can only report its connections.
    fn ask(&self, peer: NodeId, calls: &Calls) -> Result<CallResults, ClientError> {
        let address = self.roster.address(peer).ok_or_else(|| ClientError::Unsent("its address is unknown".into()))?;
        let mut operator = self.connect(&address)?;
        let deadline = Instant::now() + 2 * HANDSHAKE_LIMIT;
        if operator.fingerprint().run().is_none()
            && let Reply::Inspected(inspection) = operator.ask(&Ask::Inspect.into(), deadline)?
        {
            let linked = inspection.peers.iter().filter(|peer| peer.connected).map(|peer| peer.node).collect();
            return Ok(CallResults::without_calls(linked));
        }
        loop {
            match unpack(&operator.ask(&Question::Reach(calls.clone()).into(), deadline)?)? {
                Some(called) => return Ok(called),
                None => thread::sleep(PAUSE),
            }
        }
    }

    /// The answer to [`Question::Reach`]. `None` while the calls run.
    pub(crate) fn answer(self: &Arc<Self>, calls: &Calls) -> Option<CallResults> {
        let this = Arc::clone(self);
        self.calls.poll(calls.clone(), move |calls| this.call_all(&calls))
    }

    fn call_all(&self, calls: &Calls) -> CallResults {
        let before = self.linked();
        let addresses = calls.addresses(before);
        let answers = each(addresses.keys().copied().collect(), |node| self.call(&addresses[&node]));
        calls.results(answers, before, self.linked(), &self.roster.snapshot())
    }

    fn call(&self, address: &Address) -> Answer {
        match self.connect(address) {
            Ok(other) => Answer::Node(other.node(), other.fingerprint().run()),
            Err(ClientError::Refused(why)) => Answer::Refusal(why),
            Err(error) => Answer::Unreachable(error.to_string()),
        }
    }

    fn connect(&self, address: &Address) -> Result<Client<WireAsk, Reply>, ClientError> {
        let key = self.key.as_ref();
        address.reach(Instant::now() + HANDSHAKE_LIMIT, |at, until| Client::operate(at, &self.cluster, key, until))
    }

    fn linked(&self) -> NodeSet {
        self.peers().filter_map(|(node, is_connected)| is_connected.then_some(node)).collect()
    }

    fn peers(&self) -> impl Iterator<Item = (NodeId, bool)> {
        self.stats.get().into_iter().flat_map(|stats| stats.counts().peers).map(|(node, peer)| (node, peer.connected))
    }
}

/// The time limit for a handshake, which takes several round trips.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(6);
/// The pause between two questions whether the calls have ended.
const PAUSE: Duration = Duration::from_millis(10);
/// The pause between two searches for strays.
const BETWEEN_LOOKS: Duration = Duration::from_millis(500);
