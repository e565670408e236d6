//! Programs that partners use to copy, mirror and mount.

use anyhow::{Result, ensure};
use reqwest::StatusCode;

use super::partner_folder::{ACCOUNT, PartnerFolder};
use crate::common::PASSWORD;

const KIB: usize = 1 << 10;

#[tokio::test]
async fn rclone_copies_a_tree_through_two_nodes() -> Result<()> {
    let workdir = PartnerFolder::start(3).await?;
    std::fs::create_dir_all(workdir.path("tree/one/two"))?;
    for number in 0..40 {
        workdir.file(&format!("tree/one/{number}.bin"), number * KIB)?;
        workdir.file(&format!("tree/one/two/{number}.bin"), number * 10 * KIB + 1)?;
    }
    let key = workdir.path("key").display().to_string();
    let remote = |index: usize| {
        format!(":sftp,host=127.0.0.1,user={ACCOUNT},key_file={key},shell_type=unix,port={}:tree", workdir.port(index))
    };
    let first = remote(0);
    let second = remote(1);
    workdir.succeed("rclone", &["copy", "tree", &first, "--transfers", "8"]).await?;
    workdir.succeed("rclone", &["check", "tree", &second, "--download"]).await?;
    std::fs::remove_dir_all(workdir.path("tree/one/two"))?;
    workdir.succeed("rclone", &["sync", "tree", &second]).await?;
    let left = workdir.succeed("rclone", &["lsf", "-R", "--files-only", "--quiet", &first]).await?;
    assert_eq!(left.lines().count(), 40, "{left}");
    Ok(())
}

#[tokio::test]
async fn curl_appends_and_lftp_resumes() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    std::fs::write(workdir.path("one"), "one\n")?;
    std::fs::write(workdir.path("two"), "two\n")?;
    let url = |path: &str| format!("sftp://127.0.0.1:{}/{path}", workdir.port(0));
    let user = format!("{ACCOUNT}:{PASSWORD}");
    let curl = async |further: &[&str]| {
        let mut arguments = vec!["-sS", "--insecure", "--user", &user];
        arguments.extend(further);
        workdir.succeed("curl", &arguments).await
    };
    curl(&["-T", "one", "--ftp-create-dirs", &url("new/deep/both.txt")]).await?;
    curl(&["-a", "-T", "two", &url("new/deep/both.txt")]).await?;
    assert_eq!(curl(&[&url("new/deep/both.txt")]).await?, "one\ntwo\n");
    assert!(curl(&[&url("new/")]).await?.contains("deep"));

    let whole = workdir.file("whole.bin", 300 * KIB)?;
    std::fs::write(workdir.path("half.bin"), &whole[..100 * KIB])?;
    let connect = "ssh -a -x -o StrictHostKeyChecking=yes -o UserKnownHostsFile=known_hosts -i key";
    let script = format!(
        "set net:max-retries 1; set cmd:fail-exit yes; set sftp:connect-program '{connect}'; \
         open -u {ACCOUNT},{PASSWORD} sftp://127.0.0.1:{}; \
         mkdir box; put half.bin -o box/x.bin; put -c whole.bin -o box/x.bin; get box/x.bin -o back.bin; \
         mput -O box one two; mrm box/o* box/t*; ls box",
        workdir.port(0)
    );
    let mut lftp = workdir.command("lftp", &["-c", &script]);
    lftp.env_remove("SSH_ASKPASS").env_remove("SSH_ASKPASS_REQUIRE").stdin(std::process::Stdio::null());
    let output = lftp.output().await?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(output.status.success(), "{text} {}", String::from_utf8_lossy(&output.stderr));
    assert!(text.contains("x.bin") && !text.contains("one"), "{text}");
    assert_eq!(std::fs::read(workdir.path("back.bin"))?, whole);
    Ok(())
}

#[tokio::test]
async fn psftp_sends_small_pieces() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let sent = workdir.file("sent.bin", 3_000 * KIB)?;
    let keys = workdir.succeed("ssh-keygen", &["-l", "-f", "known_hosts"]).await?;
    let fingerprints: Vec<&str> = keys.lines().filter_map(|line| line.split(' ').nth(1)).collect();
    std::fs::write(workdir.path("batch"), "put sent.bin\nget sent.bin back.bin\nren sent.bin new.bin\nls\nquit\n")?;
    let port = workdir.port(0);
    let target = format!("{ACCOUNT}@127.0.0.1");
    let mut arguments = vec!["-batch", "-P", &port, "-pw", PASSWORD];
    fingerprints.iter().for_each(|fingerprint| arguments.extend(["-hostkey", fingerprint]));
    arguments.extend(["-b", "batch", &target]);
    let text = workdir.succeed("psftp", &arguments).await?;
    assert!(text.contains("new.bin"), "{text}");
    assert_eq!(std::fs::read(workdir.path("back.bin"))?, sent);
    Ok(())
}

#[tokio::test]
async fn a_folder_can_be_mounted() -> Result<()> {
    let workdir = PartnerFolder::start(1).await?;
    let content = workdir.file("content.bin", 500 * KIB)?;
    // The folder is unmounted afterwards, even if a line fails.
    let script = format!(
        "set -e
         mkdir mount
         sshfs -o StrictHostKeyChecking=yes,UserKnownHostsFile=$PWD/known_hosts,IdentityFile=$PWD/key,port={} \
             {ACCOUNT}@127.0.0.1:/ mount
         trap 'fusermount -u mount || umount mount' EXIT
         cp content.bin mount/copy.bin
         cmp content.bin mount/copy.bin
         echo one > mount/lines.txt
         echo two >> mount/lines.txt
         truncate -s 4 mount/lines.txt
         mkdir mount/folder
         mv mount/lines.txt mount/folder/first.txt
         touch -d 2020-01-02T03:04:05Z mount/folder/first.txt
         test $(stat -c %Y mount/folder/first.txt) = 1577934245
         mkdir mount/gone
         rmdir mount/gone
         ls mount",
        workdir.port(0)
    );
    let seen = workdir.succeed("sh", &["-c", &script]).await?;
    assert_eq!(seen.split_whitespace().collect::<Vec<_>>(), ["copy.bin", "folder"], "{seen}");
    assert_eq!(workdir.scene.get(0, ACCOUNT, "copy.bin").await?, (StatusCode::OK, content));
    assert_eq!(workdir.scene.get(0, ACCOUNT, "folder/first.txt").await?, (StatusCode::OK, b"one\n".to_vec()));
    Ok(())
}
