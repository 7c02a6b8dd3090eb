//! Decides which warnings apply to a table or a figure.
//!
//! A table has a column for every quantity, but a figure plots only one or two. A warning belongs below a figure only
//! if it concerns one of those. Some warnings are the *findings* of trial runs, which repeat a point with one setting
//! changed.

use self::Quantity::{Gap, Leaderless, Mean, Median, Other, P99, Throughput};
use crate::{Measured, Metric};

/// The output for which warnings are being selected.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope<'a> {
    /// The report and the JSON output, which include every warning.
    All,
    /// A table, which includes the warnings that could change which row is better. A row without a rival gets all its
    /// warnings, because its own numbers are the conclusion.
    Decisive,
    /// A figure that plots these quantities. It includes those of the table's warnings that concern them.
    Figure(&'a [Quantity]),
}

/// A quantity that a column or an axis shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantity {
    Throughput,
    Median,
    Mean,
    P99,
    /// The longest time in which no waiting client received a response.
    Gap,
    /// The longest time without a leader.
    Leaderless,
    /// Any other metric, such as the share of operations that completed in time.
    Other,
}

impl Scope<'_> {
    /// Returns whether the reader sees any of these quantities.
    pub(crate) fn shows(self, quantities: &[Quantity]) -> bool {
        match self {
            Self::All | Self::Decisive => true,
            Self::Figure(plotted) => plotted.iter().any(|quantity| quantities.contains(quantity)),
        }
    }

    /// Returns whether the reader sees a number that depends on how fast the operations of `point` are. At a fixed
    /// request rate, throughput doesn't, unless the cluster is overloaded.
    pub(crate) fn shows_speed(self, point: &Measured) -> bool {
        let is_saturated = || !point.cell.setting.is_open_loop() || point.is_overloaded();
        self.shows(&[Median, Mean, P99]) || self.shows(&[Throughput, Other]) && is_saturated()
    }

    /// Adapts the finding of a trial run of `point`, or returns `None` if it doesn't affect anything in this scope.
    ///
    /// Results files store a finding as text, in the form `EFFECT and EFFECT with CHANGE`, where each effect starts
    /// with the [name](Quantity::name) of a quantity. A figure quotes only the effects on what it plots. Any other
    /// text, such as a safety violation or a finding saved by an earlier version, is always shown in full.
    pub(crate) fn adapt_finding(self, finding: &str, point: &Measured) -> Option<String> {
        let Some((effects, change)) = parse_finding(finding) else { return Some(finding.to_owned()) };

        let plotted: Vec<&str> =
            effects.iter().filter(|(quantity, _)| self.shows(&[*quantity])).map(|(_, text)| *text).collect();
        if !plotted.is_empty() {
            return Some(format!("{} with {change}", plotted.join(" and ")));
        }

        // A trial reports only a few quantities, but others change with them.
        let is_affected = effects.iter().any(|(quantity, _)| match quantity {
            // A long wait delays a few operations, which leaves the median as it is.
            Gap | Leaderless => self.shows(&[Gap, Leaderless, Throughput, Mean, P99, Other]),
            P99 => self.shows_speed(point) && self.shows(&[Throughput, Mean, Other]),
            Throughput | Median | Mean | Other => self.shows_speed(point),
        });

        // With faults, a trial of another leader reports only the median. But the choice of leader also decides whether
        // a failure hits the leader, and therefore how long the outage lasts.
        let moves_outage = change.starts_with("leader=")
            && point.cell.setting.last_failure().is_some()
            && self.shows(&[Gap, Leaderless]);
        (is_affected || moves_outage).then(|| format!("compare with {change}"))
    }
}

impl Quantity {
    /// Returns the quantity that the [`statistic`](crate::statistic) with this name measures.
    pub(crate) fn from_statistic(statistic: &str) -> Self {
        match statistic {
            "answered" => Throughput,
            "p50" => Median,
            "mean" | "committed" => Mean,
            "p99" => P99,
            _ if statistic.starts_with(Metric::Gap.name()) => Gap,
            _ if statistic.starts_with(Metric::Leaderless.name()) => Leaderless,
            _ => Other,
        }
    }

    /// Returns the quantity's name as it appears in a sentence.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Throughput => "throughput",
            Median => "median latency",
            Mean => "mean latency",
            P99 => "p99 latency",
            Gap => "longest gap",
            Leaderless => "time without a leader",
            Other => "result",
        }
    }

    /// Describes the value `new` that a trial run measured in place of `old`.
    pub(crate) fn describe_change(self, new: f64, old: f64) -> String {
        let name = self.name();
        match self {
            Throughput => format!("{name} would be {new:.0}/s instead of {old:.0}/s"),
            Gap | Leaderless => format!("{name} would be {new:.0} ms instead of {old:.0} ms"),
            Median | Mean | P99 | Other => format!("{name} would be {new:.2} ms instead of {old:.2} ms"),
        }
    }
}

/// Splits a [finding](Scope::adapt_finding) into its effects and the change that caused them.
fn parse_finding(finding: &str) -> Option<(Vec<(Quantity, &str)>, &str)> {
    let (effects, change) = finding.rsplit_once(" with ")?;
    let quantity_of = |effect: &str| {
        [Throughput, Median, Mean, P99, Gap, Leaderless]
            .into_iter()
            .find(|quantity| effect.starts_with(quantity.name()))
    };
    let effects = effects.split(" and ").map(|effect| Some((quantity_of(effect)?, effect)));
    Some((effects.collect::<Option<_>>()?, change))
}
