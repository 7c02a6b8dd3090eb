//! The actions that the simulated operator can take, and the mistakes that it makes along the way. A node's *service
//! file* holds the command that starts it.

use std::fs;

use paxos_kv::client::{Config, NodeId, blocking::Client};
use paxos_node::Key;

use super::{
    advice::quoted_commands,
    site::{CLUSTER_NAME, PreviousLocation, Site},
};
use crate::support::EXIT_NEGATIVE;

/// A mistake or mishap that occurs while a node is being added.
#[derive(Clone, Copy, Debug)]
pub(super) enum Mistake {
    /// Everything goes as planned.
    Nothing,
    /// The node is started, with this extra flag, before it has been added.
    StartedBeforeAdded(&'static str),
    /// The command gives an address at which the node isn't listening.
    WrongAddress,
    /// The operator interrupts the command and then runs it again.
    CtrlC,
    /// The command is run in two terminals at the same time.
    TwoTerminals,
    /// The new node is never started, and the operator abandons the change.
    NeverStarted,
}

/// Performs an action. Returns `None`, without having changed the cluster, if the action isn't currently possible.
type Action = fn(&mut Site) -> Option<()>;

/// All the actions, as `(weight, description, action)`. The weight is the action's relative probability of being
/// picked.
const ACTIONS: [(usize, &str, Action); 16] = [
    (3, "add a node", Site::add_node),
    (3, "replace a node", Site::replace_node),
    (2, "promote a learner", Site::promote_learner),
    (2, "remove a node", Site::remove_node),
    (2, "move a node", Site::move_node),
    (4, "start a node with the service file of its old address", Site::start_at_old_address),
    (2, "stop a node", Site::stop_node),
    (3, "do what `members` says about failed nodes", Site::repair_failed_voter),
    (1, "lose the majority", Site::lose_majority),
    (1, "restart all nodes", Site::restart_all),
    (1, "write today's members into a service file", Site::update_service_file),
    (2, "bring an old file back", Site::restore_old_file),
    (3, "give a node a new disk", Site::replace_disk),
    (2, "start a removed node", Site::start_removed_node),
    (1, "transfer the leadership", Site::transfer_leadership),
    (2, "write enough for a snapshot", Site::trigger_snapshot),
];

impl Site {
    /// Picks random actions until one is possible, and performs it.
    pub(super) fn perform_random_action(&mut self) {
        // Remember the files that list the members, so that `restore_old_file` can bring them back later.
        for name in self.members().iter().map(|id| format!("n{id}/members.toml")).chain(["cluster.toml".into()]) {
            if let Ok(text) = fs::read_to_string(self.path(&name)) {
                self.old_files.entry(name).or_insert(text);
            }
        }

        let performed = (0..MAX_ACTION_ATTEMPTS).find_map(|_| {
            let weighted_actions = ACTIONS.iter().flat_map(|entry @ (weight, ..)| vec![entry; *weight]);
            let (_, description, action) = self.random.pick(weighted_actions)?;
            action(self)?;
            Some(description)
        });
        self.add_to_journal(format!("# ---------- done: {}", performed.unwrap()));
    }

    /// Adds machine `id` to the cluster with `paxos members SUBCOMMAND ID=ADDRESS`, making `mistake` along the way.
    pub(super) fn add_member(&mut self, subcommand: &str, id: u8, mistake: Mistake) {
        self.add_to_journal(format!("# slip: {mistake:?}"));
        let mut command_line = self.command_line(&format!("members {subcommand} {}", self.peer_entry(id)));
        let mut second_terminal = None;

        match mistake {
            Mistake::Nothing => {}
            Mistake::StartedBeforeAdded(flag) => {
                self.machine_mut(id).service_command = self.current_node_command(id) + flag;
                self.start(id);
                if subcommand == "add" {
                    self.wait_until_settled();
                }
            }
            Mistake::WrongAddress => {
                self.machine_mut(id).service_command = self.current_node_command(id) + " --join";
                self.start(id);
                command_line =
                    command_line.replace(&self.peer_entry(id), &format!("{id}={}", self.take_unused_address()));
            }
            Mistake::CtrlC => self.run_and_interrupt(&command_line),
            Mistake::TwoTerminals => second_terminal = Some(self.spawn(&command_line)),
            Mistake::NeverStarted => {
                let removal = self.wait_for("the command says how to give up", |site| {
                    let (_, output) = site.run(&format!("{command_line} --wait 300ms"));
                    quoted_commands(&output).find(|command| command.contains("remove")).map(str::to_owned)
                });
                self.run_advised_command(&removal);
                assert!(!self.members().contains(&id));
                return;
            }
        }

        let is_added = self.change_members(&command_line);
        drop(second_terminal);

        let expected_set = if subcommand.contains("--learner") { &self.learners } else { &self.voters };
        assert_eq!(expected_set.contains(&id), is_added);
        assert!(!self.machines[&id].service_command.is_empty(), "no text says how n{id} is started");
    }

    /// Runs a command, and presses Ctrl-C once it has printed a random number of lines.
    fn run_and_interrupt(&mut self, command_line: &str) {
        let mut process = self.spawn(command_line);
        let line_count = self.random.pick(0..5).unwrap();
        self.wait_for("the command prints lines or ends", |site| {
            let output = process.output();
            if output.lines().count() >= line_count || process.exit_code().is_some() {
                return Some(());
            }
            site.start_printed_node(&output);
            None
        });

        // Also send SIGTERM, because a script's background jobs and their child processes ignore SIGINT.
        process.signal("INT");
        process.signal("TERM");
        let code = self.wait_for("the command ends", |_| process.exit_code());
        self.add_output_to_journal(code, &(process.output() + "\n^C"));

        // Sometimes the operator thinks that the change is stuck, and restarts the nodes in the middle of it.
        if self.random.one_in(2) {
            for id in self.running_nodes() {
                self.start(id);
            }
        }
    }

    /// Adds a machine and returns its ID. The machine sometimes reuses the address of a removed node.
    fn provision_machine(&mut self) -> u8 {
        let is_free = |address: &String| self.members().iter().all(|id| self.machines[id].address != *address);
        let reusable_addresses: Vec<_> =
            self.machines.values().map(|machine| machine.address.clone()).filter(is_free).collect();

        let id = self.new_machine();
        if let Some(address) = self.random.pick(reusable_addresses)
            && self.random.one_in(2)
        {
            self.machine_mut(id).address = address;
        }
        id
    }

    /// Adds a voter or a learner, unless the cluster is full.
    fn add_node(&mut self) -> Option<()> {
        if self.members().len() >= MAX_MEMBERS {
            return None;
        }

        let id = self.provision_machine();
        let (subcommand, mistake) = match self.random.pick(0..4)? {
            0 => ("add --learner", self.random.pick([Mistake::Nothing, Mistake::CtrlC, Mistake::TwoTerminals])?),
            1 => ("add", Mistake::StartedBeforeAdded(self.random.pick(["", " --new-cluster"])?)),
            _ => ("add", self.random.pick(MISTAKES)?),
        };
        self.add_member(subcommand, id, mistake);
        Some(())
    }

    /// Replaces a voter, which may be dead, with a new node.
    fn replace_node(&mut self) -> Option<()> {
        let old_id = self.random.pick(self.voters.clone()).filter(|_| self.voters.len() > 1)?;
        if self.spare_voters() > 0 && self.random.one_in(2) {
            self.kill(old_id);
        }

        let new_id = self.provision_machine();
        let mistake = self.random.pick(MISTAKES)?;
        self.add_member(&format!("replace {old_id}"), new_id, mistake);
        assert_ne!(self.voters.contains(&old_id), self.voters.contains(&new_id));

        // Sometimes a second operator tries to replace the same node, is rejected, and follows the advice.
        if self.voters.contains(&new_id) && self.random.one_in(3) {
            let other_id = self.new_machine();
            let command_line = self.command_line(&format!("members replace {old_id} {}", self.peer_entry(other_id)));
            let (_, output) = self.wait_for("a second operator is refused", |site| {
                Some(site.run(&command_line)).filter(|(code, _)| *code == EXIT_NEGATIVE)
            });
            if self.members().len() < 5 {
                self.run_advised_command(quoted_commands(&output).next().unwrap());
            }
        }
        Some(())
    }

    fn promote_learner(&mut self) -> Option<()> {
        let id = self.random.pick(&self.learners & &self.running_nodes())?;
        self.change_members_with_mistakes(&format!("members promote {id}"));
        assert!(self.voters.contains(&id));
        Some(())
    }

    /// Removes any member except the last voter.
    fn remove_node(&mut self) -> Option<()> {
        let id = self.random.pick(self.members()).filter(|id| self.voters != [*id].into())?;
        self.change_members_with_mistakes(&format!("members remove {id}"));
        assert!(!self.members().contains(&id));
        Some(())
    }

    /// Runs a membership change. The operator may interrupt it first, and may repeat it after it has succeeded.
    fn change_members_with_mistakes(&mut self, arguments: &str) {
        if self.random.one_in(3) {
            self.run_and_interrupt(&self.command_line(arguments));
        }

        let run_count = self.random.pick([1, 1, 2]).unwrap();
        for _ in 0..run_count {
            self.change_members(&self.command_line(arguments));
        }
    }

    /// Moves a node to a new address. It is restarted either before or after `paxos members move`.
    fn move_node(&mut self) -> Option<()> {
        let id = self.pick_dispensable_member()?;
        self.kill(id);

        let machine = self.machine_mut(id);
        let has_peers_option = machine.service_command.contains("--peers");
        machine.before_move = has_peers_option.then(|| PreviousLocation {
            address: machine.address.clone(),
            service_command: machine.service_command.clone(),
        });
        self.machine_mut(id).address = self.take_unused_address();
        self.machine_mut(id).service_command = self.current_node_command(id);

        let starts_before_move = self.random.one_in(2);
        if starts_before_move {
            self.start(id);
        }
        if starts_before_move && self.random.one_in(2) {
            self.move_as_advised();
            return Some(());
        }

        self.change_members_with_mistakes(&format!("members move {}", self.peer_entry(id)));
        if !starts_before_move {
            self.start(id);
        }
        Some(())
    }

    /// Moves a node back to its previous address by restarting it with its old service file.
    fn start_at_old_address(&mut self) -> Option<()> {
        let id = self.pick_dispensable_member()?;
        let machine = self.machine_mut(id);
        let PreviousLocation { address, service_command } = machine.before_move.take()?;
        machine.address = address;
        machine.service_command = service_command;

        self.start(id);
        self.move_as_advised();
        Some(())
    }

    /// Waits until `paxos members` suggests a `members move` command, and runs it.
    fn move_as_advised(&mut self) {
        let command = self.wait_for("`members` notices that a node has moved", |site| {
            site.follow_node_advice();
            let (_, output) = site.run(&site.command_line("members"));
            quoted_commands(&output).find(|command| command.contains("members move")).map(str::to_owned)
        });
        self.run_advised_command(&command);
    }

    /// Picks a member that can be stopped without losing the quorum.
    fn pick_dispensable_member(&mut self) -> Option<u8> {
        let essential_voters = if self.spare_voters() == 0 { self.running_voters() } else { [].into() };
        self.random.pick(&self.members() - &essential_voters)
    }

    fn stop_node(&mut self) -> Option<()> {
        let id = self.pick_dispensable_member()?;
        let mut process = self.machine_mut(id).process.take()?;
        let signal = self.random.pick(["TERM", "KILL"])?;

        self.add_to_journal(format!("# kill -{signal} n{id}"));
        process.signal(signal);
        self.wait_for("the node ends", |_| process.exit_code());
        Some(())
    }

    /// Follows the advice of `paxos members` about a failed voter, by either replacing it or restarting the stopped
    /// nodes.
    fn repair_failed_voter(&mut self) -> Option<()> {
        let failed_id = *(&self.voters - &self.running_nodes()).first()?;
        self.wait_for("`members` says what to do", |site| {
            let (_, output) = site.run(&site.command_line("members"));
            let advice = output.lines().find(|line| line.starts_with("Not responding: "))?;

            let replacement = quoted_commands(advice)
                .find(|command| command.contains(&format!("replace {failed_id} ")) && site.random.one_in(2));
            match replacement {
                Some(command) => _ = site.run_advised_command(command),
                None => site.start_named_nodes(advice),
            }
            Some(())
        });
        Some(())
    }

    /// Kills all the voters but one, and then repairs the cluster.
    fn lose_majority(&mut self) -> Option<()> {
        let survivor = self.random.pick(self.running_voters()).filter(|_| self.voters.len() > 1)?;
        for id in &self.voters - &[survivor].into() {
            self.kill(id);
        }
        if self.random.one_in(2) {
            self.start(survivor);
        }

        assert!(self.members_report().is_none_or(|report| report["tolerates"] == 0));
        self.repair_failed_voter()
    }

    fn restart_all(&mut self) -> Option<()> {
        for id in self.members() {
            self.kill(id);
        }
        for id in self.members() {
            self.start(id);
        }
        Some(())
    }

    /// Writes the current members and a random flag into a node's service file, and restarts the node.
    fn update_service_file(&mut self) -> Option<()> {
        let id = self.random.pick(self.members())?;
        self.machine_mut(id).service_command =
            self.current_node_command(id) + self.random.pick(EMPTY_DIRECTORY_FLAGS)?;
        self.start(id);
        Some(())
    }

    /// Restarts a node with an outdated version of either the shared `cluster.toml` or its own `members.toml`.
    fn restore_old_file(&mut self) -> Option<()> {
        let id = self.random.pick(self.members())?;
        let is_shared = self.setup.uses_config_file && self.random.one_in(2);
        let name = if is_shared { "cluster.toml".into() } else { format!("n{id}/members.toml") };
        let old_text = self.old_files.remove(&name)?;
        if old_text == fs::read_to_string(self.path(&name)).unwrap() {
            return None;
        }

        // Commands only work if the old file has the current address of at least one running member.
        let is_listed = |id: &u8| old_text.contains(&format!("\n{id} = {:?}", self.machines[id].address));
        if !self.running_nodes().iter().any(is_listed) {
            return None;
        }

        self.kill(id);
        self.add_to_journal(format!("# {name} is again {old_text:?}"));
        fs::write(self.path(&name), old_text).unwrap();
        self.start(id);
        Some(())
    }

    /// Restarts a node with an empty data directory, and starts any nodes that it needs for its recovery.
    fn replace_disk(&mut self) -> Option<()> {
        let id = self.pick_dispensable_member()?;
        if self.random.one_in(2) {
            self.machine_mut(id).service_command =
                self.current_node_command(id) + self.random.pick(EMPTY_DIRECTORY_FLAGS)?;
        }
        self.erase_data(id);
        self.start(id);

        // With `--new-cluster`, the node may run as a second cluster until the operator has read its log.
        let may_be_second_cluster = self.machines[&id].service_command.contains("--new-cluster");
        self.wait_for("`kv status` names the nodes that a recovery needs", |site| {
            site.follow_node_advice();
            // Only a Multi-Paxos voter recovers, and it needs replies from the other nodes to do so.
            if site.setup.protocol == "raft"
                || !site.voters.contains(&id)
                || site.voters.is_subset(&site.running_nodes())
            {
                return Some(());
            }

            let (_, output) = site.run(&site.command_line("kv status"));
            for (_, nodes) in output.lines().filter_map(|line| line.split_once(". Start ")) {
                site.start_named_nodes(nodes);
            }
            None
        });

        if may_be_second_cluster {
            self.wait_until_settled();
        }
        Some(())
    }

    /// Starts a former member that still has its service file and its data.
    fn start_removed_node(&mut self) -> Option<()> {
        let mut candidates = Vec::new();
        for (id, machine) in &self.machines {
            let is_former_member = !self.members().contains(id) && !machine.service_command.is_empty();
            if is_former_member && self.path(&format!("n{id}/wal")).exists() {
                candidates.push(*id);
            }
        }

        let id = self.random.pick(candidates)?;
        self.start(id);

        // If a member now has this node's address, wait for the node to exit, or it could keep that member from
        // starting.
        if self.members().iter().any(|other| self.machines[other].address == self.machines[&id].address) {
            self.wait_until_settled();
        }
        Some(())
    }

    fn transfer_leadership(&mut self) -> Option<()> {
        let id = self.random.pick(self.running_voters())?;
        self.run_until_success(&format!("kv transfer {id}"));
        Some(())
    }

    /// Writes more than the 8 MiB after which a store takes a snapshot. All the writes go to the same key, so the
    /// snapshot stays small.
    fn trigger_snapshot(&mut self) -> Option<()> {
        if !self.setup.takes_snapshots {
            return None;
        }

        let nodes = self.voters.iter().map(|id| (NodeId(*id), self.machines[id].address.parse().unwrap()));
        let key = self.setup.uses_key.then(|| Key::read(self.path("key")).unwrap());
        let client = Client::new(Config { key, ..Config::new(nodes.collect(), CLUSTER_NAME.into()) }).unwrap();

        for size in [250_000; 35].into_iter().chain([1]) {
            self.wait_for("a large write", |_| client.put("large", vec![b'x'; size]).ok());
        }
        Some(())
    }
}

const MAX_ACTION_ATTEMPTS: usize = 1_000;
const MAX_MEMBERS: usize = 6;
/// The mistakes to pick from when adding or replacing a voter. `CtrlC` is listed twice to make it more likely.
const MISTAKES: [Mistake; 7] = [
    Mistake::Nothing,
    Mistake::StartedBeforeAdded(" --join"),
    Mistake::WrongAddress,
    Mistake::CtrlC,
    Mistake::CtrlC,
    Mistake::TwoTerminals,
    Mistake::NeverStarted,
];
/// The flags that a service file may contain to tell a node what an empty data directory means.
const EMPTY_DIRECTORY_FLAGS: [&str; 5] = ["", "", " --join", " --new-cluster", " --expect-data"];
