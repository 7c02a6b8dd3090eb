//! A simulated cluster of any type, and the results of its runs.
//!
//! Each service has its own types of processes and clients. [`Simulated`] hides them, so that one sweep can run all
//! services, and so that the code around it is compiled only once.

use paxos_judge::Call;
use paxos_models::simulated::{
    BasicLoad, CasLoad, CoordinationLoad, CustomLoad, Example, GraphLoad, KvLoad, MultiLoad, Tally,
};
use paxos_sim::{
    Choice, Happening, Header, Script, Scriptable, Step, Trace, Watch as _, World, minimise_steps,
    timed::{Conditions, Counts, System, Violation, shrink, simulate_steps, simulate_under},
    write_steps,
};

/// The results of a run that take time, and are only made on request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Wanted {
    /// The client history.
    pub calls: bool,
    /// The trace, with this number for the run.
    pub trace: Option<u64>,
    /// The fingerprint.
    pub fingerprint: bool,
}

/// The results of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The problem, if there was one.
    pub violation: Option<Violation>,
    /// The faults and the events of the nodes.
    pub counts: Counts,
    /// The number of other events by their names, such as those that clients have seen.
    pub tally: Vec<(&'static str, u64)>,
    /// The virtual time of the run.
    pub milliseconds: u64,
    /// The client history.
    pub calls: Vec<Call>,
    /// The trace of the nodes, in its file format.
    pub trace: Vec<u8>,
    /// A number that is the same for the same choices.
    pub fingerprint: u64,
    /// The steps of the operator, in a run of the host.
    pub steps: Vec<String>,
}

/// The name for the number of histories that were too hard to check.
///
/// Don't reword it: `paxos merge` looks up this key in the files that `paxos sweep --out` has saved.
pub const UNDECIDED: &str = "histories too hard to judge";

/// The names for the counts of the clients of a store.
pub const OPERATIONS: [&str; 7] = [
    "operations answered",
    "operations refused",
    "operations of unknown outcome",
    "operations asked again",
    "commands twice in the log",
    "sessions expired",
    UNDECIDED,
];

/// A run as a script.
pub(crate) struct Written {
    pub(crate) text: String,
    /// The number of its faults, and of all its steps.
    pub(crate) size: (usize, usize),
    /// Whether no step can be left out. `None` if this was not tried.
    pub(crate) is_least: Option<bool>,
}

/// A cluster that can be simulated.
pub(crate) trait Simulated {
    /// The random faults and the delays of a seed.
    fn swarm(&self, seed: u64) -> Conditions;

    fn run(&self, conditions: Conditions, seed: u64, wanted: Wanted) -> Outcome;

    /// See [`shrink`].
    fn shrink(
        &self,
        conditions: Conditions,
        seed: u64,
        violation: &Violation,
        go_on: &mut dyn FnMut() -> bool,
    ) -> Conditions;

    /// The run as a script, if a script can express its requests. If an invariant is violated and there is `go_on`, the
    /// script has only the steps that this needs. `go_on` gets the number of remaining steps, and can stop the search.
    fn script(
        &self,
        conditions: Conditions,
        seed: u64,
        header: Header,
        go_on: Option<&mut dyn FnMut(usize) -> bool>,
    ) -> Option<Written>;
}

/// A cluster. `SCRIPTS` is whether a script can express its requests.
pub(crate) struct Erased<S, const SCRIPTS: bool>(S);

pub(crate) const fn scripted<S>(system: S) -> Erased<S, true> {
    Erased(system)
}

pub(crate) const fn unscripted<S>(system: S) -> Erased<S, false> {
    Erased(system)
}

impl<S: System<Process: Scriptable, Load: Clients>, const SCRIPTS: bool> Simulated for Erased<S, SCRIPTS> {
    fn swarm(&self, seed: u64) -> Conditions {
        Conditions::swarm(seed, self.0.setting().quorums.members(), &self.0.limits())
    }

    fn run(&self, conditions: Conditions, seed: u64, wanted: Wanted) -> Outcome {
        let mut trace = wanted.trace.map(|run| Trace::of_run(Vec::new(), run));
        let mut watch = |happening: Happening<'_, S::Process>| trace.iter_mut().for_each(|trace| trace.see(happening));
        let run = simulate_under(&self.0, conditions, seed, &mut watch);
        Outcome {
            tally: run.load.tally(),
            calls: if wanted.calls { run.load.calls() } else { Vec::new() },
            trace: trace.map_or_else(Vec::new, |trace| trace.finish().expect("writing to memory cannot fail")),
            fingerprint: if wanted.fingerprint { run.fingerprint() } else { 0 },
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
        go_on: &mut dyn FnMut() -> bool,
    ) -> Conditions {
        shrink(&self.0, conditions, seed, violation, go_on)
    }

    fn script(
        &self,
        conditions: Conditions,
        seed: u64,
        mut header: Header,
        go_on: Option<&mut dyn FnMut(usize) -> bool>,
    ) -> Option<Written> {
        if !SCRIPTS {
            return None;
        }
        let (run, mut steps) = simulate_steps(&self.0, conditions, seed, &mut ());
        let (fresh, mut is_least) = (World::new(self.0.setting(), |id| self.0.make(id)), None);
        header.quorums = fresh.setting().quorums;
        match run.violation? {
            Violation::Invariant(invariant) => {
                header.expect = Some(invariant);
                if let Some(go_on) = go_on {
                    let smaller = minimise_steps(&fresh, invariant, &steps, EFFORT, go_on);
                    (steps, is_least) = (smaller.path, Some(smaller.is_least));
                }
            }
            Violation::Panicked(_) => drop(steps.pop()), // the script ends before the step that causes the panic
            _ => {}
        }
        let mut text = write_steps(&header, "", fresh.clone(), &steps);
        if is_least.is_some() {
            // A short script also has the results of its commands.
            text = Script::parse(&text)
                .and_then(|script| script.replay(fresh, &mut ()))
                .map_or(text, |replayed| replayed.text);
        }
        Some(Written { text, size: (steps.iter().filter(|step| is_fault(step)).count(), steps.len()), is_least })
    }
}

const fn is_fault<T, Q>(step: &Step<T, Q>) -> bool {
    use Choice::{Crash, CrashKeeping, Cut, Drop, Duplicate, Lose};
    matches!(
        step,
        Step::Choose(Drop(_) | Duplicate(_) | Crash(_) | CrashKeeping(..) | Lose(_) | Cut(..)) | Step::Restore(_)
    )
}

/// The load of a simulated cluster, with results to report after the run.
pub(crate) trait Clients {
    /// The number of events of each kind that clients and the operator have seen.
    fn tally(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// The client history.
    fn calls(&self) -> Vec<Call> {
        Vec::new()
    }
}

impl Clients for BasicLoad {}

impl Clients for MultiLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(CHANGES, self.changes())]
    }
}

impl<M: Example> Clients for CustomLoad<M> {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(CHANGES, self.changes())]
    }
}

impl Clients for CasLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(UNDECIDED, self.undecided())]
    }

    fn calls(&self) -> Vec<Call> {
        self.history()
    }
}

impl Clients for GraphLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        vec![(UNDECIDED, self.undecided())]
    }

    fn calls(&self) -> Vec<Call> {
        self.history()
    }
}

impl Clients for CoordinationLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        Self::tally(self).into_iter().chain([(CHANGES, self.changes())]).collect()
    }
}

impl Clients for KvLoad {
    fn tally(&self) -> Vec<(&'static str, u64)> {
        let Tally { answered, refused, unknown, asked_again, twice, expired, undecided, .. } = Self::tally(self);
        let counts = [answered, refused, unknown, asked_again, twice, expired, undecided];
        OPERATIONS.into_iter().zip(counts).chain([(CHANGES, self.changes())]).collect()
    }

    fn calls(&self) -> Vec<Call> {
        self.history()
    }
}

/// The name for the number of changes of the voters that were chosen and settled.
const CHANGES: &str = "changes of the voters";

/// The maximum number of steps that are replayed to make a script smaller. This takes from one minute to a few minutes.
const EFFORT: u64 = 20_000_000;
