//! Renders a failing run for the student: as an annotated script, as diagrams, and as a script for the `paxos play`
//! page. That page can't run the student's rule, so it uses a *mutant* (a version of the protocol with a known bug), or
//! the correct protocol if no mutant has the student's bug.

use paxos_messages::{Observed as _, Vote};
use paxos_process::NodeSet;
use paxos_sim::{
    Diagram, Happening, Header, Invariant, Packet, Replayed, Script, Scriptable, Watch as _, World, write_path,
};
use paxos_trace::SpaceTime;

use crate::{
    Lab, Rules, Version,
    config::Options,
    decide::Message,
    diagnostics::{self, Fault, format_vote, join_or},
    node::Node,
    prints,
    search::{ClusterSpec, without_header},
};

/// A run that shows a mistake, rendered in each of the formats that the student can view.
#[derive(Clone, Debug, Default)]
pub struct Shown {
    /// The heading printed above the run, such as `This run shows the bug`.
    pub title: String,
    /// The run's commands, annotated with their effects.
    pub script: String,
    /// A text diagram for the terminal. Empty in the replicated log labs.
    pub diagram: String,
    /// A space-time diagram in SVG format.
    pub drawing: String,
    /// A script that replays the run on nodes that use the student's own rule.
    pub own: String,
    /// A script that `paxos play` can replay without having the student's rule.
    pub playable: String,
    /// A caption that says what [`playable`](Self::playable) shows.
    pub plays: String,
    /// The known wrong version that makes the same mistake in this run.
    pub same_as: Option<&'static Version>,
    /// The name of that version, or of a wrong version from the replicated log labs. Empty if there is none.
    pub known: &'static str,
    /// Whether that version also matches the student's rule in every test case.
    pub is_equal: bool,
    /// Whether this run is the one in the mutant's stored script, which the bug's explanation refers to.
    pub is_stored: bool,
    /// The fault that explains this run.
    pub(crate) fault: Fault,
    /// A sentence that describes the fault's consequence.
    pub(crate) consequence: String,
}

impl Shown {
    /// Replays `commands` with the student's `rules`, renders the run, and looks for the most similar known bug.
    /// `invariant` is the one that the run violates, and `root_cause` is the fault that explains it.
    pub(crate) fn new(
        lab: &Lab,
        rules: &'static Rules,
        (cluster, commands): (ClusterSpec, &str),
        invariant: Option<Invariant>,
        root_cause: Option<Fault>,
    ) -> Self {
        let header = Header { expect: invariant, ..cluster.header() };
        let script = Script::parse(&script_text(&header, "", commands)).expect("the written script can be read");
        let (replayed, rendered) = prints::show_run(|| replay_and_draw(&script, cluster.world(rules)));

        let fault =
            root_cause.unwrap_or_else(|| Fault { text: "your code fails in this run".to_owned(), ..Fault::default() });

        // Several known versions may have this fault. Pick the one that differs from the student's rule in the fewest
        // test cases.
        let student_hashes = lab.run_cases(rules).outcome_hashes;
        let has_same_fault = |version: &&'static Version| {
            let (_, faults) =
                diagnostics::record_faults(None, || script.replay(cluster.world(&version.rules), &mut ()));
            faults.contains(&fault)
        };
        let count_differences = |version: &&'static Version| {
            let version_hashes = lab.run_cases(&version.rules).outcome_hashes;
            version_hashes
                .iter()
                .zip(&student_hashes)
                .filter(|(version_hash, student_hash)| version_hash != student_hash)
                .count()
        };
        let similar_version = lab.wrong.iter().filter(has_same_fault).min_by_key(count_differences);

        let commands_of = |script: &Script| {
            let (_, command_lines) = script.texts();
            command_lines.join("\n")
        };
        let stored_script = similar_version.and_then(|version| Script::parse(version.mistake.script).ok());
        let is_stored = stored_script.is_some_and(|stored| commands_of(&stored) == commands_of(&script));

        let consequence =
            invariant.map_or_else(String::new, |invariant| describe_consequence(invariant, &replayed.world));
        let (playable, description) = playable_script(
            &cluster.options.renumber_rounds(commands),
            cluster.without_options(),
            invariant,
            similar_version,
        );

        Self {
            title: "This run shows the bug".to_owned(),
            own: script_text(&cluster.header(), "", commands),
            playable,
            plays: format!("It shows {description}."),
            same_as: similar_version,
            known: similar_version.map_or("", |version| version.mistake.name),
            is_equal: similar_version.is_some_and(|version| count_differences(&version) == 0),
            is_stored,
            fault,
            consequence,
            ..rendered
        }
    }

    /// Renders the run of a lab 6 test with a wrong `version`, or with the correct rules if that is `None`.
    pub(crate) fn for_test(
        number: usize,
        cluster: ClusterSpec,
        commands: &str,
        version: Option<&'static Version>,
    ) -> Self {
        let rules = version.map_or(&Rules::CORRECT, |version| &version.rules);
        let name = version.map(|version| version.mistake.name);
        let title = format!("This is test {number} with {}", name.unwrap_or("the correct rules"));

        // `paxos play` has the correct protocol and the mutants, but not the other wrong versions.
        let is_playable = version.is_none_or(|version| version.is_same);
        let header = Header { mutant: name.filter(|_| is_playable).map(str::to_owned), ..cluster.header() };
        let script =
            Script::parse(&script_text(&header, &format!("{title}."), commands)).expect("the commands were read");
        let (replayed, rendered) = replay_and_draw(&script, cluster.world(rules));

        let (playable, caption) = if is_playable {
            (replayed.text.clone(), "It shows this run.")
        } else {
            let corrected_script = replay_with_correct_protocol(&script, || cluster.world(&Rules::CORRECT));
            (corrected_script, "It shows the same steps with the correct rules.")
        };
        Self { title, playable, plays: caption.to_owned(), ..rendered }
    }
}

/// Replays `script`. The returned [`Shown`] contains only the annotated commands and the two diagrams.
fn replay_and_draw(script: &Script, world: World<Node>) -> (Replayed<Node>, Shown) {
    let quorums = script.header.quorums;
    let coloured = false;
    let is_log = false;
    let mut diagram = Diagram::new(quorums.members(), coloured);
    let mut drawing = SpaceTime::with_votes(quorums, is_log);
    let mut draw_both = |happening: Happening<'_, Node>| {
        diagram.see(happening);
        drawing.see(happening);
    };

    let replayed = script.replay(world, &mut draw_both).expect("the run that was found can be replayed");
    if let Some(invariant) = script.header.expect {
        drawing.violates(invariant.name());
    }

    let script = without_header(&replayed.text).trim_end().to_owned();
    (replayed, Shown { script, diagram: diagram.text().to_owned(), drawing: drawing.finish(), ..Shown::default() })
}

/// Returns a script for `paxos play`, and a phrase that says what it shows. The page doesn't have the student's rule,
/// so the script uses the mutant with the same bug, or the correct protocol if there is none.
fn playable_script(
    commands: &str,
    cluster: ClusterSpec,
    violated_invariant: Option<Invariant>,
    similar_version: Option<&'static Version>,
) -> (String, String) {
    let header = Header { expect: violated_invariant, ..cluster.header() };
    let Some(version) = similar_version else {
        let description = "the same steps with the correct protocol, because your bug is not one of the known ones";
        let script = Script::parse(&script_text(&header, "", commands)).expect("the written script can be read");
        return (replay_with_correct_protocol(&script, || cluster.world(&Rules::CORRECT)), description.to_owned());
    };

    let mistake = version.mistake;
    let (broken_rule, _) = mistake.explanation();
    let header = Header { mutant: Some(mistake.name.to_owned()), ..header };
    let script = Script::parse(&script_text(&header, &format!("{}: {broken_rule}.", mistake.name), commands));
    let script = script.ok().filter(|_| version.is_same && header.expect.is_some());

    // The replay fails if the run also depends on a second bug. The mutant's own script is then shown instead.
    match script.and_then(|script| script.replay(cluster.world(&version.rules), &mut ()).ok()) {
        Some(replayed) => (replayed.text, format!("this run with the known bug {}", mistake.name)),
        None => {
            let comment = format!("# This run shows the known bug {}, which is similar to yours.\n#\n", mistake.name);
            (comment + mistake.script, format!("a run with the known bug {}, which is similar to yours", mistake.name))
        }
    }
}

/// Returns the text of a script that consists of an introductory `comment`, `header` and `commands`.
pub(crate) fn script_text(header: &Header, comment: &str, commands: &str) -> String {
    let node_count = header.quorums.members().len() as u8;
    let world = World::new(header.setting(), |id| Node::new(&Rules::CORRECT, id, node_count, Options::NONE));
    write_path(header, comment, world, &[]) + commands
}

/// Replays the commands of `script` with the correct protocol, and returns the annotated script.
pub(crate) fn replay_with_correct_protocol<P: Scriptable>(
    script: &Script,
    correct_world: impl Fn() -> World<P>,
) -> String {
    let script = script.corrected(correct_world());
    let text = script.replay(correct_world(), &mut ()).map(|replayed| replayed.text).unwrap_or_default();

    let header_start = text.find("protocol ").unwrap_or(0);
    let comment =
        "# The steps of your run, replayed with the correct protocol. `paxos lab play` uses your rule instead.\n";
    comment.to_owned() + &text[header_start..]
}

/// Returns the votes that a majority has cast.
pub(crate) fn chosen_votes(world: &World<Node>) -> Vec<&Vote<char>> {
    let is_chosen = |(_, _, voters): &&(_, _, NodeSet)| world.setting().quorums.is_phase2(*voters);
    world.history().votes().iter().filter(is_chosen).map(|(_, vote, _)| vote).collect()
}

/// Returns a sentence that explains what violating `invariant` means for the application.
fn describe_consequence(invariant: Invariant, world: &World<Node>) -> String {
    let history = world.history();
    let chosen = chosen_votes(world);
    match invariant {
        Invariant::Agreement => {
            let conflicting_vote = chosen.iter().find(|vote| vote.value != chosen[0].value);
            let votes = chosen.iter().take(1).chain(conflicting_vote).map(|vote| format_vote(vote));
            format!("As a result, two values are chosen: {}.", join_or(votes, " and ", ""))
        }
        Invariant::OnlyChosenIsLearned => {
            let unchosen_entry =
                history.learned().iter().find(|(_, value)| chosen.iter().all(|vote| vote.value != *value));
            let value = unchosen_entry.map(|(_, value)| format!("`{value}`")).unwrap_or_default();
            format!(
                "As a result, a client was told {value}, which is not chosen: no majority voted for it in one ballot."
            )
        }
        Invariant::ChosenStaysChosen => "As a result, a chosen value can be replaced.".to_owned(),
        Invariant::OneValuePerBallot => "As a result, two different values are proposed in the same ballot.".to_owned(),
        Invariant::DurableBeforeVote => "A crash could erase a promise or vote that other nodes rely on.".to_owned(),
        Invariant::PromisesOnlyGrow => {
            let explanation = world.network().iter().find_map(|packet| describe_misleading_promise(packet, world));
            explanation.unwrap_or_else(|| "The proposer of the higher ballot relies on this promise.".to_owned())
        }
        Invariant::Validity => "As a result, a value is chosen that no client asked for.".to_owned(),
        Invariant::LogsArePrefixes | Invariant::FreshReads | Invariant::Visibility | Invariant::SameOrder => {
            String::new()
        }
    }
}

/// If `packet` is a promise from an acceptor that has stored a higher one, explains that the acceptor won't vote in the
/// promised ballot.
fn describe_misleading_promise(packet: &Packet<Message>, world: &World<Node>) -> Option<String> {
    let Message::Promise { ballot, .. } = packet.message else { return None };
    let has_higher_promise = world.process(packet.from).memory().promised > Some(ballot);
    has_higher_promise.then(|| {
        format!("It will still refuse to vote in {ballot}, so this promise only misleads the proposer of {ballot}.")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::LABS;

    #[test]
    fn running_the_cases_clears_the_current_case() {
        LABS[0].run_cases(&Rules::CORRECT);
        assert_eq!(diagnostics::CurrentCase::of_this_thread().description(), "");
    }
}
