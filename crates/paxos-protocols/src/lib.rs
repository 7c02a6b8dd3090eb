//! All the protocols of this workspace, and their roles, in one crate.
//!
//! This crate has no code of its own. It re-exports the crates below, which are listed in reading order. All of them
//! are *pure*: they don't read a clock, generate random numbers, or access the network or the disk.
//!
//! 1. [`process`] defines the interface: a protocol is a state machine, and a *driver* executes its effects.
//! 2. [`messages`] defines ballots, phases, messages and records.
//! 3. [`quorums`] defines how many acceptors are enough, and explains why every phase-1 quorum intersects every phase-2
//!    quorum.
//! 4. [`acceptor`] makes promises and casts votes. Both must be on disk before it replies.
//! 5. [`proposer`] collects promises from a quorum. It then proposes the value that may already have been chosen, or
//!    its own if there is none.
//! 6. [`learner`] counts the votes in each ballot and reports the chosen value.
//! 7. [`basic`] is Basic (single-decree) Paxos, in which every node plays all three roles.
//! 8. [`fast`] is Fast Paxos, which saves one message delay but needs larger quorums.
//! 9. [`instances`] builds a leaderless log by running one of these single-decree protocols in each slot.
//! 10. [`leader`] provides failure detection and reads for any leader-based log.
//! 11. [`members`] defines the commands that change the membership of such a log.
//! 12. [`multi`] is Multi-Paxos, a leader-based log built from the same roles. [`small`] presents its rules in one
//!     file.
//! 13. [`raft`] is Raft, for comparison.
//! 14. [`cas`] is CASPaxos, which replicates registers without a log.
//! 15. [`epaxos`] is Egalitarian Paxos, a leaderless protocol that orders only conflicting commands.
//!
//! # A cluster in a `for` loop
//!
//! You don't need a framework to run a cluster. This example uses three replicas, a list of events, and the rule that
//! votes are sent only after the records are synced to disk. Node 1 and node 2 propose different values, and only one
//! of those values is chosen, whatever order the messages arrive in.
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-protocols = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_protocols::basic::Replica;
//! use paxos_protocols::messages::single::{Effects, Event, Output, Request};
//! use paxos_protocols::process::{NodeId, NodeSet, Process};
//! use paxos_protocols::quorums::Quorums;
//!
//! let quorums = Quorums::majority(NodeSet::first(3))?;
//! let mut nodes: Vec<_> = (1..=3).map(|id| Replica::new(NodeId(id), quorums)).collect();
//! let mut events = vec![
//!     (NodeId(1), Event::Request(Request::Propose("blue"))),
//!     (NodeId(2), Event::Request(Request::Propose("green"))),
//! ];
//! let (mut out, mut learned) = (Effects::new(), Vec::new());
//! while let Some((id, event)) = events.pop() {
//!     nodes[usize::from(id.0) - 1].step(event, &mut out);
//!     out.records.clear(); // a real driver writes the records and syncs them here
//!     for sent in out.sends.drain(..).chain(out.sends_after_sync.drain(..)) {
//!         for to in sent.to {
//!             events.push((to, Event::Receive { from: id, message: sent.message.clone() }));
//!         }
//!     }
//!     learned.extend(out.outputs.drain(..));
//! }
//! assert!(learned.len() >= 3, "each of the three nodes reports the chosen value at least once");
//! assert!(learned.iter().all(|output| *output == learned[0]), "all nodes learned the same value");
//! # Ok::<(), paxos_protocols::quorums::QuorumError>(())
//! ```
//!
//! # Where to go next
//!
//! - To run a protocol on real machines, see `paxos-node` and `paxos-wal`.
//! - To search a protocol's executions for bugs, see `paxos-sim` and `paxos-check`.
//! - To see what goes wrong when a rule is left out, see `paxos-mutants`.
//! - If you need only one role, depend on that role's crate.
#![no_std]

pub use paxos_acceptor as acceptor;
pub use paxos_basic as basic;
pub use paxos_cas as cas;
pub use paxos_epaxos as epaxos;
pub use paxos_fast as fast;
pub use paxos_instances as instances;
pub use paxos_leader as leader;
pub use paxos_learner as learner;
pub use paxos_members as members;
pub use paxos_messages as messages;
pub use paxos_multi as multi;
pub use paxos_process as process;
pub use paxos_proposer as proposer;
pub use paxos_quorums as quorums;
pub use paxos_raft as raft;
pub use paxos_small as small;

/// Compiles and runs the Rust examples in the two READMEs.
#[cfg(doctest)]
#[doc = include_str!("../../../README.md")]
#[doc = include_str!("../../README.md")]
struct Readme;
