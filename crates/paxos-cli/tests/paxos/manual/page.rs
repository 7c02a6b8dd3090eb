//! Extracts the commands from a Markdown page, and matches their real output against the output that the page shows.

/// A command on a page, together with the result that the page leads the reader to expect.
#[derive(Default)]
pub(super) struct Step {
    /// The name of the page.
    page: String,
    pub(super) command: String,
    pub(super) expected_code: i32,
    /// The output that the page shows below the command.
    pub(super) expected_output: String,
    /// Whether the page only mentions the command, in which case it isn't run.
    pub(super) is_mention: bool,
    /// Whether the command is in a kind of code block that is never run, which is an error.
    pub(super) is_misplaced: bool,
}

impl Step {
    /// Parses a command line. A trailing comment that says "exit code N" sets the expected exit code.
    pub(super) fn new(page: &str, line: &str) -> Self {
        let (command, comment) = line.split_once(" # ").unwrap_or((line, ""));
        let expected_code =
            comment.split_once("exit code ").and_then(|(_, rest)| rest.get(..1)?.parse().ok()).unwrap_or(0);
        let mut step = Self { page: page.into(), command: command.trim().into(), expected_code, ..Self::default() };

        let words = step.words();
        // A placeholder is a word in capitals, such as `FILE`.
        let is_placeholder = |word: &str| word.len() >= 3 && word.chars().all(|c| c.is_ascii_uppercase());
        let has_placeholder = words.iter().flat_map(|word| word.split(['/', '.'])).any(is_placeholder);
        step.is_mention = step.runs_known_program() && (has_placeholder || command.contains('…') || words == ["paxos"]);
        step
    }

    /// Returns the command's words without any leading environment variables. All the ways to start the binary, such as
    /// `cargo paxos`, are normalised to `paxos`.
    pub(super) fn words(&self) -> Vec<&str> {
        let words: Vec<&str> = self.command.split_whitespace().skip_while(|word| word.contains('=')).collect();
        match &words[..] {
            ["cargo", "paxos" | "paxos-optimised", rest @ ..] | ["target/release/paxos", rest @ ..] => {
                [&["paxos"], rest].concat()
            }
            _ => words,
        }
    }

    /// Whether the command matches `pattern`, which has the form `PATTERN` or `PAGE: PATTERN`.
    pub(super) fn matches(&self, pattern: &str) -> bool {
        let (page_pattern, command_pattern) = pattern.split_once(": ").unwrap_or((&self.page, pattern));
        wildcard_matches(&self.page, page_pattern) && wildcard_matches(&self.words().join(" "), command_pattern)
    }

    /// Whether the command starts one of the programs that the pages document.
    fn runs_known_program(&self) -> bool {
        ["cargo …", "paxos", "paxos …", "paxos-etcd …", "etcdctl …", "python3 …", "…measure.sh …"]
            .iter()
            .any(|pattern| self.matches(pattern))
    }
}

/// Returns the commands on a page, from top to bottom.
pub(super) fn parse_steps(page: &str, text: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for (language, text) in split_code_blocks(text) {
        match language {
            // In prose, every second part between backticks is a code span. Only those that use cargo are run.
            None => {
                let spans = text.split("\n\n").flat_map(|paragraph| paragraph.split('`').skip(1).step_by(2));
                let inline_steps =
                    spans.map(|span| Step::new(page, &span.replace('\n', " "))).filter(Step::runs_known_program);
                for step in inline_steps {
                    let is_mention = step.is_mention || !step.command.contains("cargo ");
                    steps.push(Step { is_mention, ..step });
                }
            }
            // A line is either a command or part of the previous command's output.
            Some("console") => {
                assert!(text.trim_start().starts_with("$ "), "{page}.md: this block must begin with `$ `:\n{text}");
                for line in text.replace("\\\n", "").lines() {
                    match line.trim_start().strip_prefix("$ ") {
                        Some(command) => steps.push(Step::new(page, command)),
                        None => steps.last_mut().unwrap().expected_output += &format!("{line}\n"),
                    }
                }
            }
            Some("sh") => steps.push(Step { page: page.into(), command: text, ..Step::default() }),
            Some(_) => {
                // Other blocks are never run, so they must not contain commands. `paxos = …` is a line of TOML.
                let is_command =
                    |step: &Step| (step.runs_known_program() && !step.matches("paxos = …")) || step.matches("$ …");
                let misplaced_steps = text.lines().map(|line| Step { is_misplaced: true, ..Step::new(page, line) });
                steps.extend(misplaced_steps.filter(is_command));
            }
        }
    }
    steps
}

/// Returns the `text` blocks that show part of a simulated run. They are recognised by an indented line that starts
/// with one of the labels that a run puts before a node's actions, such as `disk` or `output`.
pub(super) fn run_excerpts(page: &str) -> Vec<String> {
    let effect_labels = ["elect", "propose", "decide", "learn", "lost", "disk", "output", "state"];
    let is_effect = |line: &str| effect_labels.iter().any(|label| line.starts_with(&format!("    {label} ")));
    let blocks = split_code_blocks(page).into_iter().filter(|(language, _)| *language == Some("text"));
    blocks.map(|(_, text)| text).filter(|text| text.lines().any(is_effect)).collect()
}

/// Splits a page into prose (`None`) and code blocks (`Some(language)`). Excerpts from other files are left out,
/// because those files have their own tests.
fn split_code_blocks(page: &str) -> Vec<(Option<&str>, String)> {
    let without_excerpts = page.split("<!-- end of excerpt -->").filter_map(|part| part.split("<!-- excerpt: ").next());
    let mut parts = vec![(None, String::new())];
    for line in without_excerpts.flat_map(str::lines) {
        match line.trim_start().strip_prefix("```") {
            Some(language) => {
                // Prose and code blocks alternate, starting with prose.
                let opens_block = parts.len() % 2 == 1;
                parts.push((opens_block.then_some(language), String::new()));
            }
            None => {
                let (_, text) = parts.last_mut().unwrap();
                *text += &format!("{line}\n");
            }
        }
    }
    parts
}

/// Whether `output` contains the passages of `expected` in order. Passages are separated by `…` lines, and the amount
/// of whitespace between words is ignored.
pub(super) fn output_matches(output: &str, expected: &str) -> bool {
    let collapse_whitespace = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let [output, expected] =
        [output, expected].map(|text| text.trim().lines().map(collapse_whitespace).collect::<Vec<_>>());

    // Search for each passage after the end of the previous one.
    let mut next_line = 0;
    expected.split(|line| line == "…").filter(|passage| !passage.is_empty()).all(|passage| {
        let matches_passage =
            |lines: &[String]| lines.iter().zip(passage).all(|(line, pattern)| wildcard_matches(line, pattern));
        let position = output[next_line..].windows(passage.len()).position(matches_passage);
        next_line += position.map_or(0, |offset| offset + passage.len());
        position.is_some()
    })
}

/// Whether `line` matches `pattern`, in which `…` stands for any text.
pub(super) fn wildcard_matches(line: &str, pattern: &str) -> bool {
    let Some((prefix, remaining_pattern)) = pattern.split_once('…') else { return line == pattern };
    let Some(rest) = line.strip_prefix(prefix) else { return false };
    (0..=rest.len()).filter_map(|offset| rest.get(offset..)).any(|suffix| wildcard_matches(suffix, remaining_pattern))
}

#[test]
fn skipped_output_must_be_marked_with_an_ellipsis() {
    let output = "lost a\noutput   b\noutput c 17 ms\noutput d\n";
    for expected in ["lost a\noutput b", "lost a\n…\noutput d\n…", "output c … ms\noutput d", "output c …"] {
        assert!(output_matches(output, expected), "{expected}");
    }
    for expected in ["lost a\noutput d", "output b\n…\nlost a", "output c", "output … 7 ms"] {
        assert!(!output_matches(output, expected), "{expected}");
    }
}
