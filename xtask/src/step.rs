//! One command of a task. It is named and timed, and can be repeated manually if it fails.

use std::ffi::OsStr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};

/// Changes to the repository's root, wherever cargo was called from.
pub(crate) fn enter_repository() -> Result<()> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().context("xtask must be in the repository's root")?;
    std::env::set_current_dir(root).with_context(|| format!("cannot enter {}", root.display()))
}

/// A cargo command from the same toolchain as this program.
pub(crate) fn cargo(arguments: &[&str]) -> Command {
    let mut command = like_cargo(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments);
    command
}

/// A command for a build tool, with the environment of the user's shell.
pub(crate) fn like_cargo(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    // `cargo run` sets these variables for xtask's own package. Some build scripts watch them and would be rerun.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_", "OUT_DIR"].iter().any(|start| name.to_string_lossy().starts_with(start)) {
            command.env_remove(name);
        }
    }
    command
}

/// Runs a step to completion and prints how long it took.
pub(crate) fn run(name: &str, command: Command) -> Result<()> {
    let started = Instant::now();
    run_last(name, command)?;
    println!("==> {name}: passed in {:.1} s", started.elapsed().as_secs_f64());
    Ok(())
}

/// Like [`run`], but prints nothing after the command's own output.
pub(crate) fn run_last(name: &str, command: Command) -> Result<()> {
    start(name, command)?.wait()
}

/// Starts a step, so that other work can run beside it.
pub(crate) fn start(name: &str, mut command: Command) -> Result<RunningStep> {
    let line = describe(&command);
    println!("\n==> {name}: {line}");
    let child = command.spawn().with_context(|| format!("{name}: cannot start {line}"))?;
    Ok(RunningStep { name: name.to_owned(), line, child })
}

pub(crate) struct RunningStep {
    name: String,
    line: String,
    child: Child,
}

impl RunningStep {
    pub(crate) fn wait(mut self) -> Result<()> {
        let status = self.child.wait()?;
        ensure!(status.success(), "{} exited with {status}\nrepeat it with: {}", self.name, self.line);
        Ok(())
    }
}

/// Like [`run`], for a step that runs concurrently with others. Its output is shown only if it fails.
pub(crate) fn run_quietly(name: &str, mut command: Command) -> Result<()> {
    let line = describe(&command);
    let started = Instant::now();
    let output = command.output().with_context(|| format!("{name}: cannot start {line}"))?;
    if !output.status.success() {
        let out = String::from_utf8_lossy(&output.stdout);
        let errors = String::from_utf8_lossy(&output.stderr);
        bail!("{name} exited with {}\n{out}{errors}repeat it with: {line}", output.status);
    }
    println!("==> {name}: passed in {:.1} s", started.elapsed().as_secs_f64());
    Ok(())
}

/// The standard output of a command that must succeed.
pub(crate) fn output_of(command: &mut Command) -> Result<Vec<u8>> {
    let output = command.stderr(Stdio::inherit()).output().with_context(|| describe(command))?;
    ensure!(output.status.success(), "{} exited with {}", describe(command), output.status);
    Ok(output.stdout)
}

/// Installs a toolchain component if it is missing. A minimal toolchain lacks rustfmt and clippy.
pub(crate) fn add_component(component: &str, subcommand: &str) -> Result<()> {
    if works(cargo(&[subcommand, "--version"])) {
        return Ok(());
    }
    let mut command = Command::new("rustup");
    command.args(["component", "add", component]);
    run(&format!("install {component}"), command)
}

/// Whether a command succeeds. Its output is discarded.
pub(crate) fn works(mut command: Command) -> bool {
    command.output().is_ok_and(|output| output.status.success())
}

/// The command as it would be typed in a shell.
pub(crate) fn describe(command: &Command) -> String {
    let program = Path::new(command.get_program());
    let program = program.file_name().unwrap_or(command.get_program()).to_string_lossy();
    let variables = command
        .get_envs()
        .filter_map(|(name, value)| Some(format!("{}={}", name.to_string_lossy(), value?.to_string_lossy())));
    let arguments = command.get_args().map(|argument| quoted(&argument.to_string_lossy()));
    variables.chain([program.into_owned()]).chain(arguments).collect::<Vec<_>>().join(" ")
}

fn quoted(word: &str) -> String {
    let is_plain = !word.is_empty() && word.chars().all(|c| c.is_alphanumeric() || "-_./:=,@+".contains(c));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_step_prints_the_command_to_repeat_it() {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", "false"]).env("SIM_SEEDS", "7");
        let error = run("shell", command).unwrap_err().to_string();
        assert!(error.contains("repeat it with: SIM_SEEDS=7 sh -c false"), "{error}");
        assert_eq!(describe(Command::new("echo").arg("not (it's)")), r"echo 'not (it'\''s)'");
        assert!(run("shell", Command::new("true")).is_ok());
        assert!(run("shell", Command::new("no-such-program-anywhere")).is_err());
    }
}
