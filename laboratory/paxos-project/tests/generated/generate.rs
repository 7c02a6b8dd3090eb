//! Puts all mutants of a node into one copy of its source. Each is behind a switch, so one build is enough for all.
//!
//! No rule here knows a protocol. `program.rs` has the functions that the copy calls.

use std::ops::Range;

use syn::{
    BinOp, Expr, ExprBinary, ExprLit, ExprMethodCall, Lit, Stmt,
    spanned::Spanned,
    visit::{self, Visit},
};

/// Returns the changed source, and the name of each mutant. The position of a name is the number of its switch.
pub fn mutate(source: &str) -> (String, Vec<String>) {
    let mut mutator = Mutator { source, function: String::new(), names: Vec::new(), edits: Vec::new() };
    mutator.visit_file(&syn::parse_file(source).expect("the node is Rust"));
    // The sort is stable, so an outer expression opens before an inner one, and closes after it.
    mutator.edits.sort_by_key(|(place, _)| place.start);
    let mut changed = String::new();
    let mut copied = 0;
    for (place, text) in &mutator.edits {
        changed += &source[copied..place.start];
        changed += text;
        copied = place.end;
    }
    (changed + &source[copied..], mutator.names)
}

struct Mutator<'a> {
    source: &'a str,
    function: String,
    names: Vec<String>,
    /// Each text replaces its place in the source.
    edits: Vec<(Range<usize>, String)>,
}

impl Mutator<'_> {
    /// Adds a mutant for each change of this code, and returns the number of the first one.
    fn add(&mut self, code: &impl Spanned, changes: &[&str]) -> usize {
        let first = self.names.len();
        let words: Vec<&str> = self.source[code.span().byte_range()].split_whitespace().collect();
        let code: String = words.join(" ").chars().take(60).collect();
        for change in changes {
            let name = format!("{}: `{code}` {change}", self.function);
            let earlier = self.names.iter().filter(|known| known.starts_with(&name)).count();
            self.names.push(if earlier == 0 { name } else { format!("{name} ({})", earlier + 1) });
        }
        first
    }

    fn wrap(&mut self, code: &impl Spanned, [before, after]: [&str; 2], inside: impl FnOnce(&mut Self)) {
        let Range { start, end } = code.span().byte_range();
        self.edits.push((start..start, before.to_owned()));
        inside(self);
        self.edits.push((end..end, after.to_owned()));
    }

    /// A condition is always true, or always false. A comparison and a combination have their own mutants.
    fn condition(&mut self, condition: &Expr) {
        if matches!(condition, Expr::Let(_) | Expr::Binary(_)) {
            return self.visit_expr(condition);
        }
        let first = self.add(condition, &["is always true", "is always false"]);
        self.wrap(condition, [&format!("crate::force({first}, "), ")"], |own| own.visit_expr(condition));
    }

    /// A comparison has the opposite result in one of its three cases, or is always true, or always false.
    fn comparison(&mut self, binary: &ExprBinary, results: [bool; 3]) {
        let flipped = [0, 1, 2].map(|case| std::array::from_fn(|other| results[other] != (other == case)));
        let constants = [[false; 3], [true; 3]].into_iter().filter(|constant| !flipped.contains(constant));
        let tables: Vec<[bool; 3]> = flipped.into_iter().chain(constants).collect();
        let name = |table: &[bool; 3]| OPERATORS[table.iter().fold(0, |sum, result| 2 * sum + usize::from(*result))];
        let first = self.add(binary, &tables.iter().map(name).collect::<Vec<_>>());
        self.wrap(binary, [&format!("crate::compare({first}, {results:?}, &{tables:?}, &("), "))"], |own| {
            own.visit_expr(&binary.left);
            own.edits.push((binary.op.span().byte_range(), "), &(".to_owned()));
            own.visit_expr(&binary.right);
        });
    }
}

impl Visit<'_> for Mutator<'_> {
    fn visit_signature(&mut self, signature: &syn::Signature) {
        self.function = signature.ident.to_string();
    }

    /// Each statement can be left out, unless it declares a name.
    fn visit_stmt(&mut self, statement: &Stmt) {
        match statement {
            Stmt::Expr(Expr::Return(_), _) => visit::visit_stmt(self, statement),
            Stmt::Expr(_, Some(_)) => {
                let number = self.add(statement, &["is left out"]);
                let before = format!("if !crate::is_on({number}) {{ ");
                self.wrap(statement, [&before, " }"], |own| visit::visit_stmt(own, statement));
            }
            _ => visit::visit_stmt(self, statement),
        }
    }

    fn visit_expr_if(&mut self, choice: &syn::ExprIf) {
        self.condition(&choice.cond);
        self.visit_block(&choice.then_branch);
        choice.else_branch.iter().for_each(|(_, other)| self.visit_expr(other));
    }

    fn visit_arm(&mut self, arm: &syn::Arm) {
        arm.guard.iter().for_each(|(_, guard)| self.condition(guard));
        self.visit_expr(&arm.body);
    }

    fn visit_expr_binary(&mut self, binary: &ExprBinary) {
        match binary.op {
            BinOp::Lt(_) => self.comparison(binary, [true, false, false]),
            BinOp::Le(_) => self.comparison(binary, [true, true, false]),
            BinOp::Eq(_) => self.comparison(binary, [false, true, false]),
            BinOp::Ne(_) => self.comparison(binary, [true, false, true]),
            BinOp::And(_) | BinOp::Or(_) => {
                self.condition(&binary.left);
                self.condition(&binary.right);
            }
            _ => visit::visit_expr_binary(self, binary),
        }
    }

    fn visit_expr_lit(&mut self, literal: &ExprLit) {
        let Lit::Int(number) = &literal.lit else { return };
        let value: u64 = number.base10_parse().expect("a number");
        let changes = ["is one more", "is one less"];
        let first = self.add(literal, &changes[..if value == 0 { 1 } else { 2 }]);
        let less = value.checked_sub(1).map(|less| format!("else if crate::is_on({}) {{ {less} }}", first + 1));
        let text =
            format!("(if crate::is_on({first}) {{ {value} + 1 }} {} else {{ {value} }})", less.unwrap_or_default());
        self.edits.push((literal.span().byte_range(), text));
    }

    fn visit_expr_method_call(&mut self, call: &ExprMethodCall) {
        let method = call.method.to_string();
        let changes: &[&str] = match method.as_str() {
            // The lengths of timers are no rules.
            "set_timer" => return,
            "send_after_sync" => &["does not wait for the sync"],
            "min" | "max" => &["is its first value", "is its second value"],
            _ => return visit::visit_expr_method_call(self, call),
        };
        let first = self.add(call, changes);
        self.visit_expr(&call.receiver);
        let place = call.method.span().byte_range().start..call.paren_token.span.open().byte_range().end;
        self.edits.push((place, format!("mutant_{method}({first}, ")));
        call.args.iter().for_each(|argument| self.visit_expr(argument));
    }

    fn visit_item_const(&mut self, _: &syn::ItemConst) {}
}

/// The comparison for each table of results: for less, equal and greater, as the bits of a number.
const OPERATORS: [&str; 8] =
    ["is always false", "has >", "has ==", "has >=", "has <", "has !=", "has <=", "is always true"];
