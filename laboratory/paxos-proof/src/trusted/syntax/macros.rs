//! Reads the supported macros: assertions, panics and `matches!`.

use quote::ToTokens as _;
use syn::Token;
use syn::parse::ParseStream;
use syn::punctuated::Punctuated;
use syn::visit::Visit as _;

use super::checks::{check_syntax, compact_text, contains_any_token};
use super::{Arm, Comparison, Expr, ExprKind, Pattern, Reader};
use crate::trusted::stop::Outcome;

impl Reader {
    pub(super) fn read_macro(&self, call: &syn::Macro) -> Outcome<ExprKind> {
        let name = compact_text(&call.path);
        let comparison = match name.strip_prefix("debug_").unwrap_or(&name) {
            "matches" => return self.read_matches(call),
            "panic" | "unreachable" => return self.read_macro_operands(call).map(|[]| ExprKind::Panic),
            "assert" => return self.read_macro_operands(call).map(|[condition]| ExprKind::Assert(condition)),
            "assert_eq" => Comparison::Equal,
            "assert_ne" => Comparison::NotEqual,
            _ => return self.reject(call),
        };

        let [left, right] = self.read_macro_operands(call)?;
        Ok(ExprKind::Assert(self.expr_at(ExprKind::Compare(left, comparison, right), call)))
    }

    /// Reads the `COUNT` arguments that precede the panic message. Rust evaluates the message only when it is about to
    /// panic, so the message must not contain control flow that could skip the panic.
    fn read_macro_operands<const COUNT: usize>(&self, call: &syn::Macro) -> Outcome<[Expr; COUNT]> {
        let Ok(arguments) = call.parse_body_with(Punctuated::<syn::Expr, Token![,]>::parse_terminated) else {
            return self.reject(call);
        };

        let mut operands = Vec::new();
        for (index, argument) in arguments.iter().enumerate() {
            if index < COUNT {
                check_syntax(self.file, |checker| checker.visit_expr(argument))?;
                operands.push(self.read_expr(argument)?);
            } else if contains_any_token(argument.to_token_stream(), &["return", "break", "continue", "?"]) {
                return self.reject(argument);
            }
        }

        operands.try_into().or_else(|_| self.reject(call))
    }

    /// Desugars `matches!` to a `match` with two arms.
    fn read_matches(&self, call: &syn::Macro) -> Outcome<ExprKind> {
        let parse_arguments = |input: ParseStream<'_>| {
            let value: syn::Expr = input.parse()?;
            input.parse::<Token![,]>()?;
            let pattern = syn::Pat::parse_multi(input)?;
            let guard = input.parse::<Option<Token![if]>>()?.map(|_| input.parse::<syn::Expr>()).transpose()?;
            Ok((value, pattern, guard))
        };
        let Ok((value, pattern, guard)) = call.parse_body_with(parse_arguments) else { return self.reject(call) };

        check_syntax(self.file, |checker| {
            checker.visit_pat(&pattern);
            for expr in guard.iter().chain([&value]) {
                checker.visit_expr(expr);
            }
        })?;

        let guard = match guard {
            Some(guard) => self.read_conditions(&guard)?,
            None => Vec::new(),
        };
        let matching_arm =
            Arm { pattern: self.read_pattern(&pattern)?, guard, body: self.expr_at(ExprKind::Bool(true), call) };
        let fallback_arm =
            Arm { pattern: Pattern::Wildcard, guard: Vec::new(), body: self.expr_at(ExprKind::Bool(false), call) };
        Ok(ExprKind::Match(self.read_expr(&value)?, vec![matching_arm, fallback_arm]))
    }
}
