//! Applies changes such as `workload.payload=4000` or `length=2s` to a [`Setting`], and validates the result.

use paxos_kv::MAX_SESSIONS;
use serde_json::{Map, Value, json};

use crate::{
    Arrivals, Fault, MICROSECOND, MILLISECOND, SECOND, SHORT_NAMES, Setting, Time, Timing, Unit,
    paths::unit_of,
    units::{self, parse_time},
    window::ExplicitSettings,
};

impl Setting {
    /// Returns a copy of this setting with one change applied. The change has the form `KEY=VALUE`.
    ///
    /// The key is either the dotted path of a field in the setting's JSON form or a [short name](crate::SHORT_NAMES)
    /// such as `network`. The value is JSON, a time such as `50ms`, a range such as `200ms..400ms`, or a name and a
    /// number such as `poisson:500`. Selecting a slow `network` also extends the timeouts and the run.
    ///
    /// # Errors
    ///
    /// If the key is unknown or the value is invalid. The error for an unknown key lists the valid keys.
    ///
    /// ```
    /// let usual = paxos_bench::Setting::default();
    /// let setting = usual.with("workload.arrivals=poisson:500")?.with("timing.election=1s..2s")?.with("nodes=5")?;
    /// assert_eq!(setting.timing.election.0, paxos_bench::SECOND);
    /// assert!(setting.with("workload.size=3").is_err_and(|why| why.contains("payload")));
    /// # Ok::<(), String>(())
    /// ```
    pub fn with(&self, change: &str) -> Result<Self, String> {
        let mut changed = self.with_unvalidated(change)?.validated().map_err(|reason| format!("{change}: {reason}"))?;
        if key_of(change) == "network" {
            changed.timing = changed.scaled_timing(self);
            changed = changed.with_scaled_window(self, ExplicitSettings::default());
        }
        Ok(changed)
    }

    /// Applies one change without validating the resulting setting, which a later change may still make valid.
    pub(crate) fn with_unvalidated(&self, change: &str) -> Result<Self, String> {
        let (key, value) =
            change.split_once('=').ok_or_else(|| format!("invalid setting {change:?}: expected KEY=VALUE"))?;
        let with_context = |reason: String| format!("{change}: {reason}");

        if let Some(changed) = self.with_short_name(key.trim(), value.trim()).map_err(with_context)? {
            return Ok(changed);
        }

        // The key is a path. Convert the setting to JSON, replace the field at that path, and convert it back.
        let mut root = serde_json::to_value(self).map_err(|error| error.to_string())?;
        root["links"] = json!(self.links); // an empty list isn't serialised
        let mut field = &mut root;
        for segment in key.trim().split('.') {
            let fields =
                field.as_object_mut().ok_or_else(|| format!("invalid key {key:?}: unknown setting {segment:?}"))?;
            let valid_keys = describe_valid_keys(fields, key == segment);
            field =
                fields.get_mut(segment).ok_or_else(|| format!("unknown setting {segment:?}: expected {valid_keys}"))?;
        }

        let value = parse_with_unit(unit_of(key.trim()), value.trim()).map_err(with_context)?;
        // If the value replaces a whole group, such as `workload`, reject unknown fields instead of ignoring them.
        if !key.contains('.')
            && let (Some(old_fields), Some(new_fields)) = (field.as_object(), value.as_object())
            && let Some(unknown) = new_fields.keys().find(|name| !old_fields.contains_key(*name))
        {
            return Err(with_context(format!("unknown setting {unknown:?}")));
        }
        *field = value;

        let changed = serde_json::from_value::<Self>(root).map_err(|error| with_context(reword_error(&error)))?;
        let region_count_changed = changed.network.regions.len() != self.network.regions.len();
        Ok(if region_count_changed { changed.spread_over_regions() } else { changed })
    }

    /// Returns a copy of this setting with several space-separated changes applied.
    ///
    /// # Errors
    ///
    /// See [`with`](Self::with).
    pub fn with_all(&self, changes: &str) -> Result<Self, String> {
        changes.split_whitespace().try_fold(self.clone(), |setting, change| setting.with(change))
    }

    /// Returns a hint for the user if a change probably has the wrong unit: a time without a unit, or a percentage that
    /// looks like a fraction. The hint explains how the value is interpreted.
    ///
    /// ```
    /// use paxos_bench::Setting;
    ///
    /// let note = Setting::note_on_unit("length=5").unwrap();
    /// assert_eq!(note, "length=5 means 5 nanoseconds. For seconds, write length=5s");
    /// assert!(Setting::note_on_unit("network.one_way=[[0,21],[21,0]]").is_some());
    /// assert_eq!(Setting::note_on_unit("length=5s"), None);
    /// assert_eq!(Setting::note_on_unit("workload.clients=5"), None);
    /// ```
    pub fn note_on_unit(change: &str) -> Option<String> {
        let (key, value) = change.split_once('=')?;

        let is_matrix = key == "network.one_way" || key == "network" && value.starts_with('{');
        let mut numbers = value.split(['[', ']', ',']).filter_map(|number| number.trim().parse::<Time>().ok());
        if is_matrix && numbers.any(|delay| (1..MICROSECOND).contains(&delay)) {
            return Some(
                r#"Bare numbers in one_way are nanoseconds. For milliseconds, write "21ms", with the quotes"#.into(),
            );
        }

        let mut values = value.split(',');
        if key == "reads" || unit_of(key) == Unit::Percent {
            let mut percentages = values.filter_map(|value| value.parse().ok());
            let percent = percentages.find(|percent: &f64| 0.0 < *percent && *percent < 1.0)?;
            return Some(format!("{key}={percent} means {percent}%. For half of all operations, write {key}=50"));
        }

        if !matches!(unit_of(key), Unit::Time | Unit::Range) {
            return None;
        }
        let has_no_unit = |value: &&str| {
            value.split("..").all(|bound| bound.trim_matches(['[', ']']).parse::<u64>().is_ok_and(|time| time > 0))
        };
        let bare_value = values.find(has_no_unit)?;

        let bare_value = bare_value.trim_matches(['[', ']']);
        let in_seconds = bare_value.split("..").map(|bound| format!("{bound}s")).collect::<Vec<_>>().join("..");
        Some(format!("{key}={bare_value} means {bare_value} nanoseconds. For seconds, write {key}={in_seconds}"))
    }

    /// Whether all the nodes that `fault` refers to exist, and its factor or rate is above zero.
    pub(crate) fn is_valid_fault(&self, fault: &Fault) -> bool {
        let is_node = |node: &u8| (1..=self.nodes.len()).contains(&(*node).into());
        match fault {
            Fault::Crash(node) | Fault::PowerOff(node) | Fault::Replace(node) => is_node(node),
            Fault::Add(node) | Fault::Remove(node) | Fault::RestartOne(node) => is_node(node),
            Fault::Cut(first, second) | Fault::Swap(first, second) => {
                is_node(first) && is_node(second) && first != second
            }
            Fault::Slow(node, factor) | Fault::SlowDisk(node, factor) => is_node(node) && *factor > 0,
            Fault::SlowLink(node, rate) => is_node(node) && *rate > 0,
            Fault::Link(flaw) => flaw.link.is_none_or(|(first, second)| is_node(&first) && is_node(&second)),
            Fault::CrashLeader | Fault::PowerOffLeader | Fault::Restart | Fault::Heal => true,
        }
    }

    /// Rejects values that are large enough to overflow the virtual clock.
    fn check_upper_limits(&self) -> Result<(), &'static str> {
        let Self { network, costs, timing, .. } = self;
        let step_costs = [costs.step, costs.send, costs.kilobyte, costs.wire, costs.written, costs.flush, costs.client];
        let (_, max_sync) = costs.sync;
        let mut delays = network.one_way.iter().flatten().chain([&network.jitter, &max_sync]);
        let Timing { heartbeat, election: (_, max_election), retry: (_, max_retry), patience: client_timeout } =
            *timing;
        let timeouts = [heartbeat, max_election, max_retry, client_timeout];

        let checks = [
            (step_costs.iter().all(|cost| *cost <= 100 * SECOND), "expected a cost of at most 100s"),
            (delays.all(|delay| *delay <= 10_000 * SECOND), "expected a delay of at most 10000s"),
            (timeouts.iter().all(|time| *time <= 1_000_000 * SECOND), "expected timeouts of at most 1000000s"),
            (self.cores.is_none_or(|cores| cores <= 4_096), "expected at most 4096 cores"),
        ];
        checks.into_iter().find(|(passed, _)| !passed).map_or(Ok(()), |(_, message)| Err(message))
    }

    /// Returns the setting if it is valid, and otherwise the first reason why it can't be run.
    pub(crate) fn validated(self) -> Result<Self, String> {
        self.check_upper_limits()?;

        let Self { nodes, clients, network, workload, costs, .. } = &self;
        let region_count = network.regions.len();
        let Timing { heartbeat, election, retry, patience: client_timeout } = self.timing;
        let is_node = |node: u8| (1..=nodes.len()).contains(&node.into());
        let is_percentage = |percent: f64| (0.0..=100.0).contains(&percent);

        let has_clients = !clients.is_empty() && workload.clients > 0;
        let has_all_delays =
            network.one_way.len() == region_count && network.one_way.iter().all(|row| row.len() == region_count);
        let regions_exist = nodes.iter().chain(clients).all(|region| *region < region_count);
        let is_rate_valid = match workload.arrivals {
            Arrivals::Poisson(rate) | Arrivals::Constant(rate) => 0.0 < rate && rate <= MAX_RATE_PER_SECOND,
            Arrivals::Closed | Arrivals::Counted(_) => true,
        };
        let are_batch_limits_valid = (1..=1_024).contains(&self.pipeline) && self.batch > 0;
        let are_faults_valid = self.faults.iter().all(|(_, fault)| self.is_valid_fault(fault));

        let [min_sync, min_election, min_retry] = [costs.sync, election, retry].map(|(min, _)| min);
        let are_timeouts_long_enough =
            [heartbeat, min_election, min_retry, client_timeout].iter().all(|timeout| *timeout >= MIN_TIMEOUT);
        let time_advances =
            workload.arrivals != Arrivals::Closed || network.longest().max(costs.step).max(min_sync) > 0;
        let are_ranges_ordered = [costs.sync, election, retry].iter().all(|(min, max)| min <= max);

        let checks = [
            ((1..=15).contains(&nodes.len()), "expected 1 to 15 nodes"),
            (has_clients, "expected at least one client and at least one location for clients"),
            (has_all_delays, "expected a delay from every location to every location"),
            (regions_exist, "expected nodes and clients to be in locations from network.regions, numbered from 0"),
            (is_node(self.leader), "expected the leader to be one of the nodes, numbered from 1"),
            (workload.ask.is_none_or(is_node), "expected workload.ask to be one of the nodes, numbered from 1"),
            (workload.clients <= MAX_SESSIONS, "expected at most 4096 clients"),
            ((1..=MAX_KEYS).contains(&workload.keys), "expected 1 to 10000000 keys"),
            (is_rate_valid, "expected a rate above 0 and at most 10000000 per second"),
            ([workload.reads, workload.conflict].into_iter().all(is_percentage), "expected a percentage from 0 to 100"),
            ((0.0..2.0).contains(&workload.zipf), "expected a zipf exponent of at least 0 and below 2"),
            (workload.payload <= MAX_PAYLOAD_BYTES, "expected values of at most 262144 bytes"),
            (are_batch_limits_valid, "expected a pipeline of 1 to 1024 batches, and batches of at least one command"),
            (
                self.links.iter().all(|flaw| self.is_valid_fault(&Fault::Link(*flaw))),
                "expected a link between existing nodes, numbered from 1",
            ),
            (
                are_faults_valid,
                "expected faults that refer to existing nodes, with two different nodes for a link and a factor of at \
                 least 1 for a slowdown",
            ),
            (self.length >= MILLISECOND, "expected a length of at least 1ms"),
            (
                self.length.max(self.warm_up) <= 1_000_000 * SECOND,
                "expected a warm-up and a length of at most 1000000s",
            ),
            (are_timeouts_long_enough, "expected timeouts of at least 100us"),
            (
                time_advances,
                "expected a network delay or a cost above 0: otherwise no time passes and the run never ends",
            ),
            (are_ranges_ordered, "expected a range from a smaller to a larger value"),
        ];

        match checks.into_iter().find(|(passed, _)| !passed) {
            Some((_, message)) => Err(message.into()),
            None => Ok(self),
        }
    }
}

/// Lists the keys of `fields` for an error message. For a key without dots, it also lists the short names.
fn describe_valid_keys(fields: &Map<String, Value>, is_top_level: bool) -> String {
    let field_names = fields.keys().cloned().collect::<Vec<_>>().join(", ");
    if !is_top_level {
        return field_names;
    }

    let short_names: Vec<_> = SHORT_NAMES.iter().map(|(name, ..)| *name).collect();
    format!("one of {} or an advanced setting ({field_names}). See `bench list SCENARIO`", short_names.join(", "))
}

/// Returns the key of a change, such as `batch` for `batch=16`.
pub(crate) fn key_of(change: &str) -> &str {
    change.split('=').next().unwrap_or_default().trim()
}

/// The size of the largest value that the store accepts.
const MAX_PAYLOAD_BYTES: usize = 256 << 10;
/// With more keys than this, the benchmark could run out of memory.
const MAX_KEYS: u64 = 10_000_000;
const MAX_RATE_PER_SECOND: f64 = 1e7;

/// Rewords a JSON parser error in terms that a command-line user understands.
fn reword_error(error: &serde_json::Error) -> String {
    let replacements = [
        ("a tuple of size 2", "a range such as 200ms..400ms (shorter than a day)"),
        ("expected usize", "expected a whole number"),
        ("expected u64", "expected a whole number or a time such as 10ms (shorter than a day)"),
        ("expected u8", "expected a whole number"),
        ("expected f64", "expected a number"),
    ];
    replacements.iter().fold(error.to_string(), |text, (parser_text, user_text)| text.replace(parser_text, user_text))
}

/// Converts a setting's value to JSON. The setting's unit determines what a suffix means, so that `batch=16ms` isn't
/// read as a batch of 16 million.
fn parse_with_unit(unit: Unit, text: &str) -> Result<Value, String> {
    Ok(match unit {
        _ if text.eq_ignore_ascii_case("null") => Value::Null,
        Unit::Time | Unit::Range if text.split("..").any(units::is_too_long) => {
            return Err("expected a time that is shorter than a day (86400s)".into());
        }
        Unit::Count => units::parse_count(text)?.into(),
        Unit::Bytes => units::parse_bytes(text)?.into(),
        Unit::Percent => units::parse_percent(text)?.into(),
        Unit::Node => units::parse_node(text).ok_or("expected one of the nodes, such as 2 or n2")?.into(),
        Unit::Number => text.parse::<f64>().map_err(|_| "expected a number without a unit")?.into(),
        Unit::Range if let Some((min, max)) = units::parse_range(text).filter(|_| parse_time(text).is_none()) => {
            json!([min, max])
        }
        Unit::Arrivals if let Some((name, number)) = text.split_once(':').filter(|_| !text.starts_with('{')) => {
            let name = name.trim().to_ascii_lowercase();
            if name == "counted" {
                json!({ name: units::parse_count(number)? })
            } else {
                json!({ name: units::parse_rate(number)? })
            }
        }
        Unit::Other if ["true", "false"].contains(&&*text.to_ascii_lowercase()) => {
            parse_value(&text.to_ascii_lowercase())
        }
        Unit::Time | Unit::Range | Unit::Arrivals | Unit::Other => parse_value(text),
    })
}

/// Converts a user's text to JSON, reading it as JSON, a time or a range if possible, and otherwise as a string.
fn parse_value(text: &str) -> Value {
    if let Ok(value) = serde_json::from_str(text) {
        return convert_times(value);
    }
    if let Some(time) = parse_time(text) {
        return time.into();
    }
    if let Some((min, max)) = text.split_once("..") {
        return [parse_value(min), parse_value(max)].into_iter().collect();
    }
    text.to_ascii_lowercase().into()
}

/// Converts strings such as `"10ms"` in a JSON value to nanoseconds.
fn convert_times(value: Value) -> Value {
    match value {
        Value::Array(elements) => elements.into_iter().map(convert_times).collect(),
        Value::Object(fields) => fields.into_iter().map(|(name, value)| (name, convert_times(value))).collect(),
        other => other.as_str().and_then(parse_time).map_or(other, Value::from),
    }
}

/// The shortest timeout. If a timer fired immediately, virtual time would never advance and the run would never end.
const MIN_TIMEOUT: Time = 100 * MICROSECOND;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_changes_are_rejected_with_a_reason() {
        let defaults = Setting::default();
        let error_for = |change: &str| defaults.with(change).expect_err(change);

        assert!(error_for("length").contains("KEY=VALUE"));
        assert!(error_for("lenght=1s").contains("length"), "the error lists the known keys");
        assert!(error_for("length=long").contains("a whole number or a time such as 10ms"));
        assert!(error_for("writes=5").contains("expected one of nodes, clients, rate"));
        assert!(error_for("leader=4").contains("one of the nodes"));
        assert!(error_for("nodes=[0,1,2]").contains("regions"));
        assert!(error_for("workload.clients=0").contains("clients"));
        assert!(error_for(r#"faults=[[0,{"crash":4}]]"#).contains("existing nodes"));
        assert!(error_for("network.one_way=[[0]]").contains("the run never ends"));
        assert!(error_for("timing.election=400ms..200ms").contains("from a smaller to a larger value"));
        assert!(error_for("timing.patience=0ms").contains("100us"));
        assert!(error_for("workload.clients=5000").contains("4096"));
    }

    #[test]
    fn a_change_affects_only_its_setting() {
        let defaults = Setting::default();
        let changed = defaults.with("costs.sync=1ms..2ms").expect("a range");
        assert_eq!(changed.costs.sync, (MILLISECOND, 2 * MILLISECOND));
        assert_eq!(Setting { costs: defaults.costs, ..changed }, defaults);
    }
}
