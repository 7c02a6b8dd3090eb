//! The data of the store: a batch of commands in a slot of the log, and a snapshot. No node has checked the content of
//! a batch before it was chosen. A snapshot comes from another node or from the disk.
//!
//! Rules for a batch:
//!
//! - Each command has one outcome, and so do bytes that are not a command.
//! - If all commands can be read, writing them gives the same bytes.
//! - A node that restores a snapshot and applies the commands after it has the same state as a node that has applied
//!   all commands.
//! - Formatting a batch as text does not panic.
//!
//! Rules for a snapshot. The target reads the bytes twice: as they are, and with the correct hash at the end. A fuzzer
//! would hardly ever find this hash.
//!
//! - If a snapshot can be restored, a new snapshot of this state has the same bytes: every state has only one encoding.
//! - The store can apply commands to every state that it has restored.

use paxos_kv::{Batch, Command, Failure, Machine, Outcome, RestoreError};
use paxos_messages::{Bytes, multi::Entry};

use super::{Seed, commands_of, encoded, seed};

pub(super) fn batch(bytes: &[u8]) {
    let batch = Batch::from(Bytes::from(bytes));
    assert!(batch.is_empty() || !batch.to_string().is_empty());
    let read: Vec<_> = batch.commands().collect();
    let whole: Result<Vec<Command<&[u8]>>, Failure> = read.iter().cloned().collect();
    if let Ok(commands) = whole {
        let owned: Vec<Command> = commands.iter().map(owned).collect();
        assert_eq!(Batch::of(&owned), batch, "re-encoding the decoded commands produced different bytes");
    }
    let entry = Entry::Command(batch.clone());
    let (mut machine, mut outcomes) = (Machine::new(), Vec::new());
    machine.apply(machine.applied(), &entry, |outcome| {
        outcomes.push(matches!(outcome, Outcome::Failed(Failure::Unreadable)));
    });
    assert_eq!(outcomes, read.iter().map(Result::is_err).collect::<Vec<_>>());
    let mut other = Machine::restore(&machine.snapshot()).expect("the snapshot was just created");
    assert!(other == machine, "restoring a snapshot produced a different state");
    for machine in [&mut machine, &mut other] {
        machine.apply(machine.applied(), &entry, drop);
    }
    assert!(
        other == machine && other.digest() == machine.digest(),
        "two nodes applied the same commands but have different states"
    );
}

/// A copy of the command that owns its bytes. Both have the same encoding in a message.
fn owned(command: &Command<&[u8]>) -> Command {
    paxos_codec::decode(&encoded(command)).expect("the command was just encoded")
}

pub(super) fn batch_seeds() -> Vec<Seed> {
    // In a message, the length of the batch comes first. Here it is left out.
    let batch = |texts: &[&str]| encoded(&Batch::of(&commands_of(texts)))[8..].to_vec();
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
    let last = format!("do 1.{0}.{0} delete k", u64::MAX);
    vec![
        seed("every-operation", batch(&every_operation)),
        seed("open", batch(&["open 7"])),
        seed("numbers-that-end", batch(&["open 7", &last])),
        seed("as-far-ahead-as-may-be", batch(&["open 7", "do 1.1023.511 put k v"])),
        seed("no-command", &b"\xff"[..]),
    ]
}

pub(super) fn state(body: &[u8]) {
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
    let (digest, sessions) = (machine.digest(), machine.sessions());
    assert_eq!(Machine::restore(&snapshot).map(|again| again.digest()), Ok(digest));
    let mut outcomes = 0;
    machine.apply(machine.applied(), &Entry::Command(Batch::of(&three_appends())), |_| outcomes += 1);
    assert_eq!(outcomes, three_appends().len());
    assert!(
        sessions <= machine.sessions() && machine.digest() != digest,
        "the commands should have added or replaced a session"
    );
}

fn three_appends() -> Vec<Command> {
    commands_of(&["open 7", "do 1.0.0 append k x", "do 1.1.0 append k x", "do 2.5.0 append k x"])
}

pub(super) fn state_seeds() -> Vec<Seed> {
    let mut machine = Machine::new();
    let empty = body(&machine);
    for _ in 0..2 {
        machine.apply(machine.applied(), &Entry::Command(Batch::of(&three_appends())), drop);
    }
    let full = body(&machine);
    // The same sessions in another order would be a second encoding of the same state.
    let mut turned = full.clone();
    let ids = 8 + 2 + 4 * 8;
    turned[ids..ids + 8].copy_from_slice(&2_u64.to_le_bytes());
    let mut old = empty.clone();
    old[18..26].copy_from_slice(&u64::MAX.to_le_bytes());
    let mut far = empty.clone();
    far[10..18].copy_from_slice(&u64::MAX.to_le_bytes());
    vec![
        seed("empty", empty),
        seed("two-sessions", full),
        seed("sessions-out-of-order", turned),
        seed("as-many-commands-as-there-are-numbers", old),
        seed("as-many-slots-as-there-are-numbers", far),
    ]
}

/// A snapshot without its hash.
fn body(machine: &Machine) -> Vec<u8> {
    let snapshot = machine.snapshot();
    snapshot.as_slice()[..snapshot.len() - 8].to_vec()
}
