//! Adds up the runs of a sweep, in the order of their seeds.

use std::{
    collections::BTreeMap,
    io::{self, Write as _},
    path::Path,
};

use paxos_judge::{Call, write_history};
use paxos_process::NodeSet;
use paxos_sim::{
    Trace,
    timed::{Aim, Counts, Violation},
};
use paxos_sweep::{Combination, ExtraOutputs, Outcome};

use crate::search::{ResultFile, check_directories};

/// The files that get the client histories and the traces of all runs.
pub(crate) struct Files<'a> {
    pub(crate) history: Option<&'a Path>,
    pub(crate) trace: Option<&'a Path>,
    /// The seed of the run with the number 0.
    pub(crate) origin: u64,
}

/// The results of one run.
pub(crate) struct SeedResults {
    outcome: Outcome,
    /// The client history, in its file format.
    history: Vec<u8>,
}

impl SeedResults {
    /// Simulates the run of a seed.
    pub(super) fn of(combination: &Combination, files: &Files<'_>) -> Self {
        let (run, mut history) = (combination.seed - files.origin, Vec::new());
        let wanted =
            ExtraOutputs { calls: files.history.is_some(), trace: files.trace.map(|_| run), fingerprint: false };
        let mut outcome = combination.run(wanted);
        if wanted.calls {
            let calls: Vec<Call> = outcome.calls.drain(..).map(|call| of_run(run, call)).collect();
            write_history(&calls, &mut history).expect("writing to memory cannot fail");
        }
        Self { outcome, history }
    }
}

/// The same call with a client and a key that no other run has. So the calls of many runs can be one history.
fn of_run(run: u64, call: Call) -> Call {
    Call { client: run.wrapping_mul(CLIENTS).wrapping_add(call.client), key: format!("run{run}.{}", call.key), ..call }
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
    pub(crate) fn new(first: u64, nodes: u8, files: &Files<'_>) -> io::Result<Self> {
        let Files { history, trace, .. } = *files;
        check_directories(&[history, trace])?;
        let history = history.map(ResultFile::create).transpose()?;
        let trace = trace.map(|file| Trace::new(ResultFile::create(file)?, NodeSet::first(nodes)).finish());
        Ok(Self { next: first, history, trace: trace.transpose()?, ..Self::default() })
    }

    /// Stores the results of a run. They are added when the results of all lower seeds are added.
    pub(crate) fn add(&mut self, seed: u64, results: SeedResults) -> io::Result<()> {
        self.waiting.insert(seed, results);
        while self.violation.is_none()
            && let Some(SeedResults { outcome: results, history }) = self.waiting.remove(&self.next)
        {
            self.counts.merge(&results.counts);
            self.milliseconds += results.milliseconds;
            for (what, count) in results.tally {
                *self.tally.entry(what).or_default() += count;
            }
            for (out, bytes) in [(&mut self.history, history), (&mut self.trace, results.trace)] {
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
        let kinds = self.counts.iter().map(|(kind, count)| (kind.name(), count));
        let aims = Aim::ALL.iter().map(|aim| (aim.name(), self.counts.of_aim(*aim)));
        let mut named = BTreeMap::new();
        // The host has its faults in the tally, under the same names.
        for (name, count) in kinds.chain(aims).chain(self.tally.clone()) {
            *named.entry(name.to_owned()).or_default() += count;
        }
        named
    }
}
