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
    /// The proof that must fail.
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
    small("deliver-twice", "DeliveredInOrder", "self.delivered = self.delivered.next();",
        "out.emit(Output::Chosen { slot: self.delivered, value: value.clone() }); self.delivered = self.delivered.next();"),
    small("old-votes-count", "LogIsChosen", "self.lead.as_mut().filter(|lead| lead.ballot == ballot) else", "self.lead.as_mut() else"),
    roles("page-without-mark", "PagesTellTheTruth", ACCEPTORS, "pages::send(&self.votes, self.from,", "pages::send(&self.votes, Slot(0),"),
    roles("vote-below-promise", "PagesTellTheTruth", ACCEPTORS,
        "refuse(from, ballot, promised, Phase::Decide, out);\n            return false;", "refuse(from, ballot, promised, Phase::Decide, out);"),
    roles("joined-not-synced", "VotesAreRemembered", JOINED, "out.send_after_sync(", "out.send("),
    roles("joined-not-replayed", "VotesAreRemembered", ACCEPTORS, "self.votes.insert_all(proposals.slots().start, proposals.votes());", ""),
    roles("full-page-is-last", "PagesTellTheTruth", PAGES, "sent == PAGE {\n            return page(from, Until::Ask(slot)",
        "sent == 1 { return page(from, Until::End"),
    roles("ask-completes", "GapFollowsPages", ELECTION, "Some(Until::End) => self.gap", "Some(Until::End | Until::Ask(_)) => self.gap"),
    roles("first-vote", "HighestSoFar", ELECTION, "is_none_or(|other| other.ballot < vote.ballot)", "is_none()"),
    roles("last-mark-of-pages", "PagesAreKnown", ELECTION, "answer.chosen.max(Some(chosen))", "Some(chosen)"),
    roles("next-stays", "Bookkeeping", LEAD, "self.next = self.next.max(slot);", ""),
    roles("lead-always-stands", "LeaderForgetsOnlyChosen", LEAD, "&& !lead.stands(slot, chosen)", "&& !lead.stands(Slot(0), chosen)"),
    roles("record-of-a-refusal", "RecordsHaveAnOrigin", ACCEPTORS, "refuse(from, ballot, promised, Phase::Decide, out);",
        "out.persist(Record::Accepted(slot, Vote { ballot, value: Entry::Noop }));"),
    roles("behind-an-empty-move", "MemoryIsOnDisk", ACCEPTORS, "self.from = self.from.max(slot);",
        "let mut none = SharedSlots::new(); none.move_below(slot, &mut self.votes, |_, _| loop {}); self.promised = None;"),
    roles("list-at-its-end", "NoPanic", JOINED, "self.votes.insert_all(start,", "self.votes.insert_all(end,"),
    learner("push-in-the-middle", "NoPanic", OPEN, "Some((_, tally)) if slots.start < tally.end => {}", ""),
    learner("mark-of-higher-ballot", "OnlyConfirmedIsLearned", OPEN, "leader == tally.ballot &&", "leader >= tally.ballot &&"),
    learner("mark-without-value", "OnlyConfirmedIsLearned", OPEN, "tally.ballot && tally.known =>", "tally.ballot =>"),
    learner("mark-inside-a-run", "CutAtTheMark", OPEN, "self.cut(upto);", ""),
    learner("votes-of-any-ballot", "CountedVotesWereCast", TALLY, "if self.ballot == ballot {", "if self.ballot >= ballot {"),
    learner("over-a-gap", "DeliveredInOrder", OPEN, "*first == learned", "*first >= learned"),
    learner("record-above-mark", "RecordsAreTrue", VOTES, "upto.min(self.learned())", "self.learned()"),
    learner("replay-trusts-votes", "ValueIsTrue", LEARNERS,
        "self.proposal(slot, ballot, value, true)", "self.learn_chosen(slot, value, out)"),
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

const fn roles(
    name: &'static str,
    breaks: &'static str,
    file: &'static str,
    old: &'static str,
    new: &'static str,
) -> WrongRule {
    WrongRule { name, protocol: "roles", breaks, edit: Edit { file, old, new } }
}

const fn learner(
    name: &'static str,
    breaks: &'static str,
    file: &'static str,
    old: &'static str,
    new: &'static str,
) -> WrongRule {
    WrongRule { name, protocol: "learner", breaks, edit: Edit { file, old, new } }
}

const ACCEPTOR: &str = "crates/paxos-acceptor/src/single.rs";
const PROPOSER: &str = "crates/paxos-proposer/src/single.rs";
const LEARNER: &str = "crates/paxos-learner/src/single.rs";
const BALLOT: &str = "crates/paxos-messages/src/ballot.rs";

const ACCEPTORS: &str = "crates/paxos-acceptor/src/multi.rs";
const JOINED: &str = "crates/paxos-acceptor/src/multi/joined.rs";
const PAGES: &str = "crates/paxos-acceptor/src/multi/pages.rs";
const ELECTION: &str = "crates/paxos-proposer/src/multi/election.rs";
const LEAD: &str = "crates/paxos-proposer/src/multi/lead.rs";
const LEARNERS: &str = "crates/paxos-learner/src/multi.rs";
const OPEN: &str = "crates/paxos-learner/src/multi/open_slots.rs";
const TALLY: &str = "crates/paxos-learner/src/multi/tally.rs";
const VOTES: &str = "crates/paxos-learner/src/multi/votes.rs";

const IS_HIGHER: &str = "reported.as_ref().map(|vote| vote.ballot) > highest.as_ref().map(|vote| vote.ballot)";
