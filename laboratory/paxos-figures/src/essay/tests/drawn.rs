//! The pictures show everything that the captions, the reports and the rules refer to.

use std::collections::BTreeSet;

use super::screens;
use crate::essay::{
    Edition,
    runs::{runs, script},
    takeover,
    text::Figure,
    tree::Run,
    words::say,
};

/// A line of text in a picture.
struct Label<'a> {
    x: i32,
    y: i32,
    text: &'a str,
}

fn labels(svg: &str) -> Vec<Label<'_>> {
    let elements = svg.split("<text").skip(1).map(|rest| rest.split_once("</text>").unwrap().0);
    elements
        .map(|element| {
            let (tag, text) = element.split_once('>').unwrap();
            let number = |start| tag.split_once(start).unwrap().1.split('"').next().unwrap().parse().unwrap();
            Label { x: number(" x=\""), y: number(" y=\""), text }
        })
        .collect()
}

/// The nodes (`n`), ballots (`b`) or slots (`s`) that a text mentions.
fn mentioned<'a>(text: &'a str, letters: &str) -> Vec<&'a str> {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '.').map(|word| word.trim_matches('.'));
    let number = |word: &'a str| word.strip_prefix(|it| letters.contains(it));
    words.filter(|word| number(word).is_some_and(|rest| rest.starts_with(|it: char| it.is_ascii_digit()))).collect()
}

fn figures(edition: Edition) -> Vec<Figure> {
    let of_screens = screens(edition)
        .into_iter()
        .flat_map(|screen| screen.repairs.into_iter().filter_map(|(_, result)| result.figure).chain(screen.figure));
    of_screens.collect()
}

fn run(name: &str, edition: Edition) -> Run {
    runs(name, &edition.words()).unwrap().pop().unwrap()
}

/// The text of all labels in the band of each move.
fn bands(run: &Run) -> Vec<String> {
    run.steps().iter().map(|(step, _)| text(&step.band.svg)).collect()
}

fn text(svg: &str) -> String {
    labels(svg).iter().map(|label| label.text).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_caption_mentions_only_nodes_ballots_and_slots_of_its_picture() {
    for (english, chinese) in figures(Edition::English).into_iter().zip(figures(Edition::Chinese)) {
        let run = run(&english.name, Edition::English);
        let drawn = format!("{} {}", bands(&run).join(" "), text(&run.end().present.svg));
        let mut known = mentioned(&drawn, "nbs");
        // This caption explains the order of ballots, with one that no attempt has used as an example.
        known.extend((english.name == "ballots").then_some("b2.1"));
        for caption in [&english.caption, &chinese.caption] {
            assert!(mentioned(caption, "nbs").iter().all(|it| known.contains(it)), "{caption}: {drawn}");
        }
    }
}

#[test]
fn each_vote_that_the_argument_for_the_highest_ballot_reports_is_drawn_in_the_picture_before() {
    for edition in [Edition::English, Edition::Chinese] {
        let words = edition.words();
        let (voted, reports) = (say!(words, "label-voted"), say!(words, "label-reports"));
        // A vote is the column of its node and the ballot of its row.
        let (mut seen, mut reported) = (BTreeSet::new(), BTreeSet::new());
        for name in ["witness", "witness-reports", "highest-report", "next-ballot", "all-ballots"] {
            let run = run(name, edition);
            let labels = labels(&run.end().present.svg);
            for pair in labels.windows(2).filter(|pair| pair[0].text == reports) {
                reported.insert((pair[1].x, mentioned(pair[1].text, "b")[0].to_owned()));
            }
            let rows: Vec<_> = labels.iter().filter(|it| mentioned(it.text, "b") == [it.text]).collect();
            let row = |y: i32| rows.iter().min_by_key(|row| (row.y - y).abs()).unwrap().text.to_owned();
            let drawn: BTreeSet<_> =
                labels.iter().filter(|it| it.text.starts_with(&voted)).map(|it| (it.x, row(it.y))).collect();
            assert!(reported.is_subset(&seen) && seen.is_subset(&drawn), "{name}: {reported:?}, {seen:?}, {drawn:?}");
            seen = drawn;
        }
        assert_eq!(reported.len(), 3);
    }
}

#[test]
fn each_accept_shows_the_ballot_of_its_proposal() {
    for edition in [Edition::English, Edition::Chinese] {
        let mut accepts = Vec::new();
        for Figure { name, .. } in figures(edition) {
            if script(&name).is_some() || takeover::script(&name).is_some() {
                for band in bands(&run(&name, edition)).iter().filter(|band| band.starts_with("Accept")) {
                    let request = band.split("Accepted").next().unwrap();
                    accepts.push(format!("{name} {}", mentioned(request, "b").join(" ")));
                }
            }
        }
        let without_ballot: Vec<_> = accepts.iter().filter(|it| it.ends_with(' ')).collect();
        assert!(without_ballot.is_empty(), "{without_ballot:?}");
        for expected in
            [["retry b1.1", "retry b1.3", "retry b2.1"], ["taken-over b1.1", "taken-over b1.3", "taken-over b1.3"]]
        {
            assert!(accepts.windows(3).any(|it| it == expected), "{accepts:?}");
        }
    }
}

#[test]
fn the_promise_of_the_takeover_reports_the_vote_in_each_slot() {
    for edition in [Edition::English, Edition::Chinese] {
        assert_eq!(mentioned(&bands(&run("takeover", edition))[2], "s"), ["s0", "s1"]);
    }
}

#[test]
fn the_takeover_skips_only_a_slot_that_is_drawn_as_learned_and_its_caption_says_so() {
    for edition in [Edition::English, Edition::Chinese] {
        let run = run("taken-over", edition);
        let (before, after) = (&run.steps()[2].1.present.svg, bands(&run)[3..].join(" "));
        let card = before.split_once("data-target=\"n3\"").unwrap().1;
        let filled = card.split("box learned").skip(1).map(|rest| labels(rest)[0].text);
        let learned: Vec<_> = filled.flat_map(|row| mentioned(row, "s")).collect();
        assert_eq!((learned, mentioned(&after, "s")), (vec!["s0"], vec!["s1", "s2"]));
        let figure = figures(edition).into_iter().find(|it| it.name == "taken-over").unwrap();
        assert_eq!(mentioned(&figure.caption, "s"), ["s0", "s1", "s2"]);
    }
}
