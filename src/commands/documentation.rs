//! `flotilla manual`: the manual without a running node.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use flotilla_cli::exit::{USAGE, coded};
use flotilla_cli::output::{Format, answer, print};
use flotilla_cli::program::ManualArguments;
use flotilla_manual::Site;
use serde_json::json;

use crate::embedded_manual::MANUAL;

pub(super) fn run(arguments: &ManualArguments, format: Format) -> Result<()> {
    match (&arguments.page, &arguments.out) {
        (Some(name), _) => show(name, format),
        (None, Some(folder)) => {
            let files = write_site(&MANUAL, folder)?;
            let start = folder.join("index.html");
            answer(format, &json!({ "files": files, "start": start.to_string_lossy() }), |_| {
                format!("{files} files written; open {}", start.display())
            })
        }
        (None, None) => list(format),
    }
}

fn show(name: &str, format: Format) -> Result<()> {
    let page = MANUAL.page(name).map_err(|unknown| coded(USAGE, unknown.to_string()))?;
    if format == Format::Text {
        return print(page.markdown);
    }
    let document = json!({ "name": page.name, "title": page.document().title(), "markdown": page.markdown });
    answer(format, &document, |_| String::new())
}

fn list(format: Format) -> Result<()> {
    let pages: Vec<_> = MANUAL.pages().map(|page| (page.name, page.document().title().to_owned())).collect();
    let items: Vec<_> = pages.iter().map(|(name, title)| json!({ "name": name, "title": title })).collect();
    answer(format, &json!({ "items": items }), |_| {
        let width = pages.iter().map(|(name, _)| name.len()).max().unwrap_or_default();
        pages.iter().map(|(name, title)| format!("{name:width$}  {title}")).collect::<Vec<_>>().join("\n")
    })
}

/// Returns the number of files. Another site's folder is refused, because its `index.html` would be lost.
fn write_site(site: &Site, folder: &Path) -> Result<usize> {
    let has_files = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
    if has_files && !folder.join(Site::SEARCH_INDEX).is_file() {
        return Err(coded(USAGE, format!("{} contains other files: choose a new or empty folder", folder.display())));
    }
    // The file that marks a copy comes first, so that an interrupted run can be repeated.
    let mut paths: Vec<&str> = site.paths().collect();
    paths.sort_by_key(|path| *path != Site::SEARCH_INDEX);
    for (path, file) in paths.iter().filter_map(|path| Some((folder.join(path), site.file(path)?))) {
        let written = fs::create_dir_all(path.parent().unwrap_or(folder)).and_then(|()| fs::write(&path, &file.bytes));
        written.with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(paths.len())
}

#[cfg(test)]
mod tests {
    use flotilla_manual::Source;

    use super::*;

    #[test]
    fn a_site_replaces_an_earlier_copy_but_no_other_files() {
        let site = Site::new([Source { path: "docs/README.md".into(), bytes: "# Manual\n".as_bytes().into() }]);
        let top = tempfile::tempdir().unwrap();
        let copy = top.path().join("www/manual");
        for _ in 0..2 {
            assert_eq!(write_site(&site, &copy).unwrap(), site.paths().count());
        }
        assert!(site.paths().all(|path| fs::read(copy.join(path)).unwrap() == *site.file(path).unwrap().bytes));

        fs::write(top.path().join("index.html"), "another site").unwrap();
        let refusal = write_site(&site, top.path()).unwrap_err().to_string();
        assert!(refusal.contains("contains other files"), "{refusal}");
        assert_eq!(fs::read_to_string(top.path().join("index.html")).unwrap(), "another site");
    }
}
