//! Tests of the pure core, and of the shell against a log that initially rejects proposals.

use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{ClockDoubt, Command};
use flotilla_replicated_log::{MemoryLog, ProposalFault};

use crate::failover::Heartbeats;
use crate::ports::{Clock, Now, ProposalError, RaftStatus, ReplicatedLog, SystemClock};
use crate::supervision::Supervisor;
use crate::testing::{Cluster, FakeRaft, within};
use crate::ticker::{self, Observed, TickerCore, TickerPorts};

const DAY_MS: u64 = 86_400_000;

/// The monotonic clock began at 100,000.
fn at(unix_ms: u64) -> Now {
    Now { unix_ms, monotonic_ms: unix_ms - 100_000 }
}

fn primary(next_deadline_ms: Option<u64>, log_clock_ms: u64) -> Observed {
    Observed { is_primary: true, next_deadline_ms, log_clock_ms, voters: 1, jump_max_ms: DAY_MS, ..Observed::default() }
}

#[test]
fn deadlines_are_met_and_an_idle_cluster_ticks_rarely() {
    let mut core = TickerCore::default();
    let secondary = Observed { is_primary: false, ..primary(Some(0), 0) };
    assert!(core.on_look(&secondary, at(200_000)).is_none(), "a secondary never ticks");
    assert!(core.on_look(&primary(Some(200_500), 200_000), at(200_499)).is_none(), "not due");
    assert!(core.on_look(&primary(Some(200_500), 200_000), at(200_500)).is_some());
    assert!(core.on_look(&primary(Some(200_500), 200_000), at(200_750)).is_none(), "on its way");
    core.on_answer(Ok(()), at(200_600));
    assert!(core.on_look(&primary(Some(200_500), 200_000), at(200_700)).is_none(), "not twice within a look");
    assert!(core.on_look(&primary(Some(200_500), 200_500), at(200_750)).is_some(), "more than one tick could wake");
    core.on_answer(Ok(()), at(200_751));
    assert!(core.on_look(&primary(None, 200_750), at(210_000)).is_none());
    assert!(core.on_look(&primary(None, 200_750), at(210_750)).is_some());
    core.on_answer(Ok(()), at(210_751));
    assert!(core.on_look(&primary(None, 219_000), at(221_000)).is_none(), "other commands moved the log's time");
    assert_eq!((core.status().ticks, core.status().last_tick_ms), (3, Some(210_751)));
}

#[test]
fn an_idle_cluster_writes_five_entries_a_minute() {
    let mut core = TickerCore::default();
    let mut log_clock_ms = 200_000;
    let mut ticks = 0;
    for now_ms in (200_000..260_000).step_by(250) {
        if core.on_look(&primary(None, log_clock_ms), at(now_ms)).is_some() {
            (log_clock_ms, ticks) = (now_ms, ticks + 1);
            core.on_answer(Ok(()), at(now_ms));
        }
    }
    assert_eq!(ticks, 5, "and the first only after ten seconds");
}

#[test]
fn a_failed_tick_is_retried_with_growing_pauses() {
    let mut core = TickerCore::default();
    let mut now_ms = 200_000;
    for pause_ms in [500, 1_000, 2_000, 4_000, 5_000, 5_000] {
        assert!(core.on_look(&primary(Some(1), 0), at(now_ms)).is_some());
        core.on_answer(Err(ProposalError::NotDone { reason: "no quorum".to_owned() }), at(now_ms));
        assert!(core.on_look(&primary(Some(1), 0), at(now_ms + pause_ms - 1)).is_none(), "{pause_ms}");
        now_ms += pause_ms;
    }
    assert_eq!(
        (core.status().failures, core.status().last_failure.as_deref()),
        (6, Some("the cluster cannot accept changes right now: no quorum"))
    );
    assert!(core.on_look(&primary(Some(1), 0), at(now_ms)).is_some());
    core.on_answer(Err(ProposalError::Unknown { reason: "deposed".to_owned() }), at(now_ms));
    assert!(core.on_look(&Observed::default(), at(now_ms)).is_none());
    assert!(core.on_look(&primary(Some(1), 0), at(now_ms + 250)).is_some(), "a new term begins without a pause");
    core.on_answer(Ok(()), at(now_ms + 250));
    assert_eq!(core.status().last_failure, None);
}

#[test]
fn clock_skew_and_clock_jumps_do_not_delay_deadlines() {
    let mut core = TickerCore::default();
    // The previous primary was an hour ahead, so the deadline is due by the log's time but not by this node's clock.
    assert!(core.on_look(&primary(Some(3_700_000), 3_800_000), at(200_000)).is_some());
    core.on_answer(Ok(()), at(200_001));
    // Our clock is set back by a minute after a tick.
    assert!(core.on_look(&primary(Some(290_000), 200_000), at(290_000)).is_some());
    core.on_answer(Ok(()), at(290_001));
    let later = Now { unix_ms: 230_000, monotonic_ms: 190_250 };
    assert!(core.on_look(&primary(Some(229_000), 220_000), later).is_some());
}

#[test]
fn a_log_time_that_is_far_ahead_advances_at_half_speed() {
    let mut core = TickerCore::default();
    let mut log_clock_ms = 3_800_000;
    let mut ticks = 0;
    let retry_ms = 3_815_000;
    for now_ms in (200_000..260_000).step_by(250) {
        let deadline_ms = (log_clock_ms < retry_ms).then_some(retry_ms);
        if let Some(time_ms) = core.on_look(&primary(deadline_ms, log_clock_ms), at(now_ms)) {
            (log_clock_ms, ticks) = (time_ms, ticks + 1);
            core.on_answer(Ok(()), at(now_ms));
            if now_ms <= 230_000 {
                assert_eq!(log_clock_ms, 3_800_000 + (now_ms - 200_000) / 2);
            }
        }
    }
    assert!((3_820_000..=3_830_000).contains(&log_clock_ms), "{log_clock_ms}");
    assert_eq!(ticks, 6, "an idle cluster is seen to work");
}

#[test]
fn expired_rows_are_swept_even_under_steady_traffic() {
    let mut core = TickerCore::default();
    let mut ticks = 0;
    for now_ms in (200_000..500_000).step_by(250) {
        // Other commands advance the log's time.
        if core.on_look(&primary(None, now_ms), at(now_ms)).is_some() {
            ticks += 1;
            core.on_answer(Ok(()), at(now_ms));
        }
    }
    assert_eq!(ticks, 4, "one a minute");
}

#[test]
fn a_wrong_clock_does_not_affect_the_log_time() {
    let mut core = TickerCore::default();
    let observed = Observed { others_ms: vec![210_000, 210_001], voters: 3, ..primary(None, 200_000) };
    assert_eq!(core.on_look(&observed, at(900_000)), Some(210_001));
    assert_eq!(core.status().clock_error_ms, Some(689_999));
    core.on_answer(Ok(()), at(900_000));
    let unheard = Observed { others_ms: Vec::new(), ..observed };
    assert_eq!(core.on_look(&unheard, at(920_000)), None, "nobody is heard who could say what time it is");
}

/// Runs a single node for a minute, with a clock that shows `clock_ms` at the start. Returns the log's time at the end.
fn a_minute_later(core: &mut TickerCore, mut log_clock_ms: u64, clock_ms: u64, monotonic_ms: u64) -> u64 {
    for passed_ms in (0..=60_000).step_by(250) {
        let now = Now { unix_ms: clock_ms + passed_ms, monotonic_ms: monotonic_ms + passed_ms };
        if let Some(time_ms) = core.on_look(&primary(None, log_clock_ms), now) {
            log_clock_ms = time_ms;
            core.on_answer(Ok(()), now);
        }
    }
    log_clock_ms
}

#[test]
fn a_jump_of_days_is_not_followed_by_a_running_or_a_restarted_node() {
    let start_ms = 100 * DAY_MS;
    for (jump_days, restarts) in [(30_i64, false), (30, true), (-30, false), (-30, true)] {
        let mut core = TickerCore::default();
        let jump_ms = jump_days * DAY_MS as i64;
        let log_ms = a_minute_later(&mut core, start_ms, start_ms, 0);
        if restarts {
            core = TickerCore::default();
        }
        let log_ms = a_minute_later(&mut core, log_ms, (start_ms + 60_000).saturating_add_signed(jump_ms), 60_000);
        assert_eq!((log_ms, core.cluster_ms()), (start_ms + 120_000, start_ms + 120_000), "{jump_days} {restarts}");
        assert_eq!((core.status().is_ignoring_clocks, core.status().clocks_ahead_ms), (true, Some(jump_ms)));

        let log_ms = a_minute_later(&mut core, log_ms, start_ms + 120_000, 120_000);
        assert_eq!(log_ms, start_ms + 180_000, "the clock is right again");
        assert_eq!((core.status().is_ignoring_clocks, core.status().clocks_ahead_ms), (false, Some(0)));
    }
}

#[test]
fn the_time_follows_a_short_outage_a_measured_one_and_a_confirmation() {
    let start_ms = 100 * DAY_MS;
    let late_ms = 130 * DAY_MS;
    let night_ms = start_ms + DAY_MS / 2;
    assert_eq!(a_minute_later(&mut TickerCore::default(), start_ms, night_ms, 0), night_ms + 60_000);

    let mut core = TickerCore::default();
    core.on_look(
        &Observed { is_primary: false, ..primary(None, start_ms) },
        Now { unix_ms: start_ms, monotonic_ms: 0 },
    );
    assert_eq!(a_minute_later(&mut core, start_ms, late_ms, 30 * DAY_MS), late_ms + 60_000, "the node kept running");

    for (before_ms, clock_ms) in [(start_ms, late_ms), (late_ms, start_ms)] {
        let mut core = TickerCore::default();
        a_minute_later(&mut core, before_ms, clock_ms, 0);
        assert_eq!(a_minute_later(&mut core, clock_ms + 60_000, clock_ms + 60_000, 60_000), clock_ms + 120_000);
        assert_eq!((core.cluster_ms(), core.status().is_ignoring_clocks), (clock_ms + 120_000, false));
    }
}

#[test]
fn the_beginning_and_the_end_of_a_doubt_are_proposed_before_any_tick() {
    let log_ms = 100 * DAY_MS;
    let behind = Some(ClockDoubt::Behind);
    for (clock_ms, voters, recorded_doubt, expected, why) in [
        (log_ms + 3 * DAY_MS, 1, None, Some(behind), "a long outage"),
        (log_ms + 3 * DAY_MS, 1, behind, None, "a restart during the doubt"),
        (log_ms + DAY_MS / 2, 1, None, None, "a short outage"),
        (log_ms + DAY_MS / 2, 3, None, Some(behind), "the other clocks are unknown"),
        (log_ms + DAY_MS / 2, 1, behind, Some(None), "the clock was corrected"),
        (log_ms - DAY_MS / 2, 1, None, Some(Some(ClockDoubt::Ahead)), "the log is ahead"),
    ] {
        let mut core = TickerCore::default();
        let observed = Observed { voters, recorded_doubt, records_doubts: true, ..primary(Some(0), log_ms) };
        let now_ms = core.on_look(&observed, at(clock_ms)).unwrap();
        let expected = expected.map_or(Command::Tick { now_ms }, |doubt| Command::SetClockDoubt { doubt, now_ms });
        assert_eq!(core.command(now_ms), expected, "{why}");
    }
}

#[test]
fn a_new_lag_is_proposed_with_its_cause() {
    let log_ms = 100 * DAY_MS;
    let observed = Observed {
        recorded_doubt: Some(ClockDoubt::Behind),
        recorded_lag_ms: Some(2 * DAY_MS),
        jump_max_ms: DAY_MS / 2,
        records_doubts: true,
        ..primary(Some(0), log_ms)
    };
    let look = |days: u64| Now { unix_ms: log_ms + days * DAY_MS, monotonic_ms: 0 };
    let lag = |days: u64, is_after_outage| Command::RecordClockLag { lag_ms: days * DAY_MS, is_after_outage };
    for (measured_days, days, expected, why) in [
        (vec![], 2, Command::Tick { now_ms: log_ms }, "the log knows the lag"),
        (vec![], 3, lag(3, true), "a second outage"),
        (vec![2], 3, lag(3, true), "a suspension"),
        (vec![4, 2], 3, lag(3, true), "a suspension after a correction"),
        (vec![3, 2], 3, lag(3, false), "a step back was undone"),
        (vec![2], 1, lag(1, false), "the clock was set back"),
    ] {
        let mut core = TickerCore::default();
        for days in measured_days {
            let earlier = Observed { is_primary: false, recorded_lag_ms: Some(days * DAY_MS), ..observed.clone() };
            core.on_look(&earlier, look(days));
        }
        let now_ms = core.on_look(&observed, look(days)).unwrap();
        assert_eq!(core.command(now_ms), expected, "{why}");
    }
}

#[test]
fn the_first_lag_follows_an_outage_unless_the_node_has_seen_the_doubt_begin() {
    let log_ms = 100 * DAY_MS;
    let before = Observed { jump_max_ms: DAY_MS / 2, records_doubts: true, ..primary(Some(0), log_ms) };
    let during = Observed { recorded_doubt: Some(ClockDoubt::Behind), recorded_lag_ms: Some(0), ..before.clone() };
    let look = |days: u64| Now { unix_ms: log_ms + days * DAY_MS, monotonic_ms: 0 };
    for (days_before, is_after_outage) in [(Some(3), false), (Some(2), true), (None, true)] {
        let mut core = TickerCore::default();
        if let Some(days) = days_before {
            core.on_look(&Observed { is_primary: false, ..before.clone() }, look(days));
        }
        let now_ms = core.on_look(&during, look(3)).unwrap();
        assert_eq!(core.command(now_ms), Command::RecordClockLag { lag_ms: 3 * DAY_MS, is_after_outage });
    }
}

#[test]
fn a_new_cluster_follows_a_reboot_and_doubts_hours_in_either_direction() {
    let parameters = flotilla_config::parameters::Parameters(|name: &str| {
        flotilla_config::parameters::stricter_value(name).map(str::to_owned)
    });
    let jump_max_ms = parameters.cluster_max_clock_jump().as_millis() as u64;
    let log_ms = 100 * DAY_MS;
    for (clock_ms, is_ignored) in [(log_ms + 600_000, false), (log_ms + DAY_MS / 3, true), (log_ms - DAY_MS / 3, true)]
    {
        let mut core = TickerCore::default();
        core.on_look(&Observed { records_doubts: true, jump_max_ms, ..primary(None, log_ms) }, at(clock_ms));
        assert_eq!((core.status().is_ignoring_clocks, core.is_in_doubt()), (is_ignored, is_ignored), "{clock_ms}");
    }
}

#[test]
fn a_running_node_follows_no_jump_of_hours() {
    const HOUR_MS: u64 = DAY_MS / 24;
    let right_ms = 100 * DAY_MS;
    let ahead_ms = right_ms + HOUR_MS;
    let jumped = Some(ClockDoubt::Jumped);
    let usual = Observed { records_doubts: true, jump_max_ms: 18 * HOUR_MS, ..primary(Some(0), right_ms) };
    let recorded = Observed { recorded_doubt: jumped, ..usual.clone() };
    let doubt = |doubt| Some(Command::SetClockDoubt { doubt, now_ms: right_ms });
    let tick = |now_ms| Some(Command::Tick { now_ms });
    for (earlier_ms, unix_ms, observed, expected, why) in [
        (vec![right_ms], ahead_ms, usual.clone(), doubt(jumped), "a jump"),
        (vec![right_ms], right_ms + 90_000, usual.clone(), tick(right_ms + 90_000), "a small step"),
        (vec![], ahead_ms, usual.clone(), tick(ahead_ms), "an outage"),
        (vec![], ahead_ms, recorded.clone(), tick(right_ms), "a restart after the jump"),
        (vec![], ahead_ms, Observed { voters: 3, ..recorded.clone() }, None, "the other clocks are unknown"),
        (vec![right_ms, ahead_ms], right_ms, recorded, doubt(None), "the clock was corrected"),
        (vec![right_ms, right_ms - HOUR_MS], right_ms, usual.clone(), tick(right_ms), "a late clock was corrected"),
        (vec![right_ms], ahead_ms, Observed { log_clock_ms: ahead_ms, ..usual.clone() }, tick(ahead_ms), "confirmed"),
        (vec![right_ms], ahead_ms, Observed { jump_max_ms: DAY_MS, ..usual.clone() }, tick(ahead_ms), "allowed"),
    ] {
        let mut core = TickerCore::default();
        for unix_ms in earlier_ms {
            core.on_look(&Observed { is_primary: false, ..usual.clone() }, Now { unix_ms, monotonic_ms: 0 });
        }
        let now_ms = core.on_look(&observed, Now { unix_ms, monotonic_ms: 0 });
        assert_eq!(now_ms.map(|now_ms| core.command(now_ms)), expected, "{why}");
    }
}

#[test]
fn two_wrong_clocks_of_three_do_not_move_the_time() {
    let mut core = TickerCore::default();
    let now_ms = 100 * DAY_MS;
    let observed = Observed { others_ms: vec![130 * DAY_MS; 2], voters: 3, ..primary(Some(now_ms), now_ms) };
    assert_eq!(core.on_look(&observed, at(now_ms)), Some(now_ms));
    assert!(core.status().is_ignoring_clocks);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_primary_advances_the_log_time() {
    let supervisor = Supervisor::new(tokio::runtime::Handle::current());
    let mut cluster = Cluster::new(1);
    cluster.apply(Command::Tick { now_ms: SystemClock::default().unix_ms() - 3_600_000 }).unwrap();
    let log = Arc::new(MemoryLog::new(cluster.view));
    let raft = Arc::new(FakeRaft::new(RaftStatus::default()));
    let clock = Arc::new(SystemClock::default());
    let beats = Heartbeats::new(clock.clone());
    let ports = TickerPorts { log: log.clone(), raft: raft.clone(), clock: clock.clone(), beats };
    let ticker = ticker::start(&supervisor, ports).unwrap();
    let start_ms = clock.unix_ms();
    assert!(log.view().state.clock_ms() < start_ms);
    log.trouble_next(&[ProposalFault::Refused]);
    raft.status.send_modify(|status| status.is_primary = true);
    within(log.wait_for(|view| view.state.clock_ms() >= start_ms)).await;
    let status = within(ticker.status().wait_for(|status| status.ticks == 1)).await;
    assert_eq!((status.failures, status.last_failure, status.is_ticking), (1, None, true));
    within(ticker.stop(Duration::from_secs(10))).await.unwrap();
    within(supervisor.shutdown()).await.unwrap();
}
