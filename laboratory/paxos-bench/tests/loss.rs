//! Tests the simulator's network links: messages that are sent together share a frame, and the `loss` and `delay`
//! settings drop or delay them.

mod common;

use common::{setting_with, simulate_checked};
use paxos_bench::{
    Backend, Cell, Effort, Metric, Question, Run, SECOND, Setting, Timing, contender, percentile, scenario,
};

/// Simulates one run, checks it, and computes its metrics.
fn measure(protocol: &str, setting: &Setting) -> Run {
    Run::new(setting, 1, &simulate_checked(protocol, setting, 1))
}

/// Returns the Multi-Paxos points of the `custom` scenario, after applying the space-separated `changes` and an
/// optional fault schedule. Each point is one combination of settings.
fn custom_points(changes: &str, faults: Option<&str>) -> Result<Vec<Cell>, String> {
    let changes: Vec<_> = changes.split_whitespace().map(String::from).collect();
    let custom = scenario("custom").unwrap();
    let faults = faults.map(|lines| ("faults".into(), lines.into()));

    let default_cells = custom.cells_of(Effort::Quick, &[contender("multi").unwrap()]);
    Question::new(&changes, faults)?.points(custom, default_cells)
}

/// Returns the first point's setting. Unlike with `setting_with`, the timeouts and the run's length are adapted as in
/// the `bench` command.
fn custom_setting(changes: &str, faults: Option<&str>) -> Setting {
    custom_points(changes, faults).unwrap().remove(0).setting
}

/// The 40 clients receive their responses together, so their next requests share one slot, which costs four messages
/// and three syncs.
#[test]
fn requests_that_arrive_together_share_their_messages_and_syncs() {
    for (protocol, pipeline) in [("multi", 4), ("multi", 64), ("raft", 64), ("stubborn", 64)] {
        let setting = custom_setting(&format!("pipeline={pipeline} network=1ms warm_up=20ms length=100ms"), None);
        let run = measure(protocol, &setting);

        let operations_per_slot = 40.0;
        let [messages, syncs] =
            [Metric::Messages, Metric::Syncs].map(|metric| operations_per_slot * run.number(metric));
        assert!((3.5..5.0).contains(&messages) && (2.5..3.5).contains(&syncs), "{protocol}: {messages}, {syncs}");
    }
}

/// A write takes a 2 ms round trip to the leader, n1, plus the round trip to its fastest reachable follower.
#[test]
fn leader_waits_only_for_its_fastest_link() {
    for (changes, faults, expected_ms) in [
        ("delay=1-2:5ms", "", 4.0),
        ("delay=2-1:5ms delay=1-3:3ms", "", 10.0),
        ("delay=1-3:1ms delay=5ms", "", 6.0),
        ("delay=1-2:5ms loss=1-3:100", "", 14.0),
        ("delay=1-2:5ms loss=2-3:100", "", 4.0),
        ("", "0s delay 1 2 5ms\n0s loss n3 n1 100%", 14.0),
        ("", "0s delay 5ms\n20ms delay 0", 4.0),
        ("delay=2ms", "0s delay 5ms\n0s loss 100\n20ms heal", 8.0),
    ] {
        let setting = setting_with(&format!("network=1ms clients=1 length=200ms {changes}")).failing(faults).unwrap();
        let run = measure("multi", &setting);

        let median_ms = percentile(50.0)(&[&run]);
        assert!((median_ms - expected_ms).abs() < 0.1, "{changes} {faults}: {median_ms}");
    }
}

/// A CASPaxos acceptor replies to every message that it receives, so the replies from n2 and n3 show how many messages
/// reached each of them.
#[test]
fn link_drops_the_configured_percentage() {
    let run = measure("cas", &setting_with("network=1ms clients=4 workload.ask=1 workload.private=true loss=1-2:20"));

    let [n2_replies, n3_replies] = [1, 2].map(|index| run.did.traffic[index].messages() as f64);
    let delivered_fraction = n2_replies / n3_replies;
    assert!((0.76..0.84).contains(&delivered_fraction), "{delivered_fraction}");
}

#[test]
fn timeouts_and_run_length_adapt_to_the_links() {
    let high_delay = custom_setting("delay=100ms", None);
    assert!(high_delay.timing == Timing::WAN && high_delay.length >= 4 * SECOND, "20 round trips");
    assert_eq!(custom_setting("", Some("100ms delay 1 2 1s")).timing, Timing::LAN, "a fault meets the usual timeouts");

    assert!(custom_setting("loss=0.1", None).length >= 2 * SECOND);
    assert!(custom_setting("delay=1-2:10s", None).length < 10 * SECOND, "the other links allow very many operations");
    assert!(custom_setting("rate=1000 delay=1-2:100ms", None).workload.clients > 200);
}

#[test]
fn invalid_link_settings_are_rejected_with_a_reason() {
    for (changes, faults, expected_message) in [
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
        let error = custom_points(changes, faults).unwrap_err();
        assert!(error.contains(expected_message), "{error}");
    }

    // Only the simulator can drop or delay messages.
    for (changes, faults) in [("loss=1,5 loss=1-2:0", None), ("", Some("1ms delay 1 2 5ms"))] {
        for cell in custom_points(changes, faults).unwrap() {
            assert!(Backend::Threads.can(&cell).unwrap_err().contains("cannot apply"));
        }
    }
}

#[test]
fn links_are_serialised_only_when_there_are_any() {
    for setting in [custom_setting("loss=0.1 delay=3-1:1234567ns", Some("1ms loss 1 2 5")), Setting::default()] {
        let json = serde_json::to_string(&setting).unwrap();
        assert_eq!(json.contains("links"), !setting.links.is_empty());
        assert_eq!(serde_json::from_str::<Setting>(&json).unwrap(), setting);
    }
}
