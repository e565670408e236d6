//! The reconciliation of files on which both sites have worked.

use flotilla_model::reconciliation::{ExceptionKind, Reconciler, ReconciliationScope};

use super::both_sites::{claimed_past_gate, decides, ends_in_doubt};
use super::guarded::send_to_bank;
use super::*;

fn unknown_outcomes(state: &State) -> Vec<String> {
    let mut reconciler = Reconciler::new(ReconciliationScope { until_ms: u64::MAX, ..Default::default() });
    state.transfers.values().for_each(|row| reconciler.add(row));
    let unknown = reconciler.finish().exceptions.into_iter().filter(|one| one.kind == ExceptionKind::OutcomeUnknown);
    unknown.map(|one| one.reason).collect()
}

/// Answers the question that the promotion has raised about the event's next step, and leases the event.
fn answers(state: &mut State, event: EventId, answer: ResolveAnswer) {
    passes(state, 60_000);
    decides(state, event, EventAction::Resolve(answer));
    claimed_past_gate(state, 4);
}

fn parted(steps: Vec<Step>) -> (Sites, EventId) {
    let mut state = cluster(steps);
    let event = arrives(&mut state, "pay", 1);
    let mut sites = Sites::parting_at(state, &[]);
    passes(&mut sites.old, 1000);
    (sites, event)
}

#[test]
fn a_discarded_attempt_of_the_old_site_stays_unknown_beside_the_new_sites_delivery() {
    let (mut sites, event) = parted(vec![send_to_bank()]);
    ends_in_doubt(&mut sites.old, event);
    decides(&mut sites.old, event, EventAction::Discard);
    answers(&mut sites.new, event, ResolveAnswer::DoItAgain);
    sends(&mut sites.new, event, &[(0, Delivered)]);
    ended(&mut sites.new, event, WorkEnd::Done);

    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::DeliveredAtBothSites)]);
    let reasons = unknown_outcomes(&crate::snapshots::golden_state("snapshot-v41-contest.bin", &sites.new));
    assert!(matches!(&reasons[..], [reason] if reason.contains("may have arrived twice")), "{reasons:?}");
    assert_eq!(unknown_outcomes(&sites.new), reasons);
}

#[test]
fn an_attempt_during_which_the_old_site_was_lost_is_named() {
    let (mut sites, event) = parted(vec![send_to_bank()]);
    sends(&mut sites.old, event, &[(0, InDoubt)]);
    answers(&mut sites.new, event, ResolveAnswer::DoItAgain);
    sends(&mut sites.new, event, &[(0, Delivered)]);
    ended(&mut sites.new, event, WorkEnd::Done);

    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::DeliveredAtBothSites)]);
    assert_eq!(unknown_outcomes(&sites.new).len(), 1);
}

#[test]
fn an_interrupted_attempt_stays_unknown_although_the_new_site_has_rejected_the_file() {
    let mut state = cluster(vec![action(ActionKind::Hold), send_to_bank()]);
    let event = arrives(&mut state, "pay", 1);
    crate::holds::holds(&mut state, event, "large");
    let mut sites = Sites::parting_at(state, &[]);
    apply(&mut sites.old, [crate::holds::release(event, 1)]);
    claimed(&mut sites.old, 1, 1);
    sends(&mut sites.old, event, &[(0, InDoubt)]);
    apply(&mut sites.new, [crate::holds::reject(event, 1)]);

    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::InterruptedAtOldSite)]);
    assert_eq!(unknown_outcomes(&sites.new).len(), 1);
}

#[test]
fn an_interrupted_attempt_stays_unknown_although_the_file_was_sent_again_and_rejected() {
    let mut sites = Sites::parting_at(cluster(vec![send_to_bank()]), &[]);
    upload(&mut sites.old, "a", "wages", 2, 2);
    let event = claimed(&mut sites.old, 1, 1)[0];
    sends(&mut sites.old, event, &[(0, InDoubt)]);
    upload(&mut sites.new, "a", "wages", 3, 2);
    let again = claimed(&mut sites.new, 4, 1)[0];
    crate::holds::holds(&mut sites.new, again, "large");
    apply(&mut sites.new, [crate::holds::reject(again, 1)]);

    sites.restore();
    let reasons = unknown_outcomes(&sites.new);
    assert!(matches!(&reasons[..], [reason] if reason.contains("before it knew the outcome")), "{reasons:?}");
}

#[test]
fn the_former_site_of_a_contested_step_is_unknown_only_if_the_old_site_has_tried_it() {
    let settings = r#"{"type":"send","site":"{partner.site}"}"#.to_owned();
    let with_site = |site: &str| crate::account_settings::with("a", vec![StoredSetting::Site(Some(name(site)))]);
    for (site_at_old, unknown) in [("site", 2), ("other", 1)] {
        let mut state = cluster(vec![Step::Action { kind: ActionKind::Send, settings: settings.clone() }]);
        let integration = Integration { kind: "site".to_owned(), ..Integration::default() };
        let other = PutIntegration { name: name("other"), integration, expected_version: None, now_ms: CREATED_MS };
        apply(&mut state, [Command::Integrations(other), with_site("site")]);
        let event = arrives(&mut state, "pay", 1);
        let mut sites = Sites::parting_at(state, &[]);
        passes(&mut sites.old, 1000);
        apply(&mut sites.old, [with_site(site_at_old)]);
        sends(&mut sites.old, event, &[(0, InDoubt)]);
        apply(&mut sites.new, [with_site("other")]);
        answers(&mut sites.new, event, ResolveAnswer::DoItAgain);
        sends(&mut sites.new, event, &[(0, Delivered)]);
        ended(&mut sites.new, event, WorkEnd::Done);

        sites.restore();
        assert_eq!(unknown_outcomes(&sites.new).len(), unknown, "{site_at_old}");
    }
}

/// Both sites have a payment that waits for its release.
fn parted_at_hold() -> (Sites, EventId) {
    let mut state = cluster(vec![action(ActionKind::Hold), send_to_bank()]);
    let event = arrives(&mut state, "pay", 1);
    crate::holds::holds(&mut state, event, "large");
    let mut sites = Sites::parting_at(state, &[]);
    passes(&mut sites.old, 1000);
    (sites, event)
}

#[test]
fn a_payment_that_the_old_site_has_delivered_is_named_if_the_new_one_has_rejected_it() {
    let (mut sites, event) = parted_at_hold();
    apply(&mut sites.old, [crate::holds::release(event, 1)]);
    claimed(&mut sites.old, 1, 1);
    sends(&mut sites.old, event, &[(0, Delivered)]);
    ended(&mut sites.old, event, WorkEnd::Done);
    apply(&mut sites.new, [crate::holds::reject(event, 1)]);
    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::RefusedAtNewSite)]);
}

#[test]
fn a_rejection_of_the_old_site_overrules_a_release_that_has_delivered_nothing() {
    let (mut sites, event) = parted_at_hold();
    apply(&mut sites.old, [crate::holds::reject(event, 1)]);
    apply(&mut sites.new, [crate::holds::release(event, 1)]);
    claimed(&mut sites.new, 4, 1);
    let reason = flotilla_model::recovery::reason_for_holding(&sites.new, event).to_owned();
    ended(&mut sites.new, event, WorkEnd::OutcomeUnknown { step: 1, reason });

    assert_eq!(sites.restore().remarks, []);
    assert!(sites.new.transfer(TransferId(1)).unwrap().is_rejected());
    assert!(unknown_outcomes(&sites.new).is_empty());
}
