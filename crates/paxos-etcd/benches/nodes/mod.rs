//! Code shared by the benchmarks: node processes and a minimal gRPC client.

use std::{
    net::SocketAddr,
    path::Path,
    process::{Child, Command},
    time::Duration,
};

use anyhow::{Result, bail, ensure};
use h2::client::SendRequest;
use paxos_coordination::api::{Empty, RangeRequest, RangeResponse, StatusResponse};
use prost::{Message, bytes::Bytes};
use tokio::{net::TcpStream, time};

/// Returns the subcommand that starts a node of `program`. In the full `paxos` binary, plain `node` would start the
/// key-value store.
pub(crate) fn node_subcommand(program: &Path) -> &'static str {
    let is_full_binary =
        Command::new(program).args(["etcd", "--help"]).output().is_ok_and(|help| help.status.success());
    if is_full_binary { "etcd node" } else { "node" }
}

/// A node's process, which is killed when this value is dropped.
pub(crate) struct Node {
    pub(crate) process: Child,
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

/// Returns the index of the first client that is connected to the leader.
pub(crate) async fn find_leader(clients: &[Client]) -> Result<usize> {
    for (index, client) in clients.iter().enumerate() {
        let status: StatusResponse = client.call("Maintenance/Status", Empty {}).await?;
        if status.header.is_some_and(|header| header.member_id == status.leader) {
            return Ok(index);
        }
    }
    bail!("no node is the leader")
}

/// A gRPC client. Its clones share one HTTP/2 connection.
#[derive(Clone)]
pub(crate) struct Client {
    request_sender: SendRequest<Bytes>,
}

impl Client {
    /// Connects to a node, retrying until it serves a linearizable read. Gives up after 300 attempts, 100 ms apart.
    pub(crate) async fn connect_when_ready(address: SocketAddr) -> Result<Self> {
        for _ in 0..300 {
            if let Ok(socket) = TcpStream::connect(address).await {
                socket.set_nodelay(true)?;
                let mut builder = h2::client::Builder::new();
                builder.initial_window_size(1 << 20).initial_connection_window_size(1 << 24);
                let (request_sender, connection) = builder.handshake(socket).await?;
                tokio::spawn(connection);
                let client = Self { request_sender };

                if client.range(RangeRequest { key: "key".into(), ..Default::default() }).await.is_ok() {
                    return Ok(client);
                }
            }
            time::sleep(Duration::from_millis(100)).await;
        }
        bail!("the node at {address} is not responding")
    }

    pub(crate) async fn range(&self, request: RangeRequest) -> Result<RangeResponse> {
        self.call("KV/Range", request).await
    }

    /// Makes a unary call to a method such as `KV/Put`.
    pub(crate) async fn call<T: Message + Default>(&self, path: &str, request: impl Message) -> Result<T> {
        let head = http::Request::post(format!("http://localhost/etcdserverpb.{path}"));
        let head = head.header("content-type", "application/grpc").header("te", "trailers").body(())?;
        let (response, mut request_stream) = self.request_sender.clone().ready().await?.send_request(head, false)?;

        let request = request.encode_to_vec();
        // The prefix consists of a one-byte compression flag and a four-byte length.
        request_stream
            .send_data([&[0][..], &u32::try_from(request.len())?.to_be_bytes(), &request].concat().into(), true)?;

        let (head, mut body) = response.await?.into_parts();
        let mut bytes = Vec::new();
        while let Some(data) = body.data().await.transpose()? {
            body.flow_control().release_capacity(data.len())?;
            bytes.extend_from_slice(&data);
        }

        // A failed call has no message, and its status is in the headers.
        ensure!(bytes.len() >= GRPC_PREFIX_BYTES, "{path} failed: {:?}", head.headers);
        Ok(T::decode(Bytes::from(bytes).slice(GRPC_PREFIX_BYTES..))?)
    }
}

/// The length of the prefix before each gRPC message.
const GRPC_PREFIX_BYTES: usize = 5;
