//! The operator follows the advice that nodes and commands print. The test fails if an error has no advice that helps.

use std::collections::BTreeSet;

use super::site::Site;
use crate::support::last_message;

impl Site {
    /// Runs a command that changes the members, and follows its advice until it succeeds. Returns false if the operator
    /// has followed the advice to give up.
    pub(super) fn change(&mut self, line: &str) -> bool {
        let mut line = line.to_owned();
        let is_done = self.until("the change succeeds", |site| {
            let mut process = site.spawn(&line);
            let code = site.until("the command ends", |site| {
                let code = process.code();
                site.start_as_printed(&process.output());
                code
            });
            let output = process.output();
            site.note_output(code, &output);
            if code == 0 {
                return Some(true);
            }
            assert!([1, 3, 4].contains(&code), "the command is invalid");
            let gives_up = line != site.with_true_addresses(&line) && site.random.one_in(3);
            if let Some(correction) = commands(&output).find(|command| command.contains("members move")) {
                if let Some(removal) = commands(&output).find(|it| it.contains("members remove") && gives_up) {
                    return Some(!site.follow(removal));
                }
                line = site.with_true_addresses(&line);
                site.follow(correction);
            }
            let names_stopped_nodes =
                |line: &&str| line.contains("these nodes first") || line.contains("no quorum afterwards");
            output.lines().filter(names_stopped_nodes).for_each(|line| site.start_named(line));
            None
        });
        self.read_members();
        is_done
    }

    /// Runs a printed command. Only its placeholders are replaced.
    pub(super) fn follow(&mut self, command: &str) -> bool {
        self.note(format!("# advice: {command}"));
        let mut line = command.replace("ADDRESS-OF-A-MEMBER", &self.machines[&self.a_voter()].address);
        if line.contains("NEW") {
            let new = self.new_machine();
            line = line.replace("NEW=HOST:PORT", &self.peer(new)).replace("NEW", &self.peer(new));
        }
        let line = if line.contains("=HOST:PORT") { self.with_true_addresses(&line) } else { line };
        self.change(&line)
    }

    /// Starts the new node whose command is in `output`.
    pub(super) fn start_as_printed(&mut self, output: &str) {
        let Some(line) = output.lines().map(str::trim).find(|line| line.starts_with("paxos node")) else { return };
        let id = option(line, "--id").unwrap().parse().unwrap();
        if self.machines[&id].service.is_empty() {
            self.machine(id).service = line.replace('\'', "");
            self.start(id);
        }
    }

    /// Starts the stopped members that `text` names.
    pub(super) fn start_named(&mut self, text: &str) {
        let words = text.split(|it: char| !it.is_alphanumeric());
        let named: BTreeSet<u8> = words.filter_map(|word| word.strip_prefix('n')?.parse().ok()).collect();
        (&(&named & &self.members()) - &self.running()).into_iter().for_each(|id| self.start(id));
    }

    /// Reads the logs of all nodes, and does what they say.
    pub(super) fn attend_to_nodes(&mut self) {
        for id in self.running() {
            let Some(process) = &mut self.machine(id).process else { continue };
            let (code, output) = (process.code(), process.output());
            if let Some(code) = code {
                self.machine(id).process = None;
                let last = last_message(&output, |line| line.starts_with("error") || line.contains("has stopped"));
                self.note_output(code, last.as_deref().unwrap_or(&output));
                self.after_end(id, &last.unwrap_or_default());
            } else if output.contains("stop this node permanently") {
                assert!(!self.members().contains(&id), "n{id} is a member");
                self.kill(id);
            } else if let Some(add) = commands(&output).find(|it| it.contains("members add") && !self.was_added(id)) {
                self.follow(add);
            } else if let Some(text) = output.lines().find(|line| line.contains("add a current member to --peers"))
                && self.lacks_members(id)
            {
                self.restart_as_advised(id, text);
            }
        }
    }

    fn after_end(&mut self, id: u8, text: &str) {
        if text.contains("was removed from the cluster") {
            assert!(!self.members().contains(&id), "n{id} is a member");
        } else if text.contains("cannot listen") && self.removed.contains(&id) {
            self.start(id); // the new owner of its address was too slow to tell it
        } else if let Some(command) = commands(text).find(|command| !command.ends_with("--help")) {
            self.follow(command);
            assert!(!self.members().contains(&id), "n{id} is still a member");
        } else {
            self.restart_as_advised(id, text);
        }
    }

    fn restart_as_advised(&mut self, id: u8, text: &str) {
        self.note(format!("# advice: {text}"));
        let (mut service, mut is_understood) = (self.machines[&id].service.clone(), false);
        let mut says = |words: &str| text.contains(words).then(|| is_understood = true).is_some();
        for flag in [" --join", " --new-cluster", " --expect-data"] {
            if says(format!("without{flag}").as_str()) {
                service = service.replace(flag, "");
            }
        }
        if says("start it with --join") && !service.contains("--join") {
            service += " --join";
        }
        if says("move the whole directory") {
            self.erase(id);
        }
        if says("add a current member to --peers")
            && let Some(old) = option(&service, "--peers")
            && let Some(member) = (&self.voters & &self.running())
                .into_iter()
                .find(|it| self.machines[it].address != self.machines[&id].address)
        {
            let is_other =
                |it: &&str| !it.starts_with(&format!("{member}=")) && !it.ends_with(&self.machines[&member].address);
            let others: Vec<_> = old.split(',').filter(is_other).collect();
            service = service.replace(old, &format!("{},{}", others.join(","), self.peer(member)));
        }
        assert!(is_understood, "n{id} has ended without advice: {text}");
        self.machine(id).service = service;
        self.start(id);
    }

    /// Whether the condition of the advice about --peers is true: it names no other running member.
    fn lacks_members(&self, id: u8) -> bool {
        let others = &(&self.members() & &self.running()) - &[id].into();
        let peers = option(&self.machines[&id].service, "--peers");
        !others.is_empty() && peers.is_some_and(|peers| !others.iter().any(|other| peers.contains(&self.peer(*other))))
    }

    fn was_added(&self, id: u8) -> bool {
        self.members().contains(&id) || self.removed.contains(&id)
    }

    fn a_voter(&self) -> u8 {
        *(&self.voters & &self.running()).first().unwrap()
    }

    /// Corrects each `ID=ADDRESS` in a command.
    fn with_true_addresses(&self, line: &str) -> String {
        let id = |word: &str| word.trim_matches('\'').split_once('=')?.0.parse().ok();
        line.split(' ').map(|word| id(word).map_or(word.into(), |id| self.peer(id))).collect::<Vec<_>>().join(" ")
    }
}

/// The commands that a text has in backquotes.
pub(super) fn commands(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2).filter(|quoted| quoted.starts_with("paxos "))
}

fn option<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    line.split(' ').skip_while(|word| *word != name).nth(1)
}
