//! Tells the reader why a goal is not proved: a state of three nodes in which the invariants hold, and a step that
//! breaks one.

mod notation;
mod search;

use std::collections::BTreeSet;
use std::fmt::Write as _;

use self::notation::Notation;
use crate::trusted::cluster::{Case, Obligation, Trace};
use crate::trusted::induction::{FailureReporter, Goal, statement_name};
use crate::trusted::machine::EffectKind;
use crate::trusted::program::{Program, Sources, StatementKind};
use crate::trusted::protocol::{Action, is_proof_file};
use crate::trusted::solver::Z3;
use crate::trusted::stop::{Line, Outcome};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Projection, Value};

pub(crate) struct Explainer<'a> {
    pub(crate) program: &'a Program,
    pub(crate) texts: &'a Sources,
    /// Whether `texts` differ from the files, so that no other command runs the same code.
    pub(crate) is_edited: bool,
    pub(crate) z3: Z3,
}

/// A goal that is not proved.
pub(crate) struct Failure {
    pub(crate) name: String,
    pub(crate) text: String,
}

impl FailureReporter for Explainer<'_> {
    type Report = Failure;

    fn counterexample(&mut self, goal: &Goal<'_>) -> Outcome<Option<Failure>> {
        let mut text = String::new();
        let notation = if let Some(notation) = search::smallest(&mut self.z3, self.program, goal, true)? {
            notation
        } else if let Some(notation) = search::smallest(&mut self.z3, self.program, goal, false)? {
            let [first, second] = [Sort::Quorum1, Sort::Quorum2].map(|sort| notation.quorums(sort));
            _ = writeln!(text, "Suppose that the phase 1 quorums are {first} and the phase 2 quorums are {second}.");
            notation
        } else {
            return Ok(None);
        };
        if let Some(world) = goal.world.as_ref().filter(|_| !self.program.protocol.actions.is_empty()) {
            text += &self.history(&notation, world)?;
            if let Some(case) = goal.case {
                text += &state(&notation, &world.field("me")?, case)?;
            }
            if goal.is_about_other {
                text += &state(&notation, &world.field("other")?, goal.case.expect("only a case has two nodes"))?;
            }
        }
        if let Some(case) = goal.case {
            text += &self.story(&notation, case)?;
        }
        text += &self.conclusion(&notation, goal);
        if goal.world.is_some() && !self.program.protocol.actions.is_empty() {
            text += UNREACHABLE;
            text += if self.is_edited { SEARCH_EDITED } else { SEARCH };
        }
        Ok(Some(Failure { name: name(goal), text }))
    }

    fn give_up(&mut self, goal: &Goal<'_>) -> Failure {
        let mut text = "z3 found no proof within its limits, and no counterexample with three nodes.\n".to_owned();
        if let Some(case) = goal.case {
            text += &format!("The unproved case runs these lines:\n{}", self.lines(&case.trace.lines));
        }
        text += "help: if the code is safe, add the invariants that this case needs to `#[uses]`, or prove one step of \
                 the argument as a `#[lemma]`\n";
        Failure { name: name(goal), text }
    }
}

impl Explainer<'_> {
    fn history(&self, notation: &Notation, world: &Value) -> Outcome<String> {
        let mut facts = String::new();
        for function in self.program.statements.iter().filter(|statement| statement.kind == StatementKind::History) {
            let Value::Table(_, table) = world.field("history")?.field(&function.name)? else { continue };
            let variables = Value::tuple(self.program.parameter_variables(&function.code)?).leaves()?;
            for row in notation.rows(&table)? {
                let names = variables.iter().filter_map(notation::name_of);
                let values: Vec<_> = names.zip(row.key.leaves()?).collect();
                let sentence = notation.sentence(function, &values);
                // An acceptor that has left several ballots needs only one line.
                match sentence.rsplit_once(' ') {
                    Some((start, ballot)) if &*function.name == "has_left" && facts.contains(start) => {
                        facts.insert_str(facts.len() - 1, &format!(" and {ballot}"));
                    }
                    _ => _ = writeln!(facts, "    {sentence}"),
                }
            }
        }
        Ok(if facts.is_empty() {
            "Suppose that the invariants hold and that nothing has been sent.\n".into()
        } else {
            format!("Suppose that the invariants hold, and that:\n{facts}")
        })
    }

    fn story(&self, notation: &Notation, case: &Case) -> Outcome<String> {
        let me = notation.term(&Term::symbol("me.id", Sort::Node, &[]));
        let story = &case.trace;
        let mut text = match (case.before.as_ref().and_then(|it| it.loop_function.as_ref()), &story.event, story.action)
        {
            (Some(function), ..) => format!("Then {me} continues from the loop in `{function}`:\n"),
            (None, Some(record), Action::Replay) => format!("Then {me} replays {}:\n", notation.value(record)?),
            (None, Some(event), _) => format!("Then {me} {}:\n", self.step(notation, story, event)?),
            (None, None, Action::Call(_)) => format!("Then {me} runs these lines:\n"),
            (None, None, Action::Restart | Action::Forget) => format!("Then {me} crashes and restarts.\n"),
            (None, None, Action::Checkpoint) => format!("Then {me} replaces its records with a checkpoint:\n"),
            (None, None, Action::Init | Action::Step | Action::Replay) => {
                "In the initial state, all nodes are new:\n".into()
            }
        };
        text += &self.lines(&story.lines);
        for effect in &story.effects {
            let verb = match effect.kind {
                EffectKind::Send => "sends",
                EffectKind::Persist => "writes",
                EffectKind::SendAfterSync => "waits for the sync and then sends",
                EffectKind::Emit => "outputs",
                EffectKind::Note => continue,
            };
            _ = writeln!(text, "{me} {verb} {}.", notation.value(&effect.value)?);
        }
        if let Obligation::Invariants(after) = &case.obligation
            && story.effects.iter().any(|effect| effect.kind == EffectKind::Persist)
            && notation.holds(&after.world.field("me")?.field("lost")?.to_term(Sort::Bool)?)
        {
            _ = writeln!(text, "{me} will crash before all of these records are durable.");
        }
        Ok(text)
    }

    /// What the node does in a step. The nodes of `claims/` use `Start` for everything that they do without an event.
    fn step(&self, notation: &Notation, story: &Trace, event: &Value) -> Outcome<String> {
        let is_any_node = self.program.protocol.node_file().is_some_and(is_proof_file);
        if !is_any_node || &*notation.variant(event)?.name != "Start" {
            return notation.event(event);
        }
        match &story.role_call {
            Some(call) if call.method.ends_with("::step") => notation.event(event),
            Some(call) => notation.call(call),
            None => Ok("acts on its own".into()),
        }
    }

    /// The lines that have run, without those that only route an event or check a state. A long list also leaves out
    /// `replay`.
    fn lines(&self, lines: &[Line]) -> String {
        let is_rule = |line: &&Line| !["step", "receive", "check_invariants"].contains(&&*line.function);
        let mut shown: Vec<(&Line, &str)> = lines
            .iter()
            .filter(|line| !is_proof_file(line.file))
            .filter(is_rule)
            .map(|line| (line, self.source(line)))
            .collect();
        shown.retain(|(_, source)| !["check_invariants", "assert!"].iter().any(|word| source.contains(word)));
        let mut seen = BTreeSet::new();
        shown.retain(|(line, _)| seen.insert(*line));
        if LONG < shown.len() {
            shown.retain(|(line, _)| &*line.function != "replay");
        }
        let mut text = String::new();
        let mut file = "";
        for (line, source) in shown {
            if line.file != file {
                file = line.file;
                _ = writeln!(text, "    {file}");
            }
            _ = writeln!(text, "    {:>5}  {source}", line.number);
        }
        text
    }

    fn source(&self, line: &Line) -> &str {
        let text = self.texts[line.file].lines().nth(line.number - 1).unwrap_or_default();
        text.split(" // ").next().unwrap_or(text).trim()
    }

    fn conclusion(&self, notation: &Notation, goal: &Goal<'_>) -> String {
        match (goal.statement, goal.case.map(|case| &case.obligation)) {
            (Some(statement), _) if statement.sentence.is_some() => {
                format!("{}\n", notation.sentence(statement, &goal.witnesses))
            }
            (Some(statement), _) => {
                let values = goal.witnesses.iter().map(|(name, value)| format!("{name} = {}", notation.term(value)));
                let values = values.collect::<Vec<_>>().join(", ");
                let values = if values.is_empty() { values } else { format!(" for {values}") };
                let file = statement.code.body.line.file;
                format!("{} is now false{values}. It is defined in {file}.\n", statement.name)
            }
            (None, Some(Obligation::Condition { line, .. })) => {
                format!(
                    "The node now panics or violates a collection's precondition at {line}: {}\n",
                    self.source(line)
                )
            }
            (None, _) => String::new(),
        }
    }
}

fn name(goal: &Goal<'_>) -> String {
    statement_name(goal.statement).to_owned()
}

/// The fields of a node. Of its roles, only those are shown that act in the case.
fn state(notation: &Notation, node: &Value, case: &Case) -> Outcome<String> {
    let id = notation.value(&node.field("id")?)?;
    let Value::Struct(_, fields) = node.field("memory")? else { return Ok(String::new()) };
    let is_lost = notation.holds(&node.field("lost")?.to_term(Sort::Bool)?);
    let warning = if is_lost { ", and its next crash will lose some of its records" } else { "" };
    let mut text = format!("{id} is in this state{warning}:\n");
    for (name, value) in fields.iter().filter(|(name, _)| !notation::HIDDEN.contains(&&**name)) {
        let acts = case.trace.lines.is_empty() || case.trace.lines.iter().any(|line| line.file.contains(&**name));
        if matches!(value, Value::Struct(..)) && !acts {
            continue;
        }
        let in_memory = notation.value(value)?;
        let on_disk = notation.value(&node.field("disk")?.project(&Projection::Field(name.clone()))?)?;
        _ = writeln!(text, "    {name}: {in_memory}");
        if (is_lost || matches!(case.trace.action, Action::Restart | Action::Checkpoint)) && in_memory != on_disk {
            _ = writeln!(text, "    {name} after a restart: {on_disk}");
        }
    }
    Ok(text)
}

const UNREACHABLE: &str = "\nnote: this counterexample assumes a state that may not occur in any real run\n";
const SEARCH: &str = "help: to search for a complete run, use `cargo paxos check`\n";
const SEARCH_EDITED: &str =
    "help: to search for a complete run, make the same edit in the source file, then use `cargo paxos check`\n";

const LONG: usize = 10;
