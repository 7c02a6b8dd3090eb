//! Finds the function or constant that a name means in a module. Types need no search, because no two may have one
//! name.

use super::Program;
use super::guards::is_harmless_import;
use crate::trusted::protocol::is_of_proof;
use crate::trusted::stop::{Line, Outcome, unknown};
use crate::trusted::syntax::{Item, Reader, text_of};

impl Program {
    /// A function or a constant gets its module as its owner. Each other item stays as it is.
    pub(crate) fn resolve(&self, item: &Item, line: &Line) -> Item {
        let mut module = module_of(line.file).to_owned();
        if let Some(inner) = &item.owner {
            module = format!("{module}/{inner}");
        }
        // rustc allows no circle of imports, so no file is visited twice.
        for _ in self.protocol.files {
            let name = format!("{module}::{}", item.name);
            if self.functions.contains_key(&name) {
                return Item { owner: Some(module.into()), name: item.name.clone() };
            }
            let Some(source) = self.imports.get(&name) else { break };
            module.clone_from(source);
        }
        // rustc knows no function of `claims/` or `invariants/`.
        if !is_of_proof(line.file) && item.owner.is_none() && self.functions.contains_key(&*item.name) {
            return Item { owner: Some("core::prelude".into()), name: item.name.clone() };
        }
        item.clone()
    }

    /// The proof has checked all names of its own modules. From other modules, only known names may be imported:
    /// another trait could bring in methods, and another type could be the result of `collect`.
    pub(super) fn add_import(&mut self, reader: &Reader, tree: &syn::UseTree, path: &[String]) -> Outcome<()> {
        match tree {
            syn::UseTree::Path(step) => {
                self.add_import(reader, &step.tree, &[path, &[step.ident.to_string()]].concat())
            }
            syn::UseTree::Group(group) => group.items.iter().try_for_each(|it| self.add_import(reader, it, path)),
            syn::UseTree::Name(name) if let Some(source) = self.own_module(reader.file, path) => {
                self.imports.insert(format!("{}::{}", module_of(reader.file), name.ident), source);
                Ok(())
            }
            syn::UseTree::Name(name)
                if self.protocol.modules.contains(&path.join("::").as_str())
                    && (reader.knows_type(&text_of(name)) || is_harmless_import(&text_of(name))) =>
            {
                Ok(())
            }
            _ => unknown(format!("the import of `{}`", text_of(tree))),
        }
    }

    /// The module at this path from the file, if the path begins with `self` or `super` and passes only files of the
    /// proof.
    pub(super) fn own_module(&self, file: &str, path: &[String]) -> Option<String> {
        let mut module = module_of(file).to_owned();
        for (index, step) in path.iter().enumerate() {
            match step.as_str() {
                "self" => {}
                "super" => module.truncate(module.rfind('/')?),
                inner if 0 < index => module = format!("{module}/{inner}"),
                _ => return None,
            }
            self.protocol.files.iter().find(|file| module_of(file.path) == module)?;
        }
        (!path.is_empty()).then_some(module)
    }
}

pub(super) fn module_of(file: &str) -> &str {
    file.strip_suffix(".rs").unwrap_or(file)
}
