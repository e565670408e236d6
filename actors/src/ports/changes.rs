//! Throttled change notifications for actors that do not need to follow every log entry.

use std::sync::Arc;
use std::time::Duration;

use flotilla_replicated_log::{Changes, ReplicatedLog};
use futures::{FutureExt, StreamExt};
use tokio::time::Instant;

/// The minimum time between two wake-ups of a throttled actor.
const CALM: Duration = Duration::from_millis(20);

/// Reports the first change immediately, then at most one per `calm`. Under load every log entry is a change, so an actor that only needs
/// rare changes would otherwise be woken needlessly thousands of times a second.
pub(crate) fn calmed(changes: Changes, calm: Duration) -> Changes {
    Box::pin(futures::stream::unfold((changes.fuse(), Instant::now()), move |(mut changes, calm_until)| async move {
        changes.next().await?;
        if Instant::now() < calm_until {
            tokio::time::sleep_until(calm_until).await;
            // One turn of the actor covers all changes up to now.
            let _ = changes.next().now_or_never();
        }
        Some(((), (changes, Instant::now() + calm)))
    }))
}

/// Reports only changes to the cluster's [settings](flotilla_model::State::settings_digest). The actor sees other changes at its next tick.
pub(crate) fn settings_changes(log: &Arc<dyn ReplicatedLog>) -> Changes {
    let changes = calmed(log.changes(), CALM);
    let log = Arc::clone(log);
    let mut seen = None;
    Box::pin(changes.filter(move |()| {
        let digest = log.view().state.settings_digest();
        std::future::ready(seen.replace(digest) != Some(digest))
    }))
}

/// Reports only jumps of the log's time, as when a node catches up or an administrator sets the time.
pub(crate) fn time_jumps(log: &Arc<dyn ReplicatedLog>) -> Changes {
    let changes = calmed(log.changes(), CALM);
    let log = Arc::clone(log);
    let mut seen_ms = 0;
    Box::pin(changes.filter(move |()| {
        let clock_ms = log.view().state.clock_ms();
        std::future::ready(std::mem::replace(&mut seen_ms, clock_ms).abs_diff(clock_ms) > flotilla_model::REST_MS)
    }))
}

/// Reports at most one change per [`CALM`], but urgent ones immediately.
pub(crate) fn calmed_unless(changes: Changes, is_urgent: impl Fn() -> bool + Send + 'static) -> Changes {
    Box::pin(futures::stream::unfold(
        (changes, is_urgent, Instant::now()),
        async |(mut changes, is_urgent, calm_until)| {
            changes.next().await?;
            while Instant::now() < calm_until && !is_urgent() {
                tokio::select! {
                    () = tokio::time::sleep_until(calm_until) => {}
                    change = changes.next() => change?,
                }
            }
            Some(((), (changes, is_urgent, Instant::now() + CALM)))
        },
    ))
}

#[cfg(test)]
mod tests {
    use flotilla_model::{Command, ParameterChange};
    use flotilla_replicated_log::{MemoryLog, changes};
    use tokio::sync::watch;

    use super::*;
    use crate::testing::Cluster;

    #[tokio::test(start_paused = true)]
    async fn changes_are_coalesced_and_the_last_is_not_lost() {
        let sender = watch::Sender::new(0);
        let mut calm = calmed(changes(sender.subscribe()), CALM);
        let start = tokio::time::Instant::now();
        sender.send_replace(1);
        calm.next().await.unwrap();
        assert_eq!(start.elapsed(), Duration::ZERO, "the first comes at once");
        for value in 2..100 {
            sender.send_replace(value);
        }
        calm.next().await.unwrap();
        assert_eq!(start.elapsed(), CALM);
        let nothing_more = tokio::time::timeout(CALM * 10, calm.next()).await;
        assert!(nothing_more.is_err(), "one item stands for all of them");
        drop(sender);
        assert!(calm.next().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn only_settings_changes_are_reported() {
        let log = Arc::new(MemoryLog::new(Cluster::new(1).view));
        let mut settings = settings_changes(&(log.clone() as Arc<dyn ReplicatedLog>));
        let mut is_reported = async || tokio::time::timeout(CALM * 10, settings.next()).await.is_ok();
        log.apply(Command::Tick { now_ms: 1 });
        assert!(is_reported().await, "the first change");
        log.apply(Command::Tick { now_ms: 2 });
        assert!(!is_reported().await);
        log.apply(Command::set_parameter(
            ParameterChange {
                name: "Files.replicas".into(),
                node: None,
                value: Some("3".into()),
                expected_version: None,
            },
            "ann".into(),
            3,
        ));
        assert!(is_reported().await);
    }

    #[tokio::test(start_paused = true)]
    async fn an_urgent_change_is_reported_immediately() {
        let sender = watch::Sender::new(0);
        let receiver = sender.subscribe();
        let mut calm = calmed_unless(changes(sender.subscribe()), move || *receiver.borrow() > 1);
        let start = tokio::time::Instant::now();
        for value in [1, 2, 3] {
            sender.send_replace(value);
            calm.next().await.unwrap();
        }
        assert_eq!(start.elapsed(), Duration::ZERO);
        sender.send_replace(1);
        let waiting = tokio::time::timeout(CALM / 2, calm.next()).await;
        assert!(waiting.is_err(), "this one can wait");
    }
}
