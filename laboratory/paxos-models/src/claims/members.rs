//! The model checker searches for membership changes in Multi-Paxos.
//!
//! A search clones its commands very often, so they are single characters instead of strings. [`changeable`] defines
//! the characters that stand for membership changes.

use paxos::{
    members::{Change, Commands, Configuration, Members},
    multi::{Options, Replica},
};
use paxos_messages::{
    Phase, Slot, Tunable as _, Tuning,
    multi::{
        Effects, Event, Message,
        Request::{Campaign, Propose},
    },
};
use paxos_process::{NodeId, NodeSet, Process as _};
use paxos_quorums::Quorums;
use paxos_sim::Bounds;

use super::{
    Claim, Protocol::Reconfigurable, majority, request_bounds, short_crash_setting, short_setting, with_one_crash,
};
use crate::changed::{self, Changed};

/// Returns the claims about membership changes. Requests arrive in the order listed. Every search includes runs that
/// *settle* the change, which is the final step after which the old voters are no longer needed.
#[must_use]
pub fn members() -> Vec<Claim> {
    let in_order = |requests| Bounds { ahead: 1, ..request_bounds(requests) };
    let disjoint_voters = in_order(&[(1, Campaign), (1, Propose('X')), (2, Propose('a'))]);
    let disjoint_with_crash = with_one_crash(3, in_order(&[(1, Campaign), (1, Propose('X'))]));
    let overlapping_voters = in_order(&[(3, Campaign), (3, Propose('Y')), (3, Propose('a'))]);
    let two_candidates = in_order(&[(3, Campaign), (3, Propose('Y')), (1, Campaign)]);

    let claim = Claim::new;
    vec![
        claim("members-apart-short", short_setting(majority(3)), Reconfigurable(1, disjoint_voters), 68_046)
            .about("voters change from n1 to n2, n3: 1 command *"),
        claim(
            "members-apart-crash-short",
            short_crash_setting(majority(3)),
            Reconfigurable(1, disjoint_with_crash),
            562_164,
        )
        .about("voters change from n1 to n2, n3: 1 crash *"),
        claim("members-short", short_setting(majority(4)), Reconfigurable(3, overlapping_voters), 858_572)
            .about("voters change from n1, n2, n3 to n3, n4: 1 command *")
            .max_depth(16),
        claim("members-campaigns-short", short_setting(majority(4)), Reconfigurable(3, two_candidates), 528_716)
            .about("voters change from n1, n2, n3 to n3, n4: 2 nodes campaign *")
            .max_depth(14),
    ]
}

/// Drops all replies to heartbeats. The heartbeats themselves are kept, because they tell the new voters what to fetch.
/// The leader still finds out from the promises how much of the log each node has learned.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DropHeartbeatReplies;

impl changed::Change<Replica<char>> for DropHeartbeatReplies {
    fn step(&mut self, replica: &mut Replica<char>, event: Event<char>, out: &mut Effects<char>) {
        replica.step(event, out);
        out.sends.retain(|sent| {
            !matches!(sent.message, Message::Alive { .. } | Message::Refused { phase: Phase::Learn, .. })
        });
    }
}

/// Creates node `id` of a log that supports membership changes. The log's initial members are nodes 1 to
/// `initial_members`, and its window is one slot.
///
/// These commands change the membership:
///
/// - `X` makes n2 and n3 the voters.
/// - `Y` makes n3 and n4 the voters.
/// - A digit settles the change whose voters take over at that slot.
///
/// # Panics
///
/// Panics if `initial_members` is 0.
#[must_use]
pub fn changeable(id: NodeId, initial_members: u8) -> Changed<Replica<char>, DropHeartbeatReplies> {
    let decode_change = |command: &char| {
        let voters: NodeSet = match command {
            'X' => [2, 3].map(NodeId).into_iter().collect(),
            'Y' => [3, 4].map(NodeId).into_iter().collect(),
            digit => return Some(Change::Settle(Slot(digit.to_digit(10)?.into()))),
        };
        Some(Change::To(Members { number: 1, ..Configuration::first(Quorums::majority(voters).ok()?, 1).members }))
    };

    let encode_change = |change: &Change| match change {
        Change::Settle(Slot(slot @ 0..10)) => char::from(b'0' + *slot as u8),
        _ => unreachable!("a replica proposes only to settle a change, and these logs are short"),
    };

    let replica =
        Replica::new(id, majority(initial_members), Options { window: 1, ..Options::default() }).tuned(Tuning::NONE);
    Changed(replica.changeable(Commands::new(decode_change, encode_change)), DropHeartbeatReplies)
}
