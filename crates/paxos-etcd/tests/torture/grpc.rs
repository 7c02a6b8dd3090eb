//! A minimal gRPC client. Any error leaves the outcome of a call unknown, so failures are reported as `None` without
//! details.

use std::{rc::Rc, time::Duration};

use h2::{RecvStream, SendStream, client::SendRequest};
use paxos_process::NodeId;
use prost::{Message, bytes::Bytes};
use tokio::{net::TcpStream, time};

use crate::{NODES, Run};

/// A client of one node at a time. It connects on demand and reconnects after an error.
pub(crate) struct Client {
    pub(crate) run: Rc<Run>,
    pub(crate) node: NodeId,
    /// The timeout for the next call. It doubles whenever it expires, so that even a slow machine makes progress.
    pub(crate) call_timeout: Duration,
    connection: Option<SendRequest<Bytes>>,
}

/// An open call: its request stream, its response stream, and the received bytes that don't yet form a whole message.
pub(crate) struct Stream(SendStream<Bytes>, RecvStream, Vec<u8>);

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
        self.open(path, request, true).await.map(|(response, _)| response)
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
        let connection = self.connection.take();
        let attempt = time::timeout(self.call_timeout, async {
            let connection = if let Some(connection) = connection {
                connection
            } else {
                let socket = TcpStream::connect(address).await.ok()?;
                socket.set_nodelay(true).ok()?;
                let (connection, driver) = h2::client::handshake(socket).await.ok()?;
                tokio::spawn(driver);
                connection
            };

            let package = if path.starts_with("Lock/") { "v3lockpb" } else { "etcdserverpb" };
            let head = http::Request::post(format!("http://{address}/{package}.{path}"));
            let head = head.header("content-type", "application/grpc").header("te", "trailers").body(()).unwrap();
            let mut connection = connection.ready().await.ok()?;
            let (response, mut requests) = connection.send_request(head, false).ok()?;
            requests.send_data(encode_message(request), is_last_request).ok()?;

            let mut stream = Stream(requests, response.await.ok()?.into_body(), Vec::new());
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
    pub(crate) fn send(&mut self, request: &impl Message) -> Option<()> {
        self.0.send_data(encode_message(request), false).ok()
    }

    /// Waits for the next response. Returns `None` if the stream ends or fails.
    pub(crate) async fn next<T: Message + Default>(&mut self) -> Option<T> {
        loop {
            if let Some(([_, length @ ..], rest)) = self.2.split_first_chunk::<5>()
                && let Some(bytes) = rest.get(..u32::from_be_bytes(*length) as usize)
            {
                let message = T::decode(bytes).unwrap();
                let end = 5 + bytes.len();
                self.2.drain(..end);
                return Some(message);
            }

            let data = self.1.data().await?.ok()?;
            self.1.flow_control().release_capacity(data.len()).ok()?;
            self.2.extend_from_slice(&data);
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
