//! Unit checks for membership changes in Multi-Paxos. They run on node 1, one of the three initial members. A change
//! that is chosen in one slot takes effect `window` slots later.

use paxos_messages::{
    Ballot, Slot,
    multi::{Entry, Message, Output, Request, SnapshotPart, Until},
};
use paxos_multi::{Options, Replica};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use super::{
    Check,
    harness::{Harness, SameInterfaceAs},
};
use crate::Subject;

const fn own_ballot(round: u64) -> Ballot {
    Ballot { round, node: NodeId(1) }
}

impl<P: SameInterfaceAs<Replica<String>> + Subject> Harness<P> {
    fn propose(&mut self, command: &str) -> &mut Self {
        self.request(Request::Propose(command.to_owned()))
    }

    /// Delivers promises from `nodes` for node 1's ballot in `round`, covering all slots from `first_slot` on.
    fn receive_promises(&mut self, nodes: &[u8], round: u64, first_slot: u64) -> &mut Self {
        let ballot = own_ballot(round);
        let promise =
            Message::Promise { ballot, from: Slot(first_slot), until: Until::End, chosen: Slot(0), accepted: None };
        for node in nodes {
            self.receive(*node, promise.clone());
        }
        self
    }

    /// Delivers node 2's vote in `slot` for node 1's ballot in `round`.
    fn receive_vote(&mut self, round: u64, slot: u64) -> &mut Self {
        self.receive(2, Message::Accepted { ballot: own_ballot(round), slot: Slot(slot) })
    }

    fn has_learned(&self) -> bool {
        self.has_output(|output| matches!(output, Output::Chosen { .. }))
    }

    fn has_proposed(&self) -> bool {
        self.has_sent(|message| matches!(message, Message::Accept { .. }))
    }
}

pub(super) fn checks<P: SameInterfaceAs<Replica<String>> + Subject>(
    make: impl Fn(NodeId, Quorums, Options) -> P,
) -> Vec<Check> {
    let new_node = |window| {
        Harness::new(&|id, quorums| make(id, quorums, Options { window, ..Options::default() }).with_changes(), 3)
    };
    // Returns a node that leads in round 1 and has proposed `voters` as the new voters in slot 0.
    let leader_proposing = |voters: &str, window| {
        let mut leader = new_node(window);
        let change = format!("members 1: {voters}, window {window}");
        leader.request(Request::Campaign).receive_promises(&[2], 1, 0).propose(&change);
        leader
    };

    let removed_leader_proposes =
        leader_proposing("n2", 1).receive_vote(1, 0).receive_promises(&[2], 2, 1).propose("a").has_proposed();

    // This snapshot makes n4 the only voter, so node 1 must not campaign.
    let part = SnapshotPart { upto: Slot(1), offset: 0, total: 1, part: b"x"[..].into() };
    let snapshot = Message::SnapshotAndMembers(part, b"members 1: n4; since s0"[..].into());
    let adopts_snapshot_members = new_node(1).receive(2, snapshot).request(Request::Campaign).sent().count() == 0;

    // Node 2 proposes to settle a change, which retires the old voters, but node 1 hasn't learned slot 0.
    let ballot = Ballot { round: 1, node: NodeId(2) };
    let value = Entry::Command("settled below s1".to_owned());
    let settle = Message::Accept { ballot, slot: Slot(1), value, chosen: Slot(1) };

    // The second change must have no effect, so node 1's own vote can't choose `a`.
    let mut after_two_changes = leader_proposing("n1 n2", 2);
    after_two_changes.propose("members 1: n1, window 2").receive_vote(1, 1).receive_vote(1, 0);
    after_two_changes.receive_promises(&[2], 2, 2).propose("a");
    let ignores_second_change = after_two_changes.has_proposed() && !after_two_changes.has_learned();

    // Only node 2, which is no longer a voter, confirms the read.
    let mut after_read = leader_proposing("n1 n4", 1);
    let alive = Message::Alive { ballot: own_ballot(2), round: 1, learned: Slot(1) };
    after_read.receive_vote(1, 0).receive_promises(&[4], 2, 1).request(Request::Read(1)).receive(2, alive);

    let leads_after_change =
        |voters, window| leader_proposing(voters, window).receive_vote(1, 0).node.leads().is_some();

    vec![
        ("the old voters choose a change", !leader_proposing("n1", 1).has_learned()),
        ("a leader proposes only within the window", !leader_proposing("n1 n4", 1).propose("a").has_proposed()),
        ("a leader needs promises of the new voters", !leads_after_change("n1 n4", 1)),
        ("open old slots need promises of old voters", !leads_after_change("n1", 2)),
        ("a removed leader proposes nothing", !removed_leader_proposes),
        ("a snapshot carries the members", adopts_snapshot_members),
        ("a change waits until the last one is settled", ignores_second_change),
        ("a vote to settle needs the old slots", new_node(1).receive(2, settle).sent().count() == 0),
        ("only the voters confirm a read", !after_read.has_output(|output| matches!(output, Output::Readable(_)))),
    ]
}
