//! Tests a route on a copy. The steps are those of real runs, but they propose to a private log and write to a private store.
//!
//! Both belong to the test's future. When it ends or is dropped, nothing of the test remains.
//!
//! | file | subject |
//! |---|---|
//! | `private_log` | a copy of the state behind the log's interface |
//! | `store` | the contents that a test creates |
//! | `run` | the order of the steps, and the limits |
//! | `remains` | the files that would stay, and those that would go |

mod private_log;
mod remains;
mod run;
mod store;

use std::sync::Arc;
use std::{future, io};

use bytes::Bytes;
use flotilla_clock::now_ms;
use flotilla_file_space::new_id;
use flotilla_model::{AccountName, BlobId, FilePath, FileSubject, Rejection, State, TestSubject, TransferId};
use flotilla_routes::{RouteTest, TestInput, TestOrder, TestedFile};
use futures::StreamExt;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use self::private_log::PrivateLog;
use self::run::TestRun;
pub use self::store::TestStore;
use crate::{Guard, Steps, Watch};

/// The number of concurrent tests on one node. They compete with real runs for its processors and disk.
const TESTS_MAX: usize = 2;
/// The limit on the files that one step reads, and on the results of all steps together.
const BYTES_MAX: u64 = 200_000_000;

/// Why a test has no result.
#[derive(Debug, thiserror::Error)]
pub enum TestError {
    #[error("this node is already running {TESTS_MAX} tests of routes")]
    Busy,
    /// The account would refuse the sample.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error("the test could not be carried out: {0}")]
    Failed(String),
}

/// Runs tests of routes on this node.
pub struct RouteTests {
    steps: Arc<Steps>,
    /// The runtime of real runs, on which the connections to sites live.
    runtime: Handle,
    slots: Arc<Semaphore>,
}

impl RouteTests {
    pub fn new(steps: Arc<Steps>, runtime: Handle) -> Self {
        Self { steps, runtime, slots: Arc::new(Semaphore::new(TESTS_MAX)) }
    }

    /// Dropping the future ends the test. The result's `kind` and `is_shared` are left to the caller.
    pub async fn run(&self, order: TestOrder) -> Result<RouteTest, TestError> {
        let slot = Arc::clone(&self.slots).try_acquire_owned().map_err(|_| TestError::Busy)?;
        // The store also holds the sample, which is not a result.
        let sample_bytes =
            if let TestInput::Sample { contents, .. } = &order.input { contents.len() as u64 } else { 0 };
        let store = TestStore::open(&self.steps.scratch_dir, BYTES_MAX + sample_bytes, slot).map_err(failed)?;
        let mut task = JoinSet::new();
        task.spawn_on(test(Arc::clone(&self.steps), Arc::new(store), order), &self.runtime);
        task.join_next().await.ok_or_else(|| failed("it was not started"))?.map_err(failed)?
    }
}

fn failed(error: impl ToString) -> TestError {
    TestError::Failed(error.to_string())
}

async fn test(real: Arc<Steps>, store: Arc<TestStore>, order: TestOrder) -> Result<RouteTest, TestError> {
    let TestOrder { state, account, route, input } = order;
    let subject = match input {
        TestInput::File(file) => TestSubject::File(file),
        TestInput::Schedule(kind) => TestSubject::Schedule(kind),
        TestInput::Sample { path, contents } => TestSubject::Sample(stored_sample(&store, path, contents).await?),
    };
    let mut state = State::clone(&state);
    let work = state.begin_test_run(&account, subject, route, real.node, now_ms())?;
    let log = Arc::new(PrivateLog::new(state));
    let steps = Steps {
        node: real.node,
        log: log.clone(),
        files: real.files.clone(),
        history: real.history.clone(),
        http: Arc::clone(&real.http),
        secrets: real.secrets.clone(),
        // A test appears in no metric and no trace.
        watch: Watch::default(),
        cpu: real.cpu.clone(),
        commands_dir: None,
        guard: Guard::default(),
        scratch_dir: real.scratch_dir.clone(),
        services: Arc::clone(&real.services),
        test_store: Some(Arc::clone(&store)),
    };
    TestRun::new(&steps, &real, &log, &store, work).finish().await
}

async fn stored_sample(store: &Arc<TestStore>, path: FilePath, contents: Vec<u8>) -> Result<FileSubject, TestError> {
    let (blob, chunks) =
        (BlobId(new_id()), futures::stream::once(future::ready(io::Result::Ok(Bytes::from(contents)))));
    let (length, sha256) = store.put(blob, u64::MAX, chunks.boxed()).await.map_err(failed)?;
    Ok(FileSubject { path, blob, length, sha256, transfer: TransferId(0) })
}

/// A file as the result of a test of the account `tested` shows it.
pub(crate) fn shown(tested: &AccountName, owner: &AccountName, path: &FilePath, size_bytes: u64) -> TestedFile {
    TestedFile { account: (owner != tested).then(|| owner.to_string()), path: path.to_string(), size_bytes }
}
