//! The invariants from which the safety of Basic Paxos follows. Together they are *inductive*: if they all hold before
//! a step, they also hold after it.
//!
//! This file is written in Rust, but only the prover reads it. You can change it freely, because a mistake here can
//! make the proof fail but can never make it accept a false claim. The notation is as follows:
//!
//! - `all(|b: Ballot| …)` and `exists(…)` quantify over all values of the given types. `implies(x, y)` means `!x || y`.
//! - The *history* holds a `Fact` for every message, request and output so far. A `#[history]` function is true if any
//!   of these facts satisfies the closure passed to `ever`. `claims/basic.rs` defines more such functions.
//! - An `#[invariant]` that takes a `Node` must hold for every node. `memory` is the node's running replica, and `disk`
//!   is the replica that a restart would produce. `lost` is true if a record written since the last restart won't
//!   survive the next crash.
//! - `#[uses]` lists the other invariants that are needed to prove this one. `#[shown]` gives the text to print in a
//!   counterexample.
//!
//! By convention, `a` is an acceptor, `b`, `c` and `d` are ballots, `v` and `w` are values, and `q` is a quorum. The
//! idea of *leaving* a ballot and the form of `ProposalsAreSafe` come from Padon, Losa, Sagiv and Shoham, *Paxos Made
//! EPR* (OOPSLA 2017).

// ---- The history ----

#[history]
#[shown("Prepare {b} was sent")]
fn opened(b: Ballot) -> bool {
    ever(|fact| matches!(fact, Fact::Sent(_, Message::Prepare { ballot }) if ballot == b))
}

#[history]
#[shown("{a} has sent Promise {b}")]
fn reported_nothing(a: NodeId, b: Ballot) -> bool {
    ever(|fact| fact == Fact::Sent(a, Message::Promise { ballot: b, accepted: None }))
}

#[history]
#[shown("{a} has sent Promise {b} voted {v} in {c}")]
fn reported(a: NodeId, b: Ballot, c: Ballot, v: V) -> bool {
    ever(|fact| fact == Fact::Sent(a, Message::Promise { ballot: b, accepted: Some(Vote { ballot: c, value: v }) }))
}

/// An acceptor has *left* a ballot once it has sent a promise for a higher one.
#[history]
#[shown("{a} has promised a ballot higher than {c}")]
fn has_left(a: NodeId, c: Ballot) -> bool {
    ever(|fact| matches!(fact, Fact::Sent(from, Message::Promise { ballot, .. }) if from == a && c < ballot))
}

#[history]
#[shown("Accept {b} {v} was sent")]
fn proposed(b: Ballot, v: V) -> bool {
    ever(|fact| matches!(fact, Fact::Sent(_, Message::Accept { ballot, value }) if ballot == b && value == v))
}

#[history]
#[shown("Learn {v} was sent")]
fn announced(v: V) -> bool {
    ever(|fact| matches!(fact, Fact::Sent(_, Message::Learn { value }) if value == v))
}

fn is_chosen(v: V) -> bool {
    exists(|b: Ballot| is_chosen_in(b, v))
}

/// Whether acceptor `a` has left every ballot below `b`, and hasn't voted in any ballot between that of `vote` and `b`.
fn has_no_vote_between(a: NodeId, vote: Option<Vote<V>>, b: Ballot) -> bool {
    all(|d: Ballot, w: V| {
        implies(d < b, has_left(a, d) && implies(voted(a, d, w), vote.is_some_and(|vote| d <= vote.ballot)))
    })
}

// ---- Invariants about messages ----

/// Once a value is proposed, no lower ballot can choose a different one. This is the key invariant.
#[invariant]
#[uses(HighestVoteIsKnown, PromisesTellTheTruth, VotesWereProposed, OneValuePerBallot, PromisesAreKept, MemoryIsOnDisk)]
#[shown("{value} is proposed in {ballot}, but the quorum {quorum} can still choose {other} in {lower}.")]
// ANCHOR: safe
fn ProposalsAreSafe() -> bool {
    all(|ballot: Ballot, value: V, lower: Ballot, other: V, quorum: Quorum2| {
        implies(proposed(ballot, value) && lower < ballot && other != value, never_chooses(quorum, lower, other))
    })
}

fn never_chooses(quorum: Quorum2, lower: Ballot, other: V) -> bool {
    exists(|node: NodeId| quorum.contains(node) && has_left(node, lower) && !voted(node, lower, other))
}
// ANCHOR_END: safe

#[invariant]
#[uses(BallotsAreUsedOnce)]
#[shown("Both {v} and {w} are proposed in {b}.")]
fn OneValuePerBallot() -> bool {
    all(|b: Ballot, v: V, w: V| implies(proposed(b, v) && proposed(b, w), v == w))
}

#[invariant]
fn VotesWereProposed() -> bool {
    all(|a: NodeId, b: Ballot, v: V| implies(voted(a, b, v), proposed(b, v)))
}

/// A promise reports a real proposal from a lower ballot, and doesn't hide any later vote.
#[invariant]
#[uses(PromisesAreKept, VotesAreRemembered, AVoteIsAPromise, MemoryIsOnDisk)]
#[shown("{a}'s promise for {b} does not correctly report its highest vote below that ballot.")]
fn PromisesTellTheTruth() -> bool {
    all(|a: NodeId, b: Ballot| implies(reported_nothing(a, b), opened(b) && has_no_vote_between(a, None, b)))
        && all(|a: NodeId, b: Ballot, c: Ballot, v: V| {
            let is_last = has_no_vote_between(a, Some(Vote { ballot: c, value: v }), b);
            implies(reported(a, b, c, v), opened(b) && proposed(c, v) && c < b && is_last)
        })
}

#[invariant]
#[uses(CountedVotesWereCast, VotesWereProposed, ProposalsHaveAnOrigin)]
#[shown("{v} is learned, but no quorum has voted for it in one ballot.")]
fn OnlyChosenIsLearned() -> bool {
    all(|v: V| implies(announced(v) || learned(v), is_chosen(v)))
}

/// Once a node has responded with `NothingChosen`, no lower ballot can choose a value.
#[invariant]
#[uses(HighestVoteIsKnown, PromisesTellTheTruth, PromisesAreKept, MemoryIsOnDisk)]
#[shown("A node reports that nothing is chosen below {b}, but the quorum {q} can still choose {w} in {c}.")]
fn NothingMeansNothing() -> bool {
    all(|b: Ballot, c: Ballot, w: V, q: Quorum2| implies(found_nothing(b) && c < b, never_chooses(q, c, w)))
}

/// Every proposal has a value that a client requested and a ballot that was opened with `Prepare`. The fast ballot of
/// Fast Paxos is never opened.
#[invariant]
#[uses(HighestVoteIsKnown, PromisesTellTheTruth, Bookkeeping)]
fn ProposalsHaveAnOrigin() -> bool {
    !opened(Ballot::FAST) && all(|b: Ballot, v: V| implies(proposed(b, v), opened(b) && requested(v)))
}

// ---- Invariants about each node ----

/// For every promise that a node has sent, its disk holds that promise or a higher one.
#[invariant]
#[uses(MemoryIsOnDisk, AVoteIsAPromise)]
#[shown("The node has promised a ballot higher than {c}, but no such promise is on its disk.")]
fn PromisesAreKept(node: Node) -> bool {
    all(|c: Ballot| implies(has_left(node.id, c), Some(c) < node.disk.acceptor.promised))
}

/// For every vote that a node has sent, its disk holds that vote or a higher one.
#[invariant]
#[uses(MemoryIsOnDisk, AVoteIsAPromise)]
#[shown("The node has voted in {b}, but neither this vote nor a higher one is on its disk.")]
fn VotesAreRemembered(node: Node) -> bool {
    let stored = node.disk.acceptor.accepted;
    all(|b: Ballot, v: V| implies(voted(node.id, b, v), stored.is_some_and(|vote| b <= vote.ballot)))
}

/// A stored vote is for a real proposal, and its ballot is no higher than the stored promise.
#[invariant]
#[uses(MemoryIsOnDisk)]
fn AVoteIsAPromise(node: Node) -> bool {
    is_vote_promised(node.memory.acceptor) && is_vote_promised(node.disk.acceptor)
}

fn is_vote_promised(acceptor: Acceptor<V>) -> bool {
    acceptor.accepted.is_none_or(|vote| proposed(vote.ballot, vote.value) && Some(vote.ballot) <= acceptor.promised)
}

/// Unless a record is lost, a restart restores the same promise, vote and last opened ballot.
#[invariant]
#[uses(AVoteIsAPromise)]
fn MemoryIsOnDisk(node: Node) -> bool {
    let Node { memory, disk, lost, .. } = node;
    disk.proposer.opened <= memory.proposer.opened
        && (lost || memory.acceptor == disk.acceptor && memory.proposer.opened == disk.proposer.opened)
}

/// A node's disk holds a ballot at least as high as any that it has opened, and nothing is proposed in a ballot while
/// its election is in progress.
#[invariant]
#[uses(MemoryIsOnDisk, ProposalsHaveAnOrigin, Bookkeeping)]
fn BallotsAreUsedOnce(node: Node) -> bool {
    let Node { id, memory, disk, .. } = node;
    let is_electing = matches!(memory.proposer.stage, Stage::Electing { .. });
    all(|b: Ballot| implies(opened(b) && b.node == id, Some(b) <= disk.proposer.opened))
        && memory.proposer.opened.is_none_or(|b| b.node == id && b != Ballot::FAST)
        && disk.proposer.opened.is_none_or(|b| b.node == id && b != Ballot::FAST)
        && all(|v: V| implies(is_electing, memory.proposer.opened.is_none_or(|b| !proposed(b, v))))
}

/// During an election, no acceptor that has promised has voted in a ballot between `highest` and the current one.
#[invariant]
#[uses(PromisesTellTheTruth, PromisesAreKept, MemoryIsOnDisk, Bookkeeping)]
fn HighestVoteIsKnown(node: Node) -> bool {
    match (node.memory.proposer.stage, node.memory.proposer.opened) {
        (Stage::Electing { promised_by, highest }, Some(b)) => {
            all(|a: NodeId| implies(promised_by.contains(a), has_no_vote_between(a, highest, b)))
                && highest.is_none_or(|vote| proposed(vote.ballot, vote.value) && vote.ballot < b)
        }
        _ => true,
    }
}

/// A learner counts only votes that were really cast, and stores only a chosen value.
#[invariant]
#[uses(OnlyChosenIsLearned, VotesWereProposed, ProposalsHaveAnOrigin, Bookkeeping)]
fn CountedVotesWereCast(node: Node) -> bool {
    let learner = node.memory.learner;
    all(|a: NodeId, b: Ballot, v: V| {
        let voters = learner.voters.get(&Vote { ballot: b, value: v });
        implies(voters.is_some_and(|voters| voters.contains(a)), voted(a, b, v))
    }) && learner.learned.is_none_or(|v| is_chosen(v))
}

/// A node's fields are consistent with each other, and a restart produces an idle proposer and an empty learner.
#[invariant]
fn Bookkeeping(node: Node) -> bool {
    let Replica { proposer, learner, .. } = node.memory;
    let restarted = node.disk;
    proposer.id == node.id
        && (proposer.stage == Stage::Idle || proposer.opened.is_some())
        && (proposer.outbid.is_none() || proposer.opened < proposer.outbid)
        && !matches!(proposer.pending, PendingRequest::Propose(v) if !requested(v))
        && !matches!(proposer.stage, Stage::Proposing { elected_by } if !proposer.quorums.is_phase1(elected_by))
        && (learner.learned.is_none() || learner.voters.is_empty())
        && restarted.proposer.id == node.id
        && restarted.proposer.stage == Stage::Idle
        && restarted.proposer.pending == PendingRequest::Nothing
        && restarted.proposer.outbid.is_none()
        && restarted.learner.learned.is_none()
        && restarted.learner.voters.is_empty()
}
