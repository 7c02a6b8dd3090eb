//! A model of a real machine, with which the simulator predicts the speed of a cluster whose nodes all run there.
//!
//! The model comes from measured runs with a few loads. It assigns a cost to each kind of work, such as a message or a
//! sync. The costs are chosen so that the computed times match the measured times of the processors and the disks.
//!
//! There are only a few costs, and each is an average. For example, all messages cost the same, to receive and to send.
//! So the model can be wrong for other loads. The scenario `machine` measures such loads too, and compares them with
//! the predictions.

use std::thread;

use crate::{Contender, Costs, Metric, Network, Run, SECOND, Setting, Time, Traffic};

/// The costs of a real machine on which all nodes and clients run.
#[derive(Clone, Debug, PartialEq)]
pub struct Machine {
    /// The times of single steps.
    pub costs: Costs,
    /// The delay of a message apart from these costs. Most of it is the time until the waiting thread wakes up.
    pub way: Time,
    /// The number of processors.
    pub cores: usize,
    /// The factor by which all processor times grow because other programs use the machine. On an idle machine it is 1.
    pub crowded: f64,
}

impl Machine {
    /// Estimates the costs of a machine from runs of `contender`. At least one run must have a single client. Others
    /// should have many clients, with short and with long values. Every run must have answers.
    ///
    /// # Panics
    ///
    /// When no run has a single client, or when the system does not report processor times.
    pub fn of_runs(contender: &Contender, runs: &[(&Setting, &Run)]) -> Self {
        let [message, kilobyte, flush] = fit(runs, processor_bill);
        let [sync, written] = fit(runs, |_, run| {
            (sum(run, |node| node.syncing), [sum(run, |node| node.syncs), sum(run, |node| node.written) / 1e3])
        });
        let [client] = fit(runs, |_, run| {
            let asking = run.did.asking.expect("the system reports the clients' CPU time");
            (asking as f64, [sum(run, |node| node.answers)])
        });
        let (sync, step, send) = ((sync, sync), message, message);
        let costs = Costs { step, send, kilobyte, wire: 0, sync, written, flush, client };
        let cores = thread::available_parallelism().map_or(1, usize::from);
        Self { costs, way: 0, cores, crowded: 1.0 }.paced_like(contender, runs)
    }

    /// Finds `way` and `crowded`, which no counter of a node measures. A single client mostly waits for messages, so
    /// its runs determine `way`. Many clients wait for processors, so their runs determine `crowded`.
    fn paced_like(mut self, contender: &Contender, runs: &[(&Setting, &Run)]) -> Self {
        let mut loads: Vec<(&Setting, Vec<f64>)> = Vec::new();
        for (setting, run) in runs {
            match loads.iter_mut().find(|(other, _)| other == setting) {
                Some((_, paces)) => paces.push(pace(run)),
                None => loads.push((setting, vec![pace(run)])),
            }
        }
        let loads = loads.into_iter().map(|(setting, paces)| (setting, paces.iter().sum::<f64>() / paces.len() as f64));
        let (alone, many): (Vec<_>, Vec<_>) = loads.partition(|(setting, _)| setting.workload.clients == 1);
        let (one, found) = *alone.first().expect("at least one run has a single client");
        for _ in 0..ROUNDS {
            let (mut least, mut most) = (1.0_f64, MOST_CROWDED);
            for _ in 0..HALVINGS {
                self.crowded = (least * most).sqrt();
                let late = many.iter().map(|(setting, found)| (self.pace(contender, setting) / found).ln());
                *(if late.sum::<f64>() < 0.0 { &mut least } else { &mut most }) = self.crowded;
            }
            let missing = (found - self.pace(contender, one)) / DELAYS;
            self.way = (self.way as f64 + missing).max(0.0) as Time;
        }
        self
    }

    /// This machine with the costs of one run, which can be of any protocol. The processor times of the nodes keep
    /// their proportions.
    pub(crate) fn with_costs_of(&self, setting: &Setting, run: &Run) -> Self {
        let Costs { step, kilobyte, flush, .. } = self.costs;
        let (busy, amounts @ [.., syncs]) = processor_bill(setting, run);
        let prices = [step, kilobyte, flush].map(|price| price as f64);
        let billed: f64 = prices.iter().zip(amounts).map(|(price, amount)| price * amount).sum();
        let [step, kilobyte, flush] = prices.map(|price| (price * busy / billed.max(1.0)) as Time);
        let sync = (sum(run, |node| node.syncing) / syncs.max(1.0)) as Time;
        let client = (run.did.asking.unwrap_or(0) as f64 / sum(run, |node| node.answers).max(1.0)) as Time;
        // Nodes report only the mean. Equal syncs would keep the nodes in step, which real ones never are.
        let sync = (0, 2 * sync);
        Self { costs: Costs { step, send: step, kilobyte, wire: 0, sync, written: 0, flush, client }, ..self.clone() }
    }

    /// The predicted mean time from one answer to the next, in nanoseconds.
    fn pace(&self, contender: &Contender, setting: &Setting) -> f64 {
        pace(&self.predict(contender, &Setting { length: setting.length / 4, ..setting.clone() }, 1))
    }

    /// Predicts a run of `contender` on this machine.
    ///
    /// # Panics
    ///
    /// When this number of nodes has no quorums.
    pub fn predict(&self, contender: &Contender, setting: &Setting, seed: u64) -> Run {
        let Costs { step, send, kilobyte, flush, client, .. } = self.costs;
        let crowded = |time: Time| (time as f64 * self.crowded) as Time;
        let [step, send, kilobyte, flush, client] = [step, send, kilobyte, flush, client].map(crowded);
        let costs = Costs { step, send, kilobyte, flush, client, ..self.costs };
        let network = Network::lan(self.way);
        let here = Setting { network, costs, cores: Some(self.cores), ..setting.clone() };
        let mut outcome = contender.simulated(&here, seed);
        // In the simulation, other programs make all processor times longer by the factor `crowded`. A real system does
        // not count this part, so remove it.
        let ours = |time: &mut Option<Time>| *time = time.map(|time| (time as f64 / self.crowded) as Time);
        outcome.did.traffic.iter_mut().for_each(|node| ours(&mut node.busy));
        ours(&mut outcome.did.asking);
        Run::new(&here, seed, &outcome)
    }
}

/// The processor time of all nodes in a run, and their messages, kilobytes and syncs.
fn processor_bill(setting: &Setting, run: &Run) -> (f64, [f64; 3]) {
    let (answers, others) = (sum(run, |node| node.answers), setting.nodes.len() as f64 - 1.0);
    // Each message between nodes is counted by its sender and by its receiver. The requests and answers of
    // clients count too.
    let messages = 2.0 * sum(run, Traffic::messages) + 2.0 * answers;
    // A message to all other nodes is encoded once, and decoded by each of them.
    let bytes =
        sum(run, Traffic::bytes) * (1.0 + 1.0 / others) + answers * (setting.workload.payload as f64 + QUESTION);
    let busy = sum(run, |node| node.busy.expect("the system reports each node's CPU time"));
    (busy, [messages, bytes / 1e3, sum(run, |node| node.syncs)])
}

fn sum(run: &Run, of: fn(&Traffic) -> u64) -> f64 {
    run.did.traffic.iter().map(of).sum::<u64>() as f64
}

/// The mean time from one answer to the next, in nanoseconds.
fn pace(run: &Run) -> f64 {
    SECOND as f64 / run.number(Metric::Answered)
}

/// Finds the cost of each kind of work. `bill` returns the time of a run, and the amount of each kind. With these
/// costs, the computed time of each run is as near as possible to the measured time. This is a least-squares fit of
/// relative errors without negative costs. It adjusts one cost after the other, and repeats this `SWEEPS` times.
fn fit<const N: usize>(runs: &[(&Setting, &Run)], bill: impl Fn(&Setting, &Run) -> (f64, [f64; N])) -> [Time; N] {
    let bills = runs.iter().map(|(setting, run)| bill(setting, run)).filter(|(paid, _)| 0.0 < *paid);
    let rows: Vec<[f64; N]> = bills.map(|(paid, had)| had.map(|had| had / paid)).collect();
    let mut prices = [0.0; N];
    for _ in 0..SWEEPS {
        for which in 0..N {
            let square: f64 = rows.iter().map(|row| row[which] * row[which]).sum();
            let missing = rows.iter().map(|row| {
                let others = (0..N).filter(|other| *other != which).map(|other| row[other] * prices[other]);
                row[which] * (1.0 - others.sum::<f64>())
            });
            prices[which] = if 0.0 < square { (missing.sum::<f64>() / square).max(0.0) } else { 0.0 };
        }
    }
    prices.map(|price| price.round() as Time)
}

/// The number of messages that a client waits for, one after the other, until it has the answer of a leader.
const DELAYS: f64 = 4.0;
/// The highest value of `crowded` that the search tries.
const MOST_CROWDED: f64 = 16.0;
/// The number of times that the search for `crowded` halves its range.
const HALVINGS: usize = 7;
/// The number of times that `way` and `crowded` are adjusted. Each depends on the other.
const ROUNDS: usize = 4;
/// The number of times that all costs are adjusted.
const SWEEPS: usize = 20_000;
/// The size of a request without its value, in bytes.
const QUESTION: f64 = 40.0;
