//! CSRF protection, which is needed because browsers also send the cookie with requests from other sites.

use flotilla_pki::constant_time_eq;

use crate::SessionCookie;

/// The header for the session's CSRF token, which only this cluster's pages can read.
pub const CSRF_HEADER: &str = "x-csrf-token";

/// The header in which browsers report which site made a request (Fetch Metadata).
pub const SITE_HEADER: &str = "sec-fetch-site";

/// Whether a request with this [`SITE_HEADER`] was made by a page of another site. Programs send no such header.
pub fn is_from_other_site(header: Option<&[u8]>) -> bool {
    !matches!(header, None | Some(b"same-origin" | b"none"))
}

impl SessionCookie {
    /// Whether a request carries this session's CSRF token.
    pub fn has_csrf_token(&self, shown: &[u8]) -> bool {
        constant_time_eq(self.csrf_text().as_bytes(), shown)
    }

    /// Like [`SessionCookie::has_csrf_token`], but read-only requests need no token.
    pub fn permits(&self, method: &str, shown: &[u8]) -> bool {
        matches!(method, "GET" | "HEAD" | "OPTIONS") || self.has_csrf_token(shown)
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::LoginSessionId;

    use super::*;

    #[test]
    fn only_read_only_requests_are_allowed_without_the_csrf_token() {
        let cookie = SessionCookie { id: LoginSessionId(7), csrf: [3; 16], given_ms: 99 };
        let token = cookie.csrf_text();
        let strange = SessionCookie { csrf: [4; 16], ..cookie }.csrf_text();
        for method in ["POST", "PUT", "PATCH", "DELETE", "PROPFIND", "get"] {
            assert!(cookie.permits(method, token.as_bytes()), "{method}");
            for wrong in ["", &token[1..], &strange] {
                assert!(!cookie.permits(method, wrong.as_bytes()), "{method} {wrong}");
            }
        }
        assert!(["GET", "HEAD", "OPTIONS"].iter().all(|method| cookie.permits(method, b"")));
    }

    #[test]
    fn cross_site_requests_are_recognised() {
        let is_other = |header: &str| is_from_other_site(Some(header.as_bytes()));
        assert_eq!(
            ["same-origin", "none", "same-site", "cross-site", ""].map(is_other),
            [false, false, true, true, true]
        );
        assert!(!is_from_other_site(None));
    }
}
