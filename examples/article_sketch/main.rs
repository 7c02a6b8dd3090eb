//! Turns the small program of an article into Paxos, one repair at a time. After each repair, a model checker shows
//! what still fails.
//!
//! Many introductions contain this sketch. It is an object with three operations. `propose(value)` numbers a proposal
//! with a counter. `decide(value, number)` and `learn(number, value)` store the value of the caller. Here, the sketch
//! runs on three nodes, which send each other these operations as messages of Paxos: `Accept` asks a node to decide, and
//! `Accepted` reports that it has done so. Then come six repairs. After each one, the example prints which invariants
//! still fail, and after how many choices. A choice is one step of a run: a request, the arrival of a message, or a
//! crash.
//!
//! ```text
//! cargo run --example article_sketch         # draws how the sketch chooses two values, lists all repairs
//! cargo run --example article_sketch -- 4    # draws what still fails after four repairs
//! ```
//!
//! Look at the shortest run in which two values are chosen. The article's sketch needs only 4 choices for this. After
//! four repairs, it takes 11 choices. At first, any manual test finds the mistake. Later, only a search finds it. To
//! bring a mistake back, replace a call of `self.rules.keep` in `toy.rs` by `false`.
//!
//! The file `rules.rs` lists what is missing in the sketch. The file `toy.rs` contains the operations, and marks each
//! difference from Paxos with a rule.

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
    let drawn = std::env::args().nth(1).map_or(Some(0), |repairs| repairs.parse().ok());
    let drawn = drawn.filter(|repairs| *repairs < Rule::ALL.len()).expect("invalid number of repairs: expected 0 to 5");
    println!("After {drawn} repairs, this is the shortest run in which two values are chosen:\n");
    println!("{}", draw_two_values(Rules::repaired(drawn)));

    println!("The invariants that fail after each repair, and after how many choices:\n");
    for repairs in 0..=Rule::ALL.len() {
        report(repairs);
    }

    println!("\nEvery rule is needed. Without it, Paxos breaks a requirement of its applications:\n");
    for rule in Rule::ALL {
        let (trial, (invariant, choices)) = without(rule);
        println!("    without {:<28} {invariant} fails after {choices:>2} choices, {}", rule.name(), trial.name());
    }
}

/// The bounds of a search with three nodes. If the search finds no violation, the invariants hold only within these
/// bounds. A node receives its own messages at once. So the search leaves out some runs, but it still finds all
/// mistakes of the sketch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trial {
    /// n1 proposes a, and n2 proposes b. Messages arrive in any order, late or never. No node crashes.
    TwoProposals,
    /// The same, and n1 proposes a once more.
    ThreeProposals,
    /// Two proposals, and n3 crashes at any moment, before or after its records are on disk.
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
        // The moment of a disk write matters only if the node can crash before it.
        let disk = if self == Self::OneCrash { Disk::Manual } else { Disk::AtOnce };
        World::new(Setting { quorums, disk, loopback: Loopback::AtOnce }, |id| Toy::new(id, quorums, rules))
    }

    /// All invariants, but `DurableBeforeVote` only if a node can crash. Without a crash, a node loses nothing that it
    /// has in memory.
    fn invariants(self) -> Vec<Invariant> {
        let judged = |invariant: &Invariant| self == Self::OneCrash || *invariant != Invariant::DurableBeforeVote;
        Invariant::ALL.into_iter().filter(judged).collect()
    }

    /// Searches all runs of the sketch with `rules` for a violation of `invariants`, the shortest runs first.
    fn check(self, rules: Rules, invariants: &[Invariant]) -> Report<ChoiceOf<Toy>> {
        // With three proposals, a complete search would take too long. The first states include all *short* runs.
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
    let (trial, path) = found.expect("with fewer than six repairs, two values can be chosen");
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

/// Searches larger and larger trials until two values are chosen, and prints the invariants that fail.
fn report(repairs: usize) {
    let rules = Rules::repaired(repairs);
    let name = repairs.checked_sub(1).map_or("the article's sketch", |last| Rule::ALL[last].name());
    println!("{repairs} {} {name}", if repairs == 0 { ' ' } else { '+' });
    for trial in Trial::ALL {
        let (failed, end) = failures(trial, rules);

        let failed: Vec<String> = failed.iter().map(|(invariant, choices)| format!("{invariant} {choices}")).collect();
        println!("    {:<16} {}{end}", trial.name(), failed.join(", "));
        if end.is_empty() {
            return;
        }
    }
}

/// The invariants that fail, up to `Agreement`, each with the length of its shortest run. The text says how the search
/// ended. It is empty if `Agreement` fails.
fn failures(trial: Trial, rules: Rules) -> (Vec<(Invariant, usize)>, String) {
    let (mut invariants, mut failed) = (trial.invariants(), Vec::new());
    loop {
        let Report { verdict, progress } = trial.check(rules, &invariants);
        let rest = if failed.is_empty() { "all invariants hold" } else { ", all others hold" };
        match verdict {
            Verdict::Violated { invariant, path } => {
                failed.push((invariant, path.len()));
                if invariant == Invariant::Agreement {
                    return (failed, String::new());
                }
                invariants.retain(|left| *left != invariant);
            }
            Verdict::Holds => return (failed, format!("{rest} in every run: {} states", progress.states)),
            Verdict::NotExhaustive => {
                return (failed, format!("{rest} in every run of up to {} choices", progress.depth));
            }
        }
    }
}

/// The first trial in which Paxos without `rule` breaks a requirement of consensus, and after how many choices.
fn without(rule: Rule) -> (Trial, (Invariant, usize)) {
    let found = Trial::ALL.into_iter().find_map(|trial| {
        match trial.check(Rules::all_but(rule), &Invariant::CONSENSUS).verdict {
            Verdict::Violated { invariant, path } => Some((trial, (invariant, path.len()))),
            Verdict::Holds | Verdict::NotExhaustive => None,
        }
    });
    found.expect("every rule is needed")
}
