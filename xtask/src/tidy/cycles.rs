//! Checks that a crate's modules don't import each other in a cycle, because such modules can only be understood and
//! changed together.
//!
//! The check looks at imports between siblings: the modules in one directory, each taken together with its descendants.
//! A parent and its children may use each other, because they are one module split across several files.

use std::collections::{BTreeMap, BTreeSet};

use super::Failure;
use super::length::lines_without_tests;
use super::words::split_code_and_comment;
use super::workspace::{Crate, TextFile};

pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    crates.iter().filter_map(|krate| find_cycles(krate, files)).collect()
}

/// Returns a failure that lists all the crate's imports that are part of a cycle. If there are several cycles, the list
/// also includes the imports that lead from one to another.
fn find_cycles(krate: &Crate, files: &[TextFile]) -> Option<Failure> {
    let mut imports = Modules::new(krate, files).import_graph();

    // A module in a cycle both imports and is imported. Remove the other modules repeatedly until nothing changes.
    loop {
        let previous_count = imports.len();
        let (importers, import_targets): (BTreeSet<_>, BTreeSet<_>) = imports.keys().cloned().unzip();
        imports.retain(|(from, to), _| import_targets.contains(from) && importers.contains(to));
        if imports.len() == previous_count {
            break;
        }
    }

    if imports.is_empty() {
        return None;
    }

    let import_list = imports.into_values().collect::<Vec<_>>().join("\n    ");
    let problem = format!("modules must not import each other in a cycle, but these do:\n    {import_list}");
    let help = "break the cycle, for example by moving the shared items into a module of their own";
    Some(Failure::new(&krate.dir, problem, help))
}

/// An edge in the import graph: the importing module and the sibling that it imports.
type Edge = (String, String);

/// Maps each import between siblings to a description that names the first file in which it occurs.
type ImportGraph = BTreeMap<Edge, String>;

/// The modules of one crate, identified by paths such as `timed::engine`. The crate root has the empty path.
struct Modules<'a> {
    /// Each module's path and source file.
    files: Vec<(String, &'a TextFile)>,
    /// Maps each re-exported name to the path that its `pub use` gives, such as `timed::EventQueue` to
    /// `event_queue::EventQueue`.
    re_exports: BTreeMap<String, String>,
}

impl<'a> Modules<'a> {
    fn new(krate: &Crate, files: &'a [TextFile]) -> Self {
        let source_dir = format!("{}/src/", krate.dir);
        let to_module = |file: &'a TextFile| {
            let path = file.path.strip_prefix(&source_dir)?.strip_suffix(".rs").filter(|_| !file.is_test())?;
            let segments = path.split('/').filter(|segment| !["lib", "main", "mod"].contains(segment));
            Some((segments.collect::<Vec<_>>().join("::"), file))
        };
        let mut modules = Self { files: files.iter().filter_map(to_module).collect(), re_exports: BTreeMap::new() };

        // Record the re-exports of the crate's own items.
        for (module, file) in &modules.files {
            for reference in find_references(&file.text).into_iter().filter(|reference| reference.is_re_export) {
                let first_segment = reference.path.split("::").next().unwrap_or_default();
                let is_own_item = ["crate", "self", "super"].contains(&first_segment)
                    || modules.contains(&join_path(module, first_segment));
                if is_own_item {
                    modules.re_exports.insert(join_path(module, &reference.name), reference.path);
                }
            }
        }
        modules
    }

    fn contains(&self, path: &str) -> bool {
        self.files.iter().any(|(module, _)| module == path)
    }

    fn import_graph(&self) -> ImportGraph {
        let mut imports = ImportGraph::new();
        for (module, file) in &self.files {
            for Reference { path, .. } in find_references(&file.text) {
                if let Some(edge) = sibling_edge(module, &self.defining_module(module, &path)) {
                    imports.entry(edge).or_insert_with(|| format!("{} imports {path}", file.path));
                }
            }
        }
        imports
    }

    /// Returns the module that defines the item that `path` refers to in the module `scope`, following re-exports. For
    /// an item from another crate, returns `scope` itself.
    fn defining_module(&self, scope: &str, path: &str) -> String {
        let mut current_module = scope.to_owned();
        for segment in path.split("::") {
            let child = join_path(&current_module, segment);
            current_module = match segment {
                "self" => current_module,
                "crate" => String::new(),
                "super" => current_module.rsplit_once("::").map_or("", |(parent, _)| parent).to_owned(),
                _ if self.contains(&child) => child,
                _ => {
                    let Some(original_path) = self.re_exports.get(&child) else { return current_module };
                    return self.defining_module(&current_module, original_path);
                }
            };
        }
        current_module
    }
}

fn join_path(module: &str, name: &str) -> String {
    if module.is_empty() { name.to_owned() } else { format!("{module}::{name}") }
}

/// Returns the two sibling modules that contain `from` and `to`, by cutting both paths after the first segment in which
/// they differ. Returns `None` if one of the modules contains the other.
fn sibling_edge(from: &str, to: &str) -> Option<Edge> {
    let from_segments: Vec<&str> = from.split("::").filter(|segment| !segment.is_empty()).collect();
    let to_segments: Vec<&str> = to.split("::").filter(|segment| !segment.is_empty()).collect();

    let fork = from_segments.iter().zip(&to_segments).position(|(left, right)| left != right)?;
    Some((from_segments[..=fork].join("::"), to_segments[..=fork].join("::")))
}

/// A path that appears in a module's code.
struct Reference {
    path: String,
    /// The name that a `use` declaration binds the path to. Empty for a path outside such a declaration.
    name: String,
    /// Whether the module re-exports the item.
    is_re_export: bool,
}

/// Returns all the paths in `use` declarations, and any other path that starts with `crate` or `super`. Comments and
/// inline test modules are skipped.
fn find_references(text: &str) -> Vec<Reference> {
    let mut references = Vec::new();
    let mut lines = lines_without_tests(text).map(split_code_and_comment).map(|(code, _)| code.trim());
    while let Some(line) = lines.next() {
        let is_re_export = line.starts_with("pub");
        let use_prefixes = ["use ", "pub use ", "pub(crate) use ", "pub(super) use "];

        if let Some(tree) = use_prefixes.iter().find_map(|prefix| line.strip_prefix(prefix)) {
            // A declaration may span several lines.
            let mut tree = tree.to_owned();
            while !tree.ends_with(';') {
                tree += lines.next().unwrap_or(";");
            }

            for leaf in expand_use_tree(&tree) {
                let last_segment = leaf.rsplit("::").next().unwrap_or("");
                let (path, name) = leaf.split_once(" as ").unwrap_or((&leaf, last_segment));
                references.push(Reference { path: path.to_owned(), name: name.to_owned(), is_re_export });
            }
        } else {
            let words = line.split(|c: char| !(c.is_alphanumeric() || c == '_' || c == ':'));
            for path in words.filter(|word| word.starts_with("crate::") || word.starts_with("super::")) {
                references.push(Reference { path: path.to_owned(), name: String::new(), is_re_export: false });
            }
        }
    }
    references
}

/// Expands a `use` tree into its paths. For example, `a::{b, c::D};` yields `a::b` and `a::c::D`.
fn expand_use_tree(tree: &str) -> Vec<String> {
    let mut leaves = Vec::new();
    let mut prefixes = Vec::new(); // the path before each brace that is still open
    let mut path = String::new();

    for part in tree.split_inclusive(['{', '}', ',', ';']) {
        let (name, delimiter) = part.split_at(part.len() - 1);
        path += name.trim();
        if delimiter == "{" {
            prefixes.push(path.clone());
            continue;
        }

        if !path.is_empty() && !path.ends_with("::") {
            leaves.push(path);
        }
        if delimiter == "}" {
            prefixes.pop();
        }
        path = prefixes.last().cloned().unwrap_or_default();
    }
    leaves
}
