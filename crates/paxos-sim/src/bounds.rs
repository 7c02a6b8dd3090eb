//! [`Bounds`] limits the requests, timeouts and faults in a run, which keeps the model checker's search finite.
//! [`Spent`] counts how much of those limits a run has used.

use std::ops::Range;

use paxos_process::{NodeId, NodeSet, Process};

/// The widest window within which requests can be reordered. It is the number of bits in `Spent::requested_bits`.
const MAX_WINDOW_LEN: u8 = 64;

/// Limits on how often each kind of event can happen in a run. They make a model checker's search finite. `Q` is the
/// type of the requests.
#[derive(Clone, Debug)]
pub struct Bounds<Q> {
    /// The requests to make, each with the node that receives it. Each is made at most once, and `ahead` limits how far
    /// they can be reordered.
    pub requests: Vec<(NodeId, Q)>,
    /// The size of the window within which requests can be reordered. With 3, the next request is either the first one
    /// that hasn't been made yet or one of the two after it. The maximum is 64, which is also the default. Use a small
    /// window to keep a long list roughly in order.
    pub ahead: u8,
    /// The maximum number of timer firings.
    pub fires: u32,
    /// The nodes on which timers can fire.
    pub may_fire: NodeSet,
    /// The maximum number of duplicate deliveries.
    pub duplicates: u16,
    /// The maximum number of messages that are dropped explicitly. A search uses 0, because a message that is never
    /// delivered has the same effect.
    pub drops: u16,
    /// The maximum number of crashes.
    pub crashes: u16,
    /// The nodes that can crash.
    pub may_crash: NodeSet,
    /// The maximum number of lost disks. A protocol with a recovery procedure survives losing one disk at a time.
    pub losses: u16,
    /// The maximum number of link cuts, counting each direction separately. A search uses 0, because a message that is
    /// stuck on a cut link is no different from any other delayed message.
    pub cuts: u16,
}

/// The [`Bounds`] for the requests of the process `P`.
pub(crate) type BoundsOf<P> = Bounds<<P as Process>::Request>;

impl<Q> Bounds<Q> {
    /// Creates bounds that allow each of `requests` once, with no timeouts or faults. Raise `fires` to let timers fire
    /// on any node. To allow crashes, set both `crashes` and `may_crash`.
    #[must_use]
    pub const fn requests(requests: Vec<(NodeId, Q)>) -> Self {
        Self {
            requests,
            ahead: MAX_WINDOW_LEN,
            fires: 0,
            may_fire: NodeSet::first(NodeId::LIMIT - 1),
            duplicates: 0,
            drops: 0,
            crashes: 0,
            may_crash: NodeSet::EMPTY,
            losses: 0,
            cuts: 0,
        }
    }

    /// Returns the range of `requests` from which the next request can be taken. It may include requests that have
    /// already been made.
    pub(crate) fn request_window(&self, spent: &Spent) -> Range<usize> {
        let first = spent.window_start as usize;
        let window_len = usize::from(self.ahead.min(MAX_WINDOW_LEN));
        first..self.requests.len().min(first + window_len)
    }
}

/// How much of its [`Bounds`] a run has used so far. This is part of the world's state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Spent {
    /// The position in [`Bounds::requests`] of the first request that hasn't been made.
    pub(crate) window_start: u32,
    /// A bitmap of the later requests that have been made, in which bit `i` stands for position `window_start + i`. Bit
    /// 0 is always clear.
    pub(crate) requested_bits: u64,
    // The remaining fields count the events that the `Bounds` fields of the same names limit.
    pub(crate) fires: u32,
    pub(crate) duplicates: u16,
    pub(crate) drops: u16,
    pub(crate) crashes: u16,
    pub(crate) losses: u16,
    pub(crate) cuts: u16,
}

impl Spent {
    /// Whether the request at `position` has been made.
    pub(crate) const fn is_requested(&self, position: usize) -> bool {
        match position.checked_sub(self.window_start as usize) {
            None => true, // the window has already moved past this request
            Some(offset) => offset < MAX_WINDOW_LEN as usize && (self.requested_bits >> offset) & 1 == 1,
        }
    }

    /// Marks the request at `position` as made. The position must be inside the window.
    pub(crate) fn mark_requested(&mut self, position: usize) {
        self.requested_bits |= 1 << (position - self.window_start as usize);

        // Slide the window past the leading requests that have all been made. If that is all 64 of them, a plain shift
        // would overflow.
        let shift = self.requested_bits.trailing_ones();
        self.requested_bits = self.requested_bits.checked_shr(shift).unwrap_or(0);
        self.window_start += shift;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_request_window_slides_over_a_long_list() {
        let bounds = Bounds { ahead: 3, ..Bounds::requests(vec![(NodeId(1), 'q'); 200]) };
        let mut spent = Spent::default();

        for position in [1, 2, 0, 3, 5, 4] {
            assert!(bounds.request_window(&spent).contains(&position) && !spent.is_requested(position));
            spent.mark_requested(position);
            assert!(spent.is_requested(position));
        }
        assert_eq!(spent, Spent { window_start: 6, ..Spent::default() }, "the order makes no difference");
        assert_eq!(bounds.request_window(&spent), 6..9);

        for position in 6..200 {
            spent.mark_requested(position);
        }
        assert!(bounds.request_window(&spent).is_empty());

        // The widest window has 64 requests.
        let bounds = Bounds { ahead: 64, ..bounds };
        let mut spent = Spent::default();
        for position in (1..64).rev() {
            spent.mark_requested(position);
        }
        assert_eq!(
            (bounds.request_window(&spent), spent.is_requested(0), spent.is_requested(64)),
            (0..64, false, false)
        );
        spent.mark_requested(0);
        assert_eq!(bounds.request_window(&spent), 64..128);
    }
}
