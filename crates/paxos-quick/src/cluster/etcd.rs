//! The parts of running a local cluster that are specific to `paxos etcd`: client ports, node options, and finding the
//! program that contains the etcd-compatible coordination service.

use std::{
    env,
    io::{self, Write as _},
    net::{SocketAddr, TcpListener},
    path::PathBuf,
    process::{Command, ExitCode},
    thread,
};

use anyhow::{Context as _, anyhow};
use paxos_process::{NodeId, NodeSet};
use paxos_server::{
    IS_OPTIMISED,
    cluster::LocalCluster,
    etcd::{Clients, Commands},
    tools::backup::PASSED_ON,
};

use crate::{launcher, output::called};

/// The extra settings that coordination service nodes need, compared with key-value store nodes.
pub(crate) struct NodeSettings {
    /// The addresses at which the nodes serve clients.
    pub(crate) client_addresses: Clients,
    /// Whether to compact the history only when a client requests it.
    pub(crate) keep_history: bool,
    /// The command-line options for compaction and progress notifications, including the flag names.
    pub(crate) options: Vec<String>,
    pub(crate) location: EtcdLocation,
    /// Whether the nodes should be an optimised build.
    pub(crate) is_optimised: bool,
}

impl NodeSettings {
    /// Checks that the client ports are free, and returns the path of the nodes' program, or `None` if it is this
    /// program. `node_count` is the size of the cluster if it is new.
    pub(crate) fn prepare(&self, existing: Option<&LocalCluster>, node_count: u8) -> anyhow::Result<Option<PathBuf>> {
        let nodes = existing.map_or(NodeSet::first(node_count), |cluster| cluster.members.keys().copied().collect());

        for node in nodes {
            let address = self.client_address(node);
            // A running cluster occupies its own ports. Skip the check, because failing to lock the cluster's directory
            // gives a more helpful error.
            if existing.is_some_and(LocalCluster::is_running) {
                continue;
            }
            let advice = "if etcd is running there, stop it, or choose other ports with --port";
            TcpListener::bind(address)
                .map_err(|error| anyhow!("cannot serve clients at {address}: {error}\nhelp: {advice}"))?;
        }

        if self.location.is_linked() { Ok(None) } else { find_or_build_program(self.is_optimised).map(Some) }
    }

    /// Returns the command-line options for every node. They are also saved in `options.toml`.
    pub(crate) fn node_options(&self) -> impl Iterator<Item = String> {
        // `Clients::Examples`, the ports from etcd's examples, needs no option.
        let has_custom_addresses = !matches!(self.client_addresses, Clients::Examples);
        let clients_option = has_custom_addresses.then(|| format!("--listen-clients={}", self.client_addresses));
        let history_option = self.keep_history.then(|| "--keep-history".into());
        clients_option.into_iter().chain(history_option).chain(self.options.clone())
    }

    /// Returns the address at which `node` serves clients.
    pub(crate) fn client_address(&self, node: NodeId) -> SocketAddr {
        self.client_addresses.of(node)
    }

    /// Returns an `etcdctl` command for the user to try, followed by a note if the nodes aren't optimised.
    pub(crate) fn example_command(&self, cluster: &LocalCluster) -> String {
        let first_node = cluster.members.keys().next().copied().unwrap_or(NodeId(1));
        let endpoint = self.client_address(first_node);
        let note = match self.location {
            _ if self.is_optimised => "",
            EtcdLocation::Linked(_) => "\nThese nodes are not optimised. For measurements, use a release build.",
            EtcdLocation::SeparateProgram => "\nThese nodes are not optimised. For measurements, add --release.",
        };
        format!("etcdctl --endpoints {endpoint} put colour blue{note}")
    }
}

/// Where to find the implementation of the coordination service, the `paxos-etcd` crate.
#[derive(Clone, Copy)]
pub enum EtcdLocation {
    /// It is linked into this program. The function runs an `etcd` subcommand.
    Linked(fn(Commands) -> anyhow::Result<ExitCode>),
    /// It is in the separate `paxos-etcd` program, which cargo builds on first use.
    SeparateProgram,
}

impl EtcdLocation {
    /// Runs `command`, either in this process or in the separate program. That program parses the command again, so it
    /// is given this process's arguments without the first `skipped_arguments`, which come before the command's name.
    pub(crate) fn run(self, command: Commands, skipped_arguments: usize) -> anyhow::Result<ExitCode> {
        // If the backup has already been read from a pipe, the separate program can't read it again.
        let consumed_backup = match (self, command) {
            (Self::Linked(run), command) => return run(command),
            (Self::SeparateProgram, Commands::Backup(mut command)) => command.consumed(),
            (Self::SeparateProgram, Commands::Restore(mut command)) => command.consumed(),
            (Self::SeparateProgram, _) => None,
        };

        let program = find_or_build_program(IS_OPTIMISED)?;
        let arguments = env::args_os().skip(skipped_arguments);
        let Some(backup) = consumed_backup else { return launcher::replace_with(&program, arguments) };

        // Pass the backup through a pipe, because a temporary file would leave it on disk unencrypted. `PASSED_ON`
        // tells the program to read it from stdin.
        let (reader, mut writer) = io::pipe().context("cannot pass the backup to paxos-etcd")?;
        thread::spawn(move || writer.write_all(&backup)); // if this fails, the reader finds an incorrect checksum
        let mut command = Command::new(program);
        command.args(arguments).env(PASSED_ON, "1").stdin(reader);
        launcher::run_to_completion(command)
    }

    pub(crate) const fn is_linked(self) -> bool {
        matches!(self, Self::Linked(_))
    }
}

/// Returns the path of the `paxos-etcd` program. If this program was started without cargo, it prefers the one in its
/// own directory, provided that `is_optimised` matches this program's own build. Otherwise cargo builds it.
fn find_or_build_program(is_optimised: bool) -> anyhow::Result<PathBuf> {
    let file_name = format!("paxos-etcd{}", env::consts::EXE_SUFFIX);
    if let Ok(sibling) = env::current_exe().map(|path| path.with_file_name(file_name))
        && called() == "paxos" // as opposed to `cargo paxos`
        && is_optimised == IS_OPTIMISED
        && sibling.exists()
    {
        return Ok(sibling);
    }

    let build_result = launcher::build(if is_optimised { &launcher::OPTIMISED_ETCD } else { &launcher::ETCD });
    build_result.context(
        "this command needs the paxos-etcd program, which you can install with `cargo install --path \
         crates/paxos-etcd`",
    )
}
