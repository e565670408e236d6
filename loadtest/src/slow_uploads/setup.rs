//! Everything that must exist before the uploads begin. All parameters that limit uploads keep their defaults.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_local_cluster::{LocalNode, tls_client_config, wait_until};
use flotilla_test_servers::smtp::SmtpServer;
use serde_json::{Value, json};

use super::client::{Entrance, GuestSession, UPLOADS_PER_ACCOUNT, UploadWay, account_name, client_address};
use super::http::HttpRequest;
use crate::daemon::Daemon;
use crate::testbed::Testbed;

const DEADLINE: Duration = Duration::from_secs(60);

/// The mail server of file requests, and the port of a scanner that never answers.
pub(super) type RequestServers = Option<(SmtpServer, TcpListener)>;

async fn administer(testbed: &Testbed, line: &str) -> Result<Value> {
    testbed.cluster.command(0, &line.split(' ').collect::<Vec<_>>()).await
}

/// Creates the accounts, and returns the ports of the first node.
pub(super) async fn entrance(testbed: &Testbed, uploads: u32) -> Result<Entrance> {
    let node = testbed.node(0);
    let accounts = 1 + uploads.div_ceil(UPLOADS_PER_ACCOUNT);
    testbed.add_accounts(accounts.into(), |index| Ok((account_name(index as u32), Default::default()))).await?;
    let authorities: Vec<_> = testbed.cluster.nodes.iter().map(LocalNode::authority_file).collect();
    let [https, sftp, ftps] =
        [node.ports.transfer, node.ports.sftp, node.ports.ftps()].map(|port| SocketAddr::new(node.host(), port));
    let tls = Arc::new(tls_client_config(&authorities)?);
    Ok(Entrance { way: UploadWay::Https, tls, https, sftp, ftps, accounts, guests: Vec::new() })
}

/// Starts an Edge and makes it the entrance. It spreads the uploads over the nodes.
pub(super) async fn start_edge(testbed: &Testbed, binary: &Path, entrance: &mut Entrance) -> Result<Daemon> {
    // The upper half of the cluster's hundred ports is free.
    let dir = testbed.cluster.dir.join("edge");
    let first = testbed.cluster.layout.base_port + 50;
    let edge = |words: &[&str]| {
        let mut command = Command::new(binary);
        command.args(["--json", "edge"]).args(words).arg("--dir").arg(&dir);
        command
    };
    let made = edge(&["init", &format!("--listen=127.0.0.1:{first}"), "--name=127.0.0.1"]).output()?;
    let made: Value =
        serde_json::from_slice(&made.stdout).with_context(|| String::from_utf8_lossy(&made.stderr).into_owned())?;
    let daemon = Daemon::start(edge(&["run"]), first, &dir.with_extension("log")).await?;
    let [https, sftp, ftps] = [1, 2, 3].map(|step| first + step);
    let code = made["code"].as_str().context("no code")?;
    let passive = format!("{}-{}", first + 4, first + 49);
    let ports = format!("--port={https}=https --port={sftp}=sftp --port={ftps}=ftps --passive-ports={passive}");
    // All clients of SFTP and FTPS have the same address here.
    administer(testbed, &format!("edge add edge 127.0.0.1:{first} {code} {ports} --connections-per-address=20000"))
        .await?;
    [entrance.https, entrance.sftp, entrance.ftps] = [https, sftp, ftps].map(|port| (Ipv4Addr::LOCALHOST, port).into());
    let is_open = async || Ok(tokio::net::TcpStream::connect(entrance.ftps).await.ok().map(drop));
    wait_until("the Edge has opened its ports", DEADLINE, is_open).await?;
    Ok(daemon)
}

pub(super) async fn prepare(
    testbed: &Testbed,
    entrance: Entrance,
    way: UploadWay,
) -> Result<(Entrance, RequestServers)> {
    let mut entrance = Entrance { way, ..entrance };
    if way == UploadWay::As2 {
        for account in (0..entrance.accounts).map(account_name) {
            let settings = json!({"account": account, "their_name": account, "our_name": "us", "receipt": "none",
                "accept_unsigned": true, "accept_unencrypted": true, "skip_signing": true, "skip_encryption": true});
            let request = serde_json::from_value(json!({"urls": [], "service": {"as2-partner": settings}}))?;
            testbed.administrator(0)?.put_integration(&account, &request).await?;
        }
    }
    if way != UploadWay::Request {
        return Ok((entrance, None));
    }
    let smtp = SmtpServer::start().await?;
    let scanner = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    for line in [
        &format!("integration set mail relay --server {} from=ft@example.org without_tls", smtp.plain_url),
        &format!("integration set scanner av --server clamd://{}", scanner.local_addr()?),
        "param set Mail.server relay",
        "param set Gateway.publicUrl https://files.example",
        "param set Links.enabled true",
    ] {
        administer(testbed, line).await?;
    }
    for index in 0..entrance.accounts {
        let account = format!("guests-{index}");
        testbed.add_account(&account).await?;
        administer(testbed, &format!("account set {account} --links staff --hold-until-scanned av")).await?;
        let request = format!("--request-into in --to {account}@example.org --max-files {UPLOADS_PER_ACCOUNT}");
        administer(testbed, &format!("link add {account} {request}")).await?;
        let guest = enter_request(&entrance, &smtp, index).await?;
        entrance.guests.push(guest);
    }
    Ok((entrance, Some((smtp, scanner))))
}

/// The first word in the body of a mail that has this number of hexadecimal digits.
async fn mailed(smtp: &SmtpServer, index: u32, digits: usize) -> Result<String> {
    let mail = wait_until("a mail", DEADLINE, async || Ok(smtp.mails().get(index as usize).cloned())).await?;
    let body = mail.split_once("\r\n\r\n").context("a mail has no body")?.1.replace("=\r\n", "");
    let fits = |word: &&str| word.len() == digits && word.chars().all(|digit| digit.is_ascii_hexdigit());
    body.split(['#', '\r', '\n', ' ']).find(fits).map(str::to_owned).context("a mail has no secret")
}

/// Follows the mailed link, and enters the mailed code.
async fn enter_request(entrance: &Entrance, smtp: &SmtpServer, index: u32) -> Result<GuestSession> {
    let ask = async |head: &str, headers: &str, body: &str| {
        let from = client_address(index);
        let mut request = HttpRequest::begin(&entrance.tls, from, entrance.https, head, headers, body.len()).await?;
        request.send(body.as_bytes()).await?;
        request.answer().await
    };
    let form = "Content-Type: application/x-www-form-urlencoded\r\n";
    let secret = mailed(smtp, 2 * index, 40).await?;
    ask("POST /guest/", form, &format!("secret={secret}")).await?;
    let code = mailed(smtp, 2 * index + 1, 8).await?;
    let entered = ask("POST /guest/", form, &format!("secret={secret}&code={code}")).await?;
    let cookie = entered.header("set-cookie")?.split(';').next().unwrap_or_default().to_owned();
    let path = entered.header("location")?.to_owned();
    let page = ask(&format!("GET {path}"), &format!("Cookie: {cookie}\r\n"), "").await?.body;
    let csrf = page.split("name=\"csrf\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
    Ok(GuestSession { path, cookie, csrf: csrf.context("the page has no form")?.to_owned() })
}
