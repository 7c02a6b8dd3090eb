//! The invariants from which the safety of `paxos-small` follows. Read `basic.rs` first. It explains the notation, and
//! most of its invariants reappear here under the same names.
//!
//! The invariants refer to a single arbitrary slot, `SLOT`, and therefore hold for every slot. They must also hold
//! before each iteration of a loop, unless `#[not_during]` names the function that contains the loop.

// ---- The history ----

#[history]
#[shown("Prepare {b} was sent")]
fn opened(b: Ballot) -> bool {
    ever(|fact| matches!(fact, Fact::Sent(_, Message::Prepare { ballot, .. }) if ballot == b))
}

/// Whether the `Prepare` for `b` starts after `SLOT`, and so doesn't request the votes in that slot.
#[history]
#[shown("Prepare {b} covers only slots after {SLOT}")]
fn skipped(b: Ballot) -> bool {
    ever(|fact| matches!(fact, Fact::Sent(_, Message::Prepare { ballot, first }) if ballot == b && SLOT < first))
}

#[history]
#[shown("{a} has sent Promise {b}")]
fn promised(a: NodeId, b: Ballot) -> bool {
    ever(|fact| matches!(fact, Fact::Sent(from, Message::Promise { ballot, .. }) if from == a && ballot == b))
}

#[history]
#[shown("{a} has sent Promise {b} without a vote in {SLOT}")]
fn reported_nothing(a: NodeId, b: Ballot) -> bool {
    ever(|fact| match fact {
        Fact::Sent(from, Message::Promise { ballot, votes }) => from == a && ballot == b && !votes.contains_key(&SLOT),
        _ => false,
    })
}

#[history]
#[shown("{a} has sent Promise {b} ({SLOT} {v} in {c})")]
fn reported(a: NodeId, b: Ballot, c: Ballot, v: Entry<V>) -> bool {
    ever(|fact| match fact {
        Fact::Sent(from, Message::Promise { ballot, votes }) => {
            from == a && ballot == b && votes.get(&SLOT) == Some(&Vote { ballot: c, value: v })
        }
        _ => false,
    })
}

#[history]
#[shown("{a} has promised a ballot higher than {c}")]
fn has_left(a: NodeId, c: Ballot) -> bool {
    ever(|fact| matches!(fact, Fact::Sent(from, Message::Promise { ballot, .. }) if from == a && c < ballot))
}

#[history]
#[shown("Accept {b} {SLOT} {v} was sent")]
fn proposed(b: Ballot, v: Entry<V>) -> bool {
    ever(
        |fact| matches!(fact, Fact::Sent(_, message) if message == Message::Accept { ballot: b, slot: SLOT, value: v }),
    )
}

/// Whether `a` has voted for `SLOT` in `b`. `Accepted` doesn't carry the value, and the proposal can be retransmitted
/// later, so the invariants refer to both this and `proposed`.
#[history]
#[shown("{a} has sent Accepted {b} {SLOT}")]
fn voted(a: NodeId, b: Ballot) -> bool {
    ever(|fact| fact == Fact::Sent(a, Message::Accepted { ballot: b, slot: SLOT }))
}

/// Whether the leader of `b` has sent a heartbeat that *marks* `SLOT`, that is, reports it as chosen.
#[history]
#[shown("Heartbeat {b} has marked {SLOT} as chosen")]
fn marked(b: Ballot) -> bool {
    ever(|fact| match fact {
        Fact::Sent(_, Message::Heartbeat { ballot, chosen_below }) => ballot == b && SLOT < chosen_below,
        _ => false,
    })
}

#[history]
#[shown("Learn {SLOT} {v} was sent")]
fn announced(v: Entry<V>) -> bool {
    ever(|fact| matches!(fact, Fact::Sent(_, message) if message == Message::Learn { slot: SLOT, value: v }))
}

fn is_chosen(v: Entry<V>) -> bool {
    exists(|b: Ballot, q: Quorum2| proposed(b, v) && all(|a: NodeId| implies(q.contains(a), voted(a, b))))
}

/// Whether quorum `q` *settles* the slot for ballot `b`. The quorum must have voted in ballot `c`, and if `c` is higher
/// than `b`, none of its members has promised `b` or ever will.
fn settles(q: Quorum2, c: Ballot, b: Ballot) -> bool {
    all(|a: NodeId| implies(q.contains(a), voted(a, c) && implies(b < c, !promised(a, b))))
}

fn is_settled_for(b: Ballot) -> bool {
    exists(|c: Ballot, q: Quorum2| settles(q, c, b))
}

/// Whether acceptor `a` has left every ballot between `low` and `b` without voting in it.
fn has_no_vote_between(a: NodeId, low: Option<Ballot>, b: Ballot) -> bool {
    all(|d: Ballot| implies(low < Some(d) && d < b, has_left(a, d) && !voted(a, d)))
}

/// If the slot is settled for `b`, then `b` can propose only the chosen value. This is why a follower may learn the
/// value of its own vote.
#[lemma]
#[uses(ProposersWereElected, ProposalsAreSafe)]
fn LaterProposalsRepeatIt() -> bool {
    all(|b: Ballot, v: Entry<V>, c: Ballot, q: Quorum2| implies(proposed(b, v) && settles(q, c, b), proposed(c, v)))
}

// ---- Invariants about messages ----

/// Once a value is proposed, every lower ballot either has proposed the same value or can never choose one.
#[invariant]
#[uses(
    PromisesAreKept,
    MemoryIsOnDisk,
    LeaderHasAQuorum,
    HighestVotesAreKnown,
    FreeSlotsAreEmpty,
    CountedVotesWereCast
)]
#[shown("{v} is proposed in {b} for {SLOT}, but the quorum {q} can still choose another value in {c}.")]
fn ProposalsAreSafe() -> bool {
    all(|b: Ballot, v: Entry<V>, c: Ballot, q: Quorum2| {
        let never_chooses = exists(|a: NodeId| q.contains(a) && has_left(a, c) && !voted(a, c));
        implies(proposed(b, v) && c < b, proposed(c, v) || never_chooses)
    })
}

#[invariant]
#[uses(SlotsAreUsedOnce, CountedVotesWereCast)]
#[shown("Both {v} and {w} are proposed in {b} for {SLOT}.")]
fn OneValuePerBallot() -> bool {
    all(|b: Ballot, v: Entry<V>, w: Entry<V>| implies(proposed(b, v) && proposed(b, w), v == w))
}

#[invariant]
#[uses(LeaderHasAQuorum, CountedVotesWereCast)]
fn ProposersWereElected() -> bool {
    all(|b: Ballot, v: Entry<V>| {
        let is_elected = exists(|p: Quorum1| all(|a: NodeId| implies(p.contains(a), promised(a, b))));
        implies(proposed(b, v), opened(b) && is_elected)
    })
}

/// A promise doesn't hide any vote in a slot that the `Prepare` asked about.
#[invariant]
#[uses(PromisesAreKept, MemoryIsOnDisk, VotesAreRemembered, AVoteIsAPromise)]
#[shown("{a}'s promise for {b} does not correctly report its highest vote in {SLOT}.")]
fn PromisesTellTheTruth() -> bool {
    all(|a: NodeId, b: Ballot| implies(reported_nothing(a, b), skipped(b) || has_no_vote_between(a, None, b)))
        && all(|a: NodeId, b: Ballot, c: Ballot, v: Entry<V>| {
            implies(reported(a, b, c, v), proposed(c, v) && has_no_vote_between(a, Some(c), b))
        })
}

/// A leader marks only slots that are settled for its ballot.
#[invariant]
#[uses(LeaderKnowsNothingNewer, Bookkeeping, VotesAreRemembered, MemoryIsOnDisk)]
fn MarksAreTrue() -> bool {
    all(|b: Ballot| implies(marked(b), is_settled_for(b)))
}

#[invariant]
#[uses(LogIsChosen)]
fn OnlyChosenIsLearned() -> bool {
    all(|v: Entry<V>| implies(announced(v) || delivered(v), is_chosen(v)))
}

#[invariant]
fn PromisesHaveAnOrigin() -> bool {
    all(|a: NodeId, b: Ballot| implies(promised(a, b), opened(b))) && all(|b: Ballot| implies(skipped(b), opened(b)))
}

// ---- Invariants about each acceptor ----

#[invariant]
#[uses(MemoryIsOnDisk)]
#[shown("The node has promised a ballot higher than {c}, but no such promise is on its disk.")]
fn PromisesAreKept(node: Node) -> bool {
    all(|c: Ballot| implies(has_left(node.id, c), Some(c) < node.disk.promised))
}

#[invariant]
#[uses(MemoryIsOnDisk, AVoteIsAPromise)]
#[shown("The node has voted in {b}, but neither this vote nor a higher one is on its disk.")]
fn VotesAreRemembered(node: Node) -> bool {
    let stored = node.disk.votes.get(&SLOT);
    all(|b: Ballot| {
        implies(voted(node.id, b), Some(b) <= node.disk.promised && stored.is_some_and(|vote| b <= vote.ballot))
    })
}

#[invariant]
#[uses(MemoryIsOnDisk)]
fn AVoteIsAPromise(node: Node) -> bool {
    is_vote_promised(node.memory) && is_vote_promised(node.disk)
}

fn is_vote_promised(replica: Replica<V>) -> bool {
    let stored = replica.votes.get(&SLOT);
    stored.is_none_or(|vote| proposed(vote.ballot, vote.value) && Some(vote.ballot) <= replica.promised)
}

#[invariant]
fn MemoryIsOnDisk(node: Node) -> bool {
    let Node { memory, disk, lost, .. } = node;
    disk.promised <= memory.promised
        && (lost || memory.promised == disk.promised && memory.votes.get(&SLOT) == disk.votes.get(&SLOT))
}

// ---- Invariants about each proposer ----

/// A node's disk holds a promise at least as high as any ballot that it has opened. A proposer stops when its node
/// promises a higher ballot.
#[invariant]
#[uses(MemoryIsOnDisk, Bookkeeping)]
fn BallotsAreUsedOnce(node: Node) -> bool {
    let Node { id, memory, disk, .. } = node;
    all(|b: Ballot| implies(opened(b) && b.node == id, Some(b) <= disk.promised))
        && memory.lead.is_none_or(|lead| lead.ballot.node == id && memory.promised == Some(lead.ballot))
}

/// Only an elected leader has made proposals. They are all below `next`, as are the slots that its `Prepare` skipped.
#[invariant]
#[uses(
    BallotsAreUsedOnce,
    MemoryIsOnDisk,
    Bookkeeping,
    ProposersWereElected,
    PromisesHaveAnOrigin,
    CountedVotesWereCast
)]
fn SlotsAreUsedOnce(node: Node) -> bool {
    let lead = node.memory.lead;
    all(|v: Entry<V>| lead.is_none_or(|lead| implies(proposed(lead.ballot, v), lead.is_elected && SLOT < lead.next)))
        && lead.is_none_or(|lead| implies(skipped(lead.ballot), SLOT < lead.next))
}

#[invariant]
#[uses(PromisesHaveAnOrigin, Bookkeeping)]
fn LeaderHasAQuorum(node: Node) -> bool {
    let Replica { lead, quorums, .. } = node.memory;
    all(|a: NodeId| lead.is_none_or(|lead| implies(lead.promises.contains_key(&a), promised(a, lead.ballot))))
        && lead.is_none_or(|lead| {
            implies(lead.is_elected, opened(lead.ballot) && quorums.is_phase1(lead.promises.keys().copied().collect()))
        })
}

/// The promises that a proposer has stored are accurate for every slot that it may still use.
#[invariant]
#[uses(PromisesAreKept, MemoryIsOnDisk, PromisesTellTheTruth, SlotsAreUsedOnce, Bookkeeping)]
fn HighestVotesAreKnown(node: Node) -> bool {
    all(|a: NodeId| {
        node.memory.lead.is_none_or(|lead| match lead.promises.get(&a).map(|votes| votes.get(&SLOT)) {
            Some(Some(vote)) => {
                proposed(vote.ballot, vote.value) && has_no_vote_between(a, Some(vote.ballot), lead.ballot)
            }
            Some(None) => SLOT < lead.next || has_no_vote_between(a, None, lead.ballot),
            None => true,
        })
    })
}

/// Once the leader has taken over, no promise reports a vote at or above `next`, so those slots are free for new
/// commands.
#[invariant]
#[not_during(on_promise)]
#[uses(Bookkeeping)]
#[shown("The leader considers {SLOT} free, but {a} has reported a vote in it.")]
fn FreeSlotsAreEmpty(node: Node) -> bool {
    all(|a: NodeId| {
        node.memory.lead.is_none_or(|lead| {
            let has_vote = lead.promises.get(&a).is_some_and(|votes| votes.contains_key(&SLOT));
            implies(lead.is_elected && lead.next <= SLOT, !has_vote)
        })
    })
}

#[invariant]
#[uses(Bookkeeping)]
fn CountedVotesWereCast(node: Node) -> bool {
    node.memory.lead.is_none_or(|lead| {
        lead.open.get(&SLOT).is_none_or(|(v, voters)| {
            proposed(lead.ballot, v) && all(|a: NodeId| implies(voters.contains(a), voted(a, lead.ballot)))
        })
    })
}

// ---- Invariants about each learner ----

#[invariant]
#[uses(OnlyChosenIsLearned, CountedVotesWereCast, MarksAreTrue, AVoteIsAPromise, LaterProposalsRepeatIt, Bookkeeping)]
fn LogIsChosen(node: Node) -> bool {
    node.memory.chosen.get(&SLOT).is_none_or(|v| is_chosen(v))
        && node.disk.chosen.get(&SLOT).is_none_or(|v| is_chosen(v))
}

/// A proposer's node has learned only slots that are settled for its ballot, so its heartbeats are true. This is why a
/// proposer ignores `Learn` messages.
#[invariant]
#[uses(BallotsAreUsedOnce, MemoryIsOnDisk, Bookkeeping, LogIsChosen, PromisesHaveAnOrigin)]
#[uses(CountedVotesWereCast, MarksAreTrue, VotesAreRemembered)]
fn LeaderKnowsNothingNewer(node: Node) -> bool {
    node.memory.lead.is_none_or(|lead| implies(node.memory.chosen.contains_key(&SLOT), is_settled_for(lead.ballot)))
}

/// A node has learned every slot that it has delivered. After a restart, it is a follower that has delivered nothing.
#[invariant]
fn Bookkeeping(node: Node) -> bool {
    let Node { id, memory, disk, .. } = node;
    memory.id == id
        && implies(SLOT < memory.delivered, memory.chosen.contains_key(&SLOT))
        && node.has_delivered == (SLOT < memory.delivered)
        && disk.id == id
        && disk.lead.is_none()
        && disk.delivered == Slot(0)
}
