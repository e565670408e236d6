//! The page that sets up a partner, as used by a browser without scripts. `tests/cluster/console/partner_set_up.rs` counts its clicks.

use flotilla_api::{AdministratorChange, ConfigurationRequest};
use flotilla_model::AdministratorRole;
use serde_json::json;

use crate::forms::Console;
use crate::harness::{Harness, PASSWORD};
use crate::scenes::upgraded;

const ANN: &str = "/console/accounts/ann/set-up";
const NEW: &str = "/console/new-partner";
const FILE: &str = r#"version = 1
[mail_servers.relay]
urls = ["smtps://127.0.0.1:1"]
from = "files@bank.example"
[sites.theirs]
urls = ["sftp://127.0.0.1:1"]
user = "us"
password = "${secret:S}"
[groups.north]
[groups.south]
folders = ["drop=send"]
[accounts.bob]
is_keys_only = true
groups = ["south"]
[accounts.ann]
password = "${secret:S}"
groups = ["north"]
contact = "Ann Lee <lee@mill.example>"
networks = ["192.0.2.0/24"]
site = "theirs"
variables = ["number=4711"]
sessions_max = 3
folders = [{ path = "in", direction = "send", names = ["a*", "*.csv"] }]
[logins.ann."erp@ann"]
kind = "program"
[routes.ann."file.received.in"]
steps = [
  { type = "when", folder = "in" },
  { type = "send", site = "theirs" },
  { type = "publish", account = "bob", folder = "4711" },
  { type = "on-failure" },
  { type = "notify", mail = "relay", to = ["desk@mill.example", "ops@bank.example"] },
]
[routes.ann."file.received.signed"]
steps = [{ type = "when", folder = "x" }, { type = "webhook", url = "https://127.0.0.1:1/", key = "${secret:S}" }]
[routes.ann."file.received.named"]
steps = [{ type = "when", folder = "y" }, { type = "rename", name = "ann-{name}" }]
[expectations.ann.daily]
folder = "in"
by = "06:00"
days = "sun-thu"
count = 2
"#;

async fn scene() -> (Harness, Console) {
    let harness = upgraded().await;
    let values = serde_json::from_value(json!({"S": "violet tractor marmalade"})).unwrap();
    let request = ConfigurationRequest { text: FILE.to_owned(), values, ..Default::default() };
    harness.local().apply_configuration(&request).await.unwrap();
    let root = Console::of(&harness, "root").await;
    (harness, root)
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    text.split_once(start)?.1.split(end).next()
}

/// Submits the page's draft as a browser does, with these fields changed. Returns the status and the answer.
async fn submit(console: &Console, path: &str, page: &str, changes: &[(&str, &str)]) -> (u16, String) {
    let field = |rest: &str| {
        let (name, rest) = rest.split_once('"')?;
        let tag = rest.split('>').next()?;
        let value = match between(tag, " value=\"", "\"") {
            _ if ["do", "csrf"].contains(&name) => return None,
            Some("on") if tag.contains(" id=") && !tag.contains(" checked") => return None,
            Some(value) => value,
            None if tag.contains("rows=") => between(rest, ">", "</textarea>")?,
            None => rest.split("\" selected>").next()?.rsplit('"').next()?,
        };
        Some((name.to_owned(), value.replace("&#60;", "<").replace("&#62;", ">").replace("&#34;", "\"")))
    };
    let fields: Vec<_> =
        between(page, "data-draft", "</form>").unwrap().split(" name=\"").skip(1).filter_map(field).collect();
    let kept = fields.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let all: Vec<_> = kept
        .filter(|(name, _)| changes.iter().all(|(other, _)| other != name))
        .chain(changes.iter().copied())
        .collect();
    let answer = console.send(path, &all).await;
    (answer.status().as_u16(), answer.text().await.unwrap())
}

async fn export(harness: &Harness) -> String {
    harness.local().export_configuration().await.unwrap().text
}

#[actix_web::test]
async fn only_edited_fields_change_and_a_stale_form_changes_nothing() {
    let (harness, root) = scene().await;
    let page = root.read(ANN).await;
    let before = export(&harness).await;
    let (_, review) = submit(&root, ANN, &page, &[("do", "review")]).await;
    assert!(review.contains("Nothing changes."), "{review}");

    let wrong = [("site", "nowhere"), ("folder.0.by", "25:00"), ("do", "set")];
    let (status, refused) = submit(&root, ANN, &page, &wrong).await;
    assert!(
        status == 400 && refused.contains("href=\"#field-site\"") && refused.contains("href=\"#field-folder.0.by\""),
        "{refused}"
    );
    let (status, refused) =
        submit(&root, ANN, &page, &[("key.text", "-----BEGIN PGP PRIVATE KEY BLOCK-----xyzzy"), ("do", "set")]).await;
    assert!(status == 400 && !refused.contains("xyzzy"), "{refused}");
    assert_eq!(export(&harness).await, before);

    let (_, review) =
        submit(&root, ANN, &page, &[("folder.0.by", "07:30"), ("folder.0.title", "Orders"), ("do", "review")]).await;
    assert_eq!(submit(&root, ANN, &review, &[("do", "set")]).await.0, 200);
    let after = export(&harness).await;
    assert_eq!(after.replace("07:30", "06:00").replace(", title = \"Orders\"", ""), before);
    assert_ne!(after, before);

    let (status, stale) = submit(&root, ANN, &page, &[("notes", "mine"), ("do", "set")]).await;
    assert!(status == 412 && stale.contains("mine"), "{stale}");
    assert_eq!(export(&harness).await, after);
    assert_eq!(submit(&root, ANN, &stale, &[("do", "set")]).await.0, 200);
    assert_eq!(export(&harness).await.replace("notes = \"mine\"\n", ""), after);
    assert!(root.read("/console/accounts/ann/changes").await.contains("07:30"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_copy_has_nothing_that_leads_to_the_original() {
    let (harness, root) = scene().await;
    let copy = harness.local().copy_of_partner("ann").await.unwrap();
    assert_eq!(copy.account.keys().collect::<Vec<_>>(), ["folders", "groups", "sessions_max"]);
    assert!(copy.logins.is_empty() && copy.expectations.contains_key("daily"));
    assert_eq!(copy.routes.keys().collect::<Vec<_>>(), ["file.received.in"]);
    let steps = &copy.routes["file.received.in"]["steps"];
    assert_eq!(
        (&steps[1]["site"], &steps[4]["to"]),
        (&json!("{partner.site}"), &json!(["{partner.contact}", "ops@bank.example"]))
    );
    for named in [
        "Accepted from",
        "further logins",
        "the account bob, its folder 4711",
        "file.received.signed is not copied",
        "file.received.named is not copied",
    ] {
        assert!(copy.remarks.concat().contains(named), "{named}: {:?}", copy.remarks);
    }

    let page = root.read("/console/new-partner?like=ann").await;
    let (status, taken) = submit(&root, NEW, &page, &[("name", "ERP@ann"), ("do", "set")]).await;
    assert!(status == 409 && taken.contains("href=\"#field-name\""), "{taken}");
    let (_, added) = submit(&root, NEW, &page, &[("name", "cid"), ("do", "set")]).await;
    assert!(added.contains("Password of cid"), "{added}");
    assert_eq!(harness.local().account("cid").await.unwrap().sessions_max, Some(3));
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_sets_up_members_of_its_group_and_sees_no_other_names() {
    let (harness, _) = scene().await;
    let password = Some(PASSWORD.to_owned());
    let role = Some(AdministratorRole::Delegate);
    let groups = Some(vec!["south".to_owned()]);
    harness
        .local()
        .put_administrator("dora", &AdministratorChange { password, role, groups, ..Default::default() })
        .await
        .unwrap();
    let dora = Console::of(&harness, "dora").await;
    let page = dora.read(NEW).await;
    for name in ["north", "theirs", "relay", "\"ann\"", "folder.0.path"] {
        assert!(!page.contains(name), "{name}: {page}");
    }
    assert_eq!([dora.open(ANN).await.status(), dora.open("/console/new-partner?like=ann").await.status()], [403, 403]);
    assert_eq!(submit(&dora, NEW, &page, &[("name", "cid"), ("group.0", "north"), ("do", "set")]).await.0, 403);
    let (_, page) = submit(&dora, NEW, &page, &[("name", "cid"), ("do", "add person")]).await;
    let (_, added) =
        submit(&dora, NEW, &page, &[("login.0.name", "pat@cid.example"), ("login.0.may", "collect"), ("do", "set")])
            .await;
    assert!(added.contains("Password of pat@cid.example") && !added.contains("Password of cid"), "{added}");
    assert_eq!(harness.local().account("cid").await.unwrap().groups, ["south"]);
    assert!(dora.read("/console/accounts/cid").await.contains("Its own limits: /="));
    harness.stop().await;
}

#[actix_web::test]
async fn the_list_finds_a_contact_and_a_group_takes_several_members() {
    let (harness, root) = scene().await;
    for text in ["MILL.example", "erp@"] {
        let list = root.read(&format!("/console/accounts?name={text}")).await;
        assert!(list.contains("lee@mill.example") && !list.contains("accounts/bob"), "{list}");
    }
    let groups = async |name: &str| harness.local().account(name).await.unwrap().groups;
    let members = "/console/groups/south/members";
    assert_eq!(root.send(members, &[("accounts", "ann"), ("accounts", "nobody")]).await.status(), 404);
    assert_eq!(groups("ann").await, ["north"]);
    root.send(members, &[("accounts", "ann"), ("accounts", "bob")]).await;
    assert_eq!([groups("ann").await, groups("bob").await], [vec!["north", "south"], vec!["south"]]);
    root.send(members, &[("accounts", "bob"), ("do", "leave")]).await;
    assert!(groups("bob").await.is_empty());
    harness.stop().await;
}

#[actix_web::test]
async fn a_company_name_becomes_the_display_name() {
    let (harness, root) = scene().await;
    let page = root.read(NEW).await;
    let typed = [("name", "Northwind <Ltd>"), ("contact", "it@northwind.example"), ("do", "set")];
    let (_, review) = submit(&root, NEW, &page, &typed).await;
    assert!(review.contains("gets the account name northwind,"), "{review}");
    assert!(!export(&harness).await.contains("northwind"));

    submit(&root, NEW, &review, &[("do", "set")]).await;
    for path in ["/console/accounts?name=ltd", "/console/search?q=ltd", "/console/accounts/northwind/files"] {
        assert!(root.read(path).await.contains("Northwind &#60;Ltd&#62;"), "{path}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_files_page_has_the_display_name_and_one_time_of_receipt() {
    use flotilla_model::{Command, FileCommand};

    let harness = upgraded().await;
    crate::queue::add_account(&harness.log, "slow");
    let mut upload = crate::scenes::stored("slow", 1);
    let Command::Files(FileCommand::StoreFile(store)) = &mut upload else { panic!("not an upload") };
    store.file.now_ms += 5000;
    harness.log.apply(upload);
    let change = flotilla_api::AccountChange { display_name: Some("Slow Ltd".to_owned()), ..Default::default() };
    harness.local().put_account("slow", &change, None).await.unwrap();

    let root = Console::of(&harness, "root").await;
    let page = root.read("/console/files/1").await;
    let line = |text: &str| page.lines().find(|line| line.contains(text)).unwrap();
    let last_time = |text: &str| line(text).rsplit_once("<time").unwrap().1;
    assert!(line("Transfer log</a> /").contains("Slow Ltd"), "{page}");
    assert_eq!(last_time("<strong>Received</strong>"), last_time("<strong>Saved</strong>"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_removed_accounts_file_does_not_get_the_display_name_of_its_successor() {
    use flotilla_model::{Command, FilePath, PutAccount, RemoveAccount, RemoveFile};

    let harness = crate::scenes::upgraded().await;
    let name = crate::queue::account("reused");
    crate::queue::add_account(&harness.log, "reused");
    harness.log.apply(crate::scenes::stored("reused", 1));
    let path = FilePath::parse("a.txt").unwrap();
    harness.log.apply(Command::Files(RemoveFile { account: name.clone(), path, expected: None }));
    harness.log.apply(Command::Partners(RemoveAccount { name: name.clone() }));
    let password = Some(flotilla_model::Password::Hash("$argon2id$".to_owned()));
    let later = PutAccount::new(name, harness.log.state().clock_ms().max(crate::harness::NOW_MS) + 1000);
    harness.log.apply(Command::Partners(PutAccount(PutAccount { password, ..later })));
    let change = flotilla_api::AccountChange { display_name: Some("Successor".to_owned()), ..Default::default() };
    harness.local().put_account("reused", &change, None).await.unwrap();

    let root = Console::of(&harness, "root").await;
    for path in ["/console/files", "/console/files/1"] {
        let page = root.read(path).await;
        assert!(page.contains("reused") && !page.contains("Successor"), "{page}");
    }
    harness.stop().await;
}
