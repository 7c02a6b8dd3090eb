//! The safety properties that are proved for the Multi-Paxos acceptor and proposer, running in the node from
//! `roles_node.rs`.
//!
//! `log.rs` defines `SLOT` and the predicates that are used here, and `invariants/basic.rs` explains the notation.

#[history]
#[shown("a node has wrongly told its proposer that a value is chosen, or has sent a mark without telling it")]
fn misled() -> bool {
    ever(|fact| matches!(fact, Fact::Misled))
}

/// A slot never has two chosen values, even if a node gives its proposer false information.
#[claim]
#[uses(OneValuePerBallot, ProposalsAreSafe, PagesTellTheTruth)]
fn Agreement() -> bool {
    all(|v: Entry<V>, w: Entry<V>| implies(is_chosen(v) && is_chosen(w), v == w))
}

/// If a leader has marked a slot as chosen, then its proposal for that slot is chosen, so a learner may learn it. This
/// assumes that no node has misled its proposer.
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

/// Every vote on disk is for a real proposal, so a learner that shares the disk may treat the record as that proposal.
#[claim]
#[uses(RecordsHaveAnOrigin)]
fn OnlyProposalsAreWritten() -> bool {
    all(|b: Ballot, v: Entry<V>| implies(has_vote_record(b, v), proposed(b, v)))
}
