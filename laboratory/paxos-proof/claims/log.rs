//! The history of a log, for the proofs `roles` and `learner`. `SLOT` is any slot.

#[derive(Clone)]
enum Fact {
    Sent(NodeId, Message<V>),
    Requested(Request<V>),
    Reported(Output<V>),
    Written(Record<V>),
    /// A node has told its proposer that a value is chosen, but it is not.
    Misled,
    /// The application of a node expects slot 0 again.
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

/// A mark says that all slots below it are chosen.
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

fn are_proposed(proposals: Proposals<V>) -> bool {
    proposals.get(SLOT).is_none_or(|value| proposed(proposals.ballot(), value))
}

/// A quorum has voted in a ballot in which the value was proposed.
fn is_chosen(v: Entry<V>) -> bool {
    exists(|b: Ballot, q: Quorum2| proposed(b, v) && all(|a: NodeId| implies(q.contains(a), voted(a, b))))
}

/// One path gets each answer.
fn either() -> bool {
    any(|answer: bool| answer)
}
