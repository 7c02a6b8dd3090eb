//! The types and functions of the files of a protocol.

mod guards;
mod items;
mod names;
mod statements;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::protocol::Protocol;
use super::stop::{Line, Outcome, unknown};
use super::syntax::{Code, Item, Name, Pattern, Type};
use super::term::{Sort, Term};
use super::value::{Collection, Fields, Row, Table, Value, Variant};

/// The text of each file, by its path.
pub(crate) type Texts = BTreeMap<&'static str, String>;

pub(crate) struct Program {
    pub(crate) protocol: &'static Protocol,
    types: BTreeMap<Name, Definition>,
    /// The types for which `==` is not the derived one.
    without_equality: BTreeSet<Name>,
    /// By `Owner::name`, by `path/of/module::name`, or in `claims/` and `invariants/` by their names alone.
    functions: BTreeMap<String, Function>,
    /// For `path/of/module::name`, the module of this proof from which the name is imported.
    imports: BTreeMap<String, String>,
    /// A hint from `invariants/` that changes only how formulas are written.
    pub(crate) names_large_terms: bool,
    /// In the order of their files.
    pub(crate) statements: Vec<Statement>,
}

pub(crate) struct Function {
    pub(crate) form: Form,
    /// Unknown Rust is an error only when the function is called.
    pub(crate) code: Outcome<Rc<Code>>,
    /// Whether an importer can call it, and so make or change a state, or cause effects.
    pub(crate) is_entrance: bool,
    /// Whether the node has called it. A call by a role does not count, because the role may have checked the
    /// arguments.
    is_called: Cell<bool>,
    /// All names in its source.
    words: Vec<String>,
}

impl Function {
    const fn new(form: Form, code: Outcome<Rc<Code>>) -> Self {
        Self { form, code, is_entrance: false, is_called: Cell::new(false), words: Vec::new() }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Constant,
    Plain,
    /// With `self` or `&self`.
    Reading,
    /// With `&mut self`.
    Changing,
    /// A call asks the history. The code only says which facts count.
    History,
}

/// A function of `claims/` or `invariants/` with an attribute.
pub(crate) struct Statement {
    pub(crate) name: Name,
    pub(crate) role: Role,
    pub(crate) code: Rc<Code>,
    /// The text for a counterexample.
    pub(crate) sentence: Option<String>,
    /// The other statements that z3 gets in its first attempts.
    pub(crate) uses: Vec<Name>,
    /// The function of a loop or of a contract. An invariant of a node need not hold during the loop of this function.
    pub(crate) function: Option<Name>,
    /// Whether no proof may leave it out.
    pub(crate) is_claim: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// Whether something has ever happened.
    History,
    /// A formula that must follow from the invariants of the messages.
    Consequence,
    OfMessages,
    OfNode,
    OfLoop,
    OfQuietLoop,
    /// What the arguments of a method must satisfy.
    Contract,
}

enum Definition {
    Struct(Declared),
    Enum(Vec<(Name, Declared)>),
    Alias(Type),
}

/// The fields of a struct or a variant.
pub(crate) type Declared = Vec<(Name, Type)>;

impl Program {
    pub(crate) fn read(protocol: &'static Protocol, texts: &Texts) -> Outcome<Self> {
        let mut program = Self {
            protocol,
            types: BTreeMap::new(),
            without_equality: BTreeSet::new(),
            functions: BTreeMap::new(),
            imports: BTreeMap::new(),
            names_large_terms: false,
            statements: Vec::new(),
        };
        for file in protocol.files {
            program.add_file(file, &texts[file.path])?;
        }
        program.check_statements()?;
        Ok(program)
    }

    pub(crate) fn function(&self, name: &str) -> Option<&Function> {
        self.functions.get(name)
    }

    pub(crate) fn contract(&self, method: &str) -> Option<&Statement> {
        self.statements.iter().find(|it| it.role == Role::Contract && it.function.as_deref() == Some(method))
    }

    pub(crate) fn note_call(&self, function: &Function, line: &Line) {
        if Some(line.file) == self.protocol.node() {
            function.is_called.set(true);
        }
    }

    /// The public functions that make or change something, but that the node has not called on any path so far.
    pub(crate) fn never_called(&self) -> Vec<&str> {
        let unused = self.functions.iter().filter(|(_, function)| function.is_entrance && !function.is_called.get());
        unused.map(|(name, _)| name.as_str()).collect()
    }

    /// The fields, if the item is a struct or a variant.
    pub(crate) fn fields(&self, item: &Item) -> Option<Declared> {
        let named = |names: &[&str]| Some(names.iter().map(|name| ((*name).into(), Type::named("V"))).collect());
        match (item.owner.as_deref(), &*item.name) {
            (Some("Option"), "Some") => named(&["0"]),
            (Some("Option"), "None") => named(&[]),
            (None, "Range") => named(&["start", "end"]),
            (None, "Node") => named(&["id", "memory", "disk", "lost", "has_delivered", "is_in_order"]),
            (owner, name) => match (owner, self.types.get(owner.unwrap_or(name))?) {
                (None, Definition::Struct(fields)) => Some(fields.clone()),
                (Some(_), Definition::Enum(variants)) => Some(variants.iter().find(|(it, _)| &**it == name)?.1.clone()),
                _ => None,
            },
        }
    }

    /// The interpreter compares values in the way of `derive(PartialEq)`.
    pub(crate) fn check_equality(&self, value: &Value) -> Outcome<()> {
        let check_all = |fields: &Fields| fields.iter().try_for_each(|(_, field)| self.check_equality(field));
        match value {
            Value::Struct(name, _) | Value::Enum(name, _) if self.without_equality.contains(name) => {
                unknown(format!("comparing values of type `{name}` without `derive(PartialEq)`"))
            }
            Value::Struct(_, fields) => check_all(fields),
            Value::Enum(_, variants) => variants.iter().try_for_each(|variant| check_all(&variant.fields)),
            Value::Table(_, table) => table.any_row()?.map_or(Ok(()), |row| self.check_equality(&row.item)),
            _ => Ok(()),
        }
    }

    /// New variables for the parameters of a quantifier or of a history.
    pub(crate) fn variables(&self, code: &Code) -> Outcome<Vec<Value>> {
        let mut variables = Vec::new();
        for parameter in &code.parameters {
            let (Pattern::Variable { name, .. }, Some(declared)) = (&parameter.pattern, &parameter.declared) else {
                return unknown("a parameter that lacks a simple name or a type annotation");
            };
            variables.push(self.any_value(declared, name, &[])?.variables_like(name)?);
        }
        Ok(variables)
    }

    /// Any value of a type. The names of its symbols begin with `name`.
    pub(crate) fn any(&self, type_name: &str, name: &str) -> Outcome<Value> {
        self.any_value(&Type::named(type_name), name, &[])
    }

    /// Inside maps, each leaf is a function of their `keys`.
    pub(crate) fn any_value(&self, declared: &Type, name: &str, keys: &[Term]) -> Outcome<Value> {
        let (type_name, arguments) = match declared {
            Type::Named(type_name, arguments) => (type_name, arguments.as_slice()),
            Type::Tuple(parts) => {
                let parts: Declared =
                    parts.iter().enumerate().map(|(at, it)| (at.to_string().into(), it.clone())).collect();
                return Ok(Value::Struct("".into(), self.any_fields(&parts, name, keys)?));
            }
            Type::Unknown => return Ok(Term::symbol(name, Sort::Other, keys).into()),
            Type::Shared(_) | Type::Mutable(_) | Type::Impl => {
                return unknown(format!("a reference or an `impl` type in `{name}`"));
            }
        };
        match (&**type_name, arguments) {
            ("Option", [content]) => {
                let is_some = Term::symbol(&format!("{name}?Some"), Sort::Bool, keys);
                return Ok(Value::some_if(is_some, self.any_value(content, &format!("{name}.Some"), keys)?));
            }
            ("Range", [bound]) => {
                let any = |field| self.any_value(bound, &format!("{name}.{field}"), keys);
                return Ok(Value::range(any("start")?, any("end")?));
            }
            ("NodeSet", []) => {
                return self.any_table(Collection::Set, &Type::named("NodeId"), &Type::Tuple(Vec::new()), name, keys);
            }
            ("Slots", [item]) => return self.any_table(Collection::Slots, &Type::named("Slot"), item, name, keys),
            ("SharedSlots", [item]) => {
                return self.any_table(Collection::SharedSlots, &Type::named("Slot"), item, name, keys);
            }
            ("BTreeMap", [key, item]) => return self.any_table(Collection::Map, key, item, name, keys),
            // All nodes have the same quorums, and the code cannot make others.
            ("Quorums", []) => return Ok(Value::with_fields("Quorums", Vec::new())),
            ("M", []) => return self.any_value(&Type::named("Message"), name, keys),
            ("T", []) => return self.any_value(&Type::named("Timer"), name, keys),
            ("Q", []) => return self.any_value(&Type::named("Request"), name, keys),
            _ => {}
        }
        // The fields speak of `V`, so each argument must be a value too.
        let is_empty = matches!(self.types.get(type_name), Some(Definition::Struct(fields)) if fields.is_empty());
        if !is_empty && !arguments.iter().all(|it| self.is_value(it)) {
            return unknown(format!("these type arguments for `{type_name}`"));
        }
        if let Some(sort) = self.protocol.sort(type_name) {
            return Ok(Term::symbol(name, sort, keys).into());
        }
        match self.types.get(type_name) {
            Some(Definition::Alias(meaning)) => self.any_value(meaning, name, keys),
            Some(Definition::Struct(fields)) => {
                Ok(Value::Struct(type_name.clone(), self.any_fields(fields, name, keys)?))
            }
            Some(Definition::Enum(variants)) => {
                Ok(Value::Enum(type_name.clone(), self.any_variant(variants, name, keys)?))
            }
            None => unknown(format!("the type `{type_name}` of `{name}`")),
        }
    }

    fn is_value(&self, declared: &Type) -> bool {
        matches!(declared, Type::Named(name, arguments)
            if self.protocol.sort(name) == Some(Sort::Value) && arguments.iter().all(|it| self.is_value(it)))
    }

    fn any_fields(&self, fields: &Declared, name: &str, keys: &[Term]) -> Outcome<Fields> {
        let field = |(field, declared): &(Name, Type)| {
            Ok((field.clone(), self.any_value(declared, &format!("{name}.{field}"), keys)?))
        };
        fields.iter().map(field).collect()
    }

    /// The last variant whose flag is true applies, and the first one if no flag is true.
    fn any_variant(&self, declared: &[(Name, Declared)], name: &str, keys: &[Term]) -> Outcome<Rc<[Variant]>> {
        let mut variants = Vec::new();
        let mut is_no_later = Term::truth(true);
        for (index, (variant, fields)) in declared.iter().enumerate().rev() {
            let flag = if index == 0 {
                Term::truth(true)
            } else {
                Term::symbol(&format!("{name}?{variant}"), Sort::Bool, keys)
            };
            let fields = self.any_fields(fields, &format!("{name}.{variant}"), keys)?;
            variants.insert(0, Variant { name: variant.clone(), when: is_no_later.and(&flag), fields });
            is_no_later = is_no_later.and(&flag.not());
        }
        Ok(variants.into())
    }

    fn any_table(&self, kind: Collection, key: &Type, item: &Type, name: &str, outer: &[Term]) -> Outcome<Value> {
        let key = self.any_value(key, name, &[])?.variables_like("key")?;
        let keys = [outer, &key.leaves()?].concat();
        let has = Term::symbol(&format!("{name}?has"), Sort::Bool, &keys);
        let item = self.any_value(item, &format!("{name}[]"), &keys)?;
        Ok(Value::Table(kind, Table::of(Row { key, has, item })))
    }
}
