//! Tests the learner's hash, which the model checker uses to tell states apart.

extern crate std;

use core::hash::{BuildHasher, BuildHasherDefault};
use std::hash::DefaultHasher;

use super::*;

fn hash(learner: &Learner<u64>) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(learner)
}

#[test]
fn the_hash_depends_on_the_node_from_which_a_learner_is_fetching() {
    let hash_with_source = |source| {
        let mut learner = loss_detecting_learner();
        learner.note_chosen_below(Slot(5));
        learner.fetch(NodeSet::only(source), &mut Effects::new());
        hash(&learner)
    };

    assert_ne!(hash_with_source(LEADER), hash_with_source(OTHER_NODE));
}

#[test]
fn the_hash_depends_on_the_sender_of_an_incoming_snapshot() {
    let hash_with_sender = |sender| {
        let mut learner = new_learner();
        receive(&mut learner, sender, Message::Snapshot(snapshot_part(Slot(5), 2, 0, b"a")));
        hash(&learner)
    };

    assert_ne!(hash_with_sender(LEADER), hash_with_sender(OTHER_NODE));
}

#[test]
fn the_hash_depends_on_the_receiver_of_an_outgoing_snapshot() {
    let hash_with_receiver = |receiver| {
        let mut learner = learner_with_slots(5);
        step(
            &mut learner,
            Event::Request(Request::Compact { upto: Slot(5), state: vec![7; MAX_PART_BYTES + 1].into() }),
        );
        receive(&mut learner, receiver, Message::Fetch { from: Slot(0), partial: None });
        hash(&learner)
    };

    assert_ne!(hash_with_receiver(LEADER), hash_with_receiver(OTHER_NODE));
}
