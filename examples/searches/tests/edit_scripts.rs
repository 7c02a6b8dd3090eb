//! Replays the scripts in `edits/`, each of which shows the harm of the edit with the same name.

use std::{env, fs, path::Path};

use paxos_messages::{Tunable as _, Tuning};
use paxos_sim::{Script, ScriptError, World};

#[test]
fn no_script_does_harm_without_its_edit() {
    let paths = fs::read_dir("tests/edits").unwrap().map(|entry| entry.unwrap().path());
    let scripts: Vec<_> = paths.filter(|path| path.extension().unwrap() == "script").collect();
    assert_eq!(scripts.len(), 32);

    for path in scripts {
        assert!(replay(&path).is_err(), "{}", path.display());
    }
}

/// `check_roles.rs` runs this test in a copy of the workspace that has the edit.
#[test]
#[ignore = "needs an edited copy of the source"]
fn the_script_does_harm_with_its_edit() {
    replay(Path::new(&env::var_os("SCRIPT").unwrap())).unwrap();
}

/// Replays a script. This fails unless every step is possible and the run violates the invariant in its `expect` line.
fn replay(path: &Path) -> Result<(), ScriptError> {
    let script = Script::parse(&fs::read_to_string(path).unwrap()).unwrap();
    assert!(script.header.expect.is_some());

    let setting = script.header.setting();
    let quorums = setting.quorums;
    match script.header.protocol.as_str() {
        "basic" => {
            let new_replica = |id| paxos_basic::Replica::<char>::new(id, quorums);
            script.replay(World::new(setting, new_replica), &mut ()).map(drop)
        }
        "multi" => {
            let options = paxos_multi::Options::default();
            let new_replica = |id| paxos_multi::Replica::<char>::new(id, quorums, options).tuned(Tuning::NONE);
            script.replay(World::new(setting, new_replica), &mut ()).map(drop)
        }
        "small" => {
            let new_replica = |id| paxos_small::Reads::new(paxos_small::Replica::<char>::new(id, quorums));
            script.replay(World::new(setting, new_replica), &mut ()).map(drop)
        }
        protocol => panic!("unknown protocol `{protocol}`"),
    }
}
