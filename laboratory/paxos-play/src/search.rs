//! "Find a run that violates one…": the model checker searches a small cluster.

use std::sync::atomic::Ordering::Relaxed;

use paxos_board::LINEARIZABLE;
use paxos_catalogue::find;
use paxos_check::Limits;
use paxos_mutants::{Exposure, Layer, Mutant, Scenario, ScenarioResult, Search, format_disk_script, search_disk_runs};
use paxos_sim::Invariant;
use serde::Serialize;

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Searched {
    /// The invariant that the search is about. `None` if it is about all of them, or if the mutant breaks none.
    pub breaks: Option<&'static str>,
    /// The small cluster, and what can happen in it.
    pub cluster: String,
    /// The number of different states that the search has found.
    pub states: usize,
    /// All runs with this many steps were searched.
    pub depth: usize,
    /// Whether there are no longer runs, or the search has reached its limit.
    pub end: Option<End>,
    /// The shortest run that violates an invariant, as a script. `None` if there is none.
    pub script: Option<String>,
    /// Why the checker cannot find the mistake, if it cannot.
    pub blind: Option<&'static str>,
}

/// Why a search does not go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum End {
    /// An invariant is violated.
    Found,
    /// The search has covered every run of this cluster.
    Complete,
    /// There are more states than the page searches.
    Limit,
    /// The checker cannot find the mistake. A stored run shows it.
    Written,
}

/// Searches all runs of at most `depth` steps for one that violates an invariant. With a mutant, the cluster is the one
/// in which its mistake can be seen.
///
/// The search ends early if `is_wanted` returns false.
///
/// # Errors
///
/// If there is no such protocol or mutant.
pub fn search(
    protocol: &str,
    mutant: Option<&str>,
    depth: usize,
    is_wanted: &dyn Fn() -> bool,
) -> Result<Searched, String> {
    let mutant = mutant.map(str::parse::<Mutant>).transpose()?;
    if protocol == "store" {
        return Ok(search_disk(mutant, depth));
    }
    let (scenario, invariants) = match mutant.map(Mutant::exposure) {
        Some(Exposure::Search(scenario, breaks)) => (scenario, vec![breaks]),
        None => (small(protocol).ok_or_else(|| format!("unknown protocol {protocol:?}"))?, Invariant::ALL.to_vec()),
        Some(home) => {
            let broken = mutant.and_then(Mutant::violated_invariant).map(Invariant::name);
            return Ok(Searched {
                breaks: if home == Exposure::Clients { Some(LINEARIZABLE) } else { broken },
                cluster: String::new(),
                states: 0,
                depth: 0,
                end: Some(End::Written),
                script: mutant.map(|mutant| mutant.script().to_owned()),
                blind: mutant.and_then(|mutant| Layer::Checker.why_blind(mutant)),
            });
        }
    };
    let limits = Limits { invariants, depth, states: MOST_STATES, bytes: 1 << 30, ..Limits::default() };
    let stop = limits.stop.clone();
    let search = Search { scenario, mutant, limits };
    let ScenarioResult { violation: violated, progress, is_exhaustive: exhausted } =
        search.run(&mut |_| stop.store(!is_wanted(), Relaxed));
    let end = match violated {
        Some(_) => Some(End::Found),
        None if exhausted => Some(End::Complete),
        None => (MOST_STATES <= progress.states + 1).then_some(End::Limit),
    };
    Ok(Searched {
        breaks: mutant.and_then(Mutant::violated_invariant).map(Invariant::name),
        cluster: scenario.to_string(),
        states: progress.states,
        depth: progress.depth,
        end,
        script: violated.map(|(_, shown)| shown.script),
        blind: None,
    })
}

/// A small cluster with this protocol, or with the protocol of this store: the cluster of its first mutant.
fn small(protocol: &str) -> Option<Scenario> {
    let (entry, _) = find(protocol)?;
    // The small log and the logs without a leader have no mutants, so they take the cluster of a related protocol.
    let known = if entry.name == "small" { "multi" } else { entry.name.trim_start_matches("log-") };
    let scenario = Mutant::all().find_map(|mutant| match mutant.exposure() {
        Exposure::Search(scenario, _) if scenario.protocol == known => Some(scenario),
        _ => None,
    });
    Some(Scenario { protocol: entry.name, ..scenario? })
}

/// Searches all runs of one node and its disk. A search of longer runs than [`LONGEST`] would take minutes.
fn search_disk(mutant: Option<Mutant>, depth: usize) -> Searched {
    let depth = depth.min(LONGEST);
    let (path, states) = search_disk_runs(mutant, depth);
    let script = path.zip(mutant).map(|(path, mutant)| format_disk_script("", mutant, &path));
    let end = if script.is_some() { Some(End::Found) } else { (depth == LONGEST).then_some(End::Limit) };
    let (breaks, cluster) = (Some(Invariant::DurableBeforeVote.name()), "one node and its disk".to_owned());
    Searched { breaks, cluster, states, depth, end, script, blind: None }
}

/// The maximum number of steps in a search of one node and its disk.
const LONGEST: usize = 7;
/// The maximum number of states. A browser needs about a minute for them.
const MOST_STATES: usize = 2_000_000;
