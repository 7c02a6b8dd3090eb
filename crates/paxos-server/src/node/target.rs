//! Builds the command-line options with which a command such as `paxos members` can reach a node's cluster. Error
//! messages include them in the commands that they suggest.

use std::path::{Path, PathBuf};

use paxos_kv::{client, members::Configuration};
use paxos_node::{Key, Tls};

use crate::{
    cluster::DESCRIPTION_FILE,
    node::settings::Settings,
    options::{advice::Advice, args::quoted},
};

/// Creates the [`Advice`] for this node's error messages. The suggested commands use [`target_options`].
pub(crate) fn advice_for<'a>(settings: &'a Settings, configuration: Option<&Configuration>) -> Advice<'a> {
    Advice {
        protocol: settings.protocol,
        node: settings.id,
        data_dir: &settings.data_dir,
        target_flags: target_options(settings, configuration),
        knows_peers: configuration.is_some() || settings.knows_peers(),
    }
}

/// Returns the options for reaching the other members of `configuration`, or else the other nodes in `settings`. If
/// there are none, the options contain a placeholder for the user to fill in.
pub(crate) fn target_options(settings: &Settings, configuration: Option<&Configuration>) -> String {
    let configured_nodes = || {
        let (nodes, _) = settings.for_client();
        nodes.into_iter().map(|(node, address)| (node, address.to_string())).collect()
    };
    let mut nodes =
        configuration.map_or_else(configured_nodes, |configuration| configuration.members.addresses.clone());
    nodes.retain(|node, _| {
        *node != settings.id && configuration.is_none_or(|configuration| configuration.nodes().contains(*node))
    });

    let addresses =
        if nodes.is_empty() { "ADDRESS-OF-A-MEMBER".into() } else { Vec::from_iter(nodes.into_values()).join(",") };
    target_options_for(settings, &addresses)
}

/// Returns the options for reaching the nodes at the comma-separated `addresses`.
pub(crate) fn target_options_for(settings: &Settings, addresses: &str) -> String {
    let file_flag = |name: &str, file: Option<&PathBuf>| {
        file.map(|file| format!(" --{name} {}", quoted(&file.display().to_string()))).unwrap_or_default()
    };
    // For each TLS file, fall back to the one that the node uses for its peers.
    let tls_options = settings.config.key.as_ref().and_then(Key::tls).map(Tls::options);
    let tls_flags = tls_options.map_or_else(String::new, |tls| {
        file_flag("cert-file", tls.cert_file.as_ref().or(tls.peer_cert_file.as_ref()))
            + &file_flag("key-file", tls.key_file.as_ref().or(tls.peer_key_file.as_ref()))
            + &file_flag("trusted-ca-file", tls.trusted_ca_file.as_ref().or(tls.peer_trusted_ca_file.as_ref()))
    });

    // Prefer `--cluster`, but only if the cluster's file has the right name and a key where one is needed. The node may
    // have taken both from its flags instead.
    let has_name_and_key = |file: &Path| {
        client::file::read(file).is_ok_and(|(_, file_config)| {
            file_config.cluster == settings.cluster && (file_config.key.is_some() || settings.config.key_file.is_none())
        })
    };
    let cluster_file = settings.config.file.as_ref().filter(|file| file.ends_with(DESCRIPTION_FILE));
    if let Some(file) = cluster_file
        && has_name_and_key(file)
    {
        let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        return format!("--cluster {}{tls_flags}", quoted(&directory.display().to_string()));
    }

    let key_flag = file_flag("key", settings.config.key_file.as_ref());
    format!("--to {} --name {}{key_flag}{tls_flags}", quoted(addresses), quoted(&settings.cluster))
}
