//! The `command` step.

use std::ops::Not;

use flotilla_model::Step;
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, refuse_if};
use crate::{MenuGroup, NamingError, NextFiles, StepEffects, StepKind};

const TIMEOUT_MS_MAX: u64 = 86_400_000;
/// Far below the operating system's limit, and far above what a command needs.
const ARGUMENTS_MAX: usize = 64;
const ARGUMENT_BYTES_MAX: usize = 4096;

/// Runs a program with the file as its input.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CommandStep {
    /// Required. The name of a file in the command folder (`node.commands_dir`) of every node.
    pub program: String,
    /// At most 64 arguments of 4,096 bytes each. No shell interprets them. The audit log records them, so pass no secrets.
    #[schema(format = "argument")]
    #[serde(default)]
    pub arguments: Vec<String>,
    /// Time after which the program is killed, at most one day. Default: one minute.
    #[serde(default = "CommandStep::default_timeout_ms")]
    pub timeout_ms: u64,
    /// Running the program twice is harmless, so a run with an unknown outcome may be repeated.
    #[serde(default)]
    pub idempotent: bool,
    /// The files that the program writes to the folder `$FLOTILLA_OUTPUT` are the step's results. Implies `idempotent`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub returns_files: bool,
}

impl CommandStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { reads_contents: true, delivers: true, ..StepEffects::NONE },
        is_basic: true,
        needs_files: false,
        menu: MenuGroup::Deliver.entry(3, "Run a program"),
        verb: "Run",
        sentence: " the program [program:{}|…][arguments: with {}][returns_files:, and continue with its files]",
        usual_settings: &["program", "arguments"],
        ..StepKind::USUAL
    };

    pub fn default_timeout_ms() -> u64 {
        60_000
    }

    /// A command with the default settings.
    pub fn new(program: impl Into<String>) -> Self {
        let timeout_ms = Self::default_timeout_ms();
        Self { program: program.into(), arguments: Vec::new(), timeout_ms, idempotent: false, returns_files: false }
    }

    fn command_line(&self) -> String {
        self.arguments.iter().fold(self.program.clone(), |words, argument| format!("{words} {argument:?}"))
    }
}

impl Declaration for CommandStep {
    /// A program that returns files must have no other effects, so it delivers nothing.
    fn effects(&self, usual: StepEffects) -> StepEffects {
        match self.returns_files {
            true => StepEffects { next: NextFiles::OfProgram, writes_own_contents: true, delivers: false, ..usual },
            false => usual,
        }
    }

    fn check(&self) -> Result<(), SettingError> {
        if !Step::is_program_name(&self.program) {
            return Err(SettingError::new("program", "the program must be a plain file name")
                .with_remedy("give the name of a file in the command folder, without a path"));
        }
        let too_many = format!("a command can have at most {ARGUMENTS_MAX} arguments");
        refuse_if(self.arguments.len() > ARGUMENTS_MAX, "arguments", &too_many)?;
        match self.arguments.iter().position(|text| text.len() > ARGUMENT_BYTES_MAX || text.contains('\0')) {
            Some(wrong) => Err(SettingError::new(
                &format!("arguments[{wrong}]"),
                format!("an argument must have at most {ARGUMENT_BYTES_MAX} bytes and no NUL byte"),
            )),
            None => check_timeout(self.timeout_ms, TIMEOUT_MS_MAX),
        }
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let (what, length) = match run.file() {
            Some(file) => ("the file", file.length),
            None => ("the event's data", run.data.map_or(0, |data| data.len() as u64)),
        };
        let words = self.command_line();
        let timeout_ms = self.timeout_ms;
        Ok(run.needing_contents(format!(
            "runs {words} with {what}, {length} bytes, as its standard input, for at most {timeout_ms} ms"
        )))
    }

    fn real_effect(&self) -> String {
        format!("start the program {}", self.program)
    }

    fn summary(&self) -> Option<String> {
        Some(format!("{} {}", self.program, self.arguments.join(" ")))
    }

    fn in_words(&self) -> Option<String> {
        let results = if self.returns_files { ", returns files" } else { "" };
        Some(format!("{}, {} ms, {}{results}", self.command_line(), self.timeout_ms, repeat_in_words(self.idempotent)))
    }
}

pub(super) fn check_timeout(timeout_ms: u64, max_ms: u64) -> Result<(), SettingError> {
    let message = format!("the timeout must be between 1 and {max_ms} ms");
    refuse_if(!(1..=max_ms).contains(&timeout_ms), "timeout_ms", &message)
}

pub(super) fn repeat_in_words(idempotent: bool) -> &'static str {
    if idempotent { "idempotent" } else { "not idempotent" }
}
