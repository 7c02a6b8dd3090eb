//! A minimal gRPC client for the torture test. Any error leaves the outcome of a call unknown, so failures are reported
//! as `None` without details.

use std::{rc::Rc, time::Duration};

use h2::{RecvStream, SendStream, client::SendRequest};
use paxos_process::NodeId;
use prost::{Message, bytes::Bytes};
use tokio::{net::TcpStream, time};

use crate::{NODES, Run};

/// A client of one node at a time. It connects on demand and reconnects after an error.
pub(crate) struct Client {
    /// The state that all clients of this test run share.
    pub(crate) run: Rc<Run>,
    pub(crate) node: NodeId,
    /// The timeout for the next call. It doubles whenever it expires, so that even a slow machine makes progress.
    pub(crate) call_timeout: Duration,
    connection: Option<SendRequest<Bytes>>,
}

/// An open call.
pub(crate) struct Stream {
    requests: SendStream<Bytes>,
    responses: RecvStream,
    /// The received bytes that haven't been returned as a message yet.
    buffer: Vec<u8>,
}

impl Client {
    pub(crate) fn new(run: &Rc<Run>, node: NodeId) -> Self {
        Self { run: Rc::clone(run), node, call_timeout: INITIAL_CALL_TIMEOUT, connection: None }
    }

    pub(crate) fn switch_to(&mut self, node: NodeId) {
        self.node = node;
        self.connection = None;
    }

    /// Switches to one of the other nodes, chosen at random.
    pub(crate) fn switch_node(&mut self) {
        self.switch_to(NODES.without(self.node).iter().nth(self.run.random_below(2) as usize).unwrap());
    }

    /// Makes a unary call to a method such as `KV/Put`.
    pub(crate) async fn call<T: Message + Default>(&mut self, path: &str, request: &impl Message) -> Option<T> {
        let is_last_request = true;
        self.open(path, request, is_last_request).await.map(|(response, _)| response)
    }

    /// Sends the first request of a call and waits for the first response. Also returns the stream, for further
    /// messages.
    pub(crate) async fn open<T: Message + Default>(
        &mut self,
        path: &str,
        request: &impl Message,
        is_last_request: bool,
    ) -> Option<(T, Stream)> {
        let address = self.run.client_addresses[&self.node];
        // Take the connection, so that it is dropped if the call fails before the response starts.
        let connection = self.connection.take();
        let attempt = time::timeout(self.call_timeout, async {
            let connection = if let Some(connection) = connection {
                connection
            } else {
                let socket = TcpStream::connect(address).await.ok()?;
                socket.set_nodelay(true).ok()?;
                let (connection, connection_task) = h2::client::handshake(socket).await.ok()?;
                tokio::spawn(connection_task);
                connection
            };

            let package = if path.starts_with("Lock/") { "v3lockpb" } else { "etcdserverpb" };
            let head = http::Request::post(format!("http://{address}/{package}.{path}"));
            let head = head.header("content-type", "application/grpc").header("te", "trailers").body(()).unwrap();
            let mut connection = connection.ready().await.ok()?;
            let (response, mut requests) = connection.send_request(head, false).ok()?;
            requests.send_data(encode_message(request), is_last_request).ok()?;

            let mut stream = Stream { requests, responses: response.await.ok()?.into_body(), buffer: Vec::new() };
            self.connection = Some(connection);
            Some((stream.next().await?, stream))
        });

        let result = attempt.await;
        self.call_timeout = if result.is_ok() { INITIAL_CALL_TIMEOUT } else { 2 * self.call_timeout };
        if let Ok(None) = result {
            time::sleep(INITIAL_CALL_TIMEOUT / 10).await; // a node that is down fails instantly, so back off
        }
        result.ok().flatten()
    }
}

impl Stream {
    /// Sends a further request. Returns `None` if the stream has failed.
    pub(crate) fn send(&mut self, request: &impl Message) -> Option<()> {
        self.requests.send_data(encode_message(request), false).ok()
    }

    /// Waits for the next response. Returns `None` if the stream ends or fails.
    pub(crate) async fn next<T: Message + Default>(&mut self) -> Option<T> {
        loop {
            if let Some(([_, length @ ..], rest)) = self.buffer.split_first_chunk::<GRPC_PREFIX_BYTES>()
                && let Some(bytes) = rest.get(..u32::from_be_bytes(*length) as usize)
            {
                let message = T::decode(bytes).unwrap();
                let end = GRPC_PREFIX_BYTES + bytes.len();
                self.buffer.drain(..end);
                return Some(message);
            }

            let data = self.responses.data().await?.ok()?;
            self.responses.flow_control().release_capacity(data.len()).ok()?;
            self.buffer.extend_from_slice(&data);
        }
    }
}

/// Encodes a gRPC message: a compression flag, the length and then the payload.
fn encode_message(message: &impl Message) -> Bytes {
    let bytes = message.encode_to_vec();
    [&[0][..], &u32::try_from(bytes.len()).unwrap().to_be_bytes(), &bytes].concat().into()
}

/// The timeout for the first attempt at a call.
pub(crate) const INITIAL_CALL_TIMEOUT: Duration = Duration::from_millis(250);
/// The length of the compression flag and the message length before each message.
const GRPC_PREFIX_BYTES: usize = 5;
