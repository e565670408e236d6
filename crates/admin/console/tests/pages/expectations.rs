//! The form of an expectation, as used by a browser without scripts.

use flotilla_api::{ExpectationOwnerQuery, ExpectationSettings, GroupChange};
use flotilla_model::Release;
use reqwest::{Response, StatusCode};
use serde_json::{Value, json};

use crate::forms::{Console, quoted, value};
use crate::harness::{Harness, NOW_MS};
use crate::scenes::scene;
use crate::user::{FilledForm, WebUser};

const PATH: &str = "/console/expectations";
const NEW: &str = "/console/expectations/edit?account=ann";

/// Has the accounts `ann` and `bob`, the group `banks`, the mail server `relay` and the calendar `closed`.
async fn start() -> (Harness, Console) {
    let (harness, _) = scene().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    harness.local().put_group("banks", &GroupChange::default(), None).await.unwrap();
    for (name, urls, kind, pair) in [
        ("relay", vec!["smtps://127.0.0.1:1".to_owned()], "mail", ("from", "ft@example.org")),
        ("closed", Vec::new(), "calendar", ("holidays", "2090-01-01")),
    ] {
        let service = flotilla_api::Service::from_pairs(kind, &[(pair.0.to_owned(), pair.1.to_owned())]).unwrap();
        let request = flotilla_api::IntegrationRequest { urls, service: Some(service), ..Default::default() };
        harness.local().put_integration(name, &request).await.unwrap();
    }
    let root = Console::of(&harness, "root").await;
    (harness, root)
}

fn ann() -> ExpectationOwnerQuery {
    ExpectationOwnerQuery { account: Some("ann".to_owned()), group: None }
}

/// The fields that a browser sends for the page's form.
fn fields_of(page: &str) -> Vec<(String, String)> {
    let form = page.split("action=\"/console/expectations\"").nth(1).unwrap().split("</form>").next().unwrap();
    let mut fields = Vec::<(String, String)>::new();
    let mut menu = "";
    for part in form.split('<').skip(1) {
        let (tag, text) = part.split_once('>').unwrap();
        let attribute = |name: &str| quoted(tag, &format!(" {name}=\"")).first().copied().unwrap_or_default();
        let (name, sent) = match tag.split(' ').next().unwrap() {
            "input" if attribute("type") != "checkbox" || tag.ends_with(" checked") => {
                (attribute("name"), attribute("value"))
            }
            "textarea" => (attribute("name"), text),
            "select" => {
                menu = attribute("name");
                continue;
            }
            "option" if tag.ends_with(" selected") => (menu, attribute("value")),
            _ => continue,
        };
        let entities = [("&#60;", "<"), ("&#62;", ">"), ("&#34;", "\""), ("&#39;", "'"), ("&#38;", "&")];
        let sent = entities.into_iter().fold(sent.to_owned(), |text, (entity, plain)| text.replace(entity, plain));
        fields.push((name.to_owned(), sent));
    }
    fields.retain(|(name, _)| name != "csrf");
    fields
}

/// Replaces some fields of the page's form, and presses a button.
async fn press(console: &Console, page: &str, button: &str, typed: &[(&str, &str)]) -> Response {
    let shown = fields_of(page);
    let mut fields: Vec<_> = shown.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    fields.retain(|(name, _)| typed.iter().all(|(other, _)| other != name));
    console.send(PATH, &[&fields[..], typed, &[("do", button)]].concat()).await
}

async fn text(answer: Response, status: StatusCode) -> String {
    let found = answer.status();
    let text = answer.text().await.unwrap();
    assert_eq!(found, status, "{text}");
    text
}

#[actix_web::test]
async fn an_expectation_is_reviewed_saved_and_removed() {
    let (harness, root) = start().await;
    let owners = root.read("/console/expectations/new?text=AN").await;
    assert_eq!(quoted(&owners, "/console/expectations/edit?"), ["group=banks", "account=ann"]);
    let form = root.read("/console/expectations/edit?group=banks").await;
    assert!(["relay", "closed", "Europe/Berlin"].iter().all(|name| quoted(&form, "<option value=\"").contains(name)));
    let typed = [
        ("name", "yearly"),
        ("cron", "0 0 6 1 1,7 * 2090-2099"),
        ("time_zone", "Europe/Berlin"),
        ("calendar", "closed"),
    ];
    let review = text(press(&root, &form, "review", &typed).await, StatusCode::OK).await;
    let next =
        "<li>Sat 1 Jul 2090, 06:00 CEST</li><li>Mon 1 Jan 2091, 06:00 CET</li><li>Sun 1 Jul 2091, 06:00 CEST</li></ol>";
    assert!(review.contains(next) && review.contains("has 0 accounts"), "{review}");
    assert!(harness.log.state().expectations.is_empty());
    let again = text(press(&root, &review, "change", &[]).await, StatusCode::OK).await;
    assert!(typed.iter().all(|(name, text)| fields_of(&again).contains(&(name.to_string(), text.to_string()))));
    let list = text(press(&root, &review, "save", &[]).await, StatusCode::OK).await;
    assert!(list.contains("The expectation was saved") && list.contains("holidays of closed"), "{list}");
    let twice = text(press(&root, &review, "save", &[]).await, StatusCode::BAD_REQUEST).await;
    assert_eq!(quoted(&twice, "data-field=\""), ["name"]);

    let form = root.read("/console/expectations/edit?group=banks&name=yearly").await;
    assert!(form.contains("data-confirm=\"Remove the expectation yearly of the group banks?"), "{form}");
    let weekdays = [("cron", ""), ("by", "07:30"), ("days", "mon"), ("days", "tue"), ("days", "wed")];
    let list = text(press(&root, &form, "save", &weekdays).await, StatusCode::OK).await;
    assert!(list.contains("by 07:30 mon-wed (Europe/Berlin)"), "{list}");
    let stale = press(&root, &form, "save", &[]).await.text().await.unwrap();
    assert!(stale.contains("Somebody else has changed this"), "{stale}");
    let version = value(&root.read("/console/expectations/edit?group=banks&name=yearly").await, "version");
    let which = [("group", "banks"), ("name", "yearly"), ("version", version.as_str())];
    for name in ["auditor", "dora"] {
        let other = Console::of(&harness, name).await;
        text(other.send("/console/expectations/remove", &which).await, StatusCode::FORBIDDEN).await;
        text(press(&other, &form, "review", &[]).await, StatusCode::FORBIDDEN).await;
    }
    let dora = Console::of(&harness, "dora").await;
    for page in [PATH, NEW, "/console/expectations/new"] {
        text(dora.open(page).await, StatusCode::FORBIDDEN).await;
    }
    text(root.send("/console/expectations/remove", &which).await, StatusCode::OK).await;
    assert!(harness.log.state().expectations.is_empty());
    harness.stop().await;
}

#[actix_web::test]
async fn all_errors_appear_together_with_the_input() {
    let (harness, root) = start().await;
    let typed = [
        ("name", "a b"),
        ("folder", "in/*"),
        ("names", "*.csv; *.xml"),
        ("count", "many"),
        ("max_bytes", "large"),
        ("by", "25:00"),
        ("days", ""),
        ("calendar", "gone"),
        ("warn_before_s", "30"),
        ("to", "<b>ops"),
        ("mail_on", ""),
    ];
    let sent = [&typed[..], &[("mail", "relay")]].concat();
    let refused = text(press(&root, &root.read(NEW).await, "review", &sent).await, StatusCode::BAD_REQUEST).await;
    let mut found = quoted(&refused, "data-field=\"");
    let mut wrong = typed.map(|(name, _)| name);
    found.sort_unstable();
    wrong.sort_unstable();
    assert_eq!(found, wrong);
    assert_eq!([value(&refused, "by"), value(&refused, "mail")], ["25:00", "relay"]);
    assert!(!refused.contains("<b>ops"), "{refused}");
    harness.stop().await;
}

#[actix_web::test]
async fn opening_and_saving_changes_no_setting() {
    let (harness, root) = start().await;
    let everything = json!({
        "kind": "fetch", "folder": "out/a \"b\" ", "names": ["pay <*>.csv", "R&D?.xml"], "count": 3, "min_bytes": 0,
        "max_bytes": 1_000_001, "by": "6:05", "days": "Sun-Thu", "cron": null, "time_zone": "us/eastern", "calendar": "closed",
        "opens_before_s": 5401, "warn_before_s": 1800, "late_for_s": 0, "mail": "relay",
        "to": ["\"Doe, J\" <j@example.org>", "ops@example.org"], "mail_on": ["met", "at-risk"], "paused": true,
    });
    let settings = |given: Value| serde_json::from_value::<ExpectationSettings>(given).unwrap();
    assert_eq!(json!(settings(everything.clone())), everything, "a new setting needs a field in the form");
    // The blank at the end of the folder is accepted only because an earlier release has stored it.
    let mut expectation = Box::<flotilla_model::Expectation>::default();
    (expectation.files.folder, expectation.files.count) = ("out/a \"b\" ".to_owned(), 1);
    let owner = flotilla_model::ExpectationOwner::Account("ann".parse().unwrap());
    let key = flotilla_model::ExpectationKey { owner, name: "daily".parse().unwrap() };
    let now_ms = crate::harness::NOW_MS;
    harness.log.apply(flotilla_model::Command::Expectations(flotilla_model::PutExpectation {
        key,
        expectation,
        expected_version: None,
        now_ms,
    }));
    for given in [
        everything,
        json!({ "by": "06:00" }),
        json!({ "kind": "deliver", "cron": "0 6 1 * *", "time_zone": "UTC", "mail": "relay", "to": ["ops@example.org"] }),
        json!({ "by": "23:59", "days": "mon-sun", "min_bytes": 1, "max_bytes": 1 << 30 }),
    ] {
        let given = settings(given);
        let client = harness.local();
        client.put_expectation(&ann(), "daily", &given, None).await.unwrap();
        let before = client.expectation(&ann(), "daily").await.unwrap();
        let form = root.read(&format!("{NEW}&name=daily")).await;
        let review = text(press(&root, &form, "review", &[]).await, StatusCode::OK).await;
        text(press(&root, &review, "save", &[]).await, StatusCode::OK).await;
        let after = client.expectation(&ann(), "daily").await.unwrap();
        assert_eq!((after.settings, after.version > before.version), (given, true));
    }
    harness.stop().await;
}

#[actix_web::test]
async fn an_expectation_is_added_paused_and_removed_in_forms() {
    let (harness, _) = start().await;
    let page = WebUser::of(&harness, "root").await.open("expected-files").await;
    let page = page.follow("Add an expectation").await.part("#owners").follow("ann").await;
    let without_days = || {
        let form = page.form("Review").fill("Name of the expectation", "payments").choose("Time zone", "Europe/Berlin");
        ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"].into_iter().fold(form, FilledForm::toggle)
    };
    let refused = without_days().fill("File names, optional", "*.csv; *.xml").fill("Clock time", "6 am").submit().await;
    refused.reads("[data-field=names]", "several patterns");
    refused.reads("[data-field=by]", "is not a time");
    refused.reads("[data-field=days]", "at least one day");

    let form = without_days().fill("File names, optional", "*.csv\n*.xml").fill("Clock time", "06:00");
    let review = form.toggle("Fri").submit().await;
    assert_eq!(review.part("#deadlines").text().matches("06:00 CE").count(), 3, "{review}");
    let list = review.form("Save").submit().await;
    list.reads("tbody", "*.csv or *.xml must arrive by 06:00 fri (Europe/Berlin)");

    let review = list.follow("payments").await.form("Review").toggle("Paused").submit().await;
    review.reads("#review", "is paused");
    let list = review.form("Save").submit().await;
    list.reads("tbody .badge", "paused");

    let form = list.follow("payments").await.form("Remove payments");
    let list = form.confirm("Remove the expectation payments of ann?").await;
    list.reads("[role=status]", "The expectation was removed");
    list.reads("main .empty", "No expectation matches");
    harness.stop().await;
}
