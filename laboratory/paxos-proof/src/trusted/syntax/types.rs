//! Reads types and generic parameters.
//!
//! The interpreter doesn't infer types, so the source must not name any type or bound that could change the meaning of
//! `collect`, a number or a method call.

use super::checks::compact_text;
use super::{Reader, Type};
use crate::trusted::stop::Outcome;

impl Reader {
    /// Accepts only lifetimes and the type parameter `V`. Any other parameter could shadow a known type, and any bound
    /// other than `Value` could bring new methods into scope.
    pub(crate) fn check_generics(&self, generics: &syn::Generics) -> Outcome<()> {
        let is_lifetime_bound = |bound: &syn::TypeParamBound| matches!(bound, syn::TypeParamBound::Lifetime(_));
        for predicate in generics.where_clause.iter().flat_map(|clause| &clause.predicates) {
            match predicate {
                syn::WherePredicate::Type(clause) if clause.bounds.iter().all(is_lifetime_bound) => {}
                _ => return self.reject(predicate),
            }
        }

        for parameter in &generics.params {
            let is_lifetime = matches!(parameter, syn::GenericParam::Lifetime(_));
            if !is_lifetime && !matches!(compact_text(parameter).as_str(), "V" | "V:Value") {
                return self.reject(generics);
            }
        }
        Ok(())
    }

    pub(crate) fn knows_type(&self, name: &str) -> bool {
        self.protocol.has_type(name) || BUILT_IN_TYPES.contains(&name)
    }

    pub(crate) fn read_type(&self, ty: &syn::Type) -> Outcome<Type> {
        match ty {
            syn::Type::Reference(reference) => {
                let target = Box::new(self.read_type(&reference.elem)?);
                Ok(if reference.mutability.is_some() { Type::MutableRef(target) } else { Type::SharedRef(target) })
            }
            syn::Type::Tuple(tuple) => {
                Ok(Type::Tuple(tuple.elems.iter().map(|element| self.read_type(element)).collect::<Outcome<_>>()?))
            }
            syn::Type::Path(syn::TypePath { qself: None, path, .. }) if path.segments.len() == 1 => {
                let name = self.resolve_name(&path.segments[0].ident);
                if !self.knows_type(&name) {
                    return self.reject(ty);
                }
                Ok(Type::Named(name, self.read_type_arguments(&path.segments[0].arguments)?))
            }
            syn::Type::ImplTrait(impl_trait) => {
                for bound in &impl_trait.bounds {
                    self.check_bound(bound)?;
                }
                Ok(Type::Impl)
            }
            _ => self.reject(ty),
        }
    }

    /// Reads the types in `<A, Item = B>` or `(A) -> B`.
    pub(super) fn read_type_arguments(&self, arguments: &syn::PathArguments) -> Outcome<Vec<Type>> {
        let read_argument = |argument: &syn::GenericArgument| match argument {
            syn::GenericArgument::Type(argument) => self.read_type(argument),
            syn::GenericArgument::AssocType(binding) => self.read_type(&binding.ty),
            other => self.reject(other),
        };

        match arguments {
            syn::PathArguments::None => Ok(Vec::new()),
            syn::PathArguments::AngleBracketed(list) => list.args.iter().map(read_argument).collect(),
            syn::PathArguments::Parenthesized(list) => {
                if let syn::ReturnType::Type(_, return_type) = &list.output {
                    self.read_type(return_type)?;
                }
                list.inputs.iter().map(|input| self.read_type(&input.ty)).collect()
            }
        }
    }

    fn check_bound(&self, bound: &syn::TypeParamBound) -> Outcome<()> {
        match bound {
            syn::TypeParamBound::Trait(syn::TraitBound { path, .. })
                if path.segments.len() == 1 && KNOWN_TRAITS.iter().any(|name| path.segments[0].ident == name) =>
            {
                self.read_type_arguments(&path.segments[0].arguments).map(|_| ())
            }
            _ => self.reject(bound),
        }
    }
}

/// The prelude traits whose methods the library describes.
const KNOWN_TRAITS: &[&str] = &["Fn", "FnMut", "FnOnce", "IntoIterator", "Iterator"];

/// The types that every proof knows: those that the library describes, the type parameters of `Event`, and the `Node`
/// type that the invariants use.
const BUILT_IN_TYPES: &[&str] = &[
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
