//! Tests that a report shows no number that the benchmark itself caused, and loses no warning or failure.

use std::sync::atomic::AtomicBool;

use paxos_bench::{
    Backend, Cell, Effort, Experiment, Fault, Missing, Pulse, Results, contender, report, scenario, validity,
};
use paxos_plot::{Chart, Report};

use crate::{PARTIAL_SCENARIO, first_point_statistic, run_first_point, scenario_points, set_options};

const IDLE: Pulse = Pulse { load: Some(0.1), arithmetic: 1.0, wake: 1.0, sync: None };
const BUSY: Pulse = Pulse { load: Some(2.0), ..IDLE };

#[test]
fn cluster_halted_by_message_loss_has_no_latency() {
    let late_loss = r#"warm_up=100ms length=8s faults=[["5s",{"link":"loss=100"}]]"#;
    for changes in ["loss=100", "loss=99", late_loss] {
        let experiment = run_first_point("custom", "multi", &format!("rate=100 {changes}"));
        assert!(first_point_statistic(&experiment, "p50").is_nan(), "{changes}");
        assert!(first_point_statistic(&experiment, "unanswered") > 0.0, "{changes}");
    }

    let closed_loop = run_first_point("custom", "multi", "loss=100");
    assert_eq!(first_point_statistic(&closed_loop, "answered"), 0.0);
    assert!(first_point_statistic(&closed_loop, "unanswered") > 0.0);
    assert_eq!(closed_loop.results.points[0].named("mean", true).map(|mean| mean.value), None);
    assert!(["p50", "messages"].iter().all(|name| first_point_statistic(&closed_loop, name).is_nan()));
}

/// The operations are answered only after the measurement, when the benchmark repairs the links.
#[test]
fn cluster_halted_by_a_partition_has_no_latency() {
    let partition = r#"faults=[["10ms",{"cut":[1,2]}],["10ms",{"cut":[1,3]}],["10ms",{"cut":[2,3]}]]"#;
    let experiment = run_first_point("custom", "raft", &format!("rate=20 warm_up=1s length=1s {partition}"));

    assert_eq!(first_point_statistic(&experiment, "answered"), 0.0);
    for name in ["p50", "p99", "mean", "messages"] {
        assert!(first_point_statistic(&experiment, name).is_nan(), "{name}");
        let from_sending = experiment.results.points[0].named(name, true);
        assert!(from_sending.is_none_or(|estimate| estimate.value.is_nan()), "{name} from sending");
    }
    assert!(experiment.warnings().concat().contains("so the latency is unknown"), "{:?}", experiment.warnings());
}

/// With large values, a restarted node restores a snapshot, which the benchmark mistook for a position in a log.
#[test]
fn egalitarian_paxos_restarts_from_a_snapshot() {
    let mut cells = scenario_points("crash", "epaxos", "value=32KiB");
    cells.retain(|cell| cell.setting.faults.iter().any(|(_, fault)| *fault == Fault::Restart));
    cells.truncate(1);
    assert!(measure(cells, "").points[0].holds());
}

#[test]
fn cluster_that_survives_message_loss_keeps_its_latency() {
    for changes in ["rate=100 loss=10", "rate=100 loss=1-2:100", "clients=5 loss=30"] {
        let experiment = run_first_point("custom", "multi", changes);
        assert!(first_point_statistic(&experiment, "p99") > 0.0, "{changes}");
    }
}

#[test]
fn sweep_is_drawn_in_ascending_order() {
    let changes = "clients=2 network=10ms,1ms,100ms";
    let results = measure(scenario_points("custom", "multi", changes), &set_options(changes));
    let figures = Experiment::new(scenario("custom").unwrap(), results).shown.figures;

    let Chart::Curves(chart) = &figures[0].chart else { panic!("expected curves") };
    assert_eq!(chart.curves[0].points.iter().map(|point| point.x).collect::<Vec<_>>(), [1.0, 10.0, 100.0]);
}

#[test]
fn figure_says_why_a_protocol_is_missing() {
    let crash = scenario("crash").unwrap();
    let protocols = ["multi", "raft"].map(|name| contender(name).unwrap());
    let mut results = measure(crash.cells_of(Effort::Quick, &protocols), " --quick");
    results.points[0].missing = Some(Missing::Failed("a node exited".into()));
    let experiment = Experiment::new(crash, results);

    let notes = |name| experiment.shown.figures.iter().find(|figure| figure.name == name).unwrap().notes.concat();
    assert!(notes("crash-down").contains("leaves out raft."), "{}", notes("crash-down"));
    assert!(notes("crash-leader").contains("a node exited"), "{}", notes("crash-leader"));
    assert!(!notes("crash-follower").contains("leaves out") && !notes("crash-follower").contains("missing"));
    assert!(experiment.section().text.concat().contains("leaves out raft."));
}

#[test]
fn every_number_in_the_summary_is_in_its_scenarios_section() {
    let regions = scenario("regions").unwrap();
    let mut results = measure(regions.cells(Effort::Quick), " --quick");
    results.whole = true;
    let report = report(&[Experiment::new(regions, results)], Vec::new(), &[]);

    let [_, _, numbers @ .., _, _] = &report.summary().unwrap().tables[0].rows[0][..] else { panic!("a short row") };
    let tables = tables_in(&report, "regions");
    assert_eq!(numbers.len(), 6);
    for number in numbers {
        assert!(tables.contains(&format!("{:?}", number.trim_end_matches(['*', '†']))), "{number}: {tables}");
    }
}

#[test]
fn machine_warning_stays_with_its_own_saved_runs() {
    let experiments = [("custom", BUSY), ("distant", IDLE)].map(|(name, speed)| {
        let mut experiment = stand_in_for_real_nodes(name);
        experiment.results.record_machine_speed(speed, speed);
        experiment.results = saved_by_another_build(&experiment.results);
        // A later command must not replace the samples.
        experiment.results.record_machine_speed(IDLE, IDLE);
        experiment
    });

    let report = report(&experiments, Vec::new(), &validity(&experiments, &IDLE, &IDLE));
    assert!(tables_in(&report, "custom").contains("load average 2"));
    assert!(tables_in(&report, "validity").contains("load average 2"));
    assert!(!tables_in(&report, "distant").contains("load average"));

    for figure in report.sections.iter().flat_map(|section| &section.figures) {
        assert_eq!(figure.svg().contains("may be distorted"), figure.name.starts_with("custom"), "{}", figure.name);
    }
}

#[test]
fn unrecorded_machine_state_does_not_pass() {
    let mut experiment = stand_in_for_real_nodes("custom");
    experiment.results = saved_by_another_build(&experiment.results);

    let conditions = validity(&[experiment], &IDLE, &IDLE);
    assert!(conditions.iter().any(|condition| condition.says.contains("idle") && !condition.held), "{conditions:?}");
}

#[test]
fn redrawn_report_drops_only_the_expected_results_that_were_never_measured() {
    let regions = scenario("regions").unwrap();
    let mut cells = regions.cells(Effort::Quick);
    cells.retain(|cell| ["multi", "raft"].contains(&cell.contender.name));
    let mut results = measure(cells, " --quick");
    results.whole = true;

    // Raft has failed, whereas CASPaxos is absent.
    results.points.last_mut().unwrap().runs[0].verdict.linearizable = Some(false);
    let claims = Experiment::new(regions, saved_by_another_build(&results)).shown.claims;
    assert_eq!(claims.iter().map(|claim| claim.held).collect::<Vec<_>>(), [true, false], "{claims:?}");
    assert!(claims[1].found.contains("Raft unknown"), "{claims:?}");
}

/// Simulates each point once.
fn measure(cells: Vec<Cell>, options: &str) -> Results {
    let mut results = Results::new(cells, Backend::Simulator, 1, PARTIAL_SCENARIO, options);
    results.measure(0..1, &AtomicBool::new(false), &|| {});
    results
}

fn stand_in_for_real_nodes(scenario_name: &str) -> Experiment {
    let mut experiment = run_first_point(scenario_name, "multi", "");
    experiment.results.backend = Backend::Threads;
    experiment
}

fn saved_by_another_build(results: &Results) -> Results {
    let mut json = serde_json::to_value(results).unwrap();
    json["program"] = "another build".into();
    json.as_object_mut().unwrap().remove("origin");
    serde_json::from_value(json).unwrap()
}

fn tables_in(report: &Report, section_name: &str) -> String {
    format!("{:?}", report.sections.iter().find(|section| section.name == section_name).unwrap().tables)
}
