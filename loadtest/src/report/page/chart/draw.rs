//! Draws a chart in one size.

use std::fmt::Write;

use flotilla_charts::path::{alone, band, line, pixel};
use flotilla_charts::scale::{Scale, linear, logarithmic, logarithmic_ends, times};

use super::super::super::units::{duration, moment};
use super::super::text;
use super::backdrop::{Label, place};
use super::reduction::{reduced, width_s};
use super::{
    BOTTOM, Chart, Frame, HorizontalAxis, LANE_HEIGHT, LEFT, Line, Point, RIGHT, RIGHT_WITH_LABELS, TOP, hover,
};

/// Horizontal pixels per point of a line.
const PIXELS_A_POINT: f64 = 2.0;

/// A chart in one size, with the positions of all its elements.
pub(super) struct Drawing<'a> {
    pub(super) chart: &'a Chart<'a>,
    frame: &'a Frame,
    lines: Vec<(&'a Line, Vec<Point>)>,
    /// Seconds covered by one point.
    width_s: f64,
    pub(super) labels: Vec<Option<Label>>,
    pub(super) x: Scale,
    pub(super) y: Scale,
    ticks_up: Vec<f64>,
}

/// An `svg` element.
pub(super) fn drawing(chart: &Chart<'_>, frame: &Frame) -> String {
    let drawing = Drawing::of(chart, frame);
    let Drawing { x, y, .. } = &drawing;
    let id = format!("{}-{}", chart.id, frame.name);
    let height = pixel(y.start + BOTTOM);
    let mut svg = format!(
        "<svg class=\"chart {name}\" viewBox=\"0 0 {width} {height}\" role=\"img\" \
         aria-labelledby=\"{id}-title {id}-description\" data-hover=\"{hover}\">\n<title id=\"{id}-title\">{title}: {note}\
         </title>\n<desc id=\"{id}-description\">{description}</desc>\n",
        name = frame.name,
        width = frame.width,
        hover = text(&hover::json(chart, &drawing.lines, drawing.width_s, x, y)),
        title = chart.title,
        note = chart.note,
        description = text(&drawing.description()),
    );
    drawing.phases(&mut svg);
    drawing.grid(&mut svg);
    drawing.marks(&mut svg);
    drawing.curves(&mut svg);
    drawing.end_labels(&mut svg);
    svg.push_str("</svg>\n");
    svg
}

impl<'a> Drawing<'a> {
    fn of(chart: &'a Chart<'a>, frame: &'a Frame) -> Self {
        let needs_room =
            chart.lines.iter().any(|line| line.has_end_label) || matches!(chart.across, HorizontalAxis::Nines { .. });
        let right = frame.width - if needs_room { RIGHT_WITH_LABELS } else { RIGHT };
        let (HorizontalAxis::Time { span_s: to } | HorizontalAxis::Nines { to }) = chart.across;
        let x = Scale::from_zero(to, LEFT, right);
        let marks = chart.backdrop.map_or(&[][..], |backdrop| &backdrop.marks);
        let texts =
            marks.iter().map(|mark| (x.position(mark.at_s), frame.has_mark_texts.then_some(mark.text.as_str())));
        let labels = place(&texts.collect::<Vec<_>>(), frame.width - RIGHT, frame.lanes);
        let lanes = labels.iter().flatten().map(|label| label.lane + 1).max().unwrap_or(0);
        let top = TOP + lanes as f64 * LANE_HEIGHT;
        let width_s = width_s(to, (right - LEFT) / PIXELS_A_POINT);
        let points = |line: &'a Line| (line, reduced(&line.points, line.reduction, width_s, to));
        let lines: Vec<_> = chart.lines.iter().map(points).collect();
        let (y, ticks_up) = vertical(chart.up.is_logarithmic, &lines, top, frame);
        Self { chart, frame, lines, width_s, labels, x, y, ticks_up }
    }

    /// The alternative text for screen readers.
    fn description(&self) -> String {
        let unit = self.chart.up.unit;
        let mut description = match self.chart.across {
            HorizontalAxis::Time { span_s } => {
                format!("Line chart covering {}, with one point per {}.", duration(span_s), duration(self.width_s))
            }
            HorizontalAxis::Nines { .. } => "Line chart by percentile.".to_owned(),
        };
        for (line, points) in &self.lines {
            let values = points.iter().filter_map(|point| point.y).filter(|value| value.is_finite());
            let (low, high) =
                values.fold((f64::INFINITY, f64::NEG_INFINITY), |(low, high), value| (low.min(value), high.max(value)));
            let range =
                if low > high { "nothing".to_owned() } else { format!("{} to {}", unit.value(low), unit.value(high)) };
            let _ = write!(description, " {}: {range}.", line.name);
        }
        description
    }

    fn curves(&self, svg: &mut String) {
        let Drawing { x, y, lines, .. } = self;
        if let Some((upper, lower)) = self.chart.band {
            let (line, upper) = &lines[upper];
            let (_, lower) = &lines[lower];
            let _ = writeln!(svg, "<path class=\"band {}\" d=\"{}\"/>", line.class, band(upper, lower, x, y));
        }
        for (of, points) in lines {
            let _ = writeln!(svg, "<path class=\"line {}\" d=\"{}\"/>", of.class, line(points, x, y));
            for (x, y) in alone(points, x, y) {
                let _ = writeln!(svg, "<circle class=\"alone {}\" cx=\"{x}\" cy=\"{y}\" r=\"2.5\"/>", of.class);
            }
        }
    }

    /// Draws the names at the ends of the lines.
    fn end_labels(&self, svg: &mut String) {
        let Drawing { x, y, .. } = self;
        let last = |points: &[Point]| points.iter().rev().find_map(|point| point.y.filter(|value| y.can_show(*value)));
        let ends: Vec<(&Line, f64)> = self
            .lines
            .iter()
            .filter(|(line, _)| line.has_end_label)
            .filter_map(|(line, points)| last(points).map(|value| (*line, y.position(value))))
            .collect();
        let heights: Vec<f64> = ends.iter().map(|(_, height)| *height).collect();
        for ((line, _), height) in ends.iter().zip(spread(&heights, 13.0, y.start)) {
            let _ = writeln!(
                svg,
                "<text class=\"end\" x=\"{}\" y=\"{}\">{}</text>",
                x.end + 6.0,
                pixel(height + 4.0),
                text(&line.name)
            );
        }
    }
}

impl Drawing<'_> {
    /// Draws the axes and the grid lines.
    fn grid(&self, svg: &mut String) {
        let Drawing { x, y, frame, .. } = self;
        let unit = self.chart.up.unit;
        for value in &self.ticks_up {
            let at = pixel(y.position(*value));
            let _ = writeln!(
                svg,
                "<path class=\"grid\" d=\"M{} {at}H{}\"/><text class=\"up\" x=\"{}\" y=\"{}\">{}</text>",
                x.start,
                x.end,
                x.start - 8.0,
                at + 4.0,
                unit.tick(*value)
            );
        }
        let ticks: Vec<(f64, String)> = match self.chart.across {
            HorizontalAxis::Time { span_s } => {
                times(span_s, frame.ticks_across).into_iter().map(|at| (at, moment(at, span_s))).collect()
            }
            HorizontalAxis::Nines { to } => {
                (0..=to as u32).map(|nines| (f64::from(nines), percentile(nines))).collect()
            }
        };
        let bottom = pixel(y.start);
        let _ = writeln!(svg, "<path class=\"axis\" d=\"M{} {bottom}H{}\"/>", x.start, x.end);
        for (value, label) in ticks {
            let at = pixel(x.position(value));
            let _ = writeln!(
                svg,
                "<path class=\"axis\" d=\"M{at} {bottom}v4\"/><text class=\"across\" x=\"{at}\" y=\"{}\">{label}</text>",
                bottom + 18.0
            );
        }
    }
}

/// The vertical scale, and its ticks.
fn vertical(is_logarithmic: bool, lines: &[(&Line, Vec<Point>)], top: f64, frame: &Frame) -> (Scale, Vec<f64>) {
    let values = lines.iter().flat_map(|(_, points)| points).filter_map(|point| point.y);
    let values = values.filter(|value| value.is_finite() && (!is_logarithmic || *value > 0.0));
    let (low, high) =
        values.fold((f64::INFINITY, 0.0), |(low, high): (f64, f64), value| (low.min(value), high.max(value)));
    let (from, to, ticks) = if is_logarithmic {
        let (low, high) = if high > 0.0 { (low, high) } else { (1.0, 10.0) };
        let (from, to) = logarithmic_ends(low, high);
        (from, to, logarithmic(from, to, frame.ticks_up))
    } else {
        let ticks = linear(high, frame.ticks_up);
        (0.0, ticks.last().copied().unwrap_or(1.0), ticks)
    };
    (Scale { is_logarithmic, from, to, start: top + frame.plot_height, end: top }, ticks)
}

/// The label for the percentile with this many nines: `0 %`, `90 %`, `99.9 %`.
fn percentile(nines: u32) -> String {
    match nines {
        0 => "0 %".to_owned(),
        1 => "90 %".to_owned(),
        2 => "99 %".to_owned(),
        _ => format!("99.{} %", "9".repeat(nines as usize - 2)),
    }
}

/// Moves labels apart as little as possible, so that they keep their order, are `distance` apart, and stay above `bottom`.
fn spread(heights: &[f64], distance: f64, bottom: f64) -> Vec<f64> {
    let mut order: Vec<usize> = (0..heights.len()).collect();
    order.sort_by(|one, other| heights[*one].total_cmp(&heights[*other]));
    let mut spread = heights.to_vec();
    let mut free = f64::NEG_INFINITY;
    for index in &order {
        spread[*index] = spread[*index].max(free);
        free = spread[*index] + distance;
    }
    let mut free = bottom;
    for index in order.iter().rev() {
        spread[*index] = spread[*index].min(free);
        free = spread[*index] - distance;
    }
    spread
}

#[cfg(test)]
mod tests {
    use super::super::super::super::run::Mark;
    use super::super::backdrop::{Backdrop, Phase};
    use super::super::{ALONE, PAIRED, Reduction, Unit, VerticalAxis};
    use super::*;

    fn chart(backdrop: Option<&Backdrop>) -> Chart<'_> {
        let points = vec![Point::new(0.5, 0.0), Point::new(1.5, 50.0), Point::new(2.5, 100.0)];
        let reduction = Reduction::Rate { until_s: 3.0 };
        Chart {
            id: "rate".to_owned(),
            title: "Rate".to_owned(),
            note: "operations a second",
            across: HorizontalAxis::Time { span_s: 4.0 },
            up: VerticalAxis { unit: Unit::PerSecond, is_logarithmic: false },
            lines: vec![Line { name: "a".to_owned(), class: "s0".to_owned(), points, reduction, has_end_label: false }],
            band: None,
            backdrop,
        }
    }

    #[test]
    fn points_are_positioned_according_to_the_axes() {
        let svg = drawing(&chart(None), &PAIRED[0]);
        // 4 seconds span 472 pixels rightwards from 52, and 100 per second spans 190 pixels upwards from 198.
        assert!(svg.contains("<path class=\"line s0\" d=\"M111 198L229 103L347 8\"/>"), "{svg}");
        assert!(svg.contains("viewBox=\"0 0 536 224\""), "{svg}");
        assert!(svg.contains("<text class=\"up\" x=\"44\" y=\"12\">100</text>"), "{svg}");
        assert!(svg.contains("<text class=\"across\" x=\"288\" y=\"216\">2 s</text>"), "{svg}");
        assert!(svg.contains("Line chart covering 4 s, with one point per 1 s. a: 0.00 /s to 100 /s.</desc>"), "{svg}");
    }

    #[test]
    fn marks_are_behind_the_lines() {
        let mark = |at_s, until_s, text: &str| Mark { at_s, until_s, text: text.to_owned() };
        let backdrop = Backdrop {
            span_s: 4.0,
            phases: vec![Phase { name: "warm-up", from_s: 0.0, until_s: 1.0 }],
            marks: vec![mark(2.0, Some(3.0), "cut off node 2"), mark(3.0, None, "kill -9 node 1")],
        };
        let svg = drawing(&chart(Some(&backdrop)), &PAIRED[0]);
        assert!(svg.contains("<rect class=\"phase\" x=\"52\" y=\"28\" width=\"118\" height=\"190\"/>"), "{svg}");
        assert!(svg.contains("<rect class=\"span\" x=\"288\" y=\"28\" width=\"118\" height=\"190\"/>"), "{svg}");
        assert!(svg.contains("<title>2: kill -9 node 1</title><path class=\"moment\" d=\"M406 16V218\"/>"), "{svg}");
        assert!(!svg.contains("class=\"label\""), "numbers only where texts have no room");
        let wide = drawing(&chart(Some(&backdrop)), &ALONE[0]);
        assert!(wide.contains(">cut off node 2</text>"), "{wide}");
    }

    #[test]
    fn a_chart_without_values_still_has_axes() {
        let mut chart = chart(None);
        chart.lines[0].points.clear();
        chart.lines[0].reduction = Reduction::AsIs;
        chart.up = VerticalAxis { unit: Unit::Milliseconds, is_logarithmic: true };
        let svg = drawing(&chart, &PAIRED[0]);
        assert!(svg.contains("a: nothing.") && svg.contains(">10 ms</text>"), "{svg}");
    }

    #[test]
    fn percentiles_are_labelled() {
        assert_eq!([0, 1, 2, 3, 5].map(percentile), ["0 %", "90 %", "99 %", "99.9 %", "99.999 %"]);
    }

    #[test]
    fn labels_at_line_ends_are_kept_apart() {
        assert_eq!(spread(&[50.0, 52.0, 10.0], 12.0, 100.0), [50.0, 62.0, 10.0]);
        assert_eq!(spread(&[98.0, 99.0], 12.0, 100.0), [88.0, 100.0]);
    }
}
