//! Runs every library, and a library that makes mistakes on purpose.

use std::mem::take;

use bytes::Bytes;

use crate::{
    Application, Cell, Disk, LIBRARIES, Load, MESSAGES, Net, Node, OURS, RAFT, command::command, durable, memory,
    options::CELLS, ways,
};

/// Short commands, of which every byte is checked.
fn load(cell: Cell, groups: usize, together: bool) -> Load {
    Load { every_byte: true, ..Load::new(cell, groups * cell.2, together) }
}

const SMALL: Cell = (3, 32, 8);

#[test]
fn every_library_orders_all_commands_in_every_cell_in_memory() {
    for (cell, together) in CELLS.into_iter().flat_map(|cell| ways(cell).iter().map(move |way| (cell, *way))) {
        for library in LIBRARIES {
            let Some(run) = library.in_memory else { continue };
            let outcome = run(load(cell, 3, together));
            let name = format!("{} {together} {cell:?}", library.name);
            assert!(outcome.verified, "{name}");
            // Our logs send one message and one answer to each follower for all commands that are offered together.
            let messages = 3 * 2 * (cell.0 as u64 - 1);
            assert!(
                ![OURS, RAFT].contains(&library.name) || outcome.counts[MESSAGES] == messages,
                "{name}: {outcome:?}"
            );
        }
    }
}

#[test]
fn every_library_orders_all_commands_in_every_way_on_disks() {
    let dir = tempfile::tempdir().expect("a directory");
    let many = [1, 4, usize::MAX].map(|pipeline| [false, true].map(|it| Load { pipeline, ..load(SMALL, 8, it) }));
    for load in many.concat().into_iter().chain([load((3, 32, 1), 64, false)]) {
        for library in LIBRARIES {
            let Some(run) = library.durable else { continue };
            let dir = tempfile::tempdir_in(&dir).expect("a directory");
            let outcome = run(load, dir.path());
            let (name, in_flight) = (format!("{} {load:?}: {outcome:?}", library.name), load.cell.2);
            assert!(outcome.verified, "{name}");
            // The last commands of the warm-up may be applied together with the first measured ones.
            assert!((load.commands - in_flight..=load.commands).contains(&(outcome.commands as usize)), "{name}");
            assert!(outcome.latencies.is_sorted(), "{name}");
            let [syncs, bytes, messages, _] = outcome.counts;
            if library.name == crate::IDEAL {
                let rounds = (load.commands / in_flight) as u64;
                assert_eq!((syncs, messages), (rounds, 2 * rounds), "{name}");
                continue;
            }
            assert_eq!(outcome.latencies.len() as u64, outcome.commands, "{name}");
            assert!(2 * 32 * outcome.commands < bytes, "a quorum has written all commands: {name}");
            assert!(0 < syncs && 0 < messages, "{name}");
            // A lone command costs a sync on each node. Two of three nodes are enough to continue, and the slowest one
            // may write two commands at once.
            let each = syncs as f64 / outcome.commands as f64;
            assert!(1 < in_flight || (1.9..=3.3).contains(&each), "{name}");
        }
    }
}

#[test]
fn an_application_detects_every_mistake() {
    let number = |number| command(number, 32).to_vec();
    let has_all = |commands, entries: &[Vec<u8>]| {
        let mut application = Application::new(load(SMALL, 1, false));
        entries.iter().for_each(|entry| application.apply(entry));
        application.has_all(commands)
    };
    assert!(has_all(2, &[number(0), number(1)]));
    assert!(has_all(2, &[[number(0), number(1)].concat()]));
    assert!(!has_all(1, &[number(1)]), "a command is missing");
    assert!(!has_all(2, &[number(0), number(0)]), "a command is repeated");
    assert!(!has_all(3, &[number(0), number(2), number(1)]), "the order is wrong");
    assert!(!has_all(1, &[number(0)[..31].to_vec()]), "a command is too short");
    for at in 0..32 {
        let mut changed = number(0);
        changed[at] ^= 1;
        assert!(!has_all(1, &[changed]), "byte {at} was changed");
    }
}

#[test]
fn a_run_with_a_mistake_is_void() {
    let dir = tempfile::tempdir().expect("a directory");
    let load = load(SMALL, 8, false);
    let in_memory = [
        memory::run::<Made<SOUND>>,
        memory::run::<Made<LOSES>>,
        memory::run::<Made<SWAPS>>,
        memory::run::<Made<REPEATS>>,
        memory::run::<Made<CHANGES>>,
        memory::run::<Made<LATE>>,
    ];
    let outcomes = in_memory.map(|run| run(load));
    assert_eq!(outcomes.each_ref().map(|outcome| outcome.verified), [true, false, false, false, false, false]);
    assert_eq!(outcomes[0].counts[MESSAGES], 2 * 8, "messages after the last command are not counted");
    let durable = [
        durable::run::<Made<SOUND>>,
        durable::run::<Made<SWAPS>>,
        durable::run::<Made<REPEATS>>,
        durable::run::<Made<CHANGES>>,
    ];
    let mut runs = 0;
    let verified = durable.map(|run| {
        runs += 1;
        run(Load { pipeline: 1, ..load }, &dir.path().join(runs.to_string())).verified
    });
    assert_eq!(verified, [true, false, false, false]);
}

/// A library for these tests. Its leader decides alone, and sends the entries to the other nodes. `FAULT` selects the
/// mistake that the library makes.
struct Made<const FAULT: u8> {
    id: usize,
    nodes: usize,
    entries: Vec<Bytes>,
    is_closed: bool,
}

const SOUND: u8 = 0;
/// The last node misses a command.
const LOSES: u8 = 1;
/// The last node receives another order.
const SWAPS: u8 = 2;
/// The last node receives a command twice.
const REPEATS: u8 = 3;
/// The last node receives a changed command.
const CHANGES: u8 = 4;
/// The leader applies its commands only at the end.
const LATE: u8 = 5;

impl<const FAULT: u8> Node for Made<FAULT> {
    type Message = Vec<Bytes>;

    fn new(id: usize, load: Load, _disk: Disk) -> Self {
        Self { id, nodes: load.cell.0, entries: Vec::new(), is_closed: false }
    }

    fn campaign(&mut self) {}

    fn leads(&self) -> bool {
        self.id == 0
    }

    fn offer(&mut self, entries: Vec<Bytes>) {
        self.entries.extend(entries);
    }

    fn receive(&mut self, _from: usize, entries: Vec<Bytes>) {
        self.entries.extend(entries);
    }

    fn carry_out(&mut self, net: &mut impl Net<Vec<Bytes>>, application: &mut Application) {
        if FAULT == LATE && self.leads() && !self.is_closed {
            return;
        }
        let mut entries = take(&mut self.entries);
        if self.leads() && (self.is_closed || !entries.is_empty()) {
            net.send(1..self.nodes, entries.clone());
            net.flush();
        }
        if self.id == self.nodes - 1 && !entries.is_empty() {
            match FAULT {
                LOSES => drop(entries.pop()),
                SWAPS => entries.reverse(),
                REPEATS => entries.push(entries[0].clone()),
                CHANGES => entries[0] = command(u64::MAX, 32),
                _ => {}
            }
        }
        entries.iter().for_each(|entry| application.apply(entry));
    }

    fn close(&mut self) {
        self.is_closed = true;
    }
}
