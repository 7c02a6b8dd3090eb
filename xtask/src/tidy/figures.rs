//! Checks that every figure (a number in the text) in the README and the book has a source, so that it can't go out of
//! date unnoticed.
//!
//! A number counts as a figure if it is above 20 or has a decimal point or a unit. It must appear in one of these
//! places:
//!
//! - a `console` block, an excerpt or a plot on the same page, which tests compare with the program's output;
//! - a table between `<!-- measured -->` and `<!-- end of measured -->`, which the benchmark's tests write;
//! - a generated page or the page of measurements, if the figure's paragraph links to it;
//! - `docs/given.txt`, if it is not a result.

use std::collections::BTreeSet;

use super::Failure;
use super::workspace::{TextFile, find};
use crate::excerpts::without_excerpts;
use crate::markdown::{links, resolve};

/// Reports figures that have no source, and exemptions that are no longer needed.
pub(crate) fn check(files: &[TextFile]) -> Vec<Failure> {
    let exemption_list = find(files, EXEMPTIONS_PATH).map_or("", |file| &file.text);
    let is_checked_page =
        |file: &&TextFile| (file.is_book_page() || file.path == "README.md") && !is_results_page(file);

    let mut failures = Vec::new();
    for page in files.iter().filter(is_checked_page) {
        // Each line of the list has a page's file name, its exempt figures and an optional `#` comment.
        let exemption_lines =
            exemption_list.lines().filter_map(|line| line.strip_prefix(page.name())?.split('#').next());
        let exempt_figures: BTreeSet<String> =
            exemption_lines.flat_map(str::split_whitespace).map(String::from).collect();
        let unsourced_figures = find_unsourced_figures(page, files);

        for figure in unsourced_figures.difference(&exempt_figures) {
            let problem = format!("the number {figure} has no source, so nobody would notice if it became wrong");
            let help = format!(
                "show it in a `console` block, an excerpt or a plot on this page, or link from its paragraph to a \
                 page of results that contains it. If it is not a result, list it in {EXEMPTIONS_PATH}"
            );
            failures.push(Failure::new(&page.path, problem, help));
        }

        for figure in exempt_figures.difference(&unsourced_figures) {
            let name = page.name();
            let problem = format!("the number {figure} is listed for {name}, but that page doesn't need the exemption");
            failures.push(Failure::new(EXEMPTIONS_PATH, problem, format!("remove {figure} from the line for {name}")));
        }
    }
    failures
}

/// Returns the figures on `page` that no checked block, plot or linked page contains.
fn find_unsourced_figures(page: &TextFile, files: &[TextFile]) -> BTreeSet<String> {
    // Returns the words in the files that `text` links to, considering only the files that pass `include`.
    let words_in_linked_files = |text: &str, include: fn(&TextFile) -> bool| -> BTreeSet<&str> {
        let targets = links(text).filter_map(|(target, _)| find(files, &resolve(&page.path, target)));
        // In an SVG plot, only the text between the tags counts.
        let fragments = targets.filter(|file| include(file)).flat_map(|file| file.text.split('<'));
        fragments
            .flat_map(|fragment| split_words(fragment.split_once('>').map_or(fragment, |(_, rest)| rest)))
            .collect()
    };

    // Console blocks, excerpts and plots are sources for the whole page. Splitting at the fences yields prose and code
    // blocks alternately.
    let authored_text = without_excerpts(&page.text);
    let code_blocks = page.text.split("```").skip(1).step_by(2);
    let checked_blocks = code_blocks.filter(|block| block.starts_with("console") || !authored_text.contains(block));
    let measured_tables =
        page.text.split("<!-- measured -->").skip(1).filter_map(|rest| rest.split_once("<!-- end of measured -->"));
    let page_sources: BTreeSet<&str> = checked_blocks
        .chain(measured_tables.map(|(table, _)| table))
        .flat_map(split_words)
        .chain(words_in_linked_files(&authored_text, |file| file.path.ends_with(".svg")))
        .collect();

    // Look for figures in the prose and in handwritten `text` blocks.
    let parts = authored_text.split("```").enumerate();
    let unchecked_parts = parts.filter(|(index, part)| index % 2 == 0 || part.starts_with("text"));

    let mut unsourced = BTreeSet::new();
    for paragraph in unchecked_parts.flat_map(|(_, part)| part.split("\n\n")) {
        let paragraph_sources = words_in_linked_files(paragraph, is_results_page);
        let paragraph = paragraph.replace('%', " percent");

        // Skip inline code, which is every second part between backticks.
        for figure in paragraph.split('`').step_by(2).flat_map(find_figures) {
            if !page_sources.contains(figure) && !paragraph_sources.contains(figure) {
                unsourced.insert(figure.to_owned());
            }
        }
    }
    unsourced
}

/// Returns the numbers in `text` that count as figures. Years and identifiers, such as section numbers, don't count
/// unless a unit follows.
fn find_figures(text: &str) -> Vec<&str> {
    // Pad the list so that every word has two neighbours.
    let words: Vec<&str> = [""].into_iter().chain(split_words(text)).chain([""]).collect();
    let is_listed = |list: &str, word: &str| list.split(' ').any(|entry| entry.eq_ignore_ascii_case(word));

    let is_figure = |[before, word, after]: &&[&str; 3]| {
        let Ok(number) = word.replace(',', "").parse::<f64>() else { return false };
        let is_year = word.len() == 4 && (1970.0..2040.0).contains(&number);
        let is_large_or_decimal = number > 20.0 || word.contains('.');
        let has_unit = is_listed(UNITS, after);
        let is_identifier = is_listed(IDENTIFIER_PREFIXES, before);
        has_unit || (is_large_or_decimal && !is_year && !is_identifier)
    };

    words.array_windows().filter(is_figure).map(|[_, word, _]| *word).collect()
}

/// Splits `text` into words, keeping numbers such as `1,234` and `2.5` in one piece.
fn split_words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !".,§".contains(c));
    words.map(|word| word.trim_matches(['.', ','])).filter(|word| !word.is_empty())
}

/// Whether `page` is a generated page or the page of measurements, and therefore a source for other pages.
fn is_results_page(page: &TextFile) -> bool {
    GENERATED_PAGES.contains(&page.name()) || page.name() == "what-it-costs.md"
}

/// The file that lists each page's figures that aren't results, such as settings and limits.
const EXEMPTIONS_PATH: &str = "docs/given.txt";
const UNITS: &str = "ns µs ms s seconds minutes percent times million states choices runs seeds";
/// The pages that are generated by tests.
pub(super) const GENERATED_PAGES: [&str; 4] = ["mistakes.md", "claims.md", "expected.md", "settings.md"];

/// A number that follows one of these words is an identifier, such as a section, version or port number.
const IDENTIFIER_PREFIXES: &str = "§ section sections figure etcd tls kubernetes apache port sha";
