//! Runs a node as a whole program, with flags, a log, signals and exit codes. `start/` has the node itself.

use std::{
    any::Any,
    fs::File,
    io::{ErrorKind, Write as _},
    path::Path,
    process::ExitCode,
    sync::Arc,
};

use paxos_kv::{Output, members::Configuration};
use paxos_process::NodeId;
use serde_json::json;

use crate::{
    LogFormat, NodeError,
    cluster::Cause,
    data::{disagreement::is_disagreement, members_file::MEMBERS_FILE},
    node::{
        monitor::Monitor,
        owner::{Owner, ReadyInfo, StoreHandle},
        settings::Settings,
    },
    options::{args, problem::Problem},
    os::{
        ending::{self, Stopping},
        lines, logging,
    },
    program::{
        client_port::Serve,
        flags::{Flags, Given},
    },
    start::host::Host,
};

impl Flags {
    /// Runs a node until it ends, and returns the exit code. `machine` is the name of the state machine, if it is not
    /// the key-value store. `prepare` checks the options that only this kind of node has, and returns its server for
    /// clients.
    pub(crate) fn run(
        self,
        machine: Option<&str>,
        prepare: impl FnOnce(&Settings, &Given) -> Result<Option<Serve>, Problem>,
        run: impl FnOnce(Host, &Given) -> Result<(), NodeError>,
    ) -> anyhow::Result<ExitCode> {
        ending::only_with_a_terminal();
        let _flushed = Flushed;
        let with_stdin = self.common.stop_with_stdin;
        let given = match self.complete(machine) {
            Ok(given) => given,
            Err(problem) => return refuse(problem),
        };
        let id = given.config.id;
        let format = given.log_format;
        let ended = match Settings::from_config(given.config.clone(), machine) {
            Ok(settings) => {
                let serve =
                    match logging::start(format).map_err(Problem::from).and_then(|()| prepare(&settings, &given)) {
                        Ok(serve) => serve,
                        Err(problem) => return refuse(problem),
                    };
                let stopping = Stopping::listen(with_stdin)?;
                let owner = Arc::new(Program { id, format, serve });
                let evidence = settings.disagreement_guard();
                ending::at_a_panic_with(Box::new(move |message| {
                    note_panic(message);
                    evidence.handle_panic(message)
                }));
                run(Host { settings, stopping, owner }, &given)
            }
            Err(error @ (NodeError::Removed | NodeError::Panicked(_) | NodeError::Disk(_))) => Err(error),
            Err(error @ NodeError::DamagedData(_)) if is_unreadable(&given.config.data.join(MEMBERS_FILE)) => {
                Err(error)
            }
            Err(problem) => return Ok(args::usage(problem)),
        };
        match ended {
            Ok(()) | Err(NodeError::Stopped) => {}
            Err(NodeError::Removed) => logging::say_removed(id, format),
            Err(error) => {
                match &error {
                    NodeError::OldCopy(_) => lines::set_cause(Cause::OldCopy),
                    NodeError::Panicked(message) => note_panic(message),
                    _ => {}
                }
                return Err(error.into());
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn note_panic(message: &str) {
    if is_disagreement(message) {
        lines::set_cause(Cause::Disagreement);
    }
}

fn refuse(problem: Problem) -> anyhow::Result<ExitCode> {
    match problem {
        Problem::Invalid(why) => Ok(args::usage(why)),
        Problem::NotYet(why) => Err(anyhow::Error::msg(why)),
    }
}

/// Whether the disk or the permissions keep this process from a file that may exist. Both can change.
fn is_unreadable(file: &Path) -> bool {
    File::open(file).is_err_and(|error| !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory))
}

/// Reports a node on stdout, for the user or for a supervisor.
struct Program {
    id: NodeId,
    format: LogFormat,
    serve: Option<Serve>,
}

impl Owner for Program {
    fn is_standalone(&self) -> bool {
        true
    }

    fn attach(
        &self,
        settings: &Settings,
        node: Arc<dyn StoreHandle>,
        monitor: &Monitor,
    ) -> Result<Box<dyn Any>, NodeError> {
        let Some(serve) = &self.serve else { return Ok(Box::new(())) };
        serve.start(settings, node, monitor.clone()).map_err(NodeError::of_server)
    }

    fn on_ready(&self, ReadyInfo { address, metrics, log, records }: &ReadyInfo<'_>) {
        let id = self.id.to_string();
        lines::on_stdout(match self.format {
            LogFormat::Text => {
                let clients =
                    self.serve.as_ref().map(|serve| format!(" for nodes and at {} for clients", serve.listen));
                let clients = clients.unwrap_or_default();
                let log = log.display();
                format!("{id} is ready at {address}{clients}, with its write-ahead log in {log}")
            }
            LogFormat::Json => {
                json!({ "ready": id, "address": address, "records": records, "metrics": metrics }).to_string()
            }
        });
    }

    fn before_stop(&self, stop: Box<dyn FnOnce() + Send>) {
        match &self.serve {
            Some(serve) => serve.before_stop(stop),
            None => stop(),
        }
    }

    fn on_failure(&self, cause: Cause) {
        lines::set_cause(cause);
    }

    fn extra_metrics(&self) -> Option<String> {
        self.serve.as_ref()?.metrics.lock().ok()?.as_ref().map(|text| text())
    }

    fn on_output(&self, output: &Output) {
        self.serve.iter().for_each(|serve| serve.told(output));
    }

    fn on_membership_change(&self, now: &Configuration) {
        if self.format == LogFormat::Json {
            lines::on_stdout(json!({ "members": now.to_string() }));
        }
    }
}

/// Writes the last lines of the log when it is dropped.
struct Flushed;

impl Drop for Flushed {
    fn drop(&mut self) {
        let _ = lines::Log.flush(); // this never fails
    }
}
