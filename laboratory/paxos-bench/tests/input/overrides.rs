//! Tests how a user's `--set` options (a [`Question`]) change the points of a scenario. A *point* (a [`Cell`]) is one
//! protocol with one set of settings, at one position on a figure's curve.

use paxos_bench::{Cell, Effort, Fault, MILLISECOND, Question, contender, scenario};

/// Returns the scenario's points after applying the space-separated `changes` and an optional fault schedule.
fn overridden_points(
    scenario_name: &str,
    protocols: &[&str],
    changes: &str,
    faults: Option<&str>,
) -> Result<Vec<Cell>, String> {
    let protocols: Vec<_> = protocols.iter().map(|name| contender(name).unwrap()).collect();
    let changes: Vec<_> = changes.split_whitespace().map(String::from).collect();

    let scenario = scenario(scenario_name).unwrap();
    let overrides = Question::new(&changes, faults.map(|faults| ("faults".into(), faults.into())))?;
    overrides.points(scenario, scenario.cells_of(Effort::Quick, &protocols))
}

/// Where a point appears in a figure.
#[derive(Debug, PartialEq)]
struct PlottedPoint {
    /// The name of its curve.
    series: String,
    /// Its panel followed by its own label.
    label: String,
    x: f64,
}

fn plotted_points(scenario_name: &str, protocols: &[&str], changes: &str) -> Vec<PlottedPoint> {
    let cells = overridden_points(scenario_name, protocols, changes, None).unwrap();
    let plot = |cell: Cell| PlottedPoint { series: cell.series, label: cell.panel + &cell.label, x: cell.x };
    cells.into_iter().map(plot).collect()
}

#[test]
fn list_of_values_gives_one_point_per_value() {
    let plotted = plotted_points("custom", &["multi", "raft"], "pipeline=1,4,16");
    let names: Vec<_> =
        plotted.iter().map(|PlottedPoint { series, label, x }| format!("{series} {label} {x}")).collect();
    assert_eq!(names[..3], ["Multi-Paxos pipeline=1 1", "Raft pipeline=1 1", "Multi-Paxos pipeline=4 4"]);
    assert_eq!(names.len(), 6);

    let plotted = plotted_points("custom", &["multi"], "network=1ms,10ms batch=1,16");
    let expected =
        PlottedPoint { series: "Multi-Paxos, batch=16".to_owned(), label: "network=10ms".to_owned(), x: 10.0 };
    assert_eq!(plotted.last(), Some(&expected));

    assert_eq!(plotted_points("custom", &["multi"], "nodes=[0,0],[0,0,0]").len(), 2);
    assert!(overridden_points("custom", &["multi"], "batch=,", None).is_err());

    let combinations = overridden_points("custom", &["multi"], "length=100ms,400ms warm_up=0,1s", None).unwrap();
    let lengths_and_warm_ups =
        combinations.iter().map(|cell| [cell.setting.length, cell.setting.warm_up].map(|time| time / MILLISECOND));
    assert_eq!(lengths_and_warm_ups.collect::<Vec<_>>(), [[100, 0], [100, 1_000], [400, 0], [400, 1_000]]);
}

#[test]
fn changes_do_not_undo_each_other() {
    let setting_for =
        |changes| overridden_points("custom", &["multi"], changes, Some("1ms heal")).unwrap().remove(0).setting;
    let forwards = setting_for("nodes=5 timing.election=300ms..400ms network=regions slow-disk=2:9");
    let backwards = setting_for("slow-disk=2:9 network=regions timing.election=300ms..400ms nodes=5");

    assert_eq!(forwards, backwards, "the order of the options does not matter");
    assert_eq!(forwards.nodes.len(), 5);
    assert_eq!(forwards.network.regions.len(), 5);
    assert_eq!(forwards.faults.len(), 2);

    let (min_election_timeout, _) = forwards.timing.election;
    assert_eq!(min_election_timeout, 300 * MILLISECOND);
}

#[test]
fn nodes_and_clients_are_spread_over_a_custom_network() {
    let regions = r#"["a","b","c"]"#;
    let one_way_delays = "[[0,1,2],[1,0,3],[2,3,0]]";
    let as_one_object = format!(r#"network={{"regions":{regions},"one_way":{one_way_delays},"jitter":0}}"#);

    for network in [as_one_object, format!("network.one_way={one_way_delays} network.regions={regions}")] {
        let node_and_client_locations = |changes| {
            let all_changes = format!("{changes} {network}");
            let setting = overridden_points("custom", &["multi"], &all_changes, None).unwrap().remove(0).setting;
            (setting.nodes, setting.clients)
        };

        assert_eq!(node_and_client_locations("nodes=4"), (vec![0, 1, 2, 0], vec![0, 1, 2]));
        assert_eq!(node_and_client_locations("nodes=[2,2,1] clients=[1]"), (vec![2, 2, 1], vec![1]));
    }
}

#[test]
fn faults_and_clients_adapt_to_the_changes() {
    let setting_for = |scenario_name, changes, faults| {
        overridden_points(scenario_name, &["multi"], changes, faults).unwrap().pop().unwrap().setting
    };

    let slow_faults = setting_for("slow", "leader=2 slow-disk=1:2", None).faults.into_iter().map(|(_, fault)| fault);
    assert_eq!(slow_faults.collect::<Vec<_>>(), [Fault::SlowDisk(1, 2), Fault::Slow(2, 50)], "the leader is slow");
    assert!(overridden_points("custom", &["multi"], "leader=5 nodes=3,5", None).is_err());

    let wide_area = setting_for("slow", "network=regions", Some("500ms crash 3\n600ms restart"));
    assert_eq!(
        wide_area.faults,
        [(wide_area.warm_up - 100 * MILLISECOND, Fault::Crash(3)), (wide_area.warm_up, Fault::Restart)]
    );

    // A slow network gets more clients, unless the user has chosen their number.
    assert!(wide_area.workload.clients > 600);
    assert_eq!(setting_for("slow", "network=regions clients=7", None).workload.clients, 7);

    assert!(setting_for("custom", "slow-disk=2:9,3:100000", None).length < 2_000 * MILLISECOND);
}

/// `2:20` and `3:20` aren't numbers, but they still need different positions on the axis.
#[test]
fn every_point_has_its_own_position() {
    let plotted = plotted_points("custom", &["multi"], "slow-disk=2:20,3:20");
    assert_ne!(plotted[0].x.to_bits(), plotted[1].x.to_bits());
    assert_eq!(plotted_points("payload", &["multi"], "value=100").len(), 1, "equal points are merged");
}

/// A scenario labels its points with its own settings: `rate` uses "3 nodes", and `reads` uses "through the log". If
/// the user overrides that setting, the label is no longer true.
#[test]
fn labels_invalidated_by_a_change_are_replaced() {
    let plotted = plotted_points("rate", &["multi"], "nodes=5");
    let is_relabelled =
        |point: &PlottedPoint| point.series == "Multi-Paxos" && point.label.starts_with("workload.arrivals=");
    assert!(plotted.iter().all(is_relabelled));

    let plotted = plotted_points("reads", &["multi"], "workload.read=stale");
    let labels: Vec<_> = plotted.iter().map(|point| point.label.as_str()).collect();
    assert_eq!(labels, ["workload.reads=0", "workload.reads=50", "workload.reads=90"], "equal rows are merged");

    let plotted = plotted_points("rate", &["multi"], "value=100");
    assert!(plotted.iter().all(|point| point.label == "3 nodes"), "other names stay");
}

#[test]
fn overriding_a_timer_that_differs_only_between_protocols_keeps_the_names() {
    let plotted = plotted_points("loss", &["fast"], "timing.election=80ms..80ms");
    assert!(!plotted.is_empty() && plotted.iter().all(|point| point.series == "Fast Paxos, one proposer"));
}
