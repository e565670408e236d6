//! Pauses and outages of sites, their lines, and the one mail for each recipient.

use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, cluster, failed, service};
use crate::common::*;

fn pause(reason: Option<&str>) -> Command {
    let reason = reason.map(str::to_owned);
    let by = "ops".to_owned();
    Command::Integrations(PauseSite { name: name("site"), reason, by, now_ms: CREATED_MS })
}

fn tell(state: &mut State, news: SiteNews) {
    let version = state.integrations.get(&name("site")).unwrap().version;
    apply(
        state,
        [Command::Integrations(NoteSite { name: name("site"), version, node: NodeId(1), news, now_ms: CREATED_MS })],
    );
}

fn down() -> SiteNews {
    SiteNews::Outage(OutageNews::Down { reason: "refused".to_owned() })
}

fn at_site(change: SiteChange) -> RunChange {
    RunChange::AtSite { site: name("site"), change }
}

fn row(state: &State) -> SiteState {
    state.integrations.site_states().get(&name("site")).cloned().unwrap_or_default()
}

fn end(state: &mut State, event: EventId, end: WorkEnd) {
    let EventState::Leased(Lease { node, session, attempt, .. }) = state.queue.events().get(&event).unwrap().state
    else {
        panic!("event {event} is not leased")
    };
    let results = vec![WorkResult { event, attempt, worker: WorkerId(1), steps: Vec::new(), end }];
    apply(state, [Command::Queue(Complete { node, session, results, now_ms: CREATED_MS })]);
}

fn waits() -> WorkEnd {
    WorkEnd::Waiting { reason: "down".to_owned(), delay_ms: 86_400_000 }
}

/// The numbers of waiting and of released events.
fn line(state: &State) -> (usize, usize) {
    (state.queue.waiting_for(&name("site")).count(), state.queue.released_for(&name("site")).count())
}

pub(crate) fn samples() -> [Command; 1] {
    [pause(Some("moving"))]
}

/// Pauses the site, and lets event 2, which is leased, report its outage.
pub(crate) fn fill(state: &mut State) {
    apply(state, [pause(Some("moving"))]);
    tell(state, down());
    change(state, EventId(2), at_site(SiteChange::GiveUp { outage: 1 }));
    change(state, EventId(2), at_site(SiteChange::MailSent { outage: 1, recipient: u64::MAX }));
}

#[test]
fn a_pause_ends_only_by_its_own_command() {
    let mut state = cluster(vec![action(ActionKind::Send)]);
    apply(&mut state, [pause(Some("moving")), service("site")]);
    tell(&mut state, SiteNews::Answered);
    assert_eq!(row(&state).pause.unwrap().reason, "moving");
    apply(&mut state, [pause(None)]);
    assert_eq!(row(&state).pause, None);
    let of_scanner = PauseSite { name: name("scanner"), reason: None, by: String::new(), now_ms: CREATED_MS };
    assert!(state.apply(&Command::Integrations(of_scanner)).is_err());
}

#[test]
fn an_outage_continues_until_it_is_closed() {
    let mut state = cluster(vec![action(ActionKind::Send)]);
    let closed = || SiteNews::Outage(OutageNews::Closed { number: 1 });
    for (news, open) in [
        (down(), Some(1)),
        (SiteNews::Answered, None),
        (down(), Some(1)),
        (closed(), Some(1)),
        (down(), Some(1)),
        (SiteNews::Answered, None),
        (closed(), None),
        (down(), Some(2)),
    ] {
        tell(&mut state, news.clone());
        assert_eq!(row(&state).open_outage().map(|outage| outage.number), open, "{news:?}");
    }
}

#[test]
fn an_event_is_in_the_line_until_its_next_attempt_ends_also_after_a_snapshot() {
    let mut state = cluster(vec![action(ActionKind::Send)]);
    let event = arrives(&mut state, "a", 1);
    change(&mut state, event, at_site(SiteChange::Wait));
    end(&mut state, event, waits());
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    let mut read = State::decode_snapshot(&mut bytes.as_slice()).unwrap();
    assert_eq!((read.digest(), line(&read)), (state.digest(), (1, 0)));

    tell(&mut read, SiteNews::Outage(OutageNews::Release { events: vec![event, EventId(99)] }));
    assert_eq!(line(&read), (0, 1));
    assert_eq!(claimed(&mut read, 1, 1), [event]);
    read.check_invariants().unwrap();
    end(&mut read, event, waits());
    assert_eq!(line(&read), (0, 0), "a wait for something else is not in the line");
    assert_eq!(read.queue.events().get(&event).unwrap().failures, 0);
}

#[test]
fn another_run_takes_over_a_mail_only_if_the_first_has_given_up() {
    let mut state = cluster(vec![action(ActionKind::Send), Step::OnFailure, action(ActionKind::Notify)]);
    tell(&mut state, down());
    let events = [("a", 1), ("b", 2), ("c", 3)].map(|(file, blob)| arrives(&mut state, file, blob));
    for event in events {
        end(&mut state, event, failed());
    }
    assert_eq!(claimed(&mut state, 1, 3).len(), 3);
    let ask = |state: &mut State, event| {
        change(state, event, at_site(SiteChange::ClaimMail { outage: 1, recipient: 7 }));
        row(state).outage.unwrap().mail_to(7).unwrap().event
    };
    let [first, second, third] = events;
    assert_eq!((ask(&mut state, first), ask(&mut state, second)), (first, first));
    end(&mut state, first, failed());
    assert_eq!(ask(&mut state, second), second);
    change(&mut state, second, at_site(SiteChange::MailSent { outage: 1, recipient: 7 }));
    end(&mut state, second, WorkEnd::Done);
    assert_eq!(ask(&mut state, third), second);
}

#[test]
fn only_two_unanswered_logins_after_a_success_get_a_short_pause() {
    let mut state = cluster(vec![action(ActionKind::Send)]);
    assert!(!row(&state).excuses_unanswered_login());
    tell(&mut state, SiteNews::Answered);
    for minutes in [1, 10, 24 * 60] {
        let is_excused = row(&state).excuses_unanswered_login();
        tell(&mut state, SiteNews::LoginRejected { reason: "cut".to_owned() });
        if is_excused {
            tell(&mut state, SiteNews::Outage(OutageNews::LoginUnanswered));
        }
        assert_eq!(row(&state).held_until_ms(), Some(row(&state).rejected_ms + minutes * 60_000));
    }
    tell(&mut state, SiteNews::Answered);
    assert!(row(&state).excuses_unanswered_login());
}

#[test]
fn an_event_that_awaits_its_retry_is_listed_under_its_site() {
    let settings = r#"{"type":"send","site":"site"}"#.to_owned();
    let mut state = cluster(vec![Step::Action { kind: ActionKind::Send, settings }]);
    let event = arrives(&mut state, "pay", 1);
    assert!(state.retried_sends().is_empty());
    end(&mut state, event, WorkEnd::Failed { reason: "down".to_owned(), retryable: true });
    assert_eq!(state.retried_sends()["site"], [event]);
    passes(&mut state, 3_600_000);
    assert_eq!(state.queue_statistics().ready, 1);
    assert_eq!(state.retried_sends()["site"], [event]);
}
