//! `KEY=VALUE` settings of steps and services, and their help.

use anyhow::{Context, Result, ensure};
use flotilla_routes::settings_of_kind;
use flotilla_settings::{FieldKind, Settings};
use serde_json::{Map, Value, json};

use crate::output::{Format, answer};

fn of(kind: &str) -> Result<Settings> {
    settings_of_kind(kind).with_context(|| format!("there is no kind {kind:?}"))
}

pub(super) fn pairs(kind: &str, words: &[String]) -> Result<Vec<(String, String)>> {
    Ok(of(kind)?.pairs(words)?)
}

/// The JSON values of the settings that the words set.
pub(super) fn values(kind: &str, words: &[String]) -> Result<Map<String, Value>> {
    let settings = of(kind)?;
    Ok(settings.patch(&settings.pairs(words)?, &[])?)
}

/// Lists the kinds, or the settings of one.
pub(super) fn explain(kinds: &[&str], wanted: Option<&str>, format: Format) -> Result<()> {
    ensure!(wanted.is_none_or(|kind| kinds.contains(&kind)), "the kinds are: {}", kinds.join(", "));
    let mut rows = Vec::new();
    for kind in kinds.iter().filter(|kind| wanted.is_none_or(|wanted| wanted == **kind)) {
        let Some(settings) = settings_of_kind(kind) else { continue };
        rows.push(((*kind).to_owned(), settings.help));
        for field in settings.fields.into_iter().filter(|_| wanted.is_some()) {
            let value = match field.kind {
                FieldKind::Switch | FieldKind::KeepSecret(_) => String::new(),
                FieldKind::Text => "=TEXT".to_owned(),
                FieldKind::Number => "=NUMBER".to_owned(),
                FieldKind::List => "=A,B".to_owned(),
                FieldKind::Choice(choices) => format!("={}", choices.join("|")),
                FieldKind::Milliseconds => "=DURATION".to_owned(),
                FieldKind::Account => "=ACCOUNT".to_owned(),
                FieldKind::Pem => "=PEM".to_owned(),
                FieldKind::Arguments => "=TEXT …".to_owned(),
                FieldKind::Secret => " (on standard input)".to_owned(),
            };
            rows.push((format!("  {}{value}", field.name), field.help));
        }
    }
    let json: Value = rows.iter().map(|(name, help)| json!({"name": name.trim(), "help": help})).collect();
    let width = rows.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0);
    answer(format, &json, |_| {
        rows.iter().map(|(name, help)| format!("{name:width$}  {help}")).collect::<Vec<_>>().join("\n")
    })
}
