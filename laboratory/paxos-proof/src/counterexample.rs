//! Explains a failed proof to the user. Where possible, the report shows a counterexample with three nodes: a state in
//! which all invariants hold, and a step that violates one of them.
//!
//! `search.rs` finds the counterexample, `notation.rs` formats its values, and this file assembles the report.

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

/// Writes the report for a *goal* (one formula of the proof) that z3 couldn't prove.
pub(crate) struct Explainer<'a> {
    pub(crate) program: &'a Program,
    pub(crate) sources: &'a Sources,
    /// Whether `sources` differs from the files on disk, in which case no other command runs the same code.
    pub(crate) is_edited: bool,
    pub(crate) z3: Z3,
}

pub(crate) struct Failure {
    /// The name of the claim or invariant that the goal belongs to.
    pub(crate) name: String,
    pub(crate) text: String,
}

impl FailureReporter for Explainer<'_> {
    type Report = Failure;

    fn counterexample(&mut self, goal: &Goal<'_>) -> Outcome<Option<Failure>> {
        // Try majority quorums first. If only other quorums yield a counterexample, the report has to list them.
        let mut search = |has_majorities| search::find_smallest(&mut self.z3, self.program, goal, has_majorities);
        let mut smallest = search(true)?;
        if smallest.is_none() {
            smallest = search(false)?;
        }
        let Some(notation) = smallest else { return Ok(None) };

        let mut text = String::new();
        if !notation.cluster.has_majorities {
            let phase1_quorums = notation.format_quorums(Sort::Quorum1);
            let phase2_quorums = notation.format_quorums(Sort::Quorum2);
            _ = writeln!(
                text,
                "Suppose that the phase 1 quorums are {phase1_quorums} and the phase 2 quorums are {phase2_quorums}."
            );
        }

        // Describe the initial state. The proof of `Ballot::above` has no actions, and no cluster to describe.
        let has_cluster = !self.program.protocol.actions.is_empty();
        if has_cluster && let Some(world) = &goal.world {
            text += &self.describe_history(&notation, world)?;
            if let Some(case) = goal.case {
                text += &describe_state(&notation, &world.field("me")?, case)?;
            }
            if goal.is_about_other {
                let case = goal.case.expect("only a case has two nodes");
                text += &describe_state(&notation, &world.field("other")?, case)?;
            }
        }

        // Describe the step and what it violates.
        if let Some(case) = goal.case {
            text += &self.describe_action(&notation, case)?;
        }
        text += &self.describe_violation(&notation, goal);
        if goal.world.is_some() && has_cluster {
            text += UNREACHABLE_NOTE;
            text += &search_help(self.program.protocol.name, self.is_edited);
        }

        Ok(Some(Failure { name: goal_name(goal), text }))
    }

    fn give_up(&mut self, goal: &Goal<'_>) -> Failure {
        let mut text = "z3 found no proof within its limits, and no counterexample with three nodes.\n".to_owned();
        if let Some(case) = goal.case {
            text += &format!("The unproved case runs these lines:\n{}", self.format_lines(&case.trace.lines));
        }
        text += "help: if the code is safe, add the invariants that this case needs to `#[uses]`, or prove one step of \
                 the argument as a `#[lemma]`\n";
        Failure { name: goal_name(goal), text }
    }
}

impl Explainer<'_> {
    /// Describes the *history*: the messages, requests and outputs that are assumed to have occurred so far.
    fn describe_history(&self, notation: &Notation, world: &Value) -> Outcome<String> {
        let mut facts = String::new();
        for predicate in self.program.statements.iter().filter(|statement| statement.kind == StatementKind::History) {
            let Value::Table(_, table) = world.field("history")?.field(&predicate.name)? else { continue };

            let variables = Value::tuple(self.program.parameter_variables(&predicate.code)?).leaves()?;
            for row in notation.present_rows(&table)? {
                let names = variables.iter().filter_map(notation::variable_name);
                let arguments: Vec<_> = names.zip(row.key.leaves()?).collect();
                let sentence = notation.format_sentence(predicate, &arguments);

                // Merge the ballots that an acceptor has left (by promising a higher one) into a single line.
                match sentence.rsplit_once(' ') {
                    Some((prefix, ballot)) if &*predicate.name == "has_left" && facts.contains(prefix) => {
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

    /// Describes what the node does in this case, which lines it executes and which effects it produces.
    fn describe_action(&self, notation: &Notation, case: &Case) -> Outcome<String> {
        let node = notation.format_term(&Term::symbol("me.id", Sort::Node, &[]));
        let trace = &case.trace;

        let loop_function = case.before.as_ref().and_then(|cut_point| cut_point.loop_function.as_ref());
        let mut text = match (loop_function, &trace.event, trace.action) {
            (Some(function), ..) => format!("Then {node} continues from the loop in `{function}`:\n"),
            (None, Some(record), Action::Replay) => {
                format!("Then {node} replays {}:\n", notation.format_value(record)?)
            }
            (None, Some(event), _) => format!("Then {node} {}:\n", self.describe_event(notation, trace, event)?),
            (None, None, Action::Call(_)) => format!("Then {node} runs these lines:\n"),
            (None, None, Action::Restart | Action::Forget) => format!("Then {node} crashes and restarts.\n"),
            (None, None, Action::Checkpoint) => format!("Then {node} replaces its records with a checkpoint:\n"),
            (None, None, Action::Init | Action::Step | Action::Replay) => {
                "In the initial state, all nodes are new:\n".into()
            }
        };
        text += &self.format_lines(&trace.lines);

        for effect in &trace.effects {
            let verb = match effect.kind {
                EffectKind::Send => "sends",
                EffectKind::Persist => "writes",
                EffectKind::SendAfterSync => "waits for the sync and then sends",
                EffectKind::Emit => "outputs",
                EffectKind::Note => continue,
            };
            _ = writeln!(text, "{node} {verb} {}.", notation.format_value(&effect.value)?);
        }

        if let Obligation::Invariants(after) = &case.obligation
            && trace.effects.iter().any(|effect| effect.kind == EffectKind::Persist)
            && notation.holds(&after.world.field("me")?.field("lost")?.to_term(Sort::Bool)?)
        {
            _ = writeln!(text, "{node} will crash before all of these records are durable.");
        }

        Ok(text)
    }

    /// Describes the event that the node handles. The nodes in `claims/` use `Start` for everything that they do
    /// without an event, so in that case this describes their call to a role instead.
    fn describe_event(&self, notation: &Notation, trace: &Trace, event: &Value) -> Outcome<String> {
        let is_generic_node = self.program.protocol.node_file().is_some_and(is_proof_file);
        if !is_generic_node || &*notation.active_variant(event)?.name != "Start" {
            return notation.format_event(event);
        }

        match &trace.role_call {
            Some(call) if call.method.ends_with("::step") => notation.format_event(event),
            Some(call) => notation.format_call(call),
            None => Ok("acts on its own".into()),
        }
    }

    /// Lists the executed source lines, grouped by file. Omits duplicates and lines that only dispatch an event or
    /// check the state. A long list also omits the lines of `replay`.
    fn format_lines(&self, lines: &[Line]) -> String {
        let is_protocol_logic = |line: &&Line| !["step", "receive", "check_invariants"].contains(&&*line.function);
        let mut listing: Vec<(&Line, &str)> = lines
            .iter()
            .filter(|line| !is_proof_file(line.file))
            .filter(is_protocol_logic)
            .map(|line| (line, self.source_code(line)))
            .collect();
        listing.retain(|(_, source)| !["check_invariants", "assert!"].iter().any(|check| source.contains(check)));

        let mut listed_lines = BTreeSet::new();
        listing.retain(|(line, _)| listed_lines.insert(*line));
        if listing.len() > LONG_LISTING_THRESHOLD {
            listing.retain(|(line, _)| &*line.function != "replay");
        }

        let mut text = String::new();
        let mut current_file = "";
        for (line, source) in listing {
            if line.file != current_file {
                current_file = line.file;
                _ = writeln!(text, "    {current_file}");
            }
            _ = writeln!(text, "    {:>5}  {source}", line.number);
        }
        text
    }

    /// Returns the code on a line, without its indentation or trailing comment.
    fn source_code(&self, line: &Line) -> &str {
        let text = self.sources[line.file].lines().nth(line.number - 1).unwrap_or_default();
        text.split(" // ").next().unwrap_or(text).trim()
    }

    /// Describes the violation, using the statement's `#[shown]` text if it has one.
    fn describe_violation(&self, notation: &Notation, goal: &Goal<'_>) -> String {
        match (goal.statement, goal.case.map(|case| &case.obligation)) {
            (Some(statement), _) if statement.sentence.is_some() => {
                format!("{}\n", notation.format_sentence(statement, &goal.witnesses))
            }
            (Some(statement), _) => {
                let bindings =
                    goal.witnesses.iter().map(|(name, value)| format!("{name} = {}", notation.format_term(value)));
                let binding_list = bindings.collect::<Vec<_>>().join(", ");
                let for_clause = if binding_list.is_empty() { binding_list } else { format!(" for {binding_list}") };

                let file = statement.code.body.line.file;
                format!("{} is now false{for_clause}. It is defined in {file}.\n", statement.name)
            }
            (None, Some(Obligation::Condition { line, .. })) => {
                format!(
                    "The node now panics or violates a collection's precondition at {line}: {}\n",
                    self.source_code(line)
                )
            }
            (None, _) => String::new(),
        }
    }
}

fn goal_name(goal: &Goal<'_>) -> String {
    statement_name(goal.statement).to_owned()
}

/// Describes a node's fields. Roles that don't take part in the case are omitted.
fn describe_state(notation: &Notation, node: &Value, case: &Case) -> Outcome<String> {
    let id = notation.format_value(&node.field("id")?)?;
    let Value::Struct(_, fields) = node.field("memory")? else { return Ok(String::new()) };

    let loses_records = notation.holds(&node.field("lost")?.to_term(Sort::Bool)?);
    let warning = if loses_records { ", and its next crash will lose some of its records" } else { "" };
    let mut text = format!("{id} is in this state{warning}:\n");

    for (name, value) in fields.iter().filter(|(name, _)| !notation::HIDDEN_FIELDS.contains(&&**name)) {
        // A role's field is named after its crate, so the name appears in the path of any line that the role executes.
        let takes_part = case.trace.lines.is_empty() || case.trace.lines.iter().any(|line| line.file.contains(&**name));
        if matches!(value, Value::Struct(..)) && !takes_part {
            continue;
        }

        let in_memory = notation.format_value(value)?;
        let on_disk = notation.format_value(&node.field("disk")?.project(&Projection::Field(name.clone()))?)?;
        _ = writeln!(text, "    {name}: {in_memory}");

        let disk_matters = loses_records || matches!(case.trace.action, Action::Restart | Action::Checkpoint);
        if disk_matters && in_memory != on_disk {
            _ = writeln!(text, "    {name} after a restart: {on_disk}");
        }
    }
    Ok(text)
}

/// Suggests the command that model checks the code of this proof.
fn search_help(proof: &str, is_edited: bool) -> String {
    let protocol = if matches!(proof, "roles" | "learner") { "multi" } else { proof };
    let first_step = if is_edited { "make the same edit in the source file, then " } else { "" };
    format!("help: to search for a complete run, {first_step}use `cargo check-roles {protocol}`\n")
}

const UNREACHABLE_NOTE: &str = "\nnote: this counterexample assumes a state that may not occur in any real run\n";

/// A listing with more lines than this omits the lines of `replay`.
const LONG_LISTING_THRESHOLD: usize = 10;
