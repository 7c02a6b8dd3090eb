//! Turns the outcome of testing a mutant (a protocol with one deliberate bug) in one layer (kind of test) into the text
//! that `paxos mutants` displays.

use paxos_mutants::{GoldenResults, Kill, Layer, Miss, Mutant, Outcome, RunFailure, ScriptFailure};
use paxos_quick::output::grouped;

/// Explains what the cells in this layer's column show in the *kill matrix*, the table of all mutants and layers.
pub(super) const fn column_key(layer: Layer) -> &'static str {
    match layer {
        Layer::Unit => "the first unit test that fails",
        Layer::Script => "how the mutant's own script fails, and how many of the regular test scripts also catch it",
        Layer::Checker => "the length of the shortest counterexample that the model checker finds",
        Layer::Simulation => "the first seed whose random run fails, and the violated invariant or other reason",
        Layer::Linearizability => "the first seed whose random run gives a client a wrong response or panics",
    }
}

/// Returns the outcome in one word.
pub(super) const fn verdict(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Dies(_) => "caught",
        Outcome::Survives(_) => "missed",
        Outcome::Blind(_) => "n/a",
    }
}

/// Returns the outcome in a few words, for a cell of the matrix.
pub(super) fn summary(outcome: &Outcome) -> String {
    let Outcome::Dies(kill) = outcome else { return verdict(outcome).to_owned() };
    match kill {
        Kill::UnitTest(_) | Kill::Panic(_) => kill.to_string(),
        Kill::Script(failure, GoldenResults { replayed: 0, .. }) => summarise_script(failure),
        Kill::Script(failure, GoldenResults { replayed, changed }) => {
            format!("{}; {changed} of {replayed} scripts", summarise_script(failure))
        }
        Kill::Counterexample { choices } => format!("{choices} steps"),
        Kill::Seed(seed, failure) => format!("seed {seed}: {}", summarise_run(failure)),
    }
}

/// Explains the [`verdict`], for the table about a single mutant.
pub(super) fn details(mutant: Mutant, layer: Layer, outcome: &Outcome) -> String {
    match outcome {
        Outcome::Dies(kill) => describe_kill(kill),
        Outcome::Survives(miss) => describe_miss(miss),
        Outcome::Blind(reason) => {
            format!("this layer can't see the bug: {}", layer.why_blind(mutant).unwrap_or(reason))
        }
    }
}

fn summarise_script(failure: &ScriptFailure) -> String {
    match failure {
        ScriptFailure::Violates(invariant, Some(line)) => format!("violates {invariant} at line {line}"),
        ScriptFailure::Violates(_, None) | ScriptFailure::Other(_) => failure.to_string(),
    }
}

fn summarise_run(failure: &RunFailure) -> String {
    match failure {
        RunFailure::Violates(invariant) => invariant.to_string(),
        RunFailure::Late { deadline } => format!("misses a {deadline} ms deadline"),
        RunFailure::NotLinearizable { calls } => format!("{calls} calls, not linearizable"),
        RunFailure::StatesDiffer => "the nodes' states differ".to_owned(),
        RunFailure::Panic(message) => format!("panic: {message}"),
    }
}

fn describe_kill(kill: &Kill) -> String {
    match kill {
        Kill::UnitTest(name) => format!("a unit test fails: {name}"),
        Kill::Script(failure, golden_results) => describe_scripts(failure, *golden_results),
        Kill::Counterexample { choices } => format!("the model checker finds a violation after {choices} steps"),
        Kill::Seed(seed, failure) => format!("the random run with seed {seed} {}", describe_run(failure)),
        Kill::Panic(message) => format!("a node panics: {message}"),
    }
}

/// Describes how the mutant's own script fails, and how many of the regular test scripts also catch the bug.
fn describe_scripts(failure: &ScriptFailure, GoldenResults { replayed, changed }: GoldenResults) -> String {
    let own_text = match failure {
        ScriptFailure::Violates(..) => format!("the mutant's script {}", summarise_script(failure)),
        ScriptFailure::Other(reason) => format!("the mutant's script fails: {reason}"),
    };
    if replayed == 0 {
        return own_text;
    }

    let verb = if changed == 1 { "catches" } else { "catch" };
    format!("{own_text}; {changed} of the {replayed} regular test scripts {verb} it")
}

/// Returns the end of the sentence "The run …".
fn describe_run(failure: &RunFailure) -> String {
    match failure {
        RunFailure::Violates(invariant) => format!("violates {invariant}"),
        RunFailure::Late { deadline } => format!("doesn't make the expected progress within {deadline} ms"),
        RunFailure::NotLinearizable { calls } => {
            format!("has a client history of {calls} operations that is not linearizable")
        }
        RunFailure::StatesDiffer => "leaves the nodes in different states".to_owned(),
        RunFailure::Panic(message) => format!("makes a node panic: {message}"),
    }
}

fn describe_miss(miss: &Miss) -> String {
    match miss {
        Miss::UnitTests => "all unit tests pass".to_owned(),
        Miss::Script => "the mutant's script doesn't expose the bug".to_owned(),
        Miss::InvalidScript(reason) => format!("cannot replay the mutant's script: {reason}"),
        Miss::AllRuns => "the model checker finds no violation".to_owned(),
        Miss::RunsUpTo(choices) => format!("the model checker finds no violation within {choices} steps"),
        Miss::Seeds(count) => format!("not caught by any of {} seeds", grouped(*count as usize)),
        Miss::FirstSeeds { tried, total } => {
            format!("not caught by the first {} of {} seeds", grouped(*tried as usize), grouped(*total as usize))
        }
    }
}

#[cfg(test)]
mod tests {
    use paxos_sim::Invariant;

    use super::*;

    #[test]
    fn each_kind_of_random_run_failure_is_described() {
        for (failure, short_form, verb_phrase) in [
            (RunFailure::Violates(Invariant::Agreement), "Agreement", "violates Agreement"),
            (
                RunFailure::Late { deadline: 49 },
                "misses a 49 ms deadline",
                "doesn't make the expected progress within 49 ms",
            ),
            (
                RunFailure::NotLinearizable { calls: 5 },
                "5 calls, not linearizable",
                "has a client history of 5 operations that is not linearizable",
            ),
            (RunFailure::StatesDiffer, "the nodes' states differ", "leaves the nodes in different states"),
            (RunFailure::Panic("a and b".to_owned()), "panic: a and b", "makes a node panic: a and b"),
        ] {
            let kill = Kill::Seed(3, failure);
            assert_eq!(describe_kill(&kill), format!("the random run with seed 3 {verb_phrase}"));
            assert_eq!(summary(&Outcome::Dies(kill)), format!("seed 3: {short_form}"));
        }
    }

    #[test]
    fn the_mutants_script_is_reported_apart_from_the_regular_scripts() {
        assert_eq!(
            describe_scripts(
                &ScriptFailure::Violates(Invariant::Agreement, Some(67)),
                GoldenResults { replayed: 7, changed: 1 }
            ),
            "the mutant's script violates Agreement at line 67; 1 of the 7 regular test scripts catches it"
        );
        assert_eq!(
            describe_scripts(&ScriptFailure::Violates(Invariant::DurableBeforeVote, None), GoldenResults::default()),
            "the mutant's script violates DurableBeforeVote"
        );
    }

    #[test]
    fn a_miss_reports_how_far_the_search_went() {
        assert_eq!(describe_miss(&Miss::Seeds(1_500)), "not caught by any of 1,500 seeds");
        assert_eq!(describe_miss(&Miss::RunsUpTo(7)), "the model checker finds no violation within 7 steps");
    }
}
