//! Monthly reports: their rows, their notes, and who may see them.

use flotilla_api::{MonthlyReport, MonthlyReportQuery};
use flotilla_model::{
    AccountName, Command, FileStored, GroupName, Month, ParameterChange, PutAccount, PutPartnerGroup, Release,
    StoreFile, StoredSetting, parameter_names,
};

use crate::harness::{Harness, NOW_MS, code};
use crate::scenes::{scene, stored};

/// The month of `NOW_MS`, and the next one.
const FIRST: &str = "2023-11";
const SECOND: &str = "2023-12";

fn query(account: Option<&str>, group: Option<&str>, month: &str) -> MonthlyReportQuery {
    let account = account.map(str::to_owned);
    let group = group.map(str::to_owned);
    MonthlyReportQuery { account, group, month: Some(month.to_owned()) }
}

fn codes(report: &MonthlyReport) -> Vec<&str> {
    report.notes.iter().map(|note| note.code.as_str()).collect()
}

/// Finishes the upgrade, puts `ann` and `bob` into the group `banks`, and stores one file for `ann` and two for `bob` in the second month.
fn fill(harness: &Harness) {
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let banks = GroupName::parse("banks").unwrap();
    harness.log.apply(Command::Partners(PutPartnerGroup(PutPartnerGroup {
        name: banks.clone(),
        settings: Vec::new(),
        quota_bytes: None,
        quota_files: None,
        expected_version: None,
        now_ms: NOW_MS,
    })));
    for (account, blob) in [("ann", 11), ("bob", 12), ("bob", 13)] {
        let settings = vec![StoredSetting::Groups(vec![banks.clone()])];
        let put = PutAccount { settings, ..PutAccount::new(AccountName::parse(account).unwrap(), NOW_MS) };
        harness.log.apply(Command::Partners(PutAccount(put)));
        let Command::Files(StoreFile(StoreFile { file, .. })) = stored(account, blob) else { unreachable!() };
        harness.log.apply(Command::from(FileStored { now_ms: Month::parse(SECOND).unwrap().start_ms(), ..file }));
    }
}

#[actix_web::test]
async fn a_group_has_a_row_per_member_and_a_total() {
    let (harness, dora) = scene().await;
    fill(&harness);
    let client = harness.local();
    let banks = query(None, Some("banks"), SECOND);
    let report = client.monthly_report(&banks).await.unwrap();
    let rows: Vec<_> = report.items.iter().map(|row| (row.account.as_str(), row.figures.received_files)).collect();
    assert_eq!((rows, report.total.received_bytes), (vec![("ann", 1), ("bob", 2)], 30));
    assert_eq!((report.is_complete, codes(&report)), (true, vec!["current-members"]));
    let csv = String::from_utf8(client.export_monthly_report(&banks).await.unwrap()).unwrap();
    let lines: Vec<_> = csv.lines().skip(1).collect();
    assert_eq!(
        lines[..2],
        [
            "2023-12,UTC,ann,1,10,0,0,0,0,0,0,0,0,0,,yes,,0,0,0,0,0,0,0",
            "2023-12,UTC,bob,2,20,0,0,0,0,0,0,0,0,0,,yes,,0,0,0,0,0,0,0"
        ]
    );
    assert!(
        lines[2].starts_with("2023-12,UTC,(total),3,30,") && lines[2].contains("today's members of banks"),
        "{csv}"
    );

    for wanted in [banks, query(None, None, SECOND)] {
        let own = dora.monthly_report(&wanted).await.unwrap();
        assert_eq!((own.items.len(), own.total.received_files), (1, 1));
        assert_eq!(codes(&own), ["current-members", "own-accounts"]);
        assert!(!String::from_utf8(dora.export_monthly_report(&wanted).await.unwrap()).unwrap().contains("bob"));
    }
    for (account, group) in [(Some("bob"), None), (Some("nobody"), None), (None, Some("nobody"))] {
        assert_eq!(code(dora.monthly_report(&query(account, group, SECOND)).await), "forbidden");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_report_says_why_it_is_incomplete() {
    let (harness, _) = scene().await;
    let client = harness.local();
    let of_ann = |month| query(Some("ann"), None, month);
    fill(&harness);
    let first = client.monthly_report(&of_ann(FIRST)).await.unwrap();
    assert_eq!((first.is_complete, codes(&first)), (false, vec!["records-begin-later", "new-accounts"]));
    let csv = String::from_utf8(client.export_monthly_report(&of_ann(FIRST)).await.unwrap()).unwrap();
    assert!(csv.lines().count() == 2 && csv.contains(",no,The records begin on 2023-11-14 22:13 UTC"), "{csv}");
    let current = client.monthly_report(&MonthlyReportQuery { month: None, ..of_ann("") }).await.unwrap();
    assert_eq!((current.is_complete, codes(&current)), (false, vec!["month-not-over"]));

    let set = |name: &str, value: String| {
        let name = name.to_owned();
        let value = Some(value);
        let changed_by = String::new();
        let now_ms = NOW_MS;
        harness.log.apply(Command::set_parameter(
            ParameterChange { name, node: None, value, expected_version: None },
            changed_by,
            now_ms,
        ));
    };
    set(parameter_names::MAX_REPORT_ROWS, "1".to_owned());
    harness.log.apply(Command::Tick { now_ms: NOW_MS });
    // A restore leaves these two parameters.
    set(parameter_names::FORMER_CLUSTERS, format!("7/0/{NOW_MS}/held"));
    set(parameter_names::RESTORE_POINTS, format!("7/0/0/0/0/{}", Month::parse(SECOND).unwrap().start_ms() + 1));
    assert_eq!(codes(&client.monthly_report(&of_ann(SECOND)).await.unwrap()), ["records-dropped", "restored"]);
    assert!(client.monthly_report(&of_ann("2024-01")).await.unwrap().is_complete);
    harness.stop().await;
}

#[actix_web::test]
async fn bad_months_and_unknown_names_are_refused() {
    let (harness, _) = scene().await;
    for (wanted, reason) in [
        (query(None, None, "2023-13"), "not a valid month"),
        (query(None, None, "9999-12"), "has not begun yet"),
        (query(Some("nobody"), None, FIRST), "there is no account nobody"),
        (query(None, Some("nobody"), FIRST), "there is no group nobody"),
        (query(Some("=1+1"), None, FIRST), "is not allowed"),
        (query(Some("ann"), Some("banks"), FIRST), "not for both"),
    ] {
        let error = harness.local().monthly_report(&wanted).await.unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
    harness.stop().await;
}
