//! Steps that produce new contents, checked with the tools that partners use.

use anyhow::{Context, Result};

use super::{node_key, shell};
use crate::common::{DEADLINE, PASSWORD, Scene};

#[tokio::test]
async fn gnupg_and_zip_interoperate_in_both_directions() -> Result<()> {
    let scene = Scene::automated(3, &[]).await?;
    let home = tempfile::tempdir()?;
    let folder = home.path();
    let gpg = "gpg --batch --trust-model always";
    scene.run("pgp generate ours --user-id 'Bank <bank@example.org>'").await?;
    std::fs::write(
        folder.join("ours.asc"),
        scene.run("pgp export ours").await?["public_key"].as_str().context("no key")?,
    )?;
    let keys = format!(
        "{gpg} --passphrase '' --quick-gen-key alice future-default default 10d; {gpg} --import ours.asc; {gpg} --export alice > key"
    );
    shell(folder, &format!("{keys}; mkdir d; seq 100000 > d/a.txt; : > empty; zip -qr x.zip d empty")).await?;
    scene.run(&format!("pgp import theirs {}/key", folder.display())).await?;
    scene.shows("pgp list", "the key expires on").await?;

    let steps = "--step 'decrypt keys=ours signed_by=theirs deletes_original' --step 'decompress folder=plain deletes_original'";
    scene.run(&format!("route set alice {steps}")).await?;
    let mut message = shell(folder, &format!("{gpg} -ser bank@example.org < x.zip")).await?;
    assert_eq!(scene.process("x.zip.gpg", message.clone()).await?, "");
    let late = message.len() - 30;
    message[late] ^= 1;
    assert!(scene.process("changed.gpg", message).await?.starts_with("decrypt: "));
    let unsigned = shell(folder, &format!("{gpg} -er bank@example.org < x.zip")).await?;
    assert!(scene.process("unsigned.gpg", unsigned).await?.contains("sign"));
    assert_eq!(scene.paths("alice").await?, ["changed.gpg", "plain/d/a.txt", "plain/empty", "unsigned.gpg"]);

    let armored = shell(folder, &format!("{gpg} -aser bank@example.org < x.zip")).await?;
    assert!(scene.process("two.asc", armored.repeat(2)).await?.contains("several messages"));
    assert_eq!(scene.get(0, "alice", "two.asc").await?.1, armored.repeat(2));
    let finder = "echo x > .DS_Store; zip -q y.zip .DS_Store";
    let mail = shell(folder, &format!("{finder}; echo Hello; {gpg} -aser bank@example.org < y.zip")).await?;
    let ended = scene.ended(0, scene.upload(0, "alice", "y.zip.asc", mail).await?).await?;
    for part in ["y.zip.asc: 1 line of text outside the message", "y.zip: macOS metadata (.DS_Store)"] {
        assert!(format!("{:?}", ended.steps).contains(&format!("left out of {part}; wrote")), "{:?}", ended.steps);
    }

    let steps = "--step 'compress name=all.zip' --step 'encrypt to=theirs sign_with=ours' --step 'sign key=ours detached' --step 'move folder=/'";
    scene
        .run(&format!("schedule set alice out --every 1h --paused --step 'select folder=plain recursive' {steps}"))
        .await?;
    assert_eq!(scene.run("schedule run alice out").await?["repeats_files"], true);
    scene.shows("schedule show alice out", "completed").await?;
    for name in ["all.zip.pgp", "all.zip.pgp.sig"] {
        std::fs::write(folder.join(name), scene.get(0, "alice", name).await?.1)?;
    }
    let check = format!(
        "{gpg} --verify all.zip.pgp.sig all.zip.pgp; {gpg} -d all.zip.pgp > all.zip; unzip -p all.zip d/a.txt | cmp - d/a.txt"
    );
    shell(folder, &check).await?;

    scene.run("route set alice --step 'when names=*.pgp' --step 'verify signed_by=theirs'").await?;
    scene
        .run("route set alice --name apart --step 'when names=*.txt' --step 'verify signed_by=theirs signature=s.sig'")
        .await?;
    assert_eq!(scene.process("signed.pgp", shell(folder, &format!("printf yes | {gpg} -s")).await?).await?, "");
    assert_eq!(scene.get(0, "alice", "signed").await?.1, b"yes");
    scene.process("s.sig", shell(folder, &format!("printf yes | {gpg} -b; gpgconf --kill all")).await?).await?;
    assert_eq!(scene.process("yes.txt", "yes").await?, "");
    assert!(scene.process("no.txt", "no").await?.starts_with("verify: "));
    scene.converged().await
}

#[tokio::test]
async fn a_key_that_cannot_be_used_is_refused_before_the_first_file() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let home = tempfile::tempdir()?;
    let folder = home.path();
    let gpg = "gpg --batch";
    let lapsed = "--faked-system-time 20200101T000000 --passphrase '' --quick-gen-key old future-default default 1d";
    let signing = "--passphrase '' --quick-gen-key signer ed25519 sign";
    shell(
        folder,
        &format!("{gpg} {lapsed}; {gpg} {signing}; {gpg} --export old > old; {gpg} --export signer > signer; gpgconf --kill all"),
    )
    .await?;
    assert!(scene.refusal(&format!("pgp import old {}/old", folder.display())).await?.contains("has expired"));
    scene.run(&format!("pgp import signer {}/signer", folder.display())).await?;
    assert!(scene.refusal("route set alice --step 'encrypt to=signer'").await?.contains("may not encrypt"));
    Ok(())
}

#[tokio::test]
async fn a_program_can_return_files_but_a_failed_step_stores_none() -> Result<()> {
    let folder = tempfile::tempdir()?;
    std::os::unix::fs::symlink("/bin/sh", folder.path().join("sh"))?;
    let scene = Scene::automated(1, &node_key("COMMANDS_DIR", folder.path())).await?;
    let command = "route set alice --step command=sh --step 'move folder=parts' --command-returns-files --command-argument -c --command-argument";
    scene.run(&format!("{command} 'cd $FLOTILLA_OUTPUT && split -l 1'")).await?;
    assert_eq!(scene.process("lines", "one\ntwo\n").await?, "");
    assert_eq!(scene.get(0, "alice", "parts/xab").await?.1, b"two\n");
    scene.run(&format!("{command} 'cd $FLOTILLA_OUTPUT && cat > a && ln -s a b'")).await?;
    assert!(scene.process("link", "x").await?.contains("not a regular file"));
    scene.run("route set alice --step 'decompress max_ratio=10'").await?;
    let bomb = shell(folder.path(), "echo a > a; head -c 9M /dev/zero > b; zip -q x.zip a b; cat x.zip").await?;
    assert!(scene.process("bomb.zip", bomb).await?.starts_with("decompress: "));
    assert_eq!(scene.paths("alice").await?, ["bomb.zip", "lines", "link", "parts/xaa", "parts/xab"]);

    // Each archive fits in the quota on its own, but the step stops when their total exceeds it.
    scene.run("route remove alice").await?;
    scene.run("account set alice --quota-bytes 1MB").await?;
    for name in ["one", "two"] {
        scene.process(&format!("many/{name}.gz"), shell(folder.path(), "head -c 700k /dev/zero | gzip").await?).await?;
    }
    scene.run("schedule set alice unpack --every 1h --paused --step 'select folder=many' --step decompress").await?;
    scene.run("schedule run alice unpack").await?;
    scene.shows("schedule show alice unpack", "the results are larger than the account's quota").await?;
    Ok(())
}

/// Set `STEP_MEGABYTES=5120` for the long run.
#[tokio::test]
async fn memory_does_not_grow_with_the_file() -> Result<()> {
    let megabytes: u32 = std::env::var("STEP_MEGABYTES").map_or(Ok(96), |text| text.parse())?;
    let folder = tempfile::tempdir()?;
    let scene = Scene::automated(1, &node_key("SITES_DIR", folder.path())).await?;
    scene.run("pgp generate ours --user-id bank").await?;
    scene.run(&format!("integration set site local --server file://{}", folder.path().display())).await?;
    let steps = ["compress", "encrypt to=ours", "decrypt keys=ours", "decompress"]
        .map(|step| format!("--step '{step} deletes_original'"));
    scene
        .run(&format!("route set alice {} --step 'send site=local name=back replaces' --step delete", steps.join(" ")))
        .await?;
    let node = &scene.cluster.nodes[0];
    let mut peaks_kib = Vec::new();
    for (transfer, size) in [(1, 5), (2, megabytes)] {
        let curl = format!(
            "curl -fsS --cacert {} -u alice:{PASSWORD} -T sent {}",
            node.authority_file().display(),
            scene.file_url(0, "f")
        );
        shell(folder.path(), &format!("head -c {size}M /dev/urandom > sent; {curl}")).await?;
        let ending = async || Ok(scene.transfer(0, transfer).await?.ended_at);
        flotilla_local_cluster::wait_until("the route ends", DEADLINE * (5 + size / 100), ending).await?;
        let peak = format!(
            "cmp sent back; awk '/VmHWM/ {{ print $2 }}' /proc/{}/status",
            node.process_id().context("no process")?
        );
        peaks_kib.push(String::from_utf8(shell(folder.path(), &peak).await?)?.trim().parse::<u64>()?);
    }
    println!("peak memory in KiB after 5 and {megabytes} MiB: {peaks_kib:?}");
    assert!(peaks_kib[1] < peaks_kib[0] + (48 << 10), "{peaks_kib:?}");
    Ok(())
}

#[tokio::test]
async fn a_step_whose_change_is_too_large_for_a_log_entry_fails_once() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let scene = Scene::automated(1, &[]).await?;
    let long = vec!["x".repeat(199); 20].join("/");
    scene.run(&format!("route set alice --step decompress --step 'move folder={long}'")).await?;
    let archive = shell(folder.path(), "touch {1..140}; zip -q x.zip *; cat x.zip").await?;
    let transfer = scene.upload(0, "alice", "x.zip", archive).await?;
    let ended = scene.ended(0, transfer).await?;
    assert!(ended.failure.unwrap_or_default().contains("use shorter names, or fewer files"));
    assert_eq!((ended.steps.len(), scene.paths("alice").await?.len()), (2, 141));
    Ok(())
}
