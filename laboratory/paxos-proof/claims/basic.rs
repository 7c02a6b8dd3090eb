//! The safety properties that are proved for Basic Paxos. Only the prover reads this file, and `invariants/basic.rs`
//! explains the notation.

/// An entry in the *history*, which records every message sent, request received and output reported so far.
#[derive(Clone, PartialEq)]
enum Fact {
    Sent(NodeId, Message<V>),
    Requested(Request<V>),
    Reported(Output<V>),
}

#[history]
#[shown("a client has requested {v}")]
fn requested(v: V) -> bool {
    ever(|fact| fact == Fact::Requested(Request::Propose(v)))
}

#[history]
#[shown("a node has learned {v}")]
fn learned(v: V) -> bool {
    ever(|fact| fact == Fact::Reported(Output::Learned(v)))
}

#[history]
#[shown("a node has reported that nothing is chosen below {b}")]
fn found_nothing(b: Ballot) -> bool {
    ever(|fact| fact == Fact::Reported(Output::NothingChosen { below: b }))
}

#[history]
#[shown("{a} has sent Accepted {b} {v}")]
fn voted(a: NodeId, b: Ballot, v: V) -> bool {
    ever(|fact| fact == Fact::Sent(a, Message::Accepted { ballot: b, value: v }))
}

/// Whether a phase 2 quorum has voted for `v` in ballot `b`.
fn is_chosen_in(b: Ballot, v: V) -> bool {
    exists(|q: Quorum2| all(|a: NodeId| implies(q.contains(a), voted(a, b, v))))
}

/// All nodes learn the same value.
#[claim]
#[uses(OnlyChosenIsLearned, VotesWereProposed, OneValuePerBallot, ProposalsAreSafe)]
#[shown("Both {v} and {w} are learned.")]
fn Agreement() -> bool {
    all(|v: V, w: V| implies(learned(v) && learned(w), v == w))
}

/// A value is learned only if a client has requested it.
#[claim]
#[uses(OnlyChosenIsLearned, VotesWereProposed, ProposalsHaveAnOrigin)]
fn Validity() -> bool {
    all(|v: V| implies(learned(v), requested(v)))
}

/// Once a node has responded with `NothingChosen`, no value is ever chosen in a lower ballot.
#[claim]
#[uses(NothingMeansNothing)]
fn NothingIsChosenBelow() -> bool {
    all(|b: Ballot, c: Ballot, v: V| implies(found_nothing(b) && c < b, !is_chosen_in(c, v)))
}
