//! A draft whose partner somebody else has changed. Nothing is saved; the user's edits move onto the new version, for another review.

use super::draft::{FormTexts, PartnerDraft};
use super::folders::FOLDER;
use crate::error::ApiError;
use crate::listing::Part;
use crate::problems::Code;
use crate::resources::audit;

/// The fields that differ between two forms, and begin with `prefix`.
fn edits<'a>(before: &'a FormTexts, typed: &'a FormTexts, prefix: &str) -> Vec<(&'a str, &'a str)> {
    let fields = before.0.keys().chain(typed.0.keys()).filter(|field| before.get(field) != typed.get(field));
    fields.filter_map(|field| Some((field.strip_prefix(prefix)?, typed.get(field)))).collect()
}

/// Repeats on `now` the edits that have turned `before` into `typed`. The rows of folders are matched by their paths.
fn merged(before: &FormTexts, typed: &FormTexts, mut now: FormTexts) -> FormTexts {
    for (field, text) in edits(before, typed, "").into_iter().filter(|(field, _)| !field.starts_with(FOLDER)) {
        now.set(field, text);
    }
    for row in typed.rows(FOLDER) {
        let prefix = format!("{row}.");
        let path = typed.of_row(&row, "path");
        let nothing = FormTexts::default();
        let changed = edits(before, typed, &prefix);
        match now.rows(FOLDER).into_iter().find(|other| now.of_row(other, "path") == path) {
            Some(same) => changed.iter().for_each(|(field, text)| now.set(&format!("{same}.{field}"), text)),
            None if changed.is_empty() || !typed.of_row(&row, "removed").is_empty() => {}
            None => _ = now.add_row(FOLDER, &edits(&nothing, typed, &prefix)),
        }
    }
    now
}

/// The author of the newest change, if the visitor may know.
async fn author(draft: &PartnerDraft, name: &str) -> Option<String> {
    let found = audit::of_partner(&draft.visitor.admin, draft.visitor.read().ok()?, name.parse().ok()?, Part::first(1));
    let row = found.await.ok()?.items.pop()?;
    Some(format!(": {} {}", row.who, crate::audit_text::deed(&row)))
}

/// `shown` is the form's field of that name.
pub(super) async fn move_edits(draft: &mut PartnerDraft, shown: &str) {
    let before = FormTexts(serde_json::from_str(shown).unwrap_or_default());
    draft.typed = merged(&before, &draft.typed, draft.shown.clone());
    let name = if draft.like.is_empty() { draft.name() } else { draft.like.as_str() };
    let author = author(draft, name).await.unwrap_or_default();
    let detail = format!(
        "{name} has changed since you opened this page{author}. The page now shows that version with your edits. Review it again"
    );
    draft.errors.push(ApiError::new(Code::VersionConflict, detail));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each folder as its path and its title.
    fn form(notes: &str, contact: &str, folders: &[(&str, &str)]) -> FormTexts {
        let mut texts = FormTexts::default();
        texts.set("notes", notes);
        texts.set("contact", contact);
        for (path, title) in folders {
            texts.add_row(FOLDER, &[("path", path), ("title", title)]);
        }
        texts
    }

    #[test]
    fn edits_follow_their_folders_and_keep_the_other_change() {
        let before = form("old", "ann", &[("a", "A"), ("b", "B"), ("c", "C")]);
        let typed = form("", "ann", &[("a", "A"), ("b", "mine"), ("c", "kept"), ("d", "D")]);
        let now = form("old", "bob", &[("b", "B"), ("e", "E")]);
        assert_eq!(
            merged(&before, &typed, now).0,
            form("", "bob", &[("b", "mine"), ("e", "E"), ("c", "kept"), ("d", "D")]).0
        );
    }
}
