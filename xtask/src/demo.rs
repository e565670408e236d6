//! Runs the demo as a user would, with a fresh folder, three processes and a real upload. It must exit on its own and report success.

use std::io::Read;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::build::built;
use crate::step::describe;

/// Three debug processes start and finish in seconds. This allows much more time for a busy machine.
const DEADLINE: Duration = Duration::from_secs(300);
/// Time for the demo to exit after a signal. It stops its nodes one by one, and gives each half a minute.
const GRACE: Duration = Duration::from_secs(120);
const NODES: usize = 3;

/// Requires the programs built by `build::build`.
pub(crate) fn check() -> Result<()> {
    let folder = std::env::temp_dir().join(format!("flotilla-demo-check-{}", std::process::id()));
    let folder_text = folder.to_str().context("the temporary folder's name is not UTF-8")?;
    let mut command = Command::new(built("flotilla")?);
    command.args(["demo", "--once", "--json", "--dir", folder_text]);
    println!("\n==> demo: {}", describe(&command));
    let started = Instant::now();
    let report = output_within(&mut command, DEADLINE).and_then(|output| check_report(&output)).with_context(|| {
        format!("the demo failed; its folder is {folder_text}\nrepeat it with: {}", describe(&command))
    });
    report?;
    std::fs::remove_dir_all(&folder).with_context(|| format!("cannot remove {folder_text}"))?;
    println!("==> demo: passed in {:.1} s", started.elapsed().as_secs_f64());
    Ok(())
}

/// Returns the standard output of a command that must succeed before the deadline. A command that times out is stopped.
fn output_within(command: &mut Command, deadline: Duration) -> Result<String> {
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
    let mut stdout = child.stdout.take().context("standard output was not captured")?;
    let (sender, receiver) = mpsc::channel();
    // The thread ends when the pipe closes, that is, when the child and its own children have exited.
    std::thread::spawn(move || {
        let mut text = String::new();
        let read = stdout.read_to_string(&mut text).map(|_| text);
        // The receiver is gone after the deadline.
        let _ = sender.send(read);
    });
    let Ok(text) = receiver.recv_timeout(deadline) else {
        end(&mut child, &receiver, GRACE)?;
        bail!("the command did not finish within {} s", deadline.as_secs());
    };
    let status = child.wait()?;
    ensure!(status.success(), "the command exited with {status}");
    Ok(text?)
}

/// Lets the child stop its own children first, because killing the demo outright would leave its nodes running. `ended` signals the end of
/// its output.
fn end<T>(child: &mut Child, ended: &Receiver<T>, grace: Duration) -> Result<ExitStatus> {
    let id = Pid::from_raw(i32::try_from(child.id())?).context("the process id is invalid")?;
    kill_process(id, Signal::TERM)?;
    if let Err(RecvTimeoutError::Timeout) = ended.recv_timeout(grace) {
        child.kill()?;
    }
    Ok(child.wait()?)
}

fn check_report(output: &str) -> Result<()> {
    let report: Value =
        serde_json::from_str(output).with_context(|| format!("the output is not a single JSON document: {output}"))?;
    let nodes = report.get("nodes").and_then(Value::as_array).context("the report lists no nodes")?;
    ensure!(nodes.len() == NODES, "the report lists {} nodes instead of {NODES}", nodes.len());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn a_command_must_succeed_within_its_deadline() {
        let second = Duration::from_secs(20);
        assert_eq!(output_within(&mut shell("echo done"), second).unwrap(), "done\n");
        assert!(output_within(&mut shell("echo done; exit 3"), second).is_err());
        let error = output_within(&mut shell("exec sleep 60"), Duration::from_millis(50)).unwrap_err();
        assert!(error.to_string().contains("did not finish"), "{error}");
    }

    #[test]
    fn a_timed_out_command_is_asked_to_stop_before_it_is_killed() {
        use std::os::unix::process::ExitStatusExt;
        for (on_signal, grace, code, signal) in
            [("exit 7", Duration::from_secs(20), Some(7), None), ("", Duration::from_millis(50), None, Some(9))]
        {
            let mut command = shell(&format!("trap '{on_signal}' TERM; echo; while :; do sleep 0.01; done"));
            let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
            let mut stdout = child.stdout.take().unwrap();
            // Once the command has printed its first line, its signal handler is installed.
            stdout.read_exact(&mut [0]).unwrap();
            let (sender, receiver) = mpsc::channel();
            std::thread::spawn(move || sender.send(stdout.read_to_end(&mut Vec::new())));
            let status = end(&mut child, &receiver, grace).unwrap();
            assert_eq!((status.code(), status.signal()), (code, signal), "{on_signal:?}");
        }
    }

    #[test]
    fn the_report_must_list_three_nodes() {
        assert!(check_report(r#"{"nodes": [{}, {}, {}]}"#).is_ok());
        for bad in ["", "nodes", r#"{"nodes": [{}]}"#, "{}", r#"{"nodes": [{}, {}, {}]} and more"#] {
            assert!(check_report(bad).is_err(), "{bad}");
        }
    }
}
