//! The route editor, as used by a browser without scripts.

use std::time::Instant;

use flotilla_api::{RouteChange, SharedRouteRequest};
use flotilla_model::{AccountName, KindPattern, RouteVersion, Step};
use reqwest::StatusCode;
use serde_json::{Value, json};

use crate::forms::{Console, quoted};
use crate::harness::Harness;
use crate::queue::add_account;
use crate::scenes::upgraded;

pub(crate) const EDITOR: &str = "/console/routes/edit";

fn unescaped(text: &str) -> String {
    let codes = [("&#34;", "\""), ("&#39;", "'"), ("&#60;", "<"), ("&#62;", ">"), ("&#38;", "&")];
    // A browser reads every line ending as LF, and sends it as CRLF.
    let text = text.replace("\r\n", "\n").replace('\n', "\r\n");
    codes.iter().fold(text, |text, (code, letter)| text.replace(code, letter))
}

/// The fields that a browser submits for the draft on the page.
pub(crate) fn fields_of(page: &str) -> Vec<(String, String)> {
    let form = page.split_once(" data-draft").unwrap_or_else(|| panic!("no draft: {page}")).1;
    let mut fields = Vec::new();
    let mut list = None;
    for element in form.split("</form>").next().unwrap().split('<').skip(1) {
        let (tag, text) = element.split_once('>').unwrap();
        let attribute = |name: &str| quoted(tag, &format!(" {name}=\"")).first().map(|text| unescaped(text));
        match tag.split(' ').next().unwrap() {
            "input" if !tag.contains("type=\"checkbox\"") || tag.ends_with(" checked") => {
                fields.extend(attribute("name").zip(attribute("value")));
            }
            "textarea" => {
                fields.extend(attribute("name").zip(Some(unescaped(text.strip_prefix('\n').unwrap_or(text)))))
            }
            "select" => list = attribute("name"),
            "option" if tag.ends_with(" selected") => fields.extend(list.take().zip(attribute("value"))),
            _ => {}
        }
    }
    // `Console::send` adds the token.
    fields.retain(|(name, _)| name != "csrf");
    fields
}

/// Replaces fields of the page's draft, and presses a button.
pub(crate) async fn press(console: &Console, page: &str, button: &str, typed: &[(&str, &str)]) -> (StatusCode, String) {
    let shown = fields_of(page);
    let kept = shown.iter().map(|(name, text)| (name.as_str(), text.as_str()));
    let kept = kept.filter(|(name, _)| typed.iter().all(|(replaced, _)| replaced != name));
    let answer =
        console.send(EDITOR, &kept.chain(typed.iter().copied()).chain([("do", button)]).collect::<Vec<_>>()).await;
    (answer.status(), answer.text().await.unwrap())
}

/// Reviews and saves the draft, and returns the review.
pub(crate) async fn save(console: &Console, page: &str, typed: &[(&str, &str)]) -> String {
    let (status, review) = press(console, page, "review", typed).await;
    assert_eq!(
        status,
        StatusCode::OK,
        "{:?}",
        review.split("id=\"errors\"").nth(1).and_then(|rest| rest.split("</ul>").next())
    );
    assert!(press(console, &review, "set", &[]).await.1.contains("The route was saved"));
    review
}

pub(crate) async fn put(harness: &Harness, kind: &str, route: Value) {
    let route: RouteChange = serde_json::from_value(route).unwrap();
    harness.local().put_route("ann", Some(kind), &route, None).await.unwrap();
}

pub(crate) fn stored(harness: &Harness, account: Option<&str>, kind: &str) -> RouteVersion {
    let account = account.map(|name| AccountName::parse(name).unwrap());
    harness.log.state().routes.route_in_use(account.as_ref(), &KindPattern::parse(kind).unwrap()).unwrap()
}

pub(crate) async fn start() -> (Harness, Console) {
    let harness = upgraded().await;
    add_account(&harness.log, "ann");
    let console = Console::of(&harness, "root").await;
    (harness, console)
}

#[actix_web::test]
async fn all_errors_are_shown_at_once_and_the_input_is_kept() {
    let (harness, root) = start().await;
    let page = root.read(&format!("{EDITOR}?template=forward")).await;
    let (_, page) = press(&root, &page, "add webhook 2", &[]).await;
    let typed = [
        ("name", "a b"),
        ("min_size.0", "big"),
        ("name.1", "{nmae}"),
        ("url.2", "<nowhere>"),
        ("timeout_ms.2", "soon"),
        ("for.3", "3m"),
        ("priority", "10"),
    ];
    let (status, refused) = press(&root, &page, "review", &typed).await;
    assert_eq!(status, StatusCode::BAD_REQUEST);
    let mut wrong = quoted(&refused, "<li><a href=\"#field-");
    let kept = fields_of(&refused);
    wrong.sort_unstable();
    assert_eq!(
        wrong,
        ["for.3", "groups", "min_size.0", "name", "name.1", "priority", "site.1", "timeout_ms.2", "url.2"]
    );
    assert!(typed.iter().all(|(name, text)| kept.contains(&((*name).to_owned(), (*text).to_owned()))), "{kept:?}");
    assert!(!refused.contains("<nowhere>") && harness.log.state().routes.shared_routes().is_empty());
    harness.stop().await;
}

#[actix_web::test]
async fn a_concurrent_change_is_replaced_only_after_a_review() {
    let (harness, root) = start().await;
    let logs = |message: &str| json!({"steps": [{"type": "log", "message": message}]});
    let message = || stored(&harness, Some("ann"), "file.received").route.steps.clone();
    put(&harness, "file.received", logs("first")).await;
    let page = root.read(&format!("{EDITOR}?account=ann")).await;
    let (_, review) = press(&root, &page, "review", &[("message.1", "mine")]).await;
    put(&harness, "file.received", logs("theirs")).await;
    let (status, refused) = press(&root, &review, "set", &[]).await;
    assert_eq!((status, message()), (StatusCode::PRECONDITION_FAILED, vec![Step::Log { message: "theirs".into() }]));
    let button = format!("replace {}", quoted(&refused, "value=\"replace ")[0]);
    let (_, review) = press(&root, &refused, &button, &[]).await;
    assert!(review.contains("“theirs”") && review.contains("“mine”"), "{review}");
    press(&root, &review, "set", &[]).await;
    assert_eq!(message(), [Step::Log { message: "mine".into() }]);
    harness.stop().await;
}

#[actix_web::test]
async fn a_duplicate_and_an_earlier_version_keep_their_keys() {
    let (harness, root) = start().await;
    put(&harness, "file.received", json!({"steps": [{"type": "webhook", "url": "https://a.example/", "key": "hush"}]}))
        .await;
    let signed = stored(&harness, Some("ann"), "file.received").route;
    let (_, copy) = press(&root, &root.read(&format!("{EDITOR}?account=ann")).await, "duplicate", &[]).await;
    save(&root, &press(&root, &copy, "share", &[]).await.1, &[]).await;
    let shared = stored(&harness, None, "file.received.copy");
    assert_eq!((&shared.route.steps, shared.accounts[0].as_str()), (&signed.steps, "ann"));

    put(&harness, "file.received", json!({"steps": [{"type": "checksum"}]})).await;
    let versions = root.read("/console/routes/versions?account=ann&kind=file.received").await;
    assert_eq!(quoted(&versions, "<li class=\""), ["removed", "added"]);
    let version = quoted(&versions, "restore=")[0];
    save(&root, &root.read(&format!("{EDITOR}?account=ann&restore={version}")).await, &[]).await;
    assert_eq!(stored(&harness, Some("ann"), "file.received").route.steps, signed.steps);
    harness.stop().await;
}

/// Run with `--no-capture` to see the times.
#[actix_web::test]
async fn the_pages_stay_small_with_10_000_listed_partners() {
    let (harness, root) = start().await;
    let accounts: Vec<_> = (0..10_000).map(|number| format!("partner-{number:04}")).collect();
    accounts.iter().for_each(|name| add_account(&harness.log, name));
    let route = json!({"accounts": accounts, "steps": [{"type": "send", "site": "{partner.site}"}]});
    let route: SharedRouteRequest = serde_json::from_value(route).unwrap();
    harness.local().put_shared_route("file.received.all", &route, None).await.unwrap();
    let begun = Instant::now();
    let page = root.read(&format!("{EDITOR}?kind=file.received.all")).await;
    println!("the editor: {:?}, {} bytes", begun.elapsed(), page.len());
    let review = save(&root, &page, &[("accounts", "ann"), ("dropped", "partner-0001, partner-0002")]).await;
    println!("with review and saving: {:?}", begun.elapsed());
    assert!(page.len() < 128 * 1024 && review.len() < 32 * 1024, "{} and {} bytes", page.len(), review.len());
    assert!(review.contains("runs will fail for 9,999 partners: ann, partner-0000, partner-0003,"), "{review}");
    assert_eq!(stored(&harness, None, "file.received.all").accounts.len(), 9_999);
    harness.stop().await;
}

/// Presses a button of the test panel with a sample, and returns the page.
async fn press_with_sample(console: &Console, page: &str, button: &str, subject: &str, contents: &str) -> String {
    let shown = fields_of(page);
    let kept = shown.iter().map(|(name, text)| (name.as_str(), text.as_str())).filter(|(name, _)| *name != "subject");
    let added = [("subject", subject), ("file\"; filename=\"a b.csv", contents), ("do", button)];
    console.upload(EDITOR, &kept.chain(added).collect::<Vec<_>>()).await.text().await.unwrap()
}

fn last_test(harness: &Harness) -> String {
    let state = harness.log.state();
    let row = state.audit.last().unwrap().1;
    assert_eq!(row.operation.as_str(), "route.test");
    format!("{row:?}")
}

#[actix_web::test]
async fn the_test_panel_takes_a_sample() {
    let (harness, root) = start().await;
    put(&harness, "file.received", json!({"steps": [{"type": "when", "folder": "out"}, {"type": "checksum"}]})).await;
    let page = root.read(&format!("{EDITOR}?account=ann")).await;
    let largest = "x".repeat(128 << 10);
    for ((subject, contents), expected) in [
        (("", largest.as_str()), "unsaved steps (when, checksum) with a sample of 131072 bytes as out/a b.csv"),
        (("in/b.csv", ""), "with a sample of 0 bytes as in/b.csv"),
    ] {
        let tested = press_with_sample(&root, &page, "test", subject, contents).await;
        assert!(tested.contains("id=\"tested\"") && !tested.contains(" data-changed"), "{tested}");
        assert!(last_test(&harness).contains(expected), "{}", last_test(&harness));
    }
    let refused = press_with_sample(&root, &page, "test", "", &format!("{largest}x")).await;
    assert!(refused.contains("the sample has 131073 bytes") && refused.contains(" data-draft"), "{refused}");
    assert!(press_with_sample(&root, &page, "try", "", "abc").await.contains("for out/a b.csv, 3"));
    harness.stop().await;
}

#[actix_web::test]
async fn an_operator_tests_only_the_saved_steps_and_an_auditor_none() {
    let (harness, _) = start().await;
    put(&harness, "file.received", json!({"steps": [{"type": "checksum"}]})).await;
    for (name, may_test) in [("auditor", false), ("operator", true)] {
        let console = Console::of(&harness, name).await;
        let page = console.read(&format!("{EDITOR}?account=ann")).await;
        assert_eq!(page.contains("value=\"test\""), may_test, "{name}");
        let tested = press_with_sample(&console, &page, "test", "", "abc").await;
        assert_eq!(tested.contains("id=\"tested\""), may_test, "{name}");
    }
    assert!(last_test(&harness).contains("file.received with a sample of 3 bytes"), "{}", last_test(&harness));
    harness.stop().await;
}

#[actix_web::test]
async fn the_draft_of_a_removed_route_can_be_saved_as_a_new_route() {
    let (harness, root) = start().await;
    put(&harness, "file.received", json!({"steps": [{"type": "log", "message": "first"}]})).await;
    let page = root.read(&format!("{EDITOR}?account=ann")).await;
    press(&root, &page, "remove", &[]).await;
    let (_, refused) = press(&root, &page, "review", &[("message.1", "mine")]).await;
    assert!(refused.contains("has removed this route") && !refused.contains("reload the page"), "{refused}");
    let (_, review) = press(&root, &refused, "replace 0", &[]).await;
    press(&root, &review, "set", &[]).await;
    assert_eq!(stored(&harness, Some("ann"), "file.received").route.steps, [Step::Log { message: "mine".into() }]);
    harness.stop().await;
}

#[actix_web::test]
async fn the_templates_for_payments_and_statements_need_only_their_destination() {
    let (harness, root) = start().await;
    let site = json!({"urls": ["https://host.example"], "service": {"site": {}}});
    harness.local().put_integration("host", &serde_json::from_value(site).unwrap()).await.unwrap();
    harness.local().put_group("customers", &flotilla_api::GroupChange::default(), None).await.unwrap();
    for (template, typed, kinds) in [
        ("payments", ("site.3", "host"), &["when", "read", "guard", "send", "afterwards"][..]),
        ("ach-payments", ("site.3", "host"), &["when", "read", "guard", "send", "afterwards"]),
        ("statements", ("group.2", "customers"), &["when", "read", "publish", "afterwards"]),
    ] {
        let page = root.read(&format!("{EDITOR}?account=ann&template={template}")).await;
        save(&root, &page, &[("name", template), typed]).await;
        let saved = stored(&harness, Some("ann"), &format!("file.received.{template}"));
        assert_eq!(saved.route.steps.iter().map(Step::kind).collect::<Vec<_>>(), kinds);
    }
    harness.stop().await;
}
