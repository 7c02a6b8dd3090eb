//! A model-based test. It applies random sequences of operations and crashes to a log, and compares the log with two
//! vectors that hold the synced and unsynced records.

use proptest::{collection::vec, prelude::*};

use crate::{LogDir, RECORD_HEADER_BYTES, Wal};

#[derive(Clone, Debug)]
enum Step {
    Append(Vec<u8>),
    Sync,
    /// Takes a checkpoint that keeps every other record and adds a new one.
    Checkpoint,
    /// The process crashes between two calls.
    Crash,
    /// The power fails during a sync.
    CrashDuringSync {
        /// The fraction of the group that reaches the disk, from 0 to 1.
        written_fraction: f64,
        /// The number of zero bytes that replace the incomplete last record. If it is 0, the partial record stays.
        zero_count: u8,
    },
}

/// Generates a step. The numbers are relative weights.
fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => vec(any::<u8>(), 0..40).prop_map(Step::Append),
        3 => Just(Step::Sync),
        1 => Just(Step::Checkpoint),
        1 => Just(Step::Crash),
        2 => (0.0..=1.0, prop_oneof![Just(0), any::<u8>()])
            .prop_map(|(written_fraction, zero_count)| Step::CrashDuringSync { written_fraction, zero_count }),
    ]
}

/// A real log, together with the records that it should contain.
struct Model {
    log_dir: LogDir,
    /// The open log. It is `None` only until `reopen` has opened it.
    wal: Option<Wal>,
    synced: Vec<Vec<u8>>,
    unsynced: Vec<Vec<u8>>,
}

impl Model {
    fn new() -> Self {
        let mut model = Self { log_dir: LogDir::new(), wal: None, synced: Vec::new(), unsynced: Vec::new() };
        model.reopen(/* expect_torn_tail */ false);
        model
    }

    fn wal(&mut self) -> &mut Wal {
        self.wal.as_mut().expect("open between steps")
    }

    /// Applies `step` to both the log and the model, and checks that their lengths agree.
    fn apply(&mut self, step: Step) {
        match step {
            Step::Append(record) => {
                self.wal().append(&record).unwrap();
                self.unsynced.push(record);
            }
            Step::Sync => {
                self.wal().sync().unwrap();
                self.synced.append(&mut self.unsynced);
            }
            Step::Checkpoint => {
                self.synced.append(&mut self.unsynced);
                let records: Vec<_> = self.synced.iter().step_by(2).cloned().chain([b"checkpoint".to_vec()]).collect();
                self.wal().checkpoint(records.iter().map(Vec::as_slice)).unwrap();
                self.synced = records;
            }
            Step::Crash => {
                self.unsynced.clear();
                self.reopen(/* expect_torn_tail */ false);
            }
            Step::CrashDuringSync { written_fraction, zero_count } => {
                self.crash_during_sync(written_fraction, zero_count.into());
            }
        }

        let encoded_length =
            |records: &[Vec<u8>]| records.iter().map(|record| RECORD_HEADER_BYTES + record.len()).sum::<usize>();
        let synced_bytes = crate::FILE_HEADER_BYTES + encoded_length(&self.synced);
        let unsynced_bytes = encoded_length(&self.unsynced);
        assert_eq!(self.log_dir.read_log().len(), synced_bytes, "unsynced records are only in memory");
        assert_eq!(self.wal().len_bytes(), (synced_bytes + unsynced_bytes) as u64);
    }

    /// Simulates a power failure during a sync by completing the sync and then removing part of what it wrote.
    fn crash_during_sync(&mut self, written_fraction: f64, zero_count: usize) {
        let log_before = self.log_dir.read_log();
        self.wal().sync().unwrap();
        let log_after = self.log_dir.read_log();
        assert!(log_after.starts_with(&log_before), "a sync only appends");

        // The records that reached the disk in full survive the crash.
        let group_length = log_after.len() - log_before.len();
        let surviving_length = log_before.len() + (group_length as f64 * written_fraction) as usize;
        let mut last_record_end = log_before.len();
        for record in std::mem::take(&mut self.unsynced) {
            let record_end = last_record_end + RECORD_HEADER_BYTES + record.len();
            if record_end > surviving_length {
                break;
            }
            last_record_end = record_end;
            self.synced.push(record);
        }

        // Add zeros only after a complete record. Anywhere else, they would be indistinguishable from corruption.
        let crashed_log = if zero_count == 0 {
            log_after[..surviving_length].to_vec()
        } else {
            [&log_after[..last_record_end], &vec![0; zero_count]].concat()
        };
        let is_torn = crashed_log.len() > last_record_end;
        self.log_dir.overwrite_log(&crashed_log);
        self.reopen(is_torn);
    }

    /// Reopens the log and checks that it recovers exactly the synced records. `expect_torn_tail` says whether it
    /// should also find an incomplete final write.
    fn reopen(&mut self, expect_torn_tail: bool) {
        if let Some(wal) = self.wal.take() {
            crate::crash(wal);
        }
        let (wal, recovered) = self.log_dir.open();
        assert_eq!(recovered.records, self.synced);
        assert_eq!(recovered.torn.is_some(), expect_torn_tail);
        self.wal = Some(wal);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn the_log_contains_exactly_the_synced_records(steps in vec(any_step(), 1..40)) {
        let mut model = Model::new();
        for step in steps {
            model.apply(step);
        }

        model.unsynced.clear();
        model.reopen(/* expect_torn_tail */ false);
    }
}
