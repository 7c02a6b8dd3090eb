//! Every reason for a step of a log is true, also if a rule is wrong. The judge reads only what `paxos run` prints.

use std::collections::{BTreeMap, BTreeSet};

use paxos_board::{Answer, Replay, View};
use paxos_lab_log::WRONG;
use paxos_play::{OFFER, board};

use crate::{Random, mutant, offered, read};

#[test]
fn every_reason_of_a_log_is_true() {
    let heads = ["multi", "small", "raft", "lab"].into_iter().flat_map(|protocol| {
        let settings = ["3\ndisk at-once\nloopback at-once", "3", "5\ndisk at-once\nloopback at-once"];
        settings.map(|setting| format!("protocol {protocol}\nnodes {setting}\nrequest n1 campaign\nstabilize"))
    });
    // Random steps seldom reach a hole or a wrong rule, so most runs continue a script that does.
    let wrong = ["L4", "L6", "M14", "M15", "M16", "R2", "R7"].map(mutant);
    let small = ["takeover", "lost_vote", "highest_vote", "unused_slot"];
    let small = small.map(|name| read(&format!("crates/paxos-small/tests/scripts/{name}.script")));
    let change = "protocol multi\nnodes 3\noption members 3\noption window 2\nrequest n1 campaign\nstabilize\n\
                  request n1 propose a\nrequest n1 propose b\nrequest n1 propose c\nstabilize\n\
                  request n1 propose members 1: n1 n2, window 2\nstabilize";
    let new_voters = "protocol lab\nnodes 2\noption members 1\noption window 1\ndisk at-once\nloopback at-once\n\
                      request n1 campaign\nrequest n1 propose members 1: n2, window 1\nrequest n1 propose x";
    let early_read = "protocol lab\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\n\
                      request n1 propose x\nstabilize\nrequest n2 campaign\ndeliver\ndeliver\nrequest n2 read 1";
    let probes = "protocol raft\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\n\
                  request n1 propose a\ndeliver n1 n2\nfire n3 Election\nduplicate n3 n2\ndeliver n3 n1\n\
                  fire n2 Suspicion\ndeliver n3 n2";
    let mut given = BTreeSet::new();
    for (script, number) in
        heads.chain(wrong).chain(small).chain([change, new_voters, early_read, probes].map(str::to_owned)).zip(0..)
    {
        (0..SEEDS).for_each(|seed| play(&script, Random(number * SEEDS + seed), &mut given));
    }
    WRONG.iter().zip(0..).for_each(|(wrong, seed)| play(wrong.script, Random(seed), &mut given));
    let missing: Vec<_> = REASONS.iter().map(|(form, _)| form).filter(|form| !given.contains(*form)).collect();
    assert!(missing.is_empty(), "no run gives {missing:#?}");
}

/// Plays a script and then random steps, and judges each reason.
fn play(script: &str, mut random: Random, given: &mut BTreeSet<&'static str>) {
    let Answer { head, commands, mut view, .. } = Replay::new(OFFER).show(script, Some(0), &[]).expect(script);
    let (is_wrong, mut board) = (view.broken_rule.is_some(), board(&head).expect("a board"));
    let mut facts =
        Facts { nodes: view.nodes.len(), is_own_at_once: head.contains("loopback at-once"), ..Facts::default() };
    facts.lines.extend(head.lines().filter(|line| line.starts_with("option")).map(str::to_owned));
    let mut run = head;
    for step in 0..commands.len() + 50 {
        let command = match commands.get(step) {
            Some(command) => board.guide(Some(command), &[]).next.expect("a step").command,
            // After a violation, a node may stop at an assertion.
            None if view.invariants.iter().any(|light| light.broken_by.is_some()) => return,
            None => any_step(&view, &mut random),
        };
        run += &format!("\n{command}");
        board.apply(&command).unwrap_or_else(|error| panic!("{error}\n{run}"));
        let before = std::mem::replace(&mut view, board.view());
        facts.note(&before, &command, &view.effects);
        let calls = view.client.iter().flat_map(|client| &client.calls);
        let is_harmed =
            view.nodes.iter().any(|node| node.is_text_wrong) || calls.into_iter().any(|it| it.harm.is_some());
        assert!(is_wrong || !is_harmed, "correct nodes do no harm\n{run}");
        for reason in &view.reasons {
            assert!(
                !is_wrong || !reason.contains(", so ") || reason.contains(" skips "),
                "a cause is claimed: {reason}"
            );
            let plain = reason.replace(", and ", ", so ");
            let known = REASONS.iter().find_map(|(form, is_true)| Some((form, is_true(&facts, &gaps(form, &plain)?))));
            let Some((form, true)) = known else { panic!("{reason}\n{known:?}\n{run}") };
            given.insert(form);
        }
        let marks = view.reasons.iter().filter(|reason| reason.contains(" in the same ballot "));
        assert!(!command.starts_with("deliver n") || marks.count() <= 1, "one message gives one sentence\n{run}");
    }
}

fn any_step(view: &View, random: &mut Random) -> String {
    let (client, mut all) = (view.client.as_ref().expect("a client"), offered(view));
    let new = format!("{}{}", client.next, client.letter);
    let asks = [
        format!("propose {new}"),
        format!("propose {}", client.again.as_ref().unwrap_or(&new)),
        format!("read {}", client.read),
    ];
    all.retain(|command| !command.starts_with("lose") && !command.starts_with("cut") && !command.contains("members"));
    let with = |words: &[&str]| all.iter().filter(|it| words.iter().any(|word| it.contains(word))).cloned().collect();
    let some: Vec<String> = match random.next() % 16 {
        0..3 if view.nodes.iter().any(|node| node.up) => asks.map(|it| format!("request {} {it}", client.node)).into(),
        3 => with(&["campaign", "restart"]),
        4 => with(&["Heartbeat"]),
        5..7 => with(&["drop"]),
        7..10 => ["deliver", "sync", "stabilize"].map(str::to_owned).into(),
        10..15 => with(&["deliver", "sync"]),
        _ => Vec::new(),
    };
    random.pick(if some.is_empty() { all } else { some })
}

/// The words that stand for each `_` of `form`, if `text` begins with this form. A `_` at its end takes the rest.
fn gaps<'a>(form: &str, text: &'a str) -> Option<Vec<&'a str>> {
    let mut parts = form.split('_');
    let mut rest = text.strip_prefix(parts.next()?)?;
    let gap = |part: &str| {
        let ends_sentence = |(at, _): &(usize, &str)| part != "." || !rest[at + 1..].starts_with(char::is_numeric);
        let at = if part.is_empty() { rest.len() } else { rest.match_indices(part).find(ends_sentence)?.0 };
        let gap = &rest[..at];
        rest = &rest[at + part.len()..];
        Some(gap)
    };
    parts.map(gap).collect()
}

/// The items of a list such as `n1, n2 and n3`.
fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(", ").flat_map(|part| part.split(" and "))
}

/// Each slot of a list with its value. Only a change of members contains a comma.
fn pairs<'a>(slots: &'a str, values: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let values: Vec<&str> = items(values).filter(|value| !value.starts_with("window ")).collect();
    assert_eq!(items(slots).count(), values.len());
    items(slots).zip(values)
}

/// The numbers in a slot, a ballot or a term, to compare them.
fn rank(word: &str) -> Vec<u64> {
    word[1..].split('.').map(|number| number.parse().expect(word)).collect()
}

/// What has happened, as lines such as `n1 → n2 Accept b1.1 s0 a`, `n2 ← n1 …`, `n2 writes …` and `n2 s0 is a`.
#[derive(Default)]
struct Facts {
    nodes: usize,
    is_own_at_once: bool,
    lines: Vec<String>,
    /// The nodes that believed that they lead before the last command.
    leaders: Vec<String>,
    /// The first line of the last command.
    start: usize,
}

impl Facts {
    fn note(&mut self, before: &View, command: &str, effects: &[String]) {
        self.start = self.lines.len();
        self.leaders = before.nodes.iter().filter(|node| node.leads.is_some()).map(|node| node.name.clone()).collect();
        self.lines.push(command.to_owned());
        let name = command.strip_prefix("deliver ").or_else(|| command.strip_prefix("duplicate "));
        let arrived = before.messages.iter().find(|it| name == Some(&it.name));
        self.lines.extend(arrived.map(|it| format!("{} ← {} {}", it.to, it.from, it.text)));
        for effect in effects {
            let words: Vec<&str> = effect.split_whitespace().skip(1).collect();
            self.lines.push(words.join(" "));
            let receivers = words.iter().skip(2).take_while(|word| word.starts_with('n')).count();
            if self.is_own_at_once && words.get(1) == Some(&"→") && words[2..2 + receivers].contains(&words[0]) {
                self.lines.push(format!("{0} ← {0} {1}", words[0], words[2 + receivers..].join(" ")));
            }
        }
    }

    /// The lines of this form, with their positions and their gaps.
    fn all(&self, form: &str) -> Vec<(usize, Vec<&str>)> {
        self.lines.iter().enumerate().filter_map(|(at, line)| Some((at, gaps(form, line)?))).collect()
    }

    fn ever(&self, form: &str) -> bool {
        !self.all(form).is_empty()
    }

    fn now(&self, form: &str) -> bool {
        self.all(form).iter().any(|(at, _)| self.start <= *at)
    }

    /// If the last command has made this proposal: the ballot, the value and the sender of each vote for its slot in
    /// the promises that had arrived.
    fn reports(&self, node: &str, slot: &str, value: &str) -> Option<Vec<[&str; 3]>> {
        let proposals = self.all(&format!("{node} → _ Accept _ {slot} {value}"));
        let (end, proposal) = proposals.iter().rfind(|(at, _)| self.start <= *at)?;
        let forms = [format!("_({slot} _ in _)"), format!("_ {slot}.._ voted _ in _")];
        let promises = forms.iter().flat_map(|form| self.all(&format!("{node} ← _ Promise {}{form}", proposal[1])));
        let arrived = promises.filter(|(at, _)| at < end);
        arrived.map(|(_, it)| Some([it.last()?.split(',').next()?, it[it.len() - 2], it[0]])).collect()
    }

    /// The gaps are: slot, `that n1 has counted` or nothing, value, ballot, voter and leader.
    fn is_highest(&self, it: &[&str], proposed: &str) -> bool {
        self.reports(it[5], it[0], proposed).is_some_and(|all| {
            all.contains(&[it[3], it[2], it[4]])
                && all.iter().all(|other| rank(other[0]) <= rank(it[3])) == it[1].is_empty()
        })
    }

    /// The gaps are: leader, voters, value and slot.
    fn has_votes(&self, it: &[&str]) -> bool {
        let (node, voters, slot) = (it[0], || items(it[1]), it[3]);
        let has_all = |ballot| voters().all(|voter| self.ever(&format!("{node} ← {voter} Accepted {ballot} {slot}")));
        let proposals = self.all(&format!("{node} → _ Accept _ {slot} {}", it[2]));
        let all = self.all("option members _").first().map_or(self.nodes, |(_, it)| it[0].parse().expect("a number"));
        all < 2 * voters().count() && proposals.iter().any(|(_, gaps)| has_all(gaps[1]))
    }

    /// The gaps are: receiver, sender, and kind of the message.
    fn is_ignored(&self, it: &[&str]) -> bool {
        self.now(&format!("{} ← {} {}", it[0], it[1], it[2])) && !self.now(&format!("{} → {} Willing", it[0], it[1]))
    }

    fn has_voted(&self, node: &str, ballot: &str, slot: &str, value: &str) -> bool {
        self.ever(&format!("{node} writes Accepted {ballot} {slot} {value}"))
    }

    /// The gaps are: leader, mark and follower.
    fn learns_by_mark(&self, it: &[&str], ballot: &str, slot: &str, value: &str) -> bool {
        self.now(&format!("{} ← {} _ {ballot}_chosen below {}", it[2], it[0], it[1]))
            && rank(slot) < rank(it[1])
            && self.now(&format!("{} {slot} is {value}", it[2]))
    }

    /// The slots and values that a node has delivered between its last crash and the line `end`.
    fn delivered(&self, node: &str, end: usize) -> Vec<(String, &str)> {
        let crash = self.all(&format!("crash {node}")).last().map_or(0, |(at, _)| *at);
        let all = self.all(&format!("{node} s_ is _")).into_iter().filter(|(at, _)| (crash..=end).contains(at));
        all.map(|(_, it)| (format!("s{}", it[0]), it[1])).collect()
    }

    /// Whether this is the answer to a command or a read, apart from spaces.
    fn is_answer(&self, node: &str, what: &str, answer: &str) -> bool {
        if self.ever("_ answers ") {
            return self.now(&format!("{node} answers {what} with {answer:?}")); // the nodes execute the commands
        }
        let moments = [format!("{node} may answer {what}"), format!("{node} s_ is {what}")];
        moments.iter().flat_map(|form| self.all(form)).filter(|(at, _)| self.start <= *at).any(|(end, _)| {
            let (mut text, mut answers, mut highest) = (String::new(), BTreeMap::new(), Vec::new());
            for (_, value) in self.delivered(node, end) {
                match value.split_once(':') {
                    _ if value == "no-op" || value.contains(' ') => {}
                    None => text += value,
                    Some((number, _)) if rank(number) <= highest => {}
                    Some((number, letter)) => {
                        (text, highest) = (text + letter, rank(number));
                        answers.insert(value, text.clone());
                    }
                }
            }
            *answers.get(what).unwrap_or(&text) == answer.replace(' ', "")
        })
    }
}

type IsTrue = fn(&Facts, &[&str]) -> bool;

/// The form of each reason, and when it is true. `, so` also stands for `, and`.
const REASONS: [(&str, IsTrue); 28] = [
    ("The highest-ballot vote for _ in the promises_ is _ in _ (from _), so _ proposes _ again.", |run, it| {
        it[2] == it[6] && run.is_highest(it, it[6])
    }),
    ("The highest-ballot vote for _ in the promises_ is _ in _ (from _), but _ proposes _.", |run, it| {
        it[2] != it[6] && run.is_highest(it, it[6])
    }),
    ("No promise_ reports a vote in _, so _ proposes a no-op.", |run, it| {
        run.reports(it[2], it[1], "no-op").is_some_and(|all| all.is_empty() == it[0].is_empty())
    }),
    ("_'s promise reports _ in _, but _ has already proposed _ there.", |run, it| {
        let proposals = run.all(&format!("{} → _ Accept _ {} {}", it[3], it[2], it[4]));
        proposals
            .iter()
            .any(|(_, gaps)| run.now(&format!("{} ← {} Promise {}_{}_ {} in", it[3], it[0], gaps[1], it[2], it[1])))
    }),
    ("The new voters take over in _, so _ fills _ with a no-op.", |run, it| {
        let changes = run.all("_ s_ is members _, window _");
        let begin = |gaps: &[&str]| rank(&format!("s{}.{}", gaps[1], gaps[3])).iter().sum::<u64>();
        run.reports(it[1], it[2], "no-op").is_some() && changes.iter().any(|(_, gaps)| rank(it[0]) == [begin(gaps)])
    }),
    ("_ proposes a membership change in _,", |run, it| run.reports(it[0], it[1], "members").is_some()),
    ("_ proposes a no-op in _ for read _.", |run, it| {
        run.now(&format!("request {} read {}", it[0], it[2])) && run.reports(it[0], it[1], "no-op").is_some()
    }),
    ("_ proposes _ in _.", |run, it| run.reports(it[0], it[2], it[1]).is_some() && !run.now("_ Prepare ")),
    ("_ is the leader in _ and appends _ in _.", |run, it| {
        run.now(&format!("{} writes Appended {} {} of {}", it[0], it[3], it[2], it[1]))
    }),
    ("_ is elected by _ in _ and appends a no-op in _.", |run, it| {
        items(it[1]).all(|voter| run.ever(&format!("{} ← {voter} Vote {}", it[0], it[2])))
            && run.now(&format!("{} writes Appended {} no-op of {}", it[0], it[3], it[2]))
    }),
    ("_ asks the other nodes to confirm that it is still the leader before it serves read _.", |run, it| {
        run.now(&format!("request {} read {}", it[0], it[1])) && run.now(&format!("{} → ", it[0]))
    }),
    ("_ has _ _, so it refuses _'s _ in _.", |run, it| {
        rank(it[5]) < rank(it[2])
            && run.now(&format!("{} ← {} {} {}", it[0], it[3], it[4], it[5]))
            && run.now(&format!("{} → {} Refused_ for {}", it[0], it[3], it[2]))
    }),
    ("_ has votes from a quorum (_) for _ in _, so it learns", |run, it| {
        run.has_votes(it) && run.now(&format!("{} {} is {}", it[0], it[3], it[2]))
    }),
    ("_ has votes from a quorum (_) for _ in _, but it hasn't executed _ yet.", |run, it| {
        run.has_votes(it)
            && rank(it[4]) < rank(it[3])
            && run.delivered(it[0], usize::MAX).iter().all(|(slot, _)| slot != it[4])
    }),
    ("_ reports that all slots below _ are chosen, so _ learns what it has stored in _: _.", |run, it| {
        pairs(it[3], it[4]).all(|(slot, value)| run.learns_by_mark(it, "t", slot, value))
    }),
    ("_ reports that all slots below _ are chosen. _ voted in _ in the same ballot (_), so it learns _.", |run, it| {
        pairs(it[3], it[5])
            .all(|(slot, value)| run.learns_by_mark(it, it[4], slot, value) && run.has_voted(it[2], it[4], slot, value))
    }),
    ("_ had _ in _, but there were too few _ to choose it. _ now learns that _ is chosen in that slot.", |run, it| {
        let it = [it[0], it[1].trim_start_matches("voted for ").trim_start_matches("stored "), it[2], it[4], it[5]];
        let has_stored = |node| {
            run.ever(&format!("{node} writes A_ {} {}", it[2], it[1]))
                || run.ever(&format!("{node} writes Appended _ {} of t", it[1]))
        };
        items(it[0]).all(has_stored)
            && items(it[0]).any(|node| node == it[3])
            && it[1] != it[4]
            && run.now(&format!("{} {} is {}", it[3], it[2], it[4]))
    }),
    (
        "_ reports that all slots below _ are chosen. _ learns _ in _, although its vote is from _, an earlier \
         ballot than _.",
        |run, it| {
            run.learns_by_mark(it, it[6], it[4], it[3])
                && run.has_voted(it[2], it[5], it[4], it[3])
                && rank(it[5]) < rank(it[6])
        },
    ),
    ("_ reports in _ that _ is chosen. _'s vote for _ in _ is from an earlier ballot, so", |run, it| {
        run.now(&format!("{} ← {} _ {}_chosen below", it[3], it[0], it[1]))
            && run.has_voted(it[3], it[5], it[2], it[4])
            && rank(it[5]) < rank(it[1])
            && run.delivered(it[3], usize::MAX).iter().all(|(slot, _)| slot != it[2])
    }),
    ("_ has already executed command _ of client _, so it skips _:_ in _ as a duplicate.", |run, it| {
        let (earlier, log) = (format!("{}{}", it[2], it[1]), run.delivered(it[0], usize::MAX));
        rank(it[3]) <= rank(&earlier)
            && log.iter().take_while(|(slot, _)| slot != it[5]).any(|(_, value)| value.starts_with(&earlier))
    }),
    ("_ has been elected but is still taking over the log. It rejects _.", |run, it| {
        let last = |form: &str| run.all(&format!("{} {form}", it[0])).last().map(|(at, _)| *at);
        last("leads in") < last("→ _ Prepare").max(last("→ _ RequestVote"))
            && run.now(&format!("{} _ {}: ", it[0], it[1]))
    }),
    (
        "_ can't know the voters of _ until it has learned _, which may hold a membership change, so it rejects _ \
         for now.",
        |run, it| {
            let (open, window) = (rank(it[2])[0], rank(it[1])[0] - rank(it[2])[0]);
            run.delivered(it[0], usize::MAX).len() as u64 == open
                && run.ever(&format!("option window {window}"))
                && run.now(&format!("{} refuses {}", it[0], it[3]))
        },
    ),
    ("_ is still taking over the log, so it rejects _.", |run, it| {
        run.now(&format!("{} may not answer {}: busy", it[0], it[1]))
            && run.ever(&format!("{} → _ Accept _ s{} ", it[0], run.delivered(it[0], usize::MAX).len()))
    }),
    ("_ doesn't have promises from a majority of _, so it rejects _ for now.", |run, it| {
        let ballot = run.all(&format!("{} leads in _", it[0])).last().expect("an election").1[0];
        let promised = items(it[1]).filter(|voter| run.ever(&format!("{} ← {voter} Promise {ballot}", it[0])));
        2 * promised.count() <= items(it[1]).count() && run.now(&format!("{} refuses {}", it[0], it[2]))
    }),
    ("_ ignores _'s _ because it is the leader itself.", |run, it| {
        run.is_ignored(it) && run.leaders.iter().any(|leader| leader == it[0])
    }),
    ("_ ignores _'s _ because it has heard from the leader _ within", |run, it| {
        let last = |form: String| run.all(&form).last().map(|(at, _)| *at);
        run.is_ignored(it) && last(format!("fire {} Suspicion", it[0])) < last(format!("{} ← {}", it[0], it[3]))
    }),
    ("_ ignores _'s _ because _'s log is behind its own.", |run, it| {
        let end = |node: &str| {
            let (_, last) = run.all(&format!("{node} writes Appended s_ _")).pop()?;
            let terms: Vec<u64> =
                last[1].split(" of t").skip(1).flat_map(|it| it.split([' ', ',']).next()?.parse().ok()).collect();
            Some((terms.last().copied(), last[0].parse::<usize>().ok()? + terms.len()))
        };
        run.is_ignored(it) && it[1] == it[3] && end(it[1]) < end(it[0])
    }),
    ("_ responds to _ with “_”.", |run, it| run.is_answer(it[0], it[1], it[2])),
];

/// The number of random runs after each script.
const SEEDS: u64 = 3;
