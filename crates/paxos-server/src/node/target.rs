//! The options with which a command such as `paxos members` reaches the cluster of a node. Advice quotes them.

use std::path::{Path, PathBuf};

use paxos_kv::{client, members::Configuration};
use paxos_node::{Key, Tls};

use crate::{
    cluster::DESCRIPTION,
    node::settings::Settings,
    options::{advice::Advice, args::quoted},
};

/// The advice for this node. Its commands go to the nodes of [`target`].
pub(crate) fn advice<'a>(settings: &'a Settings, now: Option<&Configuration>) -> Advice<'a> {
    Advice {
        protocol: settings.protocol,
        node: settings.id,
        directory: &settings.data,
        target: target(settings, now),
        knows_peers: now.is_some() || settings.knows_peers(),
    }
}

/// The options for the other nodes, or for those of `now`.
pub(crate) fn target(settings: &Settings, now: Option<&Configuration>) -> String {
    let given = || settings.for_client().0.into_iter().map(|(node, at)| (node, at.to_string())).collect();
    let mut nodes = now.map_or_else(given, |now| now.members.addresses.clone());
    nodes.retain(|node, _| *node != settings.id && now.is_none_or(|now| now.nodes().contains(*node)));
    let to =
        if nodes.is_empty() { "ADDRESS-OF-A-MEMBER".into() } else { Vec::from_iter(nodes.into_values()).join(",") };
    target_at(settings, &to)
}

/// The same for the nodes at the addresses `to`.
pub(crate) fn target_at(settings: &Settings, to: &str) -> String {
    let flag = |name: &str, file: Option<&PathBuf>| {
        file.map(|file| format!(" --{name} {}", quoted(&file.display().to_string()))).unwrap_or_default()
    };
    let tls = settings.config.key.as_ref().and_then(Key::tls).map(Tls::options).map_or_else(String::new, |tls| {
        flag("cert-file", tls.cert_file.as_ref().or(tls.peer_cert_file.as_ref()))
            + &flag("key-file", tls.key_file.as_ref().or(tls.peer_key_file.as_ref()))
            + &flag("trusted-ca-file", tls.trusted_ca_file.as_ref().or(tls.peer_trusted_ca_file.as_ref()))
    });
    // The name and the key of this node can also come from its flags.
    let has_name_and_key = |file: &Path| {
        client::file::read(file).is_ok_and(|(_, written)| {
            written.cluster == settings.cluster && (written.key.is_some() || settings.config.key_file.is_none())
        })
    };
    if let Some(file) =
        settings.config.file.as_ref().filter(|file| file.ends_with(DESCRIPTION) && has_name_and_key(file))
    {
        let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        return format!("--cluster {}{tls}", quoted(&directory.display().to_string()));
    }
    let key = flag("key", settings.config.key_file.as_ref());
    format!("--to {} --name {}{key}{tls}", quoted(to), quoted(&settings.cluster))
}
