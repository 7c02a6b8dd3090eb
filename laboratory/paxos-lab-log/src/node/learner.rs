//! The learner with the rules of lab 9, and the application with those of lab 10.

use paxos_messages::{Ballot, Slot, multi::Timer};
use paxos_process::{NodeId, NodeSet};

use super::{Node, Small, Told};
use crate::{Command, Effects, Entry, Message, Output, Record};

impl Node {
    pub(super) fn on_heartbeat(&mut self, from: NodeId, ballot: Ballot, below: Slot, out: &mut Effects) {
        if self.follow_or_refuse(from, ballot, out) {
            let fetch = (self.rules.0.on_mark)(&mut self.log, ballot, below);
            self.deliver(out);
            let missing = fetch.into_iter().min().unwrap_or(below).max(self.delivered);
            out.send(NodeSet::only(from), Message::Log(Small::Alive { missing }));
            out.set_timer(Timer::Election);
        }
    }

    pub(super) fn on_alive(&self, from: NodeId, missing: Slot, out: &mut Effects) {
        for (&slot, value) in self.log.chosen.range(missing..) {
            out.send(NodeSet::only(from), Message::Log(Small::Learn { slot, value: value.clone() }));
        }
    }

    pub(super) fn deliver(&mut self, out: &mut Effects) {
        // A correct rule needs at most one call for each slot. A wrong one may never return `None`.
        for _ in 0..=self.log.chosen.len() {
            let before = self.log.next;
            match (self.rules.0.next_command)(&mut self.log) {
                Some((slot, command)) => self.execute(slot, command, out),
                None if self.log.next == before => break,
                None => {}
            }
        }
        self.deliver_no_ops(out);
        for slot in self.log.unwritten.drain(..) {
            out.persist(Record::Learned(slot, self.log.chosen[&slot].clone()));
        }
    }

    /// The rule returns only commands, but the checkers must see each slot.
    fn deliver_no_ops(&mut self, out: &mut Effects) {
        while self.log.chosen.get(&self.delivered) == Some(&Entry::Noop) {
            out.emit(Output::Log(Told::Chosen { slot: self.delivered, value: Entry::Noop }));
            self.delivered = self.delivered.next();
        }
    }

    fn execute(&mut self, slot: Slot, command: Command, out: &mut Effects) {
        self.deliver_no_ops(out);
        out.emit(Output::Log(Told::Chosen { slot, value: Entry::Command(command) }));
        self.delivered = self.delivered.max(slot.next());
        match command {
            Command::Letter(letter) => self.text.push(letter),
            Command::Numbered(command) => {
                let leads = self.leads().is_some();
                let answer = (self.rules.0.apply)(&mut self.table, leads, command, &mut self.text);
                if let Some(text) = answer.filter(|_| leads) {
                    out.emit(Output::Answer { command, text });
                }
            }
            Command::Members { .. } => {}
        }
    }

    pub(super) fn begin_at(&mut self, slot: Slot, out: &mut Effects) {
        if self.promised.is_none() && self.delivered < slot {
            (self.delivered, self.log.next) = (slot, slot);
            out.emit(Output::Begins { slot });
        }
    }

    pub(super) fn restore(&mut self, out: &mut Effects) {
        (self.rules.0.restore)(&mut self.table, &mut self.text);
        out.emit(Output::Restored { text: self.text.clone() });
    }
}
