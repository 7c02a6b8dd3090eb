//! Ready-made clusters for timed simulations. Each one defines its timer durations and a *load*: the workload that
//! sends requests to the nodes, checks the responses and decides when the cluster has recovered from the faults.
//!
//! The clusters are generic over the process, so a *mutant* (a version with a deliberate bug) can replace the correct
//! protocol and receive the same requests.
//!
//! ```
//! use paxos_models::simulated;
//! use paxos_sim::{Tunable, Tuning, timed};
//!
//! let run = timed::simulate(&simulated::multi(3, |id, quorums, options| {
//!     paxos_multi::Replica::<String>::new(id, quorums, options).tuned(Tuning::NONE)
//! }), 7, &mut ());
//! assert_eq!(run.violation, None);
//! ```

mod schedule;

mod basic;
mod cas;
#[cfg(feature = "coordination")]
mod coordination;
mod custom;
mod epaxos;
mod kv;
mod multi;

use std::time::Duration;

use paxos_judge::{Call, MisuseError, Verdict, judge_within};
use paxos_workload::parts::{Operator, random_node};

pub use basic::{Basic, BasicLoad, basic, fast};
pub use cas::{Cas, CasLoad, cas};
#[cfg(feature = "coordination")]
pub use coordination::{CoordinationLoad, Coordinator, coordination, coordination_of};
pub use custom::{Example, custom, custom_of, custom_with_part};
pub use epaxos::{EpaxosLoad, epaxos, epaxos_bounds};
pub use kv::{Kv, KvLoad, Tally, kv, service};
pub use multi::{Multi, MultiLoad, multi, without_leader};
pub use paxos_workload::parts::{Clocked, Cluster, CustomLoad, Mix, OPTIONS, OwnNode, STORE};
pub use schedule::{Schedule, ScheduleLoad};

/// Checks whether the client history of a run is linearizable. The checker gives up when it reaches its memory limit,
/// because a *sweep* (a simulation of many seeds) has other runs to check and must stop promptly when interrupted.
///
/// # Errors
///
/// Returns an error if two operations from the same client overlap.
pub fn check_history(history: &[Call]) -> Result<Verdict, MisuseError> {
    judge_within(history, MAX_CHECKER_BYTES)
}

/// The memory limit for checking one key. The checker reaches it in less than a second.
const MAX_CHECKER_BYTES: usize = 4 << 20;

/// The client calls made during a run, and the first problem found in them.
#[derive(Clone, Debug, Default)]
struct History {
    /// The timestamp of the latest event, in nanoseconds. Timestamps are strictly increasing.
    last_timestamp: u64,
    /// The calls that have received a response or will never receive one.
    calls: Vec<Call>,
    /// 1 if the checker gave up, otherwise 0.
    undecided_count: u64,
    first_problem: Option<String>,
}

impl History {
    /// Returns a unique timestamp for an event that happens at `now`.
    fn next_timestamp(&mut self, now: Duration) -> u64 {
        let nanos = u64::try_from(now.as_nanos()).expect("a run is shorter than 500 years");
        self.last_timestamp = nanos.max(self.last_timestamp + 1);
        self.last_timestamp
    }

    /// Records a problem, unless an earlier one has already been recorded.
    fn report_problem(&mut self, description: String) {
        self.first_problem.get_or_insert(description);
    }

    /// Returns the first recorded problem, or otherwise checks that `all_calls` is linearizable. Unlike `self.calls`,
    /// `all_calls` includes the calls that are still pending.
    fn find_problem(&mut self, all_calls: &[Call]) -> Option<String> {
        if self.first_problem.is_some() {
            return self.first_problem.clone();
        }

        match check_history(all_calls) {
            Ok(Verdict::Linearizable { .. }) => None,
            Ok(Verdict::Undecided { .. }) => {
                self.undecided_count = 1;
                None
            }
            Ok(verdict) => Some(verdict.to_string()),
            Err(misuse) => Some(misuse.to_string()),
        }
    }
}
