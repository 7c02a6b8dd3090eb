//! The back end of `paxos lab play`. It runs inside the student's program, so the nodes on the page use the student's
//! rule.
//!
//! `paxos lab` serves the page itself, and writes lines to this program's standard input: a secret, the initial script,
//! and then one query per line. Each response is a line that starts with the secret, which distinguishes it from
//! anything that the student's rule prints, followed by `+` for success or `-` for an error.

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

use crate::{Rules, config::Options, diagnostics::CurrentCase, node::Node, panics::panic_verdict};

/// The script for the page's initial cluster. Disk writes complete immediately, so the student only has to decide when
/// messages arrive.
const DEFAULT_SCRIPT: &str = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\n";

/// The rules that the page's nodes use.
static RULES: OnceLock<&Rules> = OnceLock::new();

/// Serves the page's queries for a Basic Paxos cluster until standard input is closed.
pub(crate) fn run(rules: &'static Rules) -> ExitCode {
    _ = RULES.set(rules);
    serve_queries(OFFER, DEFAULT_SCRIPT.to_owned())
}

/// Like [`run`], but for whichever clusters `offer` provides. The page opens with `default_script` if there is no
/// failing run to show.
pub(crate) fn serve_queries(offer: Offer, default_script: String) -> ExitCode {
    let (sender, input_lines) = mpsc::channel::<String>();
    thread::spawn(move || {
        // The script arrives on one line, with unit separators (U+001F) in place of its line breaks.
        let secret = input_lines.recv().unwrap_or_default();
        let script = input_lines.recv().unwrap_or_default();
        let script = if script.is_empty() { default_script } else { script.replace('\u{1f}', "\n") };
        let engine = Engine::new(offer, script);

        for query in input_lines {
            let response = catch_unwind(AssertUnwindSafe(|| engine.respond(&query, &|| true)));
            let response = response.unwrap_or_else(|_| {
                let verdict = panic_verdict(&CurrentCase::default());
                Err(format!("{}. {}", verdict.mistake.unwrap_or_default(), verdict.consequence))
            });

            let (status, text) = match response {
                Ok(text) => ('+', text),
                Err(error) => ('-', error),
            };
            println!("\n{secret}{status}{}", text.replace('\n', " "));
        }
    });

    // When `paxos lab` exits, this program must exit too, even if the student's function is stuck in a loop.
    for line in stdin().lines().map_while(Result::ok) {
        _ = sender.send(line);
    }
    exit(0)
}

/// What the page offers: only clusters that use the student's rule.
pub(crate) const OFFER: Offer = Offer {
    board: create_board,
    texts: |_| None,
    protocols: || vec![("basic", KIND.about)],
    rules: Vec::new,
    search: |_, _, _, _| Err("To search for a run that breaks your rule, use `paxos lab check`.".to_owned()),
};

/// Describes the protocol to the page. The name is `own` because, given a real protocol's name, the page would explain
/// each step as if the nodes were correct.
const KIND: Kind = Kind {
    name: "own",
    about: "Basic Paxos with your own rule",
    decides: Decides::Value,
    is_store: false,
    broken_rule: None,
    values: ["a", "b", "c", "d", "e", "f", "g"],
};

/// Creates the cluster that a script's header describes.
fn create_board(header_text: &str) -> Result<Box<dyn Board>, String> {
    let header = Script::parse(header_text).map_err(|error| error.to_string())?.header;
    if header.protocol != "basic" || header.mutant.is_some() {
        return Err(
            "this page can only run Basic Paxos with your own rule. Use `paxos play` for anything else".to_owned()
        );
    }
    if header.quorums.rule() != Rule::Majority {
        return Err("your nodes only support majority quorums. Remove the `quorums` line from the script".to_owned());
    }

    let rules = RULES.get().copied().unwrap_or(&Rules::CORRECT);
    let setting = header.setting();
    let node_count = setting.quorums.members().len() as u8;
    let options = Options::from_header(&header);
    let world = World::new(setting, |id| Node::new(rules, id, node_count, options));

    let leader_ballot = |_: &Node| None; // Basic Paxos has no leader
    Ok(Box::new(Game::new(header, KIND, world, leader_ballot, None, None)))
}

#[cfg(test)]
mod tests {
    use paxos_board::Replay;

    use super::*;
    use crate::LABS;

    #[test]
    fn nodes_use_the_students_rule() {
        let wrong_version = &LABS[0].wrong[0];
        _ = RULES.set(&wrong_version.rules);

        for unsupported_script in [wrong_version.mistake.script, "protocol basic\nnodes 5\nquorums flexible 4 2\n"] {
            assert!(
                Replay::new(OFFER).show(unsupported_script, None, &[]).is_err(),
                "there are no mutants, and only majorities"
            );
        }

        let script = wrong_version.mistake.script.replace("mutant A1\n", "");
        let response = Replay::new(OFFER).show(&script, None, &[]).expect("the run is possible");
        assert_eq!(response.problem, None);
        let agreement =
            response.view.invariants.iter().find(|invariant| invariant.name == "Agreement").expect("it is judged");
        assert!(agreement.broken_by.is_some());

        // The page normally suggests colours as values, but a student's rule works with letters.
        let initial = Replay::new(OFFER).show("protocol basic\nnodes 3\n", None, &[]).expect("a cluster");
        assert_eq!(initial.guide.next.expect("a suggestion").command, "request n1 propose a");
        assert_eq!(initial.view.nodes[1].requests[0].value.as_deref(), Some("b"));
    }
}
