//! Sessions and other access during a doubt with several outages.

use super::*;

#[test]
fn only_access_from_before_a_doubt_ends_by_the_later_time() {
    let mut state = cluster(Vec::new());
    let before_ms = state.clock_ms();
    assert_eq!(state.period_time_ms(before_ms, RIGHT_MS, Some(WRONG_MS)), RIGHT_MS);
    apply(&mut state, [DOUBT]);
    assert_eq!(state.period_time_ms(before_ms, RIGHT_MS, Some(WRONG_MS)), WRONG_MS);
    assert_eq!(state.period_time_ms(before_ms, RIGHT_MS, None), RIGHT_MS);
    assert_eq!(state.period_time_ms(state.clock_ms(), RIGHT_MS, Some(WRONG_MS)), RIGHT_MS);
}

#[test]
fn a_second_outage_does_not_prolong_access_from_between_the_two() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [administrator("ada", AdministratorRole::Administrator)]);
    outage(&mut state, DAY_MS);
    let began_ms = state.clock_ms();
    let Command::Administrators(CreateApiToken(token)) =
        api_token(1, "ada", AdministratorRole::Administrator, Some(began_ms + 5 * DAY_MS))
    else {
        unreachable!()
    };
    apply(&mut state, [CreateApiToken(CreateApiToken { now_ms: began_ms, ..token }).into()]);
    outage(&mut state, 3 * DAY_MS);

    let now_ms = state.clock_ms();
    let times = [began_ms, now_ms].map(|at_ms| state.period_time_ms(at_ms, now_ms, Some(now_ms + 3 * DAY_MS)));
    assert_eq!(times, [now_ms + 2 * DAY_MS, now_ms]);
    apply(&mut state, [Command::SetClockDoubt { doubt: None, now_ms: now_ms + 3 * DAY_MS }]);
    let token = state.administrators.api_tokens().values().next().unwrap();
    assert_eq!(token.expires_ms, Some(began_ms + 6 * DAY_MS));
}

#[test]
fn the_lags_of_a_doubt_keep_their_stored_form_and_their_bound() {
    let stored = |state: &State| state.parameters.effective("Cluster.clockDoubt", None).unwrap().value.clone();
    let mut state = cluster(Vec::new());
    let after_ms = state.clock_ms();
    outage(&mut state, 100_000);
    outage(&mut state, 900_000);
    let lags = format!(r#""lag_ms":900000,"earlier_lags":[{{"until_ms":{},"lag_ms":100000}}]}}"#, after_ms + 2);
    assert_eq!(stored(&state), format!(r#"{{"doubt":"behind","after_ms":{after_ms},"after_event":0,{lags}"#));

    (1..20).for_each(|days| outage(&mut state, days * DAY_MS));
    assert_eq!(stored(&state).matches("until_ms").count(), 8);
}

#[test]
fn a_forgotten_outage_prolongs_no_access() {
    let mut state = cluster(Vec::new());
    let mut periods = Vec::new();
    let mut lag_ms = 0;
    for hours in [9, 3, 7, 1, 8, 2, 6, 4, 5, 12, 11, 10] {
        lag_ms += hours * 3_600_000;
        outage(&mut state, lag_ms);
        periods.push((state.clock_ms(), lag_ms));
    }
    let now_ms = state.clock_ms();
    let shortened_by = |(began_ms, own_lag_ms): (u64, u64)| {
        let true_ms = now_ms + lag_ms - own_lag_ms;
        state.period_time_ms(began_ms, now_ms, Some(now_ms + lag_ms)).checked_sub(true_ms).unwrap() / 3_600_000
    };
    assert_eq!(periods.into_iter().map(shortened_by).collect::<Vec<_>>(), [0, 3, 0, 1, 0, 2, 0, 0, 0, 0, 0, 0]);
}

#[test]
fn a_session_from_a_doubt_counts_only_the_further_outages() {
    for (further_ms, is_open) in [(0, true), (200_000, true), (600_000, false)] {
        let mut state = cluster(Vec::new());
        apply(&mut state, [administrator("ada", AdministratorRole::Administrator)]);
        outage(&mut state, DAY_MS);
        let now_ms = state.clock_ms();
        let version = state.administrators.get(&name("ada")).unwrap().version;
        let Command::Administrators(OpenLoginSession(login)) = open_session(1, "ada", version, None) else {
            unreachable!()
        };
        apply(&mut state, [Command::Administrators(OpenLoginSession(OpenLoginSession { now_ms, ..login }))]);
        let lasts = |state: &State, later_ms| {
            let mut sessions = state.administrators.login_sessions().values();
            sessions.any(|row| row.expires_ms > state.period_time_ms(row.created_ms, state.clock_ms(), later_ms))
        };

        let lag_ms = DAY_MS + further_ms;
        outage(&mut state, lag_ms);
        assert_eq!(lasts(&state, Some(now_ms + lag_ms)), is_open, "{further_ms}");
        confirm(&mut state, lag_ms);
        assert_eq!(lasts(&state, None), is_open, "{further_ms}, confirmed");
    }
}

#[test]
fn the_date_of_a_cookie_from_a_doubt_is_corrected_by_the_clocks_of_its_time() {
    let mut state = cluster(Vec::new());
    let before_ms = state.clock_ms();
    outage(&mut state, DAY_MS);
    let first_ms = state.clock_ms();
    outage(&mut state, 3 * DAY_MS);
    let second_ms = state.clock_ms();
    assert_eq!(state.last_use_ms(second_ms, second_ms), second_ms);

    confirm(&mut state, 3 * DAY_MS);
    let now_ms = state.clock_ms();
    let dates = [before_ms, first_ms, second_ms, now_ms].map(|at_ms| state.last_use_ms(at_ms, at_ms));
    assert_eq!(dates, [before_ms, first_ms + DAY_MS, now_ms, now_ms]);

    let lags = format!(r#""earlier_lags":[{{"until_ms":{first_ms},"lag_ms":{DAY_MS}}}]"#);
    let stored = |name| state.parameters.effective(name, None).unwrap().value.clone();
    let advance = format!(r#"{{"after_ms":{before_ms},"from_ms":{second_ms},"to_ms":{now_ms},{lags}}}"#);
    assert_eq!(stored("Cluster.clockAdvance"), advance);
    assert_eq!(stored("Cluster.uncertainDeadlines"), format!(r#"{{"after_ms":{before_ms},"until_ms":{now_ms}}}"#));
}

#[test]
fn an_outage_counts_as_idle_time_for_a_cookie_from_just_before_it() {
    let mut state = cluster(Vec::new());
    let before_ms = state.clock_ms();
    outage(&mut state, DAY_MS);
    passes(&mut state, 60_000);
    let dates = |state: &State| [5000, 50_000].map(|after_ms| state.last_use_ms(before_ms + after_ms, before_ms));
    assert_eq!(dates(&state), [before_ms, before_ms + 50_000]);
    confirm(&mut state, DAY_MS);
    assert_eq!(dates(&state), [before_ms, before_ms + 50_000 + DAY_MS]);
}
