//! Sets up a node's logging: its destination, format and levels. This module also reports command-line errors and a
//! node's removal in the configured format, and detects whether a terminal supports colours.

use std::{
    env,
    error::Error,
    fmt,
    io::{self, IsTerminal, Write as _},
    process,
};

use tracing::field::{Field, Visit};
use tracing_subscriber::{
    field::{RecordFields, VisitOutput as _},
    filter::Targets,
    fmt::format::{DefaultVisitor, FormatFields, Writer},
    layer::SubscriberExt as _,
    util::SubscriberInitExt as _,
};

use crate::os::{
    ending::FAILURE_EXIT_CODE,
    lines::{LogWriter, MAX_LINE_BYTES, on_stderr, set_json},
};

/// Writes the remaining log lines when dropped. A background thread writes the log, so a program that exits without
/// this can lose its last lines.
#[doc(hidden)]
pub struct FlushOnDrop;

impl Drop for FlushOnDrop {
    fn drop(&mut self) {
        let _ = LogWriter.flush(); // this never fails
    }
}

/// The format of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text
    Text,
    /// One JSON object per line, for other programs to read
    Json,
}

/// Starts logging to stderr. `RUST_LOG` sets the level, either globally or per target, as in
/// `RUST_LOG=warn,paxos::node=debug`. A line that can't be written is dropped, and the process continues. If the
/// process already has a `tracing` subscriber, that subscriber stays in place.
///
/// # Errors
///
/// Fails if `RUST_LOG` is invalid.
pub fn start(format: LogFormat) -> Result<(), String> {
    set_json(format == LogFormat::Json);

    let rust_log = env::var("RUST_LOG").ok().filter(|value| !value.is_empty()).unwrap_or_else(|| "info".into());
    let filter: Targets = level_directives(&rust_log).parse().map_err(|error| {
        format!(
            "invalid RUST_LOG {rust_log:?}: {error}. Expected a level, or TARGET=LEVEL,..., such as \
             warn,paxos::node=debug"
        )
    })?;

    let layer = tracing_subscriber::fmt::layer().with_writer(|| LogWriter).with_ansi(colours(&io::stderr()));
    let layer = layer.log_internal_errors(false); // they would be printed with `eprintln!`, which can panic
    // `try_init` fails if the process already has a subscriber, which then stays in place.
    let _ = match format {
        LogFormat::Text => tracing_subscriber::registry().with(layer.fmt_fields(TextFields)).with(filter).try_init(),
        LogFormat::Json => {
            tracing_subscriber::registry().with(layer.json().flatten_event(true)).with(filter).try_init()
        }
    };
    Ok(())
}

/// Formats the fields of a text log as usual, but omits counters of exceptional events when they are zero. A JSON log
/// always includes these fields, because programs parse it.
struct TextFields;

impl<'a> FormatFields<'a> for TextFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'a>, fields: R) -> fmt::Result {
        let is_empty = true; // nothing has been written yet, so the first field needs no separator
        let mut visitor = SkipZeroCounts(DefaultVisitor::new(writer, is_empty));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

/// The visitor that [`TextFields`] uses. It skips two fields when they are zero: `untold`, the number of suppressed
/// warnings, and `dropped`, the number of dropped messages.
struct SkipZeroCounts<'a>(DefaultVisitor<'a>);

impl Visit for SkipZeroCounts<'_> {
    fn record_u64(&mut self, field: &Field, value: u64) {
        if value != 0 || !matches!(field.name(), "untold" | "dropped") {
            self.0.record_u64(field, value);
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.record_str(field, value);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.0.record_error(field, value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.record_debug(field, value);
    }
}

/// Reports an invalid command line, or prints the help that the user requested, and exits. If the process is a node
/// that logs in JSON, the error is printed as JSON too. `clap` hasn't parsed the node's options at this point, so this
/// function looks for the log format itself.
pub fn refuse(error: &clap::Error) -> ! {
    let arguments: Vec<_> = env::args_os().skip(1).map(|argument| argument.to_ascii_lowercase()).collect();
    let has_json_env_var = env::var_os("PAXOS_LOG_FORMAT").is_some_and(|format| format.eq_ignore_ascii_case("json"));
    let has_json_flag = arguments.iter().any(|argument| argument == "--json" || argument == "--log-format=json")
        || arguments.windows(2).any(|pair| pair[0] == "--log-format" && pair[1] == "json");
    // A node's subcommand is either `node` or `etcd node`.
    let is_node = arguments.iter().find(|argument| *argument != "etcd").is_some_and(|command| command == "node");
    let needs_json = is_node && (has_json_env_var || has_json_flag);

    if !error.use_stderr() {
        print_help(error);
    } else if needs_json || error.to_string().len() > MAX_LINE_BYTES {
        set_json(needs_json);
        on_stderr(error);
    } else {
        let _ = error.print(); // in colour. The exit code reports the error even if it can't be printed
    }
    process::exit(error.exit_code())
}

/// Prints the help or the version. If that fails, exits with the code for a command that couldn't finish.
fn print_help(request: &clap::Error) {
    if let Err(error) = request.print()
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        on_stderr(format_args!("error: cannot write to standard output: {error}"));
        process::exit(FAILURE_EXIT_CODE);
    }
}

/// Extracts the directives of `RUST_LOG` that set levels, ignoring span filters with a warning. If no directive
/// remains, only errors are logged, as in other programs that read `RUST_LOG`.
fn level_directives(rust_log: &str) -> String {
    let directives = rust_log.split(',').map(str::trim).filter(|directive| !directive.is_empty());
    let (span_filters, levels): (Vec<_>, Vec<_>) = directives.partition(|directive| directive.contains('['));
    if !span_filters.is_empty() {
        let ignored = span_filters.join(",");
        on_stderr(format_args!("warning: ignoring {ignored} in RUST_LOG, because span filters are not supported"));
    }

    if levels.is_empty() { "error".to_owned() } else { levels.join(",") }
}

/// Whether to use colours on `stream`: it must be a [screen](is_screen), and the user must not have set `NO_COLOR`.
pub fn colours(stream: &impl IsTerminal) -> bool {
    is_screen(stream) && env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()) // https://no-color.org
}

/// Whether `stream` is a terminal that supports colours and cursor movement. `TERM=dumb` indicates a terminal that can
/// only print text, such as the one in Emacs.
pub fn is_screen(stream: &impl IsTerminal) -> bool {
    stream.is_terminal() && env::var_os("TERM").is_none_or(|name| name != "dumb")
}

/// Tells the user that the node has stopped because it was removed from the cluster.
pub(crate) fn report_removal(node: paxos_process::NodeId, format: LogFormat) {
    crate::os::lines::on_stdout(match format {
        LogFormat::Text => {
            format!("{node} was removed from the cluster and has stopped. Its data is no longer needed")
        }
        LogFormat::Json => serde_json::json!({ "removed": node.to_string() }).to_string(),
    });
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    #[test]
    fn a_text_log_omits_only_zero_counts_of_exceptional_events() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let subscriber =
            tracing_subscriber::fmt().with_ansi(false).fmt_fields(TextFields).with_writer(file.reopen().unwrap());

        tracing::subscriber::with_default(subscriber.finish(), || {
            tracing::info!(untold = 0_u64, dropped = 0_u64, records = 0_u64, "first");
            tracing::info!(untold = 1_u64, dropped = 2_u64, name = "a", "second");
        });

        let text = std::fs::read_to_string(file.path()).unwrap();
        assert!(
            text.contains("first records=0\n") && text.contains("second untold=1 dropped=2 name=\"a\"\n"),
            "{text}"
        );
    }

    #[test]
    fn levels_can_be_set_globally_and_per_target() {
        let is_enabled = |rust_log: &str, target, level: Level| {
            level_directives(rust_log).parse::<Targets>().unwrap().would_enable(target, &level)
        };

        for rust_log in
            ["warn,paxos::node=debug", " warn , paxos::node=debug,", "warn,x[{id=1}]=trace,paxos::node=debug"]
        {
            assert!(is_enabled(rust_log, "paxos::node", Level::DEBUG), "{rust_log}");
            assert!(
                is_enabled(rust_log, "paxos::link", Level::WARN) && !is_enabled(rust_log, "paxos::link", Level::INFO)
            );
        }

        assert!(is_enabled("debug,", "paxos::link", Level::DEBUG));
        assert!(is_enabled("", "paxos", Level::ERROR) && !is_enabled("", "paxos", Level::WARN));
        assert!("paxos=loud".parse::<Targets>().is_err());
    }
}
