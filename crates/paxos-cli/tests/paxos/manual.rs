//! Runs the commands of the README and of the book, and compares the output that the pages show.
//!
//! Each page runs from top to bottom in one shell, with its own directory and its own network. A page writes:
//!
//! - **A command** after `$ ` in a `console` block, or inline if it begins with `cargo`. Its exit code must be 0,
//!   unless its comment says `exit code N`. An `sh` block runs as one command.
//! - **Output** below its command: any passage of it. A line `…` skips lines, and `…` within a line skips text.
//! - **A mention**: any other inline command, or one with a `PLACEHOLDER` or `…`. Its subcommands and options must
//!   exist.
//!
//! `tests/manual/exceptions.txt` lists the commands that do not simply run to their end. `PAXOS_PAGES="tls backups"`
//! selects pages. `manual/help.rs` runs the examples in the help texts in the same way.

mod help;
mod page;
mod shell;

use std::{
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
    sync::Mutex,
    thread,
    time::{Duration, Instant},
};

use paxos_testbed::{Deadline, WAIT_LIMIT, needs};

use self::{
    page::{Step, fits, shows},
    shell::{STOPPED, Shell},
};

#[needs("namespaces", "ip", "curl", "openssl", "etcdctl", "python3")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn each_command_works_and_prints_what_its_page_shows() {
    let mut pages = pages();
    if let Ok(names) = env::var("PAXOS_PAGES") {
        pages.retain(|(name, _)| names.split(' ').any(|it| it == name));
    }
    assert!(!pages.is_empty());
    follow_all(pages, EXCEPTIONS);
}

#[needs("namespaces", "ip")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn a_wrong_page_fails() {
    let wrong = [
        "```console\n$ paxoss demo\n```",
        "```console\n$ cargo paxos sim basic --seed 1\n12,345 runs\n```",
        "```console\n$ cargo paxos sim basic --seed 1   # exit code 1\n```",
        "```text\ncargo paxos --version\n```",
        "`cargo paxos run\nmissing.script`",
        "`cargo paxos cluster --nodes 0`",
        "`cargo paxos sweep --sedes 0..9`",
        "`paxos kv stauts`",
        "`measure.sh missing`",
        "`paxos backup FILE --chek`",
        "`cargo test -p paxos-wal --test missing`",
        "`cargo test -p paxos-wal no_such_name`",
        "`cargo run --example missing`",
    ];
    let failures = follow("wrong", &wrong.join("\n\n"), EXCEPTIONS, shell::copy_checkout().path());
    assert_eq!(failures.len(), wrong.len(), "{failures:#?}");
}

#[test]
fn each_exception_is_needed() {
    assert_needed(&pages(), EXCEPTIONS);
}

/// A `text` block can show a part of a run without its command. A stored script or an example must print these lines.
#[test]
fn parts_of_runs_are_real() {
    let is_run = |path: &PathBuf| {
        path.extension().is_some_and(|it| it == "script") || path.parent().unwrap().ends_with("examples/tests/output")
    };
    let runs = ["docs/scripts", "crates", "laboratory/paxos-mutants/scripts", "examples/tests"].map(files).concat();
    let runs: Vec<String> = runs.into_iter().filter(is_run).map(|path| fs::read_to_string(path).unwrap()).collect();
    let mut parts: Vec<String> = pages().iter().flat_map(|(_, text)| page::parts_of_runs(text)).collect();
    assert!(!parts.is_empty());
    parts.retain(|part| !runs.iter().any(|run| shows(run, part)));
    assert!(parts.is_empty(), "no example and no script prints this:\n{}", parts.join("\n"));
}

/// Asserts that each exception in the list matches a command on one of the pages.
fn assert_needed(pages: &[(String, String)], list: &'static str) {
    let steps: Vec<Step> = pages.iter().flat_map(|(name, text)| page::steps(name, text)).collect();
    let unused: Vec<_> =
        exceptions(list).filter(|[_, pattern, _]| !steps.iter().any(|step| step.is(pattern))).collect();
    assert!(unused.is_empty(), "these exceptions match no command: {unused:?}");
}

/// Runs the pages, three at a time, and asserts that all their commands work.
fn follow_all(pages: Vec<(String, String)>, list: &'static str) {
    // `cargo test --workspace` has built these programs.
    for name in ["paxos-etcd", "bank"] {
        if !Path::new(crate::PROGRAM).with_file_name(name).exists() {
            assert!(paxos_quick::cargo::cargo().args(["build", "--package", name]).status().unwrap().success());
        }
    }
    let (checkout, pages) = (shell::copy_checkout(), Mutex::new(pages));
    let work = || -> Vec<String> {
        let pages = std::iter::from_fn(|| pages.lock().unwrap().pop());
        pages.flat_map(|(name, text)| follow(&name, &text, list, checkout.path())).collect()
    };
    let failures = thread::scope(|scope| [(); 3].map(|()| scope.spawn(work)).map(|it| it.join().unwrap())).concat();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// Runs the commands of a page, and returns the failures.
fn follow(name: &str, text: &str, list: &'static str, checkout: &Path) -> Vec<String> {
    let (mut shell, mut failures) = (Shell::new(checkout), Vec::new());
    for step in page::steps(name, text) {
        let start = Instant::now();
        let before = exceptions(list).filter(|[how, pattern, _]| *how == "before" && step.is(pattern));
        let before: Vec<Step> = before.map(|[_, _, command]| Step::new(name, command)).collect();
        if let Err(why) = before.iter().chain([&step]).try_for_each(|step| check(step, list, &mut shell)) {
            failures.push(format!("{name}: $ {}\n{why}", step.command));
        }
        println!("{:5.2} s  {name}: {}", start.elapsed().as_secs_f64(), step.command);
    }
    failures
}

fn check(step: &Step, list: &'static str, shell: &mut Shell) -> Result<(), String> {
    let exception =
        |kind| exceptions(list).find(|[how, pattern, _]| *how == kind && step.is(pattern)).map(|[.., it]| it);
    if step.is_misplaced {
        return Err("write this command after `$ ` in a `console` block".into());
    }
    check_names(step, shell)?;
    if step.is_mention || exception("names").is_some() {
        return if step.shown.is_empty() { Ok(()) } else { Err("this command does not run: show no output".into()) };
    }
    let may_be_cut = step.shown.is_empty() && step.code == 0 && exception("whole").is_none();
    let command = &*step.command;
    let shorter = exception("shorter").map(|option| format!("{command} {option}"));
    let call = match (exception("server"), &shorter, exception("bounded")) {
        (Some(ready), ..) => vec!["server", command, ready],
        (_, Some(shorter), _) if may_be_cut => vec!["whole", shorter],
        (.., Some(bound)) if may_be_cut => vec!["bounded", command, bound],
        _ => vec!["whole", command],
    };
    // A client can come before the election, or a slow machine can exceed its deadline.
    let deadline = Deadline::after(if exception("repeat").is_some() { WAIT_LIMIT } else { Duration::ZERO });
    // An attempt can fail because an earlier one has had its effect, so the report has each different failure.
    let mut failures = Vec::new();
    loop {
        let (code, output) = shell.call(&call);
        let has_found = code == 1 && exception("finds").is_some_and(|text| output.contains(text));
        let is_cut = code == STOPPED || (code == 3 && exception("limited").is_some());
        if (code == step.code || is_cut || has_found) && shows(&output, &step.shown) {
            return Ok(());
        }
        failures.push(format!("-- but it has exit code {code}, and prints:\n{output}"));
        if code == 2 || deadline.has_passed() {
            failures.dedup_by(|one, other| one.lines().last() == other.lines().last());
            return Err(format!("{}{}", step.shown, failures.concat()));
        }
        deadline.pause();
    }
}

/// The subcommands must exist, and their help must show each option. So a page cannot use an old spelling.
fn check_names(step: &Step, shell: &mut Shell) -> Result<(), String> {
    let words = step.words().into_iter().take_while(|word| !["|", "&&", "--"].contains(word));
    if step.is("…measure.sh …") {
        let script = fs::read_to_string(format!("{ROOT}/docs/scripts/measure.sh")).unwrap();
        let missing = words.skip(1).find(|section| !script.contains(&format!("\nmeasure-{section}()")));
        return missing.map_or(Ok(()), |section| Err(format!("the script has no section {section}")));
    }
    let is_name = |word: &&str| !word.starts_with('-') && word.chars().all(|it| it.is_ascii_lowercase() || it == '-');
    let names: Vec<&str> = words.clone().take_while(is_name).collect();
    let name = match words.clone().collect::<Vec<_>>()[..] {
        _ if step.command.contains('\n') => return Ok(()),
        ["paxos" | "paxos-etcd", ..] => names.join(" "),
        ["etcdctl", ..] if step.is_mention => names.join(" "),
        ["python3", script, ..] => format!("python3 {script}"),
        _ => return Ok(()),
    };
    static HELPS: Mutex<BTreeMap<String, (i32, String)>> = Mutex::new(BTreeMap::new());
    let ask = |name: &String| shell.call(&["whole", &format!("{name} --help")]);
    let (code, help) = HELPS.lock().unwrap().entry(name).or_insert_with_key(ask).clone();
    let mut options = words.filter(|word| word.starts_with("--")).filter_map(|word| word.split('=').next());
    match options.find(|option| !help.split([' ', '\n', '=', '[', ',']).any(|word| word == *option)) {
        _ if code != 0 => Err(help),
        Some(option) => Err(format!("its help has no option {option}")),
        None => Ok(()),
    }
}

/// The three columns of each line in a list of exceptions.
fn exceptions(list: &'static str) -> impl Iterator<Item = [&'static str; 3]> {
    let lines = list.lines().filter(|line| !line.is_empty() && !fits(line, "#…"));
    lines.map(|line| {
        let mut columns = line.splitn(3, " | ");
        [(); 3].map(|()| columns.next().unwrap_or_default().trim())
    })
}

/// The name and the text of each page.
fn pages() -> Vec<(String, String)> {
    let pages = files("docs/src").into_iter().filter(|path| path.extension().is_some_and(|it| it == "md"));
    let read = |path: PathBuf| (path.file_stem().unwrap().display().to_string(), fs::read_to_string(path).unwrap());
    pages.chain([Path::new(ROOT).join("README.md")]).map(read).collect()
}

/// The files in a folder of the checkout, and below it.
fn files(folder: impl AsRef<Path>) -> Vec<PathBuf> {
    let paths = fs::read_dir(Path::new(ROOT).join(folder)).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files(path) } else { vec![path] }).collect()
}

const EXCEPTIONS: &str = include_str!("../manual/exceptions.txt");
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
