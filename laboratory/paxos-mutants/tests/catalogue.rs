//! The tables and the catalogue in the documentation must agree with the code.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-mutants --test catalogue` writes the catalogue, `docs/src/mistakes.md`, from
//! the comments of the scripts. Only the text before its first group is not generated.

use std::{collections::BTreeSet, env, fs, path::PathBuf};

use paxos_mutants::{Home, Layer, Mutant, stories};

/// A file of this workspace.
fn path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

fn read(file: &str) -> String {
    fs::read_to_string(path(file)).expect("a file of this workspace")
}

/// The groups of the catalogue: the protocol in the header of the scripts, and a heading.
const GROUPS: [(&str, &str); 8] = [
    ("basic", "Basic Paxos"),
    ("fast", "Fast Paxos"),
    ("cas", "CASPaxos"),
    ("epaxos", "Egalitarian Paxos"),
    ("multi", "Multi-Paxos"),
    ("kv", "The key-value store"),
    ("raft", "Raft"),
    ("store", "Disk storage"),
];

#[test]
fn the_book_explains_every_mistake() {
    let file = "docs/src/mistakes.md";
    let stored = read(file);
    let mut page = stored.split("\n## ").next().unwrap_or_default().to_owned();
    for (protocol, heading) in GROUPS {
        page += &format!("\n## {heading}\n");
        for mutant in Mutant::all().filter(|mutant| mutant.protocol() == protocol) {
            let about = mutant.about();
            page += &entry(mutant, &about);
            let named = about.split('`').filter(|word| ["crates/", "docs/"].iter().any(|root| word.starts_with(root)));
            named.for_each(|file| assert!(path(file).exists(), "{mutant}: there is no {file}"));
        }
    }
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(path(file), page).expect("the page can be written");
    } else {
        assert!(stored == page, "{file} differs from the comments of the scripts: UPDATE_GOLDEN=1 writes it again");
    }
}

/// The part of the catalogue about one mutant. `about` is the comment of its script.
fn entry(mutant: Mutant, about: &str) -> String {
    let (rule, story) = about.split_once("\n\n").expect("a rule and its explanation");
    let rule = rule.split_once(": ").expect("a name, a colon and a rule").1;
    let (first, rest) = rule.split_at(1);
    let mut text = format!("\n### {mutant}\n\n**{}{rest}**\n{story}\n", first.to_uppercase());
    if let Home::World(_, invariant) = mutant.home() {
        let (_, commands) = mutant.script().split_once("\n\n").expect("a header and commands");
        let choices = commands.lines().filter(|line| !line.starts_with(' ')).count();
        text += &format!("\nThe run violates `{invariant}` after {choices} choices.\n");
    }
    if path(&format!("docs/src/figures/runs/{mutant}.svg")).exists() {
        text += &RUN.replace("NAME", mutant.name());
    }
    text
}

/// The drawings of a run. A test of `paxos-cli` makes them.
const RUN: &str = "
<details><summary>Diagrams of the run without and with the correct rule</summary>
<div class=\"side-by-side\"><div>

**Without the rule:**

![The run without the rule](figures/runs/NAME.svg)

</div><div>

**The same choices with the rule:**

![The same choices with the rule](figures/runs/NAME-correct.svg)

</div></div></details>
";

/// The cells of each row of the tables in `text`.
fn rows(text: &str) -> Vec<Vec<String>> {
    let cells = |line: &str| line.split('|').map(|cell| cell.trim().to_owned()).collect();
    text.lines().filter(|line| line.trim_start_matches("//! ").starts_with('|')).map(cells).collect()
}

/// The words of a cell that look like the name of a mutant: a capital letter, digits, and perhaps a small letter.
fn names(cell: &str) -> impl Iterator<Item = &str> {
    let is_name = |word: &&str| {
        let digits = word.get(1..).map(|rest| rest.trim_end_matches(['b', 'c', 'd']));
        word.starts_with(['A', 'B', 'C', 'D', 'E', 'F', 'G', 'J', 'L', 'M', 'R', 'S', 'V'])
            && digits.is_some_and(|digits| !digits.is_empty() && digits.chars().all(|digit| digit.is_ascii_digit()))
    };
    cell.split(|c: char| !c.is_alphanumeric()).filter(is_name)
}

#[test]
fn the_catalogue_has_every_mistake_and_every_mutant() {
    let text = read("laboratory/paxos-mutants/src/lib.rs");
    let table = rows(&text);
    let named: BTreeSet<&str> = table.iter().flat_map(|row| names(&row[2])).collect();
    let all: BTreeSet<&str> = Mutant::all().map(Mutant::name).collect();
    assert_eq!(named, all);
    let words = table.iter().flat_map(|row| row[1].split([' ', ',']));
    let numbers: Vec<u32> = words.filter_map(|word| word.parse().ok()).collect();
    assert_eq!(numbers, (1..=25).collect::<Vec<_>>(), "each number of the catalogue, once and in order");
    let spared = table.iter().filter(|row| row[2].starts_with("none: ")).count();
    assert_eq!(spared, 1, "a mistake without a mutant has a reason");
}

/// The chapter "What tests cannot show" must contain the right numbers for each layer: how many mutants it kills, how
/// many survive, and to how many it is blind.
#[test]
fn the_book_has_the_numbers_of_the_matrix() {
    let chapter = read("docs/src/what-tests-cannot-show.md");
    let table = rows(&chapter);
    for layer in Layer::ALL {
        let name = if layer == Layer::Unit { "unit test" } else { layer.name() };
        let row = table.iter().find(|row| row[1] == name).unwrap_or_else(|| panic!("no row is about {layer}"));
        let count = |cell: &str| cell.split([':', ' ']).next().and_then(|count| count.parse::<usize>().ok());
        let must = Mutant::all().filter(|mutant| mutant.must_die_by(layer)).count();
        let blind = Mutant::all().filter(|mutant| layer.blind_to(*mutant).is_some()).count();
        let counted = [must, Mutant::all().count() - must - blind, blind];
        let shown = [4, 5, 6].map(|column| count(&row[column]).unwrap_or(0));
        assert_eq!(shown, counted, "{layer}: the mutants that it kills, spares, and is blind to");
    }
    assert!(read("README.md").contains(&format!("{} wrong versions", Mutant::all().count())));
}

/// If no rule is wrong, the mutants' replicas must replay every golden script without options, except two. In these
/// two, a client asks for the chosen value, and `Wrong` does not answer this request.
#[test]
fn without_a_wrong_rule_all_but_two_stories_are_replayed() {
    for (protocol, skipped) in [("basic", 2), ("fast", 0), ("cas", 0), ("epaxos", 0), ("multi", 0), ("raft", 0)] {
        let folder = format!("crates/paxos-{protocol}/tests/scripts");
        let files = fs::read_dir(path(&folder)).expect("a folder").map(|entry| entry.expect("an entry").path());
        let texts = files.map(|file| fs::read_to_string(file).expect("a script"));
        let plain = texts.filter(|text| !text.contains("\noption ")).count();
        let of_it = |mutant: &Mutant| mutant.protocol() == protocol && mutant.scenario().is_some();
        let mutant = Mutant::all().find(of_it).expect("a mutant of each protocol");
        assert_eq!(stories(mutant).told, plain - skipped, "{protocol}");
    }
}
