//! Which files each proof reads.

use super::term::Sort;

pub(crate) struct Protocol {
    pub(crate) name: &'static str,
    pub(crate) files: &'static [File],
    /// The modules from which the code may import. Another module could give a known name another meaning.
    pub(crate) modules: &'static [&'static str],
    /// The types whose content the proof does not see. The library describes their functions.
    pub(crate) sorts: &'static [(&'static str, Sort)],
    pub(crate) actions: &'static [Action],
    /// The only messages, records and outputs that the proved files may give, if other roles rely on this.
    pub(crate) effects: Option<&'static str>,
    /// The functions whose assertions are not proved. If one fails, the node crashes.
    pub(crate) may_panic: &'static [&'static str],
    /// What a reader could take to be proved, although it is not.
    pub(crate) not_covered: &'static [&'static str],
}

pub(crate) struct File {
    /// From the root of the workspace.
    pub(crate) path: &'static str,
    pub(crate) content: Content,
    /// The types that the proof takes from this file.
    pub(crate) types: &'static [&'static str],
    /// Only the signatures of its functions are read. A call gives any result, and can change `self` in any way.
    pub(crate) is_opaque: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    /// Proved code. The file must contain nothing that the prover does not know.
    Code,
    /// Only the listed types and their functions are read.
    Types,
    /// Claims or invariants. They are written in Rust, but only the prover reads them.
    Statements,
}

/// What can happen in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// All nodes are new, and nothing was sent.
    Begin,
    Step,
    /// The node crashes, and replays the records that have survived.
    Restart,
    Checkpoint,
    /// The node crashes, and begins with an empty memory.
    Forget,
    /// The node replays any record that was ever written. With `Forget`, this includes each real restart.
    Replay,
    /// A method with a contract runs. The number counts these methods.
    Call(usize),
}

pub(crate) const BASIC: Protocol = Protocol {
    name: "basic",
    files: &[
        code("crates/paxos-acceptor/src/single.rs", &["Acceptor"]),
        code("crates/paxos-acceptor/src/single/past.rs", &[]),
        code("crates/paxos-proposer/src/single.rs", &["Proposer", "PendingRequest", "Stage"]),
        code("crates/paxos-learner/src/single.rs", &["Learner"]),
        code("crates/paxos-basic/src/replica.rs", &["Replica"]),
        types("crates/paxos-messages/src/ballot.rs", &["Ballot", "Vote"]),
        PHASE,
        types("crates/paxos-messages/src/single.rs", &["Message", "Record", "Timer", "Request", "Output"]),
        EVENT,
        statements("laboratory/paxos-proof/claims/basic.rs", &["Fact"]),
        statements("laboratory/paxos-proof/invariants/basic.rs", &[]),
    ],
    modules: &[
        "alloc::collections",
        "alloc::vec",
        "paxos_acceptor::single",
        "paxos_learner::single",
        "paxos_messages",
        "paxos_messages::single",
        "paxos_process",
        "paxos_proposer::single",
        "paxos_quorums",
    ],
    sorts: &[
        ("bool", Sort::Bool),
        ("V", Sort::Value),
        ("NodeId", Sort::Node),
        ("Ballot", Sort::Ballot),
        ("Quorum1", Sort::Quorum1),
        ("Quorum2", Sort::Quorum2),
    ],
    actions: &[Action::Begin, Action::Step, Action::Restart, Action::Checkpoint],
    effects: None,
    may_panic: &[],
    not_covered: &["liveness, the drivers that perform the I/O, and lost disks"],
};

pub(crate) const SMALL: Protocol = Protocol {
    name: "small",
    files: &[
        code("crates/paxos-small/src/replica.rs", &["Replica", "Lead"]),
        types("crates/paxos-small/src/message.rs", &["Message", "Record", "Votes"]),
        BALLOT,
        types("crates/paxos-messages/src/multi.rs", &["Entry", "Timer", "Request", "Output"]),
        REFUSAL,
        EVENT,
        statements("laboratory/paxos-proof/claims/small.rs", &["Fact"]),
        statements("laboratory/paxos-proof/invariants/small.rs", &[]),
    ],
    modules: &[
        "alloc::collections",
        "alloc::vec",
        "crate::message",
        "paxos_messages",
        "paxos_messages::multi",
        "paxos_process",
        "paxos_quorums",
    ],
    sorts: &[
        ("bool", Sort::Bool),
        // The code never looks into an entry. So commands and entries can share a sort.
        ("V", Sort::Value),
        ("Entry", Sort::Value),
        ("NodeId", Sort::Node),
        ("Ballot", Sort::Ballot),
        ("Slot", Sort::Slot),
        ("Quorum1", Sort::Quorum1),
        ("Quorum2", Sort::Quorum2),
        ("u64", Sort::Other),
        ("Bytes", Sort::Other),
    ],
    actions: &[Action::Begin, Action::Step, Action::Restart],
    effects: None,
    may_panic: &[],
    not_covered: &[
        "checkpoints, reads and the layers on top of the log (Once, Reads and Changing)",
        "liveness, the drivers that perform the I/O, and lost disks",
    ],
};

/// The acceptor and the proposer of a log.
pub(crate) const ROLES: Protocol = Protocol {
    name: "roles",
    files: &[
        code("crates/paxos-acceptor/src/multi.rs", &["Acceptor"]),
        code("crates/paxos-acceptor/src/multi/joined.rs", &[]),
        code("crates/paxos-acceptor/src/multi/memory.rs", &[]),
        code("crates/paxos-acceptor/src/multi/pages.rs", &[]),
        code("crates/paxos-acceptor/src/multi/past.rs", &[]),
        code("crates/paxos-proposer/src/multi.rs", &["Proposer", "Stage"]),
        code("crates/paxos-proposer/src/multi/election.rs", &["Election", "Answer"]),
        code("crates/paxos-proposer/src/multi/lead.rs", &["Lead", "Terms", "Repeat"]),
        code("crates/paxos-proposer/src/multi/voters.rs", &["Voters"]),
        types("crates/paxos-quorums/src/joint.rs", &["Joint"]),
        BALLOT,
        PHASE,
        MESSAGES,
        REFUSAL,
        PATIENCE,
        OUTSTANDING,
        EVENT,
        PROPOSALS,
        code("laboratory/paxos-proof/claims/roles_node.rs", &["Replica"]),
        HISTORY,
        statements("laboratory/paxos-proof/claims/roles.rs", &[]),
        statements("laboratory/paxos-proof/invariants/roles.rs", &[]),
    ],
    modules: LOG_MODULES,
    sorts: LOG_SORTS,
    actions: &[Action::Begin, Action::Step, Action::Restart],
    effects: Some(
        "Message::Prepare Message::Promise Message::Accept Message::AcceptAll Message::Accepted Message::AcceptedAll
        Message::Refused Record::Round Record::Promised Record::Accepted Record::AcceptedAll Output::Refused",
    ),
    may_panic: &[],
    not_covered: &[NOT_THE_STORE, NOT_SNAPSHOTS, NOT_PROGRESS, "the return values of Acceptor::accept and accept_all"],
};

/// The learner of a log.
pub(crate) const LEARNER: Protocol = Protocol {
    name: "learner",
    files: &[
        code("crates/paxos-learner/src/multi.rs", &["Learner"]),
        code("crates/paxos-learner/src/multi/catch_up.rs", &["Fetching"]),
        code("crates/paxos-learner/src/multi/held.rs", &["Held"]),
        code("crates/paxos-learner/src/multi/log.rs", &["Log"]),
        code("crates/paxos-learner/src/multi/members.rs", &[]),
        code("crates/paxos-learner/src/multi/open_slots.rs", &["OpenSlots"]),
        code("crates/paxos-learner/src/multi/peers.rs", &["Peers"]),
        code("crates/paxos-learner/src/multi/selective.rs", &[]),
        code("crates/paxos-learner/src/multi/tally.rs", &["Tally"]),
        code("crates/paxos-learner/src/multi/votes.rs", &[]),
        opaque(types("crates/paxos-learner/src/multi/requests.rs", &["Requests"])),
        opaque(code("crates/paxos-learner/src/multi/transfers.rs", &["Transfers"])),
        opaque(types("crates/paxos-messages/src/multi/incoming.rs", &["Incoming"])),
        BALLOT,
        PHASE,
        MESSAGES,
        REFUSAL,
        PATIENCE,
        EVENT,
        PROPOSALS,
        SNAPSHOTS,
        code("laboratory/paxos-proof/claims/learner_node.rs", &["Replica"]),
        HISTORY,
        statements("laboratory/paxos-proof/claims/learner.rs", &[]),
        statements("laboratory/paxos-proof/invariants/learner.rs", &[]),
    ],
    modules: LOG_MODULES,
    sorts: LOG_SORTS,
    actions: &[Action::Begin, Action::Step, Action::Forget, Action::Replay],
    effects: Some("Message::Fetch Message::Learn Record::Chosen Record::Learned Output::Chosen"),
    // It asserts Agreement, which a learner cannot know alone.
    may_panic: &["learn_chosen"],
    not_covered: &[NOT_THE_STORE, NOT_SNAPSHOTS, NOT_PROGRESS, "the deprecated methods in renamed.rs"],
};

pub(crate) const BALLOT: File = types("crates/paxos-messages/src/ballot.rs", &["Ballot", "Vote", "Slot"]);
pub(crate) const PHASE: File = types("crates/paxos-messages/src/phase.rs", &["Phase"]);
pub(crate) const MESSAGES: File =
    types("crates/paxos-messages/src/multi.rs", &["Entry", "Message", "Until", "Record", "Timer", "Request", "Output"]);
pub(crate) const REFUSAL: File = types("crates/paxos-messages/src/multi/refusal.rs", &["Refusal"]);
pub(crate) const PATIENCE: File = opaque(types("crates/paxos-messages/src/multi/patience.rs", &["Patience"]));
pub(crate) const OUTSTANDING: File = opaque(types("crates/paxos-messages/src/multi/outstanding.rs", &["Outstanding"]));
pub(crate) const PROPOSALS: File = code("laboratory/paxos-proof/claims/proposals.rs", &["Proposals"]);
pub(crate) const SNAPSHOTS: File = code("laboratory/paxos-proof/claims/snapshots.rs", &["Snapshots"]);
const EVENT: File = types("crates/paxos-process/src/lib.rs", &["Event"]);
const HISTORY: File = statements("laboratory/paxos-proof/claims/log.rs", &["Fact"]);

const LOG_MODULES: &[&str] = &[
    "alloc::collections",
    "alloc::vec",
    "core::hash",
    "core::ops",
    "paxos_messages",
    "paxos_messages::multi",
    "paxos_process",
    "paxos_quorums",
];

const LOG_SORTS: &[(&str, Sort)] = &[
    ("bool", Sort::Bool),
    ("V", Sort::Value),
    ("Entry", Sort::Value),
    ("NodeId", Sort::Node),
    ("Ballot", Sort::Ballot),
    ("Slot", Sort::Slot),
    ("u64", Sort::Slot),
    ("usize", Sort::Slot),
    ("Quorum1", Sort::Quorum1),
    ("Quorum2", Sort::Quorum2),
    ("Bytes", Sort::Other),
    ("SnapshotPart", Sort::Other),
];

const NOT_THE_STORE: &str =
    "paxos-multi, which the store runs, and whether any other node follows the roles' contracts";
const NOT_SNAPSHOTS: &str = "checkpoints, snapshots, membership changes and recovery from a lost disk";
const NOT_PROGRESS: &str = "reads, leases and liveness";

/// Each proposer relies on `Ballot::above`. This proof looks into a ballot, and needs no cluster.
pub(crate) const BALLOTS: Protocol = Protocol {
    name: "ballots",
    files: &[
        types("crates/paxos-messages/src/ballot.rs", &["Ballot"]),
        statements("laboratory/paxos-proof/claims/ballots.rs", &[]),
    ],
    modules: &[],
    sorts: &[("bool", Sort::Bool), ("u64", Sort::Number), ("NodeId", Sort::Number)],
    actions: &[],
    effects: None,
    may_panic: &[],
    not_covered: &[],
};

impl Protocol {
    pub(crate) fn sort(&self, name: &str) -> Option<Sort> {
        self.sorts.iter().find(|(known, _)| *known == name).map(|(_, sort)| *sort)
    }

    /// The sort of a literal.
    pub(crate) fn numbers(&self) -> Sort {
        if self.sort("u64") == Some(Sort::Slot) { Sort::Slot } else { Sort::Number }
    }

    /// The file of the node, which calls the roles.
    pub(crate) fn node(&self) -> Option<&'static str> {
        self.files.iter().find(|file| file.types.contains(&"Replica")).map(|file| file.path)
    }

    pub(crate) fn has_type(&self, name: &str) -> bool {
        self.sort(name).is_some() || self.files.iter().any(|file| file.types.contains(&name))
    }
}

pub(crate) const fn code(path: &'static str, types: &'static [&'static str]) -> File {
    File { path, content: Content::Code, types, is_opaque: false }
}

const fn types(path: &'static str, types: &'static [&'static str]) -> File {
    File { path, content: Content::Types, types, is_opaque: false }
}

const fn statements(path: &'static str, types: &'static [&'static str]) -> File {
    File { path, content: Content::Statements, types, is_opaque: false }
}

const fn opaque(file: File) -> File {
    File { is_opaque: true, ..file }
}

/// Whether the file is a part of the proof, and no source that rustc compiles.
pub(crate) fn is_of_proof(path: &str) -> bool {
    ["laboratory/paxos-proof/claims/", "laboratory/paxos-proof/invariants/"]
        .iter()
        .any(|folder| path.starts_with(folder))
}
