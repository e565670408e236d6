//! The queue pane: event counts and rates, and graphs of the recent rounds.

use std::collections::VecDeque;

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style};
use ratatui::text::Line;
use ratatui::widgets::{Paragraph, Sparkline};

use super::{age, bad, doubtful, framed, rate};
use crate::output::bytes;
use crate::top::app::App;
use crate::top::snapshot::ClusterSnapshot;

/// Wide enough for the title and a minute of data.
const CURVE_COLUMNS_MIN: u16 = 17;
/// Wide enough for the whole history plus the borders.
const CURVE_COLUMNS_MAX: u16 = 242;

pub(super) fn draw(frame: &mut Frame<'_>, area: Rect, app: &App, snapshot: &ClusterSnapshot) {
    let curve_columns = (area.width / 4).clamp(CURVE_COLUMNS_MIN, CURVE_COLUMNS_MAX);
    let [numbers, depth, oldest] =
        Layout::horizontal([Constraint::Fill(1), Constraint::Length(curve_columns), Constraint::Length(curve_columns)])
            .areas(area);
    let block = framed("queue".to_owned(), app, None);
    frame.render_widget(Paragraph::new(lines(app, snapshot)).block(block), numbers);
    let now = &snapshot.cluster.queue;
    curve(frame, depth, app, format!("depth {}", snapshot.depth()), &app.history.depth);
    curve(frame, oldest, app, format!("oldest {}", age(now.oldest_ready_age_ms)), &app.history.oldest_ms);
}

fn lines(app: &App, snapshot: &ClusterSnapshot) -> Vec<Line<'static>> {
    let queue = &snapshot.cluster.queue;
    let room = &snapshot.cluster.room;
    let rates = &app.rates;
    let held = if queue.held > 0 { format!("{} held  ", queue.held) } else { String::new() };
    let decided =
        format!("{held}{} failed  {} outcome unknown  room {}", queue.dead, queue.outcome_unknown, room.level);
    let style = match (room.level.as_str(), queue.dead + queue.outcome_unknown + queue.held) {
        ("full", _) => bad(),
        ("tight", _) | (_, 1..) => doubtful(),
        _ => Style::new(),
    };
    let (transfers, traffic) = match rates.traffic() {
        Some(one) => (
            format!("{:.1} up  {:.1} down", one.uploads, one.downloads),
            format!("{} in  {} out", bytes(one.bytes_in as u64), bytes(one.bytes_out as u64)),
        ),
        None => ("-".to_owned(), "-".to_owned()),
    };
    let published = rate(rates.published);
    let completed = rate(rates.completed);
    let failed = rate(rates.failed);
    vec![
        Line::raw(format!(
            "{} ready  {} waiting  {} blocked  {} in progress",
            queue.ready, queue.waiting, queue.blocked, queue.leased
        )),
        Line::styled(decided, style),
        Line::raw(format!("events/s     {published} in  {completed} done  {failed} failed")),
        Line::raw(format!("transfers/s  {transfers}")),
        Line::raw(format!("bytes/s      {traffic}")),
    ]
}

/// Draws as many recent rounds as fit, with the newest on the right.
fn curve(frame: &mut Frame<'_>, area: Rect, app: &App, title: String, values: &VecDeque<u64>) {
    let room = usize::from(area.width.saturating_sub(2));
    let newest: Vec<u64> = values.iter().skip(values.len().saturating_sub(room)).copied().collect();
    let block = framed(title, app, None);
    // The scale reaches at least 1, so that a series of zeros stays at the bottom.
    let top = newest.iter().copied().max().unwrap_or(0).max(1);
    frame.render_widget(
        Sparkline::default().data(newest).max(top).style(Style::new().fg(Color::Green)).block(block),
        area,
    );
}
