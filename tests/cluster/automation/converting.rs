//! The step `convert`: where its results are put, and how it fails.

use anyhow::Result;

use crate::common::Scene;

const RECORDS: &[u8] = b"\xC1\x9F\x40\xC2\x40\x40";

#[tokio::test]
async fn a_converted_file_replaces_its_original_or_gets_its_own_place() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    let refusal = scene.refusal("route set alice --step 'convert to=cp1252 line_endings=nl'").await?;
    assert!(refusal.contains("has no NL character"), "{refusal}");

    scene.run("route set alice --step 'convert to=IBM-1141 to_record_length=3'").await?;
    let ended =
        scene.ended(0, scene.upload(0, "alice", "a.txt", b"A\xE2\x82\xAC\r\nB\r\n\x1A".to_vec()).await?).await?;
    let steps = format!("{:?}", ended.steps);
    assert!(steps.contains("a.txt: left out the final Ctrl-Z; wrote a.txt"), "{steps}");
    assert_eq!(scene.get(0, "alice", "a.txt").await?.1, RECORDS);
    let failure = scene.process("bad.txt", "A\nBł").await?;
    assert!(failure.contains("line 2, column 2, byte offset 3: 'ł' (U+0142) does not exist in IBM1141"), "{failure}");
    assert_eq!(scene.get(0, "alice", "bad.txt").await?.1, "A\nBł".as_bytes());

    scene.run("route set alice --step 'convert from=1141 from_record_length=3 trims_padding folder=out'").await?;
    assert_eq!(scene.process("b.txt", RECORDS).await?, "");
    assert_eq!(scene.get(0, "alice", "out/b.txt").await?.1, "A€\nB\n".as_bytes());
    assert!(scene.process("out/c.txt", RECORDS).await?.contains("the same path as its original"));
    let paths = ["a.txt", "b.txt", "bad.txt", "out/b.txt", "out/c.txt"];
    assert_eq!(scene.paths("alice").await?, paths);

    // In a work area, the original stays as it arrived.
    scene.run("route set alice --step 'convert from=1141' --step 'copy folder=copies' --step afterwards").await?;
    assert_eq!(scene.process("d.txt", RECORDS).await?, "");
    assert_eq!(scene.get(0, "alice", "copies/d.txt").await?.1, "A€ B  ".as_bytes());
    assert_eq!(scene.get(0, "alice", "d.txt").await?.1, RECORDS);

    // The report does not claim a path that an earlier file has.
    scene.run("route set alice --step 'copy folder=copies name=d.txt' --step 'afterwards folder=out'").await?;
    let ended = scene.ended(0, scene.upload(0, "alice", "new/b.txt", b"new".to_vec()).await?).await?;
    let steps = format!("{:?}", ended.steps);
    for path in ["copies/d.txt", "out/b.txt"] {
        assert!(steps.contains(&format!("added a number, because another file is at {path}")), "{steps}");
    }
    Ok(())
}

#[tokio::test]
async fn a_retry_after_a_crash_does_not_convert_again() -> Result<()> {
    let mut scene = Scene::automated(1, &[]).await?;
    let steps = "--step 'convert from=latin1' --step 'wait-for names=go' --step 'move folder=done'";
    scene.run(&format!("route set alice --name text --step 'when names=*.txt' {steps}")).await?;
    let transfer = scene.upload(0, "alice", "a.txt", b"\xE4".to_vec()).await?;
    let is_converted = async || Ok((scene.get(0, "alice", "a.txt").await?.1 == "ä".as_bytes()).then_some(()));
    flotilla_local_cluster::wait_until("the file is converted", crate::common::DEADLINE, is_converted).await?;
    scene.crash(0).await?;
    scene.upload(0, "alice", "go", Vec::new()).await?;
    assert_eq!(scene.ended(0, transfer).await?.failure, None);
    assert_eq!(scene.paths("alice").await?, ["done/a.txt", "go"]);
    assert_eq!(scene.get(0, "alice", "done/a.txt").await?.1, "ä".as_bytes());
    Ok(())
}
