//! A node of the coordination service, with the gRPC API of etcd. The programs `paxos` and `paxos-etcd` contain it.
//! This library is only for them, and can change in any release.
//!
//! `paxos-coordination` has all rules, and `paxos-server` runs them as a node. This crate only translates. To read it,
//! take the files in this order:
//!
//! 1. `server.rs` accepts connections, within the `limits.rs`, and `stages.rs` decides when it takes calls, which `shared.rs` tells them.
//!    `wire.rs`, `frames.rs` and `headers.rs` pass the bytes of a connection to the crate h2.
//!    `grpc.rs`, `requests.rs`, `responses.rs` and `status.rs` run one call. `methods.rs` and `routes.rs` list all calls.
//! 2. `node.rs` passes a request to the process of the node, and `clock.rs` the time. `compactor.rs` removes old history.
//!    `allocator.rs` limits the memory of a start.
//! 3. `streams.rs` has the streams of watches and of renewals, and `events.rs` the responses of watches.
//! 4. `queue.rs` builds locks and elections from keys, leases and watches, as a client could. `candidates.rs` decides
//!    when the key of a failed call is removed.
//! 5. `members.rs` lists and changes the members. `backup.rs` saves all keys, and `restore.rs` restores them.
//! 6. `health.rs`, `pages.rs` and `metrics.rs` answer probes and monitoring. `refusals.rs` reports the limits that refuse clients.

use std::process::ExitCode;

use paxos_coordination::Member;
use paxos_multi::{Replica, Tunable, Tuning};
use paxos_server::{ending, etcd::Commands, tools::command_line};

mod allocator;
mod backup;
mod candidates;
mod clock;
mod compactor;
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
mod pages;
mod queue;
mod refusals;
mod requests;
mod responses;
mod restore;
mod routes;
mod server;
mod shared;
mod stages;
mod status;
mod streams;
mod wire;

/// Runs a node, a backup or a restore. A node takes over the signals and the log of this process.
///
/// # Errors
///
/// If the command fails. The error is for the user.
pub fn run(command: Commands) -> anyhow::Result<ExitCode> {
    match command {
        Commands::Node(node) => {
            ending::collect_orphans();
            allocator::keep_free_memory(allocator::STARTING);
            node.run_with(
                |id, quorums, options, keeps_history, progress| -> Member {
                    let replica = Replica::new(id, quorums, options.log)
                        .thrifty(options.thrifty)
                        .leased(options.leases)
                        .tuned(Tuning::SHIPPED);
                    Member::new(replica, options.store, keeps_history).reporting_every(progress)
                },
                server::start,
            )
        }
        Commands::Backup(mut save) => {
            save.target.default_to(&[command_line::ETCD_DIRECTORY]);
            save.run(restore::open)
        }
        Commands::Restore(options) => match options.running() {
            Ok(Some(cluster)) => restore::into_running(*options, &cluster),
            Ok(None) => options.run(restore::open),
            Err(reported) => Err(reported.into()),
        },
        _ => unreachable!("this crate has all commands"),
    }
}
