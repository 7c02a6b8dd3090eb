//! Keeps an election alive while it collects a long promise: see [`Tuning::asks_again`](paxos_messages::Tuning).
//!
//! A long promise takes many round trips, and a new ballot discards all of them. So one lost message must not end the
//! election, and the other nodes must not start their own while the candidate waits for it.
//!
//! At each heartbeat interval, the candidate sends a `Prepare` that asks for no slots. This restarts the election timer
//! of each acceptor, which sends an empty reply. If the reply to such a *keep-alive* overtakes the pages that were
//! requested before it, they are probably lost, and the candidate asks that acceptor again. Asking on a timer instead
//! would flood a link that is merely slow.
//!
//! Some transports let small messages overtake large ones, so that a keep-alive overtakes pages that are only queued.
//! With [`Tuning::detects_loss`](paxos_messages::Tuning), the candidate therefore also waits until that acceptor's
//! pages have stopped arriving, and backs off while they don't resume.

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
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Wait {
    /// The time since the latest request, or since its first retransmission.
    elapsed: u32,
    /// How long the last answered request took. Replies to keep-alives all look alike, and one that arrives within this
    /// time may belong to a keep-alive from before the latest request.
    round_trip: u32,
    /// The value of `elapsed` at the latest retransmission of this request.
    retransmitted_at: Option<u32>,
    /// The time since the latest page, even a duplicate. Without loss detection, it stays 0.
    silence: u32,
    /// With loss detection, the candidate asks again only once `silence` exceeds this.
    timeout: u32,
    /// Whether the latest page was the last of its reply, and no request has followed it.
    is_idle: bool,
}

impl Wait {
    /// Called when the last page of a reply has arrived and the proposer has asked for the rest.
    const fn on_request(&mut self) {
        // After a retransmission, the reply may belong to any copy of the request, so it doesn't measure a round trip.
        let round_trip = if self.retransmitted_at.is_some() { self.round_trip } else { self.elapsed };
        *self = Self { elapsed: 0, round_trip, retransmitted_at: None, is_idle: false, ..*self };
    }

    /// Called when any page has arrived. On a slow link, the next page takes about as long as this one did. On a fast
    /// link, the pages of a reply arrive together, which ends the backoff after a loss.
    const fn on_page(&mut self, until: Until) {
        self.is_idle = !matches!(until, Until::Next(_));
        self.timeout = self.silence.saturating_mul(2);
        self.silence = 0;
    }

    /// Whether the acceptor's pages have stopped arriving. Keep-alives are small and may overtake them in a queue.
    fn is_silent(&self) -> bool {
        // Unless the link is fast and the reply has ended, only a whole interval without a page counts.
        (self.is_idle && self.timeout == 0) || self.timeout.max(1) < self.silence
    }

    /// An empty reply has arrived. Returns whether to retransmit the request. After one loss another is likely, so the
    /// candidate doesn't wait for a whole round trip again, but it retransmits at most once per interval.
    fn on_empty_reply(&mut self) -> bool {
        if self.elapsed <= self.retransmitted_at.unwrap_or(self.round_trip) {
            return false;
        }
        if self.retransmitted_at.is_none() {
            self.elapsed = 0;
        }
        self.retransmitted_at = Some(self.elapsed);
        self.timeout = self.silence.saturating_mul(2);
        self.is_idle = false;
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
        let detects_loss = self.detects_loss();
        let election = &mut self.long_election;
        if election.received.is_empty() {
            if !has_more_pages {
                return;
            }
            out.set_timer(Timer::Heartbeat);
        }
        let wait = election.waits.entry(from).or_default();
        if slot < Slot::END {
            if detects_loss {
                wait.on_page(until);
            }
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
        } else if (!detects_loss || wait.is_silent()) && wait.on_empty_reply() {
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
            let detects_loss = self.detects_loss();
            for acceptor in acceptors.iter() {
                let wait = self.long_election.waits.entry(acceptor).or_default();
                wait.elapsed += 1;
                wait.silence += u32::from(detects_loss);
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

/// Omits the fields for loss detection while they are unused, for the same reason.
impl Hash for Wait {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.elapsed, self.round_trip, self.retransmitted_at).hash(state);
        if 0 < self.silence || 0 < self.timeout || self.is_idle {
            (self.silence, self.timeout, self.is_idle).hash(state);
        }
    }
}

/// After this many heartbeat intervals without a new vote, the candidate lets its election expire. It holds off
/// all other candidates, so it must end if some vote can never arrive.
const LONGEST_STALL: u32 = 128;
