//! Invariants that hold between any two commands. Checked after every command in tests and in the simulation.

use std::collections::{BTreeMap, BTreeSet};

use crate::administrators::AdministratorRole;
use crate::backlog::Job;
use crate::contents::Change;
use crate::files::{Entry, TIME_MAX_MS, Walk};
use crate::ids::BlobId;
use crate::names::FilePath;
use crate::queue::{self, EventRecord, EventState, QueueIndex};
use crate::state::State;
use crate::{as2, expectations, legacy, transfers};

/// A violated invariant, which indicates a bug in `apply`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the state violates an invariant: {0}")]
pub struct Violation(pub String);

fn ensure(holds: bool, what: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation(what())) }
}

impl State {
    /// Checks all invariants by walking the whole state. For tests and simulations.
    pub fn check_invariants(&self) -> Result<(), Violation> {
        check_digests(self)?;
        check_members(self)?;
        self.members.reserve_violation().map_or(Ok(()), |text| Err(Violation(text)))?;
        check_contents(self)?;
        check_events(self)?;
        queue::event_key_violation(self).map_or(Ok(()), |text| Err(Violation(text)))?;
        check_lanes(self)?;
        check_keys(self)?;
        check_access(self)?;
        check_uploads(self)?;
        check_runs(self)?;
        check_owners(self)?;
        expectations::expectation_violation(self).map_or(Ok(()), |text| Err(Violation(text)))?;
        as2::inbox_violation(self).map_or(Ok(()), |text| Err(Violation(text)))?;
        crate::guards::guard_violation(self).map_or(Ok(()), |text| Err(Violation(text)))?;
        as2::outbox_violation(self).map_or(Ok(()), |text| Err(Violation(text)))?;
        crate::file_archive::archive_violation(self).map_or(Ok(()), |text| Err(Violation(text)))?;
        crate::history::snapshot::history_violation(self).map_or(Ok(()), |text| Err(Violation(text)))?;
        transfers::check_reports(self)?;
        check_transfers(self)
    }

    /// Checks the invariants that only hold if the cluster has used the formats of release 0.9 from the start. For tests.
    pub fn check_limits(&self) -> Result<(), Violation> {
        for (account, top) in self.files.tops() {
            let mut walk = Walk::of(top);
            while let Some(entry) = walk.next() {
                let path = walk.path();
                ensure(FilePath::parse(path).is_ok(), || format!("{account} has the invalid path {path}"))?;
                ensure(walk.depth() <= self.limits.path_names as usize, || format!("{path} is too deep"))?;
                let time_ms = match entry {
                    Entry::File(file) => file.client_modified_ms.unwrap_or_default(),
                    Entry::Folder(folder) => folder.record().modified_ms,
                };
                ensure(time_ms <= TIME_MAX_MS, || format!("{path} has the invalid timestamp {time_ms}"))?;
            }
        }
        for (blob, row) in self.files.quarantine().iter() {
            let account = self.partners.accounts().get(&row.original.account);
            // A correction of the time can date an account one millisecond after its first files.
            ensure(account.is_some_and(|account| account.created_ms <= row.since_ms.saturating_add(1)), || {
                format!("{blob} is in the quarantine of a removed account")
            })?;
        }
        for (event, run) in self.runs.rows().iter() {
            let distinct: BTreeSet<_> = run.selected.iter().collect();
            ensure(distinct.len() == run.selected.len(), || format!("run {event} has selected a file twice"))?;
            let bytes: usize = run.selected.iter().map(|(path, _)| path.as_str().len()).sum();
            ensure(bytes <= self.limits.run_path_bytes, || {
                format!("the paths of run {event} total {bytes} bytes, which exceeds the limit")
            })?;
        }
        let owners_fit = self.files.locks().values().all(|lock| lock.owner.len() <= self.limits.lock_owner_bytes);
        ensure(owners_fit, || "a lock's owner text is too long".to_owned())
    }
}

/// An account's rows are removed with it.
fn check_owners(state: &State) -> Result<(), Violation> {
    let drops_keys = state.backlog.jobs().values().any(|job| matches!(job, Job::DropKeys { .. }));
    let owners = (state.files.locks().iter().map(|((owner, _), _)| ("lock", owner)))
        .chain(state.routes.file_routes().iter().map(|(owner, _)| ("route", owner)))
        .chain(state.routes.kind_routes().iter().map(|((owner, _), _)| ("route", owner)))
        .chain(state.routes.schedules().iter().map(|((owner, _), _)| ("schedule", owner)))
        .chain(state.routes.versions().iter().filter_map(|(key, _)| Some(("route version", key.0.as_ref()?))))
        .chain(
            state
                .routes
                .shared_routes()
                .values()
                .flat_map(|row| row.accounts.keys())
                .map(|name| ("shared route", name)),
        )
        .chain(state.queue.idempotency_keys().iter().filter(|_| !drops_keys).map(|((owner, _), _)| ("key", owner)));
    for (row, owner) in owners {
        ensure(state.partners.accounts().contains(owner), || {
            format!("a {row} belongs to {owner}, which is not an account")
        })?;
    }
    for group in state.partners.groups().values() {
        for shared in state.settings_of_group(group).own_shared_folders() {
            let entry = state.files.top(&shared.owner).and_then(|top| top.entry(shared.folder.as_str()));
            ensure(entry.and_then(Entry::folder).is_some(), || {
                format!("shared path {} is not a folder", shared.folder)
            })?;
        }
    }
    ensure(state.files.locks().are_indexed(), || "locks are not indexed".to_owned())
}

fn check_digests(state: &State) -> Result<(), Violation> {
    if let Some(part) = state.unsound_part() {
        return Err(Violation(format!("the running digest of {part} differs from its rows")));
    }
    ensure(state.queue.tally().is_empty(), || "lane counts from a command were not written".to_owned())
}

fn check_members(state: &State) -> Result<(), Violation> {
    let mut listed = state.header.servers.clone();
    listed.sort_unstable();
    let members: Vec<_> = state.members.iter().map(|(id, _)| *id).collect();
    ensure(listed == members, || format!("servers {listed:?} are not the members {members:?}"))?;
    for (id, member) in state.members.iter() {
        ensure(id.0 <= state.header.last_node, || format!("node id {id} was never assigned"))?;
        ensure(state.trust.authorities().contains(&member.authority), || {
            format!("the CA of node {id} is not trusted")
        })?;
    }
    let of_members = |node: &crate::ids::NodeId| state.members.contains(node);
    ensure(state.trust.certificates().iter().all(|((node, _), _)| of_members(node)), || {
        "certificates are stored for a non-member".to_owned()
    })?;
    ensure(state.parameters.iter().filter_map(|((_, node), _)| node.as_ref()).all(of_members), || {
        "a parameter is stored for a non-member".to_owned()
    })?;
    ensure(state.trust.secret_rotations().len() <= 1, || "two secret rotations are in progress".to_owned())
}

fn check_access(state: &State) -> Result<(), Violation> {
    for token in state.administrators.api_tokens().values() {
        let owner = state.administrators.get(&token.owner);
        ensure(owner.is_some_and(|owner| owner.role.includes(token.role)), || {
            format!("API token {} has more rights than its owner", token.name)
        })?;
    }
    let of_sessions = state.administrators.login_sessions().values().map(|session| &session.administrator);
    let of_failures = state.administrators.login_failures().iter().map(|(name, _)| name);
    let of_factors = state.administrators.second_factors().iter().map(|(name, _)| name);
    let of_certificates = state.administrators.certificates().values().map(|row| &row.owner);
    for name in of_sessions.chain(of_failures).chain(of_factors).chain(of_certificates) {
        ensure(state.administrators.contains(name), || {
            format!("a row exists for {name}, who is not an administrator")
        })?;
    }
    let mut of_partners = state.partners.ssh_keys().iter().map(|((owner, _), _)| owner);
    ensure(of_partners.all(|owner| state.login(owner).is_some()), || "an SSH key has no account".to_owned())?;
    let mut with_factor = state.partners.second_factors().iter().map(|(owner, _)| owner);
    ensure(with_factor.all(|owner| state.login(owner).is_some()), || "a second factor has no account".to_owned())?;
    for row in state.partners.further_logins().values() {
        let is_listed = state.logins_of(row.owner()).any(|login| login.row == row);
        ensure(is_listed && state.partners.account_named(&row.name).is_none(), || {
            format!("the login {} has no account, or the name of one", row.name)
        })?;
    }
    let mut grouped = state.partners.accounts().values().flat_map(|row| state.settings_of(&row.name).groups());
    ensure(grouped.all(|group| state.partners.groups().contains(group)), || {
        "an account is in a group that does not exist".to_owned()
    })?;
    for (name, delegation) in state.administrators.delegations().iter() {
        let role = state.administrators.get(name).map(|row| row.role);
        ensure(role == Some(AdministratorRole::Delegate), || format!("{name} has accounts but is not a delegate"))?;
        ensure(delegation.accounts.iter().all(|account| state.partners.accounts().contains(account)), || {
            format!("{name} manages an account that does not exist")
        })?;
        ensure(delegation.groups.iter().all(|group| state.partners.groups().contains(group)), || {
            format!("{name} manages a group that does not exist")
        })?;
    }
    Ok(())
}

fn check_uploads(state: &State) -> Result<(), Violation> {
    let mut partial_bytes: BTreeMap<_, u64> = BTreeMap::new();
    for ((account, id), upload) in state.uploads.iter() {
        ensure(state.partners.accounts().contains(account), || format!("upload {id} has no account"))?;
        ensure(upload.offset() <= upload.length, || format!("upload {id} is longer than its file"))?;
        ensure(upload.transfer.is_none() || upload.parts.is_empty(), || {
            format!("upload {id} is finished but still has parts")
        })?;
        for part in &upload.parts {
            let length = state.contents.clear_digest(part.blob).map(|(length, _)| length);
            ensure(length == Some(part.length), || format!("part {} of {id} has the wrong length", part.blob))?;
            *partial_bytes.entry(account.clone()).or_default() += part.length;
        }
        let expiry = (upload.expires_ms, account.clone(), *id);
        ensure(state.uploads.expiries().contains(&expiry), || format!("upload {id} would never expire"))?;
    }
    let attempts =
        state.uploads.iter().filter_map(|((account, id), row)| Some((row.replaced()?, account.clone(), *id)));
    let is_indexed =
        attempts.collect::<std::collections::BTreeSet<_>>().iter().eq(state.uploads.attempts_by_replaced().iter());
    ensure(is_indexed, || "the attempt index is wrong".to_owned())?;
    ensure(state.uploads.expiries().len() == state.uploads.len(), || {
        "the expiry index lists uploads that do not exist".to_owned()
    })?;
    ensure(partial_bytes.iter().eq(state.uploads.bytes_by_account().iter()), || {
        "the byte count of upload parts is wrong".to_owned()
    })?;
    ensure(state.partners.sessions().are_indexed(), || "partners' sessions are not indexed".to_owned())?;
    for (id, session) in state.partners.sessions().iter() {
        let is_enabled = state.login(&session.account).is_some_and(crate::Login::is_enabled);
        ensure(is_enabled, || format!("session {id} belongs to an account that may not log in"))?;
    }
    Ok(())
}

fn check_contents(state: &State) -> Result<(), Violation> {
    let mut references: BTreeMap<BlobId, i64> = BTreeMap::new();
    for (account, top) in state.files.tops() {
        ensure(state.partners.accounts().contains(account), || format!("{account} has files but is not an account"))?;
        for file in Walk::of(top).filter_map(Entry::file) {
            let row = state.contents.clear_digest(file.blob);
            ensure(row == Some((file.length, file.sha256)), || {
                format!("the contents {} of a file are missing", file.blob)
            })?;
        }
    }
    let uncounted: usize = state.contents.recounts().values().map(|row| row.blobs().count()).sum();
    ensure(uncounted as u64 == state.contents.uncounted(), || "the count of queued references is wrong".to_owned())?;
    for row in state.contents.recounts().values() {
        for blob in row.blobs() {
            let count = references.entry(blob).or_default();
            *count = if row.change == Change::Added { *count - 1 } else { *count + 1 };
        }
    }
    crate::inventory::references(state).for_each(|one| *references.entry(one.blob).or_default() += 1);
    let references: BTreeMap<_, _> =
        references.into_iter().map(|(contents, count)| (state.contents.blob_of(contents), count)).collect();
    let rows: BTreeMap<_, _> = state.contents.iter().map(|(id, blob)| (*id, i64::from(blob.references))).collect();
    ensure(rows == references, || {
        format!("blobs have the reference counts {references:?}, but their rows record {rows:?}")
    })?;
    check_blobs(state)
}

fn check_blobs(state: &State) -> Result<(), Violation> {
    ensure(state.contents.are_objects_indexed(), || "the counts of objects are wrong".to_owned())?;
    ensure(crate::runs::are_selections_indexed(state), || "the selected files are not indexed".to_owned())?;
    ensure(state.contents.are_counted(), || "the counts of blobs by holder are wrong".to_owned())?;
    ensure(state.contents.are_carried_rightly(), || "carried contents do not match their rows".to_owned())?;
    ensure(state.contents.are_encrypted_rightly(), || "encrypted blobs do not match their rows".to_owned())?;
    ensure(state.contents.used_keys().all(|key| state.encryption.data_keys().contains(key)), || {
        "a blob is encrypted under a key that does not exist".to_owned()
    })?;
    ensure(state.files.is_summed_up(), || "the folder totals are wrong".to_owned())?;
    let drops_holders = state.backlog.jobs().values().any(|job| matches!(job, Job::DropHolders { .. }));
    let has_lost_contents = state.parameters.effective(crate::parameter_names::LOST_CONTENTS, None).is_some();
    for (id, blob) in state.contents.iter() {
        let is_kept =
            state.contents.objects().contains(id) || blob.holders.iter().any(|node| state.members.contains(node));
        let is_given_up = has_lost_contents && blob.holders.is_empty();
        ensure(is_kept || is_given_up, || format!("no member and no object store has {id}"))?;
        ensure(blob.holders.is_sorted_by(|a, b| a < b), || format!("holders of {id} are not in order"))?;
        for node in &blob.holders {
            ensure(state.members.contains(node) || drops_holders, || {
                format!("{id} is held by {node}, which is not a member")
            })?;
        }
    }
    Ok(())
}

fn check_events(state: &State) -> Result<(), Violation> {
    let mut queue = QueueIndex::default();
    state.queue.lanes().iter().for_each(|(id, lane)| queue.open_lane(*id, lane));
    state.queue.events().values().for_each(|event| queue.add(event));
    queue.lines.take_places_of(&state.queue.index().lines);
    ensure(queue == *state.queue.index(), || "the event queue indexes are wrong".to_owned())?;
    for event in state.queue.events().values() {
        let id = event.id;
        ensure(id.0 <= state.header.last_event, || format!("event id {id} was never assigned"))?;
        let has_hold = state.runs.hold(id).is_some();
        let is_in_between = matches!(event.state, EventState::Leased(_)) || event.awaits_late_files();
        ensure(is_in_between || has_hold == matches!(event.state, EventState::Held { .. }), || {
            format!("event {id} and its run disagree on whether it is held")
        })?;
        if let EventState::Leased(lease) = &event.state {
            let session = state.members.get(&lease.node).and_then(|member| member.session);
            ensure(session == Some(lease.session), || format!("event {id} is leased to a process that is gone"))?;
            ensure(lease.attempt == event.attempt, || format!("event {id} is leased under an old attempt"))?;
            ensure(lease.expires_ms >= state.queue.lease_check_ms(), || {
                format!("the lease on {id} would expire unnoticed")
            })?;
        }
        ensure(state.queue.lanes().contains(&event.lane), || {
            format!("event {id} belongs to a lane that does not exist")
        })?;
        check_order(state, event)?;
    }
    let totals = state.header.totals;
    let over = totals.events_discarded + totals.events_expired + totals.events_cancelled;
    let ended = totals.events_completed + over + state.queue.events().len() as u64;
    ensure(ended == totals.events_published, || "events were lost or duplicated".to_owned())
}

/// Among the events with one ordering key, all but the first must be blocked.
fn check_order(state: &State, event: &EventRecord) -> Result<(), Violation> {
    let Some(key) = event.ordering_key() else { return Ok(()) };
    let is_first = state.queue.index().of_key(&event.account, key).next() == Some(event.id);
    let is_blocked = matches!(event.state, EventState::Blocked { .. }) && !state.runs.is_blocked_by_deliveries(event);
    ensure(is_first != is_blocked, || format!("event {} of key {key} is {}", event.id, event.state.name()))
}

fn check_lanes(state: &State) -> Result<(), Violation> {
    for (id, lane) in state.queue.lanes().iter() {
        ensure(state.queue.lane_ids().get(&lane.name) == Some(id), || format!("lane {} is not indexed", lane.name))?;
        let totals = lane.totals;
        let ended = totals.completed + totals.discarded + totals.expired + totals.cancelled;
        let queued = state.queue.lane_counts(*id).all();
        ensure(totals.published == ended + queued, || format!("lane {} has inconsistent counts: {lane:?}", lane.name))?;
    }
    ensure(state.queue.lane_ids().len() == state.queue.lanes().len(), || {
        "the index lists lanes that do not exist".to_owned()
    })
}

fn check_keys(state: &State) -> Result<(), Violation> {
    for (event, key) in state.queue.keys_by_age().iter() {
        let row = state.queue.idempotency_keys().get(key);
        ensure(row.is_some_and(|row| row.event == *event), || {
            format!("the idempotency key of event {event} is missing")
        })?;
    }
    ensure(state.queue.keys_by_age().len() == state.queue.idempotency_keys().len(), || {
        "some idempotency keys would never expire".to_owned()
    })
}

fn check_runs(state: &State) -> Result<(), Violation> {
    ensure(state.runs.rows().iter().all(|(id, _)| state.queue.events().contains(id)), || {
        "a run has no event".to_owned()
    })?;
    ensure(state.recovery.late().doubts.iter().all(|(id, _)| state.queue.events().contains(id)), || {
        "a doubt has no event".to_owned()
    })?;
    ensure(state.runs.files().iter().all(|(id, _)| state.runs.rows().contains(id)), || {
        "run files exist without a run".to_owned()
    })?;
    ensure(state.runs.placements().iter().all(|(id, _)| state.runs.rows().contains(id)), || {
        "placements exist without a run".to_owned()
    })?;
    ensure(
        state.runs.delivery_states().iter().all(|((id, _), row)| state.runs.rows().contains(id) && !row.is_empty()),
        || "a row of deliveries is empty, or has no run".to_owned(),
    )?;
    for ((id, _), _) in state.runs.results().iter() {
        let is_leased = state.queue.events().get(id).is_some_and(|event| matches!(event.state, EventState::Leased(_)));
        ensure(is_leased, || format!("results of event {id} have outlived their attempt"))?;
    }
    // The progress in a shared schedule outlives the schedule until the primary drops it.
    let may_be_shared = legacy::has_full_records(state);
    ensure(
        state.routes.schedules().iter().all(|(key, _)| may_be_shared || state.routes.kind_routes().contains(key)),
        || "a schedule has no route".to_owned(),
    )?;
    let mut groups = state.routes.shared_routes().values().flat_map(|row| row.groups.keys());
    ensure(groups.all(|name| state.partners.groups().contains(name)), || "a shared route has lost a group".to_owned())?;
    ensure(state.files.quarantine().iter().all(|(blob, _)| state.contents.is_held(*blob)), || {
        "a quarantined blob is not held".to_owned()
    })?;
    ensure(state.contents.held().iter().all(|(blob, _)| state.contents.has_contents(*blob)), || {
        "a held blob does not exist".to_owned()
    })?;
    let is_waiting =
        |row: &crate::Transfer| state.contents.has_contents(row.blob) && !state.transfers.contains(&row.id);
    ensure(transfers::waiting_transfers(state).values().all(is_waiting), || {
        "a waiting transfer has no contents, or is also in the log".to_owned()
    })?;
    let first = state.tracking.feed().first().map_or(1, |(position, _)| *position);
    ensure(first + state.tracking.feed().len() as u64 == state.tracking.feed_position() + 1, || {
        "the feed has a gap".to_owned()
    })
}

fn check_transfers(state: &State) -> Result<(), Violation> {
    for (id, transfer) in state.transfers.iter() {
        let event = transfer.event.and_then(|event| state.queue.events().get(&event));
        let waits = event.is_some_and(|event| !matches!(event.state, EventState::Dead { .. }));
        ensure(waits == transfer.ended_ms.is_none(), || {
            format!("transfer {id} and its event disagree on whether it has ended")
        })?;
        ensure(transfer.open_runs().all(|event| state.queue.events().contains(&event)) || state.has_backlog(), || {
            format!("transfer {id} is waiting for a run that has ended")
        })?;
        ensure(state.transfers.ended().contains(id) == transfer.is_finished(), || {
            format!("transfer {id} is in the wrong index")
        })?;
        let is_indexed = state.transfers.by_blob().get(&transfer.blob) == Some(id);
        ensure(is_indexed == transfer.brought_contents(), || format!("transfer {id} is not indexed"))?;
    }
    ensure(state.transfers.ended().iter().all(|id| state.transfers.contains(id)), || {
        "the index lists transfers that do not exist".to_owned()
    })?;
    ensure(
        state.transfers.by_blob().len() == state.transfers.values().filter(|row| row.brought_contents()).count(),
        || "the index lists blobs that have no transfer".to_owned(),
    )
}
