//! Values from names and contents, and the conditions that test them.

use anyhow::Result;

use super::shell;
use crate::common::Scene;

fn payment(id: &str, amounts: &[&str]) -> String {
    let items: String =
        amounts.iter().map(|amount| format!("<Tx><InstdAmt Ccy='EUR'>{amount}</InstdAmt></Tx>\n")).collect();
    format!("<Document xmlns='urn:pain.001'><GrpHdr><MsgId>{id}</MsgId></GrpHdr>\n{items}</Document>")
}

#[tokio::test]
async fn values_name_a_file_and_choose_its_steps() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.partner("host", &[]).await?;
    scene.run("account set alice --variable limit=100").await?;
    let steps = r"--step 'when regex=pay_\d+\(?\.xml' --step 'read regex=pay_(?<customer>[0-9]+).*'
        --step 'read from=xml values=id=GrpHdr/MsgId,sum=sum(InstdAmt)'
        --step 'when values=sum>{partner.limit}' --step 'copy account=host folder=large name={value.id|lower}.xml'
        --step 'when values=sum>0,sum<={partner.limit}' --step 'copy account=host folder={value.customer} name={value.id}'
        --step 'afterwards original=delete'";
    scene.run(&format!("route set alice {steps}")).await?;
    let refusal = scene.refusal("route set alice --step 'move folder={value.id}'").await?;
    assert!(refusal.contains("no earlier step reads"), "{refusal}");

    let transfer = scene.upload(0, "alice", "pay_1.xml", payment("BIG", &["99.99", "0.02"]).into_bytes()).await?;
    scene.ended(0, transfer).await?;
    scene.shows(&format!("transfer show {transfer}"), "read id=BIG, sum=100.01").await?;
    assert_eq!(scene.process("pay_2.xml", payment("SMALL", &["100"])).await?, "");
    assert_eq!(scene.process("pay_3.xml", payment("ZERO", &["0.00"])).await?, "");
    let failure = scene.process("pay_4.xml", payment("BAD", &["1", "x"])).await?;
    assert!(failure.contains("line 3, column 5: the value sum is not a number"), "{failure}");
    let failure = scene.process("pay_5.xml", payment("../up", &["1"])).await?;
    assert!(failure.contains("cannot be part of a file or folder name"), "{failure}");
    assert_eq!(scene.paths("host").await?, ["2/SMALL", "large/big.xml"]);
    assert_eq!(scene.paths("alice").await?, ["pay_3.xml", "pay_4.xml", "pay_5.xml"]);
    let skipped = scene.run("transfer list --state delivery-skipped").await?;
    assert_eq!(
        (skipped["items"].as_array().map(Vec::len), &skipped["items"][0]["path"]),
        (Some(1), &"pay_3.xml".into())
    );

    let test = scene.run("route test alice --file pay_3.xml").await?;
    assert_eq!(test["steps"][2]["detail"], "read id=ZERO, sum=0.00");
    assert_eq!((&test["steps"][4]["outcome"], &test["removed"]["total"]), (&"skipped".into(), &0.into()));
    Ok(())
}

#[tokio::test]
async fn each_file_keeps_its_values_through_later_steps_and_a_retry() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let folder = tempfile::tempdir()?;
    scene.partner("host", &[]).await?;
    let steps =
        "--step 'read regex=(?<batch>[a-z]+)[.]zip' --step decompress --step 'read from=csv values=branch=Branch'
        --step 'convert to=IBM037' --step 'when values=batch=may' --step 'rename name={value.branch}.dat'
        --step 'when values=batch!={partner.unwanted}'
        --step 'copy account=host folder={value.batch}/{value.branch|upper}' --step afterwards";
    scene.run(&format!("route set alice {steps}")).await?;
    let script = r"printf 'Branch;Sum\r\nnorth;1\r\n' > a.csv; printf 'Sum,Branch\n2,south\n' > b.csv; zip -q x.zip a.csv b.csv; cat x.zip";
    let failure = scene.process("may.zip", shell(folder.path(), script).await?).await?;
    assert!(failure.contains("no value for {partner.unwanted}"), "{failure}");
    scene.run("account set alice --variable unwanted=june").await?;
    scene.run("queue retry --all --yes").await?;
    scene.shows("files list --account host", "may/SOUTH/south.dat").await?;
    assert_eq!(scene.paths("host").await?, ["may/NORTH/north.dat", "may/SOUTH/south.dat"]);
    Ok(())
}

#[tokio::test]
async fn a_sum_that_may_lack_a_row_waits_for_a_person() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.partner("host", &[]).await?;
    scene.run("route set alice --step 'read from=csv values=sum=sum(Amount)' --step publish=host").await?;
    scene.upload(0, "alice", "mixed.csv", b"Name,Amount,Ref\nAnn,10,x\nBob,5000,75\n".to_vec()).await?;
    scene.shows("transfer list --state held", "a sum or count may be incomplete").await?;
    assert_eq!(scene.process("whole.csv", b"Amount;Name\n10;Ann\n".to_vec()).await?, "");
    assert_eq!(scene.paths("host").await?, ["whole.csv"]);
    Ok(())
}
