//! Adds up the runs of a sweep, in the order of their seeds.

use std::{
    collections::BTreeMap,
    io::{self, Write as _},
    path::Path,
};

use paxos_judge::{Call, write_history};
use paxos_models::simulated::{BasicLoad, CasLoad, CoordinationLoad, GraphLoad, KvLoad, MultiLoad, Tally};
use paxos_process::NodeSet;
use paxos_quick::flags::sweep::Sweep;
use paxos_sim::{
    Happening, Scriptable, Trace, Watch as _,
    timed::{Counts, System, Violation, simulate_under},
};

use super::conditions;
use crate::search::{ResultFile, check_directories};

/// A system whose runs can be reported and written as scripts.
pub(crate) trait Swept: System<Process: Scriptable, Load: ClientResults> {}

impl<S: System<Process: Scriptable, Load: ClientResults>> Swept for S {}

/// The load of a simulated system, with results to report after the run.
pub(crate) trait ClientResults {
    /// The number of events of each kind that clients have seen.
    fn tally(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// The number of changes of the voters that were chosen and settled.
    fn changes(&self) -> u64 {
        0
    }

    /// The client history.
    fn calls(&self) -> Vec<Call> {
        Vec::new()
    }
}

impl ClientResults for BasicLoad {}

impl ClientResults for MultiLoad {
    fn changes(&self) -> u64 {
        self.changes()
    }
}

impl ClientResults for CasLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(UNDECIDED, self.undecided())]
    }

    fn calls(&self) -> Vec<Call> {
        self.history()
    }
}

impl ClientResults for GraphLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(UNDECIDED, self.undecided())]
    }

    fn calls(&self) -> Vec<Call> {
        self.history()
    }
}

impl ClientResults for CoordinationLoad {
    fn changes(&self) -> u64 {
        self.changes()
    }

    fn tally(&self) -> Vec<(&'static str, u64)> {
        self.tally()
    }
}

impl ClientResults for KvLoad {
    fn changes(&self) -> u64 {
        self.changes()
    }

    fn tally(&self) -> Vec<(&'static str, u64)> {
        let Tally { answered, refused, unknown, asked_again, twice, expired, undecided, .. } = Self::tally(self);
        OPERATIONS.into_iter().zip([answered, refused, unknown, asked_again, twice, expired, undecided]).collect()
    }

    fn calls(&self) -> Vec<Call> {
        self.history()
    }
}

/// The name for the number of histories that were too hard to check.
pub(super) const UNDECIDED: &str = "histories too hard to judge";

/// The names for the counts of the clients of a store.
pub(crate) const OPERATIONS: [&str; 7] = [
    "operations answered",
    "operations refused",
    "operations of unknown outcome",
    "operations asked again",
    "commands twice in the log",
    "sessions expired",
    UNDECIDED,
];

/// The results of one run.
pub(crate) struct SeedResults {
    counts: Counts,
    tally: Vec<(&'static str, u64)>,
    milliseconds: u64,
    violation: Option<Violation>,
    /// The client history, in its file format.
    history: Vec<u8>,
    /// The trace of the nodes, in its file format.
    trace: Vec<u8>,
}

impl SeedResults {
    /// Simulates the run of a seed.
    pub(super) fn of<S: Swept>(flags: &Sweep, system: &S, seed: u64) -> Self {
        let (conditions, run) = (conditions(flags, system, seed), seed - flags.seeds.0);
        let mut trace = flags.trace.as_ref().map(|_| Trace::of_run(Vec::new(), run));
        let mut watch = |happening: Happening<'_, S::Process>| trace.iter_mut().for_each(|trace| trace.see(happening));
        let over = simulate_under(system, conditions, seed, &mut watch);
        let mut history = Vec::new();
        if flags.history.is_some() {
            let calls: Vec<Call> = over.load.calls().into_iter().map(|call| of_run(run, call)).collect();
            write_history(&calls, &mut history).expect(MEMORY);
        }
        let changes = (0 < flags.spare).then(|| ("changes of the voters", over.load.changes()));
        Self {
            tally: over.load.tally().into_iter().chain(changes).collect(),
            counts: over.counts,
            milliseconds: over.time.as_millis() as u64,
            violation: over.violation,
            history,
            trace: trace.map_or_else(Vec::new, |trace| trace.finish().expect(MEMORY)),
        }
    }
}

const MEMORY: &str = "writing to memory cannot fail";

/// The same call with a client and a key that no other run has. So the calls of many runs can be one history.
fn of_run(run: u64, call: Call) -> Call {
    Call { client: run * CLIENTS + call.client, key: format!("run{run}.{}", call.key), ..call }
}

/// This number is larger than the number of clients in a run.
const CLIENTS: u64 = 1_000_000;

/// The totals of all runs.
#[derive(Default)]
pub(crate) struct Total {
    /// The lowest seed whose results are not added yet.
    pub(crate) next: u64,
    pub(crate) counts: Counts,
    pub(crate) tally: BTreeMap<&'static str, u64>,
    /// The virtual time of all runs. Each run is rounded to milliseconds before it is added. So `merge` gets the same
    /// sum from the parts of a sweep as one sweep of all seeds.
    pub(super) milliseconds: u64,
    /// The lowest seed that fails, and its violation. Higher seeds are not added.
    pub(crate) violation: Option<(u64, Violation)>,
    /// Finished runs that wait for a run with a lower seed.
    waiting: BTreeMap<u64, SeedResults>,
    history: Option<ResultFile>,
    trace: Option<ResultFile>,
}

impl Total {
    /// An empty total for seeds from `first` on.
    pub(crate) fn new(first: u64, nodes: u8, history: Option<&Path>, trace: Option<&Path>) -> io::Result<Self> {
        check_directories(&[history, trace])?;
        let history = history.map(ResultFile::create).transpose()?;
        let trace = trace.map(|file| Trace::new(ResultFile::create(file)?, NodeSet::first(nodes)).finish());
        Ok(Self { next: first, history, trace: trace.transpose()?, ..Self::default() })
    }

    /// Stores the results of a run. They are added when the results of all lower seeds are added.
    pub(crate) fn add(&mut self, seed: u64, results: SeedResults) -> io::Result<()> {
        self.waiting.insert(seed, results);
        while self.violation.is_none()
            && let Some(results) = self.waiting.remove(&self.next)
        {
            self.counts.merge(&results.counts);
            self.milliseconds += results.milliseconds;
            for (what, count) in results.tally {
                *self.tally.entry(what).or_default() += count;
            }
            for (out, bytes) in [(&mut self.history, results.history), (&mut self.trace, results.trace)] {
                out.as_mut().map_or(Ok(()), |out| out.write_all(&bytes))?;
            }
            self.violation = results.violation.map(|violation| (self.next, violation));
            self.next += 1;
        }
        Ok(())
    }

    /// Finishes the files after the last run.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        [&mut self.history, &mut self.trace].into_iter().flatten().try_for_each(ResultFile::flush)
    }

    /// The number of events of each kind, by name. Kinds that never happened are included with 0.
    pub(super) fn named(&self) -> BTreeMap<String, u64> {
        let kinds = self.counts.iter().map(|(kind, count)| (kind.name().to_owned(), count));
        kinds.chain(self.tally.iter().map(|(what, count)| ((*what).to_owned(), *count))).collect()
    }
}
