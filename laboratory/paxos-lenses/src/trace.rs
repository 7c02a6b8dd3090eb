//! `paxos trace`: reads a run from its files, checks it, and writes it in another format.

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

use paxos_play::worlds::enter;

/// The input: recorded runs or a script.
enum Source {
    Runs(Vec<Run>),
    Script(Script),
}

pub(crate) fn run(flags: &TraceCommand) -> anyhow::Result<ExitCode> {
    let source = source(flags).map_err(invalid)?;
    let header = match &source {
        Source::Runs(runs) => runs[0].header.clone(),
        Source::Script(script) => script.header.clone(),
    };
    let about = format!("Converted from {}.", flags.files.iter().map(|file| name(file)).collect::<Vec<_>>().join(", "));
    let (form, header, first_file) = (flags.to, Header { expect: None, ..header }, flags.files[0].display());
    let members = header.quorums.members();
    if form == OutputFormat::Tla && !supports_traces(&header.protocol) {
        return Err(invalid(format_args!("{first_file}: {NO_TRACES_ERROR}")).into());
    }
    if form == OutputFormat::Tla && MOST_LISTED < members.len() && Quorums::majority(members) != Ok(header.quorums) {
        let problem = format!(
            "{first_file}: cannot write a trace for {} nodes with these quorums\nnote: unless the quorums are \
             majorities, a trace must list them all, which is possible for at most {MOST_LISTED} nodes",
            members.len()
        );
        return Err(invalid(problem).into());
    }
    let first = flags.first.map_or(usize::MAX, |first| first as usize);
    // The header of a recorded run names the mutant, and the scripts of the store's mutants have another type of
    // requests. So these formats cannot contain a run with the correct protocol.
    let is_of_the_mutant = form == OutputFormat::Run || (form == OutputFormat::Script && header.protocol == "kv");
    if flags.correct && header.mutant.is_some() && is_of_the_mutant {
        let problem = "cannot use --correct with this format\nhelp: use --format text, svg, mermaid or tla";
        return Err(invalid(problem).into());
    }
    let make = Make { form, header: &header, source, about, first, correct: flags.correct };
    let made = enter(&header, flags.correct, make);
    let made = made.map_err(|problem| invalid(format_args!("{first_file}: {problem}")))??;
    match &flags.output {
        Some(file) => fs::write(file, &made.text).with_context(|| format!("cannot write {}", file.display()))?,
        None => output::write(&made.text).context("cannot write to standard output")?,
    }
    if made.violated.is_empty() {
        match made.choices {
            Some(choices) => {
                let steps = counted(choices, "step");
                on_stderr(format_args!("held: every invariant was satisfied in a run of {steps}"));
            }
            None => on_stderr(HELD_MESSAGE),
        }
    }
    for invariant in &made.violated {
        on_stderr(format_args!("violated: {invariant}\n{}", invariant_note(*invariant)));
    }
    Ok(ExitCode::from(u8::from(!made.violated.is_empty())))
}

/// Checks the recorded runs of all nodes of a cluster, and returns a description of the result. The messages of the
/// nodes are written into `directory`, if the protocol has a trace.
///
/// Clients see a store only from outside. The recorded runs have all inputs of every node, also those before a restart.
/// They are replayed in a simulated cluster. There, each node must create the same records and outputs as the real
/// process, and send every message that another node has received. All invariants must hold. If Lamport's specification
/// covers the protocol, it must also allow all messages.
///
/// # Errors
///
/// If the runs cannot be read or replayed, if they violate a rule, or if the trace cannot be written.
pub(crate) fn judge_nodes(runs: Vec<PathBuf>, directory: &Path) -> anyhow::Result<String> {
    let bytes: u64 = runs.iter().filter_map(|run| fs::metadata(run).ok()).map(|run| run.len()).sum();
    let source =
        source(&TraceCommand { files: runs, correct: false, to: OutputFormat::Tla, output: None, first: None });
    let source = source.map_err(anyhow::Error::msg)?;
    let Source::Runs(runs) = &source else { bail!("expected a node's recorded run, but found a script") };
    let header = runs[0].header.clone();
    let form = if supports_traces(&header.protocol) { OutputFormat::Tla } else { OutputFormat::Nothing };
    let make = Make { form, header: &header, source, about: String::new(), first: usize::MAX, correct: false };
    let Made { text, choices, violated } = enter(&header, false, make).map_err(anyhow::Error::msg)??;
    let choices = choices.context("a recorded run consists of steps")?;
    if form == OutputFormat::Tla {
        let trace = directory.join(TRACE);
        fs::write(&trace, &text).with_context(|| format!("cannot write {}", trace.display()))?;
    }
    if !violated.is_empty() {
        let names: Vec<_> = violated.iter().map(ToString::to_string).collect();
        bail!("the replay violates {}", names.join(", "));
    }
    let size = format!("{} MiB, {choices} steps", bytes >> 20);
    if form == OutputFormat::Nothing {
        return Ok(size);
    }
    match judge_trace(text.as_slice()).context("cannot check the nodes' trace")? {
        TraceVerdict::Forbidden { line, what } => bail!("{TRACE}, line {line}: {what}"),
        TraceVerdict::Allowed { lines, .. } => Ok(format!("{size}, {lines} steps allowed by Lamport's specification")),
    }
}

/// The name of the file with the messages of the nodes, in the format paxos-trace/1.
const TRACE: &str = "trace.ndjson";

fn source(flags: &TraceCommand) -> Result<Source, String> {
    let mut runs = Vec::new();
    for path in &flags.files {
        let said = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
        let cannot_read = |error: std::io::Error| format!("cannot read {}: {error}", path.display());
        if is_script(path).map_err(cannot_read)? {
            let text = read_file(path, MAX_TEXT).map_err(cannot_read)?;
            let mistake = |error: ScriptError| {
                if is_disk_script(&text) {
                    let help = format!("help: replay it with `{} run`", output::called());
                    said(&format!("cannot convert a script that describes a single disk (`protocol store`)\n{help}"))
                } else {
                    let help = "help: to record a run, pass --record to `sim` or `cluster`";
                    said(&format!("neither a recorded run nor a script: {error}\n{help}"))
                }
            };
            let script = Script::parse(&text).map_err(mistake)?;
            return if 1 < flags.files.len() {
                Err(said(&"a script must be the only input file"))
            } else if flags.first.is_some() {
                Err(said(&"--steps works only with recorded runs, but this file is a script"))
            } else if script.has_commands() {
                Ok(Source::Script(script))
            } else {
                Err(said(&"the script has no commands"))
            };
        }
        if flags.correct {
            return Err(said(&"--correct works only with a script, but this file is a recorded run"));
        }
        let file = File::open(path).map_err(cannot_read)?;
        runs.push(Run::read(BufReader::new(file)).map_err(|error| said(&error))?);
    }
    Ok(Source::Runs(runs))
}

/// The first line of a recorded run is JSON, and the first line of a script is not.
fn is_script(path: &Path) -> std::io::Result<bool> {
    let first = json_lines(BufReader::new(File::open(path)?)).next();
    Ok(first.is_some_and(|first| !first.is_ok_and(|(_, text)| text.starts_with(b"{"))))
}

/// The message for a drawing that is too long. Mermaid would show an error instead of it.
const TOO_LONG: &str = "Mermaid renders at most 50,000 characters, and this diagram is longer\nhelp: use --format svg, \
    use --steps to draw only the start of a recorded run, or raise `maxTextSize` in Mermaid's configuration";
/// The maximum number of nodes whose quorums are listed: see `Trace::with_quorums`.
const MOST_LISTED: usize = 16;

fn name(file: &Path) -> String {
    file.file_name().unwrap_or(file.as_os_str()).to_string_lossy().into_owned()
}

/// Replays the input in its simulated cluster, and creates the output in the wanted format.
struct Make<'a> {
    form: OutputFormat,
    header: &'a Header,
    source: Source,
    about: String,
    first: usize,
    correct: bool,
}

struct Made {
    text: Vec<u8>,
    /// The number of choices in a recorded run. `None` for a script, because one of its commands can be many choices.
    choices: Option<usize>,
    violated: Vec<Invariant>,
}

impl WorldTask for Make<'_> {
    type Output = anyhow::Result<Made>;

    fn run<P>(self, fresh: impl Fn() -> World<P>, kind: &ProcessSpec) -> anyhow::Result<Made>
    where
        P: Scriptable<Message: Serialize + DeserializeOwned>,
    {
        let (header, quorums) = (self.header, self.header.quorums);
        let members = quorums.members();
        let (made, text) = match self.form {
            OutputFormat::Text => {
                let colours = paxos_server::logging::colours(&std::io::stdout());
                let mut diagram = Diagram::new(members, colours);
                (self.replay(&fresh, kind, &mut diagram)?, diagram.text().into())
            }
            OutputFormat::Mermaid => {
                let mut mermaid = Mermaid::new(members);
                let (made, text) = (self.replay(&fresh, kind, &mut mermaid)?, mermaid.finish());
                if Mermaid::is_too_long(&text) {
                    on_stderr(format_args!("warning: {TOO_LONG}"));
                }
                (made, text.into())
            }
            OutputFormat::Svg => {
                // With CASPaxos, a slot is a state of a register, and its number means nothing to a reader. So the
                // decisions are not marked.
                let mut drawn = match header.protocol.as_str() {
                    "cas" => SpaceTime::<P::Message>::new(members),
                    protocol => {
                        SpaceTime::with_voters(members, SlotVoters::of(&fresh()), !matches!(protocol, "basic" | "fast"))
                    }
                };
                let made = self.replay(&fresh, kind, &mut drawn)?;
                made.violated.iter().for_each(|invariant| drawn.violates(invariant.name()));
                (made, drawn.finish().into())
            }
            OutputFormat::Tla => {
                let mut trace = Trace::with_quorums(Vec::new(), &quorums);
                (self.replay(&fresh, kind, &mut trace)?, trace.finish()?)
            }
            OutputFormat::Run => {
                let mut recorder = Recorder::of_world(Vec::new(), header);
                (self.replay(&fresh, kind, &mut recorder)?, recorder.finish()?)
            }
            OutputFormat::Nothing | OutputFormat::Script => return self.replay(&fresh, kind, &mut ()),
            OutputFormat::Test => {
                let made = self.replay(&fresh, kind, &mut ())?;
                let about = format!("{}\n\nWritten by `paxos trace --format test`.", self.about);
                let script = str::from_utf8(&made.text)?;
                let text = rust_test(
                    &about,
                    script,
                    &kind.imports,
                    kind.process_type,
                    &kind.constructor,
                    kind.invariants_expression,
                );
                (made, text.into())
            }
        };
        Ok(Made { text, ..made })
    }
}

impl Make<'_> {
    /// Replays the input. The result contains a script with the effects of each command, if the format needs it.
    fn replay<P>(
        &self,
        fresh: &impl Fn() -> World<P>,
        kind: &ProcessSpec,
        watch: &mut dyn Watch<P>,
    ) -> anyhow::Result<Made>
    where
        P: Scriptable<Message: Serialize + DeserializeOwned>,
    {
        let runs = match &self.source {
            Source::Script(script) => {
                let corrected = self.correct.then(|| script.corrected(fresh()));
                let script = corrected.as_ref().unwrap_or(script);
                let replayed = script.replay_judged(fresh(), &kind.invariants, watch);
                let replayed = replayed.map_err(|error| with_failed_command(script, error))?;
                let violated = replayed.violated.iter().map(|(invariant, _)| *invariant).collect();
                return Ok(Made { text: replayed.text.into(), choices: None, violated });
            }
            Source::Runs(runs) => runs,
        };
        let replayed = replay_first(self.first, runs, fresh(), watch)?;
        let is_violated = |invariant: &Invariant| replayed.world.violated(&[*invariant]).is_some();
        let violated: Vec<Invariant> = kind.invariants.iter().copied().filter(is_violated).collect();
        let mut text = String::new();
        if matches!(self.form, OutputFormat::Script | OutputFormat::Test) {
            let header = Header { expect: violated.first().copied(), ..self.header.clone() };
            let bare = write_path(&header, &self.about, fresh(), &replayed.choices);
            let script = Script::parse(&bare)
                .context("cannot convert the run to a script (if it is too long, use --steps to shorten it)")?;
            let told = script.replay_judged(fresh(), &kind.invariants, &mut ())?;
            if told.world != replayed.world {
                bail!("the generated script doesn't reproduce the run\nnote: this is a bug, so please report it");
            }
            text = told.text;
        }
        Ok(Made { text: text.into(), choices: Some(replayed.choices.len()), violated })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_run_is_named() {
        let directory = tempfile::tempdir().unwrap();
        let run = directory.path().join("n1.run");
        fs::write(&run, "1234").unwrap();
        assert!(judge_nodes(vec![run], directory.path()).unwrap_err().to_string().contains("n1.run"));
    }
}
