//! Prints a run that has failed, and says what the failure proves.

use std::{
    env,
    io::{self, IsTerminal as _},
    process::ExitCode,
};

use paxos_sim::{Diagram, Invariant, Script, ScriptError, Scriptable, panics};

use crate::{finding::is_harmful, protocol::Protocol};

/// A run that violates an invariant, makes a node panic or stalls.
pub(crate) struct Failure {
    pub(crate) script: String,
    /// If the run stalls, the verdict that says which nodes are still waiting.
    pub(crate) stall: Option<String>,
}

impl Failure {
    pub(crate) const fn without_stall(script: String) -> Self {
        Self { script, stall: None }
    }

    /// Prints the run with the effects of each step, followed by its diagram and an explanation. Only the script goes
    /// to stdout, so that it can be saved.
    pub(crate) fn print<P: Scriptable>(&self, protocol: &Protocol<P>) -> Result<ExitCode, ScriptError> {
        let script = Script::parse(&self.script)?;
        let world = protocol.new_world(&script.header);

        let coloured = io::stderr().is_terminal() && env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        let mut diagram = Diagram::new(script.header.quorums.members(), coloured);
        let (replayed, panic) = script.replay_until_panic(world.clone(), &Invariant::ALL, &mut diagram)?;
        if self.stall.is_none() {
            diagram.add_undelivered_votes::<P>(replayed.world.network());
        }
        println!("\n{}", replayed.text);
        eprintln!("{}", panics::abridge(diagram.text()));

        let print_cause = |invariant| {
            let cause = script.explain(world.clone(), invariant);
            if !cause.is_empty() {
                eprintln!("note: {cause}");
            }
        };
        let does_harm = replayed.violated.iter().any(|(invariant, _)| is_harmful(*invariant));
        let label = if does_harm { "violated" } else { "broken rule" };
        for (invariant, _line) in &replayed.violated {
            eprintln!("{label}: {invariant}, which requires that {}", invariant.requirement());
            print_cause(Some(*invariant));
        }

        if let Some(panic) = &panic {
            eprintln!("panicked: {}", panic.what);
            print_cause(None);
            if !does_harm {
                eprintln!("{PANIC_NOTES}");
            }
        }
        if let Some(stall) = &self.stall {
            eprintln!("stalled: {stall}");
        }
        let is_undecided = !does_harm && panic.is_none() && self.stall.is_none();
        if is_undecided {
            eprintln!("{NO_HARM_VERDICT}");
        }

        let name = protocol.name;
        eprintln!("help: to replay it, run `cargo check-roles {name} > bug.script`, then `cargo paxos run bug.script`");
        if self.stall.is_some() && replayed.violated.is_empty() {
            eprintln!("note: `cargo paxos run` checks only safety, so that replay ends with `held`");
        }
        Ok(if is_undecided { ExitCode::from(3) } else { ExitCode::FAILURE })
    }
}

const PANIC_NOTES: &str = "\
note: an assertion often detects a bug in other code, so look at what the last steps did
note: a failed assertion decides nothing about safety, because the run ends before it has done any harm
help: if the assertion is in a role, remove it to let the checker go on";

const NO_HARM_VERDICT: &str = "\
undecided: this run breaks a rule, but no run showed harm, such as two chosen values or a wrong learned one
note: our proof of safety needs this rule, so the edit is either safe for another reason or does harm only rarely";
