//! Shared routes and schedules, built from templates without typing.

use anyhow::{Result, ensure};
use flotilla_test_servers::smtp::SmtpServer;
use flotilla_test_servers::sshd::Sshd;

use super::automation::look;
use super::{at, console};
use crate::browser::Browser;
use crate::common::Scene;

const PARTNERS: usize = 30;
const CLICKS_MAX: usize = 15;

/// A user who has only a mouse.
struct Mouse<'a> {
    browser: &'a Browser,
    clicks: usize,
}

impl Mouse<'_> {
    async fn click(&mut self, css: &str) -> Result<()> {
        self.clicks += 1;
        self.browser.click(css).await
    }

    /// One click opens the list, and another one chooses.
    async fn choose(&mut self, css: &str, value: &str) -> Result<()> {
        self.clicks += 2;
        ensure!(self.browser.find(css).await?.is_displayed().await?, "{css} is hidden");
        self.browser.choose(css, value).await
    }
}

async fn look_everywhere(browser: &Browser, name: &str) -> Result<()> {
    for (is_narrow, scheme, width) in [(true, "dark", "narrow"), (false, "light", "wide")] {
        browser.looks(is_narrow, scheme).await?;
        look(browser, &format!("{name}-{width}-{scheme}")).await?;
    }
    Ok(())
}

/// Sets up two keys, a site, a mail server and a group. The first partner has the file `x.zip.pgp`.
async fn add_suppliers(scene: &Scene, sshd: &Sshd, smtp: &SmtpServer) -> Result<()> {
    let server = format!("--server sftp://127.0.0.1:{} user={} host_keys={}", sshd.port, Sshd::USER, sshd.fingerprint);
    scene.run_with_secret(&format!("integration set site bank {server} --secret-stdin"), Sshd::PASSWORD).await?;
    scene
        .run(&format!("integration set mail relay --server {} from=ft@example.org without_tls", smtp.plain_url))
        .await?;
    scene.run("pgp generate ours --user-id acme").await?;
    scene.run("pgp generate former --user-id acme").await?;
    scene.run("group set suppliers").await?;
    scene.partner("supplier-00", &["compress name=x.zip deletes_original", "encrypt to=ours deletes_original"]).await?;
    scene.ended(0, scene.upload(0, "supplier-00", "orders.csv", b"7 crates".to_vec()).await?).await?;
    scene.run("route remove supplier-00").await?;
    for number in 0..PARTNERS {
        let name = format!("supplier-{number:02}");
        if number > 0 {
            scene.partner(&name, &[]).await?;
        }
        let contact = if number == 7 { String::new() } else { format!("--contact {name}@example.org") };
        scene.run(&format!("account set {name} --group suppliers {contact}")).await?;
    }
    Ok(())
}

/// A sample that is too large is refused at once. A valid one remains selected for the next test.
async fn test_with_sample(browser: &Browser, encrypted: &[u8]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let large = folder.path().join("large");
    let sample = folder.path().join("sample.zip.pgp");
    std::fs::write(&large, vec![0; 300_000])?;
    std::fs::write(&sample, encrypted)?;
    browser.choose_file("#field-file", &large).await?;
    browser.reads("#error-file", "300000 bytes").await?;
    browser.choose_file("#field-file", &sample).await?;
    browser.fill("[name=subject]", "").await?;
    for partner in ["supplier-01", "supplier-02"] {
        browser.fill("[name=partner]", partner).await?;
        browser.click("button[value=test]").await?;
        browser.reads("[aria-labelledby=tested]", &format!("for {partner}, with the sample as sample.zip.pgp")).await?;
        browser.reads("#tested", "The test passed").await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_route_for_30_partners_takes_at_most_15_clicks() -> Result<()> {
    let (scene, sshd, smtp) =
        tokio::try_join!(Scene::with_administrator(1, "administrator"), Sshd::start(""), SmtpServer::start())?;
    add_suppliers(&scene, &sshd, &smtp).await?;
    scene.run(&format!("admin set {} --handle-files", crate::common::ADA)).await?;
    scene.run("param set Mail.operators ops@example.org").await?;
    let browser = at(&scene, 0, "overview").await?;
    let mut mouse = Mouse { browser: &browser, clicks: 0 };
    mouse.click(".side a[href='/console/routes']").await?;
    mouse.click("button[value=decrypt-and-deliver]").await?;
    mouse.click("[name=groups][value=suppliers]").await?;
    mouse.choose("[name='keys.1']", "ours").await?;
    mouse.choose("[name='site.4']", "bank").await?;
    browser.reads("#sentence-4", "Send to bank").await?;
    look_everywhere(&browser, "route-template").await?;
    mouse.click(".head button[value=review]").await?;
    browser.reads("#review", "If a step fails").await?;
    browser.reads("#review", "cannot run for 1 partner: supplier-07").await?;
    browser.reads("button[value=set]", "Save for 30 partners").await?;
    look_everywhere(&browser, "route-review").await?;
    mouse.click("button[value=set]").await?;
    browser.reads("#shared", "If a step fails, mail the partner’s contact, the operators through relay.").await?;
    println!("{} clicks", mouse.clicks);
    ensure!(mouse.clicks <= CLICKS_MAX, "{} clicks", mouse.clicks);
    look_everywhere(&browser, "route-list").await?;

    browser.click("#shared tbody a").await?;
    browser.fill("[name=subject]", "x.zip.pgp").await?;
    browser.click("button[value=test]").await?;
    browser.reads("#tested", "The test passed").await?;
    browser.reads("[aria-labelledby=tested]", "_orders.csv").await?;
    browser.run("window.scrollTo(0, 0)").await?;
    look_everywhere(&browser, "route-tested").await?;
    let (_, encrypted) = scene.get(0, "supplier-00", "x.zip.pgp").await?;
    test_with_sample(&browser, &encrypted).await?;
    ensure!(std::fs::read_dir(&sshd.root)?.count() == 0, "the test has delivered a file");

    let ended = scene.ended(0, scene.upload(0, "supplier-29", "batch.zip.pgp", encrypted).await?).await?;
    assert_eq!(ended.failure, None);
    let delivered = std::fs::read_dir(&sshd.root)?.collect::<Result<Vec<_>, _>>()?;
    let name = delivered[0].file_name().to_string_lossy().into_owned();
    ensure!(delivered.len() == 1 && name.starts_with("supplier-29_") && name.ends_with("_orders.csv"), "{delivered:?}");
    assert_eq!(std::fs::read(delivered[0].path())?, b"7 crates");
    let kept = scene.run("files list --account supplier-29").await?;
    ensure!(kept["items"].as_array().map(Vec::len) == Some(1), "intermediate files are visible: {kept}");
    browser.close().await
}

#[tokio::test]
async fn a_schedule_is_set_by_weekdays_and_its_draft_survives_a_reload() -> Result<()> {
    let scene = Scene::with_administrator(1, "administrator").await?;
    scene.partner("alice", &[]).await?;
    let browser = at(&scene, 0, "schedules").await?;
    browser.is_in_zone("Europe/Berlin").await?;
    browser.fill("#add [name=account]", "alice").await?;
    browser.click("button[value=delete-old-files]").await?;
    for day in ["tue", "wed", "thu", "fri", "sat", "sun"] {
        browser.click(&format!("[name='days.0'][value={day}]")).await?;
    }
    browser.reads("#sentence-0", "Run on Monday at 03:00, Europe/Berlin time").await?;
    assert_eq!(browser.text_of("#next-runs").await?.matches("Mon ").count(), 3);
    look_everywhere(&browser, "schedule-template").await?;

    let warns = "return !window.dispatchEvent(new Event('beforeunload', {cancelable: true}))";
    assert_eq!(browser.run(warns).await?, true);
    browser.open(&browser.address().await?).await?;
    browser.click("#kept-draft button.primary").await?;
    browser.reads("#sentence-0", "Run on Monday at 03:00").await?;
    browser.click(".head button[value=review]").await?;
    browser.reads("#deletions", "This deletes 0 of 0 files now").await?;
    browser.click("button[name=deletes]").await?;
    browser.arrives_at("/console/schedules").await?;
    assert_eq!(
        browser.run("return Object.keys(sessionStorage).filter((key) => key.startsWith('draft')).length").await?,
        0
    );
    scene.shows("schedule show alice delete-old-files", "0 3 * * mon").await?;

    // Placeholders are inserted by buttons.
    browser.click("tbody a").await?;
    super::routes::add_step(&browser, 2, "copy").await?;
    browser.click("#step-2 .more > summary").await?;
    browser.click("button[value='insert 2 name {account}']").await?;
    browser.click("button[value='insert 2 name {name}']").await?;
    browser.reads("#example-2", "orders.csv becomes aliceorders.csv").await?;
    browser.click("#add-4 summary").await?;
    look_everywhere(&browser, "route-step-and-menu").await?;
    super::routes::save(&browser).await?;
    browser.open(&console(&scene, 0, "routes/versions?account=alice&kind=file.scheduled.delete-old-files")).await?;
    browser.reads("#comparison .added", "Copy each file as {account}{name}").await?;
    look_everywhere(&browser, "route-versions").await?;
    browser.close().await
}
