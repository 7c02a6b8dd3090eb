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

/// The fields for clients. The file also has fields for nodes.
#[derive(Deserialize)]
struct Description {
    #[serde(default = "paxos")]
    cluster: String,
    key: Option<PathBuf>,
    peers: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Names {
    peers: BTreeMap<String, IgnoredAny>,
}

#[derive(Deserialize)]
struct Machine {
    machine: Option<String>,
}

/// The default name of a cluster.
fn paxos() -> String {
    "paxos".into()
}

/// Reads the file of a cluster. Returns the addresses of all nodes, and a configuration with the name and the key of
/// the cluster. This configuration contains only the nodes that have an IP address. Host names are not resolved.
///
/// # Errors
///
/// If a file cannot be read, or is not valid. The error names the file.
pub fn read(file: &Path) -> io::Result<(BTreeMap<NodeId, Address>, Config)> {
    let wrong = |why: String| io::Error::new(ErrorKind::InvalidData, format!("{}: {why}", file.display()));
    let text = read_file(file, MAX_TEXT)
        .map_err(|error| io::Error::new(error.kind(), format!("cannot read {}: {error}", file.display())))?;
    check_peers(&text).map_err(wrong)?;
    let Description { cluster, key, peers } = toml::from_str(&text).map_err(|error| wrong(format!("{error}")))?;
    let mut nodes = BTreeMap::new();
    let mut resolved = BTreeMap::new();
    for (name, address) in &peers {
        let number = name.strip_prefix(['n', 'N']).unwrap_or(name).parse::<u8>().ok();
        let id = number.and_then(|number| NodeId::try_from(number).ok());
        let id = id.ok_or_else(|| wrong(format!("invalid node ID {name:?}: expected a number such as 1")))?;
        nodes.insert(id, address.parse::<Address>().map_err(|why| wrong(format!("{id}: {why}")))?);
        resolved.extend(address.trim().parse().map(|address| (id, address)));
    }
    if nodes.is_empty() {
        return Err(wrong("[peers] doesn't list any nodes".into()));
    }
    let key = key.map(|key| Key::read(file.with_file_name(key))).transpose().map_err(io::Error::other)?;
    // A client can replace these certificates by its own, and may have no permission to read them.
    let key = Key::combine(key, Some(tls_options(file, &text)?).filter(|tls| !tls.is_empty()).map(Tls::unread));
    Ok((nodes, Config { key, ..Config::new(resolved, cluster) }))
}

/// Refuses an option at the end of a file, where TOML takes it for a node. The name of each node has a number, and that
/// of no option has one. Other mistakes are left to the reader of the file.
#[doc(hidden)]
pub fn check_peers(text: &str) -> Result<(), String> {
    let Ok(Names { peers }) = toml::from_str(text) else { return Ok(()) };
    match peers.keys().find(|name| !name.contains(|letter: char| letter.is_ascii_digit())) {
        Some(name) => Err(format!(
            "`{name}` is in the [peers] section, where each key must be a node ID such as 1. If it is an option, move \
             it above [peers]"
        )),
        None => Ok(()),
    }
}

/// The options of TLS in `text`, which is the content of `file`. They apply to the addresses in `[peers]`.
///
/// # Errors
///
/// If they are not valid.
pub fn tls_options(file: &Path, text: &str) -> io::Result<TlsOptions> {
    let wrong = |why| io::Error::new(ErrorKind::InvalidData, format!("{}: {why}", file.display()));
    let mut options: TlsOptions = toml::from_str(text).map_err(wrong)?;
    // The coordination service uses these files for another port.
    if toml::from_str::<Machine>(text).map_err(wrong)?.machine.as_deref() == Some("etcd/1") {
        (options.cert_file, options.key_file, options.trusted_ca_file) = (None, None, None);
    }
    Ok(TlsOptions::default().or(options, file.parent().unwrap_or(Path::new(""))))
}

impl Client {
    /// Creates a client of the cluster that `path` describes. This is the file `cluster.toml`, or the directory that
    /// contains it, such as that of `paxos cluster --cluster`.
    ///
    /// # Errors
    ///
    /// If the file, or a file that it names, cannot be read or is not valid.
    pub fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        let path = path.as_ref();
        let (nodes, config) = read(&if path.is_dir() { path.join("cluster.toml") } else { PathBuf::from(path) })?;
        config.key.as_ref().and_then(Key::tls).map_or(Ok(()), Tls::check)?;
        Ok(Self::at(nodes, config))
    }
}
