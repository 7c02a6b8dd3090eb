//! Compares the measured cost of each protocol with the cost in the papers. N is the number of nodes.
//!
//! `cargo test -p paxos-models --test theory -- --nocapture` prints the table.
//!
//! The messages of the client and all syncs are counted too. The results for Basic Paxos and Fast Paxos differ from the
//! papers. The comments of their tests give the reasons.

use std::hash::Hash;

use paxos_cas::Edit;
use paxos_messages::{Observed, multi, single};
use paxos_models::theory::{Price, price};
use paxos_multi::Options;
use paxos_process::{NodeId, NodeSet, Process as _};
use paxos_quorums::Quorums;
// This crate has compiled most protocols and their worlds already, and the compiler reuses its code.
use paxos_sweep as _;
use serde::{Serialize, de::DeserializeOwned};

const ASKED: NodeId = NodeId(1);

fn majority(nodes: u8) -> Quorums {
    Quorums::majority(NodeSet::first(nodes)).expect("a majority")
}

fn fast(nodes: u8) -> Quorums {
    Quorums::fast(NodeSet::first(nodes)).expect("fast quorums")
}

/// Measures the last of `requests` in a cluster with any number of nodes.
fn cost<P>(
    quorums: impl Fn(u8) -> Quorums,
    make: impl Fn(NodeId, Quorums) -> P,
    requests: &[(NodeId, P::Request)],
    is_answer: fn(&P::Output) -> bool,
) -> impl Fn(u8) -> Option<Price>
where
    P: Observed<Record: Serialize + DeserializeOwned> + Clone + Eq + Hash,
{
    move |nodes| {
        let (quorums, (asked, before)) = (quorums(nodes), requests.split_last().expect("a request"));
        price(quorums, |id| make(id, quorums), before, asked.clone(), is_answer)
    }
}

/// Measures clusters of 3, 5 and 7 nodes, prints the row, and compares it with the theory.
fn row(name: &str, measure: impl Fn(u8) -> Option<Price>, theory: impl Fn(u32) -> Price) {
    let found = [3, 5, 7].map(|nodes| measure(nodes).expect("it is answered"));
    let each = |what: fn(&Price) -> u32| found.each_ref().map(what).map(|number| number.to_string()).join("/");
    let [messages, all_syncs] = [each(|price| price.messages), each(|price| price.all_syncs)];
    let Price { delays, syncs, .. } = found[0];
    println!("{name:34} {messages:>9} messages, {delays} delays, {syncs} syncs on the way, {all_syncs} in all");
    assert_eq!(found, [3, 5, 7].map(theory), "{name}");
}

/// The cost of a decision with both phases.
fn two_phases(nodes: u32) -> Price {
    Price { messages: 5 * (nodes - 1) + 2, delays: 6, syncs: 3, all_syncs: 2 * nodes + 1 }
}

/// The cost of a decision in the fast ballot, with `for_each` messages for each other node.
fn fast_ballot(nodes: u32, for_each: u32) -> Price {
    Price { messages: for_each * (nodes - 1) + 2, delays: 4, syncs: 1, all_syncs: nodes }
}

/// The cost of a decision under a stable leader.
fn steady(nodes: u32) -> Price {
    fast_ballot(nodes, 2)
}

/// The cost of a read under a stable leader, which needs no sync.
fn read(nodes: u32) -> Price {
    Price { syncs: 0, all_syncs: 0, ..steady(nodes) }
}

const fn is_learned(output: &single::Output<String>) -> bool {
    matches!(output, single::Output::Learned(_))
}

const fn is_chosen(output: &multi::Output<String>) -> bool {
    matches!(output, multi::Output::Chosen { .. })
}

const fn is_readable(output: &multi::Output<String>) -> bool {
    matches!(output, multi::Output::Readable(2))
}

/// Basic Paxos needs both phases. The client waits for three syncs, although the papers count two: the proposer also
/// syncs its ballot before it sends it, so that it never uses this ballot again after a restart. At the end, the
/// proposer sends the chosen value to all other nodes, which takes N-1 more messages.
#[test]
fn basic_paxos() {
    let asked = [(ASKED, single::Request::Propose("a".to_owned()))];
    row("Basic Paxos", cost(majority, paxos_basic::Replica::new, &asked, is_learned), two_phases);
}

/// The node that gets the request counts the votes itself. If another node is the coordinator, the acceptors send their
/// votes to both nodes, and both send the chosen value to all others. In the paper, the client sends its value to all
/// acceptors itself. Here this is a node that is no member. It needs no answer, which saves two delays and two
/// messages.
#[test]
fn fast_paxos() {
    for (node, name, for_each) in [(1, "Fast Paxos, by its coordinator", 3), (2, "Fast Paxos, by another node", 5)] {
        let asked = [(NodeId(node), single::Request::Propose("a".to_owned()))];
        let measure = cost(fast, paxos_fast::Replica::new, &asked, is_learned);
        row(name, measure, |nodes| fast_ballot(nodes, for_each));
    }
    let members = |all: Quorums| Quorums::fast(all.members().without(ASKED)).expect("fast quorums");
    let asked = [(ASKED, single::Request::Propose("a".to_owned()))];
    let measure =
        cost(|nodes| fast(nodes + 1), |id, all| paxos_fast::Replica::new(id, members(all)), &asked, is_learned);
    row("Fast Paxos, by its client", measure, |nodes| Price { messages: 5 * nodes, ..fast_ballot(nodes, 5) });
}

/// A slot of a log without a leader costs the same as a single decision. The node also records that the value is
/// chosen. This needs no further sync, because the node writes this record later, together with the next one.
#[test]
fn a_log_of_single_decisions() {
    let asked = |node| [(NodeId(node), multi::Request::Propose("a".to_owned()))];
    let basic = |id, quorums| paxos_instances::OfBasic::new(id, quorums, Options::default());
    row("A log of Basic Paxos", cost(majority, basic, &asked(1), is_chosen), two_phases);
    let of_fast = |id, quorums| paxos_instances::OfFast::new(id, quorums, Options::default());
    for (node, name, for_each) in
        [(1, "A log of Fast Paxos, its coordinator", 3), (2, "A log of Fast Paxos, another node", 5)]
    {
        row(name, cost(fast, of_fast, &asked(node), is_chosen), |nodes| fast_ballot(nodes, for_each));
    }
}

/// In a log without a leader, a node that gets a read asks the other nodes which slots they know, and waits for a
/// quorum. This needs no sync. Only the first read after a start needs one, because the node then records the number of
/// this start. So the test measures the second read.
#[test]
fn a_read_without_a_leader_needs_no_sync() {
    let make = |id, quorums| paxos_instances::OfBasic::<String>::new(id, quorums, Options::default());
    let reads = [1, 2].map(|read| (ASKED, multi::Request::Read(read)));
    row("A log of Basic Paxos, a read", cost(majority, make, &reads, is_readable), read);
}

fn multi_paxos(id: NodeId, quorums: Quorums) -> paxos_multi::Replica<String> {
    paxos_multi::Replica::new(id, quorums, Options::default())
}

#[test]
fn multi_paxos_and_raft_cost_the_same() {
    let requests = [multi::Request::Campaign, multi::Request::Propose("a".to_owned())].map(|request| (ASKED, request));
    row("Multi-Paxos, stable leader", cost(majority, multi_paxos, &requests, is_chosen), steady);
    let raft = |id, quorums| paxos_raft::Replica::new(id, quorums, Options::default());
    row("Raft, stable leader", cost(majority, raft, &requests, is_chosen), steady);
}

/// A thrifty leader sends its proposal only to as many nodes as it needs: a majority, or two nodes if two can choose a
/// value. The first command shows the leader which nodes answer, so the test measures the second one. The other nodes
/// learn the value later, with one message each (`nodes_that_were_not_asked_get_the_value_later` in `paxos-bench`).
#[test]
fn a_thrifty_leader_pays_for_a_quorum() {
    let thrifty = |id, quorums| multi_paxos(id, quorums).thrifty(true);
    let requests =
        [multi::Request::Campaign, multi::Request::Propose("a".to_owned()), multi::Request::Propose("b".to_owned())];
    let requests = requests.map(|request| (ASKED, request));
    row("Multi-Paxos, thrifty", cost(majority, thrifty, &requests, is_chosen), |nodes| steady(nodes / 2 + 1));
    let two_choose = |nodes| Quorums::flexible(NodeSet::first(nodes), nodes - 1, 2).expect("n - 1 + 2 > n");
    row("Flexible Paxos, 2 choose, thrifty", cost(two_choose, thrifty, &requests, is_chosen), |_| steady(2));
}

/// A change of a register needs two phases, and any node can make it without a leader. The next change at the same node
/// needs only the second phase.
#[test]
fn a_register_costs_two_phases_and_then_one() {
    let make = paxos_cas::Replica::<char, Edit, Vec<Edit>>::new;
    let change = |text: &str| (ASKED, paxos_cas::Request::Change(paxos_cas::JUDGED, Edit::Append(text.to_owned())));
    let changes = [change("a"), change("b")];
    let cold = |nodes| Price { messages: 4 * (nodes - 1) + 2, delays: 6, syncs: 2, all_syncs: 2 * nodes };
    row("CASPaxos", cost(majority, make, &changes[1..], |_| true), cold);
    row("CASPaxos, at the same node again", cost(majority, make, &changes, |_| true), steady);
}

/// A read costs as many messages as a write, because the leader asks all other nodes whether it is still the leader. It
/// needs no sync.
#[test]
fn a_read_with_a_leader_needs_no_sync() {
    let requests = [(ASKED, multi::Request::Campaign), (ASKED, multi::Request::Read(2))];
    row("Multi-Paxos, a read", cost(majority, multi_paxos, &requests, is_readable), read);
}

/// The client waits for three syncs on both paths, where the papers count none: the command at its owner, the answers,
/// and the last votes. All nodes also record the commit. No message waits for this record, so a node syncs it together
/// with its next vote, or when it is idle, as here. `paxos-bench` shows that a stream of commands needs only N+1 syncs
/// for each.
#[test]
fn egalitarian_paxos_takes_one_round_trip_or_two() {
    use paxos::epaxos::{CommandId, Content, Deps, Note, Output, Record, Replica, Request};
    let asked = [(ASKED, Request::Propose(Note::Append('x', "a".to_owned())))];
    let is_answer = |output: &Output<Note>| matches!(output, Output::Executed { is_asked: true, .. });
    let fast = |nodes| Price { syncs: 3, all_syncs: nodes + 1 + nodes, ..fast_ballot(nodes, 3) };
    row("Egalitarian Paxos, fast path", cost(majority, Replica::new, &asked, is_answer), fast);
    // Only the other nodes know a conflicting command. The owner knows that it has become a no-op.
    let with_conflict = |id, quorums| {
        let (mut replica, other) = (Replica::new(id, quorums), CommandId { owner: NodeId(2), number: 1 });
        if id != ASKED {
            replica.replay(Record::Seen { id: other, command: Note::Get('x'), first: Deps::default(), answered: None });
        }
        replica.replay(Record::Committed(other, Content::Noop));
        replica
    };
    let slow = |nodes| Price { all_syncs: 2 * nodes + nodes, ..two_phases(nodes) };
    row("Egalitarian Paxos, slow path", cost(majority, with_conflict, &asked, is_answer), slow);
}
