//! Tests that the labs' node behaves like `paxos-small`, and that its six rules work together.

use paxos_lab_log::{Cluster, Command, Entry, Node, Output, Request, Rules, deliver::Log};
use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Bounds, Header, Invariant, Random, Script, World, write_path};

use crate::correct::CORRECT_ANSWERS;

/// Creates the cluster that `header` describes, in which every node follows `rules`.
pub fn new_world(header: &Header, rules: &Rules) -> World<Node> {
    World::new(header.setting(), |id| Node::new(id, Cluster::of(header).unwrap(), rules.clone()))
}

/// Returns the bounds for random runs with lost messages and crashes. Each of `nodes` in turn campaigns and receives
/// the requests, and the whole sequence happens twice.
fn faulty_bounds(nodes: [u8; 3], request_texts: &[&str]) -> Bounds<Request> {
    let requests_for =
        |node| ["campaign"].iter().chain(request_texts).map(move |text| (NodeId(node), text.parse().unwrap()));
    let mut requests: Vec<(NodeId, Request)> = nodes.repeat(2).into_iter().flat_map(requests_for).collect();

    // Give every read a unique ID.
    for (read_id, (_, request)) in (0..).zip(&mut requests) {
        if let Request::Log(paxos_messages::multi::Request::Read(read)) = request {
            *read = read_id;
        }
    }

    let may_crash = NodeSet::first(5);
    Bounds { ahead: 3, fires: 20, duplicates: 5, drops: 10, crashes: 3, may_crash, ..Bounds::requests(requests) }
}

/// The lab 9 rule as `paxos-small` implements it. It stops at the first slot without a vote in the leader's ballot,
/// whereas the solution continues.
fn on_mark_like_paxos_small(log: &mut Log, leader: Ballot, below: Slot) -> Vec<Slot> {
    let is_unknown = |slot: &Slot| log.votes().get(slot).is_none_or(|vote| vote.ballot != leader);
    let first_unknown = (log.next.0..below.0).map(Slot).find(is_unknown);
    (Rules::correct().on_mark)(log, leader, first_unknown.unwrap_or(below));
    first_unknown.into_iter().collect()
}

#[test]
fn node_has_the_same_effects_as_paxos_small() {
    let header = Header::new("lab", 3).unwrap();
    let mut rules = Rules::correct();
    rules.on_mark = std::sync::Arc::new(on_mark_like_paxos_small);
    let bounds = faulty_bounds([1, 2, 3], &["propose x", "propose y", "propose z", "propose w"]);

    let mut all_transcripts = String::new();
    for seed in 0..150 {
        let mut path = Vec::new();
        let mut world = new_world(&header, &rules);
        let outcome = Random::new(seed).run(&mut world, &bounds, &Invariant::ALL, 300, &mut path, &mut ());
        assert_eq!(outcome.violated, None);

        let script = Script::parse(&write_path(&header, "", new_world(&header, &rules), &path)).unwrap();
        let small_world = World::new(header.setting(), |id| paxos_small::Replica::<Command>::new(id, header.quorums));
        let transcript = script.replay(new_world(&header, &rules), &mut ()).unwrap().text;
        assert_eq!(transcript, script.replay(small_world, &mut ()).unwrap().text, "seed {seed}");
        all_transcripts += &transcript;
    }

    // Make sure that the runs exercised the interesting paths.
    for event in ["is no-op", "Learn s", "Refused", "remembers promise"] {
        assert!(all_transcripts.contains(event), "no run has {event:?}");
    }
}

fn is_membership_change(output: &Output) -> bool {
    let Output::Log(paxos_messages::multi::Output::Chosen { value, .. }) = output else { return false };
    matches!(value, Entry::Command(Command::Members { .. }))
}

#[test]
fn any_mix_of_correct_answers_is_safe_with_crashes_reads_and_new_voters() {
    let header = Script::parse("protocol lab\nnodes 5\noption members 3\noption window 2\n").unwrap().header;
    let change = "propose members 1: n3 n4 n5, window 2";
    let bounds = faulty_bounds(
        [1, 5, 2],
        &["propose A1:x", "read 0", change, "propose B1:z", "compact s0", "propose A1:x", "read 0"],
    );
    let invariants = [&Invariant::CONSENSUS[..], &[Invariant::LogsArePrefixes, Invariant::FreshReads]].concat();

    let mut reads_after_a_change = 0;
    // The bits of the seed select which answers replace the solutions.
    for seed in 0..1 << CORRECT_ANSWERS.len() {
        let answers = CORRECT_ANSWERS.iter().enumerate().filter(|(bit, _)| seed >> bit & 1 == 1);
        let rules = answers.fold(Rules::correct(), |rules, (_, (_, answer))| answer(rules));
        let mut world = new_world(&header, &rules);
        let mut outputs: Vec<(NodeId, Output)> = Vec::new();

        let outcome = Random::new(seed).run(&mut world, &bounds, &invariants, 800, &mut Vec::new(), &mut outputs);
        assert_eq!(outcome.violated, None, "seed {seed}");

        // Each of the two commands is executed at most once.
        for node in header.quorums.members() {
            assert!(["", "x", "z", "xz", "zx"].contains(&world.process(node).text()), "seed {seed}");
        }

        let outputs_after_change = outputs.iter().skip_while(|(_, output)| !is_membership_change(output));
        reads_after_a_change +=
            outputs_after_change.filter(|(_, output)| matches!(output, Output::Read { .. })).count();
    }

    assert!(reads_after_a_change > 20, "{reads_after_a_change}");
}

#[test]
fn script_can_skip_rounds_and_slots_and_change_the_voters_twice() {
    let run = |commands: &str| {
        let script = Script::parse(&format!("protocol lab\nnodes 4\noption acceptors 3\n{commands}")).unwrap();
        script.replay(new_world(&script.header, &Rules::correct()), &mut ())
    };
    let request_to_n1 = |request| format!("request n1 {request}\nstabilize\n");
    let skip_ahead =
        "request n1 begin at s9\nrequest n2 begin at s9\n".to_owned() + &request_to_n1("campaign in round 256");
    let changes = ["propose voters n2 n4", "propose voters n1"].map(request_to_n1).concat();
    let propose_alone = format!("crash n2\ncrash n3\ncrash n4\n{}", request_to_n1("propose x"));

    let replayed = run(&format!("{skip_ahead}{changes}{propose_alone}")).unwrap();
    for output in ["n1 leads in b256.1", "n1 s9 is voters n2 n4", "n1 s11 is x"] {
        assert!(replayed.text.contains(output), "{output}: {}", replayed.text);
    }
    assert_eq!(replayed.violated, []);

    assert!(run("request n1 begin at s100001").is_err() && run("request n1 campaign in round x").is_err());
}
