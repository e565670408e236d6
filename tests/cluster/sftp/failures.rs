//! Nodes that fail while partners are uploading.

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use reqwest::StatusCode;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

use super::partner_folder::{ACCOUNT, PartnerFolder};
use crate::common::{DEADLINE, flotilla};

const MIB: usize = 1 << 20;
/// One client resumes on each surviving node. `RESUMING_CLIENTS=4` is the long form.
const CLIENTS: usize = 2;

#[tokio::test]
async fn uploads_resume_on_another_node_after_their_node_is_killed() -> Result<()> {
    let mut workdir = PartnerFolder::start(3).await?;
    let count = std::env::var("RESUMING_CLIENTS").map_or(Ok(CLIENTS), |text| text.parse())?;
    let content = workdir.file("large.bin", 24 * MIB)?;
    // The quota has no room for a partial upload in addition to the last complete file.
    let quota = (count * content.len()).to_string();
    workdir.scene.run(&format!("account set {ACCOUNT} --quota-bytes {quota}")).await?;
    let mut clients = Vec::new();
    for number in 0..count {
        let arguments = workdir.sftp_arguments(0, &["-l", "6000"]);
        let mut child = workdir.command("sftp", &arguments.iter().map(String::as_str).collect::<Vec<_>>()).spawn()?;
        let mut input = child.stdin.take().context("no standard input")?;
        input.write_all(format!("put large.bin {number}.bin\n").as_bytes()).await?;
        clients.push((child, input));
    }
    let are_replicated = async || Ok((workdir.scene.replicated_bytes(0).await? > count * 4 * MIB).then_some(()));
    wait_until("other nodes receive the uploads", DEADLINE, are_replicated).await?;
    for number in 0..count {
        wait_until("the upload is under way, and other nodes know it", DEADLINE, async || {
            let name = format!("{number}.bin");
            let is_known = workdir.size_of(1, &name).await?.is_some();
            Ok((is_known && workdir.size_of(0, &name).await? > Some(4 * MIB as u64)).then_some(()))
        })
        .await?;
    }
    workdir.scene.cluster.nodes[0].kill()?;
    for (mut child, input) in clients {
        drop(input);
        assert!(!child.wait().await?.success(), "no receipt for half a file");
    }
    for number in 0..count {
        let name = format!("{number}.bin");
        let index = 1 + number % 2;
        assert_eq!(workdir.scene.get(index, ACCOUNT, &name).await?.0, StatusCode::NOT_FOUND);
        let kept = workdir.size_of(index, &name).await?;
        assert!(kept > Some(MIB as u64), "{kept:?} bytes of {name} are left");
        workdir.sftp(index, &format!("reput large.bin {name}\n")).await?;
        assert_eq!(workdir.scene.get(3 - index, ACCOUNT, &name).await?, (StatusCode::OK, content.clone()));
    }
    Ok(())
}

#[tokio::test]
async fn without_a_majority_no_file_looks_complete() -> Result<()> {
    let mut workdir = PartnerFolder::start(3).await?;
    workdir.file("large.bin", 3 * MIB)?;
    let ftps = workdir.scene.cluster.nodes[0].ftps_address();
    let mut child = workdir
        .script_command(&PartnerFolder::python_program("python"), "partner.py", &["no_majority", &ftps])
        .spawn()?;
    let mut lines = BufReader::new(child.stdout.take().context("no output")?).lines();
    ensure!(lines.next_line().await?.as_deref() == Some("open"), "the client did not open its file");
    for index in [1, 2] {
        workdir.scene.cluster.nodes[index].kill()?;
    }
    child.stdin.take().context("no input")?.write_all(b"\n").await?;
    let output = tokio::time::timeout(2 * DEADLINE, child.wait_with_output())
        .await
        .context("CLOSE hangs, or the node keeps serving")??;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let config = workdir.scene.cluster.nodes[0].config_file().display().to_string();
    let status = flotilla(&["status", "--config", &config])?;
    assert!(String::from_utf8_lossy(&status.stderr).contains("may lack the changes of the last"), "{status:?}");
    for index in [1, 2] {
        workdir.scene.cluster.start_node(index)?;
        workdir.scene.cluster.wait_ready(index).await?;
    }
    let (status, _) = wait_until("the cluster answers again", DEADLINE, async || {
        let answer = workdir.scene.get(1, ACCOUNT, "lost.bin").await?;
        Ok((answer.0 != StatusCode::SERVICE_UNAVAILABLE).then_some(answer))
    })
    .await?;
    assert_eq!((status, workdir.transfers_of("lost.bin").await?.len()), (StatusCode::NOT_FOUND, 0));
    Ok(())
}
