//! A person with nothing but an invitation sends a file from a phone, and sees whether it was accepted. With Chromium, a real mail server
//! and OpenSSH, on three nodes behind an Edge.

use std::path::Path;
use std::process::Output;

use flotilla_clock::now_ms;
use flotilla_openpgp::PrivateKey;
use flotilla_test_servers::smtp::SmtpServer;

use super::*;
use crate::browser::Browser;

const CHOSEN: &str = "violet tractor marmalade";
const RESET: &str = "copper lantern orchard";

struct Partner {
    scene: Scene,
    edge: Edge,
    smtp: SmtpServer,
    browser: Browser,
    folder: TempDir,
}

async fn output_of(folder: &Path, line: &str) -> Result<Output> {
    let words = shlex::split(line).context("a quotation mark is not closed")?;
    let mut command = tokio::process::Command::new(&words[0]);
    Ok(command.args(&words[1..]).current_dir(folder).stdin(Stdio::null()).output().await?)
}

impl Partner {
    async fn invited() -> Result<Self> {
        let (scene, smtp, browser) = tokio::try_join!(Scene::start(3), SmtpServer::start(), Browser::start())?;
        scene.partner(ACCOUNT, &[]).await?;
        let edge = Edge::start(&scene, "edge1").await?;
        let invite =
            "account add nordwind --folder 'in=send; title=Payments; names=*.csv' --invite ann@nordwind.example";
        ensure!(scene.refusal(invite).await?.contains("Mail.server"));
        for line in [
            format!("integration set mail relay --server {} from=files@bank.example without_tls", smtp.plain_url)
                .as_str(),
            "param set Mail.server relay",
            &format!("param set Gateway.publicUrl https://127.0.0.1:{}", edge.https),
            invite,
            &format!("route set nordwind --step publish={ACCOUNT}:payments"),
        ] {
            scene.run(line).await?;
        }
        let folder = tempfile::tempdir()?;
        for name in ["pay.csv", "pay.txt"] {
            std::fs::write(folder.path().join(name), "1;2")?;
        }
        std::fs::write(folder.path().join("key.asc"), PrivateKey::generate("Nordwind", now_ms())?.public().armored()?)?;
        output_of(folder.path(), "ssh-keygen -q -t ed25519 -N '' -f key").await?;
        std::fs::write(
            folder.path().join("putty.pub"),
            output_of(folder.path(), "ssh-keygen -e -f key.pub").await?.stdout,
        )?;
        Ok(Self { scene, edge, smtp, browser, folder })
    }

    /// The link in the mail with this subject.
    async fn link(&self, subject: &str) -> Result<String> {
        let find = async || Ok(self.smtp.mails().into_iter().find(|mail| mail.contains(subject)));
        let mail = wait_until(subject, DEADLINE, find).await?.replace("=\r\n", "");
        let start = format!("https://127.0.0.1:{}/", self.edge.https);
        mail.lines()
            .find(|line| line.starts_with(&start))
            .map(str::to_owned)
            .with_context(|| format!("no link in {mail}"))
    }

    /// Checks the page at both widths, and leaves the browser at that of a phone.
    async fn looks_right(&self, name: &str) -> Result<()> {
        for (is_narrow, scheme) in [(false, "dark"), (true, "light")] {
            self.browser.looks(is_narrow, scheme).await?;
            let barriers = self.browser.barriers().await?;
            ensure!(barriers.is_empty(), "{name}, {scheme}: {barriers:#?}");
            ensure!(!self.browser.scrolls_sideways().await?, "{name} scrolls sideways");
            self.browser.picture(&format!("guest-{name}-{scheme}")).await?;
        }
        Ok(())
    }

    async fn choose_password(&self, password: &str) -> Result<()> {
        self.browser.fill("[name=password]", password).await?;
        self.browser.fill("[name=again]", password).await?;
        self.browser.click("form[action$=password] button").await
    }

    async fn upload(&self, form: &str, file: &str) -> Result<()> {
        self.browser.unfold().await?;
        self.browser.choose_file(&format!("form[action*={form}] [name=file]"), &self.folder.path().join(file)).await?;
        self.browser.click(&format!("form[action*={form}] button")).await
    }

    /// Sends the test file with OpenSSH, and waits until the invitation's page shows the result.
    async fn connect(&self, options: &str, wanted: &str) -> Result<bool> {
        std::fs::write(self.folder.path().join("batch"), "put pay.txt /in/connection.flotilla-test")?;
        let login =
            "-F none -i key -o IdentityAgent=none -o UserKnownHostsFile=hosts -o StrictHostKeyChecking=accept-new";
        let shown = self.browser.text_of("#connection code").await?.replacen(
            "sftp",
            &format!("sftp {login} {options} -b batch"),
            1,
        );
        let has_worked = output_of(self.folder.path(), &shown).await?.status.success();
        wait_until(wanted, DEADLINE, async || {
            self.browser.click("#connection button").await?;
            Ok(self.browser.text_of("#connection").await?.contains(wanted).then_some(()))
        })
        .await?;
        Ok(has_worked)
    }

    async fn set_up_and_test(&self) -> Result<()> {
        let browser = &self.browser;
        self.choose_password("nordwind nordwind 1").await?;
        browser.reads("[role=alert]", "contains the name").await?;
        self.looks_right("password").await?;
        self.choose_password(CHOSEN).await?;
        browser.reads("#sheet", "Payments").await?;
        ensure!(!self.connect("", "We do not know the SSH key").await?);
        ensure!(
            !self.connect("-o KexAlgorithms=diffie-hellman-group1-sha1", "no encryption algorithm in common").await?
        );
        self.upload("ssh-key", "key").await?;
        browser.reads("[role=alert]", "This is a private key").await?;
        self.upload("ssh-key", "putty.pub").await?;
        browser.reads("#credentials .items", "SHA256:").await?;
        self.upload("pgp-key", "key.asc").await?;
        browser.reads("#pgp-key", "We now use your key").await?;
        ensure!(self.connect("", "Connected").await?);
        browser.reads("#test-file [role=status]", "over SFTP").await?;
        self.looks_right("connection").await?;
        self.upload("test-file", "pay.txt").await?;
        browser.reads("#test-file [role=alert]", "name").await?;
        self.upload("test-file", "pay.csv").await?;
        browser.reads("#test-file [role=status]", "/in/pay.csv").await?;
        self.looks_right("test-file").await?;
        let transfers = self.scene.transfers(0, "nordwind").await?;
        let account = self.scene.run("account show nordwind").await?;
        ensure!(
            transfers.len() == 1 && transfers[0].steps.is_empty(),
            "a test file has started a route: {transfers:?}"
        );
        ensure!(account["used_files"] == 0 && account["pgp_key"].is_string(), "{account}");
        Ok(())
    }

    async fn reset_password(&self) -> Result<String> {
        let browser = &self.browser;
        browser.open(&format!("https://127.0.0.1:{}/web/login", self.edge.https)).await?;
        browser.click("a[href='/guest/reset']").await?;
        browser.arrives_at("/guest/reset").await?;
        browser.fill("[name=name]", "Nordwind").await?;
        browser.click("main button").await?;
        browser.reads("[role=status]", "a link is on its way").await?;
        self.looks_right("forgot").await?;
        let link = self.link("Subject: Reset your password").await?;
        browser.open(&link).await?;
        browser.click("main button").await?;
        browser.reads("h1", "Choose a new password").await?;
        self.looks_right("reset").await?;
        self.choose_password(RESET).await?;
        browser.reads("[role=status]", "The password was changed").await?;
        self.link("Subject: The password of nordwind").await?;
        Ok(link)
    }
}

#[tokio::test]
async fn a_person_with_only_an_invitation_sends_a_file_from_a_phone_and_sees_it_accepted() -> Result<()> {
    let partner = Partner::invited().await?;
    let Partner { scene, browser, folder, .. } = &partner;
    let link = partner.link("Subject: Set up your file transfer").await?;
    let door = format!("curl -sk -o page -w %{{http_code}} {}/guest/", scene.cluster.nodes[0].admin_url());
    assert_ne!(output_of(folder.path(), &door).await?.stdout, b"200", "the admin port has a door");
    browser.open(&link).await?;
    partner.looks_right("door").await?;
    browser.click("main button").await?;
    partner.set_up_and_test().await?;

    browser.click("#finish button").await?;
    browser.reads("[role=status]", "Your access is set up").await?;
    browser.fill("[name=password]", CHOSEN).await?;
    browser.click("main button").await?;
    browser.choose_file(".quick [name=file]", &folder.path().join("pay.csv")).await?;
    browser.reads("#sent li .badge", "Delivered").await?;
    partner.looks_right("accepted").await?;
    assert_eq!(scene.get(2, ACCOUNT, "payments/pay.csv").await?.1, b"1;2");

    browser.open(&link).await?;
    browser.click("main button").await?;
    browser.reads("h1", "This link does not work").await?;
    let reset = partner.reset_password().await?;
    // Nobody at the bank can read a link or a password: neither is in a node's log, state or server log.
    let secrets = [&link, &reset].map(|link| link.rsplit('#').next().unwrap_or_default());
    let mut search = Command::new("grep");
    search.arg("-rlaFs").args(secrets.into_iter().chain([CHOSEN, RESET]).flat_map(|text| ["-e", text]));
    let found = search.args(scene.cluster.nodes.iter().map(|node| &node.dir)).output()?;
    assert_eq!(String::from_utf8_lossy(&found.stdout), "");
    partner.browser.close().await
}
