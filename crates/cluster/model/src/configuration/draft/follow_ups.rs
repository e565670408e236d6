//! The effects of a change of the configuration on sessions, links and other data that a draft does not see.

use crate::files::SharedFolder;
use crate::names::{AccountName, GroupName, IntegrationName, KindPattern, LoginName};
use crate::reviews;
use crate::{State, grants, integrations, partners, routes};

type ScheduleKey = (AccountName, KindPattern);

#[derive(Clone)]
pub(crate) enum FollowUpEffect {
    EndSessions(AccountName),
    ReviewGrants { account: AccountName, new_password_of: Option<AccountName>, former_address: Option<String> },
    ForgetOrphanedInvitation(AccountName),
    RestartUnusedClock(LoginName),
    RestartIntegration(IntegrationName),
    ForgetIntegration(IntegrationName),
    TakeGroupFromDelegates(GroupName),
    MakeSharedFolder(SharedFolder),
    ResumeSchedule { key: ScheduleKey, has_new_times: bool },
    ForgetSchedule(ScheduleKey),
    SettleSharedSchedule { key: ScheduleKey, settled_ms: Option<u64> },
    StartSharedSchedule { kind: KindPattern, saved_ms: u64 },
}

impl FollowUpEffect {
    /// Runs immediately, or in a draft with the commit.
    pub(crate) fn request(self, state: &mut State) {
        match &mut state.configuration.postponed {
            Some(postponed) => postponed.push(self),
            None => self.run(state),
        }
    }

    /// Whether the whole state agrees with what the draft has assumed of the data that it does not see.
    pub(super) fn fits(&self, state: &State) -> bool {
        match self {
            Self::ForgetIntegration(name) => integrations::check_retirable(state, name).is_ok(),
            Self::MakeSharedFolder(folder) => partners::check_shared_folder(state, folder).is_ok(),
            // The audit row must show the end of a suspension.
            Self::ResumeSchedule { key, .. } | Self::ForgetSchedule(key) => {
                state.routes.schedules().get(key).is_none_or(|row| !row.is_suspended)
            }
            _ => true,
        }
    }

    pub(super) fn run(&self, state: &mut State) {
        let now_ms = state.header.clock_ms;
        match self {
            Self::EndSessions(login) => state.partners.end_sessions(login),
            Self::ReviewGrants { .. } if state.grants.is_empty() => {}
            Self::ReviewGrants { account, new_password_of, former_address } => {
                grants::review_logins(state, account, new_password_of.as_ref());
                grants::cancel_links_to_former(state, account, former_address.clone());
            }
            Self::ForgetOrphanedInvitation(login) => grants::forget_orphaned_invitation(state, login),
            Self::RestartUnusedClock(login) => reviews::restart_clock(state, login.clone()),
            Self::RestartIntegration(name) => integrations::restart_integration(state, name),
            Self::ForgetIntegration(name) => integrations::forget_integration(state, name),
            Self::TakeGroupFromDelegates(group) => state.administrators.take_group_from_delegates(group),
            Self::MakeSharedFolder(folder) => partners::make_shared_folder(state, folder),
            Self::ResumeSchedule { key, has_new_times } => state.routes.resume_schedule(key, *has_new_times, now_ms),
            Self::ForgetSchedule(key) => state.routes.forget_own_schedule(key),
            Self::SettleSharedSchedule { key, settled_ms } => {
                routes::settle_shared_schedule(state, key.clone(), settled_ms.unwrap_or(now_ms));
            }
            Self::StartSharedSchedule { kind, saved_ms } => state.routes.postdate_shared(kind, *saved_ms, now_ms),
        }
    }
}
