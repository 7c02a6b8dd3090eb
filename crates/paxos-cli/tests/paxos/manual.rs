//! Runs the commands in the README and the book, and checks that they print the output that the pages show.
//!
//! Each page runs from top to bottom in one shell, with its own directory and its own network. A page can contain:
//!
//! - **Commands**, written after `$ ` in a `console` block, or inline if they start with `cargo`. A command must exit
//!   with code 0 unless its comment says `exit code N`. An `sh` block runs as a single command.
//! - **Output**, written below its command. Any passage of the real output will do. A line containing only `…` skips
//!   lines, and `…` within a line skips text.
//! - **Mentions**, which are all other inline commands and any command that contains a `PLACEHOLDER` or `…`. A mention
//!   isn't run, but its subcommands and options must exist.
//!
//! `tests/manual/exceptions.txt` lists the commands that need special treatment, such as servers, and explains why.
//! To run only some pages, set a variable such as `PAXOS_PAGES="tls backups"`. `manual/help.rs` runs the examples in
//! the help texts in the same way.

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
    page::{Step, output_matches, wildcard_matches},
    shell::{STOPPED_EXIT_CODE, Shell},
};

#[needs("namespaces", "ip", "curl", "openssl", "etcdctl", "python3")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn each_command_works_and_prints_what_its_page_shows() {
    let mut pages = read_pages();
    if let Ok(names) = env::var("PAXOS_PAGES") {
        pages.retain(|(name, _)| names.split(' ').any(|selected| selected == name));
    }

    assert!(!pages.is_empty());
    run_pages(pages, EXCEPTIONS);
}

/// Each snippet has one error, such as a misspelt option or the wrong output, and must cause one failure.
#[needs("namespaces", "ip")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn incorrect_commands_on_a_page_are_detected() {
    let incorrect_snippets = [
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

    let failures = run_page("wrong", &incorrect_snippets.join("\n\n"), EXCEPTIONS, shell::copy_checkout().path());
    assert_eq!(failures.len(), incorrect_snippets.len(), "{failures:#?}");
}

#[test]
fn each_exception_is_needed() {
    assert_exceptions_are_used(&read_pages(), EXCEPTIONS);
}

/// A `text` block may show part of a run without its command. Its lines must appear in a stored script or in an
/// example's output.
#[test]
fn run_excerpts_come_from_real_runs() {
    let is_stored_run = |path: &PathBuf| {
        path.extension().is_some_and(|ext| ext == "script") || path.parent().unwrap().ends_with("examples/tests/output")
    };
    let paths =
        ["docs/scripts", "crates", "laboratory/paxos-mutants/scripts", "examples/tests"].map(files_under).concat();
    let stored_runs: Vec<String> =
        paths.into_iter().filter(is_stored_run).map(|path| fs::read_to_string(path).unwrap()).collect();

    let mut excerpts: Vec<String> = read_pages().iter().flat_map(|(_, text)| page::run_excerpts(text)).collect();
    assert!(!excerpts.is_empty());

    excerpts.retain(|excerpt| !stored_runs.iter().any(|run| output_matches(run, excerpt)));
    assert!(excerpts.is_empty(), "no example and no script prints this:\n{}", excerpts.join("\n"));
}

/// Asserts that every exception in the list matches a command on one of the pages.
fn assert_exceptions_are_used(pages: &[(String, String)], exception_list: &'static str) {
    let steps: Vec<Step> = pages.iter().flat_map(|(name, text)| page::parse_steps(name, text)).collect();
    let unused: Vec<_> = parse_exceptions(exception_list)
        .filter(|[_, pattern, _]| !steps.iter().any(|step| step.matches(pattern)))
        .collect();
    assert!(unused.is_empty(), "these exceptions match no command: {unused:?}");
}

/// Runs the pages, three at a time, and asserts that all of their commands work.
fn run_pages(pages: Vec<(String, String)>, exception_list: &'static str) {
    // The pages also need these programs. Under `cargo test --workspace`, they have already been built.
    for name in ["paxos-etcd", "bank"] {
        if !Path::new(crate::PROGRAM).with_file_name(name).exists() {
            assert!(paxos_quick::cargo::cargo().args(["build", "--package", name]).status().unwrap().success());
        }
    }

    let checkout = shell::copy_checkout();
    let queue = Mutex::new(pages);
    let worker = || -> Vec<String> {
        let pages = std::iter::from_fn(|| queue.lock().unwrap().pop());
        pages.flat_map(|(name, text)| run_page(&name, &text, exception_list, checkout.path())).collect()
    };

    let failures_by_worker =
        thread::scope(|scope| [(); 3].map(|()| scope.spawn(worker)).map(|handle| handle.join().unwrap()));
    let failures = failures_by_worker.concat();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// Runs the commands on one page and returns a description of each failure.
fn run_page(name: &str, text: &str, exception_list: &'static str, checkout: &Path) -> Vec<String> {
    let mut shell = Shell::new(checkout);
    let mut failures = Vec::new();

    for step in page::parse_steps(name, text) {
        let start = Instant::now();
        // A `before` exception supplies a command that has to run first.
        let setup_exceptions =
            parse_exceptions(exception_list).filter(|[kind, pattern, _]| *kind == "before" && step.matches(pattern));
        let setup_steps: Vec<Step> = setup_exceptions.map(|[_, _, command]| Step::new(name, command)).collect();

        if let Err(reason) =
            setup_steps.iter().chain([&step]).try_for_each(|step| check_step(step, exception_list, &mut shell))
        {
            failures.push(format!("{name}: $ {}\n{reason}", step.command));
        }
        println!("{:5.2} s  {name}: {}", start.elapsed().as_secs_f64(), step.command);
    }

    failures
}

/// Runs one command, applying any exceptions that match it, and checks its exit code and output.
fn check_step(step: &Step, exception_list: &'static str, shell: &mut Shell) -> Result<(), String> {
    // Returns the argument of this step's exception of the given kind, if it has one.
    let exception = |requested_kind| {
        parse_exceptions(exception_list)
            .find(|[kind, pattern, _]| *kind == requested_kind && step.matches(pattern))
            .map(|[.., argument]| argument)
    };

    if step.is_misplaced {
        return Err("write this command after `$ ` in a `console` block".into());
    }
    check_subcommands_and_options(step, shell)?;
    // For a command with a `names` exception, only the subcommands and options are checked.
    if step.is_mention || exception("names").is_some() {
        return if step.expected_output.is_empty() {
            Ok(())
        } else {
            Err("this command does not run: show no output".into())
        };
    }

    // Choose the function in `shell.sh` that runs the command. `server` waits until it is ready, `bounded` stops it at
    // a CPU time limit, and `whole` runs it to the end. A command may only be cut short if the page shows no result.
    let may_stop_early = step.expected_output.is_empty() && step.expected_code == 0 && exception("whole").is_none();
    let command = &*step.command;
    let shortened_command = exception("shorter").map(|option| format!("{command} {option}"));
    let shell_call = match (exception("server"), &shortened_command, exception("bounded")) {
        (Some(ready_text), ..) => vec!["server", command, ready_text],
        (_, Some(shortened_command), _) if may_stop_early => vec!["whole", shortened_command],
        (.., Some(cpu_limit)) if may_stop_early => vec!["bounded", command, cpu_limit],
        _ => vec!["whole", command],
    };

    // Some commands are retried, because a client may connect before a leader is elected, or time out on a slow
    // machine.
    let deadline = Deadline::after(if exception("repeat").is_some() { WAIT_LIMIT } else { Duration::ZERO });
    // A retry can fail just because an earlier attempt took effect, so report every distinct failure.
    let mut failures = Vec::new();
    loop {
        let (code, output) = shell.call(&shell_call);
        // A `finds` command is meant to find a violation, and a `limited` one may end at its search limit.
        let found_violation = code == 1 && exception("finds").is_some_and(|text| output.contains(text));
        let stopped_early = code == STOPPED_EXIT_CODE || (code == 3 && exception("limited").is_some());

        if (code == step.expected_code || stopped_early || found_violation)
            && output_matches(&output, &step.expected_output)
        {
            return Ok(());
        }

        failures.push(format!("-- but it has exit code {code}, and prints:\n{output}"));
        let is_usage_error = code == 2;
        if is_usage_error || deadline.has_passed() {
            failures.dedup_by(|later, earlier| later.lines().last() == earlier.lines().last());
            return Err(format!("{}{}", step.expected_output, failures.concat()));
        }
        deadline.pause();
    }
}

/// Checks that the command's subcommands exist and that its help lists every option used. This keeps the pages from
/// using an outdated spelling.
fn check_subcommands_and_options(step: &Step, shell: &mut Shell) -> Result<(), String> {
    let words = step.words().into_iter().take_while(|word| !["|", "&&", "--"].contains(word));
    // The arguments of `measure.sh` name sections of that script.
    if step.matches("…measure.sh …") {
        let script = fs::read_to_string(format!("{WORKSPACE_ROOT}/docs/scripts/measure.sh")).unwrap();
        let missing = words.skip(1).find(|section| !script.contains(&format!("\nmeasure-{section}()")));
        return missing.map_or(Ok(()), |section| Err(format!("the script has no section {section}")));
    }

    let is_subcommand =
        |word: &&str| !word.starts_with('-') && word.chars().all(|c| c.is_ascii_lowercase() || c == '-');
    let command_words: Vec<&str> = words.clone().take_while(is_subcommand).collect();
    // Find the command whose help lists the options. Multi-line blocks and other programs aren't checked.
    let command = match words.clone().collect::<Vec<_>>()[..] {
        _ if step.command.contains('\n') => return Ok(()),
        ["paxos" | "paxos-etcd", ..] => command_words.join(" "),
        ["etcdctl", ..] if step.is_mention => command_words.join(" "),
        ["python3", script, ..] => format!("python3 {script}"),
        _ => return Ok(()),
    };

    let (code, help) = help_for(&command, shell);
    let mut options = words.filter(|word| word.starts_with("--")).filter_map(|word| word.split('=').next());
    match options.find(|option| !help.split([' ', '\n', '=', '[', ',']).any(|word| word == *option)) {
        _ if code != 0 => Err(help),
        Some(option) => Err(format!("its help has no option {option}")),
        None => Ok(()),
    }
}

/// Returns the exit code and the output of `--help` for `command`, which may end with positional values.
fn help_for(command: &str, shell: &mut Shell) -> (i32, String) {
    static HELP_CACHE: Mutex<BTreeMap<String, (i32, String)>> = Mutex::new(BTreeMap::new());
    let run_help = |command: &String| shell.call(&["whole", &format!("{command} --help")]);
    let (code, help) = HELP_CACHE.lock().unwrap().entry(command.to_owned()).or_insert_with_key(run_help).clone();

    // A command rejects `--help` as long as it has a positional value.
    match command.rsplit_once(' ') {
        Some((shorter, _)) if help.contains("to use '--help' as an option") => help_for(shorter, shell),
        _ => (code, help),
    }
}

/// Parses a list of exceptions into the three columns of each line: kind, command pattern and argument.
fn parse_exceptions(exception_list: &'static str) -> impl Iterator<Item = [&'static str; 3]> {
    let lines = exception_list.lines().filter(|line| !line.is_empty() && !wildcard_matches(line, "#…"));
    lines.map(|line| {
        let mut columns = line.splitn(3, " | ");
        [(); 3].map(|()| columns.next().unwrap_or_default().trim())
    })
}

/// Returns the name and text of the README and of every page in the book.
fn read_pages() -> Vec<(String, String)> {
    let book_pages = files_under("docs/src").into_iter().filter(|path| path.extension().is_some_and(|ext| ext == "md"));
    let read = |path: PathBuf| (path.file_stem().unwrap().display().to_string(), fs::read_to_string(path).unwrap());
    book_pages.chain([Path::new(WORKSPACE_ROOT).join("README.md")]).map(read).collect()
}

/// Lists the files under one of the checkout's directories, recursively.
fn files_under(directory: impl AsRef<Path>) -> Vec<PathBuf> {
    let paths = fs::read_dir(Path::new(WORKSPACE_ROOT).join(directory)).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_under(path) } else { vec![path] }).collect()
}

const EXCEPTIONS: &str = include_str!("../manual/exceptions.txt");
const WORKSPACE_ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
