//! Tests replaying the recordings of simulated clusters (*worlds*). A replay must reproduce exactly the recorded
//! *choices*: which message is delivered, which timer fires, which node crashes, and so on.

use paxos_basic::Replica;
use paxos_messages::{Tunable as _, Tuning, multi, single};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Bounds, ChoiceOf, Disk, Header, Loopback, Random, Scriptable, World};
use paxos_trace::{Recorder, Run, replay};
use serde::{Serialize, de::DeserializeOwned};

use crate::{basic_header, basic_world};

/// Records a random run, and asserts that replaying it reproduces that run. Returns the recording and the run's
/// choices.
fn record_and_replay<P: Scriptable<Message: Serialize + DeserializeOwned>>(
    header: &Header,
    new_world: impl Fn() -> World<P>,
    mut scheduler: Random,
    bounds: &Bounds<P::Request>,
    max_steps: usize,
) -> (Vec<u8>, Vec<ChoiceOf<P>>) {
    let mut world = new_world();
    let mut choices = Vec::new();
    let mut recorder = Recorder::of_world(Vec::new(), header);
    scheduler.run(&mut world, bounds, &[], max_steps, &mut choices, &mut recorder);
    let recording = recorder.finish().unwrap();

    let run = Run::read(recording.as_slice()).unwrap();
    assert_eq!((&run.header, run.node), (header, None));
    let replayed = replay(&[run], new_world(), &mut ()).unwrap_or_else(|error| panic!("{error}"));
    assert!(replayed.choices == choices, "the replay makes other choices");

    // Compare the worlds part by part, because a world also tracks how much of its bounds it has used, which isn't part
    // of a recording.
    assert!(replayed.world.network() == world.network(), "other messages are in flight");
    assert!(replayed.world.history() == world.history(), "the replay has another history");
    for node in header.quorums.members() {
        assert!(replayed.world.process(node) == world.process(node), "{node} has another state");
    }

    (recording, choices)
}

fn basic_bounds() -> Bounds<single::Request<String>> {
    let requests = [(1, "a"), (2, "b"), (3, "two words")];
    let requests = requests.map(|(id, value)| (NodeId(id), single::Request::Propose(value.to_owned())));
    Bounds {
        fires: 20,
        duplicates: 20,
        drops: 20,
        crashes: 6,
        cuts: 6,
        may_crash: NodeSet::first(3),
        ..Bounds::requests(requests.to_vec())
    }
}

#[test]
fn replaying_basic_paxos_reproduces_its_choices() {
    for seed in 0..200 {
        // Vary the disk and loopback modes, so that the seeds cover all four combinations.
        let disk = if seed % 3 == 1 { Disk::AtOnce } else { Disk::Manual };
        let loopback = if seed % 5 == 1 { Loopback::AtOnce } else { Loopback::InFlight };
        let header = Header { disk, loopback, ..basic_header() };
        let new_world = || World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums));
        record_and_replay(&header, new_world, Random::new(seed), &basic_bounds(), 400);
    }
}

#[test]
fn replaying_a_log_with_lost_disks_reproduces_its_choices() {
    let mut header = Header::new("multi", 3).unwrap();
    header.options.insert("window".to_owned(), 4);
    let options = paxos_multi::Options { window: 4, retain: 4 };
    let new_world = || {
        World::new(header.setting(), |id| {
            paxos_multi::Replica::<String>::new(id, header.quorums, options).tuned(Tuning::NONE)
        })
    };

    let commands = (0..40).map(|number: u8| (NodeId(number % 3 + 1), multi::Request::Propose(format!("c{number}"))));
    let base_bounds = Bounds { ahead: 8, may_crash: NodeSet::first(3), ..Bounds::requests(commands.collect()) };
    let bounds = Bounds { fires: 10_000, duplicates: 50, drops: 50, crashes: 10, losses: 1, cuts: 50, ..base_bounds };

    let mut lost_disks = 0;
    for seed in 0..40 {
        let (_, choices) = record_and_replay(&header, new_world, Random::new(seed).ticking(), &bounds, 1_500);
        lost_disks += choices.iter().filter(|choice| matches!(choice, paxos_sim::Choice::Lose(_))).count();
    }
    assert!(lost_disks > 0, "some disk was lost");
}

#[test]
fn a_modified_recording_is_rejected() {
    let (recording, _) = record_and_replay(&basic_header(), basic_world, Random::new(1), &basic_bounds(), 400);
    let text = String::from_utf8(recording).unwrap();

    let replay_error = |text: String| {
        let run = Run::read(text.as_bytes()).map_err(|error| error.to_string());
        run.and_then(|run| replay(&[run], basic_world(), &mut ()).map_err(|error| error.to_string())).unwrap_err()
    };
    let without_first_line_containing = |needle: &str| {
        let mut lines: Vec<&str> = text.lines().collect();
        let index = lines.iter().position(|line| line.contains(needle)).expect(needle);
        lines.remove(index);
        lines.join("\n") + "\n"
    };

    // Replace the first `duplicated` event with one for a different message.
    let mut lines: Vec<&str> = text.lines().collect();
    let is_duplicate = |line: &str| line.contains("\"ev\":\"duplicated\"");
    let first_index = lines.iter().position(|line| is_duplicate(line)).expect("a message is duplicated");
    let first_details = &lines[first_index][20..];
    let other_index = lines.iter().position(|line| is_duplicate(line) && !line.contains(first_details));
    lines[first_index] = lines[other_index.expect("another message is duplicated")];
    let with_wrong_duplicate = lines.join("\n");

    for (modified, expected) in [
        (with_wrong_duplicate, "was duplicated, but another message is received"),
        (without_first_line_containing("\"ev\":\"meta\""), "line 1: expected a `meta` line"),
        (without_first_line_containing("\"ev\":\"synced\""), "but n2 has not sent this message yet"),
        (without_first_line_containing("\"ev\":\"request\""), "fires, but n2 has not set it"),
        (text.replacen("Round b1.", "Round b7.", 1), "but \"Round b1."),
        (text.replacen("paxos-run/1", "paxos-run/2", 1), "line 1: invalid format \"paxos-run/2\""),
        (text.replacen("\"ev\":\"synced\"", "\"ev\":\"sunk\"", 1), "unknown event \"sunk\""),
        (text.replacen("\"n3\"],", "\"n4\"],", 1), "expected n1 to n3"),
        (text.replacen("{\"ev\":\"start\"", "", 1), "line 2: "),
        (String::new(), "the run is empty"),
    ] {
        let error = replay_error(modified);
        assert!(error.contains(expected), "{error:?} does not say {expected:?}");
    }
}
