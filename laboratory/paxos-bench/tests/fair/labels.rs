//! Tests that whatever a row's name or a figure's text says agrees with the row's own setting, however the user has
//! changed the scenario. Nothing is measured.

use std::collections::BTreeSet;

use paxos_bench::{
    Backend, Cell, Effort, Experiment, Fault, Question, Results, Setting, contender, scenario, scenarios,
};
use paxos_plot::Chart;

use crate::{PARTIAL_SCENARIO, scenario_points, set_options};

const THREE_REGIONS: &str = "network=../../examples/rtt.csv:Ireland+Montreal+California";

#[rustfmt::skip]
const CHANGES: &[&str] = &[
    "", "disk=1ms",
    "nodes=3", "nodes=5", "nodes=9", "nodes=[4,3,2,1,0]", "nodes=[0,1,1,2,2]", "nodes=[0,0,0,1,2]",
    "network=10ms", "network=regions", THREE_REGIONS, "network=../../examples/rtt.csv:Singapore+Ireland+Montreal+California",
    "network=../../examples/rtt.csv:Singapore+Ireland+Ireland",
    "leader=2", "leader=3", "leader=5", "leader=best", "leader=2 network=regions", "leader=1,3 network=regions",
    "clients=7", "clients=[0]", "clients=[1,2]",
    "workload.ask=1", "workload.ask=3", "workload.ask=null", "workload.ask=1,2 network=regions",
];

/// An empty list stands for the scenario's own protocols.
const PROTOCOL_LISTS: &[&[&str]] = &[&[], &["cas", "epaxos"], &["fast", "thrifty"]];

/// Plans a scenario, or returns `None` if the changes are invalid for it.
fn plan(scenario_name: &str, protocols: &[&str], changes: &str) -> Option<Experiment> {
    let scenario = scenario(scenario_name).unwrap();
    let protocols: Vec<_> = protocols.iter().map(|name| contender(name).unwrap()).collect();
    let cells =
        if protocols.is_empty() { scenario.cells(Effort::Quick) } else { scenario.cells_of(Effort::Quick, &protocols) };

    let question = Question::new(&changes.split_whitespace().map(String::from).collect::<Vec<_>>(), None).unwrap();
    let cells = question.points(scenario, cells).ok()?;
    let results = Results::new(cells, Backend::Simulator, 1, PARTIAL_SCENARIO, &set_options(changes));
    Some(Experiment::new(scenario, results))
}

#[test]
fn every_name_agrees_with_its_rows_setting() {
    let mut row_count = 0;
    for scenario in scenarios() {
        for (changes, protocols) in
            CHANGES.iter().flat_map(|changes| PROTOCOL_LISTS.iter().map(move |it| (changes, it)))
        {
            let Some(Experiment { results, shown, .. }) = plan(&scenario.name, protocols, changes) else { continue };
            let needs_figures = !changes.is_empty() && !results.points.is_empty();
            assert!(!needs_figures || !shown.figures.is_empty(), "{} with `{changes}` has no figure", scenario.name);

            let mut names = BTreeSet::new();
            for point in &results.points {
                let name = results.row_name(point);
                let context = format!("{} with `{changes}` has the row `{name}`", scenario.name);
                assert_eq!(false_claim(&name, &point.cell, changes), None, "{context}");

                // Moving the leader can give two leaderless rows the same faults.
                let may_repeat = changes.contains("leader=") && !point.cell.contender.protocol.has_leader();
                assert!(names.insert(name) || may_repeat, "{context} twice");
            }
            row_count += names.len();
        }
    }
    assert!(row_count > 10_000, "{row_count}");
}

/// Returns the words in `name` that aren't true of `cell`, if any.
fn false_claim(name: &str, cell: &Cell, changes: &str) -> Option<&'static str> {
    let setting @ Setting { nodes, leader, workload, faults, .. } = &cell.setting;
    let has_leader = cell.contender.protocol.has_leader();
    let after = |words: &str| name.split_once(words).map_or("", |(_, rest)| rest);
    let names_place_of = |text: &str, node: u8| text.starts_with(place_of(setting, node));

    let all_nodes = || 1..=nodes.len() as u8;
    let has_fault = |wanted: Fault| faults.iter().any(|(_, fault)| *fault == wanted);
    let is_cut = |one, other| has_fault(Fault::Cut(one, other)) || has_fault(Fault::Cut(other, one));
    let reaches_all = |node| all_nodes().all(|other| !is_cut(node, other));
    let is_slow = |node| has_fault(Fault::Slow(node, 50));
    let followers = || all_nodes().filter(|node| node != leader);
    let in_leaders_zone = |node: u8| nodes[usize::from(node) - 1] == nodes[usize::from(*leader) - 1];
    let link_count = |node| all_nodes().filter(|other| *other != node && !is_cut(node, *other)).count();

    // A user who varies the leader gets a row for each value, and a warning if the protocol ignores it.
    let may_name_leader = has_leader || changes.contains("leader=1,3");
    let claims = [
        ("leader", may_name_leader),
        ("follower", has_leader),
        ("leader in ", names_place_of(after("leader in "), *leader)),
        ("leader=", after("leader=").starts_with(&leader.to_string()) || after("leader=").starts_with("best")),
        ("proposer in ", workload.ask.is_some_and(|node| names_place_of(after("proposer in "), node))),
        ("proposer n", workload.ask.is_some_and(|node| after("proposer n").starts_with(&node.to_string()))),
        ("one proposer", workload.ask.is_some()),
        (" in ", name.match_indices(" in ").all(|(at, _)| is_true_place(&name[..at], &name[at + 4..], setting))),
        ("3 nodes", nodes.len() == 3),
        ("5 nodes", nodes.len() == 5),
        ("three nodes", nodes.len() == 3),
        ("two clients per region", workload.clients == 2 * setting.clients.len()),
        ("leader crashes", has_fault(Fault::CrashLeader) || has_fault(Fault::Crash(*leader))),
        ("follower crashes", followers().any(|node| has_fault(Fault::Crash(node)))),
        ("remove the leader", has_fault(Fault::Remove(*leader))),
        ("a slow leader", is_slow(*leader)),
        ("two slow followers", followers().filter(|node| is_slow(*node)).count() == 2),
        ("leader's zone fails", all_nodes().all(|node| has_fault(Fault::Crash(node)) == in_leaders_zone(node))),
        ("only n3 reaches all", all_nodes().all(|node| reaches_all(node) == (node == 3))),
        ("only n3 reaches a majority", nodes.len() == 5 && *leader == 1),
        ("chain of", all_nodes().all(|node| link_count(node) <= 2)),
    ];
    claims.into_iter().find(|(words, is_true)| name.contains(words) && !is_true).map(|(words, _)| words)
}

/// Whether the `place` that follows a node's number, as in "leader=2 in Montreal", is that node's.
fn is_true_place(text_before: &str, place: &str, setting: &Setting) -> bool {
    let node = text_before.chars().next_back().and_then(|digit| digit.to_digit(10));
    node.is_none_or(|node| place.starts_with(place_of(setting, node as u8)))
}

fn place_of(setting: &Setting, node: u8) -> &str {
    match setting.network.regions[setting.nodes[usize::from(node) - 1]].as_str() {
        "eu-west-1" => "Ireland",
        "ca-central-1" => "Montreal",
        "us-west-1" => "California",
        "ap-southeast-1" => "Singapore",
        "sa-east-1" => "São Paulo",
        name => name,
    }
}

#[test]
fn a_changed_scenario_shows_none_of_its_own_texts() {
    for scenario in scenarios().iter().filter(|scenario| scenario.name != "custom" && !scenario.for_real) {
        let original = plan(&scenario.name, &[], "").unwrap().section();
        let changed = plan(&scenario.name, &[], "cores=64").unwrap().section();

        assert_ne!(changed.heading, original.heading);
        assert!(!changed.text.concat().contains(&scenario.asks), "{}", scenario.name);
        for (figure, own) in changed.figures.iter().zip(&original.figures) {
            assert!(figure.title != own.title && figure.says.ends_with("modified settings."), "{}", figure.name);
        }
    }
}

#[test]
fn figures_of_leaderless_protocols_mention_no_leader() {
    for scenario in scenarios() {
        let section = plan(&scenario.name, &["cas", "epaxos"], "").unwrap().section();
        for figure in section.figures {
            let marks = if let Chart::Curves(curves) = &figure.chart { &curves.marks[..] } else { &[] };
            let marks = marks.iter().map(|mark| &mark.text).filter(|text| !text.contains("paper"));
            for text in marks.chain([&figure.title, &figure.says]) {
                let words = ["the leader", "The leader", "follower", "shortest timeout"];
                assert!(words.iter().all(|word| !text.contains(word)), "{}: {text}", figure.name);
            }
        }
    }
}

#[test]
fn the_setup_of_a_changed_scenario_lists_its_faults() {
    let setup = plan("zones", &["multi"], "nodes=5").unwrap().results.setup().join("\n");
    assert!(setup.contains("Faults (crash 1; crash 2): at 500ms, n1 crashes; at 500ms, n2 crashes."), "{setup}");
}

#[test]
fn ids_name_the_faults_that_moved_with_the_leader() {
    let labels: Vec<_> = scenario_points("zones", "multi", "leader=3").into_iter().map(|cell| cell.label).collect();
    assert!(labels.iter().any(|label| label == "crash 3; crash 2"), "{labels:?}");
}

#[test]
fn the_users_own_faults_keep_their_times() {
    let faults = r#"faults=[["100ms","crash-leader"]],[["500ms","crash-leader"]]"#;
    let Experiment { results, .. } = plan("custom", &["multi"], faults).unwrap();
    let names: Vec<_> = results.points.iter().map(|point| results.row_name(point)).collect();
    assert!(names[0].contains("100ms") && names[1].contains("500ms"), "{names:?}");
}

#[test]
fn the_users_own_faults_are_not_reworded() {
    let mut cell = scenario_points("custom", "cas", "").remove(0);
    cell.label = r#"faults=[["100ms", "crash-leader"]]"#.to_owned();

    let results = Results::new(vec![cell.clone()], Backend::Simulator, 1, PARTIAL_SCENARIO, "");
    assert!(results.points[0].name().contains(&cell.label), "{}", results.points[0].name());
}

#[test]
fn a_leaderless_row_names_its_proposers_place() {
    let Experiment { results, .. } = plan("regions", &[], THREE_REGIONS).unwrap();
    let basic = results.points.iter().find(|point| point.cell.contender.name == "basic").unwrap();
    assert!(results.row_name(basic).contains("proposer n2 in Montreal"), "{}", results.row_name(basic));
}

#[test]
fn a_scenario_with_one_node_in_each_region_keeps_that_layout() {
    let flexible = scenario_points("regions", "flexible", THREE_REGIONS).remove(0).setting;
    assert_eq!((flexible.nodes, flexible.clients, flexible.workload.clients), (vec![0, 1, 2], vec![0, 1, 2], 3));

    let [far, near] = &scenario_points("distant", "multi", THREE_REGIONS)[..] else { panic!("expected two rows") };
    let is_next_to_leader =
        |Cell { setting, .. }: &Cell| setting.clients == [setting.nodes[usize::from(setting.leader) - 1]];
    assert!(!is_next_to_leader(far) && is_next_to_leader(near));
}

#[test]
fn ids_stay_while_they_are_true() {
    for (scenario, changes, id) in [
        ("crash", "nodes=5 network=regions leader=2", "Multi-Paxos leader crashes"),
        ("regions", "disk=1ms clients=10", "Multi-Paxos, leader in Montreal "),
    ] {
        let Cell { series, panel, .. } = scenario_points(scenario, "multi", changes).remove(0);
        assert_eq!(format!("{series} {panel}"), id);
    }
}
