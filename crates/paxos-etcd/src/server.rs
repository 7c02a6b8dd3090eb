//! The port for clients. One thread serves all connections, so that clients cannot take all processors. A second one
//! answers the handshakes of TLS, so that new clients do not delay the connected ones.

use std::{
    any::Any,
    fmt::Display,
    future::poll_fn,
    io::{self, ErrorKind},
    net::{self, SocketAddr},
    pin::pin,
    sync::{Arc, Mutex, atomic::Ordering::Relaxed},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use h2::Reason;
use paxos_node::HttpTls;
use paxos_server::etcd::{Port, Running, Stop};
use socket2::{SockRef, TcpKeepalive};
use tokio::{
    io::AsyncReadExt as _,
    net::{TcpListener, TcpStream},
    runtime::{Builder, Handle},
    select,
    sync::{oneshot, watch},
    task::yield_now,
    time::{sleep, timeout},
};
use tracing::{info, warn};

use crate::{
    clock, compactor, grpc,
    limits::{self, Account, BACKLOG, HANDSHAKE, PROBES},
    members,
    metrics::Monitor,
    node::{Node, PAUSE},
    pages,
    shared::{Shared, Stage},
    stages,
    wire::{HTTP2, Io, Wire},
};

/// A running server. Dropping it lets the open calls end, and closes the port.
struct Serving(watch::Sender<bool>, Vec<JoinHandle<()>>);

impl Drop for Serving {
    fn drop(&mut self) {
        self.0.send_replace(true);
        self.1.drain(..).for_each(|thread| drop(thread.join())); // a panic was logged when it happened
    }
}

struct Server {
    monitor: Arc<Monitor>,
    tls: Option<(HttpTls, Handle)>,
    stopped: watch::Receiver<bool>,
    /// When the current second of the log has begun, and the connections that were closed in it.
    logged: Mutex<(Instant, usize)>,
}

pub(crate) fn start(running: Running, port: Port) -> anyhow::Result<Box<dyn Any>> {
    let (id, address, connections) = (running.id, running.listen, limits::connections());
    let listener = net::TcpListener::bind(address).map_err(|error| {
        let advice = "Specify another address with --listen-clients";
        io::Error::new(error.kind(), format!("cannot serve clients at {address}: {error}. {advice}"))
    })?;
    listener.set_nonblocking(true)?;
    SockRef::from(&listener).listen(BACKLOG)?;
    // The thread of the process wakes the calls that have an answer. If they run before the tasks of the connections,
    // one write to a connection contains many answers. By default, each answer would be a write of its own.
    let runtime = Builder::new_current_thread().global_queue_interval(1).enable_all().build()?;
    let listener = runtime.block_on(async { TcpListener::from_std(listener) })?;
    let (stop, stopped) = watch::channel(false);
    let (mut serving, mut tls) = (Serving(stop, Vec::new()), None);
    if let Some(files) = port.tls.clone() {
        let (runtime, mut stopped) = (Builder::new_current_thread().enable_time().build()?, stopped.clone());
        runtime.spawn(files.clone().watch(id));
        tls = Some((files, runtime.handle().clone()));
        let run = move || _ = runtime.block_on(stopped.changed());
        serving.1.push(thread::Builder::new().name(format!("{id} tls")).spawn(run)?);
    }
    let shared = Arc::new(Shared::new(running, port));
    clock::start(&shared)?;
    runtime.spawn(members::introduce(Node::new(Arc::clone(&shared), false)));
    if let Some(retention) = shared.port.retention() {
        runtime.spawn(compactor::run(Node::new(Arc::clone(&shared), false), retention));
    }
    info!(
        target: "paxos::node", node = %id, %address, connections, tls = tls.is_some(),
        "listening for etcd clients, with a limit of {connections} connections"
    );
    let before_stop = shared.port.before_stop();
    let monitor = Monitor::new(Arc::clone(&shared), runtime.handle().clone());
    runtime.spawn(stages::follow_space(Arc::clone(&shared)));
    runtime.spawn(stages::open(shared));
    let server = Arc::new(Server { monitor, tls, stopped, logged: Mutex::new((Instant::now(), 0)) });
    let run = move || runtime.block_on(server.run(listener, connections, before_stop));
    serving.1.push(thread::Builder::new().name(format!("{id} grpc")).spawn(run)?);
    Ok(Box::new(serving))
}

impl Server {
    async fn run(self: Arc<Self>, listener: TcpListener, limit: usize, before_stop: oneshot::Receiver<Stop>) {
        let accepting = tokio::spawn(Arc::clone(&self).accept(listener, limit));
        let mut stopped = self.stopped.clone();
        let stop = select! {
            _ = stopped.changed() => None, // an error also means that the node has stopped
            Ok(stop) = before_stop => Some(stop),
        };
        // The port is closed first, so that a client that is sent away cannot connect again.
        accepting.abort();
        let _ = accepting.await;
        stages::leave(&self.monitor, || *self.stopped.borrow()).await;
        drop(stop);
        let _ = stopped.wait_for(|stopped| *stopped).await;
        stages::close(&self.monitor).await;
    }

    async fn accept(self: Arc<Self>, listener: TcpListener, limit: usize) {
        loop {
            for _ in 0..ACCEPTED_AT_ONCE {
                match listener.accept().await {
                    Ok((_, from)) if limit <= self.monitor.usage.connections.load(Relaxed) => {
                        self.log(from, format_args!("the node has reached its limit of {limit} client connections"));
                    }
                    Ok((socket, from)) => {
                        tokio::spawn(Arc::clone(&self).serve(socket, from, Account::open(&self.monitor.usage)));
                    }
                    Err(error) => {
                        self.log("unknown", error);
                        sleep(PAUSE).await; // most likely, no file descriptors are left
                    }
                }
            }
            yield_now().await;
        }
    }

    async fn serve(self: Arc<Self>, socket: TcpStream, from: SocketAddr, account: Arc<Account>) {
        use ErrorKind::{BrokenPipe, ConnectionReset, NotConnected, UnexpectedEof};
        if let Err(error) = self.connection(socket, &account).await
            && !matches!(error.kind(), BrokenPipe | ConnectionReset | NotConnected | UnexpectedEof)
            && self.monitor.shared.stage() < Stage::Leaving
        {
            self.log(from, error);
        }
    }

    async fn connection(&self, socket: TcpStream, account: &Arc<Account>) -> io::Result<()> {
        socket.set_nodelay(true)?;
        SockRef::from(&socket).set_tcp_keepalive(&TcpKeepalive::new().with_time(PROBES))?;
        let mut io: Box<dyn Io> = match &self.tls {
            Some((tls, thread)) => Box::new(thread.spawn(in_time(tls.clone().accept(socket))).await??),
            None => Box::new(socket),
        };
        let mut first = [0; 4];
        in_time(io.read_exact(&mut first)).await?;
        match &first {
            HTTP2 => {
                let (wire, shared) = (Wire::new(io, account.charge(0)), &self.monitor.shared);
                // A probe sends its request without waiting for the settings of the server. To hold it back helps no
                // client.
                select! {
                    biased;
                    () = shared.reaches(Stage::Serving) => {}
                    sent = wire.first_request() => sent?,
                }
                let mut calls = Box::pin(self.calls(wire.clone(), account));
                let ended = poll_fn(|cx| {
                    let ended = calls.as_mut().poll(cx);
                    if ended.is_pending() {
                        wire.end_turn(cx)?;
                    }
                    ended
                })
                .await;
                if ended.is_ok() && (Stage::Leaving..Stage::Closed).contains(&shared.stage()) {
                    wire.linger().await;
                }
                limits::turn_to_end().await;
                ended
            }
            [22, 3, ..] => Err(io::Error::other("the client uses TLS, but this node was started without --cert-file")),
            _ => Box::pin(in_time(pages::http1(&self.monitor, io, first.into()))).await,
        }
    }

    async fn calls(&self, wire: Wire, account: &Arc<Account>) -> io::Result<()> {
        let shared = &self.monitor.shared;
        if Stage::Leaving <= shared.stage() {
            return Err(ErrorKind::NotConnected.into()); // without settings, the client takes another node
        }
        let mut connection = in_time(async { limits::http2().handshake(wire).await.map_err(cause) }).await?;
        let (mut next_stage, mut stage) = (pin!(shared.reaches(Stage::Leaving)), Stage::Serving);
        loop {
            select! {
                biased;
                next = connection.accept() => match next.transpose().map_err(cause)? {
                    Some((_, mut out)) if stage != Stage::Serving && Stage::Refusing <= shared.stage() => {
                        out.send_reset(Reason::REFUSED_STREAM);
                    }
                    Some((request, out)) if grpc::is_call(&request) => grpc::begin(&self.monitor, account, request, out),
                    Some((request, out)) => pages::http2(&self.monitor, account, &request, out),
                    None => return Ok(()),
                },
                () = &mut next_stage, if stage != Stage::Closed => if stage == Stage::Serving {
                    stage = Stage::Leaving;
                    next_stage.set(shared.reaches(Stage::Closed));
                    connection.graceful_shutdown();
                } else {
                    // An idle client may read nothing before its next call. This GOAWAY tells it that the call was not
                    // taken.
                    stage = Stage::Closed;
                    connection.abrupt_shutdown(Reason::NO_ERROR);
                },
            }
        }
    }

    /// Reports a connection that this node closes. A flood of connections must not fill the disk, so the log can leave
    /// some out. `total` counts all.
    fn log(&self, client: impl Display, why: impl Display) {
        let (node, total) = (self.monitor.shared.running.id, self.monitor.closed.fetch_add(1, Relaxed) + 1);
        let (since, lines) =
            &mut *self.logged.lock().expect("the lock is never poisoned, because a panic stops the node");
        if Duration::from_secs(1) <= since.elapsed() {
            (*since, *lines) = (Instant::now(), 0);
        }
        *lines += 1;
        if *lines <= LINES_PER_SECOND {
            warn!(target: "paxos::node", %node, %client, %why, total, "closed a client connection");
        }
    }
}

async fn in_time<T>(step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let late = |_| io::Error::other(format!("the client did not send a complete first message within {HANDSHAKE:?}"));
    timeout(HANDSHAKE, step).await.map_err(late)?
}

fn cause(error: h2::Error) -> io::Error {
    let kind = if error.is_remote() { ErrorKind::ConnectionReset } else { ErrorKind::InvalidData };
    io::Error::new(error.get_io().map_or(kind, io::Error::kind), error)
}

/// After this many new connections, the open ones get their turn.
const ACCEPTED_AT_ONCE: usize = 32;
const LINES_PER_SECOND: usize = 10;
