//! All mistakes that a mutant of Egalitarian Paxos can make. In each `match`, the last arm is the correct rule, which
//! changes nothing.

use std::collections::BTreeMap;

use paxos_epaxos::{Cell, CommandId, Content, Deps, Message, Note, Numbers, Output, Page, Record, Report, Request};
use paxos_messages::Ballot;
use paxos_process::{EffectsOf, Event, EventOf, NodeSet, Outgoing, Process};
use paxos_quorums::Egalitarian;

use super::{Epaxos, WrongEpaxos};
use crate::{Mutant, Rules};

/// State that only the wrong rules use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Notes {
    /// E2: the nodes that have answered a `PreAccept` in the same way.
    agreeing: BTreeMap<(CommandId, Deps), NodeSet>,
    /// E2: the commands of this node. E7: the commands that have overwritten a vote.
    commands: BTreeMap<CommandId, Note>,
    /// E10, E11: the real contents of the commands whose dependencies the replica does not follow.
    real: BTreeMap<CommandId, Content<Note>>,
}

impl Rules<Epaxos> for WrongEpaxos {
    type Request = Request<Note>;

    fn hears(&mut self, mut event: EventOf<Epaxos>, out: &mut EffectsOf<Epaxos>) -> Vec<EventOf<Epaxos>> {
        use Mutant::{E1, E2, E3, E4, E7, E8, E9, E10, E11, E12};
        let (Some(wrong), me) = (self.wrong, self.replica.id()) else { return vec![event] };
        let (from, message) = match (wrong, &mut event) {
            (E8, Event::Request(Request::Compact)) => return self.forgets(|_| Numbers::default()),
            (E12, Event::Request(Request::Compact)) => return self.forgets(Numbers::of_executed),
            (_, Event::Receive { from, message }) => (*from, message),
            _ => return vec![event],
        };
        match (wrong, &mut *message) {
            // Without the ballots, the node prefers its own vote.
            (E1, Message::RecoverOk { report: Report::Voted(vote), .. }) if from != me => vote.ballot = Ballot::FAST,
            (E2, Message::PreAcceptOk { id, deps }) => {
                let agreeing = self.notes.agreeing.entry((*id, deps.clone())).or_insert(NodeSet::only(me));
                agreeing.insert(from);
                let is_open = self.replica.memory_as(Some(id.slot()), drop).promises == [(id.slot(), Ballot::FAST)];
                if let Some(command) = self.notes.commands.get(id).filter(|_| is_open && deps.iter().next().is_some())
                    && Egalitarian::of(&self.quorums).is_fast(*agreeing)
                {
                    *message = Message::Commit { id: *id, content: Content::Command(command.clone(), deps.clone()) };
                    out.send_after_sync(self.quorums.members().without(me), message.clone());
                }
            }
            (E3, Message::ValidateOk { is_refuted, doubts, .. }) => (*is_refuted, *doubts) = (false, Vec::new()),
            (E4, Message::Waiting { matching, .. }) => *matching = u8::MAX,
            (E7, Message::Validate { id, ballot, command, .. }) => {
                let memory = self.replica.memory_as(Some(id.slot()), drop);
                if memory.vote_in(id.slot()).is_some_and(|vote| vote.ballot == *ballot) {
                    self.notes.commands.insert(*id, command.clone());
                }
            }
            (E7, Message::Accept { id, .. }) => _ = self.notes.commands.remove(id),
            (E9, Message::Page(page)) => self.replaces(page),
            (E10 | E11, Message::Commit { id, content }) if !self.replica.is_committed(*id) => {
                let real = content.clone();
                if let Content::Command(_, deps) = content {
                    *deps = deps.iter().filter_map(|last| self.follows(*id, last)).collect();
                }
                self.notes.real.extend((*content != real).then_some((*id, real)));
            }
            _ => {}
        }
        vec![event]
    }

    fn says(&mut self, out: &mut EffectsOf<Epaxos>) {
        let is_early = |sent: &mut Outgoing<_>| {
            matches!(
                (self.wrong, &sent.message),
                (Some(Mutant::E5), Message::AcceptOk { ballot: Ballot::FAST, .. })
                    | (Some(Mutant::E6), Message::PreAccept { .. })
            )
        };
        out.sends.extend(out.sends_after_sync.extract_if(.., is_early));
        let Notes { commands, real, .. } = &mut self.notes;
        let restore = |id: &CommandId, content: &mut Content<Note>| {
            real.get(id).into_iter().for_each(|real| *content = real.clone());
        };
        for sent in out.sends.iter_mut().chain(&mut out.sends_after_sync) {
            match (self.wrong, &mut sent.message) {
                (Some(Mutant::E2), Message::PreAccept { id, command, .. }) => _ = commands.insert(*id, command.clone()),
                (Some(Mutant::E7), Message::RecoverOk { id, report: Report::Voted(vote), .. }) => {
                    if let (Some(command), Content::Noop) = (commands.get(id), &vote.value) {
                        vote.value = Content::Command(command.clone(), Deps::default());
                    }
                }
                (_, Message::Commit { id, content }) => restore(id, content),
                (_, Message::Commits { contents }) => {
                    contents.iter_mut().for_each(|(id, content)| restore(id, content));
                }
                _ => {}
            }
        }
        for output in &mut out.outputs {
            if let Output::Committed(id, content) = output {
                restore(id, content);
            }
        }
    }
}

impl WrongEpaxos {
    /// E8, E12: the node continues from a checkpoint that keeps only a part of the numbers of each key.
    fn forgets(&mut self, kept: fn(&Numbers) -> Numbers) -> Vec<EventOf<Epaxos>> {
        let records = self.replica.checkpoint();
        self.replica = Epaxos::new(self.replica.id(), self.quorums);
        for mut record in records {
            if let Record::Page(page) = &mut record {
                let all = page.end.iter_mut().map(|(_, all)| all);
                page.keys
                    .iter_mut()
                    .map(|(_, cell)| &mut cell.numbers)
                    .chain(all)
                    .for_each(|numbers| *numbers = kept(numbers));
            }
            self.replica.replay(record);
        }
        vec![Event::Start]
    }

    /// E9: the page wins against every key of this node, also against those that it does not contain.
    fn replaces(&self, page: &mut Page<char, String>) {
        let lacking = self.replica.keys().range(..).filter(|(key, _)| page.keys.iter().all(|(other, _)| other != *key));
        let lacking: Vec<_> = lacking.map(|(key, _)| (*key, Cell::default())).collect();
        page.keys.extend(lacking);
        page.keys.iter_mut().for_each(|(_, cell)| cell.version += self.replica.executed() + 1);
    }

    /// E10, E11: the dependency that the command `id` waits for, instead of `last`.
    fn follows(&self, id: CommandId, last: CommandId) -> Option<CommandId> {
        let open = self.replica.open().find(|(other, _)| *other == last);
        let is_ignored = match (self.wrong, open) {
            // The command that closes a cycle does not wait for the other one.
            (Some(Mutant::E10), Some((_, Some(Content::Command(_, deps))))) => deps.covers(id),
            (Some(Mutant::E11), None) => !self.replica.is_committed(last),
            _ => false,
        };
        Some(CommandId { number: last.number - u64::from(is_ignored), ..last }).filter(|last| 0 < last.number)
    }
}
