//! Replays the stored scripts of the mutants. With its mutant, each script must show a mistake. With the correct
//! replica, it must show none.

use paxos_catalogue::{Tuning, acceptors, tuning};
use paxos_sim::{Happening, Invariant, Script, ScriptError, World};

use crate::{
    History, Home, Make, Mutant, Options, Subject, Visitor, WrongService, clients, play, store_world, time, visit,
    worlds::{OfMutants, visit_changeable},
};

/// The result of replaying a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tale {
    /// The script, with the effects written below each command.
    pub text: String,
    /// The mistake that the run shows, in words. `None` if it shows no mistake.
    pub shows: Option<String>,
}

/// Replays `text` with `mutant`. If `is_wrong` is false, the correct replica takes the place of the mutant.
///
/// # Errors
///
/// If the script is invalid, or if one of its commands is not possible. The second case is common with the correct
/// replica, because it often does not send the message that a mutant sends.
pub fn tell(mutant: Mutant, text: &str, is_wrong: bool) -> Result<Tale, ScriptError> {
    let wrong = is_wrong.then_some(mutant);
    if mutant.home() == Home::Disk {
        return disk(text, wrong);
    }
    // A replay fails if the run does not violate the invariant after `expect`. The correct replica does not violate it,
    // so this line becomes a comment.
    let text = if is_wrong { text.to_owned() } else { text.replace("expect ", "# expect ") };
    let script = Script::parse(&text)?;
    if mutant.changes_members() {
        let options = Options::of(&script.header).map_err(|what| ScriptError { line: 0, what })?;
        return visit_changeable(mutant.protocol(), wrong, options.log, Replay { mutant, script });
    }
    if mutant.home() != Home::Clients {
        let options = Options { leases: mutant.has_leases(), ..Options::default() };
        return visit::<char, _>(mutant.protocol(), wrong, &options, OfMutants(Replay { mutant, script }));
    }
    let mut history = History::default();
    let mut watch = |happening: Happening<'_, WrongService>| history.see(&happening);
    let replayed = script.replay(store_world(wrong, script.header.setting(), true), &mut watch)?;
    let shows = clients::wrong(&history.calls()).map(|why| format!("not linearizable: {}", why.misfit));
    Ok(Tale { text: replayed.text, shows })
}

/// The mistake that the correct replica shows when it replays the script of `mutant`. There should be none. Most
/// scripts stop before their end, because the correct replica does not send the message that the next command delivers.
pub(crate) fn of_the_reference(mutant: Mutant) -> Option<String> {
    let script = mutant.script();
    let replayed = tell(mutant, script, false).or_else(|error| {
        let lines: Vec<&str> = script.lines().take(error.line.saturating_sub(1)).collect();
        let tale = tell(mutant, &lines.join("\n"), false)?;
        // The script of a mutant that prevents progress shows its mistake only at its end.
        Ok(Tale { shows: tale.shows.filter(|_| !matches!(mutant.home(), Home::Time(_))), ..tale })
    });
    replayed.map_or_else(|error: ScriptError| Some(format!("cannot replay the script: {error}")), |tale| tale.shows)
}

fn disk(text: &str, wrong: Option<Mutant>) -> Result<Tale, ScriptError> {
    let replayed = play(text, wrong).map_err(|what| ScriptError { line: 0, what })?;
    if let Some(line) = replayed.stuck {
        return Err(ScriptError { line, what: "this command is not possible now".to_owned() });
    }
    Ok(Tale { text: replayed.text, shows: replayed.forgot.then(|| "violates DurableBeforeVote".to_owned()) })
}

/// A script that runs in a simulated cluster.
struct Replay {
    mutant: Mutant,
    script: Script,
}

impl Visitor<char> for Replay {
    type Output = Result<Tale, ScriptError>;

    fn tuning(&self) -> Tuning {
        tuning(&self.script.header)
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> Self::Output {
        let setting = self.script.header.setting();
        let first = acceptors(&self.script.header).map_err(|what| ScriptError { line: 0, what })?;
        let replayed = self.script.replay(World::new(setting, |id| make(id, first)), &mut ())?;
        let shows = match self.mutant.home() {
            Home::Time(_) => time::missing_progress(self.mutant, &replayed.world).map(str::to_owned),
            _ => {
                let expected = self.script.header.expect;
                let is_expected = |failed: Invariant| expected.is_none_or(|expected| expected == failed);
                let breaks = replayed.violated.iter().rev().find(|(failed, _)| is_expected(*failed));
                breaks.map(|(failed, line)| format!("violates {failed}, line {line}"))
            }
        };
        Ok(Tale { text: replayed.text, shows })
    }
}
