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
//! bug back, replace a call to `self.rules.is_enabled` in `toy.rs` with `false`.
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
use toy::ToyNode;

/// Runs the example.
pub fn main() {
    let argument = std::env::args().nth(1).unwrap_or_else(|| "0".to_owned());
    let Some(fixes) = argument.parse::<usize>().ok().filter(|fixes| *fixes < Rule::ALL.len()) else {
        eprintln!("error: invalid number of fixes `{argument}`: expected 0 to 5");
        eprintln!("note: with all 6 fixes, the sketch never chooses two values, so there is no run to draw");
        std::process::exit(2);
    };

    println!("With {fixes} of the 6 fixes applied, this is the shortest run in which the sketch chooses two values:\n");
    println!("{}", draw_disagreement(Rules::with_fixes(fixes)));

    println!("The fixes are now added one by one. After each fix, the model checker tries up to three scenarios");
    println!("and reports the earliest step at which each invariant fails:\n");
    for fixes in 0..=Rule::ALL.len() {
        print_failures(fixes);
    }

    println!(
        "\nEvery rule is necessary. If any one of them is removed from Paxos, a requirement of consensus fails:\n"
    );
    for rule in Rule::ALL {
        let (scenario, (invariant, steps)) = find_violation_without(rule);
        let label = format!("\"{}\":", rule.name());
        println!("    without {label:<32} {invariant} fails after {steps} steps with {}", scenario.name());
    }
}

/// A situation that the model checker explores on three nodes. If it finds no violation, the invariants are only known
/// to hold within the scenario's bounds. A node receives its own messages immediately, so the search skips some runs,
/// but it still finds all of the sketch's bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scenario {
    /// n1 proposes a, and n2 proposes b. Messages can be reordered, delayed or lost, but no node crashes.
    TwoProposals,
    /// The same, except that n1 proposes a for a second time.
    ThreeProposals,
    /// Two proposals, and n3 can crash at any moment, before or after its records reach the disk.
    OneCrash,
}

impl Scenario {
    const ALL: [Self; 3] = [Self::TwoProposals, Self::ThreeProposals, Self::OneCrash];

    const fn name(self) -> &'static str {
        match self {
            Self::TwoProposals => "two proposals",
            Self::ThreeProposals => "three proposals",
            Self::OneCrash => "one crash",
        }
    }

    fn bounds(self) -> Bounds<Request<char>> {
        let propose_a = (NodeId(1), Request::Propose('a'));
        let propose_b = (NodeId(2), Request::Propose('b'));

        match self {
            Self::TwoProposals => Bounds::requests(vec![propose_a, propose_b]),
            Self::ThreeProposals => Bounds::requests(vec![propose_a.clone(), propose_b, propose_a]),
            Self::OneCrash => Bounds {
                crashes: 1,
                may_crash: NodeSet::only(NodeId(3)),
                ..Bounds::requests(vec![propose_a, propose_b])
            },
        }
    }

    fn world(self, rules: Rules) -> World<ToyNode> {
        let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes have majorities");
        // The timing of a disk write matters only if the node can crash before it completes.
        let disk = if self == Self::OneCrash { Disk::Manual } else { Disk::AtOnce };
        World::new(Setting { quorums, disk, loopback: Loopback::AtOnce }, |id| ToyNode::new(id, quorums, rules))
    }

    /// Returns the invariants to check. `DurableBeforeVote` is included only if a node can crash, because otherwise
    /// nothing in memory is ever lost.
    fn invariants(self) -> Vec<Invariant> {
        let is_checked = |invariant: &Invariant| self == Self::OneCrash || *invariant != Invariant::DurableBeforeVote;
        Invariant::ALL.into_iter().filter(is_checked).collect()
    }

    /// Searches all runs of the sketch with `rules` for a violation of `invariants`, starting with the shortest runs.
    fn check(self, rules: Rules, invariants: &[Invariant]) -> Report<ChoiceOf<ToyNode>> {
        // With three proposals, an exhaustive search would take too long. The search is breadth-first, so a limited
        // number of states still covers all *short* runs.
        let max_states = if self == Self::ThreeProposals { 300_000 } else { Limits::default().states };
        let limits = Limits { invariants: invariants.to_vec(), states: max_states, ..Limits::default() };
        check(&self.world(rules), &self.bounds(), &limits, |_| {})
    }
}

/// Draws the shortest run in which two values are chosen, and lists the votes cast in it.
fn draw_disagreement(rules: Rules) -> String {
    let violation =
        Scenario::ALL.into_iter().find_map(|scenario| match scenario.check(rules, &[Invariant::Agreement]).verdict {
            Verdict::Violated { path, .. } => Some((scenario, path)),
            Verdict::Holds | Verdict::NotExhaustive => None,
        });
    let (scenario, path) = violation.expect("with fewer than six fixes, two values can be chosen");

    let mut world = scenario.world(rules);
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

/// Checks the sketch with its first `fixes` fixes, and prints the invariants that fail. It tries increasingly large
/// scenarios and stops at the first one in which two values are chosen.
fn print_failures(fixes: usize) {
    let rules = Rules::with_fixes(fixes);
    match fixes.checked_sub(1) {
        Some(last_fix) => println!("After fix {fixes}, \"{}\":", Rule::ALL[last_fix].name()),
        None => println!("The sketch, without any fixes:"),
    }

    for scenario in Scenario::ALL {
        let (failures, conclusion) = find_failures(scenario, rules);

        let failures: Vec<String> =
            failures.iter().map(|(invariant, steps)| format!("{invariant} fails at step {steps}")).collect();
        let label = format!("{}:", scenario.name());
        println!("    {label:<17} {}{conclusion}", failures.join(", "));
        if conclusion.is_empty() {
            return;
        }
    }
}

/// Returns the invariants that fail, up to and including `Agreement`, each with the length of its shortest
/// counterexample. Also returns a text that says how the search ended, which is empty if `Agreement` fails.
fn find_failures(scenario: Scenario, rules: Rules) -> (Vec<(Invariant, usize)>, String) {
    let mut invariants = scenario.invariants();
    let mut failures = Vec::new();

    loop {
        let Report { verdict, progress, .. } = scenario.check(rules, &invariants);
        let others_hold = if failures.is_empty() { "all invariants hold" } else { "; all others hold" };
        match verdict {
            Verdict::Violated { invariant, path } => {
                failures.push((invariant, path.len()));
                if invariant == Invariant::Agreement {
                    return (failures, String::new());
                }
                invariants.retain(|remaining| *remaining != invariant);
            }
            Verdict::Holds => return (failures, format!("{others_hold} in every run ({} states)", progress.states)),
            Verdict::NotExhaustive => {
                return (failures, format!("{others_hold} in every run of up to {} steps", progress.depth));
            }
        }
    }
}

/// Finds the first scenario in which Paxos without `rule` violates a requirement of consensus. Also returns the
/// violated invariant and the length of its shortest counterexample.
fn find_violation_without(rule: Rule) -> (Scenario, (Invariant, usize)) {
    let violation = Scenario::ALL.into_iter().find_map(|scenario| {
        match scenario.check(Rules::all_but(rule), &Invariant::CONSENSUS).verdict {
            Verdict::Violated { invariant, path } => Some((scenario, (invariant, path.len()))),
            Verdict::Holds | Verdict::NotExhaustive => None,
        }
    });
    violation.expect("every rule is needed")
}
