//! Runs each scenario in its short form. All runs must be valid, the expected results must appear, and the figures in
//! the book must be those that the scenarios draw.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-bench --test scenarios` draws these figures again. Then look at them.

use std::{collections::BTreeSet, env, fs, path::Path, sync::atomic::AtomicBool};

use paxos_bench::{Backend, Cell, Effort, Experiment, Results, contender, contenders, scenario, scenarios, statistic};
use paxos_plot::Figure;

fn measure(cells: Vec<Cell>, seeds: u64) -> Results {
    let mut results = Results::new(cells, Backend::Simulator, seeds, true, " --quick");
    results.measure(0..seeds, &AtomicBool::new(false), &|| {});
    results
}

/// No two points of a scenario have the same name, so each row of a table belongs to one point.
#[test]
fn every_point_has_a_name_of_its_own() {
    let protocols = ["multi", "raft", "cas"].map(|name| contender(name).expect("a protocol"));
    for scenario in scenarios() {
        for cells in [scenario.cells(Effort::Full), scenario.cells_of(Effort::Full, &protocols)] {
            let mut names = BTreeSet::new();
            for cell in &cells {
                let name = (&cell.panel, &cell.series, cell.x.to_bits());
                assert!(names.insert(name), "{}: {name:?}", scenario.name);
            }
        }
    }
}

/// The figures in the book that come from the simulator.
const IN_THE_BOOK: [&str; 8] =
    ["rate-3", "regions", "conflict", "slow", "crash-leader", "crash-timeline", "partial", "zones-gone"];

/// The scenarios of a short test. CI runs the tests with `PAXOS_FULL=1`, which includes all scenarios.
const SHORT: [&str; 5] = ["crash", "members", "partial", "slow", "zones"];

#[test]
fn the_expected_results_appear() {
    let (mut wrong, mut drawn) = (Vec::new(), 0);
    let full = ["PAXOS_FULL", "UPDATE_GOLDEN"].iter().any(|name| env::var_os(name).is_some());
    for scenario in scenarios().iter().filter(|scenario| full || SHORT.contains(&&*scenario.name)) {
        let results = measure(scenario.cells(Effort::Quick), scenario.seeds.0);
        for measured in results.points.iter().filter(|measured| !measured.holds()) {
            wrong.push(format!(
                "{}, {} at {}: {}",
                scenario.name,
                measured.cell.series,
                measured.cell.x,
                measured.why()
            ));
        }
        let (claims, shown) = (scenario.shows(&results).claims, Experiment::new(scenario, results).shown);
        let is_known = |figure: &Figure| scenario.figures().any(|name| name == figure.name);
        assert!(shown.figures.iter().all(is_known), "{}", scenario.name);
        for figure in shown.figures.iter().filter(|figure| IN_THE_BOOK.contains(&figure.name.as_str())) {
            drawn += 1;
            let file =
                Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../docs/src/figures/{}.svg", figure.name));
            if env::var_os("UPDATE_GOLDEN").is_some() {
                fs::write(&file, figure.svg()).expect("the figure can be written");
            }
            if fs::read_to_string(&file).ok() != Some(figure.svg()) {
                wrong.push(format!("the book's figure {} is different: UPDATE_GOLDEN=1 draws it again", figure.name));
            }
        }
        for claim in claims {
            println!("{:8} {}: {} ({})", scenario.name, claim.says, claim.held, claim.found);
            if !claim.held {
                wrong.push(format!("{}: {}: {}", scenario.name, claim.says, claim.found));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert!(!full || drawn == IN_THE_BOOK.len(), "no scenario draws some figure of the book");
    assert!(0 < drawn);
}

/// The runs of incorrect protocols are void, so figures and tables do not contain their numbers. Without the checks,
/// these protocols would look good. The one that loses its data is as fast as a correct protocol, and the one that does
/// not wait for its disks is faster.
#[test]
fn runs_of_incorrect_protocols_are_void() {
    let protocols = ["multi", "forgetful", "hasty"].map(|name| contender(name).expect("a protocol"));
    let mut cells = scenario("rate").expect("a scenario").cells_of(Effort::Quick, &protocols);
    cells.retain(|cell| cell.x < 50_000.0); // more requests would only take more time
    let results = measure(cells, 1);
    let (right, wrong): (Vec<_>, Vec<_>) = results.points.iter().partition(|it| it.cell.contender.name == "multi");
    assert!(2 * right.len() == wrong.len() && !right.is_empty());
    assert!(right.iter().all(|measured| measured.holds()));
    assert!(wrong.iter().all(|measured| measured.is_void() && measured.why().starts_with("void: seed 0: ")));
    let curves = results.curves(&*statistic("answered"));
    for mistaken in &protocols[1..] {
        assert!(contenders().iter().all(|listed| listed.name != mistaken.name), "lists do not show {}", mistaken.name);
        assert!(curves.iter().all(|curve| curve.name != mistaken.title || curve.points.is_empty()));
    }
}
