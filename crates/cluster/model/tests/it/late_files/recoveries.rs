//! Restores after other and further recoveries.

use super::*;

#[test]
fn only_a_former_cluster_is_restored_and_unused_contents_expire() {
    let mut sites = Sites::parting_at(payments(), &[]);
    assert_eq!(sites.old.apply(&restore_command(Vec::new())), Err(NotTheOldSite.into()));
    apply(&mut sites.new, [stage_command(BlobId(1), 2, Sha256([3; 32]), vec![RESERVE])]);
    for (after_ms, is_kept) in [(86_000_000, true), (400_000, false)] {
        passes(&mut sites.new, after_ms);
        assert_eq!(sites.new.contents.has_contents(BlobId(1)), is_kept);
    }
}

/// Restores the state from a backup, a minute later.
fn restore_backup(state: &mut State) {
    let home = NewHome {
        cluster_id: state.cluster().id + 100,
        now_ms: state.clock_ms() + 60_000,
        ..crate::restored::home(false)
    };
    let node = state.settle(&home).unwrap().0;
    apply(state, [started(node, node)]);
}

#[test]
fn a_further_recovery_repeats_no_restore_and_doubts_the_rest() {
    for is_in_backup in [true, false] {
        let mut sites = Sites::parting_at(payments(), &[]);
        upload(&mut sites.old, "a", "pay", 1, 1);
        if is_in_backup {
            sites.restore();
        }
        restore_backup(&mut sites.new);
        assert_eq!(sites.pending().is_empty(), is_in_backup);
        sites.restore();
        assert_eq!(sites.run(EventId(1)).0, "outcome-unknown");
    }
}

#[test]
fn the_files_of_a_restored_cluster_come_back_unless_their_numbers_were_reused() {
    for is_reused in [false, true] {
        let mut sites = Sites { knows_base: false, ..Sites::parting_at(payments(), &[]) };
        upload(&mut sites.old, "b", "late", 1, 1);
        sites.new = sites.base.clone();
        if is_reused {
            upload(&mut sites.new, "b", "other", 2, 2);
        }
        restore_backup(&mut sites.new);
        sites.promotion = recovery::Parting::of(&sites.new, 7).unwrap().promotion;
        assert_eq!(recovery::last_skipped_transfer(&sites.new), sites.new.last_transfer().0);
        let point = recovery::restore_points(&sites.new)[0];
        assert!(point.has_assigned(TransferId(1)) && !point.has_assigned(TransferId(sites.new.last_transfer().0 + 1)));
        assert_eq!(sites.restore().omitted, Vec::from_iter(is_reused.then_some("late")));
        assert_eq!(files(&sites.new), [if is_reused { "b/other=2" } else { "b/late=1" }]);
    }
}

#[test]
fn an_open_doubt_of_the_old_site_itself_stays() {
    let mut state = payments();
    upload(&mut state, "a", "pay", 1, 1);
    let promotion = Sites::parting_at(state.clone(), &[]).promotion;
    restore_backup(&mut state);
    let deliveries = OldSiteState::new(state, None, promotion, true).deliveries_of(TransferId(1));
    assert_eq!(deliveries.iter().map(|one| one.state).collect::<Vec<_>>(), [OutcomeUnknown; 2]);
}

#[test]
fn a_further_recovery_keeps_the_doubt_about_an_idempotent_step() {
    let state = cluster(vec![action(ActionKind::Send), webhook(true)]);
    let mut sites = Sites { is_complete: false, ..Sites::parting_at(state, &[]) };
    upload(&mut sites.old, "a", "pay", 1, 1);
    sites.restore();
    restore_backup(&mut sites.new);
    assert!(sites.run(EventId(1)).2.contains(&1));
}
