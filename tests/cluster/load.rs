//! Background load: a partner that keeps sending small files, or an operator who keeps setting a parameter. No request may be refused.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_until;
use parking_lot::Mutex;
use reqwest::RequestBuilder;
use tokio::task::JoinHandle;

use crate::common::{DEADLINE, PASSWORD, Scene};

/// The pause between requests leaves the processors to other tests. `LOAD_PAUSE_MS=0` is the full load.
const PAUSE_MS: u64 = 40;

pub(crate) struct SteadyLoad {
    ends: Arc<AtomicBool>,
    pauses: Arc<AtomicBool>,
    done: Arc<AtomicU64>,
    /// The error that stopped the load.
    failure: Arc<Mutex<Option<String>>>,
    task: JoinHandle<Result<Duration>>,
}

impl SteadyLoad {
    /// Sends alice's files through one node.
    pub(crate) fn start(scene: &Scene, index: usize) -> Self {
        let client = scene.cluster.client().clone();
        let base = scene.file_url(index, "steady");
        Self::of(move |number| {
            client.put(format!("{base}/{}", number % 100)).body("x").basic_auth("alice", Some(PASSWORD))
        })
    }

    /// Sets a parameter through one node.
    pub(crate) fn of_parameters(scene: &Scene, index: usize) -> Result<Self> {
        let node = &scene.cluster.nodes[index];
        let token = std::fs::read_to_string(node.dir.join("admin.token"))?;
        let url = format!("{}/api/v2.0/configurations/options/EventQueue.maxRetryCount", node.admin_url());
        let client = scene.cluster.client().clone();
        Ok(Self::of(move |number| {
            let value = serde_json::json!({ "value": (number % 10 + 1).to_string() });
            client.put(&url).bearer_auth(token.trim()).json(&value)
        }))
    }

    fn of(request: impl Fn(u64) -> RequestBuilder + Send + Sync + 'static) -> Self {
        let ends = Arc::new(AtomicBool::new(false));
        let done = Arc::new(AtomicU64::new(0));
        let end = Arc::clone(&ends);
        let count = Arc::clone(&done);
        let failure = Arc::new(Mutex::new(None));
        let told = Arc::clone(&failure);
        let pauses = Arc::new(AtomicBool::new(true));
        let is_pausing = Arc::clone(&pauses);
        let sending = async move {
            let pause_ms = std::env::var("LOAD_PAUSE_MS").map_or(Ok(PAUSE_MS), |text| text.parse())?;
            let mut longest = Duration::ZERO;
            for number in 0_u64.. {
                if end.load(Ordering::Relaxed) {
                    break;
                }
                let begun = Instant::now();
                let answer = request(number).timeout(DEADLINE).send().await?;
                let status = answer.status();
                ensure!(status.is_success(), "request {number}: {status}: {}", answer.text().await?);
                longest = longest.max(begun.elapsed());
                count.fetch_add(1, Ordering::Relaxed);
                if is_pausing.load(Ordering::Relaxed) {
                    tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                }
            }
            Ok(longest)
        };
        let task = tokio::spawn(async move {
            sending.await.inspect_err(|error: &anyhow::Error| *told.lock() = Some(format!("{error:#}")))
        });
        Self { ends, pauses, done, failure, task }
    }

    /// For a change that is so short that it could fall into a pause.
    pub(crate) fn stop_pausing(&self) {
        self.pauses.store(false, Ordering::Relaxed);
    }

    /// Waits until this many more requests have completed.
    pub(crate) async fn more(&self, requests: u64) -> Result<()> {
        let goal = self.done.load(Ordering::Relaxed) + requests;
        wait_until("requests continue", DEADLINE, async || {
            // Panic, because `wait_until` would keep retrying after an error.
            if let Some(failure) = self.failure.lock().as_ref() {
                panic!("the load has ended: {failure}");
            }
            Ok((self.done.load(Ordering::Relaxed) >= goal).then_some(()))
        })
        .await
    }

    /// Stops the load and returns the duration of the slowest request.
    pub(crate) async fn finish(self) -> Result<Duration> {
        self.ends.store(true, Ordering::Relaxed);
        self.task.await?
    }
}
