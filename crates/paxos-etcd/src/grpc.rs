//! The gRPC server. It has one thread, and passes messages as bytes: `routes.rs` knows their types. So the generic code of
//! tonic is compiled once and not for each call, and the project needs no generated code.

use std::{
    any::Any,
    convert::Infallible,
    net::TcpListener,
    sync::Arc,
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::Context as _;
use paxos_server::etcd::Running;
use prost::bytes::{Buf as _, BufMut as _, Bytes};
use tokio::{
    runtime::Builder,
    select,
    sync::{mpsc, watch},
    time::sleep,
};
use tokio_stream::{StreamExt as _, wrappers::ReceiverStream};
use tonic::{
    Request, Response, Status, Streaming,
    body::Body,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    server::Grpc,
    transport::{Server, server::TcpIncoming},
};
use tower::service_fn;
use tracing::{error, info};

use crate::{
    authority::Lenient,
    members,
    node::{Node, Responses, Shared},
    routes,
};

/// A running server. Dropping it lets the open calls end, and closes the port.
struct Serving(watch::Sender<bool>, Option<JoinHandle<()>>);

impl Drop for Serving {
    fn drop(&mut self) {
        self.0.send_replace(true);
        let _ = self.1.take().map(JoinHandle::join); // a panic was logged when it happened
    }
}

pub(crate) fn start(running: Running) -> anyhow::Result<Box<dyn Any>> {
    let (id, address) = (running.id, running.listen);
    let listener = TcpListener::bind(address);
    let listener = listener.with_context(|| format!("cannot serve clients at {address}: use another --clients"))?;
    listener.set_nonblocking(true)?;
    // The thread of the process wakes the calls that have an answer. If they run before the tasks of the connections, one
    // write to a connection contains many answers. By default, each answer would be a write of its own.
    let runtime = Builder::new_current_thread().global_queue_interval(1).enable_all().build()?;
    let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(listener) })?;
    let (stop, mut stopped) = watch::channel(false);
    let shared = Arc::new(Shared::new(running));
    crate::clock::start(&shared)?;
    let serve = async move {
        tokio::spawn(members::introduce(Node::new(Arc::clone(&shared), false)));
        let (mut late, service) = (stopped.clone(), service_fn(move |request| answer(Arc::clone(&shared), request)));
        // The probes end the streams of a client whose machine has gone.
        let incoming = TcpIncoming::from(listener).with_nodelay(Some(true)).with_keepalive(Some(PROBES));
        let incoming = incoming.map(|stream| stream.map(Lenient::new));
        let server = Server::builder().max_concurrent_streams(STREAMS);
        // By default, a connection is closed if its client cancels twenty calls at once.
        let server = server.http2_max_pending_accept_reset_streams(Some(STREAMS as usize));
        select! {
            ended = server.serve_with_incoming_shutdown(service, incoming, async { _ = stopped.changed().await }) => {
                ended.unwrap_or_else(|problem| error!(target: "paxos::node", node = %id, %problem, "serves no clients"));
            }
            () = async { _ = late.changed().await; sleep(LAST_ANSWERS).await } => {}
        }
    };
    let thread = thread::Builder::new().name(format!("{id} grpc")).spawn(move || runtime.block_on(serve))?;
    info!(target: "paxos::node", node = %id, %address, "serves the clients of etcd");
    Ok(Box::new(Serving(stop, Some(thread))))
}

async fn answer(shared: Arc<Shared>, request: http::Request<Body>) -> Result<http::Response<Body>, Infallible> {
    let node = Node::new(shared, request.headers().get("hasleader").is_some_and(|value| value == "true"));
    let (uri, mut grpc) = (request.uri().clone(), Grpc::new(Raw).max_decoding_message_size(MAX_MESSAGE));
    let (node, path) = (&node, uri.path());
    if !routes::WITHOUT_LEADER.contains(&path)
        && let Err(status) = node.caught_up_once().await
    {
        return Ok(status.into_http());
    }
    if !routes::STREAMS.contains(&path) {
        let unary = |request: Request<Bytes>| async move {
            Box::pin(routes::unary(node, path, request.into_inner())).await.map(Response::new)
        };
        return Ok(grpc.unary(service_fn(unary), request).await);
    }
    let stream = |requests: Request<Streaming<Bytes>>| {
        let (node, uri, (sender, receiver)) = (node.clone(), uri.clone(), mpsc::channel(BUFFERED));
        tokio::spawn(async move {
            let responses = Responses(sender);
            select! {
                ended = routes::stream(&node, uri.path(), requests.into_inner(), &responses) => {
                    if let Err(status) = ended {
                        let _ = responses.0.send(Err(status)).await; // the client may have gone
                    }
                }
                () = responses.0.closed() => {}
            }
        });
        async { Ok::<_, Status>(Response::new(ReceiverStream::new(receiver))) }
    };
    Ok(grpc.streaming(service_fn(stream), request).await)
}

/// Messages as bytes.
struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(message);
        Ok(())
    }

    fn buffer_settings(&self) -> tonic::codec::BufferSettings {
        tonic::codec::BufferSettings::new(BUFFER, 32 * BUFFER)
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, bytes: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(bytes.copy_to_bytes(bytes.remaining())))
    }

    fn buffer_settings(&self) -> tonic::codec::BufferSettings {
        Encoder::buffer_settings(self)
    }
}

/// Longer messages are not read. Up to this length, the node refuses a long request with the error of etcd.
const MAX_MESSAGE: usize = 8 << 20;
/// The first size of the two buffers of each call. Most messages are short.
const BUFFER: usize = 1 << 10;
/// The number of responses that wait for a client.
const BUFFERED: usize = 4;
/// The maximum number of open calls on one connection.
const STREAMS: u32 = 1 << 14;
/// After this time of silence, the operating system checks whether a client is still there.
const PROBES: Duration = Duration::from_secs(30);
/// How long the open calls may still take when the node has stopped. A node that is removed answers that request then.
const LAST_ANSWERS: Duration = Duration::from_millis(500);
