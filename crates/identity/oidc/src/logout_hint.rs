//! Keeps a login's ID token for the logout, because Okta ends its own session only if it gets the token back (`id_token_hint`).
//!
//! The token is stored in sealed cookies, so it takes no space in the state and any node can read it. Browsers send these cookies only to
//! the logout URL.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flotilla_ldap::Side;
use flotilla_model::DirectoryPerson;
use flotilla_pki::{Purpose, SecretSet};

const NAMES: [&str; 2] = ["__Secure-flotilla-logout-1", "__Secure-flotilla-logout-2"];
/// Browsers limit a cookie to 4 KiB, and proxies limit a header to 8 KiB.
const PART_BYTES: usize = 3700;

/// Binds the cookies to one person, so that a later login in the same browser does not use them.
fn context(person: &DirectoryPerson) -> Vec<u8> {
    format!("flotilla v1 logout hint {} {}", person.directory, person.id).into_bytes()
}

fn cookie(side: Side, name: &str, value: &str) -> String {
    let path = if side == Side::Partners { "/web/logout" } else { "/console/logout" };
    let end = if value.is_empty() { "; Max-Age=0" } else { "" };
    format!("{name}={value}; Path={path}; Secure; HttpOnly; SameSite=Strict{end}")
}

/// The `Set-Cookie` values that store the token, or `None` if it does not fit.
pub(crate) fn cookies(side: Side, person: &DirectoryPerson, token: &str, secrets: &SecretSet) -> Option<Vec<String>> {
    let sealed = secrets.current().derive(Purpose::Cookies).seal(&context(person), token.as_bytes()).ok()?;
    let text = URL_SAFE_NO_PAD.encode(sealed);
    let (first, second) = text.split_at(text.len().min(PART_BYTES));
    (second.len() <= PART_BYTES).then(|| vec![cookie(side, NAMES[0], first), cookie(side, NAMES[1], second)])
}

/// The `Set-Cookie` values that clear the cookies.
pub(crate) fn cleared(side: Side) -> Vec<String> {
    NAMES.iter().map(|name| cookie(side, name, "")).collect()
}

/// Reads the token from the `Cookie` headers of the logout request.
pub(crate) fn read(headers: &[&str], person: &DirectoryPerson, secrets: &SecretSet) -> Option<String> {
    let part = |name: &&str| {
        let mut pairs = headers.iter().flat_map(|header| header.split(';'));
        pairs.find_map(|pair| pair.trim().strip_prefix(*name)?.strip_prefix('='))
    };
    let sealed = URL_SAFE_NO_PAD.decode(NAMES.iter().filter_map(part).collect::<String>()).ok()?;
    let token = secrets.keys(Purpose::Cookies).iter().find_map(|key| key.open(&context(person), &sealed).ok())?;
    String::from_utf8(token.to_vec()).ok()
}

#[cfg(test)]
mod tests {
    use flotilla_pki::ClusterSecret;

    use super::*;

    #[test]
    fn a_token_is_returned_only_for_the_user_it_belongs_to() {
        let secrets = SecretSet::new(ClusterSecret::generate().unwrap());
        let person =
            |id: &str| DirectoryPerson { directory: "corp".parse().unwrap(), id: id.to_owned(), is_gone: false };
        for token in ["a.b.c".to_owned(), "x".repeat(5400)] {
            let set = cookies(Side::Partners, &person("1"), &token, &secrets).unwrap();
            assert!(set.iter().all(|cookie| cookie.len() < 4096));
            let headers: Vec<_> = set.iter().rev().filter_map(|cookie| cookie.split(';').next()).collect();
            assert_eq!(read(&headers, &person("1"), &secrets), Some(token));
            assert_eq!(read(&headers, &person("2"), &secrets), None);
        }
        assert_eq!(cookies(Side::Partners, &person("1"), &"x".repeat(5600), &secrets), None);
    }
}
