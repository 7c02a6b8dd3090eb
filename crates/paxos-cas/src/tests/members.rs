//! Tests of changes of the acceptors.

use super::*;

/// A chosen value must survive all changes of the acceptors, whichever acceptors have it at first and whichever are
/// asked at the end. Each step adds or removes one node, and begins when all nodes have finished the last step.
#[test]
fn a_chosen_value_survives_every_change_of_acceptors() {
    let grow = |from: u8, to: u8| (from..=to).map(NodeSet::first).collect::<Vec<_>>();
    let shrink = |from: u8, to: u8| (0..=from - to).map(|gone| (gone + 1..=from).map(NodeId).collect()).collect();
    for steps in [grow(1, 5), grow(2, 5), grow(3, 5), shrink(5, 1), shrink(5, 3), shrink(4, 2)] {
        let (first, last): (NodeSet, NodeSet) = (steps[0], steps[steps.len() - 1]);
        for has in first.iter().map(|missing| if first.len() < 3 { first } else { first.without(missing) }) {
            for missing in last {
                let mut world = world(5, first);
                let writer = has.iter().next().unwrap();
                isolate(&mut world, first.iter().filter(|id| !has.contains(*id)).collect());
                assert_eq!(value(&ask(&mut world, writer, edit("put red"))), Some("red"));
                isolate(&mut world, NodeSet::EMPTY);
                for members in &steps[1..] {
                    // A node that leaves gets the request first.
                    let leaves = |id: &NodeId| !members.contains(*id);
                    let all = || NodeSet::first(5).iter();
                    for id in all().filter(leaves).chain(all().filter(|id| !leaves(id))) {
                        assert_eq!(ask(&mut world, id, Request::Members(*members)), [Output::Members(*members)]);
                    }
                }
                let reader = last.iter().find(|id| *id != missing || last.len() < 3).unwrap();
                if 2 < last.len() {
                    isolate(&mut world, NodeSet::only(missing));
                }
                assert_eq!(value(&ask(&mut world, reader, edit("get"))), Some("red"), "{steps:?}, first voters: {has}");
            }
        }
    }
}

/// A node must accept a change of the acceptors only if the quorums are majorities, if the sets differ by at most one
/// node, and if the last change is finished. A late message about an earlier change must have no effect.
#[test]
fn acceptors_change_in_single_steps_of_majorities() {
    let nodes = |nodes: &[u8]| nodes.iter().copied().map(NodeId).collect::<NodeSet>();
    let five = NodeSet::first(5);
    let (flexible, grid) = (Quorums::flexible(five, 4, 2).unwrap(), Quorums::grid(NodeSet::first(4), 2).unwrap());
    for (quorums, members, refused) in [
        (majority(five), nodes(&[2, 3, 4, 5]), false),
        (majority(five), NodeSet::first(6), false),
        (majority(five), five, false),
        (majority(five), nodes(&[3, 4, 5]), true),
        (majority(five), nodes(&[2, 3, 4, 5, 6]), true),
        (majority(NodeSet::first(1)), NodeSet::EMPTY, true),
        (flexible, nodes(&[2, 3, 4, 5]), true),
        (grid, five, true),
    ] {
        let mut replica = Replica::new(TWO, quorums);
        let mut out = crate::Effects::new();
        replica.step(crate::Event::Request(Request::Members(members)), &mut out);
        assert_eq!(out.outputs == [Output::Refused(members)], refused, "{quorums} to {members}");
        assert_eq!(out.records.is_empty(), refused);
    }

    let mut world = world(5, NodeSet::first(3));
    ask(&mut world, ONE, edit("put red"));
    let (four, five) = (Request::Members(NodeSet::first(4)), Request::Members(five));
    world.apply(&Choice::Request(ONE, four.clone()), &mut ());
    let outputs = ask(&mut world, ONE, five.clone());
    assert_eq!(outputs, [Output::Refused(NodeSet::first(5)), Output::Members(NodeSet::first(4))], "one at a time");
    assert_eq!(ask(&mut world, ONE, five), [Output::Members(NodeSet::first(5))]);
    let mut replica = world.process(ONE).clone();
    let late = Message::Settled { members: NodeSet::first(4) };
    replica.step(crate::Event::Receive { from: ONE, message: late }, &mut crate::Effects::new());
    assert_eq!(replica.members(), NodeSet::first(5));
}

/// All orders of four nodes.
fn orders() -> impl Iterator<Item = [NodeId; 4]> {
    let all = (0..256_u16).map(|number| [0, 2, 4, 6].map(|bit| NodeId((number >> bit & 3) as u8 + 1)));
    all.filter(|order| order.iter().copied().collect::<NodeSet>() == NodeSet::first(4))
}

/// A deleted value must not return, in whichever order the nodes get a new set of acceptors. Before one of the steps,
/// or after the last one, a node deletes the value and removes the register. The new node reads the register after each
/// step. At the end there must be no value, whichever node is down, and registers can be removed again.
#[test]
fn a_deleted_value_does_not_return_while_acceptors_change() {
    let (four, new) = (NodeSet::first(4), NodeId(4));
    for (order, remover, removal) in orders()
        .flat_map(|order| (0..=4).flat_map(move |removal| NodeSet::first(3).iter().map(move |id| (order, id, removal))))
    {
        let mut world = world(4, NodeSet::first(3));
        ask(&mut world, ONE, edit("put red"));
        for step in 0..=4 {
            if step == removal {
                ask(&mut world, remover, edit("delete"));
                ask(&mut world, remover, Request::Collect(JUDGED));
            }
            if let Some(id) = order.get(step) {
                ask(&mut world, *id, Request::Members(four));
                ask(&mut world, new, edit("get"));
            }
        }
        for id in (0..40).flat_map(|_| four) {
            if !world.timers(id).is_empty() {
                make(&mut world, id, &Choice::Fire(id, Timer::Retry));
            }
        }
        for down in four {
            let mut world = world.clone();
            isolate(&mut world, NodeSet::only(down));
            let reader = four.without(down).iter().next().unwrap();
            let outputs = ask(&mut world, reader, edit("get"));
            assert_eq!(value(&outputs), None, "{order:?}, removal by {remover} at step {removal}, {down} is down");
            assert_eq!(world.violated(&Invariant::ALL), None);
        }
        assert_eq!(ask(&mut world, TWO, Request::Collect(JUDGED)), [Output::Collected(JUDGED)]);
    }
}

/// A change by a node that leaves must not be lost, whichever node is down at the end. This must hold for every order
/// in which the nodes get the new set of acceptors, even if the leaving node is the last.
#[test]
fn the_changes_of_a_leaving_node_stay() {
    let (all, rest) = (NodeSet::first(4), NodeSet::first(4).without(ONE));
    for order in orders() {
        let (mut world, mut made) = (world(4, all), Vec::new());
        for step in 0..=4_usize {
            let outputs = ask(&mut world, ONE, edit(&format!("append {step}")));
            let is_made = |output: &Answer| matches!(output, Output::Changed { .. });
            made.extend(outputs.iter().any(is_made).then(|| step.to_string()));
            order.get(step).into_iter().for_each(|id| _ = ask(&mut world, *id, Request::Members(rest)));
        }
        assert!(!made.is_empty());
        for down in rest {
            let mut world = world.clone();
            isolate(&mut world, NodeSet::only(down).with(ONE));
            let outputs = ask(&mut world, rest.without(down).iter().next().unwrap(), edit("get"));
            let value = value(&outputs).unwrap_or_default();
            assert!(made.iter().all(|text| value.contains(text)), "{order:?}: changes {made:?}, value {value:?}");
        }
    }
}

/// Two of three acceptors elect node 1, but its `Accept` messages arrive only when there are five acceptors. The change
/// must be made once, and before these late messages arrive. The next change must not be lost.
#[test]
fn proposals_to_former_acceptors_come_too_late() {
    let mut world = world(5, NodeSet::first(3));
    let late = Ballot { round: 1, node: ONE };
    let mut step = |id, request| {
        let mut outputs = Vec::new();
        world.apply(&Choice::Request(id, request), &mut outputs);
        let in_time = |packet: &Packet<_>| !matches!(packet.message, Message::Accept { ballot, .. } if ballot == late);
        while let Some(next) = world.network().iter().position(in_time) {
            world.apply(&Choice::Deliver(next), &mut outputs);
        }
        outputs.into_iter().filter(|(by, _)| *by == id).map(|(_, output)| output).collect::<Vec<_>>()
    };
    assert_eq!(step(ONE, edit("append a")), [], "the other nodes have not voted yet");
    for members in [NodeSet::first(4), NodeSet::first(5)] {
        for id in NodeSet::first(5) {
            let outputs = step(id, Request::Members(members));
            assert_eq!(outputs.last(), Some(&Output::Members(members)), "{id}");
            assert_eq!(outputs.len() == 2, id == ONE && members.len() == 4, "the change is made once: {outputs:?}");
        }
    }
    assert_eq!(value(&step(THREE, edit("append b"))), Some("ab"));
    assert_eq!(world.network().len(), 2, "the late proposals");
    world.stabilize(&mut ());
    assert_eq!(value(&ask(&mut world, TWO, edit("get"))), Some("ab"));
    assert_eq!(world.violated(&Invariant::ALL), None);
}
