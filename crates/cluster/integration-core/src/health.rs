//! Tracks whether each integration responds to this node.

use std::collections::BTreeMap;

use flotilla_model::{FailureText, IntegrationName};
use parking_lot::Mutex;

/// The health of one integration, as seen from this node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Health {
    pub answered_total: u64,
    pub failed_total: u64,
    /// The error of the last request, or `None` if it got a response.
    pub failure: Option<String>,
}

/// The health of integrations by name.
#[derive(Default)]
pub struct HealthOfAll(Mutex<BTreeMap<IntegrationName, Health>>);

impl HealthOfAll {
    pub fn note<T, E: std::fmt::Display>(&self, name: &IntegrationName, result: &Result<T, E>) {
        let mut all = self.0.lock();
        let health = all.entry(name.clone()).or_default();
        match result {
            Ok(_) => {
                health.answered_total += 1;
                health.failure = None;
            }
            Err(error) => {
                health.failed_total += 1;
                health.failure = Some(error.to_string());
            }
        }
    }

    pub fn keep(&self, is_there: impl Fn(&IntegrationName) -> bool) {
        self.0.lock().retain(|name, _| is_there(name));
    }

    pub fn all(&self) -> BTreeMap<IntegrationName, Health> {
        self.0.lock().clone()
    }
}

/// One step of a test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    pub server: String,
    pub took_ms: u64,
    /// The result, or the reason for the failure.
    pub result: Result<String, FailureText>,
}
