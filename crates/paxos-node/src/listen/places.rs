//! How many connections a node accepts at the same time. Their number is limited so that the node can always open its
//! own files.

/// The number of incoming connections of each kind that a node accepts at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Places {
    /// Connections that have not finished their handshake.
    pub(crate) unfinished: usize,
    pub(crate) operators: usize,
    pub(crate) clients: usize,
}

impl Places {
    /// The limits of a node that can open enough files.
    pub(crate) const MOST: Self = Self { unfinished: 64, operators: 16, clients: 4096 };

    /// The limits of a node with this many peers. Unless it `keeps_limit`, it raises the limit of open files of this
    /// process, as other servers do. The usual limit of 1024 exists only for programs that call `select`.
    pub(crate) fn of_node(peers: usize, keeps_limit: bool) -> Self {
        let Self { unfinished, operators, clients } = Self::MOST;
        let files = open_files(if keeps_limit { 0 } else { (own(peers) + unfinished + operators + clients) as u64 });
        files.map_or(Self::MOST, |files| Self::within(usize::try_from(files).unwrap_or(usize::MAX), peers))
    }

    /// The limits of a node that can open this many `files`. Each connection needs one. The log, the metrics and the
    /// peers need some too.
    fn within(files: usize, peers: usize) -> Self {
        let free = files.saturating_sub(own(peers));
        let unfinished = Self::MOST.unfinished.min(free / 4).max(1);
        let operators = Self::MOST.operators.min(free / 8).max(1);
        let clients = Self::MOST.clients.min(free.saturating_sub(unfinished + operators)).max(1);
        Self { unfinished, operators, clients }
    }
}

/// The number of files that a node needs for itself. It has two connections with each peer, and up to four while they
/// are replaced. The other 32 files are for the log, the next log, the listening sockets and the metrics.
const fn own(peers: usize) -> usize {
    32 + 4 * peers
}

/// Tries to raise the limit of open files to `wanted`. Returns the limit, or `None` if the system does not report it.
#[cfg(unix)]
fn open_files(wanted: u64) -> Option<u64> {
    use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, setrlimit};
    let (soft, hard) = getrlimit(RLIMIT_NOFILE).ok()?;
    let raised = wanted.min(hard);
    if soft < raised && setrlimit(RLIMIT_NOFILE, raised, hard).is_ok() { Some(raised) } else { Some(soft) }
}

#[cfg(not(unix))]
const fn open_files(_wanted: u64) -> Option<u64> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_accepts_fewer_connections_than_it_can_open_files() {
        assert_eq!(Places::within(10_000, 4), Places::MOST);
        assert_eq!(Places::within(1024, 4), Places { clients: 1024 - 48 - 80, ..Places::MOST });
        for (files, peers) in [(64, 0), (64, 2), (100, 2), (256, 14), (1024, 62), (5000, 6)] {
            let Places { unfinished, operators, clients } = Places::within(files, peers);
            assert!(own(peers) + unfinished + operators + clients <= files, "{files} files, {peers} peers");
            assert!(0 < unfinished && 0 < operators && operators <= clients, "{files} files, {peers} peers");
        }
        // A node cannot work with so few files, but no limit is ever 0.
        assert_eq!(Places::within(8, 2), Places { unfinished: 1, operators: 1, clients: 1 });
    }
}
