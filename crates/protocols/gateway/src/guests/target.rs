//! The addresses of the guests' door. None of them contains a secret.

use flotilla_model::GrantId;
use flotilla_sessions::GUEST_DOOR;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GuestTarget<'a> {
    /// The page that a mailed link opens.
    Door,
    /// The request for a password reset.
    Reset,
    /// A page of a guest, and the path below the grant's own folder.
    Inside(GrantId, &'a str),
}

impl<'a> GuestTarget<'a> {
    pub(crate) fn parse(path: &'a str) -> Option<Self> {
        match path.strip_prefix(GUEST_DOOR)? {
            "" => Some(Self::Door),
            "reset" => Some(Self::Reset),
            rest => {
                let (digits, rest) = rest.split_once('/')?;
                // A grant has only one address.
                let id = digits.parse().ok().map(GrantId).filter(|id| id.to_string() == digits)?;
                Some(Self::Inside(id, rest))
            }
        }
    }
}

/// The folder of a grant's pages.
pub(crate) fn home_of(id: GrantId) -> String {
    format!("{GUEST_DOOR}{id}/")
}
