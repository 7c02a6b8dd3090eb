//! The script layer, which replays the stored script of each mutant (a replica with one broken rule). The script must
//! expose the bug when the mutant runs it, and must show no failure when the correct replica does.

use paxos_catalogue::{Tuning, acceptors, tuning};
use paxos_sim::{Happening, Invariant, Script, ScriptError, World};

use crate::{
    Exposure, History, Make, Mutant, Options, ScriptFailure, Subject, Visitor, WrongService, clients,
    protocols::{OnlyMutantProtocols, visit_reconfigurable},
    run_disk_commands, store_world, timed, visit,
};

/// The result of replaying a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptResult {
    /// The script, with the effects written below each command.
    pub text: String,
    /// The failure that the run shows, if any.
    pub failure: Option<ScriptFailure>,
}

/// Replays the script `text` with `mutant`. If `inject_bug` is false, the correct replica runs in place of the mutant.
///
/// # Errors
///
/// If the script is invalid, or if one of its commands isn't possible. The latter is common with the correct replica,
/// which often doesn't send the messages that the mutant sends.
pub fn replay_with_mutant(mutant: Mutant, text: &str, inject_bug: bool) -> Result<ScriptResult, ScriptError> {
    let bug = inject_bug.then_some(mutant);
    if mutant.exposure() == Exposure::Disk {
        return replay_on_disk(text, bug);
    }

    // A replay fails unless the run violates the invariant named by `expect`. The correct replica doesn't violate it,
    // so we comment that line out.
    let text = if inject_bug { text.to_owned() } else { text.replace("expect ", "# expect ") };
    let script = Script::parse(&text)?;

    if mutant.changes_members() {
        let options = Options::of(&script.header).map_err(|message| ScriptError { line: 0, what: message })?;
        return visit_reconfigurable(mutant.protocol(), bug, options.log, Replay { mutant, script });
    }
    if mutant.exposure() != Exposure::Clients {
        let options = Options { leases: mutant.has_leases(), ..Options::default() };
        return visit::<char, _>(mutant.protocol(), bug, &options, OnlyMutantProtocols(Replay { mutant, script }));
    }

    // The remaining mutants are in the key-value store, where only the clients' history shows the bug.
    let mut history = History::default();
    let mut record_event = |happening: Happening<'_, WrongService>| history.record(&happening);
    let takes_snapshots = true;
    let replayed = script.replay(store_world(bug, script.header.setting(), takes_snapshots), &mut record_event)?;

    let failure = clients::linearizability_violation(&history.into_calls())
        .map(|explanation| ScriptFailure::Other(format!("not linearizable: {}", explanation.misfit)));
    Ok(ScriptResult { text: replayed.text, failure })
}

/// Replays `mutant`'s script with the correct replica and returns the failure, although there should be none. Most
/// scripts stop early, because the correct replica doesn't send the message that the next command delivers. In that
/// case, only the commands before it are replayed.
pub(crate) fn reference_failure(mutant: Mutant) -> Option<ScriptFailure> {
    let script = mutant.script();
    let replay_without_bug = |text: &str| replay_with_mutant(mutant, text, false);
    let error = match replay_without_bug(script) {
        Ok(result) => return result.failure,
        Err(error) => error,
    };

    let possible_prefix: Vec<&str> = script.lines().take(error.line.saturating_sub(1)).collect();
    match replay_without_bug(&possible_prefix.join("\n")) {
        // A liveness bug shows only at the end of its script, so a prefix may lack progress even with the correct
        // replica.
        Ok(_) if matches!(mutant.exposure(), Exposure::Liveness(_)) => None,
        Ok(result) => result.failure,
        Err(error) => Some(ScriptFailure::Other(format!("cannot replay the script: {error}"))),
    }
}

fn replay_on_disk(text: &str, bug: Option<Mutant>) -> Result<ScriptResult, ScriptError> {
    let replayed = run_disk_commands(text, bug).map_err(|message| ScriptError { line: 0, what: message })?;
    if let Some(line) = replayed.stuck_at_line {
        return Err(ScriptError { line, what: "this command is not possible now".to_owned() });
    }

    Ok(ScriptResult {
        text: replayed.text,
        failure: replayed.lost_data.then_some(ScriptFailure::Violates(Invariant::DurableBeforeVote, None)),
    })
}

/// A visitor that replays a script in a simulated cluster.
struct Replay {
    mutant: Mutant,
    script: Script,
}

impl Visitor<char> for Replay {
    type Output = Result<ScriptResult, ScriptError>;

    fn tuning(&self) -> Tuning {
        tuning(&self.script.header)
    }

    fn any<P: Subject>(self, make: impl Make<P>) -> Self::Output {
        let setting = self.script.header.setting();
        let initial_quorums =
            acceptors(&self.script.header).map_err(|message| ScriptError { line: 0, what: message })?;
        let replayed = self.script.replay(World::new(setting, |id| make(id, initial_quorums)), &mut ())?;

        let failure = match self.mutant.exposure() {
            Exposure::Liveness(_) => timed::missing_progress(self.mutant, &replayed.world)
                .map(|reason| ScriptFailure::Other(reason.to_owned())),
            _ => {
                let expected = self.script.header.expect;
                let is_expected = |invariant: Invariant| expected.is_none_or(|expected| expected == invariant);
                let violation = replayed.violated.iter().rev().find(|(invariant, _)| is_expected(*invariant));
                violation.map(|(invariant, line)| ScriptFailure::Violates(*invariant, Some(*line)))
            }
        };
        Ok(ScriptResult { text: replayed.text, failure })
    }
}
