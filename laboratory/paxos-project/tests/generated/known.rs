//! Mistakes that students make, and that no small change of one expression gives.

use paxos_project::Stage::{self, BadNetwork, Restart};

pub struct Known {
    pub name: &'static str,
    /// The first stage that fails.
    pub stage: Stage,
    /// Each first text of the node becomes the second one. There, `@` is the first text, and `ON` the switch.
    pub edits: &'static [[&'static str; 2]],
}

/// The node with all its mistakes. The position of a mistake is the number of its switch.
pub fn with_switches(source: &str, all: &[Known]) -> String {
    let mut source = source.to_owned();
    for (switch, known) in all.iter().enumerate() {
        for [old, new] in known.edits {
            assert_eq!(source.matches(old).count(), 1, "{}: {old}", known.name);
            source = source.replace(old, &new.replace("ON", &format!("crate::is_on({switch})")).replace('@', old));
        }
    }
    source
}

const REPORTED: &str = "first <= *slot";
const HIGHER: &str = "known.ballot < vote.ballot";
const VOTED: &str = "out.persist(Record::Voted(slot, vote));";

pub const MULTI_PAXOS: &[Known] = &[
    Known {
        name: "a promise omits no-ops",
        stage: BadNetwork,
        edits: &[["let mut votes = self.votes.clone();", "@ votes.retain(|_, vote| !ON || vote.value != Value::Noop);"]],
    },
    Known {
        name: "a promise has at most 200 votes",
        stage: BadNetwork,
        edits: &[[REPORTED, "@ && (!ON || *slot < first + 200)"]],
    },
    Known {
        name: "a candidate compares only rounds",
        stage: BadNetwork,
        edits: &[[HIGHER, "if ON { known.ballot.round < vote.ballot.round } else { @ }"]],
    },
    Known {
        name: "a candidate prefers a command to a later no-op",
        stage: BadNetwork,
        edits: &[[HIGHER, "@ && (!ON || vote.value != Value::Noop)"]],
    },
    Known {
        name: "a follower compares only rounds",
        stage: BadNetwork,
        edits: &[["vote.ballot == ballot", "@ || ON && vote.ballot.round == ballot.round"]],
    },
    Known {
        name: "a vote for an equal value keeps its old ballot",
        stage: BadNetwork,
        edits: &[[
            "self.votes.insert(slot, vote.clone());",
            "if !ON || self.votes.get(&slot).is_none_or(|old| old.value != vote.value) { @ }",
        ]],
    },
    Known {
        name: "a no-op needs no votes",
        stage: BadNetwork,
        edits: &[["first.get().voters.len()", "@ || ON && first.get().value == Value::Noop"]],
    },
    Known {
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
    Known {
        name: "a vote for a no-op is not stored",
        stage: Restart,
        edits: &[[VOTED, "if !ON || vote.value != Value::Noop { @ }"]],
    },
    Known {
        name: "a vote raises the promise, but not on the disk",
        stage: Restart,
        edits: &[[
            "let ballot = vote.ballot;",
            "@ if ON && self.promised < ballot { self.promised = ballot; self.role = Role::Follower; }",
        ]],
    },
    Known {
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

pub const RAFT: &[Known] = &[
    Known {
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
    Known {
        name: "a voter compares only the lengths of the logs",
        stage: BadNetwork,
        edits: &[["if is_up_to_date &&", "let is_up_to_date = if ON { own.length <= end.length } else { is_up_to_date }; @"]],
    },
    Known {
        name: "a voter also demands a log that is as long as its own",
        stage: BadNetwork,
        edits: &[["let own = self.end(self.log.len());", "@ if ON && end.length < own.length { return; }"]],
    },
    Known {
        name: "a follower cuts its log after each message",
        stage: BadNetwork,
        edits: &[[
            "self.commit(committed.min(length), out);",
            "if ON { self.log.truncate(length); out.persist(Record::Truncated(length)); } @",
        ]],
    },
    Known {
        name: "a node stores a vote only for itself",
        stage: Restart,
        edits: &[["out.persist(Record::VotedFor(from));", "if !ON || from == self.id { @ }"]],
    },
    Known {
        name: "a leader counts an answer of an earlier term",
        stage: BadNetwork,
        edits: &[["Message::Stored { length, .. } if is_current", "@ || ON"]],
    },
    Known {
        name: "an Append clears the vote of its term",
        stage: BadNetwork,
        edits: &[["if self.log.len() < after.length ||", "if ON { self.voted_for = None; } @"]],
    },
    Known {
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
    Known {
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
