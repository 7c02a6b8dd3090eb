//! Tests of the commands of the laboratory: their output, and the exit code, which is the verdict.

use std::{fs, path::PathBuf, process::Stdio};

use serde_json::Value as Json;

use crate::local::transcript::{follow, follow_in};
use crate::support::{paxos, run};

/// Runs the command and checks its exit code. Returns its output.
fn expect(code: i32, arguments: &str) -> String {
    let (found, out, err) = run(&mut paxos(arguments));
    assert_eq!(found, code, "{arguments}\n{out}\n{err}");
    out + &err
}

fn json(code: i32, arguments: &str) -> Json {
    serde_json::from_str(&expect(code, arguments)).expect("one JSON object")
}

#[test]
fn the_sample_script_in_the_help_runs() {
    let help = expect(0, "run --help");
    let is_sample = |line: &&str| {
        ["  protocol ", "  nodes ", "  request ", "  sync ", "  deliver "].iter().any(|start| line.starts_with(start))
    };
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("sample.script"), Vec::from_iter(help.lines().filter(is_sample)).join("\n"))
        .unwrap();

    let (code, out, err) = run(paxos("run sample.script").current_dir(directory.path()));
    assert!(code == 0 && out.contains("n2 writes Promised b1.1"), "{out}\n{err}");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn searches_report_their_verdicts() {
    follow("check");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn scripts_and_mutants_are_shown() {
    follow("scripts");
    let units = json(0, "mutants --layer unit --json");
    assert_eq!(units["killed"].as_u64(), units["mutants"].as_array().map(|mutants| mutants.len() as u64));
    assert_eq!(units["reference_survives"], true);
}

#[test]
fn every_command_has_examples_and_explains_its_exit_codes() {
    let (mut commands, mut seen) = (vec![String::new()], 0);
    while let Some(command) = commands.pop() {
        let help = expect(0, &format!("{command} --help"));
        for words in ["Examples:", "Exit code: 0"] {
            assert!(help.contains(words), "{words:?} is not in {command:?}");
        }
        // The overview of all commands has several titles. The help of one command has one title.
        let is_title = |line: &&str| ["Commands:", "Start here:"].contains(line);
        let listed = help
            .lines()
            .skip_while(|line| !is_title(line))
            .take_while(|line| !["Arguments:", "Options:"].contains(line));
        let names = listed.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        for name in names.filter(|name| !["", "help"].contains(name)) {
            commands.push(format!("{command} {name}"));
        }
        seen += 1;
    }
    assert_eq!(seen, 80, "number of commands and subcommands");
}

/// `| head` closes the pipe early. There must be no error or panic, and the exit code must still be the verdict.
#[test]
fn a_closed_pipe_changes_no_exit_code() {
    let script = tempfile::NamedTempFile::new().unwrap();
    let violated =
        format!("check basic --own at-once --mutant M3b --invariant Agreement --save {}", script.path().display());
    for (arguments, code) in [("mutants M2 --quick", 0), (&violated, 1), ("check basic --max-states 400", 3)] {
        let mut command = paxos(arguments);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the binary runs");
        drop(child.stdout.take());
        let output = child.wait_with_output().expect("it ends");
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!((output.status.code(), said.as_ref()), (Some(code), ""), "{arguments}");
    }
}

/// Each run in the book must print exactly the content of its file, and violate only the invariants that it expects.
#[test]
fn the_scripts_of_the_book_are_complete() {
    let entries =
        fs::read_dir("../../docs/scripts").expect("the book's scripts").map(|entry| entry.expect("an entry").path());
    // The folder also contains a shell script for a cluster of machines.
    let scripts: Vec<PathBuf> = entries.filter(|path| path.extension().is_some_and(|it| it == "script")).collect();
    assert!(scripts.len() >= 10, "the scripts are there");
    for path in scripts {
        let name = path.display().to_string();
        let script = fs::read_to_string(&path).expect("a script");
        let violates = i32::from(script.contains("\nexpect "));
        assert_eq!(json(violates, &format!("run {name} --json"))["script"], script, "{name}");
    }
}

/// Each script that the book includes must have a drawing, and each drawing of a mutant must show its script. A script
/// with a mutant has a second drawing, with the same choices and the correct protocol. `UPDATE_GOLDEN=1` draws them
/// again.
#[test]
fn the_runs_of_the_book_are_drawn() {
    let [book, mutants] = ["../../docs/src", "../../laboratory/paxos-mutants/scripts"].map(PathBuf::from);
    let pages = fs::read_dir(&book).expect("the book").map(|entry| entry.expect("an entry").path());
    let (mut drawn, mut wrong) = (0, Vec::new());
    for page in pages.filter(|path| path.extension().is_some_and(|it| it == "md")) {
        let text = fs::read_to_string(&page).expect("a page");
        let between = |from, to| text.split(from).skip(1).filter_map(move |rest| Some(rest.split_once(to)?.0));
        let included = between("<!-- excerpt: ", " -->")
            .map(|source| source.trim_end_matches(" without effects"))
            .filter(|path| path.ends_with(".script"))
            .map(|path| book.join("../..").join(path));
        let mutants = between("(figures/runs/", ".svg)").map(|name| mutants.join(name).with_extension("script"));
        for script in included.chain(mutants.filter(|script| script.exists())) {
            // A store on one disk sends no messages, so there is nothing to draw.
            let content = fs::read_to_string(&script).expect("a script");
            if content.contains("\nprotocol store") {
                continue;
            }
            // For a mutant in `docs/scripts`, the correct run is another script there.
            let mutant = content.contains("\nmutant ") && script.to_string_lossy().contains("paxos-mutants");
            let (script, name) = (script.display(), script.file_stem().expect("a name").display().to_string());
            let mut drawings = vec![(name.clone(), format!("trace {script} --format svg"))];
            if mutant {
                drawings.push((format!("{name}-correct"), format!("trace {script} --format svg --correct")));
            }
            for (name, arguments) in drawings {
                let name = format!("figures/runs/{name}.svg");
                let (_, figure, stderr) = run(&mut paxos(&arguments));
                assert!(figure.starts_with("<svg"), "{arguments}: {stderr}");
                if std::env::var_os("UPDATE_GOLDEN").is_some() {
                    fs::write(book.join(&name), &figure).expect("the drawing can be written");
                }
                if !text.contains(&name) || fs::read_to_string(book.join(&name)).ok() != Some(figure) {
                    wrong.push(format!("{}: {name}", page.display()));
                }
                drawn += 1;
            }
        }
    }
    assert_eq!(wrong, Vec::<String>::new(), "these are not shown, or not what `paxos trace --format svg` draws");
    assert!(50 < drawn, "{drawn}");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn fuzzing_holds_and_its_failures_can_be_repeated() {
    follow("fuzz");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_recorded_run_can_be_replayed_and_converted() {
    for sim in ["basic --seed 7", "multi --seed 3"] {
        follow_in(tempfile::tempdir().unwrap().path(), "conversions", &[("SIM", sim)]);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn invalid_files_are_usage_errors_that_name_the_line() {
    follow("invalid_files");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn simulations_report_their_verdicts_and_are_judged() {
    follow("sim");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn the_parts_of_a_sweep_can_be_merged() {
    follow("sweep");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn the_result_of_a_sweep_does_not_depend_on_the_threads() {
    follow("threads");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_report_can_be_drawn_again_from_its_data() {
    follow("report");
}
