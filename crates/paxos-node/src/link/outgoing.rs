//! Outgoing connections: one to each peer, kept open until the node ends or the peer is removed.
//!
//! A link does not guarantee delivery. Messages are lost when the connection breaks. Paxos is safe even then, and a
//! process sends its messages again when a timer fires.
//!
//! A connection can be broken without an error. If the network fails or the peer loses power, no packet comes back, and
//! TCP retries for many minutes, at growing intervals. After the repair, such a link could stay unusable for as long as
//! the failure lasted. So the peer sends a heartbeat [every second](HEARTBEAT). A link that receives nothing for [a few
//! seconds](SILENCE) closes its connection and opens a new one.
//!
//! A heartbeat must not wait behind old values that the peer has missed. So the system may hold only a little data that
//! it has [not sent yet](UNSENT), and all other messages wait in the queue, where a heartbeat passes them.
//!
//! If the peer refuses a connection, one of the two nodes usually has wrong settings. Both nodes log the reason.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    io,
    net::SocketAddr,
    sync::{Arc, atomic::Ordering::Relaxed},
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
    error::ReadError,
    frames::{Inbound, Outbound},
    handshake::{Caller, Channel},
    hello::{Fields, Role, is_older},
    hosts::host,
    key::Key,
    outbox::Queue,
    own::Own,
    ping::Pings,
    roster::Roster,
    stream::Stream,
    tls::is_about_tls,
};
use crate::store::Identity;

/// The settings of one link.
pub(crate) struct Link {
    pub(crate) own: Own,
    pub(crate) peer: NodeId,
    pub(crate) address: Address,
    /// The time by which each message is delayed, to simulate a slow network.
    pub(crate) delay: Duration,
    /// How long the peer may send nothing. This is [`SILENCE`], except in tests.
    pub(crate) silence: Duration,
    pub(crate) seed: u64,
}

impl Link {
    /// Runs a link to each peer of `roster`, also to those that are added later. `link` creates its settings.
    pub(crate) async fn run_all(
        roster: Roster,
        mut queues: BTreeMap<NodeId, Arc<Queue>>,
        link: impl Fn(NodeId, Address) -> Self,
    ) -> Infallible {
        let mut linked = NodeSet::EMPTY;
        loop {
            for peer in roster.more_than(linked).await {
                linked.insert(peer);
                let (Some(queue), Some(address)) = (queues.remove(&peer), roster.address(peer)) else { continue };
                let (link, roster) = (link(peer, address), roster.clone());
                let stats = link.own.stats.clone();
                stats.lock().peers.entry(peer).or_default();
                tokio::spawn(async move {
                    select! {
                        _ = link.run(Arc::clone(&queue)) => {}
                        () = roster.gone(peer) => queue.connected(false),
                    }
                    stats.lock().peers.remove(&peer);
                });
            }
        }
    }

    /// Connects, sends the messages of `queue`, and connects again after each failure.
    pub(crate) async fn run(mut self, queue: Arc<Queue>) -> Infallible {
        let mut backoff = Backoff::new(self.seed ^ u64::from(self.peer.0));
        let (id, peer) = (self.own.identity.node, self.peer);
        let mut logged = Logged::default();
        loop {
            let roster = self.own.roster.as_ref();
            self.address = roster.and_then(|roster| roster.address(peer)).unwrap_or(self.address);
            let unconfirmed = roster.filter(|roster| !roster.snapshot().presence().is_confirmed);
            let address = &self.address;
            match self.connect().await {
                Ok((channel, knows_joined)) => {
                    let since = Instant::now();
                    logged = Logged::default();
                    let tls = channel.stream.is_encrypted.then_some(true);
                    info!(target: "paxos::link", node = %id, to = %peer, tls, "connected to a peer");
                    queue.knows_joined.store(knows_joined, Relaxed);
                    self.own.stats.peer(peer, |counts| {
                        (counts.connected, counts.encrypted) = (true, channel.stream.is_encrypted);
                        counts.connections += 1;
                    });
                    queue.connected(true);
                    let missed = async {
                        unconfirmed?.until_missed_by(peer).await;
                        Some(())
                    };
                    let Err(error) = select! {
                        end = self.send(channel, &queue) => end,
                        Some(()) = missed => Err(ReadError::Wrong("the peer needs this node's new address".into())),
                    };
                    queue.connected(false);
                    queue.knows_joined.store(false, Relaxed); // it can return with an earlier version
                    self.own.stats.peer(peer, |counts| counts.connected = false);
                    info!(target: "paxos::link", node = %id, to = %peer, %error, "disconnected from a peer");
                    // A peer that closes a connection at once will probably do it again, so the next attempt must wait.
                    if since.elapsed() > STEADY {
                        backoff.reset();
                    }
                }
                Err(ReadError::Wrong(reason)) if logged.is_new_reason(&reason) => {
                    warn!(
                        target: "paxos::link", node = %id, to = %peer, %address, ?reason,
                        "the handshake with the peer failed"
                    );
                }
                Err(ReadError::Wrong(reason)) => {
                    debug!(
                        target: "paxos::link", node = %id, to = %peer, ?reason,
                        "the handshake with the peer failed again"
                    );
                }
                Err(error) if logged.is_first_failure() => {
                    info!(
                        target: "paxos::link", node = %id, to = %peer, %address, %error,
                        "cannot reach a peer and will keep trying"
                    );
                }
                Err(error) => {
                    debug!(target: "paxos::link", node = %id, to = %peer, %error, "still not connected");
                }
            }
            sleep(backoff.next()).await;
        }
    }

    /// Opens a connection that the peer accepts. Also returns whether the peer knows joined messages.
    pub(crate) async fn connect(&self) -> Result<(Channel<Stream>, bool), ReadError> {
        let key = self.own.key.as_ref();
        let reason = match self.connect_with(key).await {
            Err(ReadError::Wrong(reason)) => reason,
            other => return other,
        };
        let Some(plain) = Key::fallback(key, &reason) else { return Err(ReadError::Wrong(reason)) };
        match self.connect_with(Some(&plain)).await {
            Err(ReadError::Wrong(second)) if is_about_tls(&second) => Err(ReadError::Wrong(reason)),
            other => other.inspect(|_| {
                let (node, to) = (self.own.identity.node, self.peer);
                warn!(target: "paxos::link", %node, %to, ?reason, "TLS failed, so this link is not encrypted");
            }),
        }
    }

    /// Waits until a link without TLS can have it, because a certificate was repaired without a restart.
    async fn until_tls_works(&self) {
        sleep(TLS_AGAIN).await;
        while self.connect_with(self.own.key.as_ref()).await.is_err() {
            sleep(TLS_AGAIN).await;
        }
    }

    async fn connect_with(&self, key: Option<&Key>) -> Result<(Channel<Stream>, bool), ReadError> {
        if !self.own.read(|handshake| handshake.may_call(self.peer)) {
            return Err(io::Error::other(
                "postponed, because a new node first connects to the peers that respond to the leader",
            )
            .into());
        }
        let Some(roster) = self.own.roster.as_ref().filter(|roster| roster.snapshot().knows(self.peer)) else {
            return self.connect_at(&self.address, key).await;
        };
        let mut failed = None;
        for address in roster.snapshot().routes(self.peer) {
            match self.connect_at(&address, key).await {
                Ok(connected) => {
                    roster.modify(|roster| roster.reached(self.peer, address));
                    return Ok(connected);
                }
                Err(ReadError::Io(_)) if failed.is_some() => {}
                Err(failure) => failed = Some(failure),
            }
        }
        Err(failed.unwrap_or_else(|| io::Error::other("the peer's address is unknown").into()))
    }

    async fn connect_at(&self, name: &Address, key: Option<&Key>) -> Result<(Channel<Stream>, bool), ReadError> {
        let mut failed = None;
        for address in name.resolved((Instant::now() + LOOKUP).into_std()).await? {
            match self.introduce(address, &host(&name.to_string()), key).await {
                Ok(connected) => return Ok(connected),
                // Often no program listens at one of several addresses. An earlier error is more useful, so keep that
                // one.
                Err(ReadError::Io(_)) if failed.is_some() => {}
                Err(failure) => failed = Some(failure),
            }
        }
        Err(failed.expect("a host has at least one address"))
    }

    /// Connects in the newest version that both ends understand, and checks that the peer has the same data as before.
    async fn introduce(
        &self,
        address: SocketAddr,
        host: &str,
        key: Option<&Key>,
    ) -> Result<(Channel<Stream>, bool), ReadError> {
        let known = self.own.known.as_ref();
        let fields = Fields::new(&self.own.read(|handshake| handshake.hello(self.peer)));
        let (channel, fields) = match self.greet(address, host, key, Some(fields)).await {
            Err(ReadError::Wrong(reason)) if is_older(&reason) && self.own.versions.may_be_older(self.peer, known) => {
                self.greet(address, host, key, None).await?
            }
            other => other?,
        };
        self.own.admitted(self.peer, fields.as_ref())?;
        Ok((channel, fields.is_some_and(|fields| fields.knows_joined())))
    }

    /// Connects to this address. Also returns the fields of the answer.
    async fn greet(
        &self,
        address: SocketAddr,
        host: &str,
        key: Option<&Key>,
        fields: Option<Fields>,
    ) -> Result<(Channel<Stream>, Option<Fields>), ReadError> {
        let stream = timeout(CONNECT, TcpStream::connect(address)).await.map_err(io::Error::from)??;
        // A connection to a free port of the same machine can connect to itself, if the system selects this port for
        // the caller too (TCP simultaneous open). That is not a peer.
        if stream.local_addr()? == stream.peer_addr()? {
            return Err(io::Error::new(io::ErrorKind::ConnectionRefused, "the socket connected to itself").into());
        }
        stream.set_nodelay(true)?;
        #[cfg(any(target_os = "android", target_os = "linux"))]
        let _ = SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT); // without it, heartbeats are only later
        let Identity { node: id, cluster, membership, protocol } = self.own.identity.clone();
        let role = Role::Peer { id, to: self.peer, membership, protocol };
        let caller = Caller::new(&cluster, key, role, fields)?;
        let stream = timeout(HANDSHAKE, Stream::call(stream, host, key, true)).await.map_err(io::Error::from)??;
        let mut channel = Channel::new(stream);
        let (node, fields) = match timeout(HANDSHAKE, channel.call(&caller)).await.map_err(io::Error::from)? {
            Err(ReadError::RefusedByPeer(reason)) => {
                self.own.step(|handshake| handshake.refused(self.peer, &reason));
                return Err(ReadError::Wrong(reason));
            }
            other => other?,
        };
        if node != self.peer {
            return Err(ReadError::Wrong(format!("expected {} at this address, but found {node}", self.peer)));
        }
        Ok((channel, fields))
    }

    /// Writes the messages of the queue, until the connection breaks or the peer sends nothing for too long.
    async fn send(&self, channel: Channel<Stream>, queue: &Queue) -> Result<Infallible, ReadError> {
        let Channel { mut stream, inbound, seal, .. } = channel;
        let lacks_tls = !stream.is_encrypted && self.own.key.as_ref().and_then(Key::tls).is_some();
        let (mut reader, mut writer) = stream.split();
        let pings = Pings::default();
        let writing = async {
            let mut out = Outbound::new(seal);
            loop {
                let messages = queue.take(MESSAGES, self.delay);
                if pings.begin() {
                    out.push_frame(&[]);
                } else if messages.is_empty() {
                    queue.filled(self.delay).await;
                    continue;
                }
                messages.iter().for_each(|message| out.push_encoded(message));
                out.write_to(&mut writer).await?;
            }
        };
        select! {
            end = writing => end,
            () = self.until_tls_works(), if lacks_tls => Err(ReadError::Wrong("reconnecting to switch to TLS".into())),
            end = self.receive_heartbeats(&mut reader, inbound, &pings) => end,
            never = pings.run(|| queue.wake()) => match never {},
            () = self.own.parted(self.peer) => Err(ReadError::Wrong("expected after a membership change".into())),
        }
    }

    /// Reads the heartbeats of the peer until they stop. If the peer closes the connection, this detects it at once. A
    /// write would detect it only after one message is lost.
    async fn receive_heartbeats(
        &self,
        reader: &mut &Stream,
        mut inbound: Inbound,
        pings: &Pings,
    ) -> Result<Infallible, ReadError> {
        loop {
            while let Some(mut payload) = inbound.payload()? {
                if !payload.is_empty() {
                    let wrong =
                        |_| ReadError::Wrong("the peer sent an unexpected message in place of a heartbeat".into());
                    self.own.pasts.heard(self.peer, decode_first(&mut payload).map_err(wrong)?);
                    if payload.is_empty() {
                        continue;
                    }
                    let pong = decode_first(&mut payload).map_err(wrong)?;
                    let last_sync = if payload.is_empty() { None } else { Some(decode(payload).map_err(wrong)?) };
                    if let Some(delay) = pings.end(&pong, last_sync, self.delay) {
                        self.own.stats.pace().measured(self.peer, Some(delay));
                    }
                }
            }
            let silent =
                |_| io::Error::new(io::ErrorKind::TimedOut, format!("the peer sent nothing for {:?}", self.silence));
            timeout(self.silence, inbound.read_from(reader)).await.map_err(silent)??;
        }
    }
}

/// What was logged since the link was last connected. Repetitions are logged only at the debug level.
#[derive(Default)]
struct Logged {
    failure: bool,
    reasons: BTreeSet<String>,
}

impl Logged {
    fn is_first_failure(&mut self) -> bool {
        !std::mem::replace(&mut self.failure, true)
    }

    /// Whether this reason must be logged. The peer chooses the text, so the number of different reasons is limited.
    fn is_new_reason(&mut self, reason: &str) -> bool {
        self.reasons.len() < REASONS && self.reasons.insert(reason.to_owned())
    }
}

/// The time between two heartbeats that a node sends on each incoming connection of a peer.
pub(crate) const HEARTBEAT: Duration = Duration::from_secs(1);
/// A peer that sends nothing for this time counts as unreachable. This is several times [`HEARTBEAT`], because a peer
/// can be slow. After a network failure ends, no link stays unusable for much longer than this.
pub(crate) const SILENCE: Duration = Duration::from_secs(4);
/// The system accepts more data of a connection only while it has fewer bytes than this that it has not sent yet. Data
/// that is on its way does not count, so a long and fast connection is as fast as without this limit.
#[cfg(any(target_os = "android", target_os = "linux"))]
const UNSENT: u32 = 64 << 10;
/// Maximum number of messages in one write.
const MESSAGES: usize = 64;
/// Time limit for resolving the host name of the peer. Name servers can take several seconds.
const LOOKUP: Duration = Duration::from_secs(10);
/// Time limit for one attempt to connect.
const CONNECT: Duration = Duration::from_secs(2);
/// Time limit for the handshake. It is longer than the time limit of the peer, so that the peer can report a timeout.
const HANDSHAKE: Duration = Duration::from_secs(10);
/// The time between two attempts to replace a link without TLS.
const TLS_AGAIN: Duration = Duration::from_secs(2);
/// Maximum number of different reasons that are logged.
const REASONS: usize = 16;
/// If a connection has lasted longer than this, the next attempt to connect begins with the shortest delay.
const STEADY: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_is_logged_once_and_their_number_is_limited() {
        let mut logged = Logged::default();
        assert!(logged.is_first_failure() && !logged.is_first_failure());
        assert!(logged.is_new_reason("a") && logged.is_new_reason("b") && !logged.is_new_reason("a"));
        assert_eq!((0..100).filter(|n| logged.is_new_reason(&n.to_string())).count(), REASONS - 2);
    }
}
