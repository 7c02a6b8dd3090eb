//! The story of a run with a clock names each fault, and says why the service is down. Each side of a split has a
//! client.

use std::collections::{BTreeMap, BTreeSet};

use paxos_board::{Moment, Timing};

use crate::clock::Run;

impl Run {
    /// Cuts all links between these nodes and the others, one after the other.
    fn split(&mut self, side: &str) {
        let others: Vec<String> =
            self.view.nodes.iter().map(|it| it.name.clone()).filter(|it| !side.contains(it)).collect();
        let both = |one: &str| {
            others.iter().flat_map(|other| [format!("{one} {other}"), format!("{other} {one}")]).collect::<Vec<_>>()
        };
        let cuts: Vec<String> =
            side.split(' ').flat_map(both).map(|link| format!("cut {link}  # at {} ms", self.now)).collect();
        self.show(&cuts.join("\n"));
    }

    fn moments(&self, kind: &str) -> Vec<&Moment> {
        self.time().moments.iter().filter(|moment| moment.kind == kind).collect()
    }

    /// The state of each client in the picture.
    fn callers(&self) -> Vec<String> {
        let callers = &self.view.client.as_ref().expect("a client").callers;
        callers.iter().map(|it| format!("{} {} at {}", it.name, it.state == "waits", it.side.join(" "))).collect()
    }

    /// Checks that the service is down, and that both the status and a moment give this cause.
    #[track_caller]
    fn is_down(&self, why: &str) {
        let time = self.time();
        assert!(time.outages.last().is_some_and(|outage| outage.ended.is_none()), "{}", self.story());
        assert!(time.status.contains(why) && self.story().contains(why), "{}\n{}", time.status, self.story());
    }

    #[track_caller]
    fn comes_up(&mut self) {
        self.wait(1_500);
        assert!(self.time().status.starts_with("The service is up"), "{}\n{}", self.time().status, self.story());
    }
}

/// A command and its pause take 90 ms, and a heartbeat comes every 50 ms, so both repeat after 450 ms. The long run
/// cuts at each millisecond of these, and the short one at some moments of one command.
fn moments_of_a_cut(nodes: usize) -> impl Iterator<Item = u32> {
    let is_full = std::env::var_os("PAXOS_FULL").is_some();
    let (end, step) = if is_full { (550, 1) } else { (190, if nodes == 3 { 3 } else { 6 }) };
    (100..end).step_by(step)
}

#[test]
fn at_each_moment_of_a_cut_the_story_follows_the_nodes() {
    for (protocol, nodes, side) in [("multi", 3, "n1"), ("multi", 5, "n1 n2"), ("raft", 3, "n1"), ("raft", 5, "n1 n2")]
    {
        let (mut rivals, mut outvoted) = (0, 0);
        for at in moments_of_a_cut(nodes) {
            let mut run = Run::led(protocol, nodes);
            run.wait(at);
            run.split(side);
            let before = run.script.len();
            run.is_down("wins an election");
            run.wait(700);
            // Candidates can split the votes several times.
            while run.time().outages[0].ended.is_none() && run.now < 3_000 {
                run.wait(200);
            }
            let story = run.story();
            assert_eq!(run.moments("cut").len(), 1, "the cuts are one fault\n{story}");
            assert!(story.contains("The leader n1 is cut off from a majority."), "{story}");
            assert!(
                matches!(run.time().outages[..], [outage] if outage.since == at && outage.ended.is_some()),
                "{story}"
            );
            let others = ["n2 n3", "n3 n4 n5"][usize::from(nodes == 5)];
            assert_eq!(run.callers(), [format!("A true at {side}"), format!("B false at {others}")]);
            for request in run.script[before..].lines().filter_map(|line| line.strip_prefix("request ")) {
                assert_eq!(side.contains(&request[..2]), request.contains(" A"), "{request} crosses the cut");
            }
            run.act("heal");
            run.wait(400);
            let story = run.story();
            assert_eq!(run.callers().len(), 1, "the second client has left\n{story}");
            assert_eq!(run.time().outages.len(), 1, "the healing is no outage\n{story}");
            assert!(run.is_safe() && story.contains("Client A gets the response to A"), "{story}");
            // The last command of client A is chosen twice only if it had crossed before the cut.
            let fates = ["were too few", "so it skips A"].map(|fate| story.matches(fate).count());
            assert!(fates == [1, 0] || fates == [0, 1], "{story}");
            outvoted += fates[0];
            rivals += announces_what_the_nodes_report(&run, protocol);
        }
        assert!(0 < rivals && 0 < outvoted, "{protocol} never had two leaders, or never lost a vote");
    }
}

/// Compares the story with what `paxos run` prints. Returns how often two nodes have led at the same time.
fn announces_what_the_nodes_report(run: &Run, protocol: &str) -> usize {
    let (mut elected, mut leaders, mut overlaps) = (Vec::new(), BTreeSet::new(), 0);
    for line in crate::replayed(protocol, &run.script) {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["output", node, "leads", ..] => {
                elected.push(node.to_owned());
                leaders.insert(node.to_owned());
                overlaps += usize::from(1 < leaders.len());
            }
            ["output", node, "follows" | "knows", ..] => _ = leaders.remove(node),
            _ => {}
        }
    }
    let announced: Vec<&str> = run.moments("leader").iter().map(|moment| &moment.text[..2]).collect();
    assert_eq!(announced, elected, "{}", run.story());
    assert_eq!(run.moments("rivals").len(), overlaps, "{}", run.story());
    assert!(
        run.moments("rivals").iter().all(|moment| moment.text.contains("Only n") && !moment.text.contains("Only n1"))
    );
    overlaps
}

#[test]
fn a_leader_that_keeps_its_majority_goes_on_and_the_other_client_waits() {
    for protocol in ["multi", "raft"] {
        let mut run = Run::led(protocol, 5);
        run.wait(130);
        run.split("n4 n5");
        run.wait(1_000);
        let sides: Vec<_> = run.view.sides.iter().map(|it| (it.count.as_str(), it.verdict.as_deref())).collect();
        assert_eq!(sides, [("3 of 5 nodes", Some("a majority")), ("2 of 5 nodes", Some("no majority"))]);
        assert_eq!(run.callers(), ["A false at n1 n2 n3", "B true at n4 n5"]);
        assert!(run.time().status.starts_with("The service is up only on n1's side."));
        run.act("heal");
        run.wait(200);
        assert!(run.story().contains("Client B gets the response to B1:g"), "{}", run.story());
        assert!(run.time().outages.is_empty() && run.view.sides.is_empty() && run.callers().len() == 1);
    }
}

/// Each cause is named, and the repair that the story suggests ends the outage.
#[test]
fn the_story_says_why_the_service_is_down_and_what_ends_it() {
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
        for (faults, why, repairs) in cases {
            let mut run = Run::led(protocol, 3);
            run.wait(140);
            faults.iter().for_each(|fault| run.act(fault));
            run.wait(2_000);
            run.is_down(why);
            assert!(run.time().moments.len() <= 12, "repeated lines are joined\n{}", run.story());
            repairs.iter().for_each(|repair| run.act(repair));
            run.comes_up();
        }
    }
}

#[test]
fn an_election_and_a_short_timeout_are_causes_too() {
    for protocol in ["multi", "raft"] {
        let mut run = Run::led(protocol, 3);
        run.act("crash n1");
        run.is_down("until n2 or n3 wins an election");
        while run.time().outages[0].noticed.is_none() && run.now < 400 {
            run.wait(5);
        }
        assert!(run.time().status.contains("down during the election"), "{}", run.time().status);
        for timeout in [40, 30, 20] {
            run.timing = Timing { timeout, delay: 100 };
            run.wait(300);
            run.is_down(&format!(
                "timeout of {timeout} ms is shorter than a round trip of 200 ms. To recover, raise the timeout."
            ));
        }
        assert_eq!(run.story().matches("shorter than").count(), 1, "a slider leaves one line");
        run.timing.timeout = 450;
        run.wait(1_000);
        run.comes_up();
    }
}

#[test]
fn each_fault_has_its_moment() {
    let mut run = Run::led("multi", 3);
    for (command, text) in [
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
        command.lines().for_each(|command| run.act(command));
        assert!(run.story().ends_with(&format!("{text}\n")), "{}", run.story());
    }
    assert_eq!(run.time().moments.len(), 12, "{}", run.story());
}

#[test]
fn a_node_without_its_disk_is_no_part_of_a_majority() {
    let mut run = Run::led("multi", 3);
    ["crash n1", "lose n1", "crash n2"].iter().for_each(|fault| run.act(fault));
    run.is_down("To recover, restart n2.");
    run.act("restart n1");
    run.wait(1_000);
    run.is_down("too few nodes are running with intact disks: 1 of 3 nodes is not a majority. To recover, restart n2.");
    run.act("restart n2");
    run.comes_up();
    run.act("crash n2");
    run.comes_up();
    ["lose n2", "crash n3", "lose n3"].iter().for_each(|fault| run.act(fault));
    run.is_down("Restarting nodes won't help");
}

/// The old voters can be needed after the change is chosen, and with Raft the new ones before that.
#[test]
fn while_the_voters_change_no_side_is_said_to_have_a_majority() {
    for (head, window) in [("raft", ""), ("multi\noption window 2", ", window 2")] {
        for time in [0, 20, 35] {
            let mut run = Run::led(&format!("{head}\noption members 3"), 6);
            run.act(&format!("request n1 propose members 1: n4 n5 n6{window}"));
            run.wait(time);
            run.split("n1 n2 n3");
            run.wait(1_000);
            assert!(run.view.sides.iter().all(|side| side.verdict.is_none()), "{}", run.story());
            assert!(run.time().status.ends_with("heal any cut links."), "{}", run.time().status);
            run.act("heal");
            run.comes_up();
        }
    }
}

#[test]
fn similar_lines_are_joined_and_a_late_follower_is_named() {
    let mut run = Run::led("multi", 5);
    run.timing = Timing { timeout: 20, delay: 15 };
    run.act("crash n1");
    run.wait(600);
    let needless = run.moments("needless");
    assert!(needless.len() <= 6 && 10 < needless.iter().map(|moment| moment.times).sum::<usize>(), "{}", run.story());

    let mut run = Run::led("raft", 5);
    run.split("n1 n2");
    run.wait(1_200);
    assert_eq!(run.story().matches("can't reach a majority").count(), 1, "{}", run.story());
    run.act("heal");
    assert!(run.time().status.contains("n1 and n2 must still catch up"), "{}", run.time().status);
}

#[test]
fn a_side_counts_the_quorums_and_the_voters_of_its_cluster() {
    for (head, expected) in [
        ("multi\nquorums flexible 4 2", ["2 of 5 nodes: enough to choose", "3 of 5 nodes: too few to elect"]),
        ("multi\noption members 3\noption window 2", ["2 of 3 voters: a majority", "1 of 3 voters: no majority"]),
    ] {
        let mut run = Run::led(head, 5);
        run.split("n1 n2");
        run.wait(600);
        let sides =
            run.view.sides.iter().map(|it| format!("{}: {}", it.count, it.verdict.as_deref().unwrap_or_default()));
        assert_eq!(sides.collect::<Vec<_>>(), expected);
        assert!(run.time().outages.is_empty(), "{}", run.story());
    }
}

/// The clients keep to their sides also when one split replaces another, and with three sides.
#[test]
fn after_any_splits_no_request_crosses_a_cut() {
    for seed in 0..12 {
        let (mut run, mut random) = (Run::led(["multi", "raft"][seed as usize % 2], 5), crate::Random(seed));
        for _ in 0..6 {
            run.act("heal");
            run.split(&random.pick(["n1", "n3", "n1 n2", "n2 n5", "n3 n4"].map(str::to_owned).into()));
            if random.next() % 3 == 0 {
                run.act("cut n5");
            }
            let (before, callers) = (run.script.len(), run.view.client.clone().expect("a client").callers);
            let sides: BTreeSet<String> = callers.iter().map(|it| it.side.join(" ")).collect();
            assert_eq!(sides.len(), run.view.sides.len(), "each side has a client");
            let homes: BTreeMap<char, String> = callers.iter().map(|it| (it.name, it.side.join(" "))).collect();
            run.wait(20 + random.next() as u32 % 400);
            for request in run.script[before..].lines().filter_map(|line| line.strip_prefix("request ")) {
                let client = request.chars().find(char::is_ascii_uppercase).expect("a client");
                assert!(homes[&client].contains(&request[..2]), "{request} crosses a cut\n{}", run.script);
            }
        }
        run.act("heal");
        run.comes_up();
        assert!(run.is_safe() && run.callers().len() == 1, "{}", run.story());
        assert!(run.view.nodes.iter().all(|node| !node.is_text_wrong));
    }
}
