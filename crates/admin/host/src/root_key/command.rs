//! Runs the program that prints a root key. It inherits the environment, where cloud tools look for their credentials.

use std::io;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::AsyncReadExt;
use tokio::process::{Child, ChildStderr, Command};
use tokio::time::timeout;
use zeroize::Zeroizing;

use super::key_file::BYTES_MAX;
use super::node_user::NodeUser;
use super::{RootKeyError, wait_for};

/// How much of the program's standard error appears in a message.
const COMPLAINT_BYTES_MAX: u64 = 500;
/// A child of the program may keep standard error open after the program has ended.
const COMPLAINT_PATIENCE: Duration = Duration::from_secs(1);

/// The program's standard output, if it succeeds within `patience`.
pub(super) fn output(
    program: &Path,
    arguments: &[String],
    user: NodeUser,
    patience: Duration,
) -> Result<Zeroizing<Vec<u8>>, RootKeyError> {
    let mut command = Command::new(program);
    command.args(arguments).current_dir("/").env_remove("NOTIFY_SOCKET").process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    if let Some((user, group)) = user.0 {
        command.uid(user).gid(group);
    }
    let output = wait_for(run(command, patience)).unwrap_or_else(|error| Err(unstarted(&error)));
    output.map_err(|error| RootKeyError::Command { program: program.to_owned(), reason: error.to_string() })
}

fn unstarted(error: &io::Error) -> anyhow::Error {
    anyhow!("cannot be started: {error}")
}

async fn run(mut command: Command, patience: Duration) -> Result<Zeroizing<Vec<u8>>> {
    let mut child = command.spawn().map_err(|error| unstarted(&error))?;
    let complaint = tokio::spawn(complaint(child.stderr.take()));
    let reason = match timeout(patience, finish(&mut child)).await {
        Ok(Ok(output)) => return Ok(output),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("did not finish within {patience:?}"),
    };
    // The child has an id only until it has been waited for, so the group is still its own.
    if let Some(group) = child.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
        // The program may have ended in the meantime.
        let _ = kill_process_group(group, Signal::KILL);
        let _ = timeout(COMPLAINT_PATIENCE, child.wait()).await;
    }
    match timeout(COMPLAINT_PATIENCE, complaint).await {
        Ok(Ok(text)) if !text.is_empty() => bail!("{reason}: {text}"),
        _ => bail!(reason),
    }
}

async fn finish(child: &mut Child) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut output = Zeroizing::new(Vec::with_capacity(2 * BYTES_MAX));
    if let Some(stdout) = child.stdout.take() {
        stdout.take(BYTES_MAX as u64 + 1).read_to_end(&mut output).await?;
    }
    if output.len() > BYTES_MAX {
        return Err(io::Error::other(format!("printed more than {BYTES_MAX} bytes")));
    }
    let status = child.wait().await?;
    if status.success() { Ok(output) } else { Err(io::Error::other(format!("failed ({status})"))) }
}

/// The beginning of standard error, on one line. The rest is discarded, so that the program never waits for a full pipe.
async fn complaint(stderr: Option<ChildStderr>) -> String {
    let mut bytes = Vec::new();
    if let Some(mut stderr) = stderr
        && (&mut stderr).take(COMPLAINT_BYTES_MAX).read_to_end(&mut bytes).await.is_ok()
    {
        // A failed read ends the text like the end of the pipe.
        let _ = tokio::io::copy(&mut stderr, &mut tokio::io::sink()).await;
    }
    String::from_utf8_lossy(&bytes).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, patience_s: u64) -> Result<Vec<u8>, String> {
        let arguments = ["-c", script, "sh", "$HOME; *"].map(str::to_owned);
        let output = output(Path::new("/bin/sh"), &arguments, NodeUser::THIS, Duration::from_secs(patience_s));
        output.map(|bytes| bytes.to_vec()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_command_is_limited_in_time_and_output() {
        assert_eq!(shell("head -c 1000000 /dev/zero >&2; printf %s \"$1\"", 60).unwrap(), b"$HOME; *");
        for (script, patience_s, expected) in [
            ("echo key; echo 'no token' >&2; exit 3", 60, "failed (exit status: 3): no token"),
            ("yes", 60, "printed more than 8192 bytes"),
            ("sleep 600", 1, "did not finish within 1s"),
        ] {
            let error = shell(script, patience_s).unwrap_err();
            assert!(error.contains(expected), "{script}: {error}");
        }
    }
}
