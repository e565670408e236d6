//! OpenSSH's `sftp` and `scp`.

use anyhow::{Context, Result};
use flotilla_clock::machine_ms;
use reqwest::StatusCode;
use totp_rs::Totp;

use super::partner_folder::{ACCOUNT, PartnerFolder};

const MIB: usize = 1 << 20;

#[tokio::test]
async fn openssh_clients_transfer_both_ways_and_resume_on_another_node() -> Result<()> {
    let workdir = PartnerFolder::start(3).await?;
    let large = workdir.file("large.bin", 100 * MIB)?;
    workdir.sftp(0, "mkdir in\nput large.bin in/large.bin\n").await?;
    workdir.sftp(1, "get in/large.bin back.bin\n").await?;
    assert_eq!(std::fs::read(workdir.path("back.bin"))?, large);
    let transfers = workdir.transfers_of("in/large.bin").await?;
    assert_eq!(transfers.len(), 1);
    assert_eq!(transfers[0].replicas.len(), 2, "the receipt comes when two nodes have the file");

    // Overwrite a larger file with a smaller one, the way `scp` writes it.
    let small = workdir.file("small.bin", 1000)?;
    let mut arguments = workdir.options();
    let port = workdir.port(2);
    let target = format!("{ACCOUNT}@127.0.0.1:in/large.bin");
    arguments.extend(["-P", &port, "small.bin", &target].map(str::to_owned));
    workdir.succeed("scp", &arguments.iter().map(String::as_str).collect::<Vec<_>>()).await?;
    assert_eq!(workdir.scene.get(0, ACCOUNT, "in/large.bin").await?, (StatusCode::OK, small));

    // The client is killed during the upload. Nothing is published, and another node accepts the rest.
    let arguments = workdir.sftp_arguments(0, &["-l", "80000"]);
    let mut child = workdir.command("sftp", &arguments.iter().map(String::as_str).collect::<Vec<_>>()).spawn()?;
    let mut input = child.stdin.take().context("no standard input")?;
    tokio::io::AsyncWriteExt::write_all(&mut input, b"put large.bin again.bin\n").await?;
    workdir.arriving(0, "again.bin").await?;
    child.kill().await?;
    assert_eq!(workdir.scene.get(1, ACCOUNT, "again.bin").await?.0, StatusCode::NOT_FOUND);
    assert_eq!(workdir.transfers_of("again.bin").await?.len(), 0);
    workdir.arriving(1, "again.bin").await?;
    workdir.sftp(1, "reput large.bin again.bin\n").await?;
    assert_eq!(workdir.scene.get(2, ACCOUNT, "again.bin").await?, (StatusCode::OK, large));
    assert_eq!(workdir.transfers_of("again.bin").await?.len(), 1);
    workdir.scene.converged().await
}

#[tokio::test]
async fn contents_are_intact_for_any_request_size_and_pipeline_depth() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    for size in [5, 1000, 32_000, 64_000] {
        for count in [1, 2, 10] {
            // About 400 round trips at most, because each waits for the scheduler on a busy machine.
            let content = workdir.file("data", (400 * size * count).min(50_000) + 1)?;
            let name = format!("{size}-{count}");
            let commands = format!("put data {name}\nget {name} back\nrm {name}\n");
            let ended = workdir.sftp_with(0, &["-B", &size.to_string(), "-R", &count.to_string()], &commands).await?;
            assert!(ended.is_success, "{name}: {}", ended.text);
            assert!(std::fs::read(workdir.path("back"))? == content, "{name}: other bytes");
        }
    }
    Ok(())
}

#[tokio::test]
async fn partners_can_use_each_key_based_login_method() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let command = async |arguments: &[&str]| workdir.scene.cluster.command(0, arguments).await;
    let lists = async |further: &[&str]| workdir.sftp_with(0, further, "ls\n").await;
    let no_keys = ["-o", "PubkeyAuthentication=no"];
    assert!(lists(&no_keys).await?.is_success, "the password is enough");

    // A code is required after the key, and each code works only once.
    let enrolled = command(&["account", "second-factor", "enrol", ACCOUNT]).await?;
    let totp = Totp::from_url(enrolled["uri"].as_str().context("no otpauth URI")?)?;
    let code_at = |steps: u64| totp.generate(machine_ms() / 1000 + steps * 30).to_string();
    command(&["account", "second-factor", "confirm", ACCOUNT, &code_at(0)]).await?;
    assert!(!lists(&[]).await?.is_success, "the answer to the question is a password, not a code");
    let with_code = async |code: &str| {
        let arguments = workdir.sftp_arguments(0, &[]);
        let mut sftp = workdir.command("sftp", &arguments.iter().map(String::as_str).collect::<Vec<_>>());
        sftp.env("ANSWER", code).stdin(std::process::Stdio::null());
        anyhow::Ok(sftp.output().await?.status.success())
    };
    let code = code_at(1);
    assert!(with_code(&code).await?);
    assert!(!with_code(&code).await?, "a code is taken once");
    command(&["account", "second-factor", "remove", ACCOUNT]).await?;
    assert!(lists(&[]).await?.is_success);

    // The key works only from its allowed network. A certificate from a trusted CA works without a registered key.
    let no_passwords = ["-o", "PreferredAuthentications=publickey"];
    let key = workdir.path("key.pub").display().to_string();
    command(&["account", "key", "add", ACCOUNT, &key, "--from", "192.0.2.0/24"]).await?;
    assert!(!lists(&no_passwords).await?.is_success, "the key is accepted from its network only");
    command(&["account", "key", "remove", ACCOUNT, &fingerprint(&workdir).await?]).await?;
    assert!(!lists(&no_passwords).await?.is_success);
    workdir.succeed("ssh-keygen", &["-q", "-t", "ed25519", "-N", "", "-f", "ca"]).await?;
    workdir.succeed("ssh-keygen", &["-q", "-s", "ca", "-I", "x", "-n", ACCOUNT, "-V", "-1h:+1h", "key.pub"]).await?;
    assert!(!lists(&no_passwords).await?.is_success);
    let ca = std::fs::read_to_string(workdir.path("ca.pub"))?;
    command(&["param", "set", "Sftp.certificateAuthorities", ca.trim()]).await?;
    assert!(lists(&no_passwords).await?.is_success);
    workdir.succeed("ssh-keygen", &["-q", "-s", "ca", "-I", "x", "-n", "somebody", "-V", "-1h:+1h", "key.pub"]).await?;
    assert!(!lists(&no_passwords).await?.is_success, "a certificate for another name");
    Ok(())
}

async fn fingerprint(workdir: &PartnerFolder) -> Result<String> {
    let line = workdir.succeed("ssh-keygen", &["-l", "-f", "key.pub"]).await?;
    Ok(line.split(' ').nth(1).context("no fingerprint")?.to_owned())
}

#[tokio::test]
async fn the_server_offers_nothing_but_file_transfer() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let options = workdir.options();
    let port = workdir.port(0);
    let target = format!("{ACCOUNT}@127.0.0.1");
    let ssh = async |further: &[&str]| {
        let mut arguments: Vec<&str> = options.iter().map(String::as_str).collect();
        arguments.extend(["-p", &port]);
        arguments.extend(further);
        workdir.run("ssh", &arguments, "").await
    };
    assert!(!ssh(&[&target, "id"]).await?.is_success);
    assert!(!ssh(&["-tt", &target]).await?.is_success);
    let own = workdir.scene.cluster.nodes[0].admin_url();
    let address = own.trim_start_matches("https://");
    let forwarded = ssh(&["-W", address, &target]).await?;
    assert!(!forwarded.is_success && forwarded.text.contains("open failed"), "{}", forwarded.text);
    // File transfer still works after all these refusals.
    workdir.sftp(0, "ls\n").await?;
    Ok(())
}

#[tokio::test]
async fn a_small_upload_is_one_log_entry_over_sftp_and_https() -> Result<()> {
    const FILES: u64 = 40;
    let workdir = PartnerFolder::start(1).await?;
    workdir.scene.cluster.command(0, &["route", "remove", ACCOUNT]).await?;
    let last_index = async || anyhow::Ok(workdir.scene.node_status(0).await?.consensus.last_log_index);
    for (protocol, length) in [("sftp", 4 << 10), ("sftp", 64 << 10), ("https", 4 << 10), ("https", 64 << 10)] {
        let content = workdir.file("data", length)?;
        let names = (0..FILES).map(|number| format!("{protocol}-{length}-{number}"));
        let started = std::time::Instant::now();
        let before = last_index().await?;
        if protocol == "sftp" {
            // `-p` also sets the time of each file.
            workdir.sftp(0, &names.map(|name| format!("put -p data {name}\n")).collect::<Vec<_>>().concat()).await?;
        } else {
            for name in names {
                workdir.scene.upload(0, ACCOUNT, &name, content.clone()).await?;
            }
        }
        let entries = last_index().await? - before;
        // Ticks, the activity log and the reports of written contents depend on the time, not on the number of files.
        let others = 8 * (started.elapsed().as_secs() + 2);
        assert!((FILES..=FILES + others).contains(&entries), "{entries} entries for {length} bytes over {protocol}");
    }
    Ok(())
}

#[tokio::test]
async fn a_resumed_download_is_recorded_as_a_part_and_not_as_a_failure() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let content = workdir.file("data", 100_000)?;
    std::fs::write(workdir.path("back"), &content[..40_000])?;
    workdir.sftp(0, "put data\nreget data back\n").await?;
    let page = workdir.scene.shows("activity list --kind download", "\"items\":[{").await?;
    let row = &page["items"][0];
    assert!(row["failure"].is_null() && row["size_bytes"] == 60_000, "{row}");
    Ok(())
}
