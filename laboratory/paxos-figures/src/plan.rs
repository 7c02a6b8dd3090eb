//! Parses a *plan*, the text file that says which script a figure draws and what it shows. The crate's documentation
//! describes the format.

/// The description of a figure: its script, its texts and the parts of the run that it shows.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The path of the script, relative to the workspace root.
    pub script: String,
    /// Whether to run the script with the correct protocol instead of its mutant (a deliberately broken version).
    pub is_corrected: bool,
    /// The figure's main point. The book uses it as the image's alt text.
    pub title: String,
    /// The text below the figure, which explains the highlighted step.
    pub(crate) caption: String,
    pub(crate) panels: Vec<Panel>,
}

/// One section of a figure. It covers the *period* of the run from the previous panel's `moment` to its own.
#[derive(Clone, Debug, Default)]
pub(crate) struct Panel {
    pub(crate) kind: PanelKind,
    /// Identifies the command at which this panel's period ends.
    pub(crate) moment: String,
    pub(crate) heading: String,
    /// The events to draw. For a table, this also lists the columns.
    pub(crate) shown_names: Vec<String>,
    /// The events or table cells to highlight.
    pub(crate) marked_names: Vec<String>,
}

/// How a panel presents its period of the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum PanelKind {
    /// A row of promises and votes for each node.
    Rows,
    /// A message sequence diagram.
    Messages,
    /// A table of the log slots at the end of the period.
    Table,
    /// The period is left out of the figure.
    #[default]
    Skip,
}

impl Plan {
    /// Parses the text of a plan file.
    ///
    /// # Errors
    ///
    /// Fails if a line is invalid, or if the title or caption is missing.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut plan = Self::default();
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let invalid_line = || format!("invalid line {line:?}: see the documentation of paxos-figures");
            let (keyword, argument) = line.split_once(' ').ok_or_else(invalid_line)?;
            let argument = argument.trim().to_owned();
            let new_panel = |kind| Panel { kind, moment: argument.clone(), ..Panel::default() };

            match (keyword, plan.panels.last_mut()) {
                ("script", _) => plan.script = argument,
                ("corrected", _) => {
                    plan.script = argument;
                    plan.is_corrected = true;
                }
                ("title", _) => plan.title = argument,
                ("caption", _) => plan.caption = argument,
                ("rows", _) => plan.panels.push(new_panel(PanelKind::Rows)),
                ("messages", _) => plan.panels.push(new_panel(PanelKind::Messages)),
                ("table", _) => plan.panels.push(new_panel(PanelKind::Table)),
                ("skip", _) => plan.panels.push(new_panel(PanelKind::Skip)),
                ("heading", Some(panel)) => panel.heading = argument,
                ("show", Some(panel)) => panel.shown_names = argument.split(", ").map(str::to_owned).collect(),
                ("mark", Some(panel)) => panel.marked_names = argument.split(", ").map(str::to_owned).collect(),
                _ => return Err(invalid_line()),
            }
        }

        if plan.title.is_empty() || plan.caption.is_empty() {
            return Err("a figure needs a title and a caption".to_owned());
        }
        Ok(plan)
    }
}

impl Panel {
    /// Whether the panel's `show` line lists `name`.
    pub(crate) fn shows(&self, name: &str) -> bool {
        self.shown_names.iter().any(|shown| shown == name)
    }
}

/// Whether a name in a plan refers to a table column instead of an event.
pub(crate) fn is_column_name(name: &str) -> bool {
    ["promise", "text", "learned"].contains(&name) || is_slot_name(name)
}

/// Whether `word` names a slot, such as `s0`.
pub(crate) fn is_slot_name(word: &str) -> bool {
    word.strip_prefix('s').is_some_and(|number| number.parse::<u64>().is_ok())
}
