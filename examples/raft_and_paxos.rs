//! Runs the same events in Multi-Paxos and in Raft to show which nodes can become leader in each.
//!
//! ```text
//! cargo run --example raft_and_paxos
//! ```
//!
//! n1 and n2 have chosen b, and then n1 stops. n3, which never received b, starts an election.
//!
//! - **Multi-Paxos:** n2 promises and reports its vote for b. n3 becomes the leader and gets b chosen again before
//!   serving clients.
//! - **Raft:** n2 doesn't reply, because its log is more up to date than n3's. n2 has to become the leader itself.
//!
//! Neither protocol loses b. To see how it could be lost, let n3 win the Raft election: remove
//! `&& self.log.last() <= last` from `on_request_vote` in `crates/paxos-raft/src/phases.rs` and run the example again.

use examples::Cluster;
use paxos_messages::{
    Observed, Slot,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::Process;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("Multi-Paxos");
    let mut paxos = Cluster::new(paxos_multi::Replica::shipped)?;
    run_until_n3_campaigns(&mut paxos);
    let leader = paxos.node(3);
    assert!(leader.serves(), "any node that has asked a quorum may lead");
    assert_eq!(leader.learner().chosen(Slot(1)), Some(&Entry::Command("b")));
    println!("n3 is elected even though it missed b. It recovers b from the vote reported in n2's promise.");

    println!("\nRaft");
    let mut raft = Cluster::new(paxos_raft::Replica::shipped)?;
    run_until_n3_campaigns(&mut raft);
    assert_eq!(raft.node(3).leads(), None, "its log is too short");

    println!("n2 doesn't vote for n3, whose log is missing b. n2 then starts an election of its own.");
    raft.request(2, Request::Campaign).settle();
    let leader = raft.node(2);
    let follower = raft.node(3);
    assert!(leader.serves() && follower.log().last() == leader.log().last(), "n3 has the same log as the leader");
    println!("n2 is the leader and has replicated b to n3.");
    Ok(())
}

/// Runs the same requests and the same faults with either protocol, until n3 has started an election.
fn run_until_n3_campaigns<P>(cluster: &mut Cluster<P>)
where
    P: Observed<Message: std::fmt::Display> + Clone + std::hash::Hash,
    P: Process<Timer = Timer, Request = Request<&'static str>, Output = Output<&'static str>>,
{
    println!("n1 is elected and replicates the command a to all three nodes.");
    cluster.request(1, Request::Campaign).settle();
    cluster.request(1, Request::Propose("a")).settle();

    println!("\nn3 is cut off while the other nodes choose b. Then n1 crashes and n3 reconnects.");
    cluster.isolate(3);
    cluster.request(1, Request::Propose("b")).settle();
    cluster.crash(1);
    cluster.heal();

    println!("\nn3 starts an election.");
    cluster.request(3, Request::Campaign).settle();
}
