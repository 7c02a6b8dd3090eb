//! Real nodes with a log of Multi-Paxos. One of them loses its disk, or has an earlier version.

use std::{
    collections::BTreeMap,
    fs,
    io::{Read, Write},
    net::TcpListener,
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use paxos_codec::{Frames, decode_first};
use paxos_messages::{
    Timed, Timeouts,
    multi::{Entry, Message, Output, Record, Request},
};
use paxos_multi::{Options, Replica};
use paxos_node::{Beginning, Connection, KnownNodes, Matching, Node, NodeData, Peers};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_testbed::{WAIT_LIMIT, eventually};

use crate::{Places, frame, identity};

type Log = Replica<String>;
type Running = (Node<Log, Matching<Log>>, Option<KnownNodes>);

/// Starts a node as the documentation of [`NodeData`] shows it.
fn start(places: &Places, timeouts: &Timeouts, id: u8, beginning: Beginning) -> Running {
    let (id, quorums) = (NodeId(id), Quorums::majority(NodeSet::first(3)).unwrap());
    let data = NodeData::<Record<String>>::open(places.disk(id), identity(id), beginning).unwrap();
    let options = Options { window: COMMANDS as u64, ..Options::default() };
    let log = match data.is_lost() {
        false => Replica::new(id, quorums, options),
        true => Replica::without_memory(id, quorums, options, 1),
    };
    let timeouts = timeouts.clone();
    let durations = Box::new(move |timer| Timed::length(timer, &timeouts));
    let answers = Matching::<Log>::new(|request, output| match (request, output) {
        (Request::Campaign, Output::Leads { .. }) => true,
        (Request::Propose(asked), Output::Chosen { value: Entry::Command(chosen), .. }) => asked == chosen,
        (Request::Propose(asked), Output::Refused { value, .. }) => asked == value,
        _ => false,
    });
    data.start(Peers::default(), places.config(id, durations, answers), log, ()).unwrap()
}

/// Proposes `value` at these nodes until it is chosen, but not for longer than `limit`. Returns its slot.
///
/// If a leader is replaced before another node has voted, its value is neither chosen nor refused. So each attempt has
/// a limit.
fn write(nodes: &[&Running], value: &str, limit: Duration) -> Option<u64> {
    let end = Instant::now() + limit;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let attempt = |answer| runtime.block_on(async { tokio::time::timeout(WAIT_LIMIT / 20, answer).await });
    for (node, _) in nodes.iter().cycle().take_while(|_| Instant::now() < end) {
        if let Ok(answer) = node.handle().ask(Request::Propose(value.into()))
            && let Ok(Ok(Output::Chosen { slot, .. })) = attempt(answer)
        {
            return Some(slot.0);
        }
        thread::sleep(Duration::from_millis(5));
    }
    None
}

fn wait_for_peers((node, _): &Running) {
    eventually("the nodes connect", || node.handle().stats().counts().peers.values().all(|peer| peer.connected));
}

fn stop((node, _): Running) {
    node.handle().stop();
    node.join().unwrap();
}

#[test]
fn a_node_that_has_lost_its_disk_forgets_no_acknowledged_write() {
    let places = Places::new();
    let start = |id, beginning| start(&places, &Timeouts::default(), id, beginning);
    let [first, second, third] = [1, 2, 3].map(|id| start(id, Beginning::NewCluster));
    write(&[&first, &second, &third], "before", WAIT_LIMIT).expect("three nodes");
    wait_for_peers(&third); // n1 and n2 may have chosen the value before n3 has met them
    stop(third);
    let slot = write(&[&first, &second], "acknowledged", WAIT_LIMIT).expect("two of three nodes");
    // n2 is down, and n1 loses its disk. If n1 voted as if it were new, it could choose another value with n3.
    stop(second);
    stop(first);
    fs::remove_dir_all(places.disk(NodeId(1))).unwrap();
    let third = start(3, Beginning::NewCluster);
    let (node, known) = start(1, Beginning::NewCluster); // the option is still on the command line
    let ending = thread::spawn(|| node.join().unwrap());
    eventually("n1 ends by itself", || ending.is_finished());
    ending.join().unwrap();
    let why = known.unwrap().lost().expect("n3 knows that n1 had data before");
    assert!(why.contains("n1 has lost its data"), "{why}");
    let first = start(1, Beginning::Lost);
    let too_early = write(&[&first, &third], "too early", Duration::from_secs(2));
    assert_eq!(too_early, None, "n1 has voted, although it does not know its earlier votes");
    let second = start(2, Beginning::NewCluster);
    let after = write(&[&first, &second, &third], "after", WAIT_LIMIT).expect("three nodes");
    assert!(slot < after, "the acknowledged write has lost its slot");
    [first, second, third].into_iter().for_each(stop);
}

/// The number of commands that are proposed together.
const COMMANDS: usize = 500;

/// Makes the node the leader, and proposes all commands at once. Returns how many messages it has sent to each peer for
/// them.
async fn propose_together(running @ (leader, _): &Running) -> BTreeMap<NodeId, u64> {
    let peers = || leader.handle().stats().counts().peers.into_iter();
    wait_for_peers(running);
    let end = Instant::now() + WAIT_LIMIT;
    let connection: Connection<Request<String>, Output<String>> =
        Connection::connect(leader.address(), "test", None, end).await.unwrap();
    connection.ask(&Request::Campaign).await.unwrap();
    let before: BTreeMap<_, _> = peers().collect();
    let asked: Vec<_> = (0..COMMANDS).map(|n| connection.ask(&Request::Propose(n.to_string()))).collect();
    for answer in asked {
        tokio::time::timeout(WAIT_LIMIT, answer).await.unwrap().unwrap();
    }
    peers().map(|(peer, counts)| (peer, counts.sent - before[&peer].sent)).collect()
}

/// Accepts connections like a node of the release before joined messages, and collects the messages that arrive.
fn earlier_version(listener: &TcpListener, messages: &Mutex<Vec<Message<String>>>) {
    for stream in listener.incoming() {
        let (mut stream, mut frames, mut buffer) = (stream.unwrap(), Frames::default(), vec![0; 1 << 16]);
        let mut is_greeted = false;
        while let Ok(length @ 1..) = stream.read(&mut buffer) {
            let mut unread = &buffer[..length];
            while let Some(mut payload) = frames.pull(&mut unread).unwrap() {
                if is_greeted {
                    let mut messages = messages.lock().unwrap();
                    while !payload.is_empty() {
                        messages.push(decode_first(&mut payload).unwrap());
                    }
                } else {
                    is_greeted = true;
                    // This answer accepts the caller. It has no fields.
                    stream.write_all(&frame(&(0_u32, NodeId(2), false, BTreeMap::<u8, Vec<u8>>::new()))).unwrap();
                }
            }
        }
    }
}

#[tokio::test]
async fn commands_share_messages_except_to_a_node_with_an_earlier_version() {
    let never = 10 * WAIT_LIMIT..=10 * WAIT_LIMIT; // no node starts an election by itself
    let (mut places, timeouts) = (Places::new(), Timeouts { election: never, ..Timeouts::default() });
    let (listener, messages) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::new(Mutex::new(Vec::new())));
    places.addresses.insert(NodeId(2), listener.local_addr().unwrap());
    let collected = Arc::clone(&messages);
    thread::spawn(move || earlier_version(&listener, &collected));
    let [leader, third] = [1, 3].map(|id| start(&places, &timeouts, id, Beginning::NewCluster));
    let sent = propose_together(&leader).await;
    assert!(sent[&NodeId(3)] < COMMANDS as u64 / 2, "{sent:?}");
    [leader, third].into_iter().for_each(stop);
    let messages = messages.lock().unwrap();
    assert!(messages.iter().all(|message| message.parts().is_none()), "{messages:?}");
    assert!(messages.iter().any(|message| matches!(message, Message::Accept { .. })), "{messages:?}");
}

/// The shortest election timeout is longer than the test may take, so only the closed connections can start the
/// election.
#[tokio::test]
async fn the_followers_notice_at_once_that_the_leader_has_ended() {
    let election = 10 * WAIT_LIMIT..=10 * WAIT_LIMIT + Duration::from_millis(400);
    let (places, timeouts) = (Places::new(), Timeouts { election, ..Timeouts::default() });
    let [leader, second, third] = [1, 2, 3].map(|id| start(&places, &timeouts, id, Beginning::NewCluster));
    propose_together(&leader).await;
    let follows = |(node, _): &Running| {
        let answer = node.handle().ask(Request::Propose("who leads?".into())).unwrap().blocking_recv();
        matches!(
            answer,
            Ok(Output::Refused { why: paxos_multi::messages::multi::Refusal::NotLeader(Some(NodeId(1))), .. })
        )
    };
    let blocking = thread::spawn(move || {
        eventually("the followers know their leader", || follows(&second) && follows(&third));
        stop(leader);
        assert!(write(&[&second, &third], "after", WAIT_LIMIT).is_some());
        [second, third].into_iter().for_each(stop);
    });
    blocking.join().unwrap();
}
