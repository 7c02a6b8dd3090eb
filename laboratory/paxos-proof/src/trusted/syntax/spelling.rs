//! Refuses attributes, names and nested items with which rustc would see other code than the prover does.

use proc_macro2::{Span, TokenStream, TokenTree};
use quote::ToTokens;
use syn::spanned::Spanned as _;
use syn::visit::Visit;

use crate::trusted::stop::{Line, Outcome, Stop};

/// Checks everything that `visit` reaches, also in functions that the proof never calls.
pub(crate) fn check_spelling(file: &'static str, visit: impl FnOnce(&mut Spelling)) -> Outcome<()> {
    let mut spelling = Spelling { refused: None };
    visit(&mut spelling);
    let Some((what, span)) = spelling.refused else { return Ok(()) };
    Err(Stop::Unknown { what, line: Some(Line { file, number: span.start().line, function: "".into() }) })
}

/// The tokens without spaces.
pub(crate) fn text_of(tokens: &dyn ToTokens) -> String {
    tokens.to_token_stream().to_string().replace(' ', "")
}

pub(crate) struct Spelling {
    refused: Option<(String, Span)>,
}

impl Visit<'_> for Spelling {
    fn visit_attribute(&mut self, attribute: &syn::Attribute) {
        let is_harmless = HARMLESS.iter().any(|name| attribute.path().is_ident(name));
        if !is_harmless && !SERDE.contains(&text_of(&attribute.meta).as_str()) {
            self.refused = Some((format!("`{}`", text_of(attribute)), attribute.span()));
        }
    }

    /// For rustc, `r#vote` is `vote`, and some letters outside of ASCII have two spellings.
    fn visit_ident(&mut self, name: &syn::Ident) {
        let text = name.to_string();
        if !text.is_ascii() || text.starts_with("r#") {
            self.refused = Some((format!("`{text}`"), name.span()));
        }
    }

    /// An `impl` applies to the whole program, wherever it stands.
    fn visit_stmt(&mut self, statement: &syn::Stmt) {
        match statement {
            syn::Stmt::Item(item) => self.refused = Some(("an item inside a function".into(), item.span())),
            _ => syn::visit::visit_stmt(self, statement),
        }
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        if !MACROS.split(' ').any(|name| call.path.is_ident(name)) || has_word(call.tokens.clone(), &["impl"]) {
            self.refused = Some((format!("this `{}!`", text_of(&call.path)), call.span()));
        }
    }
}

/// All names, keywords and signs in the tokens.
pub(crate) fn words_of(tokens: TokenStream) -> Vec<String> {
    let words = |token| match token {
        TokenTree::Group(group) => words_of(group.stream()),
        TokenTree::Ident(_) | TokenTree::Punct(_) => vec![token.to_string()],
        TokenTree::Literal(_) => Vec::new(),
    };
    tokens.into_iter().flat_map(words).collect()
}

pub(super) fn has_word(tokens: TokenStream, words: &[&str]) -> bool {
    words_of(tokens).iter().any(|word| words.contains(&word.as_str()))
}

const MACROS: &str =
    "assert assert_eq assert_ne debug_assert debug_assert_eq debug_assert_ne format matches panic unreachable write";

const HARMLESS: &[&str] =
    &["allow", "cold", "deprecated", "derive", "doc", "expect", "inline", "must_use", "non_exhaustive"];

const SERDE: &[&str] = &[
    r#"cfg_attr(feature="serde",derive(serde::Serialize))"#,
    r#"cfg_attr(feature="serde",derive(serde::Serialize,serde::Deserialize))"#,
    r#"cfg_attr(feature="serde",serde(rename_all="lowercase"))"#,
    r#"cfg_attr(feature="serde",serde(skip))"#,
];
