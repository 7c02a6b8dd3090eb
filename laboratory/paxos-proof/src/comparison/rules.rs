//! Tests the individual *rules* of the interpreter's library, each of which models one function such as `Option::map`.
//!
//! The test first checks that the rules allow whatever the compiled probes in `probes.rs` do. It then injects a bug
//! into each rule in turn, to show that this comparison would catch it.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use paxos_messages::multi::{Effects, Entry, Proposals, Snapshots, Until};
use paxos_messages::{Ballot, SharedSlots, Slot, Slots, Vote};
use paxos_process::{NodeId, NodeSet};

use super::probes::Probe;
use super::runs::{Method, Random, Sample};
use super::{find_matching_path, read_program};
use crate::trusted::machine::Machine;
use crate::trusted::machine::library::{Call, Library, Rule, library};
use crate::trusted::protocol::{
    BALLOT_FILE, MESSAGES_FILE, PHASE_FILE, PROPOSALS_FILE, Protocol, REFUSAL_FILE, ROLES, SNAPSHOTS_FILE, code,
};
use crate::trusted::stop::Outcome;
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Collection, Row, Table, Value, map_fields};

#[test]
fn rules_match_the_compiled_code_and_injected_bugs_are_caught() {
    let program = read_program(&PROBES);
    let samples = probe_samples();
    let library = library();

    // Every sample must have a matching path. Record which rules that path uses.
    let mut samples_by_rule: BTreeMap<&str, Vec<&Sample>> = BTreeMap::new();
    for sample in &samples {
        let coverage = find_matching_path(&program, &library, sample)
            .unwrap_or_else(|stop| panic!("{stop:?} in {}", sample.description))
            .unwrap_or_else(|| panic!("no interpreter path matches this probe: {}", sample.description));
        for rule in coverage.rules {
            samples_by_rule.entry(rule).or_default().push(sample);
        }
    }

    // A bug is caught if it leaves some sample without a matching path.
    let is_caught = |name: &'static str, buggy_rule: Rule| {
        let mut buggy_library: Library = library.clone();
        buggy_library.insert(name, buggy_rule);
        let mut affected_samples = samples_by_rule.get(name).into_iter().flatten();
        affected_samples.any(|sample| matches!(find_matching_path(&program, &buggy_library, sample), Ok(None)))
    };

    // At least one of three generic bugs must be caught in every rule, apart from the listed exceptions.
    let mut untested_rules = BTreeSet::new();
    for (name, rule) in &library {
        ORIGINAL_RULE.set(Some(*rule));
        let generic_bugs: [Rule; 3] = [discard_side_effects, corrupt_result, return_zero];
        if !generic_bugs.into_iter().any(|bug| is_caught(name, bug)) {
            let name_without_arguments = name.split('(').next();
            untested_rules.extend(name_without_arguments);
        }
    }
    let exceptions = [RULES_TESTED_BY_STEPS, HANDLE_RULES, PROOF_ONLY_RULES];
    assert_eq!(untested_rules, exceptions.into_iter().flat_map(str::split_whitespace).collect());

    // Confusing two similar functions must be caught too.
    for (name, substitute) in SIMILAR_FUNCTIONS {
        assert!(is_caught(name, library[substitute]), "no probe distinguishes {name} from {substitute}");
    }
}

/// Pairs of similar functions. The test injects a bug by giving the first function the rule of the second.
const SIMILAR_FUNCTIONS: &[(&str, &str)] = &[
    ("Slot.max(_)", "Slot.min(_)"),
    ("_|=_", "_&=_"),
    ("Slots.first()", "Slots.last()"),
    ("Slots.first_mut()", "Slots.last_mut()"),
    ("Slots.at_or_before(_)", "Slots.last()"),
    ("Slots.at_or_before_mut(_)", "Slots.last_mut()"),
    ("Slots.pop_first()", "Slots.first()"),
    ("Slots.iter_from(_)", "Slots.iter()"),
    ("SharedSlots.insert_part(_, _, _)", "SharedSlots.insert_all(_, _)"),
    ("Iterator.take_while(_)", "Iterator.skip_while(_)"),
    ("Iterator.all(_)", "Iterator.any(_)"),
    ("NodeSet.union(_)", "NodeSet.difference(_)"),
    ("Effects.records", "Effects.outputs"),
    ("Effects.outputs", "Effects.records"),
];

/// Rules that the probes don't test. The proofs of Basic Paxos and `paxos-small` use them, and `comparison.rs` compares
/// complete steps of those protocols.
const RULES_TESTED_BY_STEPS: &str = "BTreeMap.clear BTreeMap.keys BTreeMap.remove Ballot.node Ballot::FAST Ballot::above
    Effects.cancel_timer Effects.emit Effects.send Effects.send_after_sync Effects.set_timer Entry::Command FirstItem.is_some
    Iterator.filter_map Iterator.max_by_key NodeSet.contains NodeSet.with NodeSet::only Number.checked_add Option.expect
    Option.filter Option.into_iter Option.take Quorums.is_fast Quorums.is_phase1 Quorums.is_phase2 Quorums.members Vec.chain
    Vec.collect Vec.extend Vec::new";

/// Rules that only return a *handle*, an opaque placeholder. The behaviour lies in the rules that receive it.
const HANDLE_RULES: &str = "Effects.outputs Effects.records Effects::new FirstOfList.and_later NodeId";

/// Rules for the built-in functions of `claims/` and `invariants/`, which have no compiled counterpart.
const PROOF_ONLY_RULES: &str = "all exists implies ever note Quorum1.contains Quorum2.contains SLOT";

/// The configuration for interpreting `probes.rs`. It models types in the same way as the proof of the Multi-Paxos
/// roles.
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
    /// The correct rule that the injected bug wraps. A `Rule` is a function pointer, so it can't capture this value.
    static ORIGINAL_RULE: Cell<Option<Rule>> = const { Cell::new(None) };
}

fn call_original_rule(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    ORIGINAL_RULE.get().expect("a rule is planted")(machine, call)
}

/// A buggy rule that returns the correct result, but undoes the call's writes and effects.
fn discard_side_effects(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let saved_cells = machine.cells.clone();
    let effect_count = machine.effects.len();
    let result = call_original_rule(machine, call)?;

    machine.cells[..saved_cells.len()].clone_from_slice(&saved_cells);
    machine.effects.truncate(effect_count);
    Ok(result)
}

/// A buggy rule that returns a different result.
fn corrupt_result(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    corrupt(&call_original_rule(machine, call)?)
}

/// A buggy rule that returns zero or false in place of any scalar result.
fn return_zero(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(match call_original_rule(machine, call)? {
        Value::Term(term) => Term::literal(term.sort(), 0).into(),
        result => result,
    })
}

/// Returns a different value of the same type where possible, and otherwise the value itself.
fn corrupt(value: &Value) -> Outcome<Value> {
    Ok(match value {
        Value::Term(term) if term.sort() == Sort::Bool => term.not().into(),
        Value::Term(term) => term.plus(&Term::literal(term.sort(), 1)).into(),
        Value::Struct(name, fields) => Value::Struct(name.clone(), map_fields(fields, corrupt)?),
        Value::Enum(name, _) if &**name == "Option" => Value::none(),
        Value::Table(kind, table) if *table == Table::EMPTY => {
            let key = Term::variable("key", if *kind == Collection::Set { Sort::Node } else { Sort::Slot });
            let row = Row { key: key.into(), is_present: Term::boolean(true), item: Value::unit() };
            Value::Table(*kind, Table::from_row(row))
        }
        Value::Table(kind, table) => Value::Table(*kind, table.filter(|_| Ok(Term::boolean(false)))?),
        Value::List(_) => Value::List([].into()),
        Value::Handle(name, contents) => Value::Handle(name, contents.iter().map(corrupt).collect::<Outcome<_>>()?),
        unchanged => unchanged.clone(),
    })
}

/// Runs every compiled probe on a series of random states, and records the results.
fn probe_samples() -> Vec<Sample> {
    type ProbeFn = fn(&mut Probe<u64>, &mut Effects<u64>);

    // Pairs each probe with its name. The probes after the semicolon also take an `Effects`.
    macro_rules! named_probes {
        ($($name:ident)* ; $($with_effects:ident)*) => {
            [
                $((stringify!($name), (|probe, _| probe.$name()) as ProbeFn),)*
                $((stringify!($with_effects), Probe::$with_effects as ProbeFn),)*
            ]
        };
    }
    let probes = named_probes!(
        slot_arithmetic extreme_numbers approximated_arithmetic boolean_operators option_combinators option_references
        node_set_operations map_operations map_range_with_tuple_keys slot_ranges iterator_reductions
        take_while_and_skip_while partly_consumed_iterator slots_accessors slots_search slots_updates
        slots_mutable_references loop_over_references loop_over_one_slot new_collections shared_slots_accessors
        shared_slots_updates shared_slots_batch_inserts stand_ins new_proposals let_chains_and_patterns
        loops_and_local_variables;
        shared_slots_move_below loop_with_enumerate
    );

    let seed_count = if std::env::var_os("PAXOS_FULL").is_some() { 150 } else { 24 };
    let mut samples = Vec::new();
    for seed in 0..seed_count {
        let before = random_state(&mut Random { state: seed });
        for (name, run_probe) in probes {
            let mut after = before.clone();
            let mut out = Effects::new();
            run_probe(&mut after, &mut out);
            samples.push(Sample::new(name, &before, Method::Probe(name), &after, &out));
        }
    }
    samples
}

fn random_state(random: &mut Random) -> Probe<u64> {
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
    for _ in 0..random.below(4) {
        slots.insert(slot(random), slot(random));
    }

    // `move_below` requires all slots in `log` to be lower than those in `shared_slots`.
    let mut log = SharedSlots::new();
    let mut shared_slots = SharedSlots::new();
    for _ in 0..random.below(3) {
        shared_slots.insert(slot(random), vote(random));
    }
    if random.below(3) != 0 {
        let batch = proposals(random);
        shared_slots.insert_all(batch.slots().start, batch.votes());
    }
    if shared_slots.get(Slot(0)).is_none() {
        log.insert(Slot(0), vote(random));
    }

    Probe {
        a: slot(random),
        b: slot(random),
        count: random.below(3),
        flags: (random.below(2) == 0, random.below(2) == 0),
        optional_slot: (random.below(3) != 0).then(|| slot(random)),
        slot_pair: (random.below(4) != 0).then(|| (slot(random), slot(random))),
        until: [Until::Next(slot(random)), Until::Ask(slot(random)), Until::End][random.below(3)],
        vote: vote(random),
        node: node(random),
        nodes: nodes(random),
        other_nodes: nodes(random),
        slot_map: (0..random.below(4)).map(|_| (slot(random), slot(random))).collect(),
        node_sets: (0..random.below(3)).map(|_| (slot(random), nodes(random))).collect(),
        by_slot_and_node: (0..random.below(4)).map(|_| ((slot(random), node(random)), slot(random))).collect(),
        slots,
        shared_slots,
        log,
        proposals: proposals(random),
        snapshots: Snapshots::new(),
        limit: Slot(8),
    }
}
