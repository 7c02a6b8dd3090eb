//! The messages of a searched run: which of them arrive now, twice, or in a later turn.

use paxos_process::{NodeId, NodeSet};

use super::Walk;
use crate::{ledger::Failure, search::cluster::Flight};

/// When a group stops talking.
#[derive(Clone, Copy, Debug)]
pub(super) enum Until {
    Quiet,
    /// More than this many elections are won.
    Elected {
        elections: u64,
        candidate: NodeId,
    },
    /// The log is longer than this.
    Delivered(usize),
}

impl Walk<'_> {
    /// The fresh messages within the group arrive, then the answers to them, and so on for this many `hops`. Of a
    /// hundred messages, `delayed` stay in flight.
    pub(super) fn talk(&mut self, hops: u64, delayed: u64, until: Until) -> Result<(), Failure> {
        let group = self.group;
        let is_inside = |flight: &mut Flight| group.contains(flight.packet.from) && group.contains(flight.packet.to);
        for _ in 0..hops {
            if self.has_reached(until) {
                break;
            }
            let mut flights: Vec<Flight> = self.cluster.fresh.extract_if(.., is_inside).collect();
            if flights.is_empty() {
                break;
            }
            if let Until::Elected { candidate, .. } = until {
                // Otherwise a node outside of the group would always get the campaign before the proposals.
                self.delay_all();
                self.late(NodeSet::only(candidate), self.style.late_during_elections())?;
            }
            if self.random.chance(self.style.reordered) {
                self.random.shuffle(&mut flights);
            }
            for flight in flights {
                if self.is_hit(delayed) || self.has_reached(until) { self.delay(flight) } else { self.arrive(flight)? }
            }
        }
        Ok(())
    }

    pub(super) const fn has_reached(&self, until: Until) -> bool {
        self.cluster.is_spent()
            || match until {
                Until::Quiet => false,
                Until::Elected { elections, .. } => elections < self.cluster.elections,
                Until::Delivered(length) => length < self.cluster.ledger.length(),
            }
    }

    pub(super) fn delay_all(&mut self) {
        self.delay_if(|_| true);
    }

    /// Keeps these fresh messages for a later turn.
    pub(super) fn delay_if(&mut self, is_delayed: impl Fn(&Flight) -> bool) {
        let delayed = self.cluster.fresh.extract_if(.., |flight| is_delayed(flight));
        self.old.extend(delayed);
        self.old.truncate(ROOM);
    }

    fn arrive(&mut self, flight: Flight) -> Result<(), Failure> {
        let is_at_once = self.random.chance(40);
        if !self.is_hit(self.style.repeated) {
            return self.cluster.arrive(flight, false);
        }
        let mut copy = flight.clone();
        copy.is_copy = true;
        self.cluster.arrive(flight, false)?;
        if is_at_once {
            return self.cluster.arrive(copy, false);
        }
        self.delay(copy);
        Ok(())
    }

    /// With this chance, old messages reach these nodes, and answers to them arrive too. One old message can undo the
    /// harm of another, so only some kinds of them arrive.
    pub(super) fn late(&mut self, receivers: NodeSet, percent: u64) -> Result<(), Failure> {
        if !self.random.chance(percent) {
            return Ok(());
        }
        let kinds = self.random.below(u64::MAX);
        let before = self.cluster.turn + u64::from(self.random.chance(30));
        let is_drawn = |it: &Flight| receivers.contains(it.packet.to) && it.turn < before && it.is_among(kinds);
        let mut drawn: Vec<usize> = (0..self.old.len()).filter(|position| is_drawn(&self.old[*position])).collect();
        if self.random.chance(self.style.reordered) {
            self.random.shuffle(&mut drawn);
        }
        let earlier = self.cluster.fresh.len();
        for position in drawn {
            if self.is_hit(100) {
                self.cluster.arrive(self.old[position].clone(), true)?;
                self.old[position].is_copy = true;
            }
        }
        let kinds = self.random.below(u64::MAX);
        let answers: Vec<Flight> = self.cluster.fresh.extract_if(earlier.., |it| it.is_among(kinds)).collect();
        answers.into_iter().try_for_each(|flight| self.arrive(flight))
    }

    /// Keeps a message for a later turn. If too many wait, it is lost.
    fn delay(&mut self, flight: Flight) {
        if self.old.len() < ROOM {
            self.old.push(flight);
        }
    }

    /// Draws a fault of one message. A shortened plan allows only some of them.
    fn is_hit(&mut self, percent: u64) -> bool {
        self.fault = self.fault.wrapping_add(1);
        let is_drawn = self.random.chance(percent);
        let is_hit = is_drawn && self.plan.noisy.as_ref().is_none_or(|noisy| noisy.contains(&self.fault));
        self.hit.extend(is_hit.then_some(self.fault));
        is_hit
    }
}

/// The number of old messages.
const ROOM: usize = 400;
