//! The Paxos acceptor, which promises ballots and votes for values. Its promises and votes must survive a crash.
//!
//! # Example
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-acceptor = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
//!
//! ```
//! use paxos_acceptor::{
//!     messages::{Ballot, single::{Effects, Event, Message, Record}},
//!     process::{NodeId, Process},
//!     single::Acceptor,
//! };
//!
//! let (proposer, mut out) = (NodeId(1), Effects::<char>::new());
//! let ballot = Ballot { round: 1, node: proposer };
//! let mut acceptor = Acceptor::new();
//!
//! acceptor.step(Event::Receive { from: proposer, message: Message::Prepare { ballot } }, &mut out);
//! assert_eq!(out.records, [Record::Promised(ballot)]); // write this record and sync it ...
//! assert_eq!(out.sends_after_sync[0].message, Message::Promise { ballot, accepted: None }); // ... then send this
//!
//! // After a restart, replay the records that were synced. The acceptor still has its promise.
//! let mut again = Acceptor::<char>::new();
//! out.records.drain(..).for_each(|record| again.replay(record));
//! assert_eq!(again, acceptor);
//! ```
//!
//! # Which type to use
//!
//! - [`single::Acceptor`] is for single-decree Paxos (Basic Paxos), which makes one decision.
//! - [`multi::Acceptor`] is for Multi-Paxos, which builds a replicated log. It makes one promise that covers all slots
//!   and casts a separate vote in each slot.
//!
//! Both are state machines that implement the three required methods of [`Process`](paxos_process::Process): `step`
//! handles a message, `replay` restores the state after a restart, and `checkpoint` returns the state as a short list
//! of records.
//!
//! # Handling the effects
//!
//! An acceptor performs no I/O. Instead, `step` returns effects for the *driver*, the code that connects it to the disk
//! and the network. Handle them in this order:
//!
//! 1. Write all `records` to disk and sync them (`fsync`).
//! 2. Only then send `sends_after_sync`, which holds the promises and votes. If one of these is sent too early and the
//!    node crashes, the acceptor forgets a commitment that others rely on, and two values can be chosen.
//!
//! The messages in `sends` are refusals. They don't commit the acceptor to anything, so you may send them at any time.
//!
//! # After a restart
//!
//! Create a new acceptor and call `replay` for each record on disk, in the order in which the records were written.
//! This restores all of its promises and votes. The records that `checkpoint` returns can replace all earlier ones.
//!
//! If the disk is lost, don't start a new acceptor with the old node ID, because it wouldn't know what it had promised.
//! Multi-Paxos has a recovery rule for this case: see [`multi::Acceptor::without_memory`]. The single-decree acceptor
//! has no such rule.
//!
//! A missing or empty file doesn't prove that an acceptor is new, because the disk may be lost or the path may be
//! wrong. Create the file only when the user says that this is the first start, and otherwise report an error.
//! `examples/import_one_role` in the repository shows how.
//!
//! # The set of acceptors is fixed
//!
//! When you use the role crates directly, every node must use the same quorums for the lifetime of the log or decision,
//! across all restarts. The quorums aren't recorded on disk, so a change goes undetected. Don't replace a lost acceptor
//! with one that has a new ID, even if you stop every node first. Suppose that nodes 1 and 3 of a three-node cluster
//! have chosen a value, and you replace node 3 with node 8. Nodes 2 and 8 now form a quorum that has never seen the
//! value, so they can choose a second one. Use `paxos-multi` for membership changes.
//!
//! # Many clients and many decisions
//!
//! - **Every proposer needs its own ID, and must keep its records.** An acceptor can't tell two proposers apart if they
//!   share an ID, so they could get two values chosen in one ballot.
//! - **A single-decree message doesn't identify its decision.** Create a separate acceptor for each decision, pass it
//!   only that decision's messages and records, and keep it for as long as any client can ask about the decision.
//!
//! The documentation of `paxos-proposer` has a section with the same title, which gives the details.
//!
//! # Messages for one decision
//!
//! In this table, b is a ballot, v is a value, and `promised` is the highest ballot that the acceptor has promised.
//!
//! | message received | condition | reply |
//! |---|---|---|
//! | `Prepare b` | b > promised | `Promise`, after the sync |
//! | | b = promised, no vote in b | the same `Promise` again, after the sync |
//! | | b = promised, already voted in b | none: the proposer of b is already elected |
//! | | b < promised | `Refused`, immediately |
//! | `Accept b v` | b ≥ promised | `Accepted`, after the sync |
//! | | b < promised | `Refused`, immediately |
//!
//! Both a promise and a vote raise `promised` to b. Within a ballot, an acceptor votes only for the first value it
//! receives, and ignores any `Accept` that carries a different value.
//!
//! # Messages for a log
//!
//! The Multi-Paxos acceptor receives or sends the messages below and ignores all others. It applies the same conditions
//! as above, with two additions: it doesn't reply to an `Accept` for a slot that is known to be chosen, and if it has
//! lost its data, it doesn't reply to anything until it has recovered.
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Prepare` | received | A proposer requests a promise for all slots, and the votes from a given slot onwards. |
//! | `Promise` | sent after the sync | The acceptor promises the ballot and reports its vote in one slot. |
//! | `Accept` | received | A leader asks the acceptor to vote for one value in one slot. |
//! | `Accepted` | sent after the sync | The acceptor has voted for this value. |
//! | `Refused` | sent immediately | The acceptor has promised a higher ballot. |
//!
//! `AcceptAll` and `AcceptedAll` are batched forms of `Accept` and `Accepted` that cover consecutive slots.
//!
//! An acceptor that has voted in several slots replies to a `Prepare` with several `Promise` messages, called *pages*.
//! If you write your own proposer, it must follow two rules, or two values can be chosen in one slot:
//!
//! - **Count an acceptor's promise only once its pages leave no gap**, from the first slot that you requested to the
//!   page that ends with `Until::End`. A missing page may hold a vote.
//! - **Never propose in a slot below the `chosen` field of any page.** The acceptor has discarded its votes in those
//!   slots, so they look empty although they have a chosen value.
//!
//! # Running on a separate machine
//!
//! A Multi-Paxos acceptor can run without any other role on its machine. Its votes may then be the only durable copies
//! of a chosen value, so read [`forget_below`](multi::Acceptor::forget_below) to find out when it may discard them.
//! `examples/roles_apart/README.md` in the repository walks through a log whose roles are spread over seven machines.
//!
//! # What is proved
//!
//! Running `cargo xtask prove roles` in the repository proves, directly from this source code, that the Multi-Paxos
//! acceptors and proposers never choose two values in one slot. The guarantee carries over to any node that follows
//! this contract:
//!
//! - It handles effects and restarts as described above, and never loses its disk.
//! - It delivers only messages that were really sent, with their true senders, and never creates a promise or vote
//!   itself.
//! - It calls `accept` and `accept_all` only with proposals that were really sent.
//! - All nodes have distinct IDs and the same quorums, which [never change](#the-set-of-acceptors-is-fixed).
//!
//! Even an incorrect call to [`forget_below`](multi::Acceptor::forget_below) can't break the guarantee, although it can
//! lose a chosen value. For Multi-Paxos, the proof doesn't cover `checkpoint` or recovery from a lost disk.
//! `prove basic` covers the single-decree acceptor, but only as part of `paxos-basic`.
//!
//! # The rules, and where they come from
//!
//! The acceptor implements the following rules, paraphrased from Lamport's *Paxos Made Simple* (2001):
//!
//! - §2.2, phase 1b: respond to a prepare request if its number is higher than that of every request responded to so
//!   far. The response promises not to accept any lower-numbered proposal, and reports the highest-numbered proposal
//!   that has been accepted.
//! - §2.2, phase 2b: accept a proposal unless you have responded to a prepare request with a higher number.
//! - §2.5: keep the highest accepted proposal and the highest promise in stable storage, and write them *before*
//!   responding.
//!
//! The paper doesn't say explicitly that a vote also raises the promise, but it must. In Lamport's specification, an
//! acceptor's promise is the number `maxBal`, which a vote (`Phase2b`) sets too. If an acceptor that has voted in
//! ballot 2 could still vote in ballot 1, two values could be chosen. `paxos-mutants` contains this bug along with a
//! counterexample.
//!
//! # What it does not do
//!
//! - It doesn't write to disk or send messages. The driver does both, following the rules in `paxos-process`.
//! - It doesn't know the other nodes, and replies to any node that asks. The driver decides which nodes may connect.
//! - It doesn't count votes, select values or find out which value is chosen.
#![no_std]

extern crate alloc;

pub mod single;

pub mod multi;

pub use paxos_messages as messages;
pub use paxos_process as process;

#[cfg(test)]
mod testing;
