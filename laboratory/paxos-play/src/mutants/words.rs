//! Describes the result of a layer of tests for a reader.
//!
//! An [`Outcome`] holds the terse text that `--json` prints, such as `seed 3: 12 calls`. Users' scripts may read that
//! text, so it is reworded only here, where it is displayed.

use paxos_mutants::{Layer, Mutant, Outcome};
use paxos_quick::output::grouped;
use paxos_sim::Invariant;

/// What a cell in this layer's column of the matrix shows.
pub(super) const fn key(layer: Layer) -> &'static str {
    match layer {
        Layer::Unit => "the first unit test that fails",
        Layer::Script => "how the mutant's own script fails, and how many of the regular test scripts also catch it",
        Layer::Checker => "the length of the shortest counterexample that the model checker finds",
        Layer::Simulation => "the first seed whose random run fails, and the violated invariant or other reason",
        Layer::Linearizability => "the first seed whose random run gives a client a wrong response or panics",
    }
}

/// The result in one word.
pub(super) const fn verdict(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Dies(_) => "caught",
        Outcome::Survives(_) => "missed",
        Outcome::Blind(_) => "n/a",
    }
}

/// The result in a few words, for a cell of the matrix.
pub(super) fn brief(layer: Layer, outcome: &Outcome) -> String {
    let Outcome::Dies(how) = outcome else { return verdict(outcome).to_owned() };
    match layer {
        Layer::Unit => how.clone(),
        Layer::Script => how.replace(", line ", " at line ").replace(" stories", " scripts"),
        Layer::Checker => how.replace(" choices", " steps"),
        Layer::Simulation | Layer::Linearizability => {
            random_run(how).map_or_else(|| how.clone(), |(seed, [brief, _])| format!("seed {seed}: {brief}"))
        }
    }
}

/// The reason for the [`verdict`], for the table about a single mutant.
pub(super) fn details(mutant: Mutant, layer: Layer, outcome: &Outcome) -> String {
    match outcome {
        Outcome::Dies(how) => caught(layer, how),
        Outcome::Survives(bound) => missed(layer, bound),
        Outcome::Blind(why) => format!("this layer can't see the bug: {}", layer.why_blind(mutant).unwrap_or(why)),
    }
}

fn caught(layer: Layer, how: &str) -> String {
    let described = match layer {
        Layer::Unit => Some(format!("a unit test fails: {how}")),
        Layer::Script => Some(script(how)),
        Layer::Checker => {
            how.strip_suffix(" choices").map(|steps| format!("the model checker finds a violation after {steps} steps"))
        }
        Layer::Simulation | Layer::Linearizability => {
            random_run(how).map(|(seed, [_, does])| format!("the random run with seed {seed} {does}"))
        }
    };
    described.unwrap_or_else(|| format!("a node panics: {how}"))
}

fn script(how: &str) -> String {
    let regular = how.strip_suffix(" stories").and_then(|rest| rest.rsplit_once("; "));
    let own = regular.map_or(how, |(own, _)| own);
    let own = if own.starts_with("violates ") {
        format!("the mutant's script {}", own.replace(", line ", " at line "))
    } else {
        format!("the mutant's script fails: {own}")
    };
    let Some((catching, all)) = regular.and_then(|(_, counts)| counts.split_once(" of ")) else { return own };
    let catch = if catching == "1" { "catches" } else { "catch" };
    format!("{own}; {catching} of the {all} regular test scripts {catch} it")
}

/// The seed of a failed run, and its failure both as a few words and as the end of a sentence about the run.
fn random_run(how: &str) -> Option<(&str, [String; 2])> {
    let (seed, failure) = how.strip_prefix("seed ")?.split_once(": ")?;
    let deadline = failure.strip_prefix("late after ").and_then(|rest| rest.strip_suffix(" ticks"));
    let words = if failure.parse::<Invariant>().is_ok() {
        [failure.to_owned(), format!("violates {failure}")]
    } else if let Some(time) = deadline {
        [format!("misses a {time} ms deadline"), format!("doesn't make the expected progress within {time} ms")]
    } else if let Some(count) = failure.strip_suffix(" calls") {
        [
            format!("{failure}, not linearizable"),
            format!("has a client history of {count} operations that is not linearizable"),
        ]
    } else if failure == "states differ" {
        ["the nodes' states differ".to_owned(), "leaves the nodes in different states".to_owned()]
    } else {
        [format!("panic: {failure}"), format!("makes a node panic: {failure}")]
    };
    Some((seed, words))
}

fn missed(layer: Layer, bound: &str) -> String {
    match layer {
        Layer::Unit => "all unit tests pass".to_owned(),
        Layer::Script if bound == "its script" => "the mutant's script doesn't expose the bug".to_owned(),
        Layer::Script => format!("cannot replay the mutant's script: {bound}"),
        Layer::Checker => match bound.strip_suffix(" choices") {
            Some(steps) => format!("the model checker finds no violation within {steps} steps"),
            None => "the model checker finds no violation".to_owned(),
        },
        Layer::Simulation | Layer::Linearizability => {
            let seeds = bound.strip_suffix(" seeds").and_then(|seeds| seeds.parse::<usize>().ok());
            seeds.map_or_else(|| bound.to_owned(), |seeds| format!("not caught by any of {} seeds", grouped(seeds)))
        }
    }
}

#[cfg(test)]
mod tests {
    use paxos_mutants::{Layer, Outcome};

    use super::{brief, caught, missed};

    #[test]
    fn each_failure_of_a_random_run_has_its_own_words() {
        for (failure, cell, sentence) in [
            ("Agreement", "Agreement", "violates Agreement"),
            ("late after 49 ticks", "misses a 49 ms deadline", "doesn't make the expected progress within 49 ms"),
            ("5 calls", "5 calls, not linearizable", "has a client history of 5 operations that is not linearizable"),
            ("states differ", "the nodes' states differ", "leaves the nodes in different states"),
            ("Agreement: a and b", "panic: Agreement: a and b", "makes a node panic: Agreement: a and b"),
        ] {
            let how = format!("seed 3: {failure}");
            assert_eq!(caught(Layer::Simulation, &how), format!("the random run with seed 3 {sentence}"));
            assert_eq!(brief(Layer::Simulation, &Outcome::Dies(how)), format!("seed 3: {cell}"));
        }
    }

    #[test]
    fn a_script_result_tells_the_own_script_from_the_regular_ones() {
        assert_eq!(
            caught(Layer::Script, "violates Agreement, line 67; 1 of 7 stories"),
            "the mutant's script violates Agreement at line 67; 1 of the 7 regular test scripts catches it"
        );
        assert_eq!(
            caught(Layer::Script, "violates DurableBeforeVote"),
            "the mutant's script violates DurableBeforeVote"
        );
    }

    #[test]
    fn a_miss_says_how_far_the_search_went() {
        assert_eq!(missed(Layer::Simulation, "1500 seeds"), "not caught by any of 1,500 seeds");
        assert_eq!(missed(Layer::Checker, "7 choices"), "the model checker finds no violation within 7 steps");
    }
}
