//! Outgoing connections, or *links*. A node keeps one link open to each peer until it stops or the peer is removed.
//!
//! A link doesn't guarantee delivery, and loses messages when its connection breaks. Paxos stays safe despite this, and
//! a process retransmits its messages when a timer fires.
//!
//! A connection can break without reporting an error. If the network fails or the peer loses power, no packets come
//! back, and TCP keeps retrying for many minutes at increasing intervals. Once the fault is fixed, the link could then
//! remain unusable for as long as the outage lasted. To detect this, the peer sends a heartbeat
//! [every second](HEARTBEAT_INTERVAL), and a link reconnects if it has received nothing for
//! [a few seconds](SILENCE_TIMEOUT).
//!
//! The protocol's own heartbeats must not be stuck behind old values that the peer is catching up on. The kernel is
//! therefore allowed to buffer only [a little unsent data](MAX_UNSENT_BYTES). All other messages wait in the queue,
//! where a heartbeat can overtake them.
//!
//! If the peer rejects a connection, one of the two nodes is usually misconfigured. Both nodes log the reason.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    io,
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

use paxos_codec::{decode, decode_first};
use paxos_process::{NodeId, NodeSet};
#[cfg(any(target_os = "android", target_os = "linux"))]
use socket2::SockRef;
use tokio::{
    net::TcpStream,
    select,
    time::{Instant, sleep, timeout},
};
use tracing::{debug, info, warn};

use super::{
    address::Address,
    backoff::Backoff,
    context::NodeContext,
    error::ReadError,
    frames::{Inbound, Outbound},
    handshake::{CallerHandshake, Channel},
    hello::{Fields, Role},
    hosts::host_part,
    key::Key,
    outbox::PeerQueue,
    ping::Pinger,
    roster::Roster,
    stream::Stream,
    tls::is_tls_error,
};
use crate::store::Identity;

/// The link from this node to one peer.
pub(crate) struct Link {
    pub(crate) context: NodeContext,
    pub(crate) peer: NodeId,
    pub(crate) address: Address,
    /// An artificial delay that is added to every message to simulate a slow network.
    pub(crate) delay: Duration,
    /// How long the peer may stay silent before the link reconnects. Only tests use a value other than
    /// [`SILENCE_TIMEOUT`].
    pub(crate) silence_timeout: Duration,
    /// Seeds the jitter of the backoff.
    pub(crate) seed: u64,
}

impl Link {
    /// Runs a link to every peer in `roster`, including peers that are added later. Each link is a separate task, which
    /// ends when its peer is removed.
    pub(crate) async fn run_all(
        roster: Roster,
        mut queues: BTreeMap<NodeId, Arc<PeerQueue>>,
        new_link: impl Fn(NodeId, Address) -> Self,
    ) -> Infallible {
        let mut linked_peers = NodeSet::EMPTY;
        loop {
            for peer in roster.wait_for_new_peers(linked_peers).await {
                linked_peers.insert(peer);
                let (Some(queue), Some(address)) = (queues.remove(&peer), roster.address(peer)) else { continue };

                let link = new_link(peer, address);
                let roster = roster.clone();
                let stats = link.context.stats.clone();
                stats.lock().peers.entry(peer).or_default();

                tokio::spawn(async move {
                    select! {
                        _ = link.run(Arc::clone(&queue)) => {}
                        () = roster.wait_for_removal(peer) => queue.set_connected(false),
                    }
                    stats.lock().peers.remove(&peer);
                });
            }
        }
    }

    /// Connects to the peer and sends it the messages from `queue`, reconnecting after every failure.
    pub(crate) async fn run(mut self, queue: Arc<PeerQueue>) -> Infallible {
        let mut backoff = Backoff::new(self.seed ^ u64::from(self.peer.0));
        let node_id = self.context.identity.node;
        let peer = self.peer;
        let mut logged_failures = LoggedFailures::default();

        loop {
            // The peer's address can change between attempts.
            let roster = self.context.roster.as_ref();
            self.address = roster.and_then(|roster| roster.address(peer)).unwrap_or(self.address);
            // The roster, but only if the log hasn't confirmed this node's own address yet.
            let unconfirmed_roster = roster.filter(|roster| !roster.snapshot().presence().is_confirmed);
            let address = &self.address;

            match self.connect().await {
                Ok(channel) => {
                    let connected_at = Instant::now();
                    logged_failures = LoggedFailures::default();
                    self.record_connection(&channel);
                    queue.set_connected(true);

                    // If this node's address was still unconfirmed in the handshake, the peer may need a new handshake
                    // to learn it.
                    let peer_needs_address = async {
                        unconfirmed_roster?.wait_until_peer_needs_address(peer).await;
                        Some(())
                    };
                    let Err(error) = select! {
                        result = self.send_messages(channel, &queue) => result,
                        Some(()) = peer_needs_address => {
                            Err(ReadError::Protocol("the peer needs this node's new address".into()))
                        }
                    };

                    queue.set_connected(false);
                    self.context.stats.update_peer(peer, |counts| counts.connected = false);
                    info!(target: "paxos::link", node = %node_id, to = %peer, %error, "disconnected from a peer");
                    // Keep backing off if the peer closed the connection right away, because it will probably do so
                    // again.
                    if connected_at.elapsed() > STABLE_CONNECTION_THRESHOLD {
                        backoff.reset();
                    }
                }
                Err(ReadError::Protocol(reason)) if logged_failures.record_new_reason(&reason) => {
                    warn!(
                        target: "paxos::link", node = %node_id, to = %peer, %address, ?reason,
                        "the handshake with the peer failed"
                    );
                }
                Err(ReadError::Protocol(reason)) => {
                    debug!(
                        target: "paxos::link", node = %node_id, to = %peer, ?reason,
                        "the handshake with the peer failed again"
                    );
                }
                Err(error) if logged_failures.record_first_failure() => {
                    info!(
                        target: "paxos::link", node = %node_id, to = %peer, %address, %error,
                        "cannot reach a peer and will keep trying"
                    );
                }
                Err(error) => {
                    debug!(target: "paxos::link", node = %node_id, to = %peer, %error, "still not connected");
                }
            }

            sleep(backoff.next_delay()).await;
        }
    }

    /// Logs and counts a new connection.
    fn record_connection(&self, channel: &Channel<Stream>) {
        let node = self.context.identity.node;
        let peer = self.peer;
        let tls = channel.stream.is_encrypted.then_some(true); // `None` omits the log field
        info!(target: "paxos::link", %node, to = %peer, tls, "connected to a peer");

        self.context.stats.update_peer(peer, |counts| {
            counts.connected = true;
            counts.encrypted = channel.stream.is_encrypted;
            counts.connections += 1;
        });
    }

    /// Connects to the peer and completes the handshake, falling back to plaintext if TLS fails and the options allow
    /// it.
    pub(crate) async fn connect(&self) -> Result<Channel<Stream>, ReadError> {
        let key = self.context.key.as_ref();
        let reason = match self.connect_with_key(key).await {
            Err(ReadError::Protocol(reason)) => reason,
            other => return other,
        };

        let Some(plaintext_key) = Key::plaintext_fallback(key, &reason) else {
            return Err(ReadError::Protocol(reason));
        };
        match self.connect_with_key(Some(&plaintext_key)).await {
            // If the peer insists on TLS, the first failure is the one to report.
            Err(ReadError::Protocol(second_reason)) if is_tls_error(&second_reason) => Err(ReadError::Protocol(reason)),
            other => other.inspect(|_| {
                let node = self.context.identity.node;
                let to = self.peer;
                warn!(target: "paxos::link", %node, %to, ?reason, "TLS failed, so this link doesn't use it");
            }),
        }
    }

    /// Waits until a TLS connection to the peer succeeds, which lets a plaintext link switch to TLS once a certificate
    /// has been fixed without a restart.
    async fn wait_until_tls_works(&self) {
        sleep(TLS_RETRY_INTERVAL).await;
        while self.connect_with_key(self.context.key.as_ref()).await.is_err() {
            sleep(TLS_RETRY_INTERVAL).await;
        }
    }

    /// Connects with `key`, trying each known address of the peer in turn. Fails at once if this node is new and must
    /// contact other peers first.
    async fn connect_with_key(&self, key: Option<&Key>) -> Result<Channel<Stream>, ReadError> {
        if !self.context.read_state(|handshake| handshake.may_connect(self.peer)) {
            return Err(io::Error::other(
                "postponed, because a new node first connects to the peers that respond to the leader",
            )
            .into());
        }

        let Some(roster) = self.context.roster.as_ref().filter(|roster| roster.snapshot().knows(self.peer)) else {
            return self.connect_to_host(&self.address, key).await;
        };

        let mut best_error = None;
        for address in roster.snapshot().addresses_to_try(self.peer) {
            match self.connect_to_host(&address, key).await {
                Ok(connection) => {
                    roster.modify(|roster| roster.on_connected(self.peer, address));
                    return Ok(connection);
                }
                Err(ReadError::Io(_)) if best_error.is_some() => {} // keep the earlier error
                Err(error) => best_error = Some(error),
            }
        }
        Err(best_error.unwrap_or_else(|| io::Error::other("the peer's address is unknown").into()))
    }

    /// Resolves `peer_address` and tries each of its IP addresses in turn.
    async fn connect_to_host(&self, peer_address: &Address, key: Option<&Key>) -> Result<Channel<Stream>, ReadError> {
        let mut best_error = None;
        for address in peer_address.resolve_async((Instant::now() + LOOKUP_TIMEOUT).into_std()).await? {
            match self.connect_to_socket(address, &host_part(&peer_address.to_string()), key).await {
                Ok(connection) => return Ok(connection),
                // It is common for nothing to be listening on one of a host's addresses, so keep the earlier, more
                // useful error.
                Err(ReadError::Io(_)) if best_error.is_some() => {}
                Err(error) => best_error = Some(error),
            }
        }
        Err(best_error.expect("a host has at least one address"))
    }

    /// Opens a single connection, performs the handshake, and checks that the peer still has the same data directory as
    /// before.
    async fn connect_to_socket(
        &self,
        address: SocketAddr,
        host: &str,
        key: Option<&Key>,
    ) -> Result<Channel<Stream>, ReadError> {
        let hello_fields = Fields::new(&self.context.read_state(|handshake| handshake.hello(self.peer)));
        let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await.map_err(io::Error::from)??;
        // A socket that connects to an unused local port can end up connected to itself, if the operating system picks
        // the same port as its source port (TCP simultaneous open).
        if stream.local_addr()? == stream.peer_addr()? {
            return Err(io::Error::new(io::ErrorKind::ConnectionRefused, "the socket connected to itself").into());
        }

        stream.set_nodelay(true)?;
        #[cfg(any(target_os = "android", target_os = "linux"))]
        let _ = SockRef::from(&stream).set_tcp_notsent_lowat(MAX_UNSENT_BYTES); // a failure only delays heartbeats

        let Identity { node: id, cluster, membership, protocol } = self.context.identity.clone();
        let role = Role::Peer { id, to: self.peer, membership, protocol };
        let caller = CallerHandshake::new(&cluster, key, role, hello_fields)?;
        let is_peer = true;
        let connecting = Stream::connect(stream, host, key, is_peer);
        let stream = timeout(HANDSHAKE_TIMEOUT, connecting).await.map_err(io::Error::from)??;
        let mut channel = Channel::new(stream);

        let (node, reply_fields) =
            match timeout(HANDSHAKE_TIMEOUT, channel.initiate_handshake(&caller)).await.map_err(io::Error::from)? {
                Err(ReadError::RejectedByPeer(reason)) => {
                    // The expected peer sent this rejection, so act on it. For example, this node may have been
                    // removed.
                    self.context.update_state(|handshake| handshake.on_rejected(self.peer, &reason));
                    return Err(ReadError::Protocol(reason));
                }
                other => other?,
            };
        if node != self.peer {
            return Err(ReadError::Protocol(format!("expected {} at this address, but found {node}", self.peer)));
        }

        self.context.check_peer_reply(self.peer, &reply_fields)?;
        Ok(channel)
    }

    /// Sends the queued messages until the connection breaks or the peer has been silent for too long. Also ends the
    /// connection if TLS has become available or the peer has been removed.
    async fn send_messages(&self, channel: Channel<Stream>, queue: &PeerQueue) -> Result<Infallible, ReadError> {
        let Channel { mut stream, inbound, authenticator, .. } = channel;
        let is_plaintext_fallback = !stream.is_encrypted && self.context.key.as_ref().and_then(Key::tls).is_some();
        let (mut reader, mut writer) = stream.split();
        let pinger = Pinger::default();

        let write_loop = async {
            let mut outbound = Outbound::new(authenticator);
            loop {
                let messages = queue.take_batch(MAX_MESSAGES_PER_WRITE, self.delay);
                if pinger.start_if_due() {
                    outbound.push_frame(&[]); // an empty frame is a ping
                } else if messages.is_empty() {
                    queue.wait_for_messages(self.delay).await;
                    continue;
                }

                for message in &messages {
                    outbound.push_encoded(message);
                }
                outbound.write_to(&mut writer).await?;
            }
        };

        select! {
            result = write_loop => result,
            () = self.wait_until_tls_works(), if is_plaintext_fallback => {
                Err(ReadError::Protocol("reconnecting to switch to TLS".into()))
            }
            result = self.receive_heartbeats(&mut reader, inbound, &pinger) => result,
            never = pinger.run(|| queue.wake()) => match never {},
            () = self.context.wait_for_removal(self.peer) => {
                Err(ReadError::Protocol("expected after a membership change".into()))
            }
        }
    }

    /// Reads the peer's heartbeats and pongs until they stop. Reading detects a closed connection immediately, whereas
    /// writing would detect it only after losing a message.
    async fn receive_heartbeats(
        &self,
        reader: &mut &Stream,
        mut inbound: Inbound,
        pinger: &Pinger,
    ) -> Result<Infallible, ReadError> {
        loop {
            while let Some(mut payload) = inbound.next_payload()? {
                // A payload is empty, or holds the peer's *past* (a summary of what it has stored). The past may be
                // followed by a pong and the duration of the peer's last disk sync.
                if payload.is_empty() {
                    continue;
                }
                let invalid_payload_error =
                    |_| ReadError::Protocol("the peer sent an unexpected message in place of a heartbeat".into());
                self.context
                    .pasts
                    .record_peer_past(self.peer, decode_first(&mut payload).map_err(invalid_payload_error)?);

                if payload.is_empty() {
                    continue;
                }
                let (pong, last_sync) = decode(payload).map_err(invalid_payload_error)?;
                if let Some(delay) = pinger.on_pong(&pong, last_sync, self.delay) {
                    self.context.stats.adaptive_timeouts().measured(self.peer, Some(delay));
                }
            }

            let timeout_error = |_| {
                io::Error::new(io::ErrorKind::TimedOut, format!("the peer sent nothing for {:?}", self.silence_timeout))
            };
            timeout(self.silence_timeout, inbound.read_from(reader)).await.map_err(timeout_error)??;
        }
    }
}

/// The failures that have been logged since the link was last connected. Repeated failures are logged only at the debug
/// level.
#[derive(Default)]
struct LoggedFailures {
    has_failed: bool,
    reasons: BTreeSet<String>,
}

impl LoggedFailures {
    /// Records a failure, and returns whether it is the first one.
    fn record_first_failure(&mut self) -> bool {
        !std::mem::replace(&mut self.has_failed, true)
    }

    /// Records `reason`, and returns whether it is new and should be logged. The number of distinct reasons is limited
    /// because the peer controls the text.
    fn record_new_reason(&mut self, reason: &str) -> bool {
        self.reasons.len() < MAX_LOGGED_REASONS && self.reasons.insert(reason.to_owned())
    }
}

/// How often a node sends a heartbeat on each incoming connection from a peer.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// A peer that stays silent for this long is considered unreachable. It spans several [heartbeats](HEARTBEAT_INTERVAL)
/// to allow for a slow peer. Once a network outage ends, no link remains unusable for much longer than this.
pub(crate) const SILENCE_TIMEOUT: Duration = Duration::from_secs(4);
/// The kernel accepts more data for a connection only while it holds fewer unsent bytes than this. Data in flight
/// doesn't count, so the limit doesn't slow down a connection with high latency and high bandwidth.
#[cfg(any(target_os = "android", target_os = "linux"))]
const MAX_UNSENT_BYTES: u32 = 64 << 10;
/// The maximum number of messages that are taken from the queue for one write.
const MAX_MESSAGES_PER_WRITE: usize = 64;
/// The timeout for resolving the peer's host name. Name servers can take several seconds to respond.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for a single TCP connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for the handshake. It is longer than the peer's own timeout, so that the peer can report a timeout
/// first.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a link that has fallen back to plaintext tries TLS again.
const TLS_RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// The maximum number of distinct reasons that are logged as warnings.
const MAX_LOGGED_REASONS: usize = 16;
/// A connection that lasts longer than this resets the backoff.
const STABLE_CONNECTION_THRESHOLD: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_is_logged_once_up_to_a_limit() {
        let mut logged = LoggedFailures::default();
        assert!(logged.record_first_failure() && !logged.record_first_failure());
        assert!(logged.record_new_reason("a") && logged.record_new_reason("b") && !logged.record_new_reason("a"));
        assert_eq!((0..100).filter(|n| logged.record_new_reason(&n.to_string())).count(), MAX_LOGGED_REASONS - 2);
    }
}
