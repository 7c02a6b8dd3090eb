//! Golden tests for protocols. Each test is a [`Script`], a run written as text, that is stored together with the
//! output that its replay must produce.

use std::{env, fs, path::Path};

use crate::{
    Header, Script, Scriptable, World,
    script::{to_short_spelling, to_snapshot_spelling},
};

/// Replays every script in `directory` as a golden test, and returns the number of scripts.
///
/// Call this from a protocol's tests. `make_world` creates the world that a script's header describes. Each replay must
/// reproduce the stored text, and must violate no invariant other than the one that the script expects. If the
/// environment variable `UPDATE_GOLDEN` is set, the scripts are overwritten instead of compared, and you should review
/// the diff.
///
/// A script also passes if it consistently uses an alternative spelling of some messages: `chosen s3` for
/// `chosen below s3` everywhere, or `has 0 bytes of the snapshot to s2` for `has the value of s2` in every `Fetch`.
/// Here `s2` and `s3` are slots.
///
/// # Panics
///
/// If `directory` is empty, or if a script has no commands, can't be read or replayed, violates an invariant
/// unexpectedly, or produces different text.
pub fn golden<P: Scriptable>(directory: impl AsRef<Path>, make_world: impl Fn(&Header) -> World<P>) -> usize {
    let directory = directory.as_ref();
    let entries = fs::read_dir(directory).expect("cannot read the folder of scripts");
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("cannot list the scripts").path()).collect();
    paths.sort();
    assert!(!paths.is_empty(), "nothing was tested, because {} contains no scripts", directory.display());

    for path in &paths {
        let name = path.display();
        let stored_text = fs::read_to_string(path).unwrap_or_else(|error| panic!("cannot read {name}: {error}"));
        let script = Script::parse(&stored_text).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert!(script.has_commands(), "{name} tests nothing, because it has no commands");

        let replayed =
            script.replay(make_world(&script.header), &mut ()).unwrap_or_else(|error| panic!("{name}: {error}"));
        let violated: Vec<_> = replayed.violated.into_iter().map(|(invariant, _)| invariant).collect();
        assert_eq!(
            violated,
            Vec::from_iter(script.header.expect),
            "{name}: the violations differ from its `expect` line"
        );

        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(path, replayed.text).unwrap_or_else(|error| panic!("cannot write {name}: {error}"));
        } else if !matches_alternative_spelling(&stored_text, &replayed.text) {
            assert_eq!(
                replayed.text, stored_text,
                "{name}: the replay differs. To update the script, set UPDATE_GOLDEN=1"
            );
        }
    }

    paths.len()
}

/// Whether `stored` equals `replayed` rewritten in one or both of the alternative spellings that saved scripts can
/// contain.
fn matches_alternative_spelling(stored: &str, replayed: &str) -> bool {
    let respell =
        |text: &str, spelling: fn(&str) -> String| text.split_inclusive('\n').map(spelling).collect::<String>();
    let short_spelling = respell(replayed, to_short_spelling);
    stored == short_spelling
        || stored == respell(replayed, to_snapshot_spelling)
        || stored == respell(&short_spelling, to_snapshot_spelling)
}
