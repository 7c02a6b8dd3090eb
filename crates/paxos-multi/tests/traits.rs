//! Tests that the public types implement the standard traits that an importing program expects.

use std::error::Error;

use paxos_multi::{
    Driver, Replica,
    messages::{Bytes, multi::Refusal},
    process::{NodeId, NodeSet},
    quorums::Quorums,
};

#[test]
fn a_driver_shows_its_process_in_debug_output() {
    let quorums = Quorums::majority(NodeSet::first(1)).unwrap();
    let driver = Driver::new(NodeId(1), Replica::<u64>::shipped(NodeId(1), quorums), []);

    assert!(format!("{driver:?}").starts_with("Driver { id: NodeId(1), process: Replica {"));
}

#[test]
fn bytes_can_be_passed_as_a_slice() {
    assert_eq!(Bytes::from("state").as_ref(), b"state");
}

#[test]
fn a_refusal_is_an_error() {
    let error: Box<dyn Error> = Refusal::Busy.into();

    assert_eq!(error.to_string(), "busy, try again");
}
