//! Flags for `paxos corrupt`, which tests that a node detects corrupted files on its disk.
//!
//! The doc comments are the command's `--help` text. Here, a *store* is a node's files on disk: its log of records and
//! its checkpoint.

/// Corrupt each byte of a node's data on disk and check that the damage is detected
///
/// The command writes two small stores the same way a node would. The first contains some records, a restart and more
/// records, and then its node crashed. The second also contains a checkpoint, and its node stopped cleanly.
///
/// It then corrupts the files, one change at a time. It flips every bit and sets every byte to 0 and to 255. It
/// truncates the log to every length, overwrites it with zeros from every offset to the end, and replaces it with an
/// older copy. It also adds the incomplete files that a crash during a checkpoint can leave behind.
///
/// After each change, the command opens the store. The store must either return exactly the records that were synced,
/// or refuse to open and report the file and position of the damage.
#[derive(clap::Args)]
#[command(after_help = CORRUPT_HELP)]
pub struct Corrupt {
    /// Corrupt only every Nth byte
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub every: u16,
    /// Print the results as one JSON object
    #[arg(long)]
    pub json: bool,
}

const CORRUPT_HELP: &str = "Examples:
  cargo paxos corrupt
  cargo paxos corrupt --every 10 --json | jq .rows

Each column counts one kind of result:
  exact    The store returned all records and no others.
  place    The store refused to open and reported the file and position of the damage.
  file     The store refused to open and reported only the file, which is missing.
  shorter  Records are missing at the end.
  wrong    Any other result.

Records may be missing only after a crash, and only if they were written since the log was last opened, replaced or \
extended by a megabyte, because the crash could also have left the log ending there.

Exit code: 0 no result is wrong, and records are missing only where that is allowed; 1 otherwise; 2 invalid \
arguments; 3 stopped early; 4 the command could not finish.";
