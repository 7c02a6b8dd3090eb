//! Checks that the members can be reached at their addresses, by opening test connections (*calls*) to them. The
//! decision logic is in `paxos_host::reachability`.
//!
//! The leader has the voters make these calls before a membership change. Each node also regularly looks for
//! *misaddressed* members, which respond at a different address from their registered one.

use std::{
    hash::{BuildHasher, RandomState},
    io, mem,
    sync::{Arc, Mutex, OnceLock},
    thread,
    time::{Duration, Instant},
};

use paxos_host::reachability::{
    CallOutcome, CallResults, Calls, MisaddressedNodes, ReachabilityCheck, find_misaddressed_nodes, still_misaddressed,
};
use paxos_kv::{Reply, members::Objection};
use paxos_node::{Address, Client, ClientError, Key, Roster, Stats};
use paxos_process::{NodeId, NodeSet};
use tracing::warn;

use crate::{
    node::{settings::Settings, target::target_options_for},
    operator::wire::{Question, WireRequest, unpack},
    os::threads::{map_in_parallel, spawn},
};

mod jobs;

use jobs::Jobs;

/// Makes one node's test calls and keeps their results.
pub(crate) struct Reachability {
    node: NodeId,
    cluster: String,
    /// The command-line options that select this cluster, for use in suggested commands.
    target_options: String,
    key: Option<Key>,
    /// The peers' current addresses.
    roster: Roster,
    /// The node's connection counters, which are set by [`Self::start`].
    stats: OnceLock<Stats>,
    /// On the leader, the running and recent checks of membership changes. Each yields the reason to reject its change,
    /// if any.
    checks: Jobs<ReachabilityCheck, Option<Objection>>,
    /// The running and recent calls that the leader has requested from this node.
    calls: Jobs<Calls, CallResults>,
    misaddressed: Mutex<MisaddressedNodes>,
    /// The result of the last check. A rejection is logged only if it differs from this one.
    last_rejection: Mutex<Option<Objection>>,
}

impl Reachability {
    pub(crate) fn new(settings: &Settings, roster: Roster) -> Arc<Self> {
        let node = settings.id;
        let own_address = roster.claimed(node).unwrap_or_else(|| settings.own_address.clone());
        let target_options = target_options_for(settings, &own_address.to_string());
        let (_, client_config) = settings.for_client();

        Arc::new(Self {
            node,
            cluster: settings.cluster.clone(),
            target_options,
            key: client_config.key,
            roster,
            stats: OnceLock::new(),
            checks: Jobs::new(),
            calls: Jobs::new(),
            misaddressed: Mutex::default(),
            last_rejection: Mutex::default(),
        })
    }

    /// Starts a thread that looks for misaddressed members until this value is dropped.
    pub(crate) fn start(self: &Arc<Self>, stats: &Stats) -> io::Result<()> {
        self.stats.get_or_init(|| stats.clone());
        let weak_self = Arc::downgrade(self);
        let check_periodically = move || {
            // Drop the strong reference before sleeping, so that this thread doesn't keep the value alive.
            while weak_self.upgrade().map(|this| this.check_addresses()).is_some() {
                thread::sleep(ADDRESS_CHECK_INTERVAL);
            }
        };
        spawn("addresses", check_periodically)
    }

    /// Returns the known misaddressed members, except those whose address has since been corrected.
    pub(crate) fn misaddressed_nodes(&self) -> MisaddressedNodes {
        let roster = self.roster.snapshot();
        still_misaddressed(&self.misaddressed.lock().expect("the lock is never poisoned"), &roster)
    }

    /// Looks for misaddressed members, and logs a warning for each new one.
    fn check_addresses(&self) {
        let previously_misaddressed = self.misaddressed_nodes();
        let roster = self.roster.snapshot();
        let peers = self.peers().map(|(node, _)| node).collect();
        let misaddressed_nodes =
            find_misaddressed_nodes(peers, self.connected_peers(), &roster, |address| self.call(address));

        // `claimed` is the address that the member advertises itself, and `published` is its registered one.
        for (node, claimed) in misaddressed_nodes.iter().filter(|(node, _)| !previously_misaddressed.contains_key(node))
        {
            let published = roster.published_address(*node).expect("a stray has an address");
            warn!(
                target: "paxos::node", node = %self.node,
                "{node} is reachable at {claimed}, but not at its registered address {published}. Run `paxos members \
                 move {}={claimed} {}`. If there is no leader, restart this node with the new address in --peers",
                node.0, self.target_options
            );
        }

        *self.misaddressed.lock().expect("the lock is never poisoned") = misaddressed_nodes;
    }

    /// Checks the addresses in a membership change, and returns the reason to reject it, if any. Returns `InProgress`
    /// while the calls are still running.
    pub(crate) fn poll_check(self: &Arc<Self>, check: ReachabilityCheck) -> Option<Objection> {
        let this = Arc::clone(self);
        let check_and_log = move |check| {
            let rejection = this.run_check(&check);
            let previous_rejection =
                mem::replace(&mut *this.last_rejection.lock().expect("the lock is never poisoned"), rejection.clone());
            if let Some(Objection::Unreachable { from, to, address, why, .. }) = &rejection
                && rejection != previous_rejection
            {
                warn!(
                    target: "paxos::node", node = %this.node, why,
                    "a membership change is waiting, because {from} cannot reach {to} at {address}"
                );
            }
            rejection
        };

        self.checks.poll(check, check_and_log).unwrap_or(Some(Objection::InProgress))
    }

    /// Has the voters make their test calls, and evaluates the results. Blocks until all the calls have finished.
    fn run_check(&self, check: &ReachabilityCheck) -> Option<Objection> {
        // A random ID keeps the voters from reusing the results of earlier calls.
        let request_id = RandomState::new().hash_one(self.node);
        let calls = check.calls(request_id, &self.roster.snapshot());
        let results = map_in_parallel(check.callers(self.node, self.connected_peers()), |node| {
            if node == self.node {
                Ok(self.call_all(&calls))
            } else {
                self.request_calls(node, &calls).map_err(|error| error.to_string())
            }
        });
        check.objection(&results, &self.roster.snapshot(), &self.misaddressed_nodes(), |address| self.call(address))
    }

    /// Asks `peer` to make the calls and waits for the results.
    fn request_calls(&self, peer: NodeId, calls: &Calls) -> Result<CallResults, ClientError> {
        let address = self.roster.address(peer).ok_or_else(|| ClientError::Unsent("its address is unknown".into()))?;
        let mut client = self.connect(&address)?;
        let deadline = Instant::now() + 2 * HANDSHAKE_TIMEOUT;

        // The peer makes the calls in the background, so poll until it has the results.
        loop {
            match unpack(&client.ask(&Question::Reach(calls.clone()).into(), deadline)?)? {
                Some(results) => return Ok(results),
                None => thread::sleep(CALL_POLL_INTERVAL),
            }
        }
    }

    /// Returns the reply to [`Question::Reach`], or `None` while the calls are still running.
    pub(crate) fn poll_calls(self: &Arc<Self>, calls: &Calls) -> Option<CallResults> {
        let this = Arc::clone(self);
        self.calls.poll(calls.clone(), move |calls| this.call_all(&calls))
    }

    /// Makes all the requested calls in parallel, and waits for their results.
    fn call_all(&self, calls: &Calls) -> CallResults {
        let connected_before = self.connected_peers();
        let addresses = calls.addresses(connected_before);
        let replies = map_in_parallel(addresses.keys().copied().collect(), |node| self.call(&addresses[&node]));
        calls.results(replies, connected_before, self.connected_peers(), &self.roster.snapshot())
    }

    /// Makes one test call, which finds out which node responds at `address`.
    fn call(&self, address: &Address) -> CallOutcome {
        match self.connect(address) {
            Ok(client) => CallOutcome::Accepted(client.node(), client.fingerprint().run()),
            Err(ClientError::Refused(reason)) => CallOutcome::Rejected(reason),
            Err(error) => CallOutcome::Unreachable(error.to_string()),
        }
    }

    /// Connects to `address` in the same way as an operator's tool.
    fn connect(&self, address: &Address) -> Result<Client<WireRequest, Reply>, ClientError> {
        let key = self.key.as_ref();
        address.reach(Instant::now() + HANDSHAKE_TIMEOUT, |address, deadline| {
            Client::operate(address, &self.cluster, key, deadline)
        })
    }

    fn connected_peers(&self) -> NodeSet {
        self.peers().filter_map(|(node, is_connected)| is_connected.then_some(node)).collect()
    }

    /// Returns each peer and whether this node is connected to it.
    fn peers(&self) -> impl Iterator<Item = (NodeId, bool)> {
        self.stats.get().into_iter().flat_map(|stats| stats.counts().peers).map(|(node, peer)| (node, peer.connected))
    }
}

/// The timeout for a handshake, which takes several round trips.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(6);
/// How often to ask a peer whether its calls have finished.
const CALL_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How often to look for misaddressed members.
const ADDRESS_CHECK_INTERVAL: Duration = Duration::from_millis(500);
