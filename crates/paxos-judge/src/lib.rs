//! Checks the histories of clients and the traces of nodes.
//!
//! A *history* contains the requests of all clients and the answers that they received. This crate checks a store from
//! the outside, by its history alone. It shares no protocol code with the store, so it cannot repeat a mistake of the
//! store.
//!
//! The check is for linearizability (Herlihy and Wing, 1990). Is there one moment for each operation, between its
//! beginning and its end, so that all answers are right? Then the clients got the answers that a single store would
//! give if it executed one operation at a time. Otherwise, some answer was wrong: for example a stale read, a lost
//! update, a command that was executed twice, or an acknowledged write that is missing.
//!
//! # Which functions to use
//!
//! - [`read_history`] reads a file in the format `paxos-history/1`. Each [`Call`] is one operation of a client.
//! - [`judge`] checks the history and returns a [`Verdict`]. If the history is not linearizable, an [`Explanation`]
//!   names the operation that does not fit.
//! - [`check_appends`] checks only that each append was executed once, and names the appends that were lost or
//!   repeated.
//! - A [`Generator`] makes operations for clients, so that their history can be checked quickly.
//! - [`revisions`] checks a store whose answers name revisions, with its ranges, transactions and watches.
//! - [`judge_trace`] checks something else: the messages of the *nodes* (`paxos-trace/1`) against Lamport's
//!   specification.
//!
//! ```toml
//! [dependencies]
//! paxos-judge = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_judge::{Verdict, judge, read_history};
//!
//! // Client 2 reads a value that was overwritten before its request began.
//! let history = r#"
//! {"client":1,"op":"put","key":"k","value":"old","invoke_ns":1,"return_ns":2,"outcome":"ok"}
//! {"client":1,"op":"put","key":"k","value":"new","invoke_ns":3,"return_ns":4,"outcome":"ok"}
//! {"client":2,"op":"get","key":"k","result":"old","invoke_ns":5,"return_ns":6,"outcome":"ok"}
//! "#;
//! let Verdict::NotLinearizable(why) = judge(&read_history(history.as_bytes())?)? else { panic!("the read is stale") };
//! assert_eq!(why.key, "k");
//! assert_eq!(why.misfit.client, 2);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # What it does not do
//!
//! - [`judge`] does not check operations on several keys, such as ranges. It checks each key alone. This is fast, and
//!   it is enough: a history is linearizable if the history of each key is.
//! - It cannot decide every history, because the problem is NP-complete. If the search becomes too large, the result is
//!   [`Verdict::Undecided`].
//!
//! The search is short even for many clients if all writes to a key have different values, so let your clients write
//! different values. It can be long if the clients write the same few values, or if they use compare-and-swap and
//! append often and read rarely.

mod call;

mod lines;

mod judge;

mod search;

mod meaning;

mod needs;

mod timeline;

mod memory;

mod explanation;

mod appends;

mod generator;

mod trace;

pub mod revisions;

pub use appends::{Appends, check_appends};
pub use call::{Action, Before, Call, End};
pub use explanation::Explanation;
pub use generator::{Generator, Kind};
pub use judge::{MisuseError, Verdict, judge, judge_within};
pub use lines::{read_history, write_history};
pub use paxos_text::{LineError, MAX_LINE};
pub use trace::{TraceVerdict, judge_trace};
