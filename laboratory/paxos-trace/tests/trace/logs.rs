//! Tests runs of replicated logs (Multi-Paxos and Raft), written as scripts for a simulated cluster. The tests check
//! what their diagrams show, and that scripts and recordings may spell some messages in two ways.

use std::fs;

use paxos_multi::{Replica, Tunable as _, Tuning};
use paxos_sim::{Header, Script, World, golden};
use paxos_trace::{Recorder, Run, SpaceTime, replay};

/// Script lines that set up three nodes and elect n1.
const ELECT_N1: &str = "nodes 3\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\n";
/// Script lines that make n1 send a heartbeat and deliver all resulting messages.
const HEARTBEAT: &str = "fire n1 Heartbeat\nstabilize\n";

fn multi_world(header: &Header) -> World<Replica<String>> {
    World::new(header.setting(), |id| Replica::new(id, header.quorums, Default::default()).tuned(Tuning::NONE))
}

fn raft_world(header: &Header) -> World<paxos_raft::Replica<String>> {
    World::new(header.setting(), |id| {
        paxos_raft::Replica::new(id, header.quorums, Default::default()).tuned(Tuning::NONE)
    })
}

/// Elects n1, runs `commands` and draws the run. Returns the visible lines of each label in the diagram.
fn diagram_labels(protocol: &str, commands: &str) -> Vec<Vec<String>> {
    let script = Script::parse(&format!("protocol {protocol}\n{ELECT_N1}{commands}")).unwrap();
    let svg = if protocol == "raft" {
        let mut diagram = SpaceTime::with_votes(script.header.quorums, true);
        script.replay(raft_world(&script.header), &mut diagram).unwrap();
        diagram.finish()
    } else {
        let mut diagram = SpaceTime::with_votes(script.header.quorums, true);
        script.replay(multi_world(&script.header), &mut diagram).unwrap();
        diagram.finish()
    };

    svg.lines().filter(|line| line.starts_with("<text")).map(visible_lines).collect()
}

/// Returns the lines of text in an SVG `<text>` element, except for its `<title>`, which isn't drawn.
fn visible_lines(element: &str) -> Vec<String> {
    let tags_and_texts = element.split('<').filter_map(|part| part.split_once('>'));
    let visible = tags_and_texts.filter(|(tag, text)| *tag != "title" && !text.is_empty());
    visible.map(|(_, text)| text.to_owned()).collect()
}

/// Counts the labels that contain `needle` in the diagram for `commands`.
fn count_labels(protocol: &str, commands: &str, needle: &str) -> usize {
    diagram_labels(protocol, commands).iter().filter(|lines| lines.join(" ").contains(needle)).count()
}

#[test]
fn only_heartbeats_with_an_effect_are_drawn() {
    for protocol in ["multi", "raft"] {
        // The word "everywhere" identifies a heartbeat's label.
        let count_heartbeats = |commands: &str| count_labels(protocol, commands, "everywhere");
        let propose_and_learn = format!("request n1 propose a\nstabilize\n{HEARTBEAT}");
        assert_eq!(count_heartbeats(""), 0, "{protocol}");
        assert_eq!(count_heartbeats(&propose_and_learn), 2, "{protocol}: each follower learns `a`");

        let with_read = format!("{propose_and_learn}request n1 read 1\nstabilize\n");
        assert_eq!(count_labels(protocol, &with_read, "round 1"), 4, "{protocol}: two questions and two answers");

        // Routine heartbeats are omitted whether they arrive, are lost or stay in flight.
        let with_idle_heartbeats = format!("{with_read}{HEARTBEAT}cut n1 n2\nfire n1 Heartbeat");
        assert_eq!(
            count_labels(protocol, &with_idle_heartbeats, "round"),
            count_labels(protocol, &with_read, "round"),
            "{protocol}"
        );
        assert_eq!(count_labels(protocol, &with_idle_heartbeats, "are left out"), 1, "{protocol}");
    }
}

#[test]
fn a_heartbeat_that_deposes_a_leader_is_drawn() {
    let elect_rival = "cut n1\nrequest n2 campaign\nstabilize\nheal\n";

    let old_leader_heartbeat = format!("{elect_rival}{HEARTBEAT}");
    assert_eq!(count_labels("multi", &old_leader_heartbeat, "Heartbeat b1.1"), 2, "n2 and n3 refuse it");

    let new_leader_heartbeat = format!("{elect_rival}fire n2 Heartbeat\nstabilize");
    assert_eq!(count_labels("multi", &new_leader_heartbeat, "Heartbeat b1.2"), 1, "n1 follows it");
}

#[test]
fn a_fetch_for_a_gap_does_not_mention_a_snapshot() {
    let create_gap =
        format!("request n1 propose a\ndrop n1 n3 Accept\nrequest n1 propose b\nstabilize\n{HEARTBEAT}{HEARTBEAT}");
    assert_eq!(count_labels("multi", &create_gap, "snapshot"), 0);
    assert_eq!(count_labels("multi", &create_gap, "Fetch from s0, has the value of s1"), 1);
}

#[test]
fn a_long_label_wraps_onto_several_lines() {
    let value = "é".repeat(200);
    let labels = diagram_labels("multi", &format!("request n1 propose {value}\nstabilize"));

    let accepts: Vec<_> = labels.iter().filter(|lines| lines[0].starts_with("Accept ")).collect();
    assert_eq!(accepts.len(), 3);
    for lines in accepts {
        assert_eq!(lines.concat().replace(' ', ""), format!("Acceptb1.1s0{value},chosenbelows0"));
        assert!(lines.iter().all(|line| line.chars().count() < 40), "{lines:?}");
        assert!(lines.last().unwrap().ends_with("chosen below s0"), "{lines:?}");
    }
}

#[test]
fn scripts_and_runs_with_the_short_spelling_give_the_same_world() {
    let shorten = |text: &str| text.replace("chosen below s", "chosen s");
    let text =
        format!("protocol multi\n{ELECT_N1}request n1 propose a\ndeliver n1 n2 Accept b1.1 s0 a, chosen below s0\n");
    let script = Script::parse(&text).unwrap();

    let new_world = || multi_world(&script.header);
    let mut recorder = Recorder::of_world(Vec::new(), &script.header);
    let original = script.replay(new_world(), &mut recorder).unwrap();

    let short_script = Script::parse(&shorten(&text)).unwrap();
    assert!(short_script.replay(new_world(), &mut ()).unwrap().world == original.world);

    let short_recording = shorten(&String::from_utf8(recorder.finish().unwrap()).unwrap());
    let short_run = Run::read(short_recording.as_bytes()).unwrap();
    assert!(replay(&[short_run], new_world(), &mut ()).unwrap().world == original.world);

    // `golden` replays the scripts in a directory, checks their text and returns how many there are.
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("short.script"), shorten(&original.text)).unwrap();
    assert_eq!(golden(directory.path(), multi_world), 1);
}

/// Returns a script in which n3 has the value of s1 and fetches s0. It ends with `command`, which runs while the
/// `Fetch` is in flight.
fn script_with_pending_fetch(command: &str) -> Script {
    let create_gap = "request n1 propose a\ndrop n1 n3 Accept\nrequest n1 propose b\nstabilize\n";
    let heartbeat = "fire n1 Heartbeat\ndeliver n1 n3 Heartbeat\n";
    Script::parse(&format!("protocol multi\n{ELECT_N1}{create_gap}{heartbeat}{command}\n")).unwrap()
}

#[test]
fn a_command_can_select_a_fetch_by_its_zero_byte_snapshot_spelling() {
    for verb in ["deliver", "duplicate", "drop"] {
        let world_after = |spelling: &str| {
            let script = script_with_pending_fetch(&format!("{verb} n3 n1 Fetch from s0, has {spelling}"));
            script.replay(multi_world(&script.header), &mut ()).map(|replayed| replayed.world)
        };

        let expected = world_after("the value of s1").unwrap();
        assert!(world_after("0 bytes of the snapshot to s1").unwrap() == expected, "{verb}");
        assert!(world_after("0 bytes").unwrap() == expected, "{verb}: the start of the text is enough");
        assert!(world_after("0 bytes of the snapshot to s2").is_err(), "{verb}: the slot must match");
    }
}

#[test]
fn a_golden_script_may_use_the_zero_byte_snapshot_spelling() {
    let script = script_with_pending_fetch("stabilize");
    let replayed = script.replay(multi_world(&script.header), &mut ()).unwrap().text;
    let saved = replayed.replace("has the value of s1", "has 0 bytes of the snapshot to s1");
    assert_ne!(saved, replayed);

    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("long.script"), &saved).unwrap();
    fs::write(directory.path().join("short.script"), saved.replace("chosen below s", "chosen s")).unwrap();
    assert_eq!(golden(directory.path(), multi_world), 2);
}
