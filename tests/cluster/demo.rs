//! The demo in everyday use: interrupted early, started with options that contradict its folder, or on ports that are in use.

mod tour;

use std::io::Read;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use anyhow::{Context, Result};
use flotilla_local_cluster::{Layout, NodePorts, free_base_port, wait_until};
use pty_process::Size;
use pty_process::blocking::{Pty, open};
use rustix::process::{Pid, Signal, kill_process};

use crate::common::{DEADLINE, binary};

fn demo(dir: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command.args(["demo", "--dir"]).arg(dir).args(arguments).stdin(Stdio::null());
    command
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn listens(port: u16) -> bool {
    TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok()
}

fn interrupt(child: &Child) -> Result<()> {
    let id = Pid::from_raw(i32::try_from(child.id())?).context("no process id")?;
    Ok(kill_process(id, Signal::INT)?)
}

async fn wait_for(mut child: Child) -> Result<Output> {
    wait_until("the demo exits", DEADLINE, async || Ok(child.try_wait()?)).await?;
    Ok(child.wait_with_output()?)
}

#[tokio::test]
async fn ctrl_c_during_setup_leaves_no_process_running() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let base_port = free_base_port(3)?;
    let mut command = demo(dir.path(), &["--base-port", &base_port.to_string()]);
    let child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
    let ports = NodePorts::of(base_port, 1);
    wait_until("the first node listens", DEADLINE, async || Ok(listens(ports.admin).then_some(()))).await?;
    interrupt(&child)?;
    let ended = wait_for(child).await?;
    assert_eq!(ended.status.code(), Some(1), "{}", stderr(&ended));
    assert!(stderr(&ended).contains("interrupted"), "{}", stderr(&ended));
    assert!((1..=3).all(|number| NodePorts::of(base_port, number).first_busy().is_none()), "a node still runs");
    Ok(())
}

/// Reads from the terminal until this text appears, and returns the terminal.
fn read_up_to(mut pty: Pty, text: &str) -> Result<Pty> {
    let mut seen = Vec::new();
    let mut buffer = [0; 4096];
    while !String::from_utf8_lossy(&seen).contains(text) {
        let count = pty.read(&mut buffer).with_context(|| String::from_utf8_lossy(&seen).into_owned())?;
        seen.extend(&buffer[..count]);
    }
    Ok(pty)
}

#[tokio::test]
async fn closing_the_terminal_leaves_no_process_running() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let base_port = free_base_port(1)?;
    let (pty, pts) = open()?;
    pty.resize(Size::new(40, 120))?;
    // The tests themselves may run under nohup, which makes them ignore the signal.
    let command = pty_process::blocking::Command::new("env").arg("--default-signal=HUP").arg(binary());
    let command = command
        .args(["demo", "--no-bank", "--nodes", "1", "--base-port", &base_port.to_string(), "--dir"])
        .arg(dir.path());
    let mut child = command.spawn(pts)?;
    let (sender, receiver) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || sender.send(read_up_to(pty, "press Ctrl-C")));
    let pty = tokio::time::timeout(DEADLINE, receiver).await.context("the demo does not run")???;
    drop(pty);
    let status = wait_until("the demo exits", DEADLINE, async || Ok(child.try_wait()?)).await?;
    assert_eq!(status.code(), Some(0), "{status}");
    assert!(!dir.path().join("bank").exists(), "a later start would overwrite the settings");
    assert!(NodePorts::of(base_port, 1).first_busy().is_none(), "the node still runs");
    Ok(())
}

#[tokio::test]
async fn the_demo_resumes_with_its_saved_settings_and_stops_on_ctrl_c() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let base_port = free_base_port(1)?;
    let port = base_port.to_string();
    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, NodePorts::of(base_port, 1).transfer))?;
    let refused = demo(dir.path(), &["--once", "--nodes", "1", "--base-port", &port]).output()?;
    assert!(stderr(&refused).contains("is in use"), "{}", stderr(&refused));
    drop(taken);

    let made = demo(dir.path(), &["--once", "--nodes", "1", "--base-port", &port]).output()?;
    assert!(made.status.success(), "{}", stderr(&made));
    let notices = String::from_utf8_lossy(&made.stdout).matches("This is a development build").count();
    assert_eq!(notices, usize::from(cfg!(debug_assertions)));
    for (arguments, said) in [
        (["--nodes", "3"], "has 1 nodes"),
        (["--base-port", "40000"], "has base port"),
        (["--zones", "--once"], "has no zones"),
    ] {
        let refused = demo(dir.path(), &arguments).output()?;
        assert!(!refused.status.success() && stderr(&refused).contains(said), "{}", stderr(&refused));
    }

    // Simulate an interruption before the demo had saved its partner.
    std::fs::remove_file(dir.path().join("partner.json"))?;
    let printed = dir.path().join("printed");
    let _tour_port = TcpListener::bind((Ipv4Addr::LOCALHOST, base_port))?;
    let child = demo(dir.path(), &[]).stdout(std::fs::File::create(&printed)?).stderr(Stdio::piped()).spawn()?;
    wait_until("it stays in the foreground", DEADLINE, async || {
        Ok(std::fs::read_to_string(&printed)?.contains("press Ctrl-C").then_some(()))
    })
    .await?;
    interrupt(&child)?;
    let ended = wait_for(child).await?;
    assert!(ended.status.success(), "{}", stderr(&ended));
    assert!(stderr(&ended).contains(&format!("127.0.0.1:{base_port} is in use")), "{}", stderr(&ended));
    assert!(NodePorts::of(base_port, 1).first_busy().is_none(), "the node still runs");

    let file = dir.path().join("cluster.json");
    let layout = Layout::load(dir.path())?.context("no layout")?;
    Layout { nodes: 3, ..layout }.save(dir.path())?;
    let refused = demo(dir.path(), &["--once"]).output()?;
    assert!(stderr(&refused).contains("does not describe"), "{}", stderr(&refused));
    std::fs::write(file, "{")?;
    let refused = demo(dir.path(), &["--once"]).output()?;
    assert!(stderr(&refused).contains("is damaged"), "{}", stderr(&refused));
    Ok(())
}
