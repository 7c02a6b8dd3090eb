//! Keeps an election alive while it collects a long promise: see [`Tuning::asks_again`](paxos_messages::Tuning).
//!
//! A long promise takes many round trips, and a new ballot discards all of them. So one lost message must not end the
//! election, and the other nodes must not start their own while the candidate waits for it.
//!
//! At each heartbeat interval, the candidate sends a `Prepare` that asks for no slots. This restarts the election timer
//! of each acceptor, and the empty reply shows that the link from that acceptor is free. The candidate asks for the
//! missing votes only after such a reply, because asking on a timer would flood a link that is merely slow.

use alloc::collections::BTreeSet;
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
    /// Whether the candidate has neither received votes nor asked again since its heartbeat timer last fired.
    is_quiet: bool,
    /// The number of heartbeat intervals since `received` last grew.
    stalled: u32,
}

impl LongElection {
    pub(crate) const fn new(is_on: bool) -> Self {
        Self { is_on, received: BTreeSet::new(), is_quiet: false, stalled: 0 }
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

    /// This candidate has received a `Promise` that starts at `slot`, and is not elected yet.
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
        if slot < Slot::END {
            election.is_quiet = false;
            if election.received.insert((from, slot)) {
                election.stalled = 0;
            }
        } else if self.proposer.promised_by().contains(from) {
            return;
        } else if election.is_quiet {
            election.is_quiet = false;
            self.proposer.ask_again(out);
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
            self.long_election.is_quiet = true;
            self.long_election.stalled += 1;
            out.send_after_sync(self.proposer.voters().members(), Message::Prepare { ballot, from: Slot::END });
            out.set_timer(Timer::Heartbeat);
        }
    }
}

/// Adds nothing until an election turns out to be long, because saved searches contain hashes of replicas.
impl Hash for LongElection {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if !self.received.is_empty() {
            (&self.received, self.is_quiet, self.stalled).hash(state);
        }
    }
}

/// After this many heartbeat intervals without a new vote, the candidate lets its election expire. It holds off
/// all other candidates, so it must end if some vote can never arrive.
const LONGEST_STALL: u32 = 128;
