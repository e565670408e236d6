//! Site state: taking turns to log in, and the pause after a rejected login.

use flotilla_model::*;

use crate::automation::{apply, arrives, change, change_of, cluster, fetched, service};
use crate::common::{CREATED_MS, name, started};

fn news(state: &State, news: SiteNews, after_ms: u64) -> Command {
    let version = state.integrations.get(&name("site")).map_or(0, |row| row.version);
    Command::Integrations(NoteSite {
        name: name("site"),
        version,
        node: NodeId(2),
        news,
        now_ms: CREATED_MS + after_ms,
    })
}

fn tell(state: &mut State, what: SiteNews, after_ms: u64) -> Result<SiteState, Rejection> {
    state.apply(&news(state, what, after_ms))?;
    Ok(state.integrations.site_states().get(&name("site")).cloned().unwrap_or_default())
}

fn rejected() -> SiteNews {
    SiteNews::LoginRejected { reason: "no".to_owned() }
}

pub(crate) fn samples() -> [Command; 1] {
    [Command::Integrations(NoteSite {
        name: name("site"),
        version: 7,
        node: NodeId(2),
        news: rejected(),
        now_ms: CREATED_MS,
    })]
}

/// Adds a row to each table of snapshot version 18, and a login turn. Event 2 is leased.
pub(crate) fn fill(state: &mut State) {
    tell(state, rejected(), 0).unwrap();
    tell(state, SiteNews::LoginBegins { rejected_logins: 1 }, 0).unwrap();
    change(
        state,
        EventId(2),
        RunChange::Legacy(LegacyRunChange::DownloadingOne { path: Some("out/a.csv".to_owned()) }),
    );
}

#[test]
fn other_logins_wait_until_the_first_reports_a_result_or_times_out() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [service("site")]);
    let begins = |rejected_logins| SiteNews::LoginBegins { rejected_logins };
    tell(&mut state, begins(0), 0).unwrap();
    assert_eq!(tell(&mut state, begins(0), SiteState::TURN_MS - 1), Err(Rejection::ConditionFailed));
    tell(&mut state, begins(0), SiteState::TURN_MS).unwrap();
    tell(&mut state, rejected(), SiteState::TURN_MS).unwrap();
    let unaware = tell(&mut state, begins(0), SiteState::TURN_MS);
    assert_eq!(unaware, Err(Rejection::ConditionFailed), "this node has not seen the rejection yet");
    tell(&mut state, begins(1), SiteState::TURN_MS).unwrap();
}

#[test]
fn a_turn_ends_when_its_login_is_abandoned_or_its_process_ends() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [service("site")]);
    let begins = || SiteNews::LoginBegins { rejected_logins: 0 };
    let abandoned = |after_ms| SiteNews::LoginAbandoned { requested_ms: CREATED_MS + after_ms };
    tell(&mut state, begins(), 1).unwrap();
    assert_eq!(tell(&mut state, abandoned(1), 2), Ok(SiteState::default()));
    tell(&mut state, begins(), 3).unwrap();
    tell(&mut state, abandoned(1), 4).unwrap();
    apply(&mut state, [started(1, 77)]);
    assert_eq!(tell(&mut state, begins(), 5), Err(Rejection::ConditionFailed), "the turn belongs to another login");
    apply(&mut state, [started(2, 77)]);
    tell(&mut state, begins(), 6).unwrap();
}

#[test]
fn a_rejected_login_pauses_the_site_until_a_login_succeeds_or_settings_change() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [service("site")]);
    let pause_minutes = |row: SiteState| row.held_until_ms().map(|until_ms| (until_ms - row.rejected_ms) / 60_000);
    let down = || SiteNews::Failed { reason: "down".to_owned() };
    for (what, minutes) in [
        (down(), None),
        (rejected(), Some(30)),
        (down(), Some(30)),
        (rejected(), Some(24 * 60)),
        (SiteNews::Answered, None),
        (rejected(), Some(30)),
    ] {
        assert_eq!(pause_minutes(tell(&mut state, what.clone(), 0).unwrap()), minutes, "{what:?}");
    }
    let late = news(&state, rejected(), 0);
    apply(&mut state, [service("site"), late]);
    assert!(
        state.integrations.site_states().is_empty(),
        "a login with the former secret says nothing about the new one"
    );
}

#[test]
fn a_download_is_tracked_until_its_file_is_stored_or_its_event_ends() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let event = arrives(&mut state, "x", 1);
    let begins = || RunChange::Legacy(LegacyRunChange::DownloadingOne { path: Some("a".to_owned()) });
    change(&mut state, event, begins());
    assert_eq!(state.runs.downloads().get(&event).map(String::as_str), Some("a"));
    change(&mut state, event, fetched(1, 2));
    assert!(state.runs.downloads().is_empty());
    change(&mut state, event, begins());
    crate::common::ended(&mut state, event, WorkEnd::Done);
    assert!(state.runs.downloads().is_empty());
}

#[test]
fn several_downloads_are_tracked_until_their_blobs_are_stored() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let event = arrives(&mut state, "x", 1);
    let files = [("stored", Some(BlobId(2))), ("rejected", Some(BlobId(3))), ("running", None)];
    let note = || RunChange::Downloading { files: files.map(|(path, blob)| (path.to_owned(), blob)).into() };
    change(&mut state, event, note());
    assert!(state.runs.downloads_of(event).eq(["stored", "rejected", "running"]));
    change(&mut state, event, fetched(1, 2));
    change(&mut state, event, note());
    assert!(state.runs.downloads_of(event).eq(["rejected", "running"]));
    change(&mut state, event, RunChange::Downloading { files: vec![("a".to_owned(), None); 1000] });
    assert_eq!(state.runs.downloads_of(event).count(), DOWNLOADS_MAX);
    change(&mut state, event, RunChange::Downloading { files: Vec::new() });
    assert!(state.runs.downloads().is_empty());
}

#[test]
fn the_command_that_stores_a_small_fetched_file_can_carry_its_contents() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let event = arrives(&mut state, "x", 1);
    let carrying = |state: &State, blob, contents: &[u8]| Command::WithContents {
        ciphertext: None,
        carried: Some(Payload::new(contents)),
        command: EncodedCommand::new(&change_of(state, event, fetched(1, blob))),
    };
    assert_eq!(state.apply(&carrying(&state, 2, b"too short")), Err(Rejection::NestedCommand));
    let first = carrying(&state, 2, b"twelve bytes");
    let same_version = carrying(&state, 9, b"twelve bytes");
    apply(&mut state, [first.clone(), first, same_version]);
    assert_eq!(state.contents.carried_bytes(), 12, "a version is stored once");
}
