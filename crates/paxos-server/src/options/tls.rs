//! The flags for TLS, of nodes and of clients. They have the same names as in etcd.

use std::{
    io,
    mem::take,
    path::{Path, PathBuf},
};

use clap::builder::BoolishValueParser;
use paxos_node::{HttpTls, Key, Tls, TlsOptions};

use crate::options::problem::Problem;

/// The certificates of a client.
#[derive(Clone, Default, clap::Args)]
pub struct ClientFlags {
    /// Enable TLS with this PEM certificate, which may be followed by intermediate certificates
    #[arg(long, env = "PAXOS_CERT_FILE", value_name = "FILE", alias = "cert", help_heading = "TLS")]
    pub(crate) cert_file: Option<PathBuf>,
    /// Private key for the certificate
    #[arg(id = "private_key", long = "key-file", env = "PAXOS_KEY_FILE", value_name = "FILE", help_heading = "TLS")]
    key_file: Option<PathBuf>,
    /// Certificate authorities trusted to sign the other side's certificate
    #[arg(long, env = "PAXOS_TRUSTED_CA_FILE", value_name = "FILE", alias = "cacert", help_heading = "TLS")]
    trusted_ca_file: Option<PathBuf>,
}

/// The certificates of a node.
#[derive(Clone, Default, clap::Args)]
pub struct NodeFlags {
    #[command(flatten)]
    pub(crate) clients: ClientFlags,
    /// Certificate for connections between nodes [default: --cert-file]
    #[arg(long, env = "PAXOS_PEER_CERT_FILE", value_name = "FILE", help_heading = "TLS")]
    pub(crate) peer_cert_file: Option<PathBuf>,
    /// Private key for the peer certificate [default: --key-file]
    #[arg(long, env = "PAXOS_PEER_KEY_FILE", value_name = "FILE", help_heading = "TLS")]
    peer_key_file: Option<PathBuf>,
    /// Certificate authorities trusted to sign other nodes' certificates [default: --trusted-ca-file]
    #[arg(long, env = "PAXOS_PEER_TRUSTED_CA_FILE", value_name = "FILE", help_heading = "TLS")]
    peer_trusted_ca_file: Option<PathBuf>,
    /// Accept another node only if its certificate has one of these common names
    #[arg(long, env = "PAXOS_PEER_CERT_ALLOWED_CN", value_name = "NAME,NAME", help_heading = "TLS")]
    peer_cert_allowed_cn: Option<String>,
    /// Require client certificates. A node that uses TLS always requires them
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_parser = ["true"])]
    #[arg(value_name = "true", hide_possible_values = true, help_heading = "TLS")]
    client_cert_auth: Option<String>,
    /// Require certificates from other nodes. A node that uses TLS always requires them
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_parser = ["true"])]
    #[arg(value_name = "true", hide_possible_values = true, help_heading = "TLS")]
    peer_client_cert_auth: Option<String>,
    /// Also allow connections without TLS. To enable TLS in a running cluster, restart each node with certificates and
    /// this option. Once every node logs "all connections use TLS", restart each node without this option
    #[arg(long, env = "PAXOS_ALLOW_PLAINTEXT", value_parser = BoolishValueParser::new(), help_heading = "TLS")]
    allow_plaintext: bool,
}

impl ClientFlags {
    /// The values of the flags.
    #[must_use]
    pub fn options(&self) -> TlsOptions {
        let mut options = TlsOptions::default();
        let Self { cert_file, key_file, trusted_ca_file } = self.clone();
        (options.cert_file, options.key_file, options.trusted_ca_file) = (cert_file, key_file, trusted_ca_file);
        options
    }

    /// Adds the certificates to `key`. They replace those that it has from the file of a cluster.
    ///
    /// # Errors
    ///
    /// The same as for [`Tls::check`].
    pub fn added_to(&self, key: Option<Key>) -> io::Result<Option<Key>> {
        let mut options = self.options();
        let written = key.as_ref().and_then(Key::tls);
        if options.is_empty() {
            return written.map_or(Ok(()), Tls::check).map(|()| key);
        }
        if let Some(written) = written.map(Tls::options) {
            let authorities = written.trusted_ca_file.as_ref().or(written.peer_trusted_ca_file.as_ref());
            options.trusted_ca_file = options.trusted_ca_file.or(authorities.cloned());
        }
        Ok(Key::combine(key, Some(Tls::read(options)?)))
    }
}

impl NodeFlags {
    /// Reads the certificates, if a flag or an option in `written` asks for TLS. Flags have priority.
    ///
    /// # Errors
    ///
    /// The same as for [`Tls::check`].
    pub fn read(&self, written: Option<&TlsOptions>) -> io::Result<Option<Tls>> {
        let mut options = self.clients.options();
        let flags = self.clone();
        (options.peer_cert_file, options.peer_key_file) = (flags.peer_cert_file, flags.peer_key_file);
        options.peer_trusted_ca_file = flags.peer_trusted_ca_file;
        (options.peer_cert_allowed_cn, options.allow_plaintext) = (flags.peer_cert_allowed_cn, flags.allow_plaintext);
        let needs_certificates = flags.client_cert_auth.or(flags.peer_client_cert_auth).is_some();
        let is_wanted = needs_certificates || written.is_some() || !options.is_empty();
        is_wanted.then(|| Tls::read(options.or(written.cloned().unwrap_or_default(), Path::new("")))).transpose()
    }

    /// Removes the flags that etcd uses for its port for clients, and reads their files. The remaining flags are for
    /// the links between nodes. The arguments come from the --config file, and the error is for the user.
    pub(crate) fn take_for_etcd(
        &mut self,
        written: TlsOptions,
        auth: Option<bool>,
    ) -> Result<Option<HttpTls>, Problem> {
        let options = take(&mut self.clients).options().or(written, Path::new(""));
        let auth = self.client_cert_auth.take().map(|flag| flag.eq_ignore_ascii_case("true")).or(auth);
        if auth == Some(true) && options.trusted_ca_file.is_none() {
            return Err("--client-cert-auth requires --trusted-ca-file, with the CAs that may sign the clients' \
                        certificates"
                .into());
        }
        (!options.is_empty()).then(|| HttpTls::read(options)).transpose().map_err(|error| Problem::of_tls(&error))
    }
}
