//! The CAs that the cluster trusts, the certificates of its nodes, and revocations.

use std::hash::Hash;

use serde::{Deserialize, Serialize};

use super::Trust;
use crate::ids::{NodeId, SessionId};
use crate::indexed_table::IndexedRow;
use crate::members::Member;
use crate::outcome::{Outcome, Rejection};
use crate::sealed::Sealed;
use crate::state::State;
use crate::{
    AlreadyRevoked, AuthorityInUse, AuthorityOfMember, NoSuchAuthority, TooManyAuthorities, TooManyCertificates,
    TooManyRevocations,
};

/// Limits on the number of certificates in a node's report, and on the size of each one's texts.
const MAX_CERTIFICATES: usize = 64;
const MAX_CERTIFICATE_BYTES: usize = 32 << 10;
/// The maximum number of revocations. Each is removed once its certificate would have expired.
const MAX_REVOCATIONS: usize = 10_000;
/// The maximum number of CAs: enough for each member's current CA and a few earlier ones.
const MAX_AUTHORITIES: usize = 400;

/// A local certificate in a node's store, as the node reports it. The key stays on its node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CertificateRecord {
    pub alias: String,
    /// The certificate chain, starting with the node's own certificate.
    pub chain_pem: String,
    /// SHA-256 of the first certificate's DER encoding, in lower-case hexadecimal.
    pub fingerprint: String,
    /// In lower-case hexadecimal, without leading zeros.
    pub serial: String,
    pub subject: String,
    pub issuer: String,
    /// Fingerprint of the issuing CA, if the node has it.
    pub authority: Option<String>,
    pub not_before_ms: u64,
    pub not_after_ms: u64,
}

/// A certificate that is refused although its CA is trusted.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Revocation {
    /// In lower-case hexadecimal, without leading zeros.
    pub serial: String,
    /// The certificate's subject, for display.
    pub subject: String,
    pub reason: String,
    pub revoked_ms: u64,
    /// The certificate's expiry time, after which the row is no longer needed.
    pub not_after_ms: u64,
}

/// By the end of the certificate.
impl IndexedRow for Revocation {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        std::iter::once(self.not_after_ms)
    }
}

/// A rotation of the cluster secret. Both secrets are accepted until every member has the new one.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SecretRotation {
    /// The fingerprint of the new secret.
    pub fingerprint: String,
    /// The fingerprint of the secret that the new one replaces.
    pub previous: String,
    /// The new secret. Empty if the nodes fetch it from each other, and once the rotation is over.
    pub sealed: Sealed,
    pub started_ms: u64,
    /// Members that have the new secret on disk and accept it; sorted.
    pub adopted: Vec<NodeId>,
    /// When the rotation finished. The old secret is rejected from then on.
    pub finished_ms: Option<u64>,
}

/// A CA that the cluster trusts for traffic between its nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Authority {
    /// SHA-256 of the DER form, in lower-case hexadecimal.
    pub fingerprint: String,
    pub certificate_pem: String,
    /// The member that contributed the CA.
    pub node: Option<NodeId>,
    pub added_ms: u64,
}

impl Trust {
    pub(super) fn trust_authority(&mut self, authority: &Authority) -> Result<Outcome, Rejection> {
        self.check_room_for(authority)?;
        self.authorities.insert(authority.fingerprint.clone(), authority.clone());
        Ok(Outcome::Done)
    }

    fn check_room_for(&self, authority: &Authority) -> Result<(), Rejection> {
        if self.authorities.len() >= MAX_AUTHORITIES && !self.authorities.contains(&authority.fingerprint) {
            return Err(TooManyAuthorities { limit: MAX_AUTHORITIES as u64 }.into());
        }
        Ok(())
    }

    fn forget_certificates_of(&mut self, node: NodeId) {
        let from = (node, String::new())..(NodeId(node.0.saturating_add(1)), String::new());
        let gone: Vec<_> = self.certificates.range(from).map(|(key, _)| key.clone()).collect();
        for key in gone {
            self.certificates.remove(&key);
        }
    }

    /// Drops the revocations of expired certificates, which are rejected anyway. Waits an extra day to allow for clock skew.
    pub(crate) fn forget_revocations(&mut self, clock_ms: u64) {
        self.revocations.remove_due(|not_after_ms| not_after_ms.saturating_add(86_400_000) <= clock_ms);
    }

    pub(crate) fn trust_authority_of(&mut self, node: NodeId, authority: &Authority) {
        self.authorities.insert(authority.fingerprint.clone(), Authority { node: Some(node), ..authority.clone() });
    }

    /// Trusts these CAs again, although their nodes have left.
    pub(crate) fn keep_trusting(&mut self, issuers: Vec<Authority>) {
        for issuer in issuers {
            if !self.authorities.contains(&issuer.fingerprint) {
                self.authorities.insert(issuer.fingerprint.clone(), Authority { node: None, ..issuer });
            }
        }
    }
}

pub(super) fn replace_authority(
    state: &mut State,
    node: NodeId,
    authority: &Authority,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.members.check_member(node)?;
    state.trust.check_room_for(authority)?;
    state.advance_clock(now_ms);
    state.trust.trust_authority_of(node, authority);
    state.members.set_authority(node, authority);
    Ok(Outcome::Done)
}

pub(super) fn distrust_authority(state: &mut State, fingerprint: &str, force: bool) -> Result<Outcome, Rejection> {
    let fingerprint = fingerprint.to_owned();
    if !state.trust.authorities.contains(&fingerprint) {
        return Err(NoSuchAuthority { fingerprint }.into());
    }
    if let Some(member) = state.members.values().find(|member| member.authority == fingerprint) {
        return Err(AuthorityOfMember { fingerprint, node: member.id }.into());
    }
    let is_live = |record: &CertificateRecord| {
        record.authority.as_ref() == Some(&fingerprint) && record.not_after_ms > state.header.clock_ms
    };
    let live = state.trust.certificates.iter().find(|(_, record)| is_live(record));
    if let Some(((node, alias), _)) = live.filter(|_| !force) {
        return Err(AuthorityInUse { fingerprint, node: *node, alias: alias.clone() }.into());
    }
    state.trust.authorities.remove(&fingerprint);
    Ok(Outcome::Done)
}

/// The CAs that stop being trusted when the member is removed: its own, except any that another member shares.
pub fn authorities_gone_with(state: &State, member: &Member) -> Vec<String> {
    let is_its =
        |(fingerprint, row): &(&String, &Authority)| row.node == Some(member.id) || **fingerprint == member.authority;
    let is_others = |fingerprint: &String| {
        state.members.values().any(|other| other.id != member.id && other.authority == *fingerprint)
    };
    let its = state.trust.authorities.iter().filter(is_its).map(|(fingerprint, _)| fingerprint.clone());
    its.filter(|fingerprint| !is_others(fingerprint)).collect()
}

pub(crate) fn forget_member(state: &mut State, member: &Member) {
    for fingerprint in authorities_gone_with(state, member) {
        state.trust.authorities.remove(&fingerprint);
    }
    state.trust.forget_certificates_of(member.id);
    state.trust.forget_adoption_of(member.id);
}

pub(super) fn report_certificates(
    state: &mut State,
    node: NodeId,
    session: SessionId,
    certificates: &[CertificateRecord],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.members.check_session(node, session)?;
    let is_long = |record: &CertificateRecord| {
        let texts = [&record.alias, &record.chain_pem, &record.subject, &record.issuer];
        texts.iter().map(|text| text.len()).sum::<usize>() > MAX_CERTIFICATE_BYTES
    };
    if certificates.len() > MAX_CERTIFICATES || certificates.iter().any(is_long) {
        let limit = MAX_CERTIFICATES as u64;
        let bytes = MAX_CERTIFICATE_BYTES as u64;
        return Err(TooManyCertificates { limit, bytes }.into());
    }
    state.advance_clock(now_ms);
    state.trust.forget_certificates_of(node);
    for record in certificates {
        state.trust.certificates.insert((node, record.alias.clone()), record.clone());
    }
    Ok(Outcome::Done)
}

pub(super) fn revoke_certificate(
    state: &mut State,
    serial: &String,
    subject: &str,
    reason: &str,
    not_after_ms: u64,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if state.trust.revocations.contains(serial) {
        return Err(AlreadyRevoked { serial: serial.clone() }.into());
    }
    if state.trust.revocations.len() >= MAX_REVOCATIONS {
        return Err(TooManyRevocations { limit: MAX_REVOCATIONS as u64 }.into());
    }
    state.advance_clock(now_ms);
    let row = Revocation {
        serial: serial.clone(),
        subject: subject.to_owned(),
        reason: reason.to_owned(),
        revoked_ms: state.header.clock_ms,
        not_after_ms,
    };
    state.trust.revocations.insert(serial.clone(), row);
    Ok(Outcome::Done)
}
