//! Deadlines while the cluster's time is in doubt, and after a recovery.

use super::*;

/// Whether the shown deadline of `b` is marked as uncertain, and the number of mails that say so.
pub(crate) fn uncertain(state: &State) -> (bool, usize) {
    let watch = state.expectations.watches().get(&(name("b"), daily("b"))).unwrap();
    let row = state.expectations.get(&daily("b")).unwrap();
    let reason = expectations::deadline_uncertainty(state, row, watch, watch.shown(state.clock_ms()).unwrap());
    let steps = state.queue.events().values().flat_map(|event| &event.route.steps);
    let warns = |step: &&Step| matches!(step, Step::Action { settings, .. } if settings.contains("is uncertain"));
    (reason.is_some(), steps.filter(warns).count())
}

fn end_doubt(state: &mut State, lag_ms: u64) {
    let now_ms = state.clock_ms() + lag_ms;
    apply(state, [Command::SetClockDoubt { doubt: None, now_ms }]);
}

#[test]
fn each_day_of_a_long_doubt_keeps_its_file_of_the_same_name() {
    for lag_ms in [0, HOUR] {
        let mut state = expecting(csv(1));
        crate::clock_correction::outage(&mut state, HOUR);
        for day in 0..4 {
            at(&mut state, u64::from(day) * DAY + 20 * HOUR);
            upload(&mut state, "in/a.csv", u128::from(day) + 1, day + 1);
        }
        end_doubt(&mut state, lag_ms);
        assert_eq!((shown(&mut state, "b"), counts(&state, "b")), ((Met, 1), [3, 0, 0]), "{lag_ms}");
        assert_eq!(uncertain(&state), (false, 0));
    }
}

#[test]
fn a_correction_separates_two_files_of_one_name_that_a_deadline_lies_between() {
    let mut state = expecting(csv(1));
    crate::clock_correction::outage(&mut state, 20 * HOUR);
    upload(&mut state, "in/a.csv", 1, 1);
    at(&mut state, 18 * HOUR);
    upload(&mut state, "in/a.csv", 2, 2);
    end_doubt(&mut state, 20 * HOUR);
    assert_eq!((shown(&mut state, "b"), counts(&state, "b")), ((Met, 1), [1, 0, 0]));
}

#[test]
fn a_file_that_is_replaced_during_a_doubt_counts_once() {
    for lag_ms in [0, HOUR] {
        let mut state = expecting(csv(2));
        crate::clock_correction::outage(&mut state, HOUR);
        upload(&mut state, "in/a.csv", 1, 1);
        upload(&mut state, "in/a.csv", 2, 2);
        end_doubt(&mut state, lag_ms);
        assert_eq!(shown(&mut state, "b"), (Waiting, 1), "{lag_ms}");
    }
}

#[test]
fn a_busy_day_of_a_doubt_hides_no_later_file_without_a_warning() {
    for (files, expected, is_uncertain) in [(150, [2, 0, 0], false), (1001, [1, 0, 1], true)] {
        let mut state = expecting(csv(1));
        crate::clock_correction::outage(&mut state, HOUR);
        let now_ms = state.clock_ms();
        for blob in 1..=files {
            state.apply(&file("in/a.csv", blob, 1, now_ms).into()).unwrap();
        }
        at(&mut state, DAY + 20 * HOUR);
        upload(&mut state, "in/b.csv", 5000, 2);
        at(&mut state, 2 * DAY);
        end_doubt(&mut state, HOUR);
        shown(&mut state, "b");
        assert_eq!((counts(&state, "b"), uncertain(&state)), (expected, (is_uncertain, usize::from(is_uncertain))));
    }
}

#[test]
fn results_are_uncertain_after_several_outages_in_one_doubt() {
    for (outages, expected) in [(1, (false, 0)), (2, (true, 1)), (12, (true, 1))] {
        let mut state = expecting(csv(1));
        (1..=outages).for_each(|hours| crate::clock_correction::outage(&mut state, DAY + hours * HOUR));
        end_doubt(&mut state, DAY + outages * HOUR);
        assert_eq!((shown(&mut state, "b"), uncertain(&state)), ((Missing, 0), expected), "{outages}");

        at(&mut state, 3 * DAY + 1);
        assert_eq!((shown(&mut state, "b"), uncertain(&state).0), ((Missing, 0), false), "a later deadline");
    }
}

#[test]
fn an_expectation_from_the_time_of_a_doubt_begins_at_its_true_date() {
    let mut state = cluster(Vec::new());
    crate::clock_correction::outage(&mut state, 2 * DAY);
    apply(&mut state, [put("b", csv(1))]);
    upload(&mut state, "in/a.csv", 1, 1);
    let true_ms = state.clock_ms() + 2 * DAY;
    end_doubt(&mut state, 2 * DAY);

    let next = plan_first(&mut state, 3 * DAY);
    assert_eq!((next.times.opens_ms, next.state, next.files[0].at_ms), (true_ms, Met, true_ms));
}

/// The primary's first plan for a watch without deadlines.
fn plan_first(state: &mut State, due_ms: u64) -> Deadline {
    let versions = (state.expectations.get(&daily("b")).unwrap().version, 0);
    apply(state, [advance("b", "b", Some(DeadlinePlan { versions, after_ms: 0, times: times(due_ms) }))]);
    state.expectations.watches().get(&(name("b"), daily("b"))).unwrap().next.clone().unwrap()
}

fn restore_at(state: &mut State, now_ms: u64) {
    state.settle(&NewHome { now_ms, ..crate::restored::home(false) }).unwrap();
}

#[test]
fn a_recovery_counts_the_files_of_a_doubt_by_their_true_dates() {
    for (lag_hours, expected) in [(20, Waiting), (38, Met)] {
        let mut state = expecting(csv(1));
        crate::clock_correction::outage(&mut state, lag_hours * HOUR);
        upload(&mut state, "in/a.csv", 1, 1);
        restore_at(&mut state, 40 * HOUR);
        assert_eq!(plan_first(&mut state, 2 * DAY).state, expected, "{lag_hours}");
    }
}

#[test]
fn a_file_that_comes_before_the_deadlines_have_caught_up_replaces_no_waiting_one() {
    let mut state = expecting(csv(1));
    crate::clock_correction::outage(&mut state, HOUR);
    at(&mut state, DAY + 20 * HOUR);
    upload(&mut state, "in/a.csv", 1, 1);
    at(&mut state, 2 * DAY + 20 * HOUR);
    end_doubt(&mut state, HOUR);
    upload(&mut state, "in/a.csv", 2, 2);
    assert_eq!((shown(&mut state, "b"), counts(&state, "b")), ((Met, 1), [1, 0, 1]));
}

#[test]
fn a_second_uncertain_doubt_keeps_the_mark_of_the_first() {
    let mut state = expecting(csv(1));
    for lag_ms in [DAY + 13 * HOUR, HOUR] {
        crate::clock_correction::outage(&mut state, lag_ms / 2);
        crate::clock_correction::outage(&mut state, lag_ms);
        end_doubt(&mut state, lag_ms);
        assert_eq!((shown(&mut state, "b"), uncertain(&state).0), ((Missing, 0), true));
    }
}

#[test]
fn results_are_uncertain_after_a_suspension() {
    let mut state = expecting(csv(1));
    apply(&mut state, [crate::clock_correction::JUMP]);
    end_doubt(&mut state, DAY);
    assert_eq!((shown(&mut state, "b"), uncertain(&state)), ((Missing, 0), (true, 1)));

    let state = crate::snapshots::golden_state("snapshot-v43-uncertain-deadline.bin", &state);
    let is_marked = |entry: &&FeedEntry| matches!(entry.fact, FeedFact::UncertainDeadline(_));
    assert_eq!(state.tracking.feed().values().filter(is_marked).count(), 1);
}

#[test]
fn a_report_finds_an_uncertain_period_after_the_next_one() {
    let mut state = expecting(csv(1));
    let mut ends_ms = Vec::new();
    for days in [5, 10] {
        apply(&mut state, [crate::clock_correction::JUMP]);
        end_doubt(&mut state, DAY);
        ends_ms.push(state.clock_ms());
        for day in days - 3..=days {
            at(&mut state, day * DAY + 1);
            shown(&mut state, "b");
        }
    }
    let periods = expectations::uncertain_periods_ms(&reloaded(&state));
    assert_eq!(Vec::from_iter(periods.into_iter().map(|(_, last_ms)| last_ms)), ends_ms);
}

#[test]
fn a_file_that_is_counted_while_the_time_is_ahead_makes_its_result_uncertain() {
    for lag_ms in [0, HOUR] {
        let mut state = expecting(csv(1));
        apply(&mut state, [Command::SetClockDoubt { doubt: Some(ClockDoubt::Ahead), now_ms: CREATED_MS }]);
        upload(&mut state, "in/a.csv", 1, 1);
        end_doubt(&mut state, lag_ms);
        assert_eq!((shown(&mut state, "b"), uncertain(&state).0), ((Met, 1), true), "{lag_ms}");
    }
}

#[test]
fn an_edit_keeps_the_mark_of_the_first_deadline_after_a_recovery() {
    let mut state = expecting(csv(1));
    restore_at(&mut state, 40 * HOUR);
    plan_first(&mut state, 2 * DAY);
    apply(&mut state, [put("b", csv(2))]);
    plan_first(&mut state, 2 * DAY);
    for (days, expected) in [(2, (true, 1)), (3, (false, 1))] {
        at(&mut state, days * DAY + 1);
        assert_eq!((shown(&mut state, "b"), uncertain(&state)), ((Missing, 0), expected), "{days}");
    }
}

#[test]
fn the_report_of_a_recovery_has_the_time_of_the_clocks_and_the_deadlines_of_a_doubt() {
    let remedy = "check the transfers for missing files: daily of b since 1970-01-02 00:00:00 UTC";
    for (lag_hours, expected) in [(20, None), (38, Some((1, remedy)))] {
        let mut state = expecting(csv(1));
        crate::clock_correction::outage(&mut state, lag_hours * HOUR);
        let left_ms = state.clock_ms();
        restore_at(&mut state, 40 * HOUR);

        let report = recovery::latest_report(&state).unwrap();
        let by_clocks_ms = left_ms + lag_hours * HOUR;
        let times = format!("{by_clocks_ms} by its nodes' unconfirmed clocks, or {left_ms} by its own time");
        assert_eq!(report.state_time(|at_ms| at_ms.to_string()), times);
        let line = report.consequences.iter().find(|line| line.subject == "unjudged-deadlines");
        assert_eq!(line.map(|line| (line.count, line.remedy.as_str())), expected, "{lag_hours}");
    }
}

#[test]
fn results_are_uncertain_if_a_file_has_come_before_an_unrecorded_outage() {
    let lag_ms = DAY + 13 * HOUR;
    let record = |is_after_outage| vec![Command::RecordClockLag { lag_ms, is_after_outage }];
    for (records, is_uncertain) in [(record(false), false), (record(true), true), (Vec::new(), true)] {
        let mut state = expecting(csv(1));
        apply(&mut state, [Command::SetClockDoubt { doubt: Some(ClockDoubt::Behind), now_ms: CREATED_MS }]);
        upload(&mut state, "in/a.csv", 1, 1);
        apply(&mut state, records.clone());
        let now_ms = state.clock_ms() + lag_ms;
        apply(&mut state, [Command::SetClockDoubt { doubt: None, now_ms }]);
        assert_eq!((shown(&mut state, "b"), uncertain(&state).0), ((Met, 1), is_uncertain), "{records:?}");
    }
}
