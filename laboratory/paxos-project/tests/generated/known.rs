//! Bugs that students are known to write but that no mutation of a single expression produces. Each is a textual patch
//! to one of the nodes in `tests/nodes`, guarded by a numbered run-time *switch* so that one build holds all the bugs.

use paxos_project::Stage::{self, BadNetwork, Restart};

pub struct KnownBug {
    pub name: &'static str,
    /// The first stage that the buggy node fails.
    pub stage: Stage,
    /// Pairs of a text in the node's source code and its replacement. In the replacement, `@` stands for the original
    /// text and `ON` for a check of the bug's switch.
    pub edits: &'static [[&'static str; 2]],
}

/// Returns the node's source code with all `bugs` patched in. A bug's index is the number of its switch.
pub fn apply_patches(source: &str, bugs: &[KnownBug]) -> String {
    let mut source = source.to_owned();
    for (switch, bug) in bugs.iter().enumerate() {
        for [original, template] in bug.edits {
            assert_eq!(source.matches(original).count(), 1, "{}: {original}", bug.name);
            let replacement = template.replace("ON", &format!("crate::is_on({switch})")).replace('@', original);
            source = source.replace(original, &replacement);
        }
    }
    source
}

// Source text that the patches below replace.
const IS_REPORTED_SLOT: &str = "first <= *slot";
const IS_HIGHER_VOTE: &str = "known.ballot < vote.ballot";
const PERSIST_VOTE: &str = "out.persist(Record::Voted(slot, vote));";

pub const MULTI_PAXOS: &[KnownBug] = &[
    KnownBug {
        name: "a promise omits no-ops",
        stage: BadNetwork,
        edits: &[["let mut votes = self.votes.clone();", "@ votes.retain(|_, vote| !ON || vote.value != Value::Noop);"]],
    },
    KnownBug {
        name: "a promise has at most 200 votes",
        stage: BadNetwork,
        edits: &[[IS_REPORTED_SLOT, "@ && (!ON || *slot < first + 200)"]],
    },
    KnownBug {
        name: "a candidate compares only rounds",
        stage: BadNetwork,
        edits: &[[IS_HIGHER_VOTE, "if ON { known.ballot.round < vote.ballot.round } else { @ }"]],
    },
    KnownBug {
        name: "a candidate prefers a command to a later no-op",
        stage: BadNetwork,
        edits: &[[IS_HIGHER_VOTE, "@ && (!ON || vote.value != Value::Noop)"]],
    },
    KnownBug {
        name: "a follower compares only rounds",
        stage: BadNetwork,
        edits: &[["vote.ballot == ballot", "@ || ON && vote.ballot.round == ballot.round"]],
    },
    KnownBug {
        name: "a vote for an equal value keeps its old ballot",
        stage: BadNetwork,
        edits: &[[
            "self.votes.insert(slot, vote.clone());",
            "if !ON || self.votes.get(&slot).is_none_or(|old| old.value != vote.value) { @ }",
        ]],
    },
    KnownBug {
        name: "a no-op needs no votes",
        stage: BadNetwork,
        edits: &[["first.get().voters.len()", "@ || ON && first.get().value == Value::Noop"]],
    },
    KnownBug {
        name: "a value that two nodes report counts as chosen",
        stage: BadNetwork,
        edits: &[
            [
                "supporters.insert(from);",
                "let slot = self.log.len();
                let pair = highest.get(&slot).zip(votes.get(&slot)).filter(|_| ON && self.nodes.len() == 3);
                if let Some((_, vote)) = pair.filter(|(own, other)| own.value == other.value && !supporters.contains(from)) {
                    learn(&mut self.log, vote.value.clone(), out);
                }
                @",
            ],
        ],
    },
    KnownBug {
        name: "a vote for a no-op is not stored",
        stage: Restart,
        edits: &[[PERSIST_VOTE, "if !ON || vote.value != Value::Noop { @ }"]],
    },
    KnownBug {
        name: "a vote raises the promise, but not on the disk",
        stage: Restart,
        edits: &[[
            "let ballot = vote.ballot;",
            "@ if ON && self.promised < ballot { self.promised = ballot; self.role = Role::Follower; }",
        ]],
    },
    KnownBug {
        name: "a repeated Prepare is answered before the sync",
        stage: Restart,
        edits: &[[
            "self.on_prepare(from, ballot, first, out)",
            "if ON && ballot == self.promised && from != self.id {
                out.send(NodeSet::only(from), Message::Promise { ballot, votes: self.votes.clone() })
            } else { @ }",
        ]],
    },
];

pub const RAFT: &[KnownBug] = &[
    KnownBug {
        name: "a leader without a no-op counts the copies of an old entry (figure 8)",
        stage: BadNetwork,
        edits: &[
            ["self.end(length).term == self.term", "(ON || @)"],
            [
                "self.propose(None, out);",
                "if !ON { return @ }
                out.send_after_sync(NodeSet::only(self.id), Message::Stored { term: self.term, length: self.log.len() });
                self.replicate(out);",
            ],
        ],
    },
    KnownBug {
        name: "a voter compares only the lengths of the logs",
        stage: BadNetwork,
        edits: &[["if is_up_to_date &&", "let is_up_to_date = if ON { own.length <= end.length } else { is_up_to_date }; @"]],
    },
    KnownBug {
        name: "a voter also demands a log that is as long as its own",
        stage: BadNetwork,
        edits: &[["let own = self.end(self.log.len());", "@ if ON && end.length < own.length { return; }"]],
    },
    KnownBug {
        name: "a follower cuts its log after each message",
        stage: BadNetwork,
        edits: &[[
            "self.commit(committed.min(length), out);",
            "if ON { self.log.truncate(length); out.persist(Record::Truncated(length)); } @",
        ]],
    },
    KnownBug {
        name: "a node stores a vote only for itself",
        stage: Restart,
        edits: &[["out.persist(Record::VotedFor(from));", "if !ON || from == self.id { @ }"]],
    },
    KnownBug {
        name: "a leader counts an answer of an earlier term",
        stage: BadNetwork,
        edits: &[["Message::Stored { length, .. } if is_current", "@ || ON"]],
    },
    KnownBug {
        name: "an Append clears the vote of its term",
        stage: BadNetwork,
        edits: &[["if self.log.len() < after.length ||", "if ON { self.voted_for = None; } @"]],
    },
    KnownBug {
        name: "a candidate keeps the votes of its last campaign",
        stage: BadNetwork,
        edits: &[
            [
                "self.enter(self.term + 1, out);",
                "let kept = match self.role { Role::Candidate { voters } if ON => voters, _ => NodeSet::EMPTY }; @",
            ],
            ["voters: NodeSet::EMPTY }", "voters: kept }"],
        ],
    },
    KnownBug {
        name: "a leader keeps what the followers had stored in its last term",
        stage: BadNetwork,
        edits: &[
            ["role: Role,", "@ kept: BTreeMap<NodeId, usize>,"],
            ["committed: 0,", "@ kept: BTreeMap::new(),"],
            ["follower.next = follower.stored;", "@ if ON { self.kept.insert(from, follower.stored); }"],
            ["(node, first)", "(node, Progress { stored: self.kept.get(&node).copied().unwrap_or(0), ..first })"],
        ],
    },
];
