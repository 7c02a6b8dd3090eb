//! Converts `syn` patterns, including function parameters, to the prover's syntax tree.

use syn::Token;
use syn::punctuated::Punctuated;

use super::checks::compact_text;
use super::{Name, Parameter, Pattern, Reader};
use crate::trusted::stop::Outcome;

impl Reader {
    pub(super) fn read_parameter(&self, pattern: &syn::Pat) -> Outcome<Parameter> {
        match pattern {
            syn::Pat::Type(typed) => {
                Ok(Parameter { pattern: self.read_pattern(&typed.pat)?, ty: Some(self.read_type(&typed.ty)?) })
            }
            _ => Ok(Parameter { pattern: self.read_pattern(pattern)?, ty: None }),
        }
    }

    pub(super) fn read_pattern(&self, pattern: &syn::Pat) -> Outcome<Pattern> {
        use syn::Pat;

        Ok(match pattern {
            Pat::Paren(inner) => self.read_pattern(&inner.pat)?,
            Pat::Wild(_) => Pattern::Wildcard,
            Pat::Lit(syn::ExprLit { lit: syn::Lit::Bool(boolean), .. }) => Pattern::Bool(boolean.value),
            Pat::Lit(syn::ExprLit { lit: syn::Lit::Int(number), .. }) => Pattern::Number(self.read_number(number)?),
            Pat::Ident(none) if compact_text(none) == "None" => {
                Pattern::Fields(Some(self.read_path(&none.ident.clone().into())?), Vec::new())
            }
            // A capitalised name could be an imported constant instead of a variable.
            Pat::Ident(variable)
                if variable.subpat.is_none() && !compact_text(&variable.ident).starts_with(char::is_uppercase) =>
            {
                let is_mutable = variable.mutability.is_some();
                let binding = Pattern::Variable { name: self.resolve_name(&variable.ident), is_mutable };
                match variable.by_ref {
                    None => binding,
                    Some(_) if is_mutable => return self.reject(pattern),
                    Some(_) => Pattern::SharedRef(Box::new(binding)),
                }
            }
            Pat::Reference(inner) if inner.mutability.is_none() => {
                Pattern::SharedRef(Box::new(self.read_pattern(&inner.pat)?))
            }
            Pat::Or(or_pattern) => {
                let alternatives = or_pattern.cases.iter().map(|alternative| self.read_pattern(alternative));
                Pattern::Or(alternatives.collect::<Outcome<_>>()?)
            }
            Pat::Path(path) if path.qself.is_none() => Pattern::Fields(Some(self.read_path(&path.path)?), Vec::new()),
            Pat::Tuple(tuple) => Pattern::Fields(None, self.read_positional_fields(&tuple.elems)?),
            Pat::TupleStruct(tuple) if tuple.qself.is_none() => {
                Pattern::Fields(Some(self.read_path(&tuple.path)?), self.read_positional_fields(&tuple.elems)?)
            }
            Pat::Struct(structure) if structure.qself.is_none() => {
                let read_field =
                    |field: &syn::FieldPat| Ok((compact_text(&field.member).into(), self.read_pattern(&field.pat)?));
                let item = self.read_path(&structure.path)?;
                let fields = structure.fields.iter().map(read_field).collect::<Outcome<_>>()?;
                Pattern::Fields(Some(item), fields)
            }
            _ => return self.reject(pattern),
        })
    }

    /// Reads the fields of a tuple pattern. `..` is supported only at the end, where it doesn't shift the other fields'
    /// indices.
    fn read_positional_fields(&self, patterns: &Punctuated<syn::Pat, Token![,]>) -> Outcome<Vec<(Name, Pattern)>> {
        let ends_with_rest = matches!(patterns.last(), Some(syn::Pat::Rest(_)));
        let count = patterns.len() - usize::from(ends_with_rest);

        let read_field =
            |(index, pattern): (usize, &syn::Pat)| Ok((index.to_string().into(), self.read_pattern(pattern)?));
        patterns.iter().take(count).enumerate().map(read_field).collect()
    }
}
