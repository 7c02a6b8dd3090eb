//! Golden tests for the output formats: the same run must always produce byte-identical files. To regenerate the
//! expected files in the repository, run `UPDATE_GOLDEN=1 cargo test -p paxos-trace` and review the diff. The tests
//! that [`rust_test`] generates are compiled and run by the `paxos-cli` tests.

use std::{env, fs, path::Path};

use paxos_basic::Replica;
use paxos_messages::single::Request;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Choice, Header, Script, World, write_path};
use paxos_trace::{Mermaid, Recorder, Run, SpaceTime, replay, rust_test};

use crate::{basic_header, basic_world};

/// Records the example run for the diagrams. It includes a lost message, a duplicated message, a crash, a promise that
/// survives the crash, a link that is cut and restored, and a decision.
fn record_example_run() -> Vec<u8> {
    let mut recorder = Recorder::of_world(Vec::new(), &basic_header());
    let script = Script::parse(include_str!("../forms/story.script")).unwrap();
    script.replay(basic_world(), &mut recorder).unwrap();
    recorder.finish().unwrap()
}

/// Asserts that `text` matches the golden file `name`, after overwriting that file if `UPDATE_GOLDEN` is set.
fn assert_matches_golden(name: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(name);
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, text).unwrap();
    }
    let expected = fs::read_to_string(&path).unwrap_or_default();
    assert!(expected == text, "{name} differs from the current output: to write it again, set UPDATE_GOLDEN=1");
}

#[test]
fn every_output_format_matches_its_golden_file() {
    let recording = record_example_run();
    assert_matches_golden("forms/story.run", std::str::from_utf8(&recording).unwrap());

    let mut mermaid = Mermaid::new(NodeSet::first(3));
    let mut space_time = SpaceTime::new(NodeSet::first(3));
    let run = Run::read(recording.as_slice()).unwrap();
    let replayed = replay(std::slice::from_ref(&run), basic_world(), &mut mermaid).unwrap();
    replay(&[run], basic_world(), &mut space_time).unwrap();

    assert_matches_golden("forms/story.mmd", &mermaid.finish());
    assert_matches_golden("forms/story.svg", &space_time.finish());

    // Convert the run back to a script, which must lead to the same final state.
    let unannotated_script =
        write_path(&basic_header(), "A story with all that can be drawn.", basic_world(), &replayed.choices);
    let replayed_script = Script::parse(&unannotated_script).unwrap().replay(basic_world(), &mut ()).unwrap();
    assert!(replayed_script.world == replayed.world, "the script gives the same world as the run");
    assert_matches_golden("forms/story.script", &replayed_script.text);
}

#[test]
fn a_script_may_contain_the_end_of_a_raw_string() {
    let test_source = rust_test("", "a \"# b \"### c", &[], "", "", "");
    assert!(test_source.contains("r####\"a \"# b \"### c\"####;"), "{test_source}");
}

/// A diagram of one node is as wide as a diagram of three, so that its labels aren't cut off.
#[test]
fn a_single_node_diagram_is_wide_enough_for_its_labels() {
    let header = Header::new("basic", 1).unwrap();
    let mut world = World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums));
    let mut diagram = SpaceTime::new(NodeSet::first(1));
    world.apply(&Choice::Request(NodeId(1), Request::Propose("blue".to_owned())), &mut diagram);

    assert!(diagram.finish().contains(">client: propose blue</text>"));
}
