//! The frame of a measurement: repeats its runs, collects its figures, and prints each as soon as it is available.

use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use crate::arguments::{ClusterArguments, RunArguments};
use crate::statistics::Figure;
use crate::terminal;

#[derive(Default)]
pub(crate) struct Collector {
    figures: Vec<Figure>,
}

impl Collector {
    #[expect(clippy::print_stderr, reason = "live progress of a command")]
    pub(crate) fn add(&mut self, figure: Figure) {
        eprintln!("{}", figure.line());
        self.figures.push(figure);
    }

    /// Adds one figure for a list of runs. `value` extracts it from each run.
    pub(crate) fn add_of<R>(&mut self, name: impl Into<String>, unit: &str, runs: &[R], value: impl Fn(&R) -> f64) {
        self.add(Figure::of(name, unit, runs.iter().map(value).collect()));
    }
}

/// Runs a command that measures in a folder, and prints its figures as JSON if that is asked for.
pub(crate) async fn collect<A>(
    cluster: &ClusterArguments,
    arguments: &A,
    measure: impl AsyncFnOnce(&A, &Path, &mut Collector) -> Result<()>,
) -> Result<()> {
    let (dir, _temporary) = cluster.folder()?;
    let mut collector = Collector::default();
    measure(arguments, dir.as_path(), &mut collector).await?;
    if cluster.json { terminal::print_json(&collector.figures) } else { Ok(()) }
}

/// Measures `--runs` times, for `--seconds` each.
pub(crate) async fn repeat<T>(run: &RunArguments, measure: impl AsyncFn(Duration) -> Result<T>) -> Result<Vec<T>> {
    let mut results = Vec::new();
    for _ in 0..run.runs {
        results.push(measure(run.duration()).await?);
    }
    Ok(results)
}

/// Measures two sides back to back in each run, so that a change in the machine affects both. The results are in the order of `sides`.
pub(crate) async fn in_pairs<S, T>(
    [one, other]: [&S; 2],
    runs: RangeInclusive<u64>,
    is_second_first: fn(u64) -> bool,
    measure: impl AsyncFn(&S, u64) -> Result<T>,
) -> Result<Vec<[T; 2]>> {
    let last = *runs.end();
    let mut pairs = Vec::new();
    for run in runs {
        progress(format!("run {run} of {last}"));
        pairs.push(if is_second_first(run) {
            let second = measure(other, run).await?;
            [measure(one, run).await?, second]
        } else {
            [measure(one, run).await?, measure(other, run).await?]
        });
    }
    Ok(pairs)
}

/// Prints a progress message.
#[expect(clippy::print_stderr, reason = "live progress of a command")]
pub(crate) fn progress(text: impl AsRef<str>) {
    eprintln!("… {}", text.as_ref());
}
