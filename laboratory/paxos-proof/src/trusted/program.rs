//! The program to be proved: the types, functions, *claims* (safety properties) and invariants in a protocol's files.
//! This file also creates symbolic values of those types.

mod items;
mod names;
mod restrictions;
mod statements;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::protocol::Protocol;
use super::stop::{Line, Outcome, unsupported};
use super::syntax::{Code, Item, Name, Pattern, Type};
use super::term::{Sort, Term};
use super::value::{Collection, Fields, Row, Table, Value, Variant};

/// The source text of each file, keyed by its path.
pub(crate) type Sources = BTreeMap<&'static str, String>;

pub(crate) struct Program {
    pub(crate) protocol: &'static Protocol,
    types: BTreeMap<Name, TypeDefinition>,
    /// The types whose `==` isn't known to be the derived one.
    types_without_derived_eq: BTreeSet<Name>,
    /// The functions and constants, keyed by `Owner::name` or `path/of/module::name`. The functions that state claims
    /// and invariants are keyed by their bare names.
    functions: BTreeMap<String, Function>,
    /// Maps `path/of/module::name` to the module of this proof from which that name is imported.
    imports: BTreeMap<String, String>,
    /// Whether to abbreviate large terms with fresh symbols. This hint from `invariants/` only changes how formulas are
    /// written.
    pub(crate) abbreviates_large_terms: bool,
    /// The claims, invariants, contracts and history functions, in source order.
    pub(crate) statements: Vec<Statement>,
}

pub(crate) struct Function {
    pub(crate) kind: FunctionKind,
    /// The function's code. Unsupported Rust is reported as an error only when the function is called.
    pub(crate) code: Outcome<Rc<Code>>,
    /// Whether a user of the crate can call this function to create or modify a role, or to cause effects.
    pub(crate) is_entry_point: bool,
    /// Whether the node has called this function. Calls from within a role don't count, because the role may have
    /// checked the arguments first.
    is_called: Cell<bool>,
    /// All the identifiers, keywords and punctuation marks in the function's source.
    tokens: Vec<String>,
}

impl Function {
    const fn new(kind: FunctionKind, code: Outcome<Rc<Code>>) -> Self {
        Self { kind, code, is_entry_point: false, is_called: Cell::new(false), tokens: Vec::new() }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FunctionKind {
    Constant,
    /// A function without a receiver.
    Plain,
    /// A method that takes `self` or `&self`.
    Method,
    /// A method that takes `&mut self`.
    MutatingMethod,
    /// A `#[history]` function. A call looks up its arguments in the history, and the code only selects the facts that
    /// count.
    History,
}

/// A function in `claims/` or `invariants/` whose attribute marks it as a claim, lemma, invariant, contract or history
/// function.
pub(crate) struct Statement {
    pub(crate) name: Name,
    pub(crate) kind: StatementKind,
    pub(crate) code: Rc<Code>,
    /// The text from `#[shown]`, which describes the statement in a counterexample.
    pub(crate) sentence: Option<String>,
    /// The other statements that z3 may assume in its first attempts, from `#[uses]`.
    pub(crate) uses: Vec<Name>,
    /// The function that a loop invariant or contract applies to. For a node invariant, this is the function from
    /// `#[not_during]`, in whose loop the invariant need not hold.
    pub(crate) function: Option<Name>,
    /// Whether this is a claim, which no proof may leave out.
    pub(crate) is_claim: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StatementKind {
    /// A function that says whether something has ever happened.
    History,
    /// A claim or lemma that must follow from the message invariants.
    Consequence,
    /// An invariant without parameters, which can only refer to the history.
    MessageInvariant,
    /// An invariant or claim that takes a `Node`, and must hold for every node.
    NodeInvariant,
    /// An `#[in_loop]` invariant, as described in `machine/loops.rs`.
    LoopInvariant,
    /// An `#[in_quiet_loop]` invariant, for a loop without effects.
    QuietLoopInvariant,
    /// A precondition that a method's arguments must satisfy.
    Contract,
}

enum TypeDefinition {
    Struct(FieldTypes),
    Enum(Vec<(Name, FieldTypes)>),
    Alias(Type),
}

pub(crate) type FieldTypes = Vec<(Name, Type)>;

impl Program {
    pub(crate) fn read(protocol: &'static Protocol, sources: &Sources) -> Outcome<Self> {
        let mut program = Self {
            protocol,
            types: BTreeMap::new(),
            types_without_derived_eq: BTreeSet::new(),
            functions: BTreeMap::new(),
            imports: BTreeMap::new(),
            abbreviates_large_terms: false,
            statements: Vec::new(),
        };

        for file in protocol.files {
            program.add_file(file, &sources[file.path])?;
        }
        program.check_statements()?;
        Ok(program)
    }

    pub(crate) fn function(&self, name: &str) -> Option<&Function> {
        self.functions.get(name)
    }

    pub(crate) fn contract(&self, method: &str) -> Option<&Statement> {
        self.statements.iter().find(|statement| {
            statement.kind == StatementKind::Contract && statement.function.as_deref() == Some(method)
        })
    }

    pub(crate) fn record_call(&self, function: &Function, line: &Line) {
        if Some(line.file) == self.protocol.node_file() {
            function.is_called.set(true);
        }
    }

    /// Returns the entry points that the node hasn't called on any path so far.
    pub(crate) fn uncalled_entry_points(&self) -> Vec<&str> {
        let uncalled_functions =
            self.functions.iter().filter(|(_, function)| function.is_entry_point && !function.is_called.get());
        uncalled_functions.map(|(name, _)| name.as_str()).collect()
    }

    /// Returns the item's fields if it is a struct or variant.
    pub(crate) fn field_types(&self, item: &Item) -> Option<FieldTypes> {
        let placeholder_fields =
            |names: &[&str]| Some(names.iter().map(|name| ((*name).into(), Type::named("V"))).collect());
        match (item.owner.as_deref(), &*item.name) {
            (Some("Option"), "Some") => placeholder_fields(&["0"]),
            (Some("Option"), "None") => placeholder_fields(&[]),
            (None, "Range") => placeholder_fields(&["start", "end"]),
            (None, "Node") => placeholder_fields(&["id", "memory", "disk", "lost", "has_delivered", "is_in_order"]),
            (owner, name) => match (owner, self.types.get(owner.unwrap_or(name))?) {
                (None, TypeDefinition::Struct(fields)) => Some(fields.clone()),
                (Some(_), TypeDefinition::Enum(variants)) => {
                    let (_, fields) = variants.iter().find(|(variant, _)| &**variant == name)?;
                    Some(fields.clone())
                }
                _ => None,
            },
        }
    }

    /// Rejects a value that contains a type without a derived `PartialEq`, because that is the only `==` that the
    /// interpreter models.
    pub(crate) fn check_equality(&self, value: &Value) -> Outcome<()> {
        let check_fields = |fields: &Fields| fields.iter().try_for_each(|(_, field)| self.check_equality(field));
        match value {
            Value::Struct(name, _) | Value::Enum(name, _) if self.types_without_derived_eq.contains(name) => {
                unsupported(format!("comparing values of type `{name}` without `derive(PartialEq)`"))
            }
            Value::Struct(_, fields) => check_fields(fields),
            Value::Enum(_, variants) => variants.iter().try_for_each(|variant| check_fields(&variant.fields)),
            Value::Table(_, table) => table.generic_row()?.map_or(Ok(()), |row| self.check_equality(&row.item)),
            _ => Ok(()),
        }
    }

    /// Creates fresh variables for the parameters of a quantifier or history function.
    pub(crate) fn parameter_variables(&self, code: &Code) -> Outcome<Vec<Value>> {
        let mut variables = Vec::new();
        for parameter in &code.parameters {
            let (Pattern::Variable { name, .. }, Some(ty)) = (&parameter.pattern, &parameter.ty) else {
                return unsupported("a parameter that lacks a simple name or a type annotation");
            };
            variables.push(self.symbolic_value(ty, name, &[])?.with_fresh_variables(name)?);
        }
        Ok(variables)
    }

    /// Like [`Self::symbolic_value`], but takes the name of the type.
    pub(crate) fn symbolic_value_of(&self, type_name: &str, name: &str) -> Outcome<Value> {
        self.symbolic_value(&Type::named(type_name), name, &[])
    }

    /// Returns a value that stands for any value of the type. The names of its symbols start with `name`. Inside a map,
    /// each leaf is a function of `keys`, the keys of all enclosing maps.
    pub(crate) fn symbolic_value(&self, ty: &Type, name: &str, keys: &[Term]) -> Outcome<Value> {
        match ty {
            Type::Named(type_name, arguments) => self.symbolic_named_type(type_name, arguments, name, keys),
            Type::Tuple(elements) => {
                let to_field = |(index, element): (usize, &Type)| (index.to_string().into(), element.clone());
                let fields: FieldTypes = elements.iter().enumerate().map(to_field).collect();
                Ok(Value::Struct("".into(), self.symbolic_fields(&fields, name, keys)?))
            }
            Type::Unknown => Ok(Term::symbol(name, Sort::Other, keys).into()),
            Type::SharedRef(_) | Type::MutableRef(_) | Type::Impl => {
                unsupported(format!("a reference or an `impl` type in `{name}`"))
            }
        }
    }

    /// Handles the built-in types, and passes any other to [`Self::symbolic_protocol_type`].
    fn symbolic_named_type(&self, type_name: &Name, arguments: &[Type], name: &str, keys: &[Term]) -> Outcome<Value> {
        match (&**type_name, arguments) {
            ("Option", [content]) => {
                let is_some = Term::symbol(&format!("{name}?Some"), Sort::Bool, keys);
                Ok(Value::some_if(is_some, self.symbolic_value(content, &format!("{name}.Some"), keys)?))
            }
            ("Range", [bound]) => {
                let endpoint = |field| self.symbolic_value(bound, &format!("{name}.{field}"), keys);
                Ok(Value::range(endpoint("start")?, endpoint("end")?))
            }
            ("NodeSet", []) => {
                let unit = Type::Tuple(Vec::new());
                self.symbolic_table(Collection::Set, &Type::named("NodeId"), &unit, name, keys)
            }
            ("Slots", [item]) => self.symbolic_table(Collection::Slots, &Type::named("Slot"), item, name, keys),
            ("SharedSlots", [item]) => {
                self.symbolic_table(Collection::SharedSlots, &Type::named("Slot"), item, name, keys)
            }
            ("BTreeMap", [key, item]) => self.symbolic_table(Collection::Map, key, item, name, keys),
            // All nodes share the same quorums, and the code can't create different ones.
            ("Quorums", []) => Ok(Value::with_fields("Quorums", Vec::new())),
            // These are the type parameters of `Event`.
            ("M", []) => self.symbolic_value(&Type::named("Message"), name, keys),
            ("T", []) => self.symbolic_value(&Type::named("Timer"), name, keys),
            ("Q", []) => self.symbolic_value(&Type::named("Request"), name, keys),
            _ => self.symbolic_protocol_type(type_name, arguments, name, keys),
        }
    }

    fn symbolic_protocol_type(
        &self,
        type_name: &Name,
        arguments: &[Type],
        name: &str,
        keys: &[Term],
    ) -> Outcome<Value> {
        // The field types are written in terms of `V`, so every type argument must have the sort `Value` too.
        let has_no_fields =
            matches!(self.types.get(type_name), Some(TypeDefinition::Struct(fields)) if fields.is_empty());
        if !has_no_fields && !arguments.iter().all(|argument| self.has_value_sort(argument)) {
            return unsupported(format!("these type arguments for `{type_name}`"));
        }
        if let Some(sort) = self.protocol.sort_of(type_name) {
            return Ok(Term::symbol(name, sort, keys).into());
        }

        match self.types.get(type_name) {
            Some(TypeDefinition::Alias(target)) => self.symbolic_value(target, name, keys),
            Some(TypeDefinition::Struct(fields)) => {
                Ok(Value::Struct(type_name.clone(), self.symbolic_fields(fields, name, keys)?))
            }
            Some(TypeDefinition::Enum(variants)) => {
                Ok(Value::Enum(type_name.clone(), self.symbolic_variants(variants, name, keys)?))
            }
            None => unsupported(format!("the type `{type_name}` of `{name}`")),
        }
    }

    fn has_value_sort(&self, ty: &Type) -> bool {
        let Type::Named(name, arguments) = ty else { return false };
        self.protocol.sort_of(name) == Some(Sort::Value)
            && arguments.iter().all(|argument| self.has_value_sort(argument))
    }

    fn symbolic_fields(&self, fields: &FieldTypes, name: &str, keys: &[Term]) -> Outcome<Fields> {
        let symbolic_field = |(field, ty): &(Name, Type)| {
            Ok((field.clone(), self.symbolic_value(ty, &format!("{name}.{field}"), keys)?))
        };
        fields.iter().map(symbolic_field).collect()
    }

    /// Returns the variants of a symbolic enum, using one boolean flag for each variant but the first. The enum has the
    /// last variant whose flag is true, or the first variant if no flag is true.
    fn symbolic_variants(
        &self,
        definitions: &[(Name, FieldTypes)],
        name: &str,
        keys: &[Term],
    ) -> Outcome<Rc<[Variant]>> {
        let mut variants = Vec::new();
        let mut no_later_flag_is_set = Term::boolean(true);
        for (index, (variant, fields)) in definitions.iter().enumerate().rev() {
            let flag = if index == 0 {
                Term::boolean(true)
            } else {
                Term::symbol(&format!("{name}?{variant}"), Sort::Bool, keys)
            };
            let fields = self.symbolic_fields(fields, &format!("{name}.{variant}"), keys)?;
            variants.insert(0, Variant { name: variant.clone(), condition: no_later_flag_is_set.and(&flag), fields });
            no_later_flag_is_set = no_later_flag_is_set.and(&flag.not());
        }

        Ok(variants.into())
    }

    fn symbolic_table(
        &self,
        kind: Collection,
        key: &Type,
        item: &Type,
        name: &str,
        outer_keys: &[Term],
    ) -> Outcome<Value> {
        let key = self.symbolic_value(key, name, &[])?.with_fresh_variables("key")?;
        let keys = [outer_keys, &key.leaves()?].concat();
        let is_present = Term::symbol(&format!("{name}?has"), Sort::Bool, &keys);
        let item = self.symbolic_value(item, &format!("{name}[]"), &keys)?;
        Ok(Value::Table(kind, Table::from_row(Row { key, is_present, item })))
    }
}
