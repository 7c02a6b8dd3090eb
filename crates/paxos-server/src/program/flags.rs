//! The options of a node. They come from the command line, from environment variables, and from a file. If several of
//! them set an option, the first one in this order counts.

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
        problem::{Problem, resolved},
        tls::NodeFlags,
    },
    os::lines,
    program::tools::command_line::{adapted_option, any_case, needs_leader},
};

pub(crate) mod compaction;
pub(crate) mod file;

use file::{Written, WrittenId, in_file, members, or_written, read};

/// The options of a store. What is not given here is looked up in the file.
#[derive(Default, clap::Args)]
#[command(mut_args(adapted_option))]
pub(crate) struct Flags {
    /// Configuration file, in TOML
    #[arg(long, env = "PAXOS_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// Protocol that replicates the store. It must be the same on every node and can never be changed [default: multi]
    #[arg(long, env = "PAXOS_PROTOCOL", value_enum, value_name = "PROTOCOL")]
    protocol: Option<Protocol>,
    #[command(flatten)]
    pub(crate) common: Common,
    /// Start this node as a member of a new cluster. Use this option only for the first start. Without it, a node with
    /// an empty directory assumes that it has lost its data. With Multi-Paxos, such a node resumes voting once all
    /// other nodes have reported what it may have promised. With any other protocol, it refuses to start
    #[arg(long)]
    new_cluster: bool,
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
    /// reports whether the node can currently vote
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
pub(crate) struct Common {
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
    #[arg(long = "name", alias = "cluster", env = "PAXOS_CLUSTER", value_name = "NAME")]
    cluster: Option<String>,
    /// File containing the cluster key as 64 hexadecimal digits. Nodes and clients without this key are rejected
    #[arg(long, env = "PAXOS_KEY", value_name = "FILE")]
    key: Option<PathBuf>,
    /// Append a recording of this node's run to this file, in the paxos-run/1 format, for `cargo paxos trace`. Use this
    /// option from the first time you start the node. The file grows without limit
    #[arg(long, env = "PAXOS_RECORD", value_name = "FILE", alias = "trace")]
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

/// What the flags, the environment and the file say together.
pub(crate) struct Given {
    pub(crate) config: Config,
    pub(crate) log_format: LogFormat,
    /// The certificates for the clients of etcd.
    pub(crate) client_tls: Option<HttpTls>,
    /// Only for `etcd.rs`: options of the file.
    pub(crate) clients: Option<String>,
    pub(crate) advertise: Option<String>,
    pub(crate) keep_history: bool,
    pub(crate) compaction: compaction::Compaction,
    pub(crate) progress: Option<Duration>,
}

impl Flags {
    /// Whether the command line names a key or a certificate, and not only the environment.
    pub(crate) fn has_credentials(&self) -> bool {
        let Common { key, tls, .. } = &self.common;
        let files = [
            (key, "PAXOS_KEY"),
            (&tls.clients.cert_file, "PAXOS_CERT_FILE"),
            (&tls.peer_cert_file, "PAXOS_PEER_CERT_FILE"),
        ];
        files.into_iter().any(|(file, variable)| file.is_some() && *file != env::var_os(variable).map(PathBuf::from))
    }

    /// Reads missing options from the file. `machine` is the name of the state machine of this program, if it is not
    /// the key-value store. The error is for the user.
    pub(crate) fn complete(mut self, machine: Option<&str>) -> Result<Given, Problem> {
        let common = &self.common;
        lines::set_json(common.log_format() == Ok(Some(LogFormat::Json))); // for errors in the file
        let written = self.config.as_deref().map(read).transpose()?.unwrap_or_default();
        if self.config.is_some() && written.machine.as_deref() != machine {
            let name = |machine: Option<&str>| machine.unwrap_or("the key-value store").to_owned();
            let written = name(written.machine.as_deref());
            let own = name(machine);
            let add = machine.map(|machine| {
                format!(
                    "\nhelp: if you wrote this file for a new cluster, add the line `machine = {}`",
                    as_toml(machine)
                )
            });
            let add = add.or((written == "etcd/1").then(|| format!("\nhelp: use `{} etcd node`", args::called())));
            return Err(format!(
                "the --config file describes a cluster for {written}, but this program runs {own}{}",
                add.unwrap_or_default()
            )
            .into());
        }
        let log_format = common.log_format()?.or(written.log_format).unwrap_or(LogFormat::Text);
        lines::set_json(log_format == LogFormat::Json); // also for errors in the other options
        let mut client_tls = None;
        if machine == Some("etcd/1") {
            let files = written.tls_for_clients(self.config.as_deref().and_then(Path::parent).unwrap_or(Path::new("")));
            client_tls = self.common.tls.take_for_etcd(files, written.client_cert_auth)?;
        }
        let config = self.with_file(&written)?;
        let progress = written.progress()?;
        let compaction = compaction::Compaction::of_file(&written);
        let Written { clients, advertise, keep_history, .. } = written;
        Ok(Given { config, log_format, client_tls, clients, advertise, keep_history, compaction, progress })
    }

    fn with_file(self, written: &Written) -> Result<Config, Problem> {
        let common = self.common;
        let id = match (common.id, &written.id) {
            (Some(id), _) => id,
            (None, Some(WrittenId::Number(number))) => {
                NodeId::try_from(*number).map_err(|error| in_file("id", error))?
            }
            (None, Some(WrittenId::Name(name))) => args::node_id(name).map_err(|error| in_file("id", error))?,
            (None, None) => {
                return Err("no node ID specified\nhelp: use --id, PAXOS_ID, or `id` in the --config file".into());
            }
        };
        let peers = members(common.peers.into_iter().flatten().collect(), &written.peers)?;
        let beside = self.config.as_deref().and_then(Path::parent).unwrap_or(Path::new(""));
        let default_data = self.config.is_some().then(|| PathBuf::from(id.to_string()));
        let data = common.data.or_else(|| written.data.clone().or(default_data).map(|data| beside.join(data)));
        let key = common.key.or_else(|| written.key.as_ref().map(|key| beside.join(key)));
        let tls = common.tls.read(written.tls.as_ref()).map_err(|error| Problem::of_tls(&error))?;
        let secret = key.as_ref().map(|file| Key::read(file).map_err(|why| Problem::of_file(file, why.to_string())));
        let listen = or_written(common.listen, "listen", written.listen.as_deref(), str::parse)?;
        let metrics = or_written(self.metrics, "metrics", written.metrics.as_deref(), str::parse)?;
        let heartbeat = or_written(self.heartbeat, "heartbeat", written.heartbeat.as_deref(), args::duration)?;
        let election = or_written(self.election, "election", written.election.as_deref(), args::milliseconds)?;
        let default = Config::new(id, data.unwrap_or_default(), peers.into_iter().map(|peer| (peer.id, peer.address)));
        Ok(Config {
            start: if self.new_cluster {
                Start::NewCluster
            } else if self.join {
                Start::Join
            } else {
                Start::Member
            },
            key_file: key,
            expect_data: common.expect_data || written.expect_data,
            cluster: common.cluster.or_else(|| written.cluster.clone()).unwrap_or(default.cluster),
            protocol: self.protocol.or(written.protocol).unwrap_or_default(),
            quorums: or_written(common.quorums, "quorums", written.quorums.as_deref(), str::parse)?,
            listen: listen.map(|address| resolved("--listen", &address)).transpose()?,
            key: Key::combine(secret.transpose()?, tls),
            metrics: metrics.map(|address| resolved("--metrics", &address)).transpose()?,
            heartbeat: heartbeat.unwrap_or(default.heartbeat),
            election: election.unwrap_or(default.election),
            leases: self.leases || written.leases,
            thrifty: self.thrifty || written.thrifty,
            checkpoint_past: self.checkpoint_past << 20,
            file: self.config,
            pipeline: self.pipeline,
            record: common.record,
            delay: common.delay,
            disk_faults: self.disk_faults,
            is_single_decree: self.is_single_decree,
            ..default
        })
    }
}

impl Common {
    /// The log format of the command line or the environment.
    fn log_format(&self) -> Result<Option<LogFormat>, String> {
        let json = self.json.then_some(LogFormat::Json);
        json.or(self.log_format).map_or_else(exported_format, |format| Ok(Some(format)))
    }
}

/// The log format in `PAXOS_LOG_FORMAT`. It is read here and not by clap. With this variable and `--json`, clap would
/// report a conflict.
fn exported_format() -> Result<Option<LogFormat>, String> {
    let exported = env::var("PAXOS_LOG_FORMAT").ok().filter(|format| !format.is_empty());
    let read = |format: String| LogFormat::from_str(&format, true);
    exported.map(read).transpose().map_err(|_| "invalid PAXOS_LOG_FORMAT: expected text or json".into())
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
    fn a_node_that_is_started_by_hand_uses_the_options_of_its_cluster() {
        let place = tempfile::tempdir().unwrap();
        let protocol = Protocol::Multi;
        let mut cluster = LocalCluster::create(place.path(), protocol, protocol.quorums(), 3, None).unwrap();
        let used = |cluster: &LocalCluster| {
            let arguments = ["node", "--id=2", "--config", cluster.description().to_str().unwrap()].map(str::to_owned);
            let config = Program::parse_from(arguments).flags.complete(None).unwrap().config;
            (config.leases, config.thrifty, config.metrics)
        };
        assert_eq!(used(&cluster), (false, false, None), "a cluster of an earlier version has no such file");
        cluster.options = ["--leases", "--thrifty", "--metrics=127.0.0.1:0"].map(str::to_owned).into();
        cluster.store_options().unwrap();
        assert_eq!(used(&cluster), (true, true, Some(([127, 0, 0, 1], 0).into())));
        cluster.options.clear();
        cluster.store_options().unwrap();
        assert_eq!(used(&cluster), (false, false, None), "only the last `paxos cluster` counts");
    }

    #[test]
    fn a_node_of_a_single_decision_does_not_get_the_advice_of_multi_paxos() {
        let place = tempfile::tempdir().unwrap();
        let data = place.path().to_str().unwrap();
        for is_single_decree in [false, true] {
            let words = ["node", "--id=1", "--peers=1=127.0.0.1:1,2=127.0.0.1:2", "--expect-data", "--data", data];
            let flags = Flags { is_single_decree, ..Program::parse_from(words).flags };
            let settings = Settings::from_config(flags.complete(None).unwrap().config, None).unwrap();
            let error = settings.expect_data().unwrap_err().to_string();
            assert_eq!(error.contains("if the data is lost, don't start"), is_single_decree, "{error}");
            let advice = settings.disagreement_guard().with_advice("Agreement: two values");
            assert_eq!(advice.contains("`paxos "), !is_single_decree, "{advice}");
        }
    }
}
