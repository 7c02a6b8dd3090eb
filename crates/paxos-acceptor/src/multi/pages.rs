//! Splits the reply to a `Prepare`, which covers all slots, into *pages*. A page is a `Promise` message that covers a
//! range of slots and reports at most one vote, which is in the first slot of that range.

use paxos_messages::{
    Ballot, SharedSlots, Slot, Vote,
    multi::{Effects, Entry, Message, Until},
};
use paxos_process::{NodeSet, Value};

/// Sends the votes from slot `first` onwards, one per page. If there is no vote in the first slots, an extra page at
/// the start covers them. The reply stops after [`VOTES_PER_REPLY`] votes, and the proposer must request the rest.
///
/// Every page also reports `chosen`, the slot below which the acceptor knows that all slots are chosen.
pub(super) fn send<V: Value>(
    votes: &SharedSlots<Vote<Entry<V>>>,
    chosen: Slot,
    (to, ballot, first): (NodeSet, Ballot, Slot),
    out: &mut Effects<V>,
) {
    // Sends the page that starts at slot `from`.
    let mut page = |from, until, accepted| {
        out.send_after_sync(to, Message::Promise { ballot, from, until, chosen, accepted });
    };

    // `from` and `accepted` describe the current page, which is sent once the next vote shows where it ends.
    let mut from = first;
    let mut accepted = None;
    for (sent, (slot, vote)) in votes.iter_from(first).enumerate() {
        if sent == VOTES_PER_REPLY {
            return page(from, Until::Ask(slot), accepted);
        }
        if slot > first {
            page(from, Until::Next(slot), accepted);
        }
        from = slot;
        accepted = Some(vote.clone());
    }
    page(from, Until::End, accepted);
}

/// The maximum number of votes in one reply to a `Prepare`. Each vote is sent as a separate page. The limit is low so
/// that a reply with large values still fits in a connection's queue.
pub const VOTES_PER_REPLY: usize = 8;
