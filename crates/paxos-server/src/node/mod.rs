//! The parts of a running node around its process.

pub(crate) mod answers;
pub(crate) mod comparison;
pub(crate) mod event_log;
pub(crate) mod handover;
pub(crate) mod membership;
pub(crate) mod metrics;
pub(crate) mod monitor;
pub(crate) mod owner;
pub(crate) mod probe;
pub(crate) mod programs;
pub(crate) mod reachability;
pub(crate) mod reactions;
pub(crate) mod record;
pub(crate) mod recovery;
pub(crate) mod settings;
pub(crate) mod slow_slots;
pub(crate) mod target;
