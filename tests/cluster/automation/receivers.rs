//! Statements that find their partner by a number, and take the partner's route.

use anyhow::Result;

use super::{node_key, shell};
use crate::common::Scene;

#[tokio::test]
async fn each_statement_of_an_archive_reaches_the_site_of_its_partner_once() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let script = "mkdir ann bob; for n in 1 2; do echo $n > camt_$n.xml; done; zip -q all.zip camt_*; cat all.zip";
    let zip = shell(folder.path(), script).await?;
    let path = folder.path().display();
    let mut scene = Scene::automated(1, &node_key("SITES_DIR", folder.path())).await?;
    scene.run("group add customers").await?;
    for (name, number) in [("ann", 1), ("bob", 20)] {
        scene.run(&format!("integration set site {name} --server file://{path}/{name}")).await?;
        scene
            .run(&format!("account add {name} --keys-only --group customers --site {name} --variable number={number}"))
            .await?;
    }
    let shared = "route set --shared statements --group customers --step 'when folder=out'";
    scene.run(&format!("{shared} --step 'send site={{partner.site}}' --step delete")).await?;
    let publish = "--step 'publish variable=number={value.customer} group=customers folder=out starts_route'";
    let read = "--step 'read regex=camt_(?<customer>[0-9]+).xml'";
    scene.run(&format!("route set alice --step decompress {read} {publish}")).await?;
    let refusal = scene.refusal(&format!("{shared} {read} {publish}")).await?;
    assert!(refusal.contains("the shared route statements starts itself"), "{refusal}");
    let test = scene.run(&format!("route test alice --sample {path}/camt_1.xml {read} {publish}")).await?;
    assert!(test.to_string().contains("out/camt_1.xml of ann, which started the shared route statements"), "{test}");

    let failure = scene.process("all.zip", zip).await?;
    assert!(failure.contains("1 of 2 files") && failure.contains("number=2"), "{failure}");
    let got = scene.ended(0, 2).await?;
    assert_eq!((got.account.as_str(), got.state.as_str(), got.published_from), ("ann", "Processed", Some(1)));

    scene.crash(0).await?;
    scene.run("account set bob --variable number=2").await?;
    scene.run("queue retry --all --yes").await?;
    scene.shows("transfers show 1", r#""account":"bob","id":3,"path":"out/camt_2.xml","state":"Processed""#).await?;
    assert_eq!(shell(folder.path(), "grep -r . ann bob").await?, b"ann/camt_1.xml:1\nbob/camt_2.xml:2\n");
    assert_eq!(scene.run("transfers list").await?["items"].as_array().map(Vec::len), Some(3));
    Ok(())
}
