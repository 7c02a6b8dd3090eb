//! Reads and writes the file `programs`, which records the last known [`Program`] of each member. A *program* describes
//! the versions of a custom state machine that a node's executable supports, so only nodes with a custom state machine
//! use this file.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Write as _},
    path::Path,
};

use paxos_codec::{decode_long, encode_long};
use paxos_kv::Program;
use paxos_process::NodeId;

/// The last known program of each node.
pub(crate) type Programs = BTreeMap<NodeId, Program>;

/// Loads the stored programs. A missing or invalid file counts as empty, which only means that the node knows less
/// until its peers have replied.
pub(crate) fn load_programs(file: &Path) -> Programs {
    fs::read(file).ok().and_then(|bytes| decode_long(&bytes).ok()).unwrap_or_default()
}

/// Atomically replaces the file with `programs`.
pub(crate) fn save_programs(file: &Path, programs: &Programs) -> io::Result<()> {
    let temp_path = file.with_extension("new");
    let mut temp_file = paxos_wal::private_file().write(true).create(true).truncate(true).open(&temp_path)?;
    temp_file.write_all(&encode_long(programs).map_err(io::Error::other)?)?;
    temp_file.sync_all()?;
    fs::rename(&temp_path, file)
}

/// Returns the program that `node` last ran with this data directory.
pub(crate) fn last_program(data_dir: &Path, node: NodeId) -> Option<Program> {
    load_programs(&data_dir.join(PROGRAMS_FILE)).remove(&node)
}

/// Records that the restored data of `node` was written by `program`.
pub(crate) fn record_program(data_dir: &Path, node: NodeId, program: &Program) -> io::Result<()> {
    save_programs(&data_dir.join(PROGRAMS_FILE), &[(node, program.clone())].into())
}

/// The name of the file in the data directory.
pub(crate) const PROGRAMS_FILE: &str = "programs";
