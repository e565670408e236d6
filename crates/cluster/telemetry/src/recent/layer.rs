//! The `tracing` layer that adds lines to the ring.

use std::fmt;

use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

use super::line::LogLine;
use super::ring::RecentLines;
use crate::output::ROUTE_TARGET;

impl RecentLines {
    /// A layer that keeps every line that reaches it, with a rate limit for lines from routes. Install it behind the log's filter.
    pub fn layer<S: Subscriber>(&self) -> impl Layer<S> + use<S> {
        RecentLayer(self.clone())
    }
}

struct RecentLayer(RecentLines);

impl<S: Subscriber> Layer<S> for RecentLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        if metadata.target() == ROUTE_TARGET && !self.0.takes_of_route() {
            return;
        }
        let mut line = LogLine::new(*metadata.level(), metadata.target(), metadata.fields().len());
        event.record(&mut FieldVisitor(&mut line));
        self.0.keep(line);
    }
}

struct FieldVisitor<'a>(&'a mut LogLine);

impl Visit for FieldVisitor<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            // Records from the `log` crate carry their target in this field.
            "log.target" => self.0.target = value.to_owned().into(),
            name if name.starts_with("log.") => {}
            name => self.0.note(name, format_args!("{value}")),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if !field.name().starts_with("log.") {
            self.0.note(field.name(), format_args!("{value:?}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use tracing::Level;
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;
    use crate::recent::Span;

    #[test]
    fn logged_lines_are_kept_with_their_fields() {
        let recent = RecentLines::default();
        let subscriber = tracing_subscriber::registry().with(recent.layer());
        tracing::subscriber::with_default(subscriber, || {
            tracing::warn!(node = 3, reason = "slow", secret = "x", "a peer is {}", "late");
        });
        let line = recent.select(Span::newest(), 10, |_| true).lines.remove(0);
        assert_eq!((line.level, line.message()), (Level::WARN, "a peer is late"));
        assert_eq!(line.target, module_path!());
        assert_eq!(line.text(), format!("{}: a peer is late node=3 reason=slow secret=(hidden)", module_path!()));
    }

    #[test]
    fn a_busy_route_does_not_evict_other_log_lines() {
        let recent = RecentLines::default();
        let subscriber = tracing_subscriber::registry().with(recent.layer());
        tracing::subscriber::with_default(subscriber, || {
            tracing::warn!("a disk is slow");
            (0..50_000).for_each(|event| tracing::info!(target: ROUTE_TARGET, event, "done"));
        });
        let found = recent.select(Span::newest(), usize::MAX, |line| line.target != ROUTE_TARGET);
        assert_eq!((found.lines.len(), found.kept + found.lost), (1, 50_001));
    }
}
