//! The claim about `Ballot::above` that all four proofs rely on. They treat ballots as opaque values, whereas this
//! proof sees a ballot's real fields. `invariants/basic.rs` explains the notation.

/// A new ballot is higher than the given one, belongs to the node that created it, and is not the fast ballot of Fast
/// Paxos.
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
