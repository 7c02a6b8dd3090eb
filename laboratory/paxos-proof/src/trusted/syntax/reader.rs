//! Turns the tree of `syn` into that of the prover. One unknown construct refuses its whole function, because an item
//! at the end of a block already applies at its beginning.

use std::rc::Rc;

use quote::ToTokens;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::{BinOp, Token, UnOp};

use super::spelling::{text_of, words_of};
use super::{Arm, Code, Comparison, Expr, Item, Kind, Name, Parameter, Pattern, Statement, Test};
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
        Ok(Code { parameters: self.parameters(signature)?, body: self.block(block)?, mentions: Vec::new() })
    }

    pub(crate) fn parameters(&self, signature: &syn::Signature) -> Outcome<Vec<Parameter>> {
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
        signature.inputs.iter().map(parameter).collect()
    }

    pub(crate) fn expr(&self, expr: &syn::Expr) -> Outcome<Expr> {
        use syn::Expr as E;
        let kind = match expr {
            E::Call(_) | E::Struct(_) if let Some(name) = CONSTANTS.iter().find(|name| **name == text_of(expr)) => {
                Kind::Operator(name, Vec::new())
            }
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
            E::Array(array) => Kind::Array(self.list(&array.elems)?),
            E::Struct(literal) if literal.qself.is_none() => {
                let field = |field: &syn::FieldValue| Ok((text_of(&field.member).into(), self.expr(&field.expr)?));
                let fields = literal.fields.iter().map(field).collect::<Outcome<_>>()?;
                let base = literal.rest.as_ref().map(|base| self.expr(base)).transpose()?;
                Kind::Struct(self.item(&literal.path)?, fields, base)
            }
            E::Range(syn::ExprRange { start: Some(start), limits: syn::RangeLimits::HalfOpen(_), end, .. }) => {
                match end {
                    Some(end) => Kind::Operator("_.._", vec![self.expr(start)?, self.expr(end)?]),
                    None => Kind::Operator("_..", vec![self.expr(start)?]),
                }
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
                let otherwise = self.or_unit(choice.else_branch.as_ref().map(|(_, branch)| &**branch), expr)?;
                self.choice(&choice.cond, &choice.then_branch, otherwise)?
            }
            E::Try(attempt) => {
                let option = &attempt.expr;
                return self.expr(&syn::parse_quote_spanned! {
                    attempt.span()=> match (#option) { Some(content) => content, None => return None }
                });
            }
            E::Match(choice) => Kind::Match(
                self.expr(&choice.expr)?,
                choice.arms.iter().map(|it| self.arm(it)).collect::<Outcome<_>>()?,
            ),
            E::While(repeat) => {
                let round = self.choice(&repeat.cond, &repeat.body, self.located(Kind::Break, expr))?;
                Kind::Loop(self.located(round, expr))
            }
            E::Loop(repeat) => Kind::Loop(self.block(&repeat.body)?),
            E::Break(leave) if leave.label.is_none() && leave.expr.is_none() => Kind::Break,
            E::Continue(leave) if leave.label.is_none() => Kind::Continue,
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

    pub(crate) fn located(&self, kind: Kind, tokens: &dyn ToTokens) -> Expr {
        Expr { line: self.line(tokens), kind: Box::new(kind) }
    }

    fn or_unit(&self, expr: Option<&syn::Expr>, outer: &syn::Expr) -> Outcome<Expr> {
        expr.map_or_else(|| Ok(self.located(Kind::Tuple(Vec::new()), outer)), |expr| self.expr(expr))
    }

    fn list(&self, list: &Punctuated<syn::Expr, Token![,]>) -> Outcome<Vec<Expr>> {
        list.iter().map(|expr| self.expr(expr)).collect()
    }

    pub(super) fn name(&self, name: &syn::Ident) -> Name {
        self.owner.clone().filter(|_| name == "Self").unwrap_or_else(|| name.to_string().into())
    }

    pub(super) fn item(&self, path: &syn::Path) -> Outcome<Item> {
        let names: Vec<Name> = path.segments.iter().map(|part| self.name(&part.ident)).collect();
        // A type may have arguments, as in `Slots::<Slot>::new`.
        self.arguments(&path.segments[0].arguments)?;
        if path.leading_colon.is_some() || path.segments.iter().skip(1).any(|part| !part.arguments.is_none()) {
            return self.refuse(path);
        }
        match names.as_slice() {
            [name] => {
                Ok(Item { owner: matches!(&**name, "Some" | "None").then(|| "Option".into()), name: name.clone() })
            }
            [owner, name] => Ok(Item { owner: Some(owner.clone()), name: name.clone() }),
            [first, module, name] if &**first == "core" => {
                Ok(Item { owner: Some(format!("core::{module}").into()), name: name.clone() })
            }
            _ => self.refuse(path),
        }
    }

    fn literal(&self, literal: &syn::Lit) -> Outcome<Kind> {
        match literal {
            syn::Lit::Bool(truth) => Ok(Kind::Bool(truth.value)),
            syn::Lit::Int(number) => self.number(number).map(Kind::Number),
            syn::Lit::Str(_) => Ok(Kind::Text),
            _ => self.refuse(literal),
        }
    }

    /// The type of a number is unknown, so it must fit the smallest one.
    pub(super) fn number(&self, number: &syn::LitInt) -> Outcome<u64> {
        match number.base10_parse() {
            Ok(small @ 0..128) if number.suffix().is_empty() => Ok(small),
            _ => self.refuse(number),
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
            BinOp::Sub(_) => Kind::Operator("_-_", vec![left, right]),
            BinOp::Div(_) => Kind::Operator("_/_", vec![left, right]),
            BinOp::AddAssign(_) => Kind::Update(left, "_+=_", right),
            BinOp::BitAndAssign(_) => Kind::Update(left, "_&=_", right),
            BinOp::BitOrAssign(_) => Kind::Update(left, "_|=_", right),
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
        let mentions = words_of(closure.body.to_token_stream()).into_iter().map(Name::from).collect();
        Ok(Kind::Closure(Rc::new(Code { parameters, body: self.expr(&closure.body)?, mentions })))
    }

    fn choice(&self, condition: &syn::Expr, then: &syn::Block, otherwise: Expr) -> Outcome<Kind> {
        let mut guard = self.tests(condition)?;
        let Test { pattern, value } = guard.remove(0);
        let first = Arm { pattern, guard, body: self.block(then)? };
        Ok(Kind::Match(value, vec![first, Arm { pattern: Pattern::Anything, guard: Vec::new(), body: otherwise }]))
    }

    pub(super) fn tests(&self, condition: &syn::Expr) -> Outcome<Vec<Test>> {
        match condition {
            syn::Expr::Let(test) => Ok(vec![Test { pattern: self.pattern(&test.pat)?, value: self.expr(&test.expr)? }]),
            syn::Expr::Binary(both) if has_let(condition) => {
                Ok(self.tests(&both.left)?.into_iter().chain(self.tests(&both.right)?).collect())
            }
            other => Ok(vec![Test { pattern: Pattern::Bool(true), value: self.expr(other)? }]),
        }
    }

    fn arm(&self, arm: &syn::Arm) -> Outcome<Arm> {
        let guard = arm.guard.as_ref().map_or_else(|| Ok(Vec::new()), |(_, guard)| self.tests(guard))?;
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
}

fn has_let(condition: &syn::Expr) -> bool {
    match condition {
        syn::Expr::Binary(both) if matches!(both.op, BinOp::And(_)) => has_let(&both.left) || has_let(&both.right),
        other => matches!(other, syn::Expr::Let(_)),
    }
}

/// The proof does not look into a node or a ballot, but the code builds these two.
const CONSTANTS: &[&str] = &["NodeId(0)", "Ballot{round:0,node:NodeId(0)}"];
