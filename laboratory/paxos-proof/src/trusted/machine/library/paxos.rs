//! The types of this workspace that the roles use: `NodeSet`, `Quorums`, `Ballot` and `Entry`.

use super::{Call, Machine, Rule, iterator};
use crate::trusted::stop::Outcome;
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::Collection::Set;
use crate::trusted::value::{Row, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("NodeSet::EMPTY", |_, _| Ok(Value::Table(Set, Table::EMPTY))),
    ("NodeSet::only(_)", |machine, call| with(&Table::EMPTY, &node(machine, call, 0)?)),
    ("NodeSet.with(_)", |machine, call| with(call.table(0, Set)?, &node(machine, call, 1)?)),
    ("NodeSet.without(_)", |machine, call| {
        Ok(Value::Table(Set, call.table(0, Set)?.remove(&node(machine, call, 1)?)?))
    }),
    ("NodeSet.contains(_)", |machine, call| Ok(call.table(0, Set)?.has(&node(machine, call, 1)?)?.into())),
    ("NodeSet.is_empty()", |_, call| Ok(call.table(0, Set)?.has_rows()?.not().into())),
    ("NodeSet.insert(_)", insert),
    ("NodeSet.iter()", |_, call| Ok(iterator(call.table(0, Set)?.keys()?))),
    ("NodeSet.union(_)", |_, call| Ok(Value::Table(Set, call.table(0, Set)?.over(call.table(1, Set)?)?))),
    ("NodeSet.difference(_)", |_, call| Ok(Value::Table(Set, difference(call)?))),
    ("NodeSet.is_subset(_)", |_, call| Ok(difference(call)?.has_rows()?.not().into())),
    ("Quorums.members()", members),
    ("Quorums.is_phase1(_)", |_, call| contains_quorum(call.table(1, Set)?, Sort::Quorum1)),
    ("Quorums.is_phase2(_)", |_, call| contains_quorum(call.table(1, Set)?, Sort::Quorum2)),
    // Any answer is allowed, because Basic Paxos has no votes in the fast ballot.
    ("Quorums.is_fast(_)", |machine, _| Ok(machine.new_symbol(Sort::Bool)?.into())),
    ("Ballot::FAST", |_, _| Ok(fast().into())),
    ("Ballot::above(_, _)", above),
    ("Ballot.node", |machine, call| Ok(owner(call.term(machine, 0, Sort::Ballot)?).into())),
    ("Ballot{round:0,node:NodeId(0)}", |_, _| Ok(Term::symbol("ballot 0", Sort::Ballot, &[]).into())),
    ("NodeId(0)", lowest_node),
    ("Entry::Noop", |_, _| Ok(Term::symbol("no-op", Sort::Value, &[]).into())),
    ("Entry::Command(_)", |machine, call| {
        Ok(Term::symbol("command", Sort::Value, &[call.term(machine, 0, Sort::Value)?]).into())
    }),
];

/// The `Quorums` of all nodes.
pub(crate) fn quorums() -> Value {
    Value::with_fields("Quorums", Vec::new())
}

pub(crate) fn is_in(node: &Term, quorum: &Term) -> Term {
    Term::symbol(&format!("in {:?}", quorum.sort()), Sort::Bool, &[node.clone(), quorum.clone()])
}

fn node(machine: &Machine<'_>, call: &Call<'_>, index: usize) -> Outcome<Value> {
    call.term(machine, index, Sort::Node).map(Value::Term)
}

fn with(set: &Table, node: &Value) -> Outcome<Value> {
    Ok(Value::Table(Set, set.insert(node, &Value::unit())?))
}

fn insert(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let set = call.table(0, Set)?;
    let node = node(machine, call, 1)?;
    machine.set(call.place()?, with(set, &node)?)?;
    Ok(set.has(&node)?.not().into())
}

fn difference(call: &Call<'_>) -> Outcome<Table> {
    call.table(0, Set)?.filter(|row| Ok(call.table(1, Set)?.has(&row.key)?.not()))
}

fn members(_: &mut Machine<'_>, _: &Call<'_>) -> Outcome<Value> {
    let node = Term::variable("key", Sort::Node);
    let has = Term::symbol("is member", Sort::Bool, std::slice::from_ref(&node));
    Ok(Value::Table(Set, Table::of(Row { key: node.into(), has, item: Value::unit() })))
}

/// A set that contains a quorum is a quorum.
fn contains_quorum(set: &Table, sort: Sort) -> Outcome<Value> {
    let quorum = Term::variable("quorum", sort);
    let node = Term::variable("node", Sort::Node);
    let is_covered = is_in(&node, &quorum).implies(&set.has(&node.clone().into())?);
    Ok(is_covered.for_all(&[node]).exists(&[quorum]).into())
}

fn fast() -> Term {
    Term::symbol("fast ballot", Sort::Ballot, &[])
}

fn owner(ballot: Term) -> Term {
    Term::symbol("owner of", Sort::Node, &[ballot])
}

/// `claims/ballots.rs` proves this from the source of the function.
fn above(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let is_found = machine.new_symbol(Sort::Bool)?;
    let ballot = machine.new_symbol(Sort::Ballot)?;
    let is_higher = call.data(machine, 0)?.less(&Value::some_if(Term::truth(true), ballot.clone().into()))?;
    let is_own = owner(ballot.clone()).equals(&call.term(machine, 1, Sort::Node)?);
    machine.assume(&is_found.implies(&Term::all([is_higher, is_own, ballot.equals(&fast()).not()])))?;
    Ok(Value::some_if(is_found, ballot.into()))
}

/// The proof of `Ballot::above` knows the number of a node. Elsewhere, this node can only be the start of a range.
fn lowest_node(machine: &mut Machine<'_>, _: &Call<'_>) -> Outcome<Value> {
    if machine.program.protocol.sort("NodeId") == Some(Sort::Number) {
        return Ok(Term::literal(Sort::Number, 0).into());
    }
    Ok(Value::Handle("NodeId(0)", [].into()))
}
