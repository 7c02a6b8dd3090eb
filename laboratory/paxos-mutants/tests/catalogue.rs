//! Checks that the documentation's tables and its catalogue of bugs agree with the *mutants*, the replicas that each
//! have one broken rule.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-mutants --test catalogue` regenerates the catalogue, `docs/src/mistakes.md`,
//! from the comments in the scripts. Only the text before the first section is written by hand.

use std::{collections::BTreeSet, env, fs, path::PathBuf};

use paxos_mutants::{Exposure, Layer, Mutant, replay_golden_scripts};

fn workspace_path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

fn read_workspace_file(file: &str) -> String {
    fs::read_to_string(workspace_path(file)).expect("a file of this workspace")
}

/// The catalogue's sections, as the protocol name in the scripts' headers and the section's heading.
const SECTIONS: [(&str, &str); 8] = [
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
fn book_explains_every_bug() {
    let file = "docs/src/mistakes.md";
    let stored_page = read_workspace_file(file);
    let mut page = stored_page.split("\n## ").next().unwrap_or_default().to_owned();

    for (protocol, heading) in SECTIONS {
        page += &format!("\n## {heading}\n");
        for mutant in Mutant::all().filter(|mutant| mutant.protocol() == protocol) {
            let description = mutant.description();
            page += &catalogue_entry(mutant, &description);

            let cited_files =
                description.split('`').filter(|word| ["crates/", "docs/"].iter().any(|root| word.starts_with(root)));
            for cited_file in cited_files {
                assert!(workspace_path(cited_file).exists(), "{mutant}: there is no {cited_file}");
            }
        }
    }

    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(workspace_path(file), page).expect("the page can be written");
    } else {
        assert!(
            stored_page == page,
            "{file} differs from the comments of the scripts: UPDATE_GOLDEN=1 writes it again"
        );
    }
}

/// Formats a mutant's entry in the catalogue. `description` is the comment at the top of its script.
fn catalogue_entry(mutant: Mutant, description: &str) -> String {
    let (title, explanation) = description.split_once("\n\n").expect("a rule and its explanation");
    let (_, rule) = title.split_once(": ").expect("a name, a colon and a rule");
    let (first_letter, rest) = rule.split_at(1);
    let mut text = format!("\n### {mutant}\n\n**{}{rest}**\n{explanation}\n", first_letter.to_uppercase());

    if let Exposure::Search(_, invariant) = mutant.exposure() {
        let (_, commands) = mutant.script().split_once("\n\n").expect("a header and commands");
        let choices = commands.lines().filter(|line| !line.starts_with(' ')).count();
        text += &format!("\nThe run violates `{invariant}` after {choices} choices.\n");
    }
    if workspace_path(&format!("docs/src/figures/runs/{mutant}.svg")).exists() {
        text += &DIAGRAMS_TEMPLATE.replace("NAME", mutant.name());
    }
    text
}

/// The template that shows a run's diagrams. A test in `paxos-cli` generates the images.
const DIAGRAMS_TEMPLATE: &str = "
<details><summary>Diagrams of the run without and with the correct rule</summary>
<div class=\"side-by-side\"><div>

**Without the rule:**

![The run without the rule](figures/runs/NAME.svg)

</div><div>

**The same choices with the rule:**

![The same choices with the rule](figures/runs/NAME-correct.svg)

</div></div></details>
";

/// Splits each row of the Markdown tables in `text` into its cells. The first column has index 1, because a row starts
/// with `|`.
fn table_rows(text: &str) -> Vec<Vec<String>> {
    let cells = |line: &str| line.split('|').map(|cell| cell.trim().to_owned()).collect();
    text.lines().filter(|line| line.trim_start_matches("//! ").starts_with('|')).map(cells).collect()
}

/// Returns the words in `cell` that look like a mutant's name: a capital letter, digits and an optional lowercase
/// letter.
fn mutant_names(cell: &str) -> impl Iterator<Item = &str> {
    let is_name = |word: &&str| {
        let digits = word.get(1..).map(|rest| rest.trim_end_matches(['b', 'c', 'd']));
        word.starts_with(['A', 'B', 'C', 'D', 'E', 'F', 'G', 'J', 'L', 'M', 'R', 'S', 'V'])
            && digits.is_some_and(|digits| !digits.is_empty() && digits.chars().all(|digit| digit.is_ascii_digit()))
    };
    cell.split(|character: char| !character.is_alphanumeric()).filter(is_name)
}

#[test]
fn crate_docs_list_every_bug_and_mutant() {
    let text = read_workspace_file("laboratory/paxos-mutants/src/lib.rs");
    let table = table_rows(&text);

    let listed_names: BTreeSet<&str> = table.iter().flat_map(|row| mutant_names(&row[2])).collect();
    let all_names: BTreeSet<&str> = Mutant::all().map(Mutant::name).collect();
    assert_eq!(listed_names, all_names);

    let words = table.iter().flat_map(|row| row[1].split([' ', ',']));
    let numbers: Vec<u32> = words.filter_map(|word| word.parse().ok()).collect();
    assert_eq!(numbers, (1..=25).collect::<Vec<_>>(), "each number of the catalogue, once and in order");

    let bugs_without_mutant = table.iter().filter(|row| row[2].starts_with("none: ")).count();
    assert_eq!(bugs_without_mutant, 1, "a mistake without a mutant has a reason");
}

/// The chapter "Limits of testing" must give the right numbers for each layer: how many mutants it kills, how many
/// survive it, and how many it is blind to.
#[test]
fn book_matches_the_kill_matrix() {
    let chapter = read_workspace_file("docs/src/what-tests-cannot-show.md");
    let table = table_rows(&chapter);

    for layer in Layer::ALL {
        let name = if layer == Layer::Unit { "unit test" } else { layer.name() };
        let row = table.iter().find(|row| row[1] == name).unwrap_or_else(|| panic!("no row is about {layer}"));
        let leading_number = |cell: &str| cell.split([':', ' ']).next().and_then(|word| word.parse::<usize>().ok());

        let killed = Mutant::all().filter(|mutant| mutant.must_be_killed_by(layer)).count();
        let blind = Mutant::all().filter(|mutant| layer.blind_to(*mutant).is_some()).count();
        let surviving = Mutant::all().count() - killed - blind;
        let expected = [killed, surviving, blind];
        let documented = [4, 5, 6].map(|column| leading_number(&row[column]).unwrap_or(0));
        assert_eq!(documented, expected, "{layer}: the mutants that it kills, spares, and is blind to");
    }

    assert!(read_workspace_file("README.md").contains(&format!("{} wrong versions", Mutant::all().count())));
}

/// With no rule broken, the mutants' replicas must replay every golden script that has no options, except for two. In
/// those two, a client asks for the chosen value, and `Wrong` ignores that request.
#[test]
fn all_but_two_golden_scripts_replay_with_no_rule_broken() {
    for (protocol, skipped_count) in [("basic", 2), ("fast", 0), ("cas", 0), ("epaxos", 0), ("multi", 0), ("raft", 0)] {
        let directory = format!("crates/paxos-{protocol}/tests/scripts");
        let files =
            fs::read_dir(workspace_path(&directory)).expect("a folder").map(|entry| entry.expect("an entry").path());
        let scripts = files.map(|file| fs::read_to_string(file).expect("a script"));
        let default_script_count = scripts.filter(|text| !text.contains("\noption ")).count();

        let is_candidate = |mutant: &Mutant| mutant.protocol() == protocol && mutant.scenario().is_some();
        let mutant = Mutant::all().find(is_candidate).expect("a mutant of each protocol");
        assert_eq!(replay_golden_scripts(mutant).replayed, default_script_count - skipped_count, "{protocol}");
    }
}
