//! A user's own question: the table says what it has run, and which of its defaults have decided the result.

use std::sync::atomic::AtomicBool;

use paxos_bench::{Backend, Cell, Effort, Experiment, Metric, Question, Results, SECOND, contender, report, scenario};
use paxos_plot::Chart;

use crate::{number, points, row};

const REGIONS: &str = "network=regions nodes=5 warm_up=1s length=5s";
const FILE: &str = "network=../../examples/rtt.csv";

fn cells(protocols: &str, changes: &str) -> Result<Vec<Cell>, String> {
    let protocols: Vec<_> = protocols.split(',').map(|name| contender(name).unwrap()).collect();
    let (custom, changes) = (scenario("custom").unwrap(), changes.split(' ').map(String::from).collect::<Vec<_>>());
    Question::new(&changes, None)?.points(custom, custom.cells_of(Effort::Quick, &protocols))
}

/// The points of `bench compare` with these changes, without runs.
fn planned(protocols: &str, changes: &str) -> Results {
    let options = changes.split(' ').fold(String::new(), |all, change| all + " --set '" + change + "'");
    Results::new(cells(protocols, changes).unwrap(), Backend::Simulator, 1, false, &options)
}

fn compare(protocols: &str, changes: &str) -> Experiment {
    let (mut results, stop) = (planned(protocols, changes), AtomicBool::new(false));
    results.measure(0..1, &stop, &|| {});
    results.try_without_limits(&stop);
    Experiment::new(scenario("custom").unwrap(), results)
}

/// The warning that contains these words, or nothing.
fn warning(experiment: &Experiment, words: &str) -> String {
    experiment.warnings().into_iter().find(|warning| warning.contains(words)).unwrap_or_default()
}

#[test]
#[ignore = "long"]
fn single_clients_are_not_said_to_move_in_step() {
    for question in ["clients=1", "network=regions clients=2"] {
        assert_eq!(warning(&compare("multi", question), "closed loop"), "", "{question}");
    }
}

#[test]
#[ignore = "long"]
fn a_table_says_what_it_has_run() {
    let expected = [
        "Nodes: n1 in Ireland, n2 in Montreal, n3 in California.",
        "Leader: n1 in Ireland.",
        "Clients: 1 in each of Ireland, Montreal, but none in California. Each sends its next request as soon as it \
         gets a reply.",
        "Reads (Flexible Paxos, phase-2 quorum of 2): the leader replies after a quorum has confirmed its leadership.",
        "Reads (Egalitarian Paxos): each read runs as a command, like a write.",
        "Variant: `flexible` is Multi-Paxos with a thrifty leader, which contacts only a quorum. Choosing a value takes 2 \
         of the 3 nodes, and an election takes 2.",
    ];
    let table = compare("flexible,epaxos", "network=regions clients=2 reads=50 warm_up=1s length=5s").table(false);
    assert!(table.contains(&expected.join("\n")) && table.contains("fewer clients than regions"), "{table}");
    let setup = planned("multi,raft", "nodes=3,5").setup();
    assert!(setup[1].starts_with("Nodes (nodes=5): 5 in the same region"), "{setup:?}");
}

/// The first use of a key needs phase 1, and each client has 200 keys.
#[test]
#[ignore = "long"]
fn a_row_says_if_it_has_reached_no_steady_state() {
    let steady = |protocol, changes: &str| {
        let row =
            row("custom", protocol, &format!("network=regions nodes=5 clients=5 workload.private=true {changes}"));
        let is_steady = row.to_json(false)["points"][0]["steady"].as_bool();
        assert_eq!(row.table(false).contains("No steady state"), is_steady == Some(false), "{protocol}, {changes}");
        is_steady
    };
    assert_eq!(
        [steady("cas", ""), steady("cas", "warm_up=400s"), steady("multi", "")],
        [Some(false), Some(true), Some(true)]
    );
    assert_eq!(steady("cas", "workload.keys=100000"), Some(false), "the keys are cold in both halves");
    assert_eq!(steady("multi", r#"length=10s faults=[["100ms","crash-leader"]]"#), None);
}

/// The store answers about 825 writes per second, so the queue grows slowly.
#[test]
#[ignore = "long"]
fn a_slight_overload_is_no_steady_state() {
    let table = row("custom", "multi", "batch=1 pipeline=1 disk=1ms rate=875 length=5s").table(false);
    assert!(table.contains("No steady state") && !table.contains("Overloaded"), "{table}");
}

#[test]
#[ignore = "long"]
fn a_question_gets_the_latency_of_each_region_and_each_outage() {
    let experiment = row("custom", "multi", &format!("{FILE}:Ireland+Montreal+California clients=3 disk=0ms"));
    // The leader is in Ireland, 72 ms from its nearest follower, and 136 ms from California.
    let regions = &experiment.to_json(false)["points"][0]["regions"];
    let means = ["Ireland", "Montreal", "California"].map(|name| regions[name].as_f64().unwrap());
    assert!(means.iter().zip([72.0, 144.0, 208.0]).all(|(mean, expected)| (mean - expected).abs() < 2.0), "{means:?}");
    assert!(experiment.table(false).contains(&format!("Ireland {:.2}, Montreal {:.2}", means[0], means[1])));
    let figure = experiment.shown.figures.iter().find(|figure| figure.name == "custom-regions").unwrap();
    assert!(matches!(&figure.chart, Chart::Bars(bars) if bars.groups == ["Ireland", "Montreal", "California"]));

    let mut results = planned("multi", r#"rate=100 network.jitter=1ms faults=[["100ms","crash-leader"]]"#);
    results.measure(0..3, &AtomicBool::new(false), &|| {});
    let gaps: Vec<_> = results.points[0].runs.iter().map(|run| format!("{:.2}", run.number(Metric::Gap))).collect();
    let experiment = Experiment::new(scenario("custom").unwrap(), results);
    let table = experiment.table(false);
    assert!(table.contains(&gaps.join(", ")) && table.contains("none for client messages"), "{table}");
    let figure = experiment.shown.figures.iter().find(|figure| figure.name == "custom-gaps").unwrap();
    assert!(matches!(&figure.chart, Chart::Curves(curves) if curves.curves[0].points.len() == 1 + gaps.len()));
}

#[test]
#[ignore = "long"]
fn a_table_has_only_the_notes_that_can_change_which_row_wins() {
    let notes = |protocols, changes: &str| {
        let mut results = planned(protocols, changes);
        results.measure(0..1, &AtomicBool::new(false), &|| {});
        let experiment = Experiment::new(scenario("custom").unwrap(), results);
        let table = experiment.table(false);
        let (shown, hidden): (Vec<_>, Vec<_>) =
            experiment.warnings().into_iter().partition(|note| table.contains(note));
        assert_eq!(table.contains("Minor notes"), !hidden.is_empty());
        [shown.concat(), hidden.concat()]
    };
    let [shown, hidden] = notes("multi,epaxos", "network=regions nodes=5 clients=5 leader=4 workload.private=true");
    assert!(shown.is_empty() && hidden.contains("Ignores leader") && hidden.contains("three syncs"), "{shown}");
    let [shown, _] = notes("multi,epaxos", "network=regions nodes=5 clients=5 reads=90 read=leased length=5s");
    assert!(shown.contains("The fastest clients") && shown.contains("Ignores read"), "{shown}");
    let [shown, _] = notes("multi,epaxos", "clients=5 length=100ms");
    assert!(shown.contains("three syncs"), "Egalitarian Paxos loses here: {shown}");
    let [shown, _] =
        notes("multi,cas", "clients=5 length=100ms batch=1,4 read=leased slow-disk=2:2 disk=0ms costs.written=0");
    assert!(shown.contains("Ignores batch") && shown.contains("Ignores slow-disk"), "{shown}");
}

#[test]
#[ignore = "long"]
fn a_place_without_a_client_gets_no_operations() {
    assert!(number(&row("custom", "multi", &format!("{REGIONS} clients=2 rate=2")), "unanswered") < 1.0);
}

#[test]
#[ignore = "long"]
fn a_place_that_is_named_twice_gets_two_nodes() {
    let nodes = |changes| cells("multi", &format!("{FILE}:{changes}")).map(|mut all| all.remove(0).setting.nodes);
    assert_eq!(nodes("Ireland+Montreal+Montreal").unwrap(), [0, 1, 1]);
    assert_eq!(nodes("Ireland+Montreal+Montreal nodes=3").unwrap(), [0, 1, 1]);
    assert_eq!(nodes("Ireland+Ireland+Montreal+Montreal+Singapore").unwrap(), [0, 0, 1, 1, 2]);
    assert_eq!(nodes("Ireland+Montreal nodes=5").unwrap(), [0, 1, 0, 1, 0]);
    assert!(nodes("Ireland+Montreal+Ireland nodes=5").unwrap_err().contains("locations of 3 nodes"));
    assert!(nodes("Ireland+Montreal+Montreal nodes=5").unwrap_err().contains("locations of 3 nodes"));
}

#[test]
#[ignore = "long"]
fn the_leader_can_be_a_place_or_the_best_node() {
    let leader = |changes: &str| cells("multi", changes).map(|all| all[0].setting.leader);
    for (name, node) in [("4", 4), ("n3", 3), ("US-west-1", 3), ("saopaulo", 5), ("best", 2), ("best clients=[3]", 4)] {
        assert_eq!(leader(&format!("leader={name} {REGIONS}")), Ok(node), "{name}");
    }
    assert_eq!(leader(&format!("leader=california {FILE}")), Ok(3));
    assert_eq!(leader("leader=best slow-node=1:20"), Ok(2));
    assert!(leader(&format!("leader=Singapore {FILE}")).unwrap_err().contains("there is no node in this location"));
    assert!(leader(&format!("leader=Atlantis {FILE}")).unwrap_err().contains("Ireland; Montreal; California"));
    assert!(leader("leader=best nodes=[0,7]").is_err());
}

#[test]
#[ignore = "long"]
fn a_default_that_changes_a_figure_is_named_until_the_user_chooses() {
    let in_step = "batch=1 pipeline=1024 disk=0ms costs.written=0 warm_up=20ms length=40ms clients=200";
    for (question, words, option, chosen) in [
        (&*format!("{REGIONS} clients=10"), "which node", "with leader=2 in Montreal", "leader=1"),
        ("network=5ms slow-node=1:500 clients=3", "which node", "with leader=2", "leader=1"),
        ("network=1ms clients=16 reads=90 length=400ms", "how reads", "with read=leased", "read=confirmed"),
        (in_step, "lockstep", "/s instead of", "workload.arrivals=closed"),
    ] {
        let found = warning(&compare("multi", question), words);
        assert!(found.contains(option), "{question}: {found}");
        assert_eq!(warning(&compare("multi", &format!("{question} {chosen}")), words), "");
    }
    assert_eq!(compare("multi,raft", "rate=2000 length=400ms").warnings(), [""; 0], "no default matters here");
}

/// A read that first waits for the confirmation of earlier reads takes a quarter longer here.
#[test]
#[ignore = "long"]
fn a_confirmed_read_takes_no_longer_than_one_through_the_log() {
    for protocol in ["multi", "raft"] {
        let mean = |read| {
            let changes = format!("{REGIONS} leader=2 pipeline=64 reads=90 read={read}");
            row("custom", protocol, &changes).results.points[0].number(&*paxos_bench::statistic("mean"))
        };
        assert!(mean("confirmed") < 1.02 * mean("logged"), "{protocol}");
    }
}

/// All clients are in California, and the first node is in Ireland.
#[test]
#[ignore = "long"]
fn a_default_that_changes_the_order_is_named() {
    let found = warning(&compare("flexible,epaxos", &format!("{REGIONS} clients=[2] rate=50")), "order of the rows");
    assert!(found.contains("latency falls below that of Egalitarian Paxos with leader=3"), "{found}");
}

#[test]
#[ignore = "long"]
fn a_row_says_if_one_place_makes_most_operations() {
    let found =
        |reads| warning(&row("custom", "multi", &format!("{REGIONS} clients=5 read=leased {reads}")), "they dominate");
    assert!(found("reads=95").contains("% in Ireland") && found("reads=0").is_empty());
}

#[test]
#[ignore = "long"]
fn a_run_is_no_longer_than_its_operations_need() {
    for (protocol, changes, most) in [
        ("epaxos", "clients=50 workload.keys=1000000", 15),
        ("cas", "reads=50", 40),
        ("epaxos", "workload.conflict=10", 80),
        ("multi", "clients=2000", 15),
        ("multi", "reads=100 read=stale", 4),
    ] {
        let length = points("custom", protocol, &format!("network=regions nodes=5 {changes}"))[0].setting.length;
        assert!(length <= most * SECOND, "{protocol}, {changes}: {length}");
    }
}

#[test]
#[ignore = "long"]
fn a_report_draws_the_question_and_lists_nothing_else() {
    let experiment = compare("multi", &format!("{REGIONS} leader=2 rate=20,40"));
    assert_eq!(experiment.shown.figures[0].name, "custom-latency");
    assert_eq!(report(&[experiment], Vec::new(), &[]).lead.len(), 1);
    let figures = compare("multi", "network=5ms clients=10,11").shown.figures;
    assert!(matches!(figures[0].chart, Chart::Curves(_)) && figures[0].svg().contains(">0</text>"));
    let figures = compare("multi", r#"rate=100 faults=[["100ms","crash-leader"]]"#).shown.figures;
    assert_eq!(figures[0].name, "custom-gap");
}
