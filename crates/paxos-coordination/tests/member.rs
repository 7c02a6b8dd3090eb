//! The messages of three members, without faults. `paxos-models` simulates them with faults.

use std::collections::BTreeSet;

use paxos_coordination::{
    Call, Member, Message, Request,
    api::{PutRequest, PutResponse},
    decode,
};
use paxos_kv::{Options, Output};
use paxos_messages::multi;
use paxos_multi::Replica;
use paxos_process::{Effects, Event, EventOf, NodeId, NodeSet, Outgoing, Process as _};
use paxos_quorums::Quorums;

/// Gives these events to a node. Then each node in turn gets all its messages at once, until there are none. Returns all
/// messages that were sent, and the revisions in all answers.
fn run(members: &mut [Member], first: usize, events: Vec<EventOf<Member>>) -> (Vec<Message>, BTreeSet<i64>) {
    let (mut inboxes, mut sent, mut revisions) = (vec![Vec::new(); members.len()], Vec::new(), BTreeSet::new());
    inboxes[first] = events;
    for (node, from) in (0..members.len()).zip(NodeSet::first(3)).cycle().take(60) {
        let mut out = Effects::new();
        members[node].step_all(std::mem::take(&mut inboxes[node]), &mut out);
        for Outgoing { to, message } in out.sends.into_iter().chain(out.sends_after_sync) {
            to.iter()
                .for_each(|to| inboxes[usize::from(to.0) - 1].push(Event::Receive { from, message: message.clone() }));
            sent.push(message);
        }
        for output in out.outputs {
            if let Output::Answer { reply, .. } = output {
                revisions.insert(decode::<PutResponse>(&reply).unwrap().header.unwrap().revision);
            }
        }
    }
    assert!(inboxes.iter().all(Vec::is_empty));
    (sent, revisions)
}

fn put(id: u64) -> EventOf<Member> {
    let put = Call::Put(PutRequest { key: "key".into(), ..PutRequest::default() });
    Event::Request(paxos_kv::Request::client(id, Request::new(id, put).ask()))
}

#[test]
fn a_write_at_a_follower_needs_no_timer_and_one_heartbeat_without_an_answer() {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let member = |id| Member::new(Replica::new(id, quorums, paxos_multi::Options::default()), Options::default(), true);
    let mut members = [1, 2, 3].map(NodeId).map(member);
    run(&mut members, 0, vec![Event::Request(paxos_kv::Request::Campaign)]);
    assert_eq!(run(&mut members, 1, vec![put(1)]).1, BTreeSet::from([2])); // also opens the session

    let (sent, revisions) = run(&mut members, 1, vec![put(2)]);
    assert_eq!(revisions, BTreeSet::from([3]));
    assert_eq!(sent.iter().filter(|message| matches!(message, Message::News(_))).count(), 1);
    assert!(!sent.iter().any(|message| matches!(message, Message::Log(multi::Message::Alive { .. }))));
}
