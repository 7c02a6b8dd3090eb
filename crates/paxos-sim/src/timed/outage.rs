//! Judges how long a log stays without a decision after its faults: see [`System::election_timeout`].

use std::time::Duration;

use super::{
    Aim, Load, System, Violation,
    agenda::Time,
    engine::Engine,
    machine::{Excused, Machine},
};

impl<S: System + ?Sized> Engine<'_, S> {
    /// Call this after each event. `has_decided` is whether a new slot was learned.
    pub(super) fn judge_outage(&mut self, has_decided: bool) {
        let Some(timeout) = self.system.election_timeout().filter(|_| !self.excused.is_final) else { return };
        if has_decided || self.has_fault() {
            self.excused = Excused { at: self.now, stretch: 0, is_final: has_decided && self.mended.is_some() };
            self.new.ballots.clear();
            return;
        }
        // A leader needs a timeout to step down, and another node needs one to begin. Each ballot can fail, and cost
        // one more.
        let timeouts = 2 + u32::try_from(self.new.ballots.len()).unwrap_or(u32::MAX - 2);
        let outage = Duration::from_nanos(self.now - self.excused.at);
        if outage < timeout {
            return;
        }
        // A successful election ends the backoff, but the time that the long timers have already taken still counts.
        self.excused.stretch = self.excused.stretch.max(self.stretch());
        let allowed = timeout * timeouts * self.excused.stretch + BETWEEN_REQUESTS;
        if allowed < outage && self.violation.is_none() {
            let (since, allowed) = (Duration::from_nanos(self.excused.at).as_millis(), allowed.as_millis());
            let what = format!(
                "an outage lasted too long: from {since} ms into the run, no new slot was learned for more than \
                 {allowed} ms, although no fault was active"
            );
            self.violation = Some(Violation::Complaint(what));
        }
    }

    /// Records that a fault has delayed an event until `at`. The fault lasts until then, because the event can still
    /// disturb the cluster. For example, a late heartbeat from a former leader rightly postpones the next election.
    pub(super) fn extend_fault_until(&mut self, at: Time) {
        self.delayed_until = self.delayed_until.max(Some(at));
    }

    /// How many times as long as their settings the timers may be. They rightly adapt to silent nodes and to failed
    /// ballots, but a stall of the disks says nothing about the time after it.
    fn stretch(&self) -> u32 {
        let has_other_faults = self.system.aims() != [Aim::DiskStall] || !self.conditions.faults().is_empty();
        let failed_ballots = self.nodes.iter().map(|node| node.pace.failed_ballots()).max().unwrap_or(0);
        if self.system.measures_delays() && has_other_faults { 2 << failed_ballots } else { 1 }
    }

    /// Whether a fault is active now. A fault lasts until everything that it delayed has happened.
    fn has_fault(&self) -> bool {
        let conditions = &self.conditions;
        let is_unreliable = self.mended.is_none() && 0 < conditions.loss + conditions.late + conditions.timers_late;
        let running = self.survivors().difference(self.load.stopped());
        let is_hit = |node: &Machine<S::Process>| {
            let until = node.paused_until.max(node.slow.0).max(node.slow_disk.0).max(node.stalled_until);
            self.now < until || running.contains(node.id) && !self.world.is_up(node.id)
        };
        is_unreliable
            || self.held.is_some()
            || self.nodes.iter().any(is_hit)
            || self.blocked.iter().any(|until| self.now < *until)
            || !self.world.cut_links().is_empty()
            || self.delayed_until.is_some_and(|until| self.now <= until)
            || (0..self.nodes.len()).any(|position| self.has_late_timer(position))
    }

    fn has_late_timer(&self, position: usize) -> bool {
        self.nodes[position].late_timers.iter().any(|(timer, set)| self.is_set(position, *timer, *set))
    }
}

/// The longest time in which a load may have no request.
const BETWEEN_REQUESTS: Duration = Duration::from_millis(100);
