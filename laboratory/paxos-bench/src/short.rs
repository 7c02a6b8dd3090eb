//! Short forms of settings, so that a user can write `network=10ms` instead of a matrix of nanoseconds.

use crate::{
    Arrivals, Fault, Flaw, Network, Region, Setting,
    units::{self, time},
};

/// The short names of settings: a name, an example, and what it means. Each works like the path of a setting, for
/// example in [`Setting::with`].
pub const SHORT_NAMES: [(&str, &str, &str); 14] = [
    ("nodes", "5", "number of nodes"),
    ("clients", "40", "number of clients"),
    (
        "rate",
        "5000",
        "operations per second, issued at random times. Without it, each client sends its next request as soon as it gets a reply",
    ),
    ("reads", "50", "percentage of reads"),
    ("read", "leased", "how clients read: confirmed, leased, logged or stale"),
    ("value", "4kB", "size of a value"),
    (
        "network",
        "10ms",
        "delay of every message, including client messages. Alternatively `regions`, for up to five distant regions, or \
         a round-trip time file as for `bench place`, optionally with some of its locations: rtt.csv:Oslo+Rome+Lima",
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
    /// The setting with a change that has a short name. `None` if `key` and `value` are not such a change.
    pub(crate) fn with_short_name(&self, key: &str, value: &str) -> Result<Option<Self>, String> {
        let whole = || units::count(value).map(|count| count as usize);
        let mut changed = self.clone();
        let workload = &mut changed.workload;
        match key {
            "nodes" | "clients" if value.starts_with('[') => return Ok(None), // a list of regions
            "nodes" => changed = self.of_nodes(whole()?),
            "clients" => workload.clients = whole()?,
            "rate" => workload.arrivals = Arrivals::Poisson(units::rate(value)?),
            "reads" => workload.reads = units::percent(value)?,
            "read" => {
                let read = serde_json::from_value(value.to_lowercase().into());
                workload.read = read.map_err(|_| "expected confirmed, leased, logged or stale")?;
            }
            "leader" => changed.leader = self.resolve_leader(value)?,
            "value" => workload.payload = units::bytes(value)? as usize,
            "network" if value.eq_ignore_ascii_case("regions") => changed = self.in_regions(),
            "network" if value.starts_with('{') => return Ok(None),
            "network" if let Some(selection) = Network::select_in_file(value) => {
                let selection = selection?;
                changed.network = Network { jitter: self.network.jitter, ..selection.network };
                changed = changed.spread();
                // Names with a repetition are the places of the nodes, as in `bench place`.
                if changed.network.regions.len() < selection.nodes.len() {
                    changed = Self { nodes: selection.nodes.clone(), ..changed.of_nodes(selection.nodes.len()) };
                }
            }
            "network" => {
                let delay = time(value).ok_or("expected a time such as 10ms, `regions` or a round-trip time file")?;
                changed = Self { network: Network { jitter: self.network.jitter, ..Network::lan(delay) }, ..changed }
                    .spread();
            }
            "loss" | "delay" => {
                let flaw: Flaw = format!("{key}={value}").parse()?;
                changed.links.retain(|earlier| !earlier.is_like(&flaw));
                changed.links.push(flaw);
                // The value of one link counts, in whichever order the options are.
                changed.links.sort_by_key(|flaw| flaw.link);
            }
            "disk" => {
                let sync = units::range(value);
                changed.costs.sync = sync.ok_or("expected a time such as 1ms, or a range such as 1ms..5ms")?;
            }
            "slow-disk" => changed.faults.insert(0, (0, self.slowing(value, Fault::SlowDisk)?)),
            "slow-node" => changed.faults.insert(0, (0, self.slowing(value, Fault::Slow)?)),
            _ => return Ok(None),
        }
        Ok(Some(changed))
    }

    fn of_nodes(&self, count: usize) -> Self {
        let regions = self.network.regions.len().max(1);
        // One node too many is enough for the error.
        let nodes: Vec<Region> = (0..count.min(16)).map(|node| node % regions).collect();
        let leader = self.leader.min(u8::try_from(count).unwrap_or(u8::MAX)).max(1);
        Self { nodes, leader, ..self.clone() }
    }

    /// The nodes and the clients in all regions of the network.
    pub(crate) fn spread(&self) -> Self {
        Self { clients: (0..self.network.regions.len()).collect(), ..self.clone() }.of_nodes(self.nodes.len())
    }

    /// The nodes and the clients in as many of the five regions as the nodes need.
    fn in_regions(&self) -> Self {
        let regions = self.nodes.iter().map(|region| region.saturating_add(1)).fold(self.nodes.len(), usize::max);
        Self {
            network: Network { jitter: self.network.jitter, ..Network::five_regions(regions.clamp(1, 5)) },
            ..self.clone()
        }
        .spread()
    }

    /// A fault that makes one node or its disk slow.
    fn slowing(&self, value: &str, fault: fn(u8, u32) -> Fault) -> Result<Fault, String> {
        let parts = value.split_once(':');
        let fault = parts.and_then(|(node, times)| Some(fault(units::node(node)?, units::factor(times)?)));
        let fault = fault.ok_or("expected a node and a factor, such as 2:10")?;
        let wrong = || format!("expected a node from 1 to {} and a factor of at least 1", self.nodes.len());
        if self.is_valid_fault(&fault) { Ok(fault) } else { Err(wrong()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MILLISECOND, Timing};

    #[test]
    fn every_short_name_works_as_its_example_shows() {
        let usual = Setting::default();
        for (name, example, _) in SHORT_NAMES {
            let changed = usual.with(&format!("{name}={example}")).unwrap_or_else(|why| panic!("{why}"));
            assert_ne!(changed, usual, "{name}");
        }
    }

    #[test]
    fn short_names_change_their_settings() {
        let set = |change: &str| Setting::default().with(change);
        assert_eq!(set("nodes=5").unwrap().nodes, [0; 5]);
        assert_eq!(set("nodes=[0,0]").unwrap().nodes, [0; 2], "the long form still works");
        assert_eq!(set("reads=50%").unwrap().workload.reads, 50.0);
        assert_eq!(set("disk=1ms..2ms").unwrap().costs.sync, (MILLISECOND, 2 * MILLISECOND));
        let far = set("network=regions").unwrap();
        assert_eq!((far.nodes.as_slice(), far.timing), ([0, 1, 2].as_slice(), Timing::WAN));
        let own = set(concat!("network=", env!("CARGO_MANIFEST_DIR"), "/../../examples/rtt.csv")).unwrap();
        assert_eq!((own.nodes, own.clients.len(), own.network.way(0, 1)), (vec![0, 1, 2], 5, 36 * MILLISECOND));
        assert_eq!(set(r#"network.one_way=[["2ms"]]"#).unwrap().network.way(0, 0), 2 * MILLISECOND);
        assert_eq!(set("slow-disk=n2:10").unwrap().faults, [(0, Fault::SlowDisk(2, 10))]);
        let wrong = "nodes=0 nodes=five clients=many nodes=16 reads=many read=fast value=4ms disk=5 slow-disk=4:10 \
                     slow-node=2 network=soon";
        for wrong in wrong.split(' ') {
            let why = set(wrong).expect_err(wrong);
            let is_plain = !["struct", "sequence", "usize", "tuple"].iter().any(|word| why.contains(word));
            assert!(why.contains("expected") && is_plain, "{why}");
        }
    }
}
