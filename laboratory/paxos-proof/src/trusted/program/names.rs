//! Name resolution: finds the function or constant that a name refers to in a module. Types don't need resolving,
//! because their names must be unique.

use super::Program;
use super::restrictions::is_harmless_import;
use crate::trusted::protocol::is_proof_file;
use crate::trusted::stop::{Line, Outcome, unsupported};
use crate::trusted::syntax::{Item, Reader, compact_text};

impl Program {
    /// Qualifies a function or constant with the module that defines it. Any other item is returned unchanged.
    pub(crate) fn resolve(&self, item: &Item, line: &Line) -> Item {
        let mut module = module_of(line.file).to_owned();
        if let Some(submodule) = &item.owner {
            module = format!("{module}/{submodule}");
        }

        // Follow the imports. rustc rejects import cycles, so no file is visited twice.
        for _ in self.protocol.files {
            let name = format!("{module}::{}", item.name);
            if self.functions.contains_key(&name) {
                return Item { owner: Some(module.into()), name: item.name.clone() };
            }
            let Some(source_module) = self.imports.get(&name) else { break };
            module.clone_from(source_module);
        }

        // rustc never sees `claims/` or `invariants/`, so a name in compiled code must not resolve to one of their
        // functions.
        if !is_proof_file(line.file) && item.owner.is_none() && self.functions.contains_key(&*item.name) {
            return Item { owner: Some("core::prelude".into()), name: item.name.clone() };
        }
        item.clone()
    }

    /// Checks and records a `use` declaration. Anything may be imported from the proof's own modules, whose names have
    /// all been checked. Only known names may be imported from elsewhere, because an unknown trait could bring methods
    /// into scope, and an unknown type could be the result of `collect`.
    pub(super) fn add_import(&mut self, reader: &Reader, tree: &syn::UseTree, path: &[String]) -> Outcome<()> {
        match tree {
            syn::UseTree::Path(segment) => {
                self.add_import(reader, &segment.tree, &[path, &[segment.ident.to_string()]].concat())
            }
            syn::UseTree::Group(group) => {
                group.items.iter().try_for_each(|subtree| self.add_import(reader, subtree, path))
            }
            syn::UseTree::Name(name) if let Some(source_module) = self.resolve_module(reader.file, path) => {
                self.imports.insert(format!("{}::{}", module_of(reader.file), name.ident), source_module);
                Ok(())
            }
            syn::UseTree::Name(name)
                if self.protocol.importable_modules.contains(&path.join("::").as_str())
                    && (reader.knows_type(&compact_text(name)) || is_harmless_import(&compact_text(name))) =>
            {
                Ok(())
            }
            _ => unsupported(format!("the import of `{}`", compact_text(tree))),
        }
    }

    /// Resolves a module path relative to `file`. Returns `None` unless the path starts with `self` or `super` and
    /// leads only through files that the proof reads.
    pub(super) fn resolve_module(&self, file: &str, path: &[String]) -> Option<String> {
        let mut module = module_of(file).to_owned();
        for (index, segment) in path.iter().enumerate() {
            match segment.as_str() {
                "self" => {}
                "super" => module.truncate(module.rfind('/')?),
                submodule if index > 0 => module = format!("{module}/{submodule}"),
                _ => return None,
            }
            if !self.protocol.files.iter().any(|file| module_of(file.path) == module) {
                return None;
            }
        }

        if path.is_empty() { None } else { Some(module) }
    }
}

pub(super) fn module_of(file: &str) -> &str {
    file.strip_suffix(".rs").unwrap_or(file)
}
