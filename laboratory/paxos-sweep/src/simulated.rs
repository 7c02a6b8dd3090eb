//! A common interface to the simulated clusters of all services, and the results of their runs.
//!
//! Each service has its own process and client types. [`Simulation`] hides them, so that one *sweep* (a simulation of
//! many seeds) can run every service and the code around it is compiled only once.

use paxos_judge::Call;
use paxos_models::simulated::{
    BasicLoad, CasLoad, CoordinationLoad, CustomLoad, EpaxosLoad, Example, KvLoad, MultiLoad, Tally,
};
use paxos_sim::{
    Choice, Happening, Header, Script, Scriptable, Trace, Watch as _, World, minimise_within,
    timed::{Conditions, Counts, System, Violation, shrink, simulate_under},
    write_path,
};

/// Selects the results of a run that are expensive to compute, and are therefore produced only on request.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExtraOutputs {
    /// Whether to return the client history.
    pub calls: bool,
    /// If set, the run is traced and has this number in the trace.
    pub trace: Option<u64>,
    /// Whether to compute the run's fingerprint.
    pub fingerprint: bool,
}

/// The results of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The failure that the run found, if any.
    pub violation: Option<Violation>,
    /// The numbers of faults and of events at the nodes.
    pub counts: Counts,
    /// Named counters for other events, such as those that the clients observed.
    pub tally: Vec<(&'static str, u64)>,
    /// The simulated duration of the run.
    pub milliseconds: u64,
    /// The client history, if requested.
    pub calls: Vec<Call>,
    /// The contents of the trace file, if requested.
    pub trace: Vec<u8>,
    /// A hash that is the same for any two runs that make the same choices.
    pub fingerprint: u64,
    /// The steps that the operator took. Only the host simulation fills this in.
    pub steps: Vec<String>,
}

/// The name of the counter for histories that were too hard to check.
///
/// Don't reword it: `paxos merge` looks up this key in the files that `paxos sweep --out` has saved.
pub const UNDECIDED_COUNTER: &str = "histories too hard to judge";

/// The names of the counters that a store's clients report.
pub const OPERATION_COUNTERS: [&str; 7] = [
    "operations answered",
    "operations refused",
    "operations of unknown outcome",
    "operations asked again",
    "commands twice in the log",
    "sessions expired",
    UNDECIDED_COUNTER,
];

/// A run that has been written out as a *script*, a list of steps that can be replayed.
pub(crate) struct RunScript {
    pub(crate) text: String,
    pub(crate) size: ScriptSize,
    /// Whether every step is necessary, or `None` if the script wasn't minimised.
    pub(crate) is_minimal: Option<bool>,
}

/// The size of a script. Sizes are compared by their faults first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ScriptSize {
    pub(crate) faults: usize,
    pub(crate) steps: usize,
}

/// A simulated cluster whose process and client types are hidden.
pub(crate) trait Simulation {
    /// Picks the random faults and delays for `seed`.
    fn pick_conditions(&self, seed: u64) -> Conditions;

    /// Simulates one run under `conditions`.
    fn run(&self, conditions: Conditions, seed: u64, extra_outputs: ExtraOutputs) -> Outcome;

    /// Simplifies `conditions` for as long as the run still fails in the same way. See [`shrink`].
    fn shrink(
        &self,
        conditions: Conditions,
        seed: u64,
        violation: &Violation,
        should_continue: &mut dyn FnMut() -> bool,
    ) -> Conditions;

    /// Writes a failing run as a script. Returns `None` if the run doesn't fail or a script can't express its requests.
    ///
    /// If the run violates an invariant and `should_continue` is given, the script is reduced to the steps that the
    /// violation needs. `should_continue` receives the length of the shortest run so far, and returns false to stop.
    fn script(
        &self,
        conditions: Conditions,
        seed: u64,
        header: Header,
        should_continue: Option<&mut dyn FnMut(usize) -> bool>,
    ) -> Option<RunScript>;
}

/// Adapts a typed [`System`] to [`Simulation`]. `IS_SCRIPTABLE` says whether a script can express its requests.
pub(crate) struct SystemAdapter<S, const IS_SCRIPTABLE: bool> {
    system: S,
}

pub(crate) const fn scriptable<S>(system: S) -> SystemAdapter<S, true> {
    SystemAdapter { system }
}

pub(crate) const fn unscriptable<S>(system: S) -> SystemAdapter<S, false> {
    SystemAdapter { system }
}

impl<S: System<Process: Scriptable, Load: LoadResults>, const IS_SCRIPTABLE: bool> Simulation
    for SystemAdapter<S, IS_SCRIPTABLE>
{
    fn pick_conditions(&self, seed: u64) -> Conditions {
        Conditions::swarm(seed, self.system.setting().quorums.members(), &self.system.limits())
    }

    fn run(&self, conditions: Conditions, seed: u64, extra_outputs: ExtraOutputs) -> Outcome {
        let mut trace = extra_outputs.trace.map(|run_number| Trace::of_run(Vec::new(), run_number));
        let mut observer = |happening: Happening<'_, S::Process>| {
            if let Some(trace) = &mut trace {
                trace.see(happening);
            }
        };
        let run = simulate_under(&self.system, conditions, seed, &mut observer);

        Outcome {
            tally: run.load.tally(),
            calls: if extra_outputs.calls { run.load.calls() } else { Vec::new() },
            trace: trace.map_or_else(Vec::new, |trace| trace.finish().expect("writing to memory cannot fail")),
            fingerprint: if extra_outputs.fingerprint { run.fingerprint() } else { 0 },
            milliseconds: run.time.as_millis() as u64,
            violation: run.violation,
            counts: run.counts,
            steps: Vec::new(),
        }
    }

    fn shrink(
        &self,
        conditions: Conditions,
        seed: u64,
        violation: &Violation,
        should_continue: &mut dyn FnMut() -> bool,
    ) -> Conditions {
        shrink(&self.system, conditions, seed, violation, should_continue)
    }

    fn script(
        &self,
        conditions: Conditions,
        seed: u64,
        mut header: Header,
        should_continue: Option<&mut dyn FnMut(usize) -> bool>,
    ) -> Option<RunScript> {
        if !IS_SCRIPTABLE {
            return None;
        }

        let run = simulate_under(&self.system, conditions, seed, &mut ());
        let mut steps = run.path;
        let initial_world = World::new(self.system.setting(), |id| self.system.make(id));
        header.quorums = initial_world.setting().quorums;

        let mut is_minimal = None;
        if let Violation::Invariant(invariant) = run.violation? {
            header.expect = Some(invariant);
            if let Some(should_continue) = should_continue {
                let minimised = minimise_within(&initial_world, invariant, &steps, MAX_REPLAYED_STEPS, should_continue);
                steps = minimised.path;
                is_minimal = Some(minimised.is_least);
            }
        }

        let mut text = write_path(&header, "", initial_world.clone(), &steps);
        if is_minimal.is_some() {
            // A minimised script is short, so replay it to include the results of its commands.
            text = Script::parse(&text)
                .and_then(|script| script.replay(initial_world, &mut ()))
                .map_or(text, |replayed| replayed.text);
        }

        let faults = steps.iter().filter(|step| is_fault(step)).count();
        Some(RunScript { text, size: ScriptSize { faults, steps: steps.len() }, is_minimal })
    }
}

const fn is_fault<T, Q>(step: &Choice<T, Q>) -> bool {
    use Choice::{Crash, CrashKeeping, Cut, Drop, Duplicate, Lose, Restore};
    matches!(step, Drop(_) | Duplicate(_) | Crash(_) | CrashKeeping(..) | Lose(_) | Cut(..) | Restore(_))
}

/// A workload that has results to report after the run.
pub(crate) trait LoadResults {
    /// Returns named counts of the events that the clients and the operator observed.
    fn tally(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// Returns the client history.
    fn calls(&self) -> Vec<Call> {
        Vec::new()
    }
}

impl LoadResults for BasicLoad {}

impl LoadResults for MultiLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(VOTER_CHANGES_COUNTER, self.changes())]
    }
}

impl<M: Example> LoadResults for CustomLoad<M> {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(VOTER_CHANGES_COUNTER, self.changes())]
    }
}

impl LoadResults for CasLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(UNDECIDED_COUNTER, self.undecided())]
    }

    fn calls(&self) -> Vec<Call> {
        self.history()
    }
}

impl LoadResults for EpaxosLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(UNDECIDED_COUNTER, self.undecided())]
    }

    fn calls(&self) -> Vec<Call> {
        self.history()
    }
}

impl LoadResults for CoordinationLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        Self::tally(self).into_iter().chain([(VOTER_CHANGES_COUNTER, self.changes())]).collect()
    }
}

impl LoadResults for KvLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        let Tally { completed, rejected, unknown, retries, duplicates, expired, undecided, .. } = Self::tally(self);
        let counts = [completed, rejected, unknown, retries, duplicates, expired, undecided];
        OPERATION_COUNTERS.into_iter().zip(counts).chain([(VOTER_CHANGES_COUNTER, self.changes())]).collect()
    }

    fn calls(&self) -> Vec<Call> {
        self.history()
    }
}

/// The name of the counter for completed changes to the set of voters.
const VOTER_CHANGES_COUNTER: &str = "changes of the voters";

/// The maximum number of steps to replay while minimising a script. Reaching this limit takes from one to a few
/// minutes.
const MAX_REPLAYED_STEPS: u64 = 20_000_000;
