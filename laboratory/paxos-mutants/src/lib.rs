//! Mutants: versions of the protocols in which exactly one rule is wrong.
//!
//! Many of the rules in Paxos look unnecessary. Each [`Mutant`] breaks one of them by introducing a bug that people
//! make in practice. Five [`Layer`]s of tests then look for these bugs, ranging from a single node that receives a few
//! messages to a check of the responses that clients received. Every layer that is able to observe a bug must detect
//! it, apart from the exceptions listed in `matrix.rs`. Each mutant also comes with a script, which you can replay to
//! watch it fail. Use these commands to explore the mutants:
//!
//! ```text
//! cargo paxos mutants             # all mutants under all layers: the kill matrix
//! cargo paxos mutants M2          # one mutant: its rule, an explanation, its script, and the result of each layer
//! cargo paxos run laboratory/paxos-mutants/scripts/M2.script
//! ```
//!
//! # How the mutants are built
//!
//! The real roles have no options that enable wrong behaviour, so each group of mutants changes a rule in its own way:
//!
//! - **Basic Paxos.** [`Wrong`] is a second, compact implementation of the protocol, with all its rules in one file,
//!   `wrong_basic/rules.rs`.
//! - **Fast Paxos, CASPaxos, Egalitarian Paxos, Multi-Paxos and Raft.** [`WrongReplica`] wraps the real replica and
//!   alters its inputs and outputs.
//! - **The key-value store.** [`WrongService`] wraps the real service in the same way.
//! - **Disks.** [`WrongDisk`] is a single node with a simulated disk, and the bugs are in the code that writes to that
//!   disk.
//!
//! Each group keeps its changes in its own `rules.rs`. With no wrong rule enabled, a mutant must behave exactly like
//! the correct implementation. For the six protocols, a test runs the two side by side and checks that every step has
//! the same effects in both. When a mutant fails, its one wrong rule must therefore be the cause.
//!
//! # Catalogue of bugs
//!
//! The table maps each bug to its mutants. Any test suite for Paxos should detect the numbered bugs, and the rest are
//! other bugs that people make. A test checks that the table lists every mutant and only mutants that exist.
//!
//! | the bug | mutant |
//! |---|---|
//! | 1, 2 an acceptor promises or votes in a ballot lower than the one it has promised | A1, A2 |
//! | 3 a vote doesn't raise the promise | M2, M2b |
//! | 4, 5 a promise or a vote is sent before its record is on disk | M1, B1, B2 (each has both bugs) |
//! | 6 recovery restores the promise but loses a vote | L1 |
//! | 7 the proposer takes the value with the lowest ballot, the most frequent value, or the value of the last promise to arrive | M3d, M3, M3c |
//! | 8 the proposer keeps its own value even though a promise reported a vote | M3b |
//! | 9 messages are counted instead of distinct nodes | M9b for promises, M9 for promises and votes |
//! | 10 half of the nodes count as a quorum, or half rounded up, which is wrong for four nodes | M10, M10b; M22 for promises only |
//! | 11 votes from different ballots are added together | M8 |
//! | 12 two proposers may use the same ballot | M6 |
//! | 13 a proposer reuses a ballot after a restart | M6b; L8 after losing its disk |
//! | 14 delayed promises for an older ballot are counted | M5; L2 in a log |
//! | 15 the first page of a promise counts as the whole promise | L3 |
//! | 16 a node discards votes without saying so in its promises | M21 |
//! | 17 a new leader proposes new commands in gaps in the log | L4 |
//! | 18 a node applies a command even though an earlier slot is missing | M14 |
//! | 19 a write is acknowledged as soon as its `Accept` is sent | S1 |
//! | 20 a leader serves reads without consulting a quorum, or a new leader serves them immediately | M16, M15 |
//! | 21 a lease isn't honoured for its full duration | L10: a follower doesn't wait for it to expire; L11: a restarted node doesn't wait |
//! | 22 a snapshot omits the replies sent to clients | S2 |
//! | 23 a node that is catching up mistakes votes for chosen values | L5, L6 |
//! | 24 corruption in the middle of the log is mistaken for the end of the log | D1 |
//! | 25 a failed sync is ignored or retried; the directory isn't synced; records read at startup aren't rewritten | D2, D2b; D3; D4 |
//! | the two quorum sizes add up to only n | M22 |
//! | a vote's ballot isn't stored | M4 |
//! | a single vote is treated as a decision | M7 |
//! | a single refusal ends the round | M11 |
//! | a proposer that is refused retries immediately | M12 |
//! | the proposer ignores the ballot in a refusal when picking its next one | V2 |
//! | a leader keeps leading until it is refused, even if no quorum responds | V1 |
//! | a node that is still receiving heartbeats helps to elect another leader | V3 |
//! | a node accepts every heartbeat, even from a leader whose ballot is too low | L9 |
//! | the node picked by the failure detector acts as leader without collecting promises | M13 |
//! | a command is acknowledged as soon as its slot is chosen, although the slot may hold a different command | M17 |
//! | a leader whose value wasn't chosen keeps reporting chosen slots in its old ballot | L7 |
//! | with overlapping reads, an old reply confirms a new read, or one confirmation releases all pending reads | L12, L13 |
//! | a node that has lost its disk rejoins as if it were new | M19 |
//! | a deposed leader reports the commands it has proposed as not done | S3 |
//! | Raft: after a restart, a node remembers its term but not its vote | R1 |
//! | Raft: a node votes for the first candidate that asks, even if the candidate's log is behind | R2 |
//! | Raft: an entry from any term is committed as soon as a quorum has stored it | R3: Figure 8 of the paper |
//! | Raft: a follower appends an entry without checking the term of the previous entry | R4 |
//! | Raft: a delayed message deletes later entries | R5 |
//! | Raft: a follower applies everything the leader reports as committed, even entries that differ from the leader's | R6 |
//! | Raft: the leader serves reads without consulting a quorum | R7 |
//! | Raft: a new leader serves reads before committing an entry from its own term | R8 |
//! | Raft: a reply sent during a sync acknowledges entries that aren't on disk yet | R9 |
//! | Raft: a leader changes the membership before committing an entry from its own term | J1 |
//! | Raft: a membership change takes effect only once it is applied | J2 |
//! | Raft: during the joint phase, a quorum of the new voters is enough | J3 |
//! | a membership change takes effect before it is chosen, or before the previous one is settled | G1, G7 |
//! | a leader proposes beyond the window, or after it has been removed | G2, G5 |
//! | during a membership change, a candidate doesn't wait for promises from the new voters, or from the old ones | G3, G4 |
//! | a snapshot omits the membership | G6 |
//! | the old voters may shut down before the new ones have their slots | G8 |
//! | former voters confirm a read | G9 |
//! | Fast Paxos: the fast quorum is three quarters of the nodes, rounded down | F1 |
//! | Fast Paxos: after a collision, the proposer adopts an arbitrary vote | F2 |
//! | CASPaxos: a deleted register is removed when only a quorum has voted for the empty value | C1 |
//! | CASPaxos: removing a register also removes its promise | C2 |
//! | CASPaxos: a proposer skips the first phase even though no acceptor has promised its next ballot | C3 |
//! | EPaxos: recovery doesn't know the ballots of the votes, skips validation, or gives up on any `Waiting` | E1, E3, E4 |
//! | EPaxos: the fast path requires only that the other nodes' replies match each other | E2 |
//! | EPaxos: the owner commits or proposes before its own record is on disk | E5, E6 |
//! | EPaxos: a delayed `Validate` overwrites a vote | E7 |
//! | EPaxos: a node forgets which key a command used once the command has been executed or has become a no-op | E8, E12 |
//! | EPaxos: a snapshot replaces the receiver's state | E9 |
//! | EPaxos: a dependency cycle is executed in order of arrival, or an unknown dependency is ignored | E10, E11 |
//! | a watcher misses an event when the log is compacted | none: the store has no watchers |
//!
//! The coordination service has six more mutants, which affect its client leases, watches and reads. They are defined
//! in `tests/coordination.rs` and don't have scripts.
//!
//! The literature describes L9 as a bug that prevents progress. Here it delays progress only once, because a leader
//! steps down when it doesn't hear from a quorum. It does make reads incorrect, however. A follower that has promised a
//! higher ballot still confirms the old leader's leadership, so the old leader can serve stale reads.

mod checker;
mod clients;
mod golden_scripts;
mod matrix;
mod mutant;
mod outcome;
mod panics;
mod parallel;
mod protocols;
mod replay;
mod scenario;
mod simulation;
mod targeted_events;
mod timed;
mod unit;
mod wrong_basic;
mod wrong_cas;
mod wrong_disk;
mod wrong_epaxos;
mod wrong_fast;
mod wrong_log;
mod wrong_raft;
mod wrong_replica;
mod wrong_service;

pub use checker::{
    CheckerResult, Counterexample, ReferenceResult, ScenarioResult, Search, model_check_mutant, model_check_references,
    shortest_run,
};
pub use clients::{History, store_world};
pub use golden_scripts::{GoldenResults, replay_golden_scripts};
pub use matrix::{Layer, SeedBudget, failure_with_seed, killing_seeds, test_references, test_with_layer};
pub use mutant::{Exposure, Mutant};
pub use outcome::{Kill, Miss, Outcome, RunFailure, ScriptFailure};
pub use parallel::map_in_parallel;
pub use protocols::{Make, Options, Subject, Visitor, Word, rust_imports_and_type, visit, visit_wrong_replica};
pub use replay::{ScriptResult, replay_with_mutant};
pub use scenario::{Crash, Scenario};
pub use unit::failing_unit_tests;
pub use wrong_basic::Wrong;
pub use wrong_cas::WrongCas;
pub use wrong_disk::{
    DiskEvent, DiskScriptResult, WrongDisk, format_disk_script, run_disk_commands, search_disk_runs, split_disk_script,
};
pub use wrong_epaxos::WrongEpaxos;
pub use wrong_fast::WrongFast;
pub use wrong_log::WrongLog;
pub use wrong_raft::WrongRaft;
pub use wrong_replica::{Rules, WrongReplica};
pub use wrong_service::{LogReplica, ScriptRequest, WrongService};
