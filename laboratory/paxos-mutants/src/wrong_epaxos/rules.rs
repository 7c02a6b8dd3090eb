//! The bugs of the Egalitarian Paxos *mutants* E1 to E12, each of which breaks one rule. The last arm of each `match`
//! is the correct rule, which changes nothing.

use std::collections::BTreeMap;

use paxos_epaxos::{Cell, CommandId, Content, Deps, KeyCounters, Message, Note, Output, Page, Record, Report, Request};
use paxos_messages::{Ballot, Tunable as _, Tuning};
use paxos_process::{EffectsOf, Event, EventOf, NodeSet, Outgoing, Process};
use paxos_quorums::Egalitarian;

use super::{Epaxos, WrongEpaxos};
use crate::{Mutant, Rules};

/// State that only the broken rules use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct BugState {
    /// E2: the nodes that have replied to a command's `PreAccept` with the same dependencies.
    agreeing_nodes: BTreeMap<(CommandId, Deps), NodeSet>,
    /// E2: this node's own commands. E7: the commands that have overwritten a vote.
    commands: BTreeMap<CommandId, Note>,
    /// E10 and E11: the original contents of the commands whose dependencies were weakened before the replica saw them.
    original_contents: BTreeMap<CommandId, Content<Note>>,
}

impl Rules<Epaxos> for WrongEpaxos {
    type Request = Request<Note>;

    fn alter_event(&mut self, mut event: EventOf<Epaxos>, out: &mut EffectsOf<Epaxos>) -> Vec<EventOf<Epaxos>> {
        use Mutant::{E1, E2, E3, E4, E7, E8, E9, E10, E11, E12};
        let Some(bug) = self.bug else { return vec![event] };
        let own_id = self.replica.id();

        let (from, message) = match (bug, &mut event) {
            (E8, Event::Request(Request::Compact)) => {
                return self.restart_from_lossy_checkpoint(|_| KeyCounters::default());
            }
            (E12, Event::Request(Request::Compact)) => {
                return self.restart_from_lossy_checkpoint(KeyCounters::of_executed);
            }
            (_, Event::Receive { from, message }) => (*from, message),
            _ => return vec![event],
        };

        match (bug, &mut *message) {
            // Without the votes' ballots, the node prefers its own vote.
            (E1, Message::RecoverOk { report: Report::Voted(vote), .. }) if from != own_id => {
                vote.ballot = Ballot::FAST;
            }
            // The fast path is taken whenever enough replies match each other, even if they added dependencies.
            (E2, Message::PreAcceptOk { id, deps }) => {
                let agreeing_nodes =
                    self.bug_state.agreeing_nodes.entry((*id, deps.clone())).or_insert(NodeSet::only(own_id));
                agreeing_nodes.insert(from);

                let is_in_fast_ballot =
                    self.replica.memory_as(Some(id.slot()), drop).promises == [(id.slot(), Ballot::FAST)];
                let has_dependencies = deps.iter().next().is_some();
                if let Some(command) = self.bug_state.commands.get(id)
                    && is_in_fast_ballot
                    && has_dependencies
                    && Egalitarian::of(&self.quorums).is_fast(*agreeing_nodes)
                {
                    *message = Message::Commit { id: *id, content: Content::Command(command.clone(), deps.clone()) };
                    out.send_after_sync(self.quorums.members().without(own_id), message.clone());
                }
            }
            // Validation always succeeds.
            (E3, Message::ValidateOk { is_refuted, doubts, .. }) => {
                *is_refuted = false;
                *doubts = Vec::new();
            }
            // Every `Waiting` seems to report enough matching nodes, so the recovery gives up.
            (E4, Message::Waiting { matching, .. }) => *matching = u8::MAX,
            // A delayed `Validate` overwrites a vote in the same ballot. `alter_effects` then reports its command.
            (E7, Message::Validate { id, ballot, command, .. }) => {
                let memory = self.replica.memory_as(Some(id.slot()), drop);
                if memory.vote_in(id.slot()).is_some_and(|vote| vote.ballot == *ballot) {
                    self.bug_state.commands.insert(*id, command.clone());
                }
            }
            (E7, Message::Accept { id, .. }) => _ = self.bug_state.commands.remove(id),
            (E9, Message::Page(page)) => self.make_page_overwrite_all_keys(page),
            (E10 | E11, Message::Commit { id, content }) if !self.replica.is_committed(*id) => {
                let original = content.clone();
                if let Content::Command(_, deps) = content {
                    *deps = deps.iter().filter_map(|dependency| self.weaken_dependency(*id, dependency)).collect();
                }
                if *content != original {
                    self.bug_state.original_contents.insert(*id, original);
                }
            }
            _ => {}
        }
        vec![event]
    }

    fn alter_effects(&mut self, out: &mut EffectsOf<Epaxos>) {
        // E5 and E6 send one kind of message before its record is on disk.
        let skips_sync = |sent: &mut Outgoing<_>| {
            matches!(
                (self.bug, &sent.message),
                (Some(Mutant::E5), Message::AcceptOk { ballot: Ballot::FAST, .. })
                    | (Some(Mutant::E6), Message::PreAccept { .. })
            )
        };
        out.sends.extend(out.sends_after_sync.extract_if(.., skips_sync));

        let BugState { commands, original_contents, .. } = &mut self.bug_state;
        let restore_original = |id: &CommandId, content: &mut Content<Note>| {
            if let Some(original) = original_contents.get(id) {
                *content = original.clone();
            }
        };
        for sent in out.sends.iter_mut().chain(&mut out.sends_after_sync) {
            match (self.bug, &mut sent.message) {
                (Some(Mutant::E2), Message::PreAccept { id, command, .. }) => _ = commands.insert(*id, command.clone()),
                (Some(Mutant::E7), Message::RecoverOk { id, report: Report::Voted(vote), .. }) => {
                    if let (Some(command), Content::Noop) = (commands.get(id), &vote.value) {
                        vote.value = Content::Command(command.clone(), Deps::default());
                    }
                }
                (_, Message::Commit { id, content }) => restore_original(id, content),
                (_, Message::Commits { contents }) => {
                    for (id, content) in contents {
                        restore_original(id, content);
                    }
                }
                _ => {}
            }
        }

        for output in &mut out.outputs {
            if let Output::Committed(id, content) = output {
                restore_original(id, content);
            }
        }
    }
}

impl WrongEpaxos {
    /// E8 and E12: restarts the replica from a checkpoint that keeps only part of each key's `KeyCounters` (the highest
    /// IDs of the commands that accessed it), as selected by `keep`.
    fn restart_from_lossy_checkpoint(&mut self, keep: fn(&KeyCounters) -> KeyCounters) -> Vec<EventOf<Epaxos>> {
        let records = self.replica.checkpoint();
        self.replica = Epaxos::new(self.replica.id(), self.quorums).tuned(Tuning::NONE);

        for mut record in records {
            if let Record::Page(page) = &mut record {
                for (_, cell) in &mut page.keys {
                    cell.counters = keep(&cell.counters);
                }
                if let Some((_, numbers)) = &mut page.end {
                    *numbers = keep(numbers);
                }
            }
            self.replica.replay(record);
        }
        vec![Event::Start]
    }

    /// E9: changes a snapshot page so that it overwrites every key on this node, including keys that the page doesn't
    /// contain.
    fn make_page_overwrite_all_keys(&self, page: &mut Page<char, String>) {
        let missing_keys =
            self.replica.keys().range(..).filter(|(key, _)| page.keys.iter().all(|(other, _)| other != *key));
        let empty_cells: Vec<_> = missing_keys.map(|(key, _)| (*key, Cell::default())).collect();
        page.keys.extend(empty_cells);

        for (_, cell) in &mut page.keys {
            cell.version += self.replica.executed() + 1;
        }
    }

    /// E10 and E11: returns what the command `id` waits for in place of `dependency`. If the bug ignores that
    /// dependency, this is its owner's previous command, if there is one.
    fn weaken_dependency(&self, id: CommandId, dependency: CommandId) -> Option<CommandId> {
        let open_dependency = self.replica.open().find(|(other, _)| *other == dependency);
        let is_ignored = match (self.bug, open_dependency) {
            // The command that closes a cycle does not wait for the other one.
            (Some(Mutant::E10), Some((_, Some(Content::Command(_, deps))))) => deps.covers(id),
            (Some(Mutant::E11), None) => !self.replica.is_committed(dependency),
            _ => false,
        };

        let number = if is_ignored { dependency.number - 1 } else { dependency.number };
        (number > 0).then_some(CommandId { number, ..dependency })
    }
}
