//! The Paxos learner, which counts votes to find out which values are chosen.
//!
//! # Example
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-learner = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
//!
//! ```
//! use paxos_learner::{
//!     messages::{Ballot, single::{Effects, Event, Message, Output}},
//!     process::{NodeId, NodeSet, Process},
//!     quorums::Quorums,
//!     single::Learner,
//! };
//!
//! let quorums = Quorums::majority(NodeSet::first(3))?;
//! let (mut learner, mut out) = (Learner::new(NodeId(1), quorums), Effects::new());
//! let accepted = Message::Accepted { ballot: Ballot { round: 1, node: NodeId(1) }, value: "blue" };
//!
//! for acceptor in [2, 2, 2] {
//!     learner.step(Event::Receive { from: NodeId(acceptor), message: accepted.clone() }, &mut out);
//! }
//! assert_eq!(learner.learned(), None, "three messages of one acceptor are one vote");
//!
//! learner.step(Event::Receive { from: NodeId(3), message: accepted }, &mut out);
//! assert_eq!(out.outputs, [Output::Learned("blue")]);
//! assert_eq!(out.sends[0].message, Message::Learn { value: "blue" }); // sent to the other learners
//! # Ok::<(), paxos_learner::quorums::QuorumError>(())
//! ```
//!
//! # Which type to use
//!
//! - [`single::Learner`] is for single-decree Paxos (Basic Paxos), which makes one decision.
//! - [`multi::Learner`] is for Multi-Paxos, which builds a replicated log. It delivers the chosen values in slot order
//!   and helps nodes that have missed some to catch up.
//!
//! Both are state machines that implement the three required methods of [`Process`](paxos_process::Process): `step`,
//! `replay` and `checkpoint`.
//!
//! # Handling the effects
//!
//! A learner performs no I/O. Instead, `step` returns effects for the *driver*, the code that connects it to the disk,
//! the network and your application:
//!
//! - Write the `records` to disk. Only the Multi-Paxos learner produces any. If the node also has an acceptor, store
//!   both roles' records in one file, because the learner doesn't record a value that is already in a vote.
//! - Send the messages in `sends` to the other learners. They needn't wait for the records to be synced (`fsync`),
//!   because if a crash destroys a record, the learner only has to get the value again. However, you must sync before
//!   you let acceptors on other machines forget a slot.
//! - Deliver the `outputs` to your application. They are the chosen values and, in Multi-Paxos, snapshots.
//!
//! # After a restart
//!
//! The single-decree learner doesn't store anything. To find out the value again, send
//! [`Request::Learn`](paxos_messages::single::Request::Learn) to a proposer, which recovers it from the acceptors'
//! votes.
//!
//! For the Multi-Paxos learner, call `replay` for each record on disk, in order, including the votes of the acceptor on
//! the same node. Then call [`tell`](multi::Learner::tell) to deliver the restored values to the application.
//!
//! # Messages for one decision
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Accepted` | received | An acceptor has voted for this value in this ballot. |
//! | `Learn` | sent and received | This value is chosen. |
//!
//! The acceptors are the members of the learner's quorums, and **it ignores all messages from any other node**. If the
//! proposer runs on a machine without an acceptor, the other learners therefore ignore any `Learn` sent from there. In
//! that case, have the acceptors send each `Accepted` to all learners instead:
//!
//! ```
//! # use paxos_learner::{
//! #     messages::{Ballot, single::{Effects, Event, Message}},
//! #     process::{NodeId, NodeSet, Process},
//! #     quorums::Quorums,
//! #     single::Learner,
//! # };
//! let (acceptors, proposer) = (Quorums::majority(NodeSet::first(3))?, NodeId(4));
//! let (mut learner, mut out) = (Learner::new(NodeId(1), acceptors), Effects::new());
//!
//! learner.step(Event::Receive { from: proposer, message: Message::Learn { value: "blue" } }, &mut out);
//! assert_eq!(learner.learned(), None, "n4 is not an acceptor");
//!
//! for from in [NodeId(2), NodeId(3)] {
//!     let message = Message::Accepted { ballot: Ballot { round: 1, node: proposer }, value: "blue" };
//!     learner.step(Event::Receive { from, message }, &mut out);
//! }
//! assert_eq!(learner.learned(), Some(&"blue"));
//! # Ok::<(), paxos_learner::quorums::QuorumError>(())
//! ```
//!
//! # Messages for a log
//!
//! The Multi-Paxos learner follows the log using three messages:
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Accept` | received | The leader proposes this value in this slot. All slots below `chosen` are chosen. |
//! | `Accepted` | received | An acceptor has voted in this slot and ballot. Acceptors send it only to the leader. |
//! | `Heartbeat` | received | All slots below `chosen` are chosen. No node needs the slots below `everywhere`. |
//!
//! Three more let it catch up on values that it has missed, and help other nodes do the same:
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Fetch` | sent and received | A node requests the values from this slot onwards. |
//! | `Learn` | sent and received | This value is chosen in this slot. |
//! | `Snapshot` | sent and received | One part of a snapshot of the application, which replaces a prefix of the log. |
//!
//! `AcceptAll` and `AcceptedAll` are batched forms of `Accept` and `Accepted` that cover consecutive slots.
//!
//! The learner doesn't start fetching by itself. Call [`fetch_again`](multi::Learner::fetch_again) at regular
//! intervals, such as on each heartbeat. If the learner is behind, it then requests one *page* of values after another
//! until it has caught up, and retries the requests that were lost. Call [`fetch`](multi::Learner::fetch) only to
//! switch to another node, such as a new leader. Calling it whenever [`is_behind`](multi::Learner::is_behind) returns
//! true would request values that are still in flight.
//!
//! Create the learner [`with_loss_detection`](multi::Learner::with_loss_detection). Without that option, every lost
//! value stalls the transfer until a timeout, and the timeouts keep growing.
//!
//! # Heartbeats
//!
//! A follower doesn't receive votes, so it learns that a value is chosen only from the `chosen` field of the next
//! `Accept` or `Heartbeat`. This field, the leader's *mark*, confirms only proposals from the same ballot; any other
//! values must be fetched. None of the roles sends `Heartbeat`, so **the leader's node must send it** at regular
//! intervals, with `chosen` set to what its own learner returns from [`learned`](multi::Learner::learned).
//! `examples/multi_from_roles.rs` combines the three roles, but doesn't store or replay their records.
//!
//! ```
//! # use paxos_learner::{
//! #     messages::{Ballot, Slot, multi::{Effects, Entry, Message}},
//! #     multi::Learner,
//! #     process::{NodeId, NodeSet},
//! #     quorums::Quorums,
//! # };
//! # let (quorums, out) = (Quorums::majority(NodeSet::first(3))?, &mut Effects::new());
//! let (mut leader, mut follower) = (Learner::new(quorums, 0), Learner::new(quorums, 0));
//! let (ballot, slot) = (Ballot { round: 1, node: NodeId(1) }, Slot(0));
//!
//! let accept = Message::Accept { ballot, slot, value: Entry::Command("blue"), chosen: leader.learned() };
//! leader.receive(NodeId(1), accept.clone(), out);
//! follower.receive(NodeId(1), accept, out);
//! leader.receive(NodeId(1), Message::Accepted { ballot, slot }, out);
//! leader.receive(NodeId(2), Message::Accepted { ballot, slot }, out);
//! assert_eq!(follower.chosen(slot), None, "only the leader has counted the votes");
//!
//! // `round` is for reads, and `everywhere` lets nodes delete old slots earlier. Both can stay 0.
//! let heartbeat = Message::Heartbeat { ballot, chosen: leader.learned(), round: 0, everywhere: Slot(0) };
//! follower.receive(NodeId(1), heartbeat, out);
//! assert_eq!(follower.chosen(slot), Some(&Entry::Command("blue")));
//! # Ok::<(), paxos_learner::quorums::QuorumError>(())
//! ```
//!
//! # Running on a separate machine
//!
//! A Multi-Paxos learner can run without any other role on its machine, for example in a read replica. However, **it
//! ignores all nodes that aren't acceptors** unless you list them in [`with_peers`](multi::Learner::with_peers). The
//! proposers must also list the learner in `Proposer::with_learners`. `examples/roles_apart/README.md` in the
//! repository walks through a log whose roles are spread over seven machines.
//!
//! # What is proved
//!
//! Running `cargo xtask prove learner` in the repository proves, directly from this source code, that the Multi-Paxos
//! learner delivers slots in order and without gaps. It also proves that the learner delivers, sends or restores a
//! proposal only if a quorum of votes or a mark confirms it in the proposal's own ballot. The proof for the other two
//! roles shows that such a value is chosen. These guarantees carry over to any node that follows this contract:
//!
//! - It reports only proposals, votes and marks that were really sent, and gives each vote's true sender. A vote from
//!   its own acceptor counts only after it has been synced.
//! - It passes to `learn_chosen` only values that a learner has delivered or sent.
//! - If it sends a `Learn` itself, the value is the one that [`chosen`](multi::Learner::chosen) returns for that slot.
//!   `Acceptor::forget_below` explains when a node needs to send one.
//! - It replays only records that a learner or an acceptor has written, and then calls `tell`.
//! - All nodes have the same quorums and keep them across restarts.
//!
//! **When you use the role crates directly, the set of acceptors is fixed for the lifetime of the log.** Replacing an
//! acceptor can cause two values to be chosen in one slot, even if every node restarts with the new set, because a new
//! quorum may miss all the votes of an old one. If you need membership changes, use `paxos-multi`.
//!
//! The proof doesn't cover snapshots, `checkpoint`, `set_voters` or the `Settled` record. `prove basic` covers the
//! single-decree learner, but only as part of `paxos-basic`.
//!
//! # The rules, and where they come from
//!
//! The learner implements the following rules, paraphrased from Lamport's *Paxos Made Simple* (2001):
//!
//! - §2.3: a value is chosen when a quorum of acceptors has accepted it *in one ballot*. A learner finds this out from
//!   the acceptors' responses.
//! - §2.3: acceptors may respond to just one distinguished learner, which then informs the others. Here, that is the
//!   learner on the proposer's node, because the acceptors respond to the proposer anyway.
//!
//! The learner counts *distinct acceptors for each vote*, so two messages from the same acceptor count once. Votes from
//! different ballots are never added together, even if they are for the same value.
//!
//! # What it does not do
//!
//! - The single-decree learner doesn't retransmit `Learn`. A node that misses the message has to ask for the value.
//! - It doesn't execute commands. That is the application's job.
#![no_std]

extern crate alloc;

pub mod single;

pub mod multi;

pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;

#[cfg(test)]
mod testing;
