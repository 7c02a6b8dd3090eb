//! The way from a call of gRPC to the process of the node, and back.
//!
//! If the future of a request is dropped, its caller has gone, and the request is withdrawn.

mod ranges;

use std::{
    future::pending,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::{Duration, UNIX_EPOCH},
};

use paxos_coordination::{
    Call, Error, Kind, MAX_CALL, MAX_REQUEST, Member, Request, Restore, Store, Stream,
    api::{
        CompactionRequest, Done, Empty, Header, LeaseResponse, MemberListResponse, RangeRequest, ResponseHeader,
        StatusResponse, Watch, WatchRequest,
    },
    decode, withdrawal,
};
use paxos_kv::{Ask, Reply};
use paxos_node::AskError;
use paxos_process::NodeId;
use prost::{Message, bytes::Bytes};
use tokio::{
    select,
    time::{Instant, sleep, sleep_until},
};

use crate::{
    shared::{Shared, Stage},
    status::{Cause, Code, Status},
};

/// The node, for one call.
#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) shared: Arc<Shared>,
    /// Whether the client prefers an error to waiting for a leader.
    needs_leader: bool,
    /// The number of the client's connection.
    connection: u32,
}

impl Node {
    pub(crate) const fn new(shared: Arc<Shared>, needs_leader: bool) -> Self {
        Self { shared, needs_leader, connection: 0 }
    }

    /// The same node for a call on this connection.
    pub(crate) fn on(self, connection: u32) -> Self {
        Self { connection, ..self }
    }

    /// Sends a request at once, and returns a future with the reply.
    pub(crate) fn ask(&self, ask: Ask) -> impl Future<Output = Result<Reply, Status>> + use<> {
        let asked = (self.shared.running.ask)(ask).map_err(|error| match error {
            AskError::Busy => status(Error::TooManyRequests),
            AskError::TooLong | AskError::Unwritable(_) => status(Error::TooLarge),
        });
        async { asked?.await.map_err(|_| Status::from(Cause::Stopped)) }
    }

    /// Sends a request at once, and returns a future with its response. The header lacks the IDs: see
    /// [`sign`](Self::sign).
    pub(crate) fn call<T: Message + Default>(&self, call: Call) -> impl Future<Output = Result<T, Status>> + use<T> {
        let request = Request { call: Some(call), ..self.request() };
        let reply = self.while_awaited(request.id, self.ask(request.ask()));
        async { decode(&reply.await?).map_err(status) }
    }

    /// Withdraws the request with this ID if the returned future is dropped before `reply` is ready.
    fn while_awaited<F: Future>(&self, id: u64, reply: F) -> impl Future<Output = F::Output> + use<F> {
        let awaited = Awaited(Some(self.clone()), id);
        async move {
            let reply = reply.await;
            awaited.end();
            reply
        }
    }

    /// Tells the process that the caller of the request with this ID has gone.
    pub(crate) fn withdraw(&self, id: u64) {
        self.tell(withdrawal(id));
    }

    /// Waits until the process has taken all earlier requests, unless it has no room for another one.
    pub(crate) async fn flush(&self) {
        let _ = self.ask(withdrawal(self.next_id())).await; // no request has this ID
    }

    /// Sends a request at once, and repeats it in a task of its own while the node is busy.
    fn tell(&self, ask: Ask) {
        // Without a runtime, the node has stopped.
        let _ = tokio::runtime::Handle::try_current().map(|runtime| runtime.spawn(self.repeat::<Empty>(ask)));
    }

    /// Like [`call`](Self::call), with the message of a client, which only the process decodes.
    pub(crate) async fn pass<T: Message + Default>(&self, kind: Kind, message: &[u8]) -> Result<T, Status> {
        if MAX_CALL < message.len() {
            return Err(status(Error::TooLarge));
        }
        let request = self.request();
        let attempt = || self.while_awaited(request.id, self.ask(request.ask_with(kind, message)));
        let mut answer = decode(&attempt().await?);
        // Far below this length, the refusal is for the ranges of a transaction.
        if matches!(answer, Err(Error::TooLarge)) && MAX_REQUEST / 2 < message.len() {
            Box::pin(self.all_updated()).await?;
            answer = decode(&attempt().await?);
        }
        answer.map_err(status)
    }

    /// Fails if a member cannot read a long write. Waits a moment for nodes that are just starting.
    async fn all_updated(&self) -> Result<(), Status> {
        let end = Instant::now() + STARTING;
        loop {
            self.catch_up().await?;
            let Reply::Members(report) = self.ask(Ask::Members).await? else { return Err(status(Error::Unreadable)) };
            let MemberListResponse { members, .. } = self.call(Call::Published(Empty {})).await?;
            let is_old = |node: &NodeId| !members.iter().any(|it| it.id == u64::from(node.0) && it.is_updated());
            let old: Vec<_> = report.configuration.nodes().iter().filter(is_old).map(|it| it.to_string()).collect();
            let Some((last, others)) = old.split_last() else { return Ok(()) };
            if end <= Instant::now() {
                let old = if others.is_empty() { last.clone() } else { format!("{} and {last}", others.join(", ")) };
                return Err(Status::invalid_argument(format!(
                    "{}: the limit is {MAX_REQUEST} bytes until all members have been upgraded. Start the newest \
                     paxos-etcd on {old}, or use `etcdctl member remove`",
                    Error::TooLarge
                ))
                .because(Cause::Refused(Error::TooLarge)));
            }
            sleep(PAUSE).await;
        }
    }

    /// Adds the IDs of the cluster and of this member to a header.
    pub(crate) fn sign(&self, header: &mut Header) {
        let (cluster_id, member_id) = (self.shared.cluster_id, self.shared.running.id.0.into());
        *header = Some(ResponseHeader { cluster_id, member_id, ..header.take().unwrap_or_default() });
    }

    pub(crate) async fn status(&self) -> Result<StatusResponse, Status> {
        self.call(Call::Status(Empty {})).await
    }

    /// Like [`call`](Self::call), but waits while the node is busy. A client does not reopen its stream after such an
    /// error.
    pub(crate) fn insist<T: Message + Default>(&self, call: Call) -> impl Future<Output = Result<T, Status>> + use<T> {
        self.repeat(Request { call: Some(call), ..self.request() }.ask())
    }

    /// Renews a lease like [`insist`](Self::insist), with the message of a client.
    pub(crate) fn renew(&self, message: &[u8]) -> impl Future<Output = Result<LeaseResponse, Status>> + use<> {
        let request = self.request();
        self.while_awaited(request.id, self.repeat(request.ask_with(Kind::KeepAlive, message)))
    }

    /// Sends a request at once, and again while the node is busy.
    pub(crate) fn repeat<T: Message + Default>(&self, ask: Ask) -> impl Future<Output = Result<T, Status>> + use<T> {
        // The pause counts from the attempt, so that requests that were refused together do not wait one after the
        // other.
        let (node, mut attempt, mut sent) = (self.clone(), self.ask(ask.clone()), Instant::now());
        async move {
            for _ in 0..LOOKS {
                match attempt.await.and_then(|reply| decode(&reply).map_err(status)) {
                    Err(status) if status.code() == Code::ResourceExhausted => sleep_until(sent + PAUSE).await,
                    answer => return answer,
                }
                (attempt, sent) = (node.ask(ask.clone()), Instant::now());
            }
            Err(status(Error::TimedOut))
        }
    }

    /// Waits until this node has applied everything that was answered before this call.
    pub(crate) async fn catch_up(&self) -> Result<(), Status> {
        let read = RangeRequest { key: Bytes::from_static(&[0]), count_only: true, ..Default::default() };
        match self.insist::<Done>(Call::Range(read.clone())).await {
            Err(refusal) if refusal.is(Error::NoLeader) => {
                Box::pin(self.end_restore()).await?;
                self.insist(Call::Range(read)).await?
            }
            answer => answer?,
        };
        self.shared.has_caught_up.store(true, Relaxed);
        Ok(())
    }

    /// Opens a store that was restored before the nodes ran. Fails while a backup is being loaded.
    async fn end_restore(&self) -> Result<(), Status> {
        match self.status().await?.errors.last().map(String::as_str) {
            Some(Restore::STARTING) => {
                let end = Restore::PREPARED.end(UNIX_EPOCH.elapsed().unwrap_or_default());
                self.shared.running.client.execute(end).await.map(drop).map_err(|_| status(Error::TimedOut))
            }
            Some(Restore::LOADING) => Err(Cause::Restoring.into()),
            _ => Ok(()),
        }
    }

    /// Whether this node has caught up since it has started.
    pub(crate) fn has_caught_up(&self) -> bool {
        self.shared.has_caught_up.load(Relaxed)
    }

    /// A node that has just started can be far behind. A new watch would then report old changes.
    pub(crate) async fn caught_up_once(&self) -> Result<(), Status> {
        if self.has_caught_up() { Ok(()) } else { Box::pin(self.catch_up()).await }
    }

    /// Whether the node answers this request for a range from the data that it has, although it has not caught up.
    pub(crate) async fn reads_alone(&self, range: &Bytes) -> bool {
        Stage::Starting < self.shared.stage()
            && read::<RangeRequest>(range.clone()).is_ok_and(|range| range.serializable)
            && self.status().await.is_ok_and(|now| 0 < now.raft_applied_index)
    }

    /// Waits until a stream must end: when the node stops, or is not ready for a client that needs a leader.
    pub(crate) async fn interruption(&self) -> Status {
        select! {
            () = self.shared.reaches(Stage::Leaving) => Cause::Stopped.into(),
            status = self.unready() => status,
        }
    }

    /// Refuses a client that needs a leader if the node is not ready. Clients go to another node only after this error.
    pub(crate) fn check_ready(&self) -> Result<(), Status> {
        if self.needs_leader && self.shared.obstacle().is_some() { Err(status(Error::NoLeader)) } else { Ok(()) }
    }

    /// Waits until [`check_ready`](Self::check_ready) fails.
    pub(crate) async fn unready(&self) -> Status {
        if !self.needs_leader {
            return pending().await;
        }
        self.shared.unready.notified().await;
        status(Error::NoLeader)
    }

    /// With `physical`, also waits until the memory is free.
    pub(crate) async fn compact(&self, request: CompactionRequest) -> Result<Done, Status> {
        let done = self.call(Call::Compact(request.clone())).await?;
        if request.physical {
            self.until_freed(request.revision).await?;
        }
        Ok(done)
    }

    /// The store frees its memory by itself after a compaction. So this only waits, and the next write finds the room.
    pub(crate) async fn defragment(&self) -> Result<(), Status> {
        let caught_up = Self::new(Arc::clone(&self.shared), true).catch_up().await;
        let compacted = self.shared.port.look(|member: &Member| member.store().compacted()).await;
        let compacted = compacted.ok_or_else(|| status(Error::TooManyRequests))?;
        match caught_up {
            // As in etcd, the call needs no leader, unless something is left to free.
            Err(refusal) if refusal.is(Error::NoLeader) && compacted <= self.status().await?.freed => Ok(()),
            Err(refusal) => Err(refusal),
            Ok(()) => self.until_freed(compacted).await,
        }
    }

    async fn until_freed(&self, revision: i64) -> Result<(), Status> {
        for _ in 0..LOOKS {
            if revision <= self.status().await?.freed {
                return Ok(());
            }
            sleep(PAUSE).await;
        }
        Err(status(Error::TimedOut))
    }

    /// Opens a stream of watches.
    pub(crate) async fn watches(&self) -> Result<Watches, Status> {
        let stream = u64::from(self.connection) << 32 | u64::from(self.shared.next_stream.fetch_add(1, Relaxed));
        let watches = Watches { node: self.clone(), stream };
        watches.request(None).await?;
        Ok(watches)
    }

    /// The next request, still without its call.
    pub(crate) fn request(&self) -> Request {
        Request { call: None, id: self.next_id(), needs_leader: self.needs_leader }
    }

    fn next_id(&self) -> u64 {
        self.shared.next.fetch_add(1, Relaxed)
    }
}

/// A request with this ID that has no reply yet. Dropping it withdraws the request.
struct Awaited(Option<Node>, u64);

impl Awaited {
    fn end(mut self) {
        self.0 = None;
    }
}

impl Drop for Awaited {
    fn drop(&mut self) {
        self.0.iter().for_each(|node| node.withdraw(self.1));
    }
}

/// A stream of watches in the process. Dropping it ends them.
pub(crate) struct Watches {
    pub(crate) node: Node,
    stream: u64,
}

impl Watches {
    pub(crate) async fn request(&self, request: Option<Watch>) -> Result<(), Status> {
        let call = Call::Watch(Stream { stream: self.stream, request: Some(WatchRequest { request }) });
        self.node.insist::<Empty>(call).await.map(drop)
    }

    /// Waits for the next responses, as [`paxos_coordination::Events`]. If the future is dropped, they are lost.
    pub(crate) fn next<T: Message + Default>(&self) -> impl Future<Output = Result<T, Status>> + use<T> {
        self.node.insist(Call::Poll(Stream { stream: self.stream, request: None }))
    }
}

impl Drop for Watches {
    fn drop(&mut self) {
        let close = Call::Close(Stream { stream: self.stream, request: None });
        self.node.tell(Request::new(self.node.next_id(), close).ask());
    }
}

/// Decodes the request of a client.
pub(crate) fn read<T: Message + Default>(bytes: Bytes) -> Result<T, Status> {
    if MAX_CALL < bytes.len() {
        return Err(status(Error::TooLarge));
    }
    T::decode(bytes).map_err(|error| Status::invalid_argument(format!("cannot decode the request: {error}")))
}

/// The answer of a copy of the store to a call that only reads.
pub(crate) fn answer_of<T: Message + Default>(store: &Store, call: &Call) -> Result<T, Status> {
    let answer = Bytes::from(store.read(call).map_err(status)?);
    T::decode(answer).map_err(|_| status(Error::Unreadable))
}

pub(crate) fn status(error: Error) -> Status {
    Cause::Refused(error).into()
}

/// The pause between two looks at the node, and how often to look: for a minute.
pub(crate) const PAUSE: Duration = Duration::from_millis(20);
const LOOKS: usize = 3_000;
/// How long a node that has just started may need to publish that it is updated.
const STARTING: Duration = Duration::from_millis(500);
