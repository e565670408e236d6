//! Charts, rendered on the server so that they appear immediately and need no script. Each chart comes with a table of the same values,
//! which the script uses to show the value under the mouse pointer.

mod period;
mod scale;

use askama::Template;
use flotilla_api::{from_ms, to_ms};
use flotilla_charts::path;
use flotilla_charts::scale::Scale;
use jiff::Timestamp;

use super::filters;
pub(super) use period::{PERIODS, Period};
pub(super) use scale::Unit;

const WIDTH: f64 = 600.0;
const HEIGHT: f64 = 120.0;

/// A value with its timestamp.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Point {
    /// Milliseconds since the Unix epoch.
    pub(super) at_ms: u64,
    pub(super) value: f64,
}

/// The input for one line: its name and its points, oldest first.
pub(super) struct Line {
    pub(super) name: String,
    pub(super) points: Vec<Point>,
}

#[derive(Clone, Copy)]
pub(super) struct Subject {
    pub(super) title: &'static str,
    pub(super) unit: Unit,
    pub(super) period: Period,
    pub(super) now: Timestamp,
}

/// A line or bar chart that covers one period and has one scale.
#[derive(Template)]
#[template(path = "chart.html")]
pub(super) struct Chart {
    /// The figure's title: the subject's title, or the name of a node.
    title: String,
    subject: Subject,
    end: f64,
    is_bars: bool,
    lines: Vec<RenderedLine>,
    /// The start time of each step, and the value of every line in that step.
    rows: Vec<(Timestamp, Vec<String>)>,
}

/// One rendered line.
struct RenderedLine {
    name: String,
    path: String,
    /// The last value of a line or the sum of the bars, formatted for display.
    last: Option<String>,
    most: f64,
}

impl Chart {
    /// Draws a line chart. Lines with no points in the period are still listed by name.
    pub(super) fn lines(subject: Subject, lines: Vec<Line>) -> Self {
        Self::draw(subject.title.to_owned(), subject, None, lines, Kind::Lines)
    }

    /// Draws stacked bars that show the sums for each step.
    pub(super) fn bars(subject: Subject, lines: Vec<Line>) -> Self {
        Self::draw(subject.title.to_owned(), subject, None, lines, Kind::Bars)
    }

    /// Draws a small chart for each line, all with the same scale.
    pub(super) fn each(subject: Subject, lines: Vec<Line>) -> Vec<Self> {
        let most = lines.iter().filter_map(|line| most_of(&steps_of(subject, line, false))).fold(0.0, f64::max);
        let end = Some(subject.unit.end(most));
        let chart = |line: Line| Self::draw(line.name.clone(), subject, end, vec![line], Kind::Lines);
        lines.into_iter().map(chart).collect()
    }

    fn draw(title: String, subject: Subject, end: Option<f64>, lines: Vec<Line>, kind: Kind) -> Self {
        let is_bars = kind == Kind::Bars;
        let steps: Vec<_> = lines.iter().map(|line| steps_of(subject, line, is_bars)).collect();
        let stacked = |step: usize| steps.iter().filter_map(|line| line[step]).sum::<f64>();
        let most = if is_bars {
            (0..subject.period.steps()).map(stacked).fold(0.0, f64::max)
        } else {
            steps.iter().filter_map(|line| most_of(line)).fold(0.0, f64::max)
        };
        let end = end.unwrap_or_else(|| subject.unit.end(most));
        let mut below = vec![0.0; subject.period.steps()];
        let drawn = lines.iter().zip(&steps).map(|(line, values)| RenderedLine {
            name: line.name.clone(),
            path: path_of(values, kind, &mut below, end),
            last: summary_value(values, is_bars).map(|value| subject.unit.text(value)),
            most: most_of(values).unwrap_or(0.0),
        });
        let drawn = drawn.collect();
        let begin_ms = first_step_ms(subject);
        let row = |step: usize| {
            let cells =
                steps.iter().map(|line| line[step].map_or_else(|| "–".to_owned(), |one| subject.unit.text(one)));
            (from_ms(begin_ms + step as u64 * subject.period.step_ms), cells.collect())
        };
        Self { title, subject, end, is_bars, lines: drawn, rows: (0..subject.period.steps()).map(row).collect() }
    }

    pub(super) fn titled(self, title: &str) -> Self {
        Self { title: title.to_owned(), ..self }
    }

    /// The SVG path of a chart that has a single line.
    pub(super) fn path(&self) -> &str {
        self.lines.first().map_or("", |line| line.path.as_str())
    }

    pub(super) fn last(&self) -> Option<&str> {
        self.lines.first()?.last.as_deref()
    }

    fn is_empty(&self) -> bool {
        self.lines.iter().all(|line| line.last.is_none())
    }

    fn half(&self) -> String {
        self.subject.unit.text(self.end / 2.0)
    }

    fn top(&self) -> String {
        self.subject.unit.text(self.end)
    }

    fn marks(&self) -> [&'static str; 3] {
        self.subject.period.marks()
    }

    /// A text alternative for screen readers.
    fn in_words(&self) -> String {
        let told = self.lines.iter().filter_map(|line| {
            let (last, most) = (line.last.as_ref()?, self.subject.unit.text(line.most));
            let name = &line.name;
            Some(if self.is_bars {
                format!("{name}: {last} in total, at most {most} in one bar")
            } else {
                format!("{name}: now {last}, at most {most}")
            })
        });
        let told: Vec<_> = told.collect();
        format!("{} in the last {}. {}", self.subject.title, self.subject.period.name, told.join("; "))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Lines,
    Bars,
}

/// `below` holds the height of the bars already drawn in each step.
fn path_of(values: &[Option<f64>], kind: Kind, below: &mut [f64], end: f64) -> String {
    let (x, y) = (Scale::from_zero(values.len() as f64, 0.0, WIDTH), Scale::from_zero(end, HEIGHT, 0.0));
    let points: Vec<_> =
        values.iter().enumerate().map(|(step, y)| path::Point { x: step as f64 + 0.5, y: *y }).collect();
    if kind == Kind::Bars {
        return path::stacked_bars(&points, below, &x, &y);
    }
    // A single point is drawn as a zero-length line, visible through its round caps.
    let mut drawn = path::line(&points, &x, &y);
    drawn.extend(path::alone(&points, &x, &y).into_iter().map(|(x, y)| format!("M{x} {y}h0")));
    drawn
}

/// Steps are aligned to round times, so that the bars do not change as time passes.
fn first_step_ms(subject: Subject) -> u64 {
    let step_ms = subject.period.step_ms;
    (to_ms(subject.now) / step_ms + 1).saturating_sub(subject.period.steps() as u64) * step_ms
}

/// The mean of the points in each step, or their sum.
fn steps_of(subject: Subject, line: &Line, is_sum: bool) -> Vec<Option<f64>> {
    let (begin_ms, step_ms) = (first_step_ms(subject), subject.period.step_ms);
    let mut steps = vec![(0.0, 0.0); subject.period.steps()];
    for point in &line.points {
        let step = point.at_ms.checked_sub(begin_ms).map(|passed_ms| (passed_ms / step_ms) as usize);
        if let Some(step) = step.and_then(|step| steps.get_mut(step)) {
            step.0 += point.value;
            step.1 += 1.0;
        }
    }
    let value = |(sum, count): (f64, f64)| match (is_sum, count > 0.0) {
        (true, _) => Some(sum),
        (false, true) => Some(sum / count),
        (false, false) => None,
    };
    steps.into_iter().map(value).collect()
}

/// The number that summarises a series: the last value of a line, or the sum of bars.
fn summary_value(values: &[Option<f64>], is_bars: bool) -> Option<f64> {
    if is_bars { Some(values.iter().flatten().sum()) } else { values.iter().rev().flatten().next().copied() }
}

fn most_of(values: &[Option<f64>]) -> Option<f64> {
    values.iter().flatten().copied().reduce(f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE_MS: u64 = 60_000;

    fn subject() -> Subject {
        let now = from_ms(100_000 * MINUTE_MS + 1);
        Subject { title: "Events", unit: Unit::Count, period: Period::HOUR, now }
    }

    fn line(name: &str, points: &[(u64, f64)]) -> Line {
        let at = |before_min: u64| to_ms(subject().now) - before_min * MINUTE_MS;
        let points = points.iter().map(|(before_min, value)| Point { at_ms: at(*before_min), value: *value });
        Line { name: name.to_owned(), points: points.collect() }
    }

    #[test]
    fn a_chart_shows_only_its_period_and_has_a_table() {
        let lines = vec![line("ft1", &[(61, 9000.0), (3, 10.0), (2, 30.0), (0, 20.0)]), line("ft2", &[])];
        let chart = Chart::lines(subject(), lines);
        assert_eq!((chart.top().as_str(), chart.half().as_str()), ("40", "20"));
        assert_eq!(chart.in_words(), "Events in the last 1 hour. ft1: now 20, at most 30");
        assert_eq!(chart.rows.len(), 60);
        let ends: Vec<_> = chart.rows.iter().rev().take(4).map(|(_, cells)| cells.join(" ")).collect();
        assert_eq!(ends, ["20 –", "– –", "30 –", "10 –"]);
        assert_eq!(chart.lines[0].path, "M565 90L575 30M595 60h0", "broken where nothing was seen");
        let page = chart.render().unwrap();
        assert!(page.contains("ft2") && page.contains("<path class=\"line-1\""), "{page}");
        assert!(Chart::lines(subject(), Vec::new()).is_empty());
    }

    #[test]
    fn bars_are_stacked_and_show_sums() {
        let chart = Chart::bars(subject(), vec![line("good", &[(0, 3.0), (0, 4.0)]), line("failed", &[(0, 1.0)])]);
        assert_eq!((chart.top().as_str(), chart.lines[0].last.as_deref()), ("8", Some("7")));
        assert_eq!(chart.lines[1].path, "M591.0 15.0v-15.0h8.0v15.0z");
        let words = "good: 7 in total, at most 7 in one bar; failed: 1 in total, at most 1 in one bar";
        assert_eq!(chart.in_words(), format!("Events in the last 1 hour. {words}"));
    }

    #[test]
    fn the_axis_of_a_long_period_needs_no_time_zone() {
        let month = Subject { period: Period::MONTH_BY_DAY, now: "2026-12-30T10:00:00Z".parse().unwrap(), ..subject() };
        assert_eq!(Chart::bars(month, Vec::new()).marks(), ["30 days ago", "15 days ago", "now"]);
    }

    #[test]
    fn small_charts_share_one_scale() {
        let charts = Chart::each(subject(), vec![line("ft1", &[(0, 3.0)]), line("ft2", &[(0, 80.0)])]);
        assert_eq!(charts.iter().map(Chart::top).collect::<Vec<_>>(), ["80", "80"]);
    }
}
