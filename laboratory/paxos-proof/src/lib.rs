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
//! | `src/wrong.rs`, `src/comparison.rs` | tests of the trusted part, using injected bugs and runs of the compiled code | no |
//!
//! # Limitations
//!
//! - It doesn't prove liveness, or anything about `paxos-multi` or the drivers that run the protocols. Each proof ends
//!   by stating its own limitations.
//! - It supports only the subset of Rust that the proved files use, and rejects everything else.
//! - It can't grade exercises, because even a safe change can break an invariant.

// `Cargo.toml` explains these dependencies. The imports keep cargo from reporting them as unused.
use paxos_basic as _;
use paxos_small as _;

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
use std::path::Path;

use self::counterexample::{Explainer, Failure};
use self::trusted::induction::{self, Verdict};
use self::trusted::program::{Program, Sources, Statement, StatementKind};
use self::trusted::protocol::{BALLOTS, BASIC, LEARNER, Protocol, ROLES, SMALL};
use self::trusted::solver::{Solver, Z3, axioms};
use self::trusted::stop::Stop;
pub use self::wrong::{Edit, WRONG_RULES, WrongRule};

/// The names of the available proofs.
pub const PROOFS: [&str; 4] = [BASIC.name, SMALL.name, ROLES.name, LEARNER.name];

/// A request to run one proof.
#[derive(Clone, Default)]
pub struct Task {
    /// The name of the proof, which must be one of [`PROOFS`].
    pub protocol: String,
    /// The invariants to leave out. They are neither assumed nor proved.
    pub excluded_invariants: Vec<String>,
    /// Edits to apply to the prover's in-memory copy of the source code.
    pub edits: Vec<Edit>,
    /// The invariant to try first. This saves time if that invariant is expected to fail.
    pub try_first: Option<&'static str>,
}

/// The result of a proof. Every variant contains the text to print.
#[derive(Debug)]
pub enum Report {
    /// All claims were proved.
    Proved(String),
    /// A claim or invariant could not be proved.
    NotProved {
        /// The name of the claim or invariant, or `NoPanic` for an assertion in the source code.
        name: String,
        /// The counterexample, or a message that z3 gave up.
        text: String,
    },
    /// The proof didn't finish, for example because z3 is missing or the code uses unsupported Rust.
    Error(String),
}

impl Report {
    /// Returns the exit code for `cargo xtask prove`: 0 if proved, 1 if not proved, and 2 after an error.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Proved(_) => 0,
            Self::NotProved { .. } => 1,
            Self::Error(_) => 2,
        }
    }

    /// Returns the text that the command prints.
    pub fn text(&self) -> &str {
        let (Self::Proved(text) | Self::NotProved { text, .. } | Self::Error(text)) = self;
        text
    }
}

/// Runs the task's proof, after first proving the property of `Ballot::above` that every proof relies on.
pub fn prove(task: &Task) -> Report {
    match try_to_prove(task) {
        Ok(report) => report,
        Err(message) => Report::Error(format!("error: {message}\n")),
    }
}

fn try_to_prove(task: &Task) -> Result<Report, String> {
    let protocols = [&BASIC, &SMALL, &ROLES, &LEARNER];
    let Some(protocol) = protocols.into_iter().find(|protocol| protocol.name == task.protocol) else {
        return Err(format!("unknown proof `{}`: expected one of {}", task.protocol, PROOFS.join(", ")));
    };

    let sources = read_sources(protocol, &task.edits)?;
    let ballot_program = Program::read(&BALLOTS, &sources).map_err(explain_error)?;
    let program = Program::read(protocol, &sources).map_err(explain_error)?;
    let ballot_statements = ballot_program.statements.iter().collect();
    let selected_statements = select_statements(&program, task)?;

    let mut solver = Solver::start(axioms()).map_err(explain_error)?;
    let mut goal_table = String::new();
    let is_edited = !task.edits.is_empty();
    for (program, statements) in [(&ballot_program, ballot_statements), (&program, selected_statements)] {
        let z3 = Z3::start().map_err(explain_error)?;
        let mut explainer = Explainer { program, sources: &sources, is_edited, z3 };
        let verdict = induction::prove(program, &statements, task.try_first, &mut solver, &mut explainer);

        match verdict.map_err(explain_error)? {
            Verdict::Proved(goal_counts) => {
                for (name, count) in goal_counts.iter().filter(|(_, count)| *count > 0) {
                    _ = writeln!(goal_table, "    {name:24}{count:5}");
                }
            }
            Verdict::NotProved(Failure { name, text }) => {
                return Ok(Report::NotProved { text: format!("not proved: {name}\n\n{text}"), name });
            }
        }
    }

    Ok(Report::Proved(format!(
        "proved: {}\nnumber of goals that z3 proved for each claim and invariant:\n{goal_table}{}",
        protocol.name,
        describe_limitations(&program)
    )))
}

fn describe_limitations(program: &Program) -> String {
    let mut text = "not covered by this proof:\n".to_owned();
    for limitation in program.protocol.not_covered {
        _ = writeln!(text, "    {limitation}");
    }
    for function in program.protocol.may_panic {
        _ = writeln!(text, "    whether the assertion in {function} holds");
    }

    let uncalled_functions = program.uncalled_entry_points();
    if !uncalled_functions.is_empty() {
        _ = writeln!(text, "    calls to {}", uncalled_functions.join(", "));
    }
    text
}

/// Reads the files that the proof needs, and applies the edits to them in memory.
fn read_sources(protocol: &Protocol, edits: &[Edit]) -> Result<Sources, String> {
    let root = workspace::root()
        .ok_or("cannot find the workspace\nhelp: run `cargo xtask prove` in a clone of the repository")?;

    let mut sources = Sources::new();
    for file in protocol.files.iter().chain(BALLOTS.files) {
        let text =
            fs::read_to_string(root.join(file.path)).map_err(|error| format!("cannot read {}: {error}", file.path))?;
        sources.insert(file.path, text.replace("\r\n", "\n"));
    }

    for Edit { file, old, new } in edits {
        let Some(text) = sources.get_mut(file).filter(|text| text.matches(old).count() == 1) else {
            return Err(format!(
                "cannot apply the edit: {file} must contain `{old}` exactly once\n\
                 help: if you have refactored that code, update its quotation in {}\n\
                 help: if you changed it only as an experiment, undo your changes first",
                find_quotations(&root, old)
            ));
        };
        *text = text.replace(old, new);
    }
    Ok(sources)
}

/// Lists the places where the wrong rules and the tests have `code` as a string literal.
fn find_quotations(root: &Path, code: &str) -> String {
    const RULES: &str = "laboratory/paxos-proof/src/wrong.rs";
    const TESTS: &str = "laboratory/paxos-proof/tests/proof";

    // This only improves an error message, so files that can't be read are skipped.
    let mut files = vec![RULES.to_owned()];
    for entry in fs::read_dir(root.join(TESTS)).into_iter().flatten().flatten() {
        files.push(format!("{TESTS}/{}", entry.file_name().display()));
    }
    files.sort();

    let literal = format!("{code:?}");
    let mut places = Vec::new();
    for file in files {
        let Ok(text) = fs::read_to_string(root.join(&file)) else { continue };
        for (number, line) in (1..).zip(text.lines()) {
            if line.contains(&literal) {
                places.push(format!("{file}:{number}"));
            }
        }
    }

    if places.is_empty() { format!("{RULES} or {TESTS}") } else { places.join(" and ") }
}

/// Returns the statements (claims, invariants and so on) that remain once the task's excluded invariants are removed.
fn select_statements<'a>(program: &'a Program, task: &Task) -> Result<Vec<&'a Statement>, String> {
    let invariants = program.statements.iter().filter(|statement| {
        !statement.is_claim && matches!(statement.kind, StatementKind::MessageInvariant | StatementKind::NodeInvariant)
    });
    let excludable_names: Vec<&str> = invariants.map(|statement| &*statement.name).collect();
    if let Some(name) = task.excluded_invariants.iter().find(|name| !excludable_names.contains(&name.as_str())) {
        return Err(format!(
            "`{name}` is not among the invariants that can be left out: expected one of {}",
            excludable_names.join(", ")
        ));
    }

    let is_kept = |statement: &&Statement| !task.excluded_invariants.iter().any(|name| **name == *statement.name);
    Ok(program.statements.iter().filter(is_kept).collect())
}

/// Formats an error, along with advice on how to fix it.
fn explain_error(stop: Stop) -> String {
    match stop {
        Stop::Unsupported { description, line } => format!(
            "{}the prover does not support {description}\n{INCONCLUSIVE_NOTE}\n\
             help: rewrite the code using only constructs that the proved files already use, or add a rule to \
             laboratory/paxos-proof/src/trusted",
            line.map(|line| format!("{line}: ")).unwrap_or_default()
        ),
        Stop::Missing { description, line } => format!(
            "{}the proof refers to {description}, which does not exist\n{INCONCLUSIVE_NOTE}\n\
             help: if you have renamed it, rename it in laboratory/paxos-proof too\n\
             help: if you have moved a loop to another function, put that function's name in the attribute of the \
             loop's invariant",
            line.map(|line| format!("{line}: ")).unwrap_or_default()
        ),
        Stop::LoopWithoutInvariant(line) => format!(
            "{line}: a loop that changes a local variable needs an invariant with that variable as a `mut` parameter\n\
             {INCONCLUSIVE_NOTE}\n\
             help: if you have moved the loop here, change the attribute of its invariant in \
             laboratory/paxos-proof/invariants to `#[in_loop({function})]` or `#[in_quiet_loop({function})]`. \
             Otherwise, add an invariant there",
            function = line.function
        ),
        Stop::Solver(message) => {
            format!("{message}\nnote: the prover requires z3 4.8.12 or later on the PATH\n{INCONCLUSIVE_NOTE}")
        }
        Stop::Return | Stop::Break | Stop::Continue | Stop::Impure | Stop::End => {
            format!(
                "internal error: unhandled `Stop::{stop:?}`\n{INCONCLUSIVE_NOTE}\nhelp: please report this bug in the prover"
            )
        }
    }
}

const INCONCLUSIVE_NOTE: &str =
    "note: the proof didn't finish, so the code has been neither proved safe nor shown unsafe";
