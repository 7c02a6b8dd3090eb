//! Converts the `syn` tree of a function to the prover's syntax tree.
//!
//! A single unsupported construct causes the whole function to be rejected, even on paths that never reach it, because
//! an item declared at the end of a block is already in scope at its start.

use std::rc::Rc;

use quote::ToTokens;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::{BinOp, ReceiverKind, Token, UnOp};

use super::checks::{compact_text, flatten_tokens};
use super::{Arm, Code, Comparison, Expr, ExprKind, Item, LetCondition, Name, Parameter, Pattern, Stmt};
use crate::trusted::protocol::Protocol;
use crate::trusted::stop::{Line, Outcome, Stop};

/// Reads code in the context of one file, `impl` block and function.
#[derive(Clone)]
pub(crate) struct Reader {
    pub(crate) protocol: &'static Protocol,
    pub(crate) file: &'static str,
    /// The type that `Self` refers to.
    pub(crate) owner: Option<Name>,
    pub(crate) function: Name,
}

impl Reader {
    pub(crate) fn read_function(&self, signature: &syn::Signature, block: &syn::Block) -> Outcome<Code> {
        Ok(Code {
            parameters: self.read_parameters(signature)?,
            body: self.read_block(block)?,
            mentioned_names: Vec::new(),
        })
    }

    pub(crate) fn read_parameters(&self, signature: &syn::Signature) -> Outcome<Vec<Parameter>> {
        if signature.asyncness.is_some() {
            return self.reject(signature);
        }
        self.check_generics(&signature.generics)?;
        if let syn::ReturnType::Type(_, return_type) = &signature.output {
            self.read_type(return_type)?;
        }

        let read_input = |input: &syn::FnArg| match input {
            syn::FnArg::Receiver(
                receiver @ syn::Receiver { kind: ReceiverKind::Value | ReceiverKind::Reference(..), .. },
            ) => {
                let is_mutable = receiver.mutability.is_some(); // `mut self`, but not `&mut self`
                Ok(Parameter { pattern: Pattern::Variable { name: "self".into(), is_mutable }, ty: None })
            }
            syn::FnArg::Receiver(receiver) => self.reject(receiver),
            syn::FnArg::Typed(typed) => self.read_parameter(&syn::Pat::Type(typed.clone())),
        };
        signature.inputs.iter().map(read_input).collect()
    }

    pub(crate) fn read_expr(&self, expr: &syn::Expr) -> Outcome<Expr> {
        use syn::Expr as E;

        let kind = match expr {
            E::Call(_) | E::Struct(_)
                if let Some(name) = CONSTANT_EXPRESSIONS.iter().find(|name| **name == compact_text(expr)) =>
            {
                ExprKind::Operator(name, Vec::new())
            }
            E::Paren(inner) => return self.read_expr(&inner.expr),
            E::Block(inner) if inner.label.is_none() => return self.read_block(&inner.block),
            E::Lit(literal) => self.read_literal(&literal.lit)?,
            E::Path(path) if path.qself.is_none() => ExprKind::Item(self.read_path(&path.path)?),
            E::Field(field) => ExprKind::Field(self.read_expr(&field.base)?, compact_text(&field.member).into()),

            E::Unary(unary) if matches!(unary.op, UnOp::Deref(_)) => ExprKind::Deref(self.read_expr(&unary.expr)?),
            E::Unary(unary) if matches!(unary.op, UnOp::Not(_)) => ExprKind::Not(self.read_expr(&unary.expr)?),
            E::Reference(borrow) if borrow.mutability.is_some() => ExprKind::BorrowMut(self.read_expr(&borrow.expr)?),
            E::Reference(borrow) => ExprKind::Borrow(self.read_expr(&borrow.expr)?),
            E::Tuple(tuple) => ExprKind::Tuple(self.read_exprs(&tuple.elems)?),
            E::Array(array) => ExprKind::Array(self.read_exprs(&array.elems)?),
            E::Struct(literal) if literal.qself.is_none() => self.read_struct_literal(literal)?,
            E::Range(syn::ExprRange { start: Some(start), limits: syn::RangeLimits::HalfOpen(_), end, .. }) => {
                match end {
                    Some(end) => ExprKind::Operator("_.._", vec![self.read_expr(start)?, self.read_expr(end)?]),
                    None => ExprKind::Operator("_..", vec![self.read_expr(start)?]),
                }
            }

            E::Binary(binary) => self.read_binary(binary)?,
            E::Call(call) => match &*call.func {
                E::Path(path) if path.qself.is_none() => {
                    ExprKind::Call(self.read_path(&path.path)?, self.read_exprs(&call.args)?)
                }
                other => return self.reject(other),
            },
            E::MethodCall(call) if call.turbofish.is_none() => ExprKind::MethodCall(
                self.read_expr(&call.receiver)?,
                self.resolve_name(&call.method),
                self.read_exprs(&call.args)?,
            ),
            E::Closure(closure) => self.read_closure(closure)?,
            E::Assign(assign) => ExprKind::Assign(self.read_expr(&assign.left)?, self.read_expr(&assign.right)?),
            E::Infer(_) => ExprKind::Underscore,

            E::If(if_expr) => {
                let otherwise =
                    self.read_expr_or_unit(if_expr.else_branch.as_ref().map(|(_, branch)| &**branch), expr)?;
                self.read_if(&if_expr.cond, &if_expr.then_branch, otherwise)?
            }
            E::Try(try_expr) => {
                let option = &try_expr.expr;
                return self.read_expr(&syn::parse_quote_spanned! {
                    try_expr.span()=> match (#option) { Some(content) => content, None => return None }
                });
            }
            E::Match(match_expr) => ExprKind::Match(
                self.read_expr(&match_expr.expr)?,
                match_expr.arms.iter().map(|arm| self.read_arm(arm)).collect::<Outcome<_>>()?,
            ),

            E::While(while_loop) => {
                let iteration =
                    self.read_if(&while_loop.cond, &while_loop.body, self.expr_at(ExprKind::Break, expr))?;
                ExprKind::Loop(self.expr_at(iteration, expr))
            }
            E::Loop(plain_loop) => ExprKind::Loop(self.read_block(&plain_loop.body)?),
            E::Break(jump) if jump.label.is_none() && jump.expr.is_none() => ExprKind::Break,
            E::Continue(jump) if jump.label.is_none() => ExprKind::Continue,
            E::ForLoop(for_loop) => {
                let pattern = self.read_pattern(&for_loop.pat)?;
                let items = self.read_expr(&for_loop.expr)?;
                ExprKind::For { pattern, items, body: self.read_block(&for_loop.body)? }
            }

            E::Return(jump) => ExprKind::Return(self.read_expr_or_unit(jump.expr.as_deref(), expr)?),
            E::Macro(call) => self.read_macro(&call.mac)?,
            _ => return self.reject(expr),
        };

        Ok(self.expr_at(kind, expr))
    }

    pub(crate) fn line(&self, tokens: &dyn ToTokens) -> Line {
        Line { file: self.file, number: tokens.span().start().line, function: self.function.clone() }
    }

    /// Returns an error that reports these tokens as unsupported and quotes their first line of code.
    pub(crate) fn reject<T>(&self, tokens: &dyn ToTokens) -> Outcome<T> {
        let text = tokens.span().source_text().unwrap_or_else(|| compact_text(tokens));
        let is_code = |line: &&str| !line.starts_with("//") && !line.starts_with("#[");
        let description = format!("`{}`", text.lines().map(str::trim).find(is_code).unwrap_or(&text));
        Err(Stop::Unsupported { description, line: Some(self.line(tokens)) })
    }

    pub(crate) fn expr_at(&self, kind: ExprKind, tokens: &dyn ToTokens) -> Expr {
        Expr { line: self.line(tokens), kind: Box::new(kind) }
    }

    fn read_expr_or_unit(&self, expr: Option<&syn::Expr>, outer: &syn::Expr) -> Outcome<Expr> {
        expr.map_or_else(|| Ok(self.expr_at(ExprKind::Tuple(Vec::new()), outer)), |expr| self.read_expr(expr))
    }

    fn read_exprs(&self, exprs: &Punctuated<syn::Expr, Token![,]>) -> Outcome<Vec<Expr>> {
        exprs.iter().map(|expr| self.read_expr(expr)).collect()
    }

    pub(super) fn resolve_name(&self, name: &syn::Ident) -> Name {
        match &self.owner {
            Some(owner) if name == "Self" => owner.clone(),
            _ => name.to_string().into(),
        }
    }

    pub(super) fn read_path(&self, path: &syn::Path) -> Outcome<Item> {
        let names: Vec<Name> = path.segments.iter().map(|segment| self.resolve_name(&segment.ident)).collect();
        // The first segment may have type arguments, as in `Slots::<Slot>::new`.
        self.read_type_arguments(&path.segments[0].arguments)?;
        if path.leading_colon.is_some() || path.segments.iter().skip(1).any(|segment| !segment.arguments.is_none()) {
            return self.reject(path);
        }

        match names.as_slice() {
            [name] => {
                let owner = matches!(&**name, "Some" | "None").then(|| "Option".into());
                Ok(Item { owner, name: name.clone() })
            }
            [owner, name] => Ok(Item { owner: Some(owner.clone()), name: name.clone() }),
            [root, module, name] if &**root == "core" => {
                Ok(Item { owner: Some(format!("core::{module}").into()), name: name.clone() })
            }
            _ => self.reject(path),
        }
    }

    fn read_literal(&self, literal: &syn::Lit) -> Outcome<ExprKind> {
        match literal {
            syn::Lit::Bool(boolean) => Ok(ExprKind::Bool(boolean.value)),
            syn::Lit::Int(number) => self.read_number(number).map(ExprKind::Number),
            syn::Lit::Str(_) => Ok(ExprKind::Str),
            _ => self.reject(literal),
        }
    }

    /// Reads an integer literal. Its type isn't known, so it must fit in the smallest integer type.
    pub(super) fn read_number(&self, number: &syn::LitInt) -> Outcome<u64> {
        match number.base10_parse() {
            Ok(value @ 0..128) if number.suffix().is_empty() => Ok(value),
            _ => self.reject(number),
        }
    }

    fn read_struct_literal(&self, literal: &syn::ExprStruct) -> Outcome<ExprKind> {
        let mut fields = Vec::new();
        for field in &literal.fields {
            fields.push((compact_text(&field.member).into(), self.read_expr(&field.expr)?));
        }

        let base = literal.rest.as_ref().map(|base| self.read_expr(base)).transpose()?;
        Ok(ExprKind::Struct(self.read_path(&literal.path)?, fields, base))
    }

    fn read_binary(&self, binary: &syn::ExprBinary) -> Outcome<ExprKind> {
        let left = self.read_expr(&binary.left)?;
        let right = self.read_expr(&binary.right)?;

        Ok(match binary.op {
            BinOp::And(_) => ExprKind::And(left, right),
            BinOp::Or(_) => ExprKind::Or(left, right),
            BinOp::Eq(_) => ExprKind::Compare(left, Comparison::Equal, right),
            BinOp::Ne(_) => ExprKind::Compare(left, Comparison::NotEqual, right),
            BinOp::Lt(_) => ExprKind::Compare(left, Comparison::Less, right),
            BinOp::Le(_) => ExprKind::Compare(left, Comparison::LessOrEqual, right),
            BinOp::Gt(_) => ExprKind::Compare(left, Comparison::Greater, right),
            BinOp::Ge(_) => ExprKind::Compare(left, Comparison::GreaterOrEqual, right),
            BinOp::Sub(_) => ExprKind::Operator("_-_", vec![left, right]),
            BinOp::Div(_) => ExprKind::Operator("_/_", vec![left, right]),
            BinOp::AddAssign(_) => ExprKind::CompoundAssign(left, "_+=_", right),
            BinOp::BitAndAssign(_) => ExprKind::CompoundAssign(left, "_&=_", right),
            BinOp::BitOrAssign(_) => ExprKind::CompoundAssign(left, "_|=_", right),
            _ => return self.reject(binary),
        })
    }

    /// Reads a closure. A `move` closure is rejected, because it would modify copies of the captured variables.
    fn read_closure(&self, closure: &syn::ExprClosure) -> Outcome<ExprKind> {
        let has_return_type = matches!(closure.output, syn::ReturnType::Type(..));
        if closure.capture.is_some() || closure.asyncness.is_some() || has_return_type {
            return self.reject(closure);
        }

        let parameters = closure.inputs.iter().map(|input| self.read_parameter(input)).collect::<Outcome<_>>()?;
        let mentioned_names = flatten_tokens(closure.body.to_token_stream()).into_iter().map(Name::from).collect();
        Ok(ExprKind::Closure(Rc::new(Code { parameters, body: self.read_expr(&closure.body)?, mentioned_names })))
    }

    /// Desugars an `if` to a `match` with two arms.
    fn read_if(&self, condition: &syn::Expr, then: &syn::Block, otherwise: Expr) -> Outcome<ExprKind> {
        let mut guard = self.read_conditions(condition)?;
        let LetCondition { pattern, value } = guard.remove(0);

        let then_arm = Arm { pattern, guard, body: self.read_block(then)? };
        let else_arm = Arm { pattern: Pattern::Wildcard, guard: Vec::new(), body: otherwise };
        Ok(ExprKind::Match(value, vec![then_arm, else_arm]))
    }

    pub(super) fn read_conditions(&self, condition: &syn::Expr) -> Outcome<Vec<LetCondition>> {
        match condition {
            syn::Expr::Let(binding) => Ok(vec![LetCondition {
                pattern: self.read_pattern(&binding.pat)?,
                value: self.read_expr(&binding.expr)?,
            }]),
            syn::Expr::Binary(chain) if has_let(condition) => {
                let mut conditions = self.read_conditions(&chain.left)?;
                conditions.extend(self.read_conditions(&chain.right)?);
                Ok(conditions)
            }
            other => Ok(vec![LetCondition { pattern: Pattern::Bool(true), value: self.read_expr(other)? }]),
        }
    }

    fn read_arm(&self, arm: &syn::Arm) -> Outcome<Arm> {
        let (pattern, guard) = match &arm.pat {
            syn::Pat::Guard(guarded) => (&*guarded.pat, self.read_conditions(&guarded.guard)?),
            pattern => (pattern, Vec::new()),
        };
        Ok(Arm { pattern: self.read_pattern(pattern)?, guard, body: self.read_expr(&arm.body)? })
    }

    fn read_block(&self, block: &syn::Block) -> Outcome<Expr> {
        let read_statement = |statement: &syn::Stmt| match statement {
            syn::Stmt::Local(syn::Local { pat, init: Some(init), .. }) => {
                let otherwise = init.diverge.as_ref().map(|(_, otherwise)| self.read_expr(otherwise)).transpose()?;
                let pattern = self.read_parameter(pat)?.pattern;
                Ok(Stmt::Let { pattern, value: self.read_expr(&init.expr)?, otherwise })
            }
            syn::Stmt::Expr(value, semicolon) => {
                Ok(Stmt::Expr { value: self.read_expr(value)?, has_semicolon: semicolon.is_some() })
            }
            syn::Stmt::Macro(call) => {
                let value = self.expr_at(self.read_macro(&call.mac)?, call);
                Ok(Stmt::Expr { value, has_semicolon: call.semi_token.is_some() })
            }
            syn::Stmt::Local(_) | syn::Stmt::Item(_) => self.reject(statement),
        };

        let statements = block.stmts.iter().map(read_statement).collect::<Outcome<_>>()?;
        Ok(self.expr_at(ExprKind::Block(statements), block))
    }
}

fn has_let(condition: &syn::Expr) -> bool {
    match condition {
        syn::Expr::Binary(chain) if matches!(chain.op, BinOp::And(_)) => has_let(&chain.left) || has_let(&chain.right),
        other => matches!(other, syn::Expr::Let(_)),
    }
}

/// The lowest node ID and ballot, which the code constructs even in proofs that can't see inside these types. Each is
/// read as a constant with its own library rule.
const CONSTANT_EXPRESSIONS: &[&str] = &["NodeId(0)", "Ballot{round:0,node:NodeId(0)}"];
