//! The benchmarks' synthetic commands, how they are packed into log entries, and the application that verifies them.
//!
//! A command's contents depend only on its sequence number, so the application can detect one that is lost, duplicated,
//! reordered or altered.

use std::mem;

use bytes::Bytes;

use crate::settings::RunSettings;

/// Creates a command of `size` bytes, which consists of `number` followed by filler bytes that depend on it.
pub(crate) fn make_command(number: u64, size: usize) -> Bytes {
    let mut bytes = vec![filler_byte(number); size];
    bytes[..NUMBER_BYTES].copy_from_slice(&number.to_le_bytes());
    let bytes = Bytes::from(bytes);

    // The first clone allocates the reference count that all clones share. Clone here, so that the in-memory benchmark
    // pays for this before its measurement starts.
    drop(bytes.clone());
    bytes
}

/// Returns the byte that pads a command. It differs between consecutive commands.
const fn filler_byte(number: u64) -> u8 {
    (number.wrapping_mul(31) >> 2) as u8
}

/// The size of the sequence number at the start of a command.
const NUMBER_BYTES: usize = 8;

/// Packs `commands` into log entries: a single entry if `batched` is set, and one entry per command otherwise. Batched
/// commands are copied and stay in the slice, because freeing them would take longer than the library's own work.
pub(crate) fn pack_entries(commands: &mut [Bytes], batched: bool) -> Vec<Bytes> {
    if batched { vec![commands.concat().into()] } else { commands.iter_mut().map(mem::take).collect() }
}

/// The application on one node. It counts the commands that it receives and checks that each is the expected one.
#[derive(Debug)]
pub struct Application {
    command_bytes: usize,
    check_every_byte: bool,
    /// The number of commands received, which is also the next expected sequence number.
    applied: u64,
    /// Whether every command so far was intact and in order.
    is_valid: bool,
}

impl Application {
    pub(crate) const fn new(settings: RunSettings) -> Self {
        Self {
            command_bytes: settings.command_bytes(),
            check_every_byte: settings.check_every_byte,
            applied: 0,
            is_valid: true,
        }
    }

    /// Applies and checks each command in a log entry.
    pub(crate) fn apply(&mut self, entry: &[u8]) {
        for command in entry.chunks(self.command_bytes) {
            let expected_filler = filler_byte(self.applied);
            self.is_valid &= command.len() == self.command_bytes
                && command.first_chunk() == Some(&self.applied.to_le_bytes())
                && command.last() == Some(&expected_filler)
                && (!self.check_every_byte || command[NUMBER_BYTES..].iter().all(|byte| *byte == expected_filler));
            self.applied += 1;
        }
    }

    /// Returns the number of commands received so far.
    pub(crate) const fn applied(&self) -> u64 {
        self.applied
    }

    /// Whether the application has received exactly `count` commands, all intact and in order.
    pub(crate) const fn has_applied_exactly(&self, count: u64) -> bool {
        self.is_valid && self.applied == count
    }
}
