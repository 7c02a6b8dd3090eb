//! The network of a search run, which decides whether each message arrives now, twice or in a later turn.
//!
//! Messages are exchanged within the run's current *group* of nodes. Delayed messages wait in the *backlog*, and can
//! later reach nodes outside the group too.

use paxos_process::{NodeId, NodeSet};

use super::SearchRun;
use crate::{
    ledger::Failure,
    search::cluster::{InFlight, Timing},
};

/// When a group stops exchanging messages.
#[derive(Clone, Copy, Debug)]
pub(super) enum Until {
    /// Only when it runs out of messages or hops.
    Quiet,
    /// When the number of elections won exceeds `elections`. Meanwhile, late messages may reach the `candidate`.
    Elected { elections: u64, candidate: NodeId },
    /// When the delivered log grows beyond this length.
    Delivered(usize),
}

impl SearchRun<'_> {
    /// Delivers the pending messages within the group, then the replies to them, and so on for up to `hops` rounds.
    /// Each message has a chance of `delay_percent` of being delayed instead.
    pub(super) fn exchange(&mut self, hops: u64, delay_percent: u64, until: Until) -> Result<(), Failure> {
        let group = self.group;
        let is_within_group =
            |message: &mut InFlight| group.contains(message.packet.from) && group.contains(message.packet.to);

        for _ in 0..hops {
            if self.has_reached(until) {
                break;
            }
            let mut messages: Vec<InFlight> = self.cluster.pending.extract_if(.., is_within_group).collect();
            if messages.is_empty() {
                break;
            }

            if let Until::Elected { candidate, .. } = until {
                // Delay the messages that leave the group. Otherwise, a node outside it would always receive the
                // campaign's messages before the proposals.
                self.delay_all();
                self.deliver_late(NodeSet::only(candidate), self.profile.late_chance_in_election())?;
            }

            if self.random.chance(self.profile.reorder_chance) {
                self.random.shuffle(&mut messages);
            }
            for message in messages {
                if self.roll_fault(delay_percent) || self.has_reached(until) {
                    self.delay(message);
                } else {
                    self.deliver_message(message)?;
                }
            }
        }
        Ok(())
    }

    pub(super) const fn has_reached(&self, until: Until) -> bool {
        self.cluster.is_out_of_budget()
            || match until {
                Until::Quiet => false,
                Until::Elected { elections, .. } => self.cluster.elections_won > elections,
                Until::Delivered(log_len) => self.cluster.ledger.log_len() > log_len,
            }
    }

    pub(super) fn delay_all(&mut self) {
        self.delay_if(|_| true);
    }

    /// Moves the matching pending messages to the backlog, for a later turn.
    pub(super) fn delay_if(&mut self, is_delayed: impl Fn(&InFlight) -> bool) {
        let delayed = self.cluster.pending.extract_if(.., |message| is_delayed(message));
        self.backlog.extend(delayed);
        self.backlog.truncate(MAX_BACKLOG_MESSAGES);
    }

    /// Delivers a message, and sometimes a duplicate of it, either immediately or in a later turn.
    fn deliver_message(&mut self, message: InFlight) -> Result<(), Failure> {
        let duplicates_immediately = self.random.chance(40);
        if !self.roll_fault(self.profile.duplication_chance) {
            return self.cluster.deliver_message(message, Timing::OnTime);
        }

        let mut duplicate = message.clone();
        duplicate.is_duplicate = true;
        self.cluster.deliver_message(message, Timing::OnTime)?;
        if duplicates_immediately {
            return self.cluster.deliver_message(duplicate, Timing::OnTime);
        }
        self.delay(duplicate);
        Ok(())
    }

    /// With a chance of `percent`, delivers messages from the backlog to `recipients`, followed by replies to them. One
    /// late message can undo the harm done by another, so only a random subset of the message kinds arrives.
    pub(super) fn deliver_late(&mut self, recipients: NodeSet, percent: u64) -> Result<(), Failure> {
        if !self.random.chance(percent) {
            return Ok(());
        }

        let kind_mask = self.random.below(u64::MAX);
        // Usually, only messages from earlier turns qualify.
        let cutoff_turn = self.cluster.turn + u64::from(self.random.chance(30));
        let is_selected = |message: &InFlight| {
            recipients.contains(message.packet.to) && message.turn < cutoff_turn && message.matches_kinds(kind_mask)
        };

        let mut selected_positions: Vec<usize> =
            (0..self.backlog.len()).filter(|position| is_selected(&self.backlog[*position])).collect();
        if self.random.chance(self.profile.reorder_chance) {
            self.random.shuffle(&mut selected_positions);
        }

        let first_reply = self.cluster.pending.len();
        for position in selected_positions {
            // A late arrival counts as a fault, so that shrinking can remove it.
            if self.roll_fault(100) {
                self.cluster.deliver_message(self.backlog[position].clone(), Timing::Late)?;
                self.backlog[position].is_duplicate = true;
            }
        }

        let reply_kind_mask = self.random.below(u64::MAX);
        let replies: Vec<InFlight> =
            self.cluster.pending.extract_if(first_reply.., |reply| reply.matches_kinds(reply_kind_mask)).collect();
        for reply in replies {
            self.deliver_message(reply)?;
        }
        Ok(())
    }

    /// Keeps a message for a later turn, or drops it if the backlog is full.
    fn delay(&mut self, message: InFlight) {
        if self.backlog.len() < MAX_BACKLOG_MESSAGES {
            self.backlog.push(message);
        }
    }

    /// Decides at random whether to inject a fault into one message, and records it if so. A shrunk plan allows only
    /// some of the faults.
    fn roll_fault(&mut self, percent: u64) -> bool {
        self.fault_id = self.fault_id.wrapping_add(1);
        let is_picked = self.random.chance(percent);
        let is_injected =
            is_picked && self.plan.allowed_faults.as_ref().is_none_or(|allowed| allowed.contains(&self.fault_id));

        if is_injected {
            self.message_faults.push(self.fault_id);
        }
        is_injected
    }
}

const MAX_BACKLOG_MESSAGES: usize = 400;
