//! Begins connections with TLS.
//!
//! Peers and clients use the same port, and can have different authorities. So a peer names the protocol [`PEER`] in its
//! first message (ALPN), and the node then uses its files for peers. Only such a connection can carry votes.
//!
//! No session is resumed, so each connection checks the certificates again.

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
        server::{Acceptor, NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier},
        sign::SingleCertAndKey,
        version::TLS13,
    },
};

use super::{
    Io, Rights, TlsOptions,
    causes::{CALLER, NODE, explained},
    certificate::Certificate,
    failure,
    files::{Files, provider},
    records::{Records, Session},
};

/// Everything that new connections need, from one reading of the files.
pub(crate) struct Sessions {
    clients: Configs,
    peers: Configs,
    /// A node asks other nodes with its files for peers, because those for clients may not let it call.
    has_peer_files: bool,
    allowed_names: Option<String>,
    /// Without an authority for clients, the allowed names apply to all callers, as on the peer port of etcd.
    has_client_authority: bool,
}

#[derive(Clone)]
struct Configs {
    files: Arc<Files>,
    calling: Arc<ClientConfig>,
    accepting: Arc<ServerConfig>,
}

impl Sessions {
    pub(crate) fn read(options: &TlsOptions) -> Result<Self, String> {
        let (for_clients, for_peers) = (paths(options, "", "peer-")?, paths(options, "peer-", "")?);
        let clients = Arc::new(Files::read(for_clients)?);
        let peers = if for_peers == for_clients { Arc::clone(&clients) } else { Arc::new(Files::read(for_peers)?) };
        Ok(Self {
            clients: Configs::new(clients, Vec::new()),
            peers: Configs::new(peers, vec![PEER.into()]),
            has_peer_files: options.files().any(|(name, _)| name.starts_with("peer-")),
            allowed_names: options.peer_cert_allowed_cn.clone(),
            has_client_authority: options.trusted_ca_file.is_some(),
        })
    }

    pub(crate) fn read_for_http(options: &TlsOptions) -> Result<Self, String> {
        let (Some(cert), Some(key), ca) = (&options.cert_file, &options.key_file, &options.trusted_ca_file) else {
            return Err("the port for clients needs both --cert-file and --key-file".into());
        };
        // Without an authority, no client is asked for a certificate, and the third file is not used.
        let files = Arc::new(Files::read([cert, key, ca.as_ref().unwrap_or(cert)])?);
        let provider = Arc::new(provider());
        let callers = WebPkiClientVerifier::builder_with_provider(Arc::clone(&files.roots), Arc::clone(&provider));
        let callers = callers.clear_root_hint_subjects().build().expect("there is an authority");
        let mut accepting = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("ring has TLS 1.2 and 1.3")
            .with_client_cert_verifier(if ca.is_some() { callers } else { WebPkiClientVerifier::no_client_auth() })
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&files.certified))));
        (accepting.session_storage, accepting.send_tls13_tickets) = (Arc::new(NoServerSessionStorage {}), 0);
        accepting.alpn_protocols = vec!["h2".into(), "http/1.1".into()];
        let clients = Configs { accepting: Arc::new(accepting), ..Configs::new(files, Vec::new()) };
        Ok(Self {
            peers: clients.clone(),
            clients,
            has_peer_files: false,
            has_client_authority: false,
            allowed_names: None,
        })
    }

    /// Calls a node, whose certificate must name `host`.
    pub(crate) async fn call(&self, socket: TcpStream, host: &str, is_peer: bool) -> io::Result<Box<dyn Io>> {
        let Configs { files, calling, .. } = self.configs(is_peer || self.has_peer_files);
        let stream = TlsConnector::from(Arc::clone(calling)).connect(name(host)?, buffered(socket)).await;
        let stream = stream.map_err(|error| explained(error, files, NODE))?;
        self.check_common_name(stream.get_ref().1, NODE).map_err(failure)?;
        Ok(Box::new(Records(stream.into(), Arc::clone(files))))
    }

    pub(crate) fn call_blocking(&self, socket: &net::TcpStream, host: &str, deadline: Instant) -> io::Result<Session> {
        let Configs { files, calling, .. } = self.configs(self.has_peer_files);
        let connection = ClientConnection::new(Arc::clone(calling), name(host)?).map_err(failure)?;
        let mut session = Session(connection, Arc::clone(files));
        session.begin(socket, deadline)?;
        self.check_common_name(&session.0, NODE).map(|()| session).map_err(failure)
    }

    /// Accepts a caller, and returns what its certificate allows.
    pub(crate) async fn accept(&self, socket: TcpStream) -> io::Result<(Box<dyn Io>, Rights)> {
        let begun = LazyConfigAcceptor::new(Acceptor::default(), buffered(socket)).await;
        let begun = begun.map_err(|error| explained(error, &self.clients.files, CALLER))?;
        let is_peer = begun.client_hello().alpn().is_some_and(|mut names| names.any(|name| name == PEER));
        let Configs { files, accepting, .. } = self.configs(is_peer);
        match begun.into_stream(Arc::clone(accepting)).into_fallible().await {
            Ok(stream) => {
                let rights = self.rights(stream.get_ref().1, is_peer);
                Ok((Box::new(Records(stream.into(), Arc::clone(files))), rights))
            }
            Err((error, socket)) => {
                // To close a connection with unread data causes a reset, which can hide the alert from the caller.
                let _ = timeout(Duration::from_secs(1), copy(&mut socket.take(BUFFER as u64), &mut sink())).await;
                Err(explained(error, files, CALLER))
            }
        }
    }

    /// When the first of the own certificates ends, in seconds since 1970.
    pub(crate) fn expiry(&self) -> u64 {
        self.clients.files.expiry().min(self.peers.files.expiry())
    }

    /// Why one of the own certificates is not valid for a node now, or will soon be invalid.
    pub(crate) fn warning(&self) -> Option<String> {
        let first = |why: fn(&Files) -> Option<String>| {
            let mut both = [&self.peers.files, &self.clients.files].into_iter();
            both.find_map(|files| Some(format!("the certificate in {} {}", files.cert_file, why(files)?)))
        };
        let purpose =
            |files: &Files| files.own.lacks_server_auth.then(|| "lacks the extendedKeyUsage serverAuth".into());
        first(Files::untimely).or_else(|| first(purpose)).or_else(|| first(Files::ending))
    }

    const fn configs(&self, is_peer: bool) -> &Configs {
        if is_peer { &self.peers } else { &self.clients }
    }

    fn rights(&self, connection: &CommonState, is_peer: bool) -> Rights {
        if let (false, Err(reason)) = (self.has_client_authority, self.check_common_name(connection, CALLER)) {
            return Rights::Nothing(reason);
        }
        match is_peer.then(|| self.check_peer(connection)) {
            None => Rights::Client(ONLY_CLIENT.into()),
            Some(Ok(())) => Rights::Peer,
            Some(Err(reason)) if self.peers.files.roots.roots == self.clients.files.roots.roots => {
                Rights::Client(reason)
            }
            // The caller has chosen the authorities for peers, so those for clients have not checked it.
            Some(Err(reason)) => Rights::Nothing(reason),
        }
    }

    /// A node also accepts connections with the certificate that it calls with. So a certificate that is not valid for a
    /// server belongs to a client, even if it has the authority of the nodes.
    fn check_peer(&self, connection: &CommonState) -> Result<(), String> {
        let (first, chain) = connection.peer_certificates().and_then(<[_]>::split_first).ok_or(ONLY_CLIENT)?;
        let (roots, now) = (&self.peers.files.roots, UnixTime::now());
        let algorithms = self.peers.accepting.crypto_provider().signature_verification_algorithms.all;
        ParsedCertificate::try_from(first)
            .and_then(|first| verify_server_cert_signed_by_trust_anchor(&first, roots, chain, now, algorithms))
            .map_err(|_| format!("{ONLY_CLIENT}: a node needs the extendedKeyUsage serverAuth too"))?;
        self.check_common_name(connection, CALLER)
    }

    fn check_common_name(&self, connection: &CommonState, other: &str) -> Result<(), String> {
        let Some(allowed) = &self.allowed_names else { return Ok(()) };
        let name = connection.peer_certificates().and_then(|chain| Certificate::read(chain.first()?)?.common_name);
        match name.unwrap_or_default() {
            name if !name.is_empty() && allowed.split(',').any(|allowed| allowed.trim() == name) => Ok(()),
            name => Err(format!(
                "the certificate of {other} has the common name {name:?}, which is not in --peer-cert-allowed-cn"
            )),
        }
    }
}

impl Configs {
    fn new(files: Arc<Files>, protocols: Vec<Vec<u8>>) -> Self {
        let provider = Arc::new(provider());
        let own = Arc::new(SingleCertAndKey::from(Arc::clone(&files.certified)));
        let callers = WebPkiClientVerifier::builder_with_provider(Arc::clone(&files.roots), Arc::clone(&provider));
        let mut calling = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])
            .expect("ring has TLS 1.3")
            .with_root_certificates(Arc::clone(&files.roots))
            .with_client_cert_resolver(own.clone());
        let mut accepting = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .expect("ring has TLS 1.3")
            .with_client_cert_verifier(callers.clear_root_hint_subjects().build().expect("there is an authority"))
            .with_cert_resolver(own);
        (calling.resumption, accepting.send_tls13_tickets) = (Resumption::disabled(), 0);
        (calling.alpn_protocols, accepting.alpn_protocols) = (protocols.clone(), protocols);
        Self { files, calling: Arc::new(calling), accepting: Arc::new(accepting) }
    }
}

/// The files of the options whose names begin with `prefix`, or else with `other`.
fn paths<'a>(options: &'a TlsOptions, prefix: &str, other: &str) -> Result<[&'a Path; 3], String> {
    let find = |prefix, name| options.files().find(|(flag, _)| flag.strip_prefix(prefix) == Some(name));
    let used = if options.files().next().is_some_and(|(flag, _)| flag.starts_with("peer-")) { "peer-" } else { "" };
    let [cert, key, ca] = ["cert-file", "key-file", "trusted-ca-file"].map(|name| {
        find(prefix, name).or(find(other, name)).map(|(_, file)| file).ok_or_else(|| {
            format!("--{used}{name} is missing: each side needs a certificate, its private key and a trusted authority")
        })
    });
    Ok([cert?, key?, ca?])
}

fn name(host: &str) -> io::Result<ServerName<'static>> {
    host.to_owned().try_into().map_err(|_| failure(format_args!("no certificate can have the name {host:?}")))
}

/// Without a buffer, rustls needs a system call for each 4 KiB.
fn buffered(socket: TcpStream) -> BufReader<TcpStream> {
    BufReader::with_capacity(BUFFER, socket)
}

/// The name of the protocol between nodes.
const PEER: &[u8] = b"paxos-peer";
const ONLY_CLIENT: &str = "the caller has the certificate of a client, so it cannot be a peer";
/// The maximum number of bytes in one read.
const BUFFER: usize = 32 << 10;
