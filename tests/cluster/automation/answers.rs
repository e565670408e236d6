//! Status reports that take further steps, or depend on a download.

use anyhow::Result;
use flotilla_test_servers::sshd::Sshd;

use crate::common::{PASSWORD, Scene};

#[tokio::test]
async fn each_answer_is_encrypted_and_sent_once() -> Result<()> {
    let (scene, sshd) = tokio::try_join!(Scene::automated(1, &[]), Sshd::start(""))?;
    let login = format!("--secret-file {}/client user=partner", sshd.folder.path().display());
    let server = format!("sftp://127.0.0.1:{}{}", sshd.port, sshd.root.display());
    scene.run(&format!("site add mill --server {server} {login} host_keys={}", sshd.fingerprint)).await?;
    scene.run("pgp generate desk --user-id desk@mill.example").await?;
    scene.run("route set alice --step 'decrypt keys=desk'").await?;
    let when = "--step 'when names=*.xml'";
    scene.run(&format!("route add alice --name payments {when} --step 'hold reason=Check' --step checksum")).await?;
    let answer = "--step 'answer format=csv name={transfer}-{outcome}.csv lines={name};{outcome}'";
    let delivery = "--step 'encrypt to=desk' --step 'send site=mill' --step afterwards";
    scene.run(&format!("route add alice --name status {when} {answer} {delivery}")).await?;

    let transfer = scene.upload(0, "alice", "pay.xml", vec![1]).await?;
    assert_eq!(scene.drained(0).await?.queue.held, 1);
    scene.run(&format!("transfer release {transfer} --comment checked")).await?;
    assert_eq!(scene.drained(0).await?.queue.dead, 0);

    let mut texts = Vec::new();
    for (number, entry) in std::fs::read_dir(&sshd.root)?.enumerate() {
        assert_eq!(scene.process(&format!("{number}.pgp"), std::fs::read(entry?.path())?).await?, "");
        texts.push(String::from_utf8(scene.get(0, "alice", &number.to_string()).await?.1)?);
    }
    texts.sort();
    assert_eq!(texts, ["pay.xml;accepted\n", "pay.xml;held\n"]);
    Ok(())
}

/// The node that serves the download records it only a second later.
#[tokio::test]
async fn a_payment_is_accepted_if_its_owner_deletes_it_directly_after_a_download_through_another_node() -> Result<()> {
    let scene = Scene::automated(3, &[]).await?;
    scene.partner("member", &[]).await?;
    scene.run("group set payers --share pay=alice/in=all").await?;
    scene.run("account set member --group payers").await?;
    let leftovers = "--step 'select folder=in older_than=12h' --step 'publish account=member folder=back'";
    scene.run(&format!("schedule set alice leftovers --every 1h {leftovers} --step delete")).await?;
    let when = "--step 'when names=*.xml'";
    scene.run(&format!("route add member --name payments {when} --step 'guard same=contents'")).await?;
    let answer = "--step 'answer format=csv name=status.csv lines={outcome}'";
    scene.run(&format!("route add member --name status {when} {answer}")).await?;

    let transfer = scene.upload(0, "member", "pay/a.xml", vec![1]).await?;
    scene.ended(0, transfer).await?;
    scene.converged().await?;
    assert_eq!(scene.get(1, "alice", "in/a.xml").await?.1, [1]);
    let deletion = scene.cluster.client().delete(scene.file_url(2, "in/a.xml"));
    deletion.basic_auth("alice", Some(PASSWORD)).send().await?.error_for_status()?;

    scene.drained(2).await?;
    assert_eq!(scene.get(2, "member", "status.csv").await?.1, b"accepted\n");
    Ok(())
}
