//! Compares the notes that `paxos run` prints below a violation with the run that it prints above them. The votes are
//! read from the run's text, so these tests don't rely on the bookkeeping that produces the notes.

use std::{collections::BTreeSet, fs, path::Path};

use crate::support::{paxos, run};

const MUTANT_SCRIPTS: &str = "../../laboratory/paxos-mutants/scripts";

/// Returns the note for each violated invariant, with the line at which the violation starts.
fn notes(stderr: &str) -> Vec<(usize, &str)> {
    let lines: Vec<&str> = stderr.lines().collect();
    let mut notes = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        if let Some((_, line_number)) = line.split_once(", starting at line ") {
            // The next line states the invariant.
            let note = lines.get(index + 2).and_then(|line| line.strip_prefix("note: "));
            notes.push((line_number.parse().unwrap(), note.unwrap_or_else(|| panic!("a note is missing: {stderr}"))));
        }
    }
    notes
}

fn run_script(path: &Path) -> (i32, String, String) {
    run(paxos("run --no-diagram").arg(path))
}

#[test]
fn the_notes_name_the_voters_that_the_run_shows() {
    let mut note_count = 0;
    let mut claim_count = 0;

    for entry in fs::read_dir(MUTANT_SCRIPTS).unwrap() {
        let path = entry.unwrap().path();
        let (_, stdout, stderr) = run_script(&path);

        for (line_number, note) in notes(&stderr) {
            note_count += 1;
            let run = run_up_to(&stdout, line_number);
            for claim in note.split("; ").filter_map(Claim::parse) {
                claim_count += 1;
                let voters = claim.voters_in(&run);
                let is_true = if claim.is_complete { claim.voters == voters } else { claim.voters.is_subset(&voters) };
                assert!(is_true, "{}: the run shows votes by {voters:?}, but the note says: {note}", path.display());
            }
        }
    }

    println!("checked {claim_count} statements about voters in {note_count} notes");
    assert!(note_count > 100 && claim_count > 100, "{note_count} notes, {claim_count} statements");
}

#[test]
fn a_note_does_not_contradict_the_records_and_replies_in_its_run() {
    for (mutant, expected) in [
        // Both runs show the vote being written to a disk that is durable at once.
        ("G8", "in ballot b2.1, although it didn't have all of those slots on its disk"),
        ("L1", "in ballot b1.1, and announced it, but a restart wouldn't restore that vote"),
        // Only the order of delivery matters, because a node may learn slots in any order.
        ("M14", "n1 delivered `b` in s1, although it hadn't delivered s0"),
        // The run has no `Promise`.
        ("E6", "n2 pre-accepted c1.2, and announced it, but a restart wouldn't restore that command"),
        // Both runs have a reply that looks like a vote.
        ("E2", "no node had sent a vote (`PreAcceptOk` counts as a vote only if"),
        ("R3", "in term t2 (`Appended` counts as a vote only if"),
    ] {
        let (_, _, stderr) = run_script(&Path::new(MUTANT_SCRIPTS).join(format!("{mutant}.script")));
        assert!(notes(&stderr)[0].1.contains(expected), "{mutant}: {stderr}");
    }
}

#[test]
fn a_panic_is_printed_once_and_gets_no_guessed_note() {
    // n2 restarts from an old copy of its disk. Three invariants are violated, and then a learner's assertion fails.
    let commands = "protocol basic; nodes 3; disk at-once; copy n2; cut n3; request n1 propose a; stabilize; crash n2; \
                    restore n2; restart n2; heal; cut n1 n2; cut n1 n3; request n3 propose b; stabilize";
    let (code, _, stderr) = run_text(&commands.replace("; ", "\n"));

    assert_eq!((code, notes(&stderr).len()), (1, 3), "{stderr}");
    assert!(stderr.contains("but its restart didn't restore that vote"), "{stderr}");
    assert_eq!(stderr.lines().filter(|line| line.starts_with("thread ")).count(), 1, "{stderr}");
    assert!(stderr.trim_end().ends_with("look at what the last steps did"), "{stderr}");
}

#[test]
fn many_queued_requests_are_not_mistaken_for_a_loop() {
    for (protocol, nodes, count, request) in [("cas", 3, 1_200, "x put v"), ("epaxos", 5, 500, "x append a")] {
        let requests = format!("request n1 {request}\n").repeat(count);
        let (code, _, stderr) = run_text(&format!("protocol {protocol}\nnodes {nodes}\n{requests}stabilize\n"));
        assert_eq!(code, 0, "{protocol}: {stderr}");
    }
}

fn run_text(script: &str) -> (i32, String, String) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("run.script");
    fs::write(&path, script).unwrap();
    run_script(&path)
}

/// Returns the printed run up to the effects of the command at `line_number`. Effects are indented.
fn run_up_to(stdout: &str, line_number: usize) -> Vec<Vec<&str>> {
    let mut command_count = 0;
    let is_included = |line: &&str| {
        command_count += usize::from(!line.starts_with("    "));
        command_count <= line_number
    };
    stdout.lines().take_while(is_included).map(|line| line.split_whitespace().collect()).collect()
}

/// A part of a note that says who voted in a slot and ballot.
struct Claim<'a> {
    voters: BTreeSet<&'a str>,
    /// Whether the note says that no other node voted.
    is_complete: bool,
    slot: &'a str,
    ballot: &'a str,
}

impl<'a> Claim<'a> {
    fn parse(clause: &'a str) -> Option<Self> {
        let clause = clause.rsplit("at that point: ").next().unwrap();
        let (subject, rest) = clause.split_once('`')?;
        let (_value, rest) = rest.split_once('`')?;
        let words: Vec<&str> = rest.split([' ', ',']).filter(|word| !word.is_empty()).collect();

        let (voters, slot, ballot) = match words.as_slice() {
            ["was", "chosen", "in", slot, "in", _, ballot, "by", voters @ ..] => (voters.to_vec(), slot, ballot),
            ["in", slot, "in", _, ballot, ..] if subject.contains(" vote") => {
                (subject.split([' ', ',']).collect(), slot, ballot)
            }
            _ => return None,
        };

        let is_node = |word: &&str| word.strip_prefix('n').is_some_and(|number| number.parse::<u8>().is_ok());
        let voters: BTreeSet<_> = voters.into_iter().filter(is_node).collect();
        assert!(!voters.is_empty(), "{clause}");
        Some(Self { voters, is_complete: subject.starts_with("only "), slot, ballot })
    }

    /// Returns the nodes that send a vote in this slot and ballot during `run`.
    fn voters_in<'r>(&self, run: &[Vec<&'r str>]) -> BTreeSet<&'r str> {
        let mut voters = BTreeSet::new();
        for words in run {
            if let ["decide", sender, "→", rest @ ..] = words.as_slice()
                && let Some(start) = rest.iter().position(|word| !word.starts_with('n'))
                && self.is_vote(&rest[start..], run)
            {
                voters.insert(*sender);
            }
        }
        voters
    }

    fn is_vote(&self, message: &[&str], run: &[Vec<&str>]) -> bool {
        let slot_number = |slot: &str| slot.trim_matches(['s', ',']).parse::<u64>().unwrap();
        match *message {
            ["Accepted", "x", ballot] => ballot == self.ballot, // CASPaxos, in which one register stands for the log
            ["Accepted", ballot, slot] if slot.starts_with('s') => ballot == self.ballot && slot == self.slot,
            ["Accepted", ballot, _value] => ballot == self.ballot,
            ["AcceptOk", id, ballot] => id == self.slot && ballot == self.ballot,
            ["PreAcceptOk", id, ..] => id == self.slot && self.ballot == "b0.0",
            // In Raft, the last entry that a reply acknowledges must be from the leader's term.
            ["Appended", term, "to", end, ..] if term == self.ballot && slot_number(end) > slot_number(self.slot) => {
                let last_slot = format!("s{}", slot_number(end) - 1);
                run.iter().any(|words| {
                    matches!(words.as_slice(), ["disk", _, "writes", "Appended", slot, .., entry_term]
                        if *slot == last_slot && *entry_term == term)
                })
            }
            _ => false,
        }
    }
}
