//! The session cookie. It is sealed (AES-256-GCM) with a key derived from the cluster secret, so every node can read it and nobody else can
//! forge one. During a rotation, cookies under both the old and the new secret are valid.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flotilla_model::LoginSessionId;
use flotilla_pki::{KeyError, Purpose, SecretSet};

const ATTRIBUTES: &str = "Path=/; Secure; HttpOnly; SameSite=Strict";
const CSRF_BYTES: usize = 16;
const LENGTH: usize = 16 + CSRF_BYTES + 8;

/// The sealed contents: the id (16 bytes), the CSRF token (16 bytes) and the time of issue (8 bytes, big-endian, milliseconds since 1970).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionCookie {
    pub id: LoginSessionId,
    /// The CSRF token, which our own pages also send in a header, and which other sites cannot read.
    pub csrf: [u8; CSRF_BYTES],
    /// The time of issue. The session was last used at this time or slightly later.
    pub given_ms: u64,
}

/// The kind of user that a session cookie is for. A cookie of one kind is not valid as another.
#[derive(Clone, Copy, Debug)]
pub struct CookieKind {
    name: &'static str,
    context: &'static [u8],
}

/// A cookie that was unsealed with one of the accepted cluster secrets.
#[derive(Clone, Copy, Debug)]
pub struct Opened {
    pub cookie: SessionCookie,
    /// Whether the cookie was sealed under the current secret rather than the previous one.
    pub is_current: bool,
}

impl CookieKind {
    /// If `name` begins with `__Host-`, a browser accepts the cookie only over TLS, and only from and for this host (RFC 6265bis).
    /// `context` separates these sealed values from all others that use the same key.
    pub const fn new(name: &'static str, context: &'static [u8]) -> Self {
        Self { name, context }
    }

    pub fn name(&self) -> &'static str {
        self.name
    }

    fn seal(&self, cookie: &SessionCookie, secrets: &SecretSet) -> Result<String, KeyError> {
        let mut plain = Vec::with_capacity(LENGTH);
        plain.extend_from_slice(&cookie.id.0.to_be_bytes());
        plain.extend_from_slice(&cookie.csrf);
        plain.extend_from_slice(&cookie.given_ms.to_be_bytes());
        let key = secrets.current().derive(Purpose::Cookies);
        Ok(URL_SAFE_NO_PAD.encode(key.seal(self.context, &plain)?))
    }

    pub fn open(&self, value: &str, secrets: &SecretSet) -> Option<Opened> {
        let sealed = URL_SAFE_NO_PAD.decode(value).ok()?;
        let keys = secrets.keys(Purpose::Cookies);
        let found = keys.iter().enumerate().find_map(|(at, key)| Some((at, key.open(self.context, &sealed).ok()?)));
        let (position, plain) = found?;
        let (id, rest) = plain.split_first_chunk()?;
        let (csrf, rest) = rest.split_first_chunk()?;
        let given_ms = u64::from_be_bytes(rest.try_into().ok()?);
        let cookie = SessionCookie { id: LoginSessionId(u128::from_be_bytes(*id)), csrf: *csrf, given_ms };
        Some(Opened { cookie, is_current: position == 0 })
    }

    /// Finds this cookie's value in a request's `Cookie` headers. Returns `None` if it is missing or was cleared.
    pub fn among<'a>(&self, headers: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
        headers.into_iter().filter_map(|header| self.find(header)).find(|value| !value.is_empty())
    }

    fn find<'a>(&self, header: &'a str) -> Option<&'a str> {
        header.split(';').find_map(|pair| pair.trim().strip_prefix(self.name)?.strip_prefix('='))
    }

    /// The `Set-Cookie` value that sets this cookie.
    pub fn set(&self, cookie: &SessionCookie, secrets: &SecretSet) -> Result<String, KeyError> {
        Ok(format!("{}={}; {ATTRIBUTES}", self.name, self.seal(cookie, secrets)?))
    }

    /// The `Set-Cookie` value that clears this cookie.
    pub fn cleared(&self) -> String {
        format!("{}=; {ATTRIBUTES}; Max-Age=0", self.name)
    }
}

impl SessionCookie {
    /// The CSRF token in the form that pages send in `X-CSRF-Token`.
    pub fn csrf_text(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.csrf)
    }
}

#[cfg(test)]
mod tests {
    use flotilla_pki::ClusterSecret;

    use super::*;

    const KIND: CookieKind = CookieKind::new("__Host-flotilla-session", b"flotilla v1 session cookie");
    const COOKIE: SessionCookie = SessionCookie { id: LoginSessionId(7), csrf: [3; 16], given_ms: 99 };

    #[test]
    fn only_accepted_secrets_open_a_cookie() {
        let [old, new, strange] = [(); 3].map(|()| ClusterSecret::generate().unwrap());
        let value = KIND.seal(&COOKIE, &SecretSet::new(old.clone())).unwrap();
        let opened = KIND.open(&value, &SecretSet::new(old.clone())).unwrap();
        assert_eq!((opened.cookie, opened.is_current), (COOKIE, true));
        let during = SecretSet::new(new.clone()).accepting(old.clone());
        let opened = KIND.open(&value, &during).unwrap();
        assert_eq!((opened.cookie, opened.is_current), (COOKIE, false));
        assert!(CookieKind::new("a", b"b").open(&value, &SecretSet::new(old.clone())).is_none(), "of another kind");
        for other in [SecretSet::new(strange), SecretSet::new(new).opening(old)] {
            assert!(KIND.open(&value, &other).is_none());
        }
    }

    #[test]
    fn an_altered_cookie_is_rejected() {
        let secrets = SecretSet::new(ClusterSecret::generate().unwrap());
        let value = KIND.seal(&COOKIE, &secrets).unwrap();
        for position in 0..value.len() {
            let mut altered = value.clone().into_bytes();
            altered[position] = if altered[position] == b'A' { b'B' } else { b'A' };
            let altered = String::from_utf8(altered).unwrap();
            assert!(KIND.open(&altered, &secrets).is_none(), "{position}");
        }
        for other in ["", "A", "!!!", &value[4..], &format!("{value}AAAA")] {
            assert!(KIND.open(other, &secrets).is_none(), "{other}");
        }
        let sealed = secrets.current().derive(Purpose::Cookies).seal(KIND.context, &[1; LENGTH + 1]).unwrap();
        assert!(KIND.open(&URL_SAFE_NO_PAD.encode(sealed), &secrets).is_none(), "too long");
    }

    #[test]
    fn the_cookie_is_found_among_other_cookies() {
        assert_eq!(KIND.find("a=b; __Host-flotilla-session=xyz; c=d"), Some("xyz"));
        assert_eq!(KIND.find("__Host-flotilla-session=xyz"), Some("xyz"));
        assert_eq!(KIND.among(["a=b", "__Host-flotilla-session=", "__Host-flotilla-session=xyz"]), Some("xyz"));
        assert_eq!(KIND.among(["a=b", "__Host-flotilla-session="]), None);
        for none in ["", "a=b", "x__Host-flotilla-session=1", "__Host-flotilla-session2=1", "__host-flotilla-session=1"]
        {
            assert_eq!(KIND.find(none), None, "{none}");
        }
    }
}
