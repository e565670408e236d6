//! Every field has a syntax, and every syntax refuses what other products write.

use flotilla_model::{Command, FolderRights, PutAccount, PutPartnerGroup, SharedFolder};
use flotilla_settings::FieldKind;
use serde_json::json;

use super::*;
use crate::test_states::{START_MS, account, apply, with_accounts};

fn message(syntax: Syntax, text: &str) -> Option<String> {
    Checker::default().text("field", syntax, text).map(|error| error.message)
}

#[test]
fn every_field_declares_the_syntax_that_its_name_and_help_promise() {
    for (subject, settings) in syntax::subjects() {
        for field in settings.fields.iter().filter(|field| matches!(field.kind, FieldKind::Text | FieldKind::List)) {
            let place = format!("{subject} {}", field.name);
            let syntax = Syntax::of(subject, &field.name);
            assert!(
                field.format.as_deref().is_none_or(|format| Syntax::named(format).is_some()),
                "{place}: unknown format"
            );
            assert!(!field.help.contains("placeholders") || syntax.is_template(), "{place} promises placeholders");
            let words = ["folder", "path", "pattern", "url", "time_zone"];
            let is_special = words.iter().any(|word| field.name.contains(word))
                || ["name", "names", "into"].contains(&field.name.as_str())
                || field.help.contains("Patterns");
            assert!(!is_special || field.format.is_some(), "{place} needs #[schema(format = \"…\")]");
        }
    }
}

#[test]
fn no_text_field_takes_a_foreign_variable_or_an_unknown_placeholder() {
    for (subject, settings) in syntax::subjects() {
        for field in &settings.fields {
            let is_text = matches!(field.kind, FieldKind::Text | FieldKind::List | FieldKind::Arguments);
            let is_reference = !Reference::all_in(subject, &json!({&field.name: "a"})).is_empty();
            let syntax = Syntax::of(subject, &field.name);
            if !is_text || is_reference || syntax == Syntax::Parsed {
                continue;
            }
            let ours = if syntax.is_template() { "{nmae}" } else { "{date}" };
            for sample in ["${DATE}", "%DATE%", "$(date)", ours] {
                let text = if syntax == Syntax::Condition { format!("source={sample}") } else { sample.to_owned() };
                let errors = Checker::default().settings(subject, &json!({&field.name: text}), &[]);
                assert!(matches!(&errors[..], [one] if one.field == field.name), "{subject} {}={text}", field.name);
            }
        }
    }
}

#[test]
fn foreign_syntax_is_refused_with_what_to_write_instead() {
    use Syntax as S;
    let patterns = [
        ("*.{csv,xml}", "*.csv and *.xml"),
        ("*.{csv", "*.csv and *.xml"),
        ("[0-9]*.csv", "write ?"),
        ("*.csv;*.xml", "separately"),
        ("*.csv|*.xml", "separately"),
        ("*.csv *.xml", "separately"),
        ("PAY*.csv,INV*.csv", "separately"),
        ("ORDERS.EDI, INVOIC.EDI", "separately"),
        ("PAY*.csv INV*.csv", "separately"),
        ("PAY*,INV*", "separately"),
        ("*.bin>1M", "min_size"),
        (".csv", "put * before it"),
        ("Mu\u{308}ller*.csv", "type it again"),
        ("PAY_%.csv", "write * for any text"),
        ("PAY_####.csv", "write * for any text"),
        ("!*.tmp", "negation"),
        (r"^PAY_\d+\.csv$", "regular expression"),
        (".*.csv", "regular expression"),
        ("**/*.csv", "recursive"),
        ("in/*.csv", "folder separately"),
        ("\"*.csv\"", "quotation"),
        ("*.csv ", "blank"),
        ("PAY_YYYYMMDD.csv", "YYYYMMDD"),
    ];
    let of_patterns = patterns
        .into_iter()
        .flat_map(|(text, advice)| [(S::Pattern, text, advice), (S::PatternTemplate, text, advice)]);
    for (syntax, text, advice) in of_patterns.chain([
        (S::Pattern, "pay-{date}.csv", "write * in its place"),
        (S::SimplePattern, "*.tm?", "one *"),
        (S::SimplePattern, "*", "no route would start"),
        (S::NameTemplate, "{date:%D}_{name}", "create folders"),
        (S::NameTemplate, "{date:%G%m%d}", "write %Y"),
        (S::NameTemplate, "#{name}", "remove it"),
        (S::Condition, "protocol!=sftp", "operator"),
        (S::Condition, "source=10.0.0.0/8", "network"),
        (S::Folder, "out/{date}", "fixed folder"),
        (S::Folder, "out ", "blank"),
        (S::Folder, "in/*", "one folder"),
        (S::RuleFolder, "in=upload-only, out", "another rule"),
        (S::FolderTemplate, r"C:\out", "with /"),
        (S::FolderTemplate, "D:/out", "drive"),
        (S::FolderTemplate, "out/%Y%m%d", "{date:%Y%m%d}"),
        (S::SiteFolderTemplate, "~/in", "below the top folder"),
        (S::NameTemplate, "${basename(transfer.target)}.txt", "{stem}"),
        (S::NameTemplate, "${name}", "remove it"),
        (S::NameTemplate, "<date>_{name}", "{date:%Y%m%d}"),
        (S::NameTemplate, "[OrigName].bak", "{name}"),
        (S::NameTemplate, "{{name}}.bak", "write {name}"),
        (S::NameTemplate, "{{.ObjectName}}", "write {name}"),
        (S::TextTemplate, "Sent %TIMESTAMP#hhnnss%", "{time}"),
        (S::NameTemplate, "*.bak", "{stem}"),
        (S::NameTemplate, "{date:yyyyMMdd}", "%Y%m%d"),
        (S::NameTemplate, "{date:%Y%M%d}", "minute"),
        (S::NameTemplate, "{date@EST}", "America/New_York"),
        (S::NameTemplate, "{reason}", "only in mails"),
        (S::TextTemplate, "File <filename> has arrived", "{name}"),
        (S::TimeZone, "Etc/GMT+1", "reversed"),
        (S::Url, "sftp://host/out/*.csv", "one address"),
        (S::Argument, "--in={path}", "FLOTILLA_PATH"),
        (S::MailAddress, "a@example.org; b@example.org", "separately"),
        (S::Plain, "corp ", "blank"),
    ]) {
        let found = message(syntax, text).unwrap_or_default();
        assert!(found.contains(advice), "{syntax:?} {text}: {found}");
    }
}

#[test]
fn ordinary_and_escaped_names_are_accepted() {
    use Syntax as S;
    for (syntax, texts) in [
        (
            S::Pattern,
            &[
                "pain.00?.*.xml",
                "Report *.csv",
                "* (2).csv",
                "a.xml (2).pgp",
                "Lee, Ann v1.2 *.pdf",
                "a%20b #1.txt",
                "?final?*.csv",
                "a,b*",
                "~$*",
                "50%.txt",
                ".?*",
            ][..],
        ),
        (S::PatternTemplate, &["{stem}.done", "PAY_{date:%Y%m%d}*", "{{a}*", "{literal:[1]}.csv"]),
        (S::SimplePattern, &["._*", ".in.*", "~$*", "*._COPYING_", "*.$$$", ".*"]),
        (S::Folder, &["", "/", "/in/", "Reports [2026]", "R&D (old)", "Lee, Ann"]),
        (S::RuleFolder, &["a;b", "year=2026"]),
        (S::FolderTemplate, &["{folder}/{date:%Y/%m@Europe/Berlin}", "{partner.number}"]),
        (S::SiteFolderTemplate, &["/C:/in"]),
        (S::NameTemplate, &["{literal:%DATE%}-{name}", "{literal:$}{{x}", "#{counter:4} $100.txt"]),
        (S::TextTemplate, &["[Flotilla] 5% of $20, see <https://example.org>\n{files}\n{reason} "]),
        (S::TimeZone, &["UTC", "CET", "Etc/GMT", "Etc/GMT+0"]),
        (S::Url, &["https://[::1]:8/a%C3%A4%ABcd%20?b=*"]),
        (S::Argument, &["cat > ${FLOTILLA_OUTPUT}/a", " {} ", r#"{"name": 1}"#]),
        (S::Plain, &[r"CORP\ann", "host$", "Files <files@example.org>"]),
    ] {
        for text in texts {
            assert_eq!(message(syntax, text), None, "{syntax:?} {text}");
        }
    }
}

#[test]
fn a_stored_value_blocks_no_other_change() {
    let checker = Checker::default();
    let stored = json!({"names": ["*.a;*.b"]});
    let errors = |settings: Value| checker.settings("when", &settings, std::slice::from_ref(&stored)).len();
    assert_eq!(errors(json!({"names": ["*.c", "*.a;*.b"], "folder": "in"})), 0);
    assert_eq!(errors(json!({"names": ["*.a;*.b", "*.a;*.c"]})), 1);
    let rights = [StoredSetting::Rights(vec![FolderRights { folder: "in/*".to_owned(), rights: Vec::new() }])];
    assert_eq!([checker.account(&rights, &rights).len(), checker.account(&rights, &[]).len()], [0, 1]);
}

#[test]
fn conditions_that_exclude_every_file_are_refused_unless_they_are_stored() {
    let state = with_accounts(0);
    for (mut settings, field) in [
        (json!({"names": ["*.csv", "*.tmp"]}), Some("names")),
        (json!({"min_size": "10MB", "max_size": "1MB"}), Some("max_size")),
        (json!({"metadata": ["protocol=webdav"]}), Some("metadata")),
        (json!({"metadata": ["Protocol=https"]}), Some("metadata")),
        (json!({"metadata": ["protocol=sftp", "protocol=https"]}), Some("metadata")),
        (json!({"metadata": ["source=192.0.2.1-192.0.2.9"]}), Some("metadata")),
        (json!({"metadata": ["protocol=ftp*", "source=ann-sftp", "Owner=ann"], "names": ["*.*"]}), None),
    ] {
        settings["type"] = "when".into();
        let found =
            |former: &[Value]| Checker::of(&state).settings("when", &settings, former).pop().map(|error| error.field);
        assert_eq!(found(&[]).as_deref(), field, "{settings}");
        assert_eq!(found(std::slice::from_ref(&settings)), None, "{settings}");
    }
}

#[test]
fn a_folder_that_exists_may_have_any_name() {
    let mut state = with_accounts(1);
    let path = flotilla_model::FilePath::parse("%DATE%").unwrap();
    let is_refused = |state: &State| Checker::of(state).text("folder", Syntax::Folder, "/%DATE%").is_some();
    assert!(is_refused(&state));
    let shared = SharedFolder { name: path.clone(), owner: account(0), folder: path, rights: Vec::new() };
    let PutAccount { quota_bytes, quota_files, expected_version, now_ms, .. } = PutAccount::new(account(0), START_MS);
    let name = "g".parse().unwrap();
    let settings = vec![StoredSetting::SharedFolders(vec![shared])];
    let group = PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms };
    apply(&mut state, [Command::Partners(PutPartnerGroup(group))]);
    assert!(!is_refused(&state));
}
