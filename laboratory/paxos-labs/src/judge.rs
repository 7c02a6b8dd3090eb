//! Grades a student's rule for labs 1 to 5. It runs the test cases and the model checker searches, and picks the run
//! that best shows the student what went wrong.
//!
//! A lab's *target invariant* is the one that its bugs eventually violate. Violating another one is only an early
//! *symptom*.

use paxos_sim::{
    Invariant::{self, DurableBeforeVote},
    Replayed, Script,
};

#[cfg(feature = "suite")]
use crate::suite::{Failure, run_suite};
use crate::{
    Lab, Rules, Shown, Version,
    diagnostics::{CaseResults, Fault, find_root_cause, record_faults, shorten_to_rows},
    prints,
    progress::find_stuck_run,
    render::script_text,
    scenario::{Ending, Scenario},
    search::{ClusterSpec, Counterexample, find_counterexample, replay_stored_run},
};

/// The result of grading a student's answer.
#[derive(Clone, Debug, Default)]
pub struct Verdict {
    /// A sentence that describes the first mistake, without the final full stop. `None` if the answer passed.
    pub mistake: Option<String>,
    /// A sentence that describes the consequence of the mistake. It may be empty.
    pub consequence: String,
    /// The book chapter that explains the mistake, if it isn't the lab's own chapter.
    pub chapter: Option<&'static str>,
    /// A short run that shows the mistake. `None` if the grader didn't find one.
    pub shown: Option<Shown>,
    /// The number of states that the searches explored.
    pub states: usize,
}

impl Verdict {
    /// Creates a failing verdict that has no run to show.
    pub(crate) fn without_run(mistake: &str, consequence: &str) -> Self {
        Self { mistake: Some(mistake.to_owned()), consequence: consequence.to_owned(), ..Self::default() }
    }
}

/// Grades `rules`, which contain a student's rule for `lab`.
///
/// Each search stops after `max_states` states. There is no time limit, so a student's machine and a teacher's reach
/// the same verdict.
#[must_use]
pub fn judge(lab: &Lab, rules: &'static Rules, max_states: usize) -> Verdict {
    let results = lab.run_cases(rules);
    if results.is_nondeterministic {
        return judge_nondeterministic(lab, rules, results, max_states);
    }

    // Look for a run that violates an invariant or, failing that, for one that gets stuck.
    let (counterexample, states) = find_best_counterexample(lab, rules, max_states);
    let mut rendered_run = match counterexample {
        Some(counterexample) if counterexample.invariant == lab.target_invariant => {
            Some(explain_counterexample(lab, rules, &counterexample))
        }
        // The search found only an early symptom. Prefer a scenario that shows the eventual harm.
        Some(counterexample) => match ScenarioRun::find_best(lab, rules, &results) {
            Some(run) if run.invariant == Some(lab.target_invariant) => run.render(lab, rules),
            _ => Some(explain_counterexample(lab, rules, &counterexample)),
        },
        None => explain_stuck_run(lab, rules),
    };

    #[cfg(feature = "suite")]
    if rendered_run.is_none() && lab.name == "decide" {
        match run_suite(rules) {
            Some(Failure::Counterexample(counterexample)) => {
                rendered_run = Some(explain_counterexample(lab, rules, &counterexample));
            }
            Some(Failure::WithoutRun(Fault { text, chapter }, consequence)) => {
                return Verdict { chapter, ..Verdict::without_run(&text, consequence) };
            }
            None => {}
        }
    }

    // As a last resort, build a run from a failed test case.
    rendered_run = rendered_run.or_else(|| ScenarioRun::find_best(lab, rules, &results)?.render(lab, rules));

    // The test cases may have found a different fault first, so prefer the one that the run shows.
    let Some(Fault { text, chapter }) = rendered_run.as_ref().map(|shown| shown.fault.clone()).or(results.first_fault)
    else {
        return Verdict { states, ..Verdict::default() };
    };

    let consequence = match &rendered_run {
        Some(shown) => shown.consequence.clone(),
        None => {
            prints::show_case(&results.failing_input, || _ = lab.run_cases(rules));
            format!("{} {NO_RUN_MESSAGE}", describe_trigger(&results.failing_input))
        }
    };

    let equivalent_version = rendered_run.as_ref().filter(|shown| shown.is_equal).and_then(|shown| shown.same_as);
    let diagnosis = equivalent_version.map_or("", |version| version.does);
    let mistake = Some(if diagnosis.is_empty() { text } else { append_diagnosis(&text, diagnosis) });
    Verdict { mistake, consequence, chapter, shown: rendered_run, states }
}

/// Grades a rule that returns different results for the same input. Such a rule's runs can't be replayed, but if it
/// also has a known bug, the verdict shows the run for that bug.
fn judge_nondeterministic(lab: &Lab, rules: &'static Rules, results: CaseResults, max_states: usize) -> Verdict {
    let has_same_bug = |version: &&Version| {
        let fails_in = |cluster: &ClusterSpec| {
            replay_stored_run(*cluster, rules, version.mistake.script, lab.target_invariant).is_some()
        };
        (0..MAX_REPLAY_ATTEMPTS).any(|_| lab.clusters.iter().any(fails_in))
    };
    if let Some(version) = lab.wrong.iter().find(has_same_bug) {
        let verdict = judge(lab, &version.rules, max_states);
        // The run above uses the known version, so get the student's output from a replay that fails in the same way.
        _ = (0..MAX_REPLAY_ATTEMPTS).flat_map(|_| lab.clusters).find_map(|cluster| {
            prints::show_run(|| replay_stored_run(*cluster, rules, version.mistake.script, lab.target_invariant))
        });

        let shown = verdict.shown.map(|shown| Shown { is_equal: false, ..shown });
        // `verdict.mistake` may include a diagnosis of the known version, which needn't be true of this rule.
        let mistake = shown.as_ref().map(|shown| shown.fault.text.clone());
        let consequence = format!("{} {NONDETERMINISM_MESSAGE}", verdict.consequence);
        return Verdict { mistake, consequence, shown, ..verdict };
    }

    prints::show_case(&results.failing_input, || _ = lab.run_cases(rules));
    let mistake = match results.first_fault {
        Some(Fault { text, .. }) => text,
        None => "your function gave two different results for the same input".to_owned(),
    };
    Verdict::without_run(&mistake, &format!("{} {NONDETERMINISM_MESSAGE}", describe_trigger(&results.failing_input)))
}

/// Appends a sentence about the student's code to `text`, which says what a node did. `diagnosis` describes a known bug
/// and starts with "it".
pub(crate) fn append_diagnosis(text: &str, diagnosis: &str) -> String {
    format!("{text}. Your code {}", diagnosis.strip_prefix("it ").unwrap_or(diagnosis))
}

/// Returns a sentence that says which `input` triggers a mistake.
pub(crate) fn describe_trigger(input: &str) -> String {
    format!("This happens when {}.", shorten_to_rows(input, MAX_INPUT_ROWS))
}

/// The result of playing a [`Scenario`] with the student's rules.
struct ScenarioRun {
    cluster: ClusterSpec,
    commands: String,
    /// The invariant that the run violates, if any.
    invariant: Option<Invariant>,
    /// The last fault in the run.
    fault: Fault,
    ending: Ending,
}

impl ScenarioRun {
    /// Plays all the scenarios and returns the most instructive run.
    ///
    /// Violating the lab's target invariant is best, followed by violating another invariant, stalling, and merely
    /// making an incorrect call. Ties go to the simpler run.
    fn find_best(lab: &Lab, rules: &'static Rules, results: &CaseResults) -> Option<Self> {
        let runs = results.scenarios.iter().flatten().filter_map(|scenario| Self::play(lab, rules, scenario));
        runs.min_by_key(|run| {
            // `false` sorts first.
            let harm_rank = (
                run.invariant != Some(lab.target_invariant),
                run.invariant.is_none(),
                !matches!(run.ending, Ending::Stall(_)),
            );
            let skips_rounds = !run.cluster.options.rounds.is_empty();
            (harm_rank, skips_rounds, run.cluster.node_count, run.commands.len())
        })
    }

    /// Plays those commands of `scenario` that are possible with `rules`. If the run violates an invariant, it is cut
    /// off there. Returns `None` if the run shows nothing wrong.
    fn play(lab: &Lab, rules: &'static Rules, scenario: &Scenario) -> Option<Self> {
        let cluster = ClusterSpec::for_scenario(scenario.node_count, scenario.options());
        let parse = |commands: &str| Script::parse(&script_text(&cluster.header(), "", commands)).ok();

        let runnable = parse(&scenario.commands)?.corrected(cluster.world(rules));
        let (_, runnable_lines) = runnable.texts();
        let (_final_stabilize, lines) = runnable_lines.split_last()?;
        let mut script = parse(&lines.join("\n"))?;

        let (replayed, mut faults) = record_faults(None, || script.replay(cluster.world(rules), &mut ()));
        let Replayed { world, violated, .. } = replayed.ok()?;
        let worst_violation = violated.into_iter().min_by_key(|(invariant, _)| *invariant != lab.target_invariant);

        match (worst_violation, scenario.ending) {
            (Some((_, line)), _) => script = script.before(line + 1),
            (None, Ending::Stall(_)) if world.history().learned().is_empty() => {}
            (None, Ending::IncorrectCall(_)) => {}
            (None, Ending::Stall(_) | Ending::Violation) => return None,
        }

        let (_, command_lines) = script.texts();
        let commands = command_lines.join("\n") + "\n";
        let invariant = worst_violation.map(|(invariant, _)| invariant);
        Some(Self { cluster, commands, invariant, fault: faults.pop()?, ending: scenario.ending })
    }

    fn render(self, lab: &Lab, rules: &'static Rules) -> Option<Shown> {
        let Self { cluster, commands, invariant, fault, ending } = self;
        if let Some(invariant) = invariant {
            return Some(explain_counterexample(lab, rules, &Counterexample { cluster, invariant, commands }));
        }

        let (Ending::Stall(consequence) | Ending::IncorrectCall(consequence)) = ending else { return None };
        let shown = Shown::new(lab, rules, (cluster, &commands), None, Some(fault));
        Some(Shown { consequence: consequence.to_owned(), ..shown })
    }
}

/// Looks for a run that makes no progress in the lab's first cluster, and renders it for the student.
fn explain_stuck_run(lab: &Lab, rules: &'static Rules) -> Option<Shown> {
    let cluster = lab.clusters[0];
    let run = find_stuck_run(cluster, rules)?;

    let fault = find_root_cause(|| run.reproduces(cluster, rules));
    let shown = Shown::new(lab, rules, (cluster, &run.commands), None, fault);
    Some(Shown { consequence: run.consequence, ..shown })
}

/// Finds the fault that causes a counterexample, and renders the run for the student.
fn explain_counterexample(lab: &Lab, rules: &'static Rules, counterexample: &Counterexample) -> Shown {
    let Counterexample { cluster, invariant, commands } = counterexample;

    // Add a final sync, so that a vote that is still waiting for one counts too.
    let synced_script = script_text(&cluster.header(), "", &format!("{commands}sync\n"));
    let fault = find_root_cause(|| replay_stored_run(*cluster, rules, &synced_script, *invariant).is_some());
    Shown::new(lab, rules, (*cluster, commands), Some(*invariant), fault)
}

/// Searches for a shortest run that violates the lab's target invariant, and falls back on a run that violates another
/// invariant. Also returns the number of states explored.
fn find_best_counterexample(lab: &Lab, rules: &'static Rules, max_states: usize) -> (Option<Counterexample>, usize) {
    // A known bug's stored run is a shortest one, so it is also a shortest one for any equivalent rule.
    let student_hashes = lab.run_cases(rules).outcome_hashes;
    let equivalent_version =
        lab.wrong.iter().find(|version| lab.run_cases(&version.rules).outcome_hashes == student_hashes);
    let replay_known_bug_run = |cluster: &ClusterSpec| {
        replay_stored_run(*cluster, rules, equivalent_version?.mistake.script, lab.target_invariant)
    };
    if let Some(counterexample) = lab.clusters.iter().find_map(replay_known_bug_run) {
        return (Some(counterexample), 0);
    }

    let try_stored_runs = || {
        lab.stored_runs.iter().find_map(|(cluster, invariant, run)| replay_stored_run(*cluster, rules, run, *invariant))
    };

    // Search the clusters in order, until one of them violates any invariant.
    let mut symptom = None;
    let mut states = 0;
    let mut remaining_clusters = lab.clusters;
    for &cluster in lab.clusters {
        let (counterexample, explored_states) = find_counterexample(cluster, rules, &Invariant::ALL, max_states);
        symptom = counterexample;
        states += explored_states;
        if symptom.is_some() {
            break;
        }

        // Only the first cluster is fast to search, so try the stored runs before moving on to the others.
        let is_first_cluster = remaining_clusters.len() == lab.clusters.len();
        if let Some(counterexample) = try_stored_runs().filter(|_| is_first_cluster) {
            return (Some(counterexample), states);
        }
        remaining_clusters = &remaining_clusters[1..];
    }

    if symptom.as_ref().is_some_and(|symptom| symptom.invariant == DurableBeforeVote) {
        // A durability bug does no harm without a crash, but the rule may have a second bug that does.
        let (second_bug, _) = find_counterexample(lab.clusters[0], rules, &[lab.target_invariant], max_states);
        if let Some(counterexample) = second_bug.or_else(try_stored_runs) {
            return (Some(counterexample), states);
        }
    }
    if symptom.as_ref().is_none_or(|symptom| symptom.invariant == lab.target_invariant) {
        return (symptom, states);
    }

    // Search again for the target invariant alone, skipping the clusters in which no invariant was violated.
    let counterexample = remaining_clusters.iter().find_map(|cluster| {
        let (violation, _) = find_counterexample(*cluster, rules, &[lab.target_invariant], max_states);
        violation
    });
    (counterexample.or(symptom), states)
}

/// How many screen rows the description of a test case may fill.
const MAX_INPUT_ROWS: usize = 20;
/// How many chances a nondeterministic rule gets to reproduce the run of a known bug.
const MAX_REPLAY_ATTEMPTS: usize = 20;
/// The consequence reported for a rule that returns different results for the same input.
pub(crate) const NONDETERMINISM_MESSAGE: &str = "Your function doesn't always give the same result for the same input, \
                                                 so its runs can't be replayed. One possible cause is iterating over a \
                                                 `HashMap`, whose order is random.";
/// The consequence reported for a failed test case that no run reaches.
const NO_RUN_MESSAGE: &str = "None of the grader's runs reaches this state, so there is no failing run to show. Your \
                              function must also handle ballots and messages that don't occur in those runs.";
