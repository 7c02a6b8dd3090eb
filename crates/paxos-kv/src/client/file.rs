//! Reads `cluster.toml`, which describes a cluster to its nodes and to its clients.

use std::{
    collections::BTreeMap,
    format,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    string::String,
};

use paxos_node::{Address, Key, Tls, TlsOptions};
use paxos_process::NodeId;
use paxos_text::{MAX_TEXT, read_file};
use serde::{Deserialize, de::IgnoredAny};

use super::{Client, Config};

/// The fields of `cluster.toml` that clients need. The file also has fields for nodes, which are ignored here.
#[derive(Deserialize)]
struct Description {
    #[serde(default = "default_cluster_name")]
    cluster: String,
    /// The path of the cluster's key file, relative to the cluster file's directory.
    key: Option<PathBuf>,
    /// Each node's address, by node ID.
    peers: BTreeMap<String, String>,
}

/// A partial view of `cluster.toml` that has only the keys of the `[peers]` section.
#[derive(Deserialize)]
struct Names {
    peers: BTreeMap<String, IgnoredAny>,
}

/// A partial view of `cluster.toml` that has only the name of the cluster's state machine.
#[derive(Deserialize)]
struct Machine {
    machine: Option<String>,
}

fn default_cluster_name() -> String {
    "paxos".into()
}

/// Reads a cluster file. Returns the addresses of all nodes, and a configuration with the cluster's name and key. Host
/// names aren't resolved, so the configuration lists only the nodes that have an IP address.
///
/// # Errors
///
/// If a file can't be read or is invalid. The error includes the file's name.
pub fn read(file: &Path) -> io::Result<(BTreeMap<NodeId, Address>, Config)> {
    let invalid_data = |reason: String| io::Error::new(ErrorKind::InvalidData, format!("{}: {reason}", file.display()));
    let text = read_file(file, MAX_TEXT)
        .map_err(|error| io::Error::new(error.kind(), format!("cannot read {}: {error}", file.display())))?;
    check_peers(&text).map_err(invalid_data)?;
    let Description { cluster, key, peers } =
        toml::from_str(&text).map_err(|error| invalid_data(format!("{error}")))?;

    let mut nodes = BTreeMap::new();
    let mut socket_addresses = BTreeMap::new();
    for (name, address) in &peers {
        let number = name.strip_prefix(['n', 'N']).unwrap_or(name).parse::<u8>().ok();
        let id = number.and_then(|number| NodeId::try_from(number).ok());
        let id = id.ok_or_else(|| invalid_data(format!("invalid node ID {name:?}: expected a number such as 1")))?;
        nodes.insert(id, address.parse::<Address>().map_err(|error| invalid_data(format!("{id}: {error}")))?);
        // A host name doesn't parse as a socket address, so it is skipped here.
        socket_addresses.extend(address.trim().parse().map(|address| (id, address)));
    }
    if nodes.is_empty() {
        return Err(invalid_data("[peers] doesn't list any nodes".into()));
    }

    let key = key.map(|key| Key::read(file.with_file_name(key))).transpose().map_err(io::Error::other)?;
    // Don't read the certificates yet: a client can replace them with its own, and may not have permission to read
    // them.
    let options = tls_options(file, &text)?;
    let tls = if options.is_empty() { None } else { Some(Tls::unread(options)) };
    let key = Key::combine(key, tls);
    Ok((nodes, Config { key, ..Config::new(socket_addresses, cluster) }))
}

/// Rejects an option that was added at the end of the file, where TOML treats it as a node in `[peers]`. Every node's
/// name contains a digit, and no option's name does. Other errors are left for the code that parses the file.
#[doc(hidden)]
pub fn check_peers(text: &str) -> Result<(), String> {
    let Ok(Names { peers }) = toml::from_str(text) else { return Ok(()) };
    match peers.keys().find(|name| !name.contains(|character: char| character.is_ascii_digit())) {
        Some(name) => Err(format!(
            "`{name}` is in the [peers] section, where each key must be a node ID such as 1. If it is an option, move \
             it above [peers]"
        )),
        None => Ok(()),
    }
}

/// Parses the TLS options in `text`, which is the content of `file`. The options apply to the addresses in `[peers]`.
///
/// # Errors
///
/// If the options are invalid.
pub fn tls_options(file: &Path, text: &str) -> io::Result<TlsOptions> {
    let invalid_data = |error| io::Error::new(ErrorKind::InvalidData, format!("{}: {error}", file.display()));
    let mut options: TlsOptions = toml::from_str(text).map_err(invalid_data)?;

    // For the etcd-compatible coordination service, these files belong to a different port.
    if toml::from_str::<Machine>(text).map_err(invalid_data)?.machine.as_deref() == Some("etcd/1") {
        options.cert_file = None;
        options.key_file = None;
        options.trusted_ca_file = None;
    }

    // Resolve relative paths against the file's directory.
    Ok(TlsOptions::default().or(options, file.parent().unwrap_or(Path::new(""))))
}

impl Client {
    /// Creates a client for the cluster that `path` describes. The path is either a `cluster.toml` file or a directory
    /// that contains one, such as the directory passed to `paxos cluster --cluster`.
    ///
    /// # Errors
    ///
    /// If the file, or a file that it refers to, can't be read or is invalid.
    pub fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        let path = path.as_ref();
        let file = if path.is_dir() { path.join("cluster.toml") } else { PathBuf::from(path) };
        let (nodes, config) = read(&file)?;

        if let Some(tls) = config.key.as_ref().and_then(Key::tls) {
            tls.check()?;
        }
        Ok(Self::at(nodes, config))
    }
}
