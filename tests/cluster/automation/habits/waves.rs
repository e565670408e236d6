//! `send` with many files in flight: their order, servers' limits, refused files, and crashes.

use anyhow::{Context, Result};
use flotilla_local_cluster::wait_until;
use flotilla_test_servers::habits::{Fault, FaultAnswer, Habit, HabitServer, Operation, ServerKind};

use crate::automation::node_key;
use crate::common::{DEADLINE, Scene, flotilla};

fn name_of(number: usize) -> String {
    format!("f{number:03}")
}

/// The paths at the site of the files with these numbers.
pub(super) fn paths(numbers: impl IntoIterator<Item = usize>) -> Vec<Vec<u8>> {
    numbers.into_iter().map(|number| format!("box/in/{}", name_of(number)).into_bytes()).collect()
}

fn remaining(server: &HabitServer) -> Vec<Vec<u8>> {
    server.ledger().remaining.into_keys().collect()
}

impl Scene {
    /// A node whose account `alice` has this many files.
    pub(super) async fn with_files(count: usize) -> Result<Self> {
        let scene = Self::automated(1, &[]).await?;
        for name in (0..count).map(name_of) {
            scene.upload(0, "alice", &name, name.clone().into_bytes()).await?;
        }
        scene.drained(0).await?;
        Ok(scene)
    }

    /// Sets up a site and a paused schedule, both called `name`, that sends all of alice's files.
    pub(super) async fn sender(&self, name: &str, settings: &str, habits: &[Habit]) -> Result<HabitServer> {
        let server = HabitServer::start(ServerKind::Sftp, habits).await?;
        let site = format!("--server {} user={} host_keys={}", server.url(), HabitServer::USER, server.host_keys()[0]);
        let line = format!("integration set site {name} {site} {settings} --secret-stdin");
        self.run_with_secret(&line, HabitServer::PASSWORD).await?;
        let steps = format!("--step select --step 'send site={name} folder=in'");
        self.run(&format!("schedule set alice {name} --every 1d --paused {steps}")).await?;
        Ok(server)
    }

    pub(super) async fn run_to_end(&self, schedule: &str) -> Result<()> {
        self.run(&format!("schedule run alice {schedule}")).await?;
        self.drained(0).await.map(drop)
    }

    /// The id and the reason of the only event in this state.
    pub(super) async fn only_event(&self, state: &str) -> Result<(u64, String)> {
        self.drained(0).await?;
        let list = self.run(&format!("queue list --state {state}")).await?;
        let event = &list["items"][0];
        Ok((event["id"].as_u64().with_context(|| format!("no event is {state}"))?, event["reason"].to_string()))
    }
}

#[tokio::test]
async fn a_hundred_files_appear_in_order_with_few_log_entries() -> Result<()> {
    let scene = Scene::with_files(100).await?;
    let server = scene.sender("usual", "", &[Habit::ResemblesOpenSsh]).await?;
    let before = scene.node_status(0).await?.consensus.applied_index;
    scene.run_to_end("usual").await?;
    let entries = scene.node_status(0).await?.consensus.applied_index - before;
    let ledger = server.ledger();
    assert_eq!(ledger.renamed, paths(0..100));
    assert!(entries < 100, "{entries} log entries");
    assert!(ledger.handles_max > 1);
    assert_eq!((ledger.logins, ledger.requests[&Operation::MakeFolder]), (1, 1));
    Ok(())
}

#[tokio::test]
async fn the_files_in_flight_follow_the_settings_and_the_limits_of_the_server() -> Result<()> {
    let scene = Scene::with_files(12).await?;
    for (name, settings, habits, handles_max) in [
        ("ordered", "in_order", &[][..], 1),
        ("visible", "skip_temporary_name", &[], 1),
        ("chosen", "skip_temporary_name files_in_flight=3", &[], 3),
        ("free", "skip_temporary_name any_order", &[], 12),
        ("limited", "", &[Habit::LimitsHandles(1)], 1),
        ("misleading", "", &[Habit::LimitsHandles(1), Habit::ReportsLimitAsMissing], 1),
    ] {
        let server = scene.sender(name, settings, habits).await?;
        scene.run_to_end(name).await?;
        assert_eq!(remaining(&server), paths(0..12), "{name}");
        assert!((handles_max.min(2)..=handles_max).contains(&server.ledger().handles_max), "{name}");
    }
    scene.shows("transfers show 1", "If this recurs, set `files_in_flight=").await.map(drop)
}

#[tokio::test]
async fn a_refused_file_holds_back_the_last_file_and_with_in_order_all_later_ones() -> Result<()> {
    let scene = Scene::with_files(6).await?;
    for (name, settings, arrived) in [("usual", "", vec![0, 1, 3, 4]), ("ordered", "in_order", vec![0, 1])] {
        let server = scene.sender(name, settings, &[Habit::ForbidsName("f002")]).await?;
        scene.run_to_end(name).await?;
        let (event, _) = scene.only_event("dead").await?;
        scene.run(&format!("queue retry {event}")).await?;
        let (_, reason) = scene.only_event("dead").await?;
        let named: Vec<_> = arrived.iter().copied().map(name_of).collect();
        assert!(reason.contains(&format!("already delivered: {}.", named.join(", "))), "{reason}");
        assert_eq!(server.ledger().renamed, paths(arrived.clone()));
        assert_eq!(remaining(&server).len(), arrived.len(), "no temporary file stays");
        scene.run(&format!("queue discard {event}")).await?;
    }
    let server = scene.sender("taken", "", &[]).await?;
    server.put("box/in/f002", "an earlier file");
    scene.run_to_end("taken").await?;
    assert!(scene.only_event("dead").await?.1.contains("already exists"));
    assert_eq!(remaining(&server), paths(0..3));
    Ok(())
}

#[tokio::test]
async fn a_fault_anywhere_in_a_wave_needs_no_operator_and_doubles_no_file() -> Result<()> {
    use FaultAnswer::{Disconnect, Error};
    use Operation::{Close, Open, Read, Rename, Stat, Write};
    let scene = Scene::with_files(5).await?;
    scene.run("param set EventQueue.retryDelayInterval 0").await?;
    let cases = [
        (Open, 2, Error(0, ""), false),
        (Write, 2, Disconnect, true),
        (Close, 2, Disconnect, false),
        (Read, 2, Disconnect, false),
        (Rename, 2, Disconnect, true),
        (Rename, 2, Error(0, ""), false),
        // A check before the renames.
        (Stat, 23, Disconnect, false),
    ];
    for (case, (operation, after, answer, takes_effect)) in cases.into_iter().enumerate() {
        let name = format!("case{case}");
        let fault = Fault { operation, after, times: 1, takes_effect, answer };
        let server = scene.sender(&name, "", &[Habit::ResemblesOpenSsh, Habit::Fault(fault)]).await?;
        scene.run_to_end(&name).await?;
        let ledger = server.ledger();
        assert_eq!((ledger.faults, ledger.renamed.len(), remaining(&server)), (1, 5, paths(0..5)), "{fault:?}");
        assert_eq!(ledger.renamed[4..], paths([4]), "{fault:?}");
    }
    assert!(scene.only_event("dead").await.is_err() && scene.only_event("outcome-unknown").await.is_err());
    Ok(())
}

#[tokio::test]
async fn after_a_crash_among_the_renames_each_file_arrives_once_or_is_asked_about() -> Result<()> {
    let mut scene = Scene::with_files(20).await?;
    let silence = Habit::Withholds(Operation::Rename, 3);
    for (name, habits, questions) in
        [("keeping", &[silence][..], 0), ("collecting", &[silence, Habit::CollectsFinalNames], 3)]
    {
        let server = scene.sender(name, "timeout=5m", habits).await?;
        scene.run(&format!("schedule run alice {name}")).await?;
        let sent = async || Ok((server.ledger().requests.get(&Operation::Rename) == Some(&19)).then_some(()));
        wait_until("all renames but the last are in flight", DEADLINE, sent).await?;
        server.give_up(silence);
        scene.crash(0).await?;
        for number in 0..questions {
            let (_, reason) = scene.only_event("outcome-unknown").await?;
            let in_doubt: Vec<_> = (number..19).map(|number| format!("in/{}", name_of(number))).collect();
            assert!(reason.contains(&format!("the delivery of {} to", in_doubt[0])), "{reason}");
            assert!(reason.contains(&format!("outcome unknown: {}.", in_doubt.join(", "))), "{reason}");
            scene.answer_attempts("--happened").await?;
        }
        assert_eq!(scene.drained(0).await?.queue.dead, 0);
        assert_eq!(server.ledger().renamed, paths(0..20), "{name}");
    }
    Ok(())
}

#[tokio::test]
async fn the_receivers_checksums_settle_the_files_that_it_has_taken() -> Result<()> {
    let scene = Scene::with_files(3).await?;
    let server = scene.sender("greedy", "", &[Habit::CollectsAtClosing]).await?;
    scene.run_to_end("greedy").await?;
    let file = tempfile::NamedTempFile::new()?;
    let path = file.path().display().to_string();
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    let compare = |lines: &[String], exit_code: i32| -> Result<String> {
        std::fs::write(&path, lines.join("\r\n"))?;
        let output =
            flotilla(&["reconcile", "--since=1h", "--destination=greedy", "--compare", &path, "--config", &config])?;
        assert_eq!(output.status.code(), Some(exit_code), "{output:?}");
        Ok(String::from_utf8(output.stdout)?)
    };
    let names = [0, 1, 2].map(name_of);
    let checksums = names.each_ref().map(|name| {
        let digest = ring::digest::digest(&ring::digest::SHA256, name.as_bytes());
        digest.as_ref().iter().map(|byte| format!("{byte:02X}")).collect::<String>()
    });
    let by_name = compare(&names[..1], 5)?;
    assert!(by_name.contains("only a part of the file") && !by_name.contains("queue resolve"), "{by_name}");
    for count in 1..=3 {
        let shown = compare(&checksums[..count], 5)?;
        let command = shown.lines().find_map(|line| line.strip_prefix("  flotilla "));
        let command = command.with_context(|| shown.clone())?;
        scene.run(command).await?;
        scene.drained(0).await?;
        assert!(scene.run(command).await.is_err(), "a repeated answer must not settle the next file");
    }
    compare(&checksums, 0)?;
    assert!(compare(&names[1..], 1)?.contains("f000: 1 in Flotilla, 0 at the receiver"));
    assert_eq!(server.ledger().collected.len(), 3);
    Ok(())
}

#[tokio::test]
async fn each_temporary_file_that_the_partner_takes_is_asked_about() -> Result<()> {
    let scene = Scene::with_files(3).await?;
    let server = scene.sender("greedy", "", &[Habit::CollectsAtClosing]).await?;
    scene.run_to_end("greedy").await?;
    for number in 0..3 {
        let (event, reason) = scene.only_event("outcome-unknown").await?;
        assert!(reason.contains(&format!("the delivery of in/{} to", name_of(number))), "{reason}");
        let without_attempt = format!("queue resolve {event} --happened");
        if number == 0 {
            scene.run(&without_attempt).await?;
        } else {
            scene.refusal(&without_attempt).await?;
            scene.answer_attempts("--happened").await?;
        }
    }
    scene.drained(0).await?;
    assert!(scene.only_event("outcome-unknown").await.is_err());
    assert_eq!(server.ledger().collected.len(), 3);
    Ok(())
}

#[tokio::test]
async fn an_upload_resumes_after_a_crash_unless_its_temporary_file_is_gone() -> Result<()> {
    let mut scene = Scene::with_files(0).await?;
    for (name, operation, is_taken) in
        [("unopened", Operation::Open, false), ("kept", Operation::Write, false), ("taken", Operation::Write, true)]
    {
        let silence = Habit::Withholds(operation, 0);
        let server = scene.sender(name, "timeout=5m", &[silence]).await?;
        let send = format!("send site={name} folder=in name={}", name_of(0));
        scene.run(&format!("route set alice --step '{send}'")).await?;
        scene.upload(0, "alice", name, name.as_bytes().to_vec()).await?;
        let asked = async || Ok(server.ledger().requests.contains_key(&operation).then_some(()));
        wait_until("the upload hangs", DEADLINE, asked).await?;
        server.give_up(silence);
        if is_taken {
            server.withdraw(&String::from_utf8(remaining(&server).pop().context("no temporary file")?)?);
        }
        scene.crash(0).await?;
        if is_taken {
            let (event, reason) = scene.only_event("outcome-unknown").await?;
            assert!(reason.contains("the partner may have taken it") && remaining(&server).is_empty(), "{reason}");
            scene.run(&format!("queue resolve {event} --do-it-again")).await?;
        }
        scene.drained(0).await?;
        assert_eq!(remaining(&server), paths([0]), "{name}");
    }
    Ok(())
}

#[tokio::test]
async fn several_files_in_flight_travel_both_ways_over_webdav_s3_and_folders() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let scene = Scene::automated(1, &node_key("SITES_DIR", folder.path())).await?;
    let (dav, s3) =
        tokio::try_join!(HabitServer::start(ServerKind::WebDav, &[]), HabitServer::start(ServerKind::S3, &[]))?;
    let endpoint = format!("endpoint={} files_in_flight=3", s3.endpoint().context("no endpoint")?);
    for (site, server, settings) in [("dav", &dav, ""), ("s3", &s3, endpoint.as_str())] {
        let line = format!(
            "integration set site {site} --server {} user={} {settings} --secret-stdin",
            server.url(),
            HabitServer::USER
        );
        scene.run_with_secret(&line, HabitServer::PASSWORD).await?;
    }
    scene.run(&format!("integration set site disk --server file://{}", folder.path().display())).await?;
    // The same files return from each site, possibly with the same time.
    scene.run("param set Delivery.whenInDoubt deliver").await?;
    let names: Vec<_> = (0..7).map(name_of).collect();
    for name in &names {
        scene.upload(0, "alice", name, name.clone().into_bytes()).await?;
    }
    for site in ["dav", "s3", "disk"] {
        let there = format!("--step select --step 'send site={site} folder=in' --step delete");
        let back = format!("--step 'fetch site={site} folder=in deletes stable_for=0s'");
        for (schedule, steps, expected) in [("there", there, &[][..]), ("back", back, &names[..])] {
            scene.drained(0).await?;
            scene.run(&format!("schedule set alice {site}-{schedule} --every 1d --paused {steps}")).await?;
            scene.run_to_end(&format!("{site}-{schedule}")).await?;
            assert_eq!(scene.paths("alice").await?, expected, "{site} {schedule}");
        }
    }
    for name in &names {
        assert_eq!(scene.get(0, "alice", name).await?.1, name.as_bytes());
    }
    assert!(remaining(&dav).is_empty() && remaining(&s3).is_empty());
    assert_eq!((std::fs::read_dir(folder.path().join("in"))?.count(), scene.drained(0).await?.queue.dead), (0, 0));
    Ok(())
}

#[tokio::test]
async fn a_reused_connection_that_has_lost_its_rights_is_replaced_within_the_attempt() -> Result<()> {
    let scene = Scene::with_files(0).await?;
    let server = scene.sender("gateway", "idle_timeout=15m", &[]).await?;
    scene.run("route set alice --step 'send site=gateway folder=in'").await?;
    for name in (0..2).map(name_of) {
        assert_eq!(scene.process(&name, "x").await?, "");
        server.expire_sessions();
    }
    scene.run("schedule set alice look --every 1d --paused --step 'fetch site=gateway names=none'").await?;
    scene.run_to_end("look").await?;
    assert_eq!((remaining(&server), server.ledger().logins, scene.drained(0).await?.queue.dead), (paths(0..2), 3, 0));
    Ok(())
}

#[tokio::test]
async fn a_reused_connection_on_which_everything_fails_costs_no_attempt() -> Result<()> {
    let scene = Scene::with_files(0).await?;
    scene.run("param set EventQueue.maxRetryCount 0").await?;
    let server = scene.sender("gateway", "idle_timeout=15m", &[Habit::FailsWhenReused]).await?;
    scene.run("route set alice --step 'send site=gateway folder=in'").await?;
    for name in (0..2).map(name_of) {
        assert_eq!(scene.process(&name, "x").await?, "");
    }
    scene.run("schedule set alice look --every 1d --paused --step 'fetch site=gateway names=none'").await?;
    scene.run_to_end("look").await?;
    assert_eq!((remaining(&server), server.ledger().logins, scene.drained(0).await?.queue.dead), (paths(0..2), 3, 0));
    Ok(())
}
