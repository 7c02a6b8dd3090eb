//! What is proved about the learner of a log, in the node of `learner_node.rs`.

#[history]
#[shown("a node has delivered {v} in {SLOT}, or has told another node that it is chosen")]
fn delivered(v: Entry<V>) -> bool {
    ever(|fact| match fact {
        Fact::Reported(Output::Chosen { slot, value }) => slot == SLOT && value == v,
        Fact::Sent(_, Message::Learn { slot, value }) => slot == SLOT && value == v,
        _ => false,
    })
}

/// The value has a quorum of votes, or a mark, in a ballot in which it was proposed. By the claims of `roles.rs`, it is
/// chosen.
fn is_confirmed(v: Entry<V>) -> bool {
    exists(|b: Ballot| proposed(b, v) && marked(b)) || is_chosen(v)
}

/// A learner delivers and sends only confirmed values.
#[claim]
#[uses(OnlyConfirmedIsLearned)]
fn OnlyChosenIsLearned() -> bool {
    all(|v: Entry<V>| implies(delivered(v), is_confirmed(v)))
}

/// Its log has only confirmed values, also after `replay`.
#[claim]
#[uses(TalliesAreTrue, MarkWasSent, NothingOpenIsLearned)]
fn LogIsConfirmed(node: Node) -> bool {
    node.memory.learner.chosen(SLOT).is_none_or(|value| is_confirmed(value))
}

/// From its start or from `tell` on, it delivers the slots 0, 1, 2 and so on.
#[claim]
#[uses(LogHasNoGap, NothingOpenIsLearned, TalliesHaveValues, TalliesAreApart)]
#[shown("The node delivers {SLOT} twice, or delivers a later slot first.")]
fn DeliveredInOrder(node: Node) -> bool {
    node.is_in_order && node.has_delivered == (SLOT < node.memory.learner.learned())
}
