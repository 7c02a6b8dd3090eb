//! Extracts the prose, links and headings from a Markdown page. Only the syntax that this project uses is supported.

/// Returns the lines outside fenced code blocks.
pub(crate) fn prose_lines(page: &str) -> impl Iterator<Item = &str> {
    let mut in_code_block = false;
    page.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        if is_fence {
            in_code_block = !in_code_block;
        }
        !in_code_block && !is_fence
    })
}

/// Returns the file and heading of every `[text](file#heading)` link, except links to URLs. Either part may be empty.
pub(crate) fn links(page: &str) -> impl Iterator<Item = (&str, &str)> {
    let link_tails = prose_lines(page).flat_map(|line| line.split("](").skip(1));
    let targets = link_tails.filter_map(|tail| tail.split_once(')')).map(|(target, _)| target);
    targets.filter(|target| !target.contains("://")).map(|target| target.split_once('#').unwrap_or((target, "")))
}

/// Returns the ID by which a git host and mdbook link to each heading. For example, `## The mark: how far` has the ID
/// `the-mark-how-far`.
pub(crate) fn heading_ids(page: &str) -> impl Iterator<Item = String> {
    prose_lines(page).filter(|line| line.starts_with('#')).map(|line| {
        let hyphenated = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        hyphenated.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
    })
}

/// Resolves `target`, a link in the file at `source_path`, to a path relative to the workspace root.
pub(crate) fn resolve(source_path: &str, target: &str) -> String {
    let mut parts: Vec<&str> = source_path.split('/').collect();
    parts.pop(); // drop the file name

    for part in target.split('/') {
        match part {
            "." | "" => {}
            ".." => {
                parts.pop();
            }
            _ => parts.push(part),
        }
    }
    parts.join("/")
}
