//! Checks that the book's figures and the `paxos play` page use the same legend for *voted*, *chosen* and *learned*
//! values.

use super::read_file;
use crate::canvas::VALUE_STAGES;

#[test]
fn the_page_lists_the_same_stages_in_the_same_order() {
    let javascript = read_file("laboratory/paxos-play/page/slots.js");
    let (_, mut remaining_code) = javascript.split_once("byId(\"legend\")").expect("the legend");

    // Each search continues after the previous match, which checks the order.
    for (_, stage) in VALUE_STAGES {
        (_, remaining_code) =
            remaining_code.split_once(&format!("\"{stage}\")")).unwrap_or_else(|| panic!("the legend lacks {stage}"));
    }
}

#[test]
fn the_book_and_the_page_style_each_stage_alike() {
    let book_css = include_str!("../figure.css");
    let page_css = read_file("laboratory/paxos-play/page/style.css");

    // A vote is tinted, a chosen value has a thick border, and a learned value is filled.
    for (css, selector, declaration) in [
        (book_css, ".box", "fill-opacity: 0.12;"),
        (&page_css, ".cell.vote", "var(--value) 12%"),
        (&page_css, ".cell.vote", "border: 1px solid"),
        (book_css, ".box.chosen", "stroke-width: 3;"),
        (&page_css, ".cell.chosen", "border-width: 3px;"),
        (&read_file("docs/src/figures/two-majorities.svg"), ".sets .chosen", "stroke-width: 3px;"),
        (book_css, ".box.learned", "fill-opacity: 1;"),
        (&page_css, ".cell.learned", "background: var(--value);"),
    ] {
        let mut css_rules = css.split('}').filter_map(|rule| rule.split_once('{'));
        let is_declared =
            css_rules.any(|(rule_selector, body)| rule_selector.trim() == selector && body.contains(declaration));
        assert!(is_declared, "{selector} lacks {declaration}");
    }
}
