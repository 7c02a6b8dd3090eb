//! Accepts incoming connections from peers and clients.
//!
//! The node trusts nothing from a *caller*, the side that opened a connection, until it has checked the caller's
//! `Hello` and, if there is a key, its proof. Limits still apply after the handshake: frames have a maximum length, and
//! the node holds at most one incoming frame and one buffer per connection. A message that cannot be decoded closes its
//! connection. A rejected caller is sent the reason.
//!
//! A connection that hasn't finished its handshake costs about 2 KiB, or more with TLS, and is closed after a few
//! seconds. The number of such connections is limited. At the limit, each new connection evicts the oldest one, so a
//! caller that finishes its handshake promptly can still connect. Rejections are logged only a few times a minute.

use std::{
    collections::{BTreeMap, VecDeque},
    convert::Infallible,
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use paxos_process::{NodeId, NodeSet, Past};
use tokio::{
    net::{TcpListener, TcpStream},
    select,
    sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot},
    task::yield_now,
    time::{MissedTickBehavior, interval, sleep, sleep_until, timeout_at},
};
use tracing::{debug, info, warn};

use crate::{
    Key,
    clients::ClientTimeouts,
    link::{
        Channel, HEARTBEAT_INTERVAL, Hello, NodeContext, Outbound, PAST_REPORT_INTERVAL, Pong, ReadError, Role, Stream,
        is_tls_error,
    },
};

mod connection_limits;
mod log_limit;
mod recipient;

use connection_limits::ConnectionLimits;
use log_limit::LogRateLimiter;
pub(crate) use recipient::Recipient;
use recipient::{DeliveryOutcome, MessageSummary};

/// Accepts connections and passes their messages and requests to the process.
pub(crate) struct Listener {
    context: NodeContext,
    /// The peers that this node had at startup.
    initial_peers: NodeSet,
    /// The process's mailbox, to which messages and requests are delivered.
    recipient: Arc<dyn Recipient>,
    client_timeouts: ClientTimeouts,
    /// How often to send a heartbeat to each peer.
    heartbeat_interval: Duration,
    /// The artificial delay that this node adds to its messages. Peers include it in the round-trip times that they
    /// measure.
    message_delay: Duration,
    /// The connections that haven't finished their handshake, by number and oldest first. Dropping a sender closes its
    /// connection.
    pending_handshakes: Mutex<VecDeque<(u64, oneshot::Sender<Infallible>)>>,
    limits: ConnectionLimits,
    client_permits: Arc<Semaphore>,
    /// Operators, which only query the node itself, have their own permits so that they can connect even when there are
    /// too many clients.
    operator_permits: Arc<Semaphore>,
    /// The number to assign to the next connection.
    next_connection: AtomicU64,
    /// Each peer's current incoming connection, which closes when its sender is dropped. A new connection replaces the
    /// old one, which is usually broken.
    peer_connections: Mutex<BTreeMap<NodeId, oneshot::Sender<Infallible>>>,
    log_limiter: LogRateLimiter,
}

/// A caller that has passed the handshake's checks.
struct AdmittedCaller {
    hello: Hello,
    /// Counts a client or an operator towards its connection limit. Peers don't need a permit.
    permit: Option<OwnedSemaphorePermit>,
}

impl Listener {
    /// Creates a listener. Unless `keeps_file_limit` is set, this raises the program's open-file limit if necessary.
    pub(crate) fn new(
        context: NodeContext,
        initial_peers: NodeSet,
        recipient: Arc<dyn Recipient>,
        keeps_file_limit: bool,
    ) -> Self {
        let limits = ConnectionLimits::for_node(initial_peers.len(), keeps_file_limit);
        Self {
            context,
            initial_peers,
            recipient,
            client_timeouts: ClientTimeouts::default(),
            heartbeat_interval: HEARTBEAT_INTERVAL,
            message_delay: Duration::ZERO,
            pending_handshakes: Mutex::default(),
            client_permits: Arc::new(Semaphore::new(limits.clients)),
            operator_permits: Arc::new(Semaphore::new(limits.operators)),
            limits,
            next_connection: AtomicU64::new(0),
            peer_connections: Mutex::default(),
            log_limiter: LogRateLimiter::new(Instant::now()),
        }
    }

    pub(crate) fn with_message_delay(self, message_delay: Duration) -> Self {
        Self { message_delay, ..self }
    }

    /// Accepts connections until the node stops.
    pub(crate) async fn run(self: Arc<Self>, listener: TcpListener) {
        loop {
            match listener.accept().await {
                Ok((stream, remote_address)) => {
                    tokio::spawn(Arc::clone(&self).handle_connection(stream, remote_address));
                    // Let the new task run before accepting again, because it evicts the oldest pending handshake if
                    // there are too many. Otherwise a burst of connections could use up all file descriptors.
                    yield_now().await;
                }
                Err(error) => {
                    // The node is most likely out of file descriptors, so an immediate retry would fail too.
                    if let Some(suppressed) = self.log_limiter.allow(Instant::now()) {
                        let note = suppression_note(suppressed);
                        warn!(
                            node = %self.context.identity.node, %error, untold = suppressed,
                            "cannot accept a connection{note}"
                        );
                    }
                    sleep(ACCEPT_BACKOFF).await;
                }
            }
        }
    }

    /// Handles one incoming connection: performs the handshake, serves the caller, and logs why the connection closed.
    async fn handle_connection(self: Arc<Self>, stream: TcpStream, from: SocketAddr) {
        let node = self.context.identity.node;
        let stats = &self.context.stats;
        let connection = self.next_connection.fetch_add(1, Ordering::Relaxed);

        let evicted = self.register_handshake(connection);
        let eviction_reason = "the handshake hadn't finished, and the node needed room for newer connections";
        let handshake_result = select! {
            result = self.handshake(stream) => result,
            _ = evicted => Err(ReadError::Protocol(eviction_reason.into())),
        };
        self.pending_handshakes.lock().expect("the lock is never poisoned").retain(|(other, _)| *other != connection);

        let is_admitted = handshake_result.is_ok();
        let is_plaintext = handshake_result.as_ref().is_ok_and(|(_, channel)| !channel.stream.is_encrypted);
        if is_plaintext {
            self.record_plaintext_caller(from);
        }

        let result = match handshake_result {
            Ok((AdmittedCaller { hello: Hello { role: Role::Peer { id, membership, .. }, .. }, .. }, channel)) => {
                let (_follower_guard, hold_until) = self.context.leases.register_peer(connection, &membership);
                self.receive_messages(id, channel, hold_until).await
            }
            Ok((AdmittedCaller { hello: Hello { role, .. }, permit: _permit }, channel)) => {
                let is_operator = role == Role::Operator;
                self.recipient.serve_client(stats, connection, is_operator, channel, self.client_timeouts).await
            }
            Err(error) => Err(error),
        };
        stats.lock().plaintext_open -= u64::from(is_plaintext);

        match result {
            Ok(()) | Err(ReadError::Closed) => debug!(%node, %from, "a connection has ended"),
            Err(error @ ReadError::Io(_)) => debug!(%node, %from, %error, "a connection has ended"),
            Err(error @ (ReadError::Protocol(_) | ReadError::RejectedByPeer(_))) => {
                stats.lock().strangers_refused += u64::from(!is_admitted);
                let reason = error.to_string();
                let now = Instant::now();
                // TLS errors have their own log limit, so that one machine's problem can't hide another's.
                let suppressed = if is_tls_error(&reason) {
                    self.log_limiter.allow_once(from.ip(), reason, now)
                } else {
                    self.log_limiter.allow(now)
                };
                match suppressed {
                    Some(count) => {
                        let note = suppression_note(count);
                        warn!(%node, %from, %error, untold = count, "closed an incoming connection{note}");
                    }
                    None => debug!(%node, %from, %error, "closed an incoming connection"),
                }
            }
        }
    }

    /// Counts a plaintext connection, and logs it if this node has TLS enabled. While a cluster is switching to TLS,
    /// its operator needs to find the callers that don't use it yet.
    fn record_plaintext_caller(&self, from: SocketAddr) {
        self.context.stats.lock().plaintext_open += 1;
        self.context.stats.lock().plaintext_accepted += 1;
        if self.context.key.as_ref().and_then(Key::tls).is_some()
            && self.log_limiter.allow_once(from.ip(), String::new(), Instant::now()).is_some()
        {
            info!(target: "paxos::link", node = %self.context.identity.node, %from, "accepted a caller without TLS");
        }
    }

    /// Registers a connection that hasn't finished its handshake, evicting the oldest one if there are too many. The
    /// returned receiver resolves when this connection is evicted in turn.
    fn register_handshake(&self, connection: u64) -> oneshot::Receiver<Infallible> {
        let (keep_open, evicted) = oneshot::channel();
        let mut pending = self.pending_handshakes.lock().expect("the lock is never poisoned");
        if pending.len() >= self.limits.handshakes {
            pending.pop_front();
        }
        pending.push_back((connection, keep_open));
        evicted
    }

    /// Performs the handshake with a caller. A rejected caller is sent the reason.
    async fn handshake(&self, stream: TcpStream) -> Result<(AdmittedCaller, Channel<Stream>), ReadError> {
        stream.set_nodelay(true)?;
        let deadline = (Instant::now() + HANDSHAKE_TIMEOUT).into();
        let timeout_error =
            |_| ReadError::Protocol(format!("the handshake did not finish within {HANDSHAKE_TIMEOUT:?}"));
        let (stream, permission) =
            timeout_at(deadline, Stream::accept(stream, self.context.key.as_ref())).await.map_err(timeout_error)??;
        let mut channel = Channel::new(stream);

        let admit = |hello: &Hello| {
            permission.check_role(hello)?;
            self.admit(hello)
        };
        let handshake = async {
            permission.check_may_connect()?;
            channel.accept_handshake(&self.context, admit).await
        };
        let admission = timeout_at(deadline, handshake).await.map_err(timeout_error)?;

        if let Err(ReadError::Protocol(reason)) = &admission {
            channel.reject(reason).await;
        }
        Ok((admission?, channel))
    }

    /// Checks that the caller belongs to this cluster and, if it is a peer, that it still has the same data as before.
    /// Acquires a connection permit for a client or an operator.
    fn admit(&self, hello: &Hello) -> Result<AdmittedCaller, ReadError> {
        self.context.admit_caller(hello, self.initial_peers)?;
        let permit = match hello.role {
            Role::Peer { .. } => None,
            Role::Client => Some(self.acquire_permit(&self.client_permits, self.limits.clients, "clients")?),
            Role::Operator => Some(self.acquire_permit(&self.operator_permits, self.limits.operators, "operators")?),
        };
        Ok(AdmittedCaller { hello: hello.clone(), permit })
    }

    /// Takes one of `permits`, or fails with a rejection that mentions the `limit`.
    fn acquire_permit(
        &self,
        permits: &Arc<Semaphore>,
        limit: usize,
        role_plural: &str,
    ) -> Result<OwnedSemaphorePermit, ReadError> {
        let node = self.context.identity.node;
        let limit_error =
            |_| ReadError::Protocol(format!("{node} already has {limit} {role_plural}, which is the limit"));
        Arc::clone(permits).try_acquire_owned().map_err(limit_error)
    }

    /// Passes a peer's messages to the process until the peer disconnects, opens another connection or is removed from
    /// the cluster. Meanwhile, sends heartbeats so that the peer can detect a broken connection.
    ///
    /// No messages are read before `hold_until`.
    async fn receive_messages(
        &self,
        peer: NodeId,
        channel: Channel<Stream>,
        hold_until: Option<Instant>,
    ) -> Result<(), ReadError> {
        let (keep_open, replaced) = oneshot::channel();
        self.peer_connections.lock().expect("the lock is never poisoned").insert(peer, keep_open);
        let node = self.context.identity.node;
        let stats = &self.context.stats;
        info!(target: "paxos::link", %node, from = %peer, "a peer has connected");

        let Channel { mut stream, mut inbound, authenticator, .. } = channel;
        let (mut reader, mut writer) = stream.split();
        let ping_received = Notify::new();
        let heartbeats = self.send_heartbeats(&ping_received, &mut writer, Outbound::new(authenticator));

        let on_received = |MessageSummary { count, bytes, past }| {
            self.context.pasts.record_peer_past(peer, past);
            stats.update_peer(peer, |counts| {
                counts.received += count;
                counts.bytes_received += bytes as u64;
            });
        };
        let receiving = async {
            if let Some(hold_until) = hold_until {
                sleep_until(hold_until.into()).await;
            }
            loop {
                let DeliveryOutcome { has_ping, dropped } =
                    self.recipient.deliver_messages(peer, &mut inbound, &on_received)?;
                if has_ping {
                    ping_received.notify_one();
                }
                if dropped > 0 {
                    stats.lock().dropped += dropped;
                    debug!(
                        %node, from = %peer, count = dropped,
                        "dropped incoming messages because this node can't keep up"
                    );
                }
                inbound.read_from(&mut reader).await?;
            }
        };

        let result = select! {
            result = receiving => result,
            result = heartbeats => result,
            _ = replaced => return Ok(()),
            () = self.context.wait_for_removal(peer) => return Ok(()),
        };
        self.recipient.peer_disconnected(peer);
        result
    }

    /// Sends heartbeats and replies to pings until the connection breaks. When this node's [`Past`] (the summary of
    /// what it has stored) grows, an extra heartbeat reports it promptly.
    async fn send_heartbeats(
        &self,
        ping_received: &Notify,
        writer: &mut &Stream,
        mut outbound: Outbound,
    ) -> Result<(), ReadError> {
        let mut reported_past = Past::NONE;
        let mut ticker = interval(self.heartbeat_interval);
        ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            select! {
                _ = ticker.tick() => outbound.push_frame(&[]),
                () = sleep(PAST_REPORT_INTERVAL) => {} // check below whether the past has grown
                () = ping_received.notified() => {
                    let pong = Pong { sync: self.context.stats.adaptive_timeouts().sync(), delay: self.message_delay };
                    let last_sync = self.context.stats.last_sync();
                    outbound.push(&(Past::NONE, pong, last_sync)).expect("a pong fits into a frame");
                    outbound.write_to(writer).await?; // flush now, because a `Past` must not share the pong's frame
                }
            }

            let past = self.context.pasts.lock().proved_past();
            if past != reported_past {
                reported_past = past;
                outbound.push(&past).expect("a `Past` fits into a frame");
            }
            outbound.write_to(writer).await?;
        }
    }
}

/// How long a caller has to finish its handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait after failing to accept a connection.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(20);

/// Returns the suffix that explains the `untold` field of a rate-limited warning, or nothing if `count` is zero.
const fn suppression_note(count: u64) -> &'static str {
    if count == 0 { "" } else { " (`untold` counts the earlier warnings that were suppressed)" }
}

#[cfg(test)]
mod tests;
