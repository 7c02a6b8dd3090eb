//! The pipe to z3, and the axioms. Only the answer `unsat` proves something.
//!
//! The seeds are fixed, and the limits count steps of z3 instead of seconds. So a slow machine gets the same result.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::rc::Rc;
use std::thread;

use super::machine::library::is_in;
use super::stop::{Outcome, Stop};
use super::term::{Operator, Sort, Term};

pub(crate) struct Solver {
    axioms: Vec<Term>,
    /// A reset takes longer than most questions. So the first attempts share one session.
    session: Z3,
    fresh: Z3,
}

#[derive(Clone, Copy)]
pub(crate) enum Attempt {
    Quick,
    Fresh { steps: u32, seed: u32 },
}

/// Everything that is assumed about nodes, quorums and slots.
pub(crate) fn axioms() -> Vec<Term> {
    let first = Term::variable("first", Sort::Quorum1);
    let second = Term::variable("second", Sort::Quorum2);
    let node = Term::variable("node", Sort::Node);
    let overlap = is_in(&node, &first).and(&is_in(&node, &second)).exists(&[node]).for_all(&[first, second]);
    let is_not_negative = Term::the_slot().less(&Term::literal(Sort::Slot, 0)).not();
    let is_before_the_end = Term::the_slot().less(&Term::literal(Sort::Slot, u64::MAX));
    vec![overlap, is_not_negative, is_before_the_end]
}

impl Solver {
    /// Fails unless the axioms have a model with two nodes. From a contradiction, everything would follow.
    pub(crate) fn start(axioms: Vec<Term>) -> Outcome<Self> {
        let mut solver = Self { axioms, session: Z3::start()?, fresh: Z3::start()? };
        solver.session.ask(&format!("(set-option :smt.random_seed 0){SORTS}"))?;
        let [me, other] = ["me.id", "other.id"].map(|name| Term::symbol(name, Sort::Node, &[]));
        match solver.answer(&[me.equals(&other).not()], Attempt::Fresh { steps: 1_000_000, seed: 0 })?.as_str() {
            "sat" => Ok(solver),
            answer => Err(Stop::Solver(format!(
                "z3 found no model of the axioms, so they may be contradictory (its result was `{answer}`)"
            ))),
        }
    }

    /// Whether z3 shows that the formulas contradict each other.
    pub(crate) fn refutes(&mut self, formulas: &[Term], attempt: Attempt) -> Outcome<bool> {
        Ok(self.answer(formulas, attempt)? == "unsat")
    }

    fn answer(&mut self, formulas: &[Term], attempt: Attempt) -> Outcome<String> {
        let script = script(&[&self.axioms, formulas].concat());
        match attempt {
            Attempt::Quick => self
                .session
                .ask(&format!("(push){script}(set-option :rlimit {QUICK_STEPS})(check-sat)(set-option :rlimit 0)(pop)")),
            Attempt::Fresh { steps, seed } => self.fresh.ask(&format!(
                "(reset)(set-option :rlimit 0)(set-option :smt.random_seed {seed}){SORTS}{script}(set-option :rlimit {steps})(check-sat)"
            )),
        }
    }
}

/// Declares the symbols of the formulas, and asserts the formulas.
pub(crate) fn script(formulas: &[Term]) -> String {
    let mut text = String::new();
    for (name, example) in symbols(formulas) {
        let arguments: Vec<String> = example.parts().iter().map(|part| format!("{:?}", part.sort())).collect();
        _ = writeln!(text, "(declare-fun |{name}| ({}) {:?})", arguments.join(" "), example.sort());
    }
    for formula in formulas {
        _ = writeln!(text, "(assert {formula})");
    }
    text
}

/// One use of each symbol, by its name.
pub(crate) fn symbols(formulas: &[Term]) -> BTreeMap<Rc<str>, Term> {
    let mut found = BTreeMap::new();
    let mut rest: Vec<&Term> = formulas.iter().collect();
    while let Some(term) = rest.pop() {
        if let Operator::Symbol(name) = term.operator() {
            found.entry(name.clone()).or_insert_with(|| term.clone());
        }
        rest.extend(term.parts());
    }
    found
}

/// One process of z3.
pub(crate) struct Z3 {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Z3 {
    pub(crate) fn start() -> Outcome<Self> {
        let started = Command::new("z3").arg("-in").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let help = "help: install it, for example with `apt install z3` or `brew install z3`";
        let mut child = started.map_err(|error| Stop::Solver(format!("cannot start z3: {error}\n{help}")))?;
        let input = child.stdin.take().expect("z3's stdin should be piped");
        let output = BufReader::new(child.stdout.take().expect("z3's stdout should be piped"));
        Ok(Self { child, input, output })
    }

    /// Everything that z3 prints for these commands. z3 skips a command with an error, so an error ends the proof.
    pub(crate) fn ask(&mut self, commands: &str) -> Outcome<String> {
        let Self { input, output, .. } = self;
        let commands = format!("{commands}\n(echo \"{END}\")\n");
        // With one thread, both processes could wait for a full pipe.
        let (written, answer) = thread::scope(|scope| {
            let writer = scope.spawn(|| input.write_all(commands.as_bytes()));
            let mut answer = String::new();
            for line in output.lines().map_while(Result::ok) {
                if line.trim() == END {
                    return (writer.join(), Some(answer));
                }
                answer += &format!("{line}\n");
            }
            (writer.join(), None)
        });
        match (written, answer) {
            (Ok(Ok(())), Some(answer)) if !answer.contains("(error") => Ok(answer.trim().to_owned()),
            (_, Some(answer)) => Err(Stop::Solver(format!("z3 reported an error: {}", answer.trim()))),
            (_, None) => Err(Stop::Solver("z3 exited without replying".into())),
        }
    }
}

impl Drop for Z3 {
    fn drop(&mut self) {
        // Both fail only if the process has already ended.
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

const SORTS: &str = "(declare-sort Node 0)(declare-sort Value 0)(declare-sort Quorum1 0)(declare-sort Quorum2 0)
    (declare-sort Other 0)(define-sort Ballot () Int)(define-sort Slot () Int)(define-sort Number () Int)\n";

const QUICK_STEPS: u32 = 100_000;

const END: &str = "end-of-answer";

#[cfg(test)]
mod tests {
    use paxos_needs::needs;

    use super::*;

    #[needs("z3")]
    #[test]
    fn contradictory_axioms_are_refused() {
        assert!(Solver::start(axioms()).is_ok());
        // This looks harmless, but the slots are all integers.
        let slot = Term::variable("slot", Sort::Slot);
        let none_is_negative = slot.less(&Term::literal(Sort::Slot, 0)).not().for_all(&[slot]);
        let started = Solver::start([axioms(), vec![none_is_negative]].concat());
        assert!(matches!(started, Err(Stop::Solver(text)) if text.contains("no model of the axioms")));
    }

    #[needs("z3")]
    #[test]
    fn an_error_of_z3_proves_nothing() {
        let mut solver = Solver::start(axioms()).unwrap();
        let formulas = [Term::variable("free", Sort::Bool), Term::truth(false)];
        assert!(solver.refutes(&formulas[1..], Attempt::Quick).unwrap());
        assert!(matches!(solver.refutes(&formulas, Attempt::Quick), Err(Stop::Solver(_))));
    }
}
