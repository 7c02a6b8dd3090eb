//! The file `programs`: the last known program of each member, for a state machine of your own.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Write as _},
    path::Path,
};

use paxos_codec::{decode_long, encode_long};
use paxos_kv::Program;
use paxos_process::NodeId;

pub(crate) type Programs = BTreeMap<NodeId, Program>;

/// Without a valid file, the node only knows less until its peers have answered.
pub(crate) fn stored(file: &Path) -> Programs {
    fs::read(file).ok().and_then(|bytes| decode_long(&bytes).ok()).unwrap_or_default()
}

pub(crate) fn store(file: &Path, programs: &Programs) -> io::Result<()> {
    let new = file.with_extension("new");
    let mut written = paxos_node::private_file().write(true).create(true).truncate(true).open(&new)?;
    written.write_all(&encode_long(programs).map_err(io::Error::other)?)?;
    written.sync_all()?;
    fs::rename(&new, file)
}

/// The last program that `node` has run with this data directory.
pub(crate) fn program_in(directory: &Path, node: NodeId) -> Option<Program> {
    stored(&directory.join(PROGRAMS)).remove(&node)
}

/// Notes that the restored data of `node` come from this program.
pub(crate) fn note_program(directory: &Path, node: NodeId, program: &Program) -> io::Result<()> {
    store(&directory.join(PROGRAMS), &[(node, program.clone())].into())
}

/// The file in the data directory.
pub(crate) const PROGRAMS: &str = "programs";
