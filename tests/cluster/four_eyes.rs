//! Four eyes on real nodes: the command line, a lost node, the cluster's own work, and the emergency way in.

use std::process::Output;

use anyhow::{Result, ensure};
use flotilla_api::SecretView;
use flotilla_local_cluster::wait_until;

use crate::common::{ADA, ADAS_PASSWORD, DEADLINE, Scene, flotilla};
use crate::secret::secret_when;

fn text(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

#[track_caller]
fn ends_with(code: i32, wanted: &str, output: Result<Output>) {
    let output = output.expect("the program starts");
    assert!(
        output.status.code() == Some(code) && text(&output).contains(wanted),
        "{}: {}",
        output.status,
        text(&output)
    );
}

#[tokio::test]
async fn the_command_line_waits_for_approvals_except_in_an_emergency() -> Result<()> {
    let mut scene = Scene::with_administrator(3, "administrator").await?;
    let add = ["admin", "add", "bob", "--role", "administrator", "--password-stdin"];
    scene.cluster.command_with_input(0, &add, &format!("{ADAS_PASSWORD}\n")).await?;
    scene.cluster.command(0, &["approvals", "enable"]).await?;
    scene.converged().await?;
    let password = tempfile::NamedTempFile::new()?;
    std::fs::write(password.path(), ADAS_PASSWORD)?;
    let password = password.path().display().to_string();
    let places: Vec<_> = scene
        .cluster
        .nodes
        .iter()
        .map(|node| (node.admin_url(), node.authority_file().display().to_string()))
        .collect();
    let run = |user: &str, index: usize, arguments: &[&str]| {
        let (url, ca) = &places[index];
        flotilla(&[arguments, &["--url", url, "--ca", ca, "--user", user, "--password-file", &password]].concat())
    };
    let config = scene.cluster.nodes[1].config_file().display().to_string();
    let on_host = |arguments: &[&str]| flotilla(&[arguments, &["--config", &config]].concat());

    // The rotation reseals the host keys and finishes by itself.
    ends_with(4, "request 1", run(ADA, 0, &["taeh", "rotate"]));
    ends_with(0, "can now repeat", run("bob", 1, &["approvals", "approve", "1", "--yes"]));
    ends_with(0, "the data keys do not change", run(ADA, 2, &["taeh", "rotate"]));
    let is_finished = |view: &SecretView| view.rotation.as_ref().is_some_and(|row| row.finished_at.is_some());
    secret_when(&scene, 0, "the rotation is finished", is_finished).await?;

    ends_with(
        4,
        "after the approval: account alice with password",
        run(ADA, 0, &["account", "add", "alice", "--request-reason", "CHG 7"]),
    );
    scene.cluster.nodes[0].kill()?;
    for index in [1, 2] {
        wait_until("the others have a primary", DEADLINE, async || {
            Ok((scene.primary_as_seen_by(index).await? != 0).then_some(()))
        })
        .await?;
    }
    ends_with(1, "another administrator must approve", run(ADA, 1, &["approvals", "approve", "2", "--yes"]));
    let shown = "reason:     CHG 7\naffects:    1 partner: alice\n\nAdds the partner alice.\n  Password is set.";
    ends_with(2, shown, run("bob", 2, &["approvals", "approve", "2"]));
    ends_with(1, "", on_host(&["account", "show", "alice"]));
    ends_with(0, "the change was made", run("bob", 2, &["approvals", "approve", "2", "--yes"]));
    ends_with(0, "alice", run("bob", 2, &["account", "show", "alice"]));
    ends_with(0, "ada (request 2 approved by bob)", on_host(&["audit", "list", "--wide"]));

    ends_with(4, "request 3", on_host(&["approvals", "disable"]));
    ends_with(4, r#""awaits_approval": true"#, on_host(&["account", "add", "bea", "--json"]));
    ends_with(2, "--emergency", run(ADA, 1, &["approvals", "disable", "--emergency", "INC 7"]));
    ends_with(0, "four eyes is off", on_host(&["approvals", "disable", "--emergency", "INC 7"]));
    ends_with(0, "four-eyes.emergency", on_host(&["audit", "list", "--json"]));
    ends_with(0, "local (EMERGENCY (INC 7)", on_host(&["audit", "list", "--wide"]));
    ensure!(text(&on_host(&["doctor", "--node", "2", "--json"])?).contains("EMERGENCY (INC 7)"));
    wait_until("the server log names the emergency", DEADLINE, async || {
        Ok(std::fs::read_to_string(scene.cluster.nodes[1].log_file())?.contains("EMERGENCY (INC 7)").then_some(()))
    })
    .await
}
