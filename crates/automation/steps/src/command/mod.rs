//! The `command` step: runs a program from the commands folder, with the file's contents as its standard input.
//!
//! `process` runs the program, `group` kills it with everything that it started, `tail` keeps the end of its output, and `guard` stops it
//! when the node cannot. `latch` keeps an incomplete input open.
//! Only the node file sets the folder, so an administrator who may edit routes can run only the programs in it.

mod group;
mod guard;
mod latch;
mod process;
mod tail;

use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use flotilla_actors::ports::Progress;
use flotilla_model::{EventRecord, FailureText, Step, Subject};
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};

use super::{StepFailure, Steps};
use crate::echoes::EchoFilter;
pub use guard::Guard;
use guard::Limit;
pub use guard::{GUARD_ARGUMENT, guard_commands};
use process::{End, Invocation, Run};

/// EX_TEMPFAIL of sysexits.h: "temporary failure; the user is invited to retry".
const EXIT_TRY_AGAIN: i32 = 75;
/// The search path that programs get for finding their helpers if the node's environment has no `PATH`.
const PATH: &str = "/usr/local/bin:/usr/bin:/bin";

type Input = BoxStream<'static, Result<Bytes, FailureText>>;

/// The step's own settings.
pub(super) struct Order<'a> {
    pub(super) program: &'a str,
    pub(super) arguments: &'a [String],
    pub(super) timeout: Duration,
    pub(super) idempotent: bool,
    /// The folder for the files that the program returns.
    pub(super) output: Option<&'a std::path::Path>,
}

impl Steps {
    pub(super) async fn command(
        &self,
        event: &EventRecord,
        step: u32,
        order: &Order<'_>,
        progress: &Progress,
    ) -> Result<String, StepFailure> {
        let (directory, program) = self.program(order.program)?;
        let (input, echoes) = self.input(event).await?;
        let mut environment = self.environment(event, step);
        environment.extend(order.output.map(|folder| ("FLOTILLA_OUTPUT", folder.display().to_string())));
        let invocation = Invocation {
            program: &program,
            arguments: order.arguments,
            directory: &directory,
            environment,
            timeout: order.timeout,
            limit: Some(Limit { guard: &self.guard, fence: progress.fence(), is_repeatable: order.idempotent }),
        };
        let run = match process::run(&invocation, input).await {
            Ok(run) => Run { output: echoes.apply(run.output), ..run },
            Err(error) => return Err(not_started(&error, &program)),
        };
        if run.leaked > 0 {
            progress.leaked(format!("{} left {} processes running; they were killed", order.program, run.leaked));
        }
        judge(&run, order)
    }

    /// Fails as a run would if the program is missing or not executable. Starts nothing.
    pub(crate) fn check_program(&self, name: &str) -> Result<(), StepFailure> {
        let (_, program) = self.program(name)?;
        let found = std::fs::metadata(&program).map_err(|error| not_started(&error, &program))?;
        let is_executable = found.is_file() && found.permissions().mode() & 0o111 != 0;
        if is_executable { Ok(()) } else { Err(not_started(&ErrorKind::PermissionDenied.into(), &program)) }
    }

    /// Returns the commands folder and the program's path.
    fn program(&self, name: &str) -> Result<(PathBuf, PathBuf), StepFailure> {
        let Some(directory) = &self.commands_dir else {
            return Err(StepFailure::permanent(
                "this node runs no commands: set node.commands_dir in its node file and restart it",
            ));
        };
        // The admin API has already checked the name, but do not rely on that for a value read from the log.
        if !Step::is_program_name(name) {
            return Err(StepFailure::permanent(format!("{name:?} is not a plain file name: set the route again")));
        }
        Ok((directory.clone(), directory.join(name)))
    }

    /// The program's input: the contents of the event's file, read from this node or another, or the event's data if it has no file.
    async fn input(&self, event: &EventRecord) -> Result<(Input, EchoFilter), StepFailure> {
        match &event.subject {
            Subject::File(file) => {
                Ok((self.read(file).await?.chunks.map_err(FailureText::of).boxed(), EchoFilter::default()))
            }
            Subject::Data(data) => {
                let clear = self.data(data).await?;
                let echoes = EchoFilter::of(data, &clear);
                Ok((futures::stream::iter([Ok(clear)]).boxed(), echoes))
            }
        }
    }

    fn environment(&self, event: &EventRecord, step: u32) -> Vec<(&'static str, String)> {
        let mut environment = vec![
            ("PATH", std::env::var("PATH").unwrap_or_else(|_| PATH.to_owned())),
            ("FLOTILLA_EVENT", event.id.to_string()),
            ("FLOTILLA_KIND", event.kind.name().to_owned()),
            ("FLOTILLA_ACCOUNT", event.account.to_string()),
            ("FLOTILLA_IDEMPOTENCY_KEY", self.idempotency_key(event, step)),
        ];
        if let Some(file) = event.file() {
            environment.extend([
                ("FLOTILLA_PATH", file.path.to_string()),
                ("FLOTILLA_TRANSFER", file.transfer.to_string()),
                ("FLOTILLA_SHA256", file.sha256.to_string()),
            ]);
        }
        environment
    }
}

/// The program did not run, so the outcome is certain.
fn not_started(error: &std::io::Error, program: &std::path::Path) -> StepFailure {
    let shown = program.display();
    match error.kind() {
        ErrorKind::NotFound => StepFailure::permanent(format!(
            "{shown} or its interpreter is missing on this node: install it on every node"
        )),
        ErrorKind::PermissionDenied => {
            StepFailure::permanent(format!("{shown} may not be run: make it executable for the node's user"))
        }
        ErrorKind::InvalidInput | ErrorKind::ArgumentListTooLong => {
            StepFailure::permanent(format!("{shown} cannot be started with these arguments: {error}"))
        }
        _ if error.raw_os_error() == Some(rustix::io::Errno::NOEXEC.raw_os_error()) => StepFailure::permanent(format!(
            "{shown} is not a valid executable: a script must begin with #! and its interpreter"
        )),
        _ => StepFailure::internal(format!("{shown} could not be started: {error}")),
    }
}

fn judge(run: &Run, order: &Order<'_>) -> Result<String, StepFailure> {
    let said = |what: String| if run.output.is_empty() { what } else { format!("{what}: {}", run.output) };
    match &run.end {
        End::Exited(0) => Ok(said("exit code 0".to_owned())),
        End::Exited(code) => {
            let message = said(format!("exit code {code}"));
            Err(StepFailure::Failed { message, retryable: *code == EXIT_TRY_AGAIN })
        }
        End::Signalled(signal) => {
            Err(StepFailure::doubtful(said(format!("ended by signal {signal}")), order.idempotent))
        }
        End::TimedOut => {
            let message = said(format!("killed after {} ms", order.timeout.as_millis()));
            Err(StepFailure::doubtful(message, order.idempotent))
        }
        End::InputFailed(reason) => {
            let message = said(format!("killed because its input was interrupted ({reason})"));
            Err(StepFailure::doubtful(message, order.idempotent))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Error;
    use std::path::Path;

    use super::*;

    #[test]
    fn every_kind_of_program_exit_maps_to_a_step_outcome() {
        let failed = |message: &str, retryable| StepFailure::Failed { message: message.to_owned(), retryable };
        let unknown = |message: &str| StepFailure::OutcomeUnknown { message: message.to_owned() };
        for (end, idempotent, expected) in [
            (End::Exited(0), false, Ok("exit code 0: said".to_owned())),
            (End::Exited(75), false, Err(failed("exit code 75: said", true))),
            (End::Exited(1), true, Err(failed("exit code 1: said", false))),
            (End::Signalled(9), true, Err(failed("ended by signal 9: said", true))),
            (End::Signalled(9), false, Err(unknown("ended by signal 9: said"))),
            (End::TimedOut, true, Err(failed("killed after 5 ms: said", true))),
            (End::TimedOut, false, Err(unknown("killed after 5 ms: said"))),
            (
                End::InputFailed("gone".to_owned()),
                false,
                Err(unknown("killed because its input was interrupted (gone): said")),
            ),
        ] {
            let order =
                Order { program: "p", arguments: &[], timeout: Duration::from_millis(5), idempotent, output: None };
            let run = Run { end, output: "said".to_owned(), leaked: 0 };
            assert_eq!(judge(&run, &order), expected, "{run:?}");
        }
    }

    #[test]
    fn a_failed_start_is_retried_only_if_the_error_may_be_temporary() {
        for (error, expected) in [
            (Error::from(ErrorKind::NotFound), false),
            (Error::from(ErrorKind::PermissionDenied), false),
            (Error::from(ErrorKind::ArgumentListTooLong), false),
            (Error::from(rustix::io::Errno::NOEXEC), false),
            (Error::from(rustix::io::Errno::AGAIN), true),
            (Error::from(rustix::io::Errno::TXTBSY), true),
            (Error::from(rustix::io::Errno::MFILE), true),
        ] {
            let failure = not_started(&error, Path::new("/commands/p"));
            assert_eq!(matches!(failure, StepFailure::Internal { .. }), expected, "{failure:?}");
        }
    }
}
