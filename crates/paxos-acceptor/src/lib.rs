//! The acceptor: it promises ballots and votes for values, and both must survive a crash.
//!
//! # Which type to use
//!
//! - [`single::Acceptor`] is for one decision.
//! - [`multi::Acceptor`] is for a log. It makes one promise for all slots, and casts one vote in each slot.
//!
//! Both are state machines with the three methods of [`Process`](paxos_process::Process). `step` handles a message,
//! `replay` restores the state after a restart, and `checkpoint` returns the state as a short list of records.
//!
//! # What to do with the effects
//!
//! `step` returns effects. Handle them in this order:
//!
//! 1. Write all `records` to disk, and sync them.
//! 2. Only then send `sends_after_sync`. These are the promises and votes. If one of them leaves too early and the node
//!    crashes, the acceptor no longer knows what it has promised, and two values can be chosen.
//!
//! Messages in `sends` are refusals. They commit the acceptor to nothing, so you may send them at any time.
//!
//! # After a restart
//!
//! Create a new acceptor, and call `replay` for each record on disk, in the order in which the records were written.
//! The acceptor then has all its promises and votes again. The records of `checkpoint` can replace all earlier ones.
//!
//! If the disk is lost, do not start a new acceptor with the old node ID: it would not know its promises. A log has a
//! recovery rule for this case: see [`multi::Acceptor::without_memory`]. For one decision, there is no such rule.
//!
//! # The set of acceptors is fixed
//!
//! With bare roles, every node must use the same quorums for the life of the log or decision, across all restarts.
//! Nothing on disk records them, so nothing detects a change. Don't replace a lost acceptor with one that has a new ID,
//! even if you stop every node first: n1 and n3 may have chosen a value that the new quorum of n2 and n8 has never
//! seen, and that quorum then chooses a second one. Use `paxos-multi` for membership changes.
//!
//! # Messages for one decision
//!
//! | message received | condition | answer |
//! |---|---|---|
//! | `Prepare b` | b > promised | `Promise`, after the sync |
//! | | b = promised, no vote in b | the same `Promise` again, after the sync |
//! | | b = promised, already voted in b | none: the proposer of b is already elected |
//! | | b < promised | `Refused`, at once |
//! | `Accept b v` | b ≥ promised | `Accepted`, after the sync |
//! | | b < promised | `Refused`, at once |
//!
//! Both a promise and a vote raise `promised` to b. In one ballot, an acceptor votes only for the first value that it
//! receives. It does not answer an `Accept` with another value in the same ballot.
//!
//! # Messages for a log
//!
//! The acceptor receives or sends these messages, and ignores all others. The conditions are the same as above, with
//! two additions. An `Accept` for a slot that is known to be chosen gets no answer. An acceptor that has lost its data
//! answers nothing until it has recovered.
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Prepare` | received | A proposer asks for a promise that covers all slots, and for the votes from one slot on. |
//! | `Promise` | sent after the sync | The acceptor promises the ballot, and reports its vote in a slot. |
//! | `Accept` | received | A leader asks for a vote for one value in one slot. |
//! | `Accepted` | sent after the sync | The acceptor has voted for this value. |
//! | `Refused` | sent at once | The acceptor has promised a higher ballot. |
//!
//! `AcceptAll` and `AcceptedAll` are the same as `Accept` and `Accepted`, for neighbouring slots.
//!
//! An acceptor that has voted in several slots answers a `Prepare` with several `Promise` messages, called *pages*.
//!
//! # On a machine of its own
//!
//! The acceptor of a log needs no other role beside it. But its votes can then be the only copies of a chosen value on a
//! disk: [`forget_below`](multi::Acceptor::forget_below) says when it may remove them.
//! `examples/roles_apart/README.md` in the repository leads through a log whose roles are on seven machines.
//!
//! # What is proved
//!
//! `cargo xtask prove roles` in the repository proves from this source that acceptors and proposers of a log never choose
//! two values in one slot. This holds in any node that has these duties:
//!
//! - It handles the effects and the restart as above, and never loses its disk.
//! - It passes on only messages that were sent, with their true senders, and sends no promise or vote itself.
//! - It calls `accept` and `accept_all` only with proposals that were sent.
//! - All nodes have different IDs and the same quorums, which [never change](#the-set-of-acceptors-is-fixed).
//!
//! Even a wrong call of [`forget_below`](multi::Acceptor::forget_below) cannot break this, although it can lose a chosen
//! value. `checkpoint` and the recovery from a lost disk are not proved for a log. `prove basic` covers the acceptor of
//! one decision, but only inside `paxos-basic`.
//!
//! # The rules, and where they come from
//!
//! The acceptor implements these rules of Lamport's *Paxos Made Simple* (2001), in our words:
//!
//! - §2.2, phase 1b: answer a prepare request if its number is higher than the number of every request answered so far.
//!   The answer promises to accept no proposal with a lower number, and reports the accepted proposal with the highest
//!   number.
//! - §2.2, phase 2b: accept a proposal unless a prepare request with a higher number has been answered.
//! - §2.5: keep the highest accepted proposal and the highest promise in stable storage, and write them *before*
//!   answering.
//!
//! The paper does not say explicitly that a vote also raises the promise, but it must. In Lamport's specification, the
//! promise of an acceptor is the number `maxBal`, and a vote (`Phase2b`) also sets it. If an acceptor that has voted in
//! ballot 2 could still vote in ballot 1, two values could be chosen. `paxos-mutants` contains this mistake and its
//! counterexample.
//!
//! # Example
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
//!
//! ```toml
//! [dependencies]
//! paxos-acceptor = { git = "URL", rev = "COMMIT" }
//! ```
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
//! # What it does not do
//!
//! - It does not write to disk and does not send messages. The driver does both, by the rules in `paxos-process`.
//! - It does not know the other nodes, and it answers every node that asks. The driver decides which nodes may connect.
//! - It does not count votes, select values or find out which value is chosen.
#![no_std]

extern crate alloc;

pub mod single;

pub mod multi;

pub use paxos_messages as messages;
pub use paxos_process as process;

mod renamed;

#[cfg(test)]
mod testing;
