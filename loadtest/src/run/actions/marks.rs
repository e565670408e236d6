//! Timestamped record of the actions taken during a run.

use std::time::Instant;

use parking_lot::Mutex;

use crate::report::run::Mark;

pub(super) struct Marks {
    begun: Instant,
    marks: Mutex<Vec<Mark>>,
}

impl Marks {
    pub(super) fn new(begun: Instant) -> Self {
        Self { begun, marks: Mutex::default() }
    }

    pub(super) fn begun(&self) -> Instant {
        self.begun
    }

    fn now_s(&self) -> f64 {
        self.begun.elapsed().as_secs_f64()
    }

    /// Records the start of an action. Pass the returned index to [`Self::over`] when it ends.
    pub(super) fn note(&self, text: String) -> usize {
        let mut marks = self.marks.lock();
        marks.push(Mark { at_s: self.now_s(), until_s: None, text });
        marks.len() - 1
    }

    pub(super) fn over(&self, position: usize) {
        if let Some(mark) = self.marks.lock().get_mut(position) {
            mark.until_s = Some(self.now_s());
        }
    }

    /// Like [`Self::over`], with a text that describes the result.
    pub(super) fn over_with(&self, position: usize, text: String) {
        self.over(position);
        if let Some(mark) = self.marks.lock().get_mut(position) {
            mark.text = text;
        }
    }

    pub(super) fn take(&self) -> Vec<Mark> {
        std::mem::take(&mut self.marks.lock())
    }
}
