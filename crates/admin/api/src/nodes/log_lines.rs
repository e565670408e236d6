//! The request and response types for reading a node's recent log lines.

use std::collections::BTreeMap;

use crate::LogLevel;
use serde::{Deserialize, Serialize};

/// Selects log lines. Lines before a given time are returned newest first, and lines after a given time oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRequest {
    /// Microseconds since the Unix epoch.
    #[serde(default)]
    pub before_us: Option<u64>,
    /// Overrides `before_us`.
    #[serde(default)]
    pub after_us: Option<u64>,
    /// Excludes lines before this time, in either sort order.
    #[serde(default)]
    pub since_us: Option<u64>,
    /// The minimum severity.
    #[serde(default)]
    pub level: LogLevel,
    /// The search text, in lower case.
    #[serde(default)]
    pub contains: Option<String>,
    pub limit: usize,
}

/// The requested lines that the node still has.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLines {
    pub lines: Vec<NodeLogLine>,
    pub has_more: bool,
    pub kept: u64,
    pub lost: u64,
    /// 0 if the node has no lines.
    pub oldest_us: u64,
    pub newest_us: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLogLine {
    pub at_us: u64,
    pub level: LogLevel,
    pub target: String,
    pub message: String,
    #[serde(default)]
    pub fields: BTreeMap<String, String>,
}

impl LogRequest {
    /// Whether a line matches. `text` produces the whole line, and is called only if needed.
    pub fn wants(&self, level: LogLevel, at_us: u64, text: impl FnOnce() -> String) -> bool {
        level <= self.level
            && self.since_us.is_none_or(|since_us| at_us >= since_us)
            && self.contains.as_deref().is_none_or(|part| text().to_lowercase().contains(part))
    }
}
