//! Tests the page's commentary on network partitions and other faults while its clock is running.
//!
//! The timeline must mention each fault and explain why the service is down, and each side of a partition must have its
//! own client. All times are in milliseconds.

use std::collections::{BTreeMap, BTreeSet};

use paxos_board::{Moment, Timing};

use crate::clock::ClockedRun;

/// The protocol and option of the page's running Raft clusters.
const RAFT_WITH_RECEIPTS: &str = "raft\noption receipts 1";

impl ClockedRun {
    /// Cuts every link between the nodes in `side`, such as `n1 n2`, and the other nodes, using one command per link.
    fn partition(&mut self, side: &str) {
        let node_names = self.view.nodes.iter().map(|node| node.name.clone());
        let other_side: Vec<String> = node_names.filter(|name| !side.contains(name)).collect();

        let mut cuts = Vec::new();
        for node in side.split(' ') {
            for other in &other_side {
                for link in [format!("{node} {other}"), format!("{other} {node}")] {
                    cuts.push(format!("cut {link}  # at {} ms", self.now));
                }
            }
        }
        self.append(&cuts.join("\n"));
    }

    /// Returns the timeline's entries (*moments*) of one kind, such as `cut` or `leader`.
    fn moments(&self, kind: &str) -> Vec<&Moment> {
        self.clock().moments.iter().filter(|moment| moment.kind == kind).collect()
    }

    /// Describes each client by its name, whether it is stuck waiting, and the nodes that it can reach. An example is
    /// `A true at n1 n2`.
    fn client_states(&self) -> Vec<String> {
        let clients = &self.view.client.as_ref().expect("a client").callers;
        clients
            .iter()
            .map(|client| format!("{} {} at {}", client.name, client.state == "waits", client.side.join(" ")))
            .collect()
    }

    /// Asserts that the service is down, and that both the status line and the timeline mention `cause`.
    #[track_caller]
    fn assert_down(&self, cause: &str) {
        let clock = self.clock();
        assert!(clock.outages.last().is_some_and(|outage| outage.ended.is_none()), "{}", self.timeline());
        assert!(
            clock.status.contains(cause) && self.timeline().contains(cause),
            "{}\n{}",
            clock.status,
            self.timeline()
        );
    }

    /// Waits for 1.5 s and asserts that the service is up.
    #[track_caller]
    fn assert_recovers(&mut self) {
        self.wait(1_500);
        assert!(self.clock().status.starts_with("The service is up"), "{}\n{}", self.clock().status, self.timeline());
    }
}

/// Returns the times at which to partition the network.
///
/// The client sends a command every 90 ms and the leader sends a heartbeat every 50 ms, so the pattern repeats after
/// 450 ms. With `PAXOS_FULL`, the test tries every millisecond of that period. Otherwise it samples the first 90 ms.
fn partition_times(node_count: usize) -> impl Iterator<Item = u32> {
    let is_full = std::env::var_os("PAXOS_FULL").is_some();
    let short_step = if node_count == 3 { 3 } else { 6 };
    let (end, step) = if is_full { (550, 1) } else { (190, short_step) };
    (100..end).step_by(step)
}

#[test]
fn the_timeline_is_accurate_whenever_the_leader_is_cut_off() {
    let cases = [("multi", 3, "n1"), ("multi", 5, "n1 n2"), (RAFT_WITH_RECEIPTS, 3, "n1"), ("raft", 5, "n1 n2")];
    for (protocol, node_count, side) in cases {
        let mut leader_overlaps = 0;
        let mut lost_commands = 0;

        for partition_time in partition_times(node_count) {
            let mut run = ClockedRun::with_leader(protocol, node_count);
            run.wait(partition_time);
            run.partition(side);
            let script_len_at_partition = run.script.len();
            run.assert_down("wins an election");

            run.wait(700);
            // Candidates may split the vote several times before one wins.
            while run.clock().outages[0].ended.is_none() && run.now < 3_000 {
                run.wait(200);
            }

            let timeline = run.timeline();
            assert_eq!(run.moments("cut").len(), 1, "the cuts are one fault\n{timeline}");
            assert!(timeline.contains("The leader n1 is cut off from a majority."), "{timeline}");
            assert!(
                matches!(run.clock().outages[..], [outage] if outage.since == partition_time && outage.ended.is_some()),
                "{timeline}"
            );

            // Client A is stuck with the old leader, while client B is served by the majority.
            let other_side = if node_count == 5 { "n3 n4 n5" } else { "n2 n3" };
            assert_eq!(run.client_states(), [format!("A true at {side}"), format!("B false at {other_side}")]);
            for request in
                run.script[script_len_at_partition..].lines().filter_map(|line| line.strip_prefix("request "))
            {
                let target_node = &request[..2];
                let is_from_client_a = request.contains(" A");
                assert_eq!(side.contains(target_node), is_from_client_a, "{request} crosses the cut");
            }

            run.apply("heal");
            run.wait(400);
            let timeline = run.timeline();
            assert_eq!(run.client_states().len(), 1, "the second client has left\n{timeline}");
            assert_eq!(run.clock().outages.len(), 1, "the healing is no outage\n{timeline}");
            assert!(run.is_safe() && timeline.contains("Client A gets the response to A"), "{timeline}");

            // Client A's last command is either lost and retried, or chosen twice and skipped the second time. The
            // latter happens only if the command crossed the network before the partition.
            let [lost_count, skipped_count] =
                ["were too few", "so it skips A"].map(|phrase| timeline.matches(phrase).count());
            assert!(matches!((lost_count, skipped_count), (1, 0) | (0, 1)), "{timeline}");
            lost_commands += lost_count;
            leader_overlaps += check_announced_leaders(&run);
        }

        assert!(leader_overlaps > 0 && lost_commands > 0, "{protocol} never had two leaders, or never lost a vote");
    }
}

/// Asserts that the timeline announces the same leaders as the output of `paxos run`. Returns how many times a leader
/// started serving while another still considered itself the leader.
fn check_announced_leaders(run: &ClockedRun) -> usize {
    let mut elected_leaders = Vec::new();
    let mut won_ballots = BTreeSet::new();
    let mut current_leaders = BTreeSet::new();
    let mut overlaps = 0;

    for line in crate::replay_in_world(&run.script) {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [_, node, "→", ref rest @ ..] => {
                // Only a leader sends these messages, so the first one in a ballot shows who has won it.
                let is_leader_message = |word: &str| ["Accept", "Heartbeat", "AppendEntries"].contains(&word);
                let ballot = rest.iter().copied().skip_while(|word| !is_leader_message(word)).nth(1);
                if ballot.is_some_and(|ballot| won_ballots.insert(ballot.to_owned())) {
                    elected_leaders.push(node.to_owned());
                }
            }
            ["output", node, "leads", ..] => {
                assert!(elected_leaders.iter().any(|leader| leader == node), "{node} serves without an election");
                current_leaders.insert(node.to_owned());
                overlaps += usize::from(current_leaders.len() > 1);
            }
            ["output", node, "follows" | "knows", ..] => _ = current_leaders.remove(node),
            _ => {}
        }
    }

    // Each announcement starts with the leader's two-character name.
    let announced_leaders: Vec<&str> = run.moments("leader").iter().map(|moment| &moment.text[..2]).collect();
    assert_eq!(announced_leaders, elected_leaders, "{}", run.timeline());

    // A `rivals` moment reports two leaders at once. It must never name the old leader n1 as the real one.
    let rival_moments = run.moments("rivals");
    assert_eq!(rival_moments.len(), overlaps, "{}", run.timeline());
    assert!(rival_moments.iter().all(|moment| moment.text.contains("Only n") && !moment.text.contains("Only n1")));

    overlaps
}

#[test]
fn a_leader_with_a_majority_keeps_serving_while_the_minoritys_client_waits() {
    for protocol in ["multi", "raft"] {
        let mut run = ClockedRun::with_leader(protocol, 5);
        run.wait(130);
        run.partition("n4 n5");
        run.wait(1_000);

        let sides: Vec<_> = run.view.sides.iter().map(|side| (side.count.as_str(), side.verdict.as_deref())).collect();
        assert_eq!(sides, [("3 of 5 nodes", Some("a majority")), ("2 of 5 nodes", Some("no majority"))]);
        assert_eq!(run.client_states(), ["A false at n1 n2 n3", "B true at n4 n5"]);
        assert!(run.clock().status.starts_with("The service is up only on n1's side."));

        run.apply("heal");
        run.wait(200);
        assert!(run.timeline().contains("Client B gets the response to B1:g"), "{}", run.timeline());
        assert!(run.clock().outages.is_empty());
        assert!(run.view.sides.is_empty());
        assert_eq!(run.client_states().len(), 1);
    }
}

/// Each case lists the faults, the cause that the timeline must give, and the repairs that it suggests.
#[test]
fn the_timeline_explains_an_outage_and_its_suggested_repair_works() {
    let cases: [(&[&str], &str, &[&str]); 5] = [
        (
            &["crash n1", "crash n3"],
            "too few nodes are running: 1 of 3 nodes is not a majority. To recover, restart n1.",
            &["restart n1"],
        ),
        (&["cut n1", "cut n2"], "no side of the partition has a majority. To recover, heal the network.", &["heal"]),
        (
            &["cut n1", "crash n3"],
            "no side of the partition has a majority. To recover, heal the network or restart n3.",
            &["restart n3"],
        ),
        (
            &["cut n1", "cut n2", "crash n2", "crash n3"],
            "1 of 3 nodes is not a majority. To recover, heal the network and restart n2.",
            &["heal", "restart n2"],
        ),
        (
            &["crash n3", "cut n2 n1"],
            "no node can reach a majority over links that work in both directions.",
            &["heal"],
        ),
    ];

    for protocol in ["multi", "raft", "small"] {
        for (faults, cause, repairs) in cases {
            let mut run = ClockedRun::with_leader(protocol, 3);
            run.wait(140);

            for fault in faults {
                run.apply(fault);
            }
            run.wait(2_000);
            run.assert_down(cause);
            assert!(run.clock().moments.len() <= 12, "repeated lines are joined\n{}", run.timeline());

            for repair in repairs {
                run.apply(repair);
            }
            run.assert_recovers();
        }
    }
}

#[test]
fn elections_and_short_timeouts_are_reported_as_causes_of_an_outage() {
    for protocol in ["multi", "raft"] {
        let mut run = ClockedRun::with_leader(protocol, 3);
        run.apply("crash n1");
        run.assert_down("until n2 or n3 wins an election");

        while run.clock().outages[0].noticed.is_none() && run.now < 400 {
            run.wait(5);
        }
        assert!(run.clock().status.contains("down during the election"), "{}", run.clock().status);

        // Lower the timeout in several steps, as a student would by dragging its slider.
        for timeout in [40, 30, 20] {
            run.timing = Timing { timeout, delay: 100 };
            run.wait(300);
            run.assert_down(&format!(
                "timeout of {timeout} ms is shorter than a round trip of 200 ms. To recover, raise the timeout."
            ));
        }
        assert_eq!(run.timeline().matches("shorter than").count(), 1, "a slider leaves one line");

        run.timing.timeout = 450;
        run.wait(1_000);
        run.assert_recovers();
    }
}

#[test]
fn each_fault_appears_in_the_timeline() {
    let mut run = ClockedRun::with_leader("multi", 3);
    for (commands, expected_entry) in [
        ("fire n1 Heartbeat\ndrop n1 n2", "from n1 to n2 is lost."),
        ("duplicate n1 n3", "from n1 to n3 arrives."),
        ("cut n1 n2", "The link n1 → n2 is cut."),
        ("cut n2 n3\ncut n3 n2", "The link n2 ↔ n3 is cut."),
        ("heal n1 n2", "The link n1 → n2 is healed."),
        ("cut n3", "The network is partitioned: n1 n2 | n3. The leader n1 can still reach a majority."),
        ("heal", "The network heals, and all links work again."),
        ("crash n3", "n3 crashes."),
        ("lose n3", "n3 loses its disk."),
        ("restart n3", "n3 restarts with an empty disk. It can't vote until it has recovered."),
        ("request n2 read 1", "n2 rejects read 1: n1 leads."),
    ] {
        run.now += 1;
        for line in commands.lines() {
            run.apply(line);
        }
        assert!(run.timeline().ends_with(&format!("{expected_entry}\n")), "{}", run.timeline());
    }
    assert_eq!(run.clock().moments.len(), 12, "{}", run.timeline());
}

#[test]
fn a_node_that_lost_its_disk_does_not_count_towards_a_majority() {
    let mut run = ClockedRun::with_leader("multi", 3);
    for fault in ["crash n1", "lose n1", "crash n2"] {
        run.apply(fault);
    }
    run.assert_down("To recover, restart n2.");

    run.apply("restart n1");
    run.wait(1_000);
    run.assert_down(
        "too few nodes are running with intact disks: 1 of 3 nodes is not a majority. To recover, restart n2.",
    );

    run.apply("restart n2");
    run.assert_recovers();
    run.apply("crash n2");
    run.assert_recovers();

    for fault in ["lose n2", "crash n3", "lose n3"] {
        run.apply(fault);
    }
    run.assert_down("Restarting nodes won't help");
}

/// A majority of one set of voters may not be enough. The old voters may still be needed after the change is chosen,
/// and Raft may need the new ones before then.
#[test]
fn no_side_is_said_to_have_a_majority_during_a_membership_change() {
    for (header, window) in [("raft", ""), ("multi\noption window 2", ", window 2")] {
        for delay in [0, 20, 35] {
            let mut run = ClockedRun::with_leader(&format!("{header}\noption members 3"), 6);
            run.apply(&format!("request n1 propose members 1: n4 n5 n6{window}"));
            run.wait(delay);
            run.partition("n1 n2 n3");
            run.wait(1_000);

            assert!(run.view.sides.iter().all(|side| side.verdict.is_none()), "{}", run.timeline());
            assert!(run.clock().status.ends_with("heal any cut links."), "{}", run.clock().status);

            run.apply("heal");
            run.assert_recovers();
        }
    }
}

#[test]
fn similar_entries_are_merged_and_lagging_followers_are_named() {
    let mut run = ClockedRun::with_leader("multi", 5);
    run.timing = Timing { timeout: 20, delay: 15 };
    run.apply("crash n1");
    run.wait(600);

    let needless_elections = run.moments("needless");
    let election_count: usize = needless_elections.iter().map(|moment| moment.times).sum();
    assert!(needless_elections.len() <= 6 && election_count > 10, "{}", run.timeline());

    let mut run = ClockedRun::with_leader("raft", 5);
    run.partition("n1 n2");
    run.wait(1_200);
    assert_eq!(run.timeline().matches("can't reach a majority").count(), 1, "{}", run.timeline());

    run.apply("heal");
    assert!(run.clock().status.contains("n1 and n2 must still catch up"), "{}", run.clock().status);
}

/// Without receipts, a Raft leader backs off while a follower is unreachable. Real nodes and the page's running
/// clusters use receipts, but older links don't.
#[test]
fn the_status_predicts_how_long_a_replaced_leader_takes_to_catch_up() {
    for (protocol, forecast, expected_heartbeats) in [
        ("multi", "several heartbeats", 1..=5),
        (RAFT_WITH_RECEIPTS, "several heartbeats", 1..=5),
        ("raft", "dozens of heartbeats", 24..=70),
    ] {
        let mut run = ClockedRun::with_leader(protocol, 3);
        run.wait(261);
        run.partition("n1");
        run.wait(2_400 - 261);
        run.apply("heal");
        assert!(run.clock().status.contains(forecast), "{protocol}: {}", run.clock().status);

        let heartbeats = (1..100).find(|_| {
            run.wait(50);
            !run.clock().status.contains("must still catch up")
        });
        assert!(heartbeats.is_some_and(|count| expected_heartbeats.contains(&count)), "{protocol}: {heartbeats:?}");
    }
}

#[test]
fn a_sides_verdict_respects_the_clusters_quorums_and_voters() {
    for (header, expected) in [
        ("multi\nquorums flexible 4 2", ["2 of 5 nodes: enough to choose", "3 of 5 nodes: too few to elect"]),
        ("multi\noption members 3\noption window 2", ["2 of 3 voters: a majority", "1 of 3 voters: no majority"]),
    ] {
        let mut run = ClockedRun::with_leader(header, 5);
        run.partition("n1 n2");
        run.wait(600);

        let mut verdicts = Vec::new();
        for side in &run.view.sides {
            verdicts.push(format!("{}: {}", side.count, side.verdict.as_deref().unwrap_or_default()));
        }
        assert_eq!(verdicts, expected);
        assert!(run.clock().outages.is_empty(), "{}", run.timeline());
    }
}

/// Clients must stay on their own side even when one partition replaces another, or when there are three sides.
#[test]
fn no_request_crosses_a_random_partition() {
    for seed in 0..12 {
        let mut run = ClockedRun::with_leader(["multi", "raft"][seed as usize % 2], 5);
        let mut random = crate::Random::new(seed);

        for _ in 0..6 {
            run.apply("heal");
            let side_choices = ["n1", "n3", "n1 n2", "n2 n5", "n3 n4"].map(str::to_owned);
            run.partition(&random.pick(side_choices.into()));
            if random.next().is_multiple_of(3) {
                run.apply("cut n5");
            }

            let script_len_at_partition = run.script.len();
            let clients = run.view.client.clone().expect("a client").callers;
            let sides: BTreeSet<String> = clients.iter().map(|client| client.side.join(" ")).collect();
            assert_eq!(sides.len(), run.view.sides.len(), "each side has a client");
            let side_of_client: BTreeMap<char, String> =
                clients.iter().map(|client| (client.name, client.side.join(" "))).collect();

            run.wait(20 + random.next() as u32 % 400);
            for request in
                run.script[script_len_at_partition..].lines().filter_map(|line| line.strip_prefix("request "))
            {
                let client = request.chars().find(char::is_ascii_uppercase).expect("a client");
                let target_node = &request[..2];
                assert!(side_of_client[&client].contains(target_node), "{request} crosses a cut\n{}", run.script);
            }
        }

        run.apply("heal");
        run.assert_recovers();
        assert!(run.is_safe() && run.client_states().len() == 1, "{}", run.timeline());
        assert!(run.view.nodes.iter().all(|node| !node.is_text_wrong));
    }
}
