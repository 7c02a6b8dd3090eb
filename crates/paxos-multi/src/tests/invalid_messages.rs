//! Tests that invalid messages from a member don't crash a node.

use paxos_messages::{
    Vote,
    multi::{Event, SnapshotPart, Until},
};
use paxos_process::Process;

use super::*;

type Effects = paxos_messages::multi::Effects<u64>;

const OPTIONS: Options = Options { window: 4, retain: 2 };

/// Messages that a correct member would not send now, with extreme slots, ballots, rounds and sizes.
fn invalid_messages() -> Vec<Message<u64>> {
    let value = Entry::Command(666);
    let ballots = [1, u64::MAX].map(|round| Ballot { round, node: NodeId(2) });
    let extreme_slots = [Slot(0), Slot(1 << 40), Slot(u64::MAX - 1), Slot(u64::MAX)];

    let mut messages = vec![Message::Campaign, Message::Recall { incarnation: 0 }];
    for (ballot, slot) in ballots.into_iter().flat_map(|ballot| extreme_slots.map(|slot| (ballot, slot))) {
        let round = u64::MAX;
        let promised = Some(ballot);
        let chosen = slot;
        let accepted = Some(Vote { ballot: ballots[0], value: value.clone() });
        messages.extend([
            Message::Probe { round },
            Message::Willing { round, promised },
            Message::Prepare { ballot, from: slot },
            Message::Promise { ballot, from: slot, until: Until::Ask(slot), chosen, accepted: accepted.clone() },
            Message::Promise { ballot, from: Slot(0), until: Until::Next(slot), chosen: Slot(0), accepted },
            Message::Accept { ballot, slot, value: value.clone(), chosen },
            Message::Accepted { ballot, slot },
            Message::Heartbeat { ballot, round, chosen, everywhere: slot },
            Message::Alive { ballot, round, learned: slot },
            Message::Fetch { from: slot, partial: Some((slot, u64::MAX)) },
            Message::Snapshot(SnapshotPart { upto: slot, total: u64::MAX, offset: u64::MAX, part: b"x"[..].into() }),
            Message::Snapshot(SnapshotPart { upto: slot, total: 0, offset: 0, part: b""[..].into() }),
            Message::Remind { incarnation: 7, highest: promised },
        ]);
        if slot != Slot(0) {
            messages.push(Message::Learn { slot, value: value.clone() });
        }
    }

    messages
}

/// Invalid messages from members must not make a node panic or send too many messages. The test sends every pair of
/// them to a follower, to a leader with a chosen value, and to a node that has lost its disk. It then fires the timers
/// and sends requests.
#[test]
fn node_survives_invalid_messages_from_a_member() {
    let mut cluster = Cluster::led_by(majority(3), NodeId(1));
    cluster.request(NodeId(1), Request::Propose(1)).deliver_all();
    let follower = Replica::new(NodeId(1), majority(3), OPTIONS).tuned(Tuning::NONE);
    // This node is never started, so its incarnation stays at 8 - 1 = 7, which matches the `Remind` messages.
    let recovering = Replica::without_memory(NodeId(1), majority(3), OPTIONS, 8).tuned(Tuning::NONE);

    let messages = invalid_messages();
    for initial in [follower, cluster.node(NodeId(1)).clone(), recovering] {
        for (first, second) in messages.iter().flat_map(|first| messages.iter().map(move |second| (first, second))) {
            let mut node = initial.clone();
            let mut out = Effects::new();
            for (from, message) in [(2, first), (3, second), (2, first)] {
                node.step(Event::Receive { from: NodeId(from), message: message.clone() }, &mut out);
            }

            let timers = [Timer::Heartbeat, Timer::Election].map(Event::Timeout);
            let requests = [Request::Propose(2), Request::Read(1)].map(Event::Request);
            for event in timers.into_iter().chain(requests) {
                node.step(event, &mut out);
            }

            // The work and the stored state must not grow with the extreme numbers in the messages.
            assert!(out.sends.len() + out.sends_after_sync.len() + out.records.len() < 150, "{first:?} {second:?}");
            assert!(node.checkpoint().len() < 10, "{first:?} {second:?}");
        }
    }
}
