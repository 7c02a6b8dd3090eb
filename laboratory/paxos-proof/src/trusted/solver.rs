//! The interface to the z3 solver, and the axioms that every query assumes. Only an `unsat` result proves anything.
//!
//! The random seeds are fixed, and the limits count z3's steps instead of seconds, so a slow machine gets the same
//! result as a fast one.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::rc::Rc;
use std::thread;

use super::machine::library::is_in_quorum;
use super::stop::{Outcome, Stop};
use super::term::{Operator, Sort, Term};

/// Answers satisfiability queries, using two z3 processes.
pub(crate) struct Solver {
    axioms: Vec<Term>,
    /// The process that all quick attempts share, because resetting z3 takes longer than most queries.
    shared_z3: Z3,
    /// The process that is reset before every fresh attempt.
    fresh_z3: Z3,
}

/// How much effort z3 may spend on a query.
#[derive(Clone, Copy)]
pub(crate) enum Attempt {
    /// A short attempt in the shared process.
    Quick,
    /// An attempt in a process that has just been reset, with its own step limit and random seed.
    Fresh { max_steps: u32, seed: u32 },
}

/// Returns everything that is assumed about nodes, quorums and slots.
pub(crate) fn axioms() -> Vec<Term> {
    let phase1_quorum = Term::variable("first", Sort::Quorum1);
    let phase2_quorum = Term::variable("second", Sort::Quorum2);
    let node = Term::variable("node", Sort::Node);
    let is_in_both = is_in_quorum(&node, &phase1_quorum).and(&is_in_quorum(&node, &phase2_quorum));
    let quorums_intersect = is_in_both.exists(&[node]).for_all(&[phase1_quorum, phase2_quorum]);

    let slot_is_not_negative = Term::arbitrary_slot().less_than(&Term::literal(Sort::Slot, 0)).not();
    let slot_is_below_end = Term::arbitrary_slot().less_than(&Term::literal(Sort::Slot, u64::MAX));
    vec![quorums_intersect, slot_is_not_negative, slot_is_below_end]
}

impl Solver {
    /// Starts z3 and checks that the axioms have a model with two distinct nodes. Contradictory axioms would prove
    /// anything.
    pub(crate) fn start(axioms: Vec<Term>) -> Outcome<Self> {
        let mut solver = Self { axioms, shared_z3: Z3::start()?, fresh_z3: Z3::start()? };
        solver.shared_z3.execute(&format!("(set-option :smt.random_seed 0){SORT_DECLARATIONS}"))?;

        let [me, other] = ["me.id", "other.id"].map(|name| Term::symbol(name, Sort::Node, &[]));
        let nodes_differ = me.equals(&other).not();
        match solver.check_sat(&[nodes_differ], Attempt::Fresh { max_steps: 1_000_000, seed: 0 })?.as_str() {
            "sat" => Ok(solver),
            result => Err(Stop::Solver(format!(
                "z3 found no model of the axioms, so they may be contradictory (its result was `{result}`)"
            ))),
        }
    }

    /// Returns whether z3 proves that the formulas, together with the axioms, are contradictory.
    pub(crate) fn refutes(&mut self, formulas: &[Term], attempt: Attempt) -> Outcome<bool> {
        Ok(self.check_sat(formulas, attempt)? == "unsat")
    }

    fn check_sat(&mut self, formulas: &[Term], attempt: Attempt) -> Outcome<String> {
        let script = smt_script(&[&self.axioms, formulas].concat());
        match attempt {
            Attempt::Quick => self.shared_z3.execute(&format!(
                "(push){script}(set-option :rlimit {MAX_QUICK_STEPS})(check-sat)(set-option :rlimit 0)(pop)"
            )),
            Attempt::Fresh { max_steps, seed } => self.fresh_z3.execute(&format!(
                "(reset)(set-option :rlimit 0)(set-option :smt.random_seed {seed}){SORT_DECLARATIONS}{script}\
                 (set-option :rlimit {max_steps})(check-sat)"
            )),
        }
    }
}

/// Returns the SMT-LIB commands that declare the formulas' symbols and assert the formulas.
pub(crate) fn smt_script(formulas: &[Term]) -> String {
    let mut text = String::new();
    for (name, occurrence) in symbols(formulas) {
        let argument_sorts: Vec<String> =
            occurrence.operands().iter().map(|operand| format!("{:?}", operand.sort())).collect();
        _ = writeln!(text, "(declare-fun |{name}| ({}) {:?})", argument_sorts.join(" "), occurrence.sort());
    }

    for formula in formulas {
        _ = writeln!(text, "(assert {formula})");
    }
    text
}

/// Returns one occurrence of each symbol in the formulas, keyed by its name.
pub(crate) fn symbols(formulas: &[Term]) -> BTreeMap<Rc<str>, Term> {
    let mut occurrences = BTreeMap::new();
    let mut pending_terms: Vec<&Term> = formulas.iter().collect();
    while let Some(term) = pending_terms.pop() {
        if let Operator::Symbol(name) = term.operator() {
            occurrences.entry(name.clone()).or_insert_with(|| term.clone());
        }
        pending_terms.extend(term.operands());
    }
    occurrences
}

pub(crate) struct Z3 {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Z3 {
    pub(crate) fn start() -> Outcome<Self> {
        let spawned = Command::new("z3").arg("-in").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let help = "help: install it, for example with `apt install z3` or `brew install z3`";
        let mut child = spawned.map_err(|error| Stop::Solver(format!("cannot start z3: {error}\n{help}")))?;

        let input = child.stdin.take().expect("z3's stdin should be piped");
        let output = BufReader::new(child.stdout.take().expect("z3's stdout should be piped"));
        Ok(Self { child, input, output })
    }

    /// Sends commands to z3 and returns everything that it prints. z3 skips an invalid command and continues, so any
    /// error must abort the proof.
    pub(crate) fn execute(&mut self, commands: &str) -> Outcome<String> {
        let Self { input, output, .. } = self;
        let commands = format!("{commands}\n(echo \"{END_MARKER}\")\n");

        // Write on a separate thread. Otherwise, both processes could block on a full pipe.
        let (write_result, reply) = thread::scope(|scope| {
            let writer = scope.spawn(|| input.write_all(commands.as_bytes()));
            let reply = read_reply(output);
            (writer.join(), reply)
        });

        match (write_result, reply) {
            (Ok(Ok(())), Some(reply)) if !reply.contains("(error") => Ok(reply.trim().to_owned()),
            (_, Some(reply)) => Err(Stop::Solver(format!("z3 reported an error: {}", reply.trim()))),
            (_, None) => Err(Stop::Solver("z3 exited without replying".into())),
        }
    }
}

/// Reads up to the end marker. Returns `None` if the output ends first.
fn read_reply(output: &mut BufReader<ChildStdout>) -> Option<String> {
    let mut reply = String::new();
    for line in output.lines().map_while(Result::ok) {
        if line.trim() == END_MARKER {
            return Some(reply);
        }
        reply += &format!("{line}\n");
    }
    None
}

impl Drop for Z3 {
    fn drop(&mut self) {
        // These calls fail only if the process has already exited.
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

const SORT_DECLARATIONS: &str =
    "(declare-sort Node 0)(declare-sort Value 0)(declare-sort Quorum1 0)(declare-sort Quorum2 0)
    (declare-sort Other 0)(define-sort Ballot () Int)(define-sort Slot () Int)(define-sort Number () Int)\n";

/// z3's resource limit (`rlimit`) for a quick attempt.
const MAX_QUICK_STEPS: u32 = 100_000;

/// The text that z3 is told to echo after each batch of commands, which marks the end of its reply.
const END_MARKER: &str = "end-of-answer";

#[cfg(test)]
mod tests {
    use paxos_needs::needs;

    use super::*;

    #[needs("z3")]
    #[test]
    fn contradictory_axioms_are_rejected() {
        assert!(Solver::start(axioms()).is_ok());

        // This axiom looks harmless, but the `Slot` sort contains all integers, including the negative ones.
        let slot = Term::variable("slot", Sort::Slot);
        let no_slot_is_negative = slot.less_than(&Term::literal(Sort::Slot, 0)).not().for_all(&[slot]);
        let result = Solver::start([axioms(), vec![no_slot_is_negative]].concat());

        assert!(matches!(result, Err(Stop::Solver(message)) if message.contains("no model of the axioms")));
    }

    #[needs("z3")]
    #[test]
    fn a_z3_error_does_not_count_as_a_proof() {
        let mut solver = Solver::start(axioms()).unwrap();
        let formulas = [Term::variable("free", Sort::Bool), Term::boolean(false)];

        assert!(solver.refutes(&formulas[1..], Attempt::Quick).unwrap());
        assert!(matches!(solver.refutes(&formulas, Attempt::Quick), Err(Stop::Solver(_))));
    }
}
