//! Reads the items of a file. The interpreter finds a type or a function by its name alone. So these rules refuse each
//! item with which a name or an operator could mean something else to rustc.

use std::rc::Rc;

use syn::punctuated::Punctuated;
use syn::visit::Visit as _;

use super::{Declared, Definition, Form, Function, Program, Role, Statement};
use crate::trusted::protocol::{Content, File};
use crate::trusted::stop::{Line, Outcome, Stop, unknown};
use crate::trusted::syntax::{Code, Name, Reader, check_spelling, text_of};
use crate::trusted::value::is_ordered;

impl Program {
    pub(super) fn add_file(&mut self, file: &File, text: &str) -> Outcome<()> {
        let reader = Reader { protocol: self.protocol, file: file.path, owner: None, function: "".into() };
        let line = |number| Line { file: file.path, number, function: "".into() };
        let parsed = syn::parse_file(text).map_err(|error| Stop::Unknown {
            what: format!("this syntax ({error})"),
            line: Some(line(error.span().start().line)),
        })?;
        if file.content == Content::Code {
            check_spelling(file.path, |check| parsed.attrs.iter().for_each(|it| check.visit_attribute(it)))?;
        }
        let mut defined = Vec::new();
        for item in parsed.items.iter().filter(|item| is_read(file, item)) {
            self.add_item(file, &reader, item).map_err(|stop| stop.at(&reader.line(item)))?;
            defined.extend(defined_type(item));
        }
        match file.types.iter().find(|name| defined.iter().filter(|it| it == name).count() != 1) {
            Some(name) => unknown(format!("this file without exactly one `{name}`")).map_err(|it| it.at(&line(1))),
            None => Ok(()),
        }
    }

    fn add_item(&mut self, file: &File, reader: &Reader, item: &syn::Item) -> Outcome<()> {
        if file.content != Content::Statements {
            check_spelling(file.path, |check| check.visit_item(item))?;
        }
        match item {
            syn::Item::Use(import) if import.leading_colon.is_none() => check_import(reader, &import.tree, ""),
            syn::Item::Mod(module) if module.content.is_none() => {
                let path = format!("{}/{}.rs", file.path.trim_end_matches(".rs"), module.ident);
                if self.protocol.files.iter().any(|file| file.path == path) { Ok(()) } else { reader.refuse(item) }
            }
            syn::Item::Fn(function) if file.content == Content::Statements => self.add_statement(reader, function),
            syn::Item::Fn(function) => {
                check_name(&function.sig.ident)?;
                self.add_function(reader, &function.sig, &function.block)
            }
            syn::Item::Impl(block) if file.content != Content::Statements => self.add_methods(reader, block),
            _ => match defined_type(item) {
                Some(name) if file.types.contains(&name.as_str()) => self.add_type(reader, &name, item),
                _ => reader.refuse(item),
            },
        }
    }

    fn add_type(&mut self, reader: &Reader, name: &str, item: &syn::Item) -> Outcome<()> {
        let fields = |fields: &syn::Fields| -> Outcome<Declared> {
            let types = fields.iter().map(|field| reader.declared(&field.ty));
            fields.members().zip(types).map(|(name, declared)| Ok((text_of(&name).into(), declared?))).collect()
        };
        let (attributes, generics) = match item {
            syn::Item::Struct(item) => (Some(&item.attrs), &item.generics),
            syn::Item::Enum(item) => (Some(&item.attrs), &item.generics),
            syn::Item::Type(item) => (None, &item.generics),
            _ => return reader.refuse(item),
        };
        if let Some(attributes) = attributes {
            check_derives(name, attributes)?;
        }
        if name != "Event" {
            reader.generics(generics)?;
        }
        let definition = match item {
            _ if self.protocol.sort(name).is_some() => return Ok(()),
            syn::Item::Struct(item) => Definition::Struct(fields(&item.fields)?),
            syn::Item::Enum(item) => {
                let variant = |it: &syn::Variant| Ok((it.ident.to_string().into(), fields(&it.fields)?));
                Definition::Enum(item.variants.iter().map(variant).collect::<Outcome<_>>()?)
            }
            syn::Item::Type(item) => Definition::Alias(reader.declared(&item.ty)?),
            _ => return reader.refuse(item),
        };
        self.types.insert(name.into(), definition);
        Ok(())
    }

    fn add_methods(&mut self, reader: &Reader, block: &syn::ItemImpl) -> Outcome<()> {
        let owner = owner_of(block).filter(|owner| self.protocol.has_type(owner));
        let Some(owner) = owner else { return reader.refuse(block) };
        let is_process = match block.trait_.as_ref().map(|(_, name, _)| text_of(name)).as_deref() {
            None => false,
            Some("Process") => true,
            // No operator and no known function calls these.
            Some("Default" | "fmt::Display" | "FromStr") => return Ok(()),
            Some(name) => return unknown(format!("`impl {name}`")),
        };
        for item in block.items.iter().filter(|_| !is_process) {
            if let syn::ImplItem::Fn(function) = item {
                check_name(&function.sig.ident).map_err(|stop| stop.at(&reader.line(&function.sig.ident)))?;
            }
        }
        if self.protocol.sort(&owner).is_some() {
            return Ok(());
        }
        reader.generics(&block.generics)?;
        let reader = Reader { owner: Some(owner.as_str().into()), ..reader.clone() };
        for item in &block.items {
            match item {
                syn::ImplItem::Fn(function) => {
                    let name = &function.sig.ident;
                    // Another method of `Process`, such as `step_all`, would let a driver run code that is not proved.
                    if is_process && !["step", "replay", "checkpoint", "past", "past_in"].iter().any(|it| name == it) {
                        return reader.refuse(item);
                    }
                    self.add_function(&reader, &function.sig, &function.block)?;
                }
                syn::ImplItem::Const(constant) => {
                    let body = reader.declared(&constant.ty).and_then(|_| reader.expr(&constant.expr));
                    let code = body.map(|body| Rc::new(Code { parameters: Vec::new(), body }));
                    self.define(format!("{owner}::{}", constant.ident), Function { form: Form::Constant, code })?;
                }
                syn::ImplItem::Type(alias) if text_of(&alias.ty).trim_end_matches("<V>") == text_of(&alias.ident) => {}
                _ => return reader.refuse(item),
            }
        }
        Ok(())
    }

    fn add_function(&mut self, reader: &Reader, signature: &syn::Signature, block: &syn::Block) -> Outcome<()> {
        let name = signature.ident.to_string();
        let reader = Reader { function: name.as_str().into(), ..reader.clone() };
        let form = match signature.receiver() {
            Some(receiver) if receiver.reference.is_some() && receiver.mutability.is_some() => Form::Changing,
            Some(_) => Form::Reading,
            None => Form::Plain,
        };
        let code = reader.function(signature, block).map(Rc::new);
        self.define(reader.owner.map_or(name.clone(), |owner| format!("{owner}::{name}")), Function { form, code })
    }

    fn add_statement(&mut self, reader: &Reader, function: &syn::ItemFn) -> Outcome<()> {
        let name: Name = function.sig.ident.to_string().into();
        // The invariants are not trusted, so they must not replace a function of the library.
        if is_taken(&name) || self.protocol.has_type(&name) {
            return unknown(format!("a function with the name `{name}`"));
        }
        let code = Rc::new(reader.function(&function.sig, &function.block)?);
        let mut role = None;
        let mut sentence = None;
        let mut uses = Vec::new();
        let mut not_during = None;
        for attribute in &function.attrs {
            match (text_of(attribute.path()).as_str(), code.parameters.len()) {
                ("doc", _) => {}
                ("history", _) => role = Some(Role::History),
                ("claim" | "lemma", 0) => role = Some(Role::Claim),
                ("invariant", 0) => role = Some(Role::OfMessages),
                ("invariant", 1) => role = Some(Role::OfNode),
                ("shown", _) => {
                    let text = attribute.parse_args::<syn::LitStr>().or_else(|_| reader.refuse(attribute))?;
                    sentence = Some(text.value());
                }
                ("uses", _) => uses.extend(names_in(attribute)?),
                ("not_during", 1) => not_during = names_in(attribute)?.pop(),
                _ => return reader.refuse(attribute),
            }
        }
        let form = if role == Some(Role::History) { Form::History } else { Form::Plain };
        self.define(name.to_string(), Function { form, code: Ok(code.clone()) })?;
        self.statements.extend(role.map(|role| Statement { name, role, code, sentence, uses, not_during }));
        Ok(())
    }

    fn define(&mut self, name: String, function: Function) -> Outcome<()> {
        match self.functions.insert(name.clone(), function) {
            Some(_) => unknown(format!("a second function `{name}`")),
            None => Ok(()),
        }
    }
}

/// Only known names may be imported. Another trait could bring in methods, and another type could be the result of `collect`.
fn check_import(reader: &Reader, tree: &syn::UseTree, module: &str) -> Outcome<()> {
    let is_known = |name: &str| reader.knows_type(name) || OTHER_IMPORTS.contains(&name);
    match tree {
        syn::UseTree::Path(path) => check_import(reader, &path.tree, &format!("{module}::{}", path.ident)),
        syn::UseTree::Group(group) => group.items.iter().try_for_each(|it| check_import(reader, it, module)),
        syn::UseTree::Name(name)
            if reader.protocol.modules.contains(&module.trim_start_matches("::")) && is_known(&text_of(name)) =>
        {
            Ok(())
        }
        _ => unknown(format!("the import of `{}`", text_of(tree))),
    }
}

fn is_read(file: &File, item: &syn::Item) -> bool {
    match item {
        syn::Item::Mod(module) if module.attrs.iter().any(|it| text_of(it) == "#[cfg(test)]") => false,
        _ if file.content != Content::Types => true,
        syn::Item::Impl(block) => owner_of(block).is_some_and(|name| file.types.contains(&name.as_str())),
        _ => defined_type(item).is_some_and(|name| file.types.contains(&name.as_str())),
    }
}

fn defined_type(item: &syn::Item) -> Option<String> {
    match item {
        syn::Item::Struct(item) => Some(item.ident.to_string()),
        syn::Item::Enum(item) => Some(item.ident.to_string()),
        syn::Item::Type(item) => Some(item.ident.to_string()),
        _ => None,
    }
}

fn owner_of(block: &syn::ItemImpl) -> Option<String> {
    match &*block.self_ty {
        syn::Type::Path(syn::TypePath { qself: None, path }) if path.segments.len() == 1 => {
            Some(path.segments[0].ident.to_string())
        }
        _ => None,
    }
}

/// The interpreter copies and compares values in the way of the derived traits.
fn check_derives(name: &str, attributes: &[syn::Attribute]) -> Outcome<()> {
    let lists = attributes.iter().filter(|attribute| attribute.path().is_ident("derive")).map(names_in);
    let derived = lists.collect::<Outcome<Vec<_>>>()?.concat();
    let needed: &[&str] =
        if is_ordered(name) { &["Clone", "PartialEq", "PartialOrd", "Ord"] } else { &["Clone", "PartialEq"] };
    match needed.iter().find(|needed| !derived.iter().any(|name| &**name == **needed)) {
        Some(missing) => unknown(format!("`{name}` without `derive({missing})`")),
        None => Ok(()),
    }
}

fn names_in(attribute: &syn::Attribute) -> Outcome<Vec<Name>> {
    match attribute.parse_args_with(Punctuated::<syn::Ident, syn::Token![,]>::parse_terminated) {
        Ok(names) => Ok(names.iter().map(|name| name.to_string().into()).collect()),
        Err(_) => unknown(format!("`{}`", text_of(attribute))),
    }
}

/// With one of these names, rustc could call another function than the interpreter does.
fn check_name(name: &syn::Ident) -> Outcome<()> {
    let name = name.to_string();
    if name.starts_with(char::is_uppercase) || is_taken(&name) {
        return unknown(format!("a function with the name `{name}`"));
    }
    Ok(())
}

fn is_taken(name: &str) -> bool {
    TAKEN.split_whitespace().any(|taken| taken == name)
}

/// Two traits, and the types that only functions outside the proof use.
const OTHER_IMPORTS: &[&str] = &["Process", "Value", "Memory", "Past", "Slot"];

/// The functions of the prelude, the methods of its traits that these types have, those of `Process`, and those of the claims.
const TAKEN: &str = "drop size_of size_of_val align_of align_of_val clone clone_from eq ne cmp partial_cmp lt le gt ge max min
    clamp into try_into as_ref as_mut into_iter step replay checkpoint step_all parts record_parts bulk awaited wait is_quorum
    past past_in missing_past times_shrunk all exists implies ever SLOT";
