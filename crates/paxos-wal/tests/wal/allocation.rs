//! Tests that appending and syncing don't allocate in the steady state, because every vote requires both.

use allocation_counter::measure;

use crate::LogDir;

#[test]
fn appends_and_syncs_do_not_allocate_once_the_buffer_exists() {
    let log_dir = LogDir::new();
    let (mut wal, _) = log_dir.open();
    let mut write_group = |record_count: u8| {
        for index in 0..record_count {
            wal.append(&[index; 64]).unwrap();
        }
        wal.sync().unwrap();
    };

    let warm_up = measure(|| write_group(16));
    assert!(warm_up.count_total > 0, "the first group must allocate the buffer, or the counter does not work");

    let steady_state = measure(|| (1..=16).for_each(&mut write_group));
    assert_eq!(steady_state.count_total, 0);
}
