//! `paxos run`: replays a script in a simulated cluster and draws the run as a space-time diagram.
//!
//! A *script* lists the steps of a run, and a [`World`] is the simulated cluster. Scripts that need more than the
//! correct protocols, such as those of *mutants* (protocols with one deliberate bug), are passed on to the
//! [`Laboratory`].

use std::{hash::Hash, io, path::PathBuf, process::ExitCode};

use anyhow::Context as _;
use clap::Args;
use paxos_catalogue::StoreNode;
use paxos_judge::Verdict;
use paxos_process::NodeSet;
use paxos_server::logging::colours;
use paxos_sim::{Diagram, Happening, Header, Invariant, Script, ScriptError, Scriptable, Watch, World, panics};
use paxos_text::{MAX_TEXT, lines, read_file, without_comment};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::{
    Laboratory,
    output::{UNDECIDED, called, invalid, on_stderr, quoted, say},
    worlds::{ProcessSpec, WorldTask, run_in_world},
};

/// Replay a script and draw the run as a space-time diagram
#[derive(Args)]
#[command(after_help = crate::flags::insert_protocol_names(include_str!("replay.txt")))]
pub struct Run {
    /// Script to replay
    pub file: PathBuf,
    /// Replay a mutant's script with the correct protocol
    ///
    /// Steps that are impossible in the correct protocol are skipped. At the end, all messages are delivered.
    #[arg(long)]
    pub correct: bool,
    /// Print only the lines of the script, without the diagram
    #[arg(long)]
    no_diagram: bool,
    /// Print the result as one JSON object
    #[arg(long)]
    pub json: bool,
}

impl Run {
    /// Replays the script, or hands it to the `laboratory` if this crate doesn't contain the code that it needs.
    pub(crate) fn run(self, laboratory: &Laboratory) -> anyhow::Result<ExitCode> {
        let file_name = self.file.display();
        let text = read_file(&self.file, MAX_TEXT)
            .map_err(|error| invalid(format_args!("cannot read {file_name}: {error}")))?;
        if text.starts_with('{') && text.contains("\"paxos-run/1\"") {
            let file_name = file_name.to_string();
            let help = format!("help: replay it with `{} trace {}`", called(), quoted(&file_name));
            return Err(invalid(format_args!("{file_name} is a recorded run, not a script\n{help}")).into());
        }

        if is_disk_script(&text) {
            if self.correct {
                let reason = "it describes a single disk (`protocol store`), and --correct only applies to a cluster";
                return Err(invalid(format_args!("cannot use --correct with {file_name}: {reason}")).into());
            }
            return (laboratory.replay)(&self, &text);
        }

        let script = Script::parse(&text)
            .map_err(|error| invalid(format_args!("{file_name} is not a valid script: {error}")))?;

        // Mutants are part of the laboratory. With `--correct`, most of their scripts can run here, because they then
        // need only the correct protocols. The exceptions are the mutants of the store (`kv`), whose scripts use a
        // different request type. The log that the labs use (`lab`) also exists only in the laboratory.
        let is_lab_script = script.header.protocol == "lab";
        let needs_mutant_support = script.header.mutant.is_some() && (!self.correct || script.header.protocol == "kv");
        if is_lab_script || needs_mutant_support {
            return (laboratory.replay)(&self, &text);
        }

        let header = Header { mutant: None, ..script.header.clone() };
        let replay = Replay { command: &self, script: &script, history: None };
        let replayed = run_in_world(&header, WithoutStores(replay))
            .map_err(|problem| invalid(format_args!("{file_name}: {problem}")))?;
        // `None` means that the script is for a key-value store.
        replayed.unwrap_or_else(|| (laboratory.replay)(&self, &text))
    }

    /// Replays `script` in `world`, checking the given `invariants`, and prints the script with its diagram. `history`
    /// is the result of checking the responses to its clients, if they were checked.
    ///
    /// # Errors
    ///
    /// If the script has no commands, or if one of them can't be executed.
    pub fn replay<P: Scriptable>(
        &self,
        script: &Script,
        world: World<P>,
        invariants: &[Invariant],
        history: Option<&HistoryCheck>,
    ) -> anyhow::Result<ExitCode> {
        self.replay_and_print(script, world.setting().quorums.members(), &|script, diagram| {
            let mut has_events = false;
            let mut watch = |happening: Happening<'_, P>| {
                has_events |= !matches!(happening, Happening::Synced(_) | Happening::TimerSet(..));
                diagram.see(happening);
            };
            let (replayed, panic) = script.replay_until_panic(world.clone(), invariants, &mut watch)?;
            if panic.is_some() {
                panics::hide_caught(); // each explanation replays the script, and may repeat the panic
            }

            let explain = |(invariant, _line): &(Invariant, usize)| script.explain(world.clone(), Some(*invariant));
            let explanations = replayed.violated.iter().map(explain).collect();
            let panic_explanation = if panic.is_some() { script.explain(world.clone(), None) } else { String::new() };
            Ok(Replayed {
                text: replayed.text,
                violated: replayed.violated,
                explanations,
                panic,
                panic_explanation,
                has_events,
                history: history.cloned(),
            })
        })
    }

    /// Runs `replay` on the script, prints the outcome and returns the exit code, which is 1 if a check fails, a
    /// process panics or the run's result isn't the expected one, and [`UNDECIDED`] if there is no verdict.
    fn replay_and_print(
        &self,
        script: &Script,
        nodes: NodeSet,
        replay: &dyn Fn(&Script, &mut Diagram) -> Result<Replayed, ScriptError>,
    ) -> anyhow::Result<ExitCode> {
        if !script.has_commands() {
            let file_name = self.file.display();
            let problem = format!("{file_name} has no commands\n{ADD_REQUEST_HELP}");
            return Err(invalid(problem).into());
        }

        let coloured = colours(&io::stdout()) && !self.json;
        let mut diagram = Diagram::new(nodes, coloured);
        let replayed = match replay(script, &mut diagram) {
            Ok(replayed) => replayed,
            Err(error) => {
                // To fix the script, the user needs to see the run up to the command that failed.
                if let Ok(partial_run) = replay(&script.before(error.line), &mut Diagram::new(nodes, false))
                    && !self.json
                {
                    say(partial_run.text);
                    say(diagram.text());
                }
                if error.line == 0 {
                    // No command failed, but the run didn't have the result that the script's header expects.
                    on_stderr(format_args!("{}: {error}", self.file.display()));
                    return Ok(ExitCode::from(1));
                }
                return Err(with_failed_command(script, error)).with_context(|| format!("{}", self.file.display()));
            }
        };

        let exit_code = replayed.exit_code();
        let diagram_text =
            if replayed.panic.is_some() { panics::abridge(diagram.text()) } else { diagram.text().to_owned() };
        if self.json {
            say(replayed.to_json(&diagram_text));
            return Ok(ExitCode::from(exit_code));
        }

        say(&replayed.text);
        if !self.no_diagram {
            say(&diagram_text);
            if exit_code == 0 {
                say(HELD_MESSAGE);
            } else if replayed.history.as_ref().is_some_and(HistoryCheck::is_violated) {
                say(format_args!("violates {LINEARIZABILITY}"));
            }
        }
        replayed.print_problems();
        Ok(ExitCode::from(exit_code))
    }
}

/// The result of checking that a run's client history is linearizable.
#[derive(Clone)]
pub struct HistoryCheck {
    /// The verdict on the whole history.
    pub verdict: Verdict,
    /// For a violation, the script's first line after which the history isn't linearizable.
    pub line: usize,
}

impl HistoryCheck {
    /// Whether the history isn't linearizable.
    #[must_use]
    pub const fn is_violated(&self) -> bool {
        matches!(self.verdict, Verdict::NotLinearizable(_))
    }

    /// Whether the checker couldn't reach a verdict.
    #[must_use]
    pub const fn is_undecided(&self) -> bool {
        matches!(self.verdict, Verdict::Undecided { .. })
    }

    /// Explains the verdict on standard error, unless the history is linearizable.
    pub fn print_problem(&self) {
        match &self.verdict {
            Verdict::NotLinearizable(reason) => on_stderr(format_args!("violated: {LINEARIZABILITY}\nnote: {reason}")),
            Verdict::Undecided { .. } => on_stderr(&self.verdict),
            Verdict::Linearizable { .. } => {}
        }
    }
}

/// The name under which a [`HistoryCheck`] is listed among the violated invariants.
pub const LINEARIZABILITY: &str = "linearizability";

/// Prints the result of [`Script::explain`], which is empty if the run doesn't establish a cause.
fn print_explanation(explanation: &str) {
    if !explanation.is_empty() {
        on_stderr(format_args!("note: {explanation}"));
    }
}

/// The verdict for a script that violates no invariant. The output of `paxos run` can itself be replayed as a script,
/// and the parser skips this line because it starts with `held:`.
pub const HELD_MESSAGE: &str = "held: every invariant was satisfied after every command";

/// The advice for a script in which nothing happens.
const ADD_REQUEST_HELP: &str = "help: add a line such as `request n1 propose a`";

/// Follows the message of a process that panicked, whose location is often in code that the user hasn't changed.
pub const PANIC_NOTE: &str = "note: an assertion often detects a bug in other code, so look at what the last steps did";

/// Adds the command that couldn't be executed to the error from replaying `script`. An error that doesn't belong to a
/// command is returned unchanged.
#[must_use]
pub fn with_failed_command(script: &Script, error: ScriptError) -> ScriptError {
    let script_up_to_error = script.before(error.line + 1);
    let (_, commands) = script_up_to_error.texts();
    let Some(command) = commands.last() else { return error };
    ScriptError {
        line: error.line,
        what: format!("cannot execute `{}`: {}", without_comment(command).trim(), error.what),
    }
}

/// Returns a note that explains what a violated invariant requires.
#[must_use]
pub fn invariant_note(invariant: Invariant) -> String {
    format!("note: {invariant} requires that {}", invariant.requirement())
}

/// A [`paxos_sim::Replayed`] without its world, whose type depends on the protocol.
struct Replayed {
    /// The script as it was replayed.
    text: String,
    /// Each violated invariant, with the line at which the violation starts.
    violated: Vec<(Invariant, usize)>,
    /// For each violation, the votes or proposals that caused it.
    explanations: Vec<String>,
    /// The line at which a process panicked, with the panic's message.
    panic: Option<ScriptError>,
    /// The promise and vote that caused the panic, or an empty string.
    panic_explanation: String,
    /// Whether any command had an effect. For example, `stabilize` has none in an idle cluster.
    has_events: bool,
    history: Option<HistoryCheck>,
}

impl Replayed {
    fn exit_code(&self) -> u8 {
        let history = self.history.as_ref();
        if self.panic.is_some() || !self.violated.is_empty() || history.is_some_and(HistoryCheck::is_violated) {
            1
        } else if !self.has_events || history.is_some_and(HistoryCheck::is_undecided) {
            UNDECIDED
        } else {
            0
        }
    }

    fn to_json(&self, diagram: &str) -> Value {
        let as_json = |(invariant, line): &(Invariant, _)| json!({"invariant": invariant.name(), "line": line});
        let mut violated: Vec<_> = self.violated.iter().map(as_json).collect();
        if let Some(history) = self.history.as_ref().filter(|history| history.is_violated()) {
            violated.push(json!({"invariant": LINEARIZABILITY, "line": history.line}));
        }

        let mut output = json!({"script": self.text, "diagram": diagram, "violated": violated});
        if self.exit_code() == UNDECIDED {
            output["verdict"] = "undecided".into();
        }
        if let Some(ScriptError { line, what }) = &self.panic {
            output["panic"] = json!({"message": what, "line": line});
        }
        output
    }

    /// Explains on standard error why the exit code isn't 0.
    fn print_problems(&self) {
        if self.exit_code() == UNDECIDED && !self.has_events {
            on_stderr(format_args!("undecided: nothing happened, so there was nothing to check\n{ADD_REQUEST_HELP}"));
        }
        for ((invariant, line), explanation) in self.violated.iter().zip(&self.explanations) {
            on_stderr(format_args!("violated: {invariant}, starting at line {line}\n{}", invariant_note(*invariant)));
            print_explanation(explanation);
        }
        if let Some(ScriptError { line, what }) = &self.panic {
            on_stderr(format_args!("panicked at line {line}: {what}\n{PANIC_NOTE}"));
            print_explanation(&self.panic_explanation);
        }
        if let Some(history) = &self.history {
            history.print_problem();
        }
    }
}

/// Returns whether a script describes a single node's disk rather than a cluster.
#[must_use]
pub fn is_disk_script(script: &str) -> bool {
    lines(script).any(|(_, line)| line.split_whitespace().eq(["protocol", "store"]))
}

/// The task of replaying a script in a simulated cluster of its protocol.
pub struct Replay<'a> {
    /// The command-line options.
    pub command: &'a Run,
    /// The script to replay.
    pub script: &'a Script,
    /// The result of checking the script's client history, if it was checked.
    pub history: Option<HistoryCheck>,
}

impl WorldTask for Replay<'_> {
    type Output = anyhow::Result<ExitCode>;

    /// Replays the script. With `--correct`, it is first adapted to the correct protocol.
    fn run<P>(self, new_world: impl Fn() -> World<P>, spec: &ProcessSpec) -> Self::Output
    where
        P: Scriptable<Message: Serialize + DeserializeOwned> + Hash,
    {
        let history = self.history.as_ref();
        if self.command.correct {
            return self.command.replay(&self.script.corrected(new_world()), new_world(), &spec.invariants, history);
        }
        self.command.replay(self.script, new_world(), &spec.invariants, history)
    }
}

/// Wraps [`Replay`] and returns `None` for the scripts of key-value stores, which only the laboratory replays. This
/// saves the first build of `cargo paxos` from compiling a simulated cluster of stores.
struct WithoutStores<'a>(Replay<'a>);

impl WorldTask for WithoutStores<'_> {
    type Output = Option<anyhow::Result<ExitCode>>;

    fn run<P>(self, new_world: impl Fn() -> World<P>, spec: &ProcessSpec) -> Self::Output
    where
        P: Scriptable<Message: Serialize + DeserializeOwned> + Hash,
    {
        let Self(replay) = self;
        Some(replay.run(new_world, spec))
    }

    fn run_stores<P: StoreNode>(self, _: impl Fn() -> World<P>, _: &ProcessSpec) -> Self::Output {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_verdict_can_be_read_back_as_part_of_a_script() {
        let script = Script::parse(&format!("protocol basic\nnodes 3\n{HELD_MESSAGE}\n")).unwrap();
        assert!(!script.has_commands());
    }

    #[test]
    fn an_error_quotes_the_failed_command() {
        let script = Script::parse("protocol basic\nnodes 3\nsync\nrestart n1 # too early\nstabilize\n").unwrap();
        let message_at = |line| with_failed_command(&script, ScriptError { line, what: "why".to_owned() }).to_string();

        assert_eq!(message_at(4), "line 4: cannot execute `restart n1`: why");
        assert_eq!(message_at(0), "why");
    }
}
