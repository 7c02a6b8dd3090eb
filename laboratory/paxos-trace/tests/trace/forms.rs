//! The same run always gives the same files, byte by byte. The expected files are stored in the repository.
//! `UPDATE_GOLDEN=1 cargo test -p paxos-trace` writes them again: then check the difference. The tests of `paxos-cli`
//! compile and run the Rust tests that [`rust_test`] creates.

use std::{env, fs, path::Path};

use paxos_basic::Replica;
use paxos_messages::single::Request;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Choice, Header, Script, World, write_path};
use paxos_trace::{Mermaid, Recorder, Run, SpaceTime, replay, rust_test};

use crate::{fresh, header};

/// Records the run for the diagrams. It has a lost and a duplicated message, a crash, a promise that survives the
/// crash, a cut link that is restored, and a decision.
fn story() -> Vec<u8> {
    let mut recorder = Recorder::of_world(Vec::new(), &header());
    Script::parse(include_str!("../forms/story.script")).unwrap().replay(fresh(), &mut recorder).unwrap();
    recorder.finish().unwrap()
}

fn golden(name: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(name);
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, text).unwrap();
    }
    let known = fs::read_to_string(&path).unwrap_or_default();
    assert!(known == text, "{name} differs from the current output: to write it again, set UPDATE_GOLDEN=1");
}

#[test]
fn the_forms_of_a_run_are_the_same_to_the_byte() {
    let record = story();
    golden("forms/story.run", std::str::from_utf8(&record).unwrap());
    let (mut mermaid, mut drawn) = (Mermaid::new(NodeSet::first(3)), SpaceTime::new(NodeSet::first(3)));
    let run = Run::read(record.as_slice()).unwrap();
    let replayed = replay(std::slice::from_ref(&run), fresh(), &mut mermaid).unwrap();
    replay(&[run], fresh(), &mut drawn).unwrap();
    golden("forms/story.mmd", &mermaid.finish());
    golden("forms/story.svg", &drawn.finish());

    let bare = write_path(&header(), "A story with all that can be drawn.", fresh(), &replayed.choices);
    let told = Script::parse(&bare).unwrap().replay(fresh(), &mut ()).unwrap();
    assert!(told.world == replayed.world, "the script gives the same world as the run");
    golden("forms/story.script", &told.text);
}

#[test]
fn a_script_may_contain_the_end_of_a_raw_string() {
    let test = rust_test("", "a \"# b \"### c", &[], "", "", "");
    assert!(test.contains("r####\"a \"# b \"### c\"####;"), "{test}");
}

/// A diagram of one node is as wide as one of three nodes, so that its text is not cut.
#[test]
fn a_diagram_of_one_node_is_wide_enough_for_its_text() {
    let header = Header::new("basic", 1).unwrap();
    let mut world = World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums));
    let mut drawn = SpaceTime::new(NodeSet::first(1));
    world.apply(&Choice::Request(NodeId(1), Request::Propose("blue".to_owned())), &mut drawn);
    assert!(drawn.finish().contains(">client: propose blue</text>"));
}
