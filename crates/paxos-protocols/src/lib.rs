//! The protocols of this workspace and their roles in one crate.
//!
//! This crate contains no code of its own. It re-exports the crates below, which are listed in reading order. All of
//! them are *pure*: they use no clock, no random numbers, no network access and no disk access.
//!
//! 1. [`process`]: the interface. A protocol is a state machine, and a *driver* carries out its effects.
//! 2. [`messages`]: ballots, phases, messages and records.
//! 3. [`quorums`]: how many acceptors are enough, and why every phase-1 quorum shares a node with every phase-2 quorum.
//! 4. [`acceptor`]: promises and votes. Both must be on disk before the answer is sent.
//! 5. [`proposer`]: asks a quorum for promises, and then proposes the value that may already be chosen, or its own.
//! 6. [`learner`]: counts votes for each ballot and reports the chosen value.
//! 7. [`basic`]: Basic Paxos, with these three roles on each node.
//! 8. [`fast`]: Fast Paxos. It saves one message delay and needs larger quorums.
//! 9. [`instances`]: a log of such decisions, without a leader.
//! 10. [`leader`]: failure detection and reads, for every log with a leader.
//! 11. [`members`]: the commands that change the members of such a log.
//! 12. [`multi`]: Multi-Paxos, a log with a leader, built from the same roles. [`small`] has its rules in one file.
//! 13. [`raft`]: Raft, for comparison.
//! 14. [`cas`]: CASPaxos, registers without a log.
//! 15. [`epaxos`]: Egalitarian Paxos. It has no leader, and orders only commands that conflict.
//!
//! # A cluster in a `for` loop
//!
//! This example needs no framework: three replicas, a list of events, and the rule that votes are sent after the sync.
//! Node 1 and node 2 propose different values. Only one of them is chosen, whatever the order of the messages.
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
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
//! - To run a protocol on real machines, see the crates `paxos-node` and `paxos-wal`.
//! - To search its runs for mistakes, see `paxos-sim` and `paxos-check`.
//! - To see what happens when a rule is missing, see `paxos-mutants`.
//! - If you need only one role, depend on the crate of that role.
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
