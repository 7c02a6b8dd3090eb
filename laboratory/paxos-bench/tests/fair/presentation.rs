//! Tests that a report gives its answer first, and claims no more than was measured.

use std::sync::atomic::AtomicBool;

use paxos_bench::{Backend, Cell, Effort, Experiment, Metric, Pulse, Question, Results, report, scenario, validity};
use paxos_plot::{Chart, Section};
use serde_json::Value;
use tempfile::TempDir;

use crate::{FROM_DUE_TIME, PARTIAL_SCENARIO, run_first_point, run_with_trials, scenario_points};

/// Measures some of a scenario's points once, as `--quick` does.
fn run_quickly(name: &str, cells: Vec<Cell>) -> Experiment {
    let mut results = Results::new(cells, Backend::Simulator, 1, PARTIAL_SCENARIO, " --quick");
    results.measure(0..1, &AtomicBool::new(false), &|| {});
    results.try_without_limits(&AtomicBool::new(false));
    Experiment::new(scenario(name).unwrap(), results)
}

/// Returns the results and the reason in the summary's first row, or nothing if there is no summary.
fn first_row(experiment: Experiment) -> Vec<String> {
    let report = report(&[experiment], Vec::new(), &[]);
    let Some(summary) = report.summary() else { return Vec::new() };
    let row = &summary.tables[0].rows[0];
    row[2..row.len() - 1].to_vec()
}

#[test]
fn summary_marks_the_measured_winners_and_explains_only_the_expected_ones() {
    let row = first_row(run_with_trials("regions", "epaxos,cas,multi,basic", ""));
    assert_eq!(row[..4], ["253", "175", "140*", "140*"]);
    assert!(row[4].starts_with("Without a leader"), "{row:?}");

    assert_eq!(first_row(run_with_trials("regions", "multi,cas", "")), ["175", "140*", &row[4]]);
    assert_eq!(first_row(run_with_trials("regions", "basic,multi,raft", "")), ["253", "175*", "175*", ""]);
    assert_eq!(first_row(run_with_trials("regions", "multi,forgetful", "")), ["175*", "void", ""]);
}

#[test]
fn summary_gives_no_reason_about_a_protocol_that_was_not_measured() {
    let reason = |protocols| first_row(run_with_trials("regions", protocols, "")).pop().unwrap();

    assert!(reason("multi,cas").contains("CASPaxos needs phase 1"));
    assert_eq!(reason("multi,epaxos"), "Without a leader, a write needs only the nearest nodes.");
}

#[test]
fn summary_says_that_caspaxos_skips_phase_1_only_if_it_did() {
    let says_so = |name| {
        let cells = ["multi", "cas"].map(|protocol| scenario_points(name, protocol, "").remove(0));
        let report = report(&[run_quickly(name, cells.into())], Vec::new(), &[]);
        report.summary().unwrap().text.concat().contains("skip phase 1")
    };

    assert!(says_so("regions"));
    assert!(!says_so("rate"));
}

#[test]
fn setup_says_if_another_node_has_become_the_leader() {
    let leader_line = |changes| {
        let setup = run_first_point("custom", "multi", changes).results.setup();
        setup.into_iter().find(|line| line.starts_with("Leader")).unwrap()
    };

    // A leader transfers its leadership only once a sync takes a second.
    assert_eq!(leader_line("slow-disk=1:10"), "Leader: n1.");
    assert_eq!(
        leader_line("slow-disk=1:10000 clients=1 warm_up=3s length=1s"),
        "Leader: n1 at first, but n2 took over."
    );
}

#[test]
fn busy_machine_is_reported_only_with_the_real_nodes() {
    let simulated = run_with_trials("regions", "multi,cas", "");
    // A simulated run stands in for one on real nodes.
    let mut real = run_with_trials("custom", "multi", "");
    real.results.backend = Backend::Threads;
    let experiments = [simulated, real];

    let busy = Pulse { load: Some(2.0), arithmetic: 1.0, wake: 1.0, sync: None };
    let report = report(&experiments, Vec::new(), &validity(&experiments, &busy, &busy));
    assert!(!report.lead.concat().contains("Warning"), "{:?}", report.lead);

    let mentions_load = |section: &&Section| format!("{:?}", section.tables).contains("load average 2");
    let names: Vec<_> = report.sections.iter().filter(mentions_load).map(|section| section.name.as_str()).collect();
    assert_eq!(names, ["custom", "validity"]);
}

#[test]
fn summary_omits_what_no_longer_applies() {
    assert!(first_row(run_with_trials("regions", "multi,cas", "network=1ms")).is_empty());
    assert!(first_row(run_with_trials("regions", "multi", "")).is_empty());

    let single_crash = first_row(run_with_trials("crash", "multi,raft", "")).concat();
    assert!(!single_crash.contains('*') && single_crash.contains("too few runs"), "{single_crash}");
}

#[test]
fn overloaded_latency_is_not_ranked_and_ends_a_quick_curve() {
    let mut cells = scenario_points("rate", "multi", "");
    for cell in &mut cells {
        cell.setting = cell.setting.with_all("costs.step=300us clients=10").unwrap();
    }
    cells.extend(scenario_points("rate", "raft", "").drain(..2));
    let experiment = run_quickly("rate", cells);

    let points: Vec<_> =
        experiment.results.points.iter().map(|point| (point.cell.contender.name, point.cell.x)).collect();
    assert_eq!(points, [("multi", 2_000.0), ("raft", 2_000.0), ("raft", 20_000.0)]);
    assert_eq!(first_row(experiment), ["overloaded†", "0.44*", ""]);
}

#[test]
fn figure_has_the_worst_example_and_the_report_has_all() {
    let mut cells = scenario_points("disk", "multi", "");
    cells.retain(|cell| cell.x <= 64.0 && (cell.series.ends_with(" 2 ms") || cell.series.ends_with("10 ms")));
    let experiment = run_quickly("disk", cells);

    let figure = &experiment.shown.figures[0];
    let notes = figure.notes.concat();
    assert!(notes.contains("4 points, most of all Multi-Paxos, 10 ms (batch=1:"), "{notes}");
    assert!(figure.svg().matches("class=\"note\"").count() <= 5);

    let details = experiment.section().text.concat();
    assert_eq!(details.matches("instead of").count(), 4, "{details}");
    assert!(details.contains("--quick skips the costly trial runs"), "{details}");
}

#[test]
fn report_has_failures_then_results_then_caveats() {
    let duel = scenario("duel").unwrap();
    let unstarted = Results::new(duel.cells(Effort::Quick), Backend::Simulator, 1, PARTIAL_SCENARIO, "");
    let mut regions = run_quickly("regions", scenario("regions").unwrap().cells(Effort::Quick));
    regions.results.whole = true;
    let experiments = [Experiment::new(regions.scenario, regions.results), Experiment::new(duel, unstarted)];

    let speed = Pulse { load: None, arithmetic: 1.0, wake: 1.0, sync: None };
    let conditions = validity(&experiments, &speed, &speed);
    assert_eq!(conditions[0].found, "points that passed: 8 of the 8 that ran");

    let html = report(&experiments[..1], vec![("processor".into(), "abacus".into())], &conditions).html();
    let parts =
        ["unfinished scenarios: duel", "<strong>140", "What latency", "<figure", "Findings", "Expected: ", "abacus"];
    let positions = parts.map(|part| html.find(part).expect(part));
    assert!(positions.is_sorted(), "{positions:?}");
}

#[test]
fn table_is_compact() {
    let table = run_with_trials("custom", "flexible,epaxos", "").table(FROM_DUE_TIME);
    let rows: Vec<_> = table.lines().filter(|line| line.contains("  ")).collect();

    assert!(rows.len() == 4 && rows.iter().all(|row| row.len() <= 120), "{table}");
    assert!(rows[2].contains(" 46,"), "{table}");
    assert!(table.contains("whereas a leader waits for one") && !table.contains("for one. Applies"), "{table}");
}

#[test]
fn single_proposers_do_not_get_in_the_way_of_overrides() {
    let overrides = Question::new(&["nodes=1,3".to_owned()], None).unwrap();
    let names_proposer = |name| {
        let scenario = scenario(name).unwrap();
        let cells = overrides.points(scenario, scenario.cells(Effort::Quick)).unwrap();
        cells.iter().any(|cell| cell.series.contains("workload.ask"))
    };

    assert!(!names_proposer("rate"));
    assert!(names_proposer("regions"), "its place matters");
}

#[test]
fn unanswered_operations_count_as_overload_and_have_no_latency() {
    // Not one of the operations that are due during the measurement ever starts.
    let experiment = run_with_trials("custom", "multi,basic", "rate=1000 network=regions clients=50");
    let table = experiment.table(FROM_DUE_TIME);
    assert!(table.contains("run length. Applies to Multi-Paxos; Basic Paxos"), "{table}");
    assert!(
        table.contains("the latency is unknown. Applies to Basic Paxos") && !table.contains("timeout that"),
        "{table}"
    );

    let json = experiment.to_json(FROM_DUE_TIME);
    for name in ["p50", "p90", "p99", "mean"] {
        assert!(json["points"][0]["median"][name].is_number() && json["points"][1]["median"][name].is_null(), "{json}");
    }

    let [known, unknown] = [0, 1].map(|index| json["points"][index]["regions"].as_object().unwrap());
    assert!(known.len() > 1 && known.keys().eq(unknown.keys()), "{json}");
    assert!(known.values().all(Value::is_number) && unknown.values().all(Value::is_null), "{json}");

    let directory = write_report(experiment);
    let read = |name| std::fs::read_to_string(directory.path().join(name)).unwrap();
    assert_eq!(read("runs.csv").matches(",p99,,ms").count(), 1);
    assert!(!read("report.html").contains(">NaN<"));
}

#[test]
fn no_region_has_a_latency_if_some_operations_are_unanswered() {
    // Unlike above, many operations start, so each region has recorded some times.
    let experiment = run_with_trials("custom", "multi", "rate=1000 network=regions batch=1 timing.patience=60s");
    let run = &experiment.results.points[0].runs[0];
    assert!(run.number(Metric::Unanswered) > 0.0 && run.places.iter().all(|times| !times.is_empty()));
    assert!(!experiment.table(FROM_DUE_TIME).contains("by region"));

    let figure = experiment.shown.figures.iter().find(|figure| figure.title == "Latency by region").unwrap();
    let Chart::Bars(chart) = &figure.chart else { panic!("expected a bar chart") };
    let bars = &chart.series[0].bars;
    assert!(bars.len() == 3 && bars.iter().all(|bar| bar.unwrap().value.is_nan()), "{bars:?}");

    let directory = write_report(experiment);
    let regions = std::fs::read_to_string(directory.path().join("regions.csv")).unwrap();
    assert_eq!(regions.matches(",,,,,,").count(), 3, "{regions}");
}

#[test]
fn summary_and_expected_results_say_that_a_latency_is_missing() {
    let mut cells = scenario_points("regions", "multi", "");
    for cell in &mut cells {
        cell.setting = cell.setting.with_all("rate=1000 batch=1").unwrap();
    }
    cells.extend(scenario_points("regions", "cas", ""));
    let experiment = run_quickly("regions", cells);
    assert!(experiment.results.points.iter().any(|point| point.runs[0].number(Metric::Unanswered) > 0.0));

    let claims = experiment.scenario.shows(&experiment.results).claims;
    assert!(claims.iter().all(|claim| !claim.found.contains("NaN")), "{claims:?}");
    assert!(claims.iter().any(|claim| claim.found.contains("unknown")), "{claims:?}");

    let mut closed_loop = experiment.results.clone();
    let row = first_row(experiment);
    assert!(row[0].starts_with("overloaded"), "{row:?}");

    // Clients that wait for each response can't overload the store, so there is then no reason for the missing latency.
    for (point, cell) in closed_loop.points.iter_mut().zip(scenario_points("regions", "multi", "")) {
        point.cell = cell;
    }
    let row = first_row(Experiment::new(scenario("regions").unwrap(), closed_loop));
    assert!(row[0].starts_with("unknown"), "{row:?}");
}

fn write_report(experiment: Experiment) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let experiments = [experiment];
    let pulse = Pulse::take(directory.path());
    let report = report(&experiments, Vec::new(), &[]);
    paxos_bench::write(directory.path(), &experiments, &report, (&pulse, &pulse)).unwrap();
    directory
}
