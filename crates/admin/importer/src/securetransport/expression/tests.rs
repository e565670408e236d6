//! The translated subset, and its borders.

use super::*;

const SCOPE: Scope<'static> = Scope {
    account: "Acme",
    time_zone: Some("Europe/Berlin"),
    is_original: true,
    current: Some("currentfulltarget"),
    has_extension: Some(true),
};

#[test]
fn the_subset_becomes_placeholders() {
    for (text, expected) in [
        ("a{b}.txt", "a{{b}.txt"),
        ("${ transfer['target'] }.ok", "{name}.ok"),
        ("${basename(currentfulltarget)}-x${extension(transfer.target)}", "{stem}-x.{ext}"),
        ("${filename(transfer.targetFull).toUpperCase()}", "{name|upper}"),
        ("${concat(account.name, extension(transfer.target)).toLowerCase()}", "acme.{ext|lower}"),
        ("${date('yyyyMMdd_HHmmss')}", "{date:%Y%m%d_%H%M%S@Europe/Berlin}"),
        ("${dayOffset(\"yy-MM-dd\", '+7')}", "{date+7d:%y-%m-%d@Europe/Berlin}"),
        ("${dayOffset('DDD', -1)}", "{date-1d:%j@Europe/Berlin}"),
        ("${transfer.target.substring(0, 5)}${transfer.target.substring(7)}", "{name|slice:1:5}{name|slice:8}"),
        ("${extract(basename(transfer.target),'_',2).toUpperCase()}", "{stem|field:2:_|upper}"),
        (r"${transfer.target.replace('\\.tmp', '')}", "{name|replace:.tmp:}"),
        ("${'}'}", "}"),
    ] {
        assert_eq!(SCOPE.template(text).as_deref(), Ok(expected), "{text}");
    }
    assert!(SCOPE.name("${date('yyyy')}").is_ok() && SCOPE.name("${date('yyyy/MM')}").is_err());
    let bare = Scope { has_extension: Some(false), ..SCOPE };
    assert_eq!(bare.template("x${extension(transfer.target)}").as_deref(), Ok("x"));
}

#[test]
fn everything_else_is_refused_with_its_reason() {
    let deep = format!("${{{}1{}}}", "(".repeat(100), ")".repeat(100));
    for (text, reason) in [
        ("${random()}", "random() is not translated"),
        ("${timestamp}", "variable timestamp"),
        ("${currentfulltarget}", "variable currentfulltarget"),
        ("${stenv.target}", "variable stenv.target"),
        ("${basename(transfer.target.toUpperCase())}", "only for the file itself"),
        ("${date('EEE')}", "EEE in a date"),
        ("${date()}", "date() is not translated"),
        ("${transfer.target.replace('(.*)_(.*)', '$2_$1')}", "fixed text"),
        ("${transfer.target.replace('.tmp', '')}", "fixed text"),
        ("${extract(transfer.target, '.', 1)}", "not with these arguments"),
        ("${transfer.target.substring(3, 3)}", "not with these arguments"),
        ("${transfer.target ? 'a' : 'b'}", "ends before `? 'a'"),
        ("${transfer.target.matches(", "incomplete"),
        ("${'a}", "closing quote"),
        (r"\${name}", "backslash"),
        (&deep, "nested"),
        (&"ä".repeat(600), "more than 1024 bytes"),
    ] {
        let error = SCOPE.template(text).unwrap_err().to_string();
        assert!(error.contains(reason), "{text}: {error}");
    }
    assert!(
        Scope { time_zone: None, ..SCOPE }.template("${date('yy')}").unwrap_err().to_string().contains("--time-zone")
    );
}

#[test]
fn the_original_name_is_unknown_after_a_step_has_changed_it() {
    let mut scope = SCOPE;
    scope.rename(Some("{stem}.dat"));
    assert!(scope.template("${transfer.target}").is_err());
    assert_eq!(scope.template("x${extension(currentfulltarget)}").as_deref(), Ok("x.{ext}"));
    scope.rename(None);
    assert!(scope.template("x${extension(currentfulltarget)}").is_err());
}

#[test]
fn conditions_on_the_name_become_regular_expressions() {
    for (text, regex) in [
        (r"${transfer.target.matches('.*\\.txt')}", r".*\.txt"),
        ("${extension(transfer.target) eq '.csv'}", r".*\.csv"),
        ("${'a.b' == filename(transfer.targetFull)}", r"a\.b"),
        ("${transfer.target.startsWith('A') or transfer.target.contains('+')}", r"(?:A.*)|(?:.*\+.*)"),
    ] {
        assert_eq!(condition(text).unwrap().regex, regex);
    }
    for text in [
        r"${transfer.target.matches('.*\.txt')}",
        "${transfer.target.endsWith('a') && transfer.target.startsWith('b')}",
        "${!transfer.target.endsWith('a')}",
        "${transfer.targetFull.matches('a')}",
        "${extension(transfer.target) eq 'csv'}",
        "${account.disabled != '0'}",
        "transfer.target",
        "",
    ] {
        assert!(condition(text).is_err(), "{text}");
    }
}
