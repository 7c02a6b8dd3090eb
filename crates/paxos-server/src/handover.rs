//! Hands over leadership before a node stops.
//!
//! If a leader just stops, clients wait until the other nodes notice this and elect a new leader. If it hands over
//! first, they wait only for one round trip.

use std::{thread, time::Duration};

use paxos_catalogue::StoreNode;
use paxos_kv::{Ask, Reply, Status};
use paxos_node::Handle;
use paxos_process::NodeId;
use tokio::{
    runtime::Builder,
    time::{Instant, sleep, timeout},
};
use tracing::info;

use crate::{
    answering::Answering,
    ending::Haste,
    metrics::{answer, status},
};

/// Stops `node`. If it may take its time, it first [hands over](hand_over) its leadership. It never waits longer than
/// two `election` timeouts for this.
pub(super) fn stop<R: StoreNode>(node: NodeId, handle: &Handle<R, Answering>, election: Duration, haste: Haste) {
    if haste == Haste::HandOver {
        let handle = handle.clone();
        // This has its own thread, so that the user can still stop the node at once.
        let stop = move || {
            if let Ok(waiting) = Builder::new_current_thread().enable_time().build() {
                let _ = waiting.block_on(async { timeout(2 * election, hand_over(node, &handle, election)).await });
            }
            handle.stop();
        };
        if thread::Builder::new().name("stop".into()).spawn(stop).is_ok() {
            return;
        }
    }
    handle.stop();
}

/// If `node` leads, makes another node the leader. Returns when this node knows the new leader and has answered the
/// clients whose commands it has proposed, or when no other node can lead.
async fn hand_over<R: StoreNode>(node: NodeId, handle: &Handle<R, Answering>, election: Duration) {
    let (mut asked, mut next) = (Vec::new(), Instant::now());
    let voters = match answer(handle, Ask::Members).await {
        Some(Reply::Members(report)) => Some(report.configuration.members.voters()),
        _ => None,
    };
    loop {
        let mut peers = handle.stats().counts().peers;
        peers.retain(|id, peer| peer.connected && voters.is_none_or(|voters| voters.contains(*id)));
        let status = status(handle).await;
        let leads = status.is_some_and(|status| status.leads);
        let is_over = |status: Status| asked.is_empty() || (status.leader.is_some() && status.under_way == 0);
        if peers.is_empty() || (!leads && status.is_some_and(is_over)) {
            return;
        }
        if leads && next <= Instant::now() {
            peers.retain(|peer, _| !asked.contains(peer));
            // The peer with the fewest waiting bytes is most likely not behind.
            let Some((&to, _)) = peers.iter().min_by_key(|(_, peer)| peer.queued_bytes) else { return };
            info!(target: "paxos::node", %node, %to, "hands over its leadership before it stops");
            let _ = handle.ask(Ask::Transfer(to).into()); // there is no answer
            asked.push(to);
            next = Instant::now() + election / 2;
        }
        sleep(BETWEEN_LOOKS).await;
    }
}

/// The pause between two looks at the status of the node.
const BETWEEN_LOOKS: Duration = Duration::from_millis(2);

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use paxos_catalogue::{Make, Options, Visitor, enter};
    use paxos_node::{Node, Store, free_addresses};
    use paxos_process::NodeSet;
    use paxos_quorums::Quorums;

    use super::*;
    use crate::{Protocol, answering::tests::config};

    /// Only n1 starts an election by itself. So after it has stopped, another node leads only if n1 has handed over.
    struct HandOver(Protocol);

    impl Visitor<String> for HandOver {
        type Output = ();

        fn store<R: StoreNode>(self, make: impl Make<R>) {
            let members = NodeSet::first(3);
            let (quorums, addresses) = (Quorums::majority(members).unwrap(), free_addresses(members).unwrap());
            let data = tempfile::tempdir().unwrap();
            let start = |id: NodeId| {
                let identity = crate::identity(self.0.words(), id, "three", &quorums);
                let (store, _) = Store::open(data.path().join(id.to_string()), identity.clone()).unwrap();
                let election = if id == NodeId(1) { Duration::from_millis(100) } else { PATIENCE };
                (id, Node::start(config(identity, &addresses, election), make(id, quorums), vec![], store, ()).unwrap())
            };
            let mut nodes: BTreeMap<_, _> = members.iter().map(start).collect();
            let waiting = Builder::new_current_thread().enable_time().build().unwrap();
            let has_led =
                |handle: &Handle<R, Answering>| waiting.block_on(status(handle)).is_some_and(|status| status.leads);
            let first = nodes.remove(&NodeId(1)).unwrap();
            let until_one_leads = |handles: &[Handle<R, Answering>]| {
                let begin = Instant::now();
                while !handles.iter().any(&has_led) {
                    assert!(begin.elapsed() < PATIENCE / 2, "no node leads");
                }
            };
            until_one_leads(&[first.handle()]);
            stop(NodeId(1), &first.handle(), PATIENCE, Haste::HandOver);
            first.join().unwrap();
            until_one_leads(&nodes.values().map(Node::handle).collect::<Vec<_>>());
            // The other leader stops at once if the user does not want to wait.
            nodes.iter().for_each(|(id, node)| stop(*id, &node.handle(), PATIENCE, Haste::AtOnce));
            nodes.into_values().for_each(|node| node.join().unwrap());
        }
    }

    #[test]
    fn a_leader_hands_over_before_it_stops() {
        for protocol in Protocol::ALL.into_iter().filter(|protocol| protocol.has_leader()) {
            enter(protocol.world(), &Options::default(), HandOver(protocol)).unwrap();
        }
    }

    /// The election timeout of all nodes except n1: far longer than the test needs.
    const PATIENCE: Duration = Duration::from_secs(60);
}
