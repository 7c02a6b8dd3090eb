//! Lists the settings that have no effect on a *point* (a protocol with its settings), so that a table can warn about
//! them.
//!
//! `tests/fair` checks this list against runs of each protocol.

use paxos_catalogue::Protocol::{Basic, Cas, Epaxos, Fast};

use crate::{Cell, Costs, Reads, Setting};

impl Cell {
    /// Returns whether the setting called `name` has no effect on this point.
    pub(crate) fn ignores(&self, name: &str) -> bool {
        self.ignored_settings().any(|(names, _)| names.contains(&name))
    }

    /// Returns a warning for each ignored setting that a reader would expect to matter. `user_keys` are the settings
    /// that the user has overridden. Settings for which `is_minor` returns true are left out.
    pub(crate) fn ignored_setting_warnings(&self, user_keys: &[&str], is_minor: &dyn Fn(&str) -> bool) -> Vec<String> {
        let setting = &self.setting;
        let defaults = Setting::default();
        let is_expected_to_matter = |name: &&str| match *name {
            // The user overrode this setting, or its whole group.
            _ if user_keys.iter().any(|key| key == name || name.split('.').next() == Some(key)) => true,
            // The scenario changed these settings for the other protocols.
            "batch" => setting.batch != defaults.batch,
            "pipeline" => setting.pipeline < defaults.pipeline,
            "leader" => self.series.contains("leader in"),
            "read" => setting.workload.read != defaults.workload.read && setting.workload.reads > 0.0,
            _ => false,
        };

        let to_warning = |(names, reason): (&[&str], &str)| {
            let names: Vec<&str> =
                names.iter().copied().filter(is_expected_to_matter).filter(|name| !is_minor(name)).collect();
            (!names.is_empty()).then(|| format!("Ignores {}, because {reason}", names.join(" and ")))
        };
        self.ignored_settings().filter_map(to_warning).collect()
    }

    /// Returns each group of settings that has no effect on this point, with the reason.
    fn ignored_settings(&self) -> impl Iterator<Item = (&'static [&'static str], &'static str)> {
        const READ_SETTINGS: &[&str] = &["read", "workload.read"];
        let protocol = self.contender.protocol;
        let setting @ Setting { workload, costs, .. } = &self.setting;

        let has_leader = protocol.has_leader();
        let is_log = !self.contender.orders_by_key();
        let read_mode = workload.read;
        let has_reads = workload.reads > 0.0;
        let (_, max_sync_time) = costs.sync;
        let syncs_are_free = max_sync_time == 0 && costs.written == 0;
        let cpu_is_free = Costs { wire: 0, sync: (0, 0), written: 0, ..*costs } == Costs::FREE;

        // Each rule has a condition, the settings that are ignored when it holds, and the reason.
        let rules: [(bool, &[&str], &str); _] = [
            (protocol == Cas, &["batch", "pipeline"], "each register runs its own rounds"),
            (!has_leader, &["leader"], "there is no leader"),
            (has_leader && !(has_reads && read_mode == Reads::Stale), &["workload.ask"], "all clients use the leader"),
            (is_log, &["timing.retry"], "a log has no such timer"),
            (protocol == Cas, &["timing.election"], "registers have no such timer"),
            (matches!(protocol, Basic | Fast | Cas), &["timing.heartbeat"], "the nodes send no heartbeats"),
            (is_log, KEY_SETTINGS, "a log orders all commands and the keys affect only the size of its snapshots"),
            (!is_log && workload.conflict >= 100.0, &KEY_SETTINGS[1..], "all operations use the shared key"),
            (!is_log && workload.keys_per_client() == 1, &["workload.zipf"], "each client has only one key"),
            (!is_log && setting.clients.len() == 1, &["workload.local"], "all clients are in one region"),
            (!is_log && workload.private, &["workload.local"], "each client has its own keys"),
            (
                !(has_reads || has_leader && read_mode == Reads::Leased),
                READ_SETTINGS,
                "the workload has no reads (use reads=50)",
            ),
            (has_reads && protocol == Cas, READ_SETTINGS, "every read of a register contacts a quorum"),
            (
                has_reads && protocol == Epaxos && read_mode != Reads::Stale,
                READ_SETTINGS,
                "every linearizable read runs as a command",
            ),
            (
                has_reads && is_log && !has_leader && read_mode == Reads::Leased,
                READ_SETTINGS,
                "only a leader can hold a lease",
            ),
            (workload.reads >= 100.0, &["value", "workload.payload"], "the workload has no writes"),
            (setting.is_counted(), &["length"], "the run ends after the number of operations in workload.arrivals"),
            (syncs_are_free, &["slow-disk", "costs.flush"], "syncs take no time (use disk=1ms)"),
            (cpu_is_free, &["cores"], "processing takes no CPU time (use costs.step=2us)"),
            (cpu_is_free && syncs_are_free, &["slow-node"], "processing takes no CPU time (use costs.step=2us)"),
        ];

        rules.into_iter().filter(|(applies, ..)| *applies).map(|(_, names, reason)| (names, reason))
    }
}

/// The settings that determine which key an operation uses.
pub(crate) const KEY_SETTINGS: &[&str] =
    &["workload.conflict", "workload.keys", "workload.zipf", "workload.local", "workload.private"];
