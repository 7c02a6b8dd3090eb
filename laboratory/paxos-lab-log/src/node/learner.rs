//! The learner, which uses the lab 9 rules, and the application, which uses the lab 10 rules.

use paxos_messages::{Ballot, Slot, multi::Timer};
use paxos_process::{NodeId, NodeSet};

use super::{LogMessage, LogOutput, Node};
use crate::{Command, Effects, Entry, Message, Output, Record};

impl Node {
    /// Learns what the leader's heartbeat shows to be chosen, and requests the values that are missing.
    pub(super) fn on_heartbeat(&mut self, from: NodeId, ballot: Ballot, chosen_below: Slot, out: &mut Effects) {
        if !self.follow_or_refuse(from, ballot, out) {
            return;
        }

        let slots_to_fetch = (self.rules.0.on_mark)(&mut self.log, ballot, chosen_below);
        self.deliver(out);

        // The leader will send the values from this slot on.
        let first_missing = slots_to_fetch.into_iter().min().unwrap_or(chosen_below).max(self.delivered_below);
        out.send(NodeSet::only(from), Message::Log(LogMessage::Alive { missing: first_missing }));
        out.set_timer(Timer::Election);
    }

    /// Sends a follower all learned values from slot `first_missing` on.
    pub(super) fn on_alive(&self, from: NodeId, first_missing: Slot, out: &mut Effects) {
        for (&slot, value) in self.log.chosen.range(first_missing..) {
            out.send(NodeSet::only(from), Message::Log(LogMessage::Learn { slot, value: value.clone() }));
        }
    }

    /// Executes every command that the lab 9 rules allow, and writes records for the newly learned slots.
    pub(super) fn deliver(&mut self, out: &mut Effects) {
        // A correct rule needs at most one call per slot. The loop is bounded because a buggy rule may never return
        // `None`.
        for _ in 0..=self.log.chosen.len() {
            let previous_next_slot = self.log.next;
            match (self.rules.0.next_command)(&mut self.log) {
                Some((slot, command)) => self.execute(slot, command, out),
                None if self.log.next == previous_next_slot => break,
                None => {} // the rule advanced without returning a command
            }
        }
        self.deliver_no_ops(out);

        for slot in self.log.unpersisted.drain(..) {
            out.persist(Record::Learned(slot, self.log.chosen[&slot].clone()));
        }
    }

    /// Reports the no-ops that come next in the log. The rule only returns commands, but the checkers must see every
    /// slot.
    fn deliver_no_ops(&mut self, out: &mut Effects) {
        while self.log.chosen.get(&self.delivered_below) == Some(&Entry::Noop) {
            out.emit(Output::Log(LogOutput::Chosen { slot: self.delivered_below, value: Entry::Noop }));
            self.delivered_below = self.delivered_below.next();
        }
    }

    fn execute(&mut self, slot: Slot, command: Command, out: &mut Effects) {
        self.deliver_no_ops(out);
        out.emit(Output::Log(LogOutput::Chosen { slot, value: Entry::Command(command) }));
        self.delivered_below = self.delivered_below.max(slot.next());

        match command {
            Command::Letter(letter) => self.text.push(letter),
            Command::Numbered(command) => {
                let is_leader = self.leads().is_some();
                let response = (self.rules.0.apply)(&mut self.client_table, is_leader, command, &mut self.text);
                if is_leader && let Some(text) = response {
                    out.emit(Output::Answer { command, text });
                }
            }
            Command::Members { .. } => {}
        }
    }

    /// Skips all slots below `slot`, unless this node has already promised a ballot.
    pub(super) fn begin_at(&mut self, slot: Slot, out: &mut Effects) {
        if self.promised.is_none() && self.delivered_below < slot {
            self.delivered_below = slot;
            self.log.next = slot;
            out.emit(Output::Begins { slot });
        }
    }

    /// Takes a snapshot of the application's state and resumes from it.
    pub(super) fn restore_from_snapshot(&mut self, out: &mut Effects) {
        (self.rules.0.restore)(&mut self.client_table, &mut self.text);
        out.emit(Output::Restored { text: self.text.clone() });
    }
}
