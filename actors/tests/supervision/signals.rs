//! Ticks, changes and watchdog pings come from outside the actor. They are never starved and do not pile up.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use flotilla_actors::supervision::{ActorState, Liveness};

use crate::probe::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flooded_actor_still_ticks_and_shares_its_thread() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy().with_tick(Duration::from_millis(1)));
    let (neighbour, _) = spawn(&supervisor, "neighbour", policy().with_tick(Duration::from_millis(1)));
    let flooding = Arc::new(AtomicBool::new(true));
    let flood = {
        let orders = Arc::clone(&orders);
        let flooding = Arc::clone(&flooding);
        std::thread::spawn(move || {
            while flooding.load(Ordering::SeqCst) {
                orders.asked.send_replace(());
            }
        })
    };
    let status = within(handle.status().wait_for(|status| status.ticks >= 20 && status.changes > 100)).await;
    assert_eq!(status.incarnation, 1);
    within(neighbour.status().wait_for(|status| status.ticks >= 20)).await;
    flooding.store(false, Ordering::SeqCst);
    flood.join().unwrap();
    stop(&neighbour).await.unwrap();
    end(supervisor, handle).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ticks_and_changes_do_not_pile_up() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy().with_tick(Duration::from_millis(1)));
    within(handle.life().wait_for(|life| life.state == ActorState::Running)).await;
    let blocked = orders.block();
    within(orders.begun()).await;
    let before = handle.status().get();
    for _ in 0..1000 {
        orders.asked.send_replace(());
        tokio::task::yield_now().await;
    }
    // A hundred ticks become due while the actor is blocked. This test needs real time to pass.
    tokio::time::timeout(Duration::from_millis(100), std::future::pending::<()>()).await.unwrap_err();
    let released = Instant::now();
    drop(blocked);
    within(handle.status().wait_for(|status| status.changes > before.changes)).await;
    // Any turns that had piled up would run now.
    tokio::time::timeout(Duration::from_millis(20), std::future::pending::<()>()).await.unwrap_err();
    let after = handle.status().get();
    assert!(after.changes <= before.changes + 3, "a thousand changes became {}", after.changes - before.changes);
    // A new tick has become due in each millisecond since the release.
    let kept = u128::from(after.ticks - before.ticks).saturating_sub(released.elapsed().as_millis());
    assert!(kept < 30, "{kept} of a hundred ticks were kept");
    end(supervisor, handle).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_actor_no_longer_watches_for_changes() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy());
    incarnation(&handle, 1).await;
    assert_eq!(orders.asked.receiver_count(), 1);
    end(supervisor, handle).await;
    within(orders.asked.closed()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hangs_and_recoveries_are_both_reported() {
    let supervisor = supervisor();
    let liveness = Liveness { ping_every: Duration::from_millis(5), answer_within: Duration::from_millis(20) };
    let (handle, orders) = spawn(&supervisor, "probe", policy().with_liveness(liveness));
    let blocked = orders.block();
    within(handle.life().wait_for(|life| life.unresponsive)).await;
    drop(blocked);
    within(handle.life().wait_for(|life| !life.unresponsive)).await;
    end(supervisor, handle).await;
}
