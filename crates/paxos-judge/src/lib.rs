//! A linearizability checker for client histories, and a checker for traces of the messages between nodes.
//!
//! A *history* records every client's requests and the responses it received. This crate checks a store from the
//! outside, using only that history. It shares no protocol code with the store, so it cannot repeat one of the store's
//! bugs.
//!
//! A history is *linearizable* (Herlihy and Wing, 1990) if each operation can be assigned an instant between its start
//! and its end such that every response is correct. The clients then saw the same responses as they would from a single
//! store that executes one operation at a time. If no such assignment exists, some response was wrong, for example
//! because of a stale read, a lost update, a command that was executed twice, or an acknowledged write that went
//! missing.
//!
//! # Which functions to use
//!
//! - [`read_history`] reads a file in the `paxos-history/1` format. Each [`Call`] is one client operation.
//! - [`judge`] checks a history and returns a [`Verdict`]. If the history is not linearizable, an [`Explanation`]
//!   identifies the operation that doesn't fit.
//! - [`check_appends`] checks only that each append was executed exactly once, and lists those that were lost or
//!   duplicated.
//! - A [`Generator`] produces client operations whose history can be checked quickly.
//! - [`revisions`] checks a store whose responses include revisions, and covers its range reads, transactions and
//!   watches.
//! - [`judge_trace`] checks the messages between the *nodes* (`paxos-trace/1`) against Lamport's specification, instead
//!   of a client history.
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
//! - [`judge`] doesn't check multi-key operations, such as range reads. It checks each key separately, which is fast
//!   and also sufficient, because a history is linearizable if each key's history is.
//! - It cannot decide every history, because the problem is NP-complete. If the search grows too large, it returns
//!   [`Verdict::Undecided`].
//!
//! Have your clients write unique values: if all writes to a key differ, the search is fast even with many clients. It
//! can be slow if the clients keep writing the same few values, or if they use compare-and-swap and append often but
//! rarely read.

mod call;

mod history_format;

mod judge;

mod search;

mod transition;

mod prefixes;

mod call_counts;

mod timeline;

mod visited;

mod explanation;

mod appends;

mod generator;

mod trace;

pub mod revisions;

pub use appends::{Appends, check_appends};
pub use call::{Action, Before, Call, End};
pub use explanation::Explanation;
pub use generator::{Generator, Kind};
pub use history_format::{read_history, write_history};
pub use judge::{MisuseError, Verdict, judge, judge_within};
pub use paxos_text::{LineError, MAX_LINE};
pub use trace::{TraceVerdict, judge_trace};
