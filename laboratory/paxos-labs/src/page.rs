//! The page of `paxos lab play`: the program of a student answers its questions, so the nodes have the student's rule.
//!
//! `paxos lab` serves the page. It sends a secret, the first script and then each question as a line to this program.
//! Each answer is a line with the secret, because the rule can print text too.

use std::{
    io::stdin,
    panic::{AssertUnwindSafe, catch_unwind},
    process::{ExitCode, exit},
    sync::{OnceLock, mpsc},
    thread,
};

use paxos_board::{Board, Decides, Engine, Game, Kind, Offer};
use paxos_quorums::Rule;
use paxos_sim::{Script, World};

use crate::{Rules, node::Node, notes::Case, panics::panicked, site::Options};

/// The cluster with which the page begins. Every write is on the disk at once, so that the student only decides when
/// messages arrive.
const FIRST: &str = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\n";

/// The rules of the nodes.
static RULES: OnceLock<&Rules> = OnceLock::new();

/// Answers questions until the input ends.
pub(crate) fn run(rules: &'static Rules) -> ExitCode {
    _ = RULES.set(rules);
    answer(OFFER, FIRST.to_owned())
}

/// The same for any clusters. The page opens `first` if no run breaks the rule.
pub(crate) fn answer(offer: Offer, first: String) -> ExitCode {
    let (send, questions) = mpsc::channel::<String>();
    thread::spawn(move || {
        let [secret, script] = [(); 2].map(|()| questions.recv().unwrap_or_default());
        let script = if script.is_empty() { first } else { script.replace('\u{1f}', "\n") };
        let engine = Engine::new(offer, script);
        for question in questions {
            let answer = catch_unwind(AssertUnwindSafe(|| engine.answer(&question, &|| true)));
            let answer = answer.unwrap_or_else(|_| {
                let verdict = panicked(&Case::default());
                Err(format!("{}. {}", verdict.mistake.unwrap_or_default(), verdict.consequence))
            });
            let (mark, text) = answer.map_or_else(|problem| ('-', problem), |text| ('+', text));
            println!("\n{secret}{mark}{}", text.replace('\n', " "));
        }
    });
    // If `paxos lab` ends, this program must end too, even in an endless function.
    stdin().lines().map_while(Result::ok).for_each(|line| _ = send.send(line));
    exit(0)
}

/// What the page offers: only clusters with the rule of the student.
pub(crate) const OFFER: Offer = Offer {
    board,
    texts: |_| None,
    protocols: || vec![("basic", KIND.about)],
    rules: Vec::new,
    search: |_, _, _, _| Err("To search for a run that breaks your rule, use `paxos lab check`.".to_owned()),
};

/// With the name of a protocol, the page would give reasons for what correct nodes do.
const KIND: Kind = Kind {
    name: "own",
    about: "Basic Paxos with your own rule",
    decides: Decides::Value,
    is_store: false,
    broken_rule: None,
    values: ["a", "b", "c", "d", "e", "f", "g"],
};

/// Creates the cluster of a script.
fn board(head: &str) -> Result<Box<dyn Board>, String> {
    let header = Script::parse(head).map_err(|error| error.to_string())?.header;
    if header.protocol != "basic" || header.mutant.is_some() {
        return Err(
            "this page can only run Basic Paxos with your own rule. Use `paxos play` for anything else".to_owned()
        );
    }
    if header.quorums.rule() != Rule::Majority {
        return Err("your nodes only support majority quorums. Remove the `quorums` line from the script".to_owned());
    }
    let (rules, setting) = (RULES.get().copied().unwrap_or(&Rules::CORRECT), header.setting());
    let (many, options) = (setting.quorums.members().len() as u8, Options::of(&header));
    Ok(Box::new(Game::new(
        header,
        KIND,
        World::new(setting, |id| Node::new(rules, id, many, options)),
        |_| None,
        None,
        None,
    )))
}

#[cfg(test)]
mod tests {
    use paxos_board::Replay;

    use super::*;
    use crate::LABS;

    #[test]
    fn the_nodes_have_the_rule_of_the_student() {
        let a1 = &LABS[0].wrong[0];
        _ = RULES.set(&a1.rules);
        for head in [a1.mistake.script, "protocol basic\nnodes 5\nquorums flexible 4 2\n"] {
            assert!(Replay::new(OFFER).show(head, None, &[]).is_err(), "there are no mutants, and only majorities");
        }
        let script = a1.mistake.script.replace("mutant A1\n", "");
        let answer = Replay::new(OFFER).show(&script, None, &[]).expect("the run is possible");
        assert_eq!(answer.problem, None);
        let agreement = answer.view.invariants.iter().find(|light| light.name == "Agreement").expect("it is judged");
        assert!(agreement.broken_by.is_some());
        // The page suggests colours, but the rule of a student proposes letters.
        let begin = Replay::new(OFFER).show("protocol basic\nnodes 3\n", None, &[]).expect("a cluster");
        assert_eq!(begin.guide.next.expect("a suggestion").command, "request n1 propose a");
        assert_eq!(begin.view.nodes[1].requests[0].value.as_deref(), Some("b"));
    }
}
