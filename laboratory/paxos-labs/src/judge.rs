//! Judges the rule of a student.

use paxos_sim::{
    Invariant::{self, DurableBeforeVote},
    Replayed, Script,
};

#[cfg(feature = "suite")]
use crate::suite::{Failure, suite};
use crate::{
    Lab, Rules, Shown, Version,
    notes::{Cases, Fault, cause, record, shortened},
    progress::stuck,
    run::written,
    search::{Broken, Place, replay, search},
    story::{End, Story},
};

/// The verdict about a rule.
#[derive(Clone, Debug, Default)]
pub struct Verdict {
    /// The first mistake, in a sentence without its full stop. `None` if the rule has passed.
    pub mistake: Option<String>,
    /// What follows from the mistake, in a sentence. It can be empty.
    pub consequence: String,
    /// The chapter of the book that explains the mistake, if this is not the chapter of the lab.
    pub chapter: Option<&'static str>,
    /// A short run that shows the mistake. `None` if the judge has found none.
    pub shown: Option<Shown>,
    /// The number of states that were searched.
    pub states: usize,
}

impl Verdict {
    /// A mistake that no run shows.
    pub(crate) fn without_run(mistake: &str, consequence: &str) -> Self {
        Self { mistake: Some(mistake.to_owned()), consequence: consequence.to_owned(), ..Self::default() }
    }
}

/// Judges `rules`, which contain the rule of a student for `lab`. Each search ends after `most` states. No search looks
/// at a clock, so the machines of a student and of a teacher reach the same verdict.
#[must_use]
pub fn judge(lab: &Lab, rules: &'static Rules, most: usize) -> Verdict {
    let cases = lab.ask(rules);
    if cases.is_random {
        return random(lab, rules, cases, most);
    }
    let (broken, states) = shortest(lab, rules, most);
    let mut shown = match broken {
        Some(broken) if broken.invariant == lab.breaks => Some(explained(lab, rules, &broken)),
        // The search has found only the first sign of the harm.
        Some(broken) => Played::best(lab, rules, &cases)
            .filter(|played| played.invariant == Some(lab.breaks))
            .map_or_else(|| Some(explained(lab, rules, &broken)), |played| played.shown(lab, rules)),
        None => stuck(lab.places[0], rules).map(|stuck| {
            let cause = cause(|| stuck.happens(lab.places[0], rules));
            let shown = Shown::new(lab, rules, (lab.places[0], &stuck.commands), None, cause);
            Shown { consequence: stuck.consequence, ..shown }
        }),
    };
    #[cfg(feature = "suite")]
    if shown.is_none() && lab.name == "decide" {
        match suite(rules) {
            Some(Failure::Run(broken)) => shown = Some(explained(lab, rules, &broken)),
            Some(Failure::Other(Fault { text, chapter }, consequence)) => {
                return Verdict { chapter, ..Verdict::without_run(&text, consequence) };
            }
            None => {}
        }
    }
    shown = shown.or_else(|| Played::best(lab, rules, &cases)?.shown(lab, rules));
    // The first mistake in the cases can be another one than that of the run.
    let Some(Fault { text, chapter }) = shown.as_ref().map(|shown| shown.fault.clone()).or(cases.fault) else {
        return Verdict { states, ..Verdict::default() };
    };
    let no_run = || format!("{} {NO_RUN}", happens(&cases.state));
    let consequence = shown.as_ref().map_or_else(no_run, |shown| shown.consequence.clone());
    let twin = shown.as_ref().filter(|shown| shown.is_equal).and_then(|shown| shown.same_as);
    let does = twin.map_or("", |twin| twin.does);
    let mistake = Some(if does.is_empty() { text } else { diagnosed(&text, does) });
    Verdict { mistake, consequence, chapter, shown, states }
}

/// The verdict about a rule that gives two different answers in the same state. Its runs cannot be repeated. But if it
/// also makes a known mistake, the run of this one explains it.
fn random(lab: &Lab, rules: &'static Rules, Cases { fault, state, .. }: Cases, most: usize) -> Verdict {
    let is_like = |version: &&Version| {
        let breaks = |place: &Place| replay(*place, rules, version.mistake.script, lab.breaks).is_some();
        (0..ATTEMPTS).any(|_| lab.places.iter().any(breaks))
    };
    if let Some(version) = lab.wrong.iter().find(is_like) {
        let verdict = judge(lab, &version.rules, most);
        let shown = verdict.shown.map(|shown| Shown { is_equal: false, ..shown });
        // The verdict can also say what the known version does, but this rule can do something else.
        let mistake = shown.as_ref().map(|shown| shown.fault.text.clone());
        return Verdict { mistake, consequence: format!("{} {RANDOM}", verdict.consequence), shown, ..verdict };
    }
    let mistake = fault
        .map_or_else(|| "your function gave two different results for the same input".to_owned(), |fault| fault.text);
    Verdict::without_run(&mistake, &format!("{} {RANDOM}", happens(&state)))
}

/// Adds a sentence about the student's code to what a node did. `does` describes a known bug and starts with "it".
pub(crate) fn diagnosed(text: &str, does: &str) -> String {
    format!("{text}. Your code {}", does.strip_prefix("it ").unwrap_or(does))
}

/// Names the input that shows a mistake, in a sentence.
pub(crate) fn happens(state: &str) -> String {
    format!("This happens when {}.", shortened(state, 2))
}

/// A run that is made from a failed case.
struct Played {
    place: Place,
    commands: String,
    invariant: Option<Invariant>,
    /// The last wrong call.
    fault: Fault,
    end: End,
}

impl Played {
    /// The best one. A wrong value says more than another invariant, a stall or the wrong call alone.
    fn best(lab: &Lab, rules: &'static Rules, cases: &Cases) -> Option<Self> {
        let played = cases.stories.iter().flatten().filter_map(|story| Self::play(lab, rules, story));
        played.min_by_key(|it| {
            let harm = (it.invariant != Some(lab.breaks), it.invariant.is_none(), !matches!(it.end, End::Stall(_)));
            (harm, !it.place.options.rounds.is_empty(), it.place.nodes, it.commands.len())
        })
    }

    /// Plays the possible commands of a story, up to the first wrong value.
    fn play(lab: &Lab, rules: &'static Rules, story: &Story) -> Option<Self> {
        let place = Place::of_story(story.nodes, story.options());
        let read = |commands: &str| Script::parse(&written(&place.header(), "", commands)).ok();
        let possible = read(&story.commands)?.corrected(place.world(rules));
        let mut script = read(&possible.texts().1.split_last()?.1.join("\n"))?; // without the final `stabilize`
        let (replayed, mut faults) = record(None, || script.replay(place.world(rules), &mut ()));
        let Replayed { world, violated, .. } = replayed.ok()?;
        let worst = violated.into_iter().min_by_key(|(invariant, _)| *invariant != lab.breaks);
        match (worst, story.end) {
            (Some((_, line)), _) => script = script.before(line + 1),
            (None, End::Stall(_)) if world.history().learned().is_empty() => {}
            (None, End::Call(_)) => {}
            (None, End::Stall(_) | End::Violation) => return None,
        }
        let (commands, invariant) = (script.texts().1.join("\n") + "\n", worst.map(|(invariant, _)| invariant));
        Some(Self { place, commands, invariant, fault: faults.pop()?, end: story.end })
    }

    fn shown(self, lab: &Lab, rules: &'static Rules) -> Option<Shown> {
        let Self { place, commands, invariant, fault, end } = self;
        if let Some(invariant) = invariant {
            return Some(explained(lab, rules, &Broken { place, invariant, commands }));
        }
        let (End::Stall(consequence) | End::Call(consequence)) = end else { return None };
        let shown = Shown::new(lab, rules, (place, &commands), None, Some(fault));
        Some(Shown { consequence: consequence.to_owned(), ..shown })
    }
}

/// The run that violates an invariant, with the mistake that it shows.
fn explained(lab: &Lab, rules: &'static Rules, Broken { place, invariant, commands }: &Broken) -> Shown {
    // A vote that waits for a sync at the end of the run counts too.
    let synced = written(&place.header(), "", &format!("{commands}sync\n"));
    let cause = cause(|| replay(*place, rules, &synced, *invariant).is_some());
    Shown::new(lab, rules, (*place, commands), Some(*invariant), cause)
}

/// Searches for a shortest run that violates the invariant of the lab. If the search finds none, but another
/// invariant fails, returns the run for that one. Also returns the number of states.
fn shortest(lab: &Lab, rules: &'static Rules, most: usize) -> (Option<Broken>, usize) {
    // The stored run of a mutant is a shortest one. So it is also a shortest one for a rule that always gives the same
    // answers.
    let own = lab.ask(rules).answers;
    let twin = lab.wrong.iter().find(|version| lab.ask(&version.rules).answers == own);
    let known = |place: &Place| replay(*place, rules, twin?.mistake.script, lab.breaks);
    if let Some(known) = lab.places.iter().find_map(known) {
        return (Some(known), 0);
    }
    let run = |(place, invariant, run): &(Place, Invariant, &str)| replay(*place, rules, run, *invariant);
    let known = || lab.known.iter().find_map(run);
    let (mut sign, mut states, mut left) = (None, 0, lab.places);
    for &place in lab.places {
        let (broken, searched) = search(place, rules, &Invariant::ALL, most);
        (sign, states) = (broken, states + searched);
        if sign.is_some() {
            break;
        }
        // Only the first cluster is quick to search, and these runs are quick to try.
        if let Some(known) = known().filter(|_| left.len() == lab.places.len()) {
            return (Some(known), states);
        }
        left = &left[1..];
    }
    if sign.as_ref().is_some_and(|sign| sign.invariant == DurableBeforeVote) {
        // A mistake with the disk has no consequence without a crash. But the rule can have another mistake too.
        let (other, _) = search(lab.places[0], rules, &[lab.breaks], most);
        if let Some(run) = other.or_else(known) {
            return (Some(run), states);
        }
    }
    if sign.as_ref().is_none_or(|sign| sign.invariant == lab.breaks) {
        return (sign, states);
    }
    // The earlier clusters have no run that violates an invariant.
    let broken = left.iter().find_map(|place| search(*place, rules, &[lab.breaks], most).0);
    (broken.or(sign), states)
}

/// The number of times that a rule with different answers can repeat a run.
const ATTEMPTS: usize = 20;
/// The consequence of different answers in the same state.
pub(crate) const RANDOM: &str = "Your function doesn't always give the same result for the same input, so its runs \
                                 can't be replayed. One possible cause is iterating over a `HashMap`, whose order is \
                                 random.";
/// The consequence of a mistake whose case no run reaches.
const NO_RUN: &str = "None of the grader's runs reaches this state, so there is no failing run to show. Your function \
                      must also handle ballots and messages that don't occur in those runs.";
