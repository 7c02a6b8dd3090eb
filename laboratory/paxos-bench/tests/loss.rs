//! What simulated links do to messages: they carry them in frames, and can lose or delay them.

mod common;

use common::{usual, valid};
use paxos_bench::{
    Backend, Cell, Effort, Metric, Question, Run, SECOND, Setting, Timing, contender, percentile, scenario,
};

fn run(name: &str, setting: &Setting) -> Run {
    Run::new(setting, 1, &valid(name, setting, 1))
}

/// The points of Multi-Paxos for these options.
fn cells(changes: &str, faults: Option<&str>) -> Result<Vec<Cell>, String> {
    let changes: Vec<_> = changes.split_whitespace().map(String::from).collect();
    let (custom, faults) = (scenario("custom").unwrap(), faults.map(|lines| ("faults".into(), lines.into())));
    Question::new(&changes, faults)?.points(custom, custom.cells_of(Effort::Quick, &[contender("multi").unwrap()]))
}

fn setting(changes: &str, faults: Option<&str>) -> Setting {
    cells(changes, faults).unwrap().remove(0).setting
}

/// The answers of a batch arrive together, so the next 40 requests share a slot: four messages and three syncs.
#[test]
fn requests_that_arrive_together_share_their_messages_and_syncs() {
    for (name, pipeline) in [("multi", 4), ("multi", 64), ("raft", 64), ("stubborn", 64)] {
        let run = run(name, &setting(&format!("pipeline={pipeline} network=1ms warm_up=20ms length=100ms"), None));
        let [messages, syncs] = [Metric::Messages, Metric::Syncs].map(|metric| 40.0 * run.number(metric));
        assert!((3.5..5.0).contains(&messages) && (2.5..3.5).contains(&syncs), "{name}: {messages}, {syncs}");
    }
}

#[test]
fn a_leader_waits_for_its_best_link() {
    for (changes, faults, milliseconds) in [
        ("delay=1-2:5ms", "", 4.0),
        ("delay=2-1:5ms delay=1-3:3ms", "", 10.0),
        ("delay=1-3:1ms delay=5ms", "", 6.0),
        ("delay=1-2:5ms loss=1-3:100", "", 14.0),
        ("delay=1-2:5ms loss=2-3:100", "", 4.0),
        ("", "0s delay 1 2 5ms\n0s loss n3 n1 100%", 14.0),
        ("", "0s delay 5ms\n20ms delay 0", 4.0),
        ("delay=2ms", "0s delay 5ms\n0s loss 100\n20ms heal", 8.0),
    ] {
        let setting = usual(&format!("network=1ms clients=1 length=200ms {changes}")).failing(faults).unwrap();
        let median = percentile(50.0)(&[&run("multi", &setting)]);
        assert!((median - milliseconds).abs() < 0.1, "{changes} {faults}: {median}");
    }
}

/// An acceptor of CASPaxos answers each message that arrives.
#[test]
fn a_link_loses_its_percentage() {
    let run = run("cas", &usual("network=1ms clients=4 workload.ask=1 workload.private=true loss=1-2:20"));
    let arrived = run.did.traffic[1].messages() as f64 / run.did.traffic[2].messages() as f64;
    assert!((0.76..0.84).contains(&arrived), "{arrived}");
}

#[test]
fn the_times_follow_the_links() {
    let far = setting("delay=100ms", None);
    assert!(far.timing == Timing::WAN && 10 * SECOND <= far.length);
    assert_eq!(setting("", Some("100ms delay 1 2 1s")).timing, Timing::LAN, "a fault meets the usual timeouts");
    assert!(2 * SECOND <= setting("loss=0.1", None).length);
    assert!(setting("delay=1-2:10s", None).length < 10 * SECOND, "the other links allow very many operations");
    assert!(200 < setting("rate=1000 delay=1-2:100ms", None).workload.clients);
}

#[test]
fn impossible_links_are_refused_with_a_reason() {
    for (changes, faults, why) in [
        ("loss=101", None, "from 0 to 100"),
        ("loss=NaN", None, "from 0 to 100"),
        ("delay=5", None, "such as 20ms"),
        ("loss=2:5", None, "such as 1-2"),
        ("loss=2-2:5", None, "different nodes"),
        ("delay=1-4:5ms", None, "existing nodes"),
        ("loss=1-2:5 loss=2-1:7", None, "twice"),
        ("", Some("1ms loss 1 4 5"), "a node from 1 to 3"),
        ("", Some("1ms loss 1 2"), "loss [N M] PERCENT"),
        ("", Some("1ms delay 1 2 5"), "line 1: expected a time"),
    ] {
        let found = cells(changes, faults).unwrap_err();
        assert!(found.contains(why), "{found}");
    }
    for (changes, faults) in [("loss=1,5 loss=1-2:0", None), ("", Some("1ms delay 1 2 5ms"))] {
        for cell in cells(changes, faults).unwrap() {
            assert!(Backend::Threads.can(&cell).unwrap_err().contains("cannot apply"));
        }
    }
}

#[test]
fn settings_are_stored_with_their_links_and_as_before_without_them() {
    for setting in [setting("loss=0.1 delay=3-1:1234567ns", Some("1ms loss 1 2 5")), Setting::default()] {
        let text = serde_json::to_string(&setting).unwrap();
        assert_eq!(text.contains("links"), !setting.links.is_empty());
        assert_eq!(serde_json::from_str::<Setting>(&text).unwrap(), setting);
    }
}
