//! Makes the simulated operator follow the advice that nodes and commands print. The test fails if an error comes
//! without advice that resolves it.

use std::collections::BTreeSet;

use super::site::Site;
use crate::support::{EXIT_FAILURE, EXIT_NEGATIVE, EXIT_UNKNOWN, last_message};

impl Site {
    /// Runs a membership change command, following its advice and retrying until it succeeds. Returns false if the
    /// operator followed the advice to abandon the change instead.
    pub(super) fn change_members(&mut self, command_line: &str) -> bool {
        let mut command_line = command_line.to_owned();
        let has_succeeded = self.wait_for("the change succeeds", |site| {
            let mut process = site.spawn(&command_line);
            let code = site.wait_for("the command ends", |site| {
                let code = process.exit_code();
                site.start_printed_node(&process.output());
                code
            });

            let output = process.output();
            site.add_output_to_journal(code, &output);
            if code == 0 {
                return Some(true);
            }
            assert!([EXIT_NEGATIVE, EXIT_UNKNOWN, EXIT_FAILURE].contains(&code), "the command is invalid");

            // If the command has a wrong address, the operator either corrects it or gives up and removes the node.
            let gives_up = command_line != site.with_correct_addresses(&command_line) && site.random.one_in(3);
            if let Some(correction) = quoted_commands(&output).find(|command| command.contains("members move")) {
                if gives_up
                    && let Some(removal) = quoted_commands(&output).find(|command| command.contains("members remove"))
                {
                    // The original change is reported as failed once the removal has succeeded.
                    let is_removed = site.run_advised_command(removal);
                    return Some(!is_removed);
                }
                command_line = site.with_correct_addresses(&command_line);
                site.run_advised_command(correction);
            }

            let names_stopped_nodes =
                |line: &&str| line.contains("these nodes first") || line.contains("no quorum afterwards");
            for line in output.lines().filter(names_stopped_nodes) {
                site.start_named_nodes(line);
            }
            None
        });

        self.refresh_members();
        has_succeeded
    }

    /// Runs a membership change exactly as the advice printed it, apart from filling in its placeholders. Returns the
    /// result of [`change_members`](Self::change_members).
    pub(super) fn run_advised_command(&mut self, command: &str) -> bool {
        self.add_to_journal(format!("# advice: {command}"));

        let mut command_line =
            command.replace("ADDRESS-OF-A-MEMBER", &self.machines[&self.first_running_voter()].address);
        if command_line.contains("NEW") {
            let new_id = self.new_machine();
            command_line = command_line
                .replace("NEW=HOST:PORT", &self.peer_entry(new_id))
                .replace("NEW", &self.peer_entry(new_id));
        }
        let command_line =
            if command_line.contains("=HOST:PORT") { self.with_correct_addresses(&command_line) } else { command_line };

        self.change_members(&command_line)
    }

    /// If `output` contains the command for a new node, saves it as that node's service file (the command that starts
    /// it) and starts the node. Does nothing if the node already has a service file.
    pub(super) fn start_printed_node(&mut self, output: &str) {
        let Some(line) = output.lines().map(str::trim).find(|line| line.starts_with("paxos node")) else { return };
        let id = option_value(line, "--id").unwrap().parse().unwrap();
        if self.machines[&id].service_command.is_empty() {
            self.machine_mut(id).service_command = line.replace('\'', "");
            self.start(id);
        }
    }

    /// Starts the stopped members that `text` mentions by name, such as `n2`.
    pub(super) fn start_named_nodes(&mut self, text: &str) {
        let words = text.split(|character: char| !character.is_alphanumeric());
        let named_ids: BTreeSet<u8> = words.filter_map(|word| word.strip_prefix('n')?.parse().ok()).collect();
        let named_members = &named_ids & &self.members();
        for id in &named_members - &self.running_nodes() {
            self.start(id);
        }
    }

    /// Reads each running node's log and follows any advice in it.
    pub(super) fn follow_node_advice(&mut self) {
        for id in self.running_nodes() {
            let Some(process) = &mut self.machine_mut(id).process else { continue };
            let code = process.exit_code();
            let output = process.output();

            if let Some(code) = code {
                self.machine_mut(id).process = None;
                let exit_message =
                    last_message(&output, |line| line.starts_with("error") || line.contains("has stopped"));
                self.add_output_to_journal(code, exit_message.as_deref().unwrap_or(&output));
                self.handle_exit(id, &exit_message.unwrap_or_default());
            } else if output.contains("stop this node permanently") {
                assert!(!self.members().contains(&id), "n{id} is a member");
                self.kill(id);
            } else if let Some(add_command) =
                quoted_commands(&output).find(|command| command.contains("members add") && !self.was_ever_member(id))
            {
                self.run_advised_command(add_command);
            } else if let Some(advice) = output.lines().find(|line| line.contains("add a current member to --peers"))
                && self.lists_no_running_member(id)
            {
                self.restart_as_advised(id, advice);
            }
        }
    }

    /// Reacts to a node that has exited with `message`.
    fn handle_exit(&mut self, id: u8, message: &str) {
        if message.contains("was removed from the cluster") {
            assert!(!self.members().contains(&id), "n{id} is a member");
        } else if message.contains("cannot listen") && self.removed.contains(&id) {
            self.start(id); // the node that now has its address didn't tell it in time that it was removed
        } else if let Some(command) = quoted_commands(message).find(|command| !command.ends_with("--help")) {
            self.run_advised_command(command);
            assert!(!self.members().contains(&id), "n{id} is still a member");
        } else {
            self.restart_as_advised(id, message);
        }
    }

    /// Changes a node's service file or data as `advice` says, and restarts the node. Panics if none of the advice is
    /// recognised.
    fn restart_as_advised(&mut self, id: u8, advice: &str) {
        self.add_to_journal(format!("# advice: {advice}"));

        let mut command = self.machines[&id].service_command.clone();
        let mut is_understood = false;
        let mut advises = |phrase: &str| {
            let is_advised = advice.contains(phrase);
            is_understood |= is_advised;
            is_advised
        };

        for flag in [" --join", " --new-cluster", " --expect-data"] {
            if advises(format!("without{flag}").as_str()) {
                command = command.replace(flag, "");
            }
        }
        if advises("start it with --join") && !command.contains("--join") {
            command += " --join";
        }
        if advises("move the whole directory") {
            self.erase_data(id);
        }

        if advises("add a current member to --peers")
            && let Some(old_peers) = option_value(&command, "--peers")
            && let Some(member) = self
                .running_voters()
                .into_iter()
                .find(|voter| self.machines[voter].address != self.machines[&id].address)
        {
            // Add the member, dropping any entry that has the same ID or the same address.
            let is_unrelated = |entry: &&str| {
                !entry.starts_with(&format!("{member}=")) && !entry.ends_with(&self.machines[&member].address)
            };
            let kept_peers: Vec<_> = old_peers.split(',').filter(is_unrelated).collect();
            command = command.replace(old_peers, &format!("{},{}", kept_peers.join(","), self.peer_entry(member)));
        }

        assert!(is_understood, "n{id} has ended without advice: {advice}");
        self.machine_mut(id).service_command = command;
        self.start(id);
    }

    /// Whether the advice to extend `--peers` applies to node `id`: other members are running, but its `--peers` lists
    /// none of them.
    fn lists_no_running_member(&self, id: u8) -> bool {
        let other_members = &(&self.members() & &self.running_nodes()) - &[id].into();
        let Some(peers) = option_value(&self.machines[&id].service_command, "--peers") else { return false };

        let is_listed = |member: &u8| peers.contains(&self.peer_entry(*member));
        !other_members.is_empty() && !other_members.iter().any(is_listed)
    }

    fn was_ever_member(&self, id: u8) -> bool {
        self.members().contains(&id) || self.removed.contains(&id)
    }

    fn first_running_voter(&self) -> u8 {
        *self.running_voters().first().unwrap()
    }

    /// Replaces the address in each `ID=ADDRESS` argument with that machine's actual address.
    fn with_correct_addresses(&self, command_line: &str) -> String {
        let parse_entry_id = |word: &str| {
            let (id, _) = word.trim_matches('\'').split_once('=')?;
            id.parse().ok()
        };
        let correct_entry = |word: &str| parse_entry_id(word).map_or(word.into(), |id| self.peer_entry(id));
        command_line.split(' ').map(correct_entry).collect::<Vec<_>>().join(" ")
    }
}

/// Returns the `paxos` commands that appear between backticks in `text`.
pub(super) fn quoted_commands(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2).filter(|quoted| quoted.starts_with("paxos "))
}

/// Returns the value of the option `name` in a command line.
fn option_value<'a>(command_line: &'a str, name: &str) -> Option<&'a str> {
    command_line.split(' ').skip_while(|word| *word != name).nth(1)
}
