//! A cost model of a real machine. The simulator uses it to predict the performance of a cluster whose nodes all run on
//! that machine.
//!
//! The model is calibrated from measured runs under a few different loads. It assigns a cost to each kind of work, such
//! as a message or a sync, so that the computed CPU and disk times match the measured ones.
//!
//! There are only a few costs, and each is an average. For example, sending and receiving cost the same, whatever the
//! kind of message. The model can therefore be inaccurate for other loads. The `machine` scenario also measures such
//! loads and compares them with the predictions.

use crate::{Contender, Costs, Metric, Network, Run, SECOND, Setting, Time, Traffic};

/// The cost model of a real machine that runs all the nodes and clients.
#[derive(Clone, Debug, PartialEq)]
pub struct Machine {
    /// The time that each kind of work takes.
    pub costs: Costs,
    /// The one-way delay of a message, on top of `costs`. Most of it is the time that the waiting thread takes to wake
    /// up.
    pub way: Time,
    /// The number of CPU cores.
    pub cores: usize,
    /// The CPU contention factor: how much longer all CPU work takes because other programs share the machine. It is 1
    /// on an idle machine.
    pub crowded: f64,
}

impl Machine {
    /// Calibrates a model from runs of `contender` that were measured on `cores` CPU cores. At least one run must have
    /// a single client. The others should have many clients, and cover both small and large values. Every run must have
    /// received responses.
    ///
    /// # Panics
    ///
    /// If no run has a single client, or the operating system doesn't report CPU times.
    pub fn of_runs(contender: &Contender, runs: &[(&Setting, &Run)], cores: usize) -> Self {
        let [message, kilobyte, flush] = fit_costs(runs, cpu_usage);
        let [sync, written] = fit_costs(runs, |_, run| {
            let sync_time = sum_over_nodes(run, |node| node.syncing);
            let sync_count = sum_over_nodes(run, |node| node.syncs);
            let kilobytes_written = sum_over_nodes(run, |node| node.written) / 1e3;
            (sync_time, [sync_count, kilobytes_written])
        });
        let [client] = fit_costs(runs, |_, run| {
            let client_cpu_time = run.did.asking.expect("the system reports the clients' CPU time");
            (client_cpu_time as f64, [sum_over_nodes(run, |node| node.answers)])
        });

        let costs =
            Costs { step: message, send: message, kilobyte, wire: 0, sync: (sync, sync), written, flush, client };
        Self { costs, way: 0, cores, crowded: 1.0 }.fit_delay_and_contention(contender, runs)
    }

    /// Fits the message delay (`way`) and the contention factor (`crowded`), which a node's counters don't measure. A
    /// single client mostly waits for messages, so its runs determine the delay. Many clients mostly wait for the CPU,
    /// so their runs determine the contention.
    fn fit_delay_and_contention(mut self, contender: &Contender, runs: &[(&Setting, &Run)]) -> Self {
        // Average the response interval over all runs of each setting.
        let mut intervals_by_setting: Vec<(&Setting, Vec<f64>)> = Vec::new();
        for (setting, run) in runs {
            match intervals_by_setting.iter_mut().find(|(other, _)| other == setting) {
                Some((_, intervals)) => intervals.push(response_interval(run)),
                None => intervals_by_setting.push((setting, vec![response_interval(run)])),
            }
        }
        let mean_intervals = intervals_by_setting
            .into_iter()
            .map(|(setting, intervals)| (setting, intervals.iter().sum::<f64>() / intervals.len() as f64));

        let (single_client, multi_client): (Vec<_>, Vec<_>) =
            mean_intervals.partition(|(setting, _)| setting.workload.clients == 1);
        let (single_client_setting, single_client_interval) =
            *single_client.first().expect("at least one run has a single client");

        for _ in 0..CALIBRATION_ROUNDS {
            // Bisect on a logarithmic scale until the predictions for many clients are neither too fast nor too slow.
            let mut low = 1.0_f64;
            let mut high = MAX_CONTENTION;
            for _ in 0..BISECTION_STEPS {
                self.crowded = (low * high).sqrt();
                let log_errors = multi_client
                    .iter()
                    .map(|(setting, measured)| (self.predicted_interval(contender, setting) / measured).ln());
                if log_errors.sum::<f64>() < 0.0 {
                    low = self.crowded;
                } else {
                    high = self.crowded;
                }
            }

            // Attribute the remaining error for a single client to the message delay.
            let shortfall = single_client_interval - self.predicted_interval(contender, single_client_setting);
            self.way = (self.way as f64 + shortfall / MESSAGE_DELAYS_PER_OPERATION).max(0.0) as Time;
        }
        self
    }

    /// Returns this model rescaled to the costs of a single run, which can use any protocol. The nodes' CPU costs keep
    /// their proportions.
    pub(crate) fn with_costs_of(&self, setting: &Setting, run: &Run) -> Self {
        let Costs { step, kilobyte, flush, .. } = self.costs;
        let (measured_cpu_time, amounts @ [.., sync_count]) = cpu_usage(setting, run);
        let unit_costs = [step, kilobyte, flush].map(|cost| cost as f64);
        let modelled_cpu_time: f64 = unit_costs.iter().zip(amounts).map(|(cost, amount)| cost * amount).sum();
        let [step, kilobyte, flush] =
            unit_costs.map(|cost| (cost * measured_cpu_time / modelled_cpu_time.max(1.0)) as Time);

        let response_count = sum_over_nodes(run, |node| node.answers);
        let client = (run.did.asking.unwrap_or(0) as f64 / response_count.max(1.0)) as Time;

        // Nodes report only the mean sync time. Use a range around it, because identical syncs would keep the nodes in
        // lockstep, which real nodes never are.
        let mean_sync = (sum_over_nodes(run, |node| node.syncing) / sync_count.max(1.0)) as Time;
        let sync = (0, 2 * mean_sync);
        Self { costs: Costs { step, send: step, kilobyte, wire: 0, sync, written: 0, flush, client }, ..self.clone() }
    }

    /// Predicts the mean time between two responses, in nanoseconds.
    fn predicted_interval(&self, contender: &Contender, setting: &Setting) -> f64 {
        let shortened = Setting { length: setting.length / 4, ..setting.clone() };
        let seed = 1;
        response_interval(&self.predict(contender, &shortened, seed))
    }

    /// Predicts a run of `contender` on this machine.
    ///
    /// # Panics
    ///
    /// If no quorums exist for this number of nodes.
    pub fn predict(&self, contender: &Contender, setting: &Setting, seed: u64) -> Run {
        let Costs { step, send, kilobyte, flush, client, .. } = self.costs;
        let add_contention = |time: Time| (time as f64 * self.crowded) as Time;
        let [step, send, kilobyte, flush, client] = [step, send, kilobyte, flush, client].map(add_contention);
        let costs = Costs { step, send, kilobyte, flush, client, ..self.costs };

        let network = Network::lan(self.way);
        let local_setting = Setting { network, costs, cores: Some(self.cores), ..setting.clone() };
        let mut outcome = contender.simulated(&local_setting, seed);

        // The simulation inflated all CPU times by the factor `crowded` to account for other programs. A real system
        // doesn't count that time, so remove it again.
        let remove_contention = |time: &mut Option<Time>| *time = time.map(|time| (time as f64 / self.crowded) as Time);
        for node in &mut outcome.did.traffic {
            remove_contention(&mut node.busy);
        }
        remove_contention(&mut outcome.did.asking);
        Run::new(&local_setting, seed, &outcome)
    }
}

/// Returns the total CPU time of a run's nodes, and the messages, kilobytes and syncs that they spent it on.
fn cpu_usage(setting: &Setting, run: &Run) -> (f64, [f64; 3]) {
    let responses = sum_over_nodes(run, |node| node.answers);
    let peer_count = setting.nodes.len() as f64 - 1.0;

    // Both the sender and the receiver spend time on a message between nodes. Client requests and responses count too.
    let messages = 2.0 * sum_over_nodes(run, Traffic::messages) + 2.0 * responses;
    // A broadcast is encoded once and decoded by each peer.
    let bytes = sum_over_nodes(run, Traffic::bytes) * (1.0 + 1.0 / peer_count)
        + responses * (setting.workload.payload as f64 + REQUEST_OVERHEAD_BYTES);

    let cpu_time = sum_over_nodes(run, |node| node.busy.expect("the system reports each node's CPU time"));
    (cpu_time, [messages, bytes / 1e3, sum_over_nodes(run, |node| node.syncs)])
}

fn sum_over_nodes(run: &Run, counter: fn(&Traffic) -> u64) -> f64 {
    run.did.traffic.iter().map(counter).sum::<u64>() as f64
}

/// Returns the mean time between two responses, in nanoseconds.
fn response_interval(run: &Run) -> f64 {
    SECOND as f64 / run.number(Metric::Answered)
}

/// Finds the unit cost of each of `N` kinds of work, such that each run's computed time is as close as possible to its
/// measured time. `usage` returns a run's measured time and its amount of each kind of work.
///
/// This is a non-negative least-squares fit of the relative errors. It uses coordinate descent, which adjusts one cost
/// at a time and makes `FIT_PASSES` passes over all the costs.
fn fit_costs<const N: usize>(
    runs: &[(&Setting, &Run)],
    usage: impl Fn(&Setting, &Run) -> (f64, [f64; N]),
) -> [Time; N] {
    // Divide each run's amounts by its measured time, so that perfect costs would make every row add up to 1.
    let samples = runs.iter().map(|(setting, run)| usage(setting, run)).filter(|(time, _)| *time > 0.0);
    let rows: Vec<[f64; N]> = samples.map(|(time, amounts)| amounts.map(|amount| amount / time)).collect();

    let mut unit_costs = [0.0; N];
    for _ in 0..FIT_PASSES {
        for kind in 0..N {
            let sum_of_squares: f64 = rows.iter().map(|row| row[kind] * row[kind]).sum();
            let weighted_residuals = rows.iter().map(|row| {
                let others = (0..N).filter(|other| *other != kind).map(|other| row[other] * unit_costs[other]);
                row[kind] * (1.0 - others.sum::<f64>())
            });
            unit_costs[kind] =
                if sum_of_squares > 0.0 { (weighted_residuals.sum::<f64>() / sum_of_squares).max(0.0) } else { 0.0 };
        }
    }
    unit_costs.map(|cost| cost.round() as Time)
}

/// The number of consecutive one-way message delays that a client waits for until it has the leader's response.
const MESSAGE_DELAYS_PER_OPERATION: f64 = 4.0;
/// The highest value of `crowded` that the search tries.
const MAX_CONTENTION: f64 = 16.0;
/// How many times the search for `crowded` halves its range.
const BISECTION_STEPS: usize = 7;
/// How many times `way` and `crowded` are adjusted in turn, since each depends on the other.
const CALIBRATION_ROUNDS: usize = 4;
/// How many times [`fit_costs`] adjusts each cost.
const FIT_PASSES: usize = 20_000;
/// The size of a request, excluding its value.
const REQUEST_OVERHEAD_BYTES: f64 = 40.0;
