//! Tests which nodes receive which proposals, covering learners, batches, spared acceptors and changes of voters.

use paxos_messages::multi::Proposals;

use super::*;

const THIRD: NodeSet = NodeSet::only(NodeId(3));

/// The recipients of the messages that a leader retransmits at its next heartbeat.
fn repeats_to(proposer: &mut Proposer<char>) -> Vec<NodeSet> {
    step(proposer, Event::Timeout(Timer::Heartbeat)).sends.iter().map(|sent| sent.to).collect()
}

/// Majority quorums over nodes 2, 3 and 4.
fn other_voters() -> Quorums {
    Quorums::majority(NodeSet::first(4).without(NodeId(1))).unwrap()
}

#[test]
fn learners_get_the_proposals_but_elect_no_leader() {
    let learners = NodeSet::only(NodeId(8)).with(NodeId(9));
    let mut proposer = with_one_promise(WINDOW).with_learners(learners);
    let mut out = Effects::new();
    proposer.ask_again(&mut out);
    assert!(out.sends_after_sync.iter().all(|sent| sent.to.is_subset(quorums().members())));
    receive_all(&mut proposer, 9, answer(&[], 0));
    assert!(proposer.is_electing());
    receive_all(&mut proposer, 3, answer(&[], 0));
    assert_eq!(propose(&mut proposer).sends[0].to, quorums().members().union(learners));
}

#[test]
fn joined_proposals_fill_the_window_and_further_commands_are_refused() {
    let (mut proposer, mut out) = (leading(2), Effects::new());
    proposer.propose_all(['a', 'b', 'c'], &mut out);
    let proposals = Proposals::new(Slot(0), CURRENT, [command('a'), command('b')]).unwrap();
    let message = Message::AcceptAll { proposals, chosen: Slot(0) };
    assert_eq!(out.sends, [Outgoing { to: NodeSet::first(3), message }]);
    assert_eq!(out.outputs, [Output::Refused { value: 'c', why: Refusal::Busy }]);
    assert_eq!(proposer.proposed(Slot(1)), Some(&command('b')));
    learned(&mut proposer, 1);
    assert!(matches!(propose(&mut proposer).sends[0].message, Message::Accept { slot: Slot(2), .. }));
}

/// The leader resends even the last proposal, which isn't overdue, and exceeds its usual limit on retransmissions.
#[test]
fn after_a_silence_all_acceptors_get_all_proposals() {
    let mut proposer = leading(WINDOW);
    proposer.spare(THIRD);
    (0..AGAIN).for_each(|_| assert_eq!(propose(&mut proposer).sends[0].to, NodeSet::first(2)));
    assert_eq!(repeats_to(&mut proposer), []);
    propose(&mut proposer);
    assert_eq!(repeats_to(&mut proposer), [NodeSet::first(3); AGAIN + 1]);
    assert_eq!(proposer.selected(), None);
}

#[test]
fn a_leader_is_patient_only_while_proposals_are_overdue() {
    let mut proposer = leading(WINDOW);
    propose(&mut proposer);
    (0..20).for_each(|_| _ = repeats_to(&mut proposer));
    learned(&mut proposer, 1);
    propose(&mut proposer);
    assert_eq!([1, 2].map(|_| repeats_to(&mut proposer).len()), [0, 1]);
}

/// The voters change at slot 2. The old ones know nothing about later slots, and the new ones know nothing about
/// earlier slots.
#[test]
fn before_a_change_a_leader_needs_both_quorums_and_fills_the_old_slots() {
    let mut proposer = electing(WINDOW);
    proposer.set_voters(quorums(), Some((Slot(2), other_voters())), NodeSet::first(4));
    receive_all(&mut proposer, 1, answer(&[], 0));
    receive_all(&mut proposer, 3, answer(&[], 0));
    assert!(proposer.is_electing(), "only one new voter has promised");
    assert_eq!(proposals(receive_all(&mut proposer, 4, answer(&[], 0))), [(0, Entry::Noop), (1, Entry::Noop)]);
    learned(&mut proposer, 2);
    assert!(!proposer.has_room(), "s2 has other voters");

    proposer.spare(THIRD);
    proposer.set_voters(other_voters(), None, NodeSet::first(5));
    assert_eq!(propose(&mut proposer).sends[0].to, NodeSet::first(5), "the new voters may need n3");
}

#[test]
fn a_leader_that_is_no_longer_a_voter_proposes_nothing() {
    let mut proposer = leading(WINDOW);
    let others = quorums().members().without(ME);
    proposer.set_voters(Quorums::majority(others).unwrap(), None, others);
    assert!(propose(&mut proposer).sends.is_empty());
}
