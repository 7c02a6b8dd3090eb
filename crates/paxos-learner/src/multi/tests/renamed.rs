//! Tests that the deprecated names of renamed methods still work.

#![expect(deprecated)]

use super::*;

#[test]
fn the_old_names_of_note_chosen_below_show_a_learner_that_it_is_behind() {
    for note_chosen_below in [Learner::strive, Learner::note_commit_index] {
        let mut learner = new_learner();
        note_chosen_below(&mut learner, Slot(1));
        assert!(learner.is_behind());
    }
}

#[test]
fn the_old_names_of_mark_chosen_below_confirm_a_proposal() {
    for mark_chosen_below in [Learner::mark, Learner::commit_up_to] {
        let mut learner = new_learner();
        receive(&mut learner, LEADER, accept(BALLOTS[0], 0));

        mark_chosen_below(&mut learner, BALLOTS[0], Slot(1), &mut Effects::new());
        assert_eq!(learned_values(&learner), [Some(command(0))]);
    }
}

#[test]
fn the_old_name_of_learn_chosen_learns_a_value() {
    let mut learner = new_learner();
    learner.told(Slot(0), command(7), &mut Effects::new());
    assert_eq!(learned_values(&learner), [Some(command(7))]);
}

#[test]
fn the_old_name_of_learned_by_all_truncates_the_log() {
    let mut learner = Learner::new(quorums(), 100);
    learn(&mut learner, 0..5);
    step(&mut learner, Event::Request(Request::Compact { upto: Slot(5), state: Bytes::default() }));

    learner.everywhere(Slot(3));
    assert_eq!(learner.first(), Slot(3));
}
