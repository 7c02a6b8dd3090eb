//! The board does what `paxos run` does.

#[path = "board/clock.rs"]
mod clock;
#[path = "board/lab.rs"]
mod lab;
#[path = "board/log.rs"]
mod log;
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
use paxos_catalogue::{ENTRIES, Make, Options, Protocol, Subject, Visitor};
use paxos_play::{End, OFFER, board, search};
use paxos_sim::{Script, World};

/// What the page shows after the last command of a script.
fn shown(script: &str) -> Answer {
    Replay::new(OFFER).show(script, None, &[]).expect("a script")
}

/// A path in the workspace.
fn path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

fn read(file: &str) -> String {
    fs::read_to_string(path(file)).expect("a script")
}

/// The scripts in a folder of the workspace.
fn scripts(folder: &str) -> impl Iterator<Item = String> + use<> {
    let files = fs::read_dir(path(folder)).expect("a folder");
    files.map(|file| fs::read_to_string(file.expect("a file").path()).expect("a script"))
}

const MUTANTS: &str = "laboratory/paxos-mutants/scripts";

/// The stored script that shows this mutant.
fn mutant(name: &str) -> String {
    read(&format!("{MUTANTS}/{name}.script"))
}

/// Every script of a protocol that the page shows has the same effects on the board as in `paxos run`.
#[test]
fn the_board_has_the_effects_that_scripts_contain() {
    let mut replayed = 0;
    let protocols =
        ["basic", "fast", "multi", "raft", "cas", "epaxos"].map(|name| format!("crates/paxos-{name}/tests/scripts"));
    let logs = ["basic", "fast"].map(|name| format!("crates/paxos-instances/tests/scripts/{name}"));
    for text in protocols.into_iter().chain(logs).chain([MUTANTS.to_owned()]).flat_map(|folder| scripts(&folder)) {
        replayed += 1;
        let Answer { head, commands, .. } = Replay::new(OFFER).show(&text, Some(0), &[]).expect(&text);
        let mut board = board(&head).expect("the page has shown it");
        let is_command = |line: &&str| commands.iter().any(|command| command == line);
        let mut expected = text.lines().skip_while(|line| !is_command(line)).skip(1);
        for command in &commands {
            board.apply(command).unwrap_or_else(|error| panic!("{command}: {error}\n{text}"));
            let lines = expected.by_ref().take_while(|line| !is_command(line)).map(str::trim);
            let effects: Vec<&str> = lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
            assert_eq!(board.effects(), effects, "{command}\n{text}");
        }
        assert_eq!(board.view().ends.len(), commands.len());
    }
    assert!(90 < replayed, "only {replayed} scripts were replayed");
}

/// A position is the same, whether the page goes there step by step, back and forth, or at once.
#[test]
fn every_way_to_a_position_gives_the_same_board() {
    let mut script = "protocol basic\nnodes 3\nloopback at-once\n".to_owned();
    for round in 0..30 {
        script += &format!("request n{} propose v{round}\nstabilize\nfire n{} Retry\n", round % 3 + 1, round % 3 + 1);
    }
    let mut replay = Replay::new(OFFER);
    for at in [90, 0, 41, 40, 39, 89, 3, 81, 80] {
        let near = replay.show(&script, Some(at), &[]).expect("a position");
        assert_eq!(near, Replay::new(OFFER).show(&script, Some(at), &[]).expect("a position"), "{at}");
    }
}

#[test]
fn wrong_input_gets_a_reason() {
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
    let answer =
        replay.show("protocol basic\nnodes 3\ncrash n1\nrequest n1 propose a\nsync", None, &[]).expect("a script");
    assert_eq!((answer.at, answer.commands.len(), answer.guide.next), (1, 3, None));
    assert!(answer.problem.is_some_and(|problem| problem.contains("n1 is down")));
}

/// For each violated invariant, the page shows two facts that contradict each other.
#[test]
fn a_broken_invariant_is_explained() {
    for text in scripts(MUTANTS) {
        let Ok(answer) = Replay::new(OFFER).show(&text, None, &[]) else { continue };
        for light in answer.view.invariants.iter().filter(|light| light.broken_by.is_some()) {
            assert!(light.facts.iter().all(|fact| fact.text.ends_with('.')) && light.facts.len() == 2, "{light:?}");
        }
        if let Some(expected) = text.lines().find_map(|line| line.strip_prefix("expect ")) {
            let is_broken = |light: &paxos_board::Light| light.name == expected && light.broken_by.is_some();
            assert!(answer.view.invariants.iter().any(is_broken), "{expected}: {:?}", answer.problem);
        }
    }
}

/// A vote on a disk can choose a second value before any node sends this vote. Then Agreement is broken too.
#[test]
fn two_chosen_values_break_agreement() {
    let one = "request n1 propose blue\nsync\nsync\ndeliver n1 n2 Prepare\nsync\ndeliver n2 n1 Promise\nsync\ndeliver n1 n2 Accept\nsync\n";
    let other = "request n3 propose green\nsync\nsync\ndeliver n3 n2 Prepare\nsync\ndeliver n2 n3 Promise\nsync\ndeliver n3 n2 Accept\n";
    let view =
        shown(&format!("protocol basic\nnodes 3\nloopback at-once\nmutant M3b\n{one}{other}crash n2 keeping 1")).view;
    assert_eq!(view.chosen.map(|chosen| chosen.len()), Some(2));
    assert!(view.invariants.iter().any(|light| light.name == "Agreement" && light.broken_by.is_some()));
}

/// In figure 8 of Raft's paper, most nodes store `a`, but it is not chosen.
#[test]
fn the_question_names_a_value_of_a_log() {
    let script = read("crates/paxos-raft/tests/scripts/old_term.script");
    let question = Replay::new(OFFER).show(&script, Some(29), &[]).expect("a position").view.question;
    let question = question.expect("the votes show it");
    assert_eq!((question.text.as_str(), question.is_so), ("Is a chosen in s1 now?", false));
}

/// The buttons of the page add a node and remove the leader, in both logs.
#[test]
fn the_members_change_with_the_requests_of_the_page() {
    for protocol in ["multi\noption window 2", "raft"] {
        let head = format!("protocol {protocol}\nnodes 4\ndisk at-once\nloopback at-once\noption members 3\n");
        let mut board = board(&head).expect("a head");
        let button = |view: View, node: usize, name: &str| {
            view.nodes[node].requests.iter().find(|request| request.name == name).expect("a button").clone()
        };
        assert!(button(board.view(), 3, "Add").why_not.is_some_and(|why| why.starts_with("there is no leader")));
        for (node, name, roles) in [
            (0, "Lead", ["voter", "voter", "voter", "spare"]),
            (3, "Add", ["voter", "voter", "voter", "learner"]),
            (3, "Make voter", ["voter"; 4]),
            (0, "Remove", ["removed", "voter", "voter", "voter"]),
        ] {
            let command = button(board.view(), node, name).command;
            for command in [command.as_str(), "stabilize", "fire n1 Heartbeat", "stabilize"] {
                // After it has handed over, n1 has no such timer.
                assert!(board.apply(command).is_ok() || command.starts_with("fire"), "{command}");
            }
            let shown: Vec<_> = board.view().nodes.iter().filter_map(|node| node.role).collect();
            assert_eq!(shown, roles, "{protocol}: {name}");
        }
        assert!(board.view().about.ends_with("Voters: n2, n3 and n4. Any 2 of 3 voters form a quorum"));
    }
}

/// In G6, two of the first three members vote for `a` in a slot of n3 and n4. In G3, two of five nodes are a quorum.
#[test]
fn only_the_voters_of_a_slot_choose_its_value() {
    let view = shown(&mutant("G6")).view;
    let question = view.question.expect("the votes show it");
    assert_eq!(question.why, "Only n2 and n3 voted for a in b1.3. Only votes from n3 and n4 count in s1.");
    assert!(view.drawing.contains("s0: members 1") && !view.drawing.contains("s1: a is chosen"));
    let view = shown(&mutant("G3")).view;
    let chosen = view.chosen.expect("the votes show it");
    assert_eq!(chosen.iter().map(|it| it.value.as_str()).collect::<Vec<_>>(), ["members 1: n1 n4 n5", "a", "b"]);
    assert!(view.drawing.contains("s1: a is chosen"));
}

/// `chosen below s0` means that no slot is known to be chosen, so a card leaves it out.
#[test]
fn a_card_does_not_say_that_an_empty_slot_is_chosen() {
    let script = "protocol multi\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\nrequest n1 propose a\n";
    let texts = |script: &str| shown(script).view.messages.into_iter().map(|it| it.text).collect::<Vec<_>>();
    assert_eq!(texts(script), ["Accept b1.1 s0 a"; 2]);
    assert_eq!(texts(&format!("{script}stabilize\nrequest n1 propose b")), ["Accept b1.1 s1 b, chosen below s1"; 2]);
}

/// A violation in the middle of `stabilize` is found, although the value that was learned too early is chosen at the
/// end.
#[test]
fn a_violation_within_a_command_is_explained() {
    let script = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\nmutant M7\nrequest n1 propose a\nstabilize";
    let broken = shown(script).view.invariants.into_iter().filter(|light| light.broken_by == Some(2));
    let facts: Vec<_> = broken.flat_map(|light| light.facts).map(|fact| (fact.text, fact.at)).collect();
    assert_eq!(facts, [("n1 has learned a.".into(), 2), ("Only n1 voted for a in b1.1.".into(), 2)]);
}

/// The page names the node that has done something wrong, also if the ballot does not name it, and not a node whose
/// name is a value. It shows the step in which each fact became true.
#[test]
fn the_facts_name_their_nodes_and_steps() {
    let facts = |script: &str, invariant: &str| {
        let light =
            shown(script).view.invariants.into_iter().find(|light| light.name == invariant).expect("an invariant");
        light.facts.into_iter().map(|fact| (fact.text, fact.nodes.join(" "), fact.at)).collect::<Vec<_>>()
    };
    let fact = |text: &str, nodes: &str, at| (text.to_owned(), nodes.to_owned(), at);
    let proposals = [fact("n1 has proposed a in b1.0.", "n1", 3), fact("n2 has proposed b in b1.0.", "n2", 6)];
    assert_eq!(facts(&mutant("M6"), "OneValuePerBallot"), proposals);
    let raft = facts(&mutant("R2"), "ChosenStaysChosen");
    assert!(raft[1].0.starts_with("n3 has proposed no-op in t2"), "{raft:?}");
    let value = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\nmutant M7\nrequest n1 propose n3\nstabilize";
    assert!(facts(value, "OnlyChosenIsLearned").iter().all(|(_, nodes, _)| nodes == "n1"));
}

#[test]
fn a_node_shows_the_promise_of_each_slot_and_its_snapshot() {
    let shown = |script: &str| {
        let nodes = shown(script).view.nodes.into_iter();
        nodes.flat_map(|node| node.promised.into_iter().chain(node.learned)).collect::<Vec<_>>()
    };
    let script = "protocol log-basic\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 propose a\n";
    assert_eq!(shown(script), ["s0: b1.1"]);
    assert_eq!(shown(&format!("{script}stabilize"))[..2], ["only in learned slots", "s0: a"]);
    let script = read("crates/paxos-instances/tests/scripts/basic/snapshot_install.script");
    assert!(shown(&script).contains(&"below s2: a snapshot".to_owned()), "{:?}", shown(&script));
}

/// XML does not allow this letter, so a browser would not show the drawing.
#[test]
fn a_drawing_contains_only_letters_of_xml() {
    let script = "protocol basic\nnodes 3\nrequest n1 propose a\u{ffff}b";
    let drawing = shown(script).view.drawing;
    assert!(drawing.contains("propose a b") && !drawing.contains('\u{ffff}'));
}

/// All records of one step reach the disk together.
#[test]
fn a_step_syncs_its_disk_once() {
    let script = "protocol fast\nnodes 4\nquorums fast\ndisk at-once\nloopback at-once\nrequest n1 propose a";
    let answer = shown(script);
    assert_eq!(answer.view.nodes[0].disk.len(), 2);
    assert_eq!(answer.view.cost.expect("a cluster has a cost").syncs, 1);
}

/// The checker finds the mistakes of a disk, and says why it cannot find others.
#[test]
fn a_search_finds_a_run_or_says_why_not() {
    let found = search("store", Some("D1"), 6, &|| true).expect("a search");
    assert_eq!((found.end, found.breaks), (Some(End::Found), Some("DurableBeforeVote")));
    let blind = search("kv", Some("S1"), 6, &|| true).expect("a search");
    assert!(blind.blind.is_some_and(|why| why.contains("responses to clients")) && blind.script.is_some());
}

/// Every protocol that the page offers can be searched, and every store.
#[test]
fn every_protocol_is_searched() {
    let names = ENTRIES.iter().map(|entry| entry.name).chain(Protocol::ALL.map(Protocol::world));
    for name in names {
        let searched = search(name, None, 2, &|| true).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert!(1 < searched.states && searched.script.is_none(), "{name}: {searched:?}");
    }
}

/// A node has voted when the vote is on its disk, even if it crashes before it sends the vote.
#[test]
fn a_vote_on_the_disk_chooses_a_value() {
    for (protocol, request, keeping) in [("basic", "propose blue", 1), ("cas", "x put blue", 2)] {
        let voters = |crash: &str| {
            let script = format!(
                "protocol {protocol}\nnodes 3\nloopback at-once\nrequest n1 {request}\nsync\nsync\ndeliver n1 n2 Prepare\n\
                 sync\ndeliver n2 n1 Promise\nsync\ndeliver n1 n2 Accept\n{crash}"
            );
            let answer = shown(&script);
            assert_eq!(answer.problem, None);
            let chosen = answer.view.chosen.expect("the votes show it").pop();
            assert_eq!(answer.view.drawing.contains("is chosen"), chosen.is_some(), "{protocol}");
            chosen.map(|chosen| chosen.voters.join(" "))
        };
        assert_eq!(voters("crash n2"), None, "{protocol}");
        assert_eq!(voters(&format!("crash n2 keeping {keeping}")).as_deref(), Some("n1 n2"), "{protocol}");
    }
}

/// The hint says that a vote was reported only if a promise contains one, and that a proposer had no choice only then.
#[test]
fn a_hint_gives_the_reason_for_a_value() {
    let hint = |head: &str, commands: &str| {
        let script = format!("protocol {head}\ndisk at-once\nloopback at-once\n{commands}");
        shown(&script).guide.hint
    };
    let asked = "request n1 propose blue\nrequest n1 propose red\n"; // the proposer keeps its first value
    let promised = hint("basic\nnodes 3", &format!("{asked}deliver n1 n2 Prepare\ndeliver n2 n1 Promise"));
    assert!(promised.contains("none of them reports a vote") && promised.contains("vote for blue"), "{promised}");
    let fast = "request n1 propose blue\nrequest n2 propose red\nstabilize";
    for ended in [hint("basic\nnodes 3", &format!("{asked}stabilize")), hint("fast\nnodes 4\nquorums fast", fast)] {
        assert!(ended.contains("has learned blue, and nothing more will happen"), "{ended}");
    }
    let later = "request n1 propose blue\nstabilize\ncrash n2\nrestart n2\nrequest n2 propose red\n";
    let promised = hint("basic\nnodes 3", &format!("{later}deliver n2 n3 Prepare\ndeliver n3 n2 Promise"));
    assert!(
        promised.starts_with("n2 and n3 have already voted for blue in b1.1, so n2 must propose blue"),
        "{promised}"
    );
    let ended = hint("basic\nnodes 3", &format!("{later}stabilize"));
    assert!(ended.contains("so n2 had to propose blue. That value was already chosen"), "{ended}");
    let crashed = "request n1 propose blue\ndeliver n1 n2 Prepare\ndeliver n2 n1 Promise\ncrash n1\ndrop n1 n2 Accept\n\
                   drop n1 n3 Accept\nrestart n1\nrequest n1 propose red\nstabilize";
    let ended = hint("basic\nnodes 3", crashed);
    assert!(ended.ends_with("propose blue. That value had not been chosen yet, but n1 couldn't know that."), "{ended}");
    let busy = hint("basic\nnodes 3", asked);
    assert!(busy.starts_with("n1 is still trying to get blue chosen, so it ignores the request for red"), "{busy}");
}

/// A student can break these rules with the requests that the page offers. C1 needs any change at its end.
#[test]
fn the_requests_of_the_page_can_break_a_rule() {
    for name in ["M15", "M16", "L9", "R7", "R8", "C1", "C2"] {
        let script = mutant(name).replace("x append dish", "x put dish");
        let answer = Replay::new(OFFER).show(&script, Some(0), &[]).expect("a script");
        let mut board = board(&answer.head).expect("the page has shown it");
        for command in answer.commands {
            let view = board.view();
            let mut requests = view.nodes.iter().flat_map(|node| &node.requests);
            let is_offered = |request: &Request| match request.value {
                Some(_) => command.starts_with(&format!("{} ", request.command)),
                None => command == request.command,
            };
            assert!(!command.starts_with("request") || requests.any(is_offered), "{name}: {command}");
            board.apply(&command).unwrap_or_else(|error| panic!("{name}: {command}: {error}"));
        }
        assert!(board.view().invariants.iter().any(|light| light.broken_by.is_some()), "{name}");
    }
}

/// Each request to a store has a number and a form that the store accepts.
#[test]
fn a_store_accepts_the_requests_of_the_page() {
    for head in ["protocol kv\nnodes 3", "protocol kv-cas\nnodes 3", "protocol kv\nnodes 3\nmutant S1"] {
        let mut board = board(head).expect("a board");
        for name in ["Open a session", "Append to k", "Get k", "Get k"] {
            let requests = board.view().nodes.swap_remove(0).requests;
            let request = requests.into_iter().find(|request| request.name == name).expect(name);
            board.apply(&request.command).unwrap_or_else(|error| panic!("{head}: {error}"));
        }
    }
}

/// The page stays fast in a long run: ten times as many commands cost ten times as much, and a further step costs a
/// small part of this. The test counts allocated bytes, because a time depends on the machine.
#[test]
fn the_work_for_a_long_run_grows_linearly() {
    let script = |rounds| {
        let round = "request n1 propose a\nrequest n2 propose b\nsync\ndeliver\n";
        format!("protocol basic\nnodes 5\nloopback at-once\n{}", round.repeat(rounds))
    };
    let work = |replay: &mut Replay, script: &str, at| {
        allocation_counter::measure(|| _ = replay.show(script, Some(at), &[]).expect("a script")).bytes_total
    };
    let short = work(&mut Replay::new(OFFER), &script(50), 200);
    let (mut replay, script) = (Replay::new(OFFER), script(500));
    let (long, step) = (work(&mut replay, &script, 1_999), work(&mut replay, &script, 2_000));
    assert!(long < 15 * short, "200 commands allocate {short} bytes, and 2,000 allocate {long}");
    assert!(3 * step < long, "2,000 commands allocate {long} bytes, and the next step {step}");
}

/// The page makes a test of a run, which replays in the same way.
#[test]
fn a_run_becomes_a_test() {
    let text = Replay::new(OFFER).golden("protocol basic\nnodes 3\nrequest n1 propose a\nstabilize").expect("a script");
    assert_eq!(replayed("basic", &text).join("\n"), text.lines().map(str::trim).collect::<Vec<_>>().join("\n"));
    assert!(text.contains("\n    learn "), "{text}");
}

/// Random commands that the board offers have the same effects as in a world of its own, and every position has a view.
#[test]
fn random_boards_do_what_a_world_does() {
    let protocols = ["basic", "fast", "multi", "small", "raft", "cas", "epaxos", "log-basic", "log-fast", "kv"];
    for (protocol, seed) in protocols.into_iter().flat_map(|it| (0..20).map(move |seed| (it, seed))) {
        let quorums = if protocol.ends_with("fast") { "quorums fast\n" } else { "" };
        let head = format!("protocol {protocol}\nnodes 3\n{quorums}");
        let mut board = board(&head).expect("a board");
        let (mut text, mut random) = (head, Random(seed));
        for _ in 0..60 {
            let view = board.view();
            let is_explained = |message: &Envelope| !message.says.ends_with("has sent this message");
            assert!(view.messages.iter().all(is_explained), "{:?}", view.messages);
            let command = random.pick(offered(&view));
            board.apply(&command).unwrap_or_else(|error| panic!("{protocol} {seed}: {command}: {error}"));
            text += &format!("{command}\n");
            board.view().effects.iter().for_each(|effect| text += &format!("    {effect}\n"));
        }
        assert_eq!(replayed(protocol, &text), text.lines().map(str::trim).collect::<Vec<_>>(), "{protocol} {seed}");
    }
}

/// Every reason that the page gives is true in this run. The facts come from the disks and the messages.
#[test]
fn every_reason_is_true() {
    let mut given = BTreeSet::new();
    // These seeds give all reasons quickly.
    let runs = [(3, 0..30), (4, 60..75), (5, 20..30)];
    for (nodes, seed) in runs.into_iter().flat_map(|(nodes, seeds)| seeds.map(move |seed| (nodes, seed))) {
        let head = format!("protocol basic\nnodes {nodes}\ndisk at-once\nloopback at-once\n");
        let (mut board, mut random) = (board(&head).expect("a board"), Random(seed));
        let (mut facts, mut run) = (Facts { majority: nodes / 2 + 1, ..Facts::default() }, head);
        let mut view = board.view();
        for step in 0..40 {
            let pending = board.next_pending(&[]);
            let mut all = offered(&view);
            all.retain(|command| !command.starts_with("lose") && !command.starts_with("cut"));
            // Most messages arrive, and sometimes nothing more happens on its own.
            let is_free = step % 20 < 5 || random.next() % 8 == 0;
            let command = pending.filter(|_| !is_free).unwrap_or_else(|| random.pick(all));
            board.apply(&command).unwrap_or_else(|error| panic!("{command}: {error}"));
            run += &format!("{command}\n");
            let before = std::mem::replace(&mut view, board.view());
            facts.note(&before, &command, &view);
            let hint = board.guide(None, &[]).hint;
            for (reason, is_true) in facts.judge(&hint) {
                given.insert(reason);
                assert!(is_true, "{reason:?} is not true: {hint}\n{run}");
            }
        }
    }
    assert_eq!(given.len(), 8, "{given:?}");
}

/// What has happened in a run of Basic Paxos.
#[derive(Default)]
struct Facts {
    majority: usize,
    /// The voters of each ballot and value.
    votes: BTreeMap<(String, String), BTreeSet<String>>,
    /// The last value that a node has proposed, and whether it was already chosen.
    proposed: BTreeMap<String, (String, bool)>,
    /// The last ballot that a node has opened.
    opened: BTreeMap<String, String>,
    /// The nodes whose answers have arrived, for each proposer, type of answer and ballot.
    answers: BTreeMap<[String; 3], BTreeSet<String>>,
}

impl Facts {
    fn is_chosen(&self, wanted: &str) -> bool {
        self.votes.iter().any(|((_, value), voters)| value == wanted && self.majority <= voters.len())
    }

    /// `before` is the view before the command.
    fn note(&mut self, before: &View, command: &str, now: &View) {
        let name = command.strip_prefix("deliver ").or_else(|| command.strip_prefix("duplicate "));
        let arrived = before.messages.iter().filter(|it| name == Some(&it.name)).map(Envelope::hold_key);
        // `elect    n1 → n1  Promise b1.1`: a message to itself arrives at once.
        let sent: Vec<String> = now.effects.iter().map(|it| it.replace(" →", "")).collect();
        let to_itself = sent.iter().filter_map(|it| Some(it.split_once(' ')?.1.trim_start().to_owned()));
        let to_itself = to_itself.filter(|it| it.split_whitespace().next() == it.split_whitespace().nth(1));
        for message in arrived.chain(to_itself) {
            let words: Vec<&str> = message.split_whitespace().collect();
            if let [from, to, kind @ ("Promise" | "Accepted"), ballot, ..] = *words {
                let answers = self.answers.entry([to, kind, ballot].map(str::to_owned)).or_default();
                answers.insert(from.to_owned());
            }
        }
        for proposal in sent.iter().filter(|it| it.starts_with("propose")) {
            let (value, node) = (proposal.rsplit(' ').next().expect("a value"), proposal.split_whitespace().nth(1));
            let proposed = (value.to_owned(), self.is_chosen(value));
            self.proposed.insert(node.expect("a node").to_owned(), proposed);
        }
        for (node, record) in now.nodes.iter().flat_map(|node| node.disk.iter().map(|record| (&node.name, record))) {
            match *record.text.split(' ').collect::<Vec<_>>() {
                ["Round", ballot] => _ = self.opened.insert(node.clone(), ballot.to_owned()),
                ["Accepted", ballot, value] => {
                    self.votes.entry((ballot.to_owned(), value.to_owned())).or_default().insert(node.clone());
                }
                _ => {}
            }
        }
    }

    /// The reasons in a hint, and whether they are true.
    fn judge(&self, hint: &str) -> Vec<(&'static str, bool)> {
        let after = |words: &str| hint.split_once(words)?.1.split([' ', ',', '.']).next();
        let before = |words: &str| hint.split_once(words)?.0.rsplit(' ').next();
        let mut reasons = Vec::new();
        if let Some((start, rest)) = hint.split_once(" already voted for ") {
            let (value, rest) = rest.split_once(" in ").expect("a ballot");
            let ballot: String = rest.split(['.', ',']).take(2).collect::<Vec<_>>().join(".");
            let voters = &self.votes[&(ballot, value.to_owned())];
            let words = start.rsplit(", but ").next().expect("a start").split([' ', ',']);
            let named: Vec<&str> = words.filter(|it| it.starts_with('n')).collect();
            reasons.push(("already voted", !named.is_empty() && named.iter().all(|node| voters.contains(*node))));
        }
        if let Some(node) = before(" must propose ").or_else(|| before(" had to propose ")) {
            let (value, was_chosen) = &self.proposed[node];
            let claims = [
                ("never changes", *was_chosen),
                ("had not been chosen yet", !was_chosen),
                ("Those votes form a quorum", *was_chosen),
                ("can't have enough votes", !was_chosen),
                ("may already have been chosen", !value.is_empty()),
            ];
            reasons.extend(claims.into_iter().filter(|(words, _)| hint.contains(words)));
        }
        if let Some(node) = before(" needs ") {
            let key = |kind| [node, kind, &self.opened[node]].map(str::to_owned);
            let [promises, votes] =
                ["Promise", "Accepted"].map(|kind| self.answers.get(&key(kind)).map_or(0, BTreeSet::len));
            let (kind, have) = if self.majority <= promises { ("vote", votes) } else { ("promise", promises) };
            let missing = self.majority - have;
            let expected = if missing == 1 { format!("one more {kind}") } else { format!("{missing} more {kind}s") };
            reasons.push(("needs", hint.contains(&format!("needs {expected}"))));
        }
        if let Some(value) = after(" has learned ") {
            reasons.push(("has learned", self.is_chosen(value)));
        }
        reasons
    }
}

/// The commands that the page offers.
fn offered(view: &View) -> Vec<String> {
    let nodes = || view.nodes.iter();
    let asks = nodes().flat_map(|node| node.requests.iter().filter(|it| it.why_not.is_none()));
    let asks = asks.map(|it| format!("{} {}", it.command, it.value.clone().unwrap_or_default()).trim_end().to_owned());
    let acts = nodes().flat_map(|node| &node.actions).chain(&view.links).filter(|it| it.why_not.is_none());
    let arrive = view.messages.iter().filter(|it| it.why_not.is_none());
    let arrive = arrive.flat_map(|it| ["deliver", "duplicate"].map(|verb| format!("{verb} {}", it.name)));
    let drop = view.messages.iter().map(|it| format!("drop {}", it.name));
    asks.chain(acts.map(|it| it.command.clone())).chain(arrive).chain(drop).collect()
}

/// A linear congruential generator is random enough to pick a command.
struct Random(u64);

impl Random {
    fn next(&mut self) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).expect("31 bits")
    }

    fn pick(&mut self, mut commands: Vec<String>) -> String {
        commands.swap_remove(self.next() % commands.len())
    }
}

/// The lines of a script after a replay in a new world.
fn replayed(protocol: &str, text: &str) -> Vec<String> {
    struct Lines(Script);
    impl Visitor<String> for Lines {
        type Output = Vec<String>;

        fn any<P: Subject>(self, make: impl Make<P>) -> Vec<String> {
            let setting = self.0.header.setting();
            let world = World::new(setting, |id| make(id, setting.quorums));
            let replayed = self.0.replay(world, &mut ()).expect("the board has offered each command");
            replayed.text.lines().map(|line| line.trim().to_owned()).collect()
        }
    }
    let script = Script::parse(text).expect("a script");
    paxos_catalogue::enter(protocol, &Options::default(), Lines(script)).expect("a protocol")
}
