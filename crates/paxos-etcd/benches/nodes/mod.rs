//! What the benchmarks share: the processes of the nodes, and a gRPC client.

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

/// The subcommand that starts a node. In the full `paxos` binary, `node` alone would start the key-value store.
pub(crate) fn node_command(program: &Path) -> &'static str {
    let is_full = Command::new(program).args(["etcd", "--help"]).output().is_ok_and(|help| help.status.success());
    if is_full { "etcd node" } else { "node" }
}

/// A process that is killed when it is dropped.
pub(crate) struct Node(pub(crate) Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// The index of the first client that is connected to the leader.
pub(crate) async fn leader(clients: &[Client]) -> Result<usize> {
    for (index, client) in clients.iter().enumerate() {
        let status: StatusResponse = client.call("Maintenance/Status", Empty {}).await?;
        if status.header.is_some_and(|header| header.member_id == status.leader) {
            return Ok(index);
        }
    }
    bail!("no node is the leader")
}

#[derive(Clone)]
pub(crate) struct Client(SendRequest<Bytes>);

impl Client {
    pub(crate) async fn when_ready(address: SocketAddr) -> Result<Self> {
        for _ in 0..300 {
            if let Ok(socket) = TcpStream::connect(address).await {
                socket.set_nodelay(true)?;
                let mut http = h2::client::Builder::new();
                http.initial_window_size(1 << 20).initial_connection_window_size(1 << 24);
                let (client, driver) = http.handshake(socket).await.map(|(sender, driver)| (Self(sender), driver))?;
                tokio::spawn(driver);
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

    pub(crate) async fn call<T: Message + Default>(&self, path: &str, request: impl Message) -> Result<T> {
        let head = http::Request::post(format!("http://localhost/etcdserverpb.{path}"));
        let head = head.header("content-type", "application/grpc").header("te", "trailers").body(())?;
        let (response, mut sender) = self.0.clone().ready().await?.send_request(head, false)?;
        let request = request.encode_to_vec();
        sender.send_data([&[0][..], &u32::try_from(request.len())?.to_be_bytes(), &request].concat().into(), true)?;
        let ((head, mut body), mut bytes) = (response.await?.into_parts(), Vec::new());
        while let Some(data) = body.data().await.transpose()? {
            body.flow_control().release_capacity(data.len())?;
            bytes.extend_from_slice(&data);
        }
        ensure!(5 <= bytes.len(), "{path} failed: {:?}", head.headers);
        Ok(T::decode(Bytes::from(bytes).slice(5..))?)
    }
}
