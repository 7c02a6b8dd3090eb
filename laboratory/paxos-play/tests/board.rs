//! Tests the boards behind the `paxos play` page. A *board* is a simulated cluster to which a student applies script
//! commands, and its *view* is the data that the page draws.
//!
//! The tests check that a board behaves exactly like `paxos run`, and that the explanations it gives are true. Names
//! such as `M7` and `G6` are mutants, which are protocols with one deliberate bug.

#[path = "board/clock.rs"]
mod clock;
#[path = "board/evidence.rs"]
mod evidence;
#[path = "board/lab.rs"]
mod lab;
#[path = "board/log.rs"]
mod log;
#[path = "board/raft_words.rs"]
mod raft_words;
#[path = "board/reasons.rs"]
mod reasons;
#[path = "board/splits.rs"]
mod splits;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::PathBuf,
};

use paxos_board::{Answer, Envelope, Replay, Request, View};
use paxos_catalogue::{ENTRIES, Make, Options, Protocol, Subject, Tuning, Visitor, tuning};
use paxos_play::{End, OFFER, board, search};
use paxos_sim::{Script, World};

/// Returns what the page shows after the last command of `script`.
fn show_final_position(script: &str) -> Answer {
    Replay::new(OFFER).show(script, None, &[]).expect("a script")
}

/// Resolves a path relative to the workspace root.
fn workspace_path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

fn read_script(file: &str) -> String {
    fs::read_to_string(workspace_path(file)).expect("a script")
}

/// Reads every script in a folder of the workspace.
fn scripts_in(folder: &str) -> impl Iterator<Item = String> + use<> {
    let files = fs::read_dir(workspace_path(folder)).expect("a folder");
    files.map(|file| fs::read_to_string(file.expect("a file").path()).expect("a script"))
}

const MUTANT_SCRIPTS_FOLDER: &str = "laboratory/paxos-mutants/scripts";

/// Reads the stored script that exposes the bug of the mutant called `name`.
fn mutant_script(name: &str) -> String {
    read_script(&format!("{MUTANT_SCRIPTS_FOLDER}/{name}.script"))
}

/// The stored scripts list the effects that `paxos run` prints below each command. A board must produce the same ones.
#[test]
fn boards_reproduce_the_effects_in_stored_scripts() {
    let mut script_count = 0;
    let protocol_folders =
        ["basic", "fast", "multi", "raft", "cas", "epaxos"].map(|name| format!("crates/paxos-{name}/tests/scripts"));
    let log_folders = ["basic", "fast"].map(|name| format!("crates/paxos-instances/tests/scripts/{name}"));
    let folders = protocol_folders.into_iter().chain(log_folders).chain([MUTANT_SCRIPTS_FOLDER.to_owned()]);

    for text in folders.flat_map(|folder| scripts_in(&folder)) {
        script_count += 1;
        let Answer { head: header, commands, .. } = Replay::new(OFFER).show(&text, Some(0), &[]).expect(&text);
        let mut board = board(&header).expect("the page has shown it");

        let is_command = |line: &&str| commands.iter().any(|command| command == line);
        let mut remaining_lines = text.lines().skip_while(|line| !is_command(line)).skip(1);

        for command in &commands {
            board.apply(command).unwrap_or_else(|error| panic!("{command}: {error}\n{text}"));
            let lines = remaining_lines.by_ref().take_while(|line| !is_command(line)).map(str::trim);
            let expected_effects: Vec<&str> = lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
            assert_eq!(board.effects(), expected_effects, "{command}\n{text}");
        }
        assert_eq!(board.view().ends.len(), commands.len());
    }

    assert!(script_count > 90, "only {script_count} scripts were replayed");
}

/// A position is the number of commands applied. Its view must not depend on whether the page steps forward to it,
/// steps back to it or jumps straight to it.
#[test]
fn a_position_looks_the_same_however_it_is_reached() {
    let mut script = "protocol basic\nnodes 3\nloopback at-once\n".to_owned();
    for round in 0..30 {
        script += &format!("request n{} propose v{round}\nstabilize\nfire n{} Retry\n", round % 3 + 1, round % 3 + 1);
    }

    let mut replay = Replay::new(OFFER);
    for position in [90, 0, 41, 40, 39, 89, 3, 81, 80] {
        let response = replay.show(&script, Some(position), &[]).expect("a position");
        assert_eq!(response, Replay::new(OFFER).show(&script, Some(position), &[]).expect("a position"), "{position}");
    }
}

#[test]
fn invalid_scripts_are_rejected_with_a_reason() {
    let mut replay = Replay::new(OFFER);
    for (script, expected) in [
        ("", "protocol"),
        ("protocol paxos\nnodes 3", "basic, fast, multi, raft, cas"),
        ("protocol fast\nnodes 5", "quorums fast"),
        ("protocol basic\nnodes 3\noption leases 1", "leases"),
        ("protocol basic\nnodes 9", "at most 7"),
        ("protocol basic\nnodes 3\nmutant M99", "M99"),
        ("protocol basic\nnodes 3\nmutant M14", "M14"),
        (&"x".repeat(2 << 20), "bytes"),
        (&("protocol basic\nnodes 3\n".to_owned() + &"sync\n".repeat(21_000)), "commands"),
    ] {
        let error = replay.show(script, None, &[]).expect_err(expected);
        assert!(error.contains(expected), "{error}");
    }

    // An impossible command doesn't reject the whole script. The replay stops just before it.
    let response =
        replay.show("protocol basic\nnodes 3\ncrash n1\nrequest n1 propose a\nsync", None, &[]).expect("a script");
    assert_eq!((response.at, response.commands.len(), response.guide.next), (1, 3, None));
    assert!(response.problem.is_some_and(|problem| problem.contains("n1 is down")));
}

/// For each violated invariant, the page shows two facts that contradict each other.
#[test]
fn a_violated_invariant_is_explained() {
    for text in scripts_in(MUTANT_SCRIPTS_FOLDER) {
        let Ok(response) = Replay::new(OFFER).show(&text, None, &[]) else { continue };
        for invariant in response.view.invariants.iter().filter(|invariant| invariant.broken_by.is_some()) {
            let facts = &invariant.facts;
            assert!(facts.iter().all(|fact| fact.text.ends_with('.')) && facts.len() == 2, "{invariant:?}");
        }

        if let Some(expected) = text.lines().find_map(|line| line.strip_prefix("expect ")) {
            let is_expected_violation =
                |invariant: &paxos_board::Light| invariant.name == expected && invariant.broken_by.is_some();
            assert!(response.view.invariants.iter().any(is_expected_violation), "{expected}: {:?}", response.problem);
        }
    }
}

/// A vote counts as soon as it is on disk, so it can choose a second value and violate Agreement without ever being
/// sent.
#[test]
fn two_chosen_values_violate_agreement() {
    let choose_blue = "request n1 propose blue\nsync\nsync\ndeliver n1 n2 Prepare\nsync\ndeliver n2 n1 Promise\nsync\n\
                       deliver n1 n2 Accept\nsync\n";
    let propose_green = "request n3 propose green\nsync\nsync\ndeliver n3 n2 Prepare\nsync\ndeliver n2 n3 Promise\n\
                         sync\ndeliver n3 n2 Accept\n";
    let script = format!(
        "protocol basic\nnodes 3\nloopback at-once\nmutant M3b\n{choose_blue}{propose_green}crash n2 keeping 1"
    );

    let view = show_final_position(&script).view;
    assert_eq!(view.chosen.map(|chosen| chosen.len()), Some(2));
    assert!(view.invariants.iter().any(|invariant| invariant.name == "Agreement" && invariant.broken_by.is_some()));
}

/// The page quizzes the student on whether a value is chosen. In Figure 8 of the Raft paper, a majority stores `a`, but
/// `a` isn't chosen.
#[test]
fn the_quiz_for_a_log_names_a_value_and_its_slot() {
    let script = read_script("crates/paxos-raft/tests/scripts/old_term.script");
    let question = Replay::new(OFFER).show(&script, Some(29), &[]).expect("a position").view.question;
    let question = question.expect("the votes show it");
    assert_eq!((question.text.as_str(), question.is_so), ("Is a chosen in s1 now?", false));
}

/// Uses the page's buttons to add a node and remove the leader, in both Multi-Paxos and Raft.
#[test]
fn the_pages_buttons_can_change_the_membership() {
    for protocol in ["multi\noption window 2", "raft"] {
        let header = format!("protocol {protocol}\nnodes 4\ndisk at-once\nloopback at-once\noption members 3\n");
        let mut board = board(&header).expect("a head");
        let find_button = |view: View, node: usize, name: &str| {
            view.nodes[node].requests.iter().find(|request| request.name == name).expect("a button").clone()
        };

        assert!(
            find_button(board.view(), 3, "Add").why_not.is_some_and(|reason| reason.starts_with("there is no leader"))
        );

        for (node, name, expected_roles) in [
            (0, "Lead", ["voter", "voter", "voter", "spare"]),
            (3, "Add", ["voter", "voter", "voter", "learner"]),
            (3, "Make voter", ["voter"; 4]),
            (0, "Remove", ["removed", "voter", "voter", "voter"]),
        ] {
            let command = find_button(board.view(), node, name).command;
            for command in [command.as_str(), "stabilize", "fire n1 Heartbeat", "stabilize"] {
                // n1 no longer has a heartbeat timer once it has transferred its leadership.
                assert!(board.apply(command).is_ok() || command.starts_with("fire"), "{command}");
            }

            let roles: Vec<_> = board.view().nodes.iter().filter_map(|node| node.role).collect();
            assert_eq!(roles, expected_roles, "{protocol}: {name}");
        }

        assert!(board.view().about.ends_with("Voters: n2, n3 and n4. Any 2 of 3 voters form a quorum"));
    }
}

/// In G6, two of the three initial members vote for `a` in a slot whose voters are n3 and n4. In G3, two of the five
/// nodes form a quorum.
#[test]
fn only_a_slots_voters_can_choose_its_value() {
    let view = show_final_position(&mutant_script("G6")).view;
    let question = view.question.expect("the votes show it");
    assert_eq!(question.why, "Only n2 and n3 voted for a in s1 (ballot b1.3). Only votes from n3 and n4 count in s1.");
    assert!(view.drawing.contains("s0: members 1") && !view.drawing.contains("s1: a is chosen"));

    let view = show_final_position(&mutant_script("G3")).view;
    let chosen = view.chosen.expect("the votes show it");
    let values: Vec<_> = chosen.iter().map(|decision| decision.value.as_str()).collect();
    assert_eq!(values, ["members 1: n1 n4 n5", "a", "b"]);
    assert!(view.drawing.contains("s1: a is chosen"));
}

/// `chosen below s0` means that no slot is known to be chosen, so the text of a message leaves it out.
#[test]
fn a_message_omits_an_empty_chosen_prefix() {
    let script = "protocol multi\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\n\
                  request n1 propose a\n";
    let message_texts = |script: &str| {
        show_final_position(script).view.messages.into_iter().map(|message| message.text).collect::<Vec<_>>()
    };
    assert_eq!(message_texts(script), ["Accept b1.1 s0 a"; 2]);
    assert_eq!(
        message_texts(&format!("{script}stabilize\nrequest n1 propose b")),
        ["Accept b1.1 s1 b, chosen below s1"; 2]
    );
}

/// The page shows an effect's label only as a colour, so the text after it must tell these effects apart.
#[test]
fn a_lost_message_and_a_changed_link_are_described_in_words() {
    let script = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 propose a\n";
    let after = |commands: &str| show_final_position(&format!("{script}{commands}"));

    assert_eq!(after("drop n1 n2").view.summary, ["lost this message is lost: n1 → n2  Prepare b1.1"]);
    assert_eq!(after("cut n1 n2").view.summary, ["cut the link n1 → n2 is cut"]);
    assert_eq!(after("cut n1 n2\nheal n1 n2").view.summary, ["heal the link n1 → n2 works again"]);

    for (commands, expected) in [
        ("drop n1 n2", "n1's Prepare to n2 is lost. n1 asks for a promise"),
        ("drop n1 n2\ndrop n1 n3", "n1's Prepare to n3 is lost. No message can be delivered."),
        ("drop n1 n2\ndeliver n1 n3", "n3 promises"),
    ] {
        let hint = after(commands).guide.hint;
        assert!(hint.starts_with(expected), "{hint}");
    }
}

/// A node learns a value too early in the middle of `stabilize`. The violation must be reported even though that value
/// has been chosen by the time the command finishes.
#[test]
fn a_violation_within_a_command_is_explained() {
    let script = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\nmutant M7\nrequest n1 propose a\nstabilize";
    let violated_invariants =
        show_final_position(script).view.invariants.into_iter().filter(|invariant| invariant.broken_by == Some(2));
    let facts: Vec<_> =
        violated_invariants.flat_map(|invariant| invariant.facts).map(|fact| (fact.text, fact.at)).collect();
    assert_eq!(facts, [("n1 has learned a.".into(), 2), ("Only n1 voted for a in b1.1.".into(), 2)]);
}

/// Each fact names the step at which it became true and the node at fault. That node must be found even if the ballot
/// doesn't identify it (M6), and must not be confused with a value that looks like a node's name (M7).
#[test]
fn each_fact_names_its_nodes_and_its_step() {
    let facts_for = |script: &str, name: &str| {
        let mut invariants = show_final_position(script).view.invariants.into_iter();
        let invariant = invariants.find(|invariant| invariant.name == name).expect("an invariant");
        invariant.facts.into_iter().map(|fact| (fact.text, fact.nodes.join(" "), fact.at)).collect::<Vec<_>>()
    };
    let fact = |text: &str, nodes: &str, at| (text.to_owned(), nodes.to_owned(), at);

    let proposals = [fact("n1 has proposed a in b1.0.", "n1", 3), fact("n2 has proposed b in b1.0.", "n2", 6)];
    assert_eq!(facts_for(&mutant_script("M6"), "OneValuePerBallot"), proposals);

    let raft_facts = facts_for(&mutant_script("R2"), "ChosenStaysChosen");
    let (second_fact, ..) = &raft_facts[1];
    assert!(second_fact.starts_with("n3 has proposed no-op in s1 (term t2)"), "{raft_facts:?}");

    let value_named_n3 =
        "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\nmutant M7\nrequest n1 propose n3\nstabilize";
    assert!(facts_for(value_named_n3, "OnlyChosenIsLearned").iter().all(|(_, nodes, _)| nodes == "n1"));
}

#[test]
fn a_node_shows_its_per_slot_promises_and_its_snapshot() {
    let promised_and_learned = |script: &str| {
        let nodes = show_final_position(script).view.nodes.into_iter();
        nodes.flat_map(|node| node.promised.into_iter().chain(node.learned)).collect::<Vec<_>>()
    };

    let script = "protocol log-basic\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 propose a\n";
    assert_eq!(promised_and_learned(script), ["s0: b1.1"]);
    assert_eq!(promised_and_learned(&format!("{script}stabilize"))[..2], ["only in learned slots", "s0: a"]);

    let script = read_script("crates/paxos-instances/tests/scripts/basic/snapshot_install.script");
    assert!(
        promised_and_learned(&script).contains(&"below s2: a snapshot".to_owned()),
        "{:?}",
        promised_and_learned(&script)
    );
}

/// XML forbids the character U+FFFF, so a browser would refuse to show an SVG diagram that contained it.
#[test]
fn the_diagram_contains_only_valid_xml_characters() {
    let script = "protocol basic\nnodes 3\nrequest n1 propose a\u{ffff}b";
    let drawing = show_final_position(script).view.drawing;
    assert!(drawing.contains("propose a b") && !drawing.contains('\u{ffff}'));
}

/// All the records that one step writes reach the disk in a single sync.
#[test]
fn a_step_syncs_its_disk_once() {
    let script = "protocol fast\nnodes 4\nquorums fast\ndisk at-once\nloopback at-once\nrequest n1 propose a";
    let response = show_final_position(script);
    assert_eq!(response.view.nodes[0].disk.len(), 2);
    assert_eq!(response.view.cost.expect("a cluster has a cost").syncs, 1);
}

/// The search finds the bug in a disk mutant (D1), and explains why it can't find the bug in a store mutant (S1).
#[test]
fn a_search_finds_the_bug_or_explains_why_it_cannot() {
    let disk_result = search("store", Some("D1"), 6, &|| true).expect("a search");
    assert_eq!((disk_result.end, disk_result.breaks), (Some(End::Found), Some("DurableBeforeVote")));

    let store_result = search("kv", Some("S1"), 6, &|| true).expect("a search");
    assert!(store_result.blind.is_some_and(|reason| reason.contains("responses to clients")));
    assert!(store_result.script.is_some());
}

#[test]
fn every_protocol_and_store_can_be_searched() {
    let names = ENTRIES.iter().map(|entry| entry.name).chain(Protocol::ALL.map(Protocol::script_name));
    for name in names {
        let result = search(name, None, 2, &|| true).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert!(result.states > 1 && result.script.is_none(), "{name}: {result:?}");
    }
}

/// A node has voted once the vote is on its disk, even if it crashes before sending the vote.
#[test]
fn a_vote_on_disk_can_choose_a_value() {
    for (protocol, request, kept_records) in [("basic", "propose blue", 1), ("cas", "x put blue", 2)] {
        let voters_after = |crash: &str| {
            let script = format!(
                "protocol {protocol}\nnodes 3\nloopback at-once\nrequest n1 {request}\nsync\nsync\n\
                 deliver n1 n2 Prepare\nsync\ndeliver n2 n1 Promise\nsync\ndeliver n1 n2 Accept\n{crash}"
            );

            let response = show_final_position(&script);
            assert_eq!(response.problem, None);
            let chosen = response.view.chosen.expect("the votes show it").pop();
            assert_eq!(response.view.drawing.contains("is chosen"), chosen.is_some(), "{protocol}");
            chosen.map(|chosen| chosen.voters.join(" "))
        };

        assert_eq!(voters_after("crash n2"), None, "{protocol}");
        assert_eq!(voters_after(&format!("crash n2 keeping {kept_records}")).as_deref(), Some("n1 n2"), "{protocol}");
    }
}

/// A hint may say that a vote was reported, or that the proposer had no choice, only if a promise really contained a
/// vote.
#[test]
fn a_hint_explains_why_a_value_was_proposed() {
    let hint_after = |header: &str, commands: &str| {
        let script = format!("protocol {header}\ndisk at-once\nloopback at-once\n{commands}");
        show_final_position(&script).guide.hint
    };
    let basic_hint_after = |commands: &str| hint_after("basic\nnodes 3", commands);

    // No promise reports a vote, so the proposer keeps the first value that it was given.
    let two_requests = "request n1 propose blue\nrequest n1 propose red\n";
    let hint = basic_hint_after(&format!("{two_requests}deliver n1 n2 Prepare\ndeliver n2 n1 Promise"));
    assert!(hint.contains("none of them reports a vote") && hint.contains("vote for blue"), "{hint}");

    // Once a run has finished, the hint reports the learned value.
    let two_proposers = "request n1 propose blue\nrequest n2 propose red\nstabilize";
    let basic_hint = basic_hint_after(&format!("{two_requests}stabilize"));
    let fast_hint = hint_after("fast\nnodes 4\nquorums fast", two_proposers);
    for hint in [basic_hint, fast_hint] {
        assert!(hint.contains("has learned blue, and nothing more will happen"), "{hint}");
    }

    // A later proposer has to adopt the chosen value.
    let late_request = "request n1 propose blue\nstabilize\ncrash n2\nrestart n2\nrequest n2 propose red\n";
    let hint = basic_hint_after(&format!("{late_request}deliver n2 n3 Prepare\ndeliver n3 n2 Promise"));
    assert!(hint.starts_with("n2 and n3 have already voted for blue in b1.1, so n2 must propose blue"), "{hint}");
    let hint = basic_hint_after(&format!("{late_request}stabilize"));
    assert!(hint.contains("so n2 had to propose blue. That value was already chosen"), "{hint}");

    // A proposer also has to adopt a reported value that isn't chosen.
    let crash_during_accept = "request n1 propose blue\ndeliver n1 n2 Prepare\ndeliver n2 n1 Promise\ncrash n1\n\
                               drop n1 n2 Accept\ndrop n1 n3 Accept\nrestart n1\nrequest n1 propose red\nstabilize";
    let hint = basic_hint_after(crash_during_accept);
    assert!(hint.ends_with("propose blue. That value had not been chosen yet, but n1 couldn't know that."), "{hint}");

    // A busy proposer ignores a second request.
    let hint = basic_hint_after(two_requests);
    assert!(hint.starts_with("n1 is still trying to get blue chosen, so it ignores the request for red"), "{hint}");
}

/// A student can expose these mutants using only the requests that the page offers. C1's script ends with an `append`,
/// but any change will do, so the test uses `put`.
#[test]
fn the_pages_requests_can_expose_mutants() {
    for name in ["M15", "M16", "L9", "R7", "R8", "C1", "C2"] {
        let script = mutant_script(name).replace("x append dish", "x put dish");
        let response = Replay::new(OFFER).show(&script, Some(0), &[]).expect("a script");
        let mut board = board(&response.head).expect("the page has shown it");

        for command in response.commands {
            let view = board.view();
            let mut requests = view.nodes.iter().flat_map(|node| &node.requests);
            let is_offered = |request: &Request| match request.value {
                Some(_) => command.starts_with(&format!("{} ", request.command)),
                None => command == request.command,
            };
            assert!(!command.starts_with("request") || requests.any(is_offered), "{name}: {command}");
            board.apply(&command).unwrap_or_else(|error| panic!("{name}: {command}: {error}"));
        }

        assert!(board.view().invariants.iter().any(|invariant| invariant.broken_by.is_some()), "{name}");
    }
}

/// Every request that the page builds for a store must have a number and a format that the store accepts.
#[test]
fn a_store_accepts_the_pages_requests() {
    for header in ["protocol kv\nnodes 3", "protocol kv-cas\nnodes 3", "protocol kv\nnodes 3\nmutant S1"] {
        let mut board = board(header).expect("a board");
        for name in ["Open a session", "Append to k", "Get k", "Get k"] {
            let requests = board.view().nodes.swap_remove(0).requests;

            let request = requests.into_iter().find(|request| request.name == name).expect(name);
            board.apply(&request.command).unwrap_or_else(|error| panic!("{header}: {error}"));
        }
    }
}

/// The page must stay fast in a long run. Ten times as many commands should cost about ten times as much, and one more
/// step only a fraction of that. The test measures allocated bytes because timings depend on the machine.
#[test]
fn the_cost_of_a_run_grows_linearly() {
    let script_with_rounds = |rounds| {
        let round = "request n1 propose a\nrequest n2 propose b\nsync\ndeliver\n";
        format!("protocol basic\nnodes 5\nloopback at-once\n{}", round.repeat(rounds))
    };
    let bytes_allocated = |replay: &mut Replay, script: &str, position| {
        allocation_counter::measure(|| _ = replay.show(script, Some(position), &[]).expect("a script")).bytes_total
    };

    // Each round has four commands.
    let short_run = bytes_allocated(&mut Replay::new(OFFER), &script_with_rounds(50), 200);
    let mut replay = Replay::new(OFFER);
    let long_script = script_with_rounds(500);
    let long_run = bytes_allocated(&mut replay, &long_script, 1_999);
    let one_step = bytes_allocated(&mut replay, &long_script, 2_000);

    assert!(long_run < 15 * short_run, "200 commands allocate {short_run} bytes, and 2,000 allocate {long_run}");
    assert!(3 * one_step < long_run, "2,000 commands allocate {long_run} bytes, and the next step {one_step}");
}

/// The page can export a run as a test script that lists its effects. Replaying that script must reproduce them.
#[test]
fn a_run_can_be_exported_as_a_test() {
    let text = Replay::new(OFFER).golden("protocol basic\nnodes 3\nrequest n1 propose a\nstabilize").expect("a script");
    assert_eq!(replay_in_world(&text).join("\n"), text.lines().map(str::trim).collect::<Vec<_>>().join("\n"));
    assert!(text.contains("\n    learn "), "{text}");
}

/// Applies random commands from those that the board offers, taking a view after each one. The effects must match those
/// of the same commands in a plain simulated cluster (a `World`).
#[test]
fn random_runs_on_a_board_match_the_simulator() {
    let protocols = ["basic", "fast", "multi", "small", "raft", "cas", "epaxos", "log-basic", "log-fast", "kv"];
    for (protocol, seed) in protocols.into_iter().flat_map(|protocol| (0..20).map(move |seed| (protocol, seed))) {
        let quorums = if protocol.ends_with("fast") { "quorums fast\n" } else { "" };
        let header = format!("protocol {protocol}\nnodes 3\n{quorums}");
        let mut board = board(&header).expect("a board");
        let mut transcript = header;
        let mut random = Random::new(seed);

        for _ in 0..60 {
            let view = board.view();
            // A message without a specific explanation gets this generic one.
            let is_explained = |message: &Envelope| !message.says.ends_with("has sent this message");
            assert!(view.messages.iter().all(is_explained), "{:?}", view.messages);

            let command = random.pick(offered_commands(&view));
            board.apply(&command).unwrap_or_else(|error| panic!("{protocol} {seed}: {command}: {error}"));
            transcript += &format!("{command}\n");
            for effect in &board.view().effects {
                transcript += &format!("    {effect}\n");
            }
        }

        let transcript_lines: Vec<_> = transcript.lines().map(str::trim).collect();
        assert_eq!(replay_in_world(&transcript), transcript_lines, "{protocol} {seed}");
    }
}

/// Plays random runs of Basic Paxos, and checks every *claim* (factual statement) in the page's hints against [`Facts`]
/// that are collected independently from the disks and the messages.
#[test]
fn every_claim_in_a_hint_is_true() {
    let mut checked_claims = BTreeSet::new();
    // These cluster sizes and seeds quickly reach every kind of claim.
    let seeds_by_size = [(3, 0..30), (4, 60..75), (5, 20..30)];
    let runs = seeds_by_size.into_iter().flat_map(|(node_count, seeds)| seeds.map(move |seed| (node_count, seed)));

    for (node_count, seed) in runs {
        let header = format!("protocol basic\nnodes {node_count}\ndisk at-once\nloopback at-once\n");
        let mut board = board(&header).expect("a board");
        let mut random = Random::new(seed);
        let mut facts = Facts { majority: node_count / 2 + 1, ..Facts::default() };
        let mut script = header;
        let mut view = board.view();

        for step in 0..40 {
            let pending_command = board.next_pending(&[]);
            let mut commands = offered_commands(&view);
            commands.retain(|command| !command.starts_with("lose") && !command.starts_with("cut"));

            // Mostly take the pending step, so that most messages arrive and the cluster sometimes falls quiet.
            let picks_randomly = step % 20 < 5 || random.next().is_multiple_of(8);
            let command = match pending_command {
                Some(command) if !picks_randomly => command,
                _ => random.pick(commands),
            };

            board.apply(&command).unwrap_or_else(|error| panic!("{command}: {error}"));
            script += &format!("{command}\n");
            let previous_view = std::mem::replace(&mut view, board.view());
            facts.record(&previous_view, &command, &view);

            let hint = board.guide(None, &[]).hint;
            for (claim, is_true) in facts.check_claims(&hint) {
                checked_claims.insert(claim);
                assert!(is_true, "{claim:?} is not true: {hint}\n{script}");
            }
        }
    }

    // `Facts::check_claims` knows eight kinds of claim, and the runs must have produced all of them.
    assert_eq!(checked_claims.len(), 8, "{checked_claims:?}");
}

/// What has really happened in a run of Basic Paxos. Nodes, ballots and values appear as the page prints them.
#[derive(Default)]
struct Facts {
    /// The number of nodes in a majority.
    majority: usize,
    /// The nodes that have voted, for each `(ballot, value)`.
    votes: BTreeMap<(String, String), BTreeSet<String>>,
    /// For each node, the last value that it proposed and whether that value was already chosen at the time.
    last_proposals: BTreeMap<String, (String, bool)>,
    /// For each node, the last ballot that it started.
    last_ballots: BTreeMap<String, String>,
    /// The nodes whose replies have arrived, for each `[proposer, kind of reply, ballot]`.
    replies: BTreeMap<[String; 3], BTreeSet<String>>,
}

impl Facts {
    fn is_chosen(&self, value: &str) -> bool {
        self.votes.iter().any(|((_, voted_value), voters)| voted_value == value && voters.len() >= self.majority)
    }

    /// Updates the facts after `command`, given the views before and after it.
    fn record(&mut self, old_view: &View, command: &str, new_view: &View) {
        let delivered_name = command.strip_prefix("deliver ").or_else(|| command.strip_prefix("duplicate "));
        let delivered_messages =
            old_view.messages.iter().filter(|message| delivered_name == Some(&message.name)).map(Envelope::hold_key);

        // A node's message to itself arrives immediately, so it appears only as an effect, such as
        // `elect    n1 → n1  Promise b1.1`. Without the arrow and the first word, it reads like a delivered message.
        let effects: Vec<String> = new_view.effects.iter().map(|effect| effect.replace(" →", "")).collect();
        let loopback_messages = effects
            .iter()
            .filter_map(|effect| effect.split_once(' ').map(|(_kind, rest)| rest.trim_start().to_owned()))
            .filter(|text| text.split_whitespace().next() == text.split_whitespace().nth(1));

        for message in delivered_messages.chain(loopback_messages) {
            let words: Vec<&str> = message.split_whitespace().collect();
            if let [from, to, kind @ ("Promise" | "Accepted"), ballot, ..] = *words {
                let senders = self.replies.entry([to, kind, ballot].map(str::to_owned)).or_default();
                senders.insert(from.to_owned());
            }
        }

        for proposal in effects.iter().filter(|effect| effect.starts_with("propose")) {
            let value = proposal.rsplit(' ').next().expect("a value");
            let node = proposal.split_whitespace().nth(1).expect("a node");
            let was_chosen = self.is_chosen(value);
            self.last_proposals.insert(node.to_owned(), (value.to_owned(), was_chosen));
        }

        for node in &new_view.nodes {
            for record in &node.disk {
                match *record.text.split(' ').collect::<Vec<_>>() {
                    ["Round", ballot] => _ = self.last_ballots.insert(node.name.clone(), ballot.to_owned()),
                    ["Accepted", ballot, value] => {
                        self.votes.entry((ballot.to_owned(), value.to_owned())).or_default().insert(node.name.clone());
                    }
                    _ => {}
                }
            }
        }
    }

    /// Finds the claims that `hint` makes. Returns a phrase that identifies each claim, and whether the claim is true.
    fn check_claims(&self, hint: &str) -> Vec<(&'static str, bool)> {
        let word_after = |phrase: &str| {
            let (_, suffix) = hint.split_once(phrase)?;
            suffix.split([' ', ',', '.']).next()
        };
        let word_before = |phrase: &str| {
            let (prefix, _) = hint.split_once(phrase)?;
            prefix.rsplit(' ').next()
        };
        let mut claims = Vec::new();

        // "n2 and n3 have already voted for blue in b1.1": the named nodes must really have cast that vote.
        if let Some((subject, rest)) = hint.split_once(" already voted for ") {
            let (value, rest) = rest.split_once(" in ").expect("a ballot");
            let ballot: String = rest.split(['.', ',']).take(2).collect::<Vec<_>>().join(".");
            let voters = &self.votes[&(ballot, value.to_owned())];

            let words = subject.rsplit(", but ").next().expect("a start").split([' ', ',']);
            let named_nodes: Vec<&str> = words.filter(|word| word.starts_with('n')).collect();
            let all_voted = !named_nodes.is_empty() && named_nodes.iter().all(|node| voters.contains(*node));
            claims.push(("already voted", all_voted));
        }

        // "n2 must propose blue": the hint may go on to say whether that value was already chosen.
        if let Some(node) = word_before(" must propose ").or_else(|| word_before(" had to propose ")) {
            let (value, was_chosen) = &self.last_proposals[node];
            let possible_claims = [
                ("never changes", *was_chosen),
                ("had not been chosen yet", !was_chosen),
                ("Those votes form a quorum", *was_chosen),
                ("can't have enough votes", !was_chosen),
                ("may already have been chosen", !value.is_empty()),
            ];
            claims.extend(possible_claims.into_iter().filter(|(phrase, _)| hint.contains(phrase)));
        }

        // "n1 needs one more promise": the count must match the replies that have arrived.
        if let Some(node) = word_before(" needs ") {
            let reply_key = |kind| [node, kind, &self.last_ballots[node]].map(str::to_owned);
            let [promise_count, vote_count] =
                ["Promise", "Accepted"].map(|kind| self.replies.get(&reply_key(kind)).map_or(0, BTreeSet::len));

            let (kind, received_count) =
                if promise_count >= self.majority { ("vote", vote_count) } else { ("promise", promise_count) };
            let missing_count = self.majority - received_count;
            let expected =
                if missing_count == 1 { format!("one more {kind}") } else { format!("{missing_count} more {kind}s") };
            claims.push(("needs", hint.contains(&format!("needs {expected}"))));
        }

        if let Some(value) = word_after(" has learned ") {
            claims.push(("has learned", self.is_chosen(value)));
        }

        claims
    }
}

/// Returns every command that the page currently lets a student issue.
fn offered_commands(view: &View) -> Vec<String> {
    let requests = view.nodes.iter().flat_map(|node| &node.requests).filter(|request| request.why_not.is_none());
    let requests = requests.map(|request| {
        format!("{} {}", request.command, request.value.clone().unwrap_or_default()).trim_end().to_owned()
    });

    let actions = view.nodes.iter().flat_map(|node| &node.actions).chain(&view.links);
    let actions = actions.filter(|action| action.why_not.is_none()).map(|action| action.command.clone());

    let deliverable = view.messages.iter().filter(|message| message.why_not.is_none());
    let deliveries =
        deliverable.flat_map(|message| ["deliver", "duplicate"].map(|verb| format!("{verb} {}", message.name)));
    let drops = view.messages.iter().map(|message| format!("drop {}", message.name));

    requests.chain(actions).chain(deliveries).chain(drops).collect()
}

/// A linear congruential generator, which is random enough for picking commands.
struct Random {
    state: u64,
}

impl Random {
    const fn new(seed: u64) -> Self {
        Self { state: seed }
    }

    /// Returns the top 31 bits of the next state. The multiplier and increment are those of Knuth's MMIX.
    fn next(&mut self) -> usize {
        self.state = self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.state >> 33).expect("31 bits")
    }

    fn pick(&mut self, mut commands: Vec<String>) -> String {
        commands.swap_remove(self.next() % commands.len())
    }
}

/// Replays the script `text` in a new simulated cluster, without a board. Returns the trimmed lines that `paxos run`
/// would print.
fn replay_in_world(text: &str) -> Vec<String> {
    struct Replayer {
        script: Script,
    }

    impl Visitor<String> for Replayer {
        type Output = Vec<String>;

        fn tuning(&self) -> Tuning {
            tuning(&self.script.header)
        }

        fn any<P: Subject>(self, new_node: impl Make<P>) -> Vec<String> {
            let setting = self.script.header.setting();
            let world = World::new(setting, |id| new_node(id, setting.quorums));
            let result = self.script.replay(world, &mut ()).expect("the board has offered each command");
            result.text.lines().map(|line| line.trim().to_owned()).collect()
        }
    }

    let script = Script::parse(text).expect("a script");
    let protocol = script.header.protocol.clone();
    paxos_catalogue::enter(&protocol, &Options::default(), Replayer { script }).expect("a protocol")
}
