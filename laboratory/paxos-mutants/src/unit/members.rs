//! Checks of a change of members in Multi-Paxos, on node 1 of the three first members.

use paxos_messages::{
    Ballot, Slot,
    multi::{Entry, Message, Output, Request, SnapshotPart, Until},
};
use paxos_multi::{Options, Replica};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::{
    Check,
    bench::{Bench, Like},
};
use crate::Subject;

const fn own(round: u64) -> Ballot {
    Ballot { round, node: NodeId(1) }
}

impl<P: Like<Replica<String>> + Subject> Bench<P> {
    fn propose(&mut self, command: &str) -> &mut Self {
        self.request(Request::Propose(command.to_owned()))
    }

    /// These nodes promise the ballot of `round`, from `slot` on.
    fn promised(&mut self, nodes: &[u8], round: u64, slot: u64) -> &mut Self {
        let (ballot, from) = (own(round), Slot(slot));
        let promise = Message::Promise { ballot, from, until: Until::End, chosen: Slot(0), accepted: None };
        nodes.iter().fold(self, |bench, node| bench.receive(*node, promise.clone()))
    }

    /// Node 2 votes in the ballot of `round`.
    fn vote(&mut self, round: u64, slot: u64) -> &mut Self {
        self.receive(2, Message::Accepted { ballot: own(round), slot: Slot(slot) })
    }

    fn learns(&self) -> bool {
        self.outputs(|output| matches!(output, Output::Chosen { .. }))
    }

    fn proposes(&self) -> bool {
        self.sends(|message| matches!(message, Message::Accept { .. }))
    }
}

pub(super) fn checks<P: Like<Replica<String>> + Subject>(make: impl Fn(NodeId, Quorums, Options) -> P) -> Vec<Check> {
    let new = |window| {
        Bench::new(&|id, quorums| make(id, quorums, Options { window, ..Options::default() }).with_changes(), 3)
    };
    // The node leads in b1.1, and has proposed these voters in s0.
    let proposing = |voters: &str, window| {
        let (mut bench, change) = (new(window), format!("members 1: {voters}, window {window}"));
        bench.request(Request::Campaign).promised(&[2], 1, 0).propose(&change);
        bench
    };
    let part = SnapshotPart { upto: Slot(1), offset: 0, total: 1, part: b"x"[..].into() };
    let snapshot = Message::SnapshotAndMembers(part, b"members 1: n4; since s0"[..].into());
    let (ballot, value) = (Ballot { round: 1, node: NodeId(2) }, Entry::Command("settled below s1".to_owned()));
    let settle = Message::Accept { ballot, slot: Slot(1), value, chosen: Slot(1) };
    let alive = Message::Alive { ballot: own(2), round: 1, learned: Slot(1) };
    let (mut twice, mut read) = (proposing("n1 n2", 2), proposing("n1 n4", 1));
    twice.propose("members 1: n1, window 2").vote(1, 1).vote(1, 0).promised(&[2], 2, 2).propose("a");
    read.vote(1, 0).promised(&[4], 2, 1).request(Request::Read(1)).receive(2, alive);
    vec![
        ("the old voters choose a change", !proposing("n1", 1).learns()),
        ("a leader proposes only within the window", !proposing("n1 n4", 1).propose("a").proposes()),
        ("a leader needs promises of the new voters", proposing("n1 n4", 1).vote(1, 0).node.leads().is_none()),
        ("open old slots need promises of old voters", proposing("n1", 2).vote(1, 0).node.leads().is_none()),
        (
            "a removed leader proposes nothing",
            !proposing("n2", 1).vote(1, 0).promised(&[2], 2, 1).propose("a").proposes(),
        ),
        ("a snapshot carries the members", new(1).receive(2, snapshot).request(Request::Campaign).sent().count() == 0),
        ("a change waits until the last one is settled", twice.proposes() && !twice.learns()),
        ("a vote to settle needs the old slots", new(1).receive(2, settle).sent().count() == 0),
        ("only the voters confirm a read", !read.outputs(|output| matches!(output, Output::Readable(_)))),
    ]
}
