//! Builds the rustls configurations and uses them to establish TLS connections.
//!
//! Peers and clients connect to the same port but may have different CAs. A peer therefore requests [`PEER_ALPN`] as
//! the application protocol in its first message, which tells the node to use its peer credentials. Only such a
//! connection can carry votes. The side that opens a connection is the *caller*.
//!
//! Session resumption is disabled, so every connection verifies the certificates again.

use std::{
    io, net,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncReadExt as _, BufReader, copy, sink},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{
    LazyConfigAcceptor, TlsConnector,
    rustls::{
        ClientConfig, ClientConnection, CommonState, ServerConfig,
        client::{Resumption, verify_server_cert_signed_by_trust_anchor},
        pki_types::{ServerName, UnixTime},
        server::{
            Acceptor, NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier, danger::ClientCertVerifier,
        },
        sign::SingleCertAndKey,
        version::TLS13,
    },
};

use super::{
    ByteStream, Permission, ServerNames, TlsOptions,
    certificate::{Certificate, crypto_provider, signature_algorithms},
    checks::TlsRole,
    credentials::Credentials,
    errors::{THE_CALLER, THE_NODE, explain, explain_with_server_name},
    session::{AsyncSession, BlockingSession},
    tls_error,
};

/// Everything that new connections need, built from a single reading of the files.
pub(crate) struct TlsConfig {
    for_clients: Endpoint,
    for_peers: Endpoint,
    /// Whether any `peer-` file is set. If so, a node uses its peer credentials even when it queries other nodes as a
    /// client, because the certificate that it presents to clients may not be valid for outgoing connections.
    has_peer_files: bool,
    /// The value of `--peer-cert-allowed-cn`.
    allowed_common_names: Option<String>,
    /// Whether there is a CA file for clients. If not, the allowed common names apply to all callers, as on etcd's peer
    /// port.
    has_client_ca: bool,
    /// Whether this is for an HTTP server, whose callers are third-party programs with their own verifiers and which
    /// makes no outgoing connections.
    is_for_http: bool,
}

/// One set of credentials, with the rustls configurations for outgoing and incoming connections that use it.
#[derive(Clone)]
struct Endpoint {
    credentials: Arc<Credentials>,
    outgoing: Arc<ClientConfig>,
    incoming: Arc<ServerConfig>,
}

impl TlsConfig {
    /// Reads the files for a node or a client. Peers and clients share their credentials if their paths are the same.
    pub(crate) fn load(options: &TlsOptions) -> io::Result<Self> {
        let client_paths = credential_paths(options, "", "peer-")?;
        let peer_paths = credential_paths(options, "peer-", "")?;

        let load = |[cert, key, ca]: [&Path; 3]| Credentials::load(cert, key, Some(ca)).map(Arc::new);
        let client_credentials = load(client_paths)?;
        let peer_credentials =
            if peer_paths == client_paths { Arc::clone(&client_credentials) } else { load(peer_paths)? };

        Ok(Self {
            for_clients: Endpoint::new(client_credentials, Vec::new()),
            for_peers: Endpoint::new(peer_credentials, vec![PEER_ALPN.into()]),
            has_peer_files: options.files().any(|(flag, _)| flag.starts_with("peer-")),
            allowed_common_names: options.peer_cert_allowed_cn.clone(),
            has_client_ca: options.trusted_ca_file.is_some(),
            is_for_http: false,
        })
    }

    /// Reads the files for an HTTP server, which also accepts TLS 1.2. The CA file is optional.
    pub(crate) fn load_for_http(options: &TlsOptions) -> io::Result<Self> {
        let (Some(cert), Some(key), ca) = (&options.cert_file, &options.key_file, &options.trusted_ca_file) else {
            return Err(tls_error("the client port needs both --cert-file and --key-file"));
        };
        let credentials = Arc::new(Credentials::load(cert, key, ca.as_deref())?);

        let mut incoming = ServerConfig::builder_with_provider(Arc::new(crypto_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring supports TLS 1.2 and 1.3")
            .with_client_cert_verifier(caller_verifier(&credentials))
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&credentials.certified_key))));
        incoming.session_storage = Arc::new(NoServerSessionStorage {});
        incoming.send_tls13_tickets = 0;
        incoming.alpn_protocols = vec!["h2".into(), "http/1.1".into()];

        let endpoint = Endpoint { incoming: Arc::new(incoming), ..Endpoint::new(credentials, Vec::new()) };
        Ok(Self {
            for_peers: endpoint.clone(),
            for_clients: endpoint,
            has_peer_files: false,
            has_client_ca: false,
            allowed_common_names: None,
            is_for_http: true,
        })
    }

    /// Performs the TLS handshake with a node, whose certificate must be valid for `host`.
    pub(crate) async fn connect(
        &self,
        socket: TcpStream,
        host: &str,
        is_peer: bool,
    ) -> io::Result<Box<dyn ByteStream>> {
        let Endpoint { credentials, outgoing, .. } = self.endpoint(is_peer || self.has_peer_files);
        let stream = TlsConnector::from(Arc::clone(outgoing)).connect(parse_server_name(host)?, buffered(socket)).await;
        let stream = stream.map_err(|error| explain(error, credentials, THE_NODE))?;
        let (_, connection) = stream.get_ref();
        self.check_common_name(connection, THE_NODE).map_err(tls_error)?;
        Ok(Box::new(AsyncSession { stream: stream.into(), credentials: Arc::clone(credentials) }))
    }

    /// The blocking equivalent of [`connect`](Self::connect), for clients.
    pub(crate) fn connect_blocking(
        &self,
        socket: &net::TcpStream,
        host: &str,
        deadline: Instant,
    ) -> io::Result<BlockingSession> {
        let Endpoint { credentials, outgoing, .. } = self.endpoint(self.has_peer_files);
        let connection = ClientConnection::new(Arc::clone(outgoing), parse_server_name(host)?).map_err(tls_error)?;
        let mut session = BlockingSession { connection, credentials: Arc::clone(credentials) };

        session.handshake(socket, deadline)?;
        self.check_common_name(&session.connection, THE_NODE).map_err(tls_error)?;
        Ok(session)
    }

    /// Performs the TLS handshake with a caller, and determines what its certificate permits. Unless the caller is
    /// denied, the server name that it used is added to `names`, provided that this end's certificate is valid for it.
    pub(crate) async fn accept(
        &self,
        socket: TcpStream,
        names: &ServerNames,
    ) -> io::Result<(Box<dyn ByteStream>, Permission)> {
        let local_ip = socket.local_addr()?.ip().to_canonical();
        let handshake = LazyConfigAcceptor::new(Acceptor::default(), buffered(socket)).await;
        let handshake = handshake.map_err(|error| explain(error, &self.for_clients.credentials, THE_CALLER))?;

        let is_peer = handshake
            .client_hello()
            .alpn()
            .is_some_and(|mut protocols| protocols.any(|protocol| protocol == PEER_ALPN));
        let Endpoint { credentials, incoming, .. } = self.endpoint(is_peer);
        // A caller sends the server name only if it is a host name, never if it is an IP address (RFC 6066, section 3).
        let server_name = handshake.client_hello().server_name().map_or_else(|| local_ip.to_string(), str::to_owned);

        match handshake.into_stream(Arc::clone(incoming)).into_fallible().await {
            Ok(stream) => {
                let (_, connection) = stream.get_ref();
                let permission = self.permission(connection, is_peer);
                if !matches!(permission, Permission::Denied(_)) && credentials.missing_name(&server_name).is_none() {
                    names.add(&server_name, is_peer);
                }
                let session = AsyncSession { stream: stream.into(), credentials: Arc::clone(credentials) };
                Ok((Box::new(session), permission))
            }
            Err((error, socket)) => {
                // Drain the socket, because closing it with unread data causes a reset that can hide the alert from the
                // caller.
                let _ = timeout(DRAIN_TIMEOUT, copy(&mut socket.take(READ_BUFFER_BYTES as u64), &mut sink())).await;
                Err(explain_with_server_name(error, credentials, THE_CALLER, Some(&server_name)))
            }
        }
    }

    /// Returns the earliest expiry time among this end's certificates and their CAs, in seconds since the Unix epoch.
    pub(crate) fn expiry(&self) -> u64 {
        self.for_clients.credentials.expiry().min(self.for_peers.credentials.expiry())
    }

    /// Returns a warning if one of a node's own certificates is invalid or is about to expire.
    pub(crate) fn validity_warning(&self) -> Option<String> {
        // Runs `check` on the credentials for peers and then on those for clients, in each of their roles.
        let first_problem = |check: &dyn Fn(&Credentials, TlsRole) -> Option<String>| {
            [true, false].into_iter().find_map(|is_peer| {
                let credentials = &self.endpoint(is_peer).credentials;
                let problem = self.roles(is_peer).iter().find_map(|role| check(credentials, *role))?;
                Some(problem_message(credentials, &problem))
            })
        };

        // Report the most serious problem first. An HTTP server's clients have their own verifiers, so the defects that
        // rustls finds may not matter to them.
        first_problem(&|credentials, _| credentials.required_date_problem())
            .or_else(|| first_problem(&Credentials::missing_usage))
            .or_else(|| first_problem(&Credentials::defect).filter(|_| !self.is_for_http))
            .or_else(|| first_problem(&|credentials, _| credentials.expiry_warning()))
            .or_else(|| first_problem(&|credentials, _| credentials.date_problem()))
    }

    /// Returns the reason why this configuration must not replace `old`, if there is one. `names` shows whether this is
    /// a node or a client, since only a node has any.
    pub(crate) fn regression_from(&self, old: &Self, names: &ServerNames) -> Option<String> {
        [true, false].into_iter().find_map(|is_peer| {
            let new_credentials = &self.endpoint(is_peer).credentials;
            let old_credentials = &old.endpoint(is_peer).credentials;
            let newly_disallowed_name = || {
                self.disallowed_common_name(Some(&new_credentials.leaf))
                    .filter(|_| is_peer && self.disallowed_common_name(Some(&old_credentials.leaf)).is_none())
            };

            let problem = match names.list(is_peer) {
                // A client presents only one of its two certificates, so the other one doesn't matter.
                None => {
                    new_credentials.client_regression_from(old_credentials).filter(|_| is_peer == self.has_peer_files)
                }
                Some(names) => new_credentials
                    .regression_from(old_credentials, self.roles(is_peer), &names)
                    .or_else(newly_disallowed_name),
            };
            problem.map(|problem| problem_message(new_credentials, &problem))
        })
    }

    /// Returns a warning if replacing `old` with this configuration may affect some callers.
    pub(crate) fn renewal_warning(&self, old: &Self) -> Option<String> {
        [true, false].into_iter().find_map(|is_peer| {
            let credentials = &self.endpoint(is_peer).credentials;
            credentials
                .renewal_warning(&old.endpoint(is_peer).credentials)
                .map(|problem| problem_message(credentials, &problem))
        })
    }

    /// Returns the TLS roles in which a node presents its certificate for peers or its certificate for clients.
    const fn roles(&self, is_peer: bool) -> &'static [TlsRole] {
        if is_peer && !self.is_for_http { &[TlsRole::Server, TlsRole::Client] } else { &[TlsRole::Server] }
    }

    const fn endpoint(&self, is_peer: bool) -> &Endpoint {
        if is_peer { &self.for_peers } else { &self.for_clients }
    }

    /// Determines what a caller's certificate permits. `is_peer` says whether the caller requested [`PEER_ALPN`].
    fn permission(&self, connection: &CommonState, is_peer: bool) -> Permission {
        // Without a CA file for clients, the allowed common names apply to every caller.
        let common_name_check = self.check_common_name(connection, THE_CALLER);
        if !self.has_client_ca
            && let Err(reason) = common_name_check
        {
            return Permission::Denied(reason);
        }
        if !is_peer {
            return Permission::Client(NOT_A_PEER_MESSAGE.into());
        }

        let has_same_cas = self.for_peers.credentials.roots.roots == self.for_clients.credentials.roots.roots;
        match self.check_peer(connection) {
            Ok(()) => Permission::Peer,
            Err(reason) if has_same_cas => Permission::Client(reason),
            // The caller's certificate was verified only against the CAs for peers, so it can't be admitted as a
            // client.
            Err(reason) => Permission::Denied(reason),
        }
    }

    /// Checks that the caller's certificate belongs to a node.
    ///
    /// A node uses the same certificate for incoming and outgoing peer connections. A certificate that isn't valid for
    /// a server therefore belongs to a client, even if the nodes' CA signed it.
    fn check_peer(&self, connection: &CommonState) -> Result<(), String> {
        let (leaf, intermediates) =
            connection.peer_certificates().and_then(<[_]>::split_first).ok_or(NOT_A_PEER_MESSAGE)?;
        let roots = &self.for_peers.credentials.roots;
        let now = UnixTime::now();

        ParsedCertificate::try_from(leaf)
            .and_then(|leaf| {
                verify_server_cert_signed_by_trust_anchor(&leaf, roots, intermediates, now, signature_algorithms())
            })
            .map_err(|_| {
                format!("{NOT_A_PEER_MESSAGE}. A node's certificate also needs the extendedKeyUsage serverAuth")
            })?;
        self.check_common_name(connection, THE_CALLER)
    }

    /// Checks the other end's common name against the allowed names, if they are configured.
    fn check_common_name(&self, connection: &CommonState, remote: &str) -> Result<(), String> {
        let remote_certificate = || Certificate::parse(connection.peer_certificates()?.first()?);
        let problem =
            self.allowed_common_names.as_ref().and_then(|_| self.disallowed_common_name(remote_certificate().as_ref()));
        match problem {
            Some(problem) => Err(format!("{remote}'s certificate {problem}")),
            None => Ok(()),
        }
    }

    /// Describes the problem if allowed names are configured and the certificate's common name isn't among them.
    fn disallowed_common_name(&self, certificate: Option<&Certificate>) -> Option<String> {
        let name = certificate.and_then(|certificate| certificate.common_name.as_deref()).unwrap_or_default();
        let is_allowed = self.allowed_common_names.as_ref()?.split(',').any(|allowed| allowed.trim() == name);
        (name.is_empty() || !is_allowed)
            .then(|| format!("has the common name {name:?}, which is not in --peer-cert-allowed-cn"))
    }
}

impl Endpoint {
    /// Builds both configurations for TLS 1.3, without session resumption.
    fn new(credentials: Arc<Credentials>, alpn_protocols: Vec<Vec<u8>>) -> Self {
        let provider = Arc::new(crypto_provider());
        let cert_resolver = Arc::new(SingleCertAndKey::from(Arc::clone(&credentials.certified_key)));

        let mut outgoing = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])
            .expect("ring supports TLS 1.3")
            .with_root_certificates(Arc::clone(&credentials.roots))
            .with_client_cert_resolver(cert_resolver.clone());

        let mut incoming = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .expect("ring supports TLS 1.3")
            .with_client_cert_verifier(caller_verifier(&credentials))
            .with_cert_resolver(cert_resolver);

        outgoing.resumption = Resumption::disabled();
        incoming.send_tls13_tickets = 0;
        outgoing.alpn_protocols.clone_from(&alpn_protocols);
        incoming.alpn_protocols = alpn_protocols;
        Self { credentials, outgoing: Arc::new(outgoing), incoming: Arc::new(incoming) }
    }
}

/// Returns the verifier for callers' certificates. Without a CA file, which only the HTTP port may omit, callers aren't
/// asked for a certificate.
fn caller_verifier(credentials: &Credentials) -> Arc<dyn ClientCertVerifier> {
    credentials.client_cert_verifier().unwrap_or_else(WebPkiClientVerifier::no_client_auth)
}

/// Turns the description of a problem into a full sentence that names the certificate file.
fn problem_message(credentials: &Credentials, problem: &str) -> String {
    format!("the certificate in {} {problem}", credentials.cert_file)
}

/// Returns the paths of the certificate, the private key and the CA file. Each comes from the flag with `prefix` if
/// that is set, and otherwise from the flag with `fallback_prefix`.
fn credential_paths<'a>(options: &'a TlsOptions, prefix: &str, fallback_prefix: &str) -> io::Result<[&'a Path; 3]> {
    let find = |prefix, name| options.files().find(|(flag, _)| flag.strip_prefix(prefix) == Some(name));
    // The prefix with which an error names a missing flag: `peer-` if only such files are set.
    let prefix_in_use =
        if options.files().next().is_some_and(|(flag, _)| flag.starts_with("peer-")) { "peer-" } else { "" };

    let [cert, key, ca] = ["cert-file", "key-file", "trusted-ca-file"].map(|name| {
        find(prefix, name).or(find(fallback_prefix, name)).map(|(_, file)| file).ok_or_else(|| {
            tls_error(format_args!(
                "--{prefix_in_use}{name} is missing: each side needs a certificate, its private key and a trusted CA"
            ))
        })
    });
    Ok([cert?, key?, ca?])
}

fn parse_server_name(host: &str) -> io::Result<ServerName<'static>> {
    host.to_owned()
        .try_into()
        .map_err(|_| tls_error(format_args!("{host:?} is not a valid host name for a certificate")))
}

/// Adds a read buffer, without which rustls would make a system call for every 4 KiB.
fn buffered(socket: TcpStream) -> BufReader<TcpStream> {
    BufReader::with_capacity(READ_BUFFER_BYTES, socket)
}

/// The name of the node-to-node protocol in Application-Layer Protocol Negotiation (ALPN).
const PEER_ALPN: &[u8] = b"paxos-peer";
const NOT_A_PEER_MESSAGE: &str = "the caller has a client certificate, so it cannot connect as a peer";
/// The size of the read buffer, and therefore the limit for a single read.
const READ_BUFFER_BYTES: usize = 32 << 10;
/// How long to keep reading from a caller whose handshake has failed.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
