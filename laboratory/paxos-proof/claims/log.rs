//! The definitions that the `roles` and `learner` proofs share. They describe the *history* of a Multi-Paxos log, which
//! is everything that has happened so far. `invariants/basic.rs` explains the notation.
//!
//! `SLOT` is an arbitrary slot, so whatever is proved about it holds for every slot.

/// An entry in the history.
#[derive(Clone)]
enum Fact {
    Sent(NodeId, Message<V>),
    Requested(Request<V>),
    Reported(Output<V>),
    Written(Record<V>),
    /// A node has wrongly told its proposer that a value is chosen.
    Misled,
    /// A node's application expects deliveries to restart from slot 0.
    BeginsAgain,
}

#[history]
#[shown("{v} is proposed in {b} for {SLOT}")]
fn proposed(b: Ballot, v: Entry<V>) -> bool {
    ever(|fact| match fact {
        Fact::Sent(_, Message::Accept { ballot, slot, value, .. }) => ballot == b && slot == SLOT && value == v,
        Fact::Sent(_, Message::AcceptAll { proposals, .. }) => proposals.ballot() == b && proposals.get(SLOT) == Some(v),
        _ => false,
    })
}

#[history]
#[shown("{a} has voted in {b} for {SLOT}")]
fn voted(a: NodeId, b: Ballot) -> bool {
    ever(|fact| match fact {
        Fact::Sent(by, Message::Accepted { ballot, slot }) => by == a && ballot == b && slot == SLOT,
        Fact::Sent(by, Message::AcceptedAll { ballot, from, until }) => {
            by == a && ballot == b && from <= SLOT && SLOT < until
        }
        _ => false,
    })
}

/// Whether the leader of `b` has sent a *mark* above `SLOT`. A mark reports that all slots below it are chosen.
#[history]
#[shown("the leader of {b} has marked {SLOT} as chosen")]
fn marked(b: Ballot) -> bool {
    ever(|fact| match fact {
        Fact::Sent(_, Message::Accept { ballot, chosen, .. }) => ballot == b && SLOT < chosen,
        Fact::Sent(_, Message::AcceptAll { proposals, chosen }) => proposals.ballot() == b && SLOT < chosen,
        Fact::Sent(_, Message::Heartbeat { ballot, chosen, .. }) => ballot == b && SLOT < chosen,
        _ => false,
    })
}

/// Whether the batch's value for `SLOT`, if it has one, was really proposed.
fn are_proposed(proposals: Proposals<V>) -> bool {
    proposals.get(SLOT).is_none_or(|value| proposed(proposals.ballot(), value))
}

/// Whether a phase 2 quorum has voted in a ballot in which `v` was proposed.
fn is_chosen(v: Entry<V>) -> bool {
    exists(|b: Ballot, q: Quorum2| proposed(b, v) && all(|a: NodeId| implies(q.contains(a), voted(a, b))))
}

/// Makes an arbitrary choice. The prover explores both outcomes.
fn either() -> bool {
    any(|answer: bool| answer)
}
