//! Wrong rules, as edits of the real source. The proof must fail for each. Names such as `M3c` are those of
//! `docs/src/mistakes.md`.

/// A change of one file. Only the text that the prover reads is changed, and not the file on disk.
#[derive(Clone, Copy)]
pub struct Edit {
    /// The path from the root of the workspace.
    pub file: &'static str,
    /// A text that the file has exactly once.
    pub old: &'static str,
    /// The text that replaces it.
    pub new: &'static str,
}

/// An edit that makes a protocol unsafe.
pub struct WrongRule {
    /// The name for `--wrong`.
    pub name: &'static str,
    /// `basic` or `small`.
    pub protocol: &'static str,
    /// An invariant that the rule breaks. The prover tries it first, which only saves time.
    pub breaks: &'static str,
    /// The change of the source.
    pub edit: Edit,
}

/// All wrong rules.
#[rustfmt::skip]
pub const WRONG_RULES: &[WrongRule] = &[
    basic("A1", "PromisesAreKept", ACCEPTOR, "filter(|promised| ballot < *promised)", "filter(|_| false)"),
    basic("A2", "ProposalsAreSafe", ACCEPTOR, "filter(|promised| vote.ballot < *promised)", "filter(|_| false)"),
    basic("M1", "VotesAreRemembered", ACCEPTOR,
        "send_after_sync(NodeSet::only(from), Message::Accepted", "send(NodeSet::only(from), Message::Accepted"),
    basic("promise-not-synced", "PromisesAreKept", ACCEPTOR,
        "send_after_sync(NodeSet::only(from), Message::Promise", "send(NodeSet::only(from), Message::Promise"),
    basic("M2", "AVoteIsAPromise", ACCEPTOR,
        "self.promised = Some(vote.ballot);\n                self.accepted = Some(vote.clone());",
        "\n                self.accepted = Some(vote.clone());"),
    basic("M3b", "ProposalsAreSafe", PROPOSER,
        "(Some(vote), _) => vote.value,", "(Some(_), PendingRequest::Propose(own)) => own.clone(), (Some(vote), _) => vote.value,"),
    basic("M3c", "ProposalsAreSafe", PROPOSER, IS_HIGHER, "reported.is_some()"),
    basic("M3d", "ProposalsAreSafe", PROPOSER, IS_HIGHER,
        "reported.as_ref().is_some_and(|new| highest.as_ref().is_none_or(|old| new.ballot < old.ballot))"),
    basic("M4", "PromisesTellTheTruth", ACCEPTOR,
        "accepted: self.accepted.clone() }", "accepted: self.accepted.clone().map(|vote| Vote { ballot, value: vote.value }) }"),
    basic("M5", "ProposalsAreSafe", PROPOSER, "accepted } if Some(ballot) == current", "accepted } if Some(ballot) <= current"),
    basic("M6b", "BallotsAreUsedOnce", PROPOSER, "out.persist(Record::Round(ballot));", ""),
    basic("prepare-not-synced", "BallotsAreUsedOnce", PROPOSER, "out.send_after_sync(", "out.send("),
    basic("M7", "OnlyChosenIsLearned", LEARNER, "self.quorums.is_phase2(*voters)", "true"),
    basic("wrong-quorum", "ProposalsAreSafe", PROPOSER, "is_phase1(*promised_by)", "is_phase2(*promised_by)"),
    basic("same-round", "BallotsGrow", BALLOT, "node > seen.node", "node >= seen.node"),
    basic("checkpoint-without-promise", "PromisesAreKept", ACCEPTOR, "|_| self.promised > voted", "|_| voted.is_none()"),
    small("lowest-vote", "ProposalsAreSafe", "max_by_key", "min_by_key"),
    small("stop-at-hole", "FreeSlotsAreEmpty", "None if has_later_vote => Some(Entry::Noop),", ""),
    small("L2", "LeaderHasAQuorum", "lead.ballot == ballot && !lead.is_elected", "!lead.is_elected"),
    small("L6", "LogIsChosen", "self.votes.get(&slot).filter(|vote| vote.ballot == ballot)", "self.votes.get(&slot)"),
    small("L7", "LeaderKnowsNothingNewer", "if self.lead.is_none() {", "if true {"),
    small("M13", "ProposalsAreSafe", "Some(lead) if lead.is_elected =>", "Some(lead) =>"),
    small("vote-not-synced", "VotesAreRemembered",
        "send_after_sync(NodeSet::only(from), Message::Accepted", "send(NodeSet::only(from), Message::Accepted"),
    small("old-votes-count", "LogIsChosen", "self.lead.as_mut().filter(|lead| lead.ballot == ballot) else", "self.lead.as_mut() else"),
];

const fn basic(
    name: &'static str,
    breaks: &'static str,
    file: &'static str,
    old: &'static str,
    new: &'static str,
) -> WrongRule {
    WrongRule { name, protocol: "basic", breaks, edit: Edit { file, old, new } }
}

const fn small(name: &'static str, breaks: &'static str, old: &'static str, new: &'static str) -> WrongRule {
    WrongRule { name, protocol: "small", breaks, edit: Edit { file: "crates/paxos-small/src/replica.rs", old, new } }
}

const ACCEPTOR: &str = "crates/paxos-acceptor/src/single.rs";
const PROPOSER: &str = "crates/paxos-proposer/src/single.rs";
const LEARNER: &str = "crates/paxos-learner/src/single.rs";
const BALLOT: &str = "crates/paxos-messages/src/ballot.rs";

const IS_HIGHER: &str = "reported.as_ref().map(|vote| vote.ballot) > highest.as_ref().map(|vote| vote.ballot)";
