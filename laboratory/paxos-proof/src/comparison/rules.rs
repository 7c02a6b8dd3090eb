//! Compares each rule of the library with compiled code, and shows that this comparison would catch a mistake in it.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::multi::{Effects, Entry, Proposals, Snapshots, Until};
use paxos_messages::{Ballot, SharedSlots, Slot, Slots, Vote};
use paxos_process::{NodeId, NodeSet};

use super::probes::Probe;
use super::runs::{Method, Random, Sample};
use super::{allowing_path, read};
use crate::trusted::machine::Machine;
use crate::trusted::machine::library::{Call, Library, Rule, library};
use crate::trusted::protocol::{
    BALLOT_FILE, MESSAGES_FILE, PHASE_FILE, PROPOSALS_FILE, Protocol, REFUSAL_FILE, ROLES, SNAPSHOTS_FILE, code,
};
use crate::trusted::stop::Outcome;
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Collection, Row, Table, Value, map_fields};

#[test]
fn each_rule_allows_what_rust_does_and_a_mistake_in_it_would_not() {
    let program = read(&PROBES);
    let samples = samples();
    let library = library();
    let mut users: BTreeMap<&str, Vec<&Sample>> = BTreeMap::new();
    for sample in &samples {
        let path =
            allowing_path(&program, &library, sample).unwrap_or_else(|stop| panic!("{stop:?} in {}", sample.text));
        let path = path.unwrap_or_else(|| panic!("no interpreter path matches this probe: {}", sample.text));
        path.rules.into_iter().for_each(|rule| users.entry(rule).or_default().push(sample));
    }
    let is_caught = |name: &'static str, wrong: Rule| {
        let mut library: Library = library.clone();
        library.insert(name, wrong);
        let mut samples = users.get(name).into_iter().flatten();
        samples.any(|sample| matches!(allowing_path(&program, &library, sample), Ok(None)))
    };
    let mut not_compared = BTreeSet::new();
    for (name, rule) in &library {
        PLANTED.set(Some(*rule));
        if ![without_change, with_other_result, with_zero].into_iter().any(|mistake: Rule| is_caught(name, mistake)) {
            not_compared.extend(name.split('(').next());
        }
    }
    assert_eq!(
        not_compared,
        [OF_WHOLE_STEPS, WITHOUT_CONTENT, OF_CLAIMS].into_iter().flat_map(str::split_whitespace).collect()
    );
    for (name, other) in CONFUSED {
        assert!(is_caught(name, library[other]), "no probe distinguishes {name} from {other}");
    }
}

/// Each function on the left gets the rule of the one on the right.
const CONFUSED: &[(&str, &str)] = &[
    ("Slot.max(_)", "Slot.min(_)"),
    ("_|=_", "_&=_"),
    ("Slots.first()", "Slots.last()"),
    ("Slots.first_mut()", "Slots.last_mut()"),
    ("Slots.at_or_before(_)", "Slots.last()"),
    ("Slots.at_or_before_mut(_)", "Slots.last_mut()"),
    ("Slots.pop_first()", "Slots.first()"),
    ("Slots.from(_)", "Slots.iter()"),
    ("SharedSlots.insert_part(_, _, _)", "SharedSlots.insert_all(_, _)"),
    ("Iterator.take_while(_)", "Iterator.skip_while(_)"),
    ("Iterator.all(_)", "Iterator.any(_)"),
    ("NodeSet.union(_)", "NodeSet.difference(_)"),
    ("Effects.records", "Effects.outputs"),
    ("Effects.outputs", "Effects.records"),
];

/// No probe has these. The proofs of Basic Paxos and of the small log use them, and `comparison.rs` compares whole
/// steps.
const OF_WHOLE_STEPS: &str = "BTreeMap.clear BTreeMap.keys BTreeMap.remove Ballot.node Ballot::FAST Ballot::above
    Effects.cancel_timer Effects.emit Effects.send Effects.send_after_sync Effects.set_timer Entry::Command FirstItem.is_some
    Iterator.filter_map Iterator.max_by_key NodeSet.contains NodeSet.with NodeSet::only Number.checked_add Option.expect
    Option.filter Option.into_iter Option.take Quorums.is_fast Quorums.is_phase1 Quorums.is_phase2 Quorums.members Vec.chain
    Vec.collect Vec.extend Vec::new";

/// These only name something, and the rules that get it have its meaning.
const WITHOUT_CONTENT: &str = "Effects.outputs Effects.records Effects::new FirstOfList.and_later NodeId";

/// No compiled code has these.
const OF_CLAIMS: &str = "all exists implies ever note Quorum1.contains Quorum2.contains SLOT";

const PROBES: Protocol = Protocol {
    files: &[
        code("laboratory/paxos-proof/src/comparison/probes.rs", &["Probe"]),
        BALLOT_FILE,
        PHASE_FILE,
        MESSAGES_FILE,
        REFUSAL_FILE,
        PROPOSALS_FILE,
        SNAPSHOTS_FILE,
    ],
    ..ROLES
};

thread_local! {
    /// The right rule behind a wrong one.
    static PLANTED: Cell<Option<Rule>> = const { Cell::new(None) };
}

fn planted(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    PLANTED.get().expect("a rule is planted")(machine, call)
}

fn without_change(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let (cells, effects) = (machine.cells.clone(), machine.effects.len());
    let result = planted(machine, call)?;
    machine.cells[..cells.len()].clone_from_slice(&cells);
    machine.effects.truncate(effects);
    Ok(result)
}

fn with_other_result(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    other(&planted(machine, call)?)
}

fn with_zero(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(match planted(machine, call)? {
        Value::Term(term) => Term::literal(term.sort(), 0).into(),
        result => result,
    })
}

fn other(value: &Value) -> Outcome<Value> {
    Ok(match value {
        Value::Term(term) if term.sort() == Sort::Bool => term.not().into(),
        Value::Term(term) => term.plus(&Term::literal(term.sort(), 1)).into(),
        Value::Struct(name, fields) => Value::Struct(name.clone(), map_fields(fields, other)?),
        Value::Enum(name, _) if &**name == "Option" => Value::none(),
        Value::Table(kind, table) if *table == Table::EMPTY => {
            let key = Term::variable("key", if *kind == Collection::Set { Sort::Node } else { Sort::Slot });
            Value::Table(
                *kind,
                Table::from_row(Row { key: key.into(), is_present: Term::boolean(true), item: Value::unit() }),
            )
        }
        Value::Table(kind, table) => Value::Table(*kind, table.filter(|_| Ok(Term::boolean(false)))?),
        Value::List(_) => Value::List([].into()),
        Value::Handle(name, parts) => Value::Handle(name, parts.iter().map(other).collect::<Outcome<_>>()?),
        same => same.clone(),
    })
}

fn samples() -> Vec<Sample> {
    type Call = fn(&mut Probe<u64>, &mut Effects<u64>);
    macro_rules! calls {
        ($($name:ident)* ; $($with_effects:ident)*) => {
            [
                $((stringify!($name), (|probe, _| probe.$name()) as Call),)*
                $((stringify!($with_effects), Probe::$with_effects as Call),)*
            ]
        };
    }
    let calls = calls!(
        numbers highest_numbers any_numbers truths options options_that_change sets maps range_of_pairs ranges iterators
        beginnings parts_of_an_iterator ends_of_slots search_in_slots changes_of_slots references_into_slots
        loop_over_references loop_over_one_slot new_collections ends_of_shared_slots changes_of_shared_slots lists
        stand_ins new_proposals chains_and_patterns loops_and_local_variables;
        moves loop_with_numbers
    );
    let mut samples = Vec::new();
    for seed in 0..if std::env::var_os("PAXOS_FULL").is_some() { 150 } else { 24 } {
        let before = any_probe(&mut Random(seed));
        for (name, call) in calls {
            let (mut after, mut out) = (before.clone(), Effects::new());
            call(&mut after, &mut out);
            samples.push(Sample::new(name, &before, Method::Probe(name), &after, &out));
        }
    }
    samples
}

fn any_probe(random: &mut Random) -> Probe<u64> {
    let slot = |random: &mut Random| Slot(random.below(5) as u64);
    let node = |random: &mut Random| NodeId(random.below(3) as u8 + 1);
    let nodes = |random: &mut Random| (0..random.below(4)).map(|_| node(random)).collect::<NodeSet>();
    let ballot = |random: &mut Random| Ballot { round: 1, node: node(random) };
    let value = |random: &mut Random| Entry::Command(random.below(2) as u64 + 1);
    let vote = |random: &mut Random| Vote { ballot: ballot(random), value: value(random) };
    let proposals = |random: &mut Random| {
        let values: Vec<_> = (0..=random.below(3)).map(|_| value(random)).collect();
        Proposals::new(slot(random), ballot(random), values).unwrap()
    };
    let mut slots = Slots::new();
    (0..random.below(4)).for_each(|_| slots.insert(slot(random), slot(random)));
    // The log comes before the shared slots, as `move_below` demands.
    let mut log = SharedSlots::new();
    let mut shared = SharedSlots::new();
    (0..random.below(3)).for_each(|_| shared.insert(slot(random), vote(random)));
    if random.below(3) != 0 {
        let list = proposals(random);
        shared.insert_all(list.slots().start, list.votes());
    }
    if shared.get(Slot(0)).is_none() {
        log.insert(Slot(0), vote(random));
    }
    Probe {
        a: slot(random),
        b: slot(random),
        count: random.below(3),
        flags: (random.below(2) == 0, random.below(2) == 0),
        maybe: (random.below(3) != 0).then(|| slot(random)),
        pair: (random.below(4) != 0).then(|| (slot(random), slot(random))),
        until: [Until::Next(slot(random)), Until::Ask(slot(random)), Until::End][random.below(3)],
        vote: vote(random),
        node: node(random),
        nodes: nodes(random),
        others: nodes(random),
        map: (0..random.below(4)).map(|_| (slot(random), slot(random))).collect(),
        sets: (0..random.below(3)).map(|_| (slot(random), nodes(random))).collect(),
        by_node: (0..random.below(4)).map(|_| ((slot(random), node(random)), slot(random))).collect(),
        slots,
        shared,
        log,
        proposals: proposals(random),
        snapshots: Snapshots::new(),
        limit: Slot(8),
    }
}
