//! The learner: it counts votes and finds out which values are chosen.
//!
//! # Which type to use
//!
//! - [`single::Learner`] is for one decision.
//! - [`multi::Learner`] is for a log. It delivers the chosen values in slot order, and sends them to nodes that have
//!   missed some.
//!
//! Both are state machines with the three methods of [`Process`](paxos_process::Process): `step`, `replay` and
//! `checkpoint`.
//!
//! # What to do with the effects
//!
//! - Write `records` to disk. Only the learner of a log has some. If the node also has an acceptor, use one file for
//!   the records of both, because the learner does not record a value again if a vote contains it.
//! - Send the messages in `sends` to the other learners. They need not wait for the sync: if a crash destroys a record,
//!   the learner only has to get the value again. But sync before you let acceptors on other machines forget a slot.
//! - Deliver `outputs` to your application. These are the chosen values and, for a log, snapshots.
//!
//! # After a restart
//!
//! The learner of one decision has no records. To find out the value again, send
//! [`Request::Learn`](paxos_messages::single::Request::Learn) to a proposer: the acceptors still have their votes.
//!
//! For a log, call `replay` for each record on disk, in order, including the votes of the acceptor on the same node.
//! Then call [`tell`](multi::Learner::tell), which delivers the restored values to the application.
//!
//! # Messages for one decision
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Accepted` | received | An acceptor has voted for this value in this ballot. |
//! | `Learn` | sent and received | This value is chosen. |
//!
//! **The learner ignores all messages from nodes that are not acceptors**, which are the members of its quorums. So if
//! the proposer has a machine of its own, the `Learn` of this machine informs no other learner. Let the acceptors send
//! each `Accepted` to all learners instead:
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
//! The learner needs three messages to follow the log:
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Accept` | received | The leader proposes this value in this slot. All slots below `chosen` are chosen. |
//! | `Accepted` | received | An acceptor has voted in this slot and ballot. Acceptors send it only to the leader. |
//! | `Heartbeat` | received | All slots below `chosen` are chosen. No node needs the slots below `everywhere`. |
//!
//! It needs three more to get values that it has missed, and to send them to other nodes:
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Fetch` | sent and received | A node asks for the values from this slot on. |
//! | `Learn` | sent and received | This value is chosen in this slot. |
//! | `Snapshot` | sent and received | A part of the application's state, which replaces the first slots of the log. |
//!
//! `AcceptAll` and `AcceptedAll` are the same as `Accept` and `Accepted`, for neighbouring slots.
//!
//! The learner does not start to fetch by itself. Call [`fetch`](multi::Learner::fetch) when
//! [`is_behind`](multi::Learner::is_behind) returns true. The learner then asks for one page after the other until it
//! has all values. Messages can be lost, so also call [`fetch_again`](multi::Learner::fetch_again) at regular
//! intervals.
//!
//! # Heartbeats
//!
//! A follower receives no votes, so it learns that a value is chosen only from the next `Accept` or `Heartbeat`. That
//! message confirms only proposals of its own ballot; other values must be fetched. No role sends `Heartbeat`: **the
//! leader's node must send it** at regular intervals. Its field `chosen` is
//! [`learned`](multi::Learner::learned) of the leader's learner. `examples/multi_from_roles.rs` shows a whole node.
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
//! # On a machine of its own
//!
//! The learner of a log needs no other role beside it, for example in a read replica. But **it ignores all nodes that are
//! not acceptors**, unless you name them in [`with_peers`](multi::Learner::with_peers). The proposers must name it too, in
//! `Proposer::with_learners`.
//! `examples/roles_apart/README.md` in the repository leads through a log whose roles are on seven machines.
//!
//! # What is proved
//!
//! `cargo xtask prove learner` in the repository proves from this source that the learner of a log delivers the slots in
//! order and without gaps. It delivers, sends and restores only a proposal that has a quorum of votes, or a mark, in its
//! ballot. By the proof of the other two roles, such a value is chosen. This holds in any node that follows this
//! contract:
//!
//! - It reports only proposals, votes and marks that were sent, and each vote with its true sender. The vote of its own
//!   acceptor counts only after the sync.
//! - It passes to `learn_chosen` only what a learner has delivered or sent.
//! - If it sends a `Learn` itself, the value is the one that [`chosen`](multi::Learner::chosen) returns for that slot.
//!   `Acceptor::forget_below` explains when a node needs to send one.
//! - It replays only records that a learner or an acceptor has written, and then calls `tell`.
//! - All nodes have the same quorums, and keep them across restarts.
//!
//! **With bare roles, the set of acceptors is fixed for the life of the log.** Replacing an acceptor can choose two
//! values in one slot, even if every node restarts with the new set, because a new quorum may miss all the votes of an
//! old one. If you need membership changes, use `paxos-multi`, which supports them.
//!
//! Snapshots, `checkpoint`, `set_voters` and the record `Settled` are not proved. `prove basic` covers the learner of one
//! decision, but only inside `paxos-basic`.
//!
//! # The rules, and where they come from
//!
//! The learner implements these rules of Lamport's *Paxos Made Simple* (2001), in our words:
//!
//! - §2.3: a value is chosen when a quorum of acceptors has accepted it *in one ballot*. A learner finds this out from
//!   the answers of the acceptors.
//! - §2.3: acceptors may answer only one distinguished learner, which then informs the others. Here this is the learner
//!   on the proposer's node, because the acceptors answer the proposer anyway.
//!
//! The learner counts *distinct acceptors for each vote*. Two messages of the same acceptor are one vote. Votes in
//! different ballots are never added up, even if they are for the same value.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-learner = { git = "URL", rev = "COMMIT" }
//! ```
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
//! # What it does not do
//!
//! - The learner of one decision sends `Learn` only once. A node that misses this message must ask.
//! - It does not execute commands. The application does.
#![no_std]

extern crate alloc;

pub mod single;

pub mod multi;

pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;

mod renamed;

#[cfg(test)]
mod testing;
