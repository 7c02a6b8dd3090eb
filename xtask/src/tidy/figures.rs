//! Each figure in the README and the book needs a source, so that it cannot become wrong unnoticed.
//!
//! A figure is a number above 20, with a fraction, or with a unit. Its digits must be in one of these places:
//!
//! - a `console` block, an excerpt or a plot of its page, which tests compare with the program;
//! - a generated page or the page of measurements, to which its paragraph links;
//! - `docs/given.txt`, if it is not a result.

use std::collections::BTreeSet;

use super::Failure;
use super::workspace::{TextFile, find};
use crate::excerpts::without_excerpts;
use crate::markdown::{links, resolve};

pub(crate) fn check(files: &[TextFile]) -> Vec<Failure> {
    let list = find(files, GIVEN).map_or("", |file| &file.text);
    let mut failures = Vec::new();
    for page in files.iter().filter(|file| (file.is_page() || file.path == "README.md") && !is_source(file)) {
        let given = list.lines().filter_map(|line| line.strip_prefix(page.name())?.split('#').next());
        let given: BTreeSet<String> = given.flat_map(str::split_whitespace).map(String::from).collect();
        let found = without_source(page, files);
        for figure in found.difference(&given) {
            let problem = format!("the number {figure} has no source, so nobody would notice if it became wrong");
            let repair = format!(
                "show it in a `console` block, an excerpt or a plot on this page, or link from its paragraph to a \
                 page of results that contains it. If it is not a result, list it in {GIVEN}"
            );
            failures.push(Failure::new(&page.path, problem, repair));
        }
        for figure in given.difference(&found) {
            let name = page.name();
            let problem = format!("the number {figure} is listed for {name}, but that page doesn't need the exemption");
            failures.push(Failure::new(GIVEN, problem, format!("remove {figure} from the line for {name}")));
        }
    }
    failures
}

fn without_source(page: &TextFile, files: &[TextFile]) -> BTreeSet<String> {
    let linked = |text: &str, is_wanted: fn(&TextFile) -> bool| -> BTreeSet<&str> {
        let targets = links(text).filter_map(|(target, _)| find(files, &resolve(&page.path, target)));
        // In a plot, only the text between the tags counts.
        let texts = targets.filter(|file| is_wanted(file)).flat_map(|file| file.text.split('<'));
        texts.flat_map(|text| words(text.split_once('>').map_or(text, |(_, rest)| rest))).collect()
    };
    let written = without_excerpts(&page.text);
    let blocks = page.text.split("```").skip(1).step_by(2);
    let checked = blocks.filter(|block| block.starts_with("console") || !written.contains(block));
    let known: BTreeSet<&str> =
        checked.flat_map(words).chain(linked(&written, |it| it.path.ends_with(".svg"))).collect();

    let unchecked = written.split("```").enumerate().filter(|(index, part)| index % 2 == 0 || part.starts_with("text"));
    let mut found = BTreeSet::new();
    for paragraph in unchecked.flat_map(|(_, part)| part.split("\n\n")) {
        let (sources, paragraph) = (linked(paragraph, is_source), paragraph.replace('%', " percent"));
        let figures = paragraph.split('`').step_by(2).flat_map(figures);
        found.extend(figures.filter(|it| !known.contains(it) && !sources.contains(it)).map(String::from));
    }
    found
}

fn figures(text: &str) -> Vec<&str> {
    let words: Vec<&str> = [""].into_iter().chain(words(text)).chain([""]).collect();
    let is_in = |list: &str, word: &str| list.split(' ').any(|it| it.eq_ignore_ascii_case(word));
    let is_figure = |[before, word, after]: &&[&str; 3]| {
        let Ok(number) = word.replace(',', "").parse::<f64>() else { return false };
        let is_year = word.len() == 4 && (1970.0..2040.0).contains(&number);
        is_in(UNITS, after) || (20.0 < number || word.contains('.')) && !is_year && !is_in(NAMES, before)
    };
    words.array_windows().filter(is_figure).map(|[_, word, _]| *word).collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !".,§".contains(c));
    words.map(|word| word.trim_matches(['.', ','])).filter(|word| !word.is_empty())
}

fn is_source(page: &TextFile) -> bool {
    GENERATED.contains(&page.name()) || page.name() == "what-it-costs.md"
}

const GIVEN: &str = "docs/given.txt";
const UNITS: &str = "ns µs ms s seconds minutes percent times million states choices runs seeds";
/// The pages that tests write.
pub(super) const GENERATED: [&str; 4] = ["mistakes.md", "claims.md", "expected.md", "settings.md"];

/// After these words, a number is a name.
const NAMES: &str = "§ section sections figure etcd tls kubernetes apache port sha";
