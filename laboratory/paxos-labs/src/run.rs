//! A run that shows a mistake: as a script, as a drawing, and as a file for the page.

use paxos_messages::{Observed as _, Vote};
use paxos_process::NodeSet;
use paxos_sim::{
    Diagram, Happening, Header, Invariant, Packet, Replayed, Script, Scriptable, Watch as _, World, write_path,
};
use paxos_trace::SpaceTime;

use crate::{
    Lab, Rules, Version,
    decide::Message,
    node::Node,
    notes::{self, Fault, listed, named},
    search::{Place, without_header},
    site::Options,
};

/// A run that shows a mistake.
#[derive(Clone, Debug, Default)]
pub struct Shown {
    /// What the run is, such as `This run shows the bug`.
    pub title: String,
    /// The commands of the run, with their effects.
    pub script: String,
    /// The run as a drawing for the terminal. Empty if it is too long to be read.
    pub diagram: String,
    /// The run as an SVG file.
    pub drawing: String,
    /// The run as a script for nodes with the rule of the student.
    pub own: String,
    /// A script that `paxos play` can replay, although it does not know the rule of the student.
    pub playable: String,
    /// What this script shows, in a sentence.
    pub plays: String,
    /// The known wrong version that makes the same mistake in this run.
    pub same_as: Option<&'static Version>,
    /// The name of this version, or of a wrong version of the log. Empty if there is none.
    pub known: &'static str,
    /// Whether this version also gives the same answers in all cases.
    pub is_equal: bool,
    /// Whether this is also the run in the script of the mutant, to which its explanation refers.
    pub is_stored: bool,
    /// The mistake that explains this run.
    pub(crate) fault: Fault,
    /// What follows from it.
    pub(crate) consequence: String,
}

impl Shown {
    /// Replays a run of the rules of a student. `cause` is the mistake that explains it.
    pub(crate) fn new(
        lab: &Lab,
        rules: &'static Rules,
        (place, commands): (Place, &str),
        breaks: Option<Invariant>,
        cause: Option<Fault>,
    ) -> Self {
        let header = Header { expect: breaks, ..place.header() };
        let script = Script::parse(&written(&header, "", commands)).expect("the written script can be read");
        let (replayed, drawn) = drawn(&script, place.world(rules));
        let fault =
            cause.unwrap_or_else(|| Fault { text: "your code fails in this run".to_owned(), ..Fault::default() });
        let own = lab.ask(rules).answers;
        let makes_it = |version: &&'static Version| {
            let (_, faults) = notes::record(None, || script.replay(place.world(&version.rules), &mut ()));
            faults.contains(&fault)
        };
        // Several versions can make this mistake. The one whose answers differ in the fewest cases is most like the
        // rule.
        let differ = |version: &&'static Version| {
            lab.ask(&version.rules).answers.iter().zip(&own).filter(|(theirs, own)| theirs != own).count()
        };
        let same_as = lab.wrong.iter().filter(makes_it).min_by_key(differ);
        let choices = |script: &Script| script.texts().1.join("\n");
        let stored = same_as.and_then(|version| Script::parse(version.mistake.script).ok());
        let is_stored = stored.is_some_and(|stored| choices(&stored) == choices(&script));
        let consequence = breaks.map_or_else(String::new, |invariant| consequence(invariant, &replayed.world));
        let (playable, plays) =
            playable(&place.options.without_skips(commands), place.without_options(), breaks, same_as);
        Self {
            title: "This run shows the bug".to_owned(),
            own: written(&place.header(), "", commands),
            playable,
            plays: format!("It shows {plays}."),
            same_as,
            known: same_as.map_or("", |version| version.mistake.name),
            is_equal: same_as.is_some_and(|version| differ(&version) == 0),
            is_stored,
            fault,
            consequence,
            ..drawn
        }
    }

    /// The run of a test in lab 6 with a wrong version, or with the correct rules.
    pub(crate) fn test(number: usize, place: Place, commands: &str, version: Option<&'static Version>) -> Self {
        let rules = version.map_or(&Rules::CORRECT, |version| &version.rules);
        let name = version.map(|version| version.mistake.name);
        let title = format!("This is test {number} with {}", name.unwrap_or("the correct rules"));
        let is_mutant = version.is_none_or(|version| version.is_same);
        let header = Header { mutant: name.filter(|_| is_mutant).map(str::to_owned), ..place.header() };
        let script = Script::parse(&written(&header, &format!("{title}."), commands)).expect("the commands were read");
        let (replayed, drawn) = drawn(&script, place.world(rules));
        let (playable, plays) = if is_mutant {
            (replayed.text.clone(), "It shows this run.")
        } else {
            (corrected(&script, || place.world(&Rules::CORRECT)), "It shows the same steps with the correct rules.")
        };
        Self { title, playable, plays: plays.to_owned(), ..drawn }
    }
}

/// Replays a run. Also returns its commands with their effects, and its drawings for the terminal and as SVG.
fn drawn(script: &Script, world: World<Node>) -> (Replayed<Node>, Shown) {
    let quorums = script.header.quorums;
    let mut diagram = Diagram::new(quorums.members(), false);
    let mut drawing = SpaceTime::with_votes(quorums, false);
    let mut both = |happening: Happening<'_, Node>| {
        diagram.see(happening);
        drawing.see(happening);
    };
    let replayed = script.replay(world, &mut both).expect("the run that was found can be replayed");
    if let Some(invariant) = script.header.expect {
        drawing.violates(invariant.name());
    }
    let diagram = if diagram.text().lines().count() <= READABLE { diagram.text() } else { "" };
    let script = without_header(&replayed.text).trim_end().to_owned();
    (replayed, Shown { script, diagram: diagram.to_owned(), drawing: drawing.finish(), ..Shown::default() })
}

/// A script for the page, and what it shows. The page knows the mutants, but not the rule of the student.
fn playable(
    commands: &str,
    place: Place,
    expect: Option<Invariant>,
    same_as: Option<&'static Version>,
) -> (String, String) {
    let header = Header { expect, ..place.header() };
    let Some(version) = same_as else {
        let plays = "the same steps with the correct protocol, because your bug is not one of the known ones";
        let script = Script::parse(&written(&header, "", commands)).expect("the written script can be read");
        return (corrected(&script, || place.world(&Rules::CORRECT)), plays.to_owned());
    };
    let mistake = version.mistake;
    let (rule, _) = mistake.explanation();
    let header = Header { mutant: Some(mistake.name.to_owned()), ..header };
    let same = Script::parse(&written(&header, &format!("{}: {rule}.", mistake.name), commands));
    let same = same.ok().filter(|_| version.is_same && header.expect.is_some());
    // If this run needs another mistake too, the replay fails.
    match same.and_then(|same| same.replay(place.world(&version.rules), &mut ()).ok()) {
        Some(same) => (same.text, format!("this run with the known bug {}", mistake.name)),
        None => {
            let about = format!("# This run shows the known bug {}, which is similar to yours.\n#\n", mistake.name);
            (about + mistake.script, format!("a run with the known bug {}, which is similar to yours", mistake.name))
        }
    }
}

/// A script with these commands.
pub(crate) fn written(header: &Header, about: &str, commands: &str) -> String {
    let fresh = || {
        World::new(header.setting(), |id| {
            Node::new(&Rules::CORRECT, id, header.quorums.members().len() as u8, Options::NONE)
        })
    };
    write_path(header, about, fresh(), &[]) + commands
}

/// The same choices with the correct protocol.
pub(crate) fn corrected<P: Scriptable>(script: &Script, correct: impl Fn() -> World<P>) -> String {
    let script = script.corrected(correct());
    let text = script.replay(correct(), &mut ()).map(|replayed| replayed.text).unwrap_or_default();
    let begin = text.find("protocol ").unwrap_or(0);
    let about =
        "# The steps of your run, replayed with the correct protocol. `paxos lab play` uses your rule instead.\n";
    about.to_owned() + &text[begin..]
}

/// The votes that a majority has cast.
pub(crate) fn chosen(world: &World<Node>) -> Vec<&Vote<char>> {
    let is_chosen = |(_, _, voters): &&(_, _, NodeSet)| world.setting().quorums.is_phase2(*voters);
    world.history().votes().iter().filter(is_chosen).map(|(_, vote, _)| vote).collect()
}

/// What the violation of `invariant` means for the application, in a sentence.
fn consequence(invariant: Invariant, world: &World<Node>) -> String {
    let (history, chosen) = (world.history(), chosen(world));
    match invariant {
        Invariant::Agreement => {
            let other = chosen.iter().find(|vote| vote.value != chosen[0].value);
            let names = chosen.iter().take(1).chain(other).map(|vote| named(vote));
            format!("As a result, two values are chosen: {}.", listed(names, " and ", ""))
        }
        Invariant::OnlyChosenIsLearned => {
            let wrong = history.learned().iter().find(|(_, value)| chosen.iter().all(|vote| vote.value != *value));
            let value = wrong.map(|(_, value)| format!("`{value}`")).unwrap_or_default();
            format!(
                "As a result, a client was told {value}, which is not chosen: no majority voted for it in one ballot."
            )
        }
        Invariant::ChosenStaysChosen => "As a result, a chosen value can be replaced.".to_owned(),
        Invariant::OneValuePerBallot => "As a result, two different values are proposed in the same ballot.".to_owned(),
        Invariant::DurableBeforeVote => "A crash could erase a promise or vote that other nodes rely on.".to_owned(),
        Invariant::PromisesOnlyGrow => {
            let misleads = world.network().iter().find_map(|packet| misleading(packet, world));
            misleads.unwrap_or_else(|| "The proposer of the higher ballot relies on this promise.".to_owned())
        }
        Invariant::Validity => "As a result, a value is chosen that no client asked for.".to_owned(),
        Invariant::LogsArePrefixes | Invariant::FreshReads | Invariant::Visibility | Invariant::SameOrder => {
            String::new()
        }
    }
}

/// The consequence of a promise, if its sender has stored a higher one and will not vote in this ballot.
fn misleading(packet: &Packet<Message>, world: &World<Node>) -> Option<String> {
    let Message::Promise { ballot, .. } = packet.message else { return None };
    (Some(ballot) < world.process(packet.from).memory().promised).then(|| {
        format!("It will still refuse to vote in {ballot}, so this promise only misleads the proposer of {ballot}.")
    })
}

/// The number of lines in the longest drawing for the terminal.
const READABLE: usize = 40;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::LABS;

    #[test]
    fn no_case_is_judged_after_a_comparison() {
        LABS[0].ask(&Rules::CORRECT);
        assert_eq!(notes::Case::of_this_thread().text(), "");
    }
}
