//! Each wrong design breaks and Paxos holds, both editions are complete, and the stored files are current.

mod drawn;
mod real;

use std::{
    collections::{BTreeSet, HashSet},
    fs,
    path::PathBuf,
};

use super::{
    Edition,
    cluster::{Colour, Move, NODES},
    decision::{Decision, Harm},
    design::{RULES, Rule},
    files,
    page::IDS,
    runs::{playground, runs, script, task},
    takeover::{self, Takeover},
    text::{Screen, scenes},
    tree::{Play, State, Verdict},
};

fn path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../docs").join(file)
}

fn chapter(edition: Edition) -> String {
    let file = if edition == Edition::English { "src/invent-paxos.md" } else { "invent.zh.md" };
    fs::read_to_string(path(file)).expect("the chapter")
}

fn screens(edition: Edition) -> Vec<Screen> {
    scenes(&chapter(edition)).unwrap().into_iter().flat_map(|scene| scene.screens).collect()
}

fn after(mut play: Decision, moves: &[Move]) -> Decision {
    moves.iter().for_each(|chosen| _ = play.apply(*chosen));
    play
}

fn taken_over(name: &str) -> Takeover {
    let (mut log, words) = (Takeover::new(), Edition::English.words());
    for chosen in takeover::script(name).unwrap().0 {
        log.make(*chosen, &words);
    }
    log
}

/// All states that the reader can reach.
fn all(start: Decision) -> HashSet<Decision> {
    let (mut seen, mut open) = (HashSet::new(), vec![start]);
    while let Some(play) = open.pop() {
        if seen.insert(play.clone()) {
            open.extend(play.moves().into_iter().map(|chosen| after(play.clone(), &[chosen])));
        }
    }
    seen
}

fn all_of_task(name: &str) -> HashSet<Decision> {
    let (play, given, _) = task(name).unwrap();
    all(after(play, given))
}

fn has_harm(states: &HashSet<Decision>, harm: Harm) -> bool {
    states.iter().any(|play| play.harm() == Some(harm))
}

#[test]
fn each_design_breaks_and_its_repair_holds_in_all_orders_of_the_attack() {
    for (attack, harm, defence) in [
        ("2", Harm::TwoValues, "rule-1"),
        ("3", Harm::Stuck, "rule-2"),
        ("4", Harm::TwoValues, "rule-3"),
        ("5", Harm::TwoValues, "rule-4"),
        ("6", Harm::TwoValues, "rule-6"),
        ("7", Harm::TwoValues, "rule-7"),
    ] {
        assert!(has_harm(&all_of_task(attack), harm), "scene {attack}");
        let words = Edition::English.words();
        for play in all_of_task(defence) {
            assert!(play.harm().is_none() && play.verdict(&words) != Verdict::Lost, "{defence}: {play:?}");
        }
        let rule = &defence["rule-".len()..];
        let Verdict::Won(reason) = &runs(defence, &words).unwrap()[0].end().verdict.clone() else {
            panic!("{defence}")
        };
        assert!(["2", "4"].contains(&rule) || reason.contains(&format!("Rule {rule} did it")), "{defence}: {reason}");
    }
}

#[test]
fn each_wrong_repair_is_played_until_it_does_harm() {
    let choices: Vec<_> = screens(Edition::English).into_iter().filter(|screen| !screen.repairs.is_empty()).collect();
    for figure in choices.iter().flat_map(|choice| &choice.repairs).filter_map(|(_, result)| result.figure.as_ref()) {
        if takeover::script(&figure.name).is_some() {
            assert_eq!(taken_over(&figure.name).lost(), Some("x"), "{}", figure.name);
            continue;
        }
        let (play, moves, _) = script(&figure.name).unwrap();
        let end = after(play, moves);
        assert!(end.harm().is_some() || end.is_duel(), "{}", figure.name);
    }
    let right = |choice: &Screen| choice.repairs.iter().position(|(_, result)| result.figure.is_none()).unwrap();
    assert_eq!(choices.len(), 8);
    assert_eq!(choices.iter().map(right).collect::<BTreeSet<_>>().len(), 3, "the right repair has each position");
}

#[test]
fn a_lock_that_admits_only_its_holder_survives_the_attack_on_the_timed_lock() {
    let (timed, attack, _) = script("lock-timeout").unwrap();
    let (strict, moves, _) = script("holder-lock").unwrap();
    assert_eq!(moves, attack);
    assert_eq!(after(timed, attack).harm(), Some(Harm::TwoValues));
    assert_eq!(after(strict, attack).harm(), None);
}

#[test]
fn a_pause_hides_the_empty_memory_only_until_it_ends() {
    let [_, n2, n3] = NODES;
    let (play, moves, _) = script("pause").unwrap();
    let restart = moves.iter().position(|it| *it == Move::Restart(n2)).unwrap();
    let paused = after(play, &moves[..=restart]);
    let proposal = |moves: &[Move]| after(paused.clone(), moves).cluster.node(n3).proposal.map(|it| it.vote.value);
    assert_eq!(proposal(&[Move::Ask(n3, n2)]), None);
    assert_eq!(proposal(&[Move::Timeout(n2), Move::Ask(n3, n2)]), Some(Colour::Green));
}

#[test]
fn the_real_log_is_taken_over_as_the_essay_shows() {
    let mut board = paxos_play::board("protocol multi\nnodes 3\ndisk at-once\nloopback at-once").unwrap();
    let script = "request n1 campaign; stabilize; request n1 propose w; stabilize; fire n1 Heartbeat; stabilize; \
        cut n1 n3; request n1 propose x; stabilize; crash n1; \
        request n3 campaign; stabilize; request n3 propose y; stabilize";
    let mut proposed = BTreeSet::new();
    for command in script.split("; ") {
        board.apply(command).unwrap_or_else(|why| panic!("{command}: {why}"));
        let moved = board.glance().moved;
        let accepts = moved.iter().filter_map(|message| message.text.strip_prefix("Accept b1.3 "));
        proposed.extend(accepts.map(|rest| rest.split(' ').next().unwrap().to_owned()));
    }
    assert_eq!(Vec::from_iter(proposed), ["s1", "s2"], "n3 has learned s0, and skips it");
    let slots = board.view().table.unwrap().columns;
    let learned: Vec<_> = slots.iter().filter_map(|slot| slot.cells[2].learned.as_deref()).collect();
    assert_eq!(learned, ["w", "x", "y"]);
    assert_eq!(taken_over("taken-over").chosen.concat(), learned);
}

#[test]
fn each_step_of_the_argument_for_the_highest_ballot_has_its_own_picture() {
    let words = Edition::English.words();
    let screens = screens(Edition::English);
    let steps = screens.iter().skip_while(|it| !it.text.contains("Why is that always safe?")).take(5);
    let picture = |screen: &Screen| Some(runs(&screen.figure.as_ref()?.name, &words)?[0].end().present.svg.clone());
    assert_eq!(steps.filter_map(picture).collect::<BTreeSet<_>>().len(), 5);
}

#[test]
fn the_pictures_of_rule_5_and_of_the_same_ballot_show_what_their_screens_say() {
    let end = |name| script(name).map(|(play, moves, _)| after(play, moves)).unwrap();
    let harms = ["shared-ballot", "rule-5"].map(|name| end(name).harm());
    assert_eq!(harms, [Some(Harm::TwoValues), None]);
    assert!(has_harm(&all_of_task("erased-vote"), Harm::TwoValues));
    let two_ballots = end("two-ballots").cluster;
    let votes = NODES.map(|id| two_ballots.node(id).vote.unwrap().value);
    assert_eq!((votes, two_ballots.chosen.len()), ([Colour::Blue, Colour::Blue, Colour::Green], 0));
    assert!(end("same-ballot").cluster.has_won(Colour::Green) && end("same-ballot").harm().is_none());
}

#[test]
fn with_all_rules_no_moves_do_harm_and_without_one_some_do() {
    for states in [all(playground(None)), all_of_task("8"), all_of_task("deadlock"), all_of_task("duel")] {
        states.iter().for_each(|play| assert_eq!(play.harm(), None, "{play:?}"));
    }
    for rule in RULES {
        let harm = if rule == Rule::VoteAgain { Harm::Stuck } else { Harm::TwoValues };
        assert!(has_harm(&all(playground(Some(rule))), harm), "{rule:?}");
    }
}

#[test]
fn paxos_decides_without_each_of_its_nodes() {
    for id in NODES {
        let crashed = after(task("8").unwrap().0, &[Move::Crash(id)]);
        assert!(crashed.cluster.chosen.is_empty());
        assert!(all(crashed).iter().any(|play| !play.cluster.chosen.is_empty()), "{id}");
    }
}

#[test]
fn the_reader_can_repeat_each_attack_until_the_repair_stops_it() {
    /// `defence` has made the same moves as `attack`.
    fn follow(attack: &Decision, defence: &Decision, repair: Rule) {
        if defence.defender == Some(repair) || !has_harm(&all(attack.clone()), Harm::TwoValues) {
            return;
        }
        assert!(attack.harm().is_none(), "the repair was not needed: {defence:?}");
        for chosen in attack.moves() {
            let next = after(attack.clone(), &[chosen]);
            if defence.moves().contains(&chosen) {
                follow(&next, &after(defence.clone(), &[chosen]), repair);
            } else {
                assert!(!has_harm(&all(next), Harm::TwoValues), "{chosen:?} is missing in {defence:?}");
            }
        }
    }
    for (attack, defence, repair) in
        [("5", "rule-4", Rule::Promise), ("6", "rule-6", Rule::Highest), ("7", "rule-7", Rule::Disk)]
    {
        follow(&task(attack).unwrap().0, &task(defence).unwrap().0, repair);
    }
}

#[test]
fn the_disk_gets_no_credit_for_a_vote_of_another_node() {
    let [n1, n2, n3] = NODES;
    let moves = [Move::Ask(n1, n2), Move::Arrive(n1, n3), Move::Restart(n2), Move::Ask(n3, n2)];
    assert_eq!(after(task("8").unwrap().0, &moves).defender, Some(Rule::AskFirst));
}

/// Calls `see` for each path from `state`.
fn visit(state: &State, see: &mut impl FnMut(&State)) {
    see(state);
    state.next.iter().for_each(|(_, next)| visit(next, see));
}

/// The board also checks its invariants after each move.
#[test]
fn no_confirmed_write_of_the_log_is_lost() {
    let (run, mut confirmed) = (runs("9", &Edition::English.words()).unwrap().remove(0), BTreeSet::new());
    visit(&run.start, &mut |state| {
        for value in ["x", "y"].into_iter().filter(|_| state.next.is_empty()) {
            if state.about.contains(&format!("{value} is confirmed")) {
                assert_eq!(state.about.matches(&format!("learned w, {value}.")).count(), 5, "{}", state.about);
                confirmed.insert(value);
            }
        }
    });
    assert_eq!(confirmed.len(), 2);
    assert!(run.steps().iter().any(|(_, state)| state.about.matches("is a leader").count() == 2));
}

#[test]
fn a_scene_shows_no_ballot_and_no_disk_before_it_needs_them() {
    let words = Edition::English.words();
    for (names, word) in [(&["1", "2", "3", "4", "rule-3", "5"][..], "b1."), (&["rule-4", "6", "rule-6", "7"], "disk")]
    {
        for name in names {
            visit(&runs(name, &words).unwrap()[0].start, &mut |state| {
                let steps = state.next.iter().flat_map(|(step, _)| [&*step.story, &step.band.svg]);
                assert!(!steps.chain([&*state.present.svg]).any(|shown| shown.contains(word)), "{name}: {word}");
            });
        }
    }
}

#[test]
fn a_screen_has_few_words() {
    let count = |text: &str| text.replace("><", "> <").split_whitespace().count();
    let all = count(&chapter(Edition::English));
    assert!(all <= 3_400, "the chapter has {all} words");
    let prose = screens(Edition::English).into_iter().filter(|it| it.hint.is_none() && it.repairs.is_empty());
    let mut words: Vec<_> = prose.map(|screen| count(&screen.text)).collect();
    words.sort_unstable();
    assert!(words[words.len() / 2] <= 25, "the median is too high: {words:?}");
    assert!(words[words.len() - 3] <= 45, "only the two cards may be long: {words:?}");
}

#[test]
fn the_card_has_the_words_of_the_seven_rules() {
    for edition in [Edition::English, Edition::Chinese] {
        let chapter = chapter(edition);
        let rules = chapter.lines().filter_map(|line| Some(line.strip_prefix("> **")?.split_once("** ")?.1));
        let card: Vec<_> = (1..).zip(rules).map(|(number, rule)| format!("{number}. {rule}")).collect();
        assert!(card.len() == 7 && chapter.replace("\r\n", "\n").contains(&card.join("\n")), "{card:?}");
    }
}

#[test]
fn each_scene_has_the_address_of_its_heading() {
    let titles = scenes(&chapter(Edition::English)).unwrap().into_iter().map(|scene| scene.title);
    assert!(
        titles.skip(1).map(|title| title.to_lowercase().replace('.', "").replace(' ', "-")).eq(IDS.into_iter().skip(1))
    );
}

/// The form of a screen, and whether its words have a Chinese letter.
fn form(screen: &Screen, is_chinese: &mut Vec<bool>) -> String {
    let labels = screen.repairs.iter().map(|(label, _)| label);
    let texts = [&screen.text].into_iter().chain(&screen.hint).chain(screen.figure.iter().map(|it| &it.caption));
    is_chinese.extend(texts.chain(labels).map(|text| text.contains(|letter| ('一'..='鿿').contains(&letter))));
    let repairs: Vec<_> = screen.repairs.iter().map(|(_, result)| form(result, is_chinese)).collect();
    let blocks = ["<blockquote>", "<li>", "<a "].map(|tag| screen.text.matches(tag).count());
    format!("{:?} {} {blocks:?} {repairs:?}", screen.figure.as_ref().map(|it| &it.name), screen.hint.is_some())
}

#[test]
fn each_screen_and_each_pattern_has_a_translation() {
    let [english, chinese] = [Edition::English, Edition::Chinese].map(|edition| scenes(&chapter(edition)).unwrap());
    assert_eq!(english.len(), chinese.len());
    for (english, chinese) in english.iter().zip(&chinese) {
        let mut is_chinese = Vec::new();
        let expected: Vec<_> = english.screens.iter().map(|screen| form(screen, &mut Vec::new())).collect();
        assert_eq!(Vec::from_iter(chinese.screens.iter().map(|screen| form(screen, &mut is_chinese))), expected);
        assert!(!is_chinese.contains(&false), "a text of {:?} is not translated", english.title);
    }

    let [english, chinese] = [Edition::English, Edition::Chinese].map(|edition| edition.words().patterns);
    assert_eq!(Vec::from_iter(english.keys()), Vec::from_iter(chinese.keys()));
    let gaps = |text: &'static str| text.split('{').skip(1).map(|gap| gap.split('}').next()).collect::<BTreeSet<_>>();
    for (key, pattern) in english {
        assert_eq!(gaps(pattern), gaps(chinese[key]), "{key}");
        let is_name = ["label-prepare", "label-promise", "label-accepted"].contains(&key);
        assert!(is_name || pattern != chinese[key], "{key} is not translated");
    }
}

fn check_files(edition: Edition) -> Vec<String> {
    let words = edition.words();
    let files = files(edition, &chapter(edition), &words).unwrap();
    for (file, content) in &files {
        assert!(content.len() <= 1_000_000, "{file} has {} bytes", content.len());
        assert!(!content.contains("<a href"), "{file} has a link that needs another file");
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(path(file), content).expect("a file");
        }
        let is_current = fs::read_to_string(path(file)).is_ok_and(|stored| stored == *content);
        assert!(is_current, "docs/{file} is out of date: write it with UPDATE_GOLDEN=1 cargo test -p paxos-figures");
    }
    let unused: Vec<_> = words.patterns.keys().filter(|key| !words.used.borrow().contains(**key)).collect();
    assert!(unused.is_empty(), "no screen needs {unused:?}");
    files.into_iter().map(|(file, _)| file).collect()
}

#[test]
fn the_page_and_the_still_pictures_are_current() {
    let files = check_files(Edition::English);
    for entry in fs::read_dir(path("src/figures/invent")).unwrap() {
        let file = format!("src/figures/invent/{}", entry.unwrap().file_name().display());
        assert!(files.contains(&file) || file.ends_with("preview.png"), "the chapter does not show {file}");
    }
}

#[test]
fn the_chinese_page_is_current() {
    assert_eq!(check_files(Edition::Chinese), ["invent.zh.html"]);
    let texts = screens(Edition::Chinese).into_iter().map(|screen| screen.text);
    assert_eq!(
        texts.filter(|text| text.contains('*')).collect::<Vec<_>>(),
        [""; 0],
        "Markdown has not found an emphasis"
    );
}

#[test]
fn a_task_without_a_picture_and_a_choice_with_two_right_repairs_are_refused() {
    for (picture, problem) in [("1", "the task"), ("wait-for-all", "the choice")] {
        let chapter = chapter(Edition::English);
        let lines: Vec<_> = chapter.lines().filter(|line| !line.contains(&format!("/{picture}.svg"))).collect();
        let error = scenes(&lines.join("\n").replace("\n\n\n", "\n\n")).unwrap_err();
        assert!(error.starts_with(problem), "{error}");
    }
}
