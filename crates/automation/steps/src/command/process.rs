//! Runs a program in its own process group: feeds its input, waits for it, and kills everything that it started.

use std::fmt::Display;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use bytes::Bytes;
use flotilla_actors::ports::Fence;
use flotilla_model::FailureText;
use futures::{Stream, StreamExt};
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, ChildStdin, Command};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use super::group::ProcessGroup;
use super::guard::{GuardedProgram, Limit};
use super::latch::InputLatch;
use super::tail::Tail;
use crate::cpu::NICENESS;

/// How long output is read after the program exits. A process that has left the group may keep the pipe open forever.
const OUTPUT_TIMEOUT: Duration = Duration::from_millis(500);
/// How long to wait for a killed process to exit. Only a process that hangs in the kernel takes longer, and it is then reaped elsewhere.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// A program to run, with its arguments, environment and time limits.
pub(super) struct Invocation<'a> {
    pub(super) program: &'a Path,
    pub(super) arguments: &'a [String],
    pub(super) directory: &'a Path,
    /// The complete environment. Nothing is inherited from the node.
    pub(super) environment: Vec<(&'static str, String)>,
    pub(super) timeout: Duration,
    /// `None` only in unit tests, whose executable cannot act as the guard.
    pub(super) limit: Option<Limit<'a>>,
}

/// How the program ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum End {
    Exited(i32),
    /// The program was killed by a signal that this node did not send.
    Signalled(i32),
    /// The program was killed because it exceeded its timeout.
    TimedOut,
    /// The program was killed because its input could not be delivered completely.
    InputFailed(String),
}

/// The result of running a program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Run {
    pub(super) end: End,
    pub(super) output: String,
    /// The number of processes that the program left running in its group. They were killed.
    pub(super) leaked: usize,
}

/// Runs the program to completion. Dropping the future kills the whole group. An error means that the program was not started.
pub(super) async fn run<E: Display>(
    invocation: &Invocation<'_>,
    input: impl Stream<Item = Result<Bytes, E>> + Unpin,
) -> io::Result<Run> {
    let (mut child, latch) = spawn(invocation)?;
    // Declared before `group`, so that it is closed after the kill. Otherwise the program could mistake partial input for complete input.
    let mut stdin = child.stdin.take();
    // Declared after `child`, so that it is dropped first. The runtime reaps the killed child.
    let group = ProcessGroup::led_by(child.id(), NICENESS);
    let guarded = invocation
        .limit
        .and_then(|limit| Some(limit.begin(child.id()?.cast_signed(), stdin.as_ref().map(AsFd::as_fd))));
    let tail = Tail::default();
    let mut readers = JoinSet::new();
    if let (Some(stdout), Some(stderr)) = (child.stdout.take(), child.stderr.take()) {
        readers.spawn(tail.clone().follow(stdout));
        readers.spawn(tail.clone().follow(stderr));
    }
    let running =
        guarded_while(guarded.as_ref(), feed_and_wait(&mut child, &mut stdin, &latch, input, guarded.as_ref()));
    let ended = tokio::select! {
        biased;
        ended = running => Some(ended),
        () = pass_running_time(invocation.timeout, invocation.limit.map(|limit| limit.fence)) => None,
    };
    let (end, leaked) = match ended {
        Some(Ok(status)) => {
            let leaked = match group.leader_has_ended() {
                Some(survivors) => tokio::task::spawn_blocking(|| survivors.kill()).await.unwrap_or(1),
                None => 0,
            };
            (end_of(status), leaked)
        }
        Some(Err(reason)) => (kill(child, group, End::InputFailed(reason.to_string())).await, 0),
        None => (kill(child, group, End::TimedOut).await, 0),
    };
    drop(guarded);
    // Readers that are still running after the timeout are aborted when the set is dropped.
    let _ = timeout(OUTPUT_TIMEOUT, async { while readers.join_next().await.is_some() {} }).await;
    Ok(Run { end, output: tail.text(), leaked })
}

/// Waits for `length`, without counting the time in which a closed fence suspends the program.
async fn pass_running_time(length: Duration, fence: Option<&Fence>) {
    let time_closed = || fence.map_or(Duration::ZERO, Fence::time_closed);
    let unsuspended_end = Instant::now() + length;
    let closed_before = time_closed();
    let end = || unsuspended_end + time_closed().saturating_sub(closed_before);
    while Instant::now() < end() {
        sleep_until(end()).await;
    }
}

/// Keeps the guard from stopping the program for as long as this node is allowed to run it.
async fn guarded_while<T>(guarded: Option<&GuardedProgram<'_>>, running: impl Future<Output = T>) -> T {
    let Some(guarded) = guarded else { return running.await };
    tokio::select! {
        biased;
        ended = running => ended,
        never = guarded.keep() => match never {},
    }
}

fn spawn(invocation: &Invocation<'_>) -> io::Result<(Child, InputLatch)> {
    let (reader, writer) = io::pipe()?;
    let stdin = ChildStdin::from_std(OwnedFd::from(writer).into())?;
    let mut command = Command::new(invocation.program);
    command
        .args(invocation.arguments)
        .current_dir(invocation.directory)
        .env_clear()
        .envs(invocation.environment.iter().map(|(name, value)| (name, value)))
        .stdin(reader)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true);
    let (latch, mut child) = InputLatch::around(stdin.as_fd(), || command.spawn())?;
    child.stdin = Some(stdin);
    Ok((child, latch))
}

/// Feeds input to the program until it exits. An error means that the input ended prematurely.
async fn feed_and_wait<E: Display>(
    child: &mut Child,
    stdin: &mut Option<ChildStdin>,
    latch: &InputLatch,
    input: impl Stream<Item = Result<Bytes, E>> + Unpin,
    guarded: Option<&GuardedProgram<'_>>,
) -> Result<ExitStatus, FailureText> {
    let feeding = feed(stdin, input);
    tokio::pin!(feeding);
    let mut is_fed = false;
    loop {
        tokio::select! {
            biased;
            status = child.wait() => return status.map_err(FailureText::of),
            fed = &mut feeding, if !is_fed => {
                fed?;
                latch.release().map_err(FailureText::of)?;
                is_fed = true;
                if let Some(guarded) = guarded {
                    guarded.end_input();
                }
            }
        }
    }
}

/// Closes `stdin` after the last byte, but leaves it open if the input is interrupted.
async fn feed<E: Display>(
    stdin: &mut Option<ChildStdin>,
    mut input: impl Stream<Item = Result<Bytes, E>> + Unpin,
) -> Result<(), FailureText> {
    let Some(pipe) = stdin else { return Ok(()) };
    while let Some(chunk) = input.next().await {
        let chunk = chunk.map_err(FailureText::of)?;
        // A program does not have to read its input.
        if pipe.write_all(&chunk).await.is_err() {
            break;
        }
    }
    *stdin = None;
    Ok(())
}

async fn kill(mut child: Child, group: ProcessGroup, end: End) -> End {
    group.kill();
    let Ok(Ok(status)) = timeout(KILL_TIMEOUT, child.wait()).await else { return end };
    // All processes in the group have been killed.
    let _ = group.leader_has_ended();
    match (end_of(status), &end) {
        // Exit code 0 is not a success here: the program did not get its whole input.
        (End::Exited(0), End::InputFailed(_)) => end,
        // The program exited by itself just before the kill.
        (exited @ End::Exited(_), _) => exited,
        (End::Signalled(_) | End::TimedOut | End::InputFailed(_), _) => end,
    }
}

fn end_of(status: ExitStatus) -> End {
    status.code().map_or_else(|| End::Signalled(status.signal().unwrap_or_default()), End::Exited)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures::stream;

    use super::*;

    fn shell<'a>(arguments: &'a [String], timeout: Duration) -> Invocation<'a> {
        let environment = vec![("PATH", "/usr/bin:/bin".to_owned()), ("FLOTILLA_EVENT", "7".to_owned())];
        let program = Path::new("/bin/sh");
        let directory = Path::new("/");
        Invocation { program, arguments, directory, environment, timeout, limit: None }
    }

    const LONG: Duration = Duration::from_secs(30);

    async fn run_script(script: &str, input: &'static str, timeout: Duration) -> Run {
        let arguments = ["-c", script].map(str::to_owned);
        run(&shell(&arguments, timeout), stream::iter([Ok::<_, String>(Bytes::from(input))])).await.unwrap()
    }

    fn exited(code: i32, output: &str) -> Run {
        Run { end: End::Exited(code), output: output.to_owned(), leaked: 0 }
    }

    #[tokio::test]
    async fn a_program_gets_only_its_input_and_the_given_environment() {
        let run = run_script("cat; echo \" event $FLOTILLA_EVENT, home $HOME\"; pwd", "contents", LONG).await;
        assert_eq!(run, exited(0, "contents event 7, home /"));
        assert_eq!(run_script("cat >&2", "an error", LONG).await, exited(0, "an error"));
    }

    #[tokio::test]
    async fn exit_codes_and_signals_are_distinguished() {
        assert_eq!(run_script("echo no; exit 75", "", LONG).await, exited(75, "no"));
        assert_eq!(run_script("kill -ABRT $$", "", LONG).await.end, End::Signalled(6));
    }

    #[tokio::test]
    async fn unread_input_and_excess_output_do_not_block_a_run() {
        let input: &'static str = Box::leak("x".repeat(1 << 20).into_boxed_str());
        assert_eq!(run_script("exit 3", input, LONG).await, exited(3, ""));
        let run = run_script("yes | head -c 1000000; echo; echo end", "", LONG).await;
        assert!(run.end == End::Exited(0) && run.output.ends_with("y y end"), "{run:?}");
    }

    #[tokio::test]
    async fn a_timeout_kills_the_program_and_its_children() {
        let dir = tempfile::tempdir().unwrap();
        let started = dir.path().join("started");
        let script = format!("echo $$; sleep 600 & : > {}; sleep 600", started.display());
        let running = tokio::spawn(async move { run_script(&script, "", LONG).await });
        while !started.exists() && !running.is_finished() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        tokio::time::pause();
        tokio::time::advance(LONG).await;
        tokio::time::resume();
        let run = timeout(LONG, running).await.unwrap().unwrap();
        assert_eq!(run.end, End::TimedOut);
        assert_gone(run.output.parse().unwrap()).await;
    }

    #[tokio::test]
    async fn suspended_time_does_not_count_towards_the_timeout() {
        let fence = Fence::new(std::sync::Arc::new(flotilla_actors::ports::SystemClock::default()));
        let mut passing = std::pin::pin!(pass_running_time(Duration::from_millis(200), Some(&fence)));
        assert!(timeout(Duration::from_millis(400), &mut passing).await.is_err());
        fence.close_at(u64::MAX);
        timeout(LONG, passing).await.unwrap();
    }

    /// Makes an input slow to drop, as a source on another node may be. If the program's pipe were closed before the kill, the program
    /// would have this time to act on partial input.
    struct Slow(mpsc::Receiver<()>);

    impl Drop for Slow {
        fn drop(&mut self) {
            let _ = self.0.recv_timeout(Duration::from_millis(300));
        }
    }

    #[tokio::test]
    async fn partial_input_is_never_mistaken_for_complete_input() {
        for (rest, timeout, expected) in [
            (stream::iter([Err("gone".to_owned())]).boxed(), LONG, End::InputFailed("gone".to_owned())),
            (stream::pending().boxed(), Duration::from_millis(500), End::TimedOut),
        ] {
            let dir = tempfile::tempdir().unwrap();
            let script = format!("cat > {0}/new && mv {0}/new {0}/whole", dir.path().display());
            let (_open, receiver) = mpsc::channel();
            let slow = Slow(receiver);
            let input = stream::iter([Ok(Bytes::from("half"))]).chain(rest).inspect(move |_| _ = &slow);
            let run = run(&shell(&["-c".to_owned(), script], timeout), input).await.unwrap();
            assert_eq!(run.end, expected);
            assert!(!dir.path().join("whole").exists(), "{expected:?}");
        }
    }

    #[tokio::test]
    async fn an_input_stays_open_without_the_node_and_its_guard() {
        // A read that would have to wait fails, whereas the end of the input is a success.
        let arguments = ["-c", "read line; dd iflag=nonblock count=1"].map(str::to_owned);
        let (mut child, latch) = spawn(&shell(&arguments, LONG)).unwrap();
        drop(latch);
        child.stdin.take().unwrap().write_all(b"half\n").await.unwrap();
        assert_eq!(child.wait_with_output().await.unwrap().status.code(), Some(1));
    }

    #[tokio::test]
    async fn leftover_processes_are_killed_and_counted() {
        let run = run_script("sleep 600 & sleep 600 & echo $$; exit 4", "", LONG).await;
        assert_eq!((run.end, run.leaked), (End::Exited(4), 2));
        assert_gone(run.output.parse().unwrap()).await;
    }

    #[tokio::test]
    async fn cancellation_kills_the_program_and_its_children() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("group");
        let script = format!("sleep 600 & echo $$ > {0}.new; mv {0}.new {0}; sleep 600", file.display());
        let arguments = ["-c".to_owned(), script];
        let running = tokio::spawn(async move {
            let _ = run(&shell(&arguments, LONG), stream::pending::<Result<Bytes, FailureText>>()).await;
        });
        let group = loop {
            match std::fs::read_to_string(&file) {
                Ok(text) => break text.trim().parse().unwrap(),
                Err(_) => tokio::time::sleep(Duration::from_millis(5)).await,
            }
        };
        running.abort();
        assert_gone(group).await;
    }

    #[tokio::test]
    async fn a_program_that_cannot_be_started_returns_an_error() {
        let nothing = Invocation { program: Path::new("/nonexistent/program"), ..shell(&[], LONG) };
        let error = run(&nothing, stream::empty::<Result<Bytes, FailureText>>()).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
    }

    /// Waits until no member of a process group is running.
    async fn assert_gone(group: i32) {
        let gone = async {
            while super::super::group::count_running(Path::new("/proc"), group) > 0 {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(Duration::from_secs(20), gone).await.expect("the group still runs");
    }
}
