//! Egalitarian Paxos: a leaderless protocol that orders only conflicting commands.
//!
//! This crate implements EPaxos\* from *Making Democracy Work: Fixing and Simplifying Egalitarian Paxos* (Ryabinin,
//! Gotsman and Sutra, OPODIS 2025, arXiv 2511.02743). The line numbers in this crate's comments refer to the pseudocode
//! in Figures 3 and 5 of that paper. EPaxos\* corrects the recovery procedure of the original EPaxos (Moraru, Andersen
//! and Kaminsky, SOSP 2013).
//!
//! The node that receives a command is its *owner*. Instead of agreeing on the command's position in a log, the nodes
//! agree on its *dependencies*: the conflicting commands that may precede it. Each command gets its own instance of
//! Basic Paxos, whose value is the command together with its dependencies. The first ballot of that instance has a
//! shortcut, the *fast path*:
//!
//! | phase | what happens | message |
//! |---|---|---|
//! | propose | The owner sends the conflicts it knows of, and each node adds any others that it knows of. | `PreAccept` |
//! | decide | On the fast path, a fast quorum has added nothing. On the slow path, a majority votes for the union. | `Accept` |
//! | learn | The command is *committed*. A node *executes* it once its dependencies are committed too. | `Commit` |
//! | elect | Only after a failure, another node finds out whether the fast path may have succeeded. | `Recover` |
//!
//! In a cluster of N nodes, the fast path costs 3(N-1) messages and one round trip, and the slow path costs 5(N-1)
//! messages and two round trips. A client waits for three disk syncs.
//!
//! # How to use it
//!
//! Implement [`Command`] for your command type. A [`Replica`] is one node and holds the state of every key. It is a
//! [`Process`](paxos_process::Process), a state machine that leaves all I/O to its *driver*. The driver must write the
//! `records` to disk and sync them (`fsync`) before it sends the messages in `sends_after_sync`.
//!
//! After a restart, create a new replica and call `replay` for each record on disk.
//!
//! # Files
//!
//! - `command.rs` defines conflicts and dependencies. `command/keys.rs` holds the state and detects conflicts.
//! - `message.rs` defines the messages and records, and `note.rs` the commands used in the examples.
//! - `instance.rs` defines what a node stores about one command.
//! - `replica.rs` dispatches each message to the rule that handles it. The rest is in `replica/`:
//!   - `constructors.rs` has the constructor and the accessors.
//!   - `acceptor.rs` replies to requests, and `proposer.rs` implements the owner's fast and slow paths.
//!   - `execution.rs` computes the execution order.
//!   - `recovery.rs` completes a command whose owner has stopped, and `suspicion.rs` decides when to do so.
//!   - `catch_up.rs` and `snapshot.rs` bring a node up to date after it has missed commands.
//!   - `short_forms.rs` avoids sending a large command more than once.
//!   - `past.rs` stops a node that was started from an outdated copy of its data.
//! - `observed.rs` describes a replica's actions to the invariant checkers.
//!
//! # Example
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-epaxos = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
//!
//! In this example, two of three nodes append to the same key concurrently. Every node executes the two commands in the
//! same order:
//!
//! ```
//! use paxos_epaxos::{
//!     Effects, Event, Note, Replica, Request,
//!     process::{NodeId, NodeSet, Process},
//!     quorums::Quorums,
//! };
//!
//! let quorums = Quorums::majority(NodeSet::first(3))?;
//! let mut nodes: Vec<_> = (1..=3).map(|id| Replica::new(NodeId(id), quorums)).collect();
//! let append = |id, text: &str| (NodeId(id), Event::Request(Request::Propose(Note::Append('x', text.into()))));
//! let (mut events, mut out) = (std::collections::VecDeque::from([append(2, "b"), append(1, "a")]), Effects::new());
//! while let Some((id, event)) = events.pop_front() {
//!     nodes[usize::from(id.0) - 1].step(event, &mut out);
//!     out.records.clear(); // a real driver writes and syncs the records here, and only then sends the votes
//!     for sent in out.sends.drain(..).chain(out.sends_after_sync.drain(..)) {
//!         events.extend(sent.to.iter().map(|to| (to, Event::Receive { from: id, message: sent.message.clone() })));
//!     }
//! }
//! assert!(nodes.iter().all(|node| node.keys().get(&'x').is_some_and(|text| text == "ab")));
//! # Ok::<(), paxos_epaxos::quorums::QuorumError>(())
//! ```
//!
//! # Differences from the paper
//!
//! The paper assumes that links are reliable and that nodes never restart.
//!
//! - **Dependencies are stored as one number per owner**, as in the 2013 paper (§4.5). Each number also covers all of
//!   that owner's lower numbers.
//! - **The owner votes last in the fast ballot**, and commits only once that vote is on its disk. If an owner reports
//!   no vote during recovery, it therefore cannot have committed, even if it has restarted.
//! - **Requests are retransmitted** until a reply arrives. A node that already knows the outcome sends it in reply to
//!   every request.
//! - **A late report ends the validation step of recovery immediately** if it contains a vote or comes from the owner.
//!   The paper waits first.
//! - **A no-op doesn't conflict with anything.** To keep recovery safe, a node never forgets that it has seen a command
//!   on a key, even if that command becomes a no-op.
//! - **An owner has only one command in flight per key**, or [a few](Replica::pipelining) with pipelining. Without this
//!   limit, a command could wait forever, as `execution.rs` explains.
//! - **A snapshot is merged** into the receiver's state, because each may contain commands that the other lacks.
//!
//! # What it does not do
//!
//! - A command can write only one key, and it reads either one key or all of them.
//! - Keys are never removed completely. A node keeps a few numbers for every key that a command has mentioned.
//! - Taking a snapshot or a checkpoint copies the list of all keys in a single step.
//! - Only majority quorums are supported, and the membership cannot change. A node that has lost its disk must not
//!   rejoin.
#![no_std]

extern crate alloc;

mod command;
mod instance;
mod message;
mod note;
mod replica;

// This module comes after `replica` so that rustdoc lists its methods last.
mod observed;

pub use command::{Access, Cell, Command, Content, Deps, HighestIds, KeyCounters, Keys};
pub use message::{Effects, Event, Message, Output, Page, Record, Report, Request, Timer};
pub use note::Note;
pub use paxos_messages::{self as messages, CommandId, Tunable, Tuning};
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use replica::Replica;

#[cfg(test)]
mod tests;
