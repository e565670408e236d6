//! A route mails a link through a real mail server, and its recipient downloads a file that the route has deleted.

use anyhow::{Context, Result};
use flotilla_local_cluster::{tls_client_config, wait_until};
use flotilla_test_servers::smtp::SmtpServer;
use reqwest::{Response, StatusCode};

use crate::common::{DEADLINE, Scene};

/// The first word of a mail's body that has this length, and only digits of this radix.
pub(crate) async fn mailed(smtp: &SmtpServer, index: usize, length: usize, radix: u32) -> Result<String> {
    let mail = wait_until("a mail", DEADLINE, async || Ok(smtp.mails().get(index).cloned())).await?;
    let body = mail.split_once("\r\n\r\n").context("a mail has no body")?.1.replace("=\r\n", "");
    let fits = |word: &&str| word.len() == length && word.chars().all(|digit| digit.is_digit(radix));
    body.split(['#', '\r', '\n', ' ']).find(fits).map(str::to_owned).with_context(|| format!("no secret in {mail}"))
}

#[tokio::test]
async fn a_shared_file_survives_a_mail_filter_has_one_last_use_and_leaves_no_secret_behind() -> Result<()> {
    let (scene, smtp) = tokio::try_join!(Scene::automated(3, &[]), SmtpServer::start())?;
    let url = |node: usize, path: &str| format!("{}{path}", scene.cluster.nodes[node].transfer_url());
    let relay = format!("integration set mail relay --server {} from=ft@example.org without_tls", smtp.plain_url);
    for line in [
        relay.as_str(),
        "param set Mail.server relay",
        "param set Gateway.publicUrl https://files.example",
        "param set Links.enabled true",
        "account set alice --links staff",
        "expect set daily --account alice --kind fetch --pattern *.csv --cron '0 0 1 1 *'",
        "route set alice --step 'share to=bo@example.org,nobody@example.org uses=1' --step 'afterwards original=delete'",
    ] {
        scene.run(line).await?;
    }
    scene.converged().await?;
    let transfer = scene.upload(0, "alice", "pay.csv", b"0123456789".to_vec()).await?;
    assert_eq!(scene.ended(0, transfer).await?.failure, None);
    let secret = mailed(&smtp, 0, 40, 16).await?;
    let authorities: Vec<_> = scene.cluster.nodes.iter().map(|node| node.authority_file()).collect();
    #[expect(clippy::disallowed_methods, reason = "a client for tests")]
    let client = reqwest::Client::builder().tls_backend_preconfigured(tls_client_config(&authorities)?).no_proxy();
    let client = client.redirect(reqwest::redirect::Policy::none()).build()?;
    let knock = async |node: usize, code: &str| -> Result<Response> {
        let request = client.post(url(node, "/guest/")).header("content-type", "application/x-www-form-urlencoded");
        Ok(request.body(format!("secret={secret}{code}")).send().await?)
    };
    // A mail filter that opens the link, and clicks, gets no further than the page for the code.
    client.get(url(1, &format!("/guest/#{secret}"))).send().await?.error_for_status()?;
    assert_eq!(knock(1, "").await?.status(), StatusCode::OK);
    let code = mailed(&smtp, 1, 8, 10).await?;

    assert!(knock(2, "").await?.text().await?.contains("already sent a code"));
    let field = format!("&code={code}");
    let answers = <[Response; 2]>::from(tokio::try_join!(knock(1, &field), knock(2, &field))?);
    let admitted: Vec<_> = answers.iter().filter(|answer| answer.headers().contains_key("set-cookie")).collect();
    assert_eq!(admitted.len(), 1, "{answers:?}");
    let cookie = admitted[0].headers()["set-cookie"].to_str()?.split(';').next().context("no cookie")?;
    let file = format!("{}files/0", admitted[0].headers()["location"].to_str()?);
    for (node, range, expected) in [(0, "bytes=0-3", "0123"), (2, "bytes=4-", "456789")] {
        let answer = client.get(url(node, &file)).header("cookie", cookie).header("range", range).send().await?;
        assert_eq!(answer.text().await?, expected);
    }
    assert_eq!(knock(0, "").await?.status(), StatusCode::NOT_FOUND);
    scene.shows("link list --to bo@", "\"downloads\":1").await?;
    scene.shows("expect status", "\"state\":\"met\"").await?;
    assert!(scene.paths("alice").await?.is_empty());

    let folder = tempfile::tempdir()?;
    let receipt = folder.path().join("receipt");
    scene.run(&format!("receipt transfer {transfer} --out {}", receipt.display())).await?;
    assert!(String::from_utf8_lossy(&std::fs::read(receipt)?).contains("\"mail\": \"bo@example.org\""));
    // The mail to the second recipient was refused, and is a failed event.
    let mut records = vec![scene.shows("queue list --state failed", "file.mail").await?.to_string()];
    scene.shows("link list --to nobody@", "failed_mail_event").await?;
    for line in ["tracking list", "audit list", "activity list", "link list", "transfer list"] {
        records.push(scene.run(line).await?.to_string());
    }
    for node in &scene.cluster.nodes {
        records.push(std::fs::read_to_string(node.log_file())?);
    }
    assert!(!records.iter().any(|text| text.contains(&secret) || text.contains(&format!(" {code}"))));
    Ok(())
}
