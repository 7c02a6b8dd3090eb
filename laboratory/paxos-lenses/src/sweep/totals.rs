//! Adds up the results of a sweep's runs, one for each seed, and writes their client histories and traces. Runs finish
//! in any order, but they are added in seed order, so the output doesn't depend on the number of threads.

use std::{
    collections::BTreeMap,
    io::{self, Write as _},
    path::Path,
};

use paxos_judge::{Call, write_history};
use paxos_process::NodeSet;
use paxos_sim::{
    Trace,
    timed::{Counts, TargetedFault, Violation},
};
use paxos_sweep::{Combination, ExtraOutputs, Outcome};

use crate::reporting::{ResultFile, check_writable};

/// The optional files that receive the client histories and traces of all runs.
pub(crate) struct OutputFiles<'a> {
    pub(crate) history: Option<&'a Path>,
    pub(crate) trace: Option<&'a Path>,
    /// The seed of run number 0. The files number the runs from this seed.
    pub(crate) first_seed: u64,
}

/// The results of one seed's run.
pub(crate) struct SeedResults {
    outcome: Outcome,
    /// The client history, already serialised in its file format.
    history: Vec<u8>,
}

impl SeedResults {
    /// Simulates one run, and collects its client history and trace if `files` needs them.
    pub(super) fn simulate(combination: &Combination, files: &OutputFiles<'_>) -> Self {
        let run_number = combination.seed - files.first_seed;
        let mut history = Vec::new();
        let extra_outputs =
            ExtraOutputs { calls: files.history.is_some(), trace: files.trace.map(|_| run_number), fingerprint: false };

        let mut outcome = combination.run(extra_outputs);
        if extra_outputs.calls {
            let calls: Vec<Call> = outcome.calls.drain(..).map(|call| make_unique_to_run(run_number, call)).collect();
            write_history(&calls, &mut history).expect("writing to memory cannot fail");
        }
        Self { outcome, history }
    }
}

/// Gives a call a client ID and a key that are unique to its run, so that the calls of many runs can form one history.
fn make_unique_to_run(run_number: u64, call: Call) -> Call {
    Call {
        client: run_number.wrapping_mul(CLIENT_IDS_PER_RUN).wrapping_add(call.client),
        key: format!("run{run_number}.{}", call.key),
        ..call
    }
}

/// The size of each run's block of client IDs. No run has this many clients.
const CLIENT_IDS_PER_RUN: u64 = 1_000_000;

/// The running totals of a sweep.
#[derive(Default)]
pub(crate) struct Totals {
    /// The lowest seed whose results haven't been added yet.
    pub(crate) next_seed: u64,
    /// The steps, faults and other events that the simulator counted.
    pub(crate) counts: Counts,
    /// Additional counters by name, such as the outcomes of client operations.
    pub(crate) named_counters: BTreeMap<&'static str, u64>,
    /// The virtual time of all runs. Each run is rounded to milliseconds first, so merging a sweep's shards gives the
    /// same sum as running it whole.
    pub(super) simulated_ms: u64,
    /// The lowest failing seed and its violation. Higher seeds aren't added.
    pub(crate) violation: Option<(u64, Violation)>,
    /// The results that are waiting for a lower seed to finish, by seed.
    pending: BTreeMap<u64, SeedResults>,
    history_file: Option<ResultFile>,
    trace_file: Option<ResultFile>,
    /// The first error from writing one of the files.
    pub(super) write_error: Option<io::Error>,
}

impl Totals {
    /// Creates empty totals that start at `first_seed`, along with the output files. `nodes` is the cluster size for
    /// the trace's header.
    pub(crate) fn new(first_seed: u64, nodes: u8, files: &OutputFiles<'_>) -> io::Result<Self> {
        let OutputFiles { history, trace, .. } = *files;
        check_writable(&[history, trace])?;

        let history_file = history.map(ResultFile::create).transpose()?;
        let trace_file = match trace {
            // Write only the trace's header. Each run's steps are appended as it is added.
            Some(path) => Some(Trace::new(ResultFile::create(path)?, NodeSet::first(nodes)).finish()?),
            None => None,
        };
        Ok(Self { next_seed: first_seed, history_file, trace_file, ..Self::default() })
    }

    /// Adds a seed's results, or buffers them until the results of all lower seeds have been added.
    pub(crate) fn add(&mut self, seed: u64, results: SeedResults) {
        self.pending.insert(seed, results);

        while self.violation.is_none()
            && let Some(SeedResults { outcome, history }) = self.pending.remove(&self.next_seed)
        {
            self.counts.merge(&outcome.counts);
            self.simulated_ms += outcome.milliseconds;
            for (counter, count) in outcome.tally {
                *self.named_counters.entry(counter).or_default() += count;
            }

            for (file, bytes) in [(&mut self.history_file, &history), (&mut self.trace_file, &outcome.trace)] {
                if let Some(file) = file
                    && let Err(error) = file.write_all(bytes)
                {
                    self.write_error.get_or_insert(error);
                }
            }

            self.violation = outcome.violation.map(|violation| (self.next_seed, violation));
            self.next_seed += 1;
        }
    }

    /// Flushes the output files, and fails if any write has failed. Call this after the last run.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        if let Some(error) = self.write_error.take() {
            return Err(error);
        }
        for file in [&mut self.history_file, &mut self.trace_file].into_iter().flatten() {
            file.flush()?;
        }
        Ok(())
    }

    /// Returns the number of events of each kind, by name. Kinds that never occurred have a count of 0.
    pub(super) fn counts_by_name(&self) -> BTreeMap<String, u64> {
        let random_events = self.counts.iter().map(|(kind, count)| (kind.name(), count));
        let targeted_faults = TargetedFault::ALL.iter().map(|fault| (fault.name(), self.counts.of_targeted(*fault)));

        let mut counts = BTreeMap::new();
        // Add up the counts that share a name, because `--protocol host` reports its faults in `named_counters`.
        for (name, count) in random_events.chain(targeted_faults).chain(self.named_counters.clone()) {
            *counts.entry(name.to_owned()).or_default() += count;
        }
        counts
    }
}
