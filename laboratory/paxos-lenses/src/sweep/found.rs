//! Handles a seed that fails: makes its run smaller, saves it, and reports how to repeat it.
//!
//! The first step changes the run as a whole: a smaller cluster, fewer kinds of faults, and a shorter time with faults.
//! This works for every violation, and the result is a command. The second step works only if an invariant is violated.
//! It removes choices from the run. The result is a script, which needs no clock.

use std::{
    fs, panic,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use anyhow::Context as _;
use paxos_catalogue::entry;
use paxos_judge::{Verdict, write_history};
use paxos_models::simulated;
use paxos_quick::{
    flags::sweep::{Faults, Sweep},
    output::{called, say},
};
use paxos_sim::{
    Choice, ChoiceOf, Header, Invariant, Smaller, World, minimise_within,
    timed::{Conditions, Run, System, Violation, shrink, simulate_under},
    write_path,
};

use super::{
    conditions,
    report::Broken,
    total::{ClientResults as _, Swept},
};
use crate::search::{self, Line};

/// A run that fails, and its parameters.
struct Failing<S: System> {
    nodes: u8,
    conditions: Conditions,
    run: Run<S>,
    /// The command that repeats it.
    again: String,
}

/// Repeats the run of this seed, makes it smaller, and writes it to a file.
pub(super) fn save<S: Swept>(
    flags: &Sweep,
    system: &impl Fn(u8) -> S,
    seed: u64,
    violation: &Violation,
    stop: &AtomicBool,
) -> anyhow::Result<Broken> {
    let search = Search { flags, system, seed, stop, line: Line::new("making the run smaller", flags.json) };
    // An attempt can make a process panic. This is expected, so the panic prints nothing.
    let hook = panic::take_hook();
    panic::set_hook(Box::new(|_| {}));
    let failing = search.shrunk(violation);
    let smaller = match failing.run.violation {
        Some(Violation::Invariant(invariant)) => Some(search.minimised(&failing, invariant)),
        _ => None,
    };
    panic::set_hook(hook);
    search.line.clear();
    let default = || PathBuf::from(format!("{}-{seed}.script", flags.protocol));
    let file = flags.script.clone().unwrap_or_else(default);
    let (mut script, mut history) = (None, None);
    if let Some(text) = search.script(&failing, smaller.as_ref())? {
        script = Some(write(&file, text.as_bytes())?);
        // A script with thousands of lines is too long to read on the terminal.
        if !flags.json && text.lines().count() <= SHOWN {
            say(text);
        }
    }
    // Write the client history only if it shows the violation. Some violations are not visible to clients, such as two
    // nodes with different states before any client has read from both.
    let calls = failing.run.load.calls();
    if let Ok(Verdict::NotLinearizable(_)) = simulated::judged(&calls) {
        let mut bytes = Vec::new();
        write_history(&calls, &mut bytes)?;
        history = Some(write(&file.with_extension("history"), &bytes)?);
    }
    let violation = failing.run.violation.as_ref().unwrap_or(violation).to_string();
    Ok(Broken { seed, violation, again: failing.again, script, history })
}

/// The search for a smaller run of a seed that fails.
struct Search<'a, F> {
    flags: &'a Sweep,
    /// Creates the simulated system with this number of nodes.
    system: &'a F,
    seed: u64,
    stop: &'a AtomicBool,
    line: Line,
}

impl<S: Swept, F: Fn(u8) -> S> Search<'_, F> {
    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// The same seed with fewer nodes, fewer faults and a shorter time, as long as it still fails.
    fn shrunk(&self, violation: &Violation) -> Failing<S> {
        let Self { flags, seed, .. } = *self;
        let mut tried = 0;
        let mut go_on = || {
            tried += 1;
            self.line.say(format!("{tried} runs tried"));
            !self.is_stopped()
        };
        let mut fails = |nodes: &u8| {
            let smaller = (self.system)(*nodes);
            go_on() && {
                let run = simulate_under(&smaller, conditions(flags, &smaller, seed), seed, &mut ());
                run.violation.is_some_and(|shown| shown.is_like(violation))
            }
        };
        let nodes = (3..flags.nodes).find(|nodes| fails(nodes)).unwrap_or(flags.nodes);
        let system = (self.system)(nodes);
        let whole = conditions(flags, &system, seed);
        let conditions = shrink(&system, whole.clone(), seed, violation, &mut go_on);
        let mut again = format!("{} sweep --protocol {} --seeds {seed}..{}", called(), flags.protocol, seed + 1);
        if nodes != 3 {
            again += &format!(" --nodes {nodes}");
        }
        if 0 < flags.spare {
            again += &format!(" --spare {}", flags.spare);
        }
        if let Some(mutant) = flags.mutant {
            again += &format!(" --mutant {mutant}");
        }
        if conditions.faults() != whole.faults() || flags.faults.is_some() {
            again += &format!(" --faults {}", Faults(conditions.faults()));
        }
        if conditions.lasting != whole.lasting || flags.failing.is_some() {
            again += &format!(" --failing {}ms", Duration::from_nanos(conditions.lasting).as_millis());
        }
        let run = simulate_under(&system, conditions.clone(), seed, &mut ());
        Failing { nodes, conditions, run, again }
    }

    /// Removes choices from the smaller run. If the original run has the same number of nodes, also removes choices
    /// from the original run: it has more kinds of faults, but can need fewer choices. Returns the result with fewer
    /// faults, or the shorter one if both have the same number of faults.
    fn minimised(&self, failing: &Failing<S>, invariant: Invariant) -> Smaller<ChoiceOf<S::Process>> {
        let system = (self.system)(failing.nodes);
        let minimise = |path: &[ChoiceOf<S::Process>]| {
            let mut go_on = |left: usize| {
                self.line.say(format!("{left} of {} choices left", path.len()));
                !self.is_stopped()
            };
            minimise_within(&fresh(&system), invariant, path, EFFORT, &mut go_on)
        };
        let shrunk = minimise(&failing.run.path);
        if failing.nodes != self.flags.nodes || self.is_stopped() {
            return shrunk;
        }
        let conditions = conditions(self.flags, &system, self.seed);
        let whole = minimise(&simulate_under(&system, conditions, self.seed, &mut ()).path);
        let size = |smaller: &Smaller<ChoiceOf<S::Process>>| {
            (smaller.path.iter().filter(|choice| is_fault(choice)).count(), smaller.path.len())
        };
        if size(&whole) < size(&shrunk) { whole } else { shrunk }
    }

    /// The violation as a script, if this is possible.
    fn script(
        &self,
        failing: &Failing<S>,
        smaller: Option<&Smaller<ChoiceOf<S::Process>>>,
    ) -> anyhow::Result<Option<String>> {
        let Self { flags, seed, .. } = *self;
        if (flags.protocol == "kv" && flags.mutant.is_some()) || flags.protocol == "etcd" {
            return Ok(None); // a script cannot express the requests of these clients
        }
        let Failing { nodes, conditions, run, again } = failing;
        let system = (self.system)(*nodes);
        let violation = run.violation.as_ref().context("the seed did not fail again")?;
        let is_store = flags.protocol == "epaxos" && flags.mutant.is_none();
        let mut header = Header::new(if is_store { "kv-epaxos" } else { &flags.protocol }, *nodes)?;
        header.quorums = system.setting().quorums;
        header.mutant = flags.mutant.map(|mutant| mutant.to_string());
        header.options = options(flags);
        header.options.extend((0 < flags.spare).then(|| ("members".to_owned(), u64::from(*nodes))));
        let under = format!(
            "Faults: {}, for {} ms.\nTo repeat the whole run: {again}",
            Faults(conditions.faults()),
            Duration::from_nanos(conditions.lasting).as_millis(),
        );
        let (Violation::Invariant(invariant), Some(smaller)) = (violation, smaller) else {
            let about = format!(
                "Seed {seed}: {violation}.\n{under}\nNo invariant is violated. The script ends where the run ended."
            );
            // If the run ends with a panic, its last choice causes the panic. The script ends before this choice.
            let is_panic = matches!(violation, Violation::Panicked(_));
            let path = &run.path[..run.path.len() - usize::from(is_panic)];
            return Ok(Some(write_path(&header, &about, fresh(&system), path)));
        };
        header.expect = Some(*invariant);
        let least = if smaller.is_least {
            "none can be removed"
        } else {
            "some may be unnecessary, because the search for them was stopped"
        };
        let about = format!(
            "Seed {seed} violates {invariant}. The run was reduced to {} choices: {least}.\n{under}",
            smaller.path.len(),
        );
        search::script(&header, &about, &fresh(&system), &smaller.path).map(Some)
    }
}

/// The options of the processes, by name. The script needs them, because simulated processes do not use the default
/// values.
fn options(flags: &Sweep) -> std::collections::BTreeMap<String, u64> {
    let paxos_multi::Options { window, retain } = simulated::OPTIONS;
    let paxos_kv::Options { pipeline, batch_bytes, batch_commands, queue_bytes, compact_after } = simulated::STORE;
    let all = [
        ("window", window),
        ("retain", retain),
        ("pipeline", pipeline as u64),
        ("batch_bytes", batch_bytes as u64),
        ("batch_commands", batch_commands as u64),
        ("queue_bytes", queue_bytes as u64),
        ("compact_after", compact_after),
    ];
    let wanted = match entry(&flags.protocol) {
        _ if flags.mutant.is_some() => &[][..],
        None => &all, // a store
        Some(protocol) if protocol.is_log() => &all[..2],
        Some(protocol) if protocol.options.contains(&"retain") => &all[1..2],
        Some(_) => &[],
    };
    wanted.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect()
}

const fn is_fault<T, Q>(choice: &Choice<T, Q>) -> bool {
    use Choice::{Crash, CrashKeeping, Cut, Drop, Duplicate, Lose};
    matches!(choice, Drop(_) | Duplicate(_) | Crash(_) | CrashKeeping(..) | Lose(_) | Cut(..))
}

fn fresh<S: System>(system: &S) -> World<S::Process> {
    World::new(system.setting(), |id| system.make(id))
}

fn write(file: &Path, bytes: &[u8]) -> anyhow::Result<String> {
    fs::write(file, bytes).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(file.display().to_string())
}

/// The maximum number of choices that are replayed to make a script smaller. This takes from one minute to a few
/// minutes.
const EFFORT: u64 = 20_000_000;

/// A script with more lines is not printed.
const SHOWN: usize = 400;
