//! Tests that the mutants (versions of a protocol with one rule deliberately broken) agree with the labs' wrong
//! versions. `paxos play` uses a mutant to show a student's bug, so the mutant must behave identically in the run that
//! the grader saves.

use paxos_labs::{LABS, Lab, judge};
use paxos_mutants::{Make, Mutant, Subject, Visitor, visit_wrong_replica};
use paxos_sim::{Script, World};

/// Replays a script on whichever protocol it visits, and returns the annotated script.
struct ScriptReplayer<'a>(&'a str);

impl Visitor<char> for ScriptReplayer<'_> {
    type Output = String;

    fn any<P: Subject>(self, make: impl Make<P>) -> String {
        let script = Script::parse(self.0).expect("the script can be read");
        let quorums = script.header.quorums;
        let world = World::new(script.header.setting(), |id| make(id, quorums));
        script.replay(world, &mut ()).expect("the script can be replayed").text
    }
}

#[test]
fn mutant_reproduces_the_saved_run_of_each_wrong_version() {
    for (lab, version) in LABS.iter().flat_map(|lab| lab.wrong.iter().map(move |version| (lab, version))) {
        let mutant: Mutant = version.mistake.name.parse().expect("a wrong version has the name of a mutant");
        assert_eq!(version.mistake.script, mutant.script(), "{mutant}");

        let verdict = judge(lab, &version.rules, Lab::STATES);
        let shown = verdict.shown.unwrap_or_else(|| panic!("no run shows {mutant}"));
        let identified_bug = shown.same_as.map(|known_version| known_version.mistake.name);
        assert_eq!(identified_bug, Some(version.mistake.name), "{}", lab.name);

        assert!(shown.playable.contains(&format!("mutant {mutant}\n")), "{}", shown.playable);
        let mutant_transcript = visit_wrong_replica::<char, _>("basic", Some(mutant), ScriptReplayer(&shown.playable));
        assert_eq!(mutant_transcript, shown.playable);
        assert_eq!(shown.plays.contains("It shows this run"), version.is_same, "{mutant}: {}", shown.plays);
    }
}
