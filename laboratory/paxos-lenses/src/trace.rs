//! `paxos trace`: replays recorded runs or a script in a simulated cluster, checks the invariants, and converts the run
//! to another format, such as a diagram, a Rust test or a trace for Lamport's TLA+ specification. `paxos torture`
//! checks its nodes' recordings with the same code.

use std::{
    fs::{self, File},
    io::BufReader,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context as _, bail};
use paxos_judge::{TraceVerdict, judge_trace};
use paxos_quick::{
    checks::counted,
    flags::trace::{NO_TRACES_ERROR, OutputFormat, TraceCommand, supports_traces},
    output::{self, invalid, on_stderr},
    replay::{HELD_MESSAGE, invariant_note, is_disk_script, with_failed_command},
    worlds::{ProcessSpec, WorldTask},
};
use paxos_quorums::Quorums;
use paxos_sim::{
    Diagram, Header, Invariant, Script, ScriptError, Scriptable, SlotVoters, Trace, Watch, World, write_path,
};
use paxos_text::{MAX_TEXT, json_lines, read_file};
use paxos_trace::{Mermaid, Recorder, Run, SpaceTime, replay_first, rust_test};
use serde::{Serialize, de::DeserializeOwned};

use paxos_play::worlds::run_in_world;

/// The command's input: one or more recorded runs, or a single script.
enum Input {
    Runs(Vec<Run>),
    Script(Script),
}

/// Converts the input, writes the output and reports any violated invariants.
pub(crate) fn run(flags: &TraceCommand) -> anyhow::Result<ExitCode> {
    let input = read_input(flags).map_err(invalid)?;
    let header = match &input {
        Input::Runs(runs) => runs[0].header.clone(),
        Input::Script(script) => script.header.clone(),
    };

    let file_names: Vec<_> = flags.files.iter().map(|file| file_name(file)).collect();
    let description = format!("Converted from {}.", file_names.join(", "));
    let format = flags.to;
    let header = Header { expect: None, ..header };
    check_convertible(flags, &header)?;

    let first_file = flags.files[0].display();
    let max_steps = flags.first.map_or(usize::MAX, |steps| steps as usize);
    let conversion =
        Conversion { format, header: &header, input, description, max_steps, use_correct_protocol: flags.correct };
    let result = run_in_world(&header, flags.correct, conversion);
    let converted = result.map_err(|error| invalid(format_args!("{first_file}: {error}")))??;

    match &flags.output {
        Some(file) => fs::write(file, &converted.output).with_context(|| format!("cannot write {}", file.display()))?,
        None => output::write(&converted.output).context("cannot write to standard output")?,
    }

    if converted.violated_invariants.is_empty() {
        match converted.step_count {
            Some(step_count) => {
                let steps = counted(step_count, "step");
                on_stderr(format_args!("held: every invariant was satisfied in a run of {steps}"));
            }
            None => on_stderr(HELD_MESSAGE),
        }
    }
    for invariant in &converted.violated_invariants {
        on_stderr(format_args!("violated: {invariant}\n{}", invariant_note(*invariant)));
    }
    Ok(ExitCode::from(u8::from(!converted.violated_invariants.is_empty())))
}

/// Rejects the combinations of input and output format that can't be converted.
fn check_convertible(flags: &TraceCommand, header: &Header) -> anyhow::Result<()> {
    let format = flags.to;
    let first_file = flags.files[0].display();
    let members = header.quorums.members();

    if format == OutputFormat::Tla {
        if !supports_traces(&header.protocol) {
            return Err(invalid(format_args!("{first_file}: {NO_TRACES_ERROR}")).into());
        }
        if members.len() > MAX_LISTED_NODES && Quorums::majority(members) != Ok(header.quorums) {
            let message = format!(
                "{first_file}: cannot write a trace for {} nodes with these quorums\nnote: unless the quorums are \
                 majorities, a trace must list them all, which is possible for at most {MAX_LISTED_NODES} nodes",
                members.len()
            );
            return Err(invalid(message).into());
        }
    }

    // `--correct` runs a script for a mutant (a protocol with a deliberate bug) without that bug. A recorded run can't
    // represent this, because its header names the mutant. Nor can a script for the store, whose mutants use a
    // different request type.
    let requires_mutant = format == OutputFormat::Run || (format == OutputFormat::Script && header.protocol == "kv");
    if flags.correct && header.mutant.is_some() && requires_mutant {
        let message = "cannot use --correct with this format\nhelp: use --format text, svg, mermaid or tla";
        return Err(invalid(message).into());
    }
    Ok(())
}

/// Checks the recorded runs of all the nodes in a cluster, and returns a summary. If the protocol supports traces, it
/// also writes the nodes' messages to a trace file in `directory`.
///
/// Clients see a store only from the outside, whereas a recorded run contains every input to a node, including those
/// before a restart. The runs are replayed in a simulated cluster, where each node must produce the same records and
/// outputs as the real process and send every message that another node received. All invariants must hold. If
/// Lamport's specification covers the protocol, it must also allow every message.
///
/// # Errors
///
/// Fails if the runs can't be read or replayed, or if they violate a rule. A trace that can't be written says nothing
/// about the runs, so that error goes into `save_result` instead.
pub(crate) fn check_recorded_runs(
    run_files: Vec<PathBuf>,
    directory: &Path,
    save_result: &mut anyhow::Result<()>,
) -> anyhow::Result<String> {
    let total_bytes: u64 =
        run_files.iter().filter_map(|file| fs::metadata(file).ok()).map(|metadata| metadata.len()).sum();

    let flags = TraceCommand { files: run_files, correct: false, to: OutputFormat::Tla, output: None, first: None };
    let input = read_input(&flags).map_err(anyhow::Error::msg)?;
    let Input::Runs(runs) = &input else { bail!("expected a node's recorded run, but found a script") };

    let header = runs[0].header.clone();
    let format = if supports_traces(&header.protocol) { OutputFormat::Tla } else { OutputFormat::Nothing };
    let conversion = Conversion {
        format,
        header: &header,
        input,
        description: String::new(),
        max_steps: usize::MAX,
        use_correct_protocol: false,
    };
    let result = run_in_world(&header, conversion.use_correct_protocol, conversion);
    let Converted { output, step_count, violated_invariants: violated } = result.map_err(anyhow::Error::msg)??;
    let step_count = step_count.context("a recorded run consists of steps")?;

    if format == OutputFormat::Tla {
        let trace_file = directory.join(TRACE_FILE_NAME);
        *save_result =
            fs::write(&trace_file, &output).with_context(|| format!("cannot write {}", trace_file.display()));
    }
    if !violated.is_empty() {
        let names: Vec<_> = violated.iter().map(ToString::to_string).collect();
        bail!("the replay violates {}", names.join(", "));
    }

    let summary = format!("{} MiB, {step_count} steps", total_bytes >> 20);
    if format == OutputFormat::Nothing {
        return Ok(summary);
    }
    match judge_trace(output.as_slice()).context("cannot check the nodes' trace")? {
        TraceVerdict::Forbidden { line, what: reason } => bail!("{TRACE_FILE_NAME}, line {line}: {reason}"),
        TraceVerdict::Allowed { lines, .. } => {
            Ok(format!("{summary}, {lines} steps allowed by Lamport's specification"))
        }
    }
}

/// The file for the nodes' messages, which uses the `paxos-trace/1` format.
const TRACE_FILE_NAME: &str = "trace.ndjson";

/// Reads the input files, and checks that the flags apply to their kind.
fn read_input(flags: &TraceCommand) -> Result<Input, String> {
    let mut runs = Vec::new();
    for path in &flags.files {
        let with_path = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
        let cannot_read = |error: std::io::Error| format!("cannot read {}: {error}", path.display());

        if is_script(path).map_err(cannot_read)? {
            let text = read_file(path, MAX_TEXT).map_err(cannot_read)?;
            let explain_parse_error = |error: ScriptError| {
                if is_disk_script(&text) {
                    let help = format!("help: replay it with `{} run`", output::called());
                    with_path(&format!(
                        "cannot convert a script that describes a single disk (`protocol store`)\n{help}"
                    ))
                } else {
                    let help = "help: to record a run, pass --record to `sim` or `cluster`";
                    with_path(&format!("neither a recorded run nor a script: {error}\n{help}"))
                }
            };
            let script = Script::parse(&text).map_err(explain_parse_error)?;

            return if flags.files.len() > 1 {
                Err(with_path(&"a script must be the only input file"))
            } else if flags.first.is_some() {
                Err(with_path(&"--steps works only with recorded runs, but this file is a script"))
            } else if script.has_commands() {
                Ok(Input::Script(script))
            } else {
                Err(with_path(&"the script has no commands"))
            };
        }

        if flags.correct {
            return Err(with_path(&"--correct works only with a script, but this file is a recorded run"));
        }
        let file = File::open(path).map_err(cannot_read)?;
        runs.push(Run::read(BufReader::new(file)).map_err(|error| with_path(&error))?);
    }
    Ok(Input::Runs(runs))
}

/// Whether the file is a script rather than a recorded run, whose first line is JSON.
fn is_script(path: &Path) -> std::io::Result<bool> {
    Ok(match json_lines(BufReader::new(File::open(path)?)).next() {
        Some(Ok((_, first_line))) => !first_line.starts_with(b"{"),
        Some(Err(_)) => true,
        None => false,
    })
}

/// The warning for a diagram that is so long that Mermaid would show an error in its place.
const DIAGRAM_TOO_LONG_MESSAGE: &str = "Mermaid renders at most 50,000 characters, and this diagram is longer\n\
    help: use --format svg, use --steps to draw only the start of a recorded run, or raise `maxTextSize` in \
    Mermaid's configuration";
/// The largest cluster whose quorums a trace can list (see [`Trace::with_quorums`]).
const MAX_LISTED_NODES: usize = 16;

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or(path.as_os_str()).to_string_lossy().into_owned()
}

/// A task that replays the input in a simulated cluster (a [`World`]) and produces output in the requested format.
struct Conversion<'a> {
    format: OutputFormat,
    header: &'a Header,
    input: Input,
    /// The opening comment for a generated script or test.
    description: String,
    /// How many steps of a recorded run to replay.
    max_steps: usize,
    /// Whether to replay a mutant's script with the correct protocol instead of the deliberately broken one.
    use_correct_protocol: bool,
}

/// The result of a [`Conversion`].
struct Converted {
    output: Vec<u8>,
    /// The number of steps in a recorded run. `None` for a script, where one command can take many steps.
    step_count: Option<usize>,
    violated_invariants: Vec<Invariant>,
}

impl WorldTask for Conversion<'_> {
    type Output = anyhow::Result<Converted>;

    fn run<P>(self, new_world: impl Fn() -> World<P>, spec: &ProcessSpec) -> anyhow::Result<Converted>
    where
        P: Scriptable<Message: Serialize + DeserializeOwned>,
    {
        let header = self.header;
        let quorums = self.header.quorums;
        let members = quorums.members();

        // Most formats are produced by an observer that watches the replay.
        let (converted, output) = match self.format {
            OutputFormat::Text => {
                let colours = paxos_server::logging::colours(&std::io::stdout());
                let mut diagram = Diagram::new(members, colours);
                (self.replay(&new_world, spec, &mut diagram)?, diagram.text().into())
            }
            OutputFormat::Mermaid => {
                let mut mermaid = Mermaid::new(members);
                let converted = self.replay(&new_world, spec, &mut mermaid)?;
                let text = mermaid.finish();
                if Mermaid::is_too_long(&text) {
                    on_stderr(format_args!("warning: {DIAGRAM_TOO_LONG_MESSAGE}"));
                }
                (converted, text.into())
            }
            OutputFormat::Svg => {
                // Don't mark the decisions for CASPaxos. Its slots are states of a register, so their numbers mean
                // nothing to a reader.
                let mut diagram = match header.protocol.as_str() {
                    "cas" => SpaceTime::<P::Message>::new(members),
                    protocol => {
                        let is_log = !matches!(protocol, "basic" | "fast");
                        SpaceTime::with_voters(members, SlotVoters::of(&new_world()), is_log)
                    }
                };
                let converted = self.replay(&new_world, spec, &mut diagram)?;
                for invariant in &converted.violated_invariants {
                    diagram.violates(invariant.name());
                }
                (converted, diagram.finish().into())
            }
            OutputFormat::Tla => {
                let mut trace = Trace::with_quorums(Vec::new(), &quorums);
                (self.replay(&new_world, spec, &mut trace)?, trace.finish()?)
            }
            OutputFormat::Run => {
                let mut recorder = Recorder::of_world(Vec::new(), header);
                (self.replay(&new_world, spec, &mut recorder)?, recorder.finish()?)
            }
            OutputFormat::Nothing | OutputFormat::Script => return self.replay(&new_world, spec, &mut ()),
            OutputFormat::Test => {
                let converted = self.replay(&new_world, spec, &mut ())?;
                let description = format!("{}\n\nWritten by `paxos trace --format test`.", self.description);
                let script = str::from_utf8(&converted.output)?;
                let text = rust_test(
                    &description,
                    script,
                    &spec.imports,
                    spec.process_type,
                    &spec.constructor,
                    spec.invariants_expression,
                );
                (converted, text.into())
            }
        };
        Ok(Converted { output, ..converted })
    }
}

impl Conversion<'_> {
    /// Replays the input while `observer` watches. If the format needs a script, the result's `output` is that script,
    /// with each command annotated with its effects.
    fn replay<P>(
        &self,
        new_world: &impl Fn() -> World<P>,
        spec: &ProcessSpec,
        observer: &mut dyn Watch<P>,
    ) -> anyhow::Result<Converted>
    where
        P: Scriptable<Message: Serialize + DeserializeOwned>,
    {
        let runs = match &self.input {
            Input::Script(script) => {
                let corrected = self.use_correct_protocol.then(|| script.corrected(new_world()));
                let script = corrected.as_ref().unwrap_or(script);
                let replayed = script.replay_judged(new_world(), &spec.invariants, observer);
                let replayed = replayed.map_err(|error| with_failed_command(script, error))?;
                let violated = replayed.violated.iter().map(|(invariant, _)| *invariant).collect();
                return Ok(Converted { output: replayed.text.into(), step_count: None, violated_invariants: violated });
            }
            Input::Runs(runs) => runs,
        };

        let replayed = replay_first(self.max_steps, runs, new_world(), observer)?;
        let is_violated = |invariant: &Invariant| replayed.world.violated(&[*invariant]).is_some();
        let violated: Vec<Invariant> = spec.invariants.iter().copied().filter(is_violated).collect();

        let mut script_text = String::new();
        if matches!(self.format, OutputFormat::Script | OutputFormat::Test) {
            let header = Header { expect: violated.first().copied(), ..self.header.clone() };
            let unannotated = write_path(&header, &self.description, new_world(), &replayed.choices);
            let script = Script::parse(&unannotated)
                .context("cannot convert the run to a script (if it is too long, use --steps to shorten it)")?;

            let script_replay = script.replay_judged(new_world(), &spec.invariants, &mut ())?;
            if script_replay.world != replayed.world {
                bail!("the generated script doesn't reproduce the run\nnote: this is a bug, so please report it");
            }
            script_text = script_replay.text;
        }
        Ok(Converted {
            output: script_text.into(),
            step_count: Some(replayed.choices.len()),
            violated_invariants: violated,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_the_invalid_run_file() {
        let directory = tempfile::tempdir().unwrap();
        let run_file = directory.path().join("n1.run");
        fs::write(&run_file, "1234").unwrap();

        assert!(
            check_recorded_runs(vec![run_file], directory.path(), &mut Ok(()))
                .unwrap_err()
                .to_string()
                .contains("n1.run")
        );
    }
}
