//! The model checker searches for CASPaxos, which replicates registers without a log or a leader.

use paxos::cas::{
    Edit, JUDGED,
    Request::{Change, Collect},
};
use paxos_sim::Bounds;

use super::{Claim, Protocol, majority, request_bounds, short_crash_setting, short_setting, with_one_crash};

/// Returns the claims about CASPaxos. All requests go to the register `JUDGED`, the only one that the invariants
/// observe.
///
/// # Panics
///
/// Never, because a majority is a quorum.
#[must_use]
pub fn cas() -> Vec<Claim> {
    let append = |text: &str| Change(JUDGED, Edit::Append(text.to_owned()));
    let one_change = request_bounds(&[(1, append("a"))]);
    let two_changes = request_bounds(&[(1, append("a")), (1, append("b"))]);
    let competing_changes = request_bounds(&[(1, append("a")), (2, append("b"))]);

    // `ahead: 1` keeps the requests in order, because a register can be garbage-collected only after it has been
    // deleted. The messages for all three requests can still arrive at any time, even after the register is gone.
    let delete = Change(JUDGED, Edit::Delete);
    let delete_and_collect =
        Bounds { ahead: 1, ..request_bounds(&[(1, append("a")), (1, delete), (1, Collect(JUDGED))]) };

    let claim = |name, setting, bounds, states| Claim::new(name, setting, Protocol::Cas(bounds), states);
    vec![
        claim("cas-crash-short", short_crash_setting(majority(3)), with_one_crash(3, one_change), 1_763)
            .about("3-node register: 1 change, 1 crash *"),
        claim("cas-twice-short", short_setting(majority(3)), two_changes, 1_893)
            .about("3-node register: 2 changes at 1 node *"),
        claim("cas-rivals-short", short_setting(majority(3)), competing_changes, 96_362)
            .about("3-node register: 2 nodes, 1 change each *")
            .max_depth(13),
        claim("cas-forget-short", short_setting(majority(3)), delete_and_collect, 14_723)
            .about("3-node register: 1 change, 1 deletion, 1 removal *"),
    ]
}
