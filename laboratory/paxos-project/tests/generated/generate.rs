//! Generates the *mutants* of a node, which are versions with one small change each. They all go into one copy of its
//! source code, each behind a numbered run-time switch, so that a single build covers them all.
//!
//! The mutation rules know nothing about any protocol. `program.rs` defines the functions that the mutated code calls.

use std::ops::Range;

use syn::{
    BinOp, Expr, ExprBinary, ExprLit, ExprMethodCall, Lit, Stmt,
    spanned::Spanned,
    visit::{self, Visit},
};

/// Returns the mutated source code and the mutants' names. A name's index is the number of its switch.
pub fn mutate(source: &str) -> (String, Vec<String>) {
    let mut mutator = Mutator { source, function_name: String::new(), mutant_names: Vec::new(), edits: Vec::new() };
    mutator.visit_file(&syn::parse_file(source).expect("the node is Rust"));

    // The sort is stable, so an outer expression opens before an inner one and closes after it.
    mutator.edits.sort_by_key(|(range, _)| range.start);

    let mut mutated = String::new();
    let mut copied_up_to = 0;
    for (range, text) in &mutator.edits {
        mutated += &source[copied_up_to..range.start];
        mutated += text;
        copied_up_to = range.end;
    }
    (mutated + &source[copied_up_to..], mutator.mutant_names)
}

struct Mutator<'a> {
    source: &'a str,
    /// The name of the function that is being visited.
    function_name: String,
    mutant_names: Vec<String>,
    /// The byte ranges to replace in the source code, with their replacements.
    edits: Vec<(Range<usize>, String)>,
}

impl Mutator<'_> {
    /// Registers one mutant for each of the `changes` to `code`, and returns the first one's switch.
    fn add_mutants(&mut self, code: &impl Spanned, changes: &[&str]) -> usize {
        let first_switch = self.mutant_names.len();
        let words: Vec<&str> = self.source[code.span().byte_range()].split_whitespace().collect();
        let excerpt: String = words.join(" ").chars().take(60).collect();

        for change in changes {
            let name = format!("{}: `{excerpt}` {change}", self.function_name);
            let duplicate_count = self.mutant_names.iter().filter(|existing| existing.starts_with(&name)).count();
            self.mutant_names.push(if duplicate_count == 0 {
                name
            } else {
                format!("{name} ({})", duplicate_count + 1)
            });
        }
        first_switch
    }

    /// Inserts text before and after `code`, and calls `visit_inner` to make the edits in between.
    fn wrap(&mut self, code: &impl Spanned, [before, after]: [&str; 2], visit_inner: impl FnOnce(&mut Self)) {
        let Range { start, end } = code.span().byte_range();
        self.edits.push((start..start, before.to_owned()));
        visit_inner(self);
        self.edits.push((end..end, after.to_owned()));
    }

    /// Adds the mutants in which a condition is always true or always false. Binary expressions have their own mutants
    /// instead.
    fn mutate_condition(&mut self, condition: &Expr) {
        if matches!(condition, Expr::Let(_) | Expr::Binary(_)) {
            return self.visit_expr(condition);
        }
        let first_switch = self.add_mutants(condition, &["is always true", "is always false"]);
        self.wrap(condition, [&format!("crate::force({first_switch}, "), ")"], |mutator| mutator.visit_expr(condition));
    }

    /// Adds the mutants in which a comparison is inverted in one of its three cases, is always true or is always false.
    /// `results` holds its original results for less, equal and greater.
    fn mutate_comparison(&mut self, binary: &ExprBinary, results: [bool; 3]) {
        // Each table holds a mutant's results for the same three cases.
        let flipped_tables = [0, 1, 2].map(|case| std::array::from_fn(|index| results[index] != (index == case)));
        let constant_tables = [[false; 3], [true; 3]].into_iter().filter(|table| !flipped_tables.contains(table));
        let tables: Vec<[bool; 3]> = flipped_tables.into_iter().chain(constant_tables).collect();

        let describe = |table: &[bool; 3]| {
            COMPARISON_DESCRIPTIONS[table.iter().fold(0, |bits, result| 2 * bits + usize::from(*result))]
        };
        let first_switch = self.add_mutants(binary, &tables.iter().map(describe).collect::<Vec<_>>());

        let before = format!("crate::compare({first_switch}, {results:?}, &{tables:?}, &(");
        self.wrap(binary, [&before, "))"], |mutator| {
            mutator.visit_expr(&binary.left);
            mutator.edits.push((binary.op.span().byte_range(), "), &(".to_owned()));
            mutator.visit_expr(&binary.right);
        });
    }
}

impl Visit<'_> for Mutator<'_> {
    fn visit_signature(&mut self, signature: &syn::Signature) {
        self.function_name = signature.ident.to_string();
    }

    /// Adds a mutant that skips the statement, if it is an expression followed by a semicolon and isn't a `return`.
    /// Declarations can't be skipped, because later code uses their names.
    fn visit_stmt(&mut self, statement: &Stmt) {
        match statement {
            Stmt::Expr(Expr::Return(_), _) => visit::visit_stmt(self, statement),
            Stmt::Expr(_, Some(_)) => {
                let switch = self.add_mutants(statement, &["is left out"]);
                let before = format!("if !crate::is_on({switch}) {{ ");
                self.wrap(statement, [&before, " }"], |mutator| visit::visit_stmt(mutator, statement));
            }
            _ => visit::visit_stmt(self, statement),
        }
    }

    fn visit_expr_if(&mut self, if_expr: &syn::ExprIf) {
        self.mutate_condition(&if_expr.cond);
        self.visit_block(&if_expr.then_branch);
        if let Some((_, else_branch)) = &if_expr.else_branch {
            self.visit_expr(else_branch);
        }
    }

    fn visit_arm(&mut self, arm: &syn::Arm) {
        if let syn::Pat::Guard(guarded) = &arm.pat {
            self.mutate_condition(&guarded.guard);
        }
        self.visit_expr(&arm.body);
    }

    fn visit_expr_binary(&mut self, binary: &ExprBinary) {
        match binary.op {
            BinOp::Lt(_) => self.mutate_comparison(binary, [true, false, false]),
            BinOp::Le(_) => self.mutate_comparison(binary, [true, true, false]),
            BinOp::Eq(_) => self.mutate_comparison(binary, [false, true, false]),
            BinOp::Ne(_) => self.mutate_comparison(binary, [true, false, true]),
            BinOp::And(_) | BinOp::Or(_) => {
                self.mutate_condition(&binary.left);
                self.mutate_condition(&binary.right);
            }
            _ => visit::visit_expr_binary(self, binary),
        }
    }

    fn visit_expr_lit(&mut self, literal: &ExprLit) {
        let Lit::Int(number) = &literal.lit else { return };
        let value: u64 = number.base10_parse().expect("a number");

        let changes = ["is one more", "is one less"];
        let first_switch = self.add_mutants(literal, &changes[..if value == 0 { 1 } else { 2 }]);

        let decrement_branch = match value.checked_sub(1) {
            Some(smaller) => format!("else if crate::is_on({}) {{ {smaller} }}", first_switch + 1),
            None => String::new(),
        };
        let text = format!("(if crate::is_on({first_switch}) {{ {value} + 1 }} {decrement_branch} else {{ {value} }})");
        self.edits.push((literal.span().byte_range(), text));
    }

    fn visit_expr_method_call(&mut self, call: &ExprMethodCall) {
        let method = call.method.to_string();
        let changes: &[&str] = match method.as_str() {
            // Timer durations aren't part of the protocol's rules.
            "set_timer" => return,
            "send_after_sync" => &["does not wait for the sync"],
            "min" | "max" => &["is its first value", "is its second value"],
            _ => return visit::visit_expr_method_call(self, call),
        };

        let first_switch = self.add_mutants(call, changes);
        self.visit_expr(&call.receiver);

        let name_and_paren = call.method.span().byte_range().start..call.paren_token.span.open().byte_range().end;
        self.edits.push((name_and_paren, format!("mutant_{method}({first_switch}, ")));

        for argument in &call.args {
            self.visit_expr(argument);
        }
    }

    /// Skips constants, which can't check a run-time switch.
    fn visit_item_const(&mut self, _: &syn::ItemConst) {}
}

/// Describes each mutated comparison. The index's three bits are its results for less, equal and greater.
const COMPARISON_DESCRIPTIONS: [&str; 8] =
    ["is always false", "has >", "has ==", "has >=", "has <", "has !=", "has <=", "is always true"];
