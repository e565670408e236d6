//! The FTPS clients that partners use. Each scenario runs the real program.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{free_base_port, wait_until};
use reqwest::StatusCode;
use tempfile::TempDir;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use crate::common::{DEADLINE, PASSWORD, Scene};

const ACCOUNT: &str = "bank";
/// Time limit that keeps a hung client from blocking the test.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(120);
/// Packages that `cargo xtask test` installs.
const TOOLS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/target/tools/sftp-clients");

/// The argument with which curl announces an upload's size. Without it, older versions fail now and then, because they skip the shutdown of
/// TLS while their socket is full (curl's issue 11383).
pub(crate) fn announcing(bytes: u64) -> String {
    format!("-Q+ALLO {bytes}")
}

struct FtpsFixture {
    scene: Scene,
    folder: TempDir,
}

struct Ended {
    is_success: bool,
    text: String,
}

impl FtpsFixture {
    async fn start(nodes: u16) -> Result<Self> {
        Self::start_with(nodes, &[]).await
    }

    async fn start_with(nodes: u16, environment: &[(String, String)]) -> Result<Self> {
        let scene = Scene::start_with(nodes, environment).await?;
        scene.partner(ACCOUNT, &["checksum"]).await?;
        Ok(Self { scene, folder: tempfile::tempdir()? })
    }

    fn port(&self, index: usize) -> String {
        let address = self.scene.cluster.nodes[index].ftps_address();
        address.rsplit(':').next().unwrap_or_default().to_owned()
    }

    fn file(&self, name: &str, bytes: usize) -> Result<Vec<u8>> {
        let content: Vec<u8> = (0..bytes).map(|at| (at / 7 + at % 251) as u8).collect();
        std::fs::write(self.folder.path().join(name), &content)?;
        Ok(content)
    }

    async fn run(&self, program: &str, arguments: &[&str], input: &str) -> Result<Ended> {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(self.folder.path()).env("HOME", self.folder.path());
        let ports: Vec<String> = (0..self.scene.cluster.nodes.len()).map(|index| self.port(index)).collect();
        command.env("PORTS", ports.join(" ")).env("ACCOUNT", ACCOUNT).env("PASSWORD", PASSWORD);
        command.env("NODE_PATH", format!("{TOOLS}/node_modules")).kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().with_context(|| format!("cannot run {program}"))?;
        let mut writer = child.stdin.take().context("no standard input")?;
        // A program that exits early stops reading.
        let _ = writer.write_all(input.as_bytes()).await;
        drop(writer);
        let output = tokio::time::timeout(PROGRAM_TIMEOUT, child.wait_with_output()).await;
        let output = output.with_context(|| format!("{program} {arguments:?} hangs"))??;
        let text = [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).concat();
        Ok(Ended { is_success: output.status.success(), text })
    }

    async fn succeed(&self, program: &str, arguments: &[&str], input: &str) -> Result<String> {
        let ended = self.run(program, arguments, input).await?;
        ensure!(ended.is_success, "{program} {arguments:?} failed: {}", ended.text);
        Ok(ended.text)
    }

    async fn curl(&self, index: usize, path: &str, arguments: &[&str]) -> Result<Ended> {
        let url = format!("ftp://127.0.0.1:{}/{path}", self.port(index));
        let user = format!("{ACCOUNT}:{PASSWORD}");
        let size = match arguments {
            ["-T", file, ..] => Some(announcing(self.folder.path().join(file).metadata()?.len())),
            _ => None,
        };
        let common = ["-sS", "-k", "--ssl-reqd", "-u", &user, &url];
        self.run("curl", &[&common, arguments, size.as_deref().as_slice()].concat(), "").await
    }

    async fn size_of(&self, index: usize, path: &str) -> Result<Option<u64>> {
        let head = self.curl(index, path, &["-I"]).await?.text;
        Ok(head.lines().find_map(|line| line.strip_prefix("Content-Length: ")?.trim().parse().ok()))
    }

    async fn stored(&self, index: usize, path: &str) -> Result<Vec<u8>> {
        let (status, bytes) = self.scene.get(index, ACCOUNT, path).await?;
        ensure!(status == StatusCode::OK, "{path}: {status}");
        Ok(bytes)
    }
}

#[tokio::test]
async fn curl_can_list_files_and_resume_transfers_in_both_directions() -> Result<()> {
    let fixture = FtpsFixture::start(3).await?;
    let sent = fixture.file("report", 3_000_000)?;
    for arguments in [&["-T", "report", "--ftp-create-dirs"][..], &["-T", "report", "--tls-max", "1.2"]] {
        let ended = fixture.curl(0, "in/2026/report", arguments).await?;
        assert!(ended.is_success, "{}", ended.text);
        assert!(fixture.stored(1, "in/2026/report").await? == sent);
    }
    let listed = fixture.curl(1, "in/2026/", &[]).await?;
    assert!(
        listed.is_success && listed.text.contains(" 3000000 ") && listed.text.contains(" report"),
        "{}",
        listed.text
    );
    assert!(fixture.curl(2, "in/2026/report", &["-o", "back"]).await?.is_success);
    assert!(std::fs::read(fixture.folder.path().join("back"))? == sent);
    // Resume a download.
    std::fs::write(fixture.folder.path().join("back"), &sent[..1_000_000])?;
    assert!(fixture.curl(2, "in/2026/report", &["-o", "back", "-C", "-"]).await?.is_success);
    assert!(std::fs::read(fixture.folder.path().join("back"))? == sent);

    // An upload is interrupted and resumed on another node.
    let whole = fixture.file("large", 20_000_000)?;
    let gives_up = ["-T", "large", "--limit-rate", "1M", "--speed-limit", "100000000", "--speed-time", "3"];
    let ended = fixture.curl(0, "large", &gives_up).await?;
    assert!(!ended.is_success && ended.text.contains("too slow"), "{}", ended.text);
    wait_until("the partial upload is kept", DEADLINE, async || {
        Ok(fixture.size_of(1, "large").await?.filter(|size| (1..19_999_999).contains(size)))
    })
    .await?;
    assert_eq!(fixture.scene.get(1, ACCOUNT, "large").await?.0, StatusCode::NOT_FOUND, "half a file appeared");
    let resumed = fixture.curl(1, "large", &["-T", "large", "-C", "-"]).await?;
    assert!(resumed.is_success, "{}", resumed.text);
    assert!(fixture.stored(2, "large").await? == whole);

    // The transfer log records the protocol.
    let rows = fixture.scene.transfers(0, ACCOUNT).await?;
    assert!(rows.iter().all(|row| row.protocol == "ftps"), "{rows:?}");
    let wrong = ["-sS", "-k", "--ssl-reqd", "-u", "bank:wrong password"];
    let url = format!("ftp://127.0.0.1:{}/", fixture.port(0));
    assert!(fixture.run("curl", &[&wrong[..], &[&url]].concat(), "").await?.text.contains("530"));
    Ok(())
}

#[tokio::test]
async fn passwords_are_not_sent_in_clear_text_unless_the_account_allows_it() -> Result<()> {
    let fixture = FtpsFixture::start(1).await?;
    fixture.file("report", 1000)?;
    let url = format!("ftp://127.0.0.1:{}/report", fixture.port(0));
    let user = format!("{ACCOUNT}:{PASSWORD}");
    let plain = async || fixture.run("curl", &["-sS", "-v", "-u", &user, "-T", "report", &url], "").await;
    let refused = plain().await?;
    assert!(!refused.is_success && refused.text.contains("530 this server needs TLS"), "{}", refused.text);
    assert!(!refused.text.contains("PASS "), "{}", refused.text);
    let command = async |arguments: &[&str]| fixture.scene.cluster.command(0, arguments).await;
    command(&["account", "set", ACCOUNT, "--protocol", "ftp", "--protocol", "https"]).await?;
    let allowed = plain().await?;
    assert!(allowed.is_success, "{}", allowed.text);
    assert_eq!(fixture.stored(0, "report").await?.len(), 1000);
    // Only the listed protocols are allowed.
    assert!(fixture.curl(0, "report", &["-o", "back"]).await?.text.contains("530"));
    command(&["account", "set", ACCOUNT, "--protocol", "all"]).await?;
    assert!(fixture.curl(0, "report", &["-o", "back"]).await?.is_success && !plain().await?.is_success);
    Ok(())
}

#[tokio::test]
async fn implicit_tls_works_with_a_port_range_and_a_public_address() -> Result<()> {
    let base = free_base_port(1)?;
    let implicit = format!("127.0.0.1:{}", base + 1);
    let passive = base + 2..=base + 5;
    let settings = [
        ("IMPLICIT_LISTEN", implicit.clone()),
        ("PASSIVE_PORTS", format!("{}-{}", passive.start(), passive.end())),
        ("PUBLIC_ADDRESS", "127.0.0.7".to_owned()),
    ];
    let fixture =
        FtpsFixture::start_with(1, &settings.map(|(key, value)| (format!("FLOTILLA_FTPS__{key}"), value))).await?;
    let sent = fixture.file("report", 700_000)?;
    let url = format!("ftps://{implicit}/");
    let user = format!("{ACCOUNT}:{PASSWORD}");
    let arguments = ["-sSkv", "--disable-epsv", "--ftp-skip-pasv-ip", "-u", &user, "-T", "report", &url];
    let log = fixture.succeed("curl", &arguments, "").await?;
    assert!(
        passive.into_iter().any(|port| log.contains(&format!("(127,0,0,7,{},{})", port >> 8, port & 0xff))),
        "{log}"
    );
    assert!(fixture.stored(0, "report").await? == sent);
    Ok(())
}

#[tokio::test]
async fn lftp_mirrors_a_tree_with_its_times() -> Result<()> {
    let fixture = FtpsFixture::start(2).await?;
    std::fs::create_dir_all(fixture.folder.path().join("tree/a b/ä"))?;
    let sent = fixture.file("tree/a b/ä/x", 100_000)?;
    fixture.file("tree/empty", 0)?;
    fixture.succeed("touch", &["-d", "2020-02-03 04:05:06 UTC", "tree/a b/ä/x"], "").await?;
    let lftp = async |index: usize, commands: &str| {
        let open = format!(
            "set ftp:ssl-force true; set ssl:verify-certificate no; set net:max-retries 2; set cmd:fail-exit true; \
             open -u {ACCOUNT},{PASSWORD} -p {} 127.0.0.1; {commands}",
            fixture.port(index)
        );
        fixture.succeed("lftp", &["-c", &open], "").await
    };
    lftp(0, "mirror -R tree sent").await?;
    assert!(fixture.stored(1, "sent/a%20b/%C3%A4/x").await? == sent);
    let listed = lftp(1, "cls -l --time-style=%Y-%m-%d 'sent/a b/ä/'").await?;
    assert!(listed.contains("2020-02-03"), "{listed}");
    assert_eq!(lftp(1, "mirror -R tree sent").await?, "", "nothing has changed");
    lftp(1, "mirror sent back; mv sent/empty sent/void; rm -r 'sent/a b'; mkdir sent/new; rmdir sent/new").await?;
    fixture.succeed("diff", &["-r", "tree", "back"], "").await?;
    assert_eq!(fixture.scene.get(0, ACCOUNT, "sent/void").await?.0, StatusCode::OK);
    Ok(())
}

#[tokio::test]
async fn rclone_and_libraries_work_with_their_defaults() -> Result<()> {
    let fixture = FtpsFixture::start(2).await?;
    std::fs::create_dir_all(fixture.folder.path().join("tree/deep"))?;
    for number in 0..20 {
        fixture.file(&format!("tree/deep/{number}"), number * 100_000)?;
    }
    let hidden = fixture.succeed("rclone", &["obscure", PASSWORD], "").await?;
    let remote = format!(
        ":ftp,host=127.0.0.1,port={},user={ACCOUNT},pass='{}',explicit_tls=true,no_check_certificate=true:sent",
        fixture.port(0),
        hidden.trim()
    );
    fixture.succeed("rclone", &["copy", "tree", &remote], "").await?;
    fixture.succeed("rclone", &["check", "--size-only", "tree", &remote], "").await?;
    fixture.succeed("rclone", &["copy", &remote, "back"], "").await?;
    fixture.succeed("diff", &["-r", "tree", "back"], "").await?;

    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/ftp_clients/");
    let waiting = fixture.scene.event_statistics(0).await?.queue.waiting;
    fixture.succeed("python3", &[&format!("{script}ftplib_client.py")], "").await?;
    let transfers = fixture.scene.transfers(0, ACCOUNT).await?;
    assert_eq!(transfers.iter().filter(|row| row.path == "complete").count(), 1, "an empty append is no arrival");
    assert!(fixture.scene.event_statistics(0).await?.queue.waiting <= waiting, "a whole file counts as a block");
    fixture.succeed("python3", &[&format!("{script}filezilla.py")], "").await?;
    fixture.succeed("node", &[&format!("{script}basic_ftp.js")], "").await?;
    Ok(())
}

#[tokio::test]
async fn interrupted_uploads_resume_at_the_size_that_the_client_saw() -> Result<()> {
    let fixture = FtpsFixture::start(1).await?;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/ftp_clients/resuming.py");
    fixture.succeed("python3", &[script], "").await.map(drop)
}

#[tokio::test]
async fn an_upload_resumes_on_another_node_after_its_node_dies() -> Result<()> {
    let mut fixture = FtpsFixture::start(3).await?;
    let whole = fixture.file("large", 30_000_000)?;
    let port = fixture.port(0);
    let url = format!("ftp://127.0.0.1:{port}/large");
    let user = format!("{ACCOUNT}:{PASSWORD}");
    let arguments = ["-sS", "-k", "--ssl-reqd", "-u", &user, "--limit-rate", "1M", "-T", "large", &url];
    let mut sending = Command::new("curl").args(arguments).current_dir(fixture.folder.path()).spawn()?;
    let is_replicated = async || Ok((fixture.scene.replicated_bytes(0).await? > 4_000_000).then_some(()));
    wait_until("another node receives the upload", DEADLINE, is_replicated).await?;
    wait_until("the upload is under way, and other nodes know it", DEADLINE, async || {
        Ok((fixture.size_of(1, "large").await?.is_some() && fixture.size_of(0, "large").await? > Some(4_000_000))
            .then_some(()))
    })
    .await?;
    fixture.scene.cluster.nodes[0].kill()?;
    assert!(!sending.wait().await?.success(), "the client took a broken upload for a complete one");
    let kept = fixture.size_of(1, "large").await?;
    assert!(kept > Some(1_000_000), "{kept:?} bytes are left");
    let resumed = fixture.curl(1, "large", &["-T", "large", "-C", "-"]).await?;
    assert!(resumed.is_success, "{}", resumed.text);
    assert!(fixture.stored(2, "large").await? == whole);
    Ok(())
}
