//! The port's algorithms and host keys, and clients behind a load balancer.

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{free_port, wait_until};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};

use super::partner_folder::{ACCOUNT, PartnerFolder};
use crate::balancers::{HAPROXY, started};
use crate::common::DEADLINE;

/// The algorithms that the audit tool flags.
async fn objections(workdir: &PartnerFolder) -> Result<Vec<String>> {
    let auditor = PartnerFolder::python_program("ssh-audit");
    let port = workdir.port(0);
    let text = workdir.run(&auditor, &["--json", "--skip-rate-test", "-p", &port, "127.0.0.1"], "").await?.text;
    let report: Value = serde_json::from_str(&text).with_context(|| format!("no report: {text}"))?;
    let kinds = ["kex", "key", "enc", "mac"].into_iter().flat_map(|kind| report[kind].as_array().into_iter().flatten());
    let mut failed = Vec::new();
    let mut seen = 0;
    for row in kinds {
        seen += 1;
        if row["notes"]["fail"].as_array().is_some_and(|notes| !notes.is_empty()) {
            failed.push(row["algorithm"].as_str().unwrap_or_default().to_owned());
        }
    }
    ensure!(seen > 10, "the auditor saw too little: {text}");
    ensure!(report["cves"].as_array().is_none_or(Vec::is_empty), "known faults: {}", report["cves"]);
    Ok(failed)
}

#[tokio::test]
async fn an_audit_flags_only_the_nist_curves_which_can_be_disabled() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let usual = objections(&workdir).await?;
    assert!(!usual.is_empty() && usual.iter().all(|name| name.contains("nistp")), "{usual:?}");
    workdir.scene.cluster.command(0, &["param", "set", "Sftp.nistCurves", "false"]).await?;
    assert_eq!(objections(&workdir).await?, Vec::<String>::new());
    workdir.sftp(0, "ls\n").await?;
    Ok(())
}

#[tokio::test]
async fn weak_algorithms_are_offered_only_on_the_legacy_port_until_it_expires() -> Result<()> {
    let port = free_port()?.to_string();
    let settings = |last_day: &str| {
        [("LISTEN", format!("127.0.0.1:{port}")), ("UNTIL", last_day.to_owned())]
            .map(|(key, value)| (format!("FLOTILLA_SFTP__LEGACY_{key}"), value))
    };
    let mut workdir = PartnerFolder::start_with(1, &settings("2999-12-31")).await?;
    for name in ["host", "old"] {
        workdir.succeed("ssh-keygen", &["-q", "-t", "rsa", "-b", "2048", "-N", "", "-f", name]).await?;
    }
    let host = workdir.path("host").display().to_string();
    let old = workdir.path("old.pub").display().to_string();
    workdir.scene.cluster.command(0, &["host-key", "import", &host]).await?;
    workdir.scene.cluster.command(0, &["account", "key", "add", ACCOUNT, &old]).await?;
    workdir.learn_hosts().await?;
    let usual = workdir.port(0);
    let sent = workdir.file("sent.bin", 300_000)?;
    for weak in [
        "-oKexAlgorithms=diffie-hellman-group14-sha256",
        "-oKexAlgorithms=diffie-hellman-group-exchange-sha256",
        "-oHostKeyAlgorithms=ssh-rsa",
        "-oPreferredAuthentications=publickey -oPubkeyAcceptedAlgorithms=ssh-rsa -i old",
        "-oCiphers=aes128-cbc -oMACs=hmac-sha1",
        "-oCiphers=aes256-cbc",
    ] {
        let alias = format!("-oHostKeyAlias=[127.0.0.1]:{usual}");
        let commands = "put sent.bin\nget sent.bin back.bin\n";
        let further: Vec<&str> = weak.split(' ').chain([alias.as_str()]).collect();
        assert!(!workdir.sftp_with(0, &further, commands).await?.is_success, "{weak} works on the usual port");
        let arguments = workdir.sftp_arguments(0, &further);
        let arguments: Vec<&str> =
            arguments.iter().map(|one| if *one == usual { port.as_str() } else { one }).collect();
        let ended = workdir.run("sftp", &arguments, commands).await?;
        assert!(ended.is_success, "{weak}: {}", ended.text);
        assert!(std::fs::read(workdir.path("back.bin"))? == sent, "{weak}");
    }
    workdir.scene.cluster.stop().await?;
    let workdir = PartnerFolder::start_with(1, &settings("2020-12-31")).await?;
    workdir.sftp(0, "ls\n").await?;
    assert!(std::net::TcpStream::connect(format!("127.0.0.1:{port}")).is_err(), "open after its last day");
    Ok(())
}

/// The default number of sessions. Set `IDLE_SESSIONS=10000` for the long run, which takes three minutes, mostly in the client.
const IDLE_SESSIONS: usize = 300;
const SESSION_BYTES_MAX: usize = 256 << 10;

#[tokio::test]
async fn idle_sessions_use_little_memory_and_block_no_other_clients() -> Result<()> {
    let sessions = std::env::var("IDLE_SESSIONS").map_or(Ok(IDLE_SESSIONS), |text| text.parse())?;
    let limit = ("FLOTILLA_LIMITS__GATEWAY_CONNECTIONS_MAX".to_owned(), (sessions + 100).to_string());
    let workdir = PartnerFolder::start_with(1, &[limit]).await?;
    let sent = workdir.file("sent.bin", 1 << 20)?;
    workdir.sftp(0, "put sent.bin\nget sent.bin back.bin\n").await?;
    let resident_bytes = || -> Result<usize> {
        let id = workdir.scene.cluster.nodes[0].process_id().context("the node does not run")?;
        let status = std::fs::read_to_string(format!("/proc/{id}/status"))?;
        let line = status.lines().find(|line| line.starts_with("VmRSS:")).context("no VmRSS")?;
        Ok(line.split_whitespace().nth(1).context("no VmRSS")?.parse::<usize>()? << 10)
    };
    let before = resident_bytes()?;
    let mut command = workdir.script_command(&PartnerFolder::python_program("python"), "partner.py", &["idle"]);
    let mut child = command.env("SESSIONS", sessions.to_string()).spawn()?;
    let mut lines = BufReader::new(child.stdout.take().context("no output")?).lines();
    let opened = lines.next_line().await?;
    if opened.as_deref() != Some("open") {
        anyhow::bail!("{}", String::from_utf8_lossy(&child.wait_with_output().await?.stderr));
    }
    let each = resident_bytes()?.saturating_sub(before) / sessions;
    println!("{sessions} idle sessions, {} KiB each", each >> 10);
    assert!(each < SESSION_BYTES_MAX, "{each} bytes for each session");
    workdir.sftp(0, "put sent.bin again.bin\nget again.bin back.bin\n").await?;
    assert!(child.try_wait()?.is_none(), "the idle client has ended before the transfers");
    assert_eq!(std::fs::read(workdir.path("back.bin"))?, sent);
    child.kill().await?;
    Ok(())
}

#[tokio::test]
async fn partners_migrated_from_another_server_notice_no_change() -> Result<()> {
    let workdir = PartnerFolder::start(3).await?;
    workdir.succeed("ssh-keygen", &["-q", "-t", "rsa", "-b", "3072", "-m", "PEM", "-N", "", "-f", "former"]).await?;
    let public = std::fs::read_to_string(workdir.path("former.pub"))?;
    // Partners have trusted only this key for years.
    std::fs::write(workdir.path("known_hosts"), format!("[127.0.0.1]:{} {public}", workdir.port(2)))?;
    assert!(!workdir.sftp_with(2, &[], "ls\n").await?.is_success);
    let former = workdir.path("former").display().to_string();
    workdir.scene.cluster.command(0, &["host-key", "import", &former]).await?;
    workdir.scene.converged().await?;
    workdir.sftp(2, "ls\n").await?;
    Ok(())
}

#[tokio::test]
async fn a_load_balancer_passes_the_sftp_client_address() -> Result<()> {
    let variables = [("FLOTILLA_SFTP__PROXY_PROTOCOL".to_owned(), HAPROXY.to_owned())];
    let workdir = PartnerFolder::start_with(1, &variables).await?;
    let port = free_port()?;
    let node = workdir.port(0);
    let config = workdir.path("haproxy.cfg");
    let text = format!(
        "defaults\n mode tcp\n timeout connect 5s\n timeout client 1m\n timeout server 1m\n\
         listen partners\n bind 127.0.0.1:{port}\n server n1 127.0.0.1:{node} send-proxy-v2 source {HAPROXY}\n"
    );
    std::fs::write(&config, text)?;
    let _balancer = started("/usr/sbin/haproxy", &["-db", "-f"], &config, port).await?;
    let known = std::fs::read_to_string(workdir.path("known_hosts"))?;
    std::fs::write(workdir.path("known_hosts"), known.replace(&format!(":{node} "), &format!(":{port} ")))?;
    std::fs::write(workdir.path("x"), "x")?;
    let mut arguments = workdir.options();
    let port = port.to_string();
    let target = format!("{ACCOUNT}@127.0.0.1:x");
    arguments.extend(["-P", &port, "x", &target].map(str::to_owned));
    workdir.succeed("scp", &arguments.iter().map(String::as_str).collect::<Vec<_>>()).await?;
    let row =
        wait_until("the transfer is listed", DEADLINE, async || Ok(workdir.transfers_of("x").await?.pop())).await?;
    assert_eq!(row.remote.split(':').next(), Some("127.0.0.1"), "{row:?}");
    Ok(())
}
