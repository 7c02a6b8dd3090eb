//! Tests of short messages, of the pipeline and of quick fetches.

use alloc::{collections::BTreeMap, format};
use core::cell::Cell;

use paxos_process::{NodeId, Process};

use super::{Cluster, replica};
use crate::{CommandId, Event, Message, Record, Request, Timer};

const ALL: [u8; 3] = [1, 2, 3];

impl Cluster {
    /// Starts a node from its log, with all options or with none.
    fn restart(&mut self, id: u8, has_options: bool) {
        let plain = replica(id, self.nodes.len() as u8);
        let mut node = if has_options { plain.sending_once(0).pipelining(3).with_quick_fetches(true) } else { plain };
        self.logs[usize::from(id) - 1].iter().for_each(|record| node.replay(record.clone()));
        self.nodes[usize::from(id) - 1] = node;
        self.step(id, Event::Start);
    }

    /// Delivers all messages, and counts those with a command.
    fn copies(&mut self) -> usize {
        use Message::{Accept, Commit, Commits, PreAccept};
        let count = Cell::new(0);
        self.deliver(|_, _, message| {
            let is_whole = matches!(message, PreAccept { .. } | Accept { .. } | Commit { .. } | Commits { .. });
            count.set(count.get() + usize::from(is_whole));
            true
        });
        count.get()
    }
}

/// Three nodes that have each other's permits.
fn permitted() -> Cluster {
    let mut cluster = Cluster::new(3);
    for id in ALL {
        cluster.restart(id, true);
        cluster.ask(id, "y get");
    }
    cluster.among(&ALL);
    cluster
}

#[test]
fn a_command_crosses_each_link_once_on_both_paths_and_when_it_is_repeated() {
    let mut cluster = permitted();
    (0..40).for_each(|_| cluster.tick(Timer::Heartbeat, &ALL));
    ALL.into_iter().for_each(|id| cluster.ask(id, &format!("x append {id}")));
    (0..40).for_each(|_| cluster.step(1, Event::Timeout(Timer::Retry)));
    cluster.ask(1, "z append a");
    assert_eq!((cluster.copies(), cluster.nodes[2].executed()), (4 * 2, 7));
}

#[test]
fn a_node_fetches_what_it_cannot_restore() {
    let mut cluster = permitted();
    cluster.ask(1, "x append a");
    cluster.flying.clear();
    (0..2).for_each(|_| cluster.step(1, Event::Timeout(Timer::Retry)));
    cluster.flying.retain(|(_, to, _)| *to != 3);
    assert_eq!(cluster.copies(), 2);
    assert_eq!(ALL.map(|id| cluster.text(id, 'x')), ["a"; 3]);
}

#[test]
fn a_node_that_returns_with_an_earlier_version_gets_whole_messages_again() {
    let mut cluster = permitted();
    cluster.restart(3, false);
    cluster.ask(1, "x append a");
    cluster.among(&ALL);
    assert_eq!(cluster.text(3, 'x'), "");
    (0..16).for_each(|_| cluster.tick(Timer::Heartbeat, &ALL));
    cluster.ask(1, "x append b");
    cluster.flying.clear();
    (0..20).for_each(|_| cluster.tick(Timer::Retry, &[1, 3]));
    assert_eq!(cluster.text(3, 'x'), "ab");
}

/// Node 3 misses one command after the other, and each time its first `Fetch` is lost. With a pause, it then sees
/// that nothing is missing.
#[test]
fn lost_fetches_do_not_add_up() {
    let longest = |has_options, bytes, has_pause| {
        let mut cluster = Cluster::new(3);
        cluster.restart(3, has_options);
        let waits = (1..=8).map(|commands| {
            cluster.ask(1, &format!("x append {}", "a".repeat(bytes)));
            cluster.among(&[1, 2]);
            let mut heartbeats = 0;
            while cluster.nodes[2].executed() < commands && heartbeats < 100 {
                heartbeats += 1;
                ALL.into_iter().for_each(|id| cluster.step(id, Event::Timeout(Timer::Heartbeat)));
                cluster.deliver(|_, _, message| 2 < heartbeats || !matches!(message, Message::Fetch { .. }));
                cluster.flying.clear();
            }
            if has_pause {
                cluster.tick(Timer::Heartbeat, &ALL);
            }
            heartbeats
        });
        waits.max()
    };
    assert_eq!([longest(true, 1, false), longest(true, 100_000, true)], [Some(3); 2]);
    assert!(Some(3) < longest(true, 100_000, false), "a node that catches up on large values stays patient");
    assert!(Some(64) <= longest(false, 1, true));
}

/// The messages of `chain`, with which nothing is executed without a limit.
#[test]
fn with_a_pipeline_execution_continues() {
    let (committed, executed) = super::chain(|node, note, out| {
        node.own.pipeline = 4;
        node.step(Event::Request(Request::Propose(note)), out);
    });
    assert!(60 <= executed && committed <= executed as usize + 8, "{committed} committed, {executed} executed");
}

/// Messages are lost, repeated and reordered. Nodes recover and forget commands, and restart with and without the
/// options.
#[test]
fn nodes_agree_while_their_versions_change() {
    for seed in 0..60_u64 {
        let mut state = seed;
        let mut below = |end: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) as usize % end
        };
        let all = &[1, 2, 3, 4, 5][..if seed % 3 == 0 { 3 } else { 5 }];
        let (mut cluster, timers) = (Cluster::new(all.len() as u8), [Timer::Heartbeat, Timer::Retry, Timer::Suspicion]);
        all.iter().for_each(|id| cluster.restart(*id, true));
        for step in 0..1_500 {
            let (id, owner) = (all[below(all.len())], NodeId(all[below(all.len())]));
            match below(200) {
                0 => cluster.restart(id, 0 < below(3)),
                1 => cluster.ask(id, ["compact", "x get", "all get"][below(3)]),
                2..5 => {
                    let number = cluster.nodes[usize::from(id) - 1].instances.known.of(owner);
                    cluster.step(id, Event::Request(Request::Recover(CommandId { owner, number })));
                }
                5..11 => cluster.ask(id, &format!("x append {step}.")),
                11..25 => cluster.step(id, Event::Timeout(timers[below(3)])),
                fate => {
                    let Some(sent) = cluster.flying.remove(below(cluster.flying.len().max(1))) else { continue };
                    cluster.flying.extend((190 < fate).then(|| sent.clone()));
                    if 40 < fate {
                        cluster.step(sent.1, Event::Receive { from: NodeId(sent.0), message: sent.2 });
                    }
                }
            }
        }
        timers.repeat(80).into_iter().for_each(|timer| cluster.tick(timer, all));
        let mut chosen = BTreeMap::new();
        for record in cluster.logs.iter().flatten() {
            if let Record::Committed(id, content) = record {
                assert_eq!(*chosen.entry(id).or_insert(content), content, "seed {seed}");
            }
        }
        assert!(cluster.nodes.iter().all(|node| node.is_at_rest() && node.own.asked.is_empty()), "seed {seed}");
        assert!(all.iter().all(|id| cluster.text(*id, 'x') == cluster.text(1, 'x')), "seed {seed}");
    }
}
