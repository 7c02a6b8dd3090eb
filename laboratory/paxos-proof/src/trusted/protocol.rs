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
}

pub(crate) struct File {
    /// From the root of the workspace.
    pub(crate) path: &'static str,
    pub(crate) content: Content,
    /// The types that the proof takes from this file.
    pub(crate) types: &'static [&'static str],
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
    Restart,
    Checkpoint,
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
        types("crates/paxos-messages/src/phase.rs", &["Phase"]),
        types("crates/paxos-messages/src/single.rs", &["Message", "Record", "Timer", "Request", "Output"]),
        types("crates/paxos-process/src/lib.rs", &["Event"]),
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
        "super",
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
};

pub(crate) const SMALL: Protocol = Protocol {
    name: "small",
    files: &[
        code("crates/paxos-small/src/replica.rs", &["Replica", "Lead"]),
        types("crates/paxos-small/src/message.rs", &["Message", "Record", "Votes"]),
        types("crates/paxos-messages/src/ballot.rs", &["Ballot", "Vote", "Slot"]),
        types("crates/paxos-messages/src/multi.rs", &["Entry", "Timer", "Request", "Output"]),
        types("crates/paxos-messages/src/multi/refusal.rs", &["Refusal"]),
        types("crates/paxos-process/src/lib.rs", &["Event"]),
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
};

/// Both protocols rely on `Ballot::above`. This proof looks into a ballot, and needs no cluster.
pub(crate) const BALLOTS: Protocol = Protocol {
    name: "ballots",
    files: &[
        types("crates/paxos-messages/src/ballot.rs", &["Ballot"]),
        statements("laboratory/paxos-proof/claims/ballots.rs", &[]),
    ],
    modules: &[],
    sorts: &[("bool", Sort::Bool), ("u64", Sort::Number), ("NodeId", Sort::Number)],
    actions: &[],
};

impl Protocol {
    pub(crate) fn sort(&self, name: &str) -> Option<Sort> {
        self.sorts.iter().find(|(known, _)| *known == name).map(|(_, sort)| *sort)
    }

    pub(crate) fn has_type(&self, name: &str) -> bool {
        self.sort(name).is_some() || self.files.iter().any(|file| file.types.contains(&name))
    }
}

const fn code(path: &'static str, types: &'static [&'static str]) -> File {
    File { path, content: Content::Code, types }
}

const fn types(path: &'static str, types: &'static [&'static str]) -> File {
    File { path, content: Content::Types, types }
}

const fn statements(path: &'static str, types: &'static [&'static str]) -> File {
    File { path, content: Content::Statements, types }
}
