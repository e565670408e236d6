//! Coverage-guided fuzzing of the targets in `tests/fuzz`, on stable Rust.

use std::fs::File;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::build::built;
use crate::step::{self, cargo, describe};

const WRAPPER: &str = "tests/fuzz/instrument.sh";
const FOLDER: &str = "target/fuzz";
/// An input fails if it takes 10 s, or if the process grows to 1 GiB.
const LIMITS: [&str; 2] = ["-timeout=10", "-rss_limit_mb=1024"];

#[derive(Args)]
pub(crate) struct Options {
    /// The targets to run; all of them if none is named
    targets: Vec<String>,
    /// How long each target runs, in seconds
    #[arg(long, default_value = "600")]
    seconds: NonZero<u32>,
    /// How many targets run at the same time; by default, one for each processor
    #[arg(long)]
    jobs: Option<NonZero<usize>>,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let fuzzer = build()?;
    let targets = choose(write_seeds(&fuzzer)?, &options.targets)?;
    let jobs = options.jobs.map_or_else(std::thread::available_parallelism, Ok)?;
    println!("\n==> fuzzing for {} s each, {jobs} at a time; logs are in {FOLDER}", options.seconds);
    let queue = Mutex::new(targets.iter());
    let work = || {
        let next = || queue.lock().ok()?.next();
        let failed = std::iter::from_fn(next).filter(|target| {
            let result = fuzz(&fuzzer, target, options.seconds);
            println!("{target}: {}", result.as_ref().map_or_else(|error| format!("{error:#}"), String::clone));
            result.is_err()
        });
        failed.map(String::as_str).collect::<Vec<_>>()
    };
    let failed: Vec<&str> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs.get()).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .flat_map(|worker| worker.join().unwrap_or_else(|_| vec!["an xtask worker thread"]))
            .collect()
    });
    if !failed.is_empty() {
        bail!("{}; fix each failure and save its input in tests/fuzz/regressions/TARGET/", failed.join(", "));
    }
    Ok(())
}

/// Only the workspace's crates are instrumented, so the libraries compiled for the tests are reused.
fn build() -> Result<PathBuf> {
    let mut command = cargo(&["build", "--locked", "--workspace", "--example", "fuzzer"]);
    command.args(["--features", "flotilla-fuzz/libfuzzer"]);
    command.env("RUSTC_WORKSPACE_WRAPPER", std::path::absolute(WRAPPER)?);
    step::run("build the fuzzer", command)?;
    built("examples/fuzzer")
}

/// Adds the seeds to the corpus that earlier runs have left, and returns the names of all targets.
fn write_seeds(fuzzer: &Path) -> Result<Vec<String>> {
    let mut command = Command::new(fuzzer);
    let output = command.env("FUZZ_SEEDS", Path::new(FOLDER).join("corpus")).output()?;
    if !output.status.success() {
        bail!("{} exited with {}\n{}", describe(&command), output.status, String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8(output.stdout)?.lines().map(str::to_owned).collect())
}

fn choose(all: Vec<String>, named: &[String]) -> Result<Vec<String>> {
    if let Some(unknown) = named.iter().find(|name| !all.contains(name)) {
        bail!("there is no target {unknown:?}; the targets are {}", all.join(", "));
    }
    Ok(all.into_iter().filter(|name| named.is_empty() || named.contains(name)).collect())
}

/// Runs one target until its time is up or an input fails, and returns libFuzzer's final statistics.
fn fuzz(fuzzer: &Path, target: &str, seconds: NonZero<u32>) -> Result<String> {
    let log_file = format!("{FOLDER}/{target}.log");
    let mut command = Command::new(fuzzer);
    command.env("FUZZ_TARGET", target).args(LIMITS).arg(format!("-max_total_time={seconds}"));
    command.arg(format!("-artifact_prefix={FOLDER}/{target}-")).arg(format!("{FOLDER}/corpus/{target}"));
    let status = command.stderr(File::create(&log_file)?).status().context("cannot start the fuzzer")?;
    let log = String::from_utf8_lossy(&std::fs::read(&log_file)?).into_owned();
    if status.success() {
        return figures(&log).with_context(|| format!("the fuzzer reported no figures; see {log_file}"));
    }
    let Some(input) = failed_input(&log) else { bail!("the fuzzer exited with {status}; see {log_file}") };
    bail!(
        "FAILED, see {log_file}\nrepeat it with: FUZZ_TARGET={target} {} {} {input}",
        fuzzer.display(),
        LIMITS.join(" ")
    )
}

fn figures(log: &str) -> Option<String> {
    let line = log.lines().rfind(|line| line.starts_with('#') && line.contains("DONE"))?;
    let words: Vec<_> = line[1..].split_whitespace().collect();
    let [executions, "DONE", "cov:", edges, ..] = words[..] else { return None };
    Some(format!("{executions} executions, {edges} edges covered"))
}

fn failed_input(log: &str) -> Option<&str> {
    log.lines().rev().find_map(|line| Some(line.split_once("Test unit written to ")?.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_for_an_unknown_target_lists_the_valid_names() {
        let all = || vec!["ber".to_owned(), "cron".to_owned()];
        assert_eq!(choose(all(), &[]).unwrap(), all());
        assert_eq!(choose(all(), &["cron".to_owned()]).unwrap(), ["cron"]);
        assert!(choose(all(), &["corn".to_owned()]).unwrap_err().to_string().ends_with("ber, cron"));
    }

    #[test]
    fn figures_and_failed_inputs_are_read_from_the_log() {
        let passed = "#9\tNEW    cov: 3 ft: 4\n#512\tDONE   cov: 70 ft: 91 corp: 5/9b\nDone 512 runs in 2 second(s)\n";
        assert_eq!(figures(passed).unwrap(), "512 executions, 70 edges covered");
        assert_eq!(failed_input(passed), None);
        let failed = "artifact_prefix='ber-'; Test unit written to ber-crash-12\nBase64: AA==\n";
        assert_eq!(failed_input(failed), Some("ber-crash-12"));
    }
}
