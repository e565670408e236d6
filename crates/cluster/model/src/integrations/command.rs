//! The commands that concern integrations and sites, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::assertions::use_assertion;
use super::integration::{note_site, put_integration, remove_integration};
use super::outages::pause_site;
use super::provisioning::{Provisioned, provision};
use super::site_slots::request_site_slots;
use crate::{Integration, IntegrationName, NodeId, Outcome, Rejection, Sealed, SiteNews, SlotRequest, State};

/// A command that concerns integrations and sites.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum IntegrationCommand {
    /// Creates or updates an integration. The state machine assigns its version.
    PutIntegration {
        name: IntegrationName,
        integration: Integration,
        expected_version: Option<u64>,
        now_ms: u64,
    },
    RemoveIntegration {
        name: IntegrationName,
        expected_version: Option<u64>,
    },
    /// During a rotation of the cluster secret: the same value, sealed under the new key.
    SealIntegration {
        name: IntegrationName,
        former: Sealed,
        secret: Sealed,
    },
    /// Ignored unless the site still has the settings of `version`.
    NoteSite {
        name: IntegrationName,
        version: u64,
        node: NodeId,
        news: SiteNews,
        now_ms: u64,
    },
    /// The request's limit counts only if the site still has the settings of `version`.
    RequestSiteSlots {
        name: IntegrationName,
        version: u64,
        request: SlotRequest,
    },
    /// Pauses a site or an AS2 partner for a reason, or resumes it if `reason` is `None`.
    PauseSite {
        name: IntegrationName,
        reason: Option<String>,
        by: String,
        now_ms: u64,
    },
    /// Stores a provider's user or group and changes the group's members, or removes it if `row` is `None`. A new row expects version 0.
    /// For a user, `removed_members` are the groups that it leaves.
    Provision {
        id: u64,
        row: Option<Box<Provisioned>>,
        expected_version: u64,
        added_members: Vec<u64>,
        removed_members: Vec<u64>,
    },
    /// Rejected if the SAML assertion with this digest of its id has been used, or has expired.
    UseAssertion {
        digest: String,
        expires_ms: u64,
    },
    /// Stores the keys that may sign a provider's next SAML metadata. Rejected unless the provider still has the settings of `version`
    /// and the signers `former`.
    NoteMetadataSigners {
        name: IntegrationName,
        version: u64,
        former: Vec<crate::Sha256>,
        signers: Vec<crate::Sha256>,
    },
}

impl IntegrationCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::PutIntegration { name, integration, expected_version, now_ms } => {
                put_integration(state, name, integration, *expected_version, *now_ms)
            }
            Self::RemoveIntegration { name, expected_version } => remove_integration(state, name, *expected_version),
            Self::SealIntegration { name, former, secret } => state.integrations.seal_integration(name, former, secret),
            Self::RequestSiteSlots { name, version, request } => request_site_slots(state, name, *version, request),
            Self::PauseSite { name, reason, by, now_ms } => {
                pause_site(state, name, reason.as_deref(), by.as_str(), *now_ms)
            }
            Self::Provision { id, row, expected_version, added_members, removed_members } => {
                provision(state, *id, *expected_version, row.as_deref(), added_members, removed_members)
            }
            Self::UseAssertion { digest, expires_ms } => use_assertion(state, digest, *expires_ms),
            Self::NoteMetadataSigners { name, version, former, signers } => {
                state.integrations.note_metadata_signers(name, *version, former, signers)
            }
            Self::NoteSite { name, version, node, news, now_ms } => {
                note_site(state, name, *version, *node, news, *now_ms)
            }
        }
    }
}
