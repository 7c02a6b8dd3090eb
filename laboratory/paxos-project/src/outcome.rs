//! The result of a run and the handling of a node's panics, shared by timed runs and search runs.

use std::{
    any::Any,
    panic::{AssertUnwindSafe, catch_unwind},
};

use paxos_process::{NodeId, NodeSet};

use crate::{
    adapter::ENCODING_ERROR,
    ledger::{Failure, FailureKind},
    trace::{Trace, truncate},
    watchdog::Watchdog,
};

/// The result of one run. It passed if there is no `failure`.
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
    watchdog.watch(|| catch_unwind(AssertUnwindSafe(step))).map_err(|panic| panic_failure(node, &*panic))
}

/// Describes a node's panic. One that the adapter raised for a serialisation error gets its own advice.
fn panic_failure(node: NodeId, panic: &(dyn Any + Send)) -> Failure {
    if let Some(message) = panic.downcast_ref::<String>()
        && message.contains(ENCODING_ERROR)
    {
        let description = truncate(&message.replace(char::is_control, " "), MAX_DESCRIPTION_CHARS);
        return Failure::new(FailureKind::Panic, description, ENCODING_HELP);
    }

    let description = format!("{node} panicked{}", Watchdog::describe_panic(panic));
    Failure::new(FailureKind::Panic, description, "A node must handle any event at any time without panicking.")
}

const MAX_DESCRIPTION_CHARS: usize = 300;
const ENCODING_HELP: &str =
    "The encoding doesn't store field names. Remove serde attributes such as `untagged` or `skip_serializing_if`.";
