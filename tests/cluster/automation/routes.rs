//! Several routes on one account, steps that change names, failures, retention, and export to another cluster.

use anyhow::Result;
use flotilla_test_servers::smtp::{CLIENT_SECRET, SmtpServer, USER};
use serde_json::json;

use super::shell;
use crate::common::{Scene, binary};
use crate::receiver::{Behaviour, Receiver};

#[tokio::test]
async fn a_file_uses_the_first_matching_route() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    scene.partner("bob", &[]).await?;
    scene.run("route set alice --step 'move folder=other'").await?;
    scene
        .run("route set alice --name 1-large --step 'when min_size=1kB metadata=protocol=https' --step delete")
        .await?;
    let steps =
        "--step 'when folder=in names=*.csv' --step 'rename name={part:2}-{counter:3}.{ext}' --step publish=bob:new";
    scene.run(&format!("route set alice --name 2-orders {steps}")).await?;
    let plan = scene.run("route dry-run alice --file in/order_north.csv --size 10").await?;
    assert_eq!(plan["kind"], "file.received.2-orders");
    assert_eq!(plan["steps"][2]["does"], "gives the file to bob as new/north-001.csv");
    for (path, length) in
        [("in/order_north.csv", 9), ("in/order_south.CSV", 9), ("in/large.csv", 1000), ("inbox/a.csv", 9), ("a.csv", 8)]
    {
        assert_eq!(scene.process(path, vec![7; length]).await?, "");
    }
    assert_eq!(scene.paths("alice").await?, ["in/north-001.csv", "in/south-002.CSV", "other/a (2).csv", "other/a.csv"]);
    assert_eq!(scene.paths("bob").await?, ["new/north-001.csv", "new/south-002.CSV"]);
    for (step, reason) in [
        ("send site=nowhere", "no site nowhere"),
        ("copy account=eve", "no account eve"),
        ("move dir=x", "no such setting"),
    ] {
        let refusal = scene.refusal(&format!("route set alice --step '{step}'")).await?;
        assert!(refusal.contains(reason), "{refusal}");
    }
    Ok(())
}

#[tokio::test]
async fn a_route_waits_for_its_trigger_and_reports_a_failure_by_mail() -> Result<()> {
    let (scene, smtp) = tokio::try_join!(Scene::automated(1, &[]), SmtpServer::start())?;
    let receiver = Receiver::start(0, Behaviour::Answer("204 No Content"))?;
    scene
        .run(&format!("integration set mail relay --server {} from=ft@example.org without_tls", smtp.plain_url))
        .await?;
    scene.run("integration test relay").await?;
    let folder = tempfile::tempdir()?;
    let url = &smtp.starttls_url;
    let ca = folder.path().join("ca.pem");
    std::fs::write(&ca, &smtp.authority_pem)?;
    let login = format!("user={USER} oauth_client_id=app oauth_token_url={}", smtp.token_url);
    let set =
        format!("integration set mail m365 --server {url} --server-ca {} from=ft@example.org {login}", ca.display());
    assert!(scene.refusal(&set).await?.contains("client secret"));
    scene.run_with_secret(&format!("{set} --secret-stdin"), CLIENT_SECRET).await?;
    scene.shows("integration test m365", "by OAuth").await?;
    let by_name = smtp.plain_url.replace("127.0.0.1", "localhost");
    scene.run(&format!("integration set mail named --server {by_name} from=ft@example.org without_tls")).await?;
    scene.shows("doctor", "localhost resolves to").await?;
    let route = |timeout: &str| {
        let wait =
            format!("--step 'when names=*.dat' --step 'wait-for folder=/ names={{stem}}.ok include timeout={timeout}'");
        let branch = "--step on-failure --step 'move folder=failed' --step 'notify mail=relay to=ops@example.org'";
        format!("route set alice {wait} --step 'move folder=done' --step webhook={} {branch}", receiver.url)
    };
    scene.run(&route("1h")).await?;
    let transfer = scene.upload(0, "alice", "a.dat", vec![1]).await?;
    scene.shows(&format!("transfers show {transfer}"), "waiting for a.ok").await?;
    scene.upload(0, "alice", "a.ok", Vec::new()).await?;
    assert_eq!(scene.ended(0, transfer).await?.failure, None);
    let requests = receiver.requests();
    let keys: Vec<_> =
        requests.iter().filter_map(|text| text.lines().find(|line| line.starts_with("idempotency-key"))).collect();
    assert!(
        requests[0].contains("done/a.dat") && requests[1].contains("done/a.ok") && keys[0] != keys[1],
        "{requests:?}"
    );

    scene.run(&route("0s")).await?;
    assert_eq!(scene.process("b.dat", "b").await?, "wait-for: b.ok did not arrive in time");
    let mails = smtp.mails();
    assert!(
        mails.len() == 1 && mails[0].contains("b.ok did not arrive") && mails[0].contains("failed/b.dat"),
        "{mails:?}"
    );
    assert!(scene.refusal("integration remove relay").await?.contains("in use"));
    scene.upload(0, "alice", "b.ok", Vec::new()).await?;
    scene.run("queue retry 2").await?;
    scene.drained(0).await?;
    assert_eq!(scene.paths("alice").await?, ["done/a.dat", "done/a.ok", "done/b.dat", "done/b.ok"]);
    partners_learn_only_of_faults_in_their_files(&scene, &smtp).await
}

async fn partners_learn_only_of_faults_in_their_files(scene: &Scene, smtp: &SmtpServer) -> Result<()> {
    let mail = "--step on-failure --step 'notify mail=relay to={partner.contact},ops@example.org'";
    let route = async |steps: &str| {
        scene.run(&format!("route set alice --step 'rename name=inner' {steps} --step afterwards {mail}")).await
    };
    let last_to = |address: &str| {
        let mail = smtp.mails().into_iter().rfind(|mail| mail.contains(&format!("To: {address}")));
        mail.unwrap_or_default().replace("=\r\n", "").replace("=\n", "")
    };
    route("--step decompress").await?;
    scene.process("nobody.zip", "text").await?;
    scene.drained(0).await?;
    assert!(last_to("ops@").contains("not in zip"), "a missing contact keeps no mail from the operator");
    scene.run("account set alice --contact desk@mill.example").await?;
    for (file, steps, for_partner, for_operator) in [
        ("theirs.zip", "--step decompress", "The file is not compressed", "not in zip"),
        ("ours.zip", "--step 'convert to=IBM037' --step decompress", "on our side", "not in zip"),
        ("unset.zip", "--step 'send site={partner.site}'", "on our side", "no value for"),
    ] {
        route(steps).await?;
        scene.process(file, "text").await?;
        scene.drained(0).await?;
        let partner = last_to("desk@");
        let operator = last_to("ops@");
        assert!(partner.contains(for_partner) && partner.contains(file), "{partner}");
        assert!(!partner.contains(for_operator) && !partner.contains("inner"), "{partner}");
        assert!(operator.contains(for_operator), "{operator}");
    }
    route("--step 'notify mail=relay to={partner.contact} body=Got:{name}'").await?;
    scene.process("fine.txt", "text").await?;
    assert!(last_to("desk@").contains("Got:fine.txt"), "{}", last_to("desk@"));
    scene.partner("core", &["publish=alice:out"]).await?;
    let transfer = scene.upload(0, "core", "statement.zip", b"text".to_vec()).await?;
    scene.ended(0, transfer).await?;
    scene
        .run(&format!("schedule set alice out --every 1d --paused --step 'select folder=out' --step decompress {mail}"))
        .await?;
    scene.run("schedule run alice out").await?;
    scene.shows("doctor", "failed events: 5").await?;
    assert!(
        last_to("desk@").contains("on our side") && last_to("desk@").contains("statement.zip (4 bytes)"),
        "{}",
        last_to("desk@")
    );
    Ok(())
}

#[tokio::test]
async fn retention_matches_its_preview() -> Result<()> {
    let scene = Scene::automated(1, &[]).await?;
    for path in ["out/fetched", "out/unread", "keep"] {
        scene.process(path, path).await?;
    }
    for path in ["out/fetched", "keep"] {
        scene.get(0, "alice", path).await?;
    }
    let steps = "--step 'select folder=empty' --step delete --step 'select folder=out fetched_before=0s' --step 'move folder=archive/{folder}'";
    scene.run(&format!("schedule set alice fetched --every 1s --paused {steps}")).await?;
    scene
        .run("schedule set alice old --cron @daily --paused --step 'select recursive older_than=1d' --step delete")
        .await?;
    let refusal = scene.refusal("schedule set alice old --cron '0 15 10 ? * 6L' --step select --step delete").await?;
    assert!(refusal.contains("0 15 10 ? * friL"), "{refusal}");
    let purge = "schedule set alice purge --cron @daily --paused --step";
    assert!(scene.refusal(&format!("{purge} 'select older_than=3M' --step delete")).await?.contains("ambiguous"));
    for (select, files) in [("folder=out", 2), ("recursive older_than=\"3 months\"", 0)] {
        let answer = scene.run(&format!("{purge} 'select {select}' --step delete")).await?;
        assert_eq!(answer["deletes"], json!({"files": files, "files_later": 0, "files_total": 3}));
    }
    assert_eq!(scene.run("schedule run alice purge").await?["deletes"]["files_total"], 3);
    scene.shows("schedule preview alice fetched", "moves to archive/out/fetched").await?;
    assert_eq!(scene.run("schedule run alice old").await?["repeats_files"], false);
    scene.shows("schedule show alice old", "selected no files").await?;
    assert_eq!(scene.paths("alice").await?, ["keep", "out/fetched", "out/unread"]);
    scene.run("schedule resume alice fetched").await?;
    scene.shows("transfers show 1", "moved to archive/out/fetched").await?;
    assert_eq!(scene.paths("alice").await?, ["archive/out/fetched", "keep", "out/unread"]);
    Ok(())
}

#[tokio::test]
async fn an_export_reproduces_the_setup_on_another_cluster() -> Result<()> {
    let test = Scene::automated(1, &[]).await?;
    let production = Scene::start(1).await?;
    let folder = tempfile::tempdir()?;
    let example = include_str!("../../../docs/examples/routes.toml")
        .replace("calendar = \"holidays\"", "calendar = \"holidays\", paused = true");
    let file = folder.path().join("routes.toml");
    let utf16: Vec<u8> =
        format!("\u{feff}{}", example.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&file, utf16)?;
    let import = format!("route import {} --prune", file.display());
    test.run(&import).await?;
    test.run_with_secret("integration set-secret bank --secret-stdin", "hush hush").await?;
    let config = test.cluster.nodes[0].config_file();
    shell(folder.path(), &format!("{} route export --config {} > routes.toml", binary().display(), config.display()))
        .await?;
    assert!(!std::fs::read_to_string(&file)?.contains("hush"));
    assert_eq!(test.run(&import).await?, json!([]));
    test.run_with_secret("integration set-secret bank --secret-stdin", "a new one").await?;
    let mut leaked = test.run("route export").await?;
    leaked["integrations"]["bank"]["password"] = json!("hush hush");
    let older = folder.path().join("older.json");
    std::fs::write(&older, leaked.to_string())?;
    let refusal = test.refusal(&format!("route import {} --overwrite bank", older.display())).await?;
    assert!(refusal.contains("its secret was replaced"), "{refusal}");

    assert!(production.refusal(&import).await?.contains("nothing was imported"));
    production.partner("alice", &["checksum"]).await?;
    assert!(production.refusal(&import).await?.contains("it holds back files"));
    let import = format!("{import} --allow-undo=routes.alice.file.received");
    let planned = production.run(&format!("{import} --dry-run")).await?;
    assert_eq!(production.run(&import).await?, planned);
    assert_eq!(production.run("route export").await?, test.run("route export").await?);

    production.run("integration change bank --server sftp://live.example user=live timeout=5s").await?;
    let planned = production.run(&format!("{import} --dry-run")).await?;
    assert_eq!(planned, json!(["set the integration bank\n  timeout: 5s -> (not set)"]));
    assert_eq!(production.run(&import).await?, planned);
    let bank = production.run("integration show bank").await?;
    assert_eq!(json!([bank["urls"], bank["service"]["site"]["user"]]), json!([["sftp://live.example"], "live"]));
    assert!(production.refusal(&format!("{import} --overwrite bnak")).await?.contains("nothing was imported"));
    assert!(production.refusal(&format!("{import} --overwrite bank")).await?.contains("removed from urls"));
    let changes = production.run(&format!("{import} --overwrite bank --allow-undo=sites.bank")).await?.to_string();
    assert!(changes.contains("urls: sftp://live.example -> sftp://sftp.bank.example/exchange"), "{changes}");
    assert_eq!(production.run("route export").await?, test.run("route export").await?);
    check_import_with_a_private_key(&production, &older).await
}

async fn check_import_with_a_private_key(scene: &Scene, file: &std::path::Path) -> Result<()> {
    let before = scene.run("route export").await?;
    let protected = include_bytes!("../../../crates/admin/console/tests/pages/protected_key.asc");
    let key = flotilla_openpgp::PrivateKey::parse(protected, Some("open-sesame"))?.armored()?;
    let mut wanted = before.clone();
    wanted["integrations"]["ours"] = json!({"service": {"pgp-key": {}}, "password": key.as_str()});
    wanted["routes"]["alice"]["file.received.sealed"] = json!({"steps": [{"type": "decrypt", "keys": ["ours"]}]});
    // A schedule still needs the calendar, so it cannot be pruned.
    wanted["integrations"].as_object_mut().expect("a table").remove("holidays");
    std::fs::write(file, wanted.to_string())?;
    let import = format!("route import {}", file.display());
    let refusal = scene.refusal(&format!("{import} --prune")).await?;
    assert!(refusal.contains("holidays"), "{refusal}");
    assert_eq!(scene.run("route export").await?, before);
    scene.refusal("integration show ours").await?;
    assert_eq!(scene.run(&import).await?.as_array().map(Vec::len), Some(2));
    Ok(())
}
