//! Makes sure that a load's clients can open their connections. A shell on macOS allows only 256 open files by default,
//! and to a client that can't open a socket, the cluster appears to be down.

use std::io;

/// Raises this process's limit on open files, so that it can have `connections` connections to each of `node_count`
/// nodes. Fails if the system doesn't allow that many.
#[cfg(unix)]
pub(crate) fn allow_connections(connections: u64, node_count: usize) -> io::Result<()> {
    use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, rlim_t, setrlimit};

    /// A node's pipes and log file, and the connections that ask for its status.
    const OTHER_FILES_PER_NODE: u64 = 8;
    /// The standard streams, the runtimes and the output files.
    const OTHER_FILES: u64 = 32;
    /// Leaves room for nodes that join later and for the relays of `paxos torture`.
    const SPARE_FILES: rlim_t = 4_096;

    let needed = (connections + OTHER_FILES_PER_NODE) * node_count as u64 + OTHER_FILES;
    let needed = rlim_t::try_from(needed).unwrap_or(rlim_t::MAX);
    let (soft_limit, hard_limit) = getrlimit(RLIMIT_NOFILE)?;
    for limit in [hard_limit.min(needed.saturating_add(SPARE_FILES)).max(needed), needed] {
        if soft_limit >= limit || setrlimit(RLIMIT_NOFILE, limit, hard_limit).is_ok() {
            return Ok(());
        }
    }

    Err(io::Error::other(format!(
        "the clients need up to {needed} open files, but the limit of {soft_limit} cannot be raised that far\n\
         help: use fewer clients or nodes, or raise the system's limit, which `ulimit -Hn` shows"
    )))
}

/// Does nothing, because only Unix has this limit.
#[cfg(not(unix))]
pub(crate) fn allow_connections(_connections: u64, _node_count: usize) -> io::Result<()> {
    Ok(())
}
