//! The checks that run after each of the operator's actions and at the end of a sequence.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{advice::quoted_commands, site::Site};
use crate::support::run;

impl Site {
    /// Checks the number of failures that `paxos members` claims to tolerate. The number must never be too high, even
    /// right after an action, and it must not stay too low.
    pub(super) fn check_fault_tolerance(&mut self) {
        let first_report = self.wait_for("a node leads", |site| {
            site.follow_node_advice();
            site.members_report()
        });
        self.assert_tolerates_failures(&first_report);

        let settled_report = self.wait_until_settled();
        if settled_report["tolerates"] != first_report["tolerates"] {
            self.assert_tolerates_failures(&settled_report);
            self.wait_until_settled();
        }
    }

    /// Follows the nodes' advice until every running member is healthy and all other nodes have exited. Returns the
    /// report of `paxos members` at that point.
    pub(super) fn wait_until_settled(&mut self) -> Value {
        self.wait_for("all running nodes are members that work, and `members` counts them", |site| {
            site.follow_node_advice();
            let report = site.members_report()?;

            let is_healthy =
                |node: &&Value| node["can_vote"] == true || (node["role"] == "learner" && node["behind"] == 0);
            let healthy_nodes = report["nodes"].as_array()?.iter().filter(is_healthy);
            let healthy_ids: BTreeSet<_> = healthy_nodes.map(|node| parse_id(&node["node"])).collect();

            let is_settled = healthy_ids == site.running_nodes()
                && parse_ids(&report["voters"]) == site.voters
                && report["tolerates"] == site.spare_voters();
            is_settled.then_some(report)
        })
    }

    /// Updates `voters`, `learners` and `removed` from the cluster after a membership change.
    pub(super) fn refresh_members(&mut self) {
        // The only previous member may have left. Temporarily count all running nodes as members, so that the query
        // goes to them too.
        self.learners = &self.learners | &self.running_nodes();
        let report = self.wait_for("a node leads", Self::members_report);

        self.voters = parse_ids(&report["voters"]);
        self.learners = parse_ids(&report["learners"]);
        self.removed = parse_ids(&report["may_stop"]);
    }

    /// Returns the JSON output of `paxos members`, or `None` if there is no leader.
    pub(super) fn members_report(&mut self) -> Option<Value> {
        let (code, stdout, stderr) = run(&mut self.command(&self.command_line("members --json")));
        let report: Value = serde_json::from_str(&stdout).unwrap_or_default();

        let fields =
            ["leader", "voters", "learners", "can_vote", "tolerates"].map(|name| format!("{name} {}", report[name]));
        self.add_to_journal(format!("# members: {} {}", fields.join(", ").replace('"', ""), stderr.trim()));
        (code == 0).then_some(report)
    }

    /// Kills as many voters as `report` claims to tolerate, checks that a write succeeds, and restarts them.
    fn assert_tolerates_failures(&mut self, report: &Value) {
        let mut killed_ids = Vec::new();
        // Half of the time, the leader is killed first.
        let mut first_victim = self.random.one_in(2).then_some(parse_id(&report["leader"]));
        for _ in 0..report["tolerates"].as_u64().unwrap() {
            // Killing a node that can't vote would prove nothing.
            let candidates = &parse_ids(&report["can_vote"]) & &self.running_voters();
            let preferred_victim = first_victim.take().filter(|id| candidates.contains(id));
            let random_victim = self.random.pick(candidates);
            let victim = preferred_victim.or(random_victim).unwrap();

            self.kill(victim);
            killed_ids.push(victim);
        }

        self.write_and_verify();
        for id in killed_ids {
            self.start(id);
        }
    }

    /// Writes a new key, and checks that all the keys written so far are present.
    pub(super) fn write_and_verify(&mut self) {
        self.run_until_success(&format!("kv put w{} kept", self.write_count));
        self.write_count += 1;
        let range_output = self.run_until_success("kv range");
        self.assert_no_lost_writes(&range_output);
    }

    /// The last step of a sequence: all the machines but one are lost, and the operator recovers the store from the
    /// survivor by following the advice of `paxos members`.
    pub(super) fn recover_from_one_survivor(&mut self) {
        let survivor = self.random.pick(self.running_voters()).unwrap();
        self.wait_for("the survivor has all writes", |site| {
            let report = site.members_report()?;
            let is_caught_up_survivor = |node: &Value| parse_id(&node["node"]) == survivor && node["behind"] == 0;
            report["nodes"].as_array()?.iter().any(is_caught_up_survivor).then_some(())
        });

        for id in &self.running_nodes() - &[survivor].into() {
            self.kill(id);
        }
        if self.random.one_in(2) {
            self.start(survivor);
        }

        let backup_command = self.wait_for("`members` says how to save the store", |site| {
            site.follow_node_advice();
            let (_, output) = site.run(&site.command_line("members"));
            quoted_commands(&output).find(|command| command.starts_with("paxos backup")).map(str::to_owned)
        });

        self.kill(survivor);
        let (code, output) = self.run(&backup_command.replace("FILE", "saved").replace("DIR", &format!("n{survivor}")));
        assert_eq!(code, 0, "{output}");

        let (code, _) = self.run("paxos restore saved --data restored --nodes 1");
        assert_eq!(code, 0);

        let _node = self.spawn("paxos node --id 1 --config restored/cluster.toml");
        let (_, range_output) = self.wait_for("the new cluster answers", |site| {
            Some(site.run("paxos kv range --cluster restored")).filter(|(code, _)| *code == 0)
        });
        self.assert_no_lost_writes(&range_output);
    }

    /// Asserts that the output of `paxos kv range` includes every acknowledged write.
    fn assert_no_lost_writes(&self, range_output: &str) {
        let keys: BTreeSet<_> = range_output.lines().filter_map(|line| line.split_whitespace().next()).collect();
        let lost_writes: Vec<_> =
            (0..self.write_count).filter(|number| !keys.contains(&*format!("w{number}"))).collect();
        assert!(lost_writes.is_empty(), "acknowledged writes are lost: {lost_writes:?}");
    }

    /// Retries a client command until it succeeds, and returns its stdout. Doesn't start any nodes in the meantime.
    pub(super) fn run_until_success(&mut self, arguments: &str) -> String {
        let command_line = self.command_line(arguments);
        self.add_to_journal(command_line.clone());

        self.wait_for(arguments, |site| {
            let (code, stdout, stderr) = run(&mut site.command(&command_line));
            if code != 0 {
                site.add_output_to_journal(code, &stderr);
            }
            (code == 0).then_some(stdout)
        })
    }
}

/// Parses a node name such as `"n3"`.
fn parse_id(name: &Value) -> u8 {
    name.as_str().unwrap()[1..].parse().unwrap()
}

fn parse_ids(names: &Value) -> BTreeSet<u8> {
    names.as_array().unwrap().iter().map(parse_id).collect()
}
