//! A node's command-line flags, and how they are merged with environment variables and the configuration file. The
//! command line overrides the environment, which overrides the file.

use std::{
    env,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    str::FromStr,
    time::Duration,
};

use clap::{ValueEnum, builder::BoolishValueParser};
use paxos_node::{Address, DiskFaults, HttpTls, Key};
use paxos_process::NodeId;
use paxos_quorums::Rule;

use crate::{
    Config, LogFormat, Protocol, Start,
    data::members_file::as_toml,
    options::{
        args::{self, Member},
        options_error::{OptionsError, resolve_address},
        tls::NodeFlags,
    },
    os::lines,
    program::tools::command_line::{adapt_option, any_case, needs_leader},
};

pub(crate) mod compaction;
pub(crate) mod file;

use file::{Written, WrittenId, flag_or_file, invalid_file_option, members_from_flag_or_file, read};

/// The options of a store. What is not given here is looked up in the file.
#[derive(Default, clap::Args)]
#[command(mut_args(adapt_option))]
pub(crate) struct Flags {
    /// Configuration file, in TOML
    #[arg(long, env = "PAXOS_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// Protocol that replicates the store. It must be the same on every node and can never be changed [default: multi]
    #[arg(long, env = "PAXOS_PROTOCOL", value_enum, value_name = "PROTOCOL")]
    protocol: Option<Protocol>,
    #[command(flatten)]
    pub(crate) common: CommonFlags,
    /// Start this node as a member of a new cluster. Use this option only for the first start. Without it, a node with
    /// an empty directory assumes that it has lost its data. With Multi-Paxos, such a node resumes voting once all
    /// other nodes have reported what it may have promised. With any other protocol, it refuses to start
    #[arg(long)]
    pub(crate) new_cluster: bool,
    /// Start this node as a new member that `cargo paxos members` adds to a running cluster. --peers must list this
    /// node and at least one existing member. You can leave the option set after the first start, because a later loss
    /// of data is still detected
    #[arg(long, conflicts_with = "new_cluster")]
    join: bool,
    /// As leader, request votes from only as many nodes as necessary. The leader sends fewer messages, but must wait
    /// for the slowest of those nodes. Multi-Paxos only
    #[arg(long)]
    thrifty: bool,
    #[arg(long, help = needs_leader(
        "Let the leader serve most reads without contacting other nodes. Reads are then correct only if no clock runs \
         more than 25% faster than another and no machine is suspended. Use this option on every node: while a node \
         without it is connected, the leader contacts a quorum for each read"
    ))]
    leases: bool,
    /// Maximum number of batches in flight. Used by `paxos bench`
    #[arg(long, hide = true, value_parser = clap::value_parser!(u8).range(1..=64))]
    pipeline: Option<u8>,
    /// Serve metrics over HTTP at this address, in the Prometheus text format. The metrics are at /metrics, and /ready
    /// reports whether the node can currently vote. This port has no authentication, and reveals no keys or values
    #[arg(long, env = "PAXOS_METRICS", value_name = "ADDR")]
    metrics: Option<Address>,
    /// Interval between the leader's heartbeats. With --protocol cas, the minimum delay before a change is retried
    /// [default: 40ms]
    #[arg(long, env = "PAXOS_HEARTBEAT", value_name = "TIME", value_parser = args::duration)]
    heartbeat: Option<Duration>,
    /// Election timeout: how long this node waits to hear from a leader before trying to become leader, picked at
    /// random from this range. Set it to several times the heartbeat interval. It grows on slow links and disks and,
    /// without leases, shrinks after the leader crashes [default: 200ms..400ms]
    #[arg(long, env = "PAXOS_ELECTION", value_name = "MIN..MAX", value_parser = args::milliseconds)]
    election: Option<RangeInclusive<Duration>>,
    /// Compact the on-disk log when it exceeds this many MiB
    #[arg(long, default_value_t = 64, value_name = "MIB", value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    checkpoint_past: u64,
    /// Inject disk faults for testing: fsync:P,full:P,short:P,slow:P,lie:P,seed:N, where P is the probability per sync.
    /// With fsync, the sync fails. With full, the disk is full. With short, it fills up in the middle of a write. With
    /// slow, the sync takes up to half a second. With lie, the disk acknowledges a sync without performing it, so data
    /// can be lost
    #[arg(long, value_name = "FAULTS", value_parser = any_case::<DiskFaults>)]
    disk_faults: Option<DiskFaults>,

    /// For `paxos node basic`.
    #[arg(skip)]
    pub(crate) is_single_decree: bool,
}

/// The options of every node: of a store, and of a single decision.
#[derive(Default, clap::Args)]
pub(crate) struct CommonFlags {
    /// Numeric ID of this node, which must appear in --peers
    #[arg(long, env = "PAXOS_ID", value_parser = args::node_id)]
    id: Option<NodeId>,
    /// Initial members of the cluster, including this node: ID=HOST:PORT,ID=HOST:PORT,... Host names are resolved again
    /// for each connection
    #[arg(long, env = "PAXOS_PEERS", value_delimiter = ',', value_name = "ID=ADDR")]
    #[arg(value_parser = args::listed(Member::from_str))]
    peers: Vec<Option<Member>>,
    /// This node's data directory, which is created if it doesn't exist. Each node needs its own directory and must
    /// always use the same one, with the same initial members and quorums. Addresses may change
    #[arg(long, env = "PAXOS_DATA", value_name = "DIR")]
    data: Option<PathBuf>,
    /// Exit with an error if the data directory is empty, for example because its disk isn't mounted. Use this option
    /// in service files
    #[arg(long, env = "PAXOS_EXPECT_DATA", value_parser = BoolishValueParser::new())]
    expect_data: bool,
    /// Listen on this address instead of the one in --peers
    #[arg(long, env = "PAXOS_LISTEN", value_name = "ADDR")]
    listen: Option<Address>,
    /// Quorum system: majority, flexible:P1,P2 (the number of nodes for each phase), grid:COLUMNS or
    /// weighted:P1,P2:W,W,... (the weight required for each phase, then each node's weight). It must be the same on
    /// every node [default: majority, or fast for Fast Paxos]
    #[arg(long, env = "PAXOS_QUORUMS", value_name = "RULE", value_parser = any_case::<Rule>)]
    pub(crate) quorums: Option<Rule>,
    /// Name of the cluster. Nodes and clients of other clusters are rejected [default: paxos]
    #[arg(long = "name", env = "PAXOS_CLUSTER", value_name = "NAME")]
    cluster: Option<String>,
    /// File containing the cluster key, which encrypts the traffic. Nodes and clients without this key are rejected. A
    /// node needs a key or TLS to listen on any address other than loopback. Only the file's owner and group may have
    /// access to it. To create one, run `(umask 077; openssl rand -hex 32 > key)`
    #[arg(long, env = "PAXOS_KEY", value_name = "FILE")]
    key: Option<PathBuf>,
    /// Serve addresses other than loopback without authentication. Use this option only if you trust every program on
    /// the network, because any of them can then read and change the data
    #[arg(long, env = "PAXOS_ALLOW_UNAUTHENTICATED", value_parser = BoolishValueParser::new())]
    allow_unauthenticated: bool,
    /// Append a recording of this node's run to this file, in the paxos-run/1 format, for `cargo paxos trace`. Use this
    /// option from the first time you start the node. The file grows without limit
    #[arg(long, env = "PAXOS_RECORD", value_name = "FILE")]
    record: Option<PathBuf>,
    /// Format of the log, and of the line that the node prints when it is ready [default: text] [env:
    /// PAXOS_LOG_FORMAT]
    #[arg(long, value_enum, value_name = "FORMAT")]
    pub(crate) log_format: Option<LogFormat>,
    /// Shorthand for --log-format json
    #[arg(long, conflicts_with = "log_format")]
    pub(crate) json: bool,
    /// Delay each message to another node by this long, to simulate a slow network on one machine
    #[arg(long, default_value = "0ms", value_name = "TIME", value_parser = args::duration)]
    delay: Duration,
    /// Stop when stdin is closed, so that the node exits with the program that started it
    #[arg(long)]
    pub(crate) stop_with_stdin: bool,
    #[command(flatten)]
    tls: NodeFlags,
}

/// The result of merging the flags, the environment and the configuration file.
pub(crate) struct MergedOptions {
    pub(crate) config: Config,
    pub(crate) log_format: LogFormat,
    /// The certificates for the etcd client port.
    pub(crate) client_tls: Option<HttpTls>,
    /// The addresses on which to serve etcd clients. This field and the ones below it come from the configuration file,
    /// and only `etcd.rs` uses them.
    pub(crate) clients: Option<String>,
    /// The URL to advertise to etcd clients.
    pub(crate) advertise: Option<String>,
    pub(crate) keep_history: bool,
    pub(crate) compaction: compaction::Compaction,
    /// The interval between a watch's progress notifications.
    pub(crate) progress_interval: Option<Duration>,
}

impl Flags {
    /// Whether a key or certificate was given on the command line, as opposed to only in the environment.
    pub(crate) fn has_credentials(&self) -> bool {
        let CommonFlags { key, tls, .. } = &self.common;
        let files = [
            (key, "PAXOS_KEY"),
            (&tls.clients.cert_file, "PAXOS_CERT_FILE"),
            (&tls.peer_cert_file, "PAXOS_PEER_CERT_FILE"),
        ];
        // A value must have come from the command line if it differs from its environment variable.
        files.into_iter().any(|(file, variable)| file.is_some() && *file != env::var_os(variable).map(PathBuf::from))
    }

    /// Fills in missing options from the configuration file. `machine` is the name of this program's state machine, or
    /// `None` for the key-value store.
    pub(crate) fn merge(mut self, machine: Option<&str>) -> Result<MergedOptions, OptionsError> {
        let common = &self.common;
        lines::set_json(common.log_format() == Ok(Some(LogFormat::Json))); // applies to errors in the file
        let file_options = self.config.as_deref().map(read).transpose()?.unwrap_or_default();

        // The file must describe a cluster of the same state machine as this program.
        if self.config.is_some() && file_options.machine.as_deref() != machine {
            let describe = |machine: Option<&str>| machine.unwrap_or("the key-value store").to_owned();
            let file_machine = describe(file_options.machine.as_deref());
            let program_machine = describe(machine);
            let new_cluster_help = machine.map(|machine| {
                format!(
                    "\nhelp: if you wrote this file for a new cluster, add the line `machine = {}`",
                    as_toml(machine)
                )
            });
            let etcd_help = (file_machine == "etcd/1").then(|| format!("\nhelp: use `{} etcd node`", args::called()));
            return Err(format!(
                "the --config file describes a cluster for {file_machine}, but this program runs {program_machine}{}",
                new_cluster_help.or(etcd_help).unwrap_or_default()
            )
            .into());
        }

        let log_format = common.log_format()?.or(file_options.log_format).unwrap_or(LogFormat::Text);
        lines::set_json(log_format == LogFormat::Json); // applies to errors in the remaining options

        // The coordination service has separate TLS options for its client port.
        let mut client_tls = None;
        if machine == Some("etcd/1") {
            let config_directory = self.config.as_deref().and_then(Path::parent).unwrap_or(Path::new(""));
            let file_tls_options = file_options.client_tls_options(config_directory);
            client_tls = self.common.tls.take_etcd_client_tls(file_tls_options, file_options.client_cert_auth)?;
        }

        let config = self.into_config(&file_options)?;
        let progress_interval = file_options.progress_interval()?;
        let compaction = compaction::Compaction::from_file(&file_options);
        let Written { clients, advertise, keep_history, .. } = file_options;
        Ok(MergedOptions {
            config,
            log_format,
            client_tls,
            clients,
            advertise,
            keep_history,
            compaction,
            progress_interval,
        })
    }

    /// Builds the node's `Config`, using `file_options` for anything that the flags leave unset.
    fn into_config(self, file_options: &Written) -> Result<Config, OptionsError> {
        let common = self.common;
        let id = match (common.id, &file_options.id) {
            (Some(id), _) => id,
            (None, Some(WrittenId::Number(number))) => {
                NodeId::try_from(*number).map_err(|error| invalid_file_option("id", error))?
            }
            (None, Some(WrittenId::Name(name))) => {
                args::node_id(name).map_err(|error| invalid_file_option("id", error))?
            }
            (None, None) => {
                return Err("no node ID specified\nhelp: use --id, PAXOS_ID, or `id` in the --config file".into());
            }
        };
        let peers = members_from_flag_or_file(common.peers.into_iter().flatten().collect(), &file_options.peers)?;

        // Paths in the file are relative to the file's directory.
        let config_directory = self.config.as_deref().and_then(Path::parent).unwrap_or(Path::new(""));
        let default_data_dir = self.config.is_some().then(|| PathBuf::from(id.to_string()));
        let data_dir = common
            .data
            .or_else(|| file_options.data.clone().or(default_data_dir).map(|data| config_directory.join(data)));

        let key_file = common.key.or_else(|| file_options.key.as_ref().map(|key_file| config_directory.join(key_file)));
        let tls = common.tls.read(file_options.tls.as_ref()).map_err(|error| OptionsError::from_tls(&error))?;
        let key = key_file
            .as_ref()
            .map(|file| Key::read(file).map_err(|error| OptionsError::from_file(file, error.to_string())));

        let listen = flag_or_file(common.listen, "listen", file_options.listen.as_deref(), str::parse)?;
        let metrics = flag_or_file(self.metrics, "metrics", file_options.metrics.as_deref(), str::parse)?;
        let heartbeat = flag_or_file(self.heartbeat, "heartbeat", file_options.heartbeat.as_deref(), args::duration)?;
        let election = flag_or_file(self.election, "election", file_options.election.as_deref(), args::milliseconds)?;

        let defaults =
            Config::new(id, data_dir.unwrap_or_default(), peers.into_iter().map(|peer| (peer.id, peer.address)));
        Ok(Config {
            start: if self.new_cluster {
                Start::NewCluster
            } else if self.join {
                Start::Join
            } else {
                Start::Member
            },
            key_file,
            expect_data: common.expect_data || file_options.expect_data,
            cluster: common.cluster.or_else(|| file_options.cluster.clone()).unwrap_or(defaults.cluster),
            protocol: self.protocol.or(file_options.protocol).unwrap_or_default(),
            quorums: flag_or_file(common.quorums, "quorums", file_options.quorums.as_deref(), str::parse)?,
            listen: listen.map(|address| resolve_address("--listen", &address)).transpose()?,
            key: Key::combine(key.transpose()?, tls),
            allow_unauthenticated: common.allow_unauthenticated || file_options.allow_unauthenticated,
            metrics: metrics.map(|address| resolve_address("--metrics", &address)).transpose()?,
            heartbeat: heartbeat.unwrap_or(defaults.heartbeat),
            election: election.unwrap_or(defaults.election),
            leases: self.leases || file_options.leases,
            thrifty: self.thrifty || file_options.thrifty,
            checkpoint_threshold: self.checkpoint_past << 20, // MiB to bytes
            file: self.config,
            pipeline: self.pipeline,
            record: common.record,
            delay: common.delay,
            disk_faults: self.disk_faults,
            is_single_decree: self.is_single_decree,
            ..defaults
        })
    }
}

impl CommonFlags {
    /// Returns the log format set on the command line or, failing that, in the environment.
    fn log_format(&self) -> Result<Option<LogFormat>, String> {
        if self.json {
            return Ok(Some(LogFormat::Json));
        }
        match self.log_format {
            Some(format) => Ok(Some(format)),
            None => log_format_from_env(),
        }
    }
}

/// Reads `PAXOS_LOG_FORMAT`. This isn't left to clap, which would report a conflict between the variable and `--json`.
fn log_format_from_env() -> Result<Option<LogFormat>, String> {
    let value = env::var("PAXOS_LOG_FORMAT").ok().filter(|format| !format.is_empty());
    let parse = |format: String| LogFormat::from_str(&format, /* ignore_case */ true);
    value.map(parse).transpose().map_err(|_| "invalid PAXOS_LOG_FORMAT: expected text or json".into())
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::{cluster::LocalCluster, node::settings::Settings};

    #[derive(clap::Parser)]
    struct Program {
        #[command(flatten)]
        flags: Flags,
    }

    #[test]
    fn a_manually_started_node_uses_its_clusters_options() {
        let directory = tempfile::tempdir().unwrap();
        let protocol = Protocol::Multi;
        let mut cluster = LocalCluster::create(None, directory.path(), protocol, protocol.quorums(), 3, None).unwrap();
        // Returns the `leases`, `thrifty` and `metrics` options that node 2 gets from the cluster's files.
        let effective_options = |cluster: &LocalCluster| {
            let arguments = ["node", "--id=2", "--config", cluster.description().to_str().unwrap()].map(str::to_owned);
            let config = Program::parse_from(arguments).flags.merge(None).unwrap().config;
            (config.leases, config.thrifty, config.metrics)
        };

        assert_eq!(
            effective_options(&cluster),
            (false, false, None),
            "a cluster of an earlier version has no such file"
        );

        cluster.options = ["--leases", "--thrifty", "--metrics=127.0.0.1:0"].map(str::to_owned).into();
        cluster.store_options().unwrap();
        assert_eq!(effective_options(&cluster), (true, true, Some(([127, 0, 0, 1], 0).into())));

        cluster.options.clear();
        cluster.store_options().unwrap();
        assert_eq!(effective_options(&cluster), (false, false, None), "only the last `paxos cluster` counts");
    }

    #[test]
    fn the_client_addresses_are_stored_under_the_key_clients() {
        let directory = tempfile::tempdir().unwrap();
        let protocol = Protocol::Multi;
        let mut cluster = LocalCluster::create(None, directory.path(), protocol, protocol.quorums(), 3, None).unwrap();

        cluster.options = vec!["--listen-clients=127.0.0.1:4001+".to_owned()];
        cluster.store_options().unwrap();
        assert_eq!(read(&cluster.description()).unwrap().clients.as_deref(), Some("127.0.0.1:4001+"));
    }

    #[test]
    fn a_single_decree_node_does_not_get_multi_paxos_advice() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().to_str().unwrap();
        for is_single_decree in [false, true] {
            let arguments = ["node", "--id=1", "--peers=1=127.0.0.1:1,2=127.0.0.1:2", "--expect-data", "--data", data];
            let flags = Flags { is_single_decree, ..Program::parse_from(arguments).flags };
            let settings = Settings::from_config(flags.merge(None).unwrap().config, None).unwrap();

            let error = settings.check_expected_data().unwrap_err().to_string();
            assert_eq!(error.contains("if the data is lost, don't start"), is_single_decree, "{error}");

            let advice = settings.disagreement_guard().with_advice("Agreement: two values");
            assert_eq!(advice.contains("`paxos "), !is_single_decree, "{advice}");
        }
    }
}
