//! The safety properties that are proved for `paxos-small`. Only the prover reads this file, and `invariants/basic.rs`
//! explains the notation.
//!
//! `SLOT` is an arbitrary slot, so the claims hold for every slot.

/// An entry in the *history*, which records every message sent, request received and output reported so far.
#[derive(Clone, PartialEq)]
enum Fact {
    Sent(NodeId, Message<V>),
    Requested(Request<V>),
    Reported(Output<V>),
}

#[history]
#[shown("a node has delivered {v} in {SLOT}")]
fn delivered(v: Entry<V>) -> bool {
    ever(|fact| fact == Fact::Reported(Output::Chosen { slot: SLOT, value: v }))
}

/// No two nodes deliver different values for the same slot.
#[claim]
#[uses(OnlyChosenIsLearned, OneValuePerBallot, ProposalsAreSafe)]
#[shown("Both {v} and {w} are delivered in {SLOT}.")]
fn Agreement() -> bool {
    all(|v: Entry<V>, w: Entry<V>| implies(delivered(v) && delivered(w), v == w))
}

/// Each time a node starts, it delivers slots 0, 1, 2 and so on, without gaps or duplicates.
#[claim]
#[uses(Bookkeeping)]
#[shown("The node delivers {SLOT} twice, or delivers a later slot first.")]
fn DeliveredInOrder(node: Node) -> bool {
    node.is_in_order
}
