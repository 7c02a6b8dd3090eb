//! The log of a node: where it is written, and in which format.

use std::{
    env,
    error::Error,
    fmt,
    io::{self, IsTerminal},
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

use crate::os::lines::{Log, on_stderr, set_json};

/// The format of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text
    Text,
    /// One JSON object per line, for other programs to read
    Json,
}

/// Writes the log of this process to stderr. `RUST_LOG` sets the level, for all targets or for some of them, such as
/// `RUST_LOG=warn,paxos::node=debug`. A line that cannot be written is lost, and the process continues. A process that
/// already has a subscriber keeps it.
///
/// # Errors
///
/// If `RUST_LOG` is invalid.
pub fn start(format: LogFormat) -> Result<(), String> {
    set_json(format == LogFormat::Json);
    let wanted = env::var("RUST_LOG").ok().filter(|wanted| !wanted.is_empty()).unwrap_or_else(|| "info".into());
    let wanted: Targets = targets(&wanted).parse().map_err(|error| {
        format!(
            "invalid RUST_LOG {wanted:?}: {error}. Expected a level, or TARGET=LEVEL,..., such as \
             warn,paxos::node=debug"
        )
    })?;
    let log = tracing_subscriber::fmt::layer().with_writer(|| Log).with_ansi(colours(&io::stderr()));
    let log = log.log_internal_errors(false); // it would print them with `eprintln!`, which can panic
    let _ = match format {
        LogFormat::Text => tracing_subscriber::registry().with(log.fmt_fields(TextFields)).with(wanted).try_init(),
        LogFormat::Json => tracing_subscriber::registry().with(log.json().flatten_event(true)).with(wanted).try_init(),
    };
    Ok(())
}

/// Formats the fields of a text log as usual, but leaves out counts of exceptional events that are zero. A JSON log
/// always has these fields, because programs read it.
struct TextFields;

impl<'a> FormatFields<'a> for TextFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'a>, fields: R) -> fmt::Result {
        let mut visitor = SkipZeroCounts(DefaultVisitor::new(writer, true));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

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

/// Reports an invalid command line and ends the process, or prints the help that the user has asked for. If the process
/// is a node with a log in JSON, the message is JSON too. `clap` has not read the options of the node at this point, so
/// this function looks for the format itself.
pub fn refuse(error: &clap::Error) -> ! {
    let arguments: Vec<_> = env::args_os().skip(1).map(|argument| argument.to_ascii_lowercase()).collect();
    let exported = env::var_os("PAXOS_LOG_FORMAT").is_some_and(|format| format.eq_ignore_ascii_case("json"));
    let is_given = arguments.iter().any(|argument| argument == "--json" || argument == "--log-format=json")
        || arguments.windows(2).any(|pair| pair[0] == "--log-format" && pair[1] == "json");
    let is_node = arguments.iter().find(|word| *word != "etcd").is_some_and(|command| command == "node");
    if error.use_stderr() && is_node && (exported || is_given) {
        set_json(true);
        on_stderr(error);
        process::exit(error.exit_code());
    }
    error.exit()
}

/// The parts of `RUST_LOG` that set levels. Filters on spans are ignored, with a warning. If no other part is left,
/// only errors are logged, as in other programs that read `RUST_LOG`.
fn targets(wanted: &str) -> String {
    let parts = wanted.split(',').map(str::trim).filter(|part| !part.is_empty());
    let (of_spans, parts): (Vec<_>, Vec<_>) = parts.partition(|part| part.contains('['));
    if !of_spans.is_empty() {
        let ignored = of_spans.join(",");
        on_stderr(format_args!("warning: ignoring {ignored} in RUST_LOG, because span filters are not supported"));
    }
    if parts.is_empty() { "error".to_owned() } else { parts.join(",") }
}

/// Whether to print colours on a stream: it is a [screen](is_screen), and the user has not set `NO_COLOR`.
pub fn colours(stream: &impl IsTerminal) -> bool {
    is_screen(stream) && env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()) // https://no-color.org
}

/// Whether a stream is a terminal with colours and a cursor that can move. `TERM=dumb` stands for a terminal that only
/// prints text, such as the one in Emacs.
pub fn is_screen(stream: &impl IsTerminal) -> bool {
    stream.is_terminal() && env::var_os("TERM").is_none_or(|name| name != "dumb")
}

/// Tells the user why this node ends.
pub(crate) fn say_removed(node: paxos_process::NodeId, format: LogFormat) {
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
    fn a_text_log_leaves_out_only_the_zero_counts_of_exceptional_events() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = tracing_subscriber::fmt().with_ansi(false).fmt_fields(TextFields).with_writer(file.reopen().unwrap());
        tracing::subscriber::with_default(log.finish(), || {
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
    fn levels_are_set_for_all_and_for_some_targets() {
        let enables = |wanted: &str, target, level: Level| {
            targets(wanted).parse::<Targets>().unwrap().would_enable(target, &level)
        };
        for wanted in ["warn,paxos::node=debug", " warn , paxos::node=debug,", "warn,x[{id=1}]=trace,paxos::node=debug"]
        {
            assert!(enables(wanted, "paxos::node", Level::DEBUG), "{wanted}");
            assert!(enables(wanted, "paxos::link", Level::WARN) && !enables(wanted, "paxos::link", Level::INFO));
        }
        assert!(enables("debug,", "paxos::link", Level::DEBUG));
        assert!(enables("", "paxos", Level::ERROR) && !enables("", "paxos", Level::WARN));
        assert!("paxos=loud".parse::<Targets>().is_err());
    }
}
