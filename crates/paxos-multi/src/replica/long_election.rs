//! Keeps an election alive while it collects a long promise: see [`Tuning::asks_again`](paxos_messages::Tuning).
//!
//! A long promise takes many round trips, and a new ballot discards all of them. So one lost message must not end the
//! election, and the other nodes must not start their own while the candidate waits for it.
//!
//! At each heartbeat interval, the candidate sends a `Prepare` that asks for no slots. This restarts the election timer
//! of each acceptor, which sends an empty reply. If the reply to such a *keep-alive* overtakes the pages that were
//! requested before it, they are probably lost, and the candidate asks that acceptor again. Asking on a timer instead
//! would flood a link that is merely slow.

use alloc::collections::{BTreeMap, BTreeSet};
use core::hash::{Hash, Hasher};

use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Message, Timer, Until},
};
use paxos_process::{NodeId, Value};

use crate::Replica;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LongElection {
    is_on: bool,
    /// The sender and slot of each `Promise` since the election turned out to be long. Empty in a short election.
    received: BTreeSet<(NodeId, Slot)>,
    waits: BTreeMap<NodeId, Wait>,
    /// The number of heartbeat intervals since `received` last grew.
    stalled: u32,
}

/// The wait for one acceptor's pages, in heartbeat intervals.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Wait {
    /// The time since the latest request, or since its first retransmission.
    elapsed: u32,
    /// How long the last answered request took. Replies to keep-alives all look alike, and one that arrives within this
    /// time may belong to a keep-alive from before the latest request.
    round_trip: u32,
    /// The value of `elapsed` at the latest retransmission of this request.
    retransmitted_at: Option<u32>,
}

impl Wait {
    /// Called when the last page of a reply has arrived and the proposer has asked for the rest.
    const fn on_request(&mut self) {
        // After a retransmission, the reply may belong to any copy of the request, so it doesn't measure a round trip.
        let round_trip = if self.retransmitted_at.is_some() { self.round_trip } else { self.elapsed };
        *self = Self { elapsed: 0, round_trip, retransmitted_at: None };
    }

    /// An empty reply has arrived. Returns whether to retransmit the request. After one loss another is likely, so the
    /// candidate then retransmits at most once per interval, without waiting for a whole round trip each time.
    fn on_empty_reply(&mut self) -> bool {
        if self.elapsed <= self.retransmitted_at.unwrap_or(self.round_trip) {
            return false;
        }
        if self.retransmitted_at.is_none() {
            self.elapsed = 0;
        }
        self.retransmitted_at = Some(self.elapsed);
        true
    }
}

impl LongElection {
    pub(crate) const fn new(is_on: bool) -> Self {
        Self { is_on, received: BTreeSet::new(), waits: BTreeMap::new(), stalled: 0 }
    }

    pub(crate) const fn is_on(&self) -> bool {
        self.is_on
    }

    /// Forgets the previous election.
    pub(crate) fn reset(&mut self) {
        *self = Self::new(self.is_on);
    }
}

impl<V: Value> Replica<V> {
    /// Whether the rules of this file apply. With leases, a recovering node has its own: see `keep_election_open`.
    pub(crate) fn asks_again(&self) -> bool {
        self.long_election.is_on && !(self.abstains() && self.detector.is_leased())
    }

    /// Called when this candidate has received a `Promise` that starts at `slot` and hasn't been elected yet.
    pub(crate) fn extend_election(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        slot: Slot,
        until: Until,
        out: &mut Effects<V>,
    ) {
        let has_more_pages = matches!(until, Until::Ask(_));
        if !self.asks_again() {
            if has_more_pages {
                out.set_timer(Timer::Election);
            }
            return;
        }
        if self.proposer.opened() != Some(ballot) {
            return;
        }
        let election = &mut self.long_election;
        if election.received.is_empty() {
            if !has_more_pages {
                return;
            }
            out.set_timer(Timer::Heartbeat);
        }
        let wait = election.waits.entry(from).or_default();
        if slot < Slot::END {
            // The proposer doesn't ask for more after a duplicate.
            if election.received.insert((from, slot)) {
                if has_more_pages {
                    wait.on_request();
                }
                if election.stalled == LONGEST_STALL {
                    out.set_timer(Timer::Heartbeat); // the keep-alives had stopped
                }
                election.stalled = 0;
            }
        } else if self.proposer.promised_by().contains(from) {
            return;
        } else if wait.on_empty_reply() {
            let mut requests = Effects::new();
            self.proposer.ask_again(&mut requests);
            out.sends_after_sync.extend(requests.sends_after_sync.into_iter().filter(|it| it.to.contains(from)));
        }
        out.set_timer(Timer::Election);
    }

    /// The heartbeat timer has fired on a node that doesn't lead.
    pub(crate) fn keep_long_election_alive(&mut self, out: &mut Effects<V>) {
        if self.proposer.is_electing()
            && !self.long_election.received.is_empty()
            && self.long_election.stalled < LONGEST_STALL
            && let Some(ballot) = self.proposer.opened()
        {
            let acceptors = self.proposer.voters().members();
            for acceptor in acceptors.iter() {
                self.long_election.waits.entry(acceptor).or_default().elapsed += 1;
            }
            self.long_election.stalled += 1;
            out.send_after_sync(acceptors, Message::Prepare { ballot, from: Slot::END });
            out.set_timer(Timer::Heartbeat);
        }
    }
}

/// Hashes nothing until an election turns out to be long, because saved searches contain replica hashes.
impl Hash for LongElection {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if !self.received.is_empty() {
            (&self.received, &self.waits, self.stalled).hash(state);
        }
    }
}

/// After this many heartbeat intervals without a new vote, the candidate lets its election expire. It holds off
/// all other candidates, so it must end if some vote can never arrive.
const LONGEST_STALL: u32 = 128;
