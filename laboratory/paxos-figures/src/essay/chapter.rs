//! Parses the essay's Markdown chapter into the scenes and screens of the interactive page. Only the structure of each
//! block matters, so this works for any language. A *repair* is a proposed fix for a design that the reader has broken.
//!
//! A heading starts a scene, and a paragraph starts a screen. The following blocks belong to the preceding paragraph:
//!
//! | block | meaning |
//! |---|---|
//! | a quotation or a list | more text |
//! | the paragraph after a list | more text, so that a summary stays together with its closing line |
//! | a picture | the run that the screen shows. `runs.rs` looks it up by its file name |
//! | `<details>` on one line | a hint. It makes the screen a task, whose picture shows a solution |
//! | `<details>` around other blocks | a repair that the reader can choose. An incorrect one has a picture to play |
//!
//! Links are active only on the website and in a clone, because they wouldn't work in a file that is shared alone.

use pulldown_cmark::{Parser, html::push_html};

use super::{
    cluster::Colour,
    strings::{Localise as _, StringTable},
};
use crate::canvas::colour_class;

/// A section of the chapter.
#[derive(Debug, Default)]
pub(super) struct Scene {
    /// The section's heading, or an empty string for the introduction.
    pub(super) title: String,
    pub(super) screens: Vec<Screen>,
}

/// What the page shows at one time. The text, the hint and the labels are HTML.
#[derive(Debug, Default)]
pub(super) struct Screen {
    pub(super) text: String,
    pub(super) figure: Option<Figure>,
    pub(super) hint: Option<String>,
    /// The repairs that the reader can choose from, each as its label and the screen that shows its result.
    pub(super) repairs: Vec<(String, Self)>,
}

/// A reference to a picture.
#[derive(Debug)]
pub(super) struct Figure {
    /// The picture's file name, without its extension.
    pub(super) name: String,
    pub(super) caption: String,
}

/// Splits a chapter into scenes. Fails if a block is misplaced or malformed, or if a task or choice is incomplete.
pub(super) fn parse_scenes(chapter: &str) -> Result<Vec<Scene>, String> {
    let mut scenes = vec![Scene::default()];
    let mut is_in_repair = false;
    let chapter = chapter.replace("\r\n", "\n");

    for block in chapter.split("\n\n").map(str::trim).filter(|block| !is_book_only(block)) {
        let screens = &mut scenes.last_mut().expect("there is a scene").screens;
        let extends_screen = ["<details>", "![", "> ", "1. "].iter().any(|start| block.starts_with(start));

        if let Some(title) = block.strip_prefix("## ") {
            scenes.push(Scene { title: title.to_owned(), screens: Vec::new() });
        } else if block == "</details>" {
            is_in_repair = false;
        } else if is_in_repair {
            let (_, repair) =
                screens.last_mut().and_then(|screen| screen.repairs.last_mut()).expect("a repair is open");
            repair.add_block(block)?;
        } else if extends_screen {
            let screen = screens.last_mut().ok_or_else(|| format!("a paragraph must come before {block:?}"))?;
            screen.add_block(block)?;
            is_in_repair = block.ends_with("</summary>");
        } else if let Some(list_screen) = screens.last_mut().filter(|screen| screen.text.ends_with("</ol>")) {
            list_screen.text += &markdown_to_html(block);
        } else {
            screens.push(Screen { text: markdown_to_html(block), ..Screen::default() });
        }
    }

    for screen in scenes.iter().flat_map(|scene| &scene.screens) {
        screen.validate()?;
    }
    Ok(scenes)
}

impl Screen {
    /// Adds a Markdown block to this screen as a hint, the start of a repair, a picture or more text.
    fn add_block(&mut self, block: &str) -> Result<(), String> {
        if let Some(details) = block.strip_prefix("<details><summary>") {
            let (label, rest) = details.split_once("</summary>").ok_or("a folded block needs a summary")?;
            match rest.strip_suffix("</details>") {
                Some(hint) => self.hint = Some(markdown_to_html(hint)),
                None => self.repairs.push((label.to_owned(), Self::default())),
            }
        } else if let Some(image) = block.strip_prefix("![") {
            self.figure = Some(parse_figure(image).ok_or("a picture must be an SVG file in figures/invent")?);
        } else {
            self.text += &markdown_to_html(block);
        }
        Ok(())
    }

    /// Checks that a task has a picture, and that a choice has exactly one correct repair (the one without a picture)
    /// and at least one incorrect one.
    fn validate(&self) -> Result<(), String> {
        let correct_repairs = self.repairs.iter().filter(|(_, repair)| repair.figure.is_none()).count();
        if self.hint.is_some() && self.figure.is_none() {
            Err(format!("the task {:?} needs a picture", self.text))
        } else if !self.repairs.is_empty() && (correct_repairs != 1 || self.repairs.len() < 2) {
            Err(format!("the choice {:?} needs one repair without a picture, and others with one", self.text))
        } else {
            Ok(())
        }
    }
}

/// Parses the part of a Markdown image that follows its opening `![`.
fn parse_figure(image: &str) -> Option<Figure> {
    let (caption, path) = image.strip_suffix(".svg)")?.split_once("](")?;
    let (_, name) = path.split_once("figures/invent/")?;
    Some(Figure { name: name.to_owned(), caption: caption.to_owned() })
}

/// Wraps the names of the two values in tags that give them the same colours as in the pictures. `html` must not
/// contain these names inside a tag.
pub(super) fn colour_value_names(html: &str, strings: &StringTable) -> String {
    let mut html = html.to_owned();
    for value in [Colour::Blue, Colour::Green] {
        let name = value.localised(strings);
        html = html.replace(&format!("<code>{name}</code>"), &name);
        html = html.replace(&name, &format!("<b class='value {}'>{name}</b>", colour_class(value.name())));
    }
    html
}

/// Whether the page omits this block. That applies to the title, the link to the next chapter and links to the page
/// itself.
fn is_book_only(block: &str) -> bool {
    block.starts_with("# ")
        || block.starts_with("**Next:")
        || block.contains("invent.html)")
        || block.contains("invent.zh.html)")
}

/// Converts Markdown to a single line of HTML.
fn markdown_to_html(markdown: &str) -> String {
    let mut html = String::new();
    push_html(&mut html, Parser::new(markdown));

    // The links become `data-chapter` attributes, which the page turns back into links if the chapters are there.
    let mut html = html.replace("<a href=\"src/", "<a href=\"").replace("<a href=\"", "<a data-chapter=\"");

    // When bold text ends with punctuation, Markdown needs a space before the next Chinese character. The page doesn't,
    // so remove it.
    for punctuation in ["：", "，", "。"] {
        html = html.replace(&format!("{punctuation}</strong> "), &format!("{punctuation}</strong>"));
    }

    // Use single quotes for attributes, because they don't need escaping in JSON.
    html.trim().replace(">\n<", "><").replace('\n', " ").replace("=\"", "='").replace("\">", "'>")
}
