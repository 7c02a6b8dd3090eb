//! Incoming connections of peers and clients.
//!
//! The node trusts no data before it has checked the hello of the caller, and the proof if there is a key. After that,
//! limits still apply. A frame has a maximum length, and the node stores at most one incoming frame and one buffer for
//! each connection. A message that cannot be decoded closes its connection. A refused caller gets the reason.
//!
//! A connection that has not finished its handshake costs about 2 KiB, or more with TLS, and is closed after a few
//! seconds. The number of such connections is limited: at the limit, each new connection closes the oldest one. So a
//! caller that finishes its handshake at once can still connect. Refusals are logged only a few times a minute.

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
    clients::TimeLimits,
    link::{
        Channel, HEARTBEAT_INTERVAL, Hello, NodeContext, Outbound, PAST_REPORT_INTERVAL, Pong, ReadError, Role, Stream,
        is_tls_error,
    },
};

mod log_limit;
mod places;
mod recipient;

use log_limit::LogRateLimiter;
use places::Places;
pub(crate) use recipient::Recipient;
use recipient::{Heard, Passed};

/// Accepts connections, and passes their messages and requests to the process.
pub(crate) struct Listener {
    own: NodeContext,
    peers: NodeSet,
    process: Arc<dyn Recipient>,
    limits: TimeLimits,
    /// The time between two heartbeats to a peer.
    heartbeat: Duration,
    /// The time by which this node delays its messages. It belongs to the round trip that a peer measures.
    delay: Duration,
    /// Connections that have not finished their handshake, the oldest one first. Dropping the sender closes the
    /// connection.
    unfinished: Mutex<VecDeque<(u64, oneshot::Sender<Infallible>)>>,
    places: Places,
    clients: Arc<Semaphore>,
    /// The permits for operators. They are separate from those for clients, so an operator can connect when there are
    /// too many clients.
    operators: Arc<Semaphore>,
    /// The number of the next connection.
    connections: AtomicU64,
    /// The incoming connection of each peer. A new connection replaces the old one, which is usually broken.
    from_peers: Mutex<BTreeMap<NodeId, oneshot::Sender<Infallible>>>,
    log_limit: LogRateLimiter,
}

/// The role of a caller that has finished the handshake. For a client or an operator, also the permit for its
/// connection.
type Admitted = (Hello, Option<OwnedSemaphorePermit>);

impl Listener {
    pub(crate) fn new(own: NodeContext, peers: NodeSet, process: Arc<dyn Recipient>, keeps_file_limit: bool) -> Self {
        let places = Places::of_node(peers.len(), keeps_file_limit);
        Self {
            own,
            peers,
            process,
            limits: TimeLimits::default(),
            heartbeat: HEARTBEAT_INTERVAL,
            delay: Duration::ZERO,
            unfinished: Mutex::default(),
            clients: Arc::new(Semaphore::new(places.clients)),
            operators: Arc::new(Semaphore::new(places.operators)),
            places,
            connections: AtomicU64::new(0),
            from_peers: Mutex::default(),
            log_limit: LogRateLimiter::new(Instant::now()),
        }
    }

    pub(crate) fn delaying(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    /// Accepts connections until the node ends.
    pub(crate) async fn run(self: Arc<Self>, listener: TcpListener) {
        loop {
            match listener.accept().await {
                Ok((stream, from)) => {
                    tokio::spawn(Arc::clone(&self).receive(stream, from));
                    // The new task closes the oldest unfinished connection if there are too many. It must run before
                    // the next connection is accepted. Otherwise, connections that arrive together could use up all
                    // file descriptors.
                    yield_now().await;
                }
                Err(error) => {
                    // Most likely, no file descriptors are left. Another attempt at once would fail too.
                    if let Some(untold) = self.log_limit.next(Instant::now()) {
                        let more = unlogged(untold);
                        warn!(node = %self.own.identity.node, %error, untold, "cannot accept a connection{more}");
                    }
                    sleep(PAUSE).await;
                }
            }
        }
    }

    async fn receive(self: Arc<Self>, stream: TcpStream, from: SocketAddr) {
        let node = self.own.identity.node;
        let stats = &self.own.stats;
        let connection = self.connections.fetch_add(1, Ordering::Relaxed);
        let evicted = self.enter(connection);
        let crowded = "the handshake hadn't finished, and the node needed room for newer connections";
        let accepted = select! {
            accepted = self.accept(stream) => accepted,
            _ = evicted => Err(ReadError::Protocol(crowded.into())),
        };
        self.unfinished.lock().expect("the lock is never poisoned").retain(|(other, _)| *other != connection);
        let is_admitted = accepted.is_ok();
        let is_plaintext = accepted.as_ref().is_ok_and(|(_, channel)| !channel.stream.is_encrypted);
        if is_plaintext {
            self.count_plaintext(from);
        }
        let ended = match accepted {
            Ok(((Hello { role: Role::Peer { id, membership, .. }, fields, .. }, _), channel)) => {
                let (_limits_leases, longer_leases_end) = self.own.leases.connected(connection, &membership);
                let reads_last_sync = fields.is_some_and(|fields| fields.wants_last_sync());
                self.receive_messages(id, reads_last_sync, channel, longer_leases_end).await
            }
            Ok(((Hello { role, .. }, _place), channel)) => {
                self.process.serve(stats, connection, role == Role::Operator, channel, self.limits).await
            }
            Err(error) => Err(error),
        };
        stats.lock().plaintext_open -= u64::from(is_plaintext);
        match ended {
            Ok(()) | Err(ReadError::Closed) => debug!(%node, %from, "a connection has ended"),
            Err(error @ ReadError::Io(_)) => debug!(%node, %from, %error, "a connection has ended"),
            Err(error @ (ReadError::Protocol(_) | ReadError::RejectedByPeer(_))) => {
                stats.lock().strangers_refused += u64::from(!is_admitted);
                let reason = error.to_string();
                let now = Instant::now();
                let untold = if is_tls_error(&reason) {
                    self.log_limit.once(from.ip(), reason, now)
                } else {
                    self.log_limit.next(now)
                };
                match untold {
                    Some(untold) => {
                        let more = unlogged(untold);
                        warn!(%node, %from, %error, untold, "closed an incoming connection{more}");
                    }
                    None => debug!(%node, %from, %error, "closed an incoming connection"),
                }
            }
        }
    }

    /// While a cluster turns TLS on, its operator must find the callers that still lack it.
    fn count_plaintext(&self, from: SocketAddr) {
        self.own.stats.lock().plaintext_open += 1;
        self.own.stats.lock().plaintext_accepted += 1;
        if self.own.key.as_ref().and_then(Key::tls).is_some()
            && self.log_limit.once(from.ip(), String::new(), Instant::now()).is_some()
        {
            info!(target: "paxos::link", node = %self.own.identity.node, %from, "accepted a caller without TLS");
        }
    }

    /// Registers a connection that has not finished its handshake. If there are too many, the oldest one is closed. The
    /// returned receiver reports when this connection must be closed.
    fn enter(&self, connection: u64) -> oneshot::Receiver<Infallible> {
        let (place, evicted) = oneshot::channel();
        let mut unfinished = self.unfinished.lock().expect("the lock is never poisoned");
        if self.places.unfinished <= unfinished.len() {
            unfinished.pop_front();
        }
        unfinished.push_back((connection, place));
        evicted
    }

    /// Carries out the handshake with a caller. A refused caller gets the reason.
    async fn accept(&self, stream: TcpStream) -> Result<(Admitted, Channel<Stream>), ReadError> {
        stream.set_nodelay(true)?;
        let deadline = (Instant::now() + HANDSHAKE).into();
        let late = |_| ReadError::Protocol(format!("the handshake did not finish within {HANDSHAKE:?}"));
        let (stream, rights) =
            timeout_at(deadline, Stream::accept(stream, self.own.key.as_ref())).await.map_err(late)??;
        let mut channel = Channel::new(stream);
        let admit = |hello: &Hello| {
            rights.check_role(hello)?;
            self.admit(hello)
        };
        let accepting = async {
            rights.check_may_connect()?;
            channel.accept_handshake(&self.own, admit).await
        };
        let accepted = timeout_at(deadline, accepting).await.map_err(late)?;
        if let Err(ReadError::Protocol(reason)) = &accepted {
            channel.reject(reason).await;
        }
        Ok((accepted?, channel))
    }

    /// Checks that the caller belongs to this cluster, and that a peer has the same data as before. Takes a permit for
    /// a client or an operator.
    fn admit(&self, hello: &Hello) -> Result<Admitted, ReadError> {
        self.own.admit_caller(hello, self.peers)?;
        let place = match hello.role {
            Role::Peer { .. } => None,
            Role::Client => Some(self.place(&self.clients, self.places.clients, "clients")?),
            Role::Operator => Some(self.place(&self.operators, self.places.operators, "operators")?),
        };
        Ok((hello.clone(), place))
    }

    fn place(&self, of: &Arc<Semaphore>, most: usize, roles: &str) -> Result<OwnedSemaphorePermit, ReadError> {
        let node = self.own.identity.node;
        let full = |_| ReadError::Protocol(format!("{node} already has {most} {roles}, which is the limit"));
        Arc::clone(of).try_acquire_owned().map_err(full)
    }

    /// Passes the messages of a peer to the process, until the peer disconnects or opens another connection. Meanwhile,
    /// this node sends heartbeats, so that the peer can detect a broken connection. The messages wait until `begin`.
    async fn receive_messages(
        &self,
        peer: NodeId,
        reads_last_sync: bool,
        channel: Channel<Stream>,
        begin: Option<Instant>,
    ) -> Result<(), ReadError> {
        let (current, replaced) = oneshot::channel();
        self.from_peers.lock().expect("the lock is never poisoned").insert(peer, current);
        let node = self.own.identity.node;
        let stats = &self.own.stats;
        info!(target: "paxos::link", %node, from = %peer, "a peer has connected");
        let Channel { mut stream, mut inbound, authenticator: seal, .. } = channel;
        let (mut reader, mut writer) = stream.split();
        let pinged = Notify::new();
        let heartbeats = self.send_heartbeats(peer, reads_last_sync, &pinged, &mut writer, Outbound::new(seal));
        let heard = |Heard { count, bytes, past }| {
            self.own.pasts.record_peer_past(peer, past);
            stats.peer(peer, |counts| {
                counts.received += count;
                counts.bytes_received += bytes as u64;
            });
        };
        let receiving = async {
            if let Some(begin) = begin {
                sleep_until(begin.into()).await;
            }
            loop {
                let Passed { has_ping, dropped } = self.process.pass_messages(peer, &mut inbound, &heard)?;
                if has_ping {
                    pinged.notify_one();
                }
                if 0 < dropped {
                    stats.lock().dropped += dropped;
                    debug!(
                        %node, from = %peer, count = dropped,
                        "dropped incoming messages because this node can't keep up"
                    );
                }
                inbound.read_from(&mut reader).await?;
            }
        };
        let end = select! {
            end = receiving => end,
            end = heartbeats => end,
            _ = replaced => return Ok(()),
            () = self.own.wait_until_must_disconnect(peer) => return Ok(()),
        };
        self.process.closed(peer);
        end
    }

    /// Sends heartbeats until the connection breaks. When the past of this node grows, a heartbeat reports it soon.
    async fn send_heartbeats(
        &self,
        peer: NodeId,
        reads_last_sync: bool,
        pinged: &Notify,
        writer: &mut &Stream,
        mut out: Outbound,
    ) -> Result<(), ReadError> {
        let is_read = self.own.pasts.lock().is_read_by(peer);
        let mut reported = Past::NONE;
        let mut next = interval(self.heartbeat);
        next.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            select! {
                _ = next.tick() => out.push_frame(&[]),
                () = sleep(PAST_REPORT_INTERVAL), if is_read => {}
                () = pinged.notified() => {
                    let pong = Pong { sync: self.own.stats.pace().sync(), delay: self.delay };
                    let pushed = if reads_last_sync {
                        out.push(&(Past::NONE, pong, self.own.stats.last_sync()))
                    } else {
                        out.push(&(Past::NONE, pong))
                    };
                    pushed.expect("a pong fits into a frame");
                    out.write_to(writer).await?; // a past must not share its frame
                }
            }
            let proved = self.own.pasts.lock().proved();
            if is_read && std::mem::replace(&mut reported, proved) != proved {
                out.push(&proved).expect("a `Past` fits into a frame");
            }
            out.write_to(writer).await?;
        }
    }
}

/// Time limit for the handshake.
const HANDSHAKE: Duration = Duration::from_secs(5);
/// The delay after a failed attempt to accept a connection.
const PAUSE: Duration = Duration::from_millis(20);

/// The words that explain the `untold` field of a rate-limited warning, unless its count is zero.
const fn unlogged(count: u64) -> &'static str {
    if count == 0 { "" } else { " (`untold` counts the earlier warnings that were suppressed)" }
}

#[cfg(test)]
mod tests;
