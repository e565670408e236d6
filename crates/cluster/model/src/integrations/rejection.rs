//! The rejections that concern integrations and sites.

use serde::{Deserialize, Serialize};

use crate::{AccountName, IntegrationName};

/// A rejection that concerns integrations and sites.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum IntegrationRejection {
    #[error("there is no integration {name}")]
    NoSuchIntegration { name: IntegrationName },
    #[error("the settings, addresses and CAs exceed {limit} bytes in total")]
    IntegrationTooLong { limit: u64 },
    #[error("the limit of {limit} integrations has been reached: remove those that are not needed")]
    TooManyIntegrations { limit: u64 },
    #[error("{name} is in use: {by}")]
    IntegrationInUse { name: IntegrationName, by: String },
    #[error(
        "{provider} manages {name} by SCIM, and no deactivation would reach it with a local password: add a further login or a local administrator instead"
    )]
    ManagedByScim { name: AccountName, provider: IntegrationName },
    #[error(
        "{name} is locked out here, and after a removal {provider} could create {name} again, enabled: keep {name}, or {}",
        steps_before_removal(*has_scim_user)
    )]
    RemovalLiftsLockOut { name: AccountName, provider: IntegrationName, has_scim_user: bool },
    #[error(
        "{name} has left {provider} or no longer signs on there, and a local password would let the leaver back in: first {steps}"
    )]
    PasswordRevivesLeaver { name: AccountName, provider: IntegrationName, steps: String },
}

/// Without SCIM, the cluster may never learn that a disabled person has left. A local password detaches the login without opening it.
fn steps_before_removal(has_scim_user: bool) -> &'static str {
    if has_scim_user {
        "first deactivate or delete the user by SCIM"
    } else {
        "first end the person's access there, and then set a password here, which makes the login local and keeps the lock-out"
    }
}
