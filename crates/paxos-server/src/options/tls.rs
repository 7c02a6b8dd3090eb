//! The TLS flags for nodes and clients. They have the same names as etcd's.

use std::{
    io,
    mem::take,
    path::{Path, PathBuf},
};

use clap::builder::BoolishValueParser;
use paxos_node::{HttpTls, Key, Tls, TlsOptions};

use crate::options::options_error::OptionsError;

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
    /// Returns the flags as [`TlsOptions`].
    #[must_use]
    pub fn options(&self) -> TlsOptions {
        let mut options = TlsOptions::default();
        let Self { cert_file, key_file, trusted_ca_file } = self.clone();
        options.cert_file = cert_file;
        options.key_file = key_file;
        options.trusted_ca_file = trusted_ca_file;
        options
    }

    /// Attaches the certificates from these flags to `key`, replacing any that it got from a cluster's configuration
    /// file. If no flag is set, `key` keeps the file's certificates, which are only checked.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Tls::check`].
    pub fn added_to(&self, key: Option<Key>) -> io::Result<Option<Key>> {
        let mut options = self.options();
        let file_tls = key.as_ref().and_then(Key::tls);
        if options.is_empty() {
            if let Some(tls) = file_tls {
                tls.check()?;
            }
            return Ok(key);
        }

        // Unless a flag names the trusted certificate authorities, keep those from the file.
        if let Some(file_options) = file_tls.map(Tls::options) {
            let authorities = file_options.trusted_ca_file.as_ref().or(file_options.peer_trusted_ca_file.as_ref());
            options.trusted_ca_file = options.trusted_ca_file.or(authorities.cloned());
        }
        Ok(Key::combine(key, Some(Tls::read(options)?)))
    }
}

impl NodeFlags {
    /// Loads the certificates if TLS is enabled by a flag or by `file_options`, the options from the configuration
    /// file. Flags take precedence.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Tls::check`].
    pub fn read(&self, file_options: Option<&TlsOptions>) -> io::Result<Option<Tls>> {
        let mut options = self.clients.options();
        let flags = self.clone();
        options.peer_cert_file = flags.peer_cert_file;
        options.peer_key_file = flags.peer_key_file;
        options.peer_trusted_ca_file = flags.peer_trusted_ca_file;
        options.peer_cert_allowed_cn = flags.peer_cert_allowed_cn;
        options.allow_plaintext = flags.allow_plaintext;

        let needs_certificates = flags.client_cert_auth.or(flags.peer_client_cert_auth).is_some();
        let is_enabled = needs_certificates || file_options.is_some() || !options.is_empty();
        if !is_enabled {
            return Ok(None);
        }
        Tls::read(options.or(file_options.cloned().unwrap_or_default(), Path::new(""))).map(Some)
    }

    /// Removes the flags that etcd applies to its client port, and loads the files that they name. Returns `None` if
    /// the client port doesn't use TLS. The remaining flags apply to connections between nodes. Both arguments come
    /// from the `--config` file.
    pub(crate) fn take_etcd_client_tls(
        &mut self,
        file_options: TlsOptions,
        file_client_cert_auth: Option<bool>,
    ) -> Result<Option<HttpTls>, OptionsError> {
        let options = take(&mut self.clients).options().or(file_options, Path::new(""));
        let client_cert_auth =
            self.client_cert_auth.take().map(|flag| flag.eq_ignore_ascii_case("true")).or(file_client_cert_auth);
        if client_cert_auth == Some(true) && options.trusted_ca_file.is_none() {
            return Err("--client-cert-auth requires --trusted-ca-file, with the CAs that may sign the clients' \
                        certificates"
                .into());
        }

        if options.is_empty() {
            return Ok(None);
        }
        HttpTls::read(options).map(Some).map_err(|error| OptionsError::from_tls(&error))
    }
}
