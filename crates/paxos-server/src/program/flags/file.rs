//! The options of a node in the file that --config names.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

use paxos_kv::client::file::{check_peers, tls_options};
use paxos_node::TlsOptions;
use paxos_text::{MAX_TEXT, read_file};
use serde::{Deserialize, de::IgnoredAny};

use crate::{
    LogFormat, Protocol,
    cluster::{DESCRIPTION, OPTIONS},
    options::{
        args::{Member, interval},
        identity::COORDINATION,
    },
};

/// The options of a file. Texts have the same form as on the command line.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Written {
    pub(super) protocol: Option<Protocol>,
    pub(super) id: Option<WrittenId>,
    #[serde(default)]
    pub(super) peers: BTreeMap<String, String>,
    pub(super) data: Option<PathBuf>,
    #[serde(default)]
    pub(super) expect_data: bool,
    pub(super) listen: Option<String>,
    pub(super) quorums: Option<String>,
    pub(super) cluster: Option<String>,
    pub(super) key: Option<PathBuf>,
    pub(super) metrics: Option<String>,
    pub(super) heartbeat: Option<String>,
    pub(super) election: Option<String>,
    pub(super) log_format: Option<LogFormat>,
    #[serde(default)]
    pub(super) thrifty: bool,
    #[serde(default)]
    pub(super) leases: bool,
    pub(crate) machine: Option<String>,
    pub(crate) clients: Option<String>,
    pub(super) advertise: Option<String>,
    #[serde(default)]
    pub(crate) keep_history: bool,
    pub(super) auto_compaction_retention: Option<WrittenRetention>,
    pub(super) auto_compaction_mode: Option<String>,
    #[serde(alias = "experimental-watch-progress-notify-interval")]
    watch_progress_notify_interval: Option<String>,
    /// `data/members_file.rs` reads this option and the next one.
    #[serde(rename = "first-members")]
    _first_members: Option<IgnoredAny>,
    #[serde(rename = "removed")]
    _removed: Option<IgnoredAny>,
    /// Has the values of the following options, if there are any. With `flatten`, errors would lose their line numbers.
    #[serde(skip)]
    pub(crate) tls: Option<TlsOptions>,
    cert_file: Option<PathBuf>,
    key_file: Option<PathBuf>,
    trusted_ca_file: Option<PathBuf>,
    #[serde(rename = "peer-cert-file")]
    _peer_cert_file: Option<IgnoredAny>,
    #[serde(rename = "peer-key-file")]
    _peer_key_file: Option<IgnoredAny>,
    #[serde(rename = "peer-trusted-ca-file")]
    _peer_trusted_ca_file: Option<IgnoredAny>,
    #[serde(rename = "peer-cert-allowed-cn")]
    _peer_cert_allowed_cn: Option<IgnoredAny>,
    #[serde(rename = "allow-plaintext")]
    _allow_plaintext: Option<IgnoredAny>,
    pub(super) client_cert_auth: Option<bool>,
    peer_client_cert_auth: Option<bool>,
}

impl Written {
    /// The files for the clients of etcd. Relative paths begin at `directory`.
    pub(super) fn tls_for_clients(&self, directory: &Path) -> TlsOptions {
        let mut options = TlsOptions::default();
        [options.cert_file, options.key_file, options.trusted_ca_file] =
            [&self.cert_file, &self.key_file, &self.trusted_ca_file].map(|file| Some(directory.join(file.as_ref()?)));
        options
    }

    pub(crate) fn progress(&self) -> Result<Option<Duration>, String> {
        or_written(None, "watch-progress-notify-interval", self.watch_progress_notify_interval.as_deref(), interval)
    }
}

/// `1` or `"n1"`.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a number such as 1, or a name such as \"n1\"")]
pub(super) enum WrittenId {
    Number(u8),
    Name(String),
}

/// `1` or `"30m"`.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a number such as 1, or a time such as \"30m\"")]
pub(super) enum WrittenRetention {
    Number(u64),
    Text(String),
}

/// Returns the given option, or else the option in the file.
pub(super) fn or_written<T, E: std::fmt::Display>(
    given: Option<T>,
    name: &str,
    written: Option<&str>,
    read: impl Fn(&str) -> Result<T, E>,
) -> Result<Option<T>, String> {
    match (given, written) {
        (None, Some(text)) => read(text).map(Some).map_err(|error| in_file(name, error)),
        (given, _) => Ok(given),
    }
}

pub(super) fn in_file(name: &str, error: impl std::fmt::Display) -> String {
    format!("invalid `{name}` in the --config file: {error}")
}

/// All members of the cluster: those in the options, or else those in the file.
pub(super) fn members(given: Vec<Member>, written: &BTreeMap<String, String>) -> Result<Vec<Member>, String> {
    let in_table = || written.iter().map(|(id, address)| format!("{id}={address}").parse::<Member>());
    let members =
        if given.is_empty() { in_table().collect() } else { Ok(given) }.map_err(|error| in_file("peers", error))?;
    if members.is_empty() {
        return Err(
            "no members specified\nhelp: use --peers, PAXOS_PEERS, or a [peers] table in the --config file".into()
        );
    }
    Ok(members)
}

/// Reads a configuration file. If it describes a local cluster, the options of `paxos cluster` are in a second file.
pub(crate) fn read(file: &Path) -> Result<Written, String> {
    let text = read_file(file, MAX_TEXT).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    check_peers(&text).map_err(|why| format!("{}: {why}", file.display()))?;
    let mut written: Written = toml::from_str(&text)
        .map_err(|error| format!("{} is not a valid configuration file: {error}", file.display()))?;
    let of_clients = written.client_cert_auth.filter(|_| written.machine.as_deref() != Some(COORDINATION));
    let needs_certificates = [of_clients, written.peer_client_cert_auth].contains(&Some(true));
    let tls = tls_options(file, &text).map_err(|error| error.to_string())?;
    written.tls = (needs_certificates || !tls.is_empty()).then_some(tls);
    let options = file.with_file_name(OPTIONS);
    if file.file_name() != Some(DESCRIPTION.as_ref()) || !options.exists() {
        return Ok(written);
    }
    let options = read(&options)?;
    Ok(Written {
        thrifty: options.thrifty || written.thrifty,
        leases: options.leases || written.leases,
        keep_history: options.keep_history || written.keep_history,
        watch_progress_notify_interval: options
            .watch_progress_notify_interval
            .or(written.watch_progress_notify_interval),
        auto_compaction_retention: options.auto_compaction_retention.or(written.auto_compaction_retention),
        auto_compaction_mode: options.auto_compaction_mode.or(written.auto_compaction_mode),
        clients: options.clients.or(written.clients),
        metrics: options.metrics.or(written.metrics),
        heartbeat: options.heartbeat.or(written.heartbeat),
        election: options.election.or(written.election),
        ..written
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::cluster::LocalCluster;

    #[test]
    fn an_option_below_the_peers_is_named_with_its_right_place() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join(DESCRIPTION);
        for (name, value) in [("leases", "true"), ("heartbeat", "'50ms'")] {
            fs::write(&file, format!("cluster = 'shop'\n[peers]\nn1 = '127.0.0.1:7001'\n{name} = {value}\n")).unwrap();
            let of_node = read(&file).err().unwrap();
            let of_client = paxos_kv::client::file::read(&file).err().unwrap().to_string();
            let of_cluster = format!("{:#}", LocalCluster::open(directory.path()).err().unwrap());
            for error in [of_node, of_client, of_cluster] {
                assert!(
                    error.contains(&format!("`{name}` is in the [peers] section")) && error.ends_with("above [peers]"),
                    "{error}"
                );
            }
        }
    }
}
