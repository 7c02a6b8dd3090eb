//! Compares each protocol's measured cost, in messages, message delays and disk syncs, with the cost given in the
//! papers. N is the number of nodes.
//!
//! `cargo test -p paxos-models --test theory -- --nocapture` prints the table.
//!
//! The measurements include the client's messages and all syncs. The results for Basic Paxos and Fast Paxos differ from
//! the papers, for reasons that the comments on their tests explain.

use std::hash::Hash;

use paxos_cas::Edit;
use paxos_messages::{Observed, Tunable as _, Tuning, multi, single};
use paxos_models::theory::{Price, price};
use paxos_multi::Options;
use paxos_process::{NodeId, NodeSet, Process as _};
use paxos_quorums::Quorums;
// `paxos-sweep` has already compiled most of these simulations, and linking it lets the compiler reuse them.
use paxos_sweep as _;
use serde::{Serialize, de::DeserializeOwned};

/// The node that receives the client's requests, unless a test says otherwise.
const CONTACT_NODE: NodeId = NodeId(1);

fn majority(nodes: u8) -> Quorums {
    Quorums::majority(NodeSet::first(nodes)).expect("a majority")
}

fn fast_quorums(nodes: u8) -> Quorums {
    Quorums::fast(NodeSet::first(nodes)).expect("fast quorums")
}

/// Returns a function that measures the cost of the last of `requests` in a cluster of a given size.
fn measurement<P>(
    make_quorums: impl Fn(u8) -> Quorums,
    make: impl Fn(NodeId, Quorums) -> P,
    requests: &[(NodeId, P::Request)],
    is_response: fn(&P::Output) -> bool,
) -> impl Fn(u8) -> Option<Price>
where
    P: Observed<Record: Serialize + DeserializeOwned> + Clone + Eq + Hash,
{
    move |nodes| {
        let cluster_quorums = make_quorums(nodes);
        let (measured_request, setup_requests) = requests.split_last().expect("a request");
        price(cluster_quorums, |id| make(id, cluster_quorums), setup_requests, measured_request.clone(), is_response)
    }
}

/// Measures clusters of 3, 5 and 7 nodes, prints a row of the table, and checks that the costs match `expected_cost`.
fn assert_cost(name: &str, measure: impl Fn(u8) -> Option<Price>, expected_cost: impl Fn(u32) -> Price) {
    let costs = [3, 5, 7].map(|nodes| measure(nodes).expect("it is answered"));

    let format_column =
        |field: fn(&Price) -> u32| costs.each_ref().map(field).map(|number| number.to_string()).join("/");
    let messages = format_column(|price| price.messages);
    let all_syncs = format_column(|price| price.all_syncs);
    let Price { delays, syncs, .. } = costs[0];
    println!("{name:34} {messages:>9} messages, {delays} delays, {syncs} syncs on the way, {all_syncs} in all");

    assert_eq!(costs, [3, 5, 7].map(expected_cost), "{name}");
}

/// The cost of a decision that runs both phases. Each other node accounts for five messages (two for each phase and one
/// with the chosen value), and the client for two.
fn two_phase_cost(nodes: u32) -> Price {
    Price { messages: 5 * (nodes - 1) + 2, delays: 6, syncs: 3, all_syncs: 2 * nodes + 1 }
}

/// The cost of a decision in the fast ballot, which takes `messages_per_peer` messages for each of the other nodes.
fn fast_ballot_cost(nodes: u32, messages_per_peer: u32) -> Price {
    Price { messages: messages_per_peer * (nodes - 1) + 2, delays: 4, syncs: 1, all_syncs: nodes }
}

/// The cost of a decision under a stable leader.
fn stable_leader_cost(nodes: u32) -> Price {
    fast_ballot_cost(nodes, 2)
}

/// The cost of a read under a stable leader, which needs no sync.
fn read_cost(nodes: u32) -> Price {
    Price { syncs: 0, all_syncs: 0, ..stable_leader_cost(nodes) }
}

const fn is_learned(output: &single::Output<String>) -> bool {
    matches!(output, single::Output::Learned(_))
}

const fn is_chosen(output: &multi::Output<String>) -> bool {
    matches!(output, multi::Output::Chosen { .. })
}

/// Whether the read with ID 2, which is the one that the tests measure, can be served.
const fn is_readable(output: &multi::Output<String>) -> bool {
    matches!(output, multi::Output::Readable(2))
}

/// The client waits for three syncs where the papers count two. The proposer also syncs its ballot before sending it,
/// so that it never reuses that ballot after a restart. At the end, it sends the chosen value to all other nodes, which
/// takes another N-1 messages.
#[test]
fn basic_paxos_runs_both_phases() {
    let requests = [(CONTACT_NODE, single::Request::Propose("a".to_owned()))];
    assert_cost("Basic Paxos", measurement(majority, paxos_basic::Replica::new, &requests, is_learned), two_phase_cost);
}

/// The node that receives the request counts the votes itself. If it isn't the coordinator, the acceptors send their
/// votes to both nodes, and both send the chosen value to all the others.
///
/// In the paper, the client sends its value directly to all acceptors. The last case models that client as a node that
/// isn't a member. It needs no separate request and response, which saves two delays and two messages.
#[test]
fn fast_paxos_takes_one_round_trip() {
    for (node, name, messages_per_peer) in
        [(1, "Fast Paxos, by its coordinator", 3), (2, "Fast Paxos, by another node", 5)]
    {
        let requests = [(NodeId(node), single::Request::Propose("a".to_owned()))];
        let measure = measurement(fast_quorums, paxos_fast::Replica::new, &requests, is_learned);
        assert_cost(name, measure, |nodes| fast_ballot_cost(nodes, messages_per_peer));
    }

    let without_client =
        |all_nodes: Quorums| Quorums::fast(all_nodes.members().without(CONTACT_NODE)).expect("fast quorums");
    let requests = [(CONTACT_NODE, single::Request::Propose("a".to_owned()))];
    let measure = measurement(
        |nodes| fast_quorums(nodes + 1),
        |id, all_nodes| paxos_fast::Replica::new(id, without_client(all_nodes)),
        &requests,
        is_learned,
    );
    let expected_cost = |nodes| Price { messages: 5 * nodes, ..fast_ballot_cost(nodes, 5) };
    assert_cost("Fast Paxos, by its client", measure, expected_cost);
}

/// The node also records that the value is chosen. That needs no extra sync, because the record is written later,
/// together with the next one.
#[test]
fn a_leaderless_slot_costs_the_same_as_a_single_decision() {
    let proposal_at = |node| [(NodeId(node), multi::Request::Propose("a".to_owned()))];
    let basic_log = |id, quorums| paxos_instances::OfBasic::new(id, quorums, Options::default()).tuned(Tuning::NONE);
    assert_cost("A log of Basic Paxos", measurement(majority, basic_log, &proposal_at(1), is_chosen), two_phase_cost);

    let fast_log = |id, quorums| paxos_instances::OfFast::new(id, quorums, Options::default()).tuned(Tuning::NONE);
    for (node, name, messages_per_peer) in
        [(1, "A log of Fast Paxos, its coordinator", 3), (2, "A log of Fast Paxos, another node", 5)]
    {
        let proposal = proposal_at(node);
        let measure = measurement(fast_quorums, fast_log, &proposal, is_chosen);
        assert_cost(name, measure, |nodes| fast_ballot_cost(nodes, messages_per_peer));
    }
}

/// In a leaderless log, a node that receives a read asks the others which slots they know of, and waits for a quorum of
/// replies. Only the first read after a start needs a sync, because the node then records its incarnation number. The
/// test therefore measures the second read.
#[test]
fn a_read_without_a_leader_needs_no_sync() {
    let make =
        |id, quorums| paxos_instances::OfBasic::<String>::new(id, quorums, Options::default()).tuned(Tuning::NONE);
    let reads = [1, 2].map(|id| (CONTACT_NODE, multi::Request::Read(id)));
    assert_cost("A log of Basic Paxos, a read", measurement(majority, make, &reads, is_readable), read_cost);
}

fn multi_paxos(id: NodeId, quorums: Quorums) -> paxos_multi::Replica<String> {
    paxos_multi::Replica::new(id, quorums, Options::default()).tuned(Tuning::NONE)
}

#[test]
fn multi_paxos_and_raft_cost_the_same() {
    let requests =
        [multi::Request::Campaign, multi::Request::Propose("a".to_owned())].map(|request| (CONTACT_NODE, request));

    let measure = measurement(majority, multi_paxos, &requests, is_chosen);
    assert_cost("Multi-Paxos, stable leader", measure, stable_leader_cost);

    let raft = |id, quorums| paxos_raft::Replica::new(id, quorums, Options::default()).tuned(Tuning::NONE);
    assert_cost("Raft, stable leader", measurement(majority, raft, &requests, is_chosen), stable_leader_cost);
}

/// A thrifty leader sends its proposal only to as many nodes as it needs: a majority, or two nodes if two are enough to
/// choose a value. The first command shows the leader which nodes reply, so the test measures the second. The other
/// nodes learn the value later, at a cost of one message each (see `nodes_that_were_not_asked_get_the_value_later` in
/// `paxos-bench`).
#[test]
fn a_thrifty_leader_pays_only_for_a_quorum() {
    let thrifty = |id, quorums| multi_paxos(id, quorums).thrifty(true);
    let requests =
        [multi::Request::Campaign, multi::Request::Propose("a".to_owned()), multi::Request::Propose("b".to_owned())];
    let requests = requests.map(|request| (CONTACT_NODE, request));

    let measure = measurement(majority, thrifty, &requests, is_chosen);
    assert_cost("Multi-Paxos, thrifty", measure, |nodes| stable_leader_cost(nodes / 2 + 1));

    let flexible_quorums = |nodes| Quorums::flexible(NodeSet::first(nodes), nodes - 1, 2).expect("n - 1 + 2 > n");
    let measure = measurement(flexible_quorums, thrifty, &requests, is_chosen);
    assert_cost("Flexible Paxos, 2 choose, thrifty", measure, |_| stable_leader_cost(2));
}

/// Any node can change a register without a leader, by running both phases. The next change at the same node needs only
/// the second phase.
#[test]
fn a_register_costs_two_phases_and_then_one() {
    let make = paxos_cas::Replica::<char, Edit, Vec<Edit>>::new;
    let change =
        |text: &str| (CONTACT_NODE, paxos_cas::Request::Change(paxos_cas::JUDGED, Edit::Append(text.to_owned())));
    let changes = [change("a"), change("b")];

    let first_change_cost = |nodes| Price { messages: 4 * (nodes - 1) + 2, delays: 6, syncs: 2, all_syncs: 2 * nodes };
    let measure_first = measurement(majority, make, &changes[1..], |_| true);
    assert_cost("CASPaxos", measure_first, first_change_cost);

    let measure_second = measurement(majority, make, &changes, |_| true);
    assert_cost("CASPaxos, at the same node again", measure_second, stable_leader_cost);
}

/// A read takes as many messages as a write, because the leader confirms with all other nodes that it is still the
/// leader.
#[test]
fn a_read_with_a_leader_needs_no_sync() {
    let requests = [(CONTACT_NODE, multi::Request::Campaign), (CONTACT_NODE, multi::Request::Read(2))];
    assert_cost("Multi-Paxos, a read", measurement(majority, multi_paxos, &requests, is_readable), read_cost);
}

/// On both the fast and the slow path, the client waits for three syncs where the papers count none: the command at its
/// owner (the node that proposes it), the replies, and the final votes.
///
/// All nodes also record the commit. No message waits for that record, so a node syncs it together with its next vote,
/// or when it is idle, as it is here. `paxos-bench` shows that a stream of commands needs only N+1 syncs per command.
#[test]
fn egalitarian_paxos_takes_one_round_trip_or_two() {
    use paxos::epaxos::{CommandId, Content, Deps, Note, Output, Record, Replica, Request};

    let requests = [(CONTACT_NODE, Request::Propose(Note::Append('x', "a".to_owned())))];
    let is_response = |output: &Output<Note>| matches!(output, Output::Executed { is_asked: true, .. });

    let fast_path_cost = |nodes| Price { syncs: 3, all_syncs: nodes + 1 + nodes, ..fast_ballot_cost(nodes, 3) };
    let measure =
        measurement(majority, |id, quorums| Replica::new(id, quorums).tuned(Tuning::NONE), &requests, is_response);
    assert_cost("Egalitarian Paxos, fast path", measure, fast_path_cost);

    // Only the other nodes have seen a conflicting command. The owner knows only that it was committed as a no-op.
    let with_conflict = |id, quorums| {
        let mut replica = Replica::new(id, quorums).tuned(Tuning::NONE);
        let conflict_id = CommandId { owner: NodeId(2), number: 1 };
        if id != CONTACT_NODE {
            replica.replay(Record::Seen {
                id: conflict_id,
                command: Note::Get('x'),
                first: Deps::default(),
                answered: None,
            });
        }
        replica.replay(Record::Committed(conflict_id, Content::Noop));
        replica
    };

    let slow_path_cost = |nodes| Price { all_syncs: 2 * nodes + nodes, ..two_phase_cost(nodes) };
    let measure = measurement(majority, with_conflict, &requests, is_response);
    assert_cost("Egalitarian Paxos, slow path", measure, slow_path_cost);
}
