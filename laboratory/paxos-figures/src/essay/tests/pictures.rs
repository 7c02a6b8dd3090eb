//! Checks that the essay's pictures show everything that their captions, the reported votes and the rules refer to.

use std::collections::BTreeSet;

use super::all_screens;
use crate::essay::{
    Edition,
    chapter::Figure,
    runs::{find_script, runs_for_picture},
    strings::localise,
    takeover,
    tree::Run,
};

/// A line of text in a picture.
struct Label<'a> {
    x: i32,
    y: i32,
    text: &'a str,
}

/// Extracts all `<text>` elements from an SVG fragment.
fn parse_labels(svg: &str) -> Vec<Label<'_>> {
    let mut labels = Vec::new();
    for rest in svg.split("<text").skip(1) {
        let (element, _) = rest.split_once("</text>").unwrap();
        let (attributes, content) = element.split_once('>').unwrap();
        let coordinate = |prefix| {
            let (_, value) = attributes.split_once(prefix).unwrap();
            value.split('"').next().unwrap().parse().unwrap()
        };
        labels.push(Label { x: coordinate(" x=\""), y: coordinate(" y=\""), text: content });
    }
    labels
}

/// Returns the IDs in `text` that start with one of `prefixes`: `n` for nodes, `b` for ballots and `s` for slots.
fn mentioned_ids<'a>(text: &'a str, prefixes: &str) -> Vec<&'a str> {
    let is_separator = |character: char| !character.is_ascii_alphanumeric() && character != '.';
    let is_id = |word: &&str| {
        let number = word.strip_prefix(|character| prefixes.contains(character));
        number.is_some_and(|number| number.starts_with(|character: char| character.is_ascii_digit()))
    };

    text.split(is_separator).map(|word| word.trim_matches('.')).filter(is_id).collect()
}

/// Returns all of an edition's pictures, including those of the incorrect repairs.
fn all_figures(edition: Edition) -> Vec<Figure> {
    let mut figures = Vec::new();
    for screen in all_screens(edition) {
        figures.extend(screen.repairs.into_iter().filter_map(|(_, result)| result.figure));
        figures.extend(screen.figure);
    }
    figures
}

/// Returns the run that the static picture called `name` shows.
fn picture_run(name: &str, edition: Edition) -> Run {
    runs_for_picture(name, &edition.string_table()).unwrap().pop().unwrap()
}

/// Returns the text in each move's band (its slice of the sequence diagram).
fn band_texts(run: &Run) -> Vec<String> {
    run.steps().iter().map(|(step, _)| visible_text(&step.band.svg)).collect()
}

fn visible_text(svg: &str) -> String {
    parse_labels(svg).iter().map(|label| label.text).collect::<Vec<_>>().join(" ")
}

#[test]
fn captions_mention_only_nodes_ballots_and_slots_in_their_picture() {
    for (english, chinese) in all_figures(Edition::English).into_iter().zip(all_figures(Edition::Chinese)) {
        let run = picture_run(&english.name, Edition::English);
        let picture_text = format!("{} {}", band_texts(&run).join(" "), visible_text(&run.final_state().drawing.svg));
        let mut allowed_ids = mentioned_ids(&picture_text, "nbs");
        // This caption explains how ballots are ordered, using an example ballot that isn't in the run.
        if english.name == "ballots" {
            allowed_ids.push("b2.1");
        }

        for caption in [&english.caption, &chinese.caption] {
            let caption_ids = mentioned_ids(caption, "nbs");
            assert!(caption_ids.iter().all(|id| allowed_ids.contains(id)), "{caption}: {picture_text}");
        }
    }
}

#[test]
fn the_highest_ballot_argument_draws_each_vote_before_it_is_reported() {
    for edition in [Edition::English, Edition::Chinese] {
        let strings = edition.string_table();
        let vote_label = localise!(strings, "label-voted");
        let report_label = localise!(strings, "label-reports");

        // A vote is identified by the x coordinate of its node's column and the ballot of its row.
        let mut previous_votes = BTreeSet::new();
        let mut reported_votes = BTreeSet::new();
        for name in ["witness", "witness-reports", "highest-report", "next-ballot", "all-ballots"] {
            let run = picture_run(name, edition);
            let labels = parse_labels(&run.final_state().drawing.svg);

            // A report consists of two labels, and the second one names the vote's ballot.
            for pair in labels.windows(2).filter(|pair| pair[0].text == report_label) {
                let reported_vote = &pair[1];
                let ballot = mentioned_ids(reported_vote.text, "b")[0];
                reported_votes.insert((reported_vote.x, ballot.to_owned()));
            }

            // A drawn vote belongs to the nearest row, whose heading is a ballot on its own.
            let ballot_labels: Vec<_> =
                labels.iter().filter(|label| mentioned_ids(label.text, "b") == [label.text]).collect();
            let ballot_at =
                |y: i32| ballot_labels.iter().min_by_key(|label| (label.y - y).abs()).unwrap().text.to_owned();
            let drawn_votes: BTreeSet<_> = labels
                .iter()
                .filter(|label| label.text.starts_with(&vote_label))
                .map(|label| (label.x, ballot_at(label.y)))
                .collect();

            assert!(
                reported_votes.is_subset(&previous_votes) && previous_votes.is_subset(&drawn_votes),
                "{name}: {reported_votes:?}, {previous_votes:?}, {drawn_votes:?}"
            );
            previous_votes = drawn_votes;
        }

        assert_eq!(reported_votes.len(), 3);
    }
}

#[test]
fn each_accept_shows_the_ballot_of_its_proposal() {
    for edition in [Edition::English, Edition::Chinese] {
        // Collect an entry such as "retry b1.1" for each `Accept` in a scripted picture.
        let mut accepts = Vec::new();
        for Figure { name, .. } in all_figures(edition) {
            if find_script(&name).is_some() || takeover::find_script(&name).is_some() {
                for band in band_texts(&picture_run(&name, edition)).iter().filter(|band| band.starts_with("Accept")) {
                    let request = band.split("Accepted").next().unwrap();
                    accepts.push(format!("{name} {}", mentioned_ids(request, "b").join(" ")));
                }
            }
        }

        let without_ballot: Vec<_> = accepts.iter().filter(|entry| entry.ends_with(' ')).collect();
        assert!(without_ballot.is_empty(), "{without_ballot:?}");

        for expected in
            [["retry b1.1", "retry b1.3", "retry b2.1"], ["taken-over b1.1", "taken-over b1.3", "taken-over b1.3"]]
        {
            assert!(accepts.windows(3).any(|window| window == expected), "{accepts:?}");
        }
    }
}

#[test]
fn the_promise_in_the_takeover_reports_a_vote_for_each_slot() {
    for edition in [Edition::English, Edition::Chinese] {
        // The election is the third move.
        let election_text = &band_texts(&picture_run("takeover", edition))[2];
        assert_eq!(mentioned_ids(election_text, "s"), ["s0", "s1"]);
    }
}

#[test]
fn the_new_leader_skips_only_the_slot_that_is_drawn_as_learned() {
    for edition in [Edition::English, Edition::Chinese] {
        let run = picture_run("taken-over", edition);
        let (_, after_election) = run.steps()[2];
        let later_moves = band_texts(&run)[3..].join(" ");

        // n3 has learned s0 when it is elected, and afterwards proposes only in s1 and s2.
        let (_, n3_card) = after_election.drawing.svg.split_once("data-target=\"n3\"").unwrap();
        let learned_rows = n3_card.split("box learned").skip(1).map(|rest| parse_labels(rest)[0].text);
        let learned_slots: Vec<_> = learned_rows.flat_map(|row| mentioned_ids(row, "s")).collect();
        assert_eq!(learned_slots, ["s0"]);
        assert_eq!(mentioned_ids(&later_moves, "s"), ["s1", "s2"]);

        let figure = all_figures(edition).into_iter().find(|figure| figure.name == "taken-over").unwrap();
        assert_eq!(mentioned_ids(&figure.caption, "s"), ["s0", "s1", "s2"]);
    }
}
