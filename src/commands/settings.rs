//! `KEY=VALUE` settings of steps and services, and their help.

use anyhow::{Context, Result, ensure};
use flotilla_api::settings::{FieldKind, Settings};
use serde_json::{Value, json};

use crate::output::{Format, answer};

pub(super) fn pairs(kind: &str, words: &[String]) -> Result<Vec<(String, String)>> {
    Ok(Settings::of(kind).with_context(|| format!("there is no kind {kind:?}"))?.pairs(words)?)
}

/// Lists the kinds, or the settings of one.
pub(super) fn explain(kinds: &[&str], wanted: Option<&str>, format: Format) -> Result<()> {
    ensure!(wanted.is_none_or(|kind| kinds.contains(&kind)), "the kinds are: {}", kinds.join(", "));
    let mut rows = Vec::new();
    for kind in kinds.iter().filter(|kind| wanted.is_none_or(|wanted| wanted == **kind)) {
        let Some(settings) = Settings::of(kind) else { continue };
        rows.push(((*kind).to_owned(), settings.help));
        for field in settings.fields.into_iter().filter(|_| wanted.is_some()) {
            let value = match field.kind {
                FieldKind::Switch => String::new(),
                FieldKind::Text => "=TEXT".to_owned(),
                FieldKind::Number => "=NUMBER".to_owned(),
                FieldKind::List => "=A,B".to_owned(),
                FieldKind::Choice(choices) => format!("={}", choices.join("|")),
            };
            rows.push((format!("  {}{value}", field.name), field.help));
        }
    }
    let json: Value = rows.iter().map(|(name, help)| json!({"name": name.trim(), "help": help})).collect();
    let width = rows.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    answer(format, &json, |_| {
        rows.iter().map(|(name, help)| format!("{name:width$}  {help}")).collect::<Vec<_>>().join("\n")
    })
}
