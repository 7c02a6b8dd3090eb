//! Stage 5, which measures the time, messages and bytes that a command costs under a stable leader.

use paxos_process::NodeSet;

use super::{Costs, TimedRun};
use crate::{
    bounds::{BYTES, COMMANDS, FAR, GROWTH, LATENCY, MESSAGES, PROGRESS, WINDOW},
    ledger::{Failure, FailureKind, list_nodes},
    step::Step,
};

/// A mean cost per command, and the limit that it must stay within.
struct CostCheck {
    cost: u64,
    limit: u64,
    unit: &'static str,
    /// Explains the limit to the student.
    note: String,
}

impl TimedRun<'_> {
    /// Sends commands to the leader one at a time, and checks the mean cost in each window of commands.
    pub(super) fn measure_costs(&mut self) -> Result<(), Failure> {
        // Let the election finish first, because it isn't measured.
        self.check_progress()?;
        self.execute_step(Step::Wait(1_000))?;

        let mut first_window_bytes = None;
        for window in 0..COMMANDS / WINDOW {
            let start_time = self.now;
            let start_costs: Costs = self.costs;
            for _ in 0..WINDOW {
                self.run_one_command()?;
            }

            let latency = (self.now - start_time).div_ceil(WINDOW);
            let messages = (self.costs.messages - start_costs.messages).div_ceil(WINDOW);
            let bytes = (self.costs.bytes - start_costs.bytes).div_ceil(WINDOW);
            let baseline_bytes = *first_window_bytes.get_or_insert(bytes);

            let checks = cost_checks(latency, messages, bytes, baseline_bytes);
            if let Some(failed_check) = checks.into_iter().find(|check| check.cost > check.limit) {
                return Err(self.cost_failure(failed_check, (window + 1) * WINDOW, latency));
            }
        }

        self.check_progress()
    }

    /// Sends a command to the latest leader and waits for its response.
    fn run_one_command(&mut self) -> Result<(), Failure> {
        self.start_client(self.leaders.last().copied().unwrap_or(self.roles[0]))?;

        let has_response = |run: &Self| run.ledger.clients.last().is_some_and(|client| client.response.is_some());
        if !self.run_until(PROGRESS, has_response)? {
            self.check_progress()?;
        }
        Ok(())
    }

    fn cost_failure(&self, failed_check: CostCheck, command_count: u64, latency: u64) -> Failure {
        let CostCheck { cost, limit, unit, note } = failed_check;
        let mut description = format!("after {command_count} commands, the mean cost per command is {cost} {unit}");
        let mut expectation = format!("With a stable leader, a command may cost at most {limit} {unit}. {note}");

        // Commands are slow if clients send them to a node that claims to lead but only forwards them.
        if latency > LATENCY && self.leaders.len() > 1 {
            let leaders = list_nodes(NodeSet::from_iter(self.leaders.clone()));
            description += &format!(", and `leads` returns true on {leaders}");
            expectation +=
                "\n`leads` should return true only on a node that proposes commands without forwarding them.";
        }

        Failure::new(FailureKind::TooCostly, description, expectation)
    }
}

/// Pairs a window's mean costs with their limits. `baseline_bytes` is the mean in the first window.
fn cost_checks(latency: u64, messages: u64, bytes: u64, baseline_bytes: u64) -> [CostCheck; 4] {
    let check = |cost, limit, unit, note| CostCheck { cost, limit, unit, note };
    let growth_note = format!("That is {GROWTH} times the cost of the first commands.");
    [
        check(latency, LATENCY, "ms", format!("One round trip takes {} ms.", 2 * FAR)),
        check(messages, MESSAGES, "messages", "Heartbeats count too.".to_owned()),
        check(bytes, BYTES, "bytes", "Both messages and disk records count.".to_owned()),
        check(bytes, GROWTH * baseline_bytes, "bytes", growth_note),
    ]
}
