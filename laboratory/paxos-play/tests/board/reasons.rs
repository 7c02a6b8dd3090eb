//! Checks that the *reasons* (the sentences with which the page explains each step of a replicated log) are true, even
//! when the nodes follow an incorrect rule.
//!
//! The test plays scripts and random steps, and records what `paxos run` would print as [`Facts`]. Each reason must
//! match one of the patterns in [`REASONS`], which pairs it with a check against those facts. In a pattern, each `_` is
//! a wildcard, and the text that it matches is a *capture*.

use std::collections::{BTreeMap, BTreeSet};

use paxos_board::{Answer, Replay, View};
use paxos_lab_log::WRONG;
use paxos_play::{OFFER, board};

use crate::{Random, mutant_script, offered_commands, read_script};

#[test]
fn every_reason_given_for_a_log_is_true() {
    let fresh_clusters = ["multi", "small", "raft", "lab"].into_iter().flat_map(|protocol| {
        let settings = ["3\ndisk at-once\nloopback at-once", "3", "5\ndisk at-once\nloopback at-once"];
        settings.map(|setting| format!("protocol {protocol}\nnodes {setting}\nrequest n1 campaign\nstabilize"))
    });

    // Random steps rarely reach a gap in the log or trigger a bug, so most runs start from a script that does. Names
    // such as `L4` are mutants, which are protocols with one deliberate bug.
    let mutant_scripts = ["L4", "L6", "M14", "M15", "M16", "R2", "R7"].map(mutant_script);
    let small_names = ["takeover", "lost_vote", "highest_vote", "unused_slot"];
    let small_scripts = small_names.map(|name| read_script(&format!("crates/paxos-small/tests/scripts/{name}.script")));

    let reconfiguration = "protocol multi\nnodes 3\noption members 3\noption window 2\nrequest n1 campaign\nstabilize\n\
                       request n1 propose a\nrequest n1 propose b\nrequest n1 propose c\nstabilize\n\
                       request n1 propose members 1: n1 n2, window 2\nstabilize";
    let new_voters = "protocol lab\nnodes 2\noption members 1\noption window 1\ndisk at-once\nloopback at-once\n\
                      request n1 campaign\nrequest n1 propose members 1: n2, window 1\nrequest n1 propose x";
    let early_read = "protocol lab\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\n\
                      request n1 propose x\nstabilize\nrequest n2 campaign\ndeliver\ndeliver\nrequest n2 read 1";
    let ignored_probes = "protocol raft\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\n\
                  request n1 propose a\ndeliver n1 n2\nfire n3 Election\nduplicate n3 n2\ndeliver n3 n1\n\
                  fire n2 Suspicion\ndeliver n3 n2";
    let receipts = "protocol raft\nnodes 3\ndisk at-once\nloopback at-once\noption receipts 1\nrequest n1 campaign\n\
                    stabilize";

    let inline_scripts = [reconfiguration, new_voters, early_read, ignored_probes, receipts].map(str::to_owned);
    let scripts = fresh_clusters.chain(mutant_scripts).chain(small_scripts).chain(inline_scripts);

    let mut checked_patterns = BTreeSet::new();
    for (script, index) in scripts.zip(0..) {
        for seed in 0..RUNS_PER_SCRIPT {
            play_and_check(&script, Random::new(index * RUNS_PER_SCRIPT + seed), &mut checked_patterns);
        }
    }
    for (incorrect_rule, seed) in WRONG.iter().zip(0..) {
        play_and_check(incorrect_rule.script, Random::new(seed), &mut checked_patterns);
    }

    let patterns = REASONS.iter().map(|(pattern, _)| pattern);
    let unchecked_patterns: Vec<_> = patterns.filter(|pattern| !checked_patterns.contains(*pattern)).collect();
    assert!(unchecked_patterns.is_empty(), "no run gives {unchecked_patterns:#?}");
}

/// Plays `script` followed by up to 50 random steps, and checks every reason that the page gives. Adds the patterns of
/// those reasons to `checked_patterns`.
fn play_and_check(script: &str, mut random: Random, checked_patterns: &mut BTreeSet<&'static str>) {
    let Answer { head: header, commands, mut view, .. } = Replay::new(OFFER).show(script, Some(0), &[]).expect(script);
    let has_bug = view.broken_rule.is_some();
    let mut board = board(&header).expect("a board");

    let mut facts = Facts {
        node_count: view.nodes.len(),
        has_instant_loopback: header.contains("loopback at-once"),
        ..Facts::default()
    };
    facts.lines.extend(header.lines().filter(|line| line.starts_with("option")).map(str::to_owned));
    let mut transcript = header;

    for step in 0..commands.len() + 50 {
        let command = match commands.get(step) {
            Some(command) => board.guide(Some(command), &[]).next.expect("a step").command,
            // After a violation, further steps could fail one of a node's assertions.
            None if view.invariants.iter().any(|invariant| invariant.broken_by.is_some()) => return,
            None => random_command(&view, &mut random),
        };

        transcript += &format!("\n{command}");
        board.apply(&command).unwrap_or_else(|error| panic!("{error}\n{transcript}"));
        let previous_view = std::mem::replace(&mut view, board.view());
        facts.record(&previous_view, &command, &view.effects);

        let calls = view.client.iter().flat_map(|client| &client.calls);
        let has_visible_damage =
            view.nodes.iter().any(|node| node.is_text_wrong) || calls.into_iter().any(|call| call.harm.is_some());
        assert!(has_bug || !has_visible_damage, "correct nodes do no harm\n{transcript}");

        for reason in &view.reasons {
            // A buggy node's action may not follow from the facts, so the page must not claim that it does.
            let claims_a_cause = reason.contains(", so ") && !reason.contains(" skips ");
            assert!(!(has_bug && claims_a_cause), "a cause is claimed: {reason}");

            checked_patterns.insert(check_reason(&facts, reason, &transcript));
        }

        let learn_reasons = view.reasons.iter().filter(|reason| reason.contains(" in the same ballot "));
        assert!(
            !command.starts_with("deliver n") || learn_reasons.count() <= 1,
            "one message gives one sentence\n{transcript}"
        );
    }
}

/// Asserts that `reason` matches a pattern in [`REASONS`] and passes its check. Returns that pattern.
fn check_reason(facts: &Facts, reason: &str, transcript: &str) -> &'static str {
    let normalised = reason.replace(", and ", ", so ");
    let verdict = REASONS.iter().find_map(|(pattern, check)| {
        let captures = match_pattern(pattern, &normalised)?;
        Some((*pattern, check(facts, &captures)))
    });

    match verdict {
        Some((pattern, is_true)) if is_true => pattern,
        _ => panic!("{reason}\n{verdict:?}\n{transcript}"),
    }
}

/// Picks a random command, favouring client requests and steps that let the cluster make progress.
fn random_command(view: &View, random: &mut Random) -> String {
    let client = view.client.as_ref().expect("a client");
    let new_command = format!("{}{}", client.next, client.letter);
    let client_requests = [
        format!("propose {new_command}"),
        format!("propose {}", client.again.as_ref().unwrap_or(&new_command)), // a retry, if there is one
        format!("read {}", client.read),
    ];

    let mut commands = offered_commands(view);
    commands
        .retain(|command| !command.starts_with("lose") && !command.starts_with("cut") && !command.contains("members"));
    let commands_containing = |keywords: &[&str]| {
        commands.iter().filter(|command| keywords.iter().any(|keyword| command.contains(keyword))).cloned().collect()
    };

    // The width of each range is its chance out of 16. With no candidates, any command may be picked.
    let candidates: Vec<String> = match random.next() % 16 {
        0..3 if view.nodes.iter().any(|node| node.up) => {
            client_requests.map(|request| format!("request {} {request}", client.node)).into()
        }
        3 => commands_containing(&["campaign", "restart"]),
        4 => commands_containing(&["Heartbeat"]),
        5..7 => commands_containing(&["drop"]),
        7..10 => ["deliver", "sync", "stabilize"].map(str::to_owned).into(),
        10..15 => commands_containing(&["deliver", "sync"]),
        _ => Vec::new(),
    };
    random.pick(if candidates.is_empty() { commands } else { candidates })
}

/// Matches the start of `text` against `pattern`, and returns the text that each `_` captures. A `_` at the end of the
/// pattern captures the rest of the text.
fn match_pattern<'a>(pattern: &str, text: &'a str) -> Option<Vec<&'a str>> {
    let mut literals = pattern.split('_');
    let mut rest = text.strip_prefix(literals.next()?)?;

    let capture_until = |literal: &str| {
        // The pattern's final full stop must not match the dot in a ballot such as `b1.2`.
        let is_real_match =
            |(offset, _): &(usize, &str)| literal != "." || !rest[offset + 1..].starts_with(char::is_numeric);
        let end = if literal.is_empty() {
            rest.len()
        } else {
            let (literal_start, _) = rest.match_indices(literal).find(is_real_match)?;
            literal_start
        };

        let capture = &rest[..end];
        rest = &rest[end + literal.len()..];
        Some(capture)
    };
    literals.map(capture_until).collect()
}

/// Returns the first `N` captures as an array, so that the caller can name them.
fn unpack<'a, const N: usize>(captures: &[&'a str]) -> [&'a str; N] {
    std::array::from_fn(|index| captures[index])
}

/// Splits a list such as `n1, n2 and n3` into its items.
fn list_items(list: &str) -> impl Iterator<Item = &str> {
    list.split(", ").flat_map(|part| part.split(" and "))
}

/// Pairs a list of slots with a list of their values. A membership change is the only value that contains a comma, so
/// its `window` part is dropped.
fn zip_slots_and_values<'a>(slots: &'a str, values: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let values: Vec<&str> = list_items(values).filter(|value| !value.starts_with("window ")).collect();
    assert_eq!(list_items(slots).count(), values.len());
    list_items(slots).zip(values)
}

/// Returns the numbers in a slot (`s3`), ballot (`b1.2`), term (`t2`) or command ID (`A1`), for use in comparisons.
fn sort_key(word: &str) -> Vec<u64> {
    word[1..].split('.').map(|number| number.parse().expect(word)).collect()
}

/// What has really happened in a run.
#[derive(Default)]
struct Facts {
    node_count: usize,
    /// Whether a node's messages to itself arrive immediately.
    has_instant_loopback: bool,
    /// One line for each option, command and effect. `n1 → n2 Accept b1.1 s0 a` is a sent message, `n2 ← n1 …` is a
    /// received one, `n2 writes …` is a disk record, and `n2 s0 is a` is a value delivered to the application.
    lines: Vec<String>,
    /// The nodes that considered themselves leaders before the last command.
    leaders: Vec<String>,
    /// The index in `lines` at which the last command starts.
    last_command_start: usize,
}

impl Facts {
    /// Records `command` and its effects, given the view before it.
    fn record(&mut self, previous_view: &View, command: &str, effects: &[String]) {
        self.last_command_start = self.lines.len();
        self.leaders =
            previous_view.nodes.iter().filter(|node| node.leads.is_some()).map(|node| node.name.clone()).collect();
        self.lines.push(command.to_owned());

        let delivered_name = command.strip_prefix("deliver ").or_else(|| command.strip_prefix("duplicate "));
        if let Some(message) = previous_view.messages.iter().find(|message| delivered_name == Some(&message.name)) {
            self.lines.push(format!("{} ← {} {}", message.to, message.from, message.text));
        }

        for effect in effects {
            // The first word is the kind of effect, such as `elect` or `disk`.
            let words: Vec<&str> = effect.split_whitespace().skip(1).collect();
            self.lines.push(words.join(" "));

            // With instant loopback, a sender that is among the recipients (`n1 → n1 n2 …`) also receives the message.
            let recipients_end = 2 + words.iter().skip(2).take_while(|word| word.starts_with('n')).count();
            let is_message = words.get(1) == Some(&"→");
            if self.has_instant_loopback && is_message && words[2..recipients_end].contains(&words[0]) {
                self.lines.push(format!("{0} ← {0} {1}", words[0], words[recipients_end..].join(" ")));
            }
        }
    }

    /// Returns the index and the captures of every line that matches `pattern`.
    fn find_all(&self, pattern: &str) -> Vec<(usize, Vec<&str>)> {
        self.lines.iter().enumerate().filter_map(|(index, line)| Some((index, match_pattern(pattern, line)?))).collect()
    }

    /// Returns the index of the last line that matches `pattern`.
    fn last_index(&self, pattern: &str) -> Option<usize> {
        self.find_all(pattern).last().map(|(index, _)| *index)
    }

    fn ever_happened(&self, pattern: &str) -> bool {
        !self.find_all(pattern).is_empty()
    }

    /// Returns whether the last command produced a line that matches `pattern`.
    fn just_happened(&self, pattern: &str) -> bool {
        self.find_all(pattern).iter().any(|(index, _)| *index >= self.last_command_start)
    }

    /// Returns the votes for `slot` in the promises that `leader` had received when it proposed `value` there, each as
    /// `[ballot, value, voter]`. Returns `None` unless the last command made that proposal.
    fn reported_votes(&self, leader: &str, slot: &str, value: &str) -> Option<Vec<[&str; 3]>> {
        let proposals = self.find_all(&format!("{leader} → _ Accept _ {slot} {value}"));
        let (proposal_index, proposal) = proposals.iter().rfind(|(index, _)| *index >= self.last_command_start)?;
        let [_recipients, ballot] = unpack(proposal);

        // A promise prints a vote in one of two formats. In both, the last two captures are its value and its ballot.
        let formats = [format!("_({slot} _ in _)"), format!("_ {slot}.._ voted _ in _")];
        let promises = formats.iter().flat_map(|vote| self.find_all(&format!("{leader} ← _ Promise {ballot}{vote}")));
        promises
            .filter(|(index, _)| index < proposal_index)
            .map(|(_, captures)| {
                let vote_ballot = captures.last()?.split(',').next()?;
                let vote_value = captures[captures.len() - 2];
                let voter = captures[0];
                Some([vote_ballot, vote_value, voter])
            })
            .collect()
    }

    /// Returns whether the last command made `leader` propose `value` in `slot`.
    fn just_proposed(&self, leader: &str, slot: &str, value: &str) -> bool {
        self.reported_votes(leader, slot, value).is_some()
    }

    /// Checks a reason that names the highest vote in the promises. The reason must have the qualifier `that n1 has
    /// counted` exactly if some promise reports an even higher vote.
    fn is_highest_vote(&self, captures: &[&str], proposed_value: &str) -> bool {
        let [slot, qualifier, value, ballot, voter, leader] = unpack(captures);
        let Some(votes) = self.reported_votes(leader, slot, proposed_value) else { return false };
        if !votes.contains(&[ballot, value, voter]) {
            return false;
        }

        let is_highest = votes.iter().all(|[other_ballot, ..]| sort_key(other_ballot) <= sort_key(ballot));
        is_highest == qualifier.is_empty()
    }

    /// Returns whether `voters` are a majority, and `leader` has received all their votes for one proposal of `value`.
    fn has_majority_of_votes(&self, leader: &str, voters: &str, value: &str, slot: &str) -> bool {
        let member_count = match self.find_all("option members _").first() {
            Some((_, captures)) => captures[0].parse().expect("a number"),
            None => self.node_count,
        };
        let is_majority = 2 * list_items(voters).count() > member_count;

        let proposals = self.find_all(&format!("{leader} → _ Accept _ {slot} {value}"));
        let has_all_votes = |proposal: &[&str]| {
            let [_recipients, ballot] = unpack(proposal);
            list_items(voters).all(|voter| self.ever_happened(&format!("{leader} ← {voter} Accepted {ballot} {slot}")))
        };
        is_majority && proposals.iter().any(|(_, proposal)| has_all_votes(proposal))
    }

    /// Returns whether `node` has just received a message of this kind from `sender` and didn't reply `Willing`, which
    /// would support the sender's election.
    fn just_ignored(&self, node: &str, sender: &str, kind: &str) -> bool {
        self.just_happened(&format!("{node} ← {sender} {kind}"))
            && !self.just_happened(&format!("{node} → {sender} Willing"))
    }

    fn has_voted(&self, node: &str, ballot: &str, slot: &str, value: &str) -> bool {
        self.ever_happened(&format!("{node} writes Accepted {ballot} {slot} {value}"))
    }

    /// Returns whether a follower has just learned `value` from its leader's *mark*, the slot below which the whole log
    /// is chosen. `captures` starts with the leader, the mark and the follower.
    fn just_learned_from_mark(&self, captures: &[&str], ballot: &str, slot: &str, value: &str) -> bool {
        let [leader, mark, follower] = unpack(captures);
        self.just_happened(&format!("{follower} ← {leader} _ {ballot}_chosen below {mark}"))
            && sort_key(slot) < sort_key(mark)
            && self.just_happened(&format!("{follower} {slot} is {value}"))
    }

    /// Returns the slots and values that `node` delivered from its last crash up to and including `last_line`.
    fn delivered_until(&self, node: &str, last_line: usize) -> Vec<(String, &str)> {
        let last_crash = self.last_index(&format!("crash {node}")).unwrap_or(0);
        self.find_all(&format!("{node} s_ is _"))
            .into_iter()
            .filter(|(index, _)| (last_crash..=last_line).contains(index))
            .map(|(_, captures)| {
                let [slot_number, value] = unpack(&captures);
                (format!("s{slot_number}"), value)
            })
            .collect()
    }

    /// Returns the slots and values that `node` has delivered since its last crash.
    fn delivered(&self, node: &str) -> Vec<(String, &str)> {
        self.delivered_until(node, usize::MAX)
    }

    fn has_delivered(&self, node: &str, slot: &str) -> bool {
        self.delivered(node).iter().any(|(delivered_slot, _)| delivered_slot == slot)
    }

    /// Returns whether `response` is the correct response of `node` to a command or a read.
    fn is_correct_response(&self, node: &str, request: &str, response: &str) -> bool {
        // Some nodes execute the commands themselves and print their responses.
        if self.ever_happened("_ answers ") {
            return self.just_happened(&format!("{node} answers {request} with {response:?}"));
        }

        // Otherwise, execute the node's log up to the line at which it could respond, and compare without spaces.
        let patterns = [format!("{node} may answer {request}"), format!("{node} s_ is {request}")];
        let ready_lines = patterns.iter().flat_map(|pattern| self.find_all(pattern));
        ready_lines.filter(|(index, _)| *index >= self.last_command_start).any(|(end, _)| {
            let mut text = String::new();
            let mut responses = BTreeMap::new();
            let mut highest_id = Vec::new();

            for (_, value) in self.delivered_until(node, end) {
                match value.split_once(':') {
                    _ if value == "no-op" || value.contains(' ') => {} // a no-op or a membership change
                    None => text += value,
                    Some((id, _)) if sort_key(id) <= highest_id => {} // a duplicate
                    Some((id, letter)) => {
                        text += letter;
                        highest_id = sort_key(id);
                        responses.insert(value, text.clone());
                    }
                }
            }
            *responses.get(request).unwrap_or(&text) == response.replace(' ', "")
        })
    }
}

/// Decides whether a reason is true, given the facts and the captures of the reason's pattern.
type Check = fn(&Facts, &[&str]) -> bool;

/// The pattern of each reason, with its check. The first matching pattern is used, and `, so` also matches `, and`.
const REASONS: [(&str, Check); 28] = [
    // Proposing.
    ("The highest-ballot vote for _ in the promises_ is _ in _ (from _), so _ proposes _ again.", |facts, captures| {
        let [_slot, _qualifier, value, _ballot, _voter, _leader, proposed] = unpack(captures);
        value == proposed && facts.is_highest_vote(captures, proposed)
    }),
    ("The highest-ballot vote for _ in the promises_ is _ in _ (from _), but _ proposes _.", |facts, captures| {
        let [_slot, _qualifier, value, _ballot, _voter, _leader, proposed] = unpack(captures);
        value != proposed && facts.is_highest_vote(captures, proposed)
    }),
    ("No promise_ reports a vote in _, so _ proposes a no-op.", |facts, captures| {
        let [qualifier, slot, leader] = unpack(captures);
        facts.reported_votes(leader, slot, "no-op").is_some_and(|votes| votes.is_empty() == qualifier.is_empty())
    }),
    ("_'s promise reports _ in _, but _ has already proposed _ there.", |facts, captures| {
        let [voter, reported, slot, leader, proposed] = unpack(captures);
        facts.find_all(&format!("{leader} → _ Accept _ {slot} {proposed}")).iter().any(|(_, proposal)| {
            let [_recipients, ballot] = unpack(proposal);
            facts.just_happened(&format!("{leader} ← {voter} Promise {ballot}_{slot}_ {reported} in"))
        })
    }),
    ("The new voters take over in _, so _ fills _ with a no-op.", |facts, captures| {
        let [takeover_slot, leader, slot] = unpack(captures);
        // A membership change takes effect `window` slots after its own slot.
        let effective_slot = |change: &[&str]| {
            let [_node, change_slot, _members, window] = unpack(change);
            sort_key(&format!("s{change_slot}.{window}")).iter().sum::<u64>()
        };
        let changes = facts.find_all("_ s_ is members _, window _");
        facts.just_proposed(leader, slot, "no-op")
            && changes.iter().any(|(_, change)| sort_key(takeover_slot) == [effective_slot(change)])
    }),
    ("_ proposes a membership change in _,", |facts, captures| {
        let [leader, slot] = unpack(captures);
        facts.just_proposed(leader, slot, "members")
    }),
    ("_ proposes a no-op in _ for read _.", |facts, captures| {
        let [leader, slot, read_id] = unpack(captures);
        facts.just_happened(&format!("request {leader} read {read_id}")) && facts.just_proposed(leader, slot, "no-op")
    }),
    ("_ proposes _ in _.", |facts, captures| {
        let [leader, value, slot] = unpack(captures);
        facts.just_proposed(leader, slot, value) && !facts.just_happened("_ Prepare ")
    }),
    ("_ is the leader in _ and appends _ in _.", |facts, captures| {
        let [leader, term, value, slot] = unpack(captures);
        facts.just_happened(&format!("{leader} writes Appended {slot} {value} of {term}"))
    }),
    ("_ is elected by _ in _ and appends a no-op in _.", |facts, captures| {
        let [leader, voters, term, slot] = unpack(captures);
        list_items(voters).all(|voter| facts.ever_happened(&format!("{leader} ← {voter} Vote {term}")))
            && facts.just_happened(&format!("{leader} writes Appended {slot} no-op of {term}"))
    }),
    // Confirming leadership and refusing old ballots.
    ("_ asks the other nodes to confirm that it is still the leader before it serves read _.", |facts, captures| {
        let [leader, read_id] = unpack(captures);
        facts.just_happened(&format!("request {leader} read {read_id}")) && facts.just_happened(&format!("{leader} → "))
    }),
    ("_ has _ _, so it refuses _'s _ in _.", |facts, captures| {
        let [node, _verb, promised, sender, kind, ballot] = unpack(captures);
        sort_key(ballot) < sort_key(promised)
            && facts.just_happened(&format!("{node} ← {sender} {kind} {ballot}"))
            && facts.just_happened(&format!("{node} → {sender} Refused_ for {promised}"))
    }),
    // Learning.
    ("_ has votes from a quorum (_) for _ in _, so it learns", |facts, captures| {
        let [leader, voters, value, slot] = unpack(captures);
        facts.has_majority_of_votes(leader, voters, value, slot)
            && facts.just_happened(&format!("{leader} {slot} is {value}"))
    }),
    ("_ has votes from a quorum (_) for _ in _, but it hasn't executed _ yet.", |facts, captures| {
        let [leader, voters, value, slot, missing_slot] = unpack(captures);
        facts.has_majority_of_votes(leader, voters, value, slot)
            && sort_key(missing_slot) < sort_key(slot)
            && !facts.has_delivered(leader, missing_slot)
    }),
    ("_ reports that all slots below _ are chosen, so _ learns what it has stored in _: _.", |facts, captures| {
        let [_leader, _mark, _follower, slots, values] = unpack(captures);
        // This reason is Raft's and names no term, so `t` matches any term.
        zip_slots_and_values(slots, values)
            .all(|(slot, value)| facts.just_learned_from_mark(captures, "t", slot, value))
    }),
    (
        "_ reports that all slots below _ are chosen. _ voted in _ in the same ballot (_), so it learns _.",
        |facts, captures| {
            let [_leader, _mark, follower, slots, ballot, values] = unpack(captures);
            zip_slots_and_values(slots, values).all(|(slot, value)| {
                facts.just_learned_from_mark(captures, ballot, slot, value)
                    && facts.has_voted(follower, ballot, slot, value)
            })
        },
    ),
    (
        "_ had _ in _, but there were too few _ to choose it. _ now learns that _ is chosen in that slot.",
        |facts, captures| {
            let [voters, vote, slot, _noun, learner, chosen] = unpack(captures);
            let lost_value = vote.trim_start_matches("voted for ").trim_start_matches("stored ");
            let has_stored = |node| {
                facts.ever_happened(&format!("{node} writes A_ {slot} {lost_value}"))
                    || facts.ever_happened(&format!("{node} writes Appended _ {lost_value} of t"))
            };
            list_items(voters).all(has_stored)
                && list_items(voters).any(|node| node == learner)
                && lost_value != chosen
                && facts.just_happened(&format!("{learner} {slot} is {chosen}"))
        },
    ),
    (
        "_ reports that all slots below _ are chosen. _ learns _ in _, although its vote is from _, an earlier \
         ballot than _.",
        |facts, captures| {
            let [_leader, _mark, follower, value, slot, vote_ballot, leader_ballot] = unpack(captures);
            facts.just_learned_from_mark(captures, leader_ballot, slot, value)
                && facts.has_voted(follower, vote_ballot, slot, value)
                && sort_key(vote_ballot) < sort_key(leader_ballot)
        },
    ),
    ("_ reports in _ that _ is chosen. _'s vote for _ in _ is from an earlier ballot, so", |facts, captures| {
        let [leader, leader_ballot, slot, follower, value, vote_ballot] = unpack(captures);
        facts.just_happened(&format!("{follower} ← {leader} _ {leader_ballot}_chosen below"))
            && facts.has_voted(follower, vote_ballot, slot, value)
            && sort_key(vote_ballot) < sort_key(leader_ballot)
            && !facts.has_delivered(follower, slot)
    }),
    // Skipping and rejecting requests.
    ("_ has already executed command _ of client _, so it skips _:_ in _ as a duplicate.", |facts, captures| {
        let [node, sequence_number, client, skipped_id, _letter, skipped_slot] = unpack(captures);
        let executed_id = format!("{client}{sequence_number}");
        let log = facts.delivered(node);
        let mut earlier_entries = log.iter().take_while(|(slot, _)| slot != skipped_slot);
        sort_key(skipped_id) <= sort_key(&executed_id)
            && earlier_entries.any(|(_, value)| value.starts_with(&executed_id))
    }),
    ("_ has been elected but is still taking over the log. It rejects _.", |facts, captures| {
        let [node, request] = unpack(captures);
        let last_time = |event: &str| facts.last_index(&format!("{node} {event}"));
        last_time("leads in") < last_time("→ _ Prepare").max(last_time("→ _ RequestVote"))
            && facts.just_happened(&format!("{node} _ {request}: "))
    }),
    (
        "_ can't know the voters of _ until it has learned _, which may hold a membership change, so it rejects _ \
         for now.",
        |facts, captures| {
            let [leader, slot, open_slot, request] = unpack(captures);
            let open_slot_number = sort_key(open_slot)[0];
            let window = sort_key(slot)[0] - open_slot_number;
            facts.delivered(leader).len() as u64 == open_slot_number
                && facts.ever_happened(&format!("option window {window}"))
                && facts.just_happened(&format!("{leader} refuses {request}"))
        },
    ),
    ("_ is still taking over the log, so it rejects _.", |facts, captures| {
        let [leader, request] = unpack(captures);
        let first_open_slot = facts.delivered(leader).len();
        facts.just_happened(&format!("{leader} may not answer {request}: busy"))
            && facts.ever_happened(&format!("{leader} → _ Accept _ s{first_open_slot} "))
    }),
    ("_ doesn't have promises from a majority of _, so it rejects _ for now.", |facts, captures| {
        let [leader, voters, request] = unpack(captures);
        let (_, election) = facts.find_all(&format!("{leader} leads in _")).pop().expect("an election");
        let [ballot] = unpack(&election);
        let has_promised = |voter: &&str| facts.ever_happened(&format!("{leader} ← {voter} Promise {ballot}"));
        2 * list_items(voters).filter(has_promised).count() <= list_items(voters).count()
            && facts.just_happened(&format!("{leader} refuses {request}"))
    }),
    // Ignoring a node that wants to start an election.
    ("_ ignores _'s _ because it is the leader itself.", |facts, captures| {
        let [node, sender, kind] = unpack(captures);
        facts.just_ignored(node, sender, kind) && facts.leaders.iter().any(|leader| leader == node)
    }),
    ("_ ignores _'s _ because it has heard from the leader _ within", |facts, captures| {
        let [node, sender, kind, leader] = unpack(captures);
        facts.just_ignored(node, sender, kind)
            && facts.last_index(&format!("fire {node} Suspicion")) < facts.last_index(&format!("{node} ← {leader}"))
    }),
    ("_ ignores _'s _ because _'s log is behind its own.", |facts, captures| {
        let [node, sender, kind, lagging_node] = unpack(captures);
        // The last term and the length of a node's log, which Raft compares in this order.
        let log_end = |owner: &str| {
            let (_, last_append) = facts.find_all(&format!("{owner} writes Appended s_ _")).pop()?;
            let [first_slot, entries] = unpack(&last_append);
            let terms: Vec<u64> =
                entries.split(" of t").skip(1).flat_map(|rest| rest.split([' ', ',']).next()?.parse().ok()).collect();
            Some((terms.last().copied(), first_slot.parse::<usize>().ok()? + terms.len()))
        };
        facts.just_ignored(node, sender, kind) && sender == lagging_node && log_end(sender) < log_end(node)
    }),
    // Responding.
    ("_ responds to _ with “_”.", |facts, captures| {
        let [node, request, response] = unpack(captures);
        facts.is_correct_response(node, request, response)
    }),
];

/// The number of random runs that continue each script.
const RUNS_PER_SCRIPT: u64 = 3;
