//! What both proofs assume about `Ballot::above`. Here, a ballot has its real fields.

/// A new ballot is higher than the last one, belongs to its node, and is not the fast ballot.
#[claim]
#[shown("A new ballot is not higher than the given one, or does not belong to the node that created it.")]
fn BallotsGrow() -> bool {
    all(|seen: Ballot, node: NodeId| {
        let is_unsigned = 0 <= seen.round && 0 <= seen.node && 0 <= node;
        implies(is_unsigned, grows(None, node) && grows(Some(seen), node))
    })
}

fn grows(seen: Option<Ballot>, node: NodeId) -> bool {
    Ballot::above(seen, node).is_none_or(|new| seen < Some(new) && new.node == node && new != Ballot::FAST)
}
