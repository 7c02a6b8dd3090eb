//! The claims of Multi-Paxos whose members change. A search copies its commands very often, so they are letters, not
//! texts.

use paxos::{
    members::{Change, Commands, Configuration, Members},
    multi::{Options, Replica},
};
use paxos_messages::{
    Phase, Slot,
    multi::{
        Effects, Event, Message,
        Request::{Campaign, Propose},
    },
};
use paxos_process::{NodeId, NodeSet, Process as _};
use paxos_quorums::Quorums;
use paxos_sim::Bounds;

use super::{Claim, Protocol::Changing, asks, majority, one_crash, short, short_crash};
use crate::changed::{self, Changed};

/// The claims about a change of members. The requests come in the given order. In each search, some runs settle the
/// change.
#[must_use]
pub fn members() -> Vec<Claim> {
    let in_order = |requests| Bounds { ahead: 1, ..asks(requests) };
    let apart = in_order(&[(1, Campaign), (1, Propose('X')), (2, Propose('a'))]);
    let crash = one_crash(3, in_order(&[(1, Campaign), (1, Propose('X'))]));
    let one = in_order(&[(3, Campaign), (3, Propose('Y')), (3, Propose('a'))]);
    let rivals = in_order(&[(3, Campaign), (3, Propose('Y')), (1, Campaign)]);
    let claim = Claim::new;
    vec![
        claim("members-apart-short", short(majority(3)), Changing(1, apart), 68_046)
            .about("voters change from n1 to n2, n3: 1 command *"),
        claim("members-apart-crash-short", short_crash(majority(3)), Changing(1, crash), 562_164)
            .about("voters change from n1 to n2, n3: 1 crash *"),
        claim("members-short", short(majority(4)), Changing(3, one), 858_572)
            .about("voters change from n1, n2, n3 to n3, n4: 1 command *")
            .up_to(16),
        claim("members-campaigns-short", short(majority(4)), Changing(3, rivals), 528_716)
            .about("voters change from n1, n2, n3 to n3, n4: 2 nodes campaign *")
            .up_to(14),
    ]
}

/// All answers to heartbeats are lost. A change needs the heartbeats themselves, because they tell the new voters what
/// to fetch. The leader still knows from the promises how far a node has learned.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Unanswered;

impl changed::Change<Replica<char>> for Unanswered {
    fn step(&mut self, log: &mut Replica<char>, event: Event<char>, out: &mut Effects<char>) {
        log.step(event, out);
        out.sends.retain(|sent| {
            !matches!(sent.message, Message::Alive { .. } | Message::Refused { phase: Phase::Learn, .. })
        });
    }
}

/// Creates node `id` of a log that begins with the nodes 1 to `first`, and has a window of one slot. The command `X`
/// makes n2 and n3 the voters, and `Y` makes n3 and n4 the voters. A digit settles the change whose voters begin in
/// this slot.
///
/// # Panics
///
/// If `first` is 0.
#[must_use]
pub fn changeable(id: NodeId, first: u8) -> Changed<Replica<char>, Unanswered> {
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
    let log = Replica::new(id, majority(first), Options { window: 1, ..Options::default() });
    Changed(log.changeable(Commands::new(read, write)), Unanswered)
}
