//! The state of `top`: the latest cluster data, the current selection, and the handling of keys.

use std::time::{Duration, Instant};

use flotilla_api::Diagnosis;

use super::keys::KeyAction;
use super::rates::{History, Rates};
use super::snapshot;
use super::snapshot::{Alert, ClusterSnapshot, PollMessage};
use super::sort::{LaneOrder, NodeOrder};

/// A part of the screen that can have the keyboard focus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pane {
    Nodes,
    Lanes,
    Alerts,
}

const PANES: [Pane; 3] = [Pane::Nodes, Pane::Lanes, Pane::Alerts];

/// Whether `top` keeps running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    GoOn,
    End,
}

pub(super) struct App {
    /// The cluster's display name, such as `profile prod`.
    pub(super) name: Option<String>,
    pub(super) snapshot: Option<ClusterSnapshot>,
    /// When the latest data arrived, or the start time if none has.
    since: Instant,
    /// Why the last poll failed.
    pub(super) failure: Option<String>,
    diagnosis: Option<anyhow::Result<Diagnosis>>,
    pub(super) history: History,
    pub(super) rates: Rates,
    pub(super) pane: Pane,
    /// The selected row in each pane.
    selected: [usize; PANES.len()],
    pub(super) node_order: NodeOrder,
    pub(super) lane_order: LaneOrder,
    pub(super) is_paused: bool,
    pub(super) shows_help: bool,
}

impl App {
    pub(super) fn new(name: Option<String>, now: Instant) -> Self {
        Self {
            name,
            snapshot: None,
            since: now,
            failure: None,
            diagnosis: None,
            history: History::default(),
            rates: Rates::default(),
            pane: Pane::Nodes,
            selected: [0; PANES.len()],
            node_order: NodeOrder::default(),
            lane_order: LaneOrder::default(),
            is_paused: false,
            shows_help: false,
        }
    }

    /// Applies a report. Reports are ignored while paused.
    pub(super) fn take(&mut self, report: PollMessage, now: Instant) -> Next {
        if self.is_paused {
            return Next::GoOn;
        }
        match report {
            PollMessage::Failure(why) => self.failure = Some(why),
            PollMessage::Diagnosis(found) => self.diagnosis = Some(found),
            PollMessage::Snapshot(snapshot) => {
                self.rates = self.history.take(&snapshot, now);
                self.snapshot = Some(*snapshot);
                self.since = now;
                self.failure = None;
            }
        }
        Next::GoOn
    }

    pub(super) fn press(&mut self, key: KeyAction) -> Next {
        match key {
            // If the help is open, the quit key closes it first.
            KeyAction::Quit if self.shows_help => self.shows_help = false,
            KeyAction::Quit => return Next::End,
            KeyAction::Help => self.shows_help = !self.shows_help,
            KeyAction::Pause => self.is_paused = !self.is_paused,
            KeyAction::NextPane => self.pane = self.pane_after(1),
            KeyAction::PreviousPane => self.pane = self.pane_after(PANES.len() - 1),
            KeyAction::Up => *self.marked() = self.selected(self.pane).saturating_sub(1),
            KeyAction::Down => {
                let last = self.rows(self.pane).saturating_sub(1);
                *self.marked() = (self.selected(self.pane) + 1).min(last);
            }
            KeyAction::Sort => match self.pane {
                Pane::Nodes => self.node_order = self.node_order.next(),
                Pane::Lanes => self.lane_order = self.lane_order.next(),
                Pane::Alerts => {}
            },
            KeyAction::Redraw => {}
        }
        Next::GoOn
    }

    fn pane_after(&self, steps: usize) -> Pane {
        PANES[(index(self.pane) + steps) % PANES.len()]
    }

    fn marked(&mut self) -> &mut usize {
        &mut self.selected[index(self.pane)]
    }

    /// The selected row, clamped in case rows have disappeared.
    pub(super) fn selected(&self, pane: Pane) -> usize {
        self.selected[index(pane)].min(self.rows(pane).saturating_sub(1))
    }

    fn rows(&self, pane: Pane) -> usize {
        let Some(snapshot) = &self.snapshot else { return 0 };
        match pane {
            Pane::Nodes => snapshot.cluster.nodes.len(),
            Pane::Lanes => snapshot.lanes.len(),
            Pane::Alerts => self.alerts().len(),
        }
    }

    pub(super) fn alerts(&self) -> Vec<Alert> {
        self.snapshot.as_ref().map(|snapshot| snapshot::of(snapshot, self.diagnosis.as_ref())).unwrap_or_default()
    }

    pub(super) fn age(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.since)
    }
}

fn index(pane: Pane) -> usize {
    PANES.iter().position(|one| *one == pane).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::super::view::tests::snapshot;
    use super::*;

    fn app() -> App {
        let mut app = App::new(None, Instant::now());
        app.take(PollMessage::Snapshot(Box::new(snapshot())), Instant::now());
        app
    }

    #[test]
    fn each_key_triggers_its_action() {
        let mut app = app();
        for _ in 0..9 {
            app.press(KeyAction::Down);
        }
        assert_eq!(app.selected(Pane::Nodes), 2, "there are three nodes");
        app.press(KeyAction::Up);
        assert_eq!(app.selected(Pane::Nodes), 1);
        app.press(KeyAction::Sort);
        assert_eq!((app.node_order, app.lane_order), (NodeOrder::Health, LaneOrder::Depth));
        app.press(KeyAction::NextPane);
        app.press(KeyAction::Sort);
        assert_eq!((app.pane, app.lane_order), (Pane::Lanes, LaneOrder::Age));
        app.press(KeyAction::PreviousPane);
        app.press(KeyAction::PreviousPane);
        assert_eq!(app.pane, Pane::Alerts);
        app.press(KeyAction::Help);
        assert_eq!(app.press(KeyAction::Quit), Next::GoOn, "closes the help");
        assert_eq!(app.press(KeyAction::Quit), Next::End);
    }

    #[test]
    fn the_last_data_stays_visible_after_a_pause_or_a_failure() {
        let mut app = app();
        app.take(PollMessage::Failure("no answer".to_owned()), Instant::now());
        assert!(app.failure.is_some() && app.snapshot.is_some());
        app.press(KeyAction::Pause);
        app.take(PollMessage::Snapshot(Box::new(snapshot())), Instant::now());
        assert!(app.failure.is_some(), "news pass by");
        app.press(KeyAction::Pause);
        app.take(PollMessage::Snapshot(Box::new(snapshot())), Instant::now());
        assert!(app.failure.is_none());
    }

    #[test]
    fn the_last_row_is_selected_if_the_selected_row_disappears() {
        let mut app = app();
        app.press(KeyAction::Down);
        app.press(KeyAction::Down);
        let mut fewer = snapshot();
        fewer.cluster.nodes.truncate(1);
        app.take(PollMessage::Snapshot(Box::new(fewer)), Instant::now());
        assert_eq!(app.selected(Pane::Nodes), 0);
    }
}
