//! The interpreter's models (*rules*) of the workspace's `NodeSet`, `Quorums`, `Ballot` and `Entry`.

use super::{Call, Machine, Rule, iterator};
use crate::trusted::stop::Outcome;
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::Collection::Set;
use crate::trusted::value::{Row, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("NodeSet::EMPTY", |_, _| Ok(Value::Table(Set, Table::EMPTY))),
    ("NodeSet::only(_)", |machine, call| with_node(&Table::EMPTY, &node_arg(machine, call, 0)?)),
    ("NodeSet.with(_)", |machine, call| with_node(call.table_arg(0, Set)?, &node_arg(machine, call, 1)?)),
    ("NodeSet.without(_)", |machine, call| {
        Ok(Value::Table(Set, call.table_arg(0, Set)?.remove(&node_arg(machine, call, 1)?)?))
    }),
    ("NodeSet.contains(_)", |machine, call| {
        Ok(call.table_arg(0, Set)?.contains_key(&node_arg(machine, call, 1)?)?.into())
    }),
    ("NodeSet.is_empty()", |_, call| Ok(call.table_arg(0, Set)?.has_rows()?.not().into())),
    ("NodeSet.insert(_)", insert),
    ("NodeSet.iter()", |_, call| Ok(iterator(call.table_arg(0, Set)?.keys()?))),
    ("NodeSet.union(_)", |_, call| Ok(Value::Table(Set, call.table_arg(0, Set)?.overlay(call.table_arg(1, Set)?)?))),
    ("NodeSet.difference(_)", |_, call| Ok(Value::Table(Set, difference(call)?))),
    ("NodeSet.is_subset(_)", |_, call| Ok(difference(call)?.has_rows()?.not().into())),
    ("Quorums.members()", members),
    ("Quorums.is_phase1(_)", |_, call| contains_quorum(call.table_arg(1, Set)?, Sort::Quorum1)),
    ("Quorums.is_phase2(_)", |_, call| contains_quorum(call.table_arg(1, Set)?, Sort::Quorum2)),
    // The result can be arbitrary, because Basic Paxos has no votes in the fast ballot.
    ("Quorums.is_fast(_)", |machine, _| Ok(machine.fresh_symbol(Sort::Bool)?.into())),
    ("Ballot::FAST", |_, _| Ok(fast_ballot().into())),
    ("Ballot::above(_, _)", above),
    ("Ballot.node", |machine, call| Ok(ballot_owner(call.term_arg(machine, 0, Sort::Ballot)?).into())),
    ("Ballot{round:0,node:NodeId(0)}", |_, _| Ok(Term::symbol("ballot 0", Sort::Ballot, &[]).into())),
    ("NodeId(0)", lowest_node),
    ("Entry::Noop", |_, _| Ok(Term::symbol("no-op", Sort::Value, &[]).into())),
    ("Entry::Command(_)", |machine, call| {
        Ok(Term::symbol("command", Sort::Value, &[call.term_arg(machine, 0, Sort::Value)?]).into())
    }),
];

/// Returns the `Quorums` that all nodes share.
pub(crate) fn quorums() -> Value {
    Value::with_fields("Quorums", Vec::new())
}

pub(crate) fn is_in_quorum(node: &Term, quorum: &Term) -> Term {
    Term::symbol(&format!("in {:?}", quorum.sort()), Sort::Bool, &[node.clone(), quorum.clone()])
}

fn node_arg(machine: &Machine<'_>, call: &Call<'_>, index: usize) -> Outcome<Value> {
    call.term_arg(machine, index, Sort::Node).map(Value::Term)
}

fn with_node(set: &Table, node: &Value) -> Outcome<Value> {
    Ok(Value::Table(Set, set.insert(node, &Value::unit())?))
}

fn insert(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let set = call.table_arg(0, Set)?;
    let node = node_arg(machine, call, 1)?;
    machine.set(call.receiver_place()?, with_node(set, &node)?)?;
    Ok(set.contains_key(&node)?.not().into())
}

fn difference(call: &Call<'_>) -> Outcome<Table> {
    call.table_arg(0, Set)?.filter(|row| Ok(call.table_arg(1, Set)?.contains_key(&row.key)?.not()))
}

fn members(_: &mut Machine<'_>, _: &Call<'_>) -> Outcome<Value> {
    let node = Term::variable("key", Sort::Node);
    let is_present = Term::symbol("is member", Sort::Bool, std::slice::from_ref(&node));
    Ok(Value::Table(Set, Table::from_row(Row { key: node.into(), is_present, item: Value::unit() })))
}

/// Returns the condition under which `set` contains a quorum, and is therefore a quorum itself.
fn contains_quorum(set: &Table, sort: Sort) -> Outcome<Value> {
    let quorum = Term::variable("quorum", sort);
    let node = Term::variable("node", Sort::Node);
    let is_covered = is_in_quorum(&node, &quorum).implies(&set.contains_key(&node.clone().into())?);
    Ok(is_covered.for_all(&[node]).exists(&[quorum]).into())
}

fn fast_ballot() -> Term {
    Term::symbol("fast ballot", Sort::Ballot, &[])
}

fn ballot_owner(ballot: Term) -> Term {
    Term::symbol("owner of", Sort::Node, &[ballot])
}

/// Models `Ballot::above`. `claims/ballots.rs` proves these properties from the function's source.
fn above(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let is_some = machine.fresh_symbol(Sort::Bool)?;
    let ballot = machine.fresh_symbol(Sort::Ballot)?;

    let previous_ballot = call.data_arg(machine, 0)?;
    let is_higher = previous_ballot.less_than(&Value::some_if(Term::boolean(true), ballot.clone().into()))?;
    let is_owned_by_node = ballot_owner(ballot.clone()).equals(&call.term_arg(machine, 1, Sort::Node)?);
    let is_not_fast = ballot.equals(&fast_ballot()).not();
    machine.assume(&is_some.implies(&Term::all([is_higher, is_owned_by_node, is_not_fast])))?;

    Ok(Value::some_if(is_some, ballot.into()))
}

/// Models `NodeId(0)`. Only the proof of `Ballot::above` treats node IDs as numbers. In the other proofs, this ID can
/// only be used as the start of a range.
fn lowest_node(machine: &mut Machine<'_>, _: &Call<'_>) -> Outcome<Value> {
    if machine.program.protocol.sort_of("NodeId") == Some(Sort::Number) {
        return Ok(Term::literal(Sort::Number, 0).into());
    }
    Ok(Value::Handle("NodeId(0)", [].into()))
}
