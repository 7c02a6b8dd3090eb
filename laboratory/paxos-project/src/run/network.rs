//! The network of a timed run, which delays messages and injects their faults.

use paxos_messages::Bytes;
use paxos_sim::{Choice, Packet};

use super::{Fate, Scheduled, TimedRun};
use crate::{
    Stage,
    bounds::{DELAY, FAR},
    ledger::{Failure, clients_in},
    step::{Moment, random},
    trace::TraceEvent,
};

impl TimedRun<'_> {
    /// Schedules a message's arrival. `line` is the trace line of the current event. A message from a node to itself
    /// arrives immediately and never has a fault.
    pub(super) fn send(&mut self, packet: Packet<Bytes>, line: Option<usize>) {
        let from = packet.from;
        let to = packet.to;

        // A message that waited for a sync was caused by the step that produced it, not by the sync.
        let synced_machine = self.machines.get(&from).filter(|_| !self.world.has_unsynced(from));
        let cause = synced_machine.and_then(|machine| machine.causes.get(&packet.message)).map_or(line, |cause| *cause);

        self.ledger.record_holder(from, &packet.message);
        if from == to {
            self.schedule(0, Scheduled::Arrive { packet, cause, fate: Fate::Normal });
            return;
        }

        self.costs.messages += 1;
        self.costs.bytes += packet.message.len() as u64;
        if self.has_latest_command(&packet) {
            self.latest_moments.push(Moment::Proposed);
        }

        let link = self.links.entry((from, to)).or_default();
        link.sent_count += 1;
        // The last two digits of the ID are the sender and the recipient. The rest is the message's number on its link.
        let message_id = link.sent_count * 100 + u64::from(from.0 * 10 + to.0);
        let link_delay = match self.plan.stage {
            Stage::Economy => FAR,
            _ => 1 + random(&[self.plan.seed, message_id, DELAY_SALT]) % DELAY,
        };
        link.last_arrival = link.last_arrival.max(self.now + link_delay);
        let in_order_delay = link.last_arrival - self.now;

        let fate = self.pick_fate(message_id);
        if fate != Fate::Normal {
            self.message_faults.push(message_id);
        }

        let extra_delay = if fate == Fate::Late { self.extra_delay(message_id) } else { 0 };
        self.schedule(in_order_delay + extra_delay, Scheduled::Arrive { packet, cause, fate });
    }

    /// Picks a message's fault according to the current rates. A shrunk plan allows faults only for some messages.
    fn pick_fate(&self, message_id: u64) -> Fate {
        let is_fault_allowed = self.plan.allowed_faults.as_ref().is_none_or(|allowed| allowed.contains(&message_id));
        let chance = |salt: u64, percent: u64| random(&[self.plan.seed, message_id, salt]) % 100 < percent;

        if !is_fault_allowed {
            Fate::Normal
        } else if chance(LOSS_SALT, self.fault_rates.lost) {
            Fate::Lost
        } else if chance(DUPLICATION_SALT, self.fault_rates.duplicated) {
            Fate::Duplicated
        } else if chance(LATENESS_SALT, self.fault_rates.late) {
            Fate::Late
        } else {
            Fate::Normal
        }
    }

    /// Delivers a message to its recipient, unless it is held back or lost. `sequence` is its sequence number in the
    /// event queue.
    pub(super) fn arrive(
        &mut self,
        sequence: u64,
        packet: Packet<Bytes>,
        cause: Option<usize>,
        fate: Fate,
    ) -> Result<(), Failure> {
        let from = packet.from;
        let to = packet.to;
        let link = self.links.entry((from, to)).or_default();

        // From stage 3 on, a link can hold only a limited number of messages.
        let has_capacity = |held: &&mut Vec<_>| self.plan.stage < Stage::BadNetwork || held.len() < MAX_HELD_MESSAGES;
        if let Some(held) = link.held.as_mut().filter(has_capacity) {
            held.push((sequence, Scheduled::Arrive { packet, cause, fate }));
            return Ok(());
        }

        let is_blocked = link.is_cut || link.held.is_some();
        let index = self.world.network().binary_search(&packet).expect("the message is in flight");
        if is_blocked || matches!(fate, Fate::Lost | Fate::SenderCrashed) || !self.world.is_up(to) {
            let is_fault = fate == Fate::Lost;
            self.trace.add(self.now, to, cause, || TraceEvent::Lost { packet: packet.clone(), is_fault });
            self.world.apply(&Choice::Drop(index), &mut ());
            return Ok(());
        }

        self.ledger.record_holder(to, &packet.message);
        if fate == Fate::Duplicated {
            let copy = Scheduled::Arrive { packet: packet.clone(), cause, fate: Fate::Copy };
            self.schedule(self.extra_delay(self.now), copy);
        }

        let note = match fate {
            Fate::Copy => Some("again"),
            Fate::Late => Some("late"),
            _ => None,
        };
        let line = self.trace.add(self.now, to, cause, || TraceEvent::Arrived(packet.clone(), note));
        let choice = if fate == Fate::Duplicated { Choice::Duplicate(index) } else { Choice::Deliver(index) };
        self.apply_choice(to, &choice, line)
    }

    /// Picks the extra delay of a late message. Short delays only reorder messages, while long ones outlast the next
    /// election.
    fn extra_delay(&self, delay_seed: u64) -> u64 {
        let random_for = |salt: u64| random(&[self.plan.seed, delay_seed, salt]);
        let max_delay = [5, 30, 600][(random_for(MAX_EXTRA_DELAY_SALT) % 3) as usize];
        1 + random_for(EXTRA_DELAY_SALT) % max_delay
    }

    /// Returns true if the message contains the newest client's command.
    pub(super) fn has_latest_command(&self, packet: &Packet<Bytes>) -> bool {
        clients_in(&packet.message).any(|client| client + 1 == self.ledger.clients.len())
    }
}

/// The most messages that a link can hold back. Any further ones are lost.
const MAX_HELD_MESSAGES: usize = 50;

// These salts make the random choices for one message independent of each other.
const LOSS_SALT: u64 = 0;
const DUPLICATION_SALT: u64 = 1;
const LATENESS_SALT: u64 = 2;
const DELAY_SALT: u64 = 3;
const EXTRA_DELAY_SALT: u64 = 4;
const MAX_EXTRA_DELAY_SALT: u64 = 5;
