//! Tests for the replica's options: short forms (`sending_once`), pipelining and quick fetches.
//!
//! A *short form* is a message that omits the command because the receiver should already have it. A node announces
//! that it understands short forms by sending a *permit*, which expires unless it is renewed.

use alloc::{collections::BTreeMap, format};
use core::cell::Cell;

use paxos_process::{NodeId, Process};

use super::{Cluster, new_replica};
use crate::{CommandId, Event, Message, Record, Request, Timer};

const ALL_NODES: [u8; 3] = [1, 2, 3];

/// Whether a node runs with all the options enabled or with none.
#[derive(Clone, Copy, PartialEq)]
enum Options {
    Enabled,
    Disabled,
}

impl Cluster {
    /// Restarts a node from its log, with either all the options enabled or none.
    fn restart(&mut self, id: u8, options: Options) {
        let default_node = new_replica(id, self.nodes.len() as u8);
        let mut node = match options {
            Options::Enabled => default_node.sending_once(0).pipelining(3).with_quick_fetches(true),
            Options::Disabled => default_node,
        };

        for record in &self.logs[usize::from(id) - 1] {
            node.replay(record.clone());
        }
        self.nodes[usize::from(id) - 1] = node;
        self.step(id, Event::Start);
    }

    /// Delivers all messages and returns how many of them carried a full command.
    fn deliver_and_count_full_messages(&mut self) -> usize {
        use Message::{Accept, Commit, Commits, PreAccept};

        let count = Cell::new(0);
        self.deliver_if(|_, _, message| {
            let carries_command = matches!(message, PreAccept { .. } | Accept { .. } | Commit { .. } | Commits { .. });
            count.set(count.get() + usize::from(carries_command));
            true
        });
        count.get()
    }
}

/// Creates three nodes that have exchanged permits, so that they all use short forms.
fn cluster_with_permits() -> Cluster {
    let mut cluster = Cluster::new(3);
    for id in ALL_NODES {
        cluster.restart(id, Options::Enabled);
        cluster.request(id, "y get");
    }
    cluster.deliver_among(&ALL_NODES);
    cluster
}

#[test]
fn a_command_crosses_each_link_once_despite_conflicts_and_retransmissions() {
    let mut cluster = cluster_with_permits();
    for _ in 0..40 {
        cluster.tick(Timer::Heartbeat, &ALL_NODES);
    }

    // Three conflicting commands and one that doesn't conflict exercise both the slow and the fast path.
    for id in ALL_NODES {
        cluster.request(id, &format!("x append {id}"));
    }
    for _ in 0..40 {
        cluster.step(1, Event::Timeout(Timer::Retry));
    }
    cluster.request(1, "z append a");

    // Each of the four commands goes to two peers. The executed count includes the three reads from the setup.
    assert_eq!((cluster.deliver_and_count_full_messages(), cluster.nodes[2].executed()), (4 * 2, 7));
}

#[test]
fn a_node_fetches_the_full_message_if_it_cannot_expand_a_short_form() {
    let mut cluster = cluster_with_permits();
    cluster.request(1, "x append a");
    cluster.in_flight.clear();

    // The `PreAccept` was lost, and its retransmission is a short form. Only node 2 receives it.
    for _ in 0..2 {
        cluster.step(1, Event::Timeout(Timer::Retry));
    }
    cluster.in_flight.retain(|(_, to, _)| *to != 3);

    assert_eq!(cluster.deliver_and_count_full_messages(), 2);
    assert_eq!(ALL_NODES.map(|id| cluster.value(id, 'x')), ["a"; 3]);
}

#[test]
fn a_downgraded_node_gets_full_messages_once_its_permit_expires() {
    let mut cluster = cluster_with_permits();
    cluster.restart(3, Options::Disabled);
    cluster.request(1, "x append a");
    cluster.deliver_among(&ALL_NODES);
    assert_eq!(cluster.value(3, 'x'), "");

    // Node 3's permit lasts for 16 heartbeats.
    for _ in 0..16 {
        cluster.tick(Timer::Heartbeat, &ALL_NODES);
    }

    cluster.request(1, "x append b");
    cluster.in_flight.clear();
    for _ in 0..20 {
        cluster.tick(Timer::Retry, &[1, 3]);
    }
    assert_eq!(cluster.value(3, 'x'), "ab");
}

/// Node 3 misses several commands in a row, and its first `Fetch` for each of them is lost. With `has_extra_heartbeat`,
/// one more heartbeat after each command lets it see that it has caught up.
#[test]
fn lost_fetches_do_not_accumulate_backoff() {
    // Returns the largest number of heartbeats that node 3 needed to catch up on a command.
    let max_wait = |options, value_bytes, has_extra_heartbeat| {
        let mut cluster = Cluster::new(3);
        cluster.restart(3, options);

        let waits = (1..=8).map(|command_count| {
            cluster.request(1, &format!("x append {}", "a".repeat(value_bytes)));
            cluster.deliver_among(&[1, 2]);

            let mut heartbeats = 0;
            while cluster.nodes[2].executed() < command_count && heartbeats < 100 {
                heartbeats += 1;
                for id in ALL_NODES {
                    cluster.step(id, Event::Timeout(Timer::Heartbeat));
                }
                cluster.deliver_if(|_, _, message| heartbeats > 2 || !matches!(message, Message::Fetch { .. }));
                cluster.in_flight.clear();
            }

            if has_extra_heartbeat {
                cluster.tick(Timer::Heartbeat, &ALL_NODES);
            }
            heartbeats
        });
        waits.max()
    };

    let small_values = max_wait(Options::Enabled, 1, false);
    let large_values_with_extra_heartbeat = max_wait(Options::Enabled, 100_000, true);
    assert_eq!([small_values, large_values_with_extra_heartbeat], [Some(3); 2]);

    let large_values = max_wait(Options::Enabled, 100_000, false);
    assert!(large_values > Some(3), "a node that catches up on large values stays patient");

    let without_quick_fetches = max_wait(Options::Disabled, 1, true);
    assert!(without_quick_fetches >= Some(64));
}

/// Uses the message schedule of `run_dependency_chain`, under which nothing would execute if the pipeline were
/// unlimited.
#[test]
fn execution_progresses_with_a_deeper_pipeline() {
    let (committed, executed) = super::run_dependency_chain(|node, command, out| {
        node.local_commands.pipeline_depth = 4;
        node.step(Event::Request(Request::Propose(command)), out);
    });
    assert!(executed >= 60 && committed <= executed as usize + 8, "{committed} committed, {executed} executed");
}

/// A randomised test in which messages are lost, duplicated and reordered, while nodes recover commands, discard them,
/// and restart with or without the options.
#[test]
fn nodes_agree_across_upgrades_and_downgrades() {
    for seed in 0..60_u64 {
        // A linear congruential generator. The shift discards its low bits, which are the least random.
        let mut rng_state = seed;
        let mut random_below = |bound: usize| {
            rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (rng_state >> 33) as usize % bound
        };

        let node_ids = &[1, 2, 3, 4, 5][..if seed % 3 == 0 { 3 } else { 5 }];
        let mut cluster = Cluster::new(node_ids.len() as u8);
        let timers = [Timer::Heartbeat, Timer::Retry, Timer::Suspicion];
        for id in node_ids {
            cluster.restart(*id, Options::Enabled);
        }

        for step in 0..1_500 {
            let id = node_ids[random_below(node_ids.len())];
            let owner = NodeId(node_ids[random_below(node_ids.len())]);
            match random_below(200) {
                0 => cluster.restart(id, if random_below(3) > 0 { Options::Enabled } else { Options::Disabled }),
                1 => cluster.request(id, ["compact", "x get", "all get"][random_below(3)]),
                2..5 => {
                    let number = cluster.nodes[usize::from(id) - 1].instances.highest_known.of(owner);
                    cluster.step(id, Event::Request(Request::Recover(CommandId { owner, number })));
                }
                5..11 => cluster.request(id, &format!("x append {step}.")),
                11..25 => cluster.step(id, Event::Timeout(timers[random_below(3)])),
                // Pick a message in flight and drop it, deliver it, or deliver it and keep a duplicate.
                roll => {
                    let position = random_below(cluster.in_flight.len().max(1));
                    let Some((from, to, message)) = cluster.in_flight.remove(position) else { continue };
                    if roll > 190 {
                        cluster.in_flight.push_back((from, to, message.clone()));
                    }
                    if roll > 40 {
                        cluster.step(to, Event::Receive { from: NodeId(from), message });
                    }
                }
            }
        }

        // Let the cluster settle on a reliable network.
        for timer in timers.repeat(80) {
            cluster.tick(timer, node_ids);
        }

        // All nodes must have committed the same content for each command, and finished in the same state.
        let mut chosen = BTreeMap::new();
        for record in cluster.logs.iter().flatten() {
            if let Record::Committed(id, content) = record {
                assert_eq!(*chosen.entry(id).or_insert(content), content, "seed {seed}");
            }
        }
        assert!(
            cluster.nodes.iter().all(|node| node.is_quiescent() && node.local_commands.in_flight.is_empty()),
            "seed {seed}"
        );
        assert!(node_ids.iter().all(|id| cluster.value(*id, 'x') == cluster.value(1, 'x')), "seed {seed}");
    }
}
