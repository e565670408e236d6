//! The verbs that all nouns share, on a real node, also under four eyes.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::common::{ADA, ADAS_PASSWORD, Scene, flotilla};
use crate::terminal::Terminal;

/// The options with which a user reaches the node.
struct User(Vec<String>);

impl User {
    /// Returns the standard output of a command that ends with `code`, and prints `wanted` on either stream.
    fn ends_with(&self, code: i32, line: &str, wanted: &str) -> Result<String> {
        let words: Vec<_> = line.split(' ').chain(self.0.iter().map(String::as_str)).collect();
        let output = flotilla(&words)?;
        let out = String::from_utf8_lossy(&output.stdout);
        let error = String::from_utf8_lossy(&output.stderr);
        let is_expected = output.status.code() == Some(code) && (out.contains(wanted) || error.contains(wanted));
        ensure!(is_expected, "{line}: {}, without {wanted:?} or code {code}:\n{out}{error}", output.status);
        Ok(out.into_owned())
    }

    fn run(&self, line: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.ends_with(0, &format!("{line} --json"), "")?)?)
    }
}

#[tokio::test]
async fn set_names_what_it_drops_and_asks_only_if_it_is_typed() -> Result<()> {
    let scene = Scene::start(1).await?;
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    let user = User(vec!["--config".to_owned(), config.clone()]);
    user.run("account add ann --keys-only")?;
    for (line, more, dropped) in [
        ("account set ann --variable a=1", "--variable b=2", "--variable b=2"),
        ("group set banks --protocol sftp", "--protocol https", "--protocol https"),
        ("route set ann --step checksum", "--step log=seen", "step 2: log"),
        ("expect set ann daily --by 06:00", "--count 2", "count=2"),
    ] {
        user.run(&format!("{line} {more}"))?;
        user.ends_with(0, line, &format!("no longer has {dropped}"))?;
    }
    user.run("account set ann --variable b=2 --keep-others")?;

    let set = ["account", "set", "ann", "--config", &config, "--variable"];
    for (keys, code, variables) in [("n\n", 1, json!(["a=1", "b=2"])), ("y\n", 0, json!(["a=3"]))] {
        let mut terminal = Terminal::typed(&[&set[..], &["a=3"]].concat())?;
        terminal.shows("the question", |text| text.contains("--variable b=2") && text.contains("[y/N]")).await?;
        terminal.press(keys)?;
        assert_eq!(terminal.ended().await?, Some(code));
        assert_eq!(user.run("account show ann")?["variables"], variables);
    }
    let mut terminal = Terminal::typed(&[&set[..], &["c=4", "--yes"]].concat())?;
    assert_eq!(terminal.ended().await?, Some(0));
    assert!(terminal.text().contains("no longer has --variable a=3"), "{}", terminal.text());

    let mut script = Terminal::scripted(&[&set[..], &["d=5"]].concat())?;
    assert_eq!(script.ended().await?, Some(0));
    assert!(script.text().contains("no longer has --variable c=4"), "{}", script.text());
    Ok(())
}

#[tokio::test]
async fn the_shared_verbs_work_and_wait_for_approvals() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let place = folder.path().display().to_string();
    let scene = Scene::start_with(1, &[("FLOTILLA_NODE__SITES_DIR".to_owned(), place.clone())]).await?;
    let node = &scene.cluster.nodes[0];
    let local = User(vec!["--config".to_owned(), node.config_file().display().to_string()]);
    local.run("account add ann")?;
    local.run("pgp generate own --user-id files@acme.example")?;
    std::fs::write(folder.path().join("own.asc"), local.ends_with(0, "pgp export own", "BEGIN PGP")?)?;
    add_refuses_a_name_that_exists(&local, &place)?;
    nouns_act_only_on_their_own_kind(&local)?;
    single_settings_are_changed(&local)?;

    for name in [ADA, "bob"] {
        let add = ["admin", "add", name, "--role", "administrator", "--password-stdin"];
        scene.cluster.command_with_input(0, &add, &format!("{ADAS_PASSWORD}\n")).await?;
    }
    local.run("approval enable")?;
    let password_file = tempfile::NamedTempFile::new()?;
    std::fs::write(password_file.path(), ADAS_PASSWORD)?;
    let url = node.admin_url();
    let ca = node.authority_file().display().to_string();
    let password = password_file.path().display().to_string();
    let user = |name| {
        User(["--url", &url, "--ca", &ca, "--user", name, "--password-file", &password].map(String::from).into())
    };
    changes_wait_for_an_approval(&local, &user(ADA), &user("bob"))
}

fn add_refuses_a_name_that_exists(user: &User, folder: &str) -> Result<()> {
    let site = format!("file://{folder} timeout=7s");
    let key = format!("{folder}/own.asc");
    for (noun, name, first, second) in [
        ("group", "banks", "--notes first", "--notes second"),
        ("site", "bank", site.as_str(), "--server sftp://127.0.0.1:1 user=acme"),
        ("route", "ann big", "--step log=first", "--step log=second"),
        ("route", "--shared all", "--group banks --step log=first", "--step log=second"),
        ("schedule", "ann daily", "--every 1d --step log=first", "--every 2d --step log=second"),
        ("expect", "ann daily", "--by 06:00", "--by 07:00"),
        ("admin", "eve", "--role auditor", "--role operator"),
        ("pgp", "partner", key.as_str(), key.as_str()),
    ] {
        user.run(&format!("{noun} add {name} {first}"))?;
        let before = user.run(&format!("{noun} show {name}"))?;
        user.ends_with(1, &format!("{noun} add {name} {second}"), "already exists: change it with")?;
        let after = user.run(&format!("{noun} show {name}"))?;
        assert_eq!([&before["version"], &before["steps"]], [&after["version"], &after["steps"]], "{noun} {name}");
    }
    user.run("integration add calendar holidays holidays=2030-01-01")?;
    user.ends_with(1, "integration add calendar holidays holidays=2030-01-02", "already exists")?;
    user.ends_with(0, "integration show holidays", "2030-01-01").map(drop)
}

fn nouns_act_only_on_their_own_kind(user: &User) -> Result<()> {
    for line in ["site show own", "site set own timeout=1s", "site test own", "site remove own"] {
        user.ends_with(1, line, "not a site: see 'flotilla pgp show own'")?;
    }
    for line in ["pgp remove bank", "as2 remove bank", "as2 set bank timeout=1s", "edge remove bank", "edge show bank"]
    {
        user.ends_with(1, line, "bank is a site, not an")?;
    }
    user.ends_with(1, "site remove nobody", "there is no site nobody")?;
    assert_eq!(user.run("site list")?, json!([user.run("integration show bank")?]));
    user.ends_with(0, "site test bank", "ok")?;
    user.ends_with(0, "pgp remove partner", "removed")?;
    user.ends_with(1, "integration show partner", "there is no").map(drop)
}

fn single_settings_are_changed(user: &User) -> Result<()> {
    let before = user.run("site show bank")?;
    user.run("site set bank skip_checksum=true")?;
    let after = user.run("site show bank")?;
    let settings = &after["service"]["site"];
    assert_eq!([&settings["timeout"], &settings["skip_checksum"]], [&json!("7s"), &json!(true)]);
    assert_eq!(before["urls"], after["urls"]);
    for (line, show, wanted) in [
        ("account disable ann", "account show ann", "disabled"),
        ("account enable ann", "account show ann", "enabled"),
        ("schedule disable daily --account ann", "schedule show ann daily", "next run: paused"),
        ("expect disable ann daily", "expect show daily --account ann", "paused"),
        ("admin set eve --role delegate --account ann", "admin show eve", "delegate of ann"),
        ("admin set eve --new-password --must-change", "admin show eve", "delegate of ann"),
        ("node set 1 --zone east", "node show 1", "east"),
    ] {
        user.run(line)?;
        user.ends_with(0, show, wanted)?;
    }
    user.ends_with(1, "account disable nobody", "there is no account")?;
    user.ends_with(1, "admin set nobody --new-password", "there is no administrator").map(drop)
}

fn changes_wait_for_an_approval(reader: &User, ada: &User, bob: &User) -> Result<()> {
    // A refused `add` leaves no request behind.
    ada.ends_with(1, "site add bank sftp://127.0.0.1:1 user=acme", "already exists")?;
    let changes = [
        ("site add shop sftp://127.0.0.1:1 user=acme", "site show shop"),
        ("site set shop timeout=9s", "site show shop"),
        ("site remove shop", "site list"),
        ("route add ann --step checksum", "route show ann"),
        ("account disable ann", "account show ann"),
    ];
    for (index, (line, show)) in changes.into_iter().enumerate() {
        let request = index + 1;
        let state = || reader.run(show).ok();
        let before = state();
        ada.ends_with(4, line, &format!("request {request}"))?;
        assert_eq!(state(), before, "{line}");
        bob.ends_with(0, &format!("approval approve {request} --yes"), "the change was made")?;
        assert_ne!(state(), before, "{line}");
    }
    Ok(())
}
