//! Divides a chapter into the screens of the page. Only the form of a block counts, so this works in each language.
//!
//! A heading begins a scene, and a paragraph begins a screen. These blocks belong to the paragraph before them:
//!
//! | block | meaning |
//! |---|---|
//! | a quotation or a list | more text |
//! | the paragraph after a list | more text, so that a card keeps its last line |
//! | a picture | the run that the screen shows: `runs.rs` has their names |
//! | `<details>` in one line | a hint. The screen is a task, and its picture shows a solution |
//! | `<details>` around other blocks | a repair that the reader can choose. A wrong one has a picture, and is played |
//!
//! A link is shown only on the site, because it would not work in a file that is sent alone.

use pulldown_cmark::{Parser, html::push_html};

use super::{
    cluster::Colour,
    words::{Spoken as _, Words},
};
use crate::canvas::colour;

#[derive(Debug, Default)]
pub(super) struct Scene {
    /// Empty before the first heading.
    pub(super) title: String,
    pub(super) screens: Vec<Screen>,
}

/// The text, the hint and the label are HTML.
#[derive(Debug, Default)]
pub(super) struct Screen {
    pub(super) text: String,
    pub(super) figure: Option<Figure>,
    pub(super) hint: Option<String>,
    /// The label of each repair, and the screen after it.
    pub(super) repairs: Vec<(String, Self)>,
}

#[derive(Debug)]
pub(super) struct Figure {
    /// The name of its file, without the ending.
    pub(super) name: String,
    pub(super) caption: String,
}

pub(super) fn scenes(chapter: &str) -> Result<Vec<Scene>, String> {
    let (mut scenes, mut is_in_repair) = (vec![Scene::default()], false);
    let chapter = chapter.replace("\r\n", "\n");
    for block in chapter.split("\n\n").map(str::trim).filter(|block| !is_only_for_the_book(block)) {
        let screens = &mut scenes.last_mut().expect("there is a scene").screens;
        if let Some(title) = block.strip_prefix("## ") {
            scenes.push(Scene { title: title.to_owned(), screens: Vec::new() });
        } else if block == "</details>" {
            is_in_repair = false;
        } else if is_in_repair {
            let (_, repair) = screens.last_mut().and_then(|it| it.repairs.last_mut()).expect("a repair is open");
            repair.add(block)?;
        } else if ["<details>", "![", "> ", "1. "].iter().any(|start| block.starts_with(start)) {
            screens.last_mut().ok_or_else(|| format!("a paragraph must come before {block:?}"))?.add(block)?;
            is_in_repair = block.ends_with("</summary>");
        } else if let Some(card) = screens.last_mut().filter(|screen| screen.text.ends_with("</ol>")) {
            card.text += &html(block);
        } else {
            screens.push(Screen { text: html(block), ..Screen::default() });
        }
    }
    scenes.iter().flat_map(|scene| &scene.screens).try_for_each(Screen::check)?;
    Ok(scenes)
}

impl Screen {
    fn add(&mut self, block: &str) -> Result<(), String> {
        if let Some(details) = block.strip_prefix("<details><summary>") {
            let (label, rest) = details.split_once("</summary>").ok_or("a folded block needs a summary")?;
            match rest.strip_suffix("</details>") {
                Some(hint) => self.hint = Some(html(hint)),
                None => self.repairs.push((label.to_owned(), Self::default())),
            }
        } else if let Some(figure) = block.strip_prefix("![") {
            let parts = figure.strip_suffix(".svg)").and_then(|figure| figure.split_once("]("));
            let parts = parts.and_then(|(caption, path)| Some((caption, path.split_once("figures/invent/")?.1)));
            let (caption, name) = parts.ok_or("a picture must be an SVG file in figures/invent")?;
            self.figure = Some(Figure { name: name.to_owned(), caption: caption.to_owned() });
        } else {
            self.text += &html(block);
        }
        Ok(())
    }

    fn check(&self) -> Result<(), String> {
        let right = self.repairs.iter().filter(|(_, repair)| repair.figure.is_none()).count();
        if self.hint.is_some() && self.figure.is_none() {
            Err(format!("the task {:?} needs a picture", self.text))
        } else if !self.repairs.is_empty() && (right != 1 || self.repairs.len() < 2) {
            Err(format!("the choice {:?} needs one repair without a picture, and others with one", self.text))
        } else {
            Ok(())
        }
    }
}

/// Prints the names of the two values in the colours that they have in the pictures. `html` must not have these names
/// inside a tag.
pub(super) fn coloured(html: &str, words: &Words) -> String {
    let mut html = html.to_owned();
    for value in [Colour::Blue, Colour::Green] {
        let name = value.spoken(words);
        html = html.replace(&format!("<code>{name}</code>"), &name);
        html = html.replace(&name, &format!("<b class='value {}'>{name}</b>", colour(value.name())));
    }
    html
}

fn is_only_for_the_book(block: &str) -> bool {
    block.starts_with("# ")
        || block.starts_with("**Next:")
        || block.contains("invent.html)")
        || block.contains("invent.zh.html)")
}

fn html(markdown: &str) -> String {
    let mut html = String::new();
    push_html(&mut html, Parser::new(markdown));
    // The page turns `data-chapter` into a link on the site. Single quotes need no escape in JSON.
    let html = html.replace("<a href=\"src/", "<a href=\"").replace("<a href=\"", "<a data-chapter=\"");
    // Markdown needs a space between bold text that ends with a sign, and a Chinese letter. The page does not.
    let html = ["：", "，", "。"]
        .iter()
        .fold(html, |html, sign| html.replace(&format!("{sign}</strong> "), &format!("{sign}</strong>")));
    html.trim().replace(">\n<", "><").replace('\n', " ").replace("=\"", "='").replace("\">", "'>")
}
