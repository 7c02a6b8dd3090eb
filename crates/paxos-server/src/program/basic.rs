//! `paxos node basic`: a node that decides a single value. It runs like a node of the store: see `start/host.rs`.

use std::{ops::RangeInclusive, process::ExitCode, time::Duration};

use clap::Arg;
use paxos_catalogue::{Decision, ENTRIES, Make, Options, Purpose, Visitor, enter};
use paxos_messages::single::{Output, Request, Timer};
use paxos_node::{KnownNodes, Leases, Matching, Origin, Store, known_nodes};
use paxos_quorums::Rule;

use crate::{
    Decree, LogFormat, NodeError,
    cluster::Cause,
    node::settings::Settings,
    options::{advice, args},
    os::cause::MUST_STAY_DOWN,
    program::{
        flags::{Common, Flags},
        tools::command_line::{adapted_option, as_called, one_of},
    },
    start::host::{Host, HostedProcess},
};

mod log;

/// Run one node of a Basic Paxos cluster
///
/// The nodes of the cluster choose a single value. Each node persists its promises and votes in its data directory and
/// runs until you stop it with Ctrl-C or SIGTERM. It logs every message and its phase to stderr. RUST_LOG sets the log
/// level, for example RUST_LOG=debug or RUST_LOG=warn.
///
/// Never restart a node that has lost its data. It could vote again, and a second value could be chosen.
#[derive(clap::Args)]
#[command(after_help = as_called(include_str!("basic.txt")), mut_args(adapted_option), mut_args(for_one_decision))]
pub(crate) struct Basic {
    #[command(flatten)]
    common: Common,
    /// Single-decree protocol to run. It must be the same on every node
    #[arg(long, default_value = "basic", value_parser = one_of(protocols()))]
    protocol: String,
    /// Older spelling of --protocol fast
    #[arg(long, hide = true, conflicts_with = "protocol")]
    fast: bool,
    /// How long to wait for a decision before retrying, picked at random from this range
    #[arg(long, default_value = "150ms..300ms", value_name = "MIN..MAX", value_parser = args::milliseconds)]
    retry: RangeInclusive<Duration>,
}

fn protocols() -> Vec<(&'static str, String)> {
    ENTRIES.iter().filter(|it| it.purpose == Purpose::Decision).map(|it| (it.name, it.about.into())).collect()
}

/// Changes an option of the store for a single decision. There is no file with options, and the environment variables
/// belong to the store, except those that protect the user from a mistake.
fn for_one_decision(option: Arg) -> Arg {
    match option.get_id().as_str() {
        "expect_data" => option,
        "record" => option.hide(true),
        "id" | "peers" | "data" => option.env(None::<&str>).required(true),
        _ => option.env(None::<&str>),
    }
}

impl Basic {
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let Self { mut common, protocol, fast, retry } = self;
        let fast = fast || protocol == "fast";
        let (protocol, words) = if fast { ("fast", FAST) } else { ("basic", PROTOCOL) };
        if fast {
            common.quorums.get_or_insert(Rule::Fast);
        }
        if !common.json {
            common.log_format.get_or_insert(LogFormat::Text); // PAXOS_LOG_FORMAT belongs to the store
        }
        let mut flags = Flags::default();
        flags.common = common;
        flags.is_single_decree = true;
        let prepare =
            |settings: &Settings, _: &_| settings.config.record.as_ref().map_or(Ok(None), |_| Err(NO_RECORD.into()));
        flags.run(None, prepare, |host, given| {
            let node = OneDecision { host, log_format: given.log_format, words, retry };
            let ended = enter(protocol, &Options::default(), node).expect("the catalogue has both protocols");
            ended.map_err(|error| advice::if_old_copy(error, &stay_down()))
        })
    }
}

/// A node of Basic Paxos or Fast Paxos. `words` is the version of its records and messages.
struct OneDecision {
    host: Host,
    log_format: LogFormat,
    words: &'static str,
    retry: RangeInclusive<Duration>,
}

impl Visitor<Decree> for OneDecision {
    type Output = Result<(), NodeError>;

    /// Runs the node until it is stopped.
    fn decision<P: Decision<Decree>>(self, make: impl Make<P>) -> Self::Output {
        let Self { host, log_format, words, retry } = self;
        host.settings.disagreement_guard().ensure_unmarked()?;
        let settings = &host.settings;
        let listen = host.resolve_listen_address()?;
        let id = settings.id;
        let data = &settings.data_dir;
        settings.expect_data()?;
        // A directory without a log belongs to a new node, unless it contains the file of the known nodes.
        let is_new = !data.join("wal").exists();
        if is_new && KnownNodes::exist_in(data) {
            let data = data.display();
            let problem = format!("{id} has lost its log: {data} contains the node's other files, but no log");
            host.owner.on_failure(Cause::NoRecovery);
            return Err(NodeError::LostData(format!("{problem}\nnote: {}", stay_down())));
        }
        let identity = crate::identity(words, id, &settings.cluster, &settings.quorums);
        let (store, records) =
            Store::open(data, identity.clone()).map_err(|error| match NodeError::of_store(&error) {
                NodeError::DamagedData(text) => {
                    host.owner.on_failure(Cause::NoRecovery);
                    NodeError::DamagedData(advice::if_damaged(&text, &stay_down()))
                }
                error => error,
            })?;
        let hosted = HostedProcess {
            identity,
            process: make(id, settings.quorums),
            records,
            store,
            known_nodes: known_nodes(data, id, if is_new { Origin::NewCluster } else { Origin::Earlier })
                .map_err(NodeError::of_known_nodes)?,
            leases: Leases::default(),
            roster: None,
            durations: Box::new(move |Timer::Retry| retry.clone()),
            answers: Matching::new(answers),
            observer: log::Log::new(id, log_format),
        };
        let end = host.drive(listen, hosted, |handle| {
            host.stopping.stops(move |_| handle.stop());
            Ok(None)
        })?;
        match end.lost {
            Some(why) => {
                host.owner.on_failure(Cause::NoRecovery);
                Err(NodeError::LostData(format!("{why}\nnote: {}", stay_down())))
            }
            None => Ok(()),
        }
    }
}

/// Whether `output` answers `request`. Only a chosen value answers a proposal. A request to learn is also answered if
/// no value is chosen yet.
fn answers(request: &Request<Decree>, output: &Output<Decree>) -> bool {
    match (request, output) {
        (Request::Propose(_) | Request::Learn, Output::Learned(_)) => true,
        (Request::Learn, Output::NothingChosen { .. }) => true,
        (Request::Propose(_), Output::NothingChosen { .. }) => false,
    }
}

/// A recorded run contains each request as `Display` shows it, and `Display` shows only the beginning of a [`Decree`].
/// So a replay of the run could propose another value.
const NO_RECORD: &str = "a single-decree node can't record its run (--record, PAXOS_RECORD), because its values may \
                         not fit on one line of a recording\n\
                         help: to record a simulated run of Basic Paxos, use `paxos sim basic --record FILE`\n\
                         help: to record a node of the replicated store, use `paxos node --record FILE`";
/// The advice for a node without usable data.
fn stay_down() -> String {
    format!("the node {MUST_STAY_DOWN}, because it could vote again and a second value could be chosen")
}

/// The version of the records and messages of Basic Paxos. The number grows when they change. [`FAST`] is the same for
/// Fast Paxos.
pub(crate) const PROTOCOL: &str = "basic-paxos/1";
const FAST: &str = "fast-paxos/1";

#[cfg(test)]
mod tests {
    use super::*;

    /// A node compares these texts with its log on disk, and with the handshakes of its peers.
    #[test]
    fn the_protocols_keep_their_released_names() {
        assert_eq!([PROTOCOL, FAST], ["basic-paxos/1", "fast-paxos/1"]);
    }
}
