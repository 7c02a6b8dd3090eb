//! The node of the labs is the small log, and its six rules work together.

use paxos_lab_log::{Cluster, Command, Entry, Node, Output, Request, Rules, deliver::Log};
use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Bounds, Header, Invariant, Random, Script, World, write_path};

use crate::correct::ANSWERS;

pub fn world(header: &Header, rules: &Rules) -> World<Node> {
    World::new(header.setting(), |id| Node::new(id, Cluster::of(header).unwrap(), rules.clone()))
}

/// Each of three nodes campaigns and gets these requests, twice, while messages are lost and nodes crash.
fn bounds(nodes: [u8; 3], requests: &[&str]) -> Bounds<Request> {
    let turn = |node| ["campaign"].iter().chain(requests).map(move |text| (NodeId(node), text.parse().unwrap()));
    let mut requests: Vec<(NodeId, Request)> = nodes.repeat(2).into_iter().flat_map(turn).collect();
    for (number, (_, request)) in (0..).zip(&mut requests) {
        if let Request::Log(paxos_messages::multi::Request::Read(read)) = request {
            *read = number;
        }
    }
    let may_crash = NodeSet::first(5);
    Bounds { ahead: 3, fires: 20, duplicates: 5, drops: 10, crashes: 3, may_crash, ..Bounds::requests(requests) }
}

/// `paxos-small` stops at the first slot without a vote in the leader's ballot. The solution of lab 9 goes on.
fn on_mark(log: &mut Log, leader: Ballot, below: Slot) -> Vec<Slot> {
    let is_unknown = |slot: &Slot| log.votes().get(slot).is_none_or(|vote| vote.ballot != leader);
    let stop = (log.next.0..below.0).map(Slot).find(is_unknown);
    (Rules::correct().on_mark)(log, leader, stop.unwrap_or(below));
    stop.into_iter().collect()
}

#[test]
fn it_has_the_same_effects_as_the_small_log() {
    let (header, mut rules, mut all) = (Header::new("lab", 3).unwrap(), Rules::correct(), String::new());
    rules.on_mark = std::sync::Arc::new(on_mark);
    let bounds = bounds([1, 2, 3], &["propose x", "propose y", "propose z", "propose w"]);
    for seed in 0..150 {
        let mut path = Vec::new();
        assert_eq!(
            Random::new(seed)
                .run(&mut world(&header, &rules), &bounds, &Invariant::ALL, 300, &mut path, &mut ())
                .violated,
            None
        );
        let script = Script::parse(&write_path(&header, "", world(&header, &rules), &path)).unwrap();
        let small = World::new(header.setting(), |id| paxos_small::Replica::<Command>::new(id, header.quorums));
        let own = script.replay(world(&header, &rules), &mut ()).unwrap().text;
        assert_eq!(own, script.replay(small, &mut ()).unwrap().text, "seed {seed}");
        all += &own;
    }
    for event in ["is no-op", "Learn s", "Refused", "remembers promise"] {
        assert!(all.contains(event), "no run has {event:?}");
    }
}

#[test]
fn correct_answers_are_safe_together_with_crashes_reads_and_new_voters() {
    let header = Script::parse("protocol lab\nnodes 5\noption members 3\noption window 2\n").unwrap().header;
    let change = "propose members 1: n3 n4 n5, window 2";
    let bounds =
        bounds([1, 5, 2], &["propose A1:x", "read 0", change, "propose B1:z", "compact s0", "propose A1:x", "read 0"]);
    let invariants = [&Invariant::CONSENSUS[..], &[Invariant::LogsArePrefixes, Invariant::FreshReads]].concat();
    let mut reads_after_a_change = 0;
    for seed in 0..1 << ANSWERS.len() {
        let answers = ANSWERS.iter().enumerate().filter(|(bit, _)| seed >> bit & 1 == 1);
        let mut world = world(&header, &answers.fold(Rules::correct(), |rules, (_, (_, answer))| answer(rules)));
        let mut outputs: Vec<(NodeId, Output)> = Vec::new();
        assert_eq!(
            Random::new(seed).run(&mut world, &bounds, &invariants, 800, &mut Vec::new(), &mut outputs).violated,
            None,
            "seed {seed}"
        );
        for node in header.quorums.members() {
            assert!(["", "x", "z", "xz", "zx"].contains(&world.process(node).text()), "seed {seed}");
        }
        let is_change = |output: &Output| {
            matches!(
                output,
                Output::Log(paxos_messages::multi::Output::Chosen {
                    value: Entry::Command(Command::Members { .. }),
                    ..
                })
            )
        };
        let later = outputs.iter().skip_while(|(_, output)| !is_change(output));
        reads_after_a_change += later.filter(|(_, output)| matches!(output, Output::Read { .. })).count();
    }
    assert!(20 < reads_after_a_change, "{reads_after_a_change}");
}

#[test]
fn a_script_can_skip_rounds_and_slots_and_change_the_voters_again() {
    let run = |commands: &str| {
        let script = Script::parse(&format!("protocol lab\nnodes 4\noption acceptors 3\n{commands}")).unwrap();
        script.replay(world(&script.header, &Rules::correct()), &mut ())
    };
    let leader = |request| format!("request n1 {request}\nstabilize\n");
    let begins = "request n1 begin at s9\nrequest n2 begin at s9\n".to_owned() + &leader("campaign in round 256");
    let changes = ["propose voters n2 n4", "propose voters n1"].map(leader).concat();
    let alone = format!("crash n2\ncrash n3\ncrash n4\n{}", leader("propose x"));
    let replayed = run(&format!("{begins}{changes}{alone}")).unwrap();
    for output in ["n1 leads in b256.1", "n1 s9 is voters n2 n4", "n1 s11 is x"] {
        assert!(replayed.text.contains(output), "{output}: {}", replayed.text);
    }
    assert_eq!(replayed.violated, []);
    assert!(run("request n1 begin at s100001").is_err() && run("request n1 campaign in round x").is_err());
}
