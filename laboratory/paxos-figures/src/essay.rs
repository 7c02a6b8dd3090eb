//! The essay "Invent Paxos", as a page on which the reader makes the moves, and as the still pictures of its chapter.
//!
//! An edition has a chapter with the prose, and a table in `essay/` with all sentences that the moves need. All orders
//! of the moves are played in advance. So the page contains no protocol: it only shows stored sentences and pictures.
//!
//! 1. `design.rs` has the rules and the wrong repairs, and `cluster.rs` three nodes that follow them.
//! 2. `decision.rs` makes a task of such nodes. `one_node.rs`, `pairs.rs` and `log.rs` have the other tasks.
//!    `ladder.rs` draws why the highest ballot wins, and `takeover.rs` a log that changes its leader.
//! 3. `runs.rs` names the task or the moves behind each picture, and `tree.rs` plays them.
//! 4. `picture.rs` has the shapes, and `words.rs` reads the table.
//! 5. `text.rs` divides the chapter into screens, and `page.rs` joins all this with the files in `essay/`. `still.rs`
//!    draws the pictures of the chapter.

mod cluster;
mod design;

mod decision;
mod ladder;
mod log;
mod one_node;
mod pairs;
mod takeover;

mod runs;
mod tree;

mod picture;
mod words;

mod page;
mod still;
mod text;

use self::{page::Page, words::Words};

/// A language of the essay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Edition {
    /// The original. Its chapter is `docs/src/invent-paxos.md`.
    English,
    /// The translation. Its chapter is `docs/invent.zh.md`.
    Chinese,
}

impl Edition {
    fn words(self) -> Words {
        Words::new(match self {
            Self::English => include_str!("../essay/en.txt"),
            Self::Chinese => include_str!("../essay/zh.txt"),
        })
    }

    const fn file(self) -> &'static str {
        match self {
            Self::English => "invent.html",
            Self::Chinese => "invent.zh.html",
        }
    }
}

/// Returns the files that are made from the text of a chapter: the path of each below `docs`, and its content. Only the
/// English edition has still pictures.
///
/// # Errors
///
/// If the chapter does not have the form that `text.rs` describes, or if a picture has no run.
pub fn essay(edition: Edition, chapter: &str) -> Result<Vec<(String, String)>, String> {
    files(edition, chapter, &edition.words())
}

fn files(edition: Edition, chapter: &str, words: &Words) -> Result<Vec<(String, String)>, String> {
    let (mut files, mut page) = (Vec::new(), Page::new(words));
    let mut play = |figure: &text::Figure| {
        let runs = runs::runs(&figure.name, words).ok_or_else(|| format!("the picture {} has no run", figure.name))?;
        if edition == Edition::English {
            let run = runs.last().expect("a picture has a run");
            files.push((format!("src/figures/invent/{}.svg", figure.name), still::still(&figure.caption, run)));
        }
        Ok(runs)
    };
    for scene in text::scenes(chapter)? {
        page.add_scene(&scene, &mut play)?;
    }
    let other = if edition == Edition::English { Edition::Chinese } else { Edition::English };
    files.push((edition.file().to_owned(), page.finish(other.file())));
    Ok(files)
}

#[cfg(test)]
mod tests;
