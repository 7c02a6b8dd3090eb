//! The result of a run and the handling of a node's panics, shared by timed runs and search runs.

use std::panic::{AssertUnwindSafe, catch_unwind};

use paxos_process::{NodeId, NodeSet};

use crate::{
    adapter::ENCODING_ERROR,
    ledger::{Failure, FailureKind},
    trace::{Trace, truncate},
    watchdog::Watchdog,
};

/// The result of running a plan.
pub(crate) struct Outcome {
    pub(crate) nodes: NodeSet,
    pub(crate) failure: Option<Failure>,
    /// The cost of the run, measured in events.
    pub(crate) work: u64,
    /// The IDs of the faults that were injected into individual messages.
    pub(crate) message_faults: Vec<u64>,
    pub(crate) trace: Trace,
}

/// Runs one step of a node under the watchdog, and turns a panic into a failure.
pub(crate) fn guard_step(watchdog: &Watchdog, node: NodeId, step: impl FnOnce()) -> Result<(), Failure> {
    watchdog.watch(|| catch_unwind(AssertUnwindSafe(step))).map_err(|panic| {
        if let Some(text) = panic.downcast_ref::<String>().filter(|text| text.contains(ENCODING_ERROR)) {
            return Failure::new(
                FailureKind::Panic,
                truncate(&text.replace(char::is_control, " "), 300),
                ENCODING_HELP,
            );
        }
        let description = format!("{node} panicked{}", Watchdog::describe_panic(&*panic));
        Failure::new(FailureKind::Panic, description, "A node must handle any event at any time without panicking.")
    })
}

const ENCODING_HELP: &str =
    "The encoding doesn't store field names. Remove serde attributes such as `untagged` or `skip_serializing_if`.";
