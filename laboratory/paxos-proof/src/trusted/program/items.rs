//! Reads the items of a file. It refuses each item with which a name or an operator could mean something else to rustc.

use std::rc::Rc;

use quote::ToTokens as _;
use syn::visit::Visit as _;

use super::guards::{check_derives, check_name, is_name_of_constant};
use super::names::module_of;
use super::{Declared, Definition, Form, Function, Program};
use crate::trusted::protocol::{Content, File, Protocol, is_of_proof};
use crate::trusted::stop::{Line, Outcome, Stop, missing, unknown};
use crate::trusted::syntax::{Code, Item, Kind, Reader, Statement, Type, check_spelling, text_of, words_of};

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
        if file.content == Content::Statements {
            self.names_large_terms |= parsed.attrs.iter().any(|it| it.path().is_ident("name_large_terms"));
        }
        let mut defined = Vec::new();
        for item in parsed.items.iter().filter(|item| is_read(file, item)) {
            self.add_item(file, &reader, item).map_err(|stop| stop.at(&reader.line(item)))?;
            defined.extend(defined_type(item));
        }
        match file.types.iter().find(|name| defined.iter().filter(|it| it == name).count() != 1) {
            Some(name) => missing(format!("a unique type `{name}` in this file")).map_err(|it| it.at(&line(1))),
            None => Ok(()),
        }
    }

    fn add_item(&mut self, file: &File, reader: &Reader, item: &syn::Item) -> Outcome<()> {
        if file.content != Content::Statements {
            check_spelling(file.path, |check| check.visit_item(item))?;
        }
        match item {
            syn::Item::Use(import) if import.leading_colon.is_none() => self.add_import(reader, &import.tree, &[]),
            syn::Item::Mod(module) if module.content.is_none() => {
                let is_read = self.own_module(file.path, &["self".into(), module.ident.to_string()]).is_some();
                if is_read { Ok(()) } else { reader.refuse(item) }
            }
            syn::Item::Fn(function) if file.content == Content::Statements => self.add_statement(reader, function),
            syn::Item::Fn(function) => {
                check_name(&function.sig.ident, false)?;
                self.add_function(file, reader, &function.sig, &function.block, false)
            }
            syn::Item::Const(constant)
                if file.content == Content::Code && is_name_of_constant(&text_of(&constant.ident)) =>
            {
                self.add_constant(file, reader, &constant.ident, &constant.ty, &constant.expr)
            }
            syn::Item::Impl(block) if file.content != Content::Statements => self.add_methods(file, reader, block),
            _ => match defined_type(item) {
                Some(name) if file.types.contains(&name.as_str()) => self.add_type(file, reader, &name, item),
                _ => reader.refuse(item),
            },
        }
    }

    fn add_type(&mut self, file: &File, reader: &Reader, name: &str, item: &syn::Item) -> Outcome<()> {
        let fields = |fields: &syn::Fields| -> Outcome<Declared> {
            let mut declared = Declared::new();
            for (name, field) in fields.members().zip(fields) {
                // No other module can see a private field.
                if file.is_opaque && matches!(field.vis, syn::Visibility::Inherited) {
                    continue;
                }
                let known = if file.is_opaque { data_type(reader, &field.ty) } else { reader.declared(&field.ty) };
                // Other protocols can add variants to a shared enum, with any types. A client could also send other
                // quorums.
                let is_shared = file.content == Content::Types && matches!(item, syn::Item::Enum(_));
                let has_quorums = ["Quorums", "Joint", "Snapshots"].iter().any(|it| text_of(&field.ty).contains(it));
                let known = if is_shared && (has_quorums || known.is_err()) { Type::Unknown } else { known? };
                declared.push((text_of(&name).into(), known));
            }
            Ok(declared)
        };
        let (attributes, generics) = match item {
            syn::Item::Struct(item) => (Some(&item.attrs), &item.generics),
            syn::Item::Enum(item) => (Some(&item.attrs), &item.generics),
            syn::Item::Type(item) => (None, &item.generics),
            _ => return reader.refuse(item),
        };
        if let Some(attributes) = attributes
            && (!check_derives(name, attributes)? || file.is_opaque)
        {
            self.without_equality.insert(name.into());
        }
        if name != "Event" {
            reader.generics(generics)?;
        }
        let definition = match item {
            _ if self.protocol.sort(name).is_some() && self.without_equality.contains(name) => {
                return unknown(format!("`{name}` without `derive(PartialEq)`"));
            }
            _ if self.protocol.sort(name).is_some() => return Ok(()),
            syn::Item::Struct(item) => Definition::Struct(fields(&item.fields)?),
            syn::Item::Enum(item) if !file.is_opaque => {
                let variant = |it: &syn::Variant| Ok((it.ident.to_string().into(), fields(&it.fields)?));
                Definition::Enum(item.variants.iter().map(variant).collect::<Outcome<_>>()?)
            }
            syn::Item::Type(item) => Definition::Alias(reader.declared(&item.ty)?),
            _ => return reader.refuse(item),
        };
        self.types.insert(name.into(), definition);
        if file.is_opaque {
            let body = reader.located(Kind::Any(Type::named(name)), item);
            let code = Code { parameters: Vec::new(), body, mentions: Vec::new() };
            self.define(format!("{name}::default"), Function::new(Form::Plain, Ok(Rc::new(code))))?;
        }
        Ok(())
    }

    fn add_methods(&mut self, file: &File, reader: &Reader, block: &syn::ItemImpl) -> Outcome<()> {
        let is_known = |owner: &String| {
            if file.is_opaque { file.types.contains(&owner.as_str()) } else { self.protocol.has_type(owner) }
        };
        let Some(owner) = owner_of(block).filter(is_known) else { return reader.refuse(block) };
        let is_process = match block.trait_.as_ref().map(|(_, name, _)| text_of(name)).as_deref() {
            None => false,
            Some("Process") => true,
            Some("Default") if file.content == Content::Code && !file.is_opaque => false,
            // No operator and no known function calls these.
            Some("Default" | "fmt::Display" | "FromStr" | "Hash") => return Ok(()),
            Some(name) => return unknown(format!("`impl {name}`")),
        };
        for item in block.items.iter().filter(|_| !is_process) {
            if let syn::ImplItem::Fn(function) = item {
                let name = &function.sig.ident;
                // Each `Process` must define `checkpoint`, and then a second function of this name is refused.
                let may_be_process = file.content == Content::Code && name != "checkpoint";
                check_name(name, may_be_process).map_err(|stop| stop.at(&reader.line(name)))?;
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
                    let is_public = block.trait_.is_some() || matches!(function.vis, syn::Visibility::Public(_));
                    self.add_function(file, &reader, &function.sig, &function.block, is_public)?;
                }
                syn::ImplItem::Const(constant) => {
                    self.add_constant(file, &reader, &constant.ident, &constant.ty, &constant.expr)?;
                }
                syn::ImplItem::Type(alias) if text_of(&alias.ty).trim_end_matches("<V>") == text_of(&alias.ident) => {}
                _ => return reader.refuse(item),
            }
        }
        Ok(())
    }

    fn add_function(
        &mut self,
        file: &File,
        reader: &Reader,
        signature: &syn::Signature,
        block: &syn::Block,
        is_public: bool,
    ) -> Outcome<()> {
        let reader = Reader { function: signature.ident.to_string().into(), ..reader.clone() };
        let form = match signature.receiver() {
            Some(receiver) if receiver.reference.is_some() && receiver.mutability.is_some() => Form::Changing,
            Some(_) => Form::Reading,
            None => Form::Plain,
        };
        let code =
            if file.is_opaque { opaque_code(&reader, signature, form) } else { reader.function(signature, block) };
        let mut function = Function::new(form, code.map(Rc::new));
        function.words = [words_of(signature.to_token_stream()), words_of(block.to_token_stream())].concat();
        let is_role = file.content == Content::Code && !is_of_proof(file.path);
        let is_driven = reader.owner.as_deref() == Some("Replica") && ["step", "replay"].contains(&&*reader.function);
        // Only a node of `claims/` stands for other nodes, which can make their roles in another way.
        let is_maker = self.protocol.node().is_some_and(is_of_proof)
            && words_of(signature.output.to_token_stream()).iter().any(|it| ROLES.contains(&it.as_str()));
        let is_changing = text_of(&signature.inputs).contains("mut");
        function.is_entrance = is_role && is_public && !is_driven && (is_changing || is_maker);
        self.define(full_name(&reader, &signature.ident), function)
    }

    /// If the prover cannot compute a constant, it can be any value of its type.
    fn add_constant(
        &mut self,
        file: &File,
        reader: &Reader,
        name: &syn::Ident,
        declared: &syn::Type,
        value: &syn::Expr,
    ) -> Outcome<()> {
        let body = match reader.declared(declared).and_then(|_| reader.expr(value)) {
            Ok(body) if !file.is_opaque => Ok(body),
            _ => data_type(reader, declared).map(|declared| reader.located(Kind::Any(declared), value)),
        };
        let code = body.map(|body| Rc::new(Code { parameters: Vec::new(), body, mentions: Vec::new() }));
        self.define(full_name(reader, name), Function::new(Form::Constant, code))
    }

    pub(super) fn define(&mut self, name: String, function: Function) -> Outcome<()> {
        match self.functions.insert(name.clone(), function) {
            Some(_) => unknown(format!("a second function named `{name}`")),
            None => Ok(()),
        }
    }
}

fn full_name(reader: &Reader, name: &syn::Ident) -> String {
    format!("{}::{name}", reader.owner.as_deref().unwrap_or_else(|| module_of(reader.file)))
}

/// rustc guarantees that such a function changes nothing but `self`, because no argument lets it. Its result is any
/// value.
fn opaque_code(reader: &Reader, signature: &syn::Signature, form: Form) -> Outcome<Code> {
    let parameters = reader.parameters(signature)?;
    if !parameters.iter().filter_map(|parameter| parameter.declared.as_ref()).all(|it| is_data(reader.protocol, it)) {
        return reader.refuse(signature);
    }
    let at = |kind| reader.located(kind, signature);
    let mut statements = Vec::new();
    if let (Form::Changing, Some(owner)) = (form, &reader.owner) {
        let receiver = at(Kind::Deref(at(Kind::Item(Item { owner: None, name: "self".into() }))));
        let value = at(Kind::Assign(receiver, at(Kind::Any(Type::named(owner)))));
        statements.push(Statement::Expr { value, has_semicolon: true });
    }
    if let syn::ReturnType::Type(_, result) = &signature.output {
        statements.push(Statement::Expr { value: at(Kind::Any(data_type(reader, result)?)), has_semicolon: false });
    }
    Ok(Code { parameters, body: at(Kind::Block(statements)), mentions: Vec::new() })
}

/// Whether any value of the model can stand for each real one. `Quorums` and the stand-ins describe only some real
/// values.
fn is_data(protocol: &Protocol, declared: &Type) -> bool {
    let are_data = |parts: &[Type]| parts.iter().all(|part| is_data(protocol, part));
    match declared {
        Type::Named(name, parts) => {
            let is_opaque = protocol.files.iter().any(|file| file.is_opaque && file.types.contains(&&**name));
            (is_opaque || protocol.sort(name).is_some() || ["Option", "NodeSet"].contains(&&**name)) && are_data(parts)
        }
        Type::Tuple(parts) => are_data(parts),
        Type::Shared(target) => is_data(protocol, target),
        Type::Mutable(_) | Type::Impl | Type::Unknown => false,
    }
}

fn data_type(reader: &Reader, declared: &syn::Type) -> Outcome<Type> {
    let known = reader.declared(declared)?;
    if is_data(reader.protocol, &known) { Ok(known) } else { reader.refuse(declared) }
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

/// The names with which the result of a function can be a role.
const ROLES: &[&str] = &["Self", "Acceptor", "Proposer", "Learner"];
