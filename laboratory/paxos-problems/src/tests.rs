//! Checks the generated answers against the simulator, which runs complete nodes and shares no code with this crate's
//! searches.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    hash::Hash,
    sync::LazyLock,
};

use paxos_messages::{Observed, Vote, multi, single};
use paxos_process::NodeSet;
use paxos_sim::{Bounds, Header, Random, Script, Scriptable, World};
use paxos_small::{Reads, Replica};

use crate::{
    PROBLEM_COUNT, Problem, generate_problem, possible_votes,
    roles::{CastVote, Cluster, Protocol, nth_ballot},
    text,
};

#[test]
fn each_script_produces_the_votes_shown_in_its_problem() {
    let mut script_count = 0;
    for problem in SHEETS.iter().flatten() {
        let mentioned_scripts = problem.answer.split('`').filter(|word| word.ends_with(".script"));
        let attached_scripts: BTreeSet<_> = problem.runs.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(mentioned_scripts.collect::<BTreeSet<_>>(), attached_scripts);
        assert!(!problem.answer.starts_with("**Yes") || problem.runs.len() == 1);

        for (name, run) in &problem.runs {
            let script = Script::parse(&run.script).unwrap();
            let mut cluster = match run.cluster.protocol {
                Protocol::Basic => replay(&script, basic_world(&script.header), Protocol::Basic),
                Protocol::Log => replay(&script, log_world(&script.header), Protocol::Log),
            };

            // A script such as `2-s1-red.script` continues with a fifth ballot, which chooses the value in its name.
            if let Some((_, slot_and_value)) = name.trim_end_matches(".script").split_once('-') {
                let extra_votes = cluster.votes.extract_if(.., |cast| cast.vote.ballot == nth_ballot(5));
                let slot_name = |cast: &CastVote| text::in_slot(cluster.protocol, cast.slot).replace(" in ", "");
                let extra_votes: Vec<_> =
                    extra_votes.map(|cast| format!("{}-{}", slot_name(&cast), cast.vote.value)).collect();
                assert_eq!(extra_votes.len(), 3, "{name}");
                assert!(extra_votes.iter().all(|vote| vote.trim_start_matches('-') == slot_and_value), "{name}");
            }

            assert!(problem.question.ends_with(&text::vote_table(&cluster)), "{}\n{}", problem.question, run.script);
            script_count += 1;
        }
    }

    assert!(script_count > 4 * SEED_COUNT, "{script_count}");
}

/// This shows that an answer of "impossible" also holds for runs with overlapping ballots, retries, crashes, and lost
/// or duplicated messages.
#[test]
fn the_search_can_reproduce_the_votes_of_random_runs() {
    let header = Header::new("", 3).unwrap();
    let mut basic_requests = Vec::new();
    let mut log_requests = Vec::new();
    for (node, value) in NodeSet::first(3).iter().cycle().zip('a'..='x') {
        basic_requests.push((node, single::Request::Propose(value.to_string())));
        log_requests.push((node, multi::Request::Propose(value.to_string())));
    }

    let mut contested_run_counts = [0, 0];
    for seed in 0..400 {
        let basic_votes = random_votes(seed, basic_world(&header), &basic_requests[..6], Protocol::Basic);
        let log_votes = random_votes(seed, log_world(&header), &log_requests, Protocol::Log);
        for (table, count) in [basic_votes, log_votes].iter().zip(&mut contested_run_counts) {
            assert!(possible_votes::find_run(table).is_ok(), "seed {seed}\n{}", text::vote_table(table));
            let has_conflict = |cast: &CastVote| {
                table.votes.iter().any(|other| cast.slot == other.slot && cast.vote.value != other.vote.value)
            };
            *count += usize::from(table.votes.iter().any(has_conflict));
        }
    }

    assert!(
        contested_run_counts.iter().all(|count| *count >= 10),
        "too few runs have two values in a slot: {contested_run_counts:?}"
    );
}

#[test]
fn problems_vary_and_answers_cannot_be_guessed() {
    // The percentage of sheets in which the answer to problem `number` contains `phrase`.
    let percent_with = |number: usize, phrase: &str| {
        100 * SHEETS.iter().filter(|sheet| sheet[number - 1].answer.contains(phrase)).count() / SEED_COUNT
    };

    let violations = ["must report", "must propose", "must refuse", "must wait"];
    for (problem_numbers, phrases, expected_percentages) in [
        (&[1][..], &["have voted for it", "can't be chosen", "`.\n- If "][..], 20..=65),
        (&[2], &["No value is chosen in s0", "No value is chosen in s1"], 45..=85),
        (&[3], &["(a) **red", "(b) **green", "(c) **blue", "white"], 5..=45),
        (&[4], &["s0: **no-op", "s2: **no-op", "s3: **white", "s5: **white"], 15..=65),
        (&[5, 6], &["**Yes", "**No"], 35..=65),
        (&[7, 8], &violations, 10..=45),
    ] {
        for &number in problem_numbers {
            for phrase in phrases {
                let percent = percent_with(number, phrase);
                assert!(expected_percentages.contains(&percent), "{number}, {phrase}: {percent} %");
            }
        }
    }

    // No step is the faulty one on too many sheets.
    assert!((1..20).all(|step| [7, 8].iter().all(|number| percent_with(*number, &format!("Step {step}.")) <= 30)));

    for index in 0..PROBLEM_COUNT {
        let distinct_questions: BTreeSet<_> = SHEETS.iter().map(|sheet| &sheet[index].question).collect();
        assert!(distinct_questions.len() >= SEED_COUNT - 2, "problem {}", index + 1);
    }
}

/// This also checks that a seed produces the same problems on every machine.
#[test]
fn the_problems_in_the_book_are_up_to_date() {
    let mut expected = String::new();
    for number in [1, 3, 5] {
        let (_, Problem { question, answer, .. }) = generate_problem(BOOK_SEED, number);
        expected += &format!(
            "**Problem {number}.** {question}\n\n<details><summary>Answer</summary>\n\n{answer}\n\n</details>\n\n"
        );
    }

    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/src/exercises.md");
    let page = fs::read_to_string(file).unwrap();
    let start = page.find("**Problem").unwrap();
    let end = start + page[start..].find("## ").unwrap();
    assert!(page[..start].contains(&format!("`cargo paxos problems --seed {BOOK_SEED}`")));

    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(file, [&page[..start], &expected, &page[end..]].concat()).unwrap();
    } else {
        assert_eq!(page[start..end], expected, "UPDATE_GOLDEN=1 cargo test -p paxos-problems writes the page again");
    }
}

fn basic_world(header: &Header) -> World<paxos_basic::Replica<String>> {
    World::new(header.setting(), |id| paxos_basic::Replica::new(id, header.quorums))
}

fn log_world(header: &Header) -> World<Reads<Replica<String>>> {
    World::new(header.setting(), |id| Reads::new(Replica::new(id, header.quorums)))
}

/// Replays a script in the simulator and returns the votes that were cast.
fn replay<P: Scriptable>(script: &Script, world: World<P>, protocol: Protocol) -> Cluster {
    let replayed = script.replay(world, &mut ()).unwrap();
    assert_eq!(replayed.violated, []);
    collect_votes(&replayed.world, protocol)
}

/// Returns the votes in the three lowest ballots of a random run, renumbering the ballots as the search expects.
fn random_votes<P>(seed: u64, mut world: World<P>, requests: &[NodeRequest<P>], protocol: Protocol) -> Cluster
where
    P: Observed<Decree: ToString> + Clone + Hash,
{
    let faults =
        Bounds { fires: 20, duplicates: 9, drops: 20, crashes: 4, cuts: 20, ..Bounds::requests(requests.to_vec()) };
    let bounds = Bounds { may_crash: NodeSet::first(3), ahead: 3, ..faults };
    let max_steps = 200;
    Random::new(seed).ticking().run(&mut world, &bounds, &[], max_steps, &mut Vec::new(), &mut ());

    let mut table = collect_votes(&world, protocol);
    let ballots: BTreeSet<_> = table.votes.iter().map(|cast| cast.vote.ballot).collect();
    let renumbered: BTreeMap<_, _> = ballots.into_iter().zip((1..=3).map(nth_ballot)).collect();
    table.votes.retain_mut(|cast| {
        let Some(new_ballot) = renumbered.get(&cast.vote.ballot) else { return false };
        cast.vote.ballot = *new_ballot;
        true
    });
    table
}

/// A client request and the node that receives it.
type NodeRequest<P> = (paxos_process::NodeId, <P as paxos_process::Process>::Request);

fn collect_votes<P: Observed<Decree: ToString> + Clone + Hash>(world: &World<P>, protocol: Protocol) -> Cluster {
    let mut table = Cluster { nodes: world.setting().quorums.members(), ..Cluster::new(protocol, 1) };
    for (slot, vote, voters) in world.history().votes() {
        let vote = Vote { ballot: vote.ballot, value: &*vote.value.to_string().leak() };
        table.votes.extend(voters.iter().map(|node| CastVote { slot: slot.0 as usize, vote: vote.clone(), node }));
    }
    table
}

/// One sheet of problems for each seed.
static SHEETS: LazyLock<Vec<Vec<Problem>>> = LazyLock::new(|| {
    let generate_sheet = |seed| {
        let titled_problems = (1..=PROBLEM_COUNT).map(|number| generate_problem(seed, number));
        titled_problems.map(|(_title, problem)| problem).collect()
    };
    (0..SEED_COUNT as u64).map(generate_sheet).collect()
});

const SEED_COUNT: usize = 50;
const BOOK_SEED: u64 = 1;
