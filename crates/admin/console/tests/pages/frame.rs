//! The menu and its tabs, the end of a session, and a form that somebody else has outdated.

use crate::browser::Browser;
use crate::forms::{Console, quoted, value};
use crate::scenes::upgraded;

fn links_in<'a>(page: &'a str, label: &str) -> Vec<&'a str> {
    let links = page.split(&format!("aria-label=\"{label}\">")).nth(1).and_then(|rest| rest.split("</nav>").next());
    quoted(links.unwrap_or_default(), "href=\"")
}

#[actix_web::test]
async fn thirteen_entries_lead_to_every_page_and_each_tab_marks_its_entry() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let start = root.read("/console/attention").await;
    let entries = links_in(&start, "Pages");
    assert_eq!(entries.len(), 13, "{entries:?}");
    let mut reached = Vec::new();
    for entry in entries.into_iter().filter(|entry| entry.starts_with("/console/")) {
        let page = root.read(entry).await;
        reached.push(entry.to_owned());
        for tab in links_in(&page, "Related pages").into_iter().filter(|tab| tab.starts_with("/console/")) {
            let page = root.read(tab).await;
            assert!([entry, tab].iter().all(|link| page.contains(&format!("href=\"{link}\" aria-current"))), "{tab}");
            reached.push(tab.to_owned());
        }
    }
    let pages = "activity approvals archive as2 certificates doctor expected-files groups integrations log quarantine queue report \
                 schedules setup";
    for page in pages.split(' ') {
        assert!(reached.contains(&format!("/console/{page}")), "{page}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn the_login_says_why_it_is_needed_and_leads_back_to_the_form() {
    let harness = upgraded().await;
    let session = Browser::of(&harness, "root").await;
    let cookie = harness.aged_cookie(&session.cookie, 3_600_000);
    let url = format!("{}/console", harness.url());
    let page = harness.raw().get(format!("{url}/audit")).header("cookie", &cookie).send().await.unwrap();
    assert!(page.text().await.unwrap().contains("Your session has ended"));
    for (referrer, next) in
        [(format!("{url}/new-site?protocol=s3"), "/console/new-site?protocol=s3"), (String::new(), "/console/sites")]
    {
        let form = harness.raw().post(format!("{url}/sites")).header("cookie", &cookie).header("referer", referrer);
        let form = form.header("content-type", "application/x-www-form-urlencoded").body("csrf=x&name=bank");
        let page = form.send().await.unwrap().text().await.unwrap();
        assert!(page.contains("nothing was saved"), "{page}");
        assert_eq!(value(&page, "next"), next);
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_conflict_names_the_other_change() {
    let harness = upgraded().await;
    let root = Console::of(&harness, "root").await;
    let name = "EventQueue.maxRetryCount";
    let path = format!("/console/parameters/{name}");
    let version = value(&root.read(&path).await, "version");
    harness.local().set_parameter(name, Some("8"), None).await.unwrap();
    let answer = root.send(&path, &[("version", &version), ("value", "9"), ("do", "set")]).await;
    let page = answer.text().await.unwrap();
    assert!(page.contains("local changed it at") && page.contains("Value: “8” instead of"), "{page}");
    harness.stop().await;
}
