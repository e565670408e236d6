//! The background of charts over time: warm-up, drain, and numbered marks for faults and changes, with labels that do not overlap.

use std::fmt::Write;

use flotilla_charts::path::pixel;

use super::super::super::run::{Mark, Run};
use super::super::text;
use super::draw::Drawing;
use super::{LANE_HEIGHT, TOP};

pub(in super::super) struct Backdrop {
    /// The length of the time axis, greater than 0. All charts use the same length, so that they line up vertically.
    pub(in super::super) span_s: f64,
    /// Periods whose operations are excluded from the totals.
    pub(super) phases: Vec<Phase>,
    /// Numbered from 1. All marks lie within the axis.
    pub(in super::super) marks: Vec<Mark>,
}

pub(super) struct Phase {
    pub(super) name: &'static str,
    pub(super) from_s: f64,
    pub(super) until_s: f64,
}

impl Backdrop {
    pub(in super::super) fn of(run: &Run) -> Self {
        let span = run.span_s();
        let span_s = if span > 0.0 { span } else { 1.0 };
        let warm_up = Phase { name: "warm-up", from_s: 0.0, until_s: run.warm_up_s };
        let drain =
            run.drain_s.map(|drain| Phase { name: "drain", from_s: run.duration_s, until_s: run.duration_s + drain });
        let lasts = |phase: &Phase| phase.until_s > phase.from_s && phase.until_s <= span_s;
        // A mark before the first operation is drawn at the start. No mark is dropped, because they are numbered.
        let shown = |at: f64| if at.is_finite() { at.clamp(0.0, span_s) } else { 0.0 };
        let mark =
            |mark: &Mark| Mark { at_s: shown(mark.at_s), until_s: mark.until_s.map(shown), text: mark.text.clone() };
        Self {
            span_s,
            phases: [Some(warm_up), drain].into_iter().flatten().filter(lasts).collect(),
            marks: run.marks.iter().map(mark).collect(),
        }
    }
}

impl Drawing<'_> {
    /// Draws the warm-up and the drain.
    pub(super) fn phases(&self, svg: &mut String) {
        let Drawing { x, y, .. } = self;
        for phase in self.chart.backdrop.map_or(&[][..], |backdrop| &backdrop.phases) {
            let left = pixel(x.position(phase.from_s));
            let right = pixel(x.position(phase.until_s));
            let top = pixel(y.end);
            let height = pixel(y.start - y.end);
            let _ = writeln!(
                svg,
                "<rect class=\"phase\" x=\"{left}\" y=\"{top}\" width=\"{}\" height=\"{height}\"/>",
                pixel(right - left)
            );
            if right - left > phase.name.len() as f64 * 6.0 + 8.0 {
                let _ = writeln!(
                    svg,
                    "<text class=\"phase-name\" x=\"{}\" y=\"{}\">{}</text>",
                    pixel(left.midpoint(right)),
                    pixel(y.end + 14.0),
                    phase.name
                );
            }
        }
    }

    pub(super) fn marks(&self, svg: &mut String) {
        let Some(Backdrop { marks, .. }) = self.chart.backdrop else { return };
        let Drawing { x, y, .. } = self;
        for (index, (mark, label)) in marks.iter().zip(&self.labels).enumerate() {
            let at = pixel(x.position(mark.at_s));
            let bottom = pixel(y.start);
            let top = label.as_ref().map_or(y.end, |label| TOP + label.lane as f64 * LANE_HEIGHT + 8.0);
            let _ = write!(svg, "<g class=\"mark\"><title>{}: {}</title>", index + 1, text(&mark.text));
            if let Some(until) = mark.until_s.filter(|until| *until > mark.at_s) {
                let width = pixel(x.position(until) - at);
                let height = pixel(y.start - y.end);
                let _ = write!(
                    svg,
                    "<rect class=\"span\" x=\"{at}\" y=\"{}\" width=\"{width}\" height=\"{height}\"/>",
                    pixel(y.end)
                );
            }
            let _ = write!(svg, "<path class=\"moment\" d=\"M{at} {}V{bottom}\"/>", pixel(top));
            if let Some(label) = label {
                mark_label(svg, index + 1, label);
            }
            svg.push_str("</g>\n");
        }
    }
}

fn mark_label(svg: &mut String, number: usize, label: &Label) {
    let badge = badge_width(number);
    let top = TOP + label.lane as f64 * LANE_HEIGHT - 4.0;
    let left = pixel(if label.is_text_left { label.right - badge } else { label.left });
    let _ = write!(
        svg,
        "<rect class=\"badge\" x=\"{left}\" y=\"{top}\" width=\"{badge}\" height=\"16\" rx=\"4\"/>\
         <text class=\"number\" x=\"{}\" y=\"{}\">{number}</text>",
        pixel(left + badge / 2.0),
        top + 12.0
    );
    let Some(of) = &label.text else { return };
    let (class, at) =
        if label.is_text_left { ("label left", left - BADGE_GAP) } else { ("label", left + badge + BADGE_GAP) };
    let _ = write!(svg, "<text class=\"{class}\" x=\"{}\" y=\"{}\">{}</text>", pixel(at), top + 12.0, text(of));
}

/// The label of a mark.
#[derive(Debug, PartialEq)]
pub(super) struct Label {
    pub(super) lane: usize,
    /// The left and right ends, in pixels.
    pub(super) left: f64,
    pub(super) right: f64,
    /// The badge with the number is at the mark; the text is beside it, on the side with room.
    pub(super) is_text_left: bool,
    pub(super) text: Option<String>,
}

/// The width in pixels.
fn badge_width(number: usize) -> f64 {
    if number < 10 { 16.0 } else { 23.0 }
}

/// The gap between badge and text.
const BADGE_GAP: f64 = 5.0;
/// The gap between two labels in a lane.
const DISTANCE: f64 = 8.0;
/// The average width of a character in a label.
const CHARACTER: f64 = 6.1;
const LONGEST_TEXT: usize = 42;

/// Places the labels of the marks at these pixel positions, in order. A label goes into the first lane with room. Its text is to the right
/// of the badge, or to the left if it would overflow the drawing. If it fits nowhere, the text is dropped first, and then the whole label.
pub(super) fn place(marks: &[(f64, Option<&str>)], right: f64, lanes: usize) -> Vec<Option<Label>> {
    let mut ends = vec![f64::NEG_INFINITY; lanes];
    let mut placed = Vec::with_capacity(marks.len());
    for (index, (at, text)) in marks.iter().enumerate() {
        let half = badge_width(index + 1) / 2.0;
        let with_text = text.map(shortened).into_iter().flat_map(|text| {
            let room = BADGE_GAP + text.chars().count() as f64 * CHARACTER;
            [(half, half + room, text.clone()), (half + room, half, text)]
        });
        let candidates = with_text.map(|(left, right, text)| (left, right, Some(text))).chain([(half, half, None)]);
        let label = candidates.into_iter().find_map(|(before, after, text)| {
            let left = at - before;
            let end = at + after;
            let is_text_left = before > after;
            let lane = ends.iter().position(|end| left >= end + DISTANCE)?;
            // A badge without text may sit at the very edge.
            let fits = text.is_none() || end <= right;
            fits.then_some(Label { lane, left, right: end, is_text_left, text })
        });
        if let Some(label) = &label {
            ends[label.lane] = label.right;
        }
        placed.push(label);
    }
    placed
}

fn shortened(text: &str) -> String {
    if text.chars().count() <= LONGEST_TEXT {
        return text.to_owned();
    }
    let kept: String = text.chars().take(LONGEST_TEXT - 1).collect();
    format!("{}…", kept.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_do_not_overlap() {
        let marks = [(100.0, Some("kill -9 node 1")), (110.0, Some("cut off node 2")), (400.0, None)];
        let labels = place(&marks, 1_000.0, 2);
        let lanes: Vec<usize> = labels.iter().flatten().map(|label| label.lane).collect();
        assert_eq!(lanes, [0, 1, 0]);
        assert_eq!(labels[0].as_ref().unwrap().left, 92.0);
        let near_the_end = place(&[(990.0, Some("kill -9 node 1"))], 1_000.0, 1);
        let label = near_the_end[0].as_ref().unwrap();
        assert_eq!((label.right, label.is_text_left), (998.0, true));
    }

    #[test]
    fn labels_that_do_not_fit_are_dropped() {
        let marks = [(100.0, Some("first")), (124.0, Some("second")), (126.0, Some("third"))];
        let labels = place(&marks, 1_000.0, 1);
        assert!(labels[0].as_ref().unwrap().text.is_some());
        assert_eq!((labels[1].is_none(), labels[2].is_none()), (true, true));
        assert_eq!(shortened(&"x".repeat(50)).chars().count(), LONGEST_TEXT);
    }
}
