//! The commands, the entries that contain them, and the application that receives them.

use std::mem;

use bytes::Bytes;

use crate::load::Load;

/// The command with this number. It consists of its number and of bytes that depend on this number.
pub(crate) fn command(number: u64, size: usize) -> Bytes {
    let mut bytes = vec![filling(number); size];
    bytes[..NUMBER].copy_from_slice(&number.to_le_bytes());
    let bytes = Bytes::from(bytes);
    // The first clone allocates the reference counter that all clones share. It happens here, because in memory the
    // commands are created before the measurement.
    drop(bytes.clone());
    bytes
}

const fn filling(number: u64) -> u8 {
    (number.wrapping_mul(31) >> 2) as u8
}

/// The size of a number in bytes.
const NUMBER: usize = 8;

/// The entries of the log with these commands: one for all of them if `together` is true, and otherwise one for each.
/// Commands that were copied into one entry stay in the list, because to free them takes longer than the work of a
/// library.
pub(crate) fn entries(commands: &mut [Bytes], together: bool) -> Vec<Bytes> {
    if together { vec![commands.concat().into()] } else { commands.iter_mut().map(mem::take).collect() }
}

/// The application of one node. It counts the commands, and checks whether each of them is the next one.
#[derive(Debug)]
pub struct Application {
    size: usize,
    every_byte: bool,
    applied: u64,
    in_order: bool,
}

impl Application {
    pub(crate) const fn new(load: Load) -> Self {
        Self { size: load.cell.1, every_byte: load.every_byte, applied: 0, in_order: true }
    }

    /// Applies the commands of an entry.
    pub(crate) fn apply(&mut self, entry: &[u8]) {
        for command in entry.chunks(self.size) {
            let filling = filling(self.applied);
            self.in_order &= command.len() == self.size
                && command.first_chunk() == Some(&self.applied.to_le_bytes())
                && command.last() == Some(&filling)
                && (!self.every_byte || command[NUMBER..].iter().all(|byte| *byte == filling));
            self.applied += 1;
        }
    }

    /// The number of commands that this application has received.
    pub(crate) const fn applied(&self) -> u64 {
        self.applied
    }

    /// Whether the application has received exactly these commands in their order.
    pub(crate) const fn has_all(&self, commands: u64) -> bool {
        self.in_order && self.applied == commands
    }
}
