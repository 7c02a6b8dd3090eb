//! What is proved about the small log. `SLOT` is any slot, so the claims hold for each one.

/// What the history records.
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

/// Two nodes never deliver different values in one slot.
#[claim]
#[uses(OnlyChosenIsLearned, OneValuePerBallot, ProposalsAreSafe)]
#[shown("Both {v} and {w} are delivered in {SLOT}.")]
fn Agreement() -> bool {
    all(|v: Entry<V>, w: Entry<V>| implies(delivered(v) && delivered(w), v == w))
}

/// After each start, a node delivers the slots 0, 1, 2 and so on.
#[claim]
#[uses(Bookkeeping)]
#[shown("The node delivers {SLOT} twice, or delivers a later slot first.")]
fn DeliveredInOrder(node: Node) -> bool {
    node.is_in_order
}
