//! The author of a command, and the credential with which it was given.

use std::hash::Hash;

use serde::{Deserialize, Serialize};

/// The user on whose behalf a command is proposed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Origin {
    /// The administrator's name, or `local` for a user with access to a node's own folder.
    pub who: String,
    /// The address that the request came from.
    pub remote: String,
}

/// The user, and how they logged in.
pub(crate) type Author<'a> = (&'a Origin, &'a str);

/// The creator of a credential that was made with a node's folder.
pub(crate) const LOCAL_CREATOR: &str = "local";

/// Starts the credential of a change that skips the approval. The admin server sets it only for a caller on the node's own host.
pub const EMERGENCY_CREDENTIAL: &str = "EMERGENCY";

/// The approvers that `approvals::approved_credential` has added. The credential of an emergency ends with a free text, and has none.
pub(crate) fn approvers_in(credential: &str) -> Option<&str> {
    let (_, request) =
        credential.rsplit_once(", request ").filter(|_| !credential.starts_with(EMERGENCY_CREDENTIAL))?;
    request.split_once(" approved by ").map(|(_, names)| names)
}
