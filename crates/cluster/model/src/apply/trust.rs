//! CAs, node certificates and revocations, and which nodes' Transaction Managers are stopped.

use crate::ids::{NodeId, SessionId};
use crate::member::{Authority, Member};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::trust::{CertificateRecord, Revocation, StoppedTm};

/// Limits on the number of certificates in a node's report, and on the size of each one's texts.
const MAX_CERTIFICATES: usize = 64;
const MAX_CERTIFICATE_BYTES: usize = 32 << 10;
/// The maximum number of revocations. Each is removed once its certificate would have expired.
const MAX_REVOCATIONS: usize = 10_000;
/// The maximum number of CAs: enough for each member's current CA and a few earlier ones.
const MAX_AUTHORITIES: usize = 400;

impl State {
    pub(super) fn trust_authority(&mut self, authority: &Authority) -> Result<Outcome, Rejection> {
        self.check_room_for(authority)?;
        self.authorities.insert(authority.fingerprint.clone(), authority.clone());
        Ok(Outcome::Done)
    }

    pub(super) fn replace_authority(
        &mut self,
        node: NodeId,
        authority: &Authority,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        self.check_member(node)?;
        self.check_room_for(authority)?;
        self.advance_clock(now_ms);
        self.authorities.insert(authority.fingerprint.clone(), Authority { node: Some(node), ..authority.clone() });
        self.members.update(&node, |member| member.authority.clone_from(&authority.fingerprint));
        Ok(Outcome::Done)
    }

    fn check_room_for(&self, authority: &Authority) -> Result<(), Rejection> {
        if self.authorities.len() >= MAX_AUTHORITIES && !self.authorities.contains(&authority.fingerprint) {
            return Err(Rejection::TooManyAuthorities { limit: MAX_AUTHORITIES as u64 });
        }
        Ok(())
    }

    pub(super) fn distrust_authority(&mut self, fingerprint: &str, force: bool) -> Result<Outcome, Rejection> {
        let fingerprint = fingerprint.to_owned();
        if !self.authorities.contains(&fingerprint) {
            return Err(Rejection::NoSuchAuthority { fingerprint });
        }
        if let Some(member) = self.members.values().find(|member| member.authority == fingerprint) {
            return Err(Rejection::AuthorityOfMember { fingerprint, node: member.id });
        }
        let is_live = |record: &CertificateRecord| {
            record.authority.as_ref() == Some(&fingerprint) && record.not_after_ms > self.header.clock_ms
        };
        let live = self.certificates.iter().find(|(_, record)| is_live(record));
        if let Some(((node, alias), _)) = live.filter(|_| !force) {
            return Err(Rejection::AuthorityInUse { fingerprint, node: *node, alias: alias.clone() });
        }
        self.authorities.remove(&fingerprint);
        Ok(Outcome::Done)
    }

    /// The CAs that stop being trusted when the member is removed: its own, except any that another member shares.
    pub fn authorities_gone_with(&self, member: &Member) -> Vec<String> {
        let is_its = |(fingerprint, row): &(&String, &Authority)| {
            row.node == Some(member.id) || **fingerprint == member.authority
        };
        let is_others = |fingerprint: &String| {
            self.members.values().any(|other| other.id != member.id && other.authority == *fingerprint)
        };
        let its = self.authorities.iter().filter(is_its).map(|(fingerprint, _)| fingerprint.clone());
        its.filter(|fingerprint| !is_others(fingerprint)).collect()
    }

    pub(super) fn forget_trust_of(&mut self, member: &Member) {
        for fingerprint in self.authorities_gone_with(member) {
            self.authorities.remove(&fingerprint);
        }
        self.forget_certificates_of(member.id);
        self.forget_adoption_of(member.id);
    }

    pub(super) fn report_certificates(
        &mut self,
        node: NodeId,
        session: SessionId,
        certificates: &[CertificateRecord],
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        self.check_session(node, session)?;
        let is_long = |record: &CertificateRecord| {
            let texts = [&record.alias, &record.chain_pem, &record.subject, &record.issuer];
            texts.iter().map(|text| text.len()).sum::<usize>() > MAX_CERTIFICATE_BYTES
        };
        if certificates.len() > MAX_CERTIFICATES || certificates.iter().any(is_long) {
            let (limit, bytes) = (MAX_CERTIFICATES as u64, MAX_CERTIFICATE_BYTES as u64);
            return Err(Rejection::TooManyCertificates { limit, bytes });
        }
        self.advance_clock(now_ms);
        self.forget_certificates_of(node);
        for record in certificates {
            self.certificates.insert((node, record.alias.clone()), record.clone());
        }
        Ok(Outcome::Done)
    }

    fn forget_certificates_of(&mut self, node: NodeId) {
        let from = (node, String::new())..(NodeId(node.0.saturating_add(1)), String::new());
        let gone: Vec<_> = self.certificates.range(from).map(|(key, _)| key.clone()).collect();
        for key in gone {
            self.certificates.remove(&key);
        }
    }

    pub(super) fn revoke_certificate(
        &mut self,
        serial: &String,
        subject: &str,
        reason: &str,
        not_after_ms: u64,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if self.revocations.contains(serial) {
            return Err(Rejection::AlreadyRevoked { serial: serial.clone() });
        }
        if self.revocations.len() >= MAX_REVOCATIONS {
            return Err(Rejection::TooManyRevocations { limit: MAX_REVOCATIONS as u64 });
        }
        self.advance_clock(now_ms);
        let row = Revocation {
            serial: serial.clone(),
            subject: subject.to_owned(),
            reason: reason.to_owned(),
            revoked_ms: self.header.clock_ms,
            not_after_ms,
        };
        self.revocations.insert(serial.clone(), row);
        Ok(Outcome::Done)
    }

    /// Drops the revocations of expired certificates, which are rejected anyway. Waits an extra day to allow for clock skew.
    pub(super) fn forget_revocations(&mut self) {
        let clock_ms = self.header.clock_ms;
        let is_over = |row: &Revocation| row.not_after_ms.saturating_add(86_400_000) <= clock_ms;
        let gone: Vec<_> =
            self.revocations.iter().filter(|(_, row)| is_over(row)).map(|(serial, _)| serial.clone()).collect();
        for serial in gone {
            self.revocations.remove(&serial);
        }
    }

    pub(super) fn set_transaction_manager(
        &mut self,
        node: Option<NodeId>,
        is_stopped: bool,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if let Some(node) = node {
            self.check_member(node)?;
        }
        self.advance_clock(now_ms);
        let nodes: Vec<NodeId> = match node {
            Some(node) => vec![node],
            None => self.members.iter().map(|(id, _)| *id).collect(),
        };
        let now = StoppedTm { since_ms: self.header.clock_ms };
        for node in nodes {
            self.members.update(&node, |row| row.stopped_tm = is_stopped.then_some(row.stopped_tm.unwrap_or(now)));
        }
        Ok(Outcome::Done)
    }
}
