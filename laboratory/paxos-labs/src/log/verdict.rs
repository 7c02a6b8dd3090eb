//! Grades an answer to one of labs 7 to 12, and writes the verdict that the student sees. It runs the lab's test cases,
//! searches for a run in which the answer harms a client, and compares the mistake with the known bugs.

use paxos_lab_log::{Node, Record, Rules, WRONG, Wrong};
use paxos_sim::{Happening, Header, Packet, Script, SlotVoters, Watch as _, write_path};
use paxos_trace::SpaceTime;

use super::{
    counterexample::CounterexampleSearch,
    deliver,
    harness::{Cases, Impact, Lab, Mistake, MistakeLog},
    members, once,
    playback::{Harm, Playback, new_world},
    read, slots, takeover,
};
use crate::{
    Shown, Verdict,
    judge::{NONDETERMINISM_MESSAGE, append_diagnosis, describe_trigger},
    prints,
    search::without_header,
};

const LABS: [Lab; 6] = [slots::LAB, takeover::LAB, deliver::LAB, once::LAB, read::LAB, members::LAB];

/// Grades the rules of the lab called `name`. `rules` contains the student's answer.
///
/// # Panics
///
/// Panics if `name` isn't one of labs 7 to 12.
#[must_use]
pub fn judge_log(name: &str, rules: &Rules) -> Verdict {
    let lab = LABS.iter().find(|lab| lab.name == name).expect("the lab exists");
    let cases = Cases::run_all(lab, rules);

    // If the cases give different results the second time, the answer isn't deterministic and no run can be replayed.
    if let Some((case, mistake)) = cases.failed.first()
        && Cases::run_all(lab, rules).failed != cases.failed
    {
        prints::show_case(case, || _ = Cases::run_all(lab, rules));
        let consequence = if let Impact::Harmful(harm) = &mistake.impact { harm } else { NONDETERMINISM_MESSAGE };
        return Verdict::without_run(&mistake.text, &format!("{} {consequence}", describe_trigger(case)));
    }

    // Look for a known bug that fails the same cases in the same way.
    let known_bugs = || WRONG.iter().filter(|wrong| wrong.lab == name);
    let fails_same_cases = |wrong: &&Wrong| Cases::run_all(lab, &(wrong.rules)()).failed == cases.failed;
    let same_bug = if cases.failed.is_empty() {
        None
    } else {
        known_bugs()
            .find(fails_same_cases)
            .or_else(|| if name == takeover::LAB.name { takeover::find_similar_bug(rules) } else { None })
    };

    // Look for a run in which the answer harms a client.
    let mut search = CounterexampleSearch::new(lab, rules);
    search.first_mistake = cases.failed.first().map(|(_, mistake)| mistake.clone());
    let playback = search.find(same_bug.map(|wrong| wrong.script), &cases.scripts);
    let states = cases.case_count + search.states;

    let Some((playback, harm)) = playback.as_ref().and_then(|playback| Some((playback, playback.harm.as_ref()?)))
    else {
        if let Some((case, _)) = cases.failed.first() {
            prints::show_case(case, || _ = Cases::run_all(lab, rules));
        }

        let trigger = cases.failed.first().map(|(trigger, _)| describe_trigger(trigger) + " ").unwrap_or_default();
        let verdict = search
            .first_mistake
            .map(|mistake| Verdict::without_run(&mistake.text, &(trigger + &consequence_without_run(lab, &mistake))));
        return Verdict { states, ..verdict.unwrap_or_default() };
    };

    // Explain the run, and find a known bug with which `paxos play` can replay it.
    let cause = playback.cause().map_or("your code fails in this run", |mistake| &mistake.text);
    let diagnosis = same_bug.map_or_else(|| cause.to_owned(), |wrong| append_diagnosis(cause, wrong.does));
    let behaves_the_same = |wrong: &&Wrong| {
        let other_run = CounterexampleSearch::new(lab, &(wrong.rules)()).try_run(&playback.header, &playback.commands);
        other_run.is_some_and(|other| other.commands == playback.commands && other.cause() == playback.cause())
    };
    let stand_in = same_bug.into_iter().chain(known_bugs()).find(behaves_the_same);

    let shown = render_run(lab, rules, (playback, harm), &diagnosis, stand_in);
    // Different bugs can look the same in a single run, so name the bug for the teacher only if the cases confirm it.
    let shown = shown.map(|shown| Shown { known: same_bug.map_or("", |wrong| wrong.name), ..shown });
    Verdict { shown, states, ..Verdict::without_run(&diagnosis, &harm.explanation) }
}

/// Explains the consequence of a mistake for which the grader has found no harmful run.
fn consequence_without_run(lab: &Lab, mistake: &Mistake) -> String {
    match &mistake.impact {
        Impact::Harmful(harm) => harm.clone(),
        Impact::Unsafe => {
            format!("{} The grader's small clusters don't reach this case, so there is no run to show.", lab.risk)
        }
        Impact::Stall | Impact::Delay => {
            "This is safe, but a client has to wait or retry although the node could make progress.".to_owned()
        }
    }
}

/// Renders a run as scripts and as a diagram. `stand_in` is a known wrong version that makes the same mistake in this
/// run.
fn render_run(
    lab: &Lab,
    rules: &Rules,
    (playback, harm): (&Playback, &Harm),
    mistake: &str,
    stand_in: Option<&Wrong>,
) -> Option<Shown> {
    let fresh_world = |rules: &Rules| new_world(lab, rules, &playback.header, &MistakeLog::DISABLED);
    let commands = [playback.commands.as_slice(), &harm.ending].concat().join("\n");
    let write_script = |header: &Header, description: &str| {
        write_path(header, description, fresh_world(rules), &[]) + &commands + "\n"
    };

    let student_script = write_script(&playback.header, "");
    let script = Script::parse(&student_script).ok()?;

    let voters = SlotVoters::of(&fresh_world(rules));
    let is_log = true;
    let mut drawing = SpaceTime::with_voters(playback.header.quorums.members(), voters, is_log);
    let mut draw_and_label = |happening: Happening<'_, Node>| {
        drawing.see(happening);
        label_prints(happening);
    };
    let world = fresh_world(rules);
    let replayed = prints::show_run(|| script.replay(world, &mut draw_and_label)).ok()?;
    if let Some(invariant) = harm.invariant {
        drawing.violates(invariant.name());
    }

    // `paxos play` has the known wrong versions, but not the student's rules.
    let stand_in_script = stand_in.and_then(|wrong| {
        let header = Header { mutant: Some(wrong.name.to_owned()), expect: harm.invariant, ..playback.header.clone() };
        let script = Script::parse(&write_script(&header, &format!("{mistake}.\n{}", harm.explanation))).ok()?;
        let text = script.replay(fresh_world(&(wrong.rules)()), &mut ()).ok()?.text;
        Some((text, "It uses a built-in wrong answer that behaves like your code in this run.".to_owned()))
    });
    let (playable, caption) = stand_in_script.unwrap_or_else(|| {
        let caption = "It shows the same steps with the correct rules, because your bug is not one of the known ones.";
        let corrected_script = crate::render::replay_with_correct_protocol(&script, || fresh_world(&Rules::correct()));
        (corrected_script, caption.to_owned())
    });

    Some(Shown {
        title: "This run shows the bug".to_owned(),
        script: without_header(&replayed.text).trim_end().to_owned(),
        drawing: drawing.finish(),
        own: student_script,
        playable,
        plays: caption,
        ..Shown::default()
    })
}

/// Names the event that a node is about to handle, as a heading for whatever the student's rules then print.
fn label_prints(happening: Happening<'_, Node>) {
    match happening {
        // The simulator reports these when it queues them, so the last one reported may not be the next one handled.
        Happening::Delivered(Packet { from, to, .. }) if from == to => {
            prints::on_step(|| format!("{to} handled its messages to itself"));
        }
        Happening::Delivered(Packet { from, to, message }) => {
            prints::on_step(|| format!("{to} received `{message}` from {from}"));
        }
        Happening::Asked(node, request) => {
            prints::on_step(|| format!("a client asked {node} to `{}`", request.to_string().trim_end()));
        }
        Happening::Fired(node, timer) => prints::on_step(|| format!("{node}'s `{timer}` timer fired")),
        Happening::Restarted(node, _) => prints::on_step(|| format!("{node} restarted")),
        // The simulator replays each record as soon as it is written, and replaying a vote calls the student's rule.
        Happening::Wrote(node, record @ Record::Accepted(..)) => {
            prints::on_step(|| {
                format!("the grader replayed `{record}` on its copy of {node} for restarts, which has seen no Prepare")
            });
        }
        _ => {}
    }
}
