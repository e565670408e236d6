//! Converts points to the data of SVG paths.

use std::fmt::Write;

use crate::scale::Scale;

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    pub x: f64,
    /// `None` for a gap.
    pub y: Option<f64>,
}

impl Point {
    pub fn new(x: f64, y: f64) -> Self {
        Self { x, y: Some(y) }
    }

    pub fn gap(x: f64) -> Self {
        Self { x, y: None }
    }
}

/// Rounds a coordinate to one decimal. Finer differences are invisible.
pub fn pixel(value: f64) -> f64 {
    // Adding zero turns -0.0 into 0.0.
    (value * 10.0).round() / 10.0 + 0.0
}

/// Splits a line at its gaps into segments, in pixels.
fn parts(points: &[Point], x: &Scale, y: &Scale) -> Vec<Vec<(f64, f64)>> {
    let mut parts = vec![Vec::new()];
    for point in points {
        match point.y.filter(|value| y.can_show(*value) && x.can_show(point.x)) {
            Some(value) => {
                if let Some(part) = parts.last_mut() {
                    part.push((pixel(x.position(point.x)), pixel(y.position(value))));
                }
            }
            None => parts.push(Vec::new()),
        }
    }
    parts.retain(|part| !part.is_empty());
    parts
}

/// A path through all points, interrupted at gaps.
pub fn line(points: &[Point], x: &Scale, y: &Scale) -> String {
    let mut path = String::new();
    for part in parts(points, x, y).iter().filter(|part| part.len() > 1) {
        for (index, (x, y)) in part.iter().enumerate() {
            // Writing to a string does not fail.
            let _ = write!(path, "{}{x} {y}", if index == 0 { 'M' } else { 'L' });
        }
    }
    path
}

/// The points with a gap on both sides, which a line would not show.
pub fn alone(points: &[Point], x: &Scale, y: &Scale) -> Vec<(f64, f64)> {
    parts(points, x, y).into_iter().filter(|part| part.len() == 1).flatten().collect()
}

/// The area between two lines whose points have the same x coordinates.
pub fn band(upper: &[Point], lower: &[Point], x: &Scale, y: &Scale) -> String {
    let upper = parts(upper, x, y);
    let lower = parts(lower, x, y);
    let mut path = String::new();
    for (upper, lower) in upper.iter().zip(&lower).filter(|(upper, _)| upper.len() > 1) {
        for (index, (x, y)) in upper.iter().chain(lower.iter().rev()).enumerate() {
            let _ = write!(path, "{}{x} {y}", if index == 0 { 'M' } else { 'L' });
        }
        path.push('Z');
    }
    path
}

/// One bar for each positive value, in a slot of one unit around its `x`. `below` holds the sum of the earlier bars in each slot.
pub fn stacked_bars(points: &[Point], below: &mut [f64], x: &Scale, y: &Scale) -> String {
    let mut path = String::new();
    for (point, below) in points.iter().zip(below) {
        let Some(value) = point.y.filter(|value| *value > 0.0) else { continue };
        let left = x.position(point.x - 0.4);
        let bottom = y.position(*below);
        *below += value;
        let wide = x.position(point.x + 0.4) - left;
        let high = bottom - y.position(*below);
        let _ = write!(path, "M{left:.1} {bottom:.1}v-{high:.1}h{wide:.1}v{high:.1}z");
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    const X: Scale = Scale { is_logarithmic: false, from: 0.0, to: 10.0, start: 0.0, end: 100.0 };
    const Y: Scale = Scale { is_logarithmic: true, from: 1.0, to: 100.0, start: 200.0, end: 0.0 };

    #[test]
    fn missing_values_leave_gaps_in_a_line() {
        let points = [Point::new(0.0, 1.0), Point::new(1.0, 10.0), Point::gap(2.0), Point::new(3.333, 100.0)];
        assert_eq!(line(&points, &X, &Y), "M0 200L10 100");
        assert_eq!(alone(&points, &X, &Y), [(33.3, 0.0)]);
        assert_eq!(line(&[Point::new(1.0, 0.0), Point::new(1.0, f64::NAN)], &X, &Y), "", "no logarithm of it");
        assert_eq!(line(&[], &X, &Y), "");
    }

    #[test]
    fn a_band_is_a_closed_path() {
        let upper = [Point::new(0.0, 100.0), Point::new(1.0, 100.0), Point::gap(2.0), Point::new(3.0, 100.0)];
        let lower = upper.map(|point| Point { y: point.y.map(|_| 10.0), ..point });
        assert_eq!(band(&upper, &lower, &X, &Y), "M0 0L10 0L10 100L0 100Z");
    }
}
