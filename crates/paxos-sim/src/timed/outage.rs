//! Checks that a replicated log doesn't go too long without a decision while no fault is active. Such a period is an
//! *outage*. See [`System::election_timeout`].

use std::time::Duration;

use super::{
    Load, System, TargetedFault, Violation,
    engine::Engine,
    event_queue::Time,
    machine::{Machine, Outage},
};

impl<S: System + ?Sized> Engine<'_, S> {
    /// Reports a violation if the current outage has lasted too long. Call this after each event. `has_decided` says
    /// whether that event led to a new slot being learned.
    pub(super) fn check_outage(&mut self, has_decided: bool) {
        let Some(election_timeout) = self.system.election_timeout() else { return };
        if self.outage.has_recovered {
            return;
        }

        // A decision or an active fault restarts the measurement.
        if has_decided || self.is_fault_active() {
            self.outage = Outage {
                started_at: self.now,
                max_timer_factor: 0,
                has_recovered: has_decided && self.fault_phase_end.is_some(),
            };
            self.observations.opened_ballots.clear();
            return;
        }

        // It takes one timeout for a leader to step down, and another for a candidate to start an election. Each ballot
        // may fail and cost one more.
        let allowed_timeouts = 2 + u32::try_from(self.observations.opened_ballots.len()).unwrap_or(u32::MAX - 2);
        let outage_duration = Duration::from_nanos(self.now - self.outage.started_at);
        if outage_duration < election_timeout {
            return;
        }

        // A successful election ends the backoff, but the time already spent on the longer timers still counts.
        self.outage.max_timer_factor = self.outage.max_timer_factor.max(self.allowed_timer_factor());
        let limit = election_timeout * allowed_timeouts * self.outage.max_timer_factor + MAX_REQUEST_INTERVAL;
        if outage_duration > limit && self.violation.is_none() {
            let since = Duration::from_nanos(self.outage.started_at).as_millis();
            let allowed = limit.as_millis();
            let description = format!(
                "an outage lasted too long: from {since} ms into the run, no new slot was learned for more than \
                 {allowed} ms, although no fault was active"
            );
            self.violation = Some(Violation::Complaint(description));
        }
    }

    /// Records that a fault has delayed an event until `at`. The fault lasts until then, because the event can still
    /// disturb the cluster. For example, a late heartbeat from a former leader rightly postpones the next election.
    pub(super) fn extend_fault_until(&mut self, at: Time) {
        self.delayed_until = self.delayed_until.max(Some(at));
    }

    /// The factor by which timers may exceed their configured duration. Adaptive timers are supposed to grow after
    /// silent nodes and failed ballots, but not after a stall of the disks, which says nothing about the time that
    /// follows.
    fn allowed_timer_factor(&self) -> u32 {
        let has_other_faults =
            self.system.targeted_faults() != [TargetedFault::DiskStall] || !self.conditions.faults().is_empty();
        let failed_ballots = self.nodes.iter().map(|node| node.adaptive_timeouts.failed_ballots()).max().unwrap_or(0);
        // An adaptive timer may take twice its configured duration, and each failed ballot doubles that again.
        if self.system.measures_delays() && has_other_faults { 2 << failed_ballots } else { 1 }
    }

    /// Whether a fault is active now. A fault lasts until everything that it delayed has happened.
    fn is_fault_active(&self) -> bool {
        let conditions = &self.conditions;
        // Random message loss and delays count as active throughout the fault phase.
        let has_random_delays_or_loss =
            self.fault_phase_end.is_none() && conditions.loss + conditions.late + conditions.timers_late > 0;
        let nodes_expected_up = self.survivors().difference(self.load.stopped());
        let is_affected = |node: &Machine<S::Process>| {
            let until =
                node.paused_until.max(node.slow_steps.until).max(node.slow_disk.until).max(node.disk_stalled_until);
            self.now < until || (nodes_expected_up.contains(node.id) && !self.world.is_up(node.id))
        };

        has_random_delays_or_loss
            || self.held_messages.is_some()
            || self.nodes.iter().any(is_affected)
            || self.clogged_until.iter().any(|until| self.now < *until)
            || !self.world.cut_links().is_empty()
            || self.delayed_until.is_some_and(|until| self.now <= until)
            || (0..self.nodes.len()).any(|position| self.has_late_timer(position))
    }

    /// Whether a timer that a fault has delayed can still fire on this node.
    fn has_late_timer(&self, position: usize) -> bool {
        self.nodes[position]
            .late_timers
            .iter()
            .any(|(timer, generation)| self.is_timer_active(position, *timer, *generation))
    }
}

/// The longest that a workload may go without sending a request.
const MAX_REQUEST_INTERVAL: Duration = Duration::from_millis(100);
