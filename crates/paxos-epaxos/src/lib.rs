//! Egalitarian Paxos: no leader, and an order only between commands that conflict.
//!
//! The protocol is EPaxos\* from *Making Democracy Work: Fixing and Simplifying Egalitarian Paxos* (Ryabinin, Gotsman and
//! Sutra, OPODIS 2025, arXiv 2511.02743). Line numbers here refer to its Figures 3 and 5. It corrects the recovery of
//! EPaxos (Moraru, Andersen and Kaminsky, SOSP 2013).
//!
//! The node that gets a command is its *owner*. The nodes do not agree on a position in a log, but on the *dependencies*
//! of the command: the conflicting commands that may come before it. Each command is an instance of Basic Paxos whose
//! value is the command with its dependencies, and whose first ballot has a shortcut:
//!
//! | phase | what happens | message |
//! |---|---|---|
//! | propose | the owner sends the conflicts that it knows, and each node adds those that it knows | `PreAccept` |
//! | decide | fast path: a fast quorum has added nothing. Slow path: a majority votes for the union | `Accept` |
//! | learn | the command is *committed*. A node *executes* it when its dependencies are committed too | `Commit` |
//! | elect | only after a failure: another node finds out whether the fast path may have succeeded | `Recover` |
//!
//! The fast path costs 3(N-1) messages and one round trip, and the slow path 5(N-1) and two. A client waits for three syncs.
//!
//! # How to use it
//!
//! Implement [`Command`] for your commands. [`Replica`] is one node, and contains the state of all keys. It is a
//! [`Process`](paxos_process::Process), so write and sync its `records` first, and send `sends_after_sync` only then. After a
//! restart, create a new replica and call `replay` for each record on disk. On a real network, call
//! [`tuned(Tuning::SHIPPED)`](Tunable::tuned). Otherwise, a node can stall for seconds after a few lost messages.
//!
//! # Files
//!
//! - `command.rs` defines conflicts and dependencies. `command/keys.rs` has the state and finds conflicts.
//! - `message.rs` has the messages and records, and `note.rs` the commands of the examples.
//! - `instance.rs` has what a node stores about one command.
//! - `replica.rs` passes each message to the rule that needs it. The rules are in `replica/`:
//!   - `acceptor.rs` answers requests, and `proposer.rs` is the fast and the slow path of the owner.
//!   - `execution.rs` finds the order.
//!   - `recovery.rs` finishes the command of a node that has stopped, and `suspicion.rs` decides when.
//!   - `catch_up.rs` and `snapshot.rs` help a node that has missed commands.
//!   - `short.rs` sends a long command only once.
//!   - `past.rs` stops a node that was started with an old copy of its data.
//! - `observed.rs` defines what checkers can see.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-epaxos = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! Two of three nodes append to the same key at the same time. All nodes execute both commands in the same order:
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
//! The paper has reliable links, and no restarts.
//!
//! - **Dependencies are one number for each owner**, as in the paper of 2013 (§4.5). It covers all lower numbers too.
//! - **The owner votes last in the fast ballot.** It commits only when this vote is on its disk. So an owner that reports
//!   no vote to a recovery has not committed, even if it has restarted.
//! - **Requests are repeated** until they have an answer. A node that knows the result answers every request with it.
//! - **A late report ends a validation at once**, if it has a vote or comes from the owner. The paper first waits.
//! - **A no-op conflicts with nothing.** Instead, a node never forgets that it has seen a command on a key.
//! - **An owner has one open command on each key**, or [a few](Replica::pipelining). Without a limit, a command can wait
//!   for ever: see `execution.rs`.
//! - **A snapshot is merged** with the state of its receiver, because neither needs to contain the other.
//!
//! # What it does not do
//!
//! - A command writes one key. It reads one key, or all keys.
//! - No key is removed completely: a node keeps a few numbers for each key that a command has named.
//! - A snapshot and a checkpoint copy the list of all keys in one step.
//! - The quorums are majorities, and the members cannot change. A node that has lost its disk must not return.
#![no_std]

extern crate alloc;

mod command;
mod instance;
mod message;
mod note;
mod observed;
mod replica;

pub use command::{Access, Cell, Command, Content, Deps, Highest, Keys, Numbers};
pub use message::{Effects, Event, Message, Output, Page, Record, Report, Request, Timer};
pub use note::Note;
pub use paxos_messages::{self as messages, CommandId, Tunable, Tuning};
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use replica::Replica;

#[cfg(test)]
mod tests;
