//! The result of a test of a route on a private copy of a file.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The result of a test. It has the names and sizes of files, but never their contents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RouteTest {
    pub account: String,
    pub kind: String,
    /// The steps are those of a saved shared route.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shared: bool,
    /// The file that the test started with. A schedule has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<TestedFile>,
    pub outcome: RouteTestOutcome,
    /// One entry for each step of the route, in order.
    pub steps: Vec<TestedStep>,
    /// The originals and results that would be in folders after the run. Absent if the test is incomplete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stays: Option<TestedFiles>,
    /// The files that the run would delete, move away or replace. Absent if the test is incomplete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed: Option<TestedFiles>,
    /// Differences between this test and a real run, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
}

impl RouteTest {
    /// A test that takes longer is stopped.
    pub const DEADLINE: Duration = Duration::from_secs(60);
}

/// How a test ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RouteTestOutcome {
    /// The test reached the end of the route, and no step failed.
    Passed,
    Failed,
    /// The test stopped early: at one of its limits, at a step that waits, or at a program whose results the next steps need.
    #[default]
    Incomplete,
}

/// The result of one step in a test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TestedStep {
    /// The step's index, starting at 0.
    pub step: u32,
    pub kind: String,
    pub outcome: TestedStepOutcome,
    /// The step's report, or the reason why it failed, stopped the test or was skipped.
    pub detail: String,
    /// The files that the next step gets. For `send`, the names at the site. Empty unless the step succeeded.
    pub files: TestedFiles,
}

/// The treatment of a step in a test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TestedStepOutcome {
    /// The step really ran, on the copy.
    Ran,
    /// The step changes folders. It was applied to a copy of them, which checks names and quotas.
    Simulated,
    /// The login to the site worked. No file was transferred.
    LoggedIn,
    /// A test never runs this kind of step.
    NotRun,
    Failed,
    /// The test could not finish the step, and ended here.
    Stopped,
    /// The run did not reach the step.
    Skipped,
}

impl TestedStepOutcome {
    pub fn in_words(self) -> &'static str {
        match self {
            Self::Ran => "ran",
            Self::Simulated => "simulated",
            Self::LoggedIn => "login only",
            Self::NotRun => "not run",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
            Self::Skipped => "skipped",
        }
    }
}

/// The beginning of a list of files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TestedFiles {
    /// At most 100 files.
    pub items: Vec<TestedFile>,
    /// The number of all files, including those that are not listed.
    pub total: u64,
}

impl TestedFiles {
    pub const ITEMS_MAX: usize = 100;
}

impl FromIterator<TestedFile> for TestedFiles {
    fn from_iter<I: IntoIterator<Item = TestedFile>>(files: I) -> Self {
        let mut files = files.into_iter().fuse();
        let items: Vec<_> = files.by_ref().take(Self::ITEMS_MAX).collect();
        Self { total: (items.len() + files.count()) as u64, items }
    }
}

/// The name and size of a file in a test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TestedFile {
    /// Present if the file is in another account than the tested one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    pub path: String,
    pub size_bytes: u64,
}
