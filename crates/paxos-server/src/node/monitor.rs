//! Passes the events of a running node to the meter and the gate of `paxos-host`, with the time and the connections.
//!
//! Other threads can read the result while the process waits for its disk.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant, SystemTime},
};

use paxos_catalogue::StoreNode;
use paxos_host::{
    changes::{Gate, Refusal},
    readiness::{Links, Meter, Obstacle, Readiness},
};
use paxos_kv::{
    Output, Reply,
    members::{Members, Report},
};
use paxos_node::{Observer, Stats};
use paxos_process::{Event, EventOf, NodeId, NodeSet};
use paxos_quorums::Quorums;

/// The measurements of one node. All clones share them.
#[derive(Clone)]
pub(crate) struct Monitor {
    shared: Arc<Mutex<Shared>>,
    last_write: Option<SystemTime>,
    /// Whether this clone observes a batch now.
    is_in_batch: bool,
}

struct Shared {
    meter: Meter,
    gate: Gate,
    stats: Option<Stats>,
    /// The clock is behind the lock, so that the times of all threads reach the meter in their order.
    started: Instant,
}

impl Monitor {
    /// `leaderless` has the quorums if the protocol has no leader. `last_write` is that of the log before this start.
    pub(crate) fn new(
        node: NodeId,
        leaderless: Option<Quorums>,
        heartbeat: Option<Duration>,
        last_write: Option<SystemTime>,
    ) -> Self {
        let meter = Meter::new(node, leaderless, heartbeat, Duration::ZERO);
        let shared = Shared { meter, gate: Gate::default(), stats: None, started: Instant::now() };
        Self { shared: Arc::new(Mutex::new(shared)), last_write, is_in_batch: false }
    }

    /// Sets the counters of the node, which show its connections.
    pub(crate) fn counts_of(&self, stats: &Stats) {
        self.lock().stats = Some(stats.clone());
    }

    /// The readiness now. Only the process knows the `unconfirmed` entries, so their number is 0.
    pub(crate) fn readiness(&self) -> Readiness {
        let Shared { meter, stats, started, .. } = &mut *self.lock();
        let mut readiness = meter.readiness(started.elapsed(), &links(stats.as_ref()));
        readiness.last_write = self.last_write.and_then(|time| time.elapsed().ok());
        readiness
    }

    /// The readiness that all ports report. A process that `has_answered` a request just now is not stuck. One slow
    /// sync delays the answer, but is no obstacle.
    pub(crate) fn verdict(&self, has_answered: bool) -> Readiness {
        let mut own = self.readiness();
        let Shared { meter, started, .. } = &*self.lock();
        if !has_answered && meter.is_stuck(started.elapsed()) {
            own.obstacle = Some(Obstacle::Stuck);
        }
        own
    }

    /// The answer of a node that must not propose the members `next` now.
    pub(crate) fn refusal(&self, report: Report, next: &Members) -> Option<Reply> {
        let Shared { meter, gate, stats, started } = &mut *self.lock();
        Some(match gate.check(next, report, meter, &links(stats.as_ref()), started.elapsed()).err()? {
            Refusal::NotLeader(leader) => Reply::NotLeader { leader },
            Refusal::Objection(objection) => Reply::Objection(objection),
            Refusal::Busy => Reply::Busy,
        })
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for Monitor {
    fn default() -> Self {
        Self::new(NodeId(0), None, None, None)
    }
}

impl<R: StoreNode> Observer<R> for Monitor {
    fn stepping(&mut self, event: &EventOf<R>) {
        if !std::mem::replace(&mut self.is_in_batch, true) {
            let Shared { meter, started, .. } = &mut *self.lock();
            meter.begin_batch(started.elapsed());
        }
        let Event::Receive { from, message } = event else { return };
        if let Some(chosen) = R::chosen_in(message) {
            self.lock().meter.on_chosen(*from, chosen);
        } else if let Some(has) = R::progress_in(message) {
            self.lock().meter.on_progress(*from, has);
        }
    }

    fn sending(&mut self, _: NodeSet, message: &R::Message) {
        if let Some(has) = R::chosen_in(message) {
            self.lock().meter.on_own_report(has);
        }
    }

    fn telling(&mut self, output: &Output) {
        match output {
            Output::Applied { slot, .. } => self.lock().meter.on_applied(slot.next()),
            Output::Restored { upto } => self.lock().meter.on_applied(*upto),
            Output::Leads { ballot } => self.lock().meter.on_leader(Some(ballot.node)),
            Output::Follows { leader } => self.lock().meter.on_leader(*leader),
            Output::Answer { .. } => {}
        }
    }

    fn appended(&mut self, record: &R::Record) {
        if let Some(goes_on) = R::recovers(record) {
            self.lock().meter.on_recovery(goes_on);
        }
    }

    fn stepped(&mut self, process: &R) -> bool {
        self.is_in_batch = false;
        let Shared { meter, stats, started, .. } = &mut *self.lock();
        meter.end_batch(started.elapsed(), process.configuration(), &|| links(stats.as_ref()));
        false
    }
}

fn links(stats: Option<&Stats>) -> Links {
    let Some(stats) = stats else { return Links::default() };
    let connected = stats.counts().peers.into_iter().filter(|(_, peer)| peer.connected);
    let connections = connected.map(|(node, peer)| (node, peer.connections)).collect();
    let delay = stats.delay();
    Links { connections, round_trip: delay.round_trip, sync: delay.sync }
}
