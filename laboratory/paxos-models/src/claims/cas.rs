//! The claims of CASPaxos.

use paxos::cas::{
    Edit, JUDGED,
    Request::{Change, Collect},
};
use paxos_sim::Bounds;

use super::{Claim, Protocol, asks, majority, one_crash, short, short_crash};

/// The claims of CASPaxos.
///
/// # Panics
///
/// Never, because a majority is a quorum.
#[must_use]
pub fn cas() -> Vec<Claim> {
    let append = |text: &str| Change(JUDGED, Edit::Append(text.to_owned()));
    let once = asks(&[(1, append("a"))]);
    let twice = asks(&[(1, append("a")), (1, append("b"))]);
    let rivals = asks(&[(1, append("a")), (2, append("b"))]);
    // `ahead: 1` keeps the requests in this order, because a register can be removed only after its deletion. The
    // messages of all three requests can still arrive at any time, also after the register was removed.
    let delete = Change(JUDGED, Edit::Delete);
    let forgotten = Bounds { ahead: 1, ..asks(&[(1, append("a")), (1, delete), (1, Collect(JUDGED))]) };
    let claim = |name, setting, bounds, states| Claim::new(name, setting, Protocol::Cas(bounds), states);
    vec![
        claim("cas-crash-short", short_crash(majority(3)), one_crash(3, once), 1_763)
            .about("3-node register: 1 change, 1 crash *"),
        claim("cas-twice-short", short(majority(3)), twice, 1_893).about("3-node register: 2 changes at 1 node *"),
        claim("cas-rivals-short", short(majority(3)), rivals, 96_362)
            .about("3-node register: 2 nodes, 1 change each *")
            .up_to(13),
        claim("cas-forget-short", short(majority(3)), forgotten, 14_723)
            .about("3-node register: 1 change, 1 deletion, 1 removal *"),
    ]
}
