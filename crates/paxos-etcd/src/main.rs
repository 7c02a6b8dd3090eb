//! The program `paxos-etcd`: the subcommands of `paxos etcd`, without the rest of `paxos`.

use std::process::ExitCode;

use clap::Parser;
use paxos_server::{
    etcd::Commands,
    tools::{command_line, output::exit_code},
};

/// Each call allocates dozens of times, and one thread frees what another one has allocated.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A node of a coordination service on Multi-Paxos, for etcdctl and the clients of etcd
#[derive(Parser)]
#[command(version = env!("PAXOS_VERSION"), max_term_width = 100)]
struct Program {
    #[command(subcommand)]
    command: Commands,
}

fn main() -> ExitCode {
    // A node that starts frees its whole log, but allocates blocks of other sizes. By default, both would take memory for seconds.
    #[cfg(feature = "mimalloc")]
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, 0);
    exit_code(paxos_etcd::run(command_line::parse::<Program>().command))
}
