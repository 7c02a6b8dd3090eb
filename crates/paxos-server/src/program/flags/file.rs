//! Reads a node's options from the TOML file given by `--config`.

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
    cluster::{DESCRIPTION_FILE, OPTIONS_FILE},
    options::{
        args::{Member, duration},
        identity::COORDINATION_MACHINE,
    },
};

/// The raw contents of a configuration file. Most keys have the same name as a flag in `flags.rs` or `etcd.rs`, which
/// documents them, and string values use the same syntax as on the command line.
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
    #[serde(default)]
    pub(super) allow_unauthenticated: bool,
    pub(super) metrics: Option<String>,
    pub(super) heartbeat: Option<String>,
    pub(super) election: Option<String>,
    pub(super) log_format: Option<LogFormat>,
    #[serde(default)]
    pub(super) thrifty: bool,
    #[serde(default)]
    pub(super) leases: bool,
    /// The state machine's name, or `None` for the key-value store.
    pub(crate) machine: Option<String>,
    /// The value for `--listen-clients`.
    pub(crate) clients: Option<String>,
    pub(super) advertise: Option<String>,
    #[serde(default)]
    pub(crate) keep_history: bool,
    pub(super) auto_compaction_retention: Option<WrittenRetention>,
    pub(super) auto_compaction_mode: Option<String>,
    #[serde(alias = "experimental-watch-progress-notify-interval")]
    watch_progress_notify_interval: Option<String>,
    /// This option and the next are read by `data/members_file.rs`, and are listed here only so that they are accepted.
    #[serde(rename = "first-members")]
    _first_members: Option<IgnoredAny>,
    #[serde(rename = "removed")]
    _removed: Option<IgnoredAny>,
    /// The TLS options below, if any are set. [`read`] fills this in, because errors would lose their line numbers with
    /// `#[serde(flatten)]`.
    #[serde(skip)]
    pub(crate) tls: Option<TlsOptions>,
    cert_file: Option<PathBuf>,
    key_file: Option<PathBuf>,
    trusted_ca_file: Option<PathBuf>,
    // `tls_options` reads the next five keys. They are listed here only so that they are accepted.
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
    /// Returns the TLS files for the etcd client port. Relative paths are resolved against `directory`.
    pub(super) fn client_tls_options(&self, directory: &Path) -> TlsOptions {
        let resolve = |file: &Option<PathBuf>| file.as_ref().map(|file| directory.join(file));
        let mut options = TlsOptions::default();
        options.cert_file = resolve(&self.cert_file);
        options.key_file = resolve(&self.key_file);
        options.trusted_ca_file = resolve(&self.trusted_ca_file);
        options
    }

    /// Parses the interval between a watch's progress notifications, if the file sets it.
    pub(crate) fn progress_interval(&self) -> Result<Option<Duration>, String> {
        flag_or_file(None, "watch-progress-notify-interval", self.watch_progress_notify_interval.as_deref(), duration)
    }
}

/// A node ID in the file, written as `1` or `"n1"`.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a number such as 1, or a name such as \"n1\"")]
pub(super) enum WrittenId {
    Number(u8),
    Name(String),
}

/// A retention value in the file, written as `1` or `"30m"`.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a number such as 1, or a time such as \"30m\"")]
pub(super) enum WrittenRetention {
    Number(u64),
    Text(String),
}

/// Returns the flag's value if it is set, and otherwise parses the file's value for the option `name`.
pub(super) fn flag_or_file<T, E: std::fmt::Display>(
    from_flag: Option<T>,
    name: &str,
    from_file: Option<&str>,
    parse: impl Fn(&str) -> Result<T, E>,
) -> Result<Option<T>, String> {
    match (from_flag, from_file) {
        (None, Some(text)) => parse(text).map(Some).map_err(|error| invalid_file_option(name, error)),
        (from_flag, _) => Ok(from_flag),
    }
}

/// Formats the error message for an invalid option in the file.
pub(super) fn invalid_file_option(name: &str, error: impl std::fmt::Display) -> String {
    format!("invalid `{name}` in the --config file: {error}")
}

/// Returns the members listed in `--peers` or, if there are none, those in the file's `[peers]` table.
pub(super) fn members_from_flag_or_file(
    from_flag: Vec<Member>,
    from_file: &BTreeMap<String, String>,
) -> Result<Vec<Member>, String> {
    let parse_table = || from_file.iter().map(|(id, address)| format!("{id}={address}").parse::<Member>());
    let members = if from_flag.is_empty() { parse_table().collect() } else { Ok(from_flag) };
    let members = members.map_err(|error| invalid_file_option("peers", error))?;

    if members.is_empty() {
        return Err(
            "no members specified\nhelp: use --peers, PAXOS_PEERS, or a [peers] table in the --config file".into()
        );
    }
    Ok(members)
}

/// Reads a configuration file. If it is a local cluster's `cluster.toml`, this also merges in the options that
/// `paxos cluster` has stored in a second file.
pub(crate) fn read(file: &Path) -> Result<Written, String> {
    let text = read_file(file, MAX_TEXT).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    check_peers(&text).map_err(|error| format!("{}: {error}", file.display()))?;
    let mut options: Written = toml::from_str(&text)
        .map_err(|error| format!("{} is not a valid configuration file: {error}", file.display()))?;

    // In the coordination service, `client-cert-auth` applies only to the etcd client port.
    let client_cert_auth =
        options.client_cert_auth.filter(|_| options.machine.as_deref() != Some(COORDINATION_MACHINE));
    let needs_certificates = [client_cert_auth, options.peer_client_cert_auth].contains(&Some(true));
    let tls = tls_options(file, &text).map_err(|error| error.to_string())?;
    options.tls = (needs_certificates || !tls.is_empty()).then_some(tls);

    // Only a `cluster.toml` can have an `options.toml` next to it, which overrides the options listed below.
    let overrides_file = file.with_file_name(OPTIONS_FILE);
    if file.file_name() != Some(DESCRIPTION_FILE.as_ref()) || !overrides_file.exists() {
        return Ok(options);
    }

    let overrides = read(&overrides_file)?;
    Ok(Written {
        thrifty: overrides.thrifty || options.thrifty,
        leases: overrides.leases || options.leases,
        keep_history: overrides.keep_history || options.keep_history,
        watch_progress_notify_interval: overrides
            .watch_progress_notify_interval
            .or(options.watch_progress_notify_interval),
        auto_compaction_retention: overrides.auto_compaction_retention.or(options.auto_compaction_retention),
        auto_compaction_mode: overrides.auto_compaction_mode.or(options.auto_compaction_mode),
        clients: overrides.clients.or(options.clients),
        metrics: overrides.metrics.or(options.metrics),
        heartbeat: overrides.heartbeat.or(options.heartbeat),
        election: overrides.election.or(options.election),
        ..options
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::cluster::LocalCluster;

    #[test]
    fn an_option_misplaced_under_peers_gets_a_hint_to_move_it() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join(DESCRIPTION_FILE);
        for (name, value) in [("leases", "true"), ("heartbeat", "'50ms'")] {
            fs::write(&file, format!("cluster = 'shop'\n[peers]\nn1 = '127.0.0.1:7001'\n{name} = {value}\n")).unwrap();

            let node_error = read(&file).err().unwrap();
            let client_error = paxos_kv::client::file::read(&file).err().unwrap().to_string();
            let cluster_error = format!("{:#}", LocalCluster::open(directory.path()).err().unwrap());

            for error in [node_error, client_error, cluster_error] {
                assert!(
                    error.contains(&format!("`{name}` is in the [peers] section")) && error.ends_with("above [peers]"),
                    "{error}"
                );
            }
        }
    }
}
