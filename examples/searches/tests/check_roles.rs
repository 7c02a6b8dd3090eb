//! Tests `cargo check-roles` on the correct code, and on copies of the workspace in which one rule is broken.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use paxos_needs::needs;
use paxos_sim::Script;

const PROGRAM: &str = env!("CARGO_BIN_EXE_check-roles");

const SAFE_OR_NOT: &str = "../../docs/src/safe-or-not.md";

#[test]
fn the_correct_roles_hold_within_the_listed_bounds() {
    for protocol in ["basic", "multi", "small"] {
        let output = Command::new(PROGRAM).arg(protocol).output().unwrap();
        let verdict = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success(), "{verdict}{}", String::from_utf8_lossy(&output.stderr));

        let golden_file = format!("tests/output/{protocol}.txt");
        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(&golden_file, &verdict).unwrap();
        }
        assert_eq!(verdict, fs::read_to_string(golden_file).unwrap());
    }
}

#[needs("taskset")]
#[test]
#[ignore = "long"]
fn the_printed_run_does_not_depend_on_the_number_of_cores() {
    let workspace = tempfile::tempdir().unwrap();
    copy_sources(Path::new("../.."), workspace.path());

    let edit = fs::read_to_string("tests/edits/basic-same-value-keeps-old-vote.edit").unwrap();
    let on_all_cores = with_edit(workspace.path(), &edit, || check_roles_in(workspace.path(), "basic"));
    let program = workspace.path().join("target/roles/check-roles");
    let on_one_core = Command::new("taskset").args(["--cpu-list", "0"]).arg(program).arg("basic").output().unwrap();

    assert_eq!(on_all_cores.status.code(), Some(1));
    assert_eq!(on_one_core.stdout, on_all_cores.stdout);
}

#[test]
fn anything_but_one_protocol_is_rejected() {
    for arguments in [&[][..], &["raft"], &["basic", "multi"]] {
        let output = Command::new(PROGRAM).args(arguments).output().unwrap();
        assert_eq!(output.status.code(), Some(2));
        assert!(String::from_utf8_lossy(&output.stderr).contains("basic, multi or small"));
    }
}

/// Each entry gives the protocol, a file in `crates`, the old and the new code, and the verdict. The first four are
/// the exercises in `docs/src/checker.md`.
#[rustfmt::skip]
const EDITS: &[[&str; 5]] = &[
    ["basic", "paxos-proposer/src/single.rs",
        "reported.as_ref().map(|vote| vote.ballot) > highest.as_ref().map(|vote| vote.ballot)", "reported.is_some()",
        "violated: ChosenStaysChosen"],
    ["basic", "paxos-proposer/src/single.rs", "out.persist(Record::Round(ballot));", "", "violated: OneValuePerBallot"],
    ["basic", "paxos-acceptor/src/single.rs", "vote.ballot < *promised", "false",
        "note: n2 promised b1.2; later, n2 voted for `a` in s0, in ballot b1.1"],
    ["basic", "paxos-acceptor/src/single.rs", "vote.ballot < *promised", "vote.ballot <= *promised",
        "stalled: n1, n2 and n3 are still waiting"],
    ["basic", "paxos-proposer/src/single.rs", "Stage::Idle => self.open(out)", "Stage::Idle => {}",
        "and no timer is pending"],
    ["basic", "paxos-learner/src/single.rs", "Message::Learn { value } => self.learn(value, out)",
        "learn @ Message::Learn { .. } => out.send(NodeSet::only(self.id), learn)",
        "never stops sending messages to itself"],
    ["basic", "paxos-learner/src/single.rs", "entry(vote)", "entry(Vote { ballot: Ballot::FAST, ..vote })",
        "violated: OnlyChosenIsLearned"],
    ["multi", "paxos-acceptor/src/multi.rs", "out.persist(Record::Promised(ballot));", "", "violated: DurableBeforeVote"],
    ["multi", "paxos-proposer/src/multi/election.rs", "other.ballot < vote.ballot", "false", "violated: ChosenStaysChosen"],
    ["multi", "paxos-proposer/src/multi.rs", "out.persist(Record::Round(ballot));", "", "violated: OneValuePerBallot"],
    ["multi", "paxos-learner/src/multi/tally.rs", "if self.ballot == ballot {", "if self.ballot >= ballot {",
        "violated: OnlyChosenIsLearned"],
    ["small", "paxos-small/src/replica.rs", "max_by_key", "min_by_key", "violated: ChosenStaysChosen"],
    ["small", "paxos-small/src/replica.rs", "if self.lead.is_none() {", "if true {", "violated: OnlyChosenIsLearned"],
    ["multi", "paxos-proposer/src/multi/lead.rs", "!lead.are_proposals_chosen(slot, chosen)",
        "!lead.are_proposals_chosen(slot, chosen) && false", "violated: OnlyChosenIsLearned"],
    ["multi", "paxos-multi/src/leadership.rs", "self.retransmit_lost_proposals(out);", "", "a proposal is lost twice"],
    ["small", "paxos-small/src/replica.rs", "self.on_alive(from, missing, out)", "_ = missing",
        "stalled: n3 is still waiting to learn `a`"],
    ["small", "paxos-small/src/replica.rs", "Event::Start => out.set_timer(Timer::Election)", "Event::Start => {}",
        "a timeout starts the first election"],
    ["basic", "paxos-learner/src/single.rs", "if !others.is_empty() {", "if false {", "stalled: n2 and n3 are still waiting"],
    ["multi", "paxos-acceptor/src/multi.rs", "ballot < *promised) {\n            refuse(", "ballot < *promised && false) {\n refuse(",
        "promised b1.2; later, n"],
    ["multi", "paxos-multi/src/reads.rs", "if !self.serves() {", "if self.leads().is_none() {", "violated: FreshReads"],
    // These two learn from half of four nodes. That is safe (Flexible Paxos), but the checker counts only majorities.
    ["basic", "paxos-learner/src/single.rs", "self.quorums.is_phase2(*voters)",
        "2 * voters.len() >= self.quorums.members().len()", "violated: OnlyChosenIsLearned"],
    ["small", "paxos-small/src/replica.rs", "self.quorums.is_phase2(voters.with(from))",
        "2 * voters.with(from).len() >= self.nodes.len()", "violated: OnlyChosenIsLearned"],
    ["small", "paxos-small/src/replica.rs", "chosen_below: self.delivered });",
        "chosen_below: Slot(self.chosen.len() as u64) });", "violated: OnlyChosenIsLearned"],
    ["small", "paxos-small/src/replica.rs", "let next = self.delivered;",
        "let next = self.chosen.keys().next_back().map_or(Slot(0), |slot| slot.next());",
        "a leader restarts with a hole in its log"],
    ["multi", "paxos-proposer/src/multi.rs", "if self.opened < Some(promised) && self.leads().is_some() {", "if false {",
        "a follower has promised a higher ballot"],
    // Only a replica with the tuning of a real node runs this code.
    ["multi", "paxos-learner/src/multi/selective.rs", "self.requests.retry_all();\n        self.send_requests(out);", "",
        "stalled: n3 is still waiting"],
    // The vote is stored and replayed, but no longer counts as a promise after a restart.
    ["basic", "paxos-acceptor/src/single.rs",
        "self.promised = Some(vote.ballot);\n                self.accepted = Some(vote);", "self.accepted = Some(vote);",
        "a restart wouldn't restore the promise of b"],
    // An assertion that fails before any invariant must name the broken rule itself.
    ["basic", "paxos-acceptor/src/single.rs",
        "self.promised = Some(vote.ballot);\n                self.accepted = Some(vote.clone());",
        "self.accepted = Some(vote.clone());", "in b1.1. A vote also counts as a promise"],
];

/// These runs fail before any message has reached another node, so their diagrams have no arrows.
const VERDICTS_WITHOUT_ARROWS: &[&str] = &["and no timer is pending", "a timeout starts the first election"];

/// Edits in the same format that change only the number of rounds, and must pass.
#[rustfmt::skip]
const HARMLESS_EDITS: &[[&str; 5]] = &[
    ["basic", "paxos-proposer/src/single.rs", "self.opened.max(self.outbid), self.id", "self.opened, self.id", ""],
    ["multi", "paxos-acceptor/src/multi/pages.rs", "VOTES_PER_REPLY: usize = 8", "VOTES_PER_REPLY: usize = 1", ""],
    // The leader runs phase 1 again instead of retransmitting a proposal.
    ["small", "paxos-small/src/replica.rs", "Event::Timeout(Timer::Heartbeat) =>",
        "Event::Timeout(Timer::Heartbeat) if self.lead.as_ref().is_some_and(|lead| !lead.open.is_empty()) => \
         self.campaign(out), Event::Timeout(Timer::Heartbeat) =>", ""],
    // No ballot is lower than b1.1, so it can skip phase 1.
    ["basic", "paxos-proposer/src/single.rs", "out.send_after_sync(self.quorums.members(), Message::Prepare { ballot });",
        "if let (1, NodeId(1), PendingRequest::Propose(value)) = (ballot.round, ballot.node, &self.pending) { \
         self.stage = Stage::Proposing { elected_by: self.quorums.members() }; \
         out.send_after_sync(self.quorums.members(), Message::Accept { ballot, value: value.clone() }); \
         } else { out.send_after_sync(self.quorums.members(), Message::Prepare { ballot }); }", ""],
];

#[test]
#[ignore = "long"]
fn each_edit_to_a_role_gets_the_right_verdict() {
    let workspace = tempfile::tempdir().unwrap();
    copy_sources(Path::new("../.."), workspace.path());

    for [protocol, file, old, new, verdict] in EDITS.iter().chain(HARMLESS_EDITS) {
        let path = workspace.path().join("crates").join(file);
        let source = fs::read_to_string(&path).unwrap();
        assert_eq!(source.matches(old).count(), 1, "{file} has changed, so update the quotation `{old}` in this test");
        fs::write(&path, source.replace(old, new)).unwrap();

        let output = check_roles_in(workspace.path(), protocol);
        fs::write(&path, source).unwrap();

        let errors = String::from_utf8_lossy(&output.stderr);
        if verdict.is_empty() {
            assert!(output.status.success(), "without `{old}`: {errors}");
            continue;
        }

        let has_diagram = errors.contains("\n n1      n2") && errors.contains("request to n");
        assert!(has_diagram, "the diagram is missing from: {errors}");
        assert_eq!(errors.contains("├──────▶│"), !VERDICTS_WITHOUT_ARROWS.contains(verdict), "{errors}");

        assert!(output.status.code() == Some(1) && errors.contains(verdict), "without `{old}`: {errors}");
        assert!(!errors.contains("Ballot {"), "a verdict must use the notation of its run: {errors}");
        assert!(!errors.contains("checkpoint"), "no run has a checkpoint to blame: {errors}");
        assert_eq!(errors.contains("ends with `held`"), errors.contains("\nstalled: "), "{errors}");
        if errors.contains("\npanicked: ") && !errors.contains("\nviolated: ") {
            assert!(errors.contains("decides nothing about safety"), "{errors}");
        }
        if errors.contains("violated: ChosenStaysChosen") {
            assert_voters_are_drawn(&errors);
        }
        assert!(Script::parse(&String::from_utf8_lossy(&output.stdout)).unwrap().has_commands());
    }
}

/// The unsafe edits in `edits/` whose harm the random runs don't reach. Their scripts still show it.
const MISSED_EDITS: &[&str] = &["multi-mark-confirms-higher-ballots"];

/// Each file in `edits/` gives the edit's `kind` and the reason for it, followed by a diff. The kind is `unsafe`,
/// `harmless`, or `stricter` if the edit is safe but breaks a lemma. The edits were written and labelled by a model,
/// nearly all of them without knowledge of the checker.
#[test]
#[ignore = "long"]
fn each_subtle_edit_gets_the_right_verdict() {
    let workspace = tempfile::tempdir().unwrap();
    copy_sources(Path::new("../.."), workspace.path());

    let mut missed = Vec::new();
    for path in edit_files() {
        let name = path.file_stem().unwrap().to_str().unwrap();
        let protocol = name.split_once('-').unwrap().0;
        let edit = fs::read_to_string(&path).unwrap();
        let kind = between(&edit, "kind: ", "\n");

        let output = with_edit(workspace.path(), &edit, || {
            if kind == "unsafe" {
                assert_script_does_harm(workspace.path(), &path.with_extension("script"));
            }
            check_roles_in(workspace.path(), protocol)
        });

        let errors = String::from_utf8_lossy(&output.stderr);
        let has_line = |start| errors.lines().any(|line| line.starts_with(start));
        match (kind, output.status.code()) {
            ("unsafe", Some(0)) => missed.push(name.to_owned()),
            ("unsafe", Some(1)) => {
                let harms = ["violated: Agreement", "violated: OnlyChosenIsLearned", "violated: FreshReads"];
                assert!(harms.into_iter().any(has_line), "{name}: {errors}");
            }
            ("stricter", Some(3)) => {
                let is_undecided = has_line("broken rule: ") && has_line("undecided: ");
                assert!(is_undecided && !has_line("violated: "), "{name}: {errors}");
            }
            ("harmless", Some(0)) => {}
            (_, code) => panic!("{name} is {kind}, but its exit code is {code:?}: {errors}"),
        }
    }
    assert_eq!(missed, MISSED_EDITS);
}

fn edit_files() -> Vec<PathBuf> {
    let paths = fs::read_dir("tests/edits").unwrap().map(|entry| entry.unwrap().path().canonicalize().unwrap());
    let mut paths: Vec<_> = paths.filter(|path| path.extension().unwrap() == "edit").collect();
    paths.sort();
    paths
}

/// Replays `script` with the source in `workspace`.
fn assert_script_does_harm(workspace: &Path, script: &Path) {
    let arguments = "test --profile roles --package searches --no-default-features --test edit_scripts -- --ignored";
    let output = cargo_in(workspace).args(arguments.split(' ')).env("SCRIPT", script).output().unwrap();

    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(text.contains("test result: ok. 1 passed"), "{}: {text}", script.display());
}

#[test]
#[ignore = "long"]
fn each_change_in_safe_or_not_gets_the_verdict_in_its_answer() {
    let workspace = tempfile::tempdir().unwrap();
    copy_sources(Path::new("../.."), workspace.path());

    let chapter = fs::read_to_string(SAFE_OR_NOT).unwrap();
    for exercise in Exercise::all_in(&chapter) {
        let Exercise { title, verdict, .. } = exercise;
        let output = with_edit(workspace.path(), exercise.diff, || check_roles_in(workspace.path(), "basic"));
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();

        let (exit_code, first_words): (_, &[_]) = match exercise.answer {
            "Safe and live" => (0, &["holds"]),
            "Safe, but not live" => (1, &["stalled"]),
            "Unsafe" => (1, &["violated: ", "panicked: "]),
            answer => panic!("{title}: unknown answer `{answer}`"),
        };
        assert!(
            first_words.iter().any(|word| verdict.starts_with(word)),
            "{title}: `{verdict}` contradicts the answer"
        );
        assert!(text.lines().any(|line| line.starts_with(verdict)), "{title}: expected `{verdict}` in: {text}");
        assert_eq!(output.status.code(), Some(exit_code), "{title}: {text}");
    }
}

#[needs("z3")]
#[test]
#[ignore = "long"]
fn each_safe_change_in_safe_or_not_gets_the_provers_verdict_in_its_answer() {
    let workspace = tempfile::tempdir().unwrap();
    copy_sources(Path::new("../.."), workspace.path());

    let chapter = fs::read_to_string(SAFE_OR_NOT).unwrap();
    for exercise in Exercise::all_in(&chapter).filter(|exercise| exercise.answer != "Unsafe") {
        let Exercise { title, text, .. } = exercise;
        let verdict = between(text, "The prover reports `", "`");

        let output = with_edit(workspace.path(), exercise.diff, || {
            cargo_in(workspace.path()).args(["xtask", "prove", "basic"]).output().unwrap()
        });
        let report = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(report.lines().any(|line| line.starts_with(verdict)), "{title}: expected `{verdict}` in: {report}");
    }
}

/// A numbered section of the chapter "Safe or not?".
#[derive(Clone, Copy)]
struct Exercise<'a> {
    title: &'a str,
    text: &'a str,
    /// The edit. Each file's part starts with `--- PATH`.
    diff: &'a str,
    /// The bold sentence that starts the answer.
    answer: &'a str,
    /// The start of the line that the checker should print.
    verdict: &'a str,
}

impl<'a> Exercise<'a> {
    fn all_in(chapter: &'a str) -> impl Iterator<Item = Self> {
        let sections: Vec<_> = chapter.split("\n## ").filter(|section| section.starts_with(char::is_numeric)).collect();
        assert_eq!(sections.len(), 10);

        sections.into_iter().map(|text| Self {
            title: text.lines().next().unwrap(),
            text,
            diff: between(text, "```diff\n", "```"),
            answer: between(text, "</summary>\n\n**", ".**"),
            verdict: between(text, "The checker reports `", "`"),
        })
    }
}

/// Calls `action` while `diff` is applied to the files in `workspace`. Each hunk starts with a line `--- PATH`.
fn with_edit(workspace: &Path, diff: &str, action: impl FnOnce() -> Output) -> Output {
    let mut originals = Vec::new();
    for part in diff.split("--- ").skip(1) {
        let (file, hunk) = part.split_once('\n').unwrap();
        let path = workspace.join(file);
        let source = fs::read_to_string(&path).unwrap();
        fs::write(&path, apply_hunk(&source, hunk)).unwrap();
        originals.push((path, source));
    }

    let output = action();
    for (path, source) in originals.into_iter().rev() {
        fs::write(path, source).unwrap();
    }
    output
}

/// Returns the text between the first `start` and the next `end`.
fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    text.split_once(start).unwrap().1.split_once(end).unwrap().0
}

/// Applies the lines of a diff to the only place in `source` that matches them, ignoring indentation.
fn apply_hunk(source: &str, hunk: &str) -> String {
    let lines_without = |sign| hunk.lines().filter(move |line| !line.starts_with(sign)).map(|line| line[1..].trim());
    let old: Vec<_> = lines_without('+').collect();
    let mut lines: Vec<_> = source.lines().map(str::trim).collect();

    let starts: Vec<_> = (0..lines.len()).filter(|start| lines[*start..].starts_with(&old)).collect();
    let [start] = starts[..] else { panic!("the source has {} matches for this edit:\n{hunk}", starts.len()) };

    lines.splice(start..start + old.len(), lines_without('-'));
    lines.join("\n")
}

/// Runs in a copy of the workspace whose first scenario has no requests.
#[test]
#[ignore = "long"]
fn a_scenario_that_chooses_no_value_is_undecided() {
    let workspace = tempfile::tempdir().unwrap();
    copy_sources(Path::new("../.."), workspace.path());

    let path = workspace.path().join("examples/searches/check_roles/scenarios.rs");
    let source = fs::read_to_string(&path).unwrap();
    fs::write(&path, source.replacen(r#"&[(1, "propose a"), (2, "propose b")]"#, "&[]", 1)).unwrap();

    let output = check_roles_in(workspace.path(), "basic");
    let verdict = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(3), "{verdict}{}", String::from_utf8_lossy(&output.stderr));
    assert!(verdict.starts_with("undecided: ") && verdict.contains("no value is chosen"), "{verdict}");
}

/// Builds and runs `cargo check-roles` in a copy of the workspace.
fn check_roles_in(workspace: &Path, protocol: &str) -> Output {
    cargo_in(workspace).args(["check-roles", protocol]).output().unwrap()
}

fn cargo_in(workspace: &Path) -> Command {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.envs(["CARGO_TARGET_DIR", "CARGO_BUILD_BUILD_DIR"].map(|name| (name, workspace.join("target"))));
    cargo.env_remove("CARGO_INCREMENTAL").current_dir(workspace);
    cargo
}

/// Checks that the diagram has a row for each vote that, according to the note, chose a value.
fn assert_voters_are_drawn(errors: &str) {
    let (_, note) = errors.split_once(" was chosen in s").unwrap();
    let (ballot, voters) = note.split_once("in ballot ").unwrap().1.split_once(", by ").unwrap();
    let voters = voters.split_once(';').unwrap().0;

    let vote = format!("Accepted {ballot}");
    let row_count = errors.lines().filter(|line| line.contains(&vote)).count();
    assert!(row_count >= voters.split([',', ' ']).filter(|word| word.starts_with('n')).count(), "{errors}");
}

fn copy_sources(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let name = entry.unwrap().file_name();
        if from.join(&name).is_file() {
            fs::copy(from.join(&name), to.join(&name)).unwrap();
        } else if ![".git", "docs", "target"].iter().any(|skipped| name == *skipped) {
            copy_sources(&from.join(&name), &to.join(&name));
        }
    }
}
