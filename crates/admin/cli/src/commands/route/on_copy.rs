//! `flotilla route test`

use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use flotilla_api::{RouteTest, RouteTestOutcome, RouteTestRequest, TestedFiles, TestedStepOutcome};
use flotilla_model::KindPattern;

use super::arguments::StepArguments;
use super::read_steps;
use crate::cli::ConnectionArguments;
use crate::commands::call;
use crate::connection::connect;
use crate::output::{Format, answer, bytes};

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("subject").required(true).multiple(true).args(["file", "sample", "schedule"])))]
pub(crate) struct TestArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    account: String,
    /// The path of a file in the account. With --sample, the path at which the sample arrives.
    #[arg(long, value_name = "PATH")]
    file: Option<String>,
    /// A local file of up to 128 KiB to test with. It is not stored in the account.
    #[arg(long, value_name = "FILE")]
    sample: Option<PathBuf>,
    /// The name of one of the account's routes, own or shared. [default: the route that the file takes]
    #[arg(long, conflicts_with = "steps")]
    name: Option<String>,
    /// Test this schedule, with the files that it selects now.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["file", "sample", "name"])]
    schedule: Option<String>,
    /// With --step: use these steps instead of the stored ones.
    #[command(flatten)]
    steps: StepArguments,
}

pub(super) async fn run(arguments: TestArguments, format: Format) -> Result<()> {
    let TestArguments { connection, account, file, sample, name, schedule, steps } = arguments;
    let named = name.map(|name| format!("{}{name}", KindPattern::NAMED_ROUTE));
    let request = RouteTestRequest {
        kind: named.or_else(|| schedule.map(|name| format!("{}{name}", KindPattern::SCHEDULE))),
        steps: Some(read_steps(&steps)?).filter(|steps| !steps.is_empty()),
        path: file.or_else(|| Some(sample.as_ref()?.file_name()?.to_string_lossy().into_owned())),
        sample_base64: sample.as_deref().map(read_sample).transpose()?,
    };
    let test = call(connect(&connection)?.test_route(&account, &request).await)?;
    answer(format, &test, text)?;
    let first = |outcome| {
        let step = test.steps.iter().find(|step| step.outcome == outcome)?;
        Some(format!("step {} ({}): {}", step.step + 1, step.kind, step.detail))
    };
    match test.outcome {
        RouteTestOutcome::Passed => Ok(()),
        RouteTestOutcome::Failed => {
            bail!("the test failed at {}", first(TestedStepOutcome::Failed).unwrap_or_default())
        }
        RouteTestOutcome::Incomplete => {
            let reason = first(TestedStepOutcome::Stopped);
            bail!(
                "the test is incomplete: {}",
                reason.as_deref().unwrap_or("it does not run programs that return files")
            )
        }
    }
}

fn read_sample(path: &Path) -> Result<String> {
    let bytes_max = RouteTestRequest::SAMPLE_BYTES_MAX;
    let mut contents = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(bytes_max as u64 + 1).read_to_end(&mut contents))
        .with_context(|| format!("cannot read {}", path.display()))?;
    ensure!(
        contents.len() <= bytes_max,
        "{} is larger than {bytes_max} bytes: use a smaller sample, or name a file of the account with --file",
        path.display()
    );
    Ok(STANDARD.encode(contents))
}

fn lines(files: &TestedFiles) -> String {
    let mut text = String::new();
    for file in &files.items {
        let owner = file.account.as_ref().map(|name| format!(" of {name}")).unwrap_or_default();
        text += &format!("\n   {}{owner}, {}", file.path, bytes(file.size_bytes));
    }
    match files.total.saturating_sub(files.items.len() as u64) {
        0 => text,
        more => format!("{text}\n   {more} not listed"),
    }
}

fn text(test: &RouteTest) -> String {
    let mut text = match &test.file {
        Some(file) => format!("{} of {}, {}", file.path, test.account, bytes(file.size_bytes)),
        None => format!("{} of {}, if it started now", test.kind, test.account),
    };
    if let Some(name) = test.kind.strip_prefix(KindPattern::NAMED_ROUTE) {
        text += &format!(", by the {}route {name}", if test.is_shared { "shared " } else { "" });
    }
    let mut shown = None;
    for step in &test.steps {
        text += &format!("\n{}. {} [{}]: {}", step.step + 1, step.kind, step.outcome.in_words(), step.detail);
        // Files are listed only when a step has changed them.
        if step.files.total > 0 && shown.replace(&step.files) != Some(&step.files) {
            text += &lines(&step.files);
        }
    }
    for (title, files) in [("Would stay:", &test.stays), ("Would be removed or replaced:", &test.removed)] {
        if let Some(files) = files {
            text += &format!("\n{title}{}{}", if files.total == 0 { " nothing" } else { "" }, lines(files));
        }
    }
    for remark in &test.remarks {
        text += &format!("\n{remark}");
    }
    text + "\nNothing was delivered, and no folder was changed."
}
