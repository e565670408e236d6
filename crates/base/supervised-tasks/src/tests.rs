use std::sync::atomic::{AtomicU32, Ordering};

use super::*;

fn status(loops: &Loops) -> (u64, bool, Option<String>) {
    let all = loops.statuses();
    assert_eq!(all.len(), 1, "{all:?}");
    (all[0].restarts, all[0].is_restarting, all[0].last_failure.clone())
}

#[tokio::test(start_paused = true)]
async fn a_loop_runs_again_after_each_panic_until_it_returns() {
    let loops = Loops::default();
    let runs = Arc::new(AtomicU32::new(0));
    let seen = loops.clone();
    let counted = Arc::clone(&runs);
    let kept = loops.keep("repair", move || {
        let run = counted.fetch_add(1, Ordering::Relaxed);
        let seen = seen.clone();
        async move {
            tokio::task::yield_now().await;
            assert_eq!(status(&seen).0, u64::from(run));
            assert!(run >= 3, "run {run}");
        }
    });
    assert_eq!(status(&loops), (0, false, None), "it is shown from the start");
    kept.await;
    assert_eq!(runs.load(Ordering::Relaxed), 4);
    assert!(loops.statuses().is_empty(), "a loop that has ended is not shown");
}

#[tokio::test(start_paused = true)]
async fn a_panic_is_reported_during_the_pause_and_afterwards() {
    let loops = Loops::default();
    let mut kept = Box::pin(loops.keep("probe", std::future::pending));
    let other = loops.keep("probe", std::future::pending);
    assert!(futures::poll!(&mut kept).is_pending());
    loops.make_panic("nothing of this name");
    loops.make_panic("probe");
    assert!(futures::poll!(&mut kept).is_pending());
    let message = Some("panic injected by a test".to_owned());
    assert_eq!(status(&loops), (0, true, message.clone()));
    assert!(tokio::time::timeout(std::time::Duration::from_secs(1), &mut kept).await.is_err());
    assert_eq!(status(&loops), (1, false, message.clone()));
    drop(kept);
    assert_eq!(status(&loops), (1, false, message), "another loop has the same name");
    drop(other);
    assert!(loops.statuses().is_empty());
}

#[test]
fn a_thread_keeps_its_state_across_a_panic() {
    let loops = Loops::default();
    let mut runs = Vec::new();
    loops.keep_blocking("appender", || {
        runs.push(status(&loops).0);
        assert!(runs.len() > 2, "not yet");
    });
    assert_eq!(runs, [0, 1, 2]);
}
