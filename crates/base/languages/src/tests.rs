use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use crate::Language;
use crate::language::FILES;

fn language(tag: &str) -> Language {
    Language::find(tag).unwrap()
}

/// The placeholders of each text. The forms of a plural count as one text, because languages differ in them.
fn placeholders(language: Language) -> BTreeMap<&'static str, BTreeSet<&'static str>> {
    let mut found: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (key, text) in language.patterns("").filter(|(key, _)| !key.starts_with("language.plurals.")) {
        assert!(!text.trim().is_empty(), "{language:?} has no text for {key}");
        let is_plural = |stem: &&str| language.pattern(&format!("{stem}.other")).is_some();
        let is_form = |form: &str| ["zero", "one", "two", "few", "many", "other"].contains(&form);
        let stem = key.rsplit_once('.').filter(|(_, form)| is_form(form)).map(|(stem, _)| stem).filter(is_plural);
        let names = text.split('{').skip(1).filter_map(|piece| Some(piece.split_once('}')?.0));
        found.entry(stem.unwrap_or(key)).or_default().extend(names);
    }
    found
}

#[test]
fn all_files_have_the_same_keys_and_placeholders() {
    for (tag, file) in FILES {
        file.parse::<toml::Table>().unwrap_or_else(|error| panic!("{tag}.toml: {error}"));
    }
    let english = placeholders(Language::english());
    for language in Language::all() {
        let own = placeholders(language);
        let differing: BTreeSet<_> =
            english.keys().chain(own.keys()).filter(|key| english.get(*key) != own.get(*key)).collect();
        assert!(differing.is_empty(), "{language:?} differs from English in {differing:?}");
        assert_eq!(language.pattern("language.months").unwrap().split(' ').count(), 12, "{language:?}");
    }
}

fn find_unknown_keys(path: &Path, known: &BTreeSet<&str>, unknown: &mut Vec<String>) {
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            find_unknown_keys(&entry.unwrap().path(), known, unknown);
        }
    } else if let Ok(source) = fs::read_to_string(path) {
        let keys = source.split(".text(\"").skip(1).filter_map(|rest| Some(rest.split_once("\")")?.0));
        let is_key = |key: &str| {
            key.contains('.') && key.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-'))
        };
        unknown.extend(
            keys.filter(|key| is_key(key) && !known.contains(key)).map(|key| format!("{}: {key}", path.display())),
        );
    }
}

#[test]
fn every_key_in_the_code_has_a_text() {
    let known = placeholders(Language::english()).into_keys().collect();
    let mut unknown = Vec::new();
    let groups =
        fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")).unwrap().map(|group| group.unwrap().path());
    let members =
        |group: &Path| fs::read_dir(group).into_iter().flatten().map(|entry| entry.unwrap().path()).collect::<Vec<_>>();
    for folder in groups.flat_map(|group| members(&group).into_iter().chain([group])) {
        if fs::read_to_string(folder.join("Cargo.toml")).is_ok_and(|manifest| manifest.contains("flotilla-languages")) {
            find_unknown_keys(&folder.join("src"), &known, &mut unknown);
            find_unknown_keys(&folder.join("templates"), &known, &mut unknown);
        }
    }
    assert!(unknown.is_empty(), "{unknown:#?}");
}

#[test]
fn the_header_chooses_by_weight_and_then_by_order() {
    for (header, tag) in [
        ("de-CH,de;q=0.9,en;q=0.8", Some("de")),
        ("x-none, FR;q=0.7, en;q=0.7", Some("fr")),
        ("en;q=0.2, de ; q=0.5", Some("de")),
        ("de;q=0, *", None),
        ("de;q=much,;,", None),
        ("", None),
    ] {
        assert_eq!(Language::preferred(header).map(Language::tag), tag, "{header}");
    }
}

#[test]
fn values_are_not_expanded_again() {
    let text = Language::english().text("language.time").with("date", "{clock}").with("clock", "{");
    assert_eq!(text.to_string(), "{clock}, { UTC");
}

#[test]
fn plurals_sizes_and_dates_follow_the_language() {
    let files = |tag: &str| [0, 1, 21].map(|count| language(tag).text("script.files").count(count).to_string());
    assert_eq!(files("en"), ["0 files", "1 file", "21 files"]);
    assert_eq!(files("fr"), ["0 fichier", "1 fichier", "21 fichiers"]);
    let sizes = [0, 999, 1000, 12_345, 999_999, u64::MAX].map(|bytes| Language::english().size(bytes));
    assert_eq!(sizes, ["0 B", "999 B", "1.0 kB", "12 kB", "1.0 MB", "18447 PB"]);
    assert_eq!(language("fr").size(4200), "4,2 ko");
    let times = ["en", "de", "fr"].map(|tag| language(tag).time(1_798_616_220_000));
    assert_eq!(times, ["30 Dec 2026, 07:37 UTC", "30. Dez. 2026, 07:37 UTC", "30 déc. 2026, 07:37 UTC"]);
}
