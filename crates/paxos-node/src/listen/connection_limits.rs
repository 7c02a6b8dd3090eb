//! Decides how many concurrent connections a node accepts. The limits ensure that the node always has enough file
//! descriptors left to open its own files.

/// The maximum number of concurrent incoming connections of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ConnectionLimits {
    /// Connections that haven't finished their handshake.
    pub(crate) handshakes: usize,
    /// Operators, which only query the node itself. They have their own limit so that clients can't crowd them out.
    pub(crate) operators: usize,
    pub(crate) clients: usize,
}

impl ConnectionLimits {
    /// The limits for a node that has enough file descriptors.
    pub(crate) const MAX: Self = Self { handshakes: 64, operators: 16, clients: 4096 };

    /// Returns the limits for a node with this many peers. Unless `keeps_file_limit` is set, this first raises the
    /// program's open-file limit, as other servers do. The usual limit of 1024 exists only for programs that call
    /// `select`.
    pub(crate) fn for_node(peer_count: usize, keeps_file_limit: bool) -> Self {
        let Self { handshakes, operators, clients } = Self::MAX;
        let target_limit =
            if keeps_file_limit { 0 } else { reserved_files(peer_count) + handshakes + operators + clients };
        match raise_file_limit(target_limit) {
            Some(limit) => Self::for_file_limit(limit, peer_count),
            None => Self::MAX,
        }
    }

    /// Returns the limits for a node that can open `file_limit` files. Each connection needs one file descriptor, and
    /// some are reserved for the log, the metrics and the peers.
    fn for_file_limit(file_limit: usize, peer_count: usize) -> Self {
        let available_files = file_limit.saturating_sub(reserved_files(peer_count));
        // Handshakes get at most a quarter of the files, operators an eighth, and clients the rest.
        let handshakes = Self::MAX.handshakes.min(available_files / 4).max(1);
        let operators = Self::MAX.operators.min(available_files / 8).max(1);
        let clients = Self::MAX.clients.min(available_files.saturating_sub(handshakes + operators)).max(1);
        Self { handshakes, operators, clients }
    }
}

/// Returns the number of file descriptors that a node needs for itself. It has two connections per peer, or up to four
/// while they are being replaced. The other 32 are for the log, its replacement, the listening sockets and the metrics.
const fn reserved_files(peer_count: usize) -> usize {
    32 + 4 * peer_count
}

/// Tries to raise the open-file limit to `target_limit`, but never lowers it. Returns the resulting limit, or `None` if
/// the system doesn't report one.
#[cfg(unix)]
fn raise_file_limit(target_limit: usize) -> Option<usize> {
    use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, rlim_t, setrlimit};
    let (soft, hard) = getrlimit(RLIMIT_NOFILE).ok()?;
    let raised_limit = hard.min(target_limit as rlim_t);
    let is_raised = soft < raised_limit && setrlimit(RLIMIT_NOFILE, raised_limit, hard).is_ok();
    let limit = if is_raised { raised_limit } else { soft };
    Some(usize::try_from(limit).unwrap_or(usize::MAX))
}

#[cfg(not(unix))]
const fn raise_file_limit(_target_limit: usize) -> Option<usize> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_limits_stay_within_the_file_limit() {
        assert_eq!(ConnectionLimits::for_file_limit(10_000, 4), ConnectionLimits::MAX);
        assert_eq!(
            ConnectionLimits::for_file_limit(1024, 4),
            // With 4 peers, 48 files are reserved, and handshakes and operators take another 80.
            ConnectionLimits { clients: 1024 - 48 - 80, ..ConnectionLimits::MAX }
        );

        for (files, peers) in [(64, 0), (64, 2), (100, 2), (256, 14), (1024, 62), (5000, 6)] {
            let ConnectionLimits { handshakes, operators, clients } = ConnectionLimits::for_file_limit(files, peers);
            assert!(reserved_files(peers) + handshakes + operators + clients <= files, "{files} files, {peers} peers");
            assert!(handshakes > 0 && operators > 0 && clients >= operators, "{files} files, {peers} peers");
        }

        // A node cannot work with so few files, but even then no limit is 0.
        assert_eq!(
            ConnectionLimits::for_file_limit(8, 2),
            ConnectionLimits { handshakes: 1, operators: 1, clients: 1 }
        );
    }
}
