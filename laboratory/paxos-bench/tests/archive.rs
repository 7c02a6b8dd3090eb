//! Tests of the results in the directory of a report. Commands add their runs to those of earlier commands, and no
//! result is lost.

use std::{fs, sync::atomic::AtomicBool};

use paxos_bench::{
    Archive, Backend, Change, Effort, Experiment, Metric, Pulse, Question, Results, changes, contender, report,
    scenario, write,
};
use tempfile::TempDir;

/// Measures the scenario `custom` with one protocol, as a command does. Returns the results, the number of new runs,
/// and whether other results were moved.
fn command(archive: &Archive, protocol: &str, change: &str, seeds: std::ops::Range<u64>) -> (Experiment, usize, bool) {
    let scenario = scenario("custom").unwrap();
    let cells = scenario.cells_of(Effort::Quick, &[contender(protocol).unwrap()]);
    let cells = Question::new(&[change.to_owned()], None).unwrap().points(scenario, cells).unwrap();
    let mut results = Results::new(cells, Backend::Simulator, seeds.end - seeds.start, false, "");
    archive.resume(scenario, &mut results, &seeds);
    let runs = |results: &Results| results.points.iter().map(|measured| measured.runs.len()).sum::<usize>();
    let had = runs(&results);
    results.measure(seeds, &AtomicBool::new(false), &|| {});
    let (made, experiment) = (runs(&results) - had, Experiment::new(scenario, results));
    let aside = archive.save(&experiment).unwrap();
    (experiment, made, aside.is_some())
}

/// A new directory for a report, without results.
fn archive() -> (TempDir, Archive) {
    let place = tempfile::tempdir().unwrap();
    let (archive, _) = Archive::open(place.path()).unwrap();
    (place, archive)
}

/// All stored results.
fn all(archive: &Archive) -> Vec<Experiment> {
    archive.all(|file, why| panic!("{}: {why}", file.display()))
}

#[test]
fn a_command_adds_its_runs_to_earlier_ones() {
    let (_place, archive) = archive();
    assert_eq!(command(&archive, "multi", "length=20ms", 0..2).1, 2);
    let (again, made, _) = command(&archive, "multi", "length=20ms", 0..3);
    assert_eq!((made, again.results.points[0].runs.len()), (1, 3), "two runs already existed");
    command(&archive, "multi", "length=20ms", 7..8);
    let all = all(&archive);
    let seeds: Vec<u64> = all[0].results.points[0].runs.iter().map(|run| run.seed).collect();
    assert_eq!((all.len(), seeds.as_slice()), (1, [0, 1, 2, 7].as_slice()));
}

/// Runs stay with their points when a user changes the order of the values in a sweep, or adds a protocol.
#[test]
fn a_run_stays_with_its_point() {
    let (_place, archive) = archive();
    command(&archive, "multi", "batch=1,16", 0..1);
    let (_, made, moved) = command(&archive, "raft", "batch=1,16", 0..1);
    assert_eq!((made, moved), (2, false));
    let all = all(&archive);
    assert_eq!(all[0].results.points.len(), 4, "two protocols with two points");
    let (again, ..) = command(&archive, "multi", "batch=16,1", 1..2);
    for measured in &again.results.points {
        let answered: Vec<f64> = measured.runs.iter().map(|run| run.number(Metric::Answered)).collect();
        assert!(answered.len() == 2 && (answered[0] / answered[1] - 1.0).abs() < 0.3, "{answered:?}");
    }
}

/// The same program with other random numbers is reported neither as better nor as worse.
#[test]
fn other_seeds_are_not_reported_as_a_change() {
    let (place, archive) = archive();
    let [(one, ..), (other, ..)] = [0..3, 10..13].map(|seeds| {
        fs::remove_file(place.path().join("results/custom.json")).ok();
        command(&archive, "cas", "length=50ms", seeds)
    });
    let found = changes(&one, &other.results.points[0]);
    assert!(found.iter().all(|it| matches!(it.change, Change::None | Change::Unknown)), "{found:?}");
}

#[test]
fn other_results_are_kept_beside_the_new_ones() {
    let (place, archive) = archive();
    assert!(!command(&archive, "multi", "length=20ms", 0..1).2);
    assert!(command(&archive, "multi", "length=30ms", 0..1).2);
    let files = fs::read_dir(place.path().join("results")).unwrap();
    assert_eq!(files.filter(|file| file.as_ref().unwrap().file_name() != "lock").count(), 2);
}

#[test]
fn a_report_of_an_earlier_version_is_moved() {
    let place = tempfile::tempdir().unwrap();
    fs::write(place.path().join("report.json"), "{}").unwrap();
    fs::write(place.path().join("notes.txt"), "mine").unwrap();
    let (_, aside) = Archive::open(place.path()).unwrap();
    assert_eq!(fs::read_to_string(aside.unwrap().join("report.json")).unwrap(), "{}");
    assert!(place.path().join("notes.txt").exists() && !place.path().join("report.json").exists());
}

#[test]
fn a_change_is_found_by_comparing_two_reports() {
    let (_place, archive) = archive();
    // In other runs of this length, a single slow batch can decide the 99th percentile. Then the result is "unknown".
    let of = |protocol, change| command(&archive, protocol, change, 3..6).0;
    let (before, same, slower) = (of("multi", "network=1ms"), of("raft", "network=1ms"), of("multi", "network=5ms"));
    let verdict = |earlier: &Experiment, now: &Experiment| {
        changes(earlier, &now.results.points[0]).iter().map(|difference| difference.change).collect::<Vec<_>>()
    };
    assert_eq!(verdict(&before, &before), [Change::None; 3]);
    assert_eq!(verdict(&before, &slower), [Change::Worse; 3]);
    assert_eq!(verdict(&slower, &before), [Change::Better; 3]);
    assert_eq!(verdict(&before, &same), [], "the earlier report has no point of this protocol");
}

/// A number that was not measured is an empty field. A program that reads the table would take a 0 for a measurement.
#[test]
fn a_missing_number_is_an_empty_field() {
    let (place, archive) = archive();
    command(&archive, "cas", "value=100", 0..1);
    let (all, pulse) = (all(&archive), Pulse::take(place.path()));
    write(place.path(), &all, &report(&all, Vec::new(), &[]), (&pulse, &pulse)).unwrap();
    let runs = fs::read_to_string(place.path().join("runs.csv")).unwrap();
    let field = |metric: &str, column: usize| {
        let line = runs.lines().find(|line| line.split(',').nth(8) == Some(metric)).unwrap();
        line.split(',').nth(column).unwrap().to_owned()
    };
    // Registers have no votes for slots, so it is unknown when a command was chosen.
    assert_eq!((field("chosen_p50", 9), field("fast", 9)), (String::new(), String::new()));
    assert!(field("p50", 9).parse::<f64>().unwrap() > 0.0);
    for name in ["points", "runs", "regions", "nodes", "timeline"] {
        let table = fs::read_to_string(place.path().join(name).with_extension("csv")).unwrap();
        let columns = table.lines().next().unwrap().split(',').count();
        let quoted = |line: &str| line.split('"').step_by(2).map(|part| part.matches(',').count()).sum::<usize>() + 1;
        assert!(1 < table.lines().count() && table.lines().all(|line| quoted(line) == columns), "{name}:\n{table}");
        assert!(!table.contains("NaN"), "{name}");
    }
}
