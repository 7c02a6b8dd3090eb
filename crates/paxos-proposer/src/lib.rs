//! The Paxos proposer, which collects promises from a quorum of acceptors and then proposes a value that is safe.
//!
//! # Example
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-proposer = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! The crate is `no_std`, but it needs `alloc` and a target with pointer-sized atomics, because `paxos-messages` uses
//! `Arc`.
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
//! # Which type to use
//!
//! - [`single::Proposer`] is for single-decree Paxos (Basic Paxos), which makes one decision.
//! - [`multi::Proposer`] is for Multi-Paxos, which builds a replicated log. It is elected once for all slots and then
//!   proposes one value after another.
//!
//! Both are state machines that implement the three required methods of [`Process`](paxos_process::Process): `step`,
//! `replay` and `checkpoint`.
//!
//! The single-decree proposer also implements `wait`, `is_late_reply` and `is_quorum`, from which a driver learns how
//! long to wait before a retry. If your node contains this proposer, forward these methods to it, as
//! `examples/basic_from_roles.rs` does. Without them, `paxos_leader::Driver` lengthens the timeout after every failed
//! ballot, which slows the recovery from an outage. It also stops at 1.5 s, so a longer round trip prevents a decision.
//!
//! # Handling the effects
//!
//! A proposer performs no I/O. Instead, `step` returns effects for the *driver*, the code that connects it to the disk,
//! the network and the clock. Handle them in this order:
//!
//! 1. Write all `records` to disk and sync them (`fsync`). The proposer records each ballot that it opens.
//! 2. Only then send `sends_after_sync`, which holds the new ballot's `Prepare`. If that message were sent before the
//!    sync, the proposer could crash and then reuse the ballot for a different value.
//!
//! You may send the messages in `sends` at any time. They are proposals (`Accept`) and, in Multi-Paxos, requests for
//! the next page of a long reply.
//!
//! For the single-decree proposer, also set and cancel the `timers`. When `Retry` fires, pass it to `step`, and the
//! proposer opens a higher ballot. That discards the promises received so far, so lengthen the timeout if replies
//! [arrive too late](paxos_process::Process::is_late_reply), or a slow link or disk can prevent a decision forever.
//!
//! For the Multi-Paxos proposer, call [`retransmit_lost`](multi::Proposer::retransmit_lost) at regular intervals, so
//! that the leader retransmits proposals that don't have enough votes yet. Passing the `Heartbeat` timer to `step` does
//! that too, but without knowing the votes, which makes it very slow on a lossy network.
//!
//! # Heartbeats in Multi-Paxos
//!
//! None of the roles sends the `Heartbeat` *message*. **Your node must send it** at regular intervals while its
//! proposer [`leads`](multi::Proposer::leads). Otherwise the followers don't learn that a value is chosen until the
//! next command, which may never come.
//!
//! Set the message's `chosen` field to `Learner::learned`, but first pass that slot to
//! [`learned`](multi::Proposer::learned), which stops a leader that has been replaced. Don't use
//! [`known_chosen`](multi::Proposer::known_chosen) for this field, because it doesn't advance while the proposer leads.
//! `examples/multi_from_roles.rs` combines the three roles, but doesn't store or replay their records.
//!
//! # Long elections
//!
//! A Multi-Paxos acceptor reports eight votes per round trip, each in a separate message called a *page*. A proposer
//! that has fallen behind can therefore need far longer than an election timeout to collect its promises. Opening a new
//! ballot discards the pages received so far, so a node that campaigns on a fixed timer may never be elected. **Don't
//! time out an election that is making progress:**
//!
//! - Restart the election timer whenever a new page (a `Promise` with a new sender or slot) arrives in the current
//!   ballot. Duplicates must not count, or an election that can never finish holds off all others forever.
//! - Have the other proposers restart their timers for each new page too, or they will interrupt each other. A proposer
//!   that shares its node with an acceptor sees its rival's `Prepare` messages, as in `examples/multi_from_roles.rs`,
//!   and must ignore the first one and all retransmissions. A proposer on its own machine has to be told about the
//!   progress, as in `examples/roles_apart`.
//! - Call [`ask_again`](multi::Proposer::ask_again) at every `Heartbeat` timeout. Nothing else requests a lost page
//!   again.
//!
//! # The set of acceptors is fixed
//!
//! When you use the role crates directly, every node must use the same quorums for the lifetime of the log or decision,
//! across all restarts. The quorums aren't recorded on disk, so a change goes undetected. If you replace an acceptor
//! with one that has a new ID, two values can silently be chosen in one slot, even if you stop every node first.
//! Calling [`set_voters`](multi::Proposer::set_voters) isn't enough to make this safe. Use `paxos-multi` for membership
//! changes.
//!
//! # After a restart
//!
//! Create a new proposer and call `replay` for each record on disk, in order. This restores its highest ballot, so that
//! the next one will be higher. The proposer doesn't remember which value it was proposing, so the client must retry
//! its request.
//!
//! # Many clients and many decisions
//!
//! A single-decree proposer doesn't have to be an acceptor, so a client can run its own, together with a learner. A
//! `paxos_basic::Replica` with an ID outside the quorums is such a client.
//!
//! - **Every proposer needs its own ID.** A ballot consists of a round and an ID, so two live proposers that share an
//!   ID can propose different values in the same ballot, and two values can be chosen. This takes an unlucky order of
//!   messages, so ordinary testing won't reveal it.
//! - **An ID whose records are lost must never make another request**, because it could reuse one of its ballots. The
//!   same applies to a client that keeps its records only in memory and then restarts, even if it only reads:
//!   `Request::Learn` also opens a ballot, and proposes any value that the acceptors report.
//! - **There are only 64 IDs** ([`NodeId::LIMIT`](paxos_process::NodeId::LIMIT)), including those of the acceptors.
//!   Short-lived clients should therefore send their requests to a fixed set of proposers.
//! - **Messages don't identify their decision.** To make many decisions, such as one for each job, create separate
//!   roles for each. Tag every request, reply and record with its decision, and pass it only to that decision's roles.
//!   Otherwise a promise or vote for one decision can be counted for another.
//! - **Acceptors must not forget a finished decision** while any client can still ask about it. They would report that
//!   they have never voted, and a second value could be chosen.
//! - **A read is a rival proposer.** Each `Request::Learn` opens a higher ballot until a value is known, so a node that
//!   reads in a tight loop can keep another node's proposal from ever finishing. Pause between reads for long enough
//!   that a proposal can finish.
//! - **Queue new reads until the current one is answered.** If another `Request::Learn` arrives during a ballot, the
//!   proposer opens a new ballot before it reports `NothingChosen`, because that answer could be stale for the later
//!   read. Reads that keep overlapping therefore get no answer until a value is proposed.
//!
//! You don't have to write the driver yourself. `paxos_leader::Driver` runs single-decree nodes as well as logs, on
//! your own disk and network. Use one driver for each decision, and add the tag in its `Io`. Each driver syncs
//! by itself, so for thousands of decisions, a log such as `paxos-multi` is the better tool.
//!
//! # Messages for one decision
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Prepare` | sent after the sync | The proposer asks all acceptors to promise a ballot. |
//! | `Promise` | received | An acceptor promises the ballot and reports its highest-ballot vote. |
//! | `Accept` | sent | The proposer asks all acceptors to vote for one value. |
//! | `Refused` | received | An acceptor has promised a higher ballot. The proposer's next ballot will be above it. |
//! | `Learn` | received | A value is chosen, so the proposer stops. |
//!
//! The proposer ignores all messages from nodes that aren't acceptors. So when the learner on the same node has counted
//! enough votes, pass the proposer a `Learn` whose sender is the acceptor that cast the last vote, as
//! `examples/basic_from_roles.rs` does.
//!
//! # Messages for a log
//!
//! | message | direction | meaning |
//! |---|---|---|
//! | `Prepare` | sent after the sync | The proposer asks all acceptors to promise a ballot for all slots. |
//! | `Promise` | received | One page of an acceptor's reply, which carries the promise and its vote in one slot. |
//! | `Accept` | sent | The leader asks the acceptors to vote for one value in one slot. |
//! | `Refused` | received | An acceptor has promised a higher ballot, so a leader steps down. |
//!
//! The Multi-Paxos proposer ignores `Learn`. Instead, call [`learned`](multi::Proposer::learned) whenever more slots
//! are known to be chosen.
//!
//! # Running on a separate machine
//!
//! A Multi-Paxos proposer can run without an acceptor on its machine, but it does need a learner there to count the
//! votes. List this node and all other learners in [`with_learners`](multi::Proposer::with_learners), or they won't
//! receive proposals and won't learn anything. `examples/roles_apart/README.md` in the repository walks through a log
//! whose roles are spread over seven machines.
//!
//! # What is proved
//!
//! Running `cargo xtask prove roles` in the repository proves, directly from this source code, that the Multi-Paxos
//! proposers and acceptors never choose two values in one slot. The guarantee carries over to any node that follows
//! this contract, no matter how it calls the other methods:
//!
//! - It handles effects and restarts as described above, and never loses its disk.
//! - It delivers only messages that were really sent, with their true senders, and never creates a `Prepare` or
//!   `Accept` itself.
//! - All nodes have distinct IDs and the same quorums, which [never change](#the-set-of-acceptors-is-fixed).
//!
//! A leader's messages carry a *mark*: the `chosen` field, which announces that all slots below it are chosen. The
//! proof also shows that every proposal below a mark from the same ballot is chosen. Learners rely on this property,
//! which adds three requirements to the contract:
//!
//! - The closure passed to [`learned`](multi::Proposer::learned) returns only chosen values.
//! - When the node calls [`learned_own`](multi::Proposer::learned_own), all proposals below the given slot are chosen.
//! - Each `Heartbeat` carries the ballot that [`leads`](multi::Proposer::leads) returns, and a mark no higher than the
//!   slot last passed to one of those two methods.
//!
//! For Multi-Paxos, the proof doesn't cover `checkpoint` or `set_voters`. `prove basic` covers the single-decree
//! proposer, but only as part of `paxos-basic`.
//!
//! # The rules, and where they come from
//!
//! The proposer implements the following rules, paraphrased from Lamport's *Paxos Made Simple* (2001):
//!
//! - §2.2, phase 1a: select a proposal number and send a prepare request with that number to at least a quorum of
//!   acceptors.
//! - §2.2, phase 2a: once a quorum has promised this number, send an accept request with the value of the
//!   highest-numbered proposal that they reported. If they reported no proposals, any value may be used.
//! - §2.3: to find out whether a value has been chosen, issue a proposal. This crate does so with
//!   [`Request::Learn`](paxos_messages::single::Request::Learn), which proposes a value only if an acceptor reports
//!   one.
//! - §2.4: two proposers can keep interrupting each other with ever higher ballots. This livelock delays the decision
//!   but never makes it wrong. The remedy is a randomised timeout, whose length the driver picks.
//! - §2.5: use numbers that no other proposer uses, and keep the highest one in stable storage so that the next number
//!   is higher.
//!
//! Four bugs are common in implementations of this role, and `paxos-mutants` contains all of them:
//!
//! - The proposer picks the *most frequent* value among the replies, or its own value because its ballot is higher.
//! - It counts promises for an older ballot.
//! - It counts messages instead of distinct acceptors.
//! - It reuses a ballot after a restart.
//!
//! # What it does not do
//!
//! - It doesn't know whether its value was chosen. Counting the votes is the learner's job.
//! - It doesn't detect failures, and the Multi-Paxos proposer doesn't decide when to start an election. `paxos-multi`
//!   does that, using the failure detector from `paxos-leader`.
//! - It doesn't combine commands into batches.
#![no_std]

extern crate alloc;

pub mod single;

pub mod multi;

pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;

#[cfg(test)]
mod testing;
