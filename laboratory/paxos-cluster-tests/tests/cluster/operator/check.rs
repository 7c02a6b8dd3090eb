//! What must be true after each action.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{advice::commands, site::Site};
use crate::support::run;

impl Site {
    /// The number of tolerated failures is never too high, also directly after an action. And it does not stay too low.
    pub(super) fn check(&mut self) {
        let first = self.until("a node leads", |site| {
            site.attend_to_nodes();
            site.report()
        });
        self.survive(&first);
        let later = self.settle();
        if later["tolerates"] != first["tolerates"] {
            self.survive(&later);
            self.settle();
        }
    }

    /// Follows the advice of the nodes until all running members work, and all other nodes have ended.
    pub(super) fn settle(&mut self) -> Value {
        self.until("all running nodes are members that work, and `members` counts them", |site| {
            site.attend_to_nodes();
            let report = site.report()?;
            let works = |node: &&Value| node["can_vote"] == true || node["role"] == "learner" && node["behind"] == 0;
            let working = report["nodes"].as_array()?.iter().filter(works).map(|node| id(&node["node"]));
            let is_complete =
                working.collect::<BTreeSet<_>>() == site.running() && ids(&report["voters"]) == site.voters;
            (is_complete && report["tolerates"] == site.spare()).then_some(report)
        })
    }

    /// Takes over the members after a change.
    pub(super) fn read_members(&mut self) {
        // The only earlier member may have left.
        self.learners = &self.learners | &self.running();
        let report = self.until("a node leads", Self::report);
        (self.voters, self.learners) = (ids(&report["voters"]), ids(&report["learners"]));
        self.removed = ids(&report["may_stop"]);
    }

    /// The result of `paxos members`, if there is a leader.
    pub(super) fn report(&mut self) -> Option<Value> {
        let (code, stdout, stderr) = run(&mut self.command(&self.tool("members --json")));
        let report: Value = serde_json::from_str(&stdout).unwrap_or_default();
        let fields =
            ["leader", "voters", "learners", "can_vote", "tolerates"].map(|name| format!("{name} {}", report[name]));
        self.note(format!("# members: {} {}", fields.join(", ").replace('"', ""), stderr.trim()));
        (code == 0).then_some(report)
    }

    /// Kills as many voters as `report` says are tolerated, writes, and starts them again.
    fn survive(&mut self, report: &Value) {
        let (mut killed, mut leader) = (Vec::new(), Some(id(&report["leader"])).filter(|_| self.random.one_in(2)));
        for _ in 0..report["tolerates"].as_u64().unwrap() {
            // The loss of a node that cannot vote would prove nothing.
            let voters = &(&ids(&report["can_vote"]) & &self.voters) & &self.running();
            let victim = leader.take().filter(|id| voters.contains(id)).or(self.random.pick(voters)).unwrap();
            self.kill(victim);
            killed.push(victim);
        }
        self.write();
        killed.into_iter().for_each(|id| self.start(id));
    }

    /// Writes a new key, and checks that all earlier ones are there.
    pub(super) fn write(&mut self) {
        self.ask(&format!("kv put w{} kept", self.written));
        self.written += 1;
        let found = self.ask("kv range");
        self.expect_all_writes(&found);
    }

    /// Ends a sequence: all machines but one are lost, and the operator saves the store as `paxos members` says.
    pub(super) fn rescue(&mut self) {
        let survivor = self.random.pick(&self.voters & &self.running()).unwrap();
        self.until("the survivor has all writes", |site| {
            site.report()?["nodes"]
                .as_array()?
                .iter()
                .find(|it| id(&it["node"]) == survivor && it["behind"] == 0)
                .map(drop)
        });
        (&self.running() - &[survivor].into()).into_iter().for_each(|id| self.kill(id));
        if self.random.one_in(2) {
            self.start(survivor);
        }
        let file = self.until("`members` says how to save the store", |site| {
            site.attend_to_nodes();
            let output = site.run(&site.tool("members")).1;
            let backup = commands(&output).find(|it| it.contains(&format!("--node {survivor}")))?;
            let file = backup.split(' ').find(|word| word.ends_with(".backup")).unwrap();
            (site.run(backup).0 == 0).then(|| file.to_owned())
        });
        assert_eq!(self.run(&format!("paxos restore {file} --data restored --nodes 1")).0, 0);
        let _node = self.spawn("paxos node --id 1 --config restored/cluster.toml");
        let (_, found) = self.until("the new cluster answers", |site| {
            Some(site.run("paxos kv range --cluster restored")).filter(|(code, _)| *code == 0)
        });
        self.expect_all_writes(&found);
    }

    fn expect_all_writes(&self, found: &str) {
        let found: BTreeSet<_> = found.lines().filter_map(|line| line.split_whitespace().next()).collect();
        let lost: Vec<_> = (0..self.written).filter(|number| !found.contains(&*format!("w{number}"))).collect();
        assert!(lost.is_empty(), "acknowledged writes are lost: {lost:?}");
    }

    /// Repeats a command until it succeeds, and starts no node meanwhile.
    pub(super) fn ask(&mut self, words: &str) -> String {
        let line = self.tool(words);
        self.note(line.clone());
        self.until(words, |site| {
            let (code, stdout, stderr) = run(&mut site.command(&line));
            if code != 0 {
                site.note_output(code, &stderr);
            }
            (code == 0).then_some(stdout)
        })
    }
}

fn id(name: &Value) -> u8 {
    name.as_str().unwrap()[1..].parse().unwrap()
}

fn ids(names: &Value) -> BTreeSet<u8> {
    names.as_array().unwrap().iter().map(id).collect()
}
