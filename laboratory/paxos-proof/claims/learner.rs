//! The safety properties that are proved for the Multi-Paxos learner, running in the node from `learner_node.rs`.
//!
//! `log.rs` defines `SLOT` and the predicates that are used here, and `invariants/basic.rs` explains the notation.

#[history]
#[shown("a node has delivered {v} in {SLOT}, or has told another node that it is chosen")]
fn delivered(v: Entry<V>) -> bool {
    ever(|fact| match fact {
        Fact::Reported(Output::Chosen { slot, value }) => slot == SLOT && value == v,
        Fact::Sent(_, Message::Learn { slot, value }) => slot == SLOT && value == v,
        _ => false,
    })
}

/// Whether `v` was proposed in a ballot that has a quorum of votes for `SLOT`, or whose leader has marked `SLOT` as
/// chosen. The claims in `roles.rs` imply that such a value is chosen.
fn is_confirmed(v: Entry<V>) -> bool {
    exists(|b: Ballot| proposed(b, v) && marked(b)) || is_chosen(v)
}

/// A learner delivers and sends only confirmed values.
#[claim]
#[uses(OnlyConfirmedIsLearned)]
fn OnlyChosenIsLearned() -> bool {
    all(|v: Entry<V>| implies(delivered(v), is_confirmed(v)))
}

/// A learner's log contains only confirmed values, even after `replay`.
#[claim]
#[uses(TalliesAreTrue, MarkWasSent, NothingOpenIsLearned)]
fn LogIsConfirmed(node: Node) -> bool {
    node.memory.learner.chosen(SLOT).is_none_or(|value| is_confirmed(value))
}

/// After it starts or `Learner::tell` is called, a learner delivers slots 0, 1, 2 and so on, without gaps or
/// duplicates.
#[claim]
#[uses(LogHasNoGap, NothingOpenIsLearned, TalliesHaveValues, TalliesAreApart)]
#[shown("The node delivers {SLOT} twice, or delivers a later slot first.")]
fn DeliveredInOrder(node: Node) -> bool {
    node.is_in_order && node.has_delivered == (SLOT < node.memory.learner.learned())
}
