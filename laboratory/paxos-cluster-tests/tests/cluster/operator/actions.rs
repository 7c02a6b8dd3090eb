//! What an operator does. An action that is not possible now returns `None`, and has done nothing.

use std::fs;

use paxos_kv::client::{Config, NodeId, blocking::Client};
use paxos_node::Key;

use super::{
    advice::commands,
    site::{NAME, Site},
};

/// What goes wrong while a node is added.
#[derive(Clone, Copy, Debug)]
pub(super) enum Slip {
    Nothing,
    /// The node is started before it is added, and with this flag.
    NodeFirst(&'static str),
    WrongAddress,
    CtrlC,
    /// Two terminals run the command at the same time.
    Twice,
    /// The new machine does not start, and the operator gives up.
    NeverStarted,
}

type Action = fn(&mut Site) -> Option<()>;

/// Each action, with its weight.
const ACTIONS: [(usize, &str, Action); 16] = [
    (3, "add a node", Site::add),
    (3, "replace a node", Site::replace),
    (2, "promote a learner", Site::promote),
    (2, "remove a node", Site::remove),
    (2, "move a node", Site::relocate),
    (4, "start a node with the service file of its old address", Site::use_old_service),
    (2, "stop a node", Site::stop),
    (3, "do what `members` says about failed nodes", Site::repair),
    (1, "lose the majority", Site::lose_majority),
    (1, "restart all nodes", Site::restart_all),
    (1, "write today's members into a service file", Site::update_service),
    (2, "bring an old file back", Site::use_old_file),
    (3, "give a node a new disk", Site::new_disk),
    (2, "start a removed node", Site::start_removed),
    (1, "transfer the leadership", Site::transfer),
    (2, "write enough for a snapshot", Site::compact),
];

impl Site {
    /// Carries out one random action.
    pub(super) fn act(&mut self) {
        for name in self.members().iter().map(|id| format!("n{id}/members.toml")).chain(["cluster.toml".into()]) {
            if let Ok(text) = fs::read_to_string(self.path(&name)) {
                self.copies.entry(name).or_insert(text);
            }
        }
        let done = (0..1_000).find_map(|_| {
            let (_, name, action) = self.random.pick(ACTIONS.iter().flat_map(|it| vec![it; it.0]))?;
            action(self).map(|()| name)
        });
        self.note(format!("# ---------- done: {}", done.unwrap()));
    }

    /// Runs `members WORDS ID=ADDRESS` for the machine `id`.
    pub(super) fn bring(&mut self, words: &str, id: u8, slip: Slip) {
        self.note(format!("# slip: {slip:?}"));
        let mut line = self.tool(&format!("members {words} {}", self.peer(id)));
        let mut second = None;
        match slip {
            Slip::Nothing => {}
            Slip::NodeFirst(flag) => {
                self.machine(id).service = self.service_of_today(id) + flag;
                self.start(id);
                if words == "add" {
                    self.settle();
                }
            }
            Slip::WrongAddress => {
                self.machine(id).service = self.service_of_today(id) + " --join";
                self.start(id);
                line = line.replace(&self.peer(id), &format!("{id}={}", self.free_address()));
            }
            Slip::CtrlC => self.interrupt(&line),
            Slip::Twice => second = Some(self.spawn(&line)),
            Slip::NeverStarted => {
                let removal = self.until("the command says how to give up", |site| {
                    commands(&site.run(&format!("{line} --wait 300ms")).1)
                        .find(|it| it.contains("remove"))
                        .map(str::to_owned)
                });
                self.follow(&removal);
                return assert!(!self.members().contains(&id));
            }
        }
        let is_done = self.change(&line);
        drop(second);
        assert_eq!(if words.contains("--learner") { &self.learners } else { &self.voters }.contains(&id), is_done);
        assert!(!self.machines[&id].service.is_empty(), "no text says how n{id} is started");
    }

    /// Presses Ctrl-C after a random number of lines.
    fn interrupt(&mut self, line: &str) {
        let (mut process, lines) = (self.spawn(line), self.random.pick(0..5).unwrap());
        self.until("the command prints lines or ends", |site| {
            let output = process.output();
            if lines <= output.lines().count() || process.code().is_some() {
                return Some(());
            }
            site.start_as_printed(&output);
            None
        });
        // A program in the background of a script ignores SIGINT, and so do its child processes.
        process.signal("INT");
        process.signal("TERM");
        let code = self.until("the command ends", |_| process.code());
        self.note_output(code, &(process.output() + "\n^C"));
        // The operator thinks that the change hangs, and restarts nodes in the middle of it.
        if self.random.one_in(2) {
            self.running().into_iter().for_each(|id| self.start(id));
        }
    }

    /// A new machine. Sometimes it has the address of a removed node.
    fn next_machine(&mut self) -> u8 {
        let is_free = |at: &String| self.members().iter().all(|id| self.machines[id].address != *at);
        let free: Vec<_> = self.machines.values().map(|it| it.address.clone()).filter(is_free).collect();
        let id = self.new_machine();
        if let Some(address) = self.random.pick(free).filter(|_| self.random.one_in(2)) {
            self.machine(id).address = address;
        }
        id
    }

    fn add(&mut self) -> Option<()> {
        let id = (self.members().len() < 6).then(|| self.next_machine())?;
        let (words, slip) = match self.random.pick(0..4)? {
            0 => ("add --learner", self.random.pick([Slip::Nothing, Slip::CtrlC, Slip::Twice])?),
            1 => ("add", Slip::NodeFirst(self.random.pick(["", " --new-cluster"])?)),
            _ => ("add", self.random.pick(SLIPS)?),
        };
        self.bring(words, id, slip);
        Some(())
    }

    fn replace(&mut self) -> Option<()> {
        let old = self.random.pick(self.voters.clone()).filter(|_| 1 < self.voters.len())?;
        if 0 < self.spare() && self.random.one_in(2) {
            self.kill(old);
        }
        let (new, slip) = (self.next_machine(), self.random.pick(SLIPS)?);
        self.bring(&format!("replace {old}"), new, slip);
        assert_ne!(self.voters.contains(&old), self.voters.contains(&new));
        if self.voters.contains(&new) && self.random.one_in(3) {
            let other = self.new_machine();
            let line = self.tool(&format!("members replace {old} {}", self.peer(other)));
            let (_, output) =
                self.until("a second operator is refused", |site| Some(site.run(&line)).filter(|it| it.0 == 1));
            if self.members().len() < 5 {
                self.follow(commands(&output).next().unwrap());
            }
        }
        Some(())
    }

    fn promote(&mut self) -> Option<()> {
        let id = self.random.pick(&self.learners & &self.running())?;
        self.change_with_slips(&format!("members promote {id}"));
        assert!(self.voters.contains(&id));
        Some(())
    }

    fn remove(&mut self) -> Option<()> {
        let id = self.random.pick(self.members()).filter(|id| self.voters != [*id].into())?;
        self.change_with_slips(&format!("members remove {id}"));
        assert!(!self.members().contains(&id));
        Some(())
    }

    fn change_with_slips(&mut self, words: &str) {
        if self.random.one_in(3) {
            self.interrupt(&self.tool(words));
        }
        for _ in 0..self.random.pick([1, 1, 2]).unwrap() {
            self.change(&self.tool(words));
        }
    }

    fn relocate(&mut self) -> Option<()> {
        let id = self.dispensable()?;
        self.kill(id);
        let machine = self.machine(id);
        machine.earlier =
            Some((machine.address.clone(), machine.service.clone())).filter(|it| it.1.contains("--peers"));
        self.machine(id).address = self.free_address();
        self.machine(id).service = self.service_of_today(id);
        let is_node_first = self.random.one_in(2);
        if is_node_first {
            self.start(id);
        }
        if is_node_first && self.random.one_in(2) {
            self.move_as_advised();
            return Some(());
        }
        self.change_with_slips(&format!("members move {}", self.peer(id)));
        if !is_node_first {
            self.start(id);
        }
        Some(())
    }

    fn use_old_service(&mut self) -> Option<()> {
        let id = self.dispensable()?;
        let machine = self.machine(id);
        (machine.address, machine.service) = machine.earlier.take()?;
        self.start(id);
        self.move_as_advised();
        Some(())
    }

    fn move_as_advised(&mut self) {
        let command = self.until("`members` notices that a node has moved", |site| {
            site.attend_to_nodes();
            commands(&site.run(&site.tool("members")).1).find(|it| it.contains("members move")).map(str::to_owned)
        });
        self.follow(&command);
    }

    /// A member without which the others have a quorum.
    fn dispensable(&mut self) -> Option<u8> {
        let needed = if self.spare() == 0 { &self.voters & &self.running() } else { [].into() };
        self.random.pick(&self.members() - &needed)
    }

    fn stop(&mut self) -> Option<()> {
        let id = self.dispensable()?;
        let (mut process, signal) = (self.machine(id).process.take()?, self.random.pick(["TERM", "KILL"])?);
        self.note(format!("# kill -{signal} n{id}"));
        process.signal(signal);
        self.until("the node ends", |_| process.code());
        Some(())
    }

    fn repair(&mut self) -> Option<()> {
        let failed = *(&self.voters - &self.running()).first()?;
        self.until("`members` says what to do", |site| {
            let output = site.run(&site.tool("members")).1;
            let advice = output.lines().find(|line| line.starts_with("Not responding: "))?;
            match commands(advice).find(|it| it.contains(&format!("replace {failed} ")) && site.random.one_in(2)) {
                Some(command) => _ = site.follow(command),
                None => site.start_named(advice),
            }
            Some(())
        });
        Some(())
    }

    fn lose_majority(&mut self) -> Option<()> {
        let survivor = self.random.pick(&self.voters & &self.running()).filter(|_| 1 < self.voters.len())?;
        (&self.voters - &[survivor].into()).into_iter().for_each(|id| self.kill(id));
        if self.random.one_in(2) {
            self.start(survivor);
        }
        assert!(self.report().is_none_or(|report| report["tolerates"] == 0));
        self.repair()
    }

    fn restart_all(&mut self) -> Option<()> {
        self.members().into_iter().for_each(|id| self.kill(id));
        self.members().into_iter().for_each(|id| self.start(id));
        Some(())
    }

    fn update_service(&mut self) -> Option<()> {
        let id = self.random.pick(self.members())?;
        self.machine(id).service = self.service_of_today(id) + self.random.pick(FLAGS)?;
        self.start(id);
        Some(())
    }

    fn use_old_file(&mut self) -> Option<()> {
        let id = self.random.pick(self.members())?;
        let is_shared = self.setup.file && self.random.one_in(2);
        let name = if is_shared { "cluster.toml".into() } else { format!("n{id}/members.toml") };
        let old = self.copies.remove(&name).filter(|old| *old != fs::read_to_string(self.path(&name)).unwrap())?;
        // A command needs the address of one running member.
        self.running().iter().find(|id| old.contains(&format!("\n{id} = {:?}", self.machines[id].address)))?;
        self.kill(id);
        self.note(format!("# {name} is again {old:?}"));
        fs::write(self.path(&name), old).unwrap();
        self.start(id);
        Some(())
    }

    fn new_disk(&mut self) -> Option<()> {
        let id = self.dispensable()?;
        if self.random.one_in(2) {
            self.machine(id).service = self.service_of_today(id) + self.random.pick(FLAGS)?;
        }
        self.erase(id);
        self.start(id);
        // Until the operator has read its log, such a node can be a second cluster.
        let is_doubtful = self.machines[&id].service.contains("--new-cluster");
        self.until("`kv status` names the nodes that a recovery needs", |site| {
            site.attend_to_nodes();
            if site.setup.protocol == "raft" || !site.voters.contains(&id) || site.voters.is_subset(&site.running()) {
                return Some(());
            }
            let output = site.run(&site.tool("kv status")).1;
            output
                .lines()
                .filter_map(|line| line.split_once(". Start "))
                .for_each(|(_, nodes)| site.start_named(nodes));
            None
        });
        if is_doubtful {
            self.settle();
        }
        Some(())
    }

    fn start_removed(&mut self) -> Option<()> {
        let removed = self.machines.iter().filter(|(id, it)| !self.members().contains(id) && !it.service.is_empty());
        let removed: Vec<_> =
            removed.map(|(id, _)| *id).filter(|id| self.path(&format!("n{id}/wal")).exists()).collect();
        let id = self.random.pick(removed)?;
        self.start(id);
        // If it has taken the address of a member, this member could not start.
        if self.members().iter().any(|other| self.machines[other].address == self.machines[&id].address) {
            self.settle();
        }
        Some(())
    }

    fn transfer(&mut self) -> Option<()> {
        let id = self.random.pick(&self.voters & &self.running())?;
        self.ask(&format!("kv transfer {id}"));
        Some(())
    }

    /// A store makes a snapshot after 8 MiB of writes. All go to one key, so the snapshot is small.
    fn compact(&mut self) -> Option<()> {
        self.setup.snapshots.then_some(())?;
        let nodes = self.voters.iter().map(|id| (NodeId(*id), self.machines[id].address.parse().unwrap()));
        let key = self.setup.key.then(|| Key::read(self.path("key")).unwrap());
        let client = Client::new(Config { key, ..Config::new(nodes.collect(), NAME.into()) }).unwrap();
        for size in [250_000; 35].into_iter().chain([1]) {
            self.until("a large write", |_| client.put("large", vec![b'x'; size]).ok());
        }
        Some(())
    }
}

const SLIPS: [Slip; 7] = [
    Slip::Nothing,
    Slip::NodeFirst(" --join"),
    Slip::WrongAddress,
    Slip::CtrlC,
    Slip::CtrlC,
    Slip::Twice,
    Slip::NeverStarted,
];
/// What a service file can say about an empty directory.
const FLAGS: [&str; 5] = ["", "", " --join", " --new-cluster", " --expect-data"];
