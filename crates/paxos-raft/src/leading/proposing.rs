//! How a leader appends commands to its log, and sends them to the followers.

use alloc::{sync::Arc, vec::Vec};

use paxos_messages::{
    Slot,
    multi::{Entry, Output, Refusal},
};
use paxos_process::{NodeSet, Value};

use super::{Leading, PAGE, ProgressState};
use crate::{Effects, Message, Record, Replica, replica::Role};

impl<V: Value> Replica<V> {
    pub(crate) fn propose(&mut self, value: V, out: &mut Effects<V>) {
        let under_way = self.log.end().0 - self.chosen.0;
        let why = match &self.role {
            Role::Leader(Leading { transferee: None, .. })
                if under_way < self.options.window && self.may_append(&value) =>
            {
                None
            }
            Role::Leader(_) => Some(Refusal::Busy),
            Role::Follower | Role::Candidate(_) => Some(Refusal::NotLeader(self.detector.other_leader())),
        };
        if let Some(why) = why {
            return out.emit(Output::Refused { value, why });
        }
        self.append_command(value, out);
    }

    /// Appends a command, and sends it to the followers that have got all entries before it.
    pub(crate) fn append_command(&mut self, command: V, out: &mut Effects<V>) {
        let (before, is_change) = (self.log.last(), self.is_change(&command));
        self.add(Entry::Command(command), out);
        let ready = self.ready(before.end, PAGE);
        if !ready.is_empty() {
            out.send(ready, self.entries(before, true));
        }
        if is_change {
            self.apply_changes(before.end);
            self.members_changed(out);
        }
    }

    /// Proposes several commands with one message. Those for which the window has no room are refused.
    pub(crate) fn propose_all(&mut self, mut commands: Vec<V>, out: &mut Effects<V>) {
        let (term, before, round) = (self.term, self.log.last(), self.reads.round());
        let under_way = before.end.0 - self.chosen.0;
        let room = usize::try_from(self.options.window.saturating_sub(under_way)).unwrap_or(usize::MAX);
        // `propose` has the rules for changes of members, and for a leader that is removed.
        let are_ordinary = self.is_voter(self.id) && !commands.iter().any(|command| self.is_change(command));
        if matches!(self.role, Role::Leader(Leading { transferee: None, .. })) && 0 < room && are_ordinary {
            let accepted = commands.drain(..room.min(commands.len()));
            let entries = Arc::new(accepted.map(|command| (term, Entry::Command(command))).collect());
            out.persist(Record::AppendedAll(before.end, Arc::clone(&entries)));
            self.log.extend(&entries);
            out.send_after_sync(NodeSet::only(self.id), Message::Appended { term, matched: self.log.end(), round });
            // A node may answer the earlier commands a little later than the others.
            let most = PAGE + self.options.window;
            let (ready, chosen, everywhere) = (self.ready(before.end, most), self.chosen, self.known_everywhere());
            if !ready.is_empty() {
                out.send(ready, Message::AppendAll { term, before, entries, chosen, everywhere, round });
            }
        }
        commands.into_iter().for_each(|command| self.propose(command, out));
    }

    /// The followers to which all entries before `slot` were sent, and that have to answer fewer than `most` of them. They
    /// now get the rest of the log with one message.
    fn ready(&mut self, slot: Slot, most: u64) -> NodeSet {
        let end = self.log.end();
        let Some(leading) = self.leading() else { return NodeSet::EMPTY };
        let mut ready = NodeSet::EMPTY;
        for (node, it) in &mut leading.followers {
            if it.state == ProgressState::Replicate && it.next == slot && it.next.0 - it.matched.0 < most {
                ready.insert(*node);
                it.next = end;
            }
        }
        ready
    }

    /// Appends an entry to this log. The entry is sent at once, so the other nodes write it to disk at the same time as
    /// this node (dissertation, §10.2.1). This node counts itself only when the entry is on its own disk.
    pub(super) fn add(&mut self, entry: Entry<V>, out: &mut Effects<V>) {
        let (term, slot, round) = (self.term, self.log.end(), self.reads.round());
        out.persist(Record::Appended(slot, term, entry.clone()));
        self.log.write(slot, term, entry);
        out.send_after_sync(NodeSet::only(self.id), Message::Appended { term, matched: slot.next(), round });
    }
}
