//! Limits for the events in a run, which make a search finite.

use std::ops::Range;

use paxos_process::{NodeId, NodeSet, Process};

/// How often each kind of event can happen in a run. These limits make a search finite.
#[derive(Clone, Debug)]
pub struct Bounds<Q> {
    /// The requests, each made at most once. `ahead` limits how much their order can change.
    pub requests: Vec<(NodeId, Q)>,
    /// How far the order of the requests can change. With 3, the next request is the first one that was not made yet,
    /// or one of the two after it. The maximum is 64, which is also the default. Use a small number for a long list
    /// that should stay in order.
    pub ahead: u8,
    /// The maximum number of timers that fire.
    pub fires: u32,
    /// The nodes on which timers can fire.
    pub may_fire: NodeSet,
    /// The maximum number of messages that arrive twice.
    pub duplicates: u16,
    /// The maximum number of messages that are dropped explicitly. A search uses 0, because a message that is never
    /// delivered has the same effect.
    pub drops: u16,
    /// The maximum number of crashes.
    pub crashes: u16,
    /// The nodes that can crash.
    pub may_crash: NodeSet,
    /// The maximum number of lost disks. A protocol with a recovery rule survives one at a time.
    pub losses: u16,
    /// The maximum number of links that are cut, each in one direction. A search uses 0, because a message that waits
    /// for a link is the same as any other waiting message.
    pub cuts: u16,
}

/// The [`Bounds`] for the requests of the process `P`.
pub(crate) type BoundsOf<P> = Bounds<<P as Process>::Request>;

impl<Q> Bounds<Q> {
    /// Allows each of these requests once, and no timers or faults. To let timers fire, change `fires`: then they can
    /// fire on all nodes. To let nodes crash, change `crashes` and `may_crash`.
    #[must_use]
    pub const fn requests(requests: Vec<(NodeId, Q)>) -> Self {
        let (may_fire, may_crash) = (NodeSet::first(NodeId::LIMIT - 1), NodeSet::EMPTY);
        let (fires, duplicates, drops, crashes, losses, cuts) = (0, 0, 0, 0, 0, 0);
        Self { requests, ahead: 64, fires, may_fire, duplicates, drops, crashes, may_crash, losses, cuts }
    }

    /// The positions of the requests that can be the next one. Some of them may already have been made.
    pub(crate) fn window(&self, spent: &Spent) -> Range<usize> {
        let first = spent.first as usize;
        first..self.requests.len().min(first + usize::from(self.ahead.min(64)))
    }
}

/// How much of the [`Bounds`] is already used. This is part of the state of the world.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Spent {
    /// The number of requests at the beginning of [`Bounds::requests`] that have all been made.
    pub(crate) first: u32,
    /// The later requests that have been made, as bits. The position of a bit is the distance from `first`. The lowest
    /// bit is always 0, because the request at `first` was not made yet.
    pub(crate) requests: u64,
    pub(crate) fires: u32,
    pub(crate) duplicates: u16,
    pub(crate) drops: u16,
    pub(crate) crashes: u16,
    pub(crate) losses: u16,
    pub(crate) cuts: u16,
}

impl Spent {
    /// Whether the request at this position has been made.
    pub(crate) const fn asked(&self, position: usize) -> bool {
        match position.checked_sub(self.first as usize) {
            None => true,
            Some(distance) => distance < 64 && self.requests >> distance & 1 == 1,
        }
    }

    /// Records that a request in the window was made.
    pub(crate) fn ask(&mut self, position: usize) {
        self.requests |= 1 << (position - self.first as usize);
        let made = self.requests.trailing_ones();
        self.requests = self.requests.checked_shr(made).unwrap_or(0);
        self.first += made;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_of_requests_has_a_window() {
        let bounds = Bounds { ahead: 3, ..Bounds::requests(vec![(NodeId(1), 'q'); 200]) };
        let mut spent = Spent::default();
        for position in [1, 2, 0, 3, 5, 4] {
            assert!(bounds.window(&spent).contains(&position) && !spent.asked(position));
            spent.ask(position);
            assert!(spent.asked(position));
        }
        assert_eq!(spent, Spent { first: 6, ..Spent::default() }, "the order makes no difference");
        assert_eq!(bounds.window(&spent), 6..9);
        (6..200).for_each(|position| spent.ask(position));
        assert!(bounds.window(&spent).is_empty());

        // The widest window has 64 requests.
        let (bounds, mut spent) = (Bounds { ahead: 64, ..bounds }, Spent::default());
        (1..64).rev().for_each(|position| spent.ask(position));
        assert_eq!((bounds.window(&spent), spent.asked(0), spent.asked(64)), (0..64, false, false));
        spent.ask(0);
        assert_eq!(bounds.window(&spent), 64..128);
    }
}
