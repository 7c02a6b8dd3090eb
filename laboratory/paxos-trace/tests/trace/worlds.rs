//! Runs of simulated clusters: the replay makes exactly the recorded choices.

use paxos_basic::Replica;
use paxos_messages::{multi, single};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Bounds, ChoiceOf, Disk, Header, Loopback, Random, Scriptable, World};
use paxos_trace::{Recorder, Run, replay};
use serde::{Serialize, de::DeserializeOwned};

use crate::{fresh, header};

/// Runs a seed, records it, and replays the record. Returns the record and the choices.
fn record_and_replay<P: Scriptable<Message: Serialize + DeserializeOwned>>(
    header: &Header,
    fresh: impl Fn() -> World<P>,
    mut random: Random,
    bounds: &Bounds<P::Request>,
    steps: usize,
) -> (Vec<u8>, Vec<ChoiceOf<P>>) {
    let (mut world, mut path) = (fresh(), Vec::new());
    let mut recorder = Recorder::of_world(Vec::new(), header);
    random.run(&mut world, bounds, &[], steps, &mut path, &mut recorder);
    let record = recorder.finish().unwrap();
    let run = Run::read(record.as_slice()).unwrap();
    assert_eq!((&run.header, run.node), (header, None));
    let replayed = replay(&[run], fresh(), &mut ()).unwrap_or_else(|error| panic!("{error}"));
    assert!(replayed.choices == path, "the replay makes other choices");
    // The worlds themselves can differ, because they also store how much of the bounds is used. This is not part of a
    // run.
    assert!(replayed.world.network() == world.network(), "other messages are in flight");
    assert!(replayed.world.history() == world.history(), "the replay has another history");
    for node in header.quorums.members() {
        assert!(replayed.world.process(node) == world.process(node), "{node} has another state");
    }
    (record, path)
}

fn basic_bounds() -> Bounds<single::Request<String>> {
    let requests = [(1, "a"), (2, "b"), (3, "two words")];
    let requests = requests.map(|(id, value)| (NodeId(id), single::Request::Propose(value.to_owned())));
    let (fires, duplicates, drops, crashes, cuts) = (20, 20, 20, 6, 6);
    let may_crash = NodeSet::first(3);
    Bounds { fires, duplicates, drops, crashes, cuts, may_crash, ..Bounds::requests(requests.to_vec()) }
}

#[test]
fn a_replayed_run_of_basic_paxos_has_the_same_choices() {
    for seed in 0..200 {
        let disk = if seed % 3 == 1 { Disk::AtOnce } else { Disk::Manual };
        let loopback = if seed % 5 == 1 { Loopback::AtOnce } else { Loopback::InFlight };
        let header = Header { disk, loopback, ..header() };
        let fresh = || World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums));
        record_and_replay(&header, fresh, Random::new(seed), &basic_bounds(), 400);
    }
}

#[test]
fn a_replayed_run_of_a_log_has_the_same_choices_with_lost_disks() {
    let mut header = Header::new("multi", 3).unwrap();
    header.options.insert("window".to_owned(), 4);
    let options = paxos_multi::Options { window: 4, retain: 4 };
    let fresh = || World::new(header.setting(), |id| paxos_multi::Replica::<String>::new(id, header.quorums, options));
    let commands = (0..40).map(|n: u8| (NodeId(n % 3 + 1), multi::Request::Propose(format!("c{n}"))));
    let requests = Bounds { ahead: 8, may_crash: NodeSet::first(3), ..Bounds::requests(commands.collect()) };
    let bounds = Bounds { fires: 10_000, duplicates: 50, drops: 50, crashes: 10, losses: 1, cuts: 50, ..requests };
    let mut lost = 0;
    for seed in 0..40 {
        let (_, path) = record_and_replay(&header, fresh, Random::new(seed).ticking(), &bounds, 1_500);
        lost += path.iter().filter(|choice| matches!(choice, paxos_sim::Choice::Lose(_))).count();
    }
    assert!(0 < lost, "some disk was lost");
}

#[test]
fn a_changed_record_is_refused() {
    let (record, _) = record_and_replay(&header(), fresh, Random::new(1), &basic_bounds(), 400);
    let text = String::from_utf8(record).unwrap();
    let said = |text: String| {
        let run = Run::read(text.as_bytes()).map_err(|error| error.to_string());
        run.and_then(|run| replay(&[run], fresh(), &mut ()).map_err(|error| error.to_string())).unwrap_err()
    };
    let without = |what: &str| {
        let mut left: Vec<&str> = text.lines().collect();
        let found = left.iter().position(|line| line.contains(what)).expect(what);
        left.remove(found);
        left.join("\n") + "\n"
    };
    let lines: Vec<&str> = text.lines().collect();
    let copied = lines.iter().position(|line| line.contains("\"ev\":\"duplicated\"")).expect("a message is duplicated");
    let other = |line: &&&str| line.contains("\"ev\":\"duplicated\"") && !line.contains(&lines[copied][20..]);
    let other = lines.iter().find(other).expect("another message is duplicated");
    let another_copied = [&lines[..copied], &[other], &lines[copied + 1..]].concat().join("\n");
    for (touched, expected) in [
        (another_copied, "was duplicated, but another message is received"),
        (without("\"ev\":\"meta\""), "line 1: expected a `meta` line"),
        (without("\"ev\":\"synced\""), "but n2 has not sent this message yet"),
        (without("\"ev\":\"request\""), "fires, but n2 has not set it"),
        (text.replacen("Round b1.", "Round b7.", 1), "but \"Round b1."),
        (text.replacen("paxos-run/1", "paxos-run/2", 1), "line 1: invalid format \"paxos-run/2\""),
        (text.replacen("\"ev\":\"synced\"", "\"ev\":\"sunk\"", 1), "unknown event \"sunk\""),
        (text.replacen("\"n3\"],", "\"n4\"],", 1), "expected n1 to n3"),
        (text.replacen("{\"ev\":\"start\"", "", 1), "line 2: "),
        (String::new(), "the run is empty"),
    ] {
        let found = said(touched);
        assert!(found.contains(expected), "{found:?} does not say {expected:?}");
    }
}
