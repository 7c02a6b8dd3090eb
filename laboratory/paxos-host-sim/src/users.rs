//! The simulated users, who write to and read from the store throughout a run.
//!
//! Every write appends its own ID to the same key, so a single read reveals all the writes that a cluster has executed.

use std::rc::Rc;

use paxos_host::trust::Era;
use paxos_kv::{Ask, Command, Found, Operation, Outcome, Query, Reply, SessionId};

use crate::{
    checker::Cluster,
    client::{Client, Response},
    clock::ms,
    node::Addresses,
    world::{CLIENT_MACHINE, World},
};

/// A client that keeps a session, with which the store deduplicates its writes.
pub(crate) struct User {
    client: Client,
    session: Option<Session>,
}

struct Session {
    id: SessionId,
    /// The client's era when it opened the session. The era changes when the client switches to another cluster.
    era: Era,
    /// The sequence number of the next write. A real client starts at a random number. This one starts at 0, so that
    /// only the era check protects it.
    next_sequence: u64,
    /// The cluster that opened the session. Only the checks use this.
    cluster: Cluster,
}

impl User {
    pub(crate) fn new(world: &Rc<World>, addresses: Addresses) -> Self {
        Self { client: Client::new(world, CLIENT_MACHINE, addresses), session: None }
    }

    /// Alternates between writing and reading until the run ends. After each read, it also refreshes its list of
    /// members.
    pub(crate) async fn run(mut self) {
        let world = Rc::clone(&self.client.world);
        loop {
            self.write().await;
            world.clock.sleep(world.random_duration(ms(0)..=ms(1_000))).await;
            if let Some(response) = self.read().await {
                self.client.send_once(&response.server, Ask::Members).await;
            }
        }
    }

    /// Performs one write, and returns the cluster that acknowledged it. If the write isn't acknowledged, the next one
    /// opens a new session.
    pub(crate) async fn write(&mut self) -> Option<Cluster> {
        let session = match self.session.take() {
            Some(session) => session,
            None => self.open_session().await?,
        };

        // The number of writes so far serves as a unique ID.
        let write_id = self.client.world.checker.count("writes begun") as u32;
        let operation = Operation::Append { key: KEY.into(), suffix: write_id.to_le_bytes().as_slice().into() };
        let command = Command::Do {
            session: session.id,
            sequence: session.next_sequence,
            acknowledged: session.next_sequence,
            operation,
        };

        let response = self.client.request_from_leader(Ask::Execute(command), Some(session.era)).await?;
        let Reply::Done(Outcome::Wrote(_)) = response.reply else { return None };

        let checker = &self.client.world.checker;
        let cluster = response.server.node.cluster;
        if cluster != session.cluster {
            checker.fail_with_message(format!(
                "a client with a session in {} mistook a response from {cluster} for one from its own cluster",
                session.cluster
            ));
        }
        checker.on_write_acknowledged(cluster, write_id);

        self.session = Some(Session { next_sequence: session.next_sequence + 1, ..session });
        Some(cluster)
    }

    /// Reads all writes and checks the result.
    pub(crate) async fn read(&mut self) -> Option<Response> {
        let counts_at_start = self.client.world.checker.acknowledged_counts();
        let response = self.client.request_from_leader(read_all_request(), None).await?;
        check_read_response(&self.client.world, &counts_at_start, &response);
        Some(response)
    }

    async fn open_session(&mut self) -> Option<Session> {
        let request = Ask::Execute(Command::Open { nonce: self.client.world.random() });
        let Response { reply, server, era } = self.client.request_from_leader(request, None).await?;
        let Reply::Done(Outcome::Opened(id)) = reply else { return None };
        Some(Session { id, era, next_sequence: 0, cluster: server.node.cluster })
    }
}

/// Returns the request that reads the IDs of all writes.
pub(crate) fn read_all_request() -> Ask {
    Ask::Read(Query::Get { key: KEY.into() })
}

/// Checks the response to a [`read_all_request`]. `counts_at_start` holds the number of writes that each cluster had
/// acknowledged when the request was sent.
pub(crate) fn check_read_response(world: &World, counts_at_start: &[usize], response: &Response) {
    let Reply::Found(Found::Value(value)) = &response.reply else {
        panic!("expected a read to return a value, but got {:?}", response.reply)
    };

    let mut write_ids = Vec::new();
    if let Some(bytes) = value {
        let (encoded_ids, _) = bytes.as_slice().as_chunks();
        write_ids.extend(encoded_ids.iter().copied().map(u32::from_le_bytes));
    }
    world.checker.check_read(response.server.node.cluster, counts_at_start, &write_ids);
}

/// The key to which all writes append.
const KEY: &[u8] = b"writes";
