//! One run of a program: started in a process group of its own, fed, waited for, and ended with all that it has started.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt};
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, ChildStdin, Command};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};

use super::group::ProcessGroup;
use super::guard::{Guarded, Limit};
use super::tail::Tail;
use crate::steps::cpu::NICENESS;

/// How long its output is read after its end: a process that has left the group may hold it open for ever.
const OUTPUT_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a killed process may take to be gone; longer only if it hangs in the kernel. It is waited for elsewhere then.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// A program to run, with its arguments, environment and time limits.
pub(super) struct Invocation<'a> {
    pub(super) program: &'a Path,
    pub(super) arguments: &'a [String],
    pub(super) directory: &'a Path,
    /// Nothing else is inherited.
    pub(super) environment: Vec<(&'static str, String)>,
    pub(super) timeout: Duration,
    /// If others may begin the same when this node is lost.
    pub(super) limit: Option<Limit<'a>>,
}

/// How it ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum End {
    Exited(i32),
    /// By a signal that it did not get from here.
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
    /// Processes of its group that it left running; they were killed.
    pub(super) leaked: usize,
}

/// Runs it to its end. Dropped before that, everything in the group is killed. An error: it was not started.
pub(super) async fn run<E: ToString>(
    invocation: &Invocation<'_>,
    input: impl Stream<Item = Result<Bytes, E>> + Unpin,
) -> io::Result<Run> {
    let deadline = Instant::now() + invocation.timeout;
    let mut child = spawn(invocation)?;
    // Before `group`, so that it is closed after the kill: who sees its input end may take it for the whole.
    let mut stdin = child.stdin.take();
    // Behind `child`, so that it is dropped first: a killed child is waited for by the runtime.
    let group = ProcessGroup::led_by(child.id(), NICENESS);
    let guarded = invocation.limit.and_then(|limit| Some(limit.begin(child.id()?.cast_signed())));
    let (tail, mut readers) = (Tail::default(), JoinSet::new());
    if let (Some(stdout), Some(stderr)) = (child.stdout.take(), child.stderr.take()) {
        readers.spawn(tail.clone().follow(stdout));
        readers.spawn(tail.clone().follow(stderr));
    }
    let running = guarded_while(guarded, feed_and_wait(&mut child, &mut stdin, input));
    let (end, leaked) = match timeout_at(deadline, running).await {
        Ok(Ok(status)) => {
            let leaked = match group.leader_has_ended() {
                Some(survivors) => tokio::task::spawn_blocking(|| survivors.kill()).await.unwrap_or(1),
                None => 0,
            };
            (end_of(status), leaked)
        }
        Ok(Err(reason)) => (kill(child, group, End::InputFailed(reason)).await, 0),
        Err(_elapsed) => (kill(child, group, End::TimedOut).await, 0),
    };
    // Readers that are still running after the timeout are aborted when the set is dropped.
    let _ = timeout(OUTPUT_TIMEOUT, async { while readers.join_next().await.is_some() {} }).await;
    Ok(Run { end, output: tail.text(), leaked })
}

/// Nobody else ends the program before it has ended, as long as this node may run it.
async fn guarded_while<T>(guarded: Option<Guarded<'_>>, running: impl Future<Output = T>) -> T {
    let Some(guarded) = guarded else { return running.await };
    tokio::select! {
        biased;
        ended = running => ended,
        never = guarded.keep() => match never {},
    }
}

fn spawn(invocation: &Invocation<'_>) -> io::Result<Child> {
    Command::new(invocation.program)
        .args(invocation.arguments)
        .current_dir(invocation.directory)
        .env_clear()
        .envs(invocation.environment.iter().map(|(name, value)| (name, value)))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
}

/// Gives it its input until it ends. An error: the input came to an early end.
async fn feed_and_wait<E: ToString>(
    child: &mut Child,
    stdin: &mut Option<ChildStdin>,
    input: impl Stream<Item = Result<Bytes, E>> + Unpin,
) -> Result<ExitStatus, String> {
    let feeding = feed(stdin, input);
    tokio::pin!(feeding);
    let mut is_fed = false;
    loop {
        tokio::select! {
            biased;
            status = child.wait() => return status.map_err(|error| error.to_string()),
            fed = &mut feeding, if !is_fed => {
                fed?;
                is_fed = true;
            }
        }
    }
}

/// Closes `stdin` behind the last byte, and leaves it open if the input breaks off.
async fn feed<E: ToString>(
    stdin: &mut Option<ChildStdin>,
    mut input: impl Stream<Item = Result<Bytes, E>> + Unpin,
) -> Result<(), String> {
    let Some(pipe) = stdin else { return Ok(()) };
    while let Some(chunk) = input.next().await {
        let chunk = chunk.map_err(|error| error.to_string())?;
        // A program need not read what it is given.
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
    // All of them were killed.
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
        let (program, directory) = (Path::new("/bin/sh"), Path::new("/"));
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
    async fn it_gets_input_and_environment_and_nothing_else() {
        let run = run_script("cat; echo \" event $FLOTILLA_EVENT, home $HOME\"; pwd", "contents", LONG).await;
        assert_eq!(run, exited(0, "contents event 7, home /"));
        assert_eq!(run_script("cat >&2", "an error", LONG).await, exited(0, "an error"));
    }

    #[tokio::test]
    async fn codes_and_signals_are_told_apart() {
        assert_eq!(run_script("echo no; exit 75", "", LONG).await, exited(75, "no"));
        assert_eq!(run_script("kill -ABRT $$", "", LONG).await.end, End::Signalled(6));
    }

    #[tokio::test]
    async fn input_that_nobody_reads_and_output_that_nobody_wants_stop_nothing() {
        let input: &'static str = Box::leak("x".repeat(1 << 20).into_boxed_str());
        assert_eq!(run_script("exit 3", input, LONG).await, exited(3, ""));
        let run = run_script("yes | head -c 1000000; echo; echo end", "", LONG).await;
        assert!(run.end == End::Exited(0) && run.output.ends_with("y y end"), "{run:?}");
    }

    #[tokio::test]
    async fn it_is_killed_with_all_that_it_started_when_its_time_is_up() {
        let begun = flotilla_clock::machine_time();
        let run = run_script("echo $$; sleep 600 & sleep 600", "", Duration::from_millis(300)).await;
        assert_eq!(run.end, End::TimedOut);
        assert!(begun.elapsed().unwrap() < Duration::from_secs(20));
        assert_gone(run.output.parse().unwrap()).await;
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
    async fn half_an_input_is_never_taken_for_the_whole() {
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
    async fn what_it_leaves_running_is_killed_and_counted() {
        let run = run_script("sleep 600 & sleep 600 & echo $$; exit 4", "", LONG).await;
        assert_eq!((run.end, run.leaked), (End::Exited(4), 2));
        assert_gone(run.output.parse().unwrap()).await;
    }

    #[tokio::test]
    async fn cancelled_it_is_killed_with_all_that_it_started() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("group");
        let script = format!("sleep 600 & echo $$ > {0}.new; mv {0}.new {0}; sleep 600", file.display());
        let arguments = ["-c".to_owned(), script];
        let running = tokio::spawn(async move {
            let _ = run(&shell(&arguments, LONG), stream::pending::<Result<Bytes, String>>()).await;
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
    async fn what_cannot_be_started_says_so() {
        let nothing = Invocation { program: Path::new("/nonexistent/program"), ..shell(&[], LONG) };
        let error = run(&nothing, stream::empty::<Result<Bytes, String>>()).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
    }

    /// Waits until a process group has no member any more that runs.
    async fn assert_gone(group: i32) {
        let gone = async {
            while super::super::group::count_running(Path::new("/proc"), group) > 0 {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(Duration::from_secs(20), gone).await.expect("the group still runs");
    }
}
