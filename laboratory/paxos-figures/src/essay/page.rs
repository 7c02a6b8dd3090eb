//! Writes an edition as one HTML file: its styles, its script, and all screens and states as data.

use std::{
    collections::{BTreeMap, HashMap},
    rc::Rc,
};

use maud::html;
use serde_json::{Value, json};

use super::{
    picture::STYLE,
    still::still,
    text::{Figure, Scene, Screen, coloured},
    tree::{Run, State, Verdict},
    words::{Words, say},
};
use crate::canvas::WIDTH;

/// Plays the runs of a picture.
type Player<'a> = dyn FnMut(&Figure) -> Result<Vec<Run>, String> + 'a;

pub(super) struct Page<'a> {
    words: &'a Words,
    scenes: Vec<Value>,
    /// The first scene as plain HTML, for viewers that run no scripts.
    opening: String,
    /// All sentences, shapes, moves and states. Many orders of moves lead to equal parts, and each is stored once.
    parts: Vec<String>,
    positions: HashMap<String, usize>,
}

impl<'a> Page<'a> {
    pub(super) fn new(words: &'a Words) -> Self {
        Self { words, scenes: Vec::new(), opening: String::new(), parts: Vec::new(), positions: HashMap::new() }
    }

    pub(super) fn add_scene(&mut self, scene: &Scene, play: &mut Player<'_>) -> Result<(), String> {
        let screens: Vec<_> = scene.screens.iter().map(|screen| self.screen(screen, play)).collect::<Result<_, _>>()?;
        let id = IDS.get(self.scenes.len()).ok_or("the chapter has too many scenes")?;
        let title = if scene.title.is_empty() { say!(self.words, "opening") } else { scene.title.clone() };
        self.scenes.push(json!({ "id": id, "title": title, "screens": screens }));
        Ok(())
    }

    /// `other` is the file of the other edition.
    pub(super) fn finish(self, other: &str) -> String {
        let keys = self.words.patterns.keys().filter_map(|key| Some((key.strip_prefix("page-")?, *key)));
        let labels: BTreeMap<_, _> = keys.map(|(name, key)| (name, say!(self.words, key))).collect();
        // With a line for each scene and each few parts, git stores a change of the file in little space.
        let scenes = self.scenes.iter().map(Value::to_string).collect::<Vec<_>>().join(",\n");
        let parts = self.parts.chunks(16).map(|parts| parts.join(",")).collect::<Vec<_>>().join(",\n");
        let data = format!(r#"{{"width":{WIDTH},"labels":{},"scenes":[{scenes}],"parts":[{parts}]}}"#, json!(labels));

        // The colours are those of `paxos play`.
        let shared = include_str!("../../../paxos-play/page/style.css");
        let (colours, _) = shared.split_once("/* The essay shares").expect("a comment ends the colours");
        let style = format!("{colours}{STYLE}{}", include_str!("../../essay/page.css"));
        let mut page = include_str!("../../essay/page.html").replace("{other}", other);
        for (name, label) in &labels {
            page = page.replace(&format!("{{{name}}}"), &html! { (label) }.into_string());
        }
        page.replace("/* STYLE */", &style)
            .replace("<!-- OPENING -->", &self.opening)
            .replace("/* SCRIPT */", include_str!("../../essay/page.js"))
            // The text of a script must not contain the end of its element.
            .replace("/* DATA */", &data.replace("</script", "<\\/script"))
    }

    /// A screen, as `page.js` describes it.
    fn screen(&mut self, screen: &Screen, play: &mut Player<'_>) -> Result<Value, String> {
        let played = screen.figure.as_ref().map_or(Ok(Vec::new()), &mut *play)?;
        let caption = screen.figure.as_ref().map_or("", |figure| &figure.caption);
        let text = coloured(&screen.text, self.words);
        if self.scenes.is_empty() {
            self.opening += &text;
            self.opening.extend(played.last().map(|run| still(caption, run)));
        }
        let mut runs = Vec::new();
        for Run { start, path, given, decisive } in played {
            let start = self.state(&start, &mut HashMap::new());
            runs.push(json!({ "start": start, "path": path, "given": given, "decisive": decisive }));
        }
        let mut repairs = Vec::new();
        for (label, result) in &screen.repairs {
            repairs.push(json!({ "label": label, "result": self.screen(result, play)? }));
        }
        let hint = screen.hint.as_ref().map(|hint| coloured(hint, self.words));
        Ok(json!({ "text": text, "hint": hint, "caption": caption, "runs": runs, "repairs": repairs }))
    }

    /// Stores a state and all later ones, and returns its position. `known` has the positions of the states of this
    /// run.
    fn state(&mut self, state: &Rc<State>, known: &mut HashMap<*const State, usize>) -> usize {
        if let Some(position) = known.get(&Rc::as_ptr(state)) {
            return *position;
        }
        let mut next = Vec::new();
        for (step, after) in &state.next {
            let story = coloured(&step.story, self.words);
            let [button, story, band, target] =
                [&step.button, &story, &step.band.svg, &step.target].map(|text| self.text(text));
            next.push(self.add(&json!([button, story, band, step.band.height, target])));
            next.push(self.state(after, known));
        }
        let won = if let Verdict::Won(words) = &state.verdict { words } else { "" };
        let [present, about, won] = [&state.present.svg, &state.about, won].map(|text| self.text(text));
        let look = self.add(&json!([present, state.present.height, about, won]));
        let best = state.best().map_or(0, |position| position + 1);
        let position = self.add(&json!([[look, best].as_slice(), &next].concat()));
        known.insert(Rc::as_ptr(state), position);
        position
    }

    /// Stores a text as a list of pieces. Each piece is a sentence, or ends with a group of shapes, because texts share
    /// most of these.
    fn text(&mut self, text: &str) -> usize {
        let pieces = text
            .split_inclusive("</g>")
            .flat_map(|it| it.split_inclusive(". "))
            .flat_map(|it| it.split_inclusive('。'));
        let mut positions: Vec<usize> = pieces.map(|piece| self.add(&json!(piece.replace('"', "'")))).collect();
        // Neighbouring pieces often occur together, such as the rows of a card.
        while 4 < positions.len() {
            positions = positions.chunks(4).map(|chunk| self.add(&json!(chunk))).collect();
        }
        if let [only] = positions[..] { only } else { self.add(&json!(positions)) }
    }

    fn add(&mut self, part: &Value) -> usize {
        *self.positions.entry(part.to_string()).or_insert_with_key(|part| {
            self.parts.push(part.clone());
            self.parts.len() - 1
        })
    }
}

/// The address of each scene, in all editions. Those with a number are also the addresses of the headings in the book.
pub(super) const IDS: [&str; 13] = [
    "start",
    "1-one-node",
    "2-copies",
    "3-a-majority",
    "4-vote-again",
    "5-ask-first",
    "6-promises",
    "7-a-restart",
    "this-is-paxos",
    "8-paxos",
    "9-a-log",
    "10-the-playground",
    "what-you-have-invented",
];
