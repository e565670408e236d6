//! Rotation of the cluster secret.

use super::Trust;
use super::certificates::SecretRotation;
use crate::ids::NodeId;
use crate::outcome::{Outcome, Rejection};
use crate::sealed::Sealed;
use crate::state::State;
use crate::{NoRotation, RotationUnderWay, SecretNotAdopted};

impl Trust {
    pub(super) fn forget_adoption_of(&mut self, node: NodeId) {
        let rotations: Vec<_> = self.secret_rotations.iter().map(|(key, _)| key.clone()).collect();
        for key in rotations {
            self.secret_rotations.update(&key, |row| row.adopted.retain(|other| *other != node));
        }
    }
}

pub(super) fn rotate_secret(
    state: &mut State,
    fingerprint: &str,
    previous: &str,
    sealed: &Sealed,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if let Some(row) = state.trust.secret_rotations.values().find(|row| row.finished_ms.is_none()) {
        return Err(RotationUnderWay { started_ms: row.started_ms }.into());
    }
    state.advance_clock(now_ms);
    let former: Vec<_> = state.trust.secret_rotations.iter().map(|(key, _)| key.clone()).collect();
    for key in former {
        state.trust.secret_rotations.remove(&key);
    }
    let row = SecretRotation {
        fingerprint: fingerprint.to_owned(),
        previous: previous.to_owned(),
        sealed: sealed.clone(),
        started_ms: state.header.clock_ms,
        adopted: Vec::new(),
        finished_ms: None,
    };
    state.trust.secret_rotations.insert(fingerprint.to_owned(), row);
    // A secret is rotated when it may be compromised. Join tokens that an attacker has kept or could derive must not give access to
    // the new secret.
    state.members.revoke_join_tokens();
    Ok(Outcome::Done)
}

pub(super) fn secret_adopted(state: &mut State, node: NodeId, fingerprint: &String) -> Result<Outcome, Rejection> {
    state.members.check_member(node)?;
    let adopted = state.trust.secret_rotations.update(fingerprint, |row| {
        if let Err(position) = row.adopted.binary_search(&node) {
            row.adopted.insert(position, node);
        }
    });
    adopted.map(|()| Outcome::Done).ok_or_else(|| Rejection::Trust(NoRotation { fingerprint: fingerprint.clone() }))
}

pub(super) fn finish_rotation(
    state: &mut State,
    fingerprint: &String,
    force: bool,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let row = state.trust.secret_rotations.get(fingerprint).filter(|row| row.finished_ms.is_none());
    let row = row.ok_or_else(|| NoRotation { fingerprint: fingerprint.clone() })?;
    let late = state.members.iter().map(|(id, _)| *id).find(|id| row.adopted.binary_search(id).is_err());
    if let Some(node) = late.filter(|_| !force) {
        return Err(SecretNotAdopted { node }.into());
    }
    state.advance_clock(now_ms);
    let finished_ms = state.header.clock_ms;
    state.trust.secret_rotations.update(fingerprint, |row| {
        row.finished_ms = Some(finished_ms);
        row.sealed = Sealed(Vec::new());
    });
    Ok(Outcome::Done)
}
