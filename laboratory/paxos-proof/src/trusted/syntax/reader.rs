//! Turns the tree of `syn` into that of the prover. One unknown construct refuses its whole function, because an item
//! at the end of a block already applies at its beginning.

use std::rc::Rc;

use quote::ToTokens;
use syn::parse::ParseStream;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::visit::Visit as _;
use syn::{BinOp, Token, UnOp};

use super::spelling::{check_spelling, text_of};
use super::{Arm, Code, Comparison, Expr, Item, Kind, Name, Parameter, Pattern, Statement, Type};
use crate::trusted::protocol::Protocol;
use crate::trusted::stop::{Line, Outcome, Stop};

#[derive(Clone)]
pub(crate) struct Reader {
    pub(crate) protocol: &'static Protocol,
    pub(crate) file: &'static str,
    /// The meaning of `Self`.
    pub(crate) owner: Option<Name>,
    pub(crate) function: Name,
}

impl Reader {
    pub(crate) fn function(&self, signature: &syn::Signature, block: &syn::Block) -> Outcome<Code> {
        if signature.asyncness.is_some() {
            return self.refuse(signature);
        }
        self.generics(&signature.generics)?;
        if let syn::ReturnType::Type(_, result) = &signature.output {
            self.declared(result)?;
        }
        let parameter = |input: &syn::FnArg| match input {
            syn::FnArg::Receiver(receiver) if receiver.colon_token.is_none() => {
                let is_mutable = receiver.reference.is_none() && receiver.mutability.is_some();
                Ok(Parameter { pattern: Pattern::Variable { name: "self".into(), is_mutable }, declared: None })
            }
            syn::FnArg::Receiver(receiver) => self.refuse(receiver),
            syn::FnArg::Typed(typed) => self.parameter(&syn::Pat::Type(typed.clone())),
        };
        let parameters = signature.inputs.iter().map(parameter).collect::<Outcome<_>>()?;
        Ok(Code { parameters, body: self.block(block)? })
    }

    /// A parameter with another name than `V` could hide a known type. Another bound than `Value` could bring in methods.
    pub(crate) fn generics(&self, generics: &syn::Generics) -> Outcome<()> {
        if let Some(clause) = &generics.where_clause {
            return self.refuse(clause);
        }
        let is_known = |parameter: &syn::GenericParam| matches!(text_of(parameter).as_str(), "V" | "V:Value");
        if generics.params.iter().all(is_known) { Ok(()) } else { self.refuse(generics) }
    }

    pub(crate) fn knows_type(&self, name: &str) -> bool {
        self.protocol.has_type(name) || OTHER_TYPES.contains(&name)
    }

    /// The interpreter infers no types. So no type may be named that would give `collect` or a number another meaning.
    pub(crate) fn declared(&self, declared: &syn::Type) -> Outcome<Type> {
        match declared {
            syn::Type::Reference(reference) => self.declared(&reference.elem).map(|_| Type::Reference),
            syn::Type::Tuple(tuple) => {
                Ok(Type::Tuple(tuple.elems.iter().map(|part| self.declared(part)).collect::<Outcome<_>>()?))
            }
            syn::Type::Path(syn::TypePath { qself: None, path }) if path.segments.len() == 1 => {
                let name = self.name(&path.segments[0].ident);
                if !self.knows_type(&name) {
                    return self.refuse(declared);
                }
                let argument = |argument: &syn::GenericArgument| match argument {
                    syn::GenericArgument::Type(argument) => self.declared(argument),
                    other => self.refuse(other),
                };
                let arguments = match &path.segments[0].arguments {
                    syn::PathArguments::None => Vec::new(),
                    syn::PathArguments::AngleBracketed(list) => {
                        list.args.iter().map(argument).collect::<Outcome<_>>()?
                    }
                    syn::PathArguments::Parenthesized(_) => return self.refuse(declared),
                };
                Ok(Type::Named(name, arguments))
            }
            _ => self.refuse(declared),
        }
    }

    pub(crate) fn expr(&self, expr: &syn::Expr) -> Outcome<Expr> {
        use syn::Expr as E;
        let kind = match expr {
            E::Paren(inner) => return self.expr(&inner.expr),
            E::Block(inner) if inner.label.is_none() => return self.block(&inner.block),
            E::Lit(literal) => self.literal(&literal.lit)?,
            E::Path(path) if path.qself.is_none() => Kind::Item(self.item(&path.path)?),
            E::Field(field) => Kind::Field(self.expr(&field.base)?, text_of(&field.member).into()),
            E::Unary(unary) if matches!(unary.op, UnOp::Deref(_)) => Kind::Deref(self.expr(&unary.expr)?),
            E::Unary(unary) if matches!(unary.op, UnOp::Not(_)) => Kind::Not(self.expr(&unary.expr)?),
            E::Reference(borrow) if borrow.mutability.is_some() => Kind::BorrowMut(self.expr(&borrow.expr)?),
            E::Reference(borrow) => Kind::Borrow(self.expr(&borrow.expr)?),
            E::Tuple(tuple) => Kind::Tuple(self.list(&tuple.elems)?),
            E::Struct(literal) if literal.qself.is_none() && literal.dot2_token.is_none() => {
                let field = |field: &syn::FieldValue| Ok((text_of(&field.member).into(), self.expr(&field.expr)?));
                Kind::Struct(self.item(&literal.path)?, literal.fields.iter().map(field).collect::<Outcome<_>>()?)
            }
            E::Range(syn::ExprRange { start: Some(start), limits: syn::RangeLimits::HalfOpen(_), end, .. }) => {
                Kind::Range(self.expr(start)?, end.as_ref().map(|end| self.expr(end)).transpose()?)
            }
            E::Binary(binary) => self.binary(binary)?,
            E::Call(call) => match &*call.func {
                E::Path(path) if path.qself.is_none() => Kind::Call(self.item(&path.path)?, self.list(&call.args)?),
                other => return self.refuse(other),
            },
            E::MethodCall(call) if call.turbofish.is_none() => {
                Kind::Method(self.expr(&call.receiver)?, self.name(&call.method), self.list(&call.args)?)
            }
            E::Closure(closure) => self.closure(closure)?,
            E::Assign(assign) => Kind::Assign(self.expr(&assign.left)?, self.expr(&assign.right)?),
            E::Infer(_) => Kind::Nowhere,
            E::If(choice) => {
                let (pattern, value) = self.condition(&choice.cond)?;
                let otherwise = self.or_unit(choice.else_branch.as_ref().map(|(_, branch)| &**branch), expr)?;
                let first = Arm { pattern, guard: None, body: self.block(&choice.then_branch)? };
                Kind::Match(value, vec![first, Arm { pattern: Pattern::Anything, guard: None, body: otherwise }])
            }
            E::Match(choice) => Kind::Match(
                self.expr(&choice.expr)?,
                choice.arms.iter().map(|it| self.arm(it)).collect::<Outcome<_>>()?,
            ),
            E::While(repeat) => {
                let (pattern, value) = self.condition(&repeat.cond)?;
                Kind::While { pattern, value, body: self.block(&repeat.body)? }
            }
            E::ForLoop(repeat) => {
                let pattern = self.pattern(&repeat.pat)?;
                Kind::For { pattern, items: self.expr(&repeat.expr)?, body: self.block(&repeat.body)? }
            }
            E::Return(leave) => Kind::Return(self.or_unit(leave.expr.as_deref(), expr)?),
            E::Macro(call) => self.invocation(&call.mac)?,
            _ => return self.refuse(expr),
        };
        Ok(self.located(kind, expr))
    }

    pub(crate) fn line(&self, tokens: &dyn ToTokens) -> Line {
        Line { file: self.file, number: tokens.span().start().line, function: self.function.clone() }
    }

    pub(crate) fn refuse<T>(&self, tokens: &dyn ToTokens) -> Outcome<T> {
        let text = tokens.span().source_text().unwrap_or_else(|| text_of(tokens));
        let is_code = |line: &&str| !line.starts_with("//") && !line.starts_with("#[");
        let what = format!("`{}`", text.lines().map(str::trim).find(is_code).unwrap_or(&text));
        Err(Stop::Unknown { what, line: Some(self.line(tokens)) })
    }

    fn located(&self, kind: Kind, tokens: &dyn ToTokens) -> Expr {
        Expr { line: self.line(tokens), kind: Box::new(kind) }
    }

    fn or_unit(&self, expr: Option<&syn::Expr>, outer: &syn::Expr) -> Outcome<Expr> {
        expr.map_or_else(|| Ok(self.located(Kind::Tuple(Vec::new()), outer)), |expr| self.expr(expr))
    }

    fn list(&self, list: &Punctuated<syn::Expr, Token![,]>) -> Outcome<Vec<Expr>> {
        list.iter().map(|expr| self.expr(expr)).collect()
    }

    fn name(&self, name: &syn::Ident) -> Name {
        self.owner.clone().filter(|_| name == "Self").unwrap_or_else(|| name.to_string().into())
    }

    fn item(&self, path: &syn::Path) -> Outcome<Item> {
        let is_plain = path.leading_colon.is_none() && path.segments.iter().all(|part| part.arguments.is_none());
        let names: Vec<Name> = path.segments.iter().map(|part| self.name(&part.ident)).collect();
        match names.as_slice() {
            [name] if is_plain => {
                Ok(Item { owner: matches!(&**name, "Some" | "None").then(|| "Option".into()), name: name.clone() })
            }
            [owner, name] if is_plain => Ok(Item { owner: Some(owner.clone()), name: name.clone() }),
            _ => self.refuse(path),
        }
    }

    fn literal(&self, literal: &syn::Lit) -> Outcome<Kind> {
        match literal {
            syn::Lit::Bool(truth) => Ok(Kind::Bool(truth.value)),
            // The type of a number is unknown, so it must fit the smallest one.
            syn::Lit::Int(number) if number.suffix().is_empty() && number.base10_parse::<i8>().is_ok() => {
                number.base10_parse().map(Kind::Number).or_else(|_| self.refuse(literal))
            }
            syn::Lit::Str(_) => Ok(Kind::Text),
            _ => self.refuse(literal),
        }
    }

    fn binary(&self, binary: &syn::ExprBinary) -> Outcome<Kind> {
        let left = self.expr(&binary.left)?;
        let right = self.expr(&binary.right)?;
        Ok(match binary.op {
            BinOp::And(_) => Kind::And(left, right),
            BinOp::Or(_) => Kind::Or(left, right),
            BinOp::Eq(_) => Kind::Compare(left, Comparison::Equal, right),
            BinOp::Ne(_) => Kind::Compare(left, Comparison::Unequal, right),
            BinOp::Lt(_) => Kind::Compare(left, Comparison::Less, right),
            BinOp::Le(_) => Kind::Compare(left, Comparison::AtMost, right),
            BinOp::Gt(_) => Kind::Compare(left, Comparison::Greater, right),
            BinOp::Ge(_) => Kind::Compare(left, Comparison::AtLeast, right),
            _ => return self.refuse(binary),
        })
    }

    /// A closure with `move` would change copies of its variables.
    fn closure(&self, closure: &syn::ExprClosure) -> Outcome<Kind> {
        let has_result = matches!(closure.output, syn::ReturnType::Type(..));
        if closure.capture.is_some() || closure.asyncness.is_some() || has_result {
            return self.refuse(closure);
        }
        let parameters = closure.inputs.iter().map(|input| self.parameter(input)).collect::<Outcome<_>>()?;
        Ok(Kind::Closure(Rc::new(Code { parameters, body: self.expr(&closure.body)? })))
    }

    fn condition(&self, condition: &syn::Expr) -> Outcome<(Pattern, Expr)> {
        match condition {
            syn::Expr::Let(test) => Ok((self.pattern(&test.pat)?, self.expr(&test.expr)?)),
            other => Ok((Pattern::Bool(true), self.expr(other)?)),
        }
    }

    fn arm(&self, arm: &syn::Arm) -> Outcome<Arm> {
        let guard = arm.guard.as_ref().map(|(_, guard)| self.expr(guard)).transpose()?;
        Ok(Arm { pattern: self.pattern(&arm.pat)?, guard, body: self.expr(&arm.body)? })
    }

    fn block(&self, block: &syn::Block) -> Outcome<Expr> {
        let statement = |statement: &syn::Stmt| match statement {
            syn::Stmt::Local(syn::Local { pat, init: Some(init), .. }) => {
                let otherwise = init.diverge.as_ref().map(|(_, otherwise)| self.expr(otherwise)).transpose()?;
                Ok(Statement::Let { pattern: self.parameter(pat)?.pattern, value: self.expr(&init.expr)?, otherwise })
            }
            syn::Stmt::Expr(value, end) => {
                Ok(Statement::Expr { value: self.expr(value)?, has_semicolon: end.is_some() })
            }
            syn::Stmt::Macro(call) => {
                let value = self.located(self.invocation(&call.mac)?, call);
                Ok(Statement::Expr { value, has_semicolon: call.semi_token.is_some() })
            }
            syn::Stmt::Local(_) | syn::Stmt::Item(_) => self.refuse(statement),
        };
        Ok(self.located(Kind::Block(block.stmts.iter().map(statement).collect::<Outcome<_>>()?), block))
    }

    /// The message of an assertion is left out: it is only computed in a panic, and the proof excludes these.
    fn invocation(&self, call: &syn::Macro) -> Outcome<Kind> {
        if call.path.is_ident("assert") || call.path.is_ident("debug_assert") {
            let arguments = call.parse_body_with(Punctuated::<syn::Expr, Token![,]>::parse_terminated);
            let Some(condition) = arguments.iter().flatten().next() else { return self.refuse(call) };
            check_spelling(self.file, |check| check.visit_expr(condition))?;
            return Ok(Kind::Assert(self.expr(condition)?));
        }
        let parts = |input: ParseStream<'_>| {
            let value: syn::Expr = input.parse()?;
            input.parse::<Token![,]>()?;
            let pattern = syn::Pat::parse_multi(input)?;
            let guard = input.parse::<Option<Token![if]>>()?.map(|_| input.parse::<syn::Expr>()).transpose()?;
            Ok((value, pattern, guard))
        };
        let parsed = call.parse_body_with(parts).ok().filter(|_| call.path.is_ident("matches"));
        let Some((value, pattern, guard)) = parsed else { return self.refuse(call) };
        check_spelling(self.file, |check| {
            check.visit_pat(&pattern);
            guard.iter().chain([&value]).for_each(|expr| check.visit_expr(expr));
        })?;
        let guard = guard.map(|guard| self.expr(&guard)).transpose()?;
        let yes = Arm { pattern: self.pattern(&pattern)?, guard, body: self.located(Kind::Bool(true), call) };
        let no = Arm { pattern: Pattern::Anything, guard: None, body: self.located(Kind::Bool(false), call) };
        Ok(Kind::Match(self.expr(&value)?, vec![yes, no]))
    }

    fn parameter(&self, pattern: &syn::Pat) -> Outcome<Parameter> {
        match pattern {
            syn::Pat::Type(typed) => {
                Ok(Parameter { pattern: self.pattern(&typed.pat)?, declared: Some(self.declared(&typed.ty)?) })
            }
            _ => Ok(Parameter { pattern: self.pattern(pattern)?, declared: None }),
        }
    }

    fn pattern(&self, pattern: &syn::Pat) -> Outcome<Pattern> {
        use syn::Pat as P;
        Ok(match pattern {
            P::Paren(inner) => self.pattern(&inner.pat)?,
            P::Wild(_) => Pattern::Anything,
            P::Lit(syn::ExprLit { lit: syn::Lit::Bool(truth), .. }) => Pattern::Bool(truth.value),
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

/// The types of the library, the parameters of `Event`, and the `Node` of the invariants.
const OTHER_TYPES: &[&str] =
    &["BTreeMap", "Effects", "EventOf", "NodeSet", "Option", "Quorums", "Vec", "M", "T", "Q", "Node"];
