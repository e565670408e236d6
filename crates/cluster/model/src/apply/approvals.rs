//! Four eyes: the one gate that every command of a user passes, and the requests that it holds.

use std::cell::LazyCell;

use crate::approval::{
    ApprovalChange, ApprovalPolicy, ApprovalRefusal, ApprovalRequest, ApprovalStatus, ChangeKind, EMERGENCY_CREDENTIAL,
    EmergencyChange, FourEyes, Keyholders, RequestNotes, Safeguards, is_without_edge_keys, name_of,
};
use crate::audit::{Origin, SYSTEM, shortened};
use crate::change::ChangeDescriber;
use crate::command::{Command, EncodedCommand};
use crate::formats::Feature;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

use super::approval_difference::{Comparison, HeldChange};
use super::audit::{Author, audit_action};

impl From<ApprovalRefusal> for Rejection {
    fn from(refusal: ApprovalRefusal) -> Self {
        Self::Approval(refusal)
    }
}

/// Partners, directories and joining nodes act for themselves. Administrator names contain no spaces.
fn is_outsider(origin: &Origin) -> bool {
    origin.who.split_once(' ').is_some_and(|(first, _)| matches!(first, "partner" | "directory" | "sign-on" | "join"))
}

pub(super) fn is_requester(row: &ApprovalRequest, by: Author<'_>) -> bool {
    name_of((&row.origin, &row.credential)) == name_of(by)
}

pub(super) fn approved_credential(credential: &str, request: u64, row: &ApprovalRequest) -> String {
    format!("{credential}, request {request} approved by {}", row.approved_by.join(" and "))
}

impl State {
    /// Applies a user's command, unless it has to wait for an approval.
    pub(super) fn gated(&mut self, by: Author<'_>, command: &Command, now_ms: u64) -> Result<Outcome, Rejection> {
        self.check_site_open(command)?;
        let Some((kind, change)) = self.held_change(by, command) else { return self.passed(by, by.1, command, now_ms) };
        if by.1.starts_with(EMERGENCY_CREDENTIAL) {
            let outcome = self.passed(by, by.1, command, now_ms)?;
            self.note_emergency(by, &change);
            return Ok(outcome);
        }
        let mut after = self.clone();
        // A command that would be rejected is not worth an approver's time.
        after.carried_out(by, &change.command, now_ms)?;
        let comparison = self.compare(&after, by, &change);
        let Some((request, row)) = self.open_request_for(by, &comparison, || self.old_comparison(&after, by, &change))
        else {
            return self.hold(by, kind, &change, comparison, now_ms);
        };
        if row.status == ApprovalStatus::Waiting {
            return Ok(Outcome::AwaitsApproval { request, needs_repeat: row.needs_repeat });
        }
        let outcome = self.passed(by, &approved_credential(by.1, request, &row), command, now_ms)?;
        self.end_request(request, ApprovalStatus::Applied, None);
        Ok(outcome)
    }

    /// Applies a command that has passed the gate. `audited` is the credential for the audit log.
    fn passed(&mut self, by: Author<'_>, audited: &str, command: &Command, now_ms: u64) -> Result<Outcome, Rejection> {
        if is_without_edge_keys(command) {
            return Err(Rejection::ConfigurationChanged);
        }
        let outcome = self.carried_out((by.0, audited), command, now_ms)?;
        self.note_sharing(by, None, command);
        Ok(outcome)
    }

    fn held_change(&self, by: Author<'_>, command: &Command) -> Option<(ChangeKind, HeldChange)> {
        let policy = self.approvals.policy().filter(|_| !is_outsider(by.0) && !self.repeats_key(command))?;
        let parts = self.staging_commands_for(command);
        let change = HeldChange { parts, command: self.without_edge_keys(command).unwrap_or_else(|| command.clone()) };
        let kinds = change.commands().into_iter().flat_map(|command| self.kinds_of_change(&command, name_of(by)));
        let kind = kinds.filter(|kind| policy.holds(*kind)).min()?;
        Some((kind, change))
    }

    /// `old` is the comparison for requests that were made before the upgrade was finished.
    fn open_request_for(
        &self,
        by: Author<'_>,
        comparison: &Comparison,
        old: impl FnOnce() -> Comparison,
    ) -> Option<(u64, ApprovalRequest)> {
        let (holders, old) = (self.keyholders(by), LazyCell::new(old));
        let is_open = |row: &ApprovalRequest| row.status.is_open() && row.expires_ms > self.header.clock_ms;
        let is_same = |row: &ApprovalRequest| match row.recorded_keyholders() {
            None if self.describes_changes() => row.intent == old.intent,
            _ => row.intent == comparison.intent,
        };
        let mut own = self.approvals.requests.iter().filter(|(_, row)| self.has_same_keyholders(row, by, &holders));
        own.find(|(_, row)| is_open(row) && is_same(row)).map(|(request, row)| (*request, row.clone()))
    }

    /// A token in somebody else's hands must not use its owner's grants, or use up the room for the owner's lock-outs.
    fn has_same_keyholders(&self, row: &ApprovalRequest, by: Author<'_>, holders: &Keyholders) -> bool {
        let of_old_request = || {
            !self.formats().has(Feature::TwoPeople)
                || self.keyholders((&row.origin, row.credential.as_str())) == *holders
        };
        is_requester(row, by) && row.recorded_keyholders().map_or_else(of_old_request, |recorded| recorded == holders)
    }

    fn hold(
        &mut self,
        by: Author<'_>,
        kind: ChangeKind,
        change: &HeldChange,
        comparison: Comparison,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let commands: Vec<_> = change.parts.iter().chain([&change.command]).map(EncodedCommand::new).collect();
        let (target, safeguards) = if self.formats().has(Feature::TwoPeople) {
            (self.guarded_target(by, change.commands()), self.safeguards_for(by, &change.commands()))
        } else {
            (comparison.target, Safeguards::default())
        };
        self.check_room_for_request(by, commands.iter().map(EncodedCommand::bytes).sum(), safeguards.is_lock_out)?;
        self.advance_clock(now_ms);
        self.change_four_eyes(|row| row.last_request += 1);
        let request = self.approvals.settings.get(&()).map_or(0, |row| row.last_request);
        let (operation, subject) = change.title();
        let needs_repeat = change.command.needs_repeat() || is_without_edge_keys(&change.command);
        let least_ms = if safeguards.is_lock_out { ApprovalRequest::LOCK_OUT_LIFETIME_MS_MIN } else { 0 };
        let mut notes = RequestNotes::default();
        notes.safeguards.change(|stored| *stored = safeguards);
        let row = ApprovalRequest {
            origin: Origin { who: shortened(by.0.who.clone()), remote: shortened(by.0.remote.clone()) },
            credential: shortened(by.1.to_owned()),
            kind,
            operation: shortened(operation),
            subject: shortened(subject),
            needs_repeat,
            status: ApprovalStatus::Waiting,
            requested_ms: self.header.clock_ms,
            expires_ms: self.new_expiry_ms().max(self.header.clock_ms.saturating_add(least_ms)),
            approved_by: Vec::new(),
            notes,
            target,
            intent: comparison.intent,
        };
        self.approvals.requests.insert(request, row);
        for (position, command) in (0..).zip(commands) {
            self.approvals.commands.insert((request, position), command);
        }
        self.unstage_for(&change.command);
        self.audit_held_change(by, request, comparison);
        Ok(Outcome::AwaitsApproval { request, needs_repeat })
    }

    fn check_room_for_request(&self, by: Author<'_>, bytes: usize, is_lock_out: bool) -> Result<(), ApprovalRefusal> {
        let open = || self.approvals.requests.values().filter(|row| row.status.is_open());
        let fits = if is_lock_out && bytes <= ApprovalRequest::LOCK_OUT_BYTES_MAX {
            // The subject could fill any room that all requesters share.
            let holders = self.keyholders(by);
            let own = open().filter(|row| row.is_lock_out() && self.has_same_keyholders(row, by, &holders));
            own.count() < ApprovalRequest::OPEN_OF_REQUESTER_MAX
        } else {
            let held_bytes: usize = self.approvals.commands.values().map(EncodedCommand::bytes).sum();
            open().count() < ApprovalRequest::OPEN_MAX
                && open().filter(|row| is_requester(row, by)).count() < ApprovalRequest::OPEN_OF_REQUESTER_MAX
                && held_bytes + bytes <= ApprovalRequest::BYTES_MAX
        };
        fits.then_some(()).ok_or(ApprovalRefusal::TooManyRequests {
            of_requester: ApprovalRequest::OPEN_OF_REQUESTER_MAX as u64,
            all: ApprovalRequest::OPEN_MAX as u64,
            bytes: ApprovalRequest::BYTES_MAX as u64,
        })
    }

    pub(super) fn new_expiry_ms(&self) -> u64 {
        let lifetime_s = self.approvals.policy().map_or(0, |policy| policy.lifetime_s);
        self.header.clock_ms.saturating_add(lifetime_s.saturating_mul(1000))
    }

    fn note_emergency(&mut self, by: Author<'_>, change: &HeldChange) {
        let (operation, subject) = change.title();
        let change = shortened(format!("{operation} {subject}").trim_end().to_owned());
        if let Some(action) = audit_action("four-eyes.emergency", &change) {
            self.write_audit(by, action, [None, Some("made without approval".to_owned())]);
        }
        let last = EmergencyChange { at_ms: self.header.clock_ms, credential: shortened(by.1.to_owned()), change };
        self.change_four_eyes(|row| {
            row.emergencies += 1;
            row.last_emergency = Some(last);
        });
    }

    pub(super) fn set_approval_policy(
        &mut self,
        by: Author<'_>,
        policy: Option<&ApprovalPolicy>,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if policy.is_some() && self.approvals.policy().is_none() && self.approvers().count() < 2 {
            return Err(ApprovalRefusal::TooFewApprovers.into());
        }
        self.advance_clock(now_ms);
        if policy.is_some() && self.approvals.policy().is_none() && self.formats().has(Feature::TwoPeople) {
            self.expire_join_tokens();
        }
        let former = self.clone();
        self.change_four_eyes(|row| row.policy = policy.cloned());
        if let Some(action) = audit_action("four-eyes.set", "") {
            let command = Command::ChangeApprovals(ApprovalChange::SetPolicy(policy.cloned()));
            let (values, changes) = self.effect_since(&former, &command, &mut ChangeDescriber::default());
            self.write_described(by, action, values, changes);
        }
        if policy.is_none() {
            self.expire_requests(u64::MAX, Some("four eyes was switched off"));
        }
        Ok(Outcome::Done)
    }

    /// A node that joins gets the cluster secret, and nobody has approved these tokens.
    fn expire_join_tokens(&mut self) {
        let clock_ms = self.header.clock_ms;
        for hash in self.usable_join_tokens().map(|(hash, _)| *hash).collect::<Vec<_>>() {
            self.join_tokens.update(&hash, |row| row.expires_ms = clock_ms);
        }
    }

    pub(crate) fn approval_policy_in_words(&self) -> String {
        let Some(policy) = self.approvals.policy() else { return "off".to_owned() };
        let kinds: Vec<&str> = policy.held_kinds().into_iter().map(ChangeKind::name).collect();
        format!("on for {}; requests expire after {} s", kinds.join(", "), policy.lifetime_s)
    }

    /// Ends the open requests that expire by this time.
    pub(super) fn expire_requests(&mut self, until_ms: u64, note: Option<&str>) {
        let due = self.approvals.requests.iter().filter(|(_, row)| row.status.is_open() && row.expires_ms <= until_ms);
        for request in due.map(|(request, _)| *request).collect::<Vec<_>>() {
            let system = Origin { who: SYSTEM.0.to_owned(), remote: String::new() };
            self.audit_request((&system, SYSTEM.1), "approval.expire", request, [None, note.map(str::to_owned)]);
            self.end_request(request, ApprovalStatus::Expired, note.map(str::to_owned));
        }
    }

    pub(super) fn end_request(&mut self, request: u64, status: ApprovalStatus, note: Option<String>) {
        let tables = &mut self.approvals;
        tables.requests.update(&request, |row| (row.status, row.notes.ending) = (status, note.map(shortened)));
        let keys: Vec<_> = tables.commands.range((request, 0)..=(request, u32::MAX)).map(|(key, _)| *key).collect();
        for key in keys {
            tables.commands.remove(&key);
        }
        // The request that has just ended stays, however old it is, because its outcome is about to be read.
        let ended = tables.requests.iter().rev().filter(|(other, row)| **other != request && !row.status.is_open());
        for old in ended.skip(ApprovalRequest::ENDED_MAX - 1).map(|(old, _)| *old).collect::<Vec<_>>() {
            tables.requests.remove(&old);
        }
    }

    pub(super) fn audit_request(&mut self, by: Author<'_>, operation: &str, request: u64, values: [Option<String>; 2]) {
        let Some(row) = self.approvals.requests.get(&request) else { return };
        let subject = format!("request {request}: {} {}", row.operation, row.subject);
        if let Some(action) = audit_action(operation, subject.trim_end()) {
            self.write_audit(by, action, values);
        }
    }

    fn change_four_eyes(&mut self, change: impl FnOnce(&mut FourEyes)) {
        let mut row = self.approvals.settings.get(&()).cloned().unwrap_or_default();
        change(&mut row);
        self.approvals.settings.insert((), row);
    }
}
