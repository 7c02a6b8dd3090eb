//! Keeps an election alive while it collects a long promise: see [`Tuning::asks_again`](paxos_messages::Tuning).
//!
//! An acceptor with many votes reports them in *pages*, one `Promise` message each. Such a long promise takes many
//! round trips, and a new ballot discards all that work. One lost message must therefore not end the election, and the
//! other nodes must not start their own while the candidate waits for it.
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

/// A candidate's progress in collecting promises that span several pages.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LongElection {
    is_enabled: bool,
    /// The sender and slot of each `Promise` since the election turned out to be long. Empty in a short election.
    received_pages: BTreeSet<(NodeId, Slot)>,
    /// The retransmission state for each acceptor.
    page_waits: BTreeMap<NodeId, PageWait>,
    /// The number of heartbeat intervals since `received_pages` last grew.
    stalled_intervals: u32,
}

/// The state of the wait for one acceptor's pages. All times are in heartbeat intervals.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct PageWait {
    /// The time since the latest request, or since its first retransmission.
    elapsed: u32,
    /// How long the last answered request took. Replies to keep-alives all look alike, and one that arrives within this
    /// time may belong to a keep-alive from before the latest request.
    round_trip: u32,
    /// The value of `elapsed` at the latest retransmission of this request.
    retransmitted_at: Option<u32>,
    /// The time since the latest page, even a duplicate. Without loss detection, it stays 0.
    silence: u32,
    /// With loss detection, the candidate retransmits its request only once `silence` exceeds this timeout.
    timeout: u32,
    /// Whether the latest page was the last of its reply, and no request has followed it.
    is_idle: bool,
}

impl PageWait {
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
        // On a fast link, the end of a reply is enough. Otherwise at least one whole interval must pass without a page.
        (self.is_idle && self.timeout == 0) || self.silence > self.timeout.max(1)
    }

    /// Called when the empty reply to a keep-alive has arrived. Returns whether to retransmit the request. After one
    /// loss another is likely, so the candidate doesn't wait for a whole round trip again, but it retransmits at most
    /// once per interval.
    fn on_empty_reply(&mut self) -> bool {
        if self.elapsed <= self.retransmitted_at.unwrap_or(self.round_trip) {
            return false;
        }

        // From the first retransmission on, `elapsed` measures the time since that retransmission.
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
    pub(crate) const fn new(is_enabled: bool) -> Self {
        Self { is_enabled, received_pages: BTreeSet::new(), page_waits: BTreeMap::new(), stalled_intervals: 0 }
    }

    pub(crate) const fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// Forgets the previous election.
    pub(crate) fn reset(&mut self) {
        *self = Self::new(self.is_enabled);
    }
}

impl<V: Value> Replica<V> {
    /// Whether the rules in this file apply. With leases, a recovering node follows different rules: see
    /// `keep_recovery_election_alive`.
    pub(crate) fn uses_keep_alives(&self) -> bool {
        self.long_election.is_enabled && !(self.is_recovering() && self.detector.is_leased())
    }

    /// Gives this candidate's election more time, and requests lost pages again. Called when it has received a
    /// `Promise` that starts at `page_start` and hasn't been elected yet.
    pub(crate) fn extend_election(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        page_start: Slot,
        until: Until,
        out: &mut Effects<V>,
    ) {
        let has_more_pages = matches!(until, Until::Ask(_));
        // Without keep-alives, only a request for more pages restarts the election timer.
        if !self.uses_keep_alives() {
            if has_more_pages {
                out.set_timer(Timer::Election);
            }
            return;
        }

        if self.proposer.opened() != Some(ballot) {
            return; // the reply belongs to another ballot
        }

        let detects_loss = self.detects_loss();
        let election = &mut self.long_election;
        // The election turns out to be long as soon as any acceptor has to be asked for more pages.
        if election.received_pages.is_empty() {
            if !has_more_pages {
                return;
            }
            out.set_timer(Timer::Heartbeat);
        }

        // A `Promise` that starts at `Slot::END` is the empty reply to a keep-alive. Any other is a page.
        let wait = election.page_waits.entry(from).or_default();
        if page_start < Slot::END {
            if detects_loss {
                wait.on_page(until);
            }
            // A duplicate page isn't progress, and the proposer doesn't ask for more after it.
            if election.received_pages.insert((from, page_start)) {
                if has_more_pages {
                    wait.on_request();
                }
                if election.stalled_intervals == MAX_STALLED_INTERVALS {
                    out.set_timer(Timer::Heartbeat); // the keep-alives had stopped
                }
                election.stalled_intervals = 0;
            }
        } else if self.proposer.promised_by().contains(from) {
            return; // this acceptor's promise is already complete
        } else if (!detects_loss || wait.is_silent()) && wait.on_empty_reply() {
            // The proposer repeats its request to every unfinished acceptor, but only this one has lost pages.
            let mut requests = Effects::new();
            self.proposer.ask_again(&mut requests);
            requests.sends_after_sync.retain(|request| request.to.contains(from));
            out.sends_after_sync.extend(requests.sends_after_sync);
        }

        out.set_timer(Timer::Election);
    }

    /// Sends a keep-alive to every acceptor if this node is in a long election. Called when the heartbeat timer fires
    /// on a node that doesn't lead.
    pub(crate) fn keep_long_election_alive(&mut self, out: &mut Effects<V>) {
        if self.proposer.is_electing()
            && !self.long_election.received_pages.is_empty()
            && self.long_election.stalled_intervals < MAX_STALLED_INTERVALS
            && let Some(ballot) = self.proposer.opened()
        {
            let acceptors = self.proposer.voters().members();
            let detects_loss = self.detects_loss();
            for acceptor in acceptors.iter() {
                let wait = self.long_election.page_waits.entry(acceptor).or_default();
                wait.elapsed += 1;
                wait.silence += u32::from(detects_loss);
            }
            self.long_election.stalled_intervals += 1;

            out.send_after_sync(acceptors, Message::Prepare { ballot, from: Slot::END });
            out.set_timer(Timer::Heartbeat);
        }
    }
}

/// Adds nothing to the hash until an election turns out to be long.
impl Hash for LongElection {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { is_enabled: _, received_pages, page_waits, stalled_intervals } = self;
        if !received_pages.is_empty() {
            (received_pages, page_waits, stalled_intervals).hash(state);
        }
    }
}

/// After this many heartbeat intervals without a new page, the candidate lets its election expire. A long election
/// holds off all other candidates, so it must end if some vote can never arrive.
const MAX_STALLED_INTERVALS: u32 = 128;
