use serde_json::{Value, json};

use super::*;
use crate::check::example;
use crate::{Checker, Naming, StepChange};

fn plan(settings: Value, data_sets: bool, names: &[&str]) -> Result<SendPlan, NamingError> {
    let step: SendStep = serde_json::from_value(settings).unwrap();
    let files: Vec<_> = names.iter().map(|name| example(name).unwrap()).collect();
    let values = Placeholders { account: "ann", files: &files, first_number: 7, ..Placeholders::default() };
    let paths = Naming::of(&StepChange::Send(step.clone()), files.len()).paths(&values)?;
    SendPlan::new(&step, &SiteSettings { data_sets, ..SiteSettings::default() }, &values, &paths)
}

fn triggers(settings: Value, data_sets: bool, names: &[&str]) -> Vec<(String, Vec<u8>)> {
    let triggers = plan(settings, data_sets, names).unwrap().triggers;
    triggers.into_iter().map(|trigger| (trigger.path.to_string(), trigger.contents)).collect()
}

#[test]
fn commands_that_would_break_the_session_are_refused_for_steps_and_sites() {
    for (command, is_before, is_after) in [
        ("SITE RECFM=FB LRECL=80 SBDATACONN=(IBM-1141,ISO8859-1)", true, true),
        ("site lrecl={part:2} DCBDSN='PROD.{stem}' filetype=seq", true, true),
        ("SITE CHMOD 640 {name}", true, true),
        ("DELE /in/{name}.old", false, true),
        ("ALLO {size}", true, false),
        ("SITE {stem}", false, false),
        ("SITE RECFM=FB {stem}=1", false, false),
        ("SITE FILE=JES", false, false),
        ("SITE FILETYPE={stem}", false, false),
        ("SITE CTRLC=7BIT", false, false),
        ("SITE A\r\nPROT C", false, false),
        ("SITE", false, false),
        ("{stem} x", false, false),
        ("{literal:PROT} C", false, false),
        ("quote SITE LRECL=80", false, false),
        ("CCC", false, false),
        ("MODE B", false, false),
        ("TYPE A", false, false),
        ("USER root", false, false),
        ("PORT 127,0,0,1,4,1", false, false),
        ("STOR a", false, false),
    ] {
        for (subject, field, is_allowed) in [
            ("send", "before", is_before),
            ("fetch", "before", is_before),
            ("site", "before_send", is_before),
            ("send", "after", is_after),
            ("site", "after_send", is_after),
        ] {
            let errors = Checker::default().settings(subject, &json!({field: [command]}), &[]);
            assert_eq!(errors.is_empty(), is_allowed, "{subject} {field}={command}: {errors:?}");
        }
    }
}

#[test]
fn a_value_adds_no_parameter_and_names_no_other_data_set() {
    let before = json!({"name": "P{counter:2}_{name}", "before": ["SITE LRECL={part:2} DATACLASS={part:1}"]});
    assert_eq!(plan(before, false, &["80.txt"]).unwrap().before, [["SITE LRECL=80 DATACLASS=P07"]]);
    for name in ["80 FILETYPE=JES.txt", "80,1.txt", "a=b.txt", "a'b.txt", "-R.txt", "..txt"] {
        let error = plan(json!({"before": ["SITE LRECL={stem}"]}), false, &[name]).unwrap_err().to_string();
        assert!(error.starts_with("before: {stem} is"), "{name}: {error}");
    }
    for (template, name, is_allowed) in [
        ("'PROD.{stem}(+1)'", "SEPA.xml", true),
        ("'PROD.LIB({stem})'", "PAY.xml", true),
        ("'PROD.IN({stem})'", "-1.xml", false),
        ("{name}", "'SYS1.PARMLIB'", false),
        ("'PROD.{name}'", "LIB(MEMBER)", false),
    ] {
        assert_eq!(plan(json!({"name": template}), true, &[name]).is_ok(), is_allowed, "{template} {name}");
    }
}

#[test]
fn a_trigger_is_named_after_the_file_at_the_site_and_has_its_own_format() {
    let step = json!({"folder": "in", "name": "P{counter}.xml", "trigger": "{stem}.ok",
        "trigger_lines": ["{name}", "END"], "trigger_line_endings": "crlf"});
    let expected =
        [("in/P7.ok".to_owned(), b"P7.xml\r\nEND\r\n".to_vec()), ("in/P8.ok".into(), b"P8.xml\r\nEND\r\n".into())];
    assert_eq!(triggers(step, false, &["a", "b"]), expected);
    let step = json!({"name": "'A.B'", "trigger": "'{name}.OK'", "trigger_lines": ["{name}"],
        "trigger_charset": "IBM1141", "trigger_record_length": 4});
    assert_eq!(triggers(step, true, &["a"]), [("'A.B.OK'".to_owned(), vec![0xC1, 0x4B, 0xC2, 0x40])]);
    let step = json!({"trigger": "T", "trigger_lines": ["{name}"], "trigger_charset": "IBM1141"});
    assert!(plan(step, false, &["łódź"]).unwrap_err().to_string().contains("`trigger_charset`"));
    assert!(plan(json!({"trigger": "{stem}.ok"}), false, &["a.xml", "a.ok"]).is_err());
}

#[test]
fn files_share_a_trigger_of_one_name_unless_it_is_a_new_generation() {
    for (name, line, expected) in [
        ("READY", "{name}", vec!["a\nb\n"]),
        ("READY", "{count} files", vec!["2 files\n"]),
        ("'GO(+1)'", "GO", vec!["GO\n", "GO\n"]),
    ] {
        let found = triggers(json!({"trigger": name, "trigger_lines": [line]}), true, &["a", "b"]);
        let texts: Vec<_> = found.iter().map(|(_, contents)| str::from_utf8(contents).unwrap()).collect();
        assert_eq!(texts, expected, "{name} {line}");
    }
}

#[test]
fn a_generation_gets_its_own_trigger_before_the_next_one_is_sent() {
    for (name, trigger, is_paired) in
        [("'IN(+1)'", "'GO(+1)'", true), ("'IN(+1)'", "'READY'", false), ("{name}", "{name}.OK", false)]
    {
        let planned = plan(json!({"name": name, "trigger": trigger}), true, &["a", "b"]).unwrap();
        assert_eq!(planned.is_paired, is_paired, "{name} {trigger}");
    }
}

#[test]
fn contradictory_settings_are_refused_by_name() {
    for (mut settings, field) in [
        (json!({"name": "'A.B(+1)'", "after": ["RNFR a", "RNTO b"], "trigger": "'A.T(+1)'"}), None),
        (json!({"after": ["RNFR a"]}), Some("after")),
        (json!({"after": ["RNTO a"]}), Some("after")),
        (json!({"name": "'A.B'", "folder": "in"}), Some("folder")),
        (json!({"name": "'A.B'", "trigger": "{name}.OK"}), Some("trigger")),
        (json!({"trigger_lines": ["a"]}), Some("trigger")),
        (json!({"trigger": "{counter}.ok"}), Some("trigger")),
        (json!({"trigger": "a", "trigger_charset": "037"}), Some("trigger_lines")),
        (json!({"trigger": "a", "trigger_lines": ["a"], "trigger_charset": "ebcdic"}), Some("trigger_charset")),
    ] {
        (settings["type"], settings["site"]) = (json!("send"), json!("host"));
        let change: StepChange = serde_json::from_value(settings.clone()).unwrap();
        assert_eq!(change.declaration().check().err().map(|error| error.field).as_deref(), field, "{settings}");
        if field.is_none() {
            assert_eq!(Checker::default().settings("send", &settings, &[]), []);
        }
    }
}

#[test]
fn a_file_is_not_converted_by_both_the_step_and_the_server() {
    for (lines, wrong) in [
        ("convert to=1141; send site=s as_text", Some(1)),
        ("convert to_record_length=80; rename name=a; send site=s as_text", Some(2)),
        ("convert to=1141; send site=s", None),
        ("convert to=latin1; send site=s as_text", None),
        ("convert to=1141; convert from=1141; send site=s as_text", None),
    ] {
        let kind = flotilla_model::KindPattern::parse("file.received").unwrap();
        let refused = crate::check_order(&kind, &crate::afterwards::tests::steps(lines)).err();
        assert_eq!(refused.map(|error| error.position), wrong, "{lines}");
    }
}
