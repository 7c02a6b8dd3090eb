//! A node of the coordination service that serves etcd's gRPC API. This library exists only for the `paxos` and
//! `paxos-etcd` binaries, and can change in any release.
//!
//! `paxos-coordination` implements all of the service's rules as a *process*, which is a state machine without I/O, and
//! `paxos-server` runs that process as a node. This crate only translates between them and gRPC. Read the files in this
//! order:
//!
//! 1. `server.rs` accepts connections, up to the limits in `limits.rs`. `stages.rs` decides when the node accepts
//!    calls, and `shared.rs` makes that known to the calls. `transport.rs`, `frames.rs` and `headers.rs` pass a
//!    connection's bytes to the `h2` crate. `grpc.rs`, `requests.rs`, `responses.rs` and `status.rs` handle a single
//!    call, while `methods.rs` and `routes.rs` list all the calls.
//! 2. `node.rs` passes requests to the node's process, and `clock.rs` sends it the time. `compactor.rs` removes old
//!    history, and `allocator.rs` limits memory use during startup.
//! 3. `streams.rs` implements the streams for watches and lease renewals, and `events.rs` builds the watch responses.
//! 4. `queue.rs` builds locks and elections out of keys, leases and watches, just as a client could. `candidates.rs`
//!    decides when to remove the key that a failed call left behind.
//! 5. `members.rs` lists the members and changes the membership. `backup.rs` backs up all keys, and `restore.rs`
//!    restores them.
//! 6. `health.rs`, `endpoints.rs` and `metrics.rs` serve health probes and monitoring. `rejections.rs` reports when a
//!    limit causes a client's call to be rejected.

// `Cargo.toml` explains this dependency. The import keeps cargo from reporting it as unused.
use tempfile as _;

use std::process::ExitCode;

use paxos_coordination::{Member, Store};
use paxos_multi::{
    Replica,
    messages::{Tunable as _, Tuning},
};
use paxos_server::{ending, etcd::Commands, tools::command_line};

mod allocator;
mod backup;
mod candidates;
mod clock;
mod compactor;
mod endpoints;
mod events;
mod frames;
mod grpc;
mod headers;
mod health;
mod limits;
mod members;
mod methods;
mod metrics;
mod node;
mod queue;
mod rejections;
mod requests;
mod responses;
mod restore;
mod routes;
mod server;
mod shared;
mod stages;
mod status;
mod streams;
mod transport;

/// Runs a node, a backup or a restore. Running a node takes over this program's signal handling and logging.
///
/// # Errors
///
/// Returns an error if the command fails. Its message is meant to be shown to the user.
pub fn run(command: Commands) -> anyhow::Result<ExitCode> {
    match command {
        Commands::Node(node) => {
            // A container may have no init process, which leaves this program to reap orphaned child processes.
            ending::collect_orphans();
            allocator::set_purge_delay(allocator::STARTUP_PURGE_DELAY_MS);
            node.run(
                |id, quorums, options, keeps_history, progress_interval| -> Member {
                    let replica =
                        Replica::new(id, quorums, options.log).thrifty(options.thrifty).leased(options.leases);
                    // `paxos-server` measures each node's lag before a membership change.
                    let replica = replica.tuned(Tuning::SHIPPED.with_measured_lag());
                    Member::new(replica, options.store, keeps_history).reporting_every(progress_interval)
                },
                server::start,
            )
        }
        Commands::Backup(mut options) => {
            options.target.default_to(&[command_line::ETCD_DIRECTORY]);
            options.run_for_etcd::<Store>(restore::open)
        }
        // `running` returns a directory if the options select a running cluster instead of a new one.
        Commands::Restore(options) => match options.running() {
            Ok(Some(cluster_directory)) => restore::into_running_cluster(*options, &cluster_directory),
            Ok(None) => options.run(restore::open),
            Err(error) => Err(error.into()),
        },
        _ => unreachable!("every subcommand is handled above"),
    }
}
