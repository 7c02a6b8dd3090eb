//! The mutants of the key-value store. The broken rule is either in the service or in the log underneath it.
//!
//! A *mutant* is a version with one broken rule. Here it wraps the real `paxos_kv::Service` and alters its responses to
//! clients, as defined in `rules.rs`. The log can itself be a Multi-Paxos or Raft mutant, which lets tests show how a
//! bug in the log affects clients. The mutant S2, whose snapshots omit the responses, is also implemented in the log's
//! wrapper.

mod rules;
mod script_request;

use std::hash::Hash;

use paxos_kv::{Batch, Options, Service};
use paxos_messages::{
    Observed, Tunable, Tuning,
    multi::{self, Entry, ReportsChosen, Timer},
};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

pub use script_request::ScriptRequest;

use self::rules::BugState;
use crate::{Mutant, WrongLog, WrongRaft, WrongReplica};

/// A replica that can replicate a store's log and can have a broken rule.
pub trait LogReplica:
    Observed<
        Message: ReportsChosen,
        Timer = Timer,
        Request = multi::Request<Batch>,
        Output = multi::Output<Batch>,
        Decree = Entry<Batch>,
    > + Clone
    + Eq
    + Hash
    + Tunable
{
    /// Creates node `id` of a cluster. `bug` selects the rule to break.
    fn for_store(bug: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self;
}

/// The log's options. The window is small and nodes don't retain slots that a snapshot covers, so that even short runs
/// reach these limits.
const LOG_OPTIONS: paxos_multi::Options = paxos_multi::Options { window: 4, retain: 0 };

impl LogReplica for WrongLog<Batch> {
    fn for_store(bug: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self::with_options(bug, id, quorums, LOG_OPTIONS)
    }
}

impl LogReplica for WrongRaft<Batch> {
    fn for_store(bug: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self::with_options(bug, id, quorums, LOG_OPTIONS)
    }
}

/// A key-value store node with at most one broken rule, either in the service or in its log.
pub type WrongService<L = WrongLog<Batch>> = WrongReplica<Service<L>, BugState>;

impl WrongService {
    /// Creates node `id` of a cluster. `bug` selects the rule to break, and `None` keeps all rules correct.
    #[must_use]
    pub fn new(bug: Option<Mutant>, id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self::with_log(bug, id, quorums, options)
    }
}

impl<L: LogReplica> WrongService<L> {
    /// Like `new`, but uses `L` to replicate the log.
    #[must_use]
    pub fn with_log(bug: Option<Mutant>, id: NodeId, quorums: Quorums, options: Options) -> Self {
        // Only the log gets the tuning that the bug needs.
        let log_tuning = bug.map_or(Tuning::NONE, Mutant::tuning);
        let service = Service::new(L::for_store(bug, id, quorums), options).tuned(Tuning::NONE);
        let replica = service.map_replica(|log| log.tuned(log_tuning));
        Self { bug, quorums, replica, bug_state: BugState::default() }
    }

    /// The service inside the wrapper.
    #[must_use]
    pub const fn service(&self) -> &Service<L> {
        self.replica()
    }
}
