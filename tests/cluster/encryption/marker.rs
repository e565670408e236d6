//! A marker arrives in every way. Only a cluster without encryption has it in its folders, its backup and its bucket.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_test_servers::moto::Moto;
use reqwest::Method;
use tempfile::TempDir;

use super::{LENGTHS, MARKER, marked};
use crate::automation::shell;
use crate::common::{PASSWORD, Scene};
use crate::erasure::files_with;
use crate::uploads::{ask, part};

const WAYS: [&str; 8] = ["https", "webdav", "tus", "parts", "sftp", "ftps", "fetch", "step"];

/// Sends a file of this length in one way. `work` is a folder for the clients.
async fn send(scene: &Scene, moto: &Moto, work: &Path, way: &str, length: usize) -> Result<()> {
    let name = format!("{way}-{length}");
    let body = marked(&name, length);
    let node = &scene.cluster.nodes[0];
    std::fs::write(work.join(&name), &body)?;
    let curl = format!("curl -sS --insecure --user alice:{PASSWORD} -T {name}");
    match way {
        "https" => drop(scene.upload(0, "alice", &name, body).await?),
        "webdav" => {
            let draft = format!("/files/{name}.draft");
            ask(scene, 0, Method::PUT, &draft).body(body).send().await?.error_for_status()?;
            let copy = ask(scene, 0, Method::from_bytes(b"COPY")?, &draft);
            copy.header("destination", scene.file_url(0, &name)).send().await?.error_for_status()?;
        }
        "tus" | "parts" => {
            let begin = ask(scene, 0, Method::POST, "/uploads").header("upload-length", length);
            let begun = begin.header("upload-metadata", format!("path {}", STANDARD.encode(&name))).send().await?;
            let at = begun.error_for_status()?.headers()["location"].to_str()?.to_owned();
            let size = if way == "tus" { length } else { length / 2 - 1 };
            for (number, piece) in body.chunks(size).enumerate() {
                let index = number % scene.cluster.nodes.len();
                part(scene, index, &at, number * size).body(piece.to_vec()).send().await?.error_for_status()?;
            }
        }
        "sftp" => drop(shell(work, &format!("{curl} sftp://{}/{name}", node.sftp_address())).await?),
        "ftps" => drop(shell(work, &format!("{curl} --ssl-reqd ftp://{}/{name}", node.ftps_address())).await?),
        "fetch" => {
            let url = format!("http://127.0.0.1:{}/{}/{name}", moto.port, Moto::BUCKET);
            scene.cluster.client().put(url).body(body).send().await?.error_for_status()?;
        }
        _ => {
            let packed = shell(work, &format!("gzip < {name}")).await?;
            scene.upload(0, "alice", &format!("{name}.gz"), packed).await?;
        }
    }
    Ok(())
}

/// Sends the marker in all ways, kills a node, and makes a backup. Returns a folder with the archive and the objects of the bucket.
async fn store_marker(scene: &mut Scene, moto: &Moto) -> Result<TempDir> {
    let work = tempfile::tempdir()?;
    let found = tempfile::tempdir()?;
    scene.partner("alice", &["when names=*.gz", "decompress"]).await?;
    scene.add_bucket(moto).await?;
    for (way, length) in WAYS.into_iter().flat_map(|way| LENGTHS.map(|length| (way, length))) {
        send(scene, moto, work.path(), way, length).await?;
    }
    scene.publish_marked().await?;
    scene.run("schedule set alice job --every 1h --paused --step 'fetch site=s3 deletes stable_for=0s'").await?;
    scene.run("schedule run alice job").await?;
    scene.drained(0).await?;
    // The parts of an unfinished upload stay stored.
    let unfinished = crate::uploads::begin(scene, 0, 1 << 20).await?;
    part(scene, 0, &unfinished, 0).body(marked("unfinished", 300_000)).send().await?.error_for_status()?;

    scene.crash(scene.cluster.nodes.len() - 1).await?;
    scene.run("integration set store cold site=s3 larger_than=300kB keep_local=1h").await?;
    scene.shows("integration show cold", &format!("store: {},", WAYS.len())).await?;
    scene.run(&format!("backup --out {}", found.path().join("backup.tar").display())).await?;
    for (way, length) in WAYS.into_iter().flat_map(|way| LENGTHS.map(|length| (way, length))) {
        scene.expect_marked(scene.cluster.nodes.len() - 1, way, length).await?;
    }
    let bucket = found.path().join("bucket");
    moto.download_objects(&bucket).await?;
    ensure!(std::fs::read_dir(bucket)?.count() == WAYS.len(), "the bucket does not have one object for each way");
    Ok(found)
}

#[tokio::test]
async fn the_marker_is_in_no_folder_archive_or_bucket() -> Result<()> {
    let (mut scene, moto) = tokio::try_join!(Scene::start(3), Moto::start())?;
    let found = store_marker(&mut scene, &moto).await?;
    assert_eq!(files_with(found.path(), MARKER), Vec::<PathBuf>::new());
    assert_eq!(scene.files_with_marker(), Vec::<PathBuf>::new());
    let status = scene.encryption("status").await?;
    assert!(status.clear.is_empty() && status.keys[0].stored.events == 1, "{status:?}");
    Ok(())
}

/// The control: it proves that the search finds each way's marker.
#[tokio::test]
async fn without_encryption_the_marker_is_found_everywhere() -> Result<()> {
    let (mut scene, moto) = tokio::try_join!(Scene::start_unencrypted(1), Moto::start())?;
    let found = store_marker(&mut scene, &moto).await?;
    let archive = found.path().join("backup.tar");
    let has = |folder: &Path, name: &str| !files_with(folder, &format!("{MARKER}:{name}:")).is_empty();
    let names = WAYS.iter().flat_map(|way| LENGTHS.map(|length| format!("{way}-{length}")));
    for name in names.chain(["event", "unfinished"].map(str::to_owned)) {
        assert!(has(&scene.cluster.dir, &name), "{name} is not in the folder");
        assert!(
            files_with(found.path(), &format!("{MARKER}:{name}:")).contains(&archive),
            "{name} is not in the archive"
        );
    }
    for way in WAYS {
        assert!(has(&found.path().join("bucket"), &format!("{way}-{}", LENGTHS[2])), "{way} is not in the bucket");
    }
    Ok(())
}
