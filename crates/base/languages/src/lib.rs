//! The texts that partners read in pages and mails. Each language is one file in `texts`; `docs/how-to/add-a-language.md` describes it.
//!
//! Texts are plain text. Escaping is left to the page or the mail that shows them.

mod formats;
mod language;
#[cfg(test)]
mod tests;
mod text;

pub use language::Language;
pub use text::Text;
