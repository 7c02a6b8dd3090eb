//! The `paxos-etcd` binary, which provides the subcommands of `paxos etcd` without the rest of `paxos`.

use std::process::ExitCode;

use clap::Parser;
use paxos_server::{
    etcd::Commands,
    tools::{command_line, output::exit_code},
};

/// Replaces the system allocator with a faster one. This pays off because each call allocates dozens of times, and
/// memory that one thread allocates is freed by another.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Run a node of a coordination service built on Multi-Paxos, for etcdctl and other etcd clients
#[derive(Parser)]
#[command(version = env!("PAXOS_VERSION"), max_term_width = 100)]
struct Program {
    #[command(subcommand)]
    command: Commands,
}

fn main() -> ExitCode {
    exit_code(paxos_etcd::run(command_line::parse::<Program>().command))
}
