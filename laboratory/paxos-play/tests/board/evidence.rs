//! Compares the evidence for each violated invariant with the table of slots, which the page shows beside it.

use paxos_board::{Cell, Evidence, Replay, View, Voted};
use paxos_play::OFFER;

use crate::{MUTANT_SCRIPTS_FOLDER, mutant_script, scripts_in, show_final_position};

/// The phrases with which a fact cites a vote, a Raft entry or a proposal.
const VOTE_VERBS: [&str; 2] = [" voted for ", " stored "];
const PROPOSAL_VERB: &str = " has proposed ";

/// A vote or proposal that a fact cites, as in `a in s1 (ballot b1.1)`.
struct Citation<'a> {
    value: &'a str,
    slot: &'a str,
    ballot: &'a str,
}

impl<'a> Citation<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (place, rest) = text.split_once(" (ballot ").or_else(|| text.split_once(" (term "))?;
        let (value, slot) = place.rsplit_once(" in ")?;
        let (ballot, _) = rest.split_once(')')?;
        Some(Self { value, slot, ballot })
    }

    /// Whether `node`'s cell shows this vote. A node may discard a vote in the same step if it learns the value.
    fn is_shown(&self, view: &View, node: &str) -> bool {
        let row = view.nodes.iter().position(|member| member.name == node).expect("a node");
        let columns = &view.table.as_ref().expect("a table").columns;
        let Some(column) = columns.iter().find(|column| column.slot.as_deref() == Some(self.slot)) else {
            return false;
        };

        match &column.cells[row] {
            Cell { vote: Some(Voted { value, ballot, .. }), .. } => value == self.value && ballot == self.ballot,
            Cell { learned, .. } => learned.as_ref().is_some_and(|learned| learned.starts_with(self.value)),
        }
    }
}

fn violation_facts(script: &str) -> Vec<Evidence> {
    show_final_position(script).view.invariants.into_iter().flat_map(|invariant| invariant.facts).collect()
}

/// A later vote can overwrite the one that a fact cites, so the table has to show it at the fact's step or before.
#[test]
fn the_table_shows_each_vote_that_the_evidence_cites() {
    let lab_scripts = (OFFER.rules)().into_iter().filter(|rule| rule.protocol == "lab").filter_map(|rule| rule.script);
    let mut citation_count = 0;

    for script in scripts_in(MUTANT_SCRIPTS_FOLDER).chain(lab_scripts) {
        let mut replay = Replay::new(OFFER);
        let mut view_at = |position| replay.show(&script, position, &[]).expect("a script").view;
        let view = view_at(None);
        if view.table.is_none_or(|table| table.columns.iter().all(|column| column.slot.is_none())) {
            continue;
        }

        for Evidence { text, nodes, at } in view.invariants.iter().flat_map(|invariant| &invariant.facts) {
            let vote = VOTE_VERBS.iter().find_map(|verb| text.split_once(verb));
            let Some((_, cited)) = vote.or_else(|| text.split_once(PROPOSAL_VERB)).filter(|_| !nodes.is_empty()) else {
                continue;
            };
            let citation = Citation::parse(cited).unwrap_or_else(|| panic!("no slot or ballot in {text:?}"));
            citation_count += 1;

            // In Paxos, a proposer doesn't have to vote for its proposal.
            if vote.is_some() || view.protocol == "raft" {
                for node in nodes {
                    let is_shown = (1..=*at).rev().any(|position| citation.is_shown(&view_at(Some(position)), node));
                    assert!(is_shown, "{node}: {text}\n{script}");
                }
            }
        }
    }

    assert!(citation_count > 100, "only {citation_count} facts cite a vote or proposal");
}

/// The page may show the record on disk: it can be synced later, and L1's recovery skips a record that is there.
#[test]
fn a_restart_loses_what_the_evidence_says_is_not_durable() {
    for mutant in ["B1", "B2", "E5", "E6", "L1", "M1", "R9"] {
        let script = mutant_script(mutant);
        let response = show_final_position(&script);
        let invariant = response.view.invariants.iter().find(|invariant| invariant.name == "DurableBeforeVote");
        let Evidence { text, nodes, at } = &invariant.expect("an invariant").facts[1];
        let node = &nodes[0];
        assert_eq!(*text, format!("A restart of {node} at that point would not have restored it."));

        let (header, _) = script.split_once(&format!("\n{}", response.commands[0])).expect("a command");
        let until_violation = format!("{header}\n{}", response.commands[..*at].join("\n"));
        let state_after = |commands: &str| {
            let view = show_final_position(&format!("{until_violation}\n{commands}")).view;
            let member = view.nodes.into_iter().find(|member| member.name == *node).expect("a node");
            (member.promised, member.accepted)
        };
        assert_ne!(state_after(""), state_after(&format!("crash {node}\nrestart {node}")), "{mutant}");
    }
}

#[test]
fn the_evidence_explains_what_the_table_alone_does_not() {
    for (mutant, expected) in [
        (
            "R3",
            [
                "n1 has learned no-op in s0.",
                "n1 and n2 stored no-op in s0 (term t1), but only n1 acknowledged it in t2 with a log that ends in an \
                 entry from t2.",
            ],
        ),
        (
            "R4",
            [
                "n1 stored no-op in s1 (term t2) and a later entry from t3, which counts as a vote for no-op in t3.",
                "n3 stored a in s1 (term t1) and a later entry from t3, which counts as a vote for a in t3.",
            ],
        ),
        ("M14", ["n1 delivered b in s1 to the application.", "n1 had not delivered the earlier slot s0."]),
    ] {
        let texts: Vec<String> = violation_facts(&mutant_script(mutant)).into_iter().map(|fact| fact.text).collect();
        assert_eq!(texts, expected);
    }
}

/// The quiz's answer cites votes too. Here n1's entry `a` from t1 is chosen together with its no-op from t2.
#[test]
fn the_quiz_cites_a_raft_entry_with_the_term_in_the_table() {
    let script = "protocol raft\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\ncut n1\n\
                  request n1 propose a\nheal\nfire n1 Election\nfire n1 Election\nrequest n1 campaign\nstabilize";
    let question = show_final_position(script).view.question.expect("the votes show it");
    assert_eq!(question.why, "n1 and n2 stored a in s1 (term t1) and a later entry from t2. That is a quorum.");
}
