//! Integrations, and users whom a directory rejects.

use flotilla_model::*;

use crate::common::{CREATED_MS, name, three_nodes};

pub(crate) fn put(of: &str) -> Command {
    let integration = Integration {
        kind: "directory".to_owned(),
        urls: vec!["ldaps://dc1".to_owned()],
        secret: Some(Sealed(vec![1])),
        settings: "{}".to_owned(),
        ..Integration::default()
    };
    Command::Integrations(PutIntegration { name: name(of), integration, expected_version: None, now_ms: CREATED_MS })
}

pub(crate) fn refused(of: &str) -> Command {
    DirectoryAnswered { name: name(of), was_right: false, now_ms: CREATED_MS }.into()
}

#[test]
fn integrations_can_be_resealed_and_removed() {
    let mut state = three_nodes();
    state.apply(&crate::folders::begin()).unwrap();
    state.apply(&put("corp")).unwrap();
    let seal = |former: u8| {
        Command::Integrations(SealIntegration {
            name: name("corp"),
            former: Sealed(vec![former]),
            secret: Sealed(vec![2]),
        })
    };
    state.apply(&seal(1)).unwrap();
    assert!(state.apply(&seal(1)).is_err(), "it was set anew meanwhile");
    assert_eq!(state.integrations.get(&name("corp")).unwrap().secret, Some(Sealed(vec![2])));
    let remove = |expected_version| Command::Integrations(RemoveIntegration { name: name("corp"), expected_version });
    assert!(matches!(state.apply(&remove(Some(1))), Err(Rejection::VersionConflict { .. })));
    state.apply(&remove(None)).unwrap();
    assert!(matches!(state.apply(&remove(None)), Err(Rejection::Integrations(NoSuchIntegration { .. }))));
}

#[test]
fn failed_password_attempts_are_counted_for_15_minutes() {
    let mut state = three_nodes();
    state.apply(&crate::folders::begin()).unwrap();
    let ann = name("ann");
    for count in 1..4 {
        state.apply(&refused("ann")).unwrap();
        assert_eq!(state.partners.directory_refusals(&ann, CREATED_MS), count);
    }
    let later_ms = CREATED_MS + DirectoryRefusals::WINDOW_MS;
    assert_eq!(
        (state.partners.directory_refusals(&ann, later_ms - 1), state.partners.directory_refusals(&ann, later_ms)),
        (3, 0)
    );
    state.apply(&Command::Tick { now_ms: later_ms + 1 }).unwrap();
    let answered =
        |was_right| Command::Partners(DirectoryAnswered { name: ann.clone(), was_right, now_ms: later_ms + 1 });
    state.apply(&answered(false)).unwrap();
    assert_eq!(state.partners.directory_refusals(&ann, later_ms + 1), 1);
    // As in the directory itself, a correct password resets the count.
    state.apply(&answered(true)).unwrap();
    assert_eq!(state.partners.directory_refusals(&ann, later_ms + 1), 0);
}
