//! Modules of a crate must not import each other in a circle, because such modules can only be understood and changed
//! together.
//!
//! The check compares siblings: the modules in one folder, each with all modules below it. A parent and its own
//! children may use each other, because they are one module in several files.

use std::collections::{BTreeMap, BTreeSet};

use super::Failure;
use super::length::lines_without_tests;
use super::words::code_and_comment;
use super::workspace::{Crate, TextFile};

pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    crates.iter().filter_map(|krate| circles(krate, files)).collect()
}

/// Names all imports in circles. If there are several circles, this includes the imports from one to another.
fn circles(krate: &Crate, files: &[TextFile]) -> Option<Failure> {
    let mut imports = Modules::of(krate, files).imports();
    // A module in a circle imports a module, and is imported. So all other modules are removed, one after the other.
    loop {
        let count = imports.len();
        let (importing, imported): (BTreeSet<_>, BTreeSet<_>) = imports.keys().cloned().unzip();
        imports.retain(|(from, to), _| imported.contains(from) && importing.contains(to));
        if imports.len() == count {
            break;
        }
    }
    let all = imports.into_values().collect::<Vec<_>>().join("\n    ");
    let problem = format!("modules must not import each other in a cycle, but these do:\n    {all}");
    let repair = "break the cycle, for example by moving the shared items into a module of their own";
    (!all.is_empty()).then(|| Failure::new(&krate.folder, problem, repair))
}

/// An import: the module that imports, and the module that it imports. The two are siblings.
type Arrow = (String, String);

/// The imports between siblings. The text of each names the first file that has it.
type Imports = BTreeMap<Arrow, String>;

/// The modules of a crate. Each has a path such as `timed::engine`. The path of the root is empty.
struct Modules<'a> {
    files: Vec<(String, &'a TextFile)>,
    /// For each name that a module re-exports, its path in the code of this module. For example, `timed::Agenda` has
    /// the path `agenda::Agenda`.
    exports: BTreeMap<String, String>,
}

impl<'a> Modules<'a> {
    fn of(krate: &Crate, files: &'a [TextFile]) -> Self {
        let sources = format!("{}/src/", krate.folder);
        let module = |file: &'a TextFile| {
            let path = file.path.strip_prefix(&sources)?.strip_suffix(".rs").filter(|_| !file.is_test())?;
            let names = path.split('/').filter(|name| !["lib", "main", "mod"].contains(name));
            Some((names.collect::<Vec<_>>().join("::"), file))
        };
        let mut modules = Self { files: files.iter().filter_map(module).collect(), exports: BTreeMap::new() };
        for (module, file) in &modules.files {
            for path in paths(&file.text).into_iter().filter(|path| path.is_public) {
                let first = path.path.split("::").next().unwrap_or_default();
                if ["crate", "self", "super"].contains(&first) || modules.contains(&below(module, first)) {
                    modules.exports.insert(below(module, &path.name), path.path);
                }
            }
        }
        modules
    }

    fn contains(&self, path: &str) -> bool {
        self.files.iter().any(|(module, _)| module == path)
    }

    /// The imports between siblings.
    fn imports(&self) -> Imports {
        let mut imports = Imports::new();
        for (module, file) in &self.files {
            for Path { path, .. } in paths(&file.text) {
                if let Some(arrow) = siblings(module, &self.owner(module, &path)) {
                    imports.entry(arrow).or_insert_with(|| format!("{} imports {path}", file.path));
                }
            }
        }
        imports
    }

    /// The module that contains what `path` names in the module `at`. For a name of another crate, this is `at` itself.
    fn owner(&self, at: &str, path: &str) -> String {
        let mut at = at.to_owned();
        for name in path.split("::") {
            let below = below(&at, name);
            at = match name {
                "self" => at,
                "crate" => String::new(),
                "super" => at.rsplit_once("::").map_or("", |(parent, _)| parent).to_owned(),
                _ if self.contains(&below) => below,
                _ => return self.exports.get(&below).map_or(at.clone(), |path| self.owner(&at, path)),
            };
        }
        at
    }
}

fn below(module: &str, name: &str) -> String {
    if module.is_empty() { name.to_owned() } else { format!("{module}::{name}") }
}

/// The siblings that contain two modules: the paths of the modules, up to the first name that differs. `None` if one of
/// the modules contains the other.
fn siblings(from: &str, to: &str) -> Option<Arrow> {
    let names = |path: &'_ str| path.split("::").filter(|name| !name.is_empty()).map(str::to_owned).collect::<Vec<_>>();
    let (from, to) = (names(from), names(to));
    let same = from.iter().zip(&to).take_while(|(one, other)| one == other).count();
    (same < from.len().min(to.len())).then(|| (from[..=same].join("::"), to[..=same].join("::")))
}

/// A path in the code of a module, and its name there.
struct Path {
    path: String,
    name: String,
    /// Whether the module re-exports it.
    is_public: bool,
}

/// All paths in `use` declarations, and all others that begin with `crate` or `super`.
fn paths(text: &str) -> Vec<Path> {
    let mut paths = Vec::new();
    let mut lines = lines_without_tests(text).map(|line| code_and_comment(line).0.trim());
    while let Some(line) = lines.next() {
        let is_public = line.starts_with("pub");
        let starts = ["use ", "pub use ", "pub(crate) use ", "pub(super) use "];
        if let Some(tree) = starts.iter().find_map(|start| line.strip_prefix(start)) {
            let mut tree = tree.to_owned();
            while !tree.ends_with(';') {
                tree += lines.next().unwrap_or(";");
            }
            paths.extend(leaves(&tree).into_iter().map(|leaf| {
                let (path, name) = leaf.split_once(" as ").unwrap_or((&leaf, leaf.rsplit("::").next().unwrap_or("")));
                Path { path: path.to_owned(), name: name.to_owned(), is_public }
            }));
        } else {
            let words = line.split(|c: char| !(c.is_alphanumeric() || c == '_' || c == ':'));
            let words = words.filter(|word| word.starts_with("crate::") || word.starts_with("super::"));
            paths.extend(words.map(|path| Path { path: path.to_owned(), name: String::new(), is_public: false }));
        }
    }
    paths
}

/// The paths in a `use` declaration: `a::{b, c::D};` has `a::b` and `a::c::D`.
fn leaves(tree: &str) -> Vec<String> {
    let (mut leaves, mut outer, mut path) = (Vec::new(), Vec::new(), String::new());
    for part in tree.split_inclusive(['{', '}', ',', ';']) {
        let (name, end) = part.split_at(part.len() - 1);
        path += name.trim();
        if end == "{" {
            outer.push(path.clone());
            continue;
        }
        if !path.is_empty() && !path.ends_with("::") {
            leaves.push(path);
        }
        if end == "}" {
            outer.pop();
        }
        path = outer.last().cloned().unwrap_or_default();
    }
    leaves
}
