//! Flags for `paxos mutants`, which checks that the tests catch deliberately introduced bugs.
//!
//! A *mutant* is a version of a protocol with one such bug, and has a short name such as `M16`. A *layer* is one kind
//! of test. The doc comments on the flags are their `--help` text.

use clap::{Args, ValueEnum};

use super::names::Mutant;

const MUTANTS_HELP: &str = "\
Examples:
  cargo paxos mutants                  test all mutants and the correct protocols in every layer
  cargo paxos mutants M16              show one mutant: its rule, its script and its results
  cargo paxos mutants M16 --layer checker
                                       run one layer's full search for this mutant
  cargo paxos mutants --layer unit     run only the unit tests, which is fast
  cargo paxos mutants --quick          use fewer seeds, as the project's own tests do
  cargo paxos run laboratory/paxos-mutants/scripts/M2.script

A mutant is a variant of a protocol with one deliberately wrong rule. The tests form five layers, from unit tests to \
linearizability checking, and the table shows which layers catch each mutant's bug. The correct protocols run through \
the same layers and must pass them all. In the JSON output, a caught mutant is called killed, and a correct protocol a \
reference.

Producing the whole table takes several minutes. With --json, it is printed at the end. Ctrl-C stops the command and \
prints the results so far.

Testing a single mutant takes only a few seconds, because the command replays the counterexample and the seeds that \
are known to catch it. A layer without a known seed tries the first few seeds and reports `undecided` if none of them \
catches the bug. With --layer or --json, the searches run in full, which can take many minutes.

Exit code: 0 every mutant was caught by all the layers that must catch it, and the correct protocols passed; 1 such a \
layer missed a mutant or a correct protocol failed; 2 invalid arguments; 3 undecided: stopped before all tests had \
run, or the selected layer didn't catch the selected mutant and isn't required to.";

/// Check that the tests catch every mutant, a variant of Paxos with one deliberate bug
#[derive(Args)]
#[command(after_help = MUTANTS_HELP)]
pub struct Mutants {
    /// Test only this mutant, and print its rule, explanation and script
    pub mutant: Option<Mutant>,
    /// Run only this layer of tests, with its full search
    #[arg(long, value_enum)]
    pub layer: Option<Layer>,
    /// Use only as many seeds as the project's own tests
    #[arg(long)]
    pub quick: bool,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
}

/// A layer of tests.
#[derive(Clone, Copy, ValueEnum)]
pub enum Layer {
    /// Unit tests that check one rule by sending a few messages to one node
    Unit,
    /// The mutant's own script and the protocol's regular test scripts
    Script,
    /// The model checker, which searches all runs of a small simulated cluster
    Checker,
    /// Random runs, in which all invariants must hold
    Simulation,
    /// Random runs, whose client history must be linearizable
    Linearizability,
}
