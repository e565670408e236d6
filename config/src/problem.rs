//! Reports all mistakes in a configuration together, each with its location, its cause and a suggested fix.

use std::fmt;

/// The reason why a string is not a valid value of the expected type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    pub message: String,
    pub remedy: String,
}

impl Mismatch {
    pub fn new(message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { message: message.into(), remedy: remedy.into() }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}; {}", self.message, self.remedy)
    }
}

impl std::error::Error for Mismatch {}

/// One mistake. `key` is the dotted key, or the file when the file as a whole is at fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub key: String,
    pub message: String,
    pub remedy: String,
}

impl Problem {
    pub(crate) fn new(key: impl Into<String>, message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { key: key.into(), message: message.into(), remedy: remedy.into() }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}\n    fix: {}", self.key, self.message, self.remedy)
    }
}

/// All mistakes in a configuration, in key order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigError {
    pub problems: Vec<Problem>,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.problems.len() {
            1 => write!(formatter, "the configuration has a problem")?,
            count => write!(formatter, "the configuration has {count} problems")?,
        }
        for problem in &self.problems {
            write!(formatter, "\n  {problem}")?;
        }
        Ok(())
    }
}

impl std::error::Error for ConfigError {}

/// The known name nearest to `name`, ignoring case; `None` when nothing is similar.
pub(crate) fn nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let lower = name.to_lowercase();
    known
        .map(|candidate| (similarity(&lower, &candidate.to_lowercase()), candidate))
        .filter(|(similarity, _)| *similarity >= 0.7)
        .map(|(similarity, candidate)| (rank(&lower, similarity, candidate), candidate))
        .max_by(|(left, _), (right, _)| left.total_cmp(right))
        .map(|(_, candidate)| candidate)
}

/// Ranks a similar name higher if it shares a prefix with `name`: people remember how a word begins.
fn rank(name: &str, similarity: f64, candidate: &str) -> f64 {
    let candidate = candidate.to_lowercase();
    let begins = match candidate.rsplit_once('.') {
        Some((_, last)) if !name.contains('.') => last,
        _ => &candidate,
    };
    let same = name.bytes().zip(begins.bytes()).take_while(|(one, other)| one == other).count();
    similarity + same as f64 / name.len().max(begins.len()).max(1) as f64
}

/// Also compares the last part of a dotted name, because people remember `maxThreads` rather than the whole path.
fn similarity(name: &str, candidate: &str) -> f64 {
    let whole = strsim::normalized_damerau_levenshtein(name, candidate);
    match candidate.rsplit_once('.') {
        Some((_, last)) if !name.contains('.') => whole.max(strsim::normalized_damerau_levenshtein(name, last)),
        _ => whole,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typos_get_a_suggestion_but_unrelated_names_do_not() {
        let known = [
            "Cluster.mode",
            "EventQueue.maxBytes",
            "EventQueue.maxRetryCount",
            "Files.replicas",
            "Pool.GeneralMessageProcessing.maxThreads",
        ];
        let cases = [
            ("cluster.mode", Some("Cluster.mode")),
            ("Cluster.mdoe", Some("Cluster.mode")),
            ("maxThreads", Some("Pool.GeneralMessageProcessing.maxThreads")),
            ("File.replica", Some("Files.replicas")),
            ("EventQueue.maxRetries", Some("EventQueue.maxRetryCount")),
            ("colour", None),
            ("", None),
        ];
        for (name, expected) in cases {
            assert_eq!(nearest(name, known.into_iter()), expected, "{name}");
        }
    }
}
