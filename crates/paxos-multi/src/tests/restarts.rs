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
fn wrong_messages() -> Vec<Message<u64>> {
    let (value, ballots) = (Entry::Command(666), [1, u64::MAX].map(|round| Ballot { round, node: NodeId(2) }));
    let far = [Slot(0), Slot(1 << 40), Slot(u64::MAX - 1), Slot(u64::MAX)];
    let mut wrong_messages = vec![Message::Campaign, Message::Recall { life: 0 }];
    for (ballot, slot) in ballots.into_iter().flat_map(|ballot| far.map(|slot| (ballot, slot))) {
        let (round, promised, chosen) = (u64::MAX, Some(ballot), slot);
        let accepted = Some(Vote { ballot: ballots[0], value: value.clone() });
        wrong_messages.extend([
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
            Message::Remind { life: 7, highest: promised },
        ]);
        if slot != Slot(0) {
            wrong_messages.push(Message::Learn { slot, value: value.clone() });
        }
    }
    wrong_messages
}

/// Invalid messages from members must not make a node panic or send too many messages. The test sends every pair of
/// them to a follower, to a leader with a chosen value, and to a node that has lost its disk. It then fires the timers
/// and sends requests.
#[test]
fn a_node_survives_a_wrong_member() {
    let mut cluster = Cluster::led_by(majority(3), NodeId(1));
    cluster.request(NodeId(1), Request::Propose(1)).settle();
    let follower = Replica::new(NodeId(1), majority(3), OPTIONS);
    let lost = Replica::without_memory(NodeId(1), majority(3), OPTIONS, 8); // not started, so its life is 7
    let wrong_messages = wrong_messages();
    for before in [follower, cluster.node(NodeId(1)).clone(), lost] {
        for (one, two) in wrong_messages.iter().flat_map(|one| wrong_messages.iter().map(move |two| (one, two))) {
            let (mut node, mut out) = (before.clone(), Effects::new());
            for (from, message) in [(2, one), (3, two), (2, one)] {
                node.step(Event::Receive { from: NodeId(from), message: message.clone() }, &mut out);
            }
            let timers = [Timer::Heartbeat, Timer::Election].map(Event::Timeout);
            let requests = [Request::Propose(2), Request::Read(1)].map(Event::Request);
            timers.into_iter().chain(requests).for_each(|event| node.step(event, &mut out));
            assert!(out.sends.len() + out.sends_after_sync.len() + out.records.len() < 150, "{one:?} {two:?}");
            assert!(node.checkpoint().len() < 10, "{one:?} {two:?}");
        }
    }
}
