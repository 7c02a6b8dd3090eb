//! A small client of gRPC. After any error, the outcome of a call is unknown, so errors have no details.

use std::{rc::Rc, time::Duration};

use h2::{RecvStream, SendStream, client::SendRequest};
use paxos_process::NodeId;
use prost::{Message, bytes::Bytes};
use tokio::{net::TcpStream, time};

use crate::{NODES, Run};

pub(crate) struct Client {
    pub(crate) run: Rc<Run>,
    pub(crate) node: NodeId,
    /// How long the next call may take. It doubles after each timeout, so that a slow machine makes progress too.
    pub(crate) call_limit: Duration,
    connection: Option<SendRequest<Bytes>>,
}

/// An open call, with the received bytes that are not a whole message yet.
pub(crate) struct Stream(SendStream<Bytes>, RecvStream, Vec<u8>);

impl Client {
    pub(crate) fn new(run: &Rc<Run>, node: NodeId) -> Self {
        Self { run: Rc::clone(run), node, call_limit: CALL_LIMIT, connection: None }
    }

    pub(crate) fn move_to(&mut self, node: NodeId) {
        (self.node, self.connection) = (node, None);
    }

    /// Moves to one of the other nodes.
    pub(crate) fn move_on(&mut self) {
        self.move_to(NODES.without(self.node).iter().nth(self.run.below(2) as usize).unwrap());
    }

    pub(crate) async fn call<T: Message + Default>(&mut self, path: &str, request: &impl Message) -> Option<T> {
        self.open(path, request, true).await.map(|(response, _)| response)
    }

    /// Sends the first request of a call, and waits for the first response.
    pub(crate) async fn open<T: Message + Default>(
        &mut self,
        path: &str,
        request: &impl Message,
        is_last: bool,
    ) -> Option<(T, Stream)> {
        let (address, connection) = (self.run.addresses[&self.node], self.connection.take());
        let opened = time::timeout(self.call_limit, async {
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
            requests.send_data(frame(request), is_last).ok()?;
            let mut stream = Stream(requests, response.await.ok()?.into_body(), Vec::new());
            self.connection = Some(connection);
            Some((stream.next().await?, stream))
        });
        let opened = opened.await;
        self.call_limit = if opened.is_ok() { CALL_LIMIT } else { 2 * self.call_limit };
        if let Ok(None) = opened {
            time::sleep(CALL_LIMIT / 10).await; // a node that is down refuses at once
        }
        opened.ok().flatten()
    }
}

impl Stream {
    pub(crate) fn send(&mut self, request: &impl Message) -> Option<()> {
        self.0.send_data(frame(request), false).ok()
    }

    pub(crate) async fn next<T: Message + Default>(&mut self) -> Option<T> {
        loop {
            if let Some(([_, length @ ..], rest)) = self.2.split_first_chunk::<5>()
                && let Some(bytes) = rest.get(..u32::from_be_bytes(*length) as usize)
            {
                let (message, end) = (T::decode(bytes).unwrap(), 5 + bytes.len());
                self.2.drain(..end);
                return Some(message);
            }
            let data = self.1.data().await?.ok()?;
            self.1.flow_control().release_capacity(data.len()).ok()?;
            self.2.extend_from_slice(&data);
        }
    }
}

/// A message of gRPC follows a flag for compression, and its length.
fn frame(message: &impl Message) -> Bytes {
    let bytes = message.encode_to_vec();
    [&[0][..], &u32::try_from(bytes.len()).unwrap().to_be_bytes(), &bytes].concat().into()
}

/// The time for the first attempt of a call.
pub(crate) const CALL_LIMIT: Duration = Duration::from_millis(250);
