//! Begins connections with TLS.
//!
//! Peers and clients use the same port, and can have different authorities. So a peer names the protocol [`PEER`] in
//! its first message (ALPN), and the node then uses its files for peers. Only such a connection can carry votes.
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
        server::{
            Acceptor, NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier, danger::ClientCertVerifier,
        },
        sign::SingleCertAndKey,
        version::TLS13,
    },
};

use super::{
    Io, Names, Rights, TlsOptions,
    causes::{CALLER, NODE, explained, explained_with_name},
    certificate::{Certificate, algorithms, provider},
    checks::End,
    failure,
    files::Files,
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
    /// The callers are other programs, with verifiers of their own, and nothing is called.
    is_for_http: bool,
}

#[derive(Clone)]
struct Configs {
    files: Arc<Files>,
    calling: Arc<ClientConfig>,
    accepting: Arc<ServerConfig>,
}

impl Sessions {
    pub(crate) fn read(options: &TlsOptions) -> io::Result<Self> {
        let (for_clients, for_peers) = (paths(options, "", "peer-")?, paths(options, "peer-", "")?);
        let read = |[cert, key, ca]: [&Path; 3]| Files::read(cert, key, Some(ca)).map(Arc::new);
        let clients = read(for_clients)?;
        let peers = if for_peers == for_clients { Arc::clone(&clients) } else { read(for_peers)? };
        Ok(Self {
            clients: Configs::new(clients, Vec::new()),
            peers: Configs::new(peers, vec![PEER.into()]),
            has_peer_files: options.files().any(|(name, _)| name.starts_with("peer-")),
            allowed_names: options.peer_cert_allowed_cn.clone(),
            has_client_authority: options.trusted_ca_file.is_some(),
            is_for_http: false,
        })
    }

    pub(crate) fn read_for_http(options: &TlsOptions) -> io::Result<Self> {
        let (Some(cert), Some(key), ca) = (&options.cert_file, &options.key_file, &options.trusted_ca_file) else {
            return Err(failure("the client port needs both --cert-file and --key-file"));
        };
        let files = Arc::new(Files::read(cert, key, ca.as_deref())?);
        let mut accepting = ServerConfig::builder_with_provider(Arc::new(provider()))
            .with_safe_default_protocol_versions()
            .expect("ring supports TLS 1.2 and 1.3")
            .with_client_cert_verifier(callers(&files))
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
            is_for_http: true,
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

    /// Accepts a caller, and returns what its certificate allows. Adds the name that it has used to `names`.
    pub(crate) async fn accept(&self, socket: TcpStream, names: &Names) -> io::Result<(Box<dyn Io>, Rights)> {
        let address = socket.local_addr()?.ip().to_canonical();
        let begun = LazyConfigAcceptor::new(Acceptor::default(), buffered(socket)).await;
        let begun = begun.map_err(|error| explained(error, &self.clients.files, CALLER))?;
        let is_peer = begun.client_hello().alpn().is_some_and(|mut names| names.any(|name| name == PEER));
        let Configs { files, accepting, .. } = self.configs(is_peer);
        // A caller sends a host name, but no IP address (RFC 6066, section 3).
        let name = begun.client_hello().server_name().map_or_else(|| address.to_string(), str::to_owned);
        match begun.into_stream(Arc::clone(accepting)).into_fallible().await {
            Ok(stream) => {
                let rights = self.rights(stream.get_ref().1, is_peer);
                if !matches!(rights, Rights::Nothing(_)) && files.lacks_name(&name).is_none() {
                    names.add(&name, is_peer);
                }
                Ok((Box::new(Records(stream.into(), Arc::clone(files))), rights))
            }
            Err((error, socket)) => {
                // To close a connection with unread data causes a reset, which can hide the alert from the caller.
                let _ = timeout(Duration::from_secs(1), copy(&mut socket.take(BUFFER as u64), &mut sink())).await;
                Err(explained_with_name(error, files, CALLER, Some(&name)))
            }
        }
    }

    /// When the first of the own certificates or of their authorities ends, in seconds since 1970.
    pub(crate) fn expiry(&self) -> u64 {
        self.clients.files.expiry().min(self.peers.files.expiry())
    }

    /// Why one of the own certificates is not valid for a node now, or will soon be invalid.
    pub(crate) fn warning(&self) -> Option<String> {
        let first = |why: &dyn Fn(&Files, End) -> Option<String>| {
            [true, false].into_iter().find_map(|is_peer| {
                let files = &self.configs(is_peer).files;
                self.ends(is_peer).iter().find_map(|end| why(files, *end)).map(|why| sentence(files, &why))
            })
        };
        first(&|files, _| files.untimely_for_all())
            .or_else(|| first(&Files::lacks_usage))
            .or_else(|| first(&Files::defect).filter(|_| !self.is_for_http))
            .or_else(|| first(&|files, _| files.ending()))
            .or_else(|| first(&|files, _| files.untimely()))
    }

    /// Why these files must not replace those of `old`. Only a node has `names`.
    pub(crate) fn worse_than(&self, old: &Self, names: &Names) -> Option<String> {
        [true, false].into_iter().find_map(|is_peer| {
            let (files, earlier) = (&self.configs(is_peer).files, &old.configs(is_peer).files);
            let why = match names.of(is_peer) {
                None => files.worse_for_a_client_than(earlier).filter(|_| is_peer == self.has_peer_files),
                Some(names) => files.worse_than(earlier, self.ends(is_peer), &names).or_else(|| {
                    self.other_common_name(Some(&files.own))
                        .filter(|_| is_peer && self.other_common_name(Some(&earlier.own)).is_none())
                }),
            };
            why.map(|why| sentence(files, &why))
        })
    }

    /// What some callers may miss if these files replace those of `old`.
    pub(crate) fn doubt(&self, old: &Self) -> Option<String> {
        [true, false].into_iter().find_map(|is_peer| {
            let files = &self.configs(is_peer).files;
            files.doubt(&old.configs(is_peer).files).map(|why| sentence(files, &why))
        })
    }

    /// The ends of connections at which a node shows its certificate for peers, or that for clients.
    const fn ends(&self, is_peer: bool) -> &'static [End] {
        if is_peer && !self.is_for_http { &[End::Server, End::Client] } else { &[End::Server] }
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

    /// A node also accepts connections with the certificate that it calls with. So a certificate that is not valid for
    /// a server belongs to a client, even if it has the authority of the nodes.
    fn check_peer(&self, connection: &CommonState) -> Result<(), String> {
        let (first, chain) = connection.peer_certificates().and_then(<[_]>::split_first).ok_or(ONLY_CLIENT)?;
        let (roots, now) = (&self.peers.files.roots, UnixTime::now());
        ParsedCertificate::try_from(first)
            .and_then(|first| verify_server_cert_signed_by_trust_anchor(&first, roots, chain, now, algorithms()))
            .map_err(|_| format!("{ONLY_CLIENT}. A node's certificate also needs the extendedKeyUsage serverAuth"))?;
        self.check_common_name(connection, CALLER)
    }

    fn check_common_name(&self, connection: &CommonState, other: &str) -> Result<(), String> {
        let shown = || Certificate::read(connection.peer_certificates()?.first()?);
        let why = self.allowed_names.as_ref().and_then(|_| self.other_common_name(shown().as_ref()));
        why.map_or(Ok(()), |why| Err(format!("{other}'s certificate {why}")))
    }

    fn other_common_name(&self, certificate: Option<&Certificate>) -> Option<String> {
        let name = certificate.and_then(|it| it.common_name.as_deref()).unwrap_or_default();
        let is_allowed = self.allowed_names.as_ref()?.split(',').any(|allowed| allowed.trim() == name);
        (name.is_empty() || !is_allowed)
            .then(|| format!("has the common name {name:?}, which is not in --peer-cert-allowed-cn"))
    }
}

impl Configs {
    fn new(files: Arc<Files>, protocols: Vec<Vec<u8>>) -> Self {
        let provider = Arc::new(provider());
        let own = Arc::new(SingleCertAndKey::from(Arc::clone(&files.certified)));
        let mut calling = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])
            .expect("ring supports TLS 1.3")
            .with_root_certificates(Arc::clone(&files.roots))
            .with_client_cert_resolver(own.clone());
        let mut accepting = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .expect("ring supports TLS 1.3")
            .with_client_cert_verifier(callers(&files))
            .with_cert_resolver(own);
        (calling.resumption, accepting.send_tls13_tickets) = (Resumption::disabled(), 0);
        (calling.alpn_protocols, accepting.alpn_protocols) = (protocols.clone(), protocols);
        Self { files, calling: Arc::new(calling), accepting: Arc::new(accepting) }
    }
}

/// Without a file of authorities, no caller is asked for a certificate. Only the port for HTTP can lack this file.
fn callers(files: &Files) -> Arc<dyn ClientCertVerifier> {
    files.verifier_of_callers().unwrap_or_else(WebPkiClientVerifier::no_client_auth)
}

fn sentence(files: &Files, why: &str) -> String {
    format!("the certificate in {} {why}", files.cert_file)
}

/// The files of the options whose names begin with `prefix`, or else with `other`.
fn paths<'a>(options: &'a TlsOptions, prefix: &str, other: &str) -> io::Result<[&'a Path; 3]> {
    let find = |prefix, name| options.files().find(|(flag, _)| flag.strip_prefix(prefix) == Some(name));
    let used = if options.files().next().is_some_and(|(flag, _)| flag.starts_with("peer-")) { "peer-" } else { "" };
    let [cert, key, ca] = ["cert-file", "key-file", "trusted-ca-file"].map(|name| {
        find(prefix, name).or(find(other, name)).map(|(_, file)| file).ok_or_else(|| {
            failure(format_args!(
                "--{used}{name} is missing: each side needs a certificate, its private key and a trusted CA"
            ))
        })
    });
    Ok([cert?, key?, ca?])
}

fn name(host: &str) -> io::Result<ServerName<'static>> {
    host.to_owned().try_into().map_err(|_| failure(format_args!("{host:?} is not a valid host name for a certificate")))
}

/// Without a buffer, rustls needs a system call for each 4 KiB.
fn buffered(socket: TcpStream) -> BufReader<TcpStream> {
    BufReader::with_capacity(BUFFER, socket)
}

/// The name of the protocol between nodes.
const PEER: &[u8] = b"paxos-peer";
const ONLY_CLIENT: &str = "the caller has a client certificate, so it cannot connect as a peer";
/// The maximum number of bytes in one read.
const BUFFER: usize = 32 << 10;
