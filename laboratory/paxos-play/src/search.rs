//! Runs the model checker for the page's "Find a run that violates one…" button. It searches a small cluster, or a
//! single node and its disk, for a run that violates an invariant. A *mutant* is a protocol with one deliberate bug.

use std::sync::atomic::Ordering::Relaxed;

use paxos_board::LINEARIZABLE;
use paxos_catalogue::find;
use paxos_check::Limits;
use paxos_mutants::{Exposure, Layer, Mutant, Scenario, ScenarioResult, Search, format_disk_script, search_disk_runs};
use paxos_sim::Invariant;
use serde::Serialize;

/// The result of a search, which the page receives as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Searched {
    /// The invariant that the search tries to violate. `None` if it checks all of them, or if the mutant violates none.
    pub breaks: Option<&'static str>,
    /// A description of the searched cluster and of the events that can occur in it.
    pub cluster: String,
    /// The number of distinct states found.
    pub states: usize,
    /// The search has covered all runs of up to this many steps.
    pub depth: usize,
    /// Why the search is over. `None` if a deeper search could still find more.
    pub end: Option<End>,
    /// The shortest run that violates an invariant, as a script, or `None` if none was found. With [`End::Written`],
    /// this is the mutant's stored script.
    pub script: Option<String>,
    /// The reason why the model checker can't detect this mutant's bug, if it can't.
    pub blind: Option<&'static str>,
}

/// The reason why a search is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum End {
    /// The search found a run that violates an invariant.
    Found,
    /// The search has covered every run of this cluster.
    Complete,
    /// The search reached the page's limit on the number of states or, for a disk, on the number of steps.
    Limit,
    /// No search was run, because the model checker can't find this bug. A stored script shows it instead.
    Written,
}

/// Searches all runs of at most `depth` steps for one that violates an invariant. Given a mutant, it searches the
/// cluster that is known to expose the mutant's bug.
///
/// The search stops early if `should_continue` returns false.
///
/// # Errors
///
/// Fails if the protocol or the mutant is unknown.
pub fn search(
    protocol: &str,
    mutant: Option<&str>,
    depth: usize,
    should_continue: &dyn Fn() -> bool,
) -> Result<Searched, String> {
    let mutant = mutant.map(str::parse::<Mutant>).transpose()?;
    if protocol == "store" {
        return Ok(search_disk(mutant, depth));
    }

    let (scenario, invariants) = match mutant.map(Mutant::exposure) {
        Some(Exposure::Search(scenario, invariant)) => (scenario, vec![invariant]),
        None => {
            let scenario = default_scenario(protocol).ok_or_else(|| format!("unknown protocol {protocol:?}"))?;
            (scenario, Invariant::ALL.to_vec())
        }
        Some(exposure) => return Ok(stored_script_result(mutant, exposure)),
    };

    let limits = Limits { invariants, depth, states: MAX_STATES, bytes: MAX_MEMORY_BYTES, ..Limits::default() };
    let stop_flag = limits.stop.clone();
    let search = Search { scenario, mutant, limits };
    let ScenarioResult { violation, progress, is_exhaustive } =
        search.run(&mut |_| stop_flag.store(!should_continue(), Relaxed));

    let end = match violation {
        Some(_) => Some(End::Found),
        None if is_exhaustive => Some(End::Complete),
        None if progress.states + 1 >= MAX_STATES => Some(End::Limit),
        None => None,
    };

    Ok(Searched {
        breaks: mutant.and_then(Mutant::violated_invariant).map(Invariant::name),
        cluster: scenario.to_string(),
        states: progress.states,
        depth: progress.depth,
        end,
        script: violation.map(|(_, counterexample)| counterexample.script),
        blind: None,
    })
}

/// Returns the mutant's stored script as the result, for a bug that the model checker can't find.
fn stored_script_result(mutant: Option<Mutant>, exposure: Exposure) -> Searched {
    let violated_invariant = mutant.and_then(Mutant::violated_invariant).map(Invariant::name);
    Searched {
        breaks: if exposure == Exposure::Clients { Some(LINEARIZABLE) } else { violated_invariant },
        cluster: String::new(),
        states: 0,
        depth: 0,
        end: Some(End::Written),
        script: mutant.map(|mutant| mutant.script().to_owned()),
        blind: mutant.and_then(|mutant| Layer::Checker.why_blind(mutant)),
    }
}

/// Returns a scenario that is small enough to search for `protocol` or, if that names a store, for the protocol beneath
/// it. The scenario is borrowed from the protocol's first searchable mutant.
fn default_scenario(protocol: &str) -> Option<Scenario> {
    let (entry, _is_store) = find(protocol)?;

    // `paxos-small` and the leaderless logs have no mutants, so they use the scenario of a related protocol.
    let protocol_with_mutants = if entry.name == "small" { "multi" } else { entry.name.trim_start_matches("log-") };
    let scenario = Mutant::all().find_map(|mutant| match mutant.exposure() {
        Exposure::Search(scenario, _) if scenario.protocol == protocol_with_mutants => Some(scenario),
        _ => None,
    });
    Some(Scenario { protocol: entry.name, ..scenario? })
}

/// Searches the runs of a single node and its disk, up to `depth` steps but no further than [`MAX_DISK_DEPTH`].
fn search_disk(mutant: Option<Mutant>, depth: usize) -> Searched {
    let depth = depth.min(MAX_DISK_DEPTH);
    let (counterexample, states) = search_disk_runs(mutant, depth);
    let script = counterexample.zip(mutant).map(|(events, mutant)| format_disk_script("", mutant, &events));

    let end = match script {
        Some(_) => Some(End::Found),
        None if depth == MAX_DISK_DEPTH => Some(End::Limit),
        None => None,
    };

    Searched {
        breaks: Some(Invariant::DurableBeforeVote.name()),
        cluster: "one node and its disk".to_owned(),
        states,
        depth,
        end,
        script,
        blind: None,
    }
}

/// The maximum number of steps in a search of a node and its disk. A deeper search would take minutes.
const MAX_DISK_DEPTH: usize = 7;

/// The maximum number of states in a search of a cluster. A browser takes about a minute to explore this many.
const MAX_STATES: usize = 2_000_000;

/// The memory limit for a search of a cluster (1 GiB).
const MAX_MEMORY_BYTES: usize = 1 << 30;
