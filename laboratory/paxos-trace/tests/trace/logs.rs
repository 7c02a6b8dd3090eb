//! Runs of logs: what their drawings show, and the spellings of their messages.

use std::fs;

use paxos_multi::Replica;
use paxos_sim::{Header, Script, World, golden};
use paxos_trace::{Recorder, Run, SpaceTime, replay};

const ELECTED: &str = "nodes 3\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\n";
const BEAT: &str = "fire n1 Heartbeat\nstabilize\n";

fn multi(header: &Header) -> World<Replica<String>> {
    World::new(header.setting(), |id| Replica::new(id, header.quorums, Default::default()))
}

fn raft(header: &Header) -> World<paxos_raft::Replica<String>> {
    World::new(header.setting(), |id| paxos_raft::Replica::new(id, header.quorums, Default::default()))
}

/// The visible lines of each label, in the drawing of these commands after the election of n1.
fn labels(protocol: &str, commands: &str) -> Vec<Vec<String>> {
    let script = Script::parse(&format!("protocol {protocol}\n{ELECTED}{commands}")).unwrap();
    let svg = if protocol == "raft" {
        let mut drawing = SpaceTime::with_votes(script.header.quorums, true);
        script.replay(raft(&script.header), &mut drawing).unwrap();
        drawing.finish()
    } else {
        let mut drawing = SpaceTime::with_votes(script.header.quorums, true);
        script.replay(multi(&script.header), &mut drawing).unwrap();
        drawing.finish()
    };
    let visible = |label: &str| {
        let parts = label.split('<').filter_map(|part| part.split_once('>'));
        parts.filter(|(tag, text)| *tag != "title" && !text.is_empty()).map(|(_, text)| text.to_owned()).collect()
    };
    svg.lines().filter(|line| line.starts_with("<text")).map(visible).collect()
}

fn count(protocol: &str, commands: &str, words: &str) -> usize {
    labels(protocol, commands).iter().filter(|lines| lines.join(" ").contains(words)).count()
}

#[test]
fn only_heartbeats_with_an_effect_are_drawn() {
    for protocol in ["multi", "raft"] {
        let heartbeats = |commands: &str| count(protocol, commands, "everywhere");
        let learned = format!("request n1 propose a\nstabilize\n{BEAT}");
        assert_eq!(heartbeats(""), 0, "{protocol}");
        assert_eq!(heartbeats(&learned), 2, "{protocol}: each follower learns `a`");
        let read = format!("{learned}request n1 read 1\nstabilize\n");
        assert_eq!(count(protocol, &read, "round 1"), 4, "{protocol}: two questions and two answers");
        // Heartbeats arrive, are lost, and stay in flight.
        let idle = format!("{read}{BEAT}cut n1 n2\nfire n1 Heartbeat");
        assert_eq!(count(protocol, &idle, "round"), count(protocol, &read, "round"), "{protocol}");
        assert_eq!(count(protocol, &idle, "are left out"), 1, "{protocol}");
    }
}

#[test]
fn a_heartbeat_that_ends_a_leadership_is_drawn() {
    let rival = "cut n1\nrequest n2 campaign\nstabilize\nheal\n";
    assert_eq!(count("multi", &format!("{rival}{BEAT}"), "Heartbeat b1.1"), 2, "n2 and n3 refuse it");
    assert_eq!(count("multi", &format!("{rival}fire n2 Heartbeat\nstabilize"), "Heartbeat b1.2"), 1, "n1 follows it");
}

#[test]
fn a_fetch_for_a_hole_names_no_snapshot() {
    let hole = format!("request n1 propose a\ndrop n1 n3 Accept\nrequest n1 propose b\nstabilize\n{BEAT}{BEAT}");
    assert_eq!(count("multi", &hole, "snapshot"), 0);
    assert_eq!(count("multi", &hole, "Fetch from s0, has the value of s1"), 1);
}

#[test]
fn a_long_label_continues_in_the_next_lines() {
    let value = "é".repeat(200);
    let labels = labels("multi", &format!("request n1 propose {value}\nstabilize"));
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
    let short = |text: &str| text.replace("chosen below s", "chosen s");
    let text =
        format!("protocol multi\n{ELECTED}request n1 propose a\ndeliver n1 n2 Accept b1.1 s0 a, chosen below s0\n");
    let script = Script::parse(&text).unwrap();
    let (fresh, mut recorder) = (|| multi(&script.header), Recorder::of_world(Vec::new(), &script.header));
    let long = script.replay(fresh(), &mut recorder).unwrap();
    assert!(Script::parse(&short(&text)).unwrap().replay(fresh(), &mut ()).unwrap().world == long.world);

    let run = short(&String::from_utf8(recorder.finish().unwrap()).unwrap());
    assert!(replay(&[Run::read(run.as_bytes()).unwrap()], fresh(), &mut ()).unwrap().world == long.world);

    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("short.script"), short(&long.text)).unwrap();
    assert_eq!(golden(folder.path(), multi), 1);
}

/// A script in which n3 has the value of s1 and fetches s0. It ends with `command`, while the `Fetch` is in flight.
fn fetching(command: &str) -> Script {
    let hole = "request n1 propose a\ndrop n1 n3 Accept\nrequest n1 propose b\nstabilize\n";
    let heartbeat = "fire n1 Heartbeat\ndeliver n1 n3 Heartbeat\n";
    Script::parse(&format!("protocol multi\n{ELECTED}{hole}{heartbeat}{command}\n")).unwrap()
}

#[test]
fn a_saved_command_selects_a_fetch_by_zero_bytes_of_a_snapshot() {
    for verb in ["deliver", "duplicate", "drop"] {
        let world_after = |has: &str| {
            let script = fetching(&format!("{verb} n3 n1 Fetch from s0, has {has}"));
            script.replay(multi(&script.header), &mut ()).map(|replayed| replayed.world)
        };
        let expected = world_after("the value of s1").unwrap();
        assert!(world_after("0 bytes of the snapshot to s1").unwrap() == expected, "{verb}");
        assert!(world_after("0 bytes").unwrap() == expected, "{verb}: the start of the text is enough");
        assert!(world_after("0 bytes of the snapshot to s2").is_err(), "{verb}: the slot must match");
    }
}

#[test]
fn a_golden_script_may_show_a_fetch_with_zero_bytes_of_a_snapshot() {
    let script = fetching("stabilize");
    let replayed = script.replay(multi(&script.header), &mut ()).unwrap().text;
    let saved = replayed.replace("has the value of s1", "has 0 bytes of the snapshot to s1");
    assert_ne!(saved, replayed);

    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("long.script"), &saved).unwrap();
    fs::write(folder.path().join("short.script"), saved.replace("chosen below s", "chosen s")).unwrap();
    assert_eq!(golden(folder.path(), multi), 2);
}
