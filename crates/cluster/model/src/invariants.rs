//! Invariants that hold between any two commands. Checked after every command in tests and in the simulation.

use std::collections::{BTreeMap, BTreeSet};

use crate::administrator::AdministratorRole;
use crate::apply::Job;
use crate::event::{EventRecord, EventState};
use crate::file::TIME_MAX_MS;
use crate::folder::{Entry, Walk};
use crate::ids::BlobId;
use crate::names::FilePath;
use crate::queue::Queue;
use crate::recount::Change;
use crate::state::State;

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
        self.check_digests()?;
        self.check_members()?;
        self.reserve_violation().map_or(Ok(()), |text| Err(Violation(text)))?;
        self.check_contents()?;
        self.check_events()?;
        self.event_key_violation().map_or(Ok(()), |text| Err(Violation(text)))?;
        self.check_lanes()?;
        self.check_keys()?;
        self.check_access()?;
        self.check_uploads()?;
        self.check_runs()?;
        self.check_owners()?;
        self.expectation_violation().map_or(Ok(()), |text| Err(Violation(text)))?;
        self.as2_inbox_violation().map_or(Ok(()), |text| Err(Violation(text)))?;
        self.as2_outbox_violation().map_or(Ok(()), |text| Err(Violation(text)))?;
        self.check_reports()?;
        self.check_transfers()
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
        for (blob, row) in self.quarantine.iter() {
            let account = self.accounts.get(&row.original.account);
            ensure(account.is_some_and(|account| account.created_ms <= row.since_ms), || {
                format!("{blob} is in the quarantine of a removed account")
            })?;
        }
        for (event, run) in self.runs.iter() {
            let distinct: BTreeSet<_> = run.selected.iter().collect();
            ensure(distinct.len() == run.selected.len(), || format!("run {event} has selected a file twice"))?;
            let bytes: usize = run.selected.iter().map(|(path, _)| path.as_str().len()).sum();
            ensure(bytes <= self.limits.run_path_bytes, || {
                format!("the paths of run {event} total {bytes} bytes, which exceeds the limit")
            })?;
        }
        let owners_fit = self.locks.values().all(|lock| lock.owner.len() <= self.limits.lock_owner_bytes);
        ensure(owners_fit, || "a lock's owner text is too long".to_owned())
    }

    /// An account's rows are removed with it.
    fn check_owners(&self) -> Result<(), Violation> {
        let drops_keys = self.jobs.values().any(|job| matches!(job, Job::DropKeys { .. }));
        let owners = (self.locks.iter().map(|((owner, _), _)| ("lock", owner)))
            .chain(self.routes.iter().map(|(owner, _)| ("route", owner)))
            .chain(self.kind_routes.iter().map(|((owner, _), _)| ("route", owner)))
            .chain(self.schedules.iter().map(|((owner, _), _)| ("schedule", owner)))
            .chain(self.route_versions.iter().filter_map(|(key, _)| Some(("route version", key.0.as_ref()?))))
            .chain(self.shared_routes.values().flat_map(|row| row.accounts.keys()).map(|name| ("shared route", name)))
            .chain(self.idempotency_keys.iter().filter(|_| !drops_keys).map(|((owner, _), _)| ("key", owner)));
        for (row, owner) in owners {
            ensure(self.accounts.contains(owner), || format!("a {row} belongs to {owner}, which is not an account"))?;
        }
        for group in self.partner_groups.values() {
            for shared in self.settings_of_group(group).own_shared_folders() {
                let entry = self.files.top(&shared.owner).and_then(|top| top.entry(shared.folder.as_str()));
                ensure(entry.and_then(Entry::folder).is_some(), || {
                    format!("shared path {} is not a folder", shared.folder)
                })?;
            }
        }
        ensure(self.locks.are_indexed(), || "locks are not indexed".to_owned())
    }

    fn check_digests(&self) -> Result<(), Violation> {
        if let Some(part) = self.unsound_part() {
            return Err(Violation(format!("the running digest of {part} differs from its rows")));
        }
        ensure(self.tally.is_empty(), || "lane counts from a command were not written".to_owned())
    }

    fn check_members(&self) -> Result<(), Violation> {
        let mut listed = self.header.servers.clone();
        listed.sort_unstable();
        let members: Vec<_> = self.members.iter().map(|(id, _)| *id).collect();
        ensure(listed == members, || format!("servers {listed:?} are not the members {members:?}"))?;
        for (id, member) in self.members.iter() {
            ensure(id.0 <= self.header.last_node, || format!("node id {id} was never assigned"))?;
            ensure(self.authorities.contains(&member.authority), || format!("the CA of node {id} is not trusted"))?;
        }
        let of_members = |node: &crate::ids::NodeId| self.members.contains(node);
        ensure(self.certificates.iter().all(|((node, _), _)| of_members(node)), || {
            "certificates are stored for a non-member".to_owned()
        })?;
        ensure(self.parameters.iter().filter_map(|((_, node), _)| node.as_ref()).all(of_members), || {
            "a parameter is stored for a non-member".to_owned()
        })?;
        ensure(self.secret_rotations.len() <= 1, || "two secret rotations are in progress".to_owned())
    }

    fn check_access(&self) -> Result<(), Violation> {
        for token in self.api_tokens.values() {
            let owner = self.administrators.get(&token.owner);
            ensure(owner.is_some_and(|owner| owner.role.includes(token.role)), || {
                format!("API token {} has more rights than its owner", token.name)
            })?;
        }
        let of_sessions = self.login_sessions.values().map(|session| &session.administrator);
        let of_failures = self.login_failures.iter().map(|(name, _)| name);
        let of_factors = self.second_factors.iter().map(|(name, _)| name);
        let of_certificates = self.administrator_certificates.values().map(|row| &row.owner);
        for name in of_sessions.chain(of_failures).chain(of_factors).chain(of_certificates) {
            ensure(self.administrators.contains(name), || {
                format!("a row exists for {name}, who is not an administrator")
            })?;
        }
        let mut of_partners = self.ssh_keys.iter().map(|((owner, _), _)| owner);
        ensure(of_partners.all(|owner| self.accounts.contains(owner)), || "an SSH key has no account".to_owned())?;
        let mut with_factor = self.partner_factors.iter().map(|(owner, _)| owner);
        ensure(with_factor.all(|owner| self.accounts.contains(owner)), || "a second factor has no account".to_owned())?;
        let mut grouped = self.accounts.values().flat_map(|row| self.settings_of(&row.name).groups());
        ensure(grouped.all(|group| self.partner_groups.contains(group)), || {
            "an account is in a group that does not exist".to_owned()
        })?;
        for (name, delegation) in self.delegations.iter() {
            let role = self.administrators.get(name).map(|row| row.role);
            ensure(role == Some(AdministratorRole::Delegate), || format!("{name} has accounts but is not a delegate"))?;
            ensure(delegation.accounts.iter().all(|account| self.accounts.contains(account)), || {
                format!("{name} manages an account that does not exist")
            })?;
        }
        Ok(())
    }

    fn check_uploads(&self) -> Result<(), Violation> {
        let mut partial_bytes: BTreeMap<_, u64> = BTreeMap::new();
        for ((account, id), upload) in self.uploads.iter() {
            ensure(self.accounts.contains(account), || format!("upload {id} has no account"))?;
            ensure(upload.offset() <= upload.length, || format!("upload {id} is longer than its file"))?;
            ensure(upload.transfer.is_none() || upload.parts.is_empty(), || {
                format!("upload {id} is finished but still has parts")
            })?;
            for part in &upload.parts {
                let length = self.blobs.clear_digest(part.blob).map(|(length, _)| length);
                ensure(length == Some(part.length), || format!("part {} of {id} has the wrong length", part.blob))?;
                *partial_bytes.entry(account.clone()).or_default() += part.length;
            }
            let expiry = (upload.expires_ms, account.clone(), *id);
            ensure(self.upload_expiries.contains(&expiry), || format!("upload {id} would never expire"))?;
        }
        let attempts =
            self.uploads.iter().filter_map(|((account, id), row)| Some((row.replaced()?, account.clone(), *id)));
        let is_indexed =
            attempts.collect::<std::collections::BTreeSet<_>>().iter().eq(self.attempts_by_replaced.iter());
        ensure(is_indexed, || "the attempt index is wrong".to_owned())?;
        ensure(self.upload_expiries.len() == self.uploads.len(), || {
            "the expiry index lists uploads that do not exist".to_owned()
        })?;
        ensure(partial_bytes.iter().eq(self.partial_bytes.iter()), || {
            "the byte count of upload parts is wrong".to_owned()
        })?;
        ensure(self.partner_sessions.are_indexed(), || "partners' sessions are not indexed".to_owned())?;
        for (id, session) in self.partner_sessions.iter() {
            let is_enabled = self.accounts.get(&session.account).is_some_and(|account| account.enabled);
            ensure(is_enabled, || format!("session {id} belongs to an account that may not log in"))?;
        }
        Ok(())
    }

    fn check_contents(&self) -> Result<(), Violation> {
        let mut references: BTreeMap<BlobId, i64> = BTreeMap::new();
        for (account, top) in self.files.tops() {
            ensure(self.accounts.contains(account), || format!("{account} has files but is not an account"))?;
            for file in Walk::of(top).filter_map(Entry::file) {
                *references.entry(file.blob).or_default() += 1;
                let row = self.blobs.clear_digest(file.blob);
                ensure(row == Some((file.length, file.sha256)), || {
                    format!("the contents {} of a file are missing", file.blob)
                })?;
            }
        }
        let uncounted: usize = self.recounts.values().map(|row| row.blobs().count()).sum();
        ensure(uncounted as u64 == self.uncounted, || "the count of queued references is wrong".to_owned())?;
        for row in self.recounts.values() {
            for blob in row.blobs() {
                let count = references.entry(blob).or_default();
                *count = if row.change == Change::Added { *count - 1 } else { *count + 1 };
            }
        }
        for event in self.events.values() {
            if let Some(file) = event.file() {
                *references.entry(file.blob).or_default() += 1;
            }
        }
        for part in self.uploads.values().flat_map(|upload| &upload.parts) {
            *references.entry(part.blob).or_default() += 1;
        }
        for envelope in self.as2_outbox.messages.values().filter_map(|row| row.envelope.as_ref()) {
            *references.entry(envelope.blob).or_default() += 1;
        }
        for (contents, _) in self.late.staged.iter() {
            *references.entry(*contents).or_default() += 1;
        }
        let in_quarantine = self.quarantine.values().map(|row| &row.original);
        for one in self.run_files.values().flatten().chain(self.run_results.values()).chain(in_quarantine) {
            *references.entry(one.file.blob).or_default() += 1;
        }
        let references: BTreeMap<_, _> =
            references.into_iter().map(|(contents, count)| (self.blobs.blob_of(contents), count)).collect();
        let rows: BTreeMap<_, _> = self.blobs.iter().map(|(id, blob)| (*id, i64::from(blob.references))).collect();
        ensure(rows == references, || {
            format!("blobs have the reference counts {references:?}, but their rows record {rows:?}")
        })?;
        ensure(self.blobs.are_counted(), || "the counts of blobs by holder are wrong".to_owned())?;
        ensure(self.blobs.are_carried_rightly(), || "carried contents do not match their rows".to_owned())?;
        ensure(self.blobs.are_encrypted_rightly(), || "encrypted blobs do not match their rows".to_owned())?;
        ensure(self.blobs.encrypted().values().all(|row| self.data_keys.contains(&row.key)), || {
            "a blob is encrypted under a key that does not exist".to_owned()
        })?;
        ensure(self.files.is_summed_up(), || "the folder totals are wrong".to_owned())?;
        let drops_holders = self.jobs.values().any(|job| matches!(job, Job::DropHolders { .. }));
        let has_lost_contents = self.parameter(crate::parameter_names::LOST_CONTENTS, None).is_some();
        for (id, blob) in self.blobs.iter() {
            let is_kept = self.objects.contains(id) || blob.holders.iter().any(|node| self.members.contains(node));
            let is_given_up = has_lost_contents && blob.holders.is_empty();
            ensure(is_kept || is_given_up, || format!("no member and no object store has {id}"))?;
            ensure(blob.holders.is_sorted_by(|a, b| a < b), || format!("holders of {id} are not in order"))?;
            for node in &blob.holders {
                ensure(self.members.contains(node) || drops_holders, || {
                    format!("{id} is held by {node}, which is not a member")
                })?;
            }
        }
        Ok(())
    }

    fn check_events(&self) -> Result<(), Violation> {
        let mut queue = Queue::default();
        self.lanes.iter().for_each(|(id, lane)| queue.open_lane(*id, lane));
        self.events.values().for_each(|event| queue.add(event));
        queue.lines.take_places_of(&self.queue.lines);
        ensure(queue == self.queue, || "the event queue indexes are wrong".to_owned())?;
        for event in self.events.values() {
            let id = event.id;
            ensure(id.0 <= self.header.last_event, || format!("event id {id} was never assigned"))?;
            if let EventState::Leased(lease) = &event.state {
                let session = self.members.get(&lease.node).and_then(|member| member.session);
                ensure(session == Some(lease.session), || format!("event {id} is leased to a process that is gone"))?;
                ensure(lease.attempt == event.attempt, || format!("event {id} is leased under an old attempt"))?;
                ensure(lease.expires_ms >= self.lease_check_ms, || {
                    format!("the lease on {id} would expire unnoticed")
                })?;
            }
            ensure(self.lanes.contains(&event.lane), || format!("event {id} belongs to a lane that does not exist"))?;
            self.check_order(event)?;
        }
        let totals = self.header.totals;
        let over = totals.events_discarded + totals.events_expired + totals.events_cancelled;
        let ended = totals.events_completed + over + self.events.len() as u64;
        ensure(ended == totals.events_published, || "events were lost or duplicated".to_owned())
    }

    /// Among the events with one ordering key, all but the first must be blocked.
    fn check_order(&self, event: &EventRecord) -> Result<(), Violation> {
        let Some(key) = event.ordering_key() else { return Ok(()) };
        let is_first = self.queue.of_key(&event.account, key).next() == Some(event.id);
        let is_blocked = matches!(event.state, EventState::Blocked { .. });
        ensure(is_first != is_blocked, || format!("event {} of key {key} is {}", event.id, event.state.name()))
    }

    fn check_lanes(&self) -> Result<(), Violation> {
        for (id, lane) in self.lanes.iter() {
            ensure(self.lane_ids.get(&lane.name) == Some(id), || format!("lane {} is not indexed", lane.name))?;
            let totals = lane.totals;
            let ended = totals.completed + totals.discarded + totals.expired + totals.cancelled;
            let queued = self.lane_counts(*id).all();
            ensure(totals.published == ended + queued, || {
                format!("lane {} has inconsistent counts: {lane:?}", lane.name)
            })?;
        }
        ensure(self.lane_ids.len() == self.lanes.len(), || "the index lists lanes that do not exist".to_owned())
    }

    fn check_keys(&self) -> Result<(), Violation> {
        for (event, key) in self.keys_by_age.iter() {
            let row = self.idempotency_keys.get(key);
            ensure(row.is_some_and(|row| row.event == *event), || {
                format!("the idempotency key of event {event} is missing")
            })?;
        }
        ensure(self.keys_by_age.len() == self.idempotency_keys.len(), || {
            "some idempotency keys would never expire".to_owned()
        })
    }

    fn check_runs(&self) -> Result<(), Violation> {
        ensure(self.runs.iter().all(|(id, _)| self.events.contains(id)), || "a run has no event".to_owned())?;
        ensure(self.late.doubts.iter().all(|(id, _)| self.events.contains(id)), || "a doubt has no event".to_owned())?;
        ensure(self.run_files.iter().all(|(id, _)| self.runs.contains(id)), || {
            "run files exist without a run".to_owned()
        })?;
        ensure(self.run_placements.iter().all(|(id, _)| self.runs.contains(id)), || {
            "placements exist without a run".to_owned()
        })?;
        ensure(self.run_deliveries.iter().all(|((id, _), row)| self.runs.contains(id) && !row.is_empty()), || {
            "a row of deliveries is empty, or has no run".to_owned()
        })?;
        for ((id, _), _) in self.run_results.iter() {
            let is_leased = self.events.get(id).is_some_and(|event| matches!(event.state, EventState::Leased(_)));
            ensure(is_leased, || format!("results of event {id} have outlived their attempt"))?;
        }
        // The progress in a shared schedule outlives the schedule until the primary drops it.
        let may_be_shared = self.has_full_records();
        ensure(self.schedules.iter().all(|(key, _)| may_be_shared || self.kind_routes.contains(key)), || {
            "a schedule has no route".to_owned()
        })?;
        let mut groups = self.shared_routes.values().flat_map(|row| row.groups.keys());
        ensure(groups.all(|name| self.partner_groups.contains(name)), || "a shared route has lost a group".to_owned())?;
        ensure(self.quarantine.iter().all(|(blob, _)| self.is_held(*blob)), || {
            "a quarantined blob is not held".to_owned()
        })?;
        ensure(self.blobs.held.iter().all(|(blob, _)| self.blobs.has_contents(*blob)), || {
            "a held blob does not exist".to_owned()
        })?;
        let is_waiting = |row: &crate::Transfer| self.blobs.has_contents(row.blob) && !self.transfers.contains(&row.id);
        ensure(self.waiting_transfers().values().all(is_waiting), || {
            "a waiting transfer has no contents, or is also in the log".to_owned()
        })?;
        let first = self.feed.first().map_or(1, |(position, _)| *position);
        ensure(first + self.feed.len() as u64 == self.feed_position() + 1, || "the feed has a gap".to_owned())
    }

    fn check_transfers(&self) -> Result<(), Violation> {
        for (id, transfer) in self.transfers.iter() {
            let event = transfer.event.and_then(|event| self.events.get(&event));
            let waits = event.is_some_and(|event| !matches!(event.state, EventState::Dead { .. }));
            ensure(waits == transfer.ended_ms.is_none(), || {
                format!("transfer {id} and its event disagree on whether it has ended")
            })?;
            ensure(transfer.open_runs().all(|event| self.events.contains(&event)) || self.has_backlog(), || {
                format!("transfer {id} is waiting for a run that has ended")
            })?;
            ensure(self.ended_transfers.contains(id) == transfer.is_finished(), || {
                format!("transfer {id} is in the wrong index")
            })?;
            ensure(self.transfer_of_blob.get(&transfer.blob) == Some(id), || format!("transfer {id} is not indexed"))?;
        }
        ensure(self.ended_transfers.iter().all(|id| self.transfers.contains(id)), || {
            "the index lists transfers that do not exist".to_owned()
        })?;
        ensure(self.transfer_of_blob.len() == self.transfers.len(), || {
            "the index lists blobs that have no transfer".to_owned()
        })
    }
}
