//! Refuses attributes and names with which rustc would see other code than the prover does.

use quote::ToTokens;
use syn::visit::Visit;

use crate::trusted::stop::{Outcome, unknown};

/// Checks each attribute and name that `visit` reaches.
pub(crate) fn check_spelling(visit: impl FnOnce(&mut Spelling)) -> Outcome<()> {
    let mut spelling = Spelling { refused: None };
    visit(&mut spelling);
    spelling.refused.map_or(Ok(()), |text| unknown(format!("`{text}`")))
}

/// The tokens without spaces.
pub(crate) fn text_of(tokens: &dyn ToTokens) -> String {
    tokens.to_token_stream().to_string().replace(' ', "")
}

pub(crate) struct Spelling {
    refused: Option<String>,
}

impl Visit<'_> for Spelling {
    fn visit_attribute(&mut self, attribute: &syn::Attribute) {
        let is_harmless = HARMLESS.iter().any(|name| attribute.path().is_ident(name));
        if !is_harmless && !SERDE.contains(&text_of(&attribute.meta).as_str()) {
            self.refused = Some(text_of(attribute));
        }
    }

    /// For rustc, `r#vote` is `vote`, and some letters outside of ASCII have two spellings.
    fn visit_ident(&mut self, name: &syn::Ident) {
        let name = name.to_string();
        if !name.is_ascii() || name.starts_with("r#") {
            self.refused = Some(name);
        }
    }
}

const HARMLESS: &[&str] = &["allow", "derive", "doc", "expect", "inline", "must_use", "non_exhaustive"];

const SERDE: &[&str] = &[
    r#"cfg_attr(feature="serde",derive(serde::Serialize))"#,
    r#"cfg_attr(feature="serde",derive(serde::Serialize,serde::Deserialize))"#,
    r#"cfg_attr(feature="serde",serde(rename_all="lowercase"))"#,
];
