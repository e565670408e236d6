use flotilla_model::{BlobId, NamedValues};

use super::*;
use crate::check::example;

#[test]
fn placeholders_are_expanded_only_once() {
    let files = [example("in/PAY_{date}-7.csv").unwrap(), example(".profile").unwrap()];
    let at_ms = "2027-06-30T22:30:05Z".parse::<Timestamp>().unwrap().as_millisecond() as u64;
    let values = Placeholders { account: "ann", files: &files, at_ms, first_number: 9, ..Placeholders::default() };
    for (pattern, index, expected) in [
        ("{folder}/{stem}.{ext}", 0, "in/PAY_{date}-7.csv"),
        ("{part:1}{part:3}{part:4}", 0, "PAY7"),
        ("{stem}|{ext}|{counter:4}", 1, ".profile||0010"),
        ("{date} {time} {date:%d.%m. %H:%M@Europe/Berlin}", 0, "2027-06-30 223005 01.07. 00:30"),
        ("{{{account}} {count}", 0, "{ann} 2"),
        ("{literal:%DATE%@a:b}", 0, "%DATE%@a:b"),
    ] {
        assert_eq!(values.fill(pattern, index).unwrap(), expected);
    }
    for wrong in ["{nmae}", "{name", "{part:0}", "{counter:999999}", "{date:%}", "{date@Mars}"] {
        assert!(values.fill(wrong, 0).is_err(), "{wrong}");
    }
}

#[test]
fn expanded_texts_are_bounded() {
    let files = vec![example(&["x".repeat(200).as_str(); 20].join("/")).unwrap(); 200];
    let values = Placeholders { files: &files, ..Placeholders::default() };
    assert!(values.fill("{files}", 0).is_ok() && values.fill_name("{path}", 0).is_ok());
    assert!(values.fill(&"{files}".repeat(1000), 0).unwrap_err().to_string().contains("more than 1048576 bytes"));
    assert!(values.folder("{path}/{path}", 0).unwrap_err().to_string().contains("more than 4096 bytes"));
    assert!(values.patterns(&["{files}".to_owned()]).is_err());
}

#[test]
fn filters_take_parts_of_a_text() {
    let files = [example("in/Pay_47-11_ä.csv").unwrap()];
    let lookups = Lookups::default();
    let values = Placeholders { files: &files, lookups: Some(&lookups), ..Placeholders::default() };
    for (pattern, expected) in [
        ("{stem|upper} {name|lower}", Ok("PAY_47-11_Ä pay_47-11_ä.csv")),
        ("{stem|field:2:_} {stem|field:-1:_} {stem|field:2:_47-}", Ok("47-11 ä 11_ä")),
        ("{stem|slice:1:3} {stem|slice:-4} {stem|slice:5:-3} {ext|slice:2:99}", Ok("Pay 11_ä 47-11 sv")),
        ("{stem|replace:_:|replace:-:--|upper} {time:%H:%M|replace:::.}", Ok("PAY47--11Ä 00.00")),
        ("{date:%d|%m} {date:%b|%d|upper} {literal:a|upper}", Ok("01|01 JAN|01 a|upper")),
        ("{stem|field:4:_}", Err("leaves nothing")),
        ("{stem|slice:20}", Err("leaves nothing")),
        ("{stem|slice:3:2}", Err("is not a filter")),
        ("{stem|field:0:_}", Err("is not a filter")),
        ("{stem|uper}", Err("is not a filter")),
        (&format!("{{stem{}}}", "|replace:_:__________".repeat(4)), Err("more than 4096 bytes")),
    ] {
        match (values.fill(pattern, 0), expected) {
            (Ok(text), Ok(expected)) => assert_eq!(text, expected),
            (Err(error), Err(expected)) => assert!(error.to_string().contains(expected), "{pattern}: {error}"),
            (found, _) => panic!("{pattern}: {found:?}"),
        }
    }
}

#[test]
fn working_days_leave_out_weekends_and_holidays() {
    let holidays = Holidays::parse(&["2027-03-26".to_owned(), "03-29".to_owned()]).unwrap();
    // Good Friday, Easter Sunday with its change of the clocks, and the Tuesday after it.
    for (day, placeholder, expected) in [
        (25, "date+1wd", 30),
        (30, "date-1wd", 25),
        (30, "date-3wd", 23),
        (30, "date+0wd", 30),
        (27, "date+0wd", 30),
        (27, "date-0wd", 25),
        (27, "date+1d", 28),
        (30, "date-4d", 26),
    ] {
        let zone = Zone::parse("Europe/Berlin").unwrap().time_zone();
        let time = jiff::civil::date(2027, 3, day).at(2, 30, 0, 0).to_zoned_datetime(zone).unwrap();
        let found = DayOffset::parse(placeholder).unwrap().0.applied_to(&time, &holidays).unwrap();
        assert_eq!(found.day(), expected, "{placeholder} on day {day}");
    }
    let at_ms = "2027-01-01T23:30:00Z".parse::<Timestamp>().unwrap().as_millisecond() as u64;
    let lookups = Lookups::default();
    let values = Placeholders { at_ms, lookups: Some(&lookups), ..Placeholders::default() };
    let filled = values.fill("{date-1d} {date-1d:%d.%m.@Europe/Berlin} {date+1wd:%a|upper}", 0);
    assert_eq!(filled.unwrap(), "2026-12-31 01.01. MON");
    for wrong in ["{date+1wd(gone)}", "{date+1}", "{date+1w}", "{date+1000d}", "{date+1d(target)}", "{time+1d}"] {
        assert!(values.fill(wrong, 0).is_err(), "{wrong}");
    }
}

/// One file for each text, which is its value `id`.
fn files_with(texts: &[&str]) -> (Vec<WorkFile>, Lookups) {
    let mut files = vec![example("a").unwrap(); texts.len()];
    (0..).zip(&mut files).for_each(|(blob, one)| one.file.blob = BlobId(blob));
    let found: Vec<_> = texts.iter().map(|text| NamedValues::from([("id".to_owned(), (*text).to_owned())])).collect();
    let values = Lookups::default().with_found(&files, &found);
    (files, Lookups { values, ..Lookups::default() })
}

#[test]
fn a_value_from_a_file_stays_text() {
    for (text, place, problem) in [
        ("../x", Place::Path, "file or folder name"),
        ("..", Place::Path, "file or folder name"),
        ("a\\b", Place::Path, "file or folder name"),
        ("*", Place::Pattern, "wildcard"),
        ("a LRECL=1", Place::Word, "command"),
        ("x\r\nBcc: b", Place::Text, "line break"),
    ] {
        let (files, lookups) = files_with(&[text]);
        let values = Placeholders { files: &files, lookups: Some(&lookups), ..Placeholders::default() };
        let error = values.fill_as("{value.id}", 0, place).unwrap_err().to_string();
        assert!(error.contains(problem), "{text:?}: {error}");
    }
    let (files, lookups) = files_with(&["{name}/.."]);
    let values = Placeholders { files: &files, lookups: Some(&lookups), ..Placeholders::default() };
    assert_eq!(values.fill_name("{value.id|replace:/:-}", 0).unwrap(), "{name}-..");
    assert!(values.folder("in/{value.id|slice:-2}", 0).is_err());
    assert_eq!(values.fill("{value.other}", 0), Err(NamingError::MissingValue("other".to_owned())));
    assert_eq!(Placeholders { reason: "failed", ..values }.fill("{value.other}", 0).unwrap(), "(unknown)");
}

#[test]
fn one_text_for_all_files_never_takes_the_first_value() {
    let (files, lookups) = files_with(&["a1", "a2"]);
    let values = Placeholders { files: &files, lookups: Some(&lookups), ..Placeholders::default() };
    assert_eq!([0, 1].map(|index| values.fill_name("{value.id}", index).unwrap()), ["a1", "a2"]);
    let joint = Placeholders { is_joint: true, ..values };
    assert_eq!(joint.fill_name("{value.id}", 0), Err(NamingError::SeveralValues("id".to_owned())));
    assert_eq!(joint.fill("{value.id} {value.id|slice:1:1}", 0).unwrap(), "a1, a2 a");
}

#[test]
fn a_date_counts_in_names_but_not_in_mails() {
    use flotilla_model::ActionKind;
    for (kind, settings, expected) in [
        (ActionKind::Send, r#"{"name":"{date-1d}.xml"}"#, true),
        (ActionKind::Send, r#"{"timeout":"1s","name":"date"}"#, false),
        (ActionKind::Notify, r#"{"subject":"{time}"}"#, false),
    ] {
        assert_eq!(uses_date(&Step::Action { kind, settings: settings.to_owned() }), expected, "{settings}");
    }
}
