//! Common operator and partner tasks using only the keyboard, on a desktop and a phone, in light and dark mode.

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;

use super::console;
use crate::browser::{Browser, wants_pictures};
use crate::common::{ADA, ADAS_PASSWORD, DEADLINE, PASSWORD, Scene};
use crate::partner::page;
use crate::receiver::{Behaviour, Receiver};

const YES: &str = "dialog[open] button[value=yes]";

struct Day {
    scene: Scene,
    browser: Browser,
    look: String,
}

impl Day {
    /// Waits for the result of a task, and saves a screenshot of it.
    async fn sees(&self, task: &str, css: &str, text: &str) -> Result<()> {
        self.browser.reads(css, text).await?;
        self.browser.picture(&format!("task-{task}-{}", self.look)).await?;
        ensure!(!self.browser.scrolls_sideways().await?, "the page scrolls sideways after the task {task}");
        Ok(())
    }

    async fn log_in(&self, name: &str, password: &str) -> Result<()> {
        self.browser.type_into("[name=name]", name).await?;
        self.browser.type_into("[name=password]", password).await?;
        self.browser.enter("main button").await
    }

    async fn find_and_retry(&self) -> Result<()> {
        let scene = &self.scene;
        let browser = &self.browser;
        let receiver = Receiver::start(0, Behaviour::Answer("404 Not Found"))?;
        scene.partner("alice", &["checksum", &format!("webhook={}", receiver.url)]).await?;
        for month in ["january", "february", "march"] {
            scene.ended(0, scene.upload(0, "alice", &format!("invoices/{month}.pdf"), month.into()).await?).await?;
        }
        receiver.behave(Behaviour::Answer("204 No Content"));
        browser.type_into(".find input", "march").await?;
        browser.enter(".find input").await?;
        browser.enter("[aria-labelledby=files] tbody a").await?;
        self.sees("find", "main", "404").await?;
        browser.enter("button[value=retry]").await?;
        self.sees("retry", ".story li:last-child", "Processed").await?;
        browser.enter_menu("attention").await?;
        browser.enter(".cause form button").await?;
        self.sees("retry-all", "h1", "2 cases will be retried").await?;
        scene.drained(0).await.map(drop)
    }

    async fn add_a_partner_with_a_route(&self) -> Result<()> {
        let browser = &self.browser;
        browser.enter_menu("accounts").await?;
        browser.enter(".head a[href='/console/new-partner']").await?;
        browser.arrives_at("/console/new-partner").await?;
        browser.type_into("[name=name]", "bob").await?;
        browser.enter(".head button[value=review]").await?;
        browser.enter("button[value=set]").await?;
        self.sees("add-partner", "main", "Password of bob").await?;
        browser.enter("main a[href='/console/accounts/bob']").await?;
        browser.enter("main a[href^='/console/routes/edit']").await?;
        browser.enter("#add-1 summary").await?;
        browser.enter("button[value='add publish 1']").await?;
        browser.type_into("[name='account.1']", "alice").await?;
        browser.type_into("[name=subject]", "test.csv").await?;
        browser.type_into("[name=size]", "2").await?;
        browser.enter("button[value=try]").await?;
        self.sees("dry-run", "[aria-labelledby=rehearsal]", "test.csv, 2 MB").await?;
        browser.enter(".head button[value=review]").await?;
        browser.enter("button[value=set]").await?;
        self.sees("route", "[role=status]", "The route was saved").await
    }

    async fn look_after_the_cluster(&self) -> Result<()> {
        let browser = &self.browser;
        browser.enter_menu("parameters").await?;
        browser.enter("a[href$='settings/delivery']").await?;
        browser.enter("a[href$='EventQueue.retryDelayInterval']").await?;
        browser.type_into("[name=value]", "3 minutes").await?;
        browser.enter("main form button.primary").await?;
        self.sees("setting", "dl strong", "3 min").await?;
        browser.enter_menu("cluster").await?;
        browser.enter("a[href$='cluster/add']").await?;
        browser.type_into("form[action$=token] [name=host]", "ft2.example.org").await?;
        browser.enter("form[action$=token] button").await?;
        self.sees("add-node", "#command", "flotilla join --name ft2.example.org").await?;
        browser.enter_menu("keys").await?;
        browser.enter(".tabs a[href='/console/certificates']").await?;
        browser.arrives_at("/console/certificates").await?;
        browser.enter(".panel tbody tr .actions button").await?;
        browser.enter(YES).await?;
        self.sees("renew", "[role=status]", "The certificate was renewed").await?;
        browser.enter_menu("audit").await?;
        browser.type_into("[name=subject]", "retryDelay").await?;
        browser.enter(".filter button").await?;
        browser.reads("#found", "1 change").await?;
        self.sees("audit", ".records", "ada").await
    }

    async fn be_a_partner(&self) -> Result<()> {
        let scene = &self.scene;
        let browser = &self.browser;
        let folder = tempfile::tempdir()?;
        scene.partner("carol", &[]).await?;
        browser.open(&page(scene, 0, "web/login")).await?;
        self.log_in("carol", PASSWORD).await?;
        let sent = folder.path().join("report.csv");
        std::fs::write(&sent, "1;2")?;
        // The file picker belongs to the operating system.
        browser.tab_to("[name=file]").await?;
        browser.choose_file("[name=file]", &sent).await?;
        self.sees("send", "#files", "report.csv").await?;
        browser.open(&page(scene, 0, "web/files/")).await?;
        browser.enter(".actions summary").await?;
        browser.type_into("[name=to]", "march.csv").await?;
        browser.enter("form[action$=rename] button").await?;
        self.sees("rename", "[role=status]", "renamed").await?;
        browser.downloads_to(folder.path()).await?;
        browser.enter("#files .name a").await?;
        let fetched = async || Ok(std::fs::read(folder.path().join("march.csv")).ok().filter(|bytes| bytes == b"1;2"));
        wait_until("the file is fetched", DEADLINE, fetched).await?;
        browser.enter(".actions summary").await?;
        browser.enter(".actions button.danger").await?;
        browser.confirm().await?;
        self.sees("delete", "[role=status]", "deleted").await?;
        assert_eq!(scene.get(0, "carol", "march.csv").await?.0, StatusCode::NOT_FOUND);
        if self.look.starts_with("narrow") {
            browser.enter(".top .opener").await?;
        }
        browser.enter(".who a[href='/web/password']").await?;
        let new = "violet tractor marmalade";
        for (field, text) in [("old", PASSWORD), ("password", new), ("again", new)] {
            browser.type_into(&format!("[name={field}]"), text).await?;
        }
        browser.enter("main button").await?;
        self.sees("password", "[role=status]", "The password was changed").await
    }
}

async fn a_day(is_narrow: bool, scheme: &'static str) -> Result<()> {
    let (scene, browser) = tokio::try_join!(Scene::with_administrator(1, "administrator"), Browser::start())?;
    browser.looks(is_narrow, scheme).await?;
    let day = Day { scene, browser, look: format!("{}-{scheme}", if is_narrow { "narrow" } else { "wide" }) };
    day.browser.open(&console(&day.scene, 0, "overview")).await?;
    day.log_in(ADA, ADAS_PASSWORD).await?;
    day.browser.arrives_at("/console/overview").await?;
    day.find_and_retry().await?;
    day.add_a_partner_with_a_route().await?;
    day.look_after_the_cluster().await?;
    day.be_a_partner().await?;
    day.browser.close().await
}

/// The colours change nothing but the pictures, so the other scheme runs only if all pictures are wanted.
async fn days(is_narrow: bool, [usual, other]: [&'static str; 2]) -> Result<()> {
    if wants_pictures() {
        a_day(is_narrow, other).await?;
    }
    a_day(is_narrow, usual).await
}

#[tokio::test]
async fn keyboard_tasks_work_on_a_desktop() -> Result<()> {
    days(false, ["light", "dark"]).await
}

#[tokio::test]
async fn keyboard_tasks_work_on_a_phone() -> Result<()> {
    days(true, ["dark", "light"]).await
}
