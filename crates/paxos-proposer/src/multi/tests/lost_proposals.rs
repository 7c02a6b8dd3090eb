//! Tests `Proposer::retransmit_lost`, which uses the votes to tell lost proposals from delayed ones. A proposal is
//! *overtaken* if a later one gets a quorum first.

use super::*;

const NO_VOTES: NodeSet = NodeSet::EMPTY;
const QUORUM: NodeSet = NodeSet::first(2);
const ALL_NODES: NodeSet = NodeSet::first(3);

/// A leader that has just proposed a command in each of the first `count` slots.
fn leader_with_proposals(count: usize) -> Proposer<char> {
    let mut proposer = new_leader(WINDOW);
    for _ in 0..count {
        propose(&mut proposer);
    }
    proposer
}

/// Lets one heartbeat interval pass, with `voters[n]` as the voters in slot n. Returns the slot and the recipients of
/// each retransmitted proposal.
fn tick(proposer: &mut Proposer<char>, voters: &[NodeSet]) -> Vec<(u64, NodeSet)> {
    let mut out = Effects::new();
    proposer.retransmit_lost(|slot| voters[slot.0 as usize], &mut out);

    let slot_and_recipients = |sent: Outgoing<_>| match sent.message {
        Message::Accept { ballot: CURRENT_BALLOT, slot, value: Entry::Command('m'), .. } => (slot.0, sent.to),
        other => panic!("{other:?} is not one of the leader's proposals"),
    };
    out.sends.into_iter().map(slot_and_recipients).collect()
}

/// The proposals may only be queued on a slow link, where copies of all of them would lengthen the queue.
#[test]
fn leader_without_votes_retransmits_only_its_first_and_last_proposal() {
    let mut proposer = leader_with_proposals(4);

    assert_eq!(tick(&mut proposer, &[NO_VOTES; 4]), [], "the proposals haven't waited for a whole interval");
    assert_eq!(tick(&mut proposer, &[NO_VOTES; 4]), [(0, ALL_NODES), (3, ALL_NODES)]);
}

#[test]
fn leader_without_votes_backs_off_exponentially() {
    let mut proposer = leader_with_proposals(1);

    let retry_intervals: Vec<_> = (0..20).filter(|_| !tick(&mut proposer, &[NO_VOTES]).is_empty()).collect();
    assert_eq!(retry_intervals, [1, 2, 4, 8, 16]);
}

#[test]
fn leader_retransmits_nothing_while_slots_are_chosen_in_order() {
    let mut proposer = leader_with_proposals(4);

    for chosen_below in 0..=4 {
        report_chosen_below(&mut proposer, chosen_below);
        assert_eq!(tick(&mut proposer, &[NO_VOTES; 4]), [], "{chosen_below} slots are chosen");
    }
}

#[test]
fn overtaken_proposals_are_retransmitted_to_acceptors_that_have_not_voted() {
    let mut proposer = leader_with_proposals(5);
    let mut voters = [NO_VOTES; 5];
    tick(&mut proposer, &voters);

    voters[1] = NodeSet::only(PROPOSER_ID);
    voters[2] = QUORUM;
    assert_eq!(tick(&mut proposer, &voters), [], "the network may only have reordered the votes");

    // Votes are still arriving, so there is no reason to think that the proposal for slot 4 is lost.
    voters[3] = QUORUM;
    assert_eq!(tick(&mut proposer, &voters), [(0, ALL_NODES), (1, ALL_NODES.without(PROPOSER_ID))]);
}

/// If the first slot has a quorum but isn't learned, the leader's own node has missed the proposal. Later slots may
/// just be waiting for the first one.
#[test]
fn proposal_with_a_quorum_is_retransmitted_only_in_the_first_unlearned_slot() {
    let mut proposer = leader_with_proposals(3);
    let voters = [ALL_NODES.without(PROPOSER_ID); 3];
    report_chosen_below(&mut proposer, 1);

    let retransmitted: Vec<_> = (0..3).flat_map(|_| tick(&mut proposer, &voters)).collect();
    assert_eq!(retransmitted, [(1, NodeSet::only(PROPOSER_ID))]);
}

#[test]
fn proposal_with_all_votes_is_not_retransmitted() {
    let mut proposer = leader_with_proposals(1);

    for _ in 0..4 {
        assert_eq!(tick(&mut proposer, &[ALL_NODES]), []);
    }
}

/// A *thrifty* leader sends its proposals to only a quorum, so the acceptor that it has skipped needs all of them.
#[test]
fn stalled_thrifty_leader_retransmits_every_proposal() {
    let mut proposer = new_leader(WINDOW);
    proposer.skip_acceptors(ALL_NODES.difference(QUORUM));
    for _ in 0..3 {
        propose(&mut proposer);
    }

    assert_eq!(tick(&mut proposer, &[NO_VOTES; 3]), []);
    assert_eq!(proposer.thrifty_recipients(), Some(QUORUM));

    assert_eq!(tick(&mut proposer, &[NO_VOTES; 3]), [(0, ALL_NODES), (1, ALL_NODES), (2, ALL_NODES)]);
    assert_eq!(proposer.thrifty_recipients(), None);
}
