//! Fuzzes the key-value store with its two kinds of external data: batches of commands from the log, and snapshots. No
//! node validates a batch before it is chosen, and a snapshot comes from another node or from disk.
//!
//! Properties of a batch:
//!
//! - Each command produces exactly one outcome, and so do bytes that aren't a valid command.
//! - If all commands can be decoded, re-encoding them gives the same bytes.
//! - A node that restores a snapshot and applies the later commands ends up in the same state as a node that has
//!   applied all commands.
//! - Formatting a batch as text doesn't panic.
//!
//! Properties of a snapshot:
//!
//! - If a snapshot can be restored, taking a new snapshot gives the same bytes, so every state has exactly one
//!   encoding.
//! - The store can apply commands to any state that it has restored.

use paxos_kv::{Batch, Command, Failure, Machine, Outcome, RestoreError};
use paxos_messages::{Bytes, multi::Entry};

use super::{Seed, encode, parse_commands, seed};

pub(super) fn fuzz_batch(bytes: &[u8]) {
    let batch = Batch::from(Bytes::from(bytes));
    assert!(batch.is_empty() || !batch.to_string().is_empty());

    let decode_results: Vec<_> = batch.commands().collect();
    let all_commands: Result<Vec<Command<&[u8]>>, Failure> = decode_results.iter().cloned().collect();
    if let Ok(commands) = all_commands {
        let owned_commands: Vec<Command> = commands.iter().map(to_owned_command).collect();
        assert_eq!(Batch::of(&owned_commands), batch, "re-encoding the decoded commands produced different bytes");
    }

    // Applying the batch must report exactly the commands that couldn't be decoded as unreadable.
    let entry = Entry::Command(batch.clone());
    let mut machine = Machine::new();
    let mut unreadable_flags = Vec::new();
    machine.apply(machine.applied(), &entry, |outcome| {
        unreadable_flags.push(matches!(outcome, Outcome::Failed(Failure::Unreadable)));
    });
    assert_eq!(unreadable_flags, decode_results.iter().map(Result::is_err).collect::<Vec<_>>());

    // A machine that is restored from a snapshot must behave like the original.
    let mut restored = Machine::restore(&machine.snapshot()).expect("the snapshot was just created");
    assert!(restored == machine, "restoring a snapshot produced a different state");
    for replica in [&mut machine, &mut restored] {
        replica.apply(replica.applied(), &entry, drop);
    }
    assert!(
        restored == machine && restored.digest() == machine.digest(),
        "two nodes applied the same commands but have different states"
    );
}

/// Converts a borrowed command into one that owns its bytes, using the fact that both have the same encoding.
fn to_owned_command(command: &Command<&[u8]>) -> Command {
    paxos_codec::decode(&encode(command)).expect("the command was just encoded")
}

pub(super) fn batch_seeds() -> Vec<Seed> {
    // An encoded batch starts with its 8-byte length, which isn't part of this target's input.
    let encode_batch = |texts: &[&str]| encode(&Batch::of(&parse_commands(texts)))[8..].to_vec();

    let every_operation = [
        "open 7",
        "do 1.0.0 put k v",
        "do 1.1.0 append k w",
        "do 1.2.1 cas k vw x",
        "do 1.3.1 cas l - y",
        "do 1.4.2 get k",
        "do 1.5.2 range % - 4294967295",
        "do 1.6.3 delete k",
    ];
    let max_sequence_command = format!("do 1.{0}.{0} delete k", u64::MAX);

    vec![
        seed("every-operation", encode_batch(&every_operation)),
        seed("open", encode_batch(&["open 7"])),
        seed("numbers-that-end", encode_batch(&["open 7", &max_sequence_command])),
        seed("as-far-ahead-as-may-be", encode_batch(&["open 7", "do 1.1023.511 put k v"])),
        seed("no-command", &b"\xff"[..]),
    ]
}

/// Tries to restore `body` twice: as it is, and with the correct hash appended, which a fuzzer would almost never find
/// by chance.
pub(super) fn fuzz_snapshot(body: &[u8]) {
    if let Ok(machine) = Machine::restore(&Bytes::from(body)) {
        assert_eq!(machine.snapshot().as_slice(), body, "re-encoding the restored snapshot produced different bytes");
    }

    let snapshot = Machine::sealed(body.to_vec());
    let mut machine = match Machine::restore(&snapshot) {
        Ok(machine) => machine,
        Err(error) => {
            return assert_ne!(error, RestoreError::Damaged, "a snapshot with a correct hash was reported as damaged");
        }
    };
    assert_eq!(machine.snapshot(), snapshot, "re-encoding the restored snapshot produced different bytes");

    let original_digest = machine.digest();
    let session_count = machine.sessions();
    assert_eq!(Machine::restore(&snapshot).map(|restored| restored.digest()), Ok(original_digest));

    // The restored state must still be able to execute commands.
    let mut outcome_count = 0;
    machine.apply(machine.applied(), &Entry::Command(Batch::of(&sample_commands())), |_| outcome_count += 1);
    assert_eq!(outcome_count, sample_commands().len());
    assert!(
        session_count <= machine.sessions() && machine.digest() != original_digest,
        "the commands should have added or replaced a session"
    );
}

/// Returns commands that open a session and then append to a key three times.
fn sample_commands() -> Vec<Command> {
    parse_commands(&["open 7", "do 1.0.0 append k x", "do 1.1.0 append k x", "do 2.5.0 append k x"])
}

pub(super) fn snapshot_seeds() -> Vec<Seed> {
    let mut machine = Machine::new();
    let empty = snapshot_body(&machine);
    for _ in 0..2 {
        machine.apply(machine.applied(), &Entry::Command(Batch::of(&sample_commands())), drop);
    }
    let two_sessions = snapshot_body(&machine);

    // Overwrite the first session's ID to break the sessions' order. This must be rejected, since another order would
    // be a second encoding of the same state.
    let mut out_of_order = two_sessions.clone();
    overwrite_u64(&mut out_of_order, FIRST_SESSION_OFFSET, 2);

    let mut max_commands = empty.clone();
    overwrite_u64(&mut max_commands, COMMAND_COUNT_OFFSET, u64::MAX);
    let mut max_slots = empty.clone();
    overwrite_u64(&mut max_slots, SLOT_COUNT_OFFSET, u64::MAX);

    vec![
        seed("empty", empty),
        seed("two-sessions", two_sessions),
        seed("sessions-out-of-order", out_of_order),
        seed("as-many-commands-as-there-are-numbers", max_commands),
        seed("as-many-slots-as-there-are-numbers", max_slots),
    ]
}

// A snapshot starts with 8 magic bytes, a 2-byte version and four `u64`s, followed by the sessions. The first two
// `u64`s are the numbers of applied slots and commands.
const SLOT_COUNT_OFFSET: usize = 8 + 2;
const COMMAND_COUNT_OFFSET: usize = SLOT_COUNT_OFFSET + 8;
const FIRST_SESSION_OFFSET: usize = SLOT_COUNT_OFFSET + 4 * 8;

fn overwrite_u64(bytes: &mut [u8], offset: usize, value: u64) {
    bytes[offset..offset + 8].copy_from_slice(&value.to_le_bytes());
}

/// Returns the machine's snapshot without the 8-byte hash at its end.
fn snapshot_body(machine: &Machine) -> Vec<u8> {
    let snapshot = machine.snapshot();
    snapshot.as_slice()[..snapshot.len() - 8].to_vec()
}
