//! Tests when a learner considers a value chosen, and in which ballot.

use paxos_learner::{
    messages::{
        Ballot, Slot,
        multi::{Entry, Message, SnapshotPart},
    },
    multi::Learner,
    process::{Effects, Event, NodeId, NodeSet, Process},
    quorums::Quorums,
};

/// The sizes of the phase 1 and phase 2 quorums among five acceptors. With majorities, both phases use the same
/// quorums, so only flexible quorums can show whether a learner checks the right kind.
const QUORUM_SIZES: [(u8, u8); 2] = [(4, 2), (2, 4)];
const BALLOT: Ballot = ballot(2);

const fn ballot(round: u64) -> Ballot {
    Ballot { round, node: NodeId(1) }
}

/// Delivers `message` from node `from` and discards the effects.
fn receive<L: Process>(learner: &mut L, from: u8, message: L::Message) {
    learner.step(Event::Receive { from: NodeId(from), message }, &mut Effects::new());
}

fn accept(ballot: Ballot, slot: Slot) -> Message<char> {
    Message::Accept { ballot, slot, value: Entry::Command('a'), chosen: Slot(0) }
}

#[test]
fn a_single_decree_learner_learns_once_a_phase_2_quorum_has_voted() {
    use paxos_learner::{messages::single::Message, single::Learner};

    for (phase1_size, phase2_size) in QUORUM_SIZES {
        let quorums = Quorums::flexible(NodeSet::first(5), phase1_size, phase2_size).unwrap();
        let mut learner = Learner::new(NodeId(1), quorums);

        // Nodes 1, 2 and so on vote in turn, so the count is also the voter's ID.
        for vote_count in 1..=phase2_size {
            receive(&mut learner, vote_count, Message::Accepted { ballot: BALLOT, value: 'a' });
            assert_eq!(learner.learned().is_some(), vote_count == phase2_size, "{vote_count} of {phase2_size} votes");
        }
    }
}

#[test]
fn a_multi_paxos_learner_learns_once_a_phase_2_quorum_has_voted() {
    for (phase1_size, phase2_size) in QUORUM_SIZES {
        let quorums = Quorums::flexible(NodeSet::first(5), phase1_size, phase2_size).unwrap();
        let mut learner = Learner::new(quorums, 0);
        receive(&mut learner, 1, accept(BALLOT, Slot(0)));

        for vote_count in 1..=phase2_size {
            receive(&mut learner, vote_count, Message::Accepted { ballot: BALLOT, slot: Slot(0) });
            assert_eq!(
                learner.chosen(Slot(0)).is_some(),
                vote_count == phase2_size,
                "{vote_count} of {phase2_size} votes"
            );
        }
    }
}

/// A learner that has learned one slot for each of `sources`: from the votes of that ballot, or from a `Learn` if it is
/// `None`.
fn learner_with_sources(sources: &[Option<Ballot>]) -> Learner<char> {
    let mut learner = Learner::new(Quorums::majority(NodeSet::first(3)).unwrap(), 0);
    for source in sources {
        let slot = learner.learned();
        if let Some(ballot) = *source {
            receive(&mut learner, 1, accept(ballot, slot));
            receive(&mut learner, 1, Message::Accepted { ballot, slot });
            receive(&mut learner, 2, Message::Accepted { ballot, slot });
        } else {
            receive(&mut learner, 2, Message::Learn { slot, value: Entry::Command('a') });
        }
        assert_eq!(learner.learned(), slot.next());
    }
    learner
}

/// A leader relies on `is_chosen_in` to decide whether it may call `Proposer::learned_own`, which doesn't compare the
/// chosen values with the leader's own.
#[test]
fn slots_are_chosen_in_a_ballot_only_if_every_one_of_them_is() {
    let possible_sources = [Some(BALLOT), Some(ballot(1)), Some(ballot(3)), None];

    // Try every combination of sources for three slots. Each base-4 digit of `pattern` selects one source.
    for pattern in 0..4 * 4 * 4 {
        let sources =
            [possible_sources[pattern % 4], possible_sources[pattern / 4 % 4], possible_sources[pattern / 16]];
        let learner = learner_with_sources(&sources);

        for first in 0..sources.len() {
            let expected = sources[first..].iter().all(|source| *source == Some(BALLOT));
            assert_eq!(learner.is_chosen_in(BALLOT, Slot(first as u64)), expected, "{sources:?} from s{first}");
        }
    }
}

#[test]
fn slots_in_a_snapshot_are_not_known_to_be_chosen_in_any_ballot() {
    let mut learner = learner_with_sources(&[Some(BALLOT)]);
    let part = SnapshotPart { upto: Slot(2), total: 1, offset: 0, part: b"x"[..].into() };
    receive(&mut learner, 2, Message::Snapshot(part));

    assert_eq!(learner.learned(), Slot(2));
    assert!(!learner.is_chosen_in(BALLOT, Slot(1)));
}
