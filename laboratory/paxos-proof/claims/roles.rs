//! What is proved about the acceptor and the proposer of a log, in the node of `roles_node.rs`.

#[history]
#[shown("a node has wrongly told its proposer that a value is chosen, or has sent a mark without telling it")]
fn misled() -> bool {
    ever(|fact| matches!(fact, Fact::Misled))
}

/// A slot never has two chosen values, even if a node misleads its proposer.
#[claim]
#[uses(OneValuePerBallot, ProposalsAreSafe, PagesTellTheTruth)]
fn Agreement() -> bool {
    all(|v: Entry<V>, w: Entry<V>| implies(is_chosen(v) && is_chosen(w), v == w))
}

/// A learner may take a proposal of the ballot that has marked its slot.
#[claim]
#[uses(MarksAreTrue)]
fn MarkedIsChosen() -> bool {
    all(|b: Ballot, v: Entry<V>| implies(marked(b) && proposed(b, v), misled() || is_chosen(v)))
}

#[history]
#[shown("a record contains a vote for {v} in {SLOT}, cast in {b}")]
fn has_vote_record(b: Ballot, v: Entry<V>) -> bool {
    ever(|fact| match fact {
        Fact::Written(Record::Accepted(slot, vote)) => slot == SLOT && vote.ballot == b && vote.value == v,
        Fact::Written(Record::AcceptedAll(proposals)) => proposals.ballot() == b && proposals.get(SLOT) == Some(v),
        _ => false,
    })
}

/// A learner on the same disk may take the record of a vote for a proposal.
#[claim]
#[uses(RecordsHaveAnOrigin)]
fn OnlyProposalsAreWritten() -> bool {
    all(|b: Ballot, v: Entry<V>| implies(has_vote_record(b, v), proposed(b, v)))
}
