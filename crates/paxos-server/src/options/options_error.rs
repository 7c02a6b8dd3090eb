//! Errors in a node's options. Each is either permanent or temporary, which determines whether a service manager
//! restarts the node.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    net::{SocketAddr, ToSocketAddrs as _},
    path::Path,
};

use paxos_node::Address;

/// The reason why a node's options can't be used, with a message for the user.
#[derive(Debug)]
pub(crate) enum OptionsError {
    /// Only the operator can fix this error. The node exits with code 2 and stays down.
    Invalid(String),
    /// The options refer to a file or host that isn't available yet, for example while the machine is booting. The node
    /// exits with code 4.
    NotYetAvailable(String),
}

impl OptionsError {
    /// Classifies an error caused by `file`. The error is temporary if the file is missing, empty or unreadable,
    /// because another program may still create it, write it or grant this user access.
    pub(crate) fn from_file(file: &Path, message: String) -> Self {
        // Open only regular files, because opening a pipe could block.
        let is_available = fs::metadata(file)
            .is_ok_and(|metadata| !metadata.is_file() || (metadata.len() > 0 && File::open(file).is_ok()));
        if is_available { Self::Invalid(message) } else { Self::NotYetAvailable(message) }
    }

    /// Classifies an error from [`Tls::check`](paxos_node::Tls::check), which uses the kind `ResourceBusy` for
    /// temporary problems.
    pub(crate) fn from_tls(error: &io::Error) -> Self {
        let variant = if error.kind() == ErrorKind::ResourceBusy { Self::NotYetAvailable } else { Self::Invalid };
        variant(error.to_string())
    }
}

impl From<String> for OptionsError {
    fn from(message: String) -> Self {
        Self::Invalid(message)
    }
}

impl From<&str> for OptionsError {
    fn from(message: &str) -> Self {
        Self::Invalid(message.into())
    }
}

/// Resolves `address` and returns the first result. `flag` is the option that supplied it, for error messages. An
/// invalid IP address is a permanent error, whereas a host name may still become resolvable.
pub(crate) fn resolve_address(flag: &str, address: &Address) -> Result<SocketAddr, OptionsError> {
    let text = address.to_string();
    let resolved =
        text.to_socket_addrs().and_then(|mut addresses| addresses.next().ok_or_else(|| ErrorKind::NotFound.into()));
    let is_ip_literal = text.contains('[') || text.chars().all(|c| c.is_ascii_digit() || ".:".contains(c));

    resolved.map_err(|error| {
        if is_ip_literal {
            OptionsError::Invalid(format!("invalid IP address in {flag} {text}: expected HOST:PORT"))
        } else {
            OptionsError::NotYetAvailable(format!("cannot resolve the host name in {flag} {text}: {error}"))
        }
    })
}
