//! Contents that only a link, the archive, the quarantine, an upload or the history holds. The rounds cover folders and work areas.

use anyhow::{Context, Result, ensure};
use flotilla_http_client::HttpPeer;
use flotilla_local_cluster::{tls_client_config, wait_until};
use flotilla_test_servers::smtp::SmtpServer;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::json;

use super::company::{BANK, Company, MAILBOX, SCANNED};
use super::manual;
use super::receivers::contents;
use crate::automation::links::mailed;
use crate::common::{DEADLINE, Scene};
use crate::restored_copy::CountingPort;
use crate::uploads::{begin, part};

const SHARER: &str = "sharer";
/// The path that [`begin`] chooses.
const UPLOAD_PATH: &str = "in/large.bin";
const PART_BYTES: usize = 20_000;
/// The downloads that push the first one out of a log with 100 rows, and into a segment.
const LATER_DOWNLOADS: usize = 125;

pub(super) struct Holders {
    smtp: SmtpServer,
    upload: String,
}

impl Holders {
    pub(super) async fn fill(company: &mut Company) -> Result<Self> {
        company.upload(BANK, "archived").await?;
        let scene = &company.scene;
        let smtp = SmtpServer::start().await?;
        let relay = format!("integration set mail relay --server {} from=ft@example.org without_tls", smtp.plain_url);
        // A file above `max_size` goes to the quarantine without a scan.
        let port = CountingPort::open(0)?.port;
        let scanner = format!("integration set scanner av --server icap://127.0.0.1:{port}/scan max_size=1kB");
        for line in [
            relay.as_str(),
            scanner.as_str(),
            "param set Mail.server relay",
            "param set Gateway.publicUrl https://files.example",
            "param set Links.enabled true",
            "param set Files.uploadLifetime 604800",
            "param set Activity.maxRecords 100",
        ] {
            scene.run(line).await?;
        }

        company.add_account(SCANNED, "--hold-until-scanned av").await?;
        scene.upload(0, SCANNED, "quarantined", contents(SCANNED, "quarantined")).await?;
        company.add_account(SHARER, "--links staff").await?;
        scene
            .run(&format!("route set {SHARER} --step 'share to=bo@example.org' --step 'afterwards original=delete'"))
            .await?;
        scene.upload(0, SHARER, "linked", contents(SHARER, "linked")).await?;

        let whole = contents(MAILBOX, UPLOAD_PATH);
        let upload = begin(scene, 0, whole.len()).await?;
        part(scene, 0, &upload, 0).body(whole[..PART_BYTES].to_vec()).send().await?.error_for_status()?;
        fill_history(scene).await?;
        company.comes_to_rest().await?;
        Ok(Self { smtp, upload })
    }

    pub(super) async fn check(&self, company: &Company) -> Result<()> {
        let scene = &company.scene;
        let unavailable = manual::LIST_UNAVAILABLE.on_node(company, &[], &[]).await?;
        ensure!(unavailable["items"] == json!([]), "{unavailable}");
        scene.shows("activity list --kind download --contains oldest", "\"path\":\"oldest\"").await?;
        ensure!(self.open_latest_link(scene).await? == contents(SHARER, "linked"), "the link has other contents");

        let rest = contents(MAILBOX, UPLOAD_PATH).split_off(PART_BYTES);
        part(scene, 0, &self.upload, PART_BYTES).body(rest).send().await?.error_for_status()?;
        company.check_download(MAILBOX, UPLOAD_PATH).await?;

        let archived = scene.run("archive list --direction received --contains archived").await?;
        let out = company.path("archived");
        scene.run(&format!("archive download {} --out {out}", archived["items"][0]["id"])).await?;
        ensure!(std::fs::read(out)? == contents(BANK, "archived"), "the archive has other contents");

        let quarantined = scene.run("quarantine list").await?;
        scene.run(&format!("quarantine release {}", quarantined[0]["id"])).await?;
        scene.drained(0).await?;
        company.check_download(SCANNED, "quarantined").await
    }

    async fn open_latest_link(&self, scene: &Scene) -> Result<Vec<u8>> {
        let node = &scene.cluster.nodes[0];
        let url = node.transfer_url();
        // The scene's client would follow the redirect, and lose its cookie.
        let client =
            flotilla_http_client::builder(HttpPeer::Node, tls_client_config(&[node.authority_file()])?).build()?;
        let knock = || client.post(format!("{url}/guest/")).header("content-type", "application/x-www-form-urlencoded");

        let latest = self.smtp.mails().len().checked_sub(1).context("no link was mailed")?;
        let secret = mailed(&self.smtp, latest, 40, 16).await?;
        knock().body(format!("secret={secret}")).send().await?.error_for_status()?;
        let code = mailed(&self.smtp, latest + 1, 8, 10).await?;
        let admitted = knock().body(format!("secret={secret}&code={code}")).send().await?;

        let cookie = admitted.headers().get("set-cookie").context("the guest is not admitted")?.to_str()?;
        let file = format!("{url}{}files/0", admitted.headers()["location"].to_str()?);
        let request = client.get(file).header("cookie", cookie.split(';').next().unwrap_or(cookie));
        Ok(request.send().await?.error_for_status()?.bytes().await?.to_vec())
    }
}

async fn fill_history(scene: &Scene) -> Result<()> {
    for name in ["oldest", "other"] {
        scene.upload(0, MAILBOX, name, vec![1]).await?;
        scene.get(0, MAILBOX, name).await?;
    }
    let downloads = stream::iter(0..LATER_DOWNLOADS).map(|_| scene.get(0, MAILBOX, "other"));
    downloads.buffer_unordered(8).try_collect::<Vec<_>>().await?;
    wait_until("the history has a segment", DEADLINE, async || {
        Ok(scene.node_status(0).await?.history.filter(|history| history.segments > 0).map(drop))
    })
    .await
}
