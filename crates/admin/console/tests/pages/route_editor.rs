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
fn fields_of(page: &str) -> Vec<(String, String)> {
    let form = page.split_once(" data-draft").unwrap_or_else(|| panic!("no draft: {page}")).1;
    let (mut fields, mut list) = (Vec::new(), None);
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
async fn save(console: &Console, page: &str, typed: &[(&str, &str)]) -> String {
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

fn stored(harness: &Harness, account: Option<&str>, kind: &str) -> RouteVersion {
    let account = account.map(|name| AccountName::parse(name).unwrap());
    harness.log.state().route_in_use(account.as_ref(), &KindPattern::parse(kind).unwrap()).unwrap()
}

pub(crate) async fn start() -> (Harness, Console) {
    let harness = upgraded().await;
    add_account(&harness.log, "ann");
    let console = Console::of(&harness, "root").await;
    (harness, console)
}

#[actix_web::test]
async fn opening_and_saving_a_route_loses_no_setting() {
    let (harness, root) = start().await;
    let of_files = json!([
        {"type": "when", "names": ["a,b*", "*.pgp"], "days": ["fri-mon"], "hours": "08:00-17:30", "time_zone": "CET", "min_size": "1kB"},
        {"type": "decrypt", "keys": ["{partner.old}", "{partner.new}"], "signed_by": ["{partner.key}"], "unix_line_ends": true},
        {"type": "decompress", "code_page": 850, "max_files": 7},
        {"type": "convert", "from": "IBM037", "line_endings": "crlf"},
        {"type": "compress", "format": "zip", "name": "{stem} <&>.zip"},
        {"type": "command", "program": "a.sh", "arguments": ["", "two\nlines", "\"quoted\" & <plain>"], "timeout_ms": 5},
        {"type": "webhook", "url": "https://a.example/", "key": "first"},
        {"type": "webhook", "url": "https://a.example/", "key": "second", "idempotent": true},
        {"type": "send", "site": "{partner.site}", "replaces": true},
        {"type": "afterwards", "original": "keep", "folder": "done", "for": "30d"},
        {"type": "on-failure"},
        {"type": "notify", "mail": "{partner.relay}", "to": ["a@example.org", "{partner.contact}"], "body": "\n{reason}\r\n "},
    ]);
    let at =
        |cron: &str| json!([{"type": "schedule", "cron": cron, "missed": "once"}, {"type": "log", "message": " a "}]);
    for (kind, steps) in [
        ("file.received", of_files),
        ("file.received.empty", json!([{"type": "when"}, {"type": "checksum"}])),
        ("file.received.plain", json!([{"type": "publish", "account": "ann", "folder": "in"}])),
        ("file.scheduled.weekly", at("00 06 * * MON-FRI")),
        ("file.scheduled.monthly", at("30 6 L * *")),
        ("order.*", json!([{"type": "log", "message": "a"}])),
    ] {
        put(&harness, kind, json!({"steps": steps, "lane": "fast", "priority": 0})).await;
        let before = stored(&harness, Some("ann"), kind).route;
        let page = root.read(&format!("{EDITOR}?account=ann&kind={kind}")).await;
        assert!(!page.contains(" data-changed") && !page.contains("\"second\""), "{kind}");
        let (_, again) = press(&root, &page, "stay", &[]).await;
        save(&root, &again, &[("priority", "1")]).await;
        let after = stored(&harness, Some("ann"), kind).route;
        assert_eq!((&after.steps, &after.lane), (&before.steps, &before.lane), "{kind}");
        assert_ne!(after.priority, before.priority);
    }
    harness.stop().await;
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
    let (mut wrong, kept) = (quoted(&refused, "<li><a href=\"#field-"), fields_of(&refused));
    wrong.sort_unstable();
    assert_eq!(
        wrong,
        ["for.3", "groups", "min_size.0", "name", "name.1", "priority", "site.1", "timeout_ms.2", "url.2"]
    );
    assert!(typed.iter().all(|(name, text)| kept.contains(&((*name).to_owned(), (*text).to_owned()))), "{kept:?}");
    assert!(!refused.contains("<nowhere>") && harness.log.state().shared_routes.is_empty());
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
