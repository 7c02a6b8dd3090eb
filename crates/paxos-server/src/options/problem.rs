//! Why the options of a node cannot be used. This decides whether a service manager starts the node again.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    net::{SocketAddr, ToSocketAddrs as _},
    path::Path,
};

use paxos_node::Address;

/// The texts are for the user.
#[derive(Debug)]
pub(crate) enum Problem {
    /// Only the operator can repair it. The exit code is 2, and the node stays down.
    Invalid(String),
    /// The options name a file or a host that the machine does not have yet, as while it boots. The exit code is 4.
    NotYet(String),
}

impl Problem {
    /// `file` has caused the error `why`. Another program may still create it, fill it, or give it to this user.
    pub(crate) fn of_file(file: &Path, why: String) -> Self {
        // To open a pipe could block.
        let is_there = fs::metadata(file).is_ok_and(|it| !it.is_file() || (0 < it.len() && File::open(file).is_ok()));
        if is_there { Self::Invalid(why) } else { Self::NotYet(why) }
    }

    /// An error of [`Tls::check`](paxos_node::Tls::check).
    pub(crate) fn of_tls(error: &io::Error) -> Self {
        let variant = if error.kind() == ErrorKind::ResourceBusy { Self::NotYet } else { Self::Invalid };
        variant(error.to_string())
    }
}

impl From<String> for Problem {
    fn from(why: String) -> Self {
        Self::Invalid(why)
    }
}

impl From<&str> for Problem {
    fn from(why: &str) -> Self {
        Self::Invalid(why.into())
    }
}

/// The first address of the host in the option with this `name`.
pub(crate) fn resolved(name: &str, address: &Address) -> Result<SocketAddr, Problem> {
    let text = address.to_string();
    let found = text.to_socket_addrs().and_then(|mut all| all.next().ok_or_else(|| ErrorKind::NotFound.into()));
    let is_number = text.contains('[') || text.chars().all(|it| it.is_ascii_digit() || ".:".contains(it));
    found.map_err(|error| {
        if is_number {
            Problem::Invalid(format!("invalid IP address in {name} {text}: expected HOST:PORT"))
        } else {
            Problem::NotYet(format!("cannot resolve the host name in {name} {text}: {error}"))
        }
    })
}
