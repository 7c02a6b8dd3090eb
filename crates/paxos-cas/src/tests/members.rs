//! Tests for membership changes, which add or remove acceptors. They use the register [`JUDGED`], which is the only one
//! that the invariant checkers observe.

use super::*;

/// A chosen value must survive any sequence of membership changes, whichever acceptors stored it initially and
/// whichever ones serve the final read. Each step adds or removes one node, and starts only after all nodes have
/// finished the previous step.
#[test]
fn a_chosen_value_survives_membership_changes() {
    // Each returns a sequence of member sets. Growing adds the next higher ID, and shrinking removes the lowest.
    let grow = |initial_size: u8, final_size: u8| (initial_size..=final_size).map(NodeSet::first).collect::<Vec<_>>();
    let shrink = |initial_size: u8, final_size: u8| {
        (0..=initial_size - final_size).map(|removed| (removed + 1..=initial_size).map(NodeId).collect()).collect()
    };

    for steps in [grow(1, 5), grow(2, 5), grow(3, 5), shrink(5, 1), shrink(5, 3), shrink(4, 2)] {
        let initial_members: NodeSet = steps[0];
        let final_members: NodeSet = steps[steps.len() - 1];
        // One acceptor misses the write, if the cluster is large enough to tolerate that.
        let voters_without =
            |missing| if initial_members.len() < 3 { initial_members } else { initial_members.without(missing) };

        for first_voters in initial_members.iter().map(voters_without) {
            for failed_node in final_members {
                let mut world = new_world(5, initial_members);
                let writer = first_voters.iter().next().unwrap();
                isolate(&mut world, initial_members.iter().filter(|id| !first_voters.contains(*id)).collect());
                assert_eq!(changed_value(&run_request(&mut world, writer, edit_request("put red"))), Some("red"));
                isolate(&mut world, NodeSet::EMPTY);

                for members in &steps[1..] {
                    // A leaving node receives the request first.
                    let is_leaving = |id: &NodeId| !members.contains(*id);
                    let all_nodes = || NodeSet::first(5).iter();
                    for id in all_nodes().filter(is_leaving).chain(all_nodes().filter(|id| !is_leaving(id))) {
                        assert_eq!(
                            run_request(&mut world, id, Request::Members(*members)),
                            [Output::Members(*members)]
                        );
                    }
                }

                // Read the value while one node is down, again only if the cluster can tolerate that.
                let reader = final_members.iter().find(|id| *id != failed_node || final_members.len() < 3).unwrap();
                if final_members.len() > 2 {
                    isolate(&mut world, NodeSet::only(failed_node));
                }
                assert_eq!(
                    changed_value(&run_request(&mut world, reader, edit_request("get"))),
                    Some("red"),
                    "{steps:?}, first voters: {first_voters}"
                );
            }
        }
    }
}

/// A node must accept a membership change only if the quorums are majorities, the sets differ by at most one node, and
/// the previous change has finished. A late message about an earlier change must have no effect.
#[test]
fn membership_changes_need_majorities_and_single_steps() {
    let node_set = |ids: &[u8]| ids.iter().copied().map(NodeId).collect::<NodeSet>();
    let five_nodes = NodeSet::first(5);
    let flexible = Quorums::flexible(five_nodes, 4, 2).unwrap();
    let grid = Quorums::grid(NodeSet::first(4), 2).unwrap();

    for (quorums, members, is_rejected) in [
        (majority(five_nodes), node_set(&[2, 3, 4, 5]), false),
        (majority(five_nodes), NodeSet::first(6), false),
        (majority(five_nodes), five_nodes, false),
        (majority(five_nodes), node_set(&[3, 4, 5]), true),
        (majority(five_nodes), node_set(&[2, 3, 4, 5, 6]), true),
        (majority(NodeSet::first(1)), NodeSet::EMPTY, true),
        (flexible, node_set(&[2, 3, 4, 5]), true),
        (grid, five_nodes, true),
    ] {
        let mut replica = Replica::new(N2, quorums);
        let mut out = crate::Effects::new();
        replica.step(crate::Event::Request(Request::Members(members)), &mut out);
        assert_eq!(out.outputs == [Output::Refused(members)], is_rejected, "{quorums} to {members}");
        assert_eq!(out.records.is_empty(), is_rejected);
    }

    // A second change is rejected until the first has finished.
    let mut world = new_world(5, NodeSet::first(3));
    run_request(&mut world, N1, edit_request("put red"));
    let grow_to_four = Request::Members(NodeSet::first(4));
    let grow_to_five = Request::Members(five_nodes);
    world.apply(&Choice::Request(N1, grow_to_four.clone()), &mut ());
    let outputs = run_request(&mut world, N1, grow_to_five.clone());
    assert_eq!(outputs, [Output::Refused(NodeSet::first(5)), Output::Members(NodeSet::first(4))], "one at a time");
    assert_eq!(run_request(&mut world, N1, grow_to_five), [Output::Members(NodeSet::first(5))]);

    // A late `Settled` for the first change doesn't undo the second.
    let mut replica = world.process(N1).clone();
    let late_message = Message::Settled { members: NodeSet::first(4) };
    replica.step(crate::Event::Receive { from: N1, message: late_message }, &mut crate::Effects::new());
    assert_eq!(replica.members(), NodeSet::first(5));
}

/// Returns all permutations of the nodes n1 to n4.
fn node_permutations() -> impl Iterator<Item = [NodeId; 4]> {
    // Treat each number as four base-4 digits, and keep those in which every node appears.
    let sequences = (0..256_u16).map(|number| [0, 2, 4, 6].map(|shift| NodeId((number >> shift & 3) as u8 + 1)));
    sequences.filter(|order| order.iter().copied().collect::<NodeSet>() == NodeSet::first(4))
}

/// A deleted value must not reappear, whatever the order in which the nodes receive the new set of acceptors.
///
/// Before one of the steps, or after the last, a node deletes the value and removes the register. The new node reads
/// the register after each step. At the end, the register must be empty whichever node is down, and removals must work
/// again.
#[test]
fn a_deleted_value_does_not_reappear_during_a_membership_change() {
    let new_members = NodeSet::first(4);
    let new_node = NodeId(4);
    let scenarios = node_permutations().flat_map(|order| {
        (0..=4).flat_map(move |removal_step| NodeSet::first(3).iter().map(move |id| (order, id, removal_step)))
    });

    for (order, remover, removal_step) in scenarios {
        let mut world = new_world(4, NodeSet::first(3));
        run_request(&mut world, N1, edit_request("put red"));

        for step in 0..=4 {
            if step == removal_step {
                run_request(&mut world, remover, edit_request("delete"));
                run_request(&mut world, remover, Request::Collect(JUDGED));
            }
            if let Some(id) = order.get(step) {
                run_request(&mut world, *id, Request::Members(new_members));
                run_request(&mut world, new_node, edit_request("get"));
            }
        }

        // Let any unfinished jobs retry.
        for id in (0..40).flat_map(|_| new_members) {
            if !world.timers(id).is_empty() {
                run_choice(&mut world, id, &Choice::Fire(id, Timer::Retry));
            }
        }

        for failed_node in new_members {
            let mut world = world.clone();
            isolate(&mut world, NodeSet::only(failed_node));
            let reader = new_members.without(failed_node).iter().next().unwrap();
            let outputs = run_request(&mut world, reader, edit_request("get"));
            assert_eq!(
                changed_value(&outputs),
                None,
                "{order:?}, removal by {remover} at step {removal_step}, {failed_node} is down"
            );
            assert_eq!(world.violated(&Invariant::ALL), None);
        }

        assert_eq!(run_request(&mut world, N2, Request::Collect(JUDGED)), [Output::Collected(JUDGED)]);
    }
}

/// No change made by a leaving node may be lost, whichever node is down at the end. This must hold for every order in
/// which the nodes receive the new set of acceptors, even if the leaving node receives it last.
#[test]
fn changes_made_by_a_leaving_node_are_not_lost() {
    let old_members = NodeSet::first(4);
    let new_members = NodeSet::first(4).without(N1);
    for order in node_permutations() {
        let mut world = new_world(4, old_members);
        let mut acknowledged_suffixes = Vec::new();
        for step in 0..=4_usize {
            let outputs = run_request(&mut world, N1, edit_request(&format!("append {step}")));
            if outputs.iter().any(|output| matches!(output, Output::Changed { .. })) {
                acknowledged_suffixes.push(step.to_string());
            }
            if let Some(id) = order.get(step) {
                run_request(&mut world, *id, Request::Members(new_members));
            }
        }
        assert!(!acknowledged_suffixes.is_empty());

        for failed_node in new_members {
            let mut world = world.clone();
            isolate(&mut world, NodeSet::only(failed_node).with(N1));
            let reader = new_members.without(failed_node).iter().next().unwrap();
            let outputs = run_request(&mut world, reader, edit_request("get"));
            let value = changed_value(&outputs).unwrap_or_default();
            assert!(
                acknowledged_suffixes.iter().all(|text| value.contains(text)),
                "{order:?}: changes {acknowledged_suffixes:?}, value {value:?}"
            );
        }
    }
}

/// Two of three acceptors elect n1, but its `Accept` messages are delayed until the cluster has grown to five
/// acceptors. The change must take effect exactly once, before those messages arrive, and the next change must not be
/// lost.
#[test]
fn delayed_proposals_to_the_old_acceptors_have_no_effect() {
    let mut world = new_world(5, NodeSet::first(3));
    let delayed_ballot = Ballot { round: 1, node: N1 };
    // Runs a request like `run_request`, but leaves the `Accept` messages of `delayed_ballot` in the network.
    let mut run_with_delay = |id, request| {
        let mut outputs = Vec::new();
        world.apply(&Choice::Request(id, request), &mut outputs);
        let is_on_time =
            |packet: &Packet<_>| !matches!(packet.message, Message::Accept { ballot, .. } if ballot == delayed_ballot);
        while let Some(index) = world.network().iter().position(is_on_time) {
            world.apply(&Choice::Deliver(index), &mut outputs);
        }
        outputs.into_iter().filter(|(node, _)| *node == id).map(|(_, output)| output).collect::<Vec<_>>()
    };

    assert_eq!(run_with_delay(N1, edit_request("append a")), [], "the other nodes have not voted yet");
    for members in [NodeSet::first(4), NodeSet::first(5)] {
        for id in NodeSet::first(5) {
            let outputs = run_with_delay(id, Request::Members(members));
            assert_eq!(outputs.last(), Some(&Output::Members(members)), "{id}");
            assert_eq!(outputs.len() == 2, id == N1 && members.len() == 4, "the change is made once: {outputs:?}");
        }
    }
    assert_eq!(changed_value(&run_with_delay(N3, edit_request("append b"))), Some("ab"));

    assert_eq!(world.network().len(), 2, "the late proposals");
    world.stabilize(&mut ());
    assert_eq!(changed_value(&run_request(&mut world, N2, edit_request("get"))), Some("ab"));
    assert_eq!(world.violated(&Invariant::ALL), None);
}
