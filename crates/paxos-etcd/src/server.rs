//! The server on the client port. A single thread serves all connections, so that clients can't take up every CPU. A
//! second thread handles TLS handshakes, so that new clients don't delay those that are already connected.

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
use paxos_server::etcd::{Running, Stop};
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
    clock, compactor, endpoints, grpc,
    limits::{self, ConnectionAccount, HANDSHAKE_TIMEOUT, LISTEN_BACKLOG, TCP_KEEPALIVE_DELAY},
    members,
    metrics::Monitor,
    node::{NodeHandle, POLL_INTERVAL},
    shared::{SharedState, Stage},
    stages,
    transport::{HTTP2_PREFIX, Io, Transport},
};

/// A handle to a running server. Dropping it lets the open calls finish and closes the port.
struct ServerHandle {
    stop_signal: watch::Sender<bool>,
    threads: Vec<JoinHandle<()>>,
}

impl Drop for ServerHandle {
    fn drop(&mut self) {
        self.stop_signal.send_replace(true);
        for thread in self.threads.drain(..) {
            let _ = thread.join(); // any panic was logged when it happened
        }
    }
}

/// The state that the tasks of all connections share.
struct Server {
    monitor: Arc<Monitor>,
    /// The TLS configuration and the runtime that performs the handshakes, if TLS is enabled.
    tls: Option<(HttpTls, Handle)>,
    /// Becomes true when the node has stopped.
    stopped: watch::Receiver<bool>,
    log_window: Mutex<LogWindow>,
}

/// The current one-second window for rate-limiting the log.
struct LogWindow {
    start: Instant,
    /// The number of connections that have been closed in this window.
    closed_count: usize,
}

/// Opens the client port and starts the server's threads and background tasks. The server stops when the returned value
/// is dropped.
pub(crate) fn start(running: Running) -> anyhow::Result<Box<dyn Any>> {
    let id = running.id;
    let address = running.listen;
    let connections = limits::raise_connection_limit();

    let listener = net::TcpListener::bind(address).map_err(|error| {
        let advice = "Specify another address with --listen-clients";
        io::Error::new(error.kind(), format!("cannot serve clients at {address}: {error}. {advice}"))
    })?;
    listener.set_nonblocking(true)?;
    SockRef::from(&listener).listen(LISTEN_BACKLOG)?;

    // The process's thread wakes the calls whose responses are ready. Running those calls before the connection tasks
    // lets one socket write carry many responses. With the default setting, each response would need its own write.
    let runtime = Builder::new_current_thread().global_queue_interval(1).enable_all().build()?;
    let listener = runtime.block_on(async { TcpListener::from_std(listener) })?;

    let (stop_signal, stopped) = watch::channel(false);
    let mut handle = ServerHandle { stop_signal, threads: Vec::new() };

    let mut tls = None;
    if let Some(tls_files) = running.tls.clone() {
        let tls_runtime = Builder::new_current_thread().enable_time().build()?;
        let mut stopped = stopped.clone();
        tls_runtime.spawn(tls_files.clone().watch(id));
        tls = Some((tls_files, tls_runtime.handle().clone()));
        let run_until_stopped = move || _ = tls_runtime.block_on(stopped.changed());
        handle.threads.push(thread::Builder::new().name(format!("{id} tls")).spawn(run_until_stopped)?);
    }

    let shared = Arc::new(SharedState::new(running));
    clock::start(&shared)?;
    runtime.spawn(members::publish_and_promote(NodeHandle::waiting_for_leader(&shared)));
    if let Some(retention) = shared.running.retention() {
        runtime.spawn(compactor::run(NodeHandle::waiting_for_leader(&shared), retention));
    }

    info!(
        target: "paxos::node", node = %id, %address, connections, tls = tls.is_some(),
        "listening for etcd clients, with a limit of {connections} connections"
    );

    let stop_request = shared.running.before_stop();
    let monitor = Monitor::new(Arc::clone(&shared), runtime.handle().clone());
    runtime.spawn(stages::monitor_free_space(Arc::clone(&shared)));
    runtime.spawn(stages::open_port(shared));

    let log_window = Mutex::new(LogWindow { start: Instant::now(), closed_count: 0 });
    let server = Arc::new(Server { monitor, tls, stopped, log_window });
    let run = move || runtime.block_on(server.run(listener, connections, stop_request));
    handle.threads.push(thread::Builder::new().name(format!("{id} grpc")).spawn(run)?);
    Ok(Box::new(handle))
}

impl Server {
    /// Accepts connections until the node is asked to stop or has stopped, and then shuts down gracefully.
    async fn run(
        self: Arc<Self>,
        listener: TcpListener,
        max_connections: usize,
        stop_request: oneshot::Receiver<Stop>,
    ) {
        let accept_task = tokio::spawn(Arc::clone(&self).accept_connections(listener, max_connections));
        let mut stopped = self.stopped.clone();
        let stop_guard = select! {
            _ = stopped.changed() => None, // an error also means that the node has stopped
            Ok(stop) = stop_request => Some(stop),
        };

        // Close the port first, so that a client that is told to go away can't reconnect.
        accept_task.abort();
        let _ = accept_task.await;
        stages::drain(&self.monitor, || *self.stopped.borrow()).await;

        // The node keeps running until this guard is dropped.
        drop(stop_guard);
        let _ = stopped.wait_for(|stopped| *stopped).await;
        stages::close_connections(&self.monitor).await;
    }

    /// Accepts connections forever, and closes those that exceed `max_connections`.
    async fn accept_connections(self: Arc<Self>, listener: TcpListener, max_connections: usize) {
        loop {
            for _ in 0..MAX_ACCEPTS_PER_TURN {
                match listener.accept().await {
                    Ok((_, client_address)) if self.monitor.usage.connections.load(Relaxed) >= max_connections => {
                        self.log_closed_connection(
                            client_address,
                            format_args!("the node has reached its limit of {max_connections} client connections"),
                        );
                    }
                    Ok((socket, client_address)) => {
                        let account = ConnectionAccount::open(&self.monitor.usage);
                        tokio::spawn(Arc::clone(&self).serve_and_log(socket, client_address, account));
                    }
                    Err(error) => {
                        self.log_closed_connection("unknown", error);
                        sleep(POLL_INTERVAL).await; // most likely, there are no file descriptors left
                    }
                }
            }
            yield_now().await;
        }
    }

    /// Serves a connection, and logs any error other than an ordinary disconnect.
    async fn serve_and_log(
        self: Arc<Self>,
        socket: TcpStream,
        client_address: SocketAddr,
        account: Arc<ConnectionAccount>,
    ) {
        use ErrorKind::{BrokenPipe, ConnectionReset, NotConnected, UnexpectedEof};
        if let Err(error) = self.serve_connection(socket, &account).await
            && !matches!(error.kind(), BrokenPipe | ConnectionReset | NotConnected | UnexpectedEof)
            && self.monitor.shared.stage() < Stage::Draining
        {
            self.log_closed_connection(client_address, error);
        }
    }

    /// Performs the TLS handshake if there is one, detects the protocol from the first bytes, and serves the
    /// connection.
    async fn serve_connection(&self, socket: TcpStream, account: &Arc<ConnectionAccount>) -> io::Result<()> {
        socket.set_nodelay(true)?;
        SockRef::from(&socket).set_tcp_keepalive(&TcpKeepalive::new().with_time(TCP_KEEPALIVE_DELAY))?;

        let mut io: Box<dyn Io> = match &self.tls {
            Some((tls, tls_runtime)) => {
                Box::new(tls_runtime.spawn(with_handshake_timeout(tls.clone().accept(socket))).await??)
            }
            None => Box::new(socket),
        };

        let mut first_bytes = [0; 4];
        with_handshake_timeout(io.read_exact(&mut first_bytes)).await?;
        match &first_bytes {
            HTTP2_PREFIX => {
                let transport = Transport::new(io, account.charge(0));
                let shared = &self.monitor.shared;
                // Hold back the server's SETTINGS frame while the node is starting, so that gRPC clients use another
                // node. A health probe sends its request without waiting for that frame, though, and is served
                // immediately.
                select! {
                    biased;
                    () = shared.wait_for_stage(Stage::Serving) => {}
                    result = transport.wait_for_first_request() => result?,
                }

                // Whenever h2 has nothing more to do, send what it has written.
                let mut calls = Box::pin(self.accept_calls(transport.clone(), account));
                let result = poll_fn(|cx| {
                    let poll = calls.as_mut().poll(cx);
                    if poll.is_pending() {
                        transport.end_turn(cx)?;
                    }
                    poll
                })
                .await;

                // During a graceful shutdown, let the client close the connection, so that it gets the last responses.
                if result.is_ok() && (Stage::Draining..Stage::Closed).contains(&shared.stage()) {
                    transport.linger().await;
                }
                limits::throttle_teardown().await;
                result
            }
            // The start of a TLS handshake record.
            [22, 3, ..] => Err(io::Error::other("the client uses TLS, but this node was started without --cert-file")),
            _ => Box::pin(with_handshake_timeout(endpoints::serve_http1(&self.monitor, io, first_bytes.into()))).await,
        }
    }

    /// Performs the HTTP/2 handshake, and then starts a task for each request until the connection ends.
    async fn accept_calls(&self, transport: Transport, account: &Arc<ConnectionAccount>) -> io::Result<()> {
        let shared = &self.monitor.shared;
        if shared.stage() >= Stage::Draining {
            return Err(ErrorKind::NotConnected.into()); // without settings, the client tries another node
        }

        let mut connection =
            with_handshake_timeout(async { limits::http2_builder().handshake(transport).await.map_err(to_io_error) })
                .await?;

        // The connection follows the port's shutdown in two steps, and `stage` is how far it has got. `Draining` sends
        // a graceful GOAWAY, and `Closed` ends the connection.
        let mut next_stage = pin!(shared.wait_for_stage(Stage::Draining));
        let mut stage = Stage::Serving;
        loop {
            select! {
                biased;
                incoming = connection.accept() => match incoming.transpose().map_err(to_io_error)? {
                    Some((_, mut responder)) if stage != Stage::Serving && shared.stage() >= Stage::Rejecting => {
                        responder.send_reset(Reason::REFUSED_STREAM);
                    }
                    Some((request, responder)) if grpc::is_grpc_call(&request) => {
                        grpc::spawn_call(&self.monitor, account, request, responder);
                    }
                    Some((request, responder)) => {
                        endpoints::serve_http2(&self.monitor, account, &request, responder);
                    }
                    None => return Ok(()),
                },
                () = &mut next_stage, if stage != Stage::Closed => if stage == Stage::Serving {
                    stage = Stage::Draining;
                    next_stage.set(shared.wait_for_stage(Stage::Closed));
                    connection.graceful_shutdown();
                } else {
                    // An idle client may not read anything until its next call. This GOAWAY tells it that the server
                    // never accepted that call.
                    stage = Stage::Closed;
                    connection.abrupt_shutdown(Reason::NO_ERROR);
                },
            }
        }
    }

    /// Counts and logs a connection that this node closes. Logging is rate-limited so that a flood of connections can't
    /// fill the disk, but the `total` field counts all of them.
    fn log_closed_connection(&self, client: impl Display, reason: impl Display) {
        let node = self.monitor.shared.running.id;
        let total = self.monitor.closed_connections.fetch_add(1, Relaxed) + 1;

        let mut window = self.log_window.lock().expect("the lock is never poisoned, because a panic stops the node");
        if window.start.elapsed() >= Duration::from_secs(1) {
            *window = LogWindow { start: Instant::now(), closed_count: 0 };
        }

        window.closed_count += 1;
        if window.closed_count <= MAX_LOG_LINES_PER_SECOND {
            warn!(target: "paxos::node", %node, %client, why = %reason, total, "closed a client connection");
        }
    }
}

/// Awaits one step of a handshake, and fails if it takes longer than [`HANDSHAKE_TIMEOUT`].
async fn with_handshake_timeout<T>(step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let timeout_error =
        |_| io::Error::other(format!("the client did not send a complete first message within {HANDSHAKE_TIMEOUT:?}"));
    timeout(HANDSHAKE_TIMEOUT, step).await.map_err(timeout_error)?
}

/// Converts an h2 error to an I/O error. An error that the client has sent counts as a connection reset.
fn to_io_error(error: h2::Error) -> io::Error {
    let kind = if error.is_remote() { ErrorKind::ConnectionReset } else { ErrorKind::InvalidData };
    io::Error::new(error.get_io().map_or(kind, io::Error::kind), error)
}

/// After accepting this many connections in a row, the server gives the open ones a turn.
const MAX_ACCEPTS_PER_TURN: usize = 32;
const MAX_LOG_LINES_PER_SECOND: usize = 10;
