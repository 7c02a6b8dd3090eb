//! The prover behind `cargo xtask prove`. It proves that the source code of Basic Paxos, `paxos-small` and the
//! Multi-Paxos roles is safe for any number of nodes, ballots and slots. The chapter `docs/src/choosing-the-value.md`
//! explains the idea, and `README.md` lists what the proof has to trust.
//!
//! The prover reads the unmodified source files. It symbolically executes every path through `step`, `replay` and
//! `checkpoint`, starting from a state about which it knows only that the invariants hold. It then asks the z3 solver
//! whether they still hold afterwards. Read the crate in this order:
//!
//! | location | contents | trusted |
//! |---|---|---|
//! | `claims/` | the properties to prove and, for the Multi-Paxos roles, the nodes built around them | yes |
//! | `invariants/` | the invariants that explain why the properties hold | no: z3 checks them |
//! | `src/trusted/` | the interpreter, the model of the network and disks, and the induction | yes |
//! | `src/counterexample.rs` | the report for a failed proof | no |
//! | `src/wrong.rs`, `src/comparison.rs` | tests of the trusted part, using wrong rules and steps of the compiled code | no |
//!
//! # Limitations
//!
//! - It doesn't prove liveness, or anything about `paxos-multi` or the drivers that run the protocols. Each proof ends
//!   by stating its own limitations.
//! - It supports only the subset of Rust that the proved files use, and rejects everything else.
//! - It can't grade exercises, because even a safe change can break an invariant.

mod trusted;

mod counterexample;
mod finite;
#[allow(unreachable_pub, reason = "it is public in its own crate")]
#[path = "../../../crates/paxos-quick/src/workspace.rs"]
mod workspace;
mod wrong;

#[cfg(test)]
extern crate alloc;
#[cfg(test)]
mod comparison;

use std::fmt::Write as _;
use std::fs;

use self::counterexample::{Explainer, Failure};
use self::trusted::induction::{self, Verdict};
use self::trusted::program::{Program, Sources, Statement, StatementKind};
use self::trusted::protocol::{BALLOTS, BASIC, LEARNER, Protocol, ROLES, SMALL};
use self::trusted::solver::{Solver, Z3, axioms};
use self::trusted::stop::Stop;
pub use self::wrong::{Edit, WRONG_RULES, WrongRule};

/// The names of the proofs.
pub const PROOFS: [&str; 4] = [BASIC.name, SMALL.name, ROLES.name, LEARNER.name];

/// What to prove.
#[derive(Clone, Default)]
pub struct Task {
    /// One of [`PROOFS`].
    pub protocol: String,
    /// Invariants that are neither assumed nor proved.
    pub without: Vec<String>,
    /// Changes of the text that the prover reads.
    pub edits: Vec<Edit>,
    /// The invariant to try first.
    pub first: Option<&'static str>,
}

/// The end of a proof. Each has the text for the user.
#[derive(Debug)]
pub enum Report {
    /// All claims are proved.
    Proved(String),
    /// A claim or an invariant is not proved.
    NotProved {
        /// Its name, or `NoPanic` for an assertion of the source.
        name: String,
        /// The counterexample, or that z3 has given up.
        text: String,
    },
    /// The proof could not be tried.
    Error(String),
}

impl Report {
    /// The exit code of `cargo xtask prove`.
    pub const fn code(&self) -> u8 {
        match self {
            Self::Proved(_) => 0,
            Self::NotProved { .. } => 1,
            Self::Error(_) => 2,
        }
    }

    /// What the command prints.
    pub fn text(&self) -> &str {
        let (Self::Proved(text) | Self::NotProved { text, .. } | Self::Error(text)) = self;
        text
    }
}

/// Proves a protocol, and what it assumes about ballots.
pub fn prove(task: &Task) -> Report {
    match try_to_prove(task) {
        Ok(report) => report,
        Err(text) => Report::Error(format!("error: {text}\n")),
    }
}

fn try_to_prove(task: &Task) -> Result<Report, String> {
    let Some(protocol) = [&BASIC, &SMALL, &ROLES, &LEARNER].into_iter().find(|protocol| protocol.name == task.protocol)
    else {
        return Err(format!("unknown proof `{}`: expected one of {}", task.protocol, PROOFS.join(", ")));
    };
    let texts = read(protocol, &task.edits)?;
    let ballots = Program::read(&BALLOTS, &texts).map_err(advice)?;
    let program = Program::read(protocol, &texts).map_err(advice)?;
    let all_of_ballots = ballots.statements.iter().collect();
    let selected = select(&program, task)?;
    let mut solver = Solver::start(axioms()).map_err(advice)?;
    let mut table = String::new();
    let is_edited = !task.edits.is_empty();
    for (program, statements) in [(&ballots, all_of_ballots), (&program, selected)] {
        let mut explainer = Explainer { program, texts: &texts, is_edited, z3: Z3::start().map_err(advice)? };
        match induction::prove(program, &statements, task.first, &mut solver, &mut explainer).map_err(advice)? {
            Verdict::Proved(counts) => {
                for (name, count) in counts.iter().filter(|(_, count)| 0 < *count) {
                    _ = writeln!(table, "    {name:24}{count:5}");
                }
            }
            Verdict::NotProved(Failure { name, text }) => {
                return Ok(Report::NotProved { text: format!("not proved: {name}\n\n{text}"), name });
            }
        }
    }
    Ok(Report::Proved(format!(
        "proved: {}\nnumber of goals that z3 proved for each claim and invariant:\n{table}{}",
        protocol.name,
        limits(&program)
    )))
}

/// What the proof does not cover.
fn limits(program: &Program) -> String {
    let mut text = "not covered by this proof:\n".to_owned();
    for limit in program.protocol.not_covered {
        _ = writeln!(text, "    {limit}");
    }
    for function in program.protocol.may_panic {
        _ = writeln!(text, "    whether the assertion in {function} holds");
    }
    let never_called = program.uncalled_entry_points();
    if !never_called.is_empty() {
        _ = writeln!(text, "    calls to {}", never_called.join(", "));
    }
    text
}

fn read(protocol: &Protocol, edits: &[Edit]) -> Result<Sources, String> {
    let root = workspace::root()
        .ok_or("cannot find the workspace\nhelp: run `cargo xtask prove` in a clone of the repository")?;
    let mut texts = Sources::new();
    for file in protocol.files.iter().chain(BALLOTS.files) {
        let text =
            fs::read_to_string(root.join(file.path)).map_err(|error| format!("cannot read {}: {error}", file.path))?;
        texts.insert(file.path, text.replace("\r\n", "\n"));
    }
    for Edit { file, old, new } in edits {
        let Some(text) = texts.get_mut(file).filter(|text| text.matches(old).count() == 1) else {
            return Err(format!(
                "cannot apply the edit: {file} must contain `{old}` exactly once\n\
                 help: if you have modified that code, undo your changes first"
            ));
        };
        *text = text.replace(old, new);
    }
    Ok(texts)
}

/// The statements without the removed invariants.
fn select<'a>(program: &'a Program, task: &Task) -> Result<Vec<&'a Statement>, String> {
    let invariants = program
        .statements
        .iter()
        .filter(|it| !it.is_claim && matches!(it.kind, StatementKind::MessageInvariant | StatementKind::NodeInvariant));
    let names: Vec<&str> = invariants.map(|statement| &*statement.name).collect();
    if let Some(name) = task.without.iter().find(|name| !names.contains(&name.as_str())) {
        return Err(format!(
            "`{name}` is not among the invariants that can be left out: expected one of {}",
            names.join(", ")
        ));
    }
    let is_kept = |statement: &&Statement| !task.without.iter().any(|name| **name == *statement.name);
    Ok(program.statements.iter().filter(is_kept).collect())
}

/// The error, and what to do about it.
fn advice(stop: Stop) -> String {
    match stop {
        Stop::Unsupported { description: what, line } => format!(
            "{}the prover does not support {what}\n{INCONCLUSIVE}\n\
             help: rewrite the code using only constructs that the proved files already use, or add a rule to \
             laboratory/paxos-proof/src/trusted",
            line.map(|line| format!("{line}: ")).unwrap_or_default()
        ),
        Stop::Missing { description: what, line } => format!(
            "{}the proof refers to {what}, which does not exist\n{INCONCLUSIVE}\n\
             help: if you have renamed it, rename it in laboratory/paxos-proof too\n\
             help: if you have moved a loop to another function, put that function's name in the attribute of the \
             loop's invariant",
            line.map(|line| format!("{line}: ")).unwrap_or_default()
        ),
        Stop::LoopWithoutInvariant(line) => format!(
            "{line}: a loop that changes a local variable needs an invariant with that variable as a `mut` parameter\n\
             {INCONCLUSIVE}\n\
             help: if you have moved the loop here, change the attribute of its invariant in \
             laboratory/paxos-proof/invariants to `#[in_loop({function})]` or `#[in_quiet_loop({function})]`. \
             Otherwise, add an invariant there",
            function = line.function
        ),
        Stop::Solver(what) => {
            format!("{what}\nnote: the prover requires z3 4.8.12 or later on the PATH\n{INCONCLUSIVE}")
        }
        Stop::Return | Stop::Break | Stop::Continue | Stop::Impure | Stop::End => {
            format!(
                "internal error: unhandled `Stop::{stop:?}`\n{INCONCLUSIVE}\nhelp: please report this bug in the prover"
            )
        }
    }
}

const INCONCLUSIVE: &str = "note: the proof didn't finish, so the code has been neither proved safe nor shown unsafe";
