//! The CLI itself: completion, man pages, failures in JSON, and the commands that no other test calls.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use serde_json::Value;

use crate::common::{DEADLINE, Scene, binary, flotilla};

fn text_of(output: std::process::Output) -> Result<String> {
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// The completions that bash offers at the `^` in `arguments`.
fn completed_by_bash(arguments: &str) -> Result<Vec<String>> {
    // The third argument is the text that bash would replace, which begins after a space, `=` or `:`.
    const PROGRAM: &str = r#"source <("$1" completions bash); complete -p flotilla >/dev/null || exit
        COMP_LINE=$2$4; COMP_POINT=${#2}; _flotilla "$1" "$3"; for each in "${COMPREPLY[@]}"; do echo "$each"; done"#;
    let line = format!("flotilla {arguments}");
    let (before, after) = line.split_once('^').context("no cursor")?;
    let replaced = before.rsplit([' ', '=', ':']).next().unwrap_or_default();
    let mut bash = Command::new("bash");
    let output = bash.args(["--norc", "-c", PROGRAM, "bash"]).arg(binary()).args([before, replaced, after]).output()?;
    ensure!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
    let mut found: Vec<String> = text_of(output)?.lines().map(str::to_owned).collect();
    found.sort();
    Ok(found)
}

#[test]
fn bash_completes_commands_and_options() -> Result<()> {
    assert_eq!(completed_by_bash("qu^")?, ["quarantine", "queue"]);
    assert_eq!(completed_by_bash("queues res^")?, ["resolve", "resume"]);
    assert_eq!(completed_by_bash("account add --con^")?, ["--config", "--contact"]);
    assert_eq!(completed_by_bash("admin add --role=op^")?, ["operator"]);
    assert_eq!(completed_by_bash("transfer list --state out^")?, ["outcome-unknown"]);
    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("a $(b)*.toml"), "")?;
    let folder = dir.path().display();
    assert_eq!(completed_by_bash(&format!("apply {folder}/a^"))?, [format!(r"{folder}/a\ \$\(b\)\*.toml")]);
    Ok(())
}

#[test]
fn completion_gives_up_silently_if_the_node_does_not_respond() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let silent = std::net::TcpListener::bind("127.0.0.1:0")?;
    let ca = dir.path().join("ca.pem");
    let token = tempfile::NamedTempFile::new()?;
    std::fs::write(&ca, authority_pem()?)?;
    std::fs::write(&token, "token")?;
    let address = silent.local_addr()?;
    let ca = ca.display();
    let token = token.path().display();
    let line = format!("account show --url https://{address} --ca {ca} --token-file {token} ^");
    silent.set_nonblocking(true)?;
    // On a busy machine, the time may be over before the program has connected.
    for _ in 0..5 {
        assert!(completed_by_bash(&line)?.is_empty());
        if silent.accept().is_ok() {
            return Ok(());
        }
    }
    anyhow::bail!("the program has not asked the node")
}

fn authority_pem() -> Result<String> {
    let mut parameters = rcgen::CertificateParams::default();
    parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    parameters.key_usages = vec![rcgen::KeyUsagePurpose::KeyCertSign];
    Ok(parameters.self_signed(&rcgen::KeyPair::generate()?)?.pem())
}

/// Part of a test with a cluster that has the account `alice`.
async fn bash_completes_names(scene: &Scene) -> Result<()> {
    let site = ["site", "add", "bank", "--server", "sftp://127.0.0.1:1/in", "user=acme", "--secret-stdin"];
    scene.cluster.command_with_input(0, &site, "a password\n").await?;
    scene.cluster.command(0, &["route", "add", "alice", "orders", "--step", "checksum"]).await?;
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    for (line, name) in [
        (format!("account show -c {config} ^"), "alice"),
        (format!("transfers list --account=al^ --config {config}"), "alice"),
        (format!("site test --config={config} b^"), "bank"),
        (format!("route show -c {config} alice ^"), "orders"),
    ] {
        // On a busy machine, one attempt may exceed the time limit of completion.
        wait_until(&line, DEADLINE, async || Ok((completed_by_bash(&line)? == [name]).then_some(()))).await?;
    }
    Ok(())
}

/// The document in the last line of standard error.
fn failure_of(arguments: &[&str]) -> Result<Value> {
    let output = flotilla(arguments)?;
    assert!(output.stdout.is_empty(), "a script could take this for a result");
    let error = String::from_utf8(output.stderr)?;
    let document: Value = serde_json::from_str(error.lines().last().context("no error")?)?;
    assert_eq!(document["error"]["exit_code"].as_i64(), output.status.code().map(i64::from));
    Ok(document["error"].clone())
}

#[test]
fn with_json_every_failure_gives_one_document() -> Result<()> {
    for (arguments, part) in [
        (&["acount", "list", "--json"][..], "did you mean 'flotilla account list'?"),
        (&["--json", "account", "show"], "<NAME>"),
        (&["account", "list", "--colour", "--json"], "--colour"),
        (&["status", "--json", "--config", "/nonexistent/flotilla.toml"], "/nonexistent"),
    ] {
        let failure = failure_of(arguments)?;
        assert!(failure["code"] == "usage" && failure["message"].to_string().contains(part), "{failure}");
    }
    assert!(failure_of(&["acount", "--", "--json"]).is_err(), "after --, the word is a value");
    Ok(())
}

#[test]
fn completion_scripts_exist_only_for_supported_shells() -> Result<()> {
    for (shell, part) in [
        ("zsh", "#compdef flotilla"),
        ("fish", "--command flotilla"),
        ("elvish", "edit:completion"),
        ("powershell", "Register-ArgumentCompleter"),
    ] {
        let script = text_of(flotilla(&["completions", shell])?)?;
        assert!(script.contains(part) && script.contains("_FLOTILLA_COMPLETE"), "{shell}");
    }
    assert_eq!(flotilla(&["completions", "tcsh"])?.status.code(), Some(2));
    Ok(())
}

#[test]
fn each_command_has_a_man_page_that_groff_renders_without_warnings() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let out = dir.path().join("man1");
    let made = text_of(flotilla(&["--json", "man", "--out", &out.display().to_string()])?)?;
    let made: Value = serde_json::from_str(&made)?;
    let pages: Vec<&str> = made["pages"].as_array().context("no list")?.iter().filter_map(Value::as_str).collect();
    assert!(pages.len() > 90, "{pages:?}");
    for name in ["flotilla.1", "flotilla-queue.1", "flotilla-queue-retry.1", "flotilla-admin-second-factor-enrol.1"] {
        assert!(out.join(name).exists(), "{name} is missing in {pages:?}");
    }
    assert!(std::fs::read_to_string(out.join("flotilla-connection.1"))?.contains("emergency"));
    // Each warning names its page.
    let set = Command::new("groff").args(["-man", "-Tutf8", "-ww", "-z"]).args(&pages).output();
    let set = set.context("groff (Debian: groff-base) is needed")?;
    let complaints = String::from_utf8_lossy(&set.stderr).into_owned();
    assert!(set.status.success() && complaints.is_empty(), "{complaints}");
    let set =
        Command::new("groff").args(["-man", "-Tutf8", "-P-cbou"]).arg(out.join("flotilla-sync-verify.1")).output()?;
    let text = text_of(set)?;
    for part in ["flotilla-sync-verify(1)", "EXIT STATUS", "returned no digest", "flotilla-connection(1)", "EXAMPLES"] {
        assert!(text.contains(part), "{part} is missing in:\n{text}");
    }
    Ok(())
}

#[test]
fn help_lists_the_exit_codes() -> Result<()> {
    let help = text_of(flotilla(&["--help"])?)?;
    for code in ["0 ", "1 ", "2 ", "3 ", "70", "71"] {
        assert!(help.lines().any(|line| line.starts_with(&format!("  {code}  "))), "{code} is missing in:\n{help}");
    }
    Ok(())
}

#[tokio::test]
async fn rest_resources_can_be_queried_from_the_cli() -> Result<()> {
    let scene = Scene::start(1).await?;
    scene.partner("alice", &[]).await?;
    let command = async |arguments: &[&str]| scene.cluster.command(0, arguments).await;
    let alice = command(&["account", "show", "alice"]).await?;
    assert!(alice["name"] == "alice" && alice["is_enabled"] == true, "{alice}");
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    let refusal = failure_of(&["account", "show", "nobody", "--json", "--config", &config])?;
    assert_eq!(refusal["code"], "not-found", "{refusal}");
    command(&["queue", "pause", "alice"]).await?;
    let lane = command(&["queue", "lane", "alice"]).await?;
    assert!(lane["is_paused"] == true && lane["weight"] == 1, "{lane}");
    command(&["admin", "add", "ada", "--role", "operator"]).await?;
    command(&["admin", "role", "ada", "auditor"]).await?;
    assert_eq!(command(&["admin", "show", "ada"]).await?["role"], "auditor");
    assert!(command(&["admin", "role", "nobody", "auditor"]).await.is_err(), "nobody is made by the way");
    let own = command(&["ca", "show"]).await?;
    let fingerprint = own["fingerprint"].as_str().context("no fingerprint")?;
    assert_eq!(command(&["ca", "show", fingerprint]).await?, own);
    assert_eq!(command(&["cert", "requests"]).await?, Value::Array(Vec::new()));
    command(&["cert", "csr", "--alias", "company"]).await?;
    assert_eq!(command(&["cert", "requests"]).await?[0]["alias"], "company");
    let measured = command(&["metrics", "flotilla_ready"]).await?;
    assert_eq!(measured["items"][0]["value"], 1.0, "{measured}");
    let plain = text_of(flotilla(&["metrics", "--config", &config])?)?;
    assert!(plain.starts_with("# HELP") && plain.trim_end().ends_with("# EOF"), "{plain}");
    for arguments in
        [&["ca", "show"][..], &["cert", "requests"], &["queue", "lane", "alice"], &["account", "show", "alice"]]
    {
        text_of(flotilla(&[arguments, &["--config", &config]].concat())?)?;
    }
    bash_completes_names(&scene).await
}

#[tokio::test]
async fn only_cluster_wide_queries_fall_back_to_other_nodes_when_a_node_is_down() -> Result<()> {
    let mut scene = Scene::start(2).await?;
    let file = scene.cluster.nodes[1].config_file().display().to_string();
    let known = scene.cluster.nodes[1].dir.join("addresses.json");
    let url = scene.cluster.nodes[0].admin_url();
    wait_until("the node has saved the other's address", DEADLINE, async || {
        Ok(std::fs::read_to_string(&known)?.contains(&url).then_some(()))
    })
    .await?;
    scene.cluster.nodes[1].kill()?;
    let list = flotilla(&["--json", "servers", "list", "--config", &file])?;
    let remark = String::from_utf8_lossy(&list.stderr).into_owned();
    assert!(remark.contains(&format!("this response is from {url}")), "{remark}");
    assert!(text_of(list)?.contains("\"node\": 2"));
    for about_this_node in [&["metrics"][..], &["cert", "csr", "--alias", "company"], &["status", "--wait", "1"]] {
        let refused = flotilla(&[about_this_node, &["--config", &file]].concat())?;
        assert!(!refused.status.success(), "{about_this_node:?}");
    }
    Ok(())
}
