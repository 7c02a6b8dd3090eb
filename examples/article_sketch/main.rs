//! Turns the kind of sketch found in introductory articles into Paxos, one fix at a time. After each fix, a model
//! checker shows what still goes wrong.
//!
//! Many introductions present this sketch as an object with three operations. `propose(value)` numbers a proposal using
//! a counter, while `decide(value, number)` and `learn(number, value)` store the caller's value. Here the sketch runs
//! on three nodes, which invoke these operations on each other through Paxos messages: `Accept` asks a node to decide,
//! and `Accepted` reports that it has done so. The example then applies six fixes. After each one, it prints which
//! invariants still fail and how many choices that takes. A choice is one step of a run: a request, the arrival of a
//! message, or a crash.
//!
//! ```text
//! cargo run --example article_sketch         # draws how the sketch chooses two values, lists all fixes
//! cargo run --example article_sketch -- 4    # draws what still fails after four fixes
//! ```
//!
//! Watch the length of the shortest run in which two values are chosen. It is only 4 choices for the original sketch,
//! but 11 after four fixes. Any manual test would find the early bugs, whereas the later ones take a search. To bring a
//! bug back, replace a call to `self.rules.keep` in `toy.rs` with `false`.
//!
//! `rules.rs` lists the rules that the sketch is missing. `toy.rs` implements the operations and marks each difference
//! from Paxos with the corresponding rule.

mod rules;
mod toy;

use paxos_check::{Bounds, Limits, Report, Verdict, check};
use paxos_messages::single::Request;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{ChoiceOf, Diagram, Disk, Invariant, Loopback, Setting, World};

use rules::{Rule, Rules};
use toy::Toy;

/// Runs the example.
pub fn main() {
    let argument = std::env::args().nth(1).unwrap_or_else(|| "0".to_owned());
    let Some(drawn) = argument.parse::<usize>().ok().filter(|repairs| *repairs < Rule::ALL.len()) else {
        eprintln!("error: invalid number of fixes `{argument}`: expected 0 to 5");
        eprintln!("note: with all 6 fixes, the sketch never chooses two values, so there is no run to draw");
        std::process::exit(2);
    };
    println!("With {drawn} of the 6 fixes applied, this is the shortest run in which the sketch chooses two values:\n");
    println!("{}", draw_two_values(Rules::repaired(drawn)));

    println!("The fixes are now added one by one. After each fix, the model checker tries up to three scenarios");
    println!("and reports the earliest step at which each invariant fails:\n");
    for repairs in 0..=Rule::ALL.len() {
        report(repairs);
    }

    println!(
        "\nEvery rule is necessary. If any one of them is removed from Paxos, a requirement of consensus fails:\n"
    );
    for rule in Rule::ALL {
        let (trial, (invariant, choices)) = without(rule);
        let rule = format!("\"{}\":", rule.name());
        println!("    without {rule:<32} {invariant} fails after {choices} steps with {}", trial.name());
    }
}

/// The bounds of a search with three nodes. If the search finds no violation, the invariants are only known to hold
/// within these bounds. A node receives its own messages immediately, so the search skips some runs, but it still finds
/// all of the sketch's bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trial {
    /// n1 proposes a, and n2 proposes b. Messages can be reordered, delayed or lost, but no node crashes.
    TwoProposals,
    /// The same, except that n1 proposes a for a second time.
    ThreeProposals,
    /// Two proposals, and n3 can crash at any moment, before or after its records reach the disk.
    OneCrash,
}

impl Trial {
    const ALL: [Self; 3] = [Self::TwoProposals, Self::ThreeProposals, Self::OneCrash];

    const fn name(self) -> &'static str {
        match self {
            Self::TwoProposals => "two proposals",
            Self::ThreeProposals => "three proposals",
            Self::OneCrash => "one crash",
        }
    }

    fn bounds(self) -> Bounds<Request<char>> {
        let (a, b) = ((NodeId(1), Request::Propose('a')), (NodeId(2), Request::Propose('b')));
        match self {
            Self::TwoProposals => Bounds::requests(vec![a, b]),
            Self::ThreeProposals => Bounds::requests(vec![a.clone(), b, a]),
            Self::OneCrash => {
                Bounds { crashes: 1, may_crash: NodeSet::only(NodeId(3)), ..Bounds::requests(vec![a, b]) }
            }
        }
    }

    fn world(self, rules: Rules) -> World<Toy> {
        let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes have majorities");
        // The timing of a disk write matters only if the node can crash before it completes.
        let disk = if self == Self::OneCrash { Disk::Manual } else { Disk::AtOnce };
        World::new(Setting { quorums, disk, loopback: Loopback::AtOnce }, |id| Toy::new(id, quorums, rules))
    }

    /// Returns the invariants to check. `DurableBeforeVote` is included only if a node can crash, because otherwise
    /// nothing in memory is ever lost.
    fn invariants(self) -> Vec<Invariant> {
        let judged = |invariant: &Invariant| self == Self::OneCrash || *invariant != Invariant::DurableBeforeVote;
        Invariant::ALL.into_iter().filter(judged).collect()
    }

    /// Searches all runs of the sketch with `rules` for a violation of `invariants`, starting with the shortest runs.
    fn check(self, rules: Rules, invariants: &[Invariant]) -> Report<ChoiceOf<Toy>> {
        // With three proposals, an exhaustive search would take too long. The states visited first cover all *short*
        // runs.
        let states = if self == Self::ThreeProposals { 300_000 } else { Limits::default().states };
        let limits = Limits { invariants: invariants.to_vec(), states, ..Limits::default() };
        check(&self.world(rules), &self.bounds(), &limits, |_| {})
    }
}

/// Draws the shortest run in which two values are chosen.
fn draw_two_values(rules: Rules) -> String {
    let found = Trial::ALL.into_iter().find_map(|trial| match trial.check(rules, &[Invariant::Agreement]).verdict {
        Verdict::Violated { path, .. } => Some((trial, path)),
        Verdict::Holds | Verdict::NotExhaustive => None,
    });
    let (trial, path) = found.expect("with fewer than six fixes, two values can be chosen");
    let mut world = trial.world(rules);
    let mut diagram = Diagram::new(NodeSet::first(3), false);
    for choice in &path {
        world.apply(choice, &mut diagram);
    }
    let votes: String = world
        .history()
        .votes()
        .iter()
        .map(|(_, vote, voters)| format!("    {} in {}: voted for by {voters}\n", vote.value, vote.ballot))
        .collect();
    format!("{}\n{votes}", diagram.text())
}

/// Searches increasingly large trials until two values are chosen, and prints the invariants that fail.
fn report(repairs: usize) {
    let rules = Rules::repaired(repairs);
    match repairs.checked_sub(1) {
        Some(last) => println!("After fix {repairs}, \"{}\":", Rule::ALL[last].name()),
        None => println!("The article's sketch, without any fixes:"),
    }
    for trial in Trial::ALL {
        let (failed, end) = failures(trial, rules);

        let failed: Vec<String> =
            failed.iter().map(|(invariant, choices)| format!("{invariant} fails at step {choices}")).collect();
        let scenario = format!("{}:", trial.name());
        println!("    {scenario:<17} {}{end}", failed.join(", "));
        if end.is_empty() {
            return;
        }
    }
}

/// Returns the invariants that fail, up to and including `Agreement`, each with the length of its shortest
/// counterexample. The accompanying text says how the search ended, and is empty if `Agreement` fails.
fn failures(trial: Trial, rules: Rules) -> (Vec<(Invariant, usize)>, String) {
    let (mut invariants, mut failed) = (trial.invariants(), Vec::new());
    loop {
        let Report { verdict, progress } = trial.check(rules, &invariants);
        let rest = if failed.is_empty() { "all invariants hold" } else { "; all others hold" };
        match verdict {
            Verdict::Violated { invariant, path } => {
                failed.push((invariant, path.len()));
                if invariant == Invariant::Agreement {
                    return (failed, String::new());
                }
                invariants.retain(|left| *left != invariant);
            }
            Verdict::Holds => return (failed, format!("{rest} in every run ({} states)", progress.states)),
            Verdict::NotExhaustive => {
                return (failed, format!("{rest} in every run of up to {} steps", progress.depth));
            }
        }
    }
}

/// Finds the first trial in which Paxos without `rule` violates a requirement of consensus, and how many choices that
/// takes.
fn without(rule: Rule) -> (Trial, (Invariant, usize)) {
    let found = Trial::ALL.into_iter().find_map(|trial| {
        match trial.check(Rules::all_but(rule), &Invariant::CONSENSUS).verdict {
            Verdict::Violated { invariant, path } => Some((trial, (invariant, path.len()))),
            Verdict::Holds | Verdict::NotExhaustive => None,
        }
    });
    found.expect("every rule is needed")
}
