//! The settings that have no effect on a row. `tests/fair` compares this list with runs of each protocol.

use paxos_catalogue::Protocol::{Basic, Cas, Epaxos, Fast};

use crate::{Cell, Costs, Reads, Setting};

impl Cell {
    /// Whether the setting with this name has no effect.
    pub(crate) fn ignores(&self, name: &str) -> bool {
        self.ignored().any(|(names, _)| names.contains(&name))
    }

    /// A sentence for each ignored setting that a reader would believe to count. `changed` are the keys that the user
    /// has set. The settings for which `is_minor` holds are left out.
    pub(crate) fn ignoring(&self, changed: &[&str], is_minor: &dyn Fn(&str) -> bool) -> Vec<String> {
        let (setting, usual) = (&self.setting, Setting::default());
        let is_expected = |name: &&str| match *name {
            _ if changed.iter().any(|key| key == name || name.split('.').next() == Some(key)) => true,
            // The scenario has changed it for the other protocols.
            "batch" => setting.batch != usual.batch,
            "pipeline" => setting.pipeline < usual.pipeline,
            "leader" => self.series.contains("leader in"),
            "read" => setting.workload.read != usual.workload.read && 0.0 < setting.workload.reads,
            _ => false,
        };
        let sentence = |(names, why): (&[&str], &str)| {
            let names: Vec<&str> = names.iter().copied().filter(is_expected).filter(|name| !is_minor(name)).collect();
            (!names.is_empty()).then(|| format!("Ignores {}, because {why}", names.join(" and ")))
        };
        self.ignored().filter_map(sentence).collect()
    }

    /// The names of the settings without an effect, and the reasons.
    fn ignored(&self) -> impl Iterator<Item = (&'static [&'static str], &'static str)> {
        const READ: &[&str] = &["read", "workload.read"];
        let (protocol, setting @ Setting { workload, costs, .. }) = (self.contender.protocol, &self.setting);
        let (has_leader, is_log, read) = (protocol.has_leader(), !self.contender.orders_by_key(), workload.read);
        let (has_reads, has_no_disk) = (0.0 < workload.reads, costs.sync.1 == 0 && costs.written == 0);
        let is_idle = Costs { wire: 0, sync: (0, 0), written: 0, ..*costs } == Costs::FREE;
        let all: [(bool, &[&str], &str); _] = [
            (protocol == Cas, &["batch", "pipeline"], "each register runs its own rounds"),
            (!has_leader, &["leader"], "there is no leader"),
            (has_leader && !(has_reads && read == Reads::Stale), &["workload.ask"], "all clients use the leader"),
            (is_log, &["timing.retry"], "a log has no such timer"),
            (protocol == Cas, &["timing.election"], "registers have no such timer"),
            (matches!(protocol, Basic | Fast | Cas), &["timing.heartbeat"], "the nodes send no heartbeats"),
            (is_log, KEYS, "a log orders all commands and the keys affect only the size of its snapshots"),
            (!is_log && 100.0 <= workload.conflict, &KEYS[1..], "all operations use the shared key"),
            (!is_log && workload.keys_per_client() == 1, &["workload.zipf"], "each client has only one key"),
            (!is_log && setting.clients.len() == 1, &["workload.local"], "all clients are in one region"),
            (!is_log && workload.private, &["workload.local"], "each client has its own keys"),
            (!(has_reads || has_leader && read == Reads::Leased), READ, "the workload has no reads (use reads=50)"),
            (has_reads && protocol == Cas, READ, "every read of a register contacts a quorum"),
            (
                has_reads && protocol == Epaxos && read != Reads::Stale,
                READ,
                "every linearizable read runs as a command",
            ),
            (has_reads && is_log && !has_leader && read == Reads::Leased, READ, "only a leader can hold a lease"),
            (100.0 <= workload.reads, &["value", "workload.payload"], "the workload has no writes"),
            (setting.is_counted(), &["length"], "the run ends after the number of operations in workload.arrivals"),
            (has_no_disk, &["slow-disk", "costs.flush"], "syncs take no time (use disk=1ms)"),
            (is_idle, &["cores"], "processing takes no CPU time (use costs.step=2us)"),
            (is_idle && has_no_disk, &["slow-node"], "processing takes no CPU time (use costs.step=2us)"),
        ];
        all.into_iter().filter(|(is_so, ..)| *is_so).map(|(_, names, why)| (names, why))
    }
}

/// The settings that choose the key of an operation.
pub(crate) const KEYS: &[&str] =
    &["workload.conflict", "workload.keys", "workload.zipf", "workload.local", "workload.private"];
