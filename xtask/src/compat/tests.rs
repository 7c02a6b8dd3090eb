//! Tests `cargo xtask compat` on a temporary repository with one library and two example packages.

use tempfile::TempDir;

use super::*;
use crate::capture_stdout;

#[test]
fn the_last_release_comes_from_the_changelog() {
    let changelog = |titles: &[&str]| format!("## Every upgrade\n## {}\n## 0.1.0 (aaa, date)", titles.join("\n## "));

    assert_eq!(last_release_commit(&changelog(&["Unreleased", "0.2.0 (bbb, date)"])), Some("bbb"));
    assert_eq!(last_release_commit(&changelog(&["0.3.0 (date)", "0.2.0 (bbb, date)"])), Some("bbb"));
    assert_eq!(last_release_commit(&changelog(&["Unreleased", "0.2.0 (date)"])), None);
}

#[test]
fn a_break_fails_until_the_patch_upgrades_the_old_examples() {
    let repository = create_released_repository();
    let root = repository.path();

    // Today's examples may include a package that the release didn't have.
    write(root, "Cargo.toml", &WORKSPACE.replace("'examples'", "'examples', 'examples/new'"));
    run(root).unwrap();

    // Updating today's examples along with the library doesn't hide the break.
    write(root, "library/src/lib.rs", "pub fn new() {}");
    for path in CALLERS {
        write(root, path, NEW_CALL);
    }
    let error = run(root).unwrap_err().to_string();
    assert!(error.contains("examples/Cargo.toml") && error.contains("examples/standalone/Cargo.toml"), "{error}");

    // Create the patch as CONTRIBUTING.md describes.
    let copy = root.join(COPY_DIR);
    for path in CALLERS {
        write(&copy, path, NEW_CALL);
    }
    write(root, UPGRADE_PATCH, &capture_stdout(git(&copy).args(["diff", "examples"])).unwrap());
    run(root).unwrap();

    // The patch doesn't excuse any other break.
    write(root, "library/src/lib.rs", "pub fn new(_: bool) {}");
    let error = run(root).unwrap_err().to_string();
    assert!(error.contains("takes 1 argument"), "{error}");
}

#[test]
fn a_shallow_clone_is_an_error() {
    let repository = create_released_repository();
    execute(git(repository.path()).args(["clone", "--quiet", "--no-local", "--depth=1", ".", "shallow"])).unwrap();

    let error = run(&repository.path().join("shallow")).unwrap_err().to_string();
    assert!(error.contains("git fetch --unshallow"), "{error}");
}

/// Creates a repository with two commits: a release, and the start of the next version.
fn create_released_repository() -> TempDir {
    let repository = tempfile::tempdir().unwrap();
    let root = repository.path();
    let package = |name: &str, rest: &str| format!("[package]\nname = '{name}'\nedition = '2024'\n{rest}");

    write(root, "Cargo.toml", WORKSPACE);
    write(root, "Cargo.lock", "version = 4");
    write(root, "docs/page.md", "");
    write(root, "library/Cargo.toml", &package("library", ""));
    write(root, "library/src/lib.rs", "pub fn old() {}");
    write(root, "examples/Cargo.toml", &package("examples", "[dependencies]\nlibrary.workspace = true"));
    let standalone = package("standalone", "[workspace]\n[dependencies]\nlibrary.path = '../../library'");
    write(root, "examples/standalone/Cargo.toml", &standalone);
    for path in CALLERS {
        write(root, path, "fn main() { library::old() }\n");
    }

    execute(git(root).args(["init", "--quiet"])).unwrap();
    let release = commit_all(root);
    write(root, "CHANGELOG.md", &format!("## Unreleased\n## 0.1.0 ({release}, date)"));
    commit_all(root);
    repository
}

/// Commits the working tree and returns the commit's hash.
fn commit_all(root: &Path) -> String {
    let identity = ["-c", "user.name=Test", "-c", "user.email=test@example.com"];
    execute(git(root).args(["add", "."])).unwrap();
    execute(git(root).args(identity).args(["commit", "--quiet", "--no-gpg-sign", "--message=Test"])).unwrap();
    capture_stdout(git(root).args(["rev-parse", "--short", "HEAD"])).unwrap().trim().to_owned()
}

fn write(root: &Path, path: &str, text: &str) {
    let path = root.join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

const WORKSPACE: &str = "[workspace]\nmembers = ['examples']\n[workspace.dependencies]\nlibrary.path = 'library'";

/// The files that call the library: a test in the workspace, and a program outside it.
const CALLERS: [&str; 2] = ["examples/tests/call.rs", "examples/standalone/src/main.rs"];
const NEW_CALL: &str = "fn main() { library::new() }\n";
