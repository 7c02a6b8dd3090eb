//! The replicated log used in labs 7 to 12: a version of `paxos-small` with six replaceable [`Rules`].
//!
//! Students replace a rule with their own answer, while the lessons and the book replace it with one of the [`WRONG`]
//! versions. The replicated state machine is a string, to which each [`Command`] appends a letter. In this script, the
//! `mutant` line selects one of the wrong versions:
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
//! `paxos-small` calls its rules directly to keep its code easy to follow, so this crate needs its own [`Node`]. A test
//! in `paxos-labs` checks that the two produce the same effects. They differ only in the layers built on top of the
//! log:
//!
//! - To serve a read, this leader contacts a quorum, as in `paxos-multi`, so reads don't take up a log slot.
//! - The set of voters can change, but a new voter doesn't receive a snapshot (see [`Cluster`]).
//! - A [`Request`] can skip rounds and slots, which lets a short run reach large round and slot numbers.
//!
//! The `labs` folder contains the files that students see, along with the wrong versions and their runs. The grader is
//! in `paxos-labs`.

// Lets the answers in the `labs` folder import this crate by name, as a student's code does.
extern crate self as paxos_lab_log;

#[expect(unreachable_pub, reason = "students write `pub` too, because the program of a student needs their function")]
mod answers;
#[cfg(feature = "board")]
mod board;
mod cluster;
mod command;
mod message;
mod node;
mod picks;
mod request;
mod rules;
mod student_api;
mod wrong;

#[cfg(feature = "board")]
pub use board::game;
pub use cluster::{Cluster, PROTOCOL};
pub use command::{Command, Entry, Numbered, Vote};
pub use message::{Effects, Message, Output, Record};
pub use node::Node;
pub use request::Request;
pub use rules::{Rules, State};
pub use student_api::{deliver, members, once, read, slots, takeover};
pub use wrong::{WRONG, Wrong};
