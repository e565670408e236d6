//! Whether a caller has the rights that effects need.

use flotilla_model::approvals::{EffectNeed, StaffEffect, effects_of, judge_effects, requested_by_delegate};
use flotilla_model::{AccountName, AdministratorRole, ApprovalRefusal, Rejection, State};

use crate::error::ApiError;
use crate::problems::Code;
use crate::server::{Caller, Credential, Scope};

impl Caller {
    /// Gives no permit. A handler calls this before a lookup whose error would reveal a name.
    pub(crate) fn check_effects(&self, state: &State, effects: &[StaffEffect]) -> Result<(), ApiError> {
        let scope = Scope::of(self, state);
        judge_effects(effects, |need| match need {
            EffectNeed::Scope(effect) => check_owner(&scope, effect),
            // The handler's guard has checked the role.
            EffectNeed::StaffRole => Ok(()),
            EffectNeed::AdministratorRole => self.require_administrator(),
            EffectNeed::FileRight => self.check_file_right(state),
        })
    }

    /// For pages, which offer only the actions that would get a permit.
    pub fn has_file_right(&self, state: &State) -> bool {
        self.check_file_right(state).is_ok()
    }

    /// A caller who can read a node's folder has the contents anyway. A holder of the cluster secret can take over any session.
    fn check_file_right(&self, state: &State) -> Result<(), ApiError> {
        if self.is_local() || self.restores_by_secret {
            return Ok(());
        }
        let name = &self.name;
        let row = AccountName::parse(name).ok().and_then(|name| state.administrators.get(&name));
        let Some(row) = row.filter(|row| row.handles_files && self.role != AdministratorRole::Auditor) else {
            let error = ApiError::new(Code::Forbidden, format!("{name} lacks the right to handle files"));
            return Err(error.remedy(format!("an administrator grants it: 'flotilla admin set {name} --handle-files'")));
        };
        let hash = match &self.credential {
            Credential::ApiToken(token) => state.administrators.api_token_hash(token),
            Credential::Certificate(fingerprint) => Some(*fingerprint),
            _ => return Ok(()),
        };
        if hash.is_some_and(|hash| !row.older_than_file_right.contains(&hash)) {
            return Ok(());
        }
        let detail = format!("the {} was added before {name} got the right to handle files", self.credential);
        Err(ApiError::new(Code::Forbidden, detail)
            .remedy("create a new token, or remove the certificate and add it again"))
    }
}

/// Fails for a waiting request that its delegate could no longer make. The account may have moved, or got an administrator's limit.
pub(crate) fn check_requester(state: &State, request: u64) -> Result<(), Rejection> {
    let Some((delegate, commands)) = requested_by_delegate(state, request) else { return Ok(()) };
    let scope = Scope::of_delegate(delegate, state);
    let mut effects = commands.iter().flat_map(|command| effects_of(state, command));
    let verdict = effects.try_for_each(|effect| check_owner(&scope, &effect));
    verdict
        .and_then(|()| scope.require_requested(state, &commands))
        .map_err(|_| ApprovalRefusal::Stale { request }.into())
}

/// The refusal does not name the owner of a shared folder, who belongs to another unit.
fn check_owner(scope: &Scope, effect: &StaffEffect) -> Result<(), ApiError> {
    let detail = match &effect.owner {
        Some(owner) if scope.covers(owner) || !effect.is_through_share => return scope.require(owner),
        Some(_) => "this reaches a shared folder of an account that you do not manage",
        None if scope.is_of_delegate() => "this concerns accounts that you do not manage",
        None => return Ok(()),
    };
    Err(ApiError::new(Code::Forbidden, detail).remedy("ask an administrator"))
}
