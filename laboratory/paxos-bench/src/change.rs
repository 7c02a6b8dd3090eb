//! Parses changes to a setting, such as `workload.payload=4000` or `length=2s`.

use paxos_kv::MAX_SESSIONS;
use serde_json::{Value, json};

use crate::{
    Arrivals, Fault, MICROSECOND, MILLISECOND, SECOND, SHORT_NAMES, Setting, Time, Timing, Unit,
    paths::unit_of,
    units::{self, time},
    window::Given,
};

impl Setting {
    /// Returns the setting with one change, written as `KEY=VALUE`. A key is the path of a field in the JSON form of
    /// the setting, with dots between the names, or a [short name](crate::SHORT_NAMES) such as `network`. A value is
    /// JSON, a time such as `50ms`, a range such as `200ms..400ms`, or a name with a number such as `poisson:500`. With
    /// a slow `network`, the timeouts and the run become longer too.
    ///
    /// # Errors
    ///
    /// When the key is unknown or the value is invalid. For an unknown key, the error lists the keys that exist.
    ///
    /// ```
    /// let usual = paxos_bench::Setting::default();
    /// let setting = usual.with("workload.arrivals=poisson:500")?.with("timing.election=1s..2s")?.with("nodes=5")?;
    /// assert_eq!(setting.timing.election.0, paxos_bench::SECOND);
    /// assert!(setting.with("workload.size=3").is_err_and(|why| why.contains("payload")));
    /// # Ok::<(), String>(())
    /// ```
    pub fn with(&self, change: &str) -> Result<Self, String> {
        let mut changed = self.changed(change)?.checked().map_err(|why| format!("{change}: {why}"))?;
        if key_of(change) == "network" {
            changed.timing = changed.fitting_timing(self);
            changed = changed.with_fitting_window(self, Given::default());
        }
        Ok(changed)
    }

    /// The setting with one change, even if it is not possible. A later change can make it possible.
    pub(crate) fn changed(&self, change: &str) -> Result<Self, String> {
        let (key, value) =
            change.split_once('=').ok_or_else(|| format!("invalid setting {change:?}: expected KEY=VALUE"))?;
        let explain = |why: String| format!("{change}: {why}");
        if let Some(changed) = self.with_short_name(key.trim(), value.trim()).map_err(explain)? {
            return Ok(changed);
        }
        let mut whole = serde_json::to_value(self).map_err(|error| error.to_string())?;
        whole["links"] = json!(self.links); // it is left out if it is empty
        let mut place = &mut whole;
        for part in key.trim().split('.') {
            let fields =
                place.as_object_mut().ok_or_else(|| format!("invalid key {key:?}: unknown setting {part:?}"))?;
            let known = fields.keys().cloned().collect::<Vec<_>>().join(", ");
            let short: Vec<_> = SHORT_NAMES.iter().map(|(name, ..)| *name).collect();
            let known = if key == part {
                format!("one of {} or an advanced setting ({known}). See `bench list SCENARIO`", short.join(", "))
            } else {
                known
            };
            place = fields.get_mut(part).ok_or_else(|| format!("unknown setting {part:?}: expected {known}"))?;
        }
        let value = typed(unit_of(key.trim()), value.trim()).map_err(explain)?;
        // JSON for a whole group, such as `workload`, must not have a name that would be ignored.
        if let (Some(known), Some(given), false) = (place.as_object(), value.as_object(), key.contains('.'))
            && let Some(unknown) = given.keys().find(|name| !known.contains_key(*name))
        {
            return Err(explain(format!("unknown setting {unknown:?}")));
        }
        *place = value;
        let changed = serde_json::from_value::<Self>(whole).map_err(|error| explain(plain(&error)))?;
        let has_other_regions = changed.network.regions.len() != self.network.regions.len();
        Ok(if has_other_regions { changed.spread() } else { changed })
    }

    /// Returns the setting with several changes, with spaces between them.
    ///
    /// # Errors
    ///
    /// The same as for [`with`](Self::with).
    pub fn with_all(&self, changes: &str) -> Result<Self, String> {
        changes.split_whitespace().try_fold(self.clone(), |setting, change| setting.with(change))
    }

    /// If a change sets a time without a unit, or a percentage that looks like a fraction, returns what it means. The
    /// text is for the user.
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
            let part = values.filter_map(|value| value.parse().ok()).find(|part: &f64| 0.0 < *part && *part < 1.0)?;
            return Some(format!("{key}={part} means {part}%. For half of all operations, write {key}=50"));
        }
        let has_no_unit = |value: &&str| {
            value.split("..").all(|bound| bound.trim_matches(['[', ']']).parse::<u64>().is_ok_and(|time| 0 < time))
        };
        let bare = values.find(has_no_unit).filter(|_| matches!(unit_of(key), Unit::Time | Unit::Range))?;
        let bare = bare.trim_matches(['[', ']']);
        let in_seconds = bare.split("..").map(|bound| format!("{bound}s")).collect::<Vec<_>>().join("..");
        Some(format!("{key}={bare} means {bare} nanoseconds. For seconds, write {key}={in_seconds}"))
    }

    /// Whether the nodes of this fault exist, and its factor is not zero.
    pub(crate) fn can_fail(&self, fault: &Fault) -> bool {
        let is_node = |node: &u8| (1..=self.nodes.len()).contains(&(*node).into());
        match fault {
            Fault::Crash(node) | Fault::PowerOff(node) | Fault::Replace(node) => is_node(node),
            Fault::Add(node) | Fault::Remove(node) | Fault::RestartOne(node) => is_node(node),
            Fault::Cut(one, other) | Fault::Swap(one, other) => is_node(one) && is_node(other) && one != other,
            Fault::Slow(node, times) | Fault::SlowDisk(node, times) => is_node(node) && 0 < *times,
            Fault::SlowLink(node, rate) => is_node(node) && 0 < *rate,
            Fault::Link(flaw) => flaw.link.is_none_or(|(one, other)| is_node(&one) && is_node(&other)),
            Fault::CrashLeader | Fault::PowerOffLeader | Fault::Restart | Fault::Heal => true,
        }
    }

    /// Refuses numbers with which the virtual time would overflow.
    fn check_sizes(&self) -> Result<(), &'static str> {
        let Self { network, costs, timing, .. } = self;
        let work = [costs.step, costs.send, costs.kilobyte, costs.wire, costs.written, costs.flush, costs.client];
        let mut delays = network.one_way.iter().flatten().chain([&network.jitter, &costs.sync.1]);
        let timeouts = [timing.heartbeat, timing.election.1, timing.retry.1, timing.patience];
        let checks = [
            (work.iter().all(|cost| *cost <= 100 * SECOND), "expected a cost of at most 100s"),
            (delays.all(|delay| *delay <= 10_000 * SECOND), "expected a delay of at most 10000s"),
            (timeouts.iter().all(|time| *time <= 1_000_000 * SECOND), "expected timeouts of at most 1000000s"),
            (self.cores.is_none_or(|cores| cores <= 4_096), "expected at most 4096 cores"),
        ];
        checks.into_iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, why)| Err(why))
    }

    /// Refuses settings with which a run is impossible.
    pub(crate) fn checked(self) -> Result<Self, String> {
        self.check_sizes()?;
        let Self { nodes, clients, network, workload, costs, .. } = &self;
        let places = network.regions.len();
        let Timing { heartbeat, election, retry, patience } = self.timing;
        let is_node = |node: u8| (1..=nodes.len()).contains(&node.into());
        let is_percentage = |part: f64| (0.0..=100.0).contains(&part);
        let has_clients = !clients.is_empty() && 0 < workload.clients;
        let has_delays = network.one_way.len() == places && network.one_way.iter().all(|row| row.len() == places);
        let has_places = nodes.iter().chain(clients).all(|place| *place < places);
        let has_rate = match workload.arrivals {
            Arrivals::Poisson(rate) | Arrivals::Constant(rate) => 0.0 < rate && rate <= MOST_RATE,
            Arrivals::Closed | Arrivals::Counted(_) => true,
        };
        let has_batches = (1..=1_024).contains(&self.pipeline) && 0 < self.batch;
        let has_faults = self.faults.iter().all(|(_, fault)| self.can_fail(fault));
        let is_patient = [heartbeat, election.0, retry.0, patience].iter().all(|timeout| SHORTEST <= *timeout);
        let ends = workload.arrivals != Arrivals::Closed || 0 < network.longest().max(costs.step).max(costs.sync.0);
        let has_ranges = [costs.sync, election, retry].iter().all(|(least, most)| least <= most);
        let checks = [
            ((1..=15).contains(&nodes.len()), "expected 1 to 15 nodes"),
            (has_clients, "expected at least one client and at least one location for clients"),
            (has_delays, "expected a delay from every location to every location"),
            (has_places, "expected nodes and clients to be in locations from network.regions, numbered from 0"),
            (is_node(self.leader), "expected the leader to be one of the nodes, numbered from 1"),
            (workload.ask.is_none_or(is_node), "expected workload.ask to be one of the nodes, numbered from 1"),
            (workload.clients <= MAX_SESSIONS, "expected at most 4096 clients"),
            ((1..=MOST_KEYS).contains(&workload.keys), "expected 1 to 10000000 keys"),
            (has_rate, "expected a rate above 0 and at most 10000000 per second"),
            ([workload.reads, workload.conflict].into_iter().all(is_percentage), "expected a percentage from 0 to 100"),
            ((0.0..2.0).contains(&workload.zipf), "expected a zipf exponent of at least 0 and below 2"),
            (workload.payload <= MOST_PAYLOAD, "expected values of at most 262144 bytes"),
            (has_batches, "expected a pipeline of 1 to 1024 batches, and batches of at least one command"),
            (
                self.links.iter().all(|flaw| self.can_fail(&Fault::Link(*flaw))),
                "expected a link between existing nodes, numbered from 1",
            ),
            (
                has_faults,
                "expected faults that refer to existing nodes, with two different nodes for a link and a factor of at \
                 least 1 for a slowdown",
            ),
            (MILLISECOND <= self.length, "expected a length of at least 1ms"),
            (
                self.length.max(self.warm_up) <= 1_000_000 * SECOND,
                "expected a warm-up and a length of at most 1000000s",
            ),
            (is_patient, "expected timeouts of at least 100us"),
            (ends, "expected a network delay or a cost above 0: otherwise no time passes and the run never ends"),
            (has_ranges, "expected a range from a smaller to a larger value"),
        ];
        let wrong = checks.into_iter().find(|(holds, _)| !holds);
        wrong.map_or(Ok(self), |(_, why)| Err(why.into()))
    }
}

/// The key of a change such as `batch=16`.
pub(crate) fn key_of(change: &str) -> &str {
    change.split('=').next().unwrap_or_default().trim()
}

/// The size of the longest value that the store accepts, in bytes.
const MOST_PAYLOAD: usize = 256 << 10;
/// The maximum number of keys. With more keys, this program could use up the memory.
const MOST_KEYS: u64 = 10_000_000;
const MOST_RATE: f64 = 1e7;

/// Translates an error of the JSON parser into the terms of the command line.
fn plain(error: &serde_json::Error) -> String {
    let words = [
        ("a tuple of size 2", "a range such as 200ms..400ms"),
        ("expected usize", "expected a whole number"),
        ("expected u64", "expected a whole number or a time such as 10ms"),
        ("expected u8", "expected a whole number"),
        ("expected f64", "expected a number"),
    ];
    words.iter().fold(error.to_string(), |text, (from, to)| text.replace(from, to))
}

/// Converts the value of a setting to JSON. The unit decides what a letter means, so `batch=16ms` is no batch of 16
/// million.
fn typed(unit: Unit, text: &str) -> Result<Value, String> {
    Ok(match unit {
        _ if text.eq_ignore_ascii_case("null") => Value::Null,
        Unit::Count => units::count(text)?.into(),
        Unit::Bytes => units::bytes(text)?.into(),
        Unit::Percent => units::percent(text)?.into(),
        Unit::Node => units::node(text).ok_or("expected one of the nodes, such as 2 or n2")?.into(),
        Unit::Number => text.parse::<f64>().map_err(|_| "expected a number without a unit")?.into(),
        Unit::Range if let Some((least, most)) = units::range(text).filter(|_| time(text).is_none()) => {
            json!([least, most])
        }
        Unit::Arrivals if let Some((name, number)) = text.split_once(':').filter(|_| !text.starts_with('{')) => {
            let name = name.trim().to_ascii_lowercase();
            if name == "counted" {
                json!({ name: units::count(number)? })
            } else {
                json!({ name: units::rate(number)? })
            }
        }
        Unit::Other if ["true", "false"].contains(&&*text.to_ascii_lowercase()) => parse(&text.to_ascii_lowercase()),
        Unit::Time | Unit::Range | Unit::Arrivals | Unit::Other => parse(text),
    })
}

/// Converts the text of a user to JSON. Text that has no other meaning becomes a string.
fn parse(text: &str) -> Value {
    if let Ok(value) = serde_json::from_str(text) {
        return with_times(value);
    }
    if let Some(time) = time(text) {
        return time.into();
    }
    if let Some((least, most)) = text.split_once("..") {
        return [parse(least), parse(most)].into_iter().collect();
    }
    text.to_ascii_lowercase().into()
}

/// Converts strings such as `"10ms"` in a JSON value to nanoseconds.
fn with_times(value: Value) -> Value {
    match value {
        Value::Array(all) => all.into_iter().map(with_times).collect(),
        Value::Object(all) => all.into_iter().map(|(name, value)| (name, with_times(value))).collect(),
        other => other.as_str().and_then(time).map_or(other, Value::from),
    }
}

/// The shortest timeout. If a timer fired at once, no time would pass, and the run would never end.
const SHORTEST: Time = 100 * MICROSECOND;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_changes_are_refused_with_a_reason() {
        let usual = Setting::default();
        let refused = |change: &str| usual.with(change).expect_err(change);
        assert!(refused("length").contains("KEY=VALUE"));
        assert!(refused("lenght=1s").contains("length"), "the error lists the known keys");
        assert!(refused("length=long").contains("a whole number or a time such as 10ms"));
        assert!(refused("writes=5").contains("expected one of nodes, clients, rate"));
        assert!(refused("leader=4").contains("one of the nodes"));
        assert!(refused("nodes=[0,1,2]").contains("regions"));
        assert!(refused("workload.clients=0").contains("clients"));
        assert!(refused(r#"faults=[[0,{"crash":4}]]"#).contains("existing nodes"));
        assert!(refused("network.one_way=[[0]]").contains("the run never ends"));
        assert!(refused("timing.election=400ms..200ms").contains("from a smaller to a larger value"));
        assert!(refused("timing.patience=0ms").contains("100us"));
        assert!(refused("workload.clients=5000").contains("4096"));
    }

    #[test]
    fn a_change_affects_only_its_setting() {
        let usual = Setting::default();
        let changed = usual.with("costs.sync=1ms..2ms").expect("a range");
        assert_eq!(changed.costs.sync, (MILLISECOND, 2 * MILLISECOND));
        assert_eq!(Setting { costs: usual.costs, ..changed }, usual);
    }
}
