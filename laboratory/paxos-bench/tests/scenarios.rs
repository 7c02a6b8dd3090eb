//! Runs each scenario in its short form. All runs must be valid, the expected results must appear, and the figures in
//! the book must be those that the scenarios draw.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-bench --test scenarios` draws these figures again. Then look at them.

use std::{
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
    sync::atomic::AtomicBool,
};

use paxos_bench::{
    Backend, Cell, Effort, Experiment, Results, Scenario, contender, contenders, scenario, scenarios, statistic,
};
use paxos_plot::Figure;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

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
const IN_THE_BOOK: &str = "rate-3 regions conflict egalitarian egalitarian-tail slow crash-leader crash-timeline partial \
                           zones-gone elections-randomness elections-length elections-randomness-paper \
                           elections-length-paper elections-wide-area quorums-paper quorums-busy quorums-crashes";

/// The beginning of the page with all expected results.
const EXPECTED: &str = "\
# Results by scenario

Each row states a result that we expect from [a benchmark scenario](comparison.md), next to the numbers measured with
`cargo paxos bench run --quick` over at least five runs. A result applies to its scenario's settings, which
`cargo paxos bench list SCENARIO` prints. With other settings, the protocols may rank differently.

The number after `±` is the distance to the farther end of the 95% confidence interval, which is
[too narrow when there are few runs](threats.md). Where two intervals overlap, these runs alone don't establish the
ranking, so repeat the measurement with more `--runs`.

`PAXOS_FULL=1 cargo test -p paxos-bench --test scenarios` checks each row against the scenario's first runs, and
verifies that the numbers from those runs haven't changed. With `UPDATE_GOLDEN=1`, it also performs the remaining runs
of any scenario that has changed and regenerates this page.
";

/// The fewest runs of a row on this page. All of them take too long for CI, so each section ends with a checksum of its
/// first runs. An update makes the further runs only if this has changed.
const RUNS: u64 = 5;

fn is_in_book(figure: &str) -> bool {
    IN_THE_BOOK.split(' ').any(|name| name == figure)
}

fn is_updating() -> bool {
    env::var_os("UPDATE_GOLDEN").is_some()
}

/// The part of the page for a scenario. Adds the expected results that did not appear to `wrong`.
fn section(scenario: &'static Scenario, results: Results, wrong: &mut Vec<String>) -> (String, Vec<Figure>) {
    let (name, title, asks) = (&scenario.name, &scenario.title, &scenario.asks);
    for measured in results.points.iter().filter(|measured| !measured.holds()) {
        wrong.push(format!("{name}, {} at {}: {}", measured.cell.series, measured.cell.x, measured.why()));
    }
    for claim in scenario.shows(&results).claims {
        println!("{name:8} {}: {}: {}", claim.says, claim.held, claim.found);
        if !claim.held {
            wrong.push(format!("{name}: {}: {}", claim.says, claim.found));
        }
    }
    let shown = Experiment::new(scenario, results).shown;
    let rows: Vec<_> = shown.claims.iter().map(|claim| format!("| {} | {} |\n", claim.says, claim.found)).collect();
    let text = format!("\n## {title}\n\n`{name}`: {asks}\n\n| result | measured |\n|---|---|\n{}", rows.concat());
    (if rows.is_empty() { String::new() } else { text }, shown.figures)
}

fn in_book(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/src").join(name)
}

/// Compares a file of the book with its expected text.
fn compare(name: &str, text: &str, wrong: &mut Vec<String>) {
    let file = in_book(name);
    if is_updating() {
        fs::write(&file, text).expect("the file can be written");
    }
    if !fs::read_to_string(&file).is_ok_and(|found| found == text) {
        wrong.push(format!("{name} in the book is different: UPDATE_GOLDEN=1 writes it again"));
    }
}

/// The scenarios of a short test. With `PAXOS_FULL=1`, as in the long checks, all scenarios run.
const SHORT: [&str; 5] = ["crash", "members", "partial", "slow", "zones"];

#[test]
fn the_expected_results_appear() {
    let (mut wrong, mut drawn, mut page) = (Vec::new(), 0, EXPECTED.to_owned());
    let written = fs::read_to_string(in_book("expected.md")).unwrap_or_default();
    let full = is_updating() || env::var_os("PAXOS_FULL").is_some();
    for scenario in scenarios().iter().filter(|scenario| full || SHORT.contains(&&*scenario.name)) {
        let mut results = measure(scenario.cells(Effort::Quick), scenario.seeds.0);
        // The trials add warnings to a figure, as in `bench reproduce`.
        if scenario.figures().any(is_in_book) {
            results.try_without_limits(&AtomicBool::new(false));
        }
        let (text, figures) = section(scenario, results.clone(), &mut wrong);
        assert!(figures.iter().all(|figure| scenario.figures().any(|name| name == figure.name)), "{}", scenario.name);
        for figure in figures.iter().filter(|figure| is_in_book(&figure.name)) {
            drawn += 1;
            compare(&format!("figures/{}.svg", figure.name), &figure.svg(), &mut wrong);
        }
        let checksum = text.bytes().fold(0_u32, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
        let end = format!("\n<!-- first runs: {checksum:08x} -->\n");
        if let Some(kept) = written.split_once(&end).and_then(|(before, _)| Some(&before[before.rfind("\n## ")?..])) {
            page.extend([kept, &end]);
        } else if !text.is_empty() {
            results.seeds = results.seeds.max(if is_updating() { RUNS } else { 0 });
            results.measure(0..results.seeds, &AtomicBool::new(false), &|| {});
            page.extend([section(scenario, results, &mut wrong).0, end]);
        }
    }
    if full {
        compare("expected.md", &page, &mut wrong);
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert!(!full || drawn == IN_THE_BOOK.split(' ').count(), "no scenario draws some figure of the book");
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
