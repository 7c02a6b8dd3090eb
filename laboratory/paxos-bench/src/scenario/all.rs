//! Embeds the scenario files in the program. A new scenario must be registered here.

/// The contents of each scenario file, in the order in which the report presents them.
pub(super) const FILES: &[&str] = &[
    include_str!("../scenarios/rate.toml"),
    include_str!("../scenarios/regions.toml"),
    include_str!("../scenarios/conflict.toml"),
    include_str!("../scenarios/egalitarian.toml"),
    include_str!("../scenarios/distant.toml"),
    include_str!("../scenarios/duel.toml"),
    include_str!("../scenarios/slow.toml"),
    include_str!("../scenarios/crash.toml"),
    include_str!("../scenarios/outage.toml"),
    include_str!("../scenarios/members.toml"),
    include_str!("../scenarios/partial.toml"),
    include_str!("../scenarios/loss.toml"),
    include_str!("../scenarios/zones.toml"),
    include_str!("../scenarios/hot.toml"),
    include_str!("../scenarios/skew.toml"),
    include_str!("../scenarios/payload.toml"),
    include_str!("../scenarios/disk.toml"),
    include_str!("../scenarios/reads.toml"),
    include_str!("../scenarios/confirm.toml"),
    include_str!("../scenarios/elections.toml"),
    include_str!("../scenarios/connectivity.toml"),
    include_str!("../scenarios/quorums.toml"),
    include_str!("../scenarios/machine.toml"),
    include_str!("../scenarios/custom.toml"),
];
