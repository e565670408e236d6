//! Lists as people save them, and what they prove.

use flotilla_api::{DeliveredFile, DeliveredFiles};
use serde_json::{Value, json};

use super::*;

fn checksum(number: u64) -> String {
    format!("{number:a>64}")
}

fn file(number: u64, name: &str, id: &str) -> DeliveredFile {
    let mut file =
        DeliveredFile { event: number, path: format!("in/{name}"), sha256: checksum(number), ..Default::default() };
    file.values.push(serde_json::from_value(json!({"name": "id", "text": id})).unwrap());
    file
}

fn unknown(number: u64, name: &str, id: &str) -> DeliveredFile {
    let mut file = file(number, name, id);
    file.unknown.get_or_insert_default().answer_covers = 1;
    file
}

fn delivered(files: &[DeliveredFile]) -> DeliveredFiles {
    DeliveredFiles {
        destination: "host".to_owned(),
        period: ReconciliationQuery::default().period("2027-01-04T12:00:00Z".parse().unwrap()).unwrap(),
        files: files.to_vec(),
        side_files: vec![file(99, "pay.ok", "")],
        gaps: Vec::new(),
        examined_since: None,
    }
}

fn compare_with(files: &[DeliveredFile], bytes: &[u8], arguments: &ComparisonArguments) -> Result<Value> {
    compare_records(&delivered(files), bytes, arguments)
}

fn compare_records(sent: &DeliveredFiles, bytes: &[u8], arguments: &ComparisonArguments) -> Result<Value> {
    let rows = list::rows(bytes)?;
    let list = ReceiverList::read(&rows, &sent.files, arguments)?.without_side_files(sent);
    let comparison = ListComparison::of(sent, &list);
    let shown = text::of_comparison(&comparison);
    assert_eq!(shown.contains("queue resolve"), !comparison.proven_events.is_empty());
    assert!(!shown.contains("--do-it-again"));
    Ok(json!(comparison))
}

fn compare(files: &[DeliveredFile], list: impl AsRef<[u8]>) -> Result<Value> {
    compare_with(files, list.as_ref(), &ComparisonArguments::default())
}

fn kinds(result: &Value) -> Vec<&str> {
    result["findings"].as_array().unwrap().iter().map(|one| one["kind"].as_str().unwrap()).collect()
}

#[test]
fn a_list_is_read_however_it_was_saved() {
    let files = [file(1, "Löhne.xml", "007"), file(2, "b.xml", "M/2")];
    let texts = [
        "Löhne.xml\nb.xml",
        "\u{feff}File name\r\n\r\nC:\\in\\LÖHNE.XML\r\n/done/b.xml \r\n",
        "sep=;\nNr;Datei\n1;Löhne.xml\n;\n2;b.xml\n",
        "Received files, 4 January\n\nDatei;Betrag\nLöhne.xml;1,50\nDatei;Betrag\nb.xml;2,50\nSumme;4,00\n",
        "Received on 4.1.2027\nLöhne.xml\nb.xml\nTotal: 2 files\n",
        "10:00\tLöhne.xml\n11:00\tb.xml\n",
        "\"a;b\",Löhne.xml\n\"c;d\",b.xml\n",
        "MsgId\n=\"007\"\n'M/2\n",
        &format!("SHA-256\n{}\n{}\n", checksum(1).to_uppercase(), checksum(2)),
        &format!("{}  ./x\n{} *y\n", checksum(1), checksum(2)),
    ];
    let mut lists = texts.map(|text| text.as_bytes().to_vec()).to_vec();
    lists.push(texts[1].encode_utf16().flat_map(u16::to_le_bytes).collect());
    lists.push(b"L\xf6hne.xml\rb.xml\r".to_vec());
    for list in lists {
        let result = compare(&files, &list).unwrap();
        assert!(result["verdict"] == "equal" && result["listed"] == 2, "{result}");
    }
}

#[test]
fn a_data_set_matches_with_or_without_its_quotes() {
    let files = [file(1, "'PROD.IN.G0001V00'", "A1")];
    for list in ["PROD.IN.G0001V00", "'PROD.IN.G0001V00'", "PROD.IN.G0001V00'"] {
        assert_eq!(compare(&files, list).unwrap()["verdict"], "equal", "{list}");
    }
}

#[test]
fn each_difference_is_named() {
    let files = [file(1, "a", "A1"), file(2, "a", "A2"), file(3, "b", "B1")];
    for (list, expected) in [
        ("STRANGER\na\na\nb", &["only-at-receiver"][..]),
        ("my file.xml\na\na\nb", &["only-at-receiver"]),
        ("a\nb\nb", &["counts-differ", "counts-differ"]),
        ("name", &["only-in-flotilla", "only-in-flotilla"]),
        ("a,A1\na,A2\nb,", &["only-in-flotilla", "not-comparable"]),
    ] {
        let result = compare(&files, list).unwrap();
        assert_eq!(kinds(&result), expected, "{list}");
        assert_eq!(result["verdict"], "different");
    }
    let changed = compare(&files[2..], format!("b,{}", checksum(9))).unwrap();
    assert_eq!(kinds(&changed), ["only-in-flotilla", "only-at-receiver"]);
}

#[test]
fn an_unusable_list_is_refused_with_its_cause() {
    let files = [file(1, "a", "001234"), file(2, "b", "202701040000000123")];
    for (list, cause) in [
        ("id\n1234", "line 2: \"1234\" looks like a number"),
        ("1234.0", "perhaps from \"001234\""),
        ("202701040000000000", "perhaps from \"202701040000000123\""),
        ("2.02701E+17", "a spreadsheet has changed"),
        ("id\n2,02701E+17\n2,02701E+17", "a spreadsheet has changed"),
        ("d41d8cd98f00b204e9800998ecf8427e", "not SHA-256"),
        ("sent,got\na,a\nb,", "choose one with --column"),
        ("x,y", "check the day"),
        ("\"a\nb\n", "unclosed quote"),
        ("PK\x03\x04", "save the sheet as CSV"),
        ("\n", "is empty"),
    ] {
        let error = compare(&files, list).unwrap_err().to_string();
        assert!(error.contains(cause), "{list}: {error}");
    }
    let arguments = ComparisonArguments { column: Some("Got".to_owned()), ..Default::default() };
    assert_eq!(compare_with(&files, b"sent,got\na,b\nb,a", &arguments).unwrap()["verdict"], "equal");
}

#[test]
fn a_row_proves_an_arrival_only_if_it_can_stand_for_nothing_else() {
    let files = [file(1, "a", "07"), unknown(2, "a", "7"), unknown(3, "b", "B1")];
    for (list, proven) in [
        ("a", json!([])),
        ("a\nb", json!([3])),
        ("a\na", json!([2])),
        ("a\na\nb\nb", json!([])),
        ("a;ok\nb;Not received", json!([])),
        ("a;ok\nb;Not-received", json!([])),
        ("a;ok\nb;(NOK)", json!([])),
        ("a;ok\nb;Fehler!", json!([])),
        ("a;ok\nb;ok", json!([3])),
        ("7\nB1", json!([3])),
    ] {
        assert_eq!(compare(&files, list).unwrap()["proven_events"], proven, "{list}");
    }
    let absent = compare(&files, "a").unwrap();
    assert_eq!(kinds(&absent), ["unknown-not-listed", "unknown-not-proven"]);
    assert_eq!(absent["verdict"], "open");
}

#[test]
fn a_row_with_an_unexplained_word_or_code_proves_nothing() {
    let files = [file(1, "a.xml", "A1"), unknown(2, "error.xml", "B1")];
    for (heading, confirmed, in_doubt, is_proven) in [
        ("Note", "ok", "geweigerd", false),
        ("Note", "ok", "", false),
        ("Error", "", "", true),
        ("Note", "ok", "received but unreadable", false),
        ("Note", "rejected", "rejected", false),
        ("Note", "ontvangen", "ontvangen", true),
        ("Note", "", "Received", true),
        ("Return code", "0", "8", false),
        ("Return code", "0", "0", true),
        ("Size", "0", "8 KB", true),
        ("Time", "", "4 Jan 2027 09:14 CET", true),
        ("Stored as", "", "/pool/error.xml", true),
    ] {
        let list = format!("Id;{heading}\nA1;{confirmed}\nB1;{in_doubt}");
        assert_eq!(compare(&files, &list).unwrap()["proven_events"] == json!([2]), is_proven, "{list}");
    }
}

#[test]
fn a_partial_file_and_a_name_of_another_day_need_checksums() {
    let mut files = [unknown(1, "a", "A1"), unknown(2, "b", "B1")];
    files[0].unknown.as_mut().unwrap().may_be_partial = true;
    files[1].unknown.as_mut().unwrap().ambiguous_keys.insert("name".to_owned());
    assert_eq!(compare(&files, "a\nb").unwrap()["proven_events"], json!([]));
    assert_eq!(compare(&files, [checksum(1), checksum(2)].join("\n")).unwrap()["proven_events"], json!([1, 2]));
}

#[test]
fn an_event_is_proven_only_by_all_files_that_its_answer_settles() {
    for (covers, list, is_proven) in [
        ([1, 0], "a", true),
        ([1, 0], "b", false),
        ([2, 2], "a", false),
        ([2, 2], "a\nb", true),
        ([3, 3], "a\nb", false),
    ] {
        let mut files = [unknown(1, "a", "A1"), unknown(1, "b", "B1")];
        for (file, count) in files.iter_mut().zip(covers) {
            file.unknown.as_mut().unwrap().answer_covers = count;
        }
        assert_eq!(compare(&files, list).unwrap()["proven_events"] == json!([1]), is_proven, "{covers:?} {list}");
    }
}

#[test]
fn only_equal_lists_end_with_0() {
    use ListVerdict::{Different, Equal, Incomplete, Open};
    let code = |verdict| judge(verdict).err().map_or(0, |error| crate::exit::code_of(&error));
    assert_eq!([Equal, Open, Different, Incomplete].map(code), [0, 5, 1, 1]);
}

#[test]
fn a_status_that_confirms_nothing_is_not_equal() {
    let files = [file(1, "a.xml", "A1"), file(2, "b.xml", "B1")];
    for (first, second, is_equal) in [
        ("OK", "booked", true),
        ("new", "archived", true),
        ("OK", "no errors", true),
        ("OK", "pending", false),
        ("OK", "validation error", false),
        ("OK", "", false),
        ("AM05", "AM05", false),
    ] {
        let result = compare(&files, format!("File;Status\na.xml;{first}\nb.xml;{second}")).unwrap();
        assert_eq!(result["verdict"] == "equal", is_equal, "{first}, {second}: {result}");
    }
}

#[test]
fn a_gap_may_explain_what_only_the_receiver_has() {
    let mut sent = delivered(&[file(1, "a.xml", "A1"), file(2, "b.xml", "B1")]);
    let flotilla_api::ReportPeriod { since, until, .. } = sent.period;
    sent.gaps.push(flotilla_api::ReconciliationGap { code: "truncated".to_owned(), since, until, text: String::new() });
    for (list, verdict) in [
        ("a.xml\nb.xml", "incomplete"),
        ("a.xml\nb.xml\nc.xml", "incomplete"),
        ("a.xml\nb.xml\nb.xml", "incomplete"),
        ("a.xml\nc.xml", "different"),
    ] {
        let result = compare_records(&sent, list.as_bytes(), &ComparisonArguments::default()).unwrap();
        assert_eq!(result["verdict"], verdict, "{list}");
    }
}

#[test]
fn a_trigger_file_accounts_for_one_row() {
    let files = [file(1, "pay.xml", "A1")];
    let checksums = format!("{}\n{}", checksum(1), checksum(99));
    for list in ["pay.xml", "PAY.OK\npay.xml", "name;id\npay.xml;A1\npay.ok;", &checksums] {
        assert_eq!(compare(&files, list).unwrap()["verdict"], "equal", "{list}");
    }
    assert_eq!(kinds(&compare(&files, "pay.xml\npay.ok\npay.ok").unwrap()), ["only-at-receiver"]);
}

#[test]
fn a_generation_without_its_number_is_not_reported_as_missing() {
    let list = "Name\nPAY.IN.G0009V00\n";
    let confirmed = compare(&[file(1, "'PAY.IN(+1)'", "M1")], list).unwrap();
    assert_eq!(kinds(&confirmed), ["only-at-receiver", "not-comparable"]);
    let open = compare(&[unknown(1, "'PAY.IN(+1)'", "M1")], list).unwrap();
    assert!(open["findings"][1]["reason"].as_str().unwrap().contains("generation"), "{open}");
}

#[test]
fn a_delivered_file_that_the_list_calls_rejected_is_a_difference() {
    let files = [file(1, "a.xml", "1"), file(2, "b.xml", "2")];
    for (heading, usual, cell, is_refused) in [
        ("Note", "", "REJECTED: bad IBAN", true),
        ("Note", "", "Not received", true),
        ("Note", "ok", "NOK", true),
        ("Status", "booked", "partially rejected", true),
        ("Received", "yes", "no", true),
        ("Rejected", "no", "yes", true),
        ("Note", "", "Rejected: 3, accepted: 0", true),
        ("Status", "ok", "No errors", false),
        ("Result", "ok", "error-free", false),
        ("Status", "ok", "OK, 0 failed", false),
        ("Note", "", "failed-payments.xml", false),
        ("Duplicate", "yes", "no", false),
        ("Currency", "EUR", "NOK", false),
        ("Note", "", "Failed records: 0", false),
    ] {
        let result = compare(&files, format!("File;{heading}\na.xml;{usual}\nb.xml;{cell}\n")).unwrap();
        assert_eq!(kinds(&result), Vec::from_iter(is_refused.then_some("refused-by-receiver")), "{heading}: {cell}");
        assert_eq!(result["verdict"] == "equal", !is_refused);
    }
}

#[test]
fn other_columns_can_deny_or_count_an_arrival() {
    let files = [file(1, "a.xml", "1"), file(2, "b.xml", "2")];
    for (list, expected) in [
        ("File;Times received\na.xml;1\nb.xml;2", Some("counts-differ")),
        ("File;Times received\na.xml;1.0\nb.xml;1,000", Some("counts-differ")),
        ("File;Count\na.xml;7\nb.xml;0", Some("refused-by-receiver")),
        ("File;Size\na.xml;70\nb.xml;0", Some("refused-by-receiver")),
        ("File;Status\na.xml;OK\nb.xml;duplicate", Some("refused-by-receiver")),
        ("File;Status\na.xml;Y\nb.xml;N", Some("refused-by-receiver")),
        ("File;Count;Error count\na.xml;7;0\nb.xml;2;0\n\u{1a}", None),
        (" file  | n\n-------+---\n a.xml | 1\n b.xml | 1\n(2 rows)\n", None),
        (&format!("SHA256 (a.xml) = {}\nSHA256 (b.xml) = {}\n", checksum(1), checksum(2)), None),
    ] {
        assert_eq!(kinds(&compare(&files, list).unwrap()), Vec::from_iter(expected), "{list}");
    }
}
