//! The simulator checks the answers. It runs whole nodes, and shares no code with the searches of this crate.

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
    COUNT, Problem, arise, problem,
    roles::{Cast, Cluster, Protocol, ballot},
    text,
};

#[test]
fn each_script_reaches_the_votes_of_its_problem() {
    let mut count = 0;
    for problem in SHEETS.iter().flatten() {
        let named = problem.answer.split('`').filter(|word| word.ends_with(".script"));
        assert_eq!(named.collect::<BTreeSet<_>>(), problem.runs.iter().map(|(name, _)| name.as_str()).collect());
        assert!(!problem.answer.starts_with("**Yes") || problem.runs.len() == 1);
        for (name, run) in &problem.runs {
            let script = Script::parse(&run.script).unwrap();
            let mut reached = match run.cluster.protocol {
                Protocol::Basic => replay(&script, basic(&script.header), Protocol::Basic),
                Protocol::Log => replay(&script, log(&script.header), Protocol::Log),
            };
            // A script such as `2-s1-red.script` goes on, until one more ballot has chosen this value.
            if let Some((_, value)) = name.trim_end_matches(".script").split_once('-') {
                let later = reached.votes.extract_if(.., |cast| cast.vote.ballot == ballot(5));
                let slot = |cast: &Cast| text::in_slot(reached.protocol, cast.slot).replace(" in ", "");
                let later: Vec<_> = later.map(|cast| format!("{}-{}", slot(&cast), cast.vote.value)).collect();
                assert!(later.len() == 3 && later.iter().all(|it| it.trim_start_matches('-') == value), "{name}");
            }
            assert!(problem.question.ends_with(&text::votes(&reached)), "{}\n{}", problem.question, run.script);
            count += 1;
        }
    }
    assert!(4 * SEEDS < count, "{count}");
}

/// So "impossible" also holds for runs whose ballots overlap, with retries, crashes, and lost and repeated messages.
#[test]
fn the_search_finds_the_votes_of_any_run() {
    let header = Header::new("", 3).unwrap();
    let (mut for_one, mut for_log) = (Vec::new(), Vec::new());
    for (node, value) in NodeSet::first(3).iter().cycle().zip('a'..='x') {
        for_one.push((node, single::Request::Propose(value.to_string())));
        for_log.push((node, multi::Request::Propose(value.to_string())));
    }
    let mut contested = [0, 0];
    for seed in 0..400 {
        let one = random_votes(seed, basic(&header), &for_one[..6], Protocol::Basic);
        let all = random_votes(seed, log(&header), &for_log, Protocol::Log);
        for (table, contested) in [one, all].iter().zip(&mut contested) {
            assert!(arise::search(table).is_ok(), "seed {seed}\n{}", text::votes(table));
            let has_rival = |a: &Cast| table.votes.iter().any(|b| a.slot == b.slot && a.vote.value != b.vote.value);
            *contested += usize::from(table.votes.iter().any(has_rival));
        }
    }
    assert!(contested.iter().all(|count| 10 <= *count), "too few runs have two values in a slot: {contested:?}");
}

#[test]
fn problems_differ_and_no_answer_is_worth_guessing() {
    let share = |number: usize, words: &str| {
        100 * SHEETS.iter().filter(|sheet| sheet[number - 1].answer.contains(words)).count() / SEEDS
    };
    let mistakes = ["must report", "must propose", "must refuse", "must wait"];
    for (numbers, answers, percent) in [
        (&[1][..], &["have voted for it", "can't be chosen", "`.\n- If "][..], 20..=65),
        (&[2], &["No value is chosen in s0", "No value is chosen in s1"], 45..=85),
        (&[3], &["(a) **red", "(b) **green", "(c) **blue", "white"], 5..=45),
        (&[4], &["s0: **no-op", "s2: **no-op", "s3: **white", "s5: **white"], 15..=65),
        (&[5, 6], &["**Yes", "**No"], 35..=65),
        (&[7, 8], &mistakes, 10..=45),
    ] {
        for (number, answer) in numbers.iter().flat_map(|number| answers.iter().map(move |it| (*number, it))) {
            assert!(percent.contains(&share(number, answer)), "{number}, {answer}: {} %", share(number, answer));
        }
    }
    assert!((1..20).all(|step| [7, 8].iter().all(|number| share(*number, &format!("Step {step}.")) <= 30)));
    for index in 0..COUNT {
        let different: BTreeSet<_> = SHEETS.iter().map(|sheet| &sheet[index].question).collect();
        assert!(SEEDS - 2 <= different.len(), "problem {}", index + 1);
    }
}

/// This also shows that a seed gives the same problems on every machine.
#[test]
fn the_book_shows_what_the_program_writes() {
    let mut shown = String::new();
    for number in [1, 3, 5] {
        let (_, Problem { question, answer, .. }) = problem(BOOK_SEED, number);
        shown += &format!(
            "**Problem {number}.** {question}\n\n<details><summary>Answer</summary>\n\n{answer}\n\n</details>\n\n"
        );
    }
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/src/exercises.md");
    let page = fs::read_to_string(file).unwrap();
    let start = page.find("**Problem").unwrap();
    let end = start + page[start..].find("## ").unwrap();
    assert!(page[..start].contains(&format!("`cargo paxos problems --seed {BOOK_SEED}`")));
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(file, [&page[..start], &shown, &page[end..]].concat()).unwrap();
    } else {
        assert_eq!(page[start..end], shown, "UPDATE_GOLDEN=1 cargo test -p paxos-problems writes the page again");
    }
}

fn basic(header: &Header) -> World<paxos_basic::Replica<String>> {
    World::new(header.setting(), |id| paxos_basic::Replica::new(id, header.quorums))
}

fn log(header: &Header) -> World<Reads<Replica<String>>> {
    World::new(header.setting(), |id| Reads::new(Replica::new(id, header.quorums)))
}

fn replay<P: Scriptable>(script: &Script, world: World<P>, protocol: Protocol) -> Cluster {
    let replayed = script.replay(world, &mut ()).unwrap();
    assert_eq!(replayed.violated, []);
    votes(&replayed.world, protocol)
}

/// The votes in the three lowest ballots of a random run. These ballots get the names that the search expects.
fn random_votes<P>(seed: u64, mut world: World<P>, requests: &[Asked<P>], protocol: Protocol) -> Cluster
where
    P: Observed<Decree: ToString> + Clone + Hash,
{
    let faults =
        Bounds { fires: 20, duplicates: 9, drops: 20, crashes: 4, cuts: 20, ..Bounds::requests(requests.to_vec()) };
    let bounds = Bounds { may_crash: NodeSet::first(3), ahead: 3, ..faults };
    Random::new(seed).ticking().run(&mut world, &bounds, &[], 200, &mut Vec::new(), &mut ());
    let mut table = votes(&world, protocol);
    let ballots: BTreeSet<_> = table.votes.iter().map(|cast| cast.vote.ballot).collect();
    let names: BTreeMap<_, _> = ballots.into_iter().zip((1..=3).map(ballot)).collect();
    table.votes.retain_mut(|cast| names.get(&cast.vote.ballot).map(|name| cast.vote.ballot = *name).is_some());
    table
}

type Asked<P> = (paxos_process::NodeId, <P as paxos_process::Process>::Request);

fn votes<P: Observed<Decree: ToString> + Clone + Hash>(world: &World<P>, protocol: Protocol) -> Cluster {
    let mut table = Cluster { nodes: world.setting().quorums.members(), ..Cluster::new(protocol, 1) };
    for (slot, vote, voters) in world.history().votes() {
        let vote = Vote { ballot: vote.ballot, value: &*vote.value.to_string().leak() };
        table.votes.extend(voters.iter().map(|node| Cast { slot: slot.0 as usize, vote: vote.clone(), node }));
    }
    table
}

static SHEETS: LazyLock<Vec<Vec<Problem>>> = LazyLock::new(|| {
    (0..SEEDS as u64).map(|seed| (1..=COUNT).map(|number| problem(seed, number).1).collect()).collect()
});

const SEEDS: usize = 50;
const BOOK_SEED: u64 = 1;
