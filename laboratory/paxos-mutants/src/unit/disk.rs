//! Unit checks for a node and its disk.

use super::Check;
use crate::{
    DiskEvent::{self, Compact, Damage, FailNextSync, PowerCut, Prepare, Restart, Stop},
    Mutant, WrongDisk,
};

/// Each check is a short run. At the end, the node must either be down or still have every promise and vote that it
/// sent.
pub(super) fn checks(bug: Option<Mutant>) -> Vec<Check> {
    let keeps_data = |events: &[DiskEvent]| {
        let mut disk = WrongDisk::new(bug);
        for event in events {
            // Skip impossible events. A node that is already down can't stop, and a running node can't restart.
            if disk.is_possible(*event) {
                disk.apply(*event, &mut |_| {});
            }
        }
        !disk.has_lost_data()
    };

    vec![
        ("a_damaged_record_is_not_an_end", keeps_data(&[Prepare(1), Stop, Damage(0), Restart])),
        ("a_failed_sync_is_the_end", keeps_data(&[FailNextSync, Prepare(1), PowerCut, Restart])),
        ("a_name_is_stable_when_its_directory_is", keeps_data(&[Compact, Prepare(1), PowerCut, Restart])),
        (
            "what_was_read_is_stable",
            keeps_data(&[FailNextSync, Prepare(1), Stop, Restart, Prepare(1), PowerCut, Restart]),
        ),
    ]
}
