//! The answers of the partner's page: the states of files, refusals, the language and the brand. No login learns more than its rights cover.

use flotilla_clock::now_ms;
use flotilla_model::{
    DeclaredFolder, FilePath, FolderDirection, FolderRights, LoginKind, LoginOf, PutAccount, Release, Right,
    StoredSetting,
};

use crate::log::name;
use crate::page::{Visit, cookie_of, log_in, visit};
use crate::refused_logins::status;
use crate::rig::{PASSWORD, Rig, header, rig, wait_until};

fn rule(folder: &str, rights: &[Right]) -> FolderRights {
    FolderRights { folder: folder.to_owned(), rights: rights.to_vec() }
}

fn add_login(rig: &Rig, login: &str, kind: LoginKind, settings: Vec<StoredSetting>) {
    let password = rig.log.state().partners.login_row(&name("ann")).map(|row| row.password.clone());
    let of = Some(LoginOf { account: name("ann"), kind });
    let new = PutAccount::new(name(login), now_ms());
    rig.log.apply(flotilla_model::Command::Partners(PutAccount(PutAccount { login: of, password, settings, ..new })));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_is_told_of_the_files_and_refusals_that_its_rights_cover() {
    let rig = rig().await;
    rig.log.apply(rig.log.state().use_formats(Release::newest(), "test", 1));
    rig.put("/files/out/statement.pdf", "hello").await;
    let folder = |path: &str, direction, names: &[&str]| DeclaredFolder {
        path: FilePath::parse(path).unwrap(),
        direction,
        title: format!("Title of {path}"),
        names: names.iter().map(ToString::to_string).collect(),
    };
    let settings = vec![
        StoredSetting::Folders(vec![
            folder("in", FolderDirection::Send, &["*.pgp"]),
            folder("out", FolderDirection::Collect, &[]),
        ]),
        StoredSetting::Rights(vec![rule("", &[Right::List]), rule("in", &[Right::Write])]),
    ];
    rig.log.apply(flotilla_model::Command::Partners(PutAccount(PutAccount {
        settings,
        ..PutAccount::new(name("ann"), now_ms())
    })));
    add_login(&rig, "erp@ann", LoginKind::Program, vec![StoredSetting::Networks(vec!["192.0.2.0/24".to_owned()])]);
    add_login(&rig, "boss@ann", LoginKind::Person, Vec::new());
    let only_reads = vec![rule("", &[Right::List]), rule("in", &[]), rule("out", &[Right::List, Right::Read])];
    add_login(&rig, "reader@ann", LoginKind::Person, vec![StoredSetting::Rights(only_reads)]);
    let sent = rig.put("/files/in/pay.pgp", "hello").await;
    let receipt = format!("/web/receipts/transfers/{}", header(&sent, "flotilla-transfer"));
    assert_eq!(rig.ask("PUT", "/files/in/plain.csv").body("x").send().await.unwrap().status(), 403);
    assert_eq!([status(&rig, "erp@ann", PASSWORD).await, status(&rig, "boss@ann", "wrong").await], [401, 401]);
    let failures = || rig.log.state().tracking.activity().values().filter(|row| row.failure.is_some()).count();
    wait_until("the refusals are recorded", || failures() >= 3).await;

    let ann = visit(&rig).await;
    let page = ann.page(&rig, "/web/files/").await;
    let wanted = [
        "Title of in",
        "pay.pgp",
        "plain.csv",
        "not accepted in this folder",
        "1 new",
        "erp@ann over HTTPS",
        "address is not allowed",
    ];
    assert!(wanted.iter().all(|part| page.contains(part)) && !page.contains("boss@ann"), "{page}");
    assert!(ann.page(&rig, "/web/files/in/").await.contains("pay.pgp"), "the folder cannot be listed");
    assert!(ann.page(&rig, &receipt).await.contains("2cf24dba5fb0a30e"), "the SHA-256");

    let boss = Visit { cookie: cookie_of(&log_in(&rig, "boss@ann", PASSWORD).await), csrf: String::new() };
    let page = boss.page(&rig, "/web/files/in/").await;
    assert!(!page.contains("pay.pgp") && !page.contains("plain.csv"), "a colleague may not list the folder: {page}");
    let reader = Visit { cookie: cookie_of(&log_in(&rig, "reader@ann", PASSWORD).await), csrf: String::new() };
    let page = reader.page(&rig, "/web/files/").await;
    assert!(
        page.contains("1 new")
            && ["Title of in", "pay.pgp", "plain.csv", "erp@ann"].iter().all(|part| !page.contains(part)),
        "{page}"
    );
    assert!(page.contains("by ann"), "the statement was uploaded by another login: {page}");
    assert_eq!(reader.get(&rig, &receipt).send().await.unwrap().status(), 404);
    rig.get("/files/out/statement.pdf").await;
    wait_until("the download is recorded", || rig.log.file("out/statement.pdf").unwrap().fetched_ms.is_some()).await;
    let page = reader.page(&rig, "/web/files/").await;
    assert!(page.contains("Downloaded:") && !page.contains("1 new"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_switch_beats_the_browser_which_beats_the_parameter() {
    let rig = rig().await;
    for (parameter, value) in [
        ("language", "fr"),
        ("company", "<b>Bank"),
        ("colour", "#123a32"),
        ("contact", "files@bank.example, +49 30 1234"),
        ("loginNotice", "Clients only. [de] Nur für Kunden."),
        ("logo", "data:image/svg+xml;base64,PHN2Zy8+"),
    ] {
        rig.log.set(&format!("PartnerPage.{parameter}"), value);
    }
    let get = async |path: &str, wish: &str, cookie: &str| {
        rig.client.get(rig.url(path)).header("accept-language", wish).header("cookie", cookie).send().await.unwrap()
    };
    let switched = get("/web/language?to=en&next=/web/login", "de", "").await;
    assert_eq!(header(&switched, "location"), "/web/login");
    let cookie = header(&switched, "set-cookie").split(';').next().unwrap();
    for (wish, cookie, parts) in [
        ("x-none", "", ["lang=\"fr\">\n<head>", "Se connecter", "Clients only."]),
        ("de-AT, en;q=0.5", "", ["lang=\"de\">\n<head>", "Anmelden", "Nur für Kunden."]),
        ("de", cookie, ["lang=\"en\">\n<head>", "Log in", "href=\"mailto:files@bank.example\""]),
    ] {
        let page = get("/web/login", wish, cookie).await.text().await.unwrap();
        assert!(parts.iter().all(|part| page.contains(part)) && !page.contains("<b>"), "{page}");
    }
    let page = get("/web/login", "en", "").await.text().await.unwrap();
    let logo = get(page.split("class=\"logo\" src=\"").nth(1).unwrap().split('"').next().unwrap(), "en", "").await;
    assert!(header(&logo, "content-security-policy").ends_with("sandbox"));
    assert_eq!(logo.text().await.unwrap(), "<svg/>");
    assert!(page.contains("/web/brand/123a32.css"));
    let missing = visit(&rig).await.get(&rig, "/web/files/none/").header("accept-language", "de").send().await.unwrap();
    assert!(missing.text().await.unwrap().contains("gibt es nicht"));
}
