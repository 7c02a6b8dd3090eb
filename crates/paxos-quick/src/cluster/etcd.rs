//! What a cluster of `paxos etcd` needs besides that of `paxos cluster`.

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

use crate::{output::called, whole};

/// How the nodes of the cluster differ from those of the key-value store.
pub(crate) struct Nodes {
    pub(crate) clients: Clients,
    pub(crate) keep_history: bool,
    /// The options for compaction and for the reports of progress, with their names.
    pub(crate) options: Vec<String>,
    pub(crate) code: EtcdCode,
    pub(crate) is_optimised: bool,
}

impl Nodes {
    /// Checks that the ports for clients are free, and returns the program of the nodes, unless it is this one.
    /// A new cluster has `count` nodes.
    pub(crate) fn prepare(&self, existing: Option<&LocalCluster>, count: u8) -> anyhow::Result<Option<PathBuf>> {
        let nodes = existing.map_or(NodeSet::first(count), |cluster| cluster.members.keys().copied().collect());
        // If the cluster runs, its lock gives the better message.
        for address in
            nodes.iter().map(|node| self.address(node)).filter(|_| !existing.is_some_and(LocalCluster::is_running))
        {
            let advice = "if etcd is running there, stop it, or choose other ports with --port";
            TcpListener::bind(address)
                .map_err(|error| anyhow!("cannot serve clients at {address}: {error}\nhelp: {advice}"))?;
        }
        if self.code.is_linked() { Ok(None) } else { program(self.is_optimised).map(Some) }
    }

    /// The options of each node. Their names are also the keys in `options.toml`.
    pub(crate) fn options(&self) -> impl Iterator<Item = String> {
        let clients = (!matches!(self.clients, Clients::Examples)).then(|| format!("--clients={}", self.clients));
        clients.into_iter().chain(self.keep_history.then(|| "--keep-history".into())).chain(self.options.clone())
    }

    /// The address at which a node serves clients.
    pub(crate) fn address(&self, node: NodeId) -> SocketAddr {
        self.clients.of(node)
    }

    /// A command for the user to try.
    pub(crate) fn first_command(&self, cluster: &LocalCluster) -> String {
        let first = self.address(cluster.members.keys().next().copied().unwrap_or(NodeId(1)));
        let note = match self.code {
            _ if self.is_optimised => "",
            EtcdCode::Linked(_) => "\nThese nodes are not optimised. For measurements, use a release build.",
            EtcdCode::OtherProgram => "\nThese nodes are not optimised. For measurements, add --release.",
        };
        format!("etcdctl --endpoints {first} put colour blue{note}")
    }
}

/// Where a program finds the code of the crate `paxos-etcd`.
#[derive(Clone, Copy)]
pub enum EtcdCode {
    /// In this program. The function runs a subcommand of `etcd`.
    Linked(fn(Commands) -> anyhow::Result<ExitCode>),
    /// In the program `paxos-etcd`, which cargo builds at its first use.
    OtherProgram,
}

impl EtcdCode {
    /// Runs `command`. Another program reads it again from the command line, in which its name follows `words_before`
    /// words.
    pub(crate) fn run(self, command: Commands, words_before: usize) -> anyhow::Result<ExitCode> {
        let consumed = match (self, command) {
            (Self::Linked(run), command) => return run(command),
            (Self::OtherProgram, Commands::Backup(mut command)) => command.consumed(),
            (Self::OtherProgram, Commands::Restore(mut command)) => command.consumed(),
            (Self::OtherProgram, _) => None,
        };
        let (program, arguments) = (program(IS_OPTIMISED)?, env::args_os().skip(words_before));
        let Some(backup) = consumed else { return whole::replace_with(&program, arguments) };
        // A temporary file would leave the unencrypted backup on a disk.
        let (reader, mut writer) = io::pipe().context("cannot pass the backup to paxos-etcd")?;
        thread::spawn(move || writer.write_all(&backup)); // after an error, the reader finds a wrong checksum
        let mut command = Command::new(program);
        command.args(arguments).env(PASSED_ON, "1").stdin(reader);
        whole::wait_for(command)
    }

    pub(crate) const fn is_linked(self) -> bool {
        matches!(self, Self::Linked(_))
    }
}

/// The program `paxos-etcd`. A program that was started without cargo uses the one beside it. Otherwise, cargo builds
/// it.
fn program(is_optimised: bool) -> anyhow::Result<PathBuf> {
    let beside = env::current_exe().map(|this| this.with_file_name(format!("paxos-etcd{}", env::consts::EXE_SUFFIX)));
    if let Some(beside) =
        beside.ok().filter(|beside| called() == "paxos" && is_optimised == IS_OPTIMISED && beside.exists())
    {
        return Ok(beside);
    }
    let built = whole::build(if is_optimised { &whole::FAST_ETCD } else { &whole::ETCD });
    built.context(
        "this command needs the paxos-etcd program, which you can install with `cargo install --path \
         crates/paxos-etcd`",
    )
}
