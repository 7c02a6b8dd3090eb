//! The members of a log, and the commands that change them. Multi-Paxos and Raft share these types.
//!
//! A [`Change`] is a command in the log, as in *Paxos Made Simple*, §3: the state machine names its own members. All
//! nodes see the same commands in the same slots, so they all compute the same [`Configuration`]. A change of the voters
//! takes two commands:
//!
//! 1. [`Change::To`] names the new members. The old voters are now *leaving*, but the log still needs them.
//! 2. [`Change::Settle`] says that the old voters may stop. The leader proposes it by itself.
//!
//! This crate has no protocol. `change.rs` of `paxos-multi` and of `paxos-raft` say whose votes count between the two
//! commands. Read the files in this order:
//!
//! | file | content |
//! |---|---|
//! | `configuration.rs` | [`Members`], [`Change`], and what a change does to a [`Configuration`] |
//! | `membership.rs` | [`Membership`]: how a replica finds the changes in its log, and remembers their results |
//! | `plan.rs` | [`Goal`]: the changes that add, replace or remove a node, and the reasons against them |
//! | `roles.rs`, `addition.rs` | [`Roles`] and [`Addition`]: a change that also says whether its learner should vote later |
//! | `text.rs` | the text form, which scripts, logs, snapshots and clients use |
//!
//! One dependency is enough. Add the feature `serde` for a driver that encodes messages and records, such as
//! `paxos-node`.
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
mod membership;
mod objection;
mod plan;
mod roles;
mod text;

pub use addition::Addition;
pub use configuration::{Change, Configuration, Members};
pub use membership::{Changeable, Commands, Function, Membership};
pub use objection::Objection;
pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use plan::{Goal, Report};
pub use roles::Roles;

#[cfg(test)]
mod tests;
