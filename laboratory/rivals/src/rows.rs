//! The rows of a benchmark: a library with a load, its results, and the comparison with other rows.

use benches::report::{quantile, verdict};

use crate::{IDEAL, LIBRARIES, Library, Load, NONE, OURS, Outcome, RAFT};

/// The results of a library with one load.
pub struct Row {
    /// The library.
    pub library: &'static Library,
    /// The load, and how commands become entries.
    pub load: Load,
    /// The result of each round.
    pub rounds: Vec<Outcome>,
}

/// A number of a row, with its name.
pub type Figure<'a> = (&'static str, &'a dyn Fn(&Row) -> f64);

impl Row {
    /// A row without results.
    ///
    /// # Panics
    ///
    /// When there is no library with this name.
    pub fn new(library: &str, load: Load) -> Self {
        let library = LIBRARIES.iter().find(|known| known.name == library).expect("the library name is known");
        Self { library, load, rounds: Vec::new() }
    }

    /// Runs it once in memory.
    ///
    /// # Panics
    ///
    /// When the library is measured only with disks.
    pub fn run_in_memory(&self) -> Outcome {
        self.library.in_memory.expect("the library can run in memory")(self.load)
    }

    /// Whether all nodes applied all commands in the same order, in each round.
    pub fn is_valid(&self) -> bool {
        !self.rounds.is_empty() && self.rounds.iter().all(|outcome| outcome.verified)
    }

    /// A quantile over all rounds.
    pub fn quantile(&self, part: f64, figure: impl Fn(&Outcome) -> f64) -> f64 {
        quantile(self.rounds.iter().map(figure).collect(), part)
    }

    /// The median number of commands per second.
    pub fn rate(&self) -> f64 {
        self.quantile(0.5, rate)
    }

    /// A quantile of the time for a command in each round, in nanoseconds.
    pub fn nanoseconds(&self, part: f64) -> f64 {
        self.quantile(part, |outcome| 1e9 / rate(outcome))
    }

    /// The median amount of this [kind of work](crate::WORK) for each command, summed over all nodes.
    pub fn work(&self, kind: usize) -> f64 {
        self.quantile(0.5, |outcome| outcome.counts[kind] as f64 / outcome.commands as f64)
    }

    /// The throughput of this row divided by that of `other`: the median of the ratios in each round.
    pub fn times(&self, other: &Self) -> f64 {
        quantile(self.rounds.iter().zip(&other.rounds).map(|(this, other)| rate(this) / rate(other)).collect(), 0.5)
    }

    fn way(&self) -> String {
        let entries = if self.load.together { "one entry" } else { "an entry each" };
        match self.load.pipeline {
            usize::MAX => entries.to_owned(),
            pipeline => format!("{entries}, {pipeline} in flight"),
        }
    }
}

fn rate(outcome: &Outcome) -> f64 {
    outcome.commands as f64 / outcome.elapsed.as_secs_f64()
}

/// Runs every row `rounds` times. Each round begins with the next row, so that no row is always the first.
pub fn take_turns(rounds: usize, rows: &mut [Row], mut run: impl FnMut(&Row) -> Outcome) {
    let count = rows.len();
    for turn in 0..rounds * count {
        let row = &mut rows[(turn / count + turn) % count];
        row.rounds.push(run(row));
    }
}

/// Prints all rows with these figures. Returns whether all of them are valid.
pub fn show(rows: &[Row], figures: &[Figure<'_>]) -> bool {
    let Some((nodes, payload, in_flight)) = rows.first().map(|row| row.load.cell) else { return false };
    let heads: String = figures.iter().map(|(name, _)| format!(" {name:>12}")).collect();
    println!("\n{nodes} nodes, {payload}-byte commands, {in_flight} in flight");
    println!("  {:<12} {:<26}{heads}", "library", "commands are");
    for row in rows {
        let numbers = figures.iter().filter(|_| row.is_valid()).map(|(_, figure)| format!(" {:>12.3}", figure(row)));
        let void = if row.is_valid() { "" } else { " void: not all nodes applied all commands in the same order" };
        println!("  {:<12} {:<26}{}{void}", row.library.name, row.way(), numbers.collect::<String>());
    }
    rows.iter().all(Row::is_valid)
}

/// Compares our fastest row with the fastest other row, and prints the ratio of their throughput. Both must be valid,
/// and `ours` and `other` select from them. If there is a target, there is a verdict.
pub fn compare(rows: &[Row], ours: impl Fn(&Row) -> bool, other: impl Fn(&Row) -> bool, target: Option<f64>) {
    let fastest = |is_meant: &dyn Fn(&Row) -> bool| {
        rows.iter().filter(|row| row.is_valid() && is_meant(row)).max_by(|a, b| a.rate().total_cmp(&b.rate()))
    };
    let ours = fastest(&|row| row.library.name == OURS && ours(row));
    let Some((ours, other)) = ours.zip(fastest(&|row| row.library.name != OURS && other(row))) else { return };
    let times = ours.times(other);
    let met = target
        .map(|target| format!("; the target of {target:.1} times was {}", verdict(target <= times)))
        .unwrap_or_default();
    println!(
        "  {OURS} ({}) has {times:.2} times the throughput of {} ({}){met}",
        ours.way(),
        other.library.name,
        other.way()
    );
}

/// Whether a row belongs to another library.
pub fn is_peer(row: &Row) -> bool {
    ![OURS, RAFT, NONE, IDEAL].contains(&row.library.name)
}
