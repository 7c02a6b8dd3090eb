//! Reads the assertions and `matches!`.

use quote::ToTokens as _;
use syn::Token;
use syn::parse::ParseStream;
use syn::punctuated::Punctuated;
use syn::visit::Visit as _;

use super::spelling::{check_spelling, has_word, text_of};
use super::{Arm, Comparison, Expr, Kind, Pattern, Reader};
use crate::trusted::stop::Outcome;

impl Reader {
    pub(super) fn invocation(&self, call: &syn::Macro) -> Outcome<Kind> {
        let name = text_of(&call.path);
        let comparison = match name.strip_prefix("debug_").unwrap_or(&name) {
            "matches" => return self.matches(call),
            "panic" | "unreachable" => return self.operands(call).map(|[]| Kind::Panic),
            "assert" => return self.operands(call).map(|[condition]| Kind::Assert(condition)),
            "assert_eq" => Comparison::Equal,
            "assert_ne" => Comparison::Unequal,
            _ => return self.refuse(call),
        };
        let [left, right] = self.operands(call)?;
        Ok(Kind::Assert(self.located(Kind::Compare(left, comparison, right), call)))
    }

    /// The arguments before the message. Rust computes the message only for a panic, so it must not leave in another
    /// way.
    fn operands<const COUNT: usize>(&self, call: &syn::Macro) -> Outcome<[Expr; COUNT]> {
        let Ok(arguments) = call.parse_body_with(Punctuated::<syn::Expr, Token![,]>::parse_terminated) else {
            return self.refuse(call);
        };
        let mut operands = Vec::new();
        for (index, argument) in arguments.iter().enumerate() {
            if index < COUNT {
                check_spelling(self.file, |check| check.visit_expr(argument))?;
                operands.push(self.expr(argument)?);
            } else if has_word(argument.to_token_stream(), &["return", "break", "continue", "?"]) {
                return self.refuse(argument);
            }
        }
        operands.try_into().or_else(|_| self.refuse(call))
    }

    fn matches(&self, call: &syn::Macro) -> Outcome<Kind> {
        let parts = |input: ParseStream<'_>| {
            let value: syn::Expr = input.parse()?;
            input.parse::<Token![,]>()?;
            let pattern = syn::Pat::parse_multi(input)?;
            let guard = input.parse::<Option<Token![if]>>()?.map(|_| input.parse::<syn::Expr>()).transpose()?;
            Ok((value, pattern, guard))
        };
        let Ok((value, pattern, guard)) = call.parse_body_with(parts) else { return self.refuse(call) };
        check_spelling(self.file, |check| {
            check.visit_pat(&pattern);
            guard.iter().chain([&value]).for_each(|expr| check.visit_expr(expr));
        })?;
        let guard = guard.map_or_else(|| Ok(Vec::new()), |guard| self.tests(&guard))?;
        let yes = Arm { pattern: self.pattern(&pattern)?, guard, body: self.located(Kind::Bool(true), call) };
        let no = Arm { pattern: Pattern::Anything, guard: Vec::new(), body: self.located(Kind::Bool(false), call) };
        Ok(Kind::Match(self.expr(&value)?, vec![yes, no]))
    }
}
