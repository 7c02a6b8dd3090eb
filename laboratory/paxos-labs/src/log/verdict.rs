//! The verdict about the rules of a log.

use paxos_lab_log::{Rules, WRONG, Wrong};
use paxos_sim::{Header, Script, SlotVoters, write_path};
use paxos_trace::SpaceTime;

use super::{
    deliver,
    hunt::Hunt,
    members, once,
    play::{Harm, Play, world},
    read,
    remarks::{Cases, Kind, Lab, Remark, Remarks},
    slots, takeover,
};
use crate::{
    Shown, Verdict,
    judge::{RANDOM, diagnosed, happens},
    search::without_header,
};

const LABS: [Lab; 6] = [slots::LAB, takeover::LAB, deliver::LAB, once::LAB, read::LAB, members::LAB];

/// Judges `rules`, which contain the answer of a student to the lab `name`.
///
/// # Panics
///
/// If the log has no such lab.
#[must_use]
pub fn judge_log(name: &str, rules: &Rules) -> Verdict {
    let lab = LABS.iter().find(|lab| lab.name == name).expect("the lab exists");
    let cases = Cases::of(lab, rules);
    if let Some((case, remark)) = cases.failed.first().filter(|_| Cases::of(lab, rules).failed != cases.failed) {
        let why = if let Kind::Harmful(harm) = &remark.kind { harm } else { RANDOM };
        return Verdict::without_run(&remark.text, &format!("{} {why}", happens(case)));
    }
    let known = || WRONG.iter().filter(|wrong| wrong.lab == name);
    let fails_alike = |wrong: &&Wrong| Cases::of(lab, &(wrong.rules)()).failed == cases.failed;
    let twin = known().filter(|_| !cases.failed.is_empty()).find(fails_alike);
    let twin = twin
        .or_else(|| (name == takeover::LAB.name && !cases.failed.is_empty()).then(|| takeover::same_idea(rules))?);

    let mut hunt = Hunt::new(lab, rules);
    hunt.remark = cases.failed.first().map(|(_, remark)| remark.clone());
    let play = hunt.find(twin.map(|twin| twin.script), &cases.scripts);
    let states = cases.count + hunt.states;
    let Some((play, harm)) = play.as_ref().and_then(|play| Some((play, play.harm.as_ref()?))) else {
        let case = cases.failed.first().map(|(case, _)| happens(case) + " ").unwrap_or_default();
        let verdict = hunt.remark.map(|remark| Verdict::without_run(&remark.text, &(case + &reasoned(lab, &remark))));
        return Verdict { states, ..verdict.unwrap_or_default() };
    };
    let text = play.cause().map_or("your code fails in this run", |remark| &remark.text);
    let mistake = twin.map_or_else(|| text.to_owned(), |twin| diagnosed(text, twin.does));
    let plays_alike = |wrong: &&Wrong| {
        let other = Hunt::new(lab, &(wrong.rules)()).harmful(&play.header, &play.commands);
        other.is_some_and(|other| other.commands == play.commands && other.cause() == play.cause())
    };
    let like = twin.into_iter().chain(known()).find(plays_alike);
    let shown = shown(lab, rules, (play, harm), &mistake, like);
    // Different mistakes can look the same in one run, so a teacher gets a name only if the cases confirm it.
    let shown = shown.map(|shown| Shown { known: twin.map_or("", |twin| twin.name), ..shown });
    Verdict { shown, states, ..Verdict::without_run(&mistake, &harm.sentence) }
}

/// What follows from a mistake whose harm no run of the judge shows.
fn reasoned(lab: &Lab, remark: &Remark) -> String {
    match &remark.kind {
        Kind::Harmful(harm) => harm.clone(),
        Kind::Unsafe => {
            format!("{} The grader's small clusters don't reach this case, so there is no run to show.", lab.danger)
        }
        Kind::Idle | Kind::Late => {
            "This is safe, but a client has to wait or retry although the node could make progress.".to_owned()
        }
    }
}

/// The run as scripts and as a drawing. `like` is a known version that makes the same mistake in it.
fn shown(lab: &Lab, rules: &Rules, (play, harm): (&Play, &Harm), mistake: &str, like: Option<&Wrong>) -> Option<Shown> {
    let fresh = |rules: &Rules| world(lab, rules, &play.header, &Remarks::IGNORED);
    let commands = [play.commands.as_slice(), &harm.ending].concat().join("\n");
    let written = |header: &Header, about: &str| write_path(header, about, fresh(rules), &[]) + &commands + "\n";
    let own = written(&play.header, "");
    let script = Script::parse(&own).ok()?;
    let mut drawing = SpaceTime::with_voters(play.header.quorums.members(), SlotVoters::of(&fresh(rules)), true);
    let replayed = script.replay(fresh(rules), &mut drawing).ok()?;
    harm.invariant.inspect(|invariant| drawing.violates(invariant.name()));

    // `paxos play` knows the wrong versions, but not the rule of the student.
    let as_known = like.and_then(|wrong| {
        let header = Header { mutant: Some(wrong.name.to_owned()), expect: harm.invariant, ..play.header.clone() };
        let script = Script::parse(&written(&header, &format!("{mistake}.\n{}", harm.sentence))).ok()?;
        let text = script.replay(fresh(&(wrong.rules)()), &mut ()).ok()?.text;
        Some((text, format!("It uses the known bug {}, which behaves like your code in this run.", wrong.name)))
    });
    let (playable, plays) = as_known.or_else(|| {
        let plays = "It shows the same steps with the correct rules, because your bug is not one of the known ones.";
        Some((crate::run::corrected(&script, || fresh(&Rules::correct())), plays.to_owned()))
    })?;
    Some(Shown {
        title: "This run shows the bug".to_owned(),
        script: without_header(&replayed.text).lines().filter(|line| is_told(line)).collect::<Vec<_>>().join("\n"),
        drawing: drawing.finish(),
        own,
        playable,
        plays,
        ..Shown::default()
    })
}

/// Whether a verdict shows this line of a run. Records, arrivals and messages from a node to itself would hide the
/// story.
fn is_told(line: &str) -> bool {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["disk", ..] | [_, _, "←", ..] => false,
        [_, from, "→", ..] => !line.contains(&format!("→ {from}  ")),
        _ => true,
    }
}
