//! Finds the commands of a page, and compares output with what a page shows.

/// A command, and what its page says about it.
#[derive(Default)]
pub(super) struct Step {
    page: String,
    pub(super) command: String,
    pub(super) code: i32,
    /// The lines below the command.
    pub(super) shown: String,
    pub(super) is_mention: bool,
    /// Whether the command is in a block that does not run.
    pub(super) is_misplaced: bool,
}

impl Step {
    pub(super) fn new(page: &str, line: &str) -> Self {
        let (command, comment) = line.split_once(" # ").unwrap_or((line, ""));
        let code = comment.split_once("exit code ").and_then(|(_, rest)| rest.get(..1)?.parse().ok()).unwrap_or(0);
        let mut step = Self { page: page.into(), command: command.trim().into(), code, ..Self::default() };
        let words = step.words();
        let is_placeholder = |word: &str| 3 <= word.len() && word.chars().all(|it| it.is_ascii_uppercase());
        let has_placeholder = words.iter().flat_map(|word| word.split(['/', '.'])).any(is_placeholder);
        step.is_mention = step.is_of_a_program() && (has_placeholder || command.contains('…') || words == ["paxos"]);
        step
    }

    /// The words after the variables of the environment. Each way to start the program is `paxos`.
    pub(super) fn words(&self) -> Vec<&str> {
        let words: Vec<&str> = self.command.split_whitespace().skip_while(|word| word.contains('=')).collect();
        match &words[..] {
            ["cargo", "paxos" | "paxos-optimised", rest @ ..] | ["target/release/paxos", rest @ ..] => {
                [&["paxos"], rest].concat()
            }
            _ => words,
        }
    }

    /// Whether the command fits `PATTERN` or `PAGE: PATTERN`.
    pub(super) fn is(&self, pattern: &str) -> bool {
        let (page, pattern) = pattern.split_once(": ").unwrap_or((&self.page, pattern));
        fits(&self.page, page) && fits(&self.words().join(" "), pattern)
    }

    fn is_of_a_program(&self) -> bool {
        ["cargo …", "paxos", "paxos …", "paxos-etcd …", "etcdctl …", "python3 …", "…measure.sh …"]
            .iter()
            .any(|pattern| self.is(pattern))
    }
}

/// The commands of a page, from top to bottom.
pub(super) fn steps(page: &str, text: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for (language, text) in parts(text) {
        match language {
            None => {
                let spans = text.split("\n\n").flat_map(|paragraph| paragraph.split('`').skip(1).step_by(2));
                let spans = spans.map(|span| Step::new(page, &span.replace('\n', " "))).filter(Step::is_of_a_program);
                steps
                    .extend(spans.map(|it| Step { is_mention: it.is_mention || !it.command.contains("cargo "), ..it }));
            }
            Some("console") => {
                assert!(text.trim_start().starts_with("$ "), "{page}.md: this block must begin with `$ `:\n{text}");
                for line in text.replace("\\\n", "").lines() {
                    match line.trim_start().strip_prefix("$ ") {
                        Some(command) => steps.push(Step::new(page, command)),
                        None => steps.last_mut().unwrap().shown += &format!("{line}\n"),
                    }
                }
            }
            Some("sh") => steps.push(Step { page: page.into(), command: text, ..Step::default() }),
            Some(_) => {
                let lines = text.lines().map(|line| Step { is_misplaced: true, ..Step::new(page, line) });
                steps.extend(lines.filter(|step| step.is_of_a_program() && !step.is("paxos = …") || step.is("$ …")));
            }
        }
    }
    steps
}

/// The `text` blocks with a line such as `    output   n1 s0 is red`.
pub(super) fn parts_of_runs(page: &str) -> Vec<String> {
    let words = ["elect", "propose", "decide", "learn", "lost", "disk", "output", "state"];
    let is_effect = |line: &str| words.iter().any(|word| line.starts_with(&format!("    {word} ")));
    let blocks = parts(page).into_iter().filter(|(language, _)| *language == Some("text"));
    blocks.map(|(_, text)| text).filter(|text| text.lines().any(is_effect)).collect()
}

/// The prose of a page, and its blocks with their language. Excerpts are left out, because their files have tests.
fn parts(page: &str) -> Vec<(Option<&str>, String)> {
    let written = page.split("<!-- end of excerpt -->").filter_map(|part| part.split("<!-- excerpt: ").next());
    let mut parts = vec![(None, String::new())];
    for line in written.flat_map(str::lines) {
        match line.trim_start().strip_prefix("```") {
            Some(language) => parts.push(((parts.len() % 2 == 1).then_some(language), String::new())),
            None => parts.last_mut().unwrap().1 += &format!("{line}\n"),
        }
    }
    parts
}

/// Whether `output` contains the passages of `shown`, in their order. The width of a gap between words does not matter.
pub(super) fn shows(output: &str, shown: &str) -> bool {
    let narrow = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let [output, shown] = [output, shown].map(|text| text.trim().lines().map(narrow).collect::<Vec<_>>());
    let mut from = 0;
    shown.split(|line| line == "…").filter(|passage| !passage.is_empty()).all(|passage| {
        let is_passage = |lines: &[String]| lines.iter().zip(passage).all(|(line, pattern)| fits(line, pattern));
        let found = output[from..].windows(passage.len()).position(is_passage);
        from += found.map_or(0, |at| at + passage.len());
        found.is_some()
    })
}

/// Whether `line` is `pattern`, in which `…` stands for any text.
pub(super) fn fits(line: &str, pattern: &str) -> bool {
    let Some((first, others)) = pattern.split_once('…') else { return line == pattern };
    let Some(rest) = line.strip_prefix(first) else { return false };
    (0..=rest.len()).filter_map(|at| rest.get(at..)).any(|end| fits(end, others))
}

#[test]
fn a_gap_in_the_output_must_be_marked() {
    let output = "lost a\noutput   b\noutput c 17 ms\noutput d\n";
    for shown in ["lost a\noutput b", "lost a\n…\noutput d\n…", "output c … ms\noutput d", "output c …"] {
        assert!(shows(output, shown), "{shown}");
    }
    for shown in ["lost a\noutput d", "output b\n…\nlost a", "output c", "output … 7 ms"] {
        assert!(!shows(output, shown), "{shown}");
    }
}
