//! The membership of a replicated log and the commands that change it (reconfiguration). Multi-Paxos and Raft share
//! these types.
//!
//! A [`Change`] is a command in the log, so the state machine determines its own membership, as in *Paxos Made Simple*,
//! §3. Because all nodes see the same commands in the same slots, they all compute the same [`Configuration`]. A member
//! is either a *voter* or a *learner*, which receives the log but doesn't vote. Changing the voters takes two commands:
//!
//! 1. [`Change::To`] specifies the new members. The old voters are now *leaving*, but the log still needs them.
//! 2. [`Change::Settle`] declares that the old voters may stop. The leader proposes it automatically.
//!
//! This crate doesn't contain a protocol. `paxos-multi` and `paxos-raft` each define, in their `membership.rs`, whose
//! votes count between the two commands. Read this crate's files in the following order:
//!
//! | file | contents |
//! |---|---|
//! | `configuration.rs` | [`Members`], [`Change`], and how a change affects a [`Configuration`] |
//! | `membership.rs` | [`Membership`]: how a replica finds the changes in its log and remembers their results |
//! | `plan.rs` | [`Goal`]: the changes needed to add, replace or remove a node, and the reasons for rejecting them |
//! | `roles.rs`, `addition.rs` | [`Roles`] and [`Addition`]: a change that adds a learner and says whether it should become a voter later |
//! | `text.rs` | the text format used by scripts, logs, snapshots and clients |
//!
//! This crate is the only dependency you need. Enable the `serde` feature if your driver serialises messages and
//! records, as `paxos-node` does.
//!
//! ```toml
//! [dependencies]
//! paxos-members = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_members::{Change, Configuration, messages::Slot, process::{NodeId, NodeSet}, quorums::Quorums};
//!
//! let first = Configuration::first(Quorums::majority(NodeSet::first(3))?, 4);
//! let change: Change = "members 1: n1 n2 n4, window 4".parse()?;
//! let second = first.after(Slot(10), &change).expect("the change has the next number");
//! assert!(second.voters(Slot(13)).members().contains(NodeId(3)));
//! assert!(second.voters(Slot(14)).members().contains(NodeId(4)));
//! assert_eq!(second.after(Slot(11), &change), None, "a repeated change has no effect");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
#![no_std]

extern crate alloc;

mod addition;
mod configuration;
mod identity;
mod membership;
mod objection;
mod plan;
mod roles;
mod text;

pub use addition::Addition;
pub use configuration::{Change, Configuration, Members};
#[doc(hidden)]
pub use identity::{Identity, IdentityCheck, LocalReplica};
pub use membership::{Changeable, Commands, Membership, Opaque};
pub use objection::Objection;
pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use plan::{Goal, Report};
pub use roles::Roles;

#[cfg(test)]
mod tests;
