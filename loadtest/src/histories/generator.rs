//! Generates the steps of a history. They depend only on the seed and the history's number.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::clients::Protocol;
use super::reference::{Name, SOURCE_BYTES_MAX, Source, TransferId};

/// Number of random draws. Each adds either one operation, or a failing operation and the client's reaction to it.
const DRAWS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Put,
    /// An SFTP put that opens the file without truncating it.
    PutInPlace,
    /// A put that repeats the bytes of the latest put to this name.
    Repeat,
    /// An append without a size query.
    Append,
    /// An append after a size query.
    AppendAtSize,
    /// Queries the size, then sends the rest of the latest put to this name.
    Resume,
}

/// A protocol, and a number that selects the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Choice {
    pub(super) protocol: Protocol,
    pub(super) node: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct UploadPlan {
    pub(super) action: Action,
    pub(super) name: Name,
    pub(super) choice: Choice,
    /// The bytes to send, unless the action reuses those of an earlier put.
    pub(super) source: Source,
    /// After a size query, use `APPE` or the append flag instead of only an offset.
    pub(super) has_append_flag: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Logs in, and queries the size if the action needs it.
    Prepare(TransferId, UploadPlan),
    Open(TransferId),
    Send {
        id: TransferId,
        percent: usize,
    },
    /// Sends the rest and waits for the acknowledgement.
    Finish(TransferId),
    Break(TransferId),
    /// All open transfers stay idle for more than a second.
    Pause,
    Rename(Name, Choice),
    Delete(Name, Choice),
    LimitQuota,
    LiftQuota,
}

struct Drawing {
    random: ChaCha8Rng,
    steps: Vec<Step>,
    /// The remaining steps of each held transfer, and the number of draws left before it continues.
    held: Vec<(usize, Vec<Step>)>,
    uploads: u8,
}

pub(super) fn steps(seed: u64, number: u64, has_quota: bool) -> Vec<Step> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    random.set_stream(number);
    let mut drawing = Drawing { random, steps: Vec::new(), held: Vec::new(), uploads: 0 };
    // Most histories start with an existing file.
    if drawing.random.random_bool(0.7) {
        drawing.complete(Action::Put, 0);
    }
    for _ in 0..DRAWS {
        drawing.operation(has_quota);
        drawing.release_held();
    }
    while !drawing.held.is_empty() {
        drawing.release_held();
    }
    drawing.steps
}

impl Drawing {
    fn operation(&mut self, has_quota: bool) {
        // Most operations use the same name, so that they interact.
        let name = Name::from(self.random.random_bool(0.15));
        let action =
            self.pick(&[(Action::Put, 8), (Action::PutInPlace, 2), (Action::Append, 6), (Action::AppendAtSize, 4)]);
        match self.random.random_range(0..100) {
            0..25 => self.complete(action, name),
            25..50 => self.broken(action, name),
            50..72 => self.hold(action, name),
            72..82 if has_quota => self.over_quota(action, name),
            72..82 => self.broken(Action::Put, name),
            82..93 => {
                let step = Step::Rename(Name::from(self.random.random_bool(0.4)), self.choice(true));
                self.steps.push(step);
            }
            _ => {
                let step = Step::Delete(name, self.choice(true));
                self.steps.push(step);
            }
        }
    }

    fn pick<T: Copy>(&mut self, weighted: &[(T, u32)]) -> T {
        weighted.choose_weighted(&mut self.random, |(_, weight)| *weight).unwrap_or(&weighted[0]).0
    }

    fn choice(&mut self, has_https: bool) -> Choice {
        let protocol = self.pick(&[(Protocol::Sftp, 2), (Protocol::Ftps, 2), (Protocol::Https, has_https.into())]);
        Choice { protocol, node: self.random.random_range(0..60) }
    }

    /// Adds the first step of an upload.
    fn prepare(&mut self, action: Action, name: Name) -> TransferId {
        // Cover all three storage paths: files carried in the log, files in segments, and standalone files.
        let (least, most) =
            self.pick(&[((16, 16 << 10), 9), ((16 << 10, 128 << 10), 9), ((256 << 10, SOURCE_BYTES_MAX), 2)]);
        let source = Source { number: self.uploads, length: self.random.random_range(least..most) };
        let choice = self.choice(matches!(action, Action::Put | Action::Repeat));
        let plan = UploadPlan { action, name, choice, source, has_append_flag: self.random.random() };
        let id = TransferId::from(self.uploads);
        self.uploads += 1;
        self.steps.push(Step::Prepare(id, plan));
        id
    }

    /// Opens an upload and sends none, some or all of its bytes.
    fn beginning(&mut self, id: TransferId) -> Vec<Step> {
        let some = self.random.random_range(1..100);
        match self.pick(&[(0, 2), (some, 7), (100, 1)]) {
            0 => vec![Step::Open(id)],
            percent => vec![Step::Open(id), Step::Send { id, percent }],
        }
    }

    fn begin(&mut self, action: Action, name: Name) -> TransferId {
        let id = self.prepare(action, name);
        let beginning = self.beginning(id);
        self.steps.extend(beginning);
        id
    }

    fn maybe_pause(&mut self, probability: f64) {
        if self.random.random_bool(probability) {
            self.steps.push(Step::Pause);
        }
    }

    fn complete(&mut self, action: Action, name: Name) {
        let id = self.begin(action, name);
        self.maybe_pause(0.05);
        self.steps.push(Step::Finish(id));
    }

    fn broken(&mut self, action: Action, name: Name) {
        let id = self.begin(action, name);
        self.maybe_pause(0.3);
        self.steps.push(Step::Break(id));
        self.react(action, name);
    }

    /// Keeps a transfer open and idle during the next operations, then finishes or interrupts it.
    fn hold(&mut self, action: Action, name: Name) {
        let id = self.prepare(action, name);
        let mut later = self.beginning(id);
        // Some clients wait between the size query and the upload.
        if !matches!(action, Action::Resume | Action::AppendAtSize) || self.random.random_bool(0.6) {
            self.steps.append(&mut later);
        }
        let is_broken = self.random.random_bool(0.45);
        later.push(if is_broken { Step::Break(id) } else { Step::Finish(id) });
        self.held.push((self.random.random_range(1..=3), later));
        if is_broken && action != Action::Resume {
            self.react(action, name);
        }
    }

    /// The quota shrinks before or during the upload.
    fn over_quota(&mut self, action: Action, name: Name) {
        let is_limited_first = self.random.random_bool(0.6);
        self.steps.extend(is_limited_first.then_some(Step::LimitQuota));
        let id = self.begin(action, name);
        self.maybe_pause(0.3);
        self.steps.extend((!is_limited_first).then_some(Step::LimitQuota));
        self.steps.extend([Step::Finish(id), Step::LiftQuota]);
        self.react(action, name);
    }

    /// Adds the client's reaction to a failed upload. A resume may itself fail.
    fn react(&mut self, failed: Action, name: Name) {
        if matches!(failed, Action::Append | Action::AppendAtSize) {
            return self.complete(failed, name);
        }
        match self.random.random_range(0..100) {
            0..45 => self.complete(Action::Resume, name),
            45..58 => self.hold(Action::Resume, name),
            58..68 if failed != Action::Resume => self.broken(Action::Resume, name),
            58..88 => self.complete(Action::Repeat, name),
            _ => {}
        }
    }

    fn release_held(&mut self) {
        for (draws, later) in std::mem::take(&mut self.held) {
            match draws {
                0 => self.steps.extend(later),
                _ => self.held.push((draws - 1, later)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_history_is_reproducible_and_ends_every_transfer() {
        for number in 0..500 {
            let drawn = steps(7, number, true);
            assert_eq!(drawn, steps(7, number, true));
            assert_ne!(drawn, steps(8, number, true));
            assert!(!steps(7, number, false).contains(&Step::LimitQuota));
            let mut open = Vec::new();
            for step in drawn {
                match step {
                    Step::Prepare(id, plan) if plan.source.number < 26 => open.push(id),
                    Step::Prepare(..) => panic!("more sources than letters"),
                    Step::Open(id) | Step::Send { id, .. } => assert!(open.contains(&id)),
                    Step::Finish(id) | Step::Break(id) => open.retain(|other| *other != id),
                    _ => {}
                }
            }
            assert!(open.is_empty(), "history {number} leaves {open:?} open");
        }
    }
}
