//! The claims of Multi-Paxos whose members change. A search copies its commands very often, so they are letters, not texts.

use paxos::{
    members::{Change, Commands, Configuration, Members},
    multi::{Options, Replica},
};
use paxos_messages::{
    Slot,
    multi::Request::{Campaign, Propose},
};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::Bounds;

use super::{Claim, Protocol::Changing, asks, majority, one_crash, short, short_crash};

/// The claims about a change of members.
#[must_use]
pub fn members() -> Vec<Claim> {
    let _ = (
        asks(&[(1, Campaign), (1, Propose('X'))]),
        one_crash(1, Bounds::<u8>::requests(vec![])),
        short,
        short_crash,
        Changing,
    );
    vec![]
}

/// Creates node `id` of a log that begins with the nodes 1 to `first`, and has a window of one slot. The command `X` makes
/// n2 and n3 the voters, and `Y` makes n3 and n4 the voters. A digit settles the change whose voters begin in this slot.
///
/// # Panics
///
/// If `first` is 0.
#[must_use]
pub fn changeable(id: NodeId, first: u8) -> Replica<char> {
    let read = |command: &char| {
        let voters: NodeSet = match command {
            'X' => [2, 3].map(NodeId).into_iter().collect(),
            'Y' => [3, 4].map(NodeId).into_iter().collect(),
            digit => return Some(Change::Settle(Slot(digit.to_digit(10)?.into()))),
        };
        Some(Change::To(Members { number: 1, ..Configuration::first(Quorums::majority(voters).ok()?, 1).members }))
    };
    let write = |change: &Change| match change {
        Change::Settle(Slot(first @ 0..10)) => char::from(b'0' + *first as u8),
        _ => unreachable!("a replica proposes only to settle a change, and these logs are short"),
    };
    Replica::new(id, majority(first), Options { window: 1, ..Options::default() })
        .changeable(Commands::new(read, write))
}
