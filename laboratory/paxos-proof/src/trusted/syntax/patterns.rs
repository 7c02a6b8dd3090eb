//! Reads patterns.

use syn::Token;
use syn::punctuated::Punctuated;

use super::spelling::text_of;
use super::{Name, Parameter, Pattern, Reader};
use crate::trusted::stop::Outcome;

impl Reader {
    pub(super) fn parameter(&self, pattern: &syn::Pat) -> Outcome<Parameter> {
        match pattern {
            syn::Pat::Type(typed) => {
                Ok(Parameter { pattern: self.pattern(&typed.pat)?, declared: Some(self.declared(&typed.ty)?) })
            }
            _ => Ok(Parameter { pattern: self.pattern(pattern)?, declared: None }),
        }
    }

    pub(super) fn pattern(&self, pattern: &syn::Pat) -> Outcome<Pattern> {
        use syn::Pat as P;
        Ok(match pattern {
            P::Paren(inner) => self.pattern(&inner.pat)?,
            P::Wild(_) => Pattern::Anything,
            P::Lit(syn::ExprLit { lit: syn::Lit::Bool(truth), .. }) => Pattern::Bool(truth.value),
            P::Lit(syn::ExprLit { lit: syn::Lit::Int(number), .. }) => Pattern::Number(self.number(number)?),
            P::Ident(none) if text_of(none) == "None" => {
                Pattern::Fields(Some(self.item(&none.ident.clone().into())?), Vec::new())
            }
            // A name with a capital letter could be an imported constant.
            P::Ident(variable)
                if variable.subpat.is_none() && !text_of(&variable.ident).starts_with(char::is_uppercase) =>
            {
                let is_mutable = variable.mutability.is_some();
                let binding = Pattern::Variable { name: self.name(&variable.ident), is_mutable };
                match variable.by_ref {
                    None => binding,
                    Some(_) if is_mutable => return self.refuse(pattern),
                    Some(_) => Pattern::Shared(Box::new(binding)),
                }
            }
            P::Reference(inner) if inner.mutability.is_none() => Pattern::Shared(Box::new(self.pattern(&inner.pat)?)),
            P::Or(list) => Pattern::Or(list.cases.iter().map(|case| self.pattern(case)).collect::<Outcome<_>>()?),
            P::Path(path) if path.qself.is_none() => Pattern::Fields(Some(self.item(&path.path)?), Vec::new()),
            P::Tuple(tuple) => Pattern::Fields(None, self.numbered(&tuple.elems)?),
            P::TupleStruct(tuple) if tuple.qself.is_none() => {
                Pattern::Fields(Some(self.item(&tuple.path)?), self.numbered(&tuple.elems)?)
            }
            P::Struct(named) if named.qself.is_none() => {
                let field = |field: &syn::FieldPat| Ok((text_of(&field.member).into(), self.pattern(&field.pat)?));
                Pattern::Fields(Some(self.item(&named.path)?), named.fields.iter().map(field).collect::<Outcome<_>>()?)
            }
            _ => return self.refuse(pattern),
        })
    }

    /// `..` is known only at the end, where it does not change the numbers of the others.
    fn numbered(&self, list: &Punctuated<syn::Pat, Token![,]>) -> Outcome<Vec<(Name, Pattern)>> {
        let count = list.len() - usize::from(matches!(list.last(), Some(syn::Pat::Rest(_))));
        let field = |(index, pattern): (usize, &syn::Pat)| Ok((index.to_string().into(), self.pattern(pattern)?));
        list.iter().take(count).enumerate().map(field).collect()
    }
}
