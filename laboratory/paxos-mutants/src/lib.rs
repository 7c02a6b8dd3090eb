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
//!   `wrong/rules.rs`.
//! - **Fast Paxos, CASPaxos, Egalitarian Paxos, Multi-Paxos and Raft.** [`WrongReplica`] wraps the real replica and
//!   alters its inputs and outputs.
//! - **The key-value store.** [`WrongService`] wraps the real service in the same way.
//! - **Disks.** [`WrongStore`] is a single node with a simulated disk, and the bugs are in the code that writes to that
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
//! | the mistake | mutant |
//! |---|---|
//! | 1, 2 an acceptor promises a ballot lower than its promise, or votes in one | A1, A2 |
//! | 3 a vote does not raise the promise | M2, M2b |
//! | 4, 5 a promise or a vote is sent before its record is on disk | M1, B1, B2: each of them makes both mistakes |
//! | 6 recovery restores the promise, but not a vote | L1 |
//! | 7 the proposer takes the value of the lowest ballot, the most frequent value, or the value of the last promise | M3d, M3, M3c |
//! | 8 the proposer keeps its own value, although a vote was reported | M3b |
//! | 9 messages are counted instead of nodes | M9b for promises, M9 for promises and votes |
//! | 10 half of the nodes is a quorum, or half rounded up, which is wrong for four nodes | M10, M10b; M22 only for promises |
//! | 11 votes from different ballots are added | M8 |
//! | 12 two proposers may use the same ballot | M6 |
//! | 13 a proposer uses a ballot again after a restart | M6b; L8 after it has lost its disk |
//! | 14 late promises for an older ballot count | M5; L2 in a log |
//! | 15 the first part of an answer counts as the whole answer | L3 |
//! | 16 a node discards votes and does not report this | M21 |
//! | 17 a new leader proposes new commands in gaps of the log | L4 |
//! | 18 a node applies a command although an earlier slot is missing | M14 |
//! | 19 a write is acknowledged when its `Accept` is sent | S1 |
//! | 20 a leader answers reads without a quorum, or a new leader answers them at once | M16, M15 |
//! | 21 the time of a lease is counted wrongly | L10: a follower does not wait for its end; L11: not after a restart |
//! | 22 a snapshot does not contain the answers that clients received | S2 |
//! | 23 a node that catches up takes votes for chosen values | L5, L6 |
//! | 24 damage in the middle of the log is taken for its end | D1 |
//! | 25 a failed sync is ignored, or repeated; the directory is not synced; records that a node reads at the start are not written again | D2, D2b; D3; D4 |
//! | the sizes of the two quorums add up to n, not more | M22 |
//! | the ballot of a vote is not stored | M4 |
//! | one vote is taken for a decision | M7 |
//! | one refusal ends the round | M11 |
//! | a proposer that is refused tries again at once | M12 |
//! | a refusal does not raise the next ballot | V2 |
//! | a leader leads until it is refused, even if no quorum answers | V1 |
//! | a node that receives heartbeats helps to elect another leader | V3 |
//! | a node follows every heartbeat, even from a leader whose ballot is too low | L9 |
//! | the node that the failure detector names is the leader, without promises | M13 |
//! | a command is acknowledged when its slot is chosen, although the slot may contain another command | M17 |
//! | a leader whose value was not chosen continues to report chosen slots in its old ballot | L7 |
//! | with overlapping reads, an old answer confirms a new read, or one confirmation releases all reads | L12, L13 |
//! | a node that has lost its disk comes back as if it were new | M19 |
//! | a leader that is replaced reports its proposed commands as not done | S3 |
//! | Raft: after a restart, a node knows its term, but not its vote | R1 |
//! | Raft: the first candidate gets the vote, even if its log is behind | R2 |
//! | Raft: an entry of any term is chosen as soon as a quorum has it | R3: Figure 8 of the paper |
//! | Raft: a follower does not compare the term of the entry before a new one | R4 |
//! | Raft: a late message deletes later entries | R5 |
//! | Raft: a follower applies all that the leader reports as chosen, even entries that differ from the leader's | R6 |
//! | Raft: the leader answers reads without a quorum | R7 |
//! | Raft: a new leader answers reads before an entry of its own term is chosen | R8 |
//! | Raft: an early answer claims entries that are not synced | R9 |
//! | Raft: a leader changes the members before an entry of its own term is chosen | J1 |
//! | Raft: a change of members counts only when it is applied | J2 |
//! | Raft: in the joint phase, the new voters are enough | J3 |
//! | a change of members counts before it is chosen, or while the last one is not settled | G1, G7 |
//! | a leader proposes beyond the window, or after its own removal | G2, G5 |
//! | during a change, a candidate does not wait for the new voters, or for the old ones | G3, G4 |
//! | a snapshot does not contain the members | G6 |
//! | the old voters may stop although the new ones lack their slots | G8 |
//! | old voters confirm a read | G9 |
//! | Fast Paxos: three quarters of the votes, rounded down, choose a value | F1 |
//! | Fast Paxos: after a collision, the proposer takes any vote | F2 |
//! | CASPaxos: a deleted register is removed when only a quorum has voted for the empty value | C1 |
//! | CASPaxos: the promise for a register is removed together with the register | C2 |
//! | CASPaxos: a proposer skips the first phase, although no acceptor has promised its next ballot | C3 |
//! | EPaxos: a recovery does not know the ballots of the votes, does not validate, or gives up at any `Waiting` | E1, E3, E4 |
//! | EPaxos: the fast path needs only equal answers of the other nodes | E2 |
//! | EPaxos: the owner commits, or proposes, before its record is on disk | E5, E6 |
//! | EPaxos: a late `Validate` overwrites a vote | E7 |
//! | EPaxos: a node forgets that an executed command, or a no-op, has named a key | E8, E12 |
//! | EPaxos: a snapshot replaces the state | E9 |
//! | EPaxos: a cycle is executed by arrival, or an unknown dependency is ignored | E10, E11 |
//! | a watcher misses an event when the log is compacted | none: the store has no watchers |
//!
//! The coordination service has six more mutants, which affect its client leases, watches and reads. They are defined
//! in `tests/coordination.rs` and don't have scripts.
//!
//! The literature describes L9 as a bug that prevents progress. Here it delays progress only once, because a leader
//! steps down when it doesn't hear from a quorum. It does make reads incorrect, however. A follower that has promised a
//! higher ballot still confirms the old leader's leadership, so the old leader can serve stale reads.

mod clients;
mod kill;
mod matrix;
mod mutant;
mod parallel;
mod pushed;
mod scenario;
mod simulation;
mod stopped;
mod story;
mod tale;
mod time;
mod unit;
mod worlds;
mod wrong;
mod wrong_cas;
mod wrong_epaxos;
mod wrong_fast;
mod wrong_log;
mod wrong_raft;
mod wrong_replica;
mod wrong_service;
mod wrong_store;

pub use clients::{History, store_world};
pub use kill::{Found, Kill, Search, Shown, Spared, kill, shortest_run, spare};
pub use matrix::{Effort, Layer, Outcome, death_by, deaths, put, put_references};
pub use mutant::{Home, Mutant};
pub use parallel::in_order;
pub use scenario::{Crash, Scenario};
pub use story::{Stories, stories};
pub use tale::{Tale, tell};
pub use unit::unit;
pub use worlds::{Make, Options, Subject, Visitor, Word, enter_wrong, in_rust, visit};
pub use wrong::Wrong;
pub use wrong_cas::WrongCas;
pub use wrong_epaxos::WrongEpaxos;
pub use wrong_fast::WrongFast;
pub use wrong_log::WrongLog;
pub use wrong_raft::WrongRaft;
pub use wrong_replica::{Rules, WrongReplica};
pub use wrong_service::{Asked, Keeper, WrongService};
pub use wrong_store::{Happens, Stored, WrongStore, play, search_store, store_script, store_texts};
