//! Certificates and CAs are renewed in time, and only once.

use flotilla_model::ReportCertificates;

use super::*;

#[test]
fn a_certificate_is_renewed_at_two_thirds_of_its_lifetime() {
    let mut cluster = Cluster::new(1);
    let mut stored = store(0, 90);
    let mut core = running(&mut cluster, &stored, at_day(0));
    assert_eq!(settle(&mut core, &mut cluster, &stored, at_day(59)), []);
    let renew = Effect::RenewCertificate(ALIAS.to_owned());
    let mut effects = settle(&mut core, &mut cluster, &stored, at_day(60));
    effects.retain(|effect| !matches!(effect, Effect::Warn(warning, _) if warning.expiry.within_days == 30));
    assert_eq!(effects.as_slice(), std::slice::from_ref(&renew));
    core.on_renewed(Err("the CA's key is not readable".into()), at_day(60));
    assert_eq!(settle(&mut core, &mut cluster, &stored, at_day(60)), [], "a pause");
    assert_eq!(settle(&mut core, &mut cluster, &stored, at_day(61)), [renew]);
    core.on_renewed(Ok(()), at_day(61));
    stored.certificates = vec![certificate(ALIAS, 61 * DAY_MS, 151 * DAY_MS)];
    let effects = settle(&mut core, &mut cluster, &stored, at_day(61));
    assert_eq!(publications(&effects).len(), 1, "it takes effect by being published");
    core.on_published(Ok(report(61, 151)), at_day(61));
    assert_eq!(settle(&mut core, &mut cluster, &stored, at_day(62)), []);
    assert_eq!(core.status().renewal_due_ms, Some(121 * DAY_MS));
    assert_eq!((core.status().renewed, core.status().renewal_failures), (1, 1));
    assert!(core.status().warnings.is_empty());
}

#[test]
fn a_short_lived_certificate_is_renewed_in_the_last_third_of_its_lifetime() {
    let mut cluster = Cluster::new(1);
    let mut stored = store(0, 365);
    stored.certificates = vec![certificate(ALIAS, 0, 10_000), certificate("lies in wait", 0, 9_000)];
    let mut core = running(&mut cluster, &stored, at_ms(100));
    assert_eq!(settle(&mut core, &mut cluster, &stored, at_ms(5_900)), []);
    let renewed = |core: &mut CertificatesCore, cluster: &mut Cluster, at| {
        let effects = settle(core, cluster, &stored, at_ms(at));
        let [Effect::RenewCertificate(alias)] = &effects[..] else { panic!("{effects:?}") };
        alias.clone()
    };
    assert_eq!(renewed(&mut core, &mut cluster, 6_700), ALIAS, "the one in force first, though the other is older");
    // Each certificate has its own back-off, so neither waits for the other.
    core.on_renewed(Err("the disk is full".into()), at_ms(6_700));
    assert_eq!(renewed(&mut core, &mut cluster, 6_700), "lies in wait");
    core.on_renewed(Err("the disk is full".into()), at_ms(6_700));
    assert_eq!(settle(&mut core, &mut cluster, &stored, at_ms(6_789)), []);
    let mut attempts = 0;
    for at in (6_800..10_000).step_by(20) {
        if let [Effect::RenewCertificate(alias)] = &settle(&mut core, &mut cluster, &stored, at_ms(at))[..] {
            attempts += usize::from(alias == ALIAS);
            core.on_renewed(Err("the disk is full".into()), at_ms(at));
        }
    }
    assert!(attempts >= 9, "{attempts} attempts in the last third");
}

#[test]
fn externally_issued_certificates_are_not_renewed() {
    let mut cluster = Cluster::new(1);
    let mut stored = store(0, 90);
    stored.certificates[0].is_renewable = false;
    let mut core = running(&mut cluster, &stored, at_day(0));
    let effects = settle(&mut core, &mut cluster, &stored, at_day(80));
    assert!(effects.iter().all(|effect| matches!(effect, Effect::Warn(..))), "{effects:?}");
    assert_eq!(core.status().renewal_due_ms, None);
    // The credential store looks for another certificate, and retries after a pause.
    let publishes = |core: &mut CertificatesCore, cluster: &mut Cluster, now| {
        publications(&settle(core, cluster, &stored, now)).len()
    };
    assert_eq!(publishes(&mut core, &mut cluster, at_day(91)), 1);
    core.on_published(Err("it has expired".into()), at_day(91));
    assert_eq!(publishes(&mut core, &mut cluster, at_day(91)), 0);
    assert_eq!(publishes(&mut core, &mut cluster, at_day(92)), 1);
}

#[test]
fn one_node_renews_a_shared_certificate_and_the_others_adopt_it() {
    let cluster = Cluster::new(3);
    let shared = |from_day: u64, authority: &str| {
        let mut shared = certificate(ALIAS, from_day * DAY_MS, (from_day + 90) * DAY_MS);
        shared.is_shared = true;
        shared.record.authority = Some(authority.to_owned());
        shared
    };
    let report_of = |cluster: &mut Cluster, node: u64, record: &CertificateRecord| {
        let session = SessionId(node * 1000);
        let node = NodeId(node);
        let certificates = vec![record.clone()];
        cluster.apply(Command::Trust(ReportCertificates { node, session, certificates, now_ms: 1 })).unwrap();
    };
    let renewals = |authority: &str, has_successor: bool, day: u64, has_failed: bool| {
        let mut cluster = cluster.clone();
        let mut stored = store(0, 90);
        stored.certificates = vec![shared(0, authority)];
        for node in [2, 3] {
            report_of(&mut cluster, node, &stored.certificates[0].record);
        }
        let mut core = running(&mut cluster, &stored, at_day(0));
        if has_successor {
            report_of(&mut cluster, 2, &shared(60, authority).record);
        }
        let mut at = |core: &mut CertificatesCore, now| {
            let mut effects = settle(core, &mut cluster, &stored, now);
            effects.retain(|effect| !matches!(effect, Effect::Warn(..)));
            effects
        };
        if has_failed {
            at(&mut core, at_day(day - 1));
            core.on_renewed(Err("node 2 is not reached".into()), at_day(day - 1));
        }
        at(&mut core, at_day(day))
    };
    let issue = || [Effect::RenewCertificate(ALIAS.to_owned())];
    let adopt = || [Effect::AdoptCertificate(ALIAS.to_owned(), NodeId(2))];
    assert_eq!(renewals("ca-1", false, 61, false), issue(), "its own CA has issued it");
    assert_eq!(renewals("ca-2", false, 61, false), [], "node 2 is about to renew it");
    assert_eq!(renewals("ca-2", true, 61, false), adopt());
    assert_eq!(renewals("ca-1", true, 61, false), adopt(), "renewed by hand on another node");
    assert_eq!(renewals("ca-2", false, 76, false), issue(), "node 2 has not renewed it in time");
    assert_eq!(renewals("ca-2", true, 70, true), adopt());
    assert_eq!(renewals("ca-2", true, 77, true), issue(), "it cannot be had");
}

#[test]
fn a_renewed_ca_is_used_only_after_all_nodes_have_had_time_to_trust_it() {
    let mut cluster = Cluster::new(2);
    let mut stored = store(0, 30);
    stored.authority = Some(own_authority("ca-1", 0, 30 * DAY_MS));
    let mut core = running(&mut cluster, &stored, at_day(0));
    let is_warning = |effect: &Effect| matches!(effect, Effect::Warn(..));
    let mut effects = settle(&mut core, &mut cluster, &stored, at_day(20));
    effects.retain(|effect| !is_warning(effect));
    assert_eq!(effects, [Effect::RenewAuthority]);
    core.on_authority_renewed(Ok(()), at_day(20));
    assert_eq!(core.status().authorities_renewed, 1);
    stored.authority = Some(own_authority("ca-1-new", 20 * DAY_MS, 50 * DAY_MS));
    // The core publishes the CAs that the log lists, then reads the store and reports it to the log.
    let later = at_day(23);
    for trusted in [2, 3] {
        let effects = settle(&mut core, &mut cluster, &stored, later);
        assert_eq!(publications(&effects)[0].authorities.len(), trusted, "{effects:?}");
        core.on_published(Ok(report(0, 30)), later);
    }
    assert_eq!(
        settle(&mut core, &mut cluster, &stored, at_ms(later.unix_ms + 1_999)),
        [],
        "others may not know it yet"
    );
    let effects = settle(&mut core, &mut cluster, &stored, at_ms(later.unix_ms + 2_000));
    assert_eq!(effects, [Effect::RenewCertificate(ALIAS.to_owned())]);
}

#[test]
fn a_renewal_that_changes_nothing_does_not_loop() {
    let mut cluster = Cluster::new(1);
    let stored = store(0, 365);
    let mut core = running(&mut cluster, &stored, at_day(0));
    let now = at_day(300);
    assert_eq!(settle(&mut core, &mut cluster, &stored, now).len(), 1);
    core.on_renewed(Ok(()), now);
    assert_eq!(publications(&settle(&mut core, &mut cluster, &stored, now)).len(), 1);
    core.on_published(Ok(report(0, 365)), now);
    assert_eq!(settle(&mut core, &mut cluster, &stored, now), []);
}

#[test]
fn nothing_is_renewed_while_the_clock_is_known_to_be_wrong() {
    let mut cluster = Cluster::new(1);
    let mut stored = store(0, 365);
    stored.authority = Some(own_authority("ca-1", 0, 365 * DAY_MS));
    let mut core = running(&mut cluster, &stored, at_day(10));
    let renewals = |core: &mut CertificatesCore, cluster: &mut Cluster| {
        let mut effects = settle(core, cluster, &stored, at_day(310));
        effects.retain(|effect| !matches!(effect, Effect::Warn(..)));
        effects
    };
    core.on_clock(true);
    assert_eq!(renewals(&mut core, &mut cluster), []);
    core.on_clock(false);
    assert_eq!(renewals(&mut core, &mut cluster), [Effect::RenewAuthority], "time has passed indeed");
}

#[test]
fn a_certificate_renewed_with_a_wrong_clock_is_renewed_again_immediately() {
    let now = |unix_day: u64, ms: u64| Now { unix_ms: unix_day * DAY_MS + ms, monotonic_ms: 10 * DAY_MS + ms };
    let renew = [Effect::RenewCertificate(ALIAS.to_owned())];
    for (wrong_day, life_days, why) in [(310, 365, "it is not valid yet"), (1, 7, "it has ended")] {
        let mut cluster = Cluster::new(1);
        let mut stored = store(2, 367);
        let mut core = running(&mut cluster, &stored, at_day(9));
        let mut at = |core: &mut CertificatesCore, stored: &StoredCredentials, now| {
            let mut effects = settle(core, &mut cluster, stored, now);
            effects.retain(|effect| !matches!(effect, Effect::Warn(..)));
            effects
        };
        assert_eq!(
            at(&mut core, &stored, now(wrong_day, 0)),
            renew,
            "of one or two nodes none can say whose clock is wrong"
        );
        core.on_renewed(Ok(()), now(wrong_day, 0));
        stored = store(wrong_day, wrong_day + life_days);
        assert_eq!(publications(&at(&mut core, &stored, now(wrong_day, 1))).len(), 1);
        core.on_published(Ok(report(wrong_day, wrong_day + life_days)), now(wrong_day, 1));
        assert_eq!(at(&mut core, &stored, now(wrong_day, 2)), []);
        assert_eq!(at(&mut core, &stored, now(10, 3)), renew, "{why}");
        core.on_renewed(Ok(()), now(10, 3));
        assert_eq!(publications(&at(&mut core, &stored, now(10, 4))).len(), 1);
        core.on_published(Ok(report(10, 375)), now(10, 4));
        assert_eq!(at(&mut core, &stored, now(10, 5)), [], "not in a circle, if it did not help");
    }
}

#[test]
fn a_ca_that_is_not_yet_valid_is_replaced_only_if_this_process_created_it() {
    let now = |unix_day: u64, ms: u64| Now { unix_ms: unix_day * DAY_MS + ms, monotonic_ms: 10 * DAY_MS + ms };
    let mut cluster = Cluster::new(1);
    let mut stored = store(0, 100_000);
    stored.authority = Some(own_authority("ca-1", 5 * DAY_MS, 3_000 * DAY_MS));
    let mut core = running(&mut cluster, &stored, at_day(9));
    assert_eq!(settle(&mut core, &mut cluster, &stored, now(0, 0)), [], "the clock began anew");
    assert_eq!(settle(&mut core, &mut cluster, &stored, now(2_500, 1)), [Effect::RenewAuthority]);
    core.on_authority_renewed(Ok(()), now(2_500, 1));
    stored.authority = Some(own_authority("ca-1", 2_500 * DAY_MS, 6_000 * DAY_MS));
    assert_eq!(publications(&settle(&mut core, &mut cluster, &stored, now(2_500, 2))).len(), 1);
    core.on_published(Ok(report(0, 100_000)), now(2_500, 2));
    assert_eq!(settle(&mut core, &mut cluster, &stored, now(10, 3)), [Effect::RenewAuthority]);
}
