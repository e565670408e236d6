//! The `fetch` settings that refer to names on the site: marker files, and the folder to which fetched files are moved.

use flotilla_settings::SettingError;

use crate::FetchStep;

const PLACEHOLDERS: [&str; 2] = ["{name}", "{stem}"];

/// The name pattern for a file's marker.
#[derive(Clone, Copy, Debug)]
pub struct Marker<'a>(pub &'a str);

impl Marker<'_> {
    /// The text before and after the placeholder.
    fn ends(&self) -> Option<(&str, &str)> {
        PLACEHOLDERS.iter().find_map(|placeholder| self.0.split_once(placeholder))
    }

    /// The name of the marker for the file with this name.
    pub fn of(&self, name: &str) -> String {
        let Some((before, behind)) = self.ends() else { return self.0.to_owned() };
        let stem = name.rsplit_once('.').map(|(stem, _)| stem).filter(|stem| !stem.is_empty()).unwrap_or(name);
        format!("{before}{}{behind}", if self.0.contains("{stem}") { stem } else { name })
    }

    /// Whether a file with this name is a marker.
    pub fn matches(&self, name: &str) -> bool {
        match self.ends() {
            Some((before, behind)) => name.strip_prefix(before).is_some_and(|rest| rest.ends_with(behind)),
            None => name == self.0,
        }
    }

    fn is_valid(&self) -> bool {
        let fixed = self.ends().map_or_else(|| self.0.to_owned(), |(before, behind)| [before, behind].concat());
        !fixed.is_empty() && !fixed.contains(['{', '}', '/', '\\', '*', '?'])
    }
}

/// The folder under which a pattern puts all files: the part of the path before the first placeholder.
pub fn archive_of(pattern: &str) -> &str {
    let fixed = match pattern.split_once('{') {
        Some((before, _)) => before.rsplit_once('/').map_or("", |(folders, _)| folders),
        None => pattern,
    };
    fixed.trim_matches('/')
}

pub(crate) fn check_fetch(step: &FetchStep) -> Result<(), SettingError> {
    if step.marker.as_deref().is_some_and(|pattern| !Marker(pattern).is_valid()) {
        let why = "use a name without wildcards that contains {name} or {stem} at most once, such as {name}.done";
        return Err(SettingError::new("marker", why));
    }
    let Some(move_to) = step.move_to.as_deref().map(|pattern| pattern.trim_matches('/')) else { return Ok(()) };
    // Many servers ignore case.
    let folder = step.folder.as_deref().unwrap_or_default().trim_matches('/').to_lowercase();
    let archive = archive_of(move_to).to_lowercase();
    let move_to = move_to.to_lowercase();
    let why = if step.deletes {
        "choose either deletes or move_to"
    } else if move_to.is_empty() || move_to == folder {
        "specify a different folder from the one being fetched"
    } else if step.recursive && (archive.is_empty() || format!("{folder}/").starts_with(&format!("{archive}/"))) {
        "with recursive, begin with a fixed folder that holds only moved files, such as done/{date}"
    } else {
        return Ok(());
    };
    Err(SettingError::new("move_to", why))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_marker_is_named_after_its_file_or_covers_the_folder() {
        for (pattern, marker) in [("{name}.done", "a.b.csv.done"), ("ok_{stem}", "ok_a.b"), ("READY", "READY")] {
            assert_eq!(Marker(pattern).of("a.b.csv"), marker);
            assert!(Marker(pattern).matches(marker) && !Marker(pattern).matches("a.b.csv"), "{pattern}");
        }
    }

    #[test]
    fn settings_that_would_fetch_nothing_or_refetch_forever_are_refused() {
        let field = |step| check_fetch(&serde_json::from_value(step).unwrap()).err().map(|error| error.field);
        for marker in ["{name}", "*.done", "{date}.ok", "{name}.{stem}", "", "ok/{name}"] {
            assert_eq!(field(json!({"marker": marker})).as_deref(), Some("marker"), "{marker}");
        }
        for step in [
            json!({"move_to": "done", "deletes": true}),
            json!({"move_to": "/out/", "folder": "out"}),
            json!({"move_to": "OUT", "folder": "out"}),
            json!({"move_to": "{date}", "recursive": true}),
            json!({"move_to": "out/{date}", "folder": "out", "recursive": true}),
        ] {
            assert_eq!(field(step.clone()).as_deref(), Some("move_to"), "{step}");
        }
        assert_eq!(field(json!({"move_to": "out/done/{date}", "folder": "out", "recursive": true})), None);
    }
}
