//! The proposer: it gets promises from a quorum of acceptors, and then proposes the only value that is safe.
//!
//! # Which type to use
//!
//! - [`single::Proposer`] is for one decision.
//! - [`multi::Proposer`] is for a log. It is elected once for all slots, and then proposes one value after the other.
//!
//! Both are state machines with the three methods of [`Process`](paxos_process::Process): `step`, `replay` and
//! `checkpoint`.
//!
//! # What to do with the effects
//!
//! `step` returns effects. Handle them in this order:
//!
//! 1. Write all `records` to disk, and sync them. The proposer records each ballot that it opens.
//! 2. Only then send `sends_after_sync`. This is the `Prepare` of the new ballot. If it left before the sync, the
//!    proposer could use the same ballot again after a crash, for another value.
//!
//! You may send messages in `sends` at any time. These are proposals (`Accept`) and, for a log, requests for the next
//! page of a long answer.
//!
//! For one decision, also set and cancel the `timers`. When `Retry` fires, pass it to `step`: the proposer then opens a
//! higher ballot. For a log, pass the timer `Heartbeat` to `step` at regular intervals: the leader then repeats
//! proposals that have too few votes.
//!
//! # Heartbeats
//!
//! No role sends the *message* `Heartbeat`. **Your node must send it** at regular intervals while its proposer
//! [`leads`](multi::Proposer::leads). Otherwise the followers learn a chosen value only with the next command, which may
//! never come.
//!
//! Take the field `chosen` from `Learner::learned`, after you have passed this slot to
//! [`learned`](multi::Proposer::learned), which stops a leader that was replaced. Do not take
//! [`known_chosen`](multi::Proposer::known_chosen), because it does not advance while the proposer leads.
//! `examples/multi_from_roles.rs` shows a whole node.
//!
//! # Long elections
//!
//! A Multi-Paxos acceptor reports eight votes per round trip, so a proposer that has fallen behind can need far longer
//! than an election timeout to collect its promises. A new ballot discards the pages received so far. If your node
//! campaigns on a fixed timer, it may therefore never be elected. **Don't time out an election that is making
//! progress:**
//!
//! - Restart the election timer whenever a new page (a `Promise` with a new sender or slot) arrives in the current
//!   ballot. Duplicates must not count, or an election that can never finish holds off all others forever.
//! - Have the other proposers restart their timers for each new page too, or they will interrupt each other. A proposer
//!   that shares its node with an acceptor sees its rival's `Prepare` messages, as in `examples/multi_from_roles.rs`,
//!   and must ignore the first one and all retransmissions. One on its own machine must be told, as in
//!   `examples/roles_apart`.
//! - Call [`ask_again`](multi::Proposer::ask_again) at every `Heartbeat` timeout. Nothing else requests a lost page
//!   again.
//!
//! # The set of acceptors is fixed
//!
//! With bare roles, every node must use the same quorums for the life of the log or decision, across all restarts.
//! Nothing on disk records them, so nothing detects a change. Replacing an acceptor with one that has a new ID can
//! silently choose two values in one slot, even if you stop every node first.
//! [`set_voters`](multi::Proposer::set_voters) alone doesn't make it safe. Use `paxos-multi` for membership changes.
//!
//! # After a restart
//!
//! Create a new proposer, and call `replay` for each record on disk, in order. The proposer then knows its highest
//! ballot, and the next one will be higher. It does not know which value it was proposing, so the client must send its
//! request again.
//!
//! # Messages for one decision
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Prepare` | sent after the sync | The proposer asks all acceptors to promise a ballot. |
//! | `Promise` | received | An acceptor promises the ballot, and reports its vote with the highest ballot. |
//! | `Accept` | sent | The proposer asks all acceptors to vote for one value. |
//! | `Refused` | received | An acceptor has promised a higher ballot. The proposer's next ballot will be above it. |
//! | `Learn` | received | A value is chosen, so the proposer stops. |
//!
//! The proposer ignores all messages from nodes that are not acceptors. When the learner on its node has counted enough
//! votes, pass it a `Learn` from the acceptor of the last vote, as `examples/basic_from_roles.rs` does.
//!
//! # Messages for a log
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Prepare` | sent after the sync | The proposer asks all acceptors to promise a ballot for all slots. |
//! | `Promise` | received | One page of an acceptor's answer: the promise, and the acceptor's vote in a slot. |
//! | `Accept` | sent | The leader asks for a vote for one value in one slot. |
//! | `Refused` | received | An acceptor has promised a higher ballot, so a leader stops. |
//!
//! The proposer of a log ignores `Learn`. When more slots are known to be chosen, call
//! [`learned`](multi::Proposer::learned) instead.
//!
//! # On a machine of its own
//!
//! The proposer of a log needs no acceptor beside it, but it needs a learner, which counts the votes. Name this node and
//! all other learners in [`with_learners`](multi::Proposer::with_learners), or they get no proposals and learn nothing.
//! `examples/roles_apart/README.md` in the repository leads through a log whose roles are on seven machines.
//!
//! # What is proved
//!
//! `cargo xtask prove roles` in the repository proves from this source that proposers and acceptors of a log never choose
//! two values in one slot. This holds in any node that has these duties, however it calls the other methods:
//!
//! - It handles the effects and the restart as above, and never loses its disk.
//! - It passes on only messages that were sent, with their true senders, and sends no `Prepare` or `Accept` itself.
//! - All nodes have different IDs and the same quorums, which [never change](#the-set-of-acceptors-is-fixed).
//!
//! The proof also shows that each proposal below a mark of its ballot is chosen. Learners rely on this, and it needs
//! three more duties:
//!
//! - The closure for [`learned`](multi::Proposer::learned) returns only chosen values.
//! - With [`learned_own`](multi::Proposer::learned_own), all proposals below the slot are chosen.
//! - A `Heartbeat` has the ballot of [`leads`](multi::Proposer::leads), and at most the slot of the last such call.
//!
//! `checkpoint` and `set_voters` are not proved for a log. `prove basic` covers the proposer of one decision, but only
//! inside `paxos-basic`.
//!
//! # The rules, and where they come from
//!
//! The proposer implements these rules of Lamport's *Paxos Made Simple* (2001), in our words:
//!
//! - §2.2, phase 1a: select a number, and send a prepare request with it to at least a quorum of acceptors.
//! - §2.2, phase 2a: when a quorum has promised this number, send an accept request. Its value is that of the reported
//!   proposal with the highest number. If the answers report no proposal, any value may be used.
//! - §2.3: to find out whether a value has been chosen, issue a proposal. Here this is
//!   [`Request::Learn`](paxos_messages::single::Request::Learn), which only proposes a value that it finds.
//! - §2.4: two proposers can interrupt each other again and again, each with a higher ballot. This only delays the
//!   decision, and never makes it wrong. The remedy is a timer with a random length, which the driver selects.
//! - §2.5: use numbers that no other proposer uses, and keep the highest one in stable storage, so that the next number
//!   is higher.
//!
//! Four mistakes are common in implementations of this role. `paxos-mutants` contains all of them:
//!
//! - The proposer takes the *most frequent* value of the answers, or its own value because its ballot is higher.
//! - It counts promises of an older ballot.
//! - It counts messages instead of distinct acceptors.
//! - It uses a ballot again after a restart.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-proposer = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_proposer::{
//!     messages::{Ballot, Vote, single::{Effects, Event, Message, Record, Request}},
//!     process::{NodeId, NodeSet, Process},
//!     quorums::Quorums,
//!     single::Proposer,
//! };
//!
//! let quorums = Quorums::majority(NodeSet::first(3))?;
//! let (mut proposer, mut out) = (Proposer::new(NodeId(2), quorums), Effects::new());
//!
//! // A client wants "mine". The ballot is recorded before any other node receives it.
//! proposer.step(Event::Request(Request::Propose("mine")), &mut out);
//! let ballot = Ballot { round: 1, node: NodeId(2) };
//! assert_eq!(out.records, [Record::Round(ballot)]);
//! assert_eq!(out.sends_after_sync[0].message, Message::Prepare { ballot });
//!
//! // Two of three nodes promise. One of them has voted for "theirs", which may be chosen, so the proposer takes it.
//! let earlier = Vote { ballot: Ballot { round: 1, node: NodeId(1) }, value: "theirs" };
//! for (acceptor, accepted) in [(1, Some(earlier)), (3, None)] {
//!     let message = Message::Promise { ballot, accepted };
//!     proposer.step(Event::Receive { from: NodeId(acceptor), message }, &mut out);
//! }
//! assert_eq!(out.sends[0].message, Message::Accept { ballot, value: "theirs" });
//! # Ok::<(), paxos_proposer::quorums::QuorumError>(())
//! ```
//!
//! # What it does not do
//!
//! - It does not know whether its value was chosen. A learner counts the votes.
//! - It does not detect failures. For a log, it also does not decide when to start an election: `paxos-multi` does,
//!   with the failure detector of `paxos-leader`.
//! - It does not combine commands into batches.
#![no_std]

extern crate alloc;

pub mod single;

pub mod multi;

pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;

#[cfg(test)]
mod testing;
