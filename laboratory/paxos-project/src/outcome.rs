//! The results of a run and of a step, with or without a clock.

use std::panic::{AssertUnwindSafe, catch_unwind};

use paxos_process::{NodeId, NodeSet};

use crate::{
    adapter::UNENCODED,
    ledger::{Failure, Kind},
    pulse::Pulse,
    story::{Story, cut},
};

/// What the run of a plan has shown.
pub(crate) struct Outcome {
    pub(crate) nodes: NodeSet,
    pub(crate) failure: Option<Failure>,
    /// The number of its events.
    pub(crate) work: u64,
    /// The numbers of the single messages that a fault has hit.
    pub(crate) hit: Vec<u64>,
    pub(crate) story: Story,
}

/// Runs a step of a node. A panic is its failure.
pub(crate) fn of_step(pulse: &Pulse, node: NodeId, step: impl FnOnce()) -> Result<(), Failure> {
    pulse.during(|| catch_unwind(AssertUnwindSafe(step))).map_err(|panic| {
        if let Some(text) = panic.downcast_ref::<String>().filter(|text| text.contains(UNENCODED)) {
            return Failure::new(Kind::Panic, cut(&text.replace(char::is_control, " "), 300), NO_NAMES);
        }
        let mistake = format!("{node} panicked{}", Pulse::describe(&*panic));
        Failure::new(Kind::Panic, mistake, "A node must handle any event at any time without panicking.")
    })
}

const NO_NAMES: &str =
    "The encoding doesn't store field names. Remove serde attributes such as `untagged` or `skip_serializing_if`.";
