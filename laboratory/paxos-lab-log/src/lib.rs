//! The log of the labs 7 to 12: the small log of `paxos-small`, with six [`Rules`] that can be replaced.
//!
//! A student replaces a rule with an answer. The lessons and the book replace it with one of the [`WRONG`] versions. The
//! application is a text, to which each [`Command`] appends a letter.
//!
//! ```text
//! protocol lab
//! nodes 3
//! mutant takeover-hole
//!
//! request n1 campaign
//! stabilize
//! request n1 propose A1:x
//! ```
//!
//! `paxos-small` calls its rules directly, so that a reader can follow it. So this crate has a [`Node`] of its own, and a test
//! of `paxos-labs` shows that both have the same effects. Only their layers differ:
//!
//! - For a read, this leader asks a quorum, as in `paxos-multi`. It needs no slot.
//! - The voters can change, but a new voter gets no snapshot: see [`Cluster`].
//! - A [`Request`] can skip rounds and slots, so that a short run can have large numbers.
//!
//! The folder `labs` has the files that students see, and the wrong versions with their runs. `paxos-labs` has the judge.

// The answers in the folder `labs` use this crate by its name.
extern crate self as paxos_lab_log;

#[expect(unreachable_pub, reason = "students write `pub` too, because the program of a student needs their function")]
mod answers;
#[cfg(feature = "board")]
mod board;
mod cluster;
mod command;
mod given;
mod message;
mod node;
mod picks;
mod request;
mod rules;
mod wrong;

#[cfg(feature = "board")]
pub use board::game;
pub use cluster::{Cluster, PROTOCOL};
pub use command::{Command, Entry, Numbered, Vote};
pub use given::{deliver, members, once, read, slots, takeover};
pub use message::{Effects, Message, Output, Record};
pub use node::Node;
pub use request::Request;
pub use rules::{Rules, State};
pub use wrong::{WRONG, Wrong};
