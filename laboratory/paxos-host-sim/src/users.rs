//! Clients that write and read. Each write appends its number to one value, so one read shows all writes of a cluster.

use std::rc::Rc;

use paxos_host::trust::Era;
use paxos_kv::{Ask, Command, Found, Operation, Outcome, Query, Reply, SessionId};

use crate::{
    client::{Answer, Client},
    clock::ms,
    judge::Cluster,
    node::Addresses,
    world::{DESK, World},
};

pub(crate) struct User {
    client: Client,
    session: Option<Session>,
}

struct Session {
    id: SessionId,
    era: Era,
    /// A real client begins at a random number. This one begins at 0, so that only the era protects it.
    next: u64,
    /// Only for the judge.
    cluster: Cluster,
}

impl User {
    pub(crate) fn new(world: &Rc<World>, given: Addresses) -> Self {
        Self { client: Client::new(world, DESK, given), session: None }
    }

    /// Writes and reads until the run ends.
    pub(crate) async fn work(mut self) {
        let world = Rc::clone(&self.client.world);
        loop {
            self.write().await;
            world.clock.sleep(world.some_time(ms(0)..=ms(1_000))).await;
            if let Some(answer) = self.read().await {
                self.client.ask_on(&answer.server, Ask::Members).await;
            }
        }
    }

    /// Returns the cluster that has acknowledged the write. After any other end, the next write has a new session.
    pub(crate) async fn write(&mut self) -> Option<Cluster> {
        let session = match self.session.take() {
            Some(session) => session,
            None => self.open().await?,
        };
        let write = self.client.world.judge.count("writes begun") as u32;
        let operation = Operation::Append { key: KEY.into(), suffix: write.to_le_bytes().as_slice().into() };
        let command =
            Command::Do { session: session.id, sequence: session.next, acknowledged: session.next, operation };
        let answer = self.client.ask(Ask::Execute(command), Some(session.era)).await?;
        let Reply::Done(Outcome::Wrote(_)) = answer.reply else { return None };
        let judge = &self.client.world.judge;
        let cluster = answer.server.node.cluster;
        if cluster != session.cluster {
            judge.complain(format!(
                "a client with a session in {} mistook a response from {cluster} for one from its own cluster",
                session.cluster
            ));
        }
        judge.see_acknowledged(cluster, write);
        self.session = Some(Session { next: session.next + 1, ..session });
        Some(cluster)
    }

    pub(crate) async fn read(&mut self) -> Option<Answer> {
        let before = self.client.world.judge.acknowledged();
        let answer = self.client.ask(read_all(), None).await?;
        judge_read(&self.client.world, &before, &answer);
        Some(answer)
    }

    async fn open(&mut self) -> Option<Session> {
        let open = Ask::Execute(Command::Open { nonce: self.client.world.random() });
        let Answer { reply, server, era } = self.client.ask(open, None).await?;
        let Reply::Done(Outcome::Opened(id)) = reply else { return None };
        Some(Session { id, era, next: 0, cluster: server.node.cluster })
    }
}

pub(crate) fn read_all() -> Ask {
    Ask::Read(Query::Get { key: KEY.into() })
}

/// Checks the answer to [`read_all`], which was sent when the writes `before` were acknowledged.
pub(crate) fn judge_read(world: &World, before: &[usize], answer: &Answer) {
    let Reply::Found(Found::Value(value)) = &answer.reply else {
        panic!("expected a read to return a value, but got {:?}", answer.reply)
    };
    let writes =
        value.iter().flat_map(|bytes| bytes.as_slice().as_chunks().0).map(|number| u32::from_le_bytes(*number));
    world.judge.see_read(answer.server.node.cluster, before, &Vec::from_iter(writes));
}

const KEY: &[u8] = b"writes";
