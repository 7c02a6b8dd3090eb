//! Golden scripts: runs of a protocol, each stored with the lines that it must produce.

use std::{env, fs, path::Path};

use crate::{
    Header, Script, Scriptable, World,
    script::{short_spelling, snapshot_spelling},
};

/// Replays every script in a folder, and returns their number. `fresh` creates the world for the header of each script.
/// A script must give the same lines as when it was written, and must violate no invariant except the one that it
/// expects. Use this in the tests of a protocol. If `UPDATE_GOLDEN` is set in the environment, the scripts are written
/// again instead: then check the difference. A script that has `chosen s3` for `chosen below s3` in all its messages
/// also passes, as does one that has `has 0 bytes of the snapshot to s2` for `has the value of s2` in every `Fetch`.
///
/// # Panics
///
/// If a script cannot be read or replayed, violates an invariant that it does not expect, or gives other lines.
pub fn golden<P: Scriptable>(folder: impl AsRef<Path>, fresh: impl Fn(&Header) -> World<P>) -> usize {
    let entries = fs::read_dir(folder).expect("cannot read the folder of scripts");
    let mut scripts: Vec<_> = entries.map(|entry| entry.expect("cannot list the scripts").path()).collect();
    scripts.sort();
    for path in &scripts {
        let name = path.display();
        let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("cannot read {name}: {error}"));
        let script = Script::parse(&text).unwrap_or_else(|error| panic!("{name}: {error}"));
        let told = script.replay(fresh(&script.header), &mut ()).unwrap_or_else(|error| panic!("{name}: {error}"));
        let violated: Vec<_> = told.violated.into_iter().map(|(invariant, _)| invariant).collect();
        assert_eq!(
            violated,
            Vec::from_iter(script.header.expect),
            "{name}: the violations differ from its `expect` line"
        );
        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(path, told.text).unwrap_or_else(|error| panic!("cannot write {name}: {error}"));
        } else if !is_respelling(&text, &told.text) {
            assert_eq!(told.text, text, "{name}: the replay differs. To update the script, set UPDATE_GOLDEN=1");
        }
    }
    scripts.len()
}

/// Whether `stored` is the text `replayed` with one or both of the other spellings that saved scripts contain.
fn is_respelling(stored: &str, replayed: &str) -> bool {
    let respell =
        |text: &str, spelling: fn(&str) -> String| text.split_inclusive('\n').map(spelling).collect::<String>();
    let short = respell(replayed, short_spelling);
    stored == short || stored == respell(replayed, snapshot_spelling) || stored == respell(&short, snapshot_spelling)
}
