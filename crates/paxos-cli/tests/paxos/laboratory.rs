//! Tests the laboratory commands, such as `check`, `sim`, `sweep` and `mutants`. Their exit codes report the verdict.
//! Also checks the commands' help texts, and the scripts and diagrams in the book.
//!
//! Many tests only call [`run_transcript`], which runs the commands in a file in `tests/transcripts` and checks their
//! results. A *script* is a run written down as text, and a *mutant* is a protocol with a deliberate bug.

use std::{fs, path::PathBuf, process::Stdio};

use serde_json::Value as Json;

use crate::local::transcript::{run_transcript, run_transcript_in};
use crate::support::{paxos, run};

/// Runs `paxos`, asserts that it exits with `expected_code`, and returns its stdout followed by its stderr.
fn run_expecting(expected_code: i32, arguments: &str) -> String {
    let (code, stdout, stderr) = run(&mut paxos(arguments));
    assert_eq!(code, expected_code, "{arguments}\n{stdout}\n{stderr}");
    stdout + &stderr
}

/// Like [`run_expecting`], but parses the output as JSON.
fn run_json(expected_code: i32, arguments: &str) -> Json {
    serde_json::from_str(&run_expecting(expected_code, arguments)).expect("one JSON object")
}

#[test]
fn the_sample_script_in_the_help_runs() {
    let help = run_expecting(0, "run --help");
    let is_sample_line = |line: &&str| {
        ["  protocol ", "  nodes ", "  request ", "  sync ", "  deliver "].iter().any(|prefix| line.starts_with(prefix))
    };
    let directory = tempfile::tempdir().unwrap();
    let sample_script = Vec::from_iter(help.lines().filter(is_sample_line)).join("\n");
    fs::write(directory.path().join("sample.script"), sample_script).unwrap();

    let (code, stdout, stderr) = run(paxos("run sample.script").current_dir(directory.path()));
    assert!(code == 0 && stdout.contains("n2 writes Promised b1.1"), "{stdout}\n{stderr}");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn searches_report_their_verdicts() {
    run_transcript("check");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn script_and_mutant_commands_report_their_results() {
    run_transcript("scripts");

    // The unit tests must catch ("kill") every mutant, and must pass for the correct ("reference") code.
    let unit_results = run_json(0, "mutants --layer unit --json");
    assert_eq!(unit_results["killed"].as_u64(), unit_results["mutants"].as_array().map(|mutants| mutants.len() as u64));
    assert_eq!(unit_results["reference_survives"], true);
}

#[test]
fn every_command_has_examples_and_explains_its_exit_codes() {
    let mut pending_commands = vec![String::new()];
    let mut command_count = 0;
    while let Some(command) = pending_commands.pop() {
        let help = run_expecting(0, &format!("{command} --help"));
        for section in ["Examples:", "Exit code: 0"] {
            assert!(help.contains(section), "{section:?} is not in {command:?}");
        }

        // The top-level help groups the commands under several headings, whereas a command's help has only one.
        let is_heading = |line: &&str| ["Commands:", "Start here:"].contains(line);
        let command_list = help
            .lines()
            .skip_while(|line| !is_heading(line))
            .take_while(|line| !["Arguments:", "Options:"].contains(line));
        let subcommands = command_list.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        for name in subcommands.filter(|name| !["", "help"].contains(name)) {
            pending_commands.push(format!("{command} {name}"));
        }

        command_count += 1;
    }

    assert_eq!(command_count, 80, "number of commands and subcommands");
}

/// A reader such as `| head` closes the pipe early. That must not cause an error or a panic, and the exit code must
/// still report the verdict.
#[test]
fn a_closed_pipe_does_not_change_the_exit_code() {
    let script = tempfile::NamedTempFile::new().unwrap();
    let failing_check =
        format!("check basic --own at-once --mutant M3b --invariant Agreement --save {}", script.path().display());

    // Exit code 0 means success, 1 a violation, and 3 an incomplete search.
    for (arguments, code) in [("mutants M2 --quick", 0), (&failing_check, 1), ("check basic --max-states 400", 3)] {
        let mut command = paxos(arguments);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the binary runs");
        drop(child.stdout.take());

        let output = child.wait_with_output().expect("it ends");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!((output.status.code(), stderr.as_ref()), (Some(code), ""), "{arguments}");
    }
}

/// Running one of the book's scripts must reproduce its file exactly, and violate only the invariants that the script
/// expects.
#[test]
fn the_books_scripts_are_complete() {
    let paths =
        fs::read_dir("../../docs/scripts").expect("the book's scripts").map(|entry| entry.expect("an entry").path());
    // Filter by extension, because the directory also holds shell scripts.
    let scripts: Vec<PathBuf> = paths.filter(|path| path.extension().is_some_and(|ext| ext == "script")).collect();
    assert!(scripts.len() >= 10, "the scripts are there");

    for path in scripts {
        let name = path.display().to_string();
        let script = fs::read_to_string(&path).expect("a script");
        let expected_code = i32::from(script.contains("\nexpect "));
        assert_eq!(run_json(expected_code, &format!("run {name} --json"))["script"], script, "{name}");
    }
}

/// Every script that the book includes must have an up-to-date diagram, and every mutant's diagram must match its
/// script. A mutant's script also has a second diagram, in which the correct protocol makes the same choices.
/// `UPDATE_GOLDEN=1` redraws the diagrams.
#[test]
fn the_books_run_diagrams_are_up_to_date() {
    let [book, mutant_directory] = ["../../docs/src", "../../laboratory/paxos-mutants/scripts"].map(PathBuf::from);
    let pages = fs::read_dir(&book).expect("the book").map(|entry| entry.expect("an entry").path());
    let mut diagram_count = 0;
    let mut stale_diagrams = Vec::new();

    for page in pages.filter(|path| path.extension().is_some_and(|ext| ext == "md")) {
        let page_text = fs::read_to_string(&page).expect("a page");
        let spans_between = |opening, closing| {
            page_text.split(opening).skip(1).filter_map(move |rest| rest.split_once(closing).map(|(span, _)| span))
        };
        let included_scripts = spans_between("<!-- excerpt: ", " -->")
            .map(|source| source.trim_end_matches(" without effects"))
            .filter(|path| path.ends_with(".script"))
            .map(|path| book.join("../..").join(path));
        let mutant_scripts =
            spans_between("(figures/runs/", ".svg)").map(|name| mutant_directory.join(name).with_extension("script"));

        for script in included_scripts.chain(mutant_scripts.filter(|script| script.exists())) {
            // A `store` script runs on a single disk and sends no messages, so there is nothing to draw.
            let script_text = fs::read_to_string(&script).expect("a script");
            if script_text.contains("\nprotocol store") {
                continue;
            }

            // A mutant in `docs/scripts` needs no second diagram, because its correct run is a separate script there.
            let needs_correct_run =
                script_text.contains("\nmutant ") && script.to_string_lossy().contains("paxos-mutants");
            let name = script.file_stem().expect("a name").display().to_string();
            let script = script.display();
            // Each diagram has a name and the arguments that draw it.
            let mut diagrams = vec![(name.clone(), format!("trace {script} --format svg"))];
            if needs_correct_run {
                diagrams.push((format!("{name}-correct"), format!("trace {script} --format svg --correct")));
            }

            for (name, arguments) in diagrams {
                let svg_path = format!("figures/runs/{name}.svg");
                let (_, svg, stderr) = run(&mut paxos(&arguments));
                assert!(svg.starts_with("<svg"), "{arguments}: {stderr}");

                if std::env::var_os("UPDATE_GOLDEN").is_some() {
                    fs::write(book.join(&svg_path), &svg).expect("the drawing can be written");
                }
                if !page_text.contains(&svg_path) || fs::read_to_string(book.join(&svg_path)).ok() != Some(svg) {
                    stale_diagrams.push(format!("{}: {svg_path}", page.display()));
                }
                diagram_count += 1;
            }
        }
    }

    assert_eq!(
        stale_diagrams,
        Vec::<String>::new(),
        "these are not shown, or not what `paxos trace --format svg` draws"
    );
    assert!(diagram_count > 50, "{diagram_count}");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn fuzzing_passes_and_its_failures_are_reproducible() {
    run_transcript("fuzz");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_recorded_run_can_be_replayed_and_converted() {
    for sim_arguments in ["basic --seed 7", "multi --seed 3"] {
        run_transcript_in(tempfile::tempdir().unwrap().path(), "conversions", &[("SIM", sim_arguments)]);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn invalid_files_are_usage_errors_that_name_the_line() {
    run_transcript("invalid_files");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn simulations_are_checked_and_report_their_verdicts() {
    run_transcript("sim");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn the_parts_of_a_sweep_can_be_merged() {
    run_transcript("sweep");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn no_command_passes_without_having_checked_something() {
    run_transcript("nothing_checked");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn sweep_results_do_not_depend_on_the_thread_count() {
    run_transcript("threads");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_report_can_be_regenerated_from_its_data() {
    run_transcript("report");
}
