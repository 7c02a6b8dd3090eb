//! A node without data starts as a new one if `Client::members` says that it is a learner. So this answer must never be old.

use std::{cell::Cell, fs, time::Duration};

use paxos_kv::client::{Client, Config, NodeId};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpListener, TcpStream},
    runtime::Builder,
    select,
};

use super::{
    actions::Slip,
    site::{NAME, Setup, Site},
};
use crate::support::executed;

/// The client finds the leader with a read of the empty key. A relay restarts the leader while this answer is on its way.
#[test]
fn a_leader_that_restarts_between_two_requests_reports_no_older_members() {
    let mut site = Site::found(0, Setup { protocol: "raft", founders: 1, ..Setup::default() });
    let (id, leader) = (site.new_machine(), site.machines[&1].address.clone());
    site.bring("add", id, Slip::Nothing);
    assert_eq!(executed(site.command(&site.tool("kv put")).args(["", MARK])).0, 0);
    let (runtime, has_restarted) = (Builder::new_current_thread().enable_all().build().unwrap(), Cell::new(false));
    site.until("n1 answers the read", |site| {
        site.ask("kv transfer 1");
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let config = Config::new([(NodeId(1), listener.local_addr().unwrap())].into(), NAME.into());
        let client = Client::new(Config { deadline: Duration::from_secs(2), ..config });
        let relay = async {
            loop {
                let (mut client, mut node) =
                    (listener.accept().await.unwrap().0, TcpStream::connect(&leader).await.unwrap());
                if has_restarted.get() {
                    tokio::spawn(async move { copy_bidirectional(&mut client, &mut node).await });
                } else if let Some(answer) = relay_until_mark(&mut client, &mut node).await {
                    [1, 2].into_iter().for_each(|id| site.kill(id));
                    let _ = fs::remove_file(site.path("n1/chosen")); // a crash can lose this hint
                    site.start(1);
                    site.prints(1, "is ready at");
                    has_restarted.set(true);
                    let _ = client.write_all(&answer).await; // the client may have given up
                }
            }
        };
        let answer = runtime.block_on(async {
            select! { answer = client.members() => answer, never = relay => never }
        });
        answer.iter().for_each(|report| assert_eq!(report.configuration.members.voters().len(), 2, "{report:?}"));
        has_restarted.get().then_some(())
    });
}

/// Passes all bytes on, except the answer that contains [`MARK`], which it returns.
async fn relay_until_mark(client: &mut TcpStream, node: &mut TcpStream) -> Option<Vec<u8>> {
    let (mut request, mut answer) = ([0; 4096], [0; 4096]);
    loop {
        select! {
            read = client.read(&mut request) => node.write_all(&request[..read.ok().filter(|it| 0 < *it)?]).await.ok()?,
            read = node.read(&mut answer) => {
                let answer = &answer[..read.ok().filter(|it| 0 < *it)?];
                if String::from_utf8_lossy(answer).contains(MARK) {
                    return Some(answer.to_vec());
                }
                client.write_all(answer).await.ok()?;
            }
        }
    }
}

const MARK: &str = "value-of-the-empty-key";
