//! Systems that are ready for the simulation with time. Each defines the requests to the nodes, the lengths of the
//! timers, and when the cluster counts as recovered after the faults.
//!
//! Each system is generic over the process. So a mutant can take the place of the correct protocol, and it gets the
//! same requests.
//!
//! ```
//! use paxos_models::simulated;
//! use paxos_sim::timed;
//!
//! let run = timed::simulate(&simulated::multi(3, |id, quorums, options| {
//!     paxos_multi::Replica::<String>::new(id, quorums, options)
//! }), 7, &mut ());
//! assert_eq!(run.violation, None);
//! ```

mod schedule;

mod basic;
mod cas;
#[cfg(feature = "coordination")]
mod coordination;
mod custom;
mod graph;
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
pub use graph::{GraphLoad, graph, graph_bounds};
pub use kv::{Kv, KvLoad, Tally, kv, service};
pub use multi::{Multi, MultiLoad, multi, without_leader};
pub use paxos_workload::parts::{Clocked, Cluster, CustomLoad, Mix, OPTIONS, OwnNode, STORE};
pub use schedule::{Requests, Schedule};

/// Checks the client history of a run. The checker gives up when it reaches its memory limit, because a sweep has many
/// other seeds and must stop quickly when the user stops it.
///
/// # Errors
///
/// If two operations of the same client overlap.
pub fn judged(history: &[Call]) -> Result<Verdict, MisuseError> {
    judge_within(history, MOST_BYTES)
}

/// The memory limit for the check of each key, in bytes. The checker reaches it in less than a second.
const MOST_BYTES: usize = 4 << 20;

/// The history of the clients in a run, and the check of this history.
#[derive(Clone, Debug, Default)]
struct History {
    /// The last time in the history. Every event has a later time than the one before.
    clock: u64,
    /// The calls that have an answer, or will never get one.
    calls: Vec<Call>,
    /// 1 if the check was given up, otherwise 0.
    undecided: u64,
    complaint: Option<String>,
}

impl History {
    /// The time of the next event in the history.
    fn time(&mut self, now: Duration) -> u64 {
        let now = u64::try_from(now.as_nanos()).expect("a run is shorter than 500 years");
        self.clock = now.max(self.clock + 1);
        self.clock
    }

    /// Stores a description of a problem. Only the first one is kept.
    fn complain(&mut self, what: String) {
        self.complaint.get_or_insert(what);
    }

    /// The first problem, if there is one. `calls` also contains the calls that still wait for an answer.
    fn complaint(&mut self, calls: &[Call]) -> Option<String> {
        if self.complaint.is_some() {
            return self.complaint.clone();
        }
        match judged(calls) {
            Ok(Verdict::Linearizable { .. }) => None,
            Ok(Verdict::Undecided { .. }) => {
                self.undecided = 1;
                None
            }
            Ok(verdict) => Some(verdict.to_string()),
            Err(misuse) => Some(misuse.to_string()),
        }
    }
}
