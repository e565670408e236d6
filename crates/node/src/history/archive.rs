//! Ten-minute averages for the last 30 days. They are saved across restarts in `history.json`, which can be removed at any time.

use std::collections::VecDeque;

use flotilla_api::{ProcessSample, QueueStatus, Sample, to_ms};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::data_dir::DataDir;

/// The period of one average.
pub(super) const MEAN_MS: u64 = 600_000;
const MEANS_MAX: usize = (30 * 86_400_000 / MEAN_MS) as usize;
/// The number of averages between two writes of the file. A crash loses up to an hour.
const WRITE_EVERY: usize = 6;
const FORMAT_VERSION: u32 = 1;

#[derive(Debug, Default, Serialize, Deserialize)]
struct ArchiveFile {
    format_version: u32,
    /// Oldest first.
    means: VecDeque<Sample>,
}

pub(super) struct Archive {
    dir: DataDir,
    means: Mutex<VecDeque<Sample>>,
    /// The samples of the current ten-minute period.
    recent: Mutex<Vec<Sample>>,
}

impl Archive {
    pub(super) fn open(dir: DataDir) -> Self {
        let means = match dir.read_json::<ArchiveFile>(&dir.history_file()) {
            Ok(Some(kept)) if kept.format_version == FORMAT_VERSION => kept.means,
            Ok(None) => VecDeque::new(),
            Ok(Some(ArchiveFile { format_version, .. })) => {
                tracing::warn!(format_version, "the node's history has a different format version; starting a new one");
                VecDeque::new()
            }
            Err(error) => {
                tracing::warn!(%error, "the node's history cannot be read; starting a new one");
                VecDeque::new()
            }
        };
        Self { dir, means: Mutex::new(means), recent: Mutex::default() }
    }

    pub(super) fn push(&self, sample: Sample) {
        let mut recent = self.recent.lock();
        let begins_new = recent.first().is_some_and(|first| slot(first, MEAN_MS) != slot(&sample, MEAN_MS));
        let ended = if begins_new { std::mem::take(&mut *recent) } else { Vec::new() };
        recent.push(sample);
        drop(recent);
        if let Some(mean) = mean(&ended) {
            self.keep(mean);
        }
    }

    fn keep(&self, mean: Sample) {
        let mut means = self.means.lock();
        means.push_back(mean);
        while means.len() > MEANS_MAX {
            means.pop_front();
        }
        let is_due = slot(&means[means.len() - 1], MEAN_MS).is_multiple_of(WRITE_EVERY as u64);
        let kept = is_due.then(|| ArchiveFile { format_version: FORMAT_VERSION, means: means.clone() });
        drop(means);
        // Serialising numbers and times cannot fail.
        let bytes = kept.and_then(|kept| serde_json::to_vec(&kept).ok());
        if let Some(bytes) = bytes
            && let Err(error) = self.dir.write(&self.dir.history_file(), &bytes)
        {
            tracing::warn!(%error, "the node's history could not be saved");
        }
    }

    /// Averages over `every_ms`, oldest first.
    pub(super) fn since(&self, since_ms: u64, every_ms: u64) -> Vec<Sample> {
        let every_ms = every_ms.max(MEAN_MS);
        let mut all: Vec<Sample> = self.means.lock().iter().filter(|one| to_ms(one.at) > since_ms).cloned().collect();
        all.extend(mean(&self.recent.lock()));
        all.chunk_by(|one, next| slot(one, every_ms) == slot(next, every_ms)).filter_map(mean).collect()
    }
}

fn slot(sample: &Sample, every_ms: u64) -> u64 {
    to_ms(sample.at) / every_ms
}

/// Averages the samples. The time and the slowly changing totals are taken from the last sample.
fn mean(samples: &[Sample]) -> Option<Sample> {
    let last = samples.last()?;
    let count = samples.len() as f64;
    let of = |value: fn(&Sample) -> f64| samples.iter().map(value).sum::<f64>() / count;
    let whole = |value: fn(&Sample) -> u64| samples.iter().map(value).sum::<u64>() / samples.len() as u64;
    let processes: Vec<ProcessSample> = samples.iter().filter_map(|one| one.process).collect();
    let process = processes.last().map(|last| ProcessSample {
        processors: processes.iter().map(|one| one.processors).sum::<f64>() / processes.len() as f64,
        resident_bytes: last.resident_bytes,
    });
    Some(Sample {
        at: last.at,
        queue: QueueStatus {
            ready: whole(|one| one.queue.ready),
            waiting: whole(|one| one.queue.waiting),
            blocked: whole(|one| one.queue.blocked),
            leased: whole(|one| one.queue.leased),
            dead: last.queue.dead,
            outcome_unknown: last.queue.outcome_unknown,
            held: last.queue.held,
            oldest_ready_age_ms: samples.iter().map(|one| one.queue.oldest_ready_age_ms).max().unwrap_or(0),
        },
        published_per_s: of(|one| one.published_per_s),
        completed_per_s: of(|one| one.completed_per_s),
        uploads_per_s: of(|one| one.uploads_per_s),
        downloads_per_s: of(|one| one.downloads_per_s),
        bytes_in_per_s: of(|one| one.bytes_in_per_s),
        bytes_out_per_s: of(|one| one.bytes_out_per_s),
        workers: last.workers,
        workers_busy: whole(|one| one.workers_busy),
        process,
        machine: samples.iter().rev().find_map(|one| one.machine),
    })
}

#[cfg(test)]
mod tests {
    use flotilla_api::from_ms;

    use super::*;

    fn sample(at_ms: u64, rate: f64) -> Sample {
        Sample {
            at: from_ms(at_ms),
            queue: QueueStatus { ready: rate as u64, ..QueueStatus::default() },
            published_per_s: 0.0,
            completed_per_s: 0.0,
            uploads_per_s: rate,
            downloads_per_s: 0.0,
            bytes_in_per_s: 0.0,
            bytes_out_per_s: 0.0,
            workers: 4,
            workers_busy: 0,
            process: None,
            machine: None,
        }
    }

    fn rates(samples: &[Sample]) -> Vec<f64> {
        samples.iter().map(|one| one.uploads_per_s).collect()
    }

    #[test]
    fn averages_survive_a_restart_and_can_be_merged_over_longer_periods() {
        let folder = tempfile::tempdir().unwrap();
        let archive = Archive::open(DataDir::new(folder.path()));
        // Two samples per ten minutes, starting at the beginning of a day.
        for number in 1..=13 {
            archive.push(sample(number * MEAN_MS, number as f64));
            archive.push(sample(number * MEAN_MS + 10_000, number as f64 + 2.0));
        }
        assert_eq!(rates(&archive.since(0, MEAN_MS))[..3], [2.0, 3.0, 4.0]);
        // Half-hour averages starting at 20 minutes: periods 3 to 5, then 6 to 8.
        assert_eq!(rates(&archive.since(3 * MEAN_MS, 3 * MEAN_MS))[..2], [5.0, 8.0]);
        let after = Archive::open(DataDir::new(folder.path()));
        assert_eq!(rates(&after.since(0, MEAN_MS)).len(), 12, "the last write was two hours in");
    }

    #[test]
    fn an_unreadable_history_file_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        for text in ["", "{", r#"{"format_version": 99, "means": []}"#] {
            std::fs::write(dir.history_file(), text).unwrap();
            assert!(Archive::open(dir.clone()).since(0, MEAN_MS).is_empty(), "{text}");
        }
    }

    #[test]
    fn the_first_format_version_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        std::fs::write(dir.history_file(), include_str!("history-1.json")).unwrap();
        assert_eq!(rates(&Archive::open(dir).since(0, MEAN_MS)), [2.5]);
    }
}
