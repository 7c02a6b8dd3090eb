//! Tests for the essay. They check that each flawed design can be broken and Paxos can't, that both editions are
//! complete, and that the generated files in `docs` are up to date. `paxos-play/tests/essay-verdicts.mjs` checks the
//! verdicts in those files against a second model.
//!
//! Tasks (which the reader plays) and scripts (which the reader watches) are looked up by the names of their pictures
//! in `runs.rs`. For example, `"3"` is the task of breaking scene 3's design, and `"rule-2"` is the task that follows
//! its *repair*, the addition of rule 2.

mod conformance;
mod pictures;

use std::{
    collections::{BTreeSet, HashSet},
    fs,
    path::PathBuf,
};

use super::{
    Edition,
    chapter::{Screen, parse_scenes},
    cluster::{Colour, Move, NODES},
    decision::{DecisionGame, Failure},
    design::{RULES, Rule},
    generate_files,
    page::SCENE_IDS,
    runs::{Script, Task, find_script, find_task, playground, runs_for_picture},
    takeover::{self, TakeoverGame},
    tree::{Game, State, Verdict},
};

fn docs_path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../docs").join(file)
}

fn read_chapter(edition: Edition) -> String {
    let file = if edition == Edition::English { "src/invent-paxos.md" } else { "invent.zh.md" };
    fs::read_to_string(docs_path(file)).expect("the chapter")
}

fn all_screens(edition: Edition) -> Vec<Screen> {
    parse_scenes(&read_chapter(edition)).unwrap().into_iter().flat_map(|scene| scene.screens).collect()
}

fn play_moves(mut game: DecisionGame, moves: &[Move]) -> DecisionGame {
    for next_move in moves {
        game.apply(*next_move);
    }
    game
}

/// Plays the takeover script called `name` to its end.
fn play_takeover(name: &str) -> TakeoverGame {
    let mut game = TakeoverGame::new();
    let strings = Edition::English.string_table();
    for next_move in takeover::find_script(name).unwrap().moves {
        game.make_move(*next_move, &strings);
    }
    game
}

/// Returns every state that the reader can reach from `start`.
fn reachable_states(start: DecisionGame) -> HashSet<DecisionGame> {
    let mut visited = HashSet::new();
    let mut frontier = vec![start];
    while let Some(game) = frontier.pop() {
        if visited.insert(game.clone()) {
            frontier.extend(game.available_moves().into_iter().map(|next_move| play_moves(game.clone(), &[next_move])));
        }
    }
    visited
}

/// Returns the game of the task called `name`, without its setup moves.
fn task_game(name: &str) -> DecisionGame {
    find_task(name).unwrap().game
}

/// Returns every state that the reader can reach in the task called `name`.
fn task_states(name: &str) -> HashSet<DecisionGame> {
    let Task { game, setup_moves, .. } = find_task(name).unwrap();
    reachable_states(play_moves(game, setup_moves))
}

fn contains_failure(states: &HashSet<DecisionGame>, failure: Failure) -> bool {
    states.iter().any(|game| game.failure() == Some(failure))
}

#[test]
fn each_design_can_be_broken_and_its_repair_survives_every_attack() {
    for (attack, failure, defence) in [
        ("2", Failure::TwoValues, "rule-1"),
        ("3", Failure::Deadlock, "rule-2"),
        ("4", Failure::TwoValues, "rule-3"),
        ("5", Failure::TwoValues, "rule-4"),
        ("6", Failure::TwoValues, "rule-6"),
        ("7", Failure::TwoValues, "rule-7"),
    ] {
        assert!(contains_failure(&task_states(attack), failure), "scene {attack}");

        for game in task_states(defence) {
            assert_eq!(game.failure(), None, "{defence}: {game:?}");
        }

        // The closing message credits the new rule. Rule 2 has no such message, and rule 4's says "A promise applied".
        let rule = &defence["rule-".len()..];
        let runs = runs_for_picture(defence, &Edition::English.string_table()).unwrap();
        let Verdict::Won(reason) = &runs[0].final_state().verdict else { panic!("{defence}") };
        assert!(["2", "4"].contains(&rule) || reason.contains(&format!("Rule {rule} applied")), "{defence}: {reason}");
    }
}

#[test]
fn each_incorrect_repair_ends_in_a_failure() {
    let choices: Vec<_> =
        all_screens(Edition::English).into_iter().filter(|screen| !screen.repairs.is_empty()).collect();
    let repairs = choices.iter().flat_map(|choice| &choice.repairs);
    for figure in repairs.filter_map(|(_, result)| result.figure.as_ref()) {
        if takeover::find_script(&figure.name).is_some() {
            assert_eq!(play_takeover(&figure.name).lost_write(), Some("x"), "{}", figure.name);
            continue;
        }

        let Script { game, moves, .. } = find_script(&figure.name).unwrap();
        let final_state = play_moves(game, moves);
        assert!(final_state.failure().is_some() || final_state.is_livelock(), "{}", figure.name);
    }

    let correct_position =
        |choice: &Screen| choice.repairs.iter().position(|(_, result)| result.figure.is_none()).unwrap();
    let correct_positions: BTreeSet<_> = choices.iter().map(correct_position).collect();
    assert_eq!(choices.len(), 8);
    assert_eq!(correct_positions.len(), 3, "the right repair has each position");
}

#[test]
fn a_holder_only_lock_survives_the_attack_on_the_timed_lock() {
    let timed_lock = find_script("lock-timeout").unwrap();
    let holder_lock = find_script("holder-lock").unwrap();
    let attack = timed_lock.moves;
    assert_eq!(holder_lock.moves, attack);

    assert_eq!(play_moves(timed_lock.game, attack).failure(), Some(Failure::TwoValues));
    assert_eq!(play_moves(holder_lock.game, attack).failure(), None);
}

#[test]
fn pausing_after_a_restart_only_delays_the_failure() {
    let [_, n2, n3] = NODES;
    let Script { game, moves, .. } = find_script("pause").unwrap();
    let restart_index = moves.iter().position(|next_move| *next_move == Move::Restart(n2)).unwrap();
    let paused_game = play_moves(game, &moves[..=restart_index]);
    let n3_proposal_after = |moves: &[Move]| {
        play_moves(paused_game.clone(), moves).cluster.node(n3).proposal.map(|proposal| proposal.vote.value)
    };

    assert_eq!(n3_proposal_after(&[Move::Prepare(n3, n2)]), None);
    assert_eq!(n3_proposal_after(&[Move::Timeout(n2), Move::Prepare(n3, n2)]), Some(Colour::Green));
}

#[test]
fn the_takeover_model_matches_the_real_log() {
    let mut board = paxos_play::board("protocol multi\nnodes 3\ndisk at-once\nloopback at-once").unwrap();
    let script = "request n1 campaign; stabilize; request n1 propose w; stabilize; fire n1 Heartbeat; stabilize; \
        cut n1 n3; request n1 propose x; stabilize; crash n1; \
        request n3 campaign; stabilize; request n3 propose y; stabilize";
    let mut proposed_slots = BTreeSet::new();

    // Collect the slots in which n3, the new leader, proposes a value.
    for command in script.split("; ") {
        board.apply(command).unwrap_or_else(|reason| panic!("{command}: {reason}"));
        let messages = board.glance().moved;
        let accepts = messages.iter().filter_map(|message| message.text.strip_prefix("Accept b1.3 "));
        proposed_slots.extend(accepts.map(|rest| rest.split(' ').next().unwrap().to_owned()));
    }

    assert_eq!(Vec::from_iter(proposed_slots), ["s1", "s2"], "n3 has learned s0, and skips it");
    let slots = board.view().table.unwrap().columns;
    let learned: Vec<_> = slots.iter().filter_map(|slot| slot.cells[2].learned.as_deref()).collect();
    assert_eq!(learned, ["w", "x", "y"]);

    assert_eq!(play_takeover("taken-over").chosen.concat(), learned);
}

#[test]
fn each_step_of_the_highest_ballot_argument_has_its_own_picture() {
    let strings = Edition::English.string_table();
    let screens = all_screens(Edition::English);
    let steps = screens.iter().skip_while(|screen| !screen.text.contains("Why is that always safe?")).take(5);

    let picture = |screen: &Screen| {
        Some(runs_for_picture(&screen.figure.as_ref()?.name, &strings)?[0].final_state().drawing.svg.clone())
    };
    assert_eq!(steps.filter_map(picture).collect::<BTreeSet<_>>().len(), 5);
}

#[test]
fn the_rule_5_and_same_ballot_pictures_match_their_text() {
    let play_script = |name| find_script(name).map(|script| play_moves(script.game, script.moves)).unwrap();

    // Both halves of rule 5 are needed.
    let failures = ["shared-ballot", "rule-5"].map(|name| play_script(name).failure());
    assert_eq!(failures, [Some(Failure::TwoValues), None]);
    assert!(contains_failure(&task_states("erased-vote"), Failure::TwoValues));

    // Two votes for blue in different ballots don't choose it, so green can still win.
    let two_ballots = play_script("two-ballots").cluster;
    let votes = NODES.map(|id| two_ballots.node(id).vote.unwrap().value);
    assert_eq!(votes, [Colour::Blue, Colour::Blue, Colour::Green]);
    assert!(two_ballots.chosen.is_empty());

    let same_ballot = play_script("same-ballot");
    assert!(same_ballot.cluster.has_won(Colour::Green));
    assert_eq!(same_ballot.failure(), None);
}

#[test]
fn paxos_never_fails_and_every_rule_is_necessary() {
    for states in [reachable_states(playground(None)), task_states("8"), task_states("deadlock"), task_states("duel")] {
        for game in &states {
            assert_eq!(game.failure(), None, "{game:?}");
        }
    }

    for rule in RULES {
        let failure = if rule == Rule::VoteAgain { Failure::Deadlock } else { Failure::TwoValues };
        assert!(contains_failure(&reachable_states(playground(Some(rule))), failure), "{rule:?}");
    }
}

#[test]
fn paxos_can_choose_a_value_after_any_one_crash() {
    for id in NODES {
        let after_crash = play_moves(task_game("8"), &[Move::Crash(id)]);
        assert!(after_crash.cluster.chosen.is_empty());
        assert!(reachable_states(after_crash).iter().any(|game| !game.cluster.chosen.is_empty()), "{id}");
    }
}

#[test]
fn the_reader_can_repeat_each_attack_until_the_repair_stops_it() {
    /// Checks that every successful attack on the old design can be replayed on the repaired one, up to the point at
    /// which `repair` blocks it. Both games must have made the same moves so far.
    fn replay_attacks(attack: &DecisionGame, defence: &DecisionGame, repair: Rule) {
        let can_still_fail = |game: DecisionGame| contains_failure(&reachable_states(game), Failure::TwoValues);
        if defence.defending_rule == Some(repair) || !can_still_fail(attack.clone()) {
            return;
        }

        assert!(attack.failure().is_none(), "the repair was not needed: {defence:?}");
        for next_move in attack.available_moves() {
            let next_attack = play_moves(attack.clone(), &[next_move]);
            if defence.available_moves().contains(&next_move) {
                replay_attacks(&next_attack, &play_moves(defence.clone(), &[next_move]), repair);
            } else {
                assert!(!can_still_fail(next_attack), "{next_move:?} is missing in {defence:?}");
            }
        }
    }

    for (attack, defence, repair) in
        [("5", "rule-4", Rule::Promise), ("6", "rule-6", Rule::HighestBallot), ("7", "rule-7", Rule::Disk)]
    {
        replay_attacks(&task_game(attack), &task_game(defence), repair);
    }
}

#[test]
fn the_disk_rule_is_not_credited_for_another_nodes_vote() {
    let [n1, n2, n3] = NODES;
    let moves = [Move::Prepare(n1, n2), Move::Deliver(n1, n3), Move::Restart(n2), Move::Prepare(n3, n2)];
    assert_eq!(play_moves(task_game("8"), &moves).defending_rule, Some(Rule::AskFirst));
}

/// Calls `visitor` for `state` and every state after it, once for each path that leads there.
fn visit_states(state: &State, visitor: &mut impl FnMut(&State)) {
    visitor(state);
    for (_, successor) in &state.transitions {
        visit_states(successor, visitor);
    }
}

/// Playing the game also checks the cluster's invariants after each move.
#[test]
fn the_log_game_never_loses_a_confirmed_write() {
    let run = runs_for_picture("9", &Edition::English.string_table()).unwrap().remove(0);
    let mut confirmed_values = BTreeSet::new();

    // At the end of every game, all five nodes have learned each confirmed write.
    visit_states(&run.start, &mut |state| {
        let is_final = state.transitions.is_empty();
        let description = &state.description;
        for value in ["x", "y"] {
            if is_final && description.contains(&format!("{value} is confirmed")) {
                let learner_count = description.matches(&format!("learned w, {value}.")).count();
                assert_eq!(learner_count, 5, "{description}");
                confirmed_values.insert(value);
            }
        }
    });

    assert_eq!(confirmed_values.len(), 2);
    assert!(run.steps().iter().any(|(_, state)| state.description.matches("is a leader").count() == 2));
}

#[test]
fn ballots_and_disks_do_not_appear_before_they_are_introduced() {
    let strings = Edition::English.string_table();
    let before_ballots = ["1", "2", "3", "4", "rule-3", "5"].as_slice();
    let before_disks = ["rule-4", "6", "rule-6", "7"].as_slice();

    for (names, spoiler) in [(before_ballots, "b1."), (before_disks, "disk")] {
        for name in names {
            visit_states(&runs_for_picture(name, &strings).unwrap()[0].start, &mut |state| {
                let step_texts = state.transitions.iter().flat_map(|(step, _)| [&*step.narration, &step.band.svg]);
                let mut texts = step_texts.chain([&*state.drawing.svg]);
                assert!(!texts.any(|text| text.contains(spoiler)), "{name}: {spoiler}");
            });
        }
    }
}

#[test]
fn the_chapter_and_its_screens_are_short() {
    let count_words = |text: &str| text.replace("><", "> <").split_whitespace().count();
    let total = count_words(&read_chapter(Edition::English));
    assert!(total <= 3_400, "the chapter has {total} words");

    let prose_screens =
        all_screens(Edition::English).into_iter().filter(|screen| screen.hint.is_none() && screen.repairs.is_empty());
    let mut word_counts: Vec<_> = prose_screens.map(|screen| count_words(&screen.text)).collect();
    word_counts.sort_unstable();

    let median = word_counts[word_counts.len() / 2];
    let third_longest = word_counts[word_counts.len() - 3];
    assert!(median <= 25, "the median is too high: {word_counts:?}");
    assert!(third_longest <= 45, "only the two cards may be long: {word_counts:?}");
}

#[test]
fn the_summary_repeats_the_seven_rules_verbatim() {
    for edition in [Edition::English, Edition::Chinese] {
        let chapter = read_chapter(edition);
        // Each rule is introduced in a quotation, such as `> **Rule 1.** Only a majority decides.`
        let rules = chapter.lines().filter_map(|line| Some(line.strip_prefix("> **")?.split_once("** ")?.1));
        let summary: Vec<_> = (1..).zip(rules).map(|(number, rule)| format!("{number}. {rule}")).collect();

        assert_eq!(summary.len(), RULES.len(), "{summary:?}");
        assert!(chapter.replace("\r\n", "\n").contains(&summary.join("\n")), "{summary:?}");
    }
}

#[test]
fn scene_ids_match_the_heading_anchors() {
    let titles = parse_scenes(&read_chapter(Edition::English)).unwrap().into_iter().map(|scene| scene.title);
    let anchors = titles.skip(1).map(|title| title.to_lowercase().replace('.', "").replace(' ', "-"));
    assert!(anchors.eq(SCENE_IDS.into_iter().skip(1)));
}

/// Summarises the structure of a screen, independently of its language. For each of the screen's texts, it also appends
/// to `has_chinese` whether the text contains a Chinese character.
fn screen_structure(screen: &Screen, has_chinese: &mut Vec<bool>) -> String {
    let labels = screen.repairs.iter().map(|(label, _)| label);
    let texts =
        [&screen.text].into_iter().chain(&screen.hint).chain(screen.figure.iter().map(|figure| &figure.caption));
    has_chinese.extend(texts.chain(labels).map(|text| text.contains(|letter| ('一'..='鿿').contains(&letter))));

    let repairs: Vec<_> = screen.repairs.iter().map(|(_, result)| screen_structure(result, has_chinese)).collect();
    let tag_counts = ["<blockquote>", "<li>", "<a "].map(|tag| screen.text.matches(tag).count());
    let figure_name = screen.figure.as_ref().map(|figure| &figure.name);
    let has_hint = screen.hint.is_some();
    format!("{figure_name:?} {has_hint} {tag_counts:?} {repairs:?}")
}

#[test]
fn every_screen_and_string_is_translated() {
    let [english, chinese] =
        [Edition::English, Edition::Chinese].map(|edition| parse_scenes(&read_chapter(edition)).unwrap());
    assert_eq!(english.len(), chinese.len());

    for (english, chinese) in english.iter().zip(&chinese) {
        let mut has_chinese = Vec::new();
        let expected: Vec<_> = english.screens.iter().map(|screen| screen_structure(screen, &mut Vec::new())).collect();
        let actual: Vec<_> = chinese.screens.iter().map(|screen| screen_structure(screen, &mut has_chinese)).collect();
        assert_eq!(actual, expected);
        assert!(!has_chinese.contains(&false), "a text of {:?} is not translated", english.title);
    }

    let [english, chinese] = [Edition::English, Edition::Chinese].map(|edition| edition.string_table().templates);
    assert_eq!(Vec::from_iter(english.keys()), Vec::from_iter(chinese.keys()));

    let placeholders =
        |text: &'static str| text.split('{').skip(1).map(|rest| rest.split('}').next()).collect::<BTreeSet<_>>();
    for (key, template) in english {
        assert_eq!(placeholders(template), placeholders(chinese[key]), "{key}");
        let is_message_name = ["label-prepare", "label-promise", "label-accepted"].contains(&key);
        assert!(is_message_name || template != chinese[key], "{key} is not translated");
    }
}

/// Generates an edition, compares its files with those in `docs`, and returns their paths. With `UPDATE_GOLDEN=1`, it
/// overwrites them first. It also checks that every entry in the string table is used.
fn check_generated_files(edition: Edition) -> Vec<String> {
    let strings = edition.string_table();
    let files = generate_files(edition, &read_chapter(edition), &strings).unwrap();

    for (file, content) in &files {
        assert!(content.len() <= 1_000_000, "{file} has {} bytes", content.len());
        assert!(!content.contains("<a href"), "{file} has a link that needs another file");
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(docs_path(file), content).expect("a file");
        }
        let is_current = fs::read_to_string(docs_path(file)).is_ok_and(|stored| stored == *content);
        assert!(is_current, "docs/{file} is out of date: write it with UPDATE_GOLDEN=1 cargo test -p paxos-figures");
    }

    let unused_keys: Vec<_> =
        strings.templates.keys().filter(|key| !strings.used_keys.borrow().contains(**key)).collect();
    assert!(unused_keys.is_empty(), "no screen needs {unused_keys:?}");
    files.into_iter().map(|(file, _)| file).collect()
}

#[test]
fn the_english_page_and_its_pictures_are_up_to_date() {
    let files = check_generated_files(Edition::English);
    for entry in fs::read_dir(docs_path("src/figures/invent")).unwrap() {
        let file = format!("src/figures/invent/{}", entry.unwrap().file_name().display());
        assert!(files.contains(&file) || file.ends_with("preview.png"), "the chapter does not show {file}");
    }
}

#[test]
fn the_chinese_page_is_up_to_date() {
    assert_eq!(check_generated_files(Edition::Chinese), ["invent.zh.html"]);

    let texts = all_screens(Edition::Chinese).into_iter().map(|screen| screen.text);
    let with_asterisks: Vec<_> = texts.filter(|text| text.contains('*')).collect();
    assert_eq!(with_asterisks, [""; 0], "Markdown has not found an emphasis");
}

#[test]
fn a_task_without_a_picture_or_a_choice_with_two_correct_repairs_is_rejected() {
    // Removing the picture of an incorrect repair makes it count as a second correct one.
    for (picture, expected_error) in [("1", "the task"), ("wait-for-all", "the choice")] {
        let chapter = read_chapter(Edition::English);
        let lines: Vec<_> = chapter.lines().filter(|line| !line.contains(&format!("/{picture}.svg"))).collect();
        let error = parse_scenes(&lines.join("\n").replace("\n\n\n", "\n\n")).unwrap_err();
        assert!(error.starts_with(expected_error), "{error}");
    }
}
