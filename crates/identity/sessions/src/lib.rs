//! Browser sessions of administrators and partners: the sealed cookie, session ids, the idle timeout, and CSRF protection.
//!
//! The cookie proves the login, and a row in the state shows that the session is still open. Every node can unseal the cookie and has the
//! row, so no node holds session data of its own. The time of last use is stored only in the cookie: an ageing cookie is reissued with a
//! response, and one that is too old ends the session. An idle timeout therefore needs no log entries.

mod cookie;
mod grant_secrets;
mod idle;
mod protection;

use flotilla_credentials::{CredentialError, random_bytes};
use flotilla_model::LoginSessionId;

pub use cookie::{CookieKind, Opened, SessionCookie};
pub use grant_secrets::{
    GUEST_DOOR, draw_link_secret, draw_mailed_code, guest_link, link_secret_hash, mailed_code_hash,
};
pub use protection::{CSRF_HEADER, SITE_HEADER, is_from_other_site};

/// A ULID: the time in milliseconds, then 80 random bits.
pub fn draw_id(now_ms: u64) -> Result<LoginSessionId, CredentialError> {
    let random = u128::from_be_bytes(random_bytes()?) >> 48;
    Ok(LoginSessionId((u128::from(now_ms) << 80) | random))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_unique_and_sorted_by_time() {
        let [first, second, later] = [7, 7, 8].map(|now_ms| draw_id(now_ms).unwrap());
        assert!(first != second && first < later && second < later);
        assert_eq!(first.0 >> 80, 7);
        assert_eq!(LoginSessionId::parse(&first.to_string()), Some(first));
    }
}
