//! Puts a description into sentences, for the command line and the console.

use super::secrets::{NEW_SECRET, SECRET};
use super::{AffectedPartners, ChangeDescription, ChangeEffect, FieldChange, FieldChangeKind};

/// Escapes the characters that break a line, have no width or reorder the text around them, so that a person reads what is stored.
pub fn visible(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        let is_invisible = matches!(
            character,
            '\u{ad}' | '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}'
        );
        if is_invisible || character.is_control() {
            shown.extend(character.escape_default());
        } else {
            shown.push(character);
        }
    }
    shown
}

/// Shows where a value with spaces ends.
fn quoted(value: &str) -> String {
    let is_word = !value.is_empty() && !value.contains(char::is_whitespace);
    // An entry of a list has its quotation marks already.
    let is_quoted = value.len() > 1 && value.starts_with('"') && value.ends_with('"');
    if is_word || is_quoted { value.to_owned() } else { format!("\"{value}\"") }
}

impl ChangeDescription {
    pub fn heading(&self) -> String {
        let verb = match self.effect {
            ChangeEffect::Add => "Adds",
            ChangeEffect::Change if self.fields.is_empty() => "Changes nothing in",
            ChangeEffect::Change => "Changes",
            ChangeEffect::Remove => "Removes",
            ChangeEffect::Act => "Concerns",
        };
        visible(&format!("{verb} {}.", self.subject))
    }

    /// One sentence for each field, and one for the partners.
    pub fn sentences(&self) -> Vec<String> {
        self.fields.iter().map(FieldChange::sentence).chain(self.partners.sentence()).collect()
    }
}

impl FieldChange {
    pub fn sentence(&self) -> String {
        let Some((step, (owner, number, setting))) = self.step.as_ref().zip(self.place_of_step()) else {
            return visible(&self.about(&self.field));
        };
        let of = if owner.is_empty() { String::new() } else { format!(" of {owner}") };
        visible(&match (setting, &self.old, &self.new) {
            ("", None, Some(new)) => format!("Step {number}{of} is added: {new}."),
            ("", Some(old), None) => format!("The former step {number}{of} is removed: {old}."),
            _ => format!("Step {number}{of} ({step}): {}", self.about(setting)),
        })
    }

    /// Splits `OWNER.steps[N].SETTING`. People count steps from 1.
    pub fn place_of_step(&self) -> Option<(&str, usize, &str)> {
        let (owner, rest) = self.field.split_once("steps[")?;
        let (index, setting) = rest.split_once(']')?;
        let number = index.parse::<usize>().ok()?.checked_add(1)?;
        Some((owner.trim_end_matches('.'), number, setting.trim_start_matches('.')))
    }

    fn about(&self, name: &str) -> String {
        use FieldChangeKind as K;
        match (self.kind, self.old.as_deref(), self.new.as_deref()) {
            (K::Detail, _, Some(new)) => format!("{name}: {new}."),
            (K::Secret, None, _) => format!("{name} is set."),
            (K::Secret, _, None) => format!("{name} is removed."),
            (K::Secret, Some(SECRET), Some(NEW_SECRET)) => format!("{name} is changed."),
            (K::Secret, _, Some(new)) => format!("A secret in {name} is changed: {new}."),
            (K::Entries, Some(old), Some(new)) => format!("{name} gains {new}, and loses {old}."),
            (K::Entries, Some(old), None) => format!("{name} loses {old}."),
            (K::Entries, None, Some(new)) => format!("{name} gains {new}."),
            (_, Some(old), Some(new)) => format!("{name} changes from {} to {}.", quoted(old), quoted(new)),
            (_, None, Some(new)) => format!("{name} is set to {}.", quoted(new)),
            (_, old, None) => format!("{name} is no longer set; it was {}.", quoted(old.unwrap_or_default())),
        }
    }
}

impl AffectedPartners {
    fn sentence(&self) -> Option<String> {
        let partners = match self.count {
            0 => return None,
            1 => "1 partner".to_owned(),
            count => format!("{count} partners"),
        };
        let are_all_named = self.accounts.len() as u64 == self.count;
        let groups = self.groups.iter().filter(|_| !are_all_named).map(|name| format!("the group {name}"));
        let names: Vec<String> = groups.chain(self.accounts.iter().cloned()).collect();
        Some(visible(&format!("This affects {partners}: {}.", names.join(", "))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_imitate_a_further_line_or_hide_its_text() {
        let new = Some("a\nenabled\u{1b}[2K\u{202e}ä".to_owned());
        let change =
            FieldChange { field: "notes".to_owned(), kind: FieldChangeKind::Value, step: None, old: None, new };
        assert_eq!(change.sentence(), r#"notes is set to "a\nenabled\u{1b}[2K\u{202e}ä"."#);
    }
}
