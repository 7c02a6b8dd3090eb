//! Defines short names for settings, so that a user can write `network=10ms` instead of a matrix of nanoseconds.

use crate::{
    Arrivals, Fault, Flaw, Network, Region, Setting,
    units::{self, parse_time},
};

/// The short names of settings, each with an example value and a description. A short name can be used wherever a
/// setting's path can, for example in [`Setting::with`].
pub const SHORT_NAMES: [(&str, &str, &str); 14] = [
    ("nodes", "5", "number of nodes"),
    ("clients", "40", "number of clients"),
    (
        "rate",
        "5000",
        "operations per second, issued at random times. Without it, each client sends its next request as soon as it \
         gets a reply",
    ),
    ("reads", "50", "percentage of reads"),
    ("read", "leased", "how clients read: confirmed, leased, logged or stale"),
    ("value", "4kB", "size of a value"),
    (
        "network",
        "10ms",
        "delay of every message, including client messages. Alternatively `regions`, for up to five distant regions, \
         or a round-trip time file as for `bench place`, optionally with some of its locations: \
         rtt.csv:Oslo+Rome+Lima",
    ),
    ("loss", "5", "percentage of messages between nodes that are lost. 1-2:5 affects only the link between n1 and n2"),
    ("delay", "1-2:20ms", "extra delay in each direction between n1 and n2. 20ms on its own applies between all nodes"),
    ("disk", "1ms", "duration of a disk sync, or a range such as 1ms..5ms"),
    ("batch", "16", "maximum number of commands in a batch"),
    ("pipeline", "16", "maximum number of batches in flight"),
    ("slow-disk", "2:10", "n2's disk is ten times slower"),
    ("slow-node", "2:10", "n2 is ten times slower at everything"),
];

impl Setting {
    /// Returns a copy of the setting with `key=value` applied, or `None` if `key` isn't a short name or `value` is in
    /// the long, JSON form.
    pub(crate) fn with_short_name(&self, key: &str, value: &str) -> Result<Option<Self>, String> {
        let parse_count = || units::parse_count(value).map(|count| count as usize);
        let mut changed = self.clone();
        let workload = &mut changed.workload;

        match key {
            "nodes" | "clients" if value.starts_with('[') => return Ok(None), // a list of regions
            "nodes" => changed = self.with_node_count(parse_count()?),
            "clients" => workload.clients = parse_count()?,
            "rate" => workload.arrivals = Arrivals::Poisson(units::parse_rate(value)?),
            "reads" => workload.reads = units::parse_percent(value)?,
            "read" => {
                let read = serde_json::from_value(value.to_lowercase().into());
                workload.read = read.map_err(|_| "expected confirmed, leased, logged or stale")?;
            }
            "leader" => changed.leader = self.resolve_leader(value)?,
            "value" => workload.payload = units::parse_bytes(value)? as usize,
            "network" if value.eq_ignore_ascii_case("regions") => changed = self.in_built_in_regions(),
            "network" if value.starts_with('{') => return Ok(None),
            "network" if let Some(selection) = Network::select_in_file(value) => {
                let selection = selection?;
                changed.network = Network { jitter: self.network.jitter, ..selection.network };
                changed = changed.spread_over_regions();
                // If a location is listed more than once, the list gives each node's location, as in `bench place`.
                if changed.network.regions.len() < selection.nodes.len() {
                    changed = Self { nodes: selection.nodes.clone(), ..changed.with_node_count(selection.nodes.len()) };
                }
            }
            "network" => {
                let delay = parse_time(value)
                    .ok_or("expected a time such as 10ms (shorter than a day), `regions` or a round-trip time file")?;
                changed.network = Network { jitter: self.network.jitter, ..Network::lan(delay) };
                changed = changed.spread_over_regions();
            }
            "loss" | "delay" => {
                let flaw: Flaw = format!("{key}={value}").parse()?;
                changed.links.retain(|earlier| !earlier.sets_same_property(&flaw));
                changed.links.push(flaw);
                // Sort so that a value for one link takes precedence over one for all links, whatever the order of the
                // options.
                changed.links.sort_by_key(|flaw| flaw.link);
            }
            "disk" => {
                let sync = units::parse_range(value);
                changed.costs.sync =
                    sync.ok_or("expected a time such as 1ms (shorter than a day), or a range such as 1ms..5ms")?;
            }
            "slow-disk" => changed.faults.insert(0, (0, self.parse_slowdown(value, Fault::SlowDisk)?)),
            "slow-node" => changed.faults.insert(0, (0, self.parse_slowdown(value, Fault::Slow)?)),
            _ => return Ok(None),
        }
        Ok(Some(changed))
    }

    /// Returns a copy of the setting with `count` nodes, assigned to the regions in turn.
    fn with_node_count(&self, count: usize) -> Self {
        let region_count = self.network.regions.len().max(1);
        // Cap the length of the list, since one node too many is enough to make the setting invalid.
        let nodes: Vec<Region> = (0..count.min(16)).map(|node| node % region_count).collect();
        let existing_node = |node: u8| node.min(u8::try_from(count).unwrap_or(u8::MAX)).max(1);

        let mut resized = Self { nodes, leader: existing_node(self.leader), ..self.clone() };
        resized.workload.ask = self.workload.ask.map(existing_node);
        resized
    }

    /// Returns a copy of the setting with the nodes and clients spread over all the network's regions.
    pub(crate) fn spread_over_regions(&self) -> Self {
        Self { clients: (0..self.network.regions.len()).collect(), ..self.clone() }.with_node_count(self.nodes.len())
    }

    /// Carries the layout of `original` over to this setting's regions, if it has one node in each of several regions.
    pub(crate) fn with_regional_layout_of(self, original: &Self) -> Self {
        let [old_count, new_count] = [original, &self].map(|setting| setting.network.regions.len());
        if old_count == 1 || !(2..=15).contains(&new_count) || !original.nodes.iter().copied().eq(0..old_count) {
            return self;
        }

        let mut changed = self.with_node_count(new_count);
        if original.clients.len() < old_count {
            changed.clients = original.clients.iter().map(|region| (*region).min(new_count - 1)).collect();
        } else if original.workload.clients.is_multiple_of(old_count) {
            changed.workload.clients = original.workload.clients / old_count * new_count;
        }
        changed
    }

    /// Returns a copy of the setting that uses as many of the five built-in regions as the nodes need.
    fn in_built_in_regions(&self) -> Self {
        let region_count = self.nodes.iter().map(|region| region.saturating_add(1)).fold(self.nodes.len(), usize::max);
        let network = Network { jitter: self.network.jitter, ..Network::five_regions(region_count.clamp(1, 5)) };
        Self { network, ..self.clone() }.spread_over_regions()
    }

    /// Parses `NODE:FACTOR` into a fault that slows down one node or its disk.
    fn parse_slowdown(&self, value: &str, make_fault: fn(u8, u32) -> Fault) -> Result<Fault, String> {
        let parts = value.split_once(':');
        let slowdown =
            parts.and_then(|(node, factor)| Some(make_fault(units::parse_node(node)?, units::parse_factor(factor)?)));
        let slowdown = slowdown.ok_or("expected a node and a factor, such as 2:10")?;
        if !self.is_valid_fault(&slowdown) {
            return Err(format!("expected a node from 1 to {} and a factor of at least 1", self.nodes.len()));
        }
        Ok(slowdown)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MILLISECOND, Timing};

    #[test]
    fn every_example_is_accepted_and_changes_the_setting() {
        let defaults = Setting::default();
        for (name, example, _) in SHORT_NAMES {
            let changed = defaults.with(&format!("{name}={example}")).unwrap_or_else(|error| panic!("{error}"));
            assert_ne!(changed, defaults, "{name}");
        }
    }

    #[test]
    fn short_names_set_the_right_fields_and_reject_invalid_values() {
        let set = |change: &str| Setting::default().with(change);
        assert_eq!(set("nodes=5").unwrap().nodes, [0; 5]);
        assert_eq!(set("nodes=[0,0]").unwrap().nodes, [0; 2], "the long form still works");
        assert_eq!(set("reads=50%").unwrap().workload.reads, 50.0);
        assert_eq!(set("disk=1ms..2ms").unwrap().costs.sync, (MILLISECOND, 2 * MILLISECOND));

        let worldwide = set("network=regions").unwrap();
        assert_eq!(worldwide.nodes, [0, 1, 2]);
        assert_eq!(worldwide.timing, Timing::WAN);

        let from_file = set(concat!("network=", env!("CARGO_MANIFEST_DIR"), "/../../examples/rtt.csv")).unwrap();
        assert_eq!(from_file.nodes, [0, 1, 2]);
        assert_eq!(from_file.clients.len(), 5);
        assert_eq!(from_file.network.way(0, 1), 36 * MILLISECOND);

        assert_eq!(set(r#"network.one_way=[["2ms"]]"#).unwrap().network.way(0, 0), 2 * MILLISECOND);
        assert_eq!(set("slow-disk=n2:10").unwrap().faults, [(0, Fault::SlowDisk(2, 10))]);

        let invalid_changes = "nodes=0 nodes=five clients=many nodes=16 reads=many read=fast value=4ms disk=5 \
                               slow-disk=4:10 slow-node=2 network=soon";
        for change in invalid_changes.split(' ') {
            let error = set(change).expect_err(change);
            let avoids_rust_terms = !["struct", "sequence", "usize", "tuple"].iter().any(|word| error.contains(word));
            assert!(error.contains("expected") && avoids_rust_terms, "{error}");
        }
    }
}
