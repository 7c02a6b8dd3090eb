//! The types and functions of the files of a protocol.

mod items;

use std::collections::BTreeMap;
use std::rc::Rc;

use super::protocol::Protocol;
use super::stop::{Outcome, unknown};
use super::syntax::{Code, Item, Name, Pattern, Type};
use super::term::{Sort, Term};
use super::value::{Collection, Fields, Row, Table, Value, Variant};

/// The text of each file, by its path.
pub(crate) type Texts = BTreeMap<&'static str, String>;

pub(crate) struct Program {
    pub(crate) protocol: &'static Protocol,
    types: BTreeMap<Name, Definition>,
    /// By `name` or `Owner::name`.
    functions: BTreeMap<String, Function>,
    /// In the order of their files.
    pub(crate) statements: Vec<Statement>,
}

pub(crate) struct Function {
    pub(crate) form: Form,
    /// Unknown Rust is an error only when the function is called.
    pub(crate) code: Outcome<Rc<Code>>,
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
    /// The function during whose loop this invariant of a node need not hold.
    pub(crate) not_during: Option<Name>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// Whether something has ever happened.
    History,
    /// A formula that must follow from the invariants of the messages.
    Claim,
    OfMessages,
    OfNode,
}

enum Definition {
    Struct(Declared),
    Enum(Vec<(Name, Declared)>),
    Alias(Type),
}

/// The fields of a struct or a variant.
type Declared = Vec<(Name, Type)>;

impl Program {
    pub(crate) fn read(protocol: &'static Protocol, texts: &Texts) -> Outcome<Self> {
        let mut program = Self { protocol, types: BTreeMap::new(), functions: BTreeMap::new(), statements: Vec::new() };
        for file in protocol.files {
            program.add_file(file, &texts[file.path])?;
        }
        Ok(program)
    }

    pub(crate) fn function(&self, name: &str) -> Option<&Function> {
        self.functions.get(name)
    }

    /// The names of the fields, if the item is a struct or a variant.
    pub(crate) fn fields(&self, item: &Item) -> Option<Vec<Name>> {
        let declared = match (item.owner.as_deref(), &*item.name) {
            (Some("Option"), "Some") => return Some(vec!["0".into()]),
            (Some("Option"), "None") => return Some(Vec::new()),
            (owner, name) => match (owner, self.types.get(owner.unwrap_or(name))?) {
                (None, Definition::Struct(fields)) => fields,
                (Some(_), Definition::Enum(variants)) => &variants.iter().find(|(it, _)| &**it == name)?.1,
                _ => return None,
            },
        };
        Some(declared.iter().map(|(name, _)| name.clone()).collect())
    }

    /// New variables for the parameters of a quantifier or of a history.
    pub(crate) fn variables(&self, code: &Code) -> Outcome<Vec<Value>> {
        let mut variables = Vec::new();
        for parameter in &code.parameters {
            let (Pattern::Variable { name, .. }, Some(declared)) = (&parameter.pattern, &parameter.declared) else {
                return unknown("a variable without a name or a type");
            };
            variables.push(self.any_value(declared, name, &[])?.variables_like(name)?);
        }
        Ok(variables)
    }

    /// Any value of a type. The names of its symbols begin with `name`.
    pub(crate) fn any(&self, type_name: &str, name: &str) -> Outcome<Value> {
        self.any_value(&Type::Named(type_name.into(), Vec::new()), name, &[])
    }

    /// Inside maps, each leaf is a function of their `keys`.
    fn any_value(&self, declared: &Type, name: &str, keys: &[Term]) -> Outcome<Value> {
        let (type_name, arguments) = match declared {
            Type::Named(type_name, arguments) => (type_name, arguments.as_slice()),
            Type::Tuple(parts) => {
                let parts: Declared =
                    parts.iter().enumerate().map(|(at, it)| (at.to_string().into(), it.clone())).collect();
                return Ok(Value::Struct("".into(), self.any_fields(&parts, name, keys)?));
            }
            Type::Reference => return unknown(format!("the reference in `{name}`")),
        };
        match (&**type_name, arguments) {
            ("Option", [content]) => {
                let is_some = Term::symbol(&format!("{name}?Some"), Sort::Bool, keys);
                return Ok(Value::some_if(is_some, self.any_value(content, &format!("{name}.Some"), keys)?));
            }
            ("NodeSet", []) => {
                let node = Type::Named("NodeId".into(), Vec::new());
                return self.any_table(Collection::Set, &node, &Type::Tuple(Vec::new()), name, keys);
            }
            ("BTreeMap", [key, item]) => return self.any_table(Collection::Map, key, item, name, keys),
            // All nodes have the same quorums, and the code cannot make others.
            ("Quorums", []) => return Ok(Value::with_fields("Quorums", Vec::new())),
            ("M", []) => return self.any_value(&Type::Named("Message".into(), Vec::new()), name, keys),
            ("T", []) => return self.any_value(&Type::Named("Timer".into(), Vec::new()), name, keys),
            ("Q", []) => return self.any_value(&Type::Named("Request".into(), Vec::new()), name, keys),
            _ => {}
        }
        // The definitions speak of `V`, so each argument must be a value too.
        if !arguments.iter().all(|it| self.is_value(it)) {
            return unknown(format!("the arguments of the type `{type_name}`"));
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
