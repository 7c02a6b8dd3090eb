//! Tests two uses of the benchmark that go beyond its built-in scenarios: measuring a user's own protocol, and finding
//! the best location for the leader.

use std::sync::atomic::AtomicBool;

use paxos_bench::{
    Backend, Contender, Effort, Network, Results, compare_as_asked, contender, placements, scenario, statistic,
};

#[expect(dead_code, reason = "its `main` reads the command line")]
#[path = "../../../examples/own_protocol/src/main.rs"]
mod example;

/// The example is a primary-backup protocol. Its primary syncs before it sends, which adds one sync to the latency, and
/// no node takes over during the second for which it is down.
#[test]
fn external_protocol_is_measured_and_checked() {
    let protocols: [&'static Contender; 2] = [contender("multi").expect("a protocol"), &example::PRIMARY_BACKUP];
    let cells = scenario("crash").expect("a scenario").cells_of(Effort::Quick, &protocols);
    let is_full_scenario = false;
    let mut results = Results::new(cells, Backend::Simulator, 1, is_full_scenario, "");
    results.measure(0..1, &AtomicBool::new(false), &|| {});

    for point in &results.points {
        assert!(point.holds(), "{}: {}", point.name(), point.why());
        assert_eq!(point.runs[0].verdict.agreement, Some(true), "{}: {}", point.name(), point.why());
    }

    let for_both_protocols = |panel, statistic_name| {
        protocols.map(|protocol| {
            let panel_results = results.panel(panel);
            let point = panel_results.at(protocol.title, 0.0).expect("a point");
            point.number(&statistic(statistic_name))
        })
    };

    let [multi_median, example_median] = for_both_protocols("follower crashes", "p50");
    let extra_latency_ms = example_median - multi_median;
    assert!((0.2..0.3).contains(&extra_latency_ms), "one more sync: {example_median} ms and {multi_median} ms");

    let [multi_outage, example_outage] = for_both_protocols("leader crashes", "gap");
    assert!(
        multi_outage < 600.0 && (1_000.0..1_100.0).contains(&example_outage),
        "{multi_outage} ms and {example_outage} ms"
    );

    let read_points = scenario("confirm").expect("a scenario").cells_of(Effort::Quick, &protocols[1..]);
    let is_rejected: Vec<bool> = read_points[..2].iter().map(|cell| Backend::Simulator.can(cell).is_err()).collect();
    assert_eq!(is_rejected, [false, true], "it reads only through the log");
}

#[test]
fn user_program_does_not_measure_if_its_report_would_replace_another_file() {
    let directory = tempfile::tempdir().unwrap();
    let manifest = directory.path().join("manifest.json");
    std::fs::write(&manifest, "{}").unwrap();

    let options = "own --protocols multi --runs 1 --set rate=50 --out".split(' ');
    let arguments = options.chain(directory.path().to_str()).map(Into::into).collect();
    let mut stdout = Vec::new();
    let exit_code = compare_as_asked(&[], "own", arguments, &mut stdout);

    assert_eq!(exit_code, 2.into());
    assert!(stdout.is_empty());
    assert_eq!(std::fs::read_to_string(manifest).unwrap(), "{}");
}

#[test]
fn user_program_accepts_a_schedule_and_prints_json() {
    let schedule_file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&schedule_file, "500ms power-off-leader").unwrap();

    let options = "own --protocols multi --runs 1 --set rate=50 --set length=4s --json --schedule".split(' ');
    let arguments = options.chain(schedule_file.path().to_str()).map(Into::into).collect();
    let mut stdout = Vec::new();
    let exit_code = compare_as_asked(&[contender("raft-2014").unwrap()], "own", arguments, &mut stdout);
    assert_eq!(exit_code, std::process::ExitCode::SUCCESS);

    let json: serde_json::Value = serde_json::from_slice(&stdout).unwrap();
    let user_protocol = &json["points"][1];
    assert_eq!(user_protocol["protocol"], "raft-2014");
    assert!(user_protocol["median"]["leaderless"].as_f64().is_some_and(|time| time > 100.0), "{user_protocol}");
}

/// A write takes two round trips: from the client to the leader, and from the leader to its nearest follower.
#[test]
fn leader_locations_are_ranked_by_mean_client_latency() {
    let network = Network::from_round_trips("a,b,20\na,c,50\nb,c,30\na,d,100\nb,d,110\nc,d,90").expect("round trips");
    let node_locations = [0, 1, 2]; // a, b and c
    let client_locations = [0, 2, 3]; // a, c and d
    let raft = contender("raft").expect("a protocol");
    let ranking = placements(raft, &network, &node_locations, &client_locations).expect("a ranking");

    let latencies_by_leader: Vec<_> =
        ranking.iter().map(|placement| (&*placement.leader, &placement.latencies[..])).collect();
    let expected: [(_, &[f64]); 3] =
        [("a", &[20.0, 70.0, 120.0]), ("b", &[40.0, 50.0, 130.0]), ("c", &[80.0, 30.0, 120.0])];
    assert_eq!(latencies_by_leader, expected);

    let best = &ranking[0];
    assert_eq!((best.mean, best.slowest), (70.0, 120.0));
}
