//! Reads types and generic parameters. The interpreter infers no types. So no type or bound may be named that would
//! give `collect`, a number or a method another meaning.

use super::spelling::text_of;
use super::{Reader, Type};
use crate::trusted::stop::Outcome;

impl Reader {
    /// A parameter with another name than `V` could hide a known type. Another bound than `Value` could bring in
    /// methods.
    pub(crate) fn generics(&self, generics: &syn::Generics) -> Outcome<()> {
        let is_lifetime = |bound: &syn::TypeParamBound| matches!(bound, syn::TypeParamBound::Lifetime(_));
        for predicate in generics.where_clause.iter().flat_map(|clause| &clause.predicates) {
            if !matches!(predicate, syn::WherePredicate::Type(predicate) if predicate.bounds.iter().all(is_lifetime)) {
                return self.refuse(predicate);
            }
        }
        for parameter in &generics.params {
            let is_lifetime = matches!(parameter, syn::GenericParam::Lifetime(_));
            if !is_lifetime && !matches!(text_of(parameter).as_str(), "V" | "V:Value") {
                return self.refuse(generics);
            }
        }
        Ok(())
    }

    pub(crate) fn knows_type(&self, name: &str) -> bool {
        self.protocol.has_type(name) || OTHER_TYPES.contains(&name)
    }

    pub(crate) fn declared(&self, declared: &syn::Type) -> Outcome<Type> {
        match declared {
            syn::Type::Reference(reference) => {
                let target = Box::new(self.declared(&reference.elem)?);
                Ok(if reference.mutability.is_some() { Type::Mutable(target) } else { Type::Shared(target) })
            }
            syn::Type::Tuple(tuple) => {
                Ok(Type::Tuple(tuple.elems.iter().map(|part| self.declared(part)).collect::<Outcome<_>>()?))
            }
            syn::Type::Path(syn::TypePath { qself: None, path }) if path.segments.len() == 1 => {
                let name = self.name(&path.segments[0].ident);
                if !self.knows_type(&name) {
                    return self.refuse(declared);
                }
                Ok(Type::Named(name, self.arguments(&path.segments[0].arguments)?))
            }
            syn::Type::ImplTrait(bounds) => {
                bounds.bounds.iter().try_for_each(|bound| self.bound(bound)).map(|()| Type::Impl)
            }
            _ => self.refuse(declared),
        }
    }

    /// The types in `<A, Item = B>` or in `(A) -> B`.
    pub(super) fn arguments(&self, arguments: &syn::PathArguments) -> Outcome<Vec<Type>> {
        let argument = |argument: &syn::GenericArgument| match argument {
            syn::GenericArgument::Type(argument) => self.declared(argument),
            syn::GenericArgument::AssocType(item) => self.declared(&item.ty),
            other => self.refuse(other),
        };
        match arguments {
            syn::PathArguments::None => Ok(Vec::new()),
            syn::PathArguments::AngleBracketed(list) => list.args.iter().map(argument).collect(),
            syn::PathArguments::Parenthesized(list) => {
                if let syn::ReturnType::Type(_, result) = &list.output {
                    self.declared(result)?;
                }
                list.inputs.iter().map(|input| self.declared(input)).collect()
            }
        }
    }

    fn bound(&self, bound: &syn::TypeParamBound) -> Outcome<()> {
        match bound {
            syn::TypeParamBound::Trait(syn::TraitBound { path, .. })
                if path.segments.len() == 1 && TRAITS.iter().any(|name| path.segments[0].ident == name) =>
            {
                self.arguments(&path.segments[0].arguments).map(|_| ())
            }
            _ => self.refuse(bound),
        }
    }
}

/// The traits of the prelude whose methods the library describes.
const TRAITS: &[&str] = &["Fn", "FnMut", "FnOnce", "IntoIterator", "Iterator"];

/// The types of the library, the parameters of `Event`, and the `Node` of the invariants.
const OTHER_TYPES: &[&str] = &[
    "BTreeMap",
    "Effects",
    "EventOf",
    "NodeSet",
    "Option",
    "Quorums",
    "Range",
    "SharedSlots",
    "Slots",
    "Vec",
    "M",
    "T",
    "Q",
    "Node",
];
