//! Turns the outcome of testing a mutant (a protocol with one deliberate bug) in one layer (kind of test) into the text
//! that `paxos mutants` displays.
//!
//! An [`Outcome`] holds the terse text that `--json` prints, such as `seed 3: 12 calls`. Users' scripts may read that
//! text, so it is reworded only here, where it is displayed.

use paxos_mutants::{Layer, Mutant, Outcome};
use paxos_quick::output::grouped;
use paxos_sim::Invariant;

/// A failed random run, described in two ways.
struct SeedFailure<'a> {
    seed: &'a str,
    /// The text for a cell of the matrix.
    short_form: String,
    /// The end of the sentence "The run …".
    verb_phrase: String,
}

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
pub(super) fn summary(layer: Layer, outcome: &Outcome) -> String {
    let Outcome::Dies(failure) = outcome else { return verdict(outcome).to_owned() };
    match layer {
        Layer::Unit => failure.clone(),
        Layer::Script => failure.replace(", line ", " at line ").replace(" stories", " scripts"),
        Layer::Checker => failure.replace(" choices", " steps"),
        Layer::Simulation | Layer::Linearizability => match parse_seed_failure(failure) {
            Some(SeedFailure { seed, short_form, .. }) => format!("seed {seed}: {short_form}"),
            None => failure.clone(),
        },
    }
}

/// Explains the [`verdict`], for the table about a single mutant.
pub(super) fn details(mutant: Mutant, layer: Layer, outcome: &Outcome) -> String {
    match outcome {
        Outcome::Dies(failure) => describe_catch(layer, failure),
        Outcome::Survives(bound) => describe_miss(layer, bound),
        Outcome::Blind(reason) => {
            format!("this layer can't see the bug: {}", layer.why_blind(mutant).unwrap_or(reason))
        }
    }
}

/// Explains how `layer` caught the bug. A `failure` that isn't in the layer's usual format is a panic message.
fn describe_catch(layer: Layer, failure: &str) -> String {
    let description = match layer {
        Layer::Unit => Some(format!("a unit test fails: {failure}")),
        Layer::Script => Some(describe_script_failure(failure)),
        Layer::Checker => failure
            .strip_suffix(" choices")
            .map(|steps| format!("the model checker finds a violation after {steps} steps")),
        Layer::Simulation | Layer::Linearizability => parse_seed_failure(failure)
            .map(|SeedFailure { seed, verb_phrase, .. }| format!("the random run with seed {seed} {verb_phrase}")),
    };
    description.unwrap_or_else(|| format!("a node panics: {failure}"))
}

/// Rewords a failure in the script layer, such as `violates Agreement, line 67; 1 of 7 stories`. The first part is
/// about the mutant's own script. The optional second part counts the regular test scripts ("stories") that also catch
/// the bug.
fn describe_script_failure(failure: &str) -> String {
    let parts = failure.strip_suffix(" stories").and_then(|rest| rest.rsplit_once("; "));
    let own_failure = parts.map_or(failure, |(own_failure, _)| own_failure);
    let own_text = if own_failure.starts_with("violates ") {
        format!("the mutant's script {}", own_failure.replace(", line ", " at line "))
    } else {
        format!("the mutant's script fails: {own_failure}")
    };

    let Some((catch_count, total)) = parts.and_then(|(_, counts)| counts.split_once(" of ")) else { return own_text };
    let verb = if catch_count == "1" { "catches" } else { "catch" };
    format!("{own_text}; {catch_count} of the {total} regular test scripts {verb} it")
}

/// Parses the failure of a random run, such as `seed 3: 12 calls`.
fn parse_seed_failure(text: &str) -> Option<SeedFailure<'_>> {
    let (seed, failure) = text.strip_prefix("seed ")?.split_once(": ")?;
    let missed_deadline = failure.strip_prefix("late after ").and_then(|rest| rest.strip_suffix(" ticks"));

    let (short_form, verb_phrase) = if failure.parse::<Invariant>().is_ok() {
        (failure.to_owned(), format!("violates {failure}"))
    } else if let Some(millis) = missed_deadline {
        (format!("misses a {millis} ms deadline"), format!("doesn't make the expected progress within {millis} ms"))
    } else if let Some(count) = failure.strip_suffix(" calls") {
        (
            format!("{failure}, not linearizable"),
            format!("has a client history of {count} operations that is not linearizable"),
        )
    } else if failure == "states differ" {
        ("the nodes' states differ".to_owned(), "leaves the nodes in different states".to_owned())
    } else {
        (format!("panic: {failure}"), format!("makes a node panic: {failure}"))
    };
    Some(SeedFailure { seed, short_form, verb_phrase })
}

/// Explains that `layer` missed the bug. `bound` says how far it searched, such as `1500 seeds`.
fn describe_miss(layer: Layer, bound: &str) -> String {
    match layer {
        Layer::Unit => "all unit tests pass".to_owned(),
        Layer::Script if bound == "its script" => "the mutant's script doesn't expose the bug".to_owned(),
        Layer::Script => format!("cannot replay the mutant's script: {bound}"),
        Layer::Checker => match bound.strip_suffix(" choices") {
            Some(steps) => format!("the model checker finds no violation within {steps} steps"),
            None => "the model checker finds no violation".to_owned(),
        },
        Layer::Simulation | Layer::Linearizability => {
            let seed_count = bound.strip_suffix(" seeds").and_then(|count| count.parse::<usize>().ok());
            match seed_count {
                Some(count) => format!("not caught by any of {} seeds", grouped(count)),
                None => bound.to_owned(),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use paxos_mutants::{Layer, Outcome};

    use super::{describe_catch, describe_miss, summary};

    #[test]
    fn each_kind_of_random_run_failure_is_described() {
        for (failure, short_form, verb_phrase) in [
            ("Agreement", "Agreement", "violates Agreement"),
            ("late after 49 ticks", "misses a 49 ms deadline", "doesn't make the expected progress within 49 ms"),
            ("5 calls", "5 calls, not linearizable", "has a client history of 5 operations that is not linearizable"),
            ("states differ", "the nodes' states differ", "leaves the nodes in different states"),
            ("Agreement: a and b", "panic: Agreement: a and b", "makes a node panic: Agreement: a and b"),
        ] {
            let text = format!("seed 3: {failure}");
            assert_eq!(describe_catch(Layer::Simulation, &text), format!("the random run with seed 3 {verb_phrase}"));
            assert_eq!(summary(Layer::Simulation, &Outcome::Dies(text)), format!("seed 3: {short_form}"));
        }
    }

    #[test]
    fn the_mutants_script_is_reported_apart_from_the_regular_scripts() {
        assert_eq!(
            describe_catch(Layer::Script, "violates Agreement, line 67; 1 of 7 stories"),
            "the mutant's script violates Agreement at line 67; 1 of the 7 regular test scripts catches it"
        );
        assert_eq!(
            describe_catch(Layer::Script, "violates DurableBeforeVote"),
            "the mutant's script violates DurableBeforeVote"
        );
    }

    #[test]
    fn a_miss_reports_how_far_the_search_went() {
        assert_eq!(describe_miss(Layer::Simulation, "1500 seeds"), "not caught by any of 1,500 seeds");
        assert_eq!(describe_miss(Layer::Checker, "7 choices"), "the model checker finds no violation within 7 steps");
    }
}
