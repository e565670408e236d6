//! Checks the proxy variables. The library ignores a value that it cannot read, and the traffic would then bypass the proxy.

use std::ffi::OsString;
use std::net::IpAddr;

use hyper_util::client::proxy::matcher::Matcher;
use reqwest::Url;

/// The second variable of a pair counts only if the first is not set.
const VARIABLES: [[&str; 2]; 3] =
    [["HTTP_PROXY", "http_proxy"], ["HTTPS_PROXY", "https_proxy"], ["ALL_PROXY", "all_proxy"]];

/// The messages omit the value, which may contain a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ProxyVariableError {
    #[error("{0} names no HTTP proxy: write http://HOST:PORT, and percent-encode special characters in a password")]
    Invalid(&'static str),
    #[error("{0} would be ignored, because REQUEST_METHOD is set: unset one of them")]
    Ignored(&'static str),
}

/// Fails if the environment names a proxy that clients could not use.
pub fn check_proxy_variables() -> Result<(), ProxyVariableError> {
    check(std::env::var_os)
}

fn check(variable: impl Fn(&'static str) -> Option<OsString>) -> Result<(), ProxyVariableError> {
    for names in VARIABLES {
        let first = names.into_iter().find_map(|name| Some((name, variable(name)?)));
        let Some((name, value)) = first.filter(|(_, value)| !value.is_empty()) else { continue };
        if value.to_str().and_then(proxy_url).is_none() {
            return Err(ProxyVariableError::Invalid(name));
        }
        // The library takes such a process for a CGI program, and uses no proxy.
        if variable("REQUEST_METHOD").is_some() {
            return Err(ProxyVariableError::Ignored(name));
        }
    }
    Ok(())
}

/// The entries of `NO_PROXY` that can match no host. Other programs may understand them, so they do not stop the start.
pub fn ignored_proxy_exceptions() -> Vec<String> {
    let has_proxy = VARIABLES.into_iter().flatten().filter_map(std::env::var_os).any(|value| !value.is_empty());
    let exceptions = std::env::var("NO_PROXY").or_else(|_| std::env::var("no_proxy")).unwrap_or_default();
    let entries = exceptions.split(',').map(str::trim);
    entries.filter(|entry| has_proxy && !is_valid_exception(entry)).map(str::to_owned).collect()
}

fn is_valid_exception(entry: &str) -> bool {
    if let Some((address, bits)) = entry.split_once('/') {
        return matches!(
            (address.parse::<IpAddr>(), bits.parse::<u8>()),
            (Ok(IpAddr::V4(_)), Ok(0..=32)) | (Ok(IpAddr::V6(_)), Ok(0..=128))
        );
    }
    let is_name = entry.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte));
    is_name || entry == "*" || entry.parse::<IpAddr>().is_ok()
}

/// The proxy as the library reads it. The library also accepts SOCKS, any text as a port, and a second `@`.
fn proxy_url(value: &str) -> Option<Url> {
    // Each of these characters ends the host, so the library would take the user's name for the proxy.
    let address = value.split_once("://").map_or(value, |(_, rest)| rest);
    if address.rsplit_once('@').is_some_and(|(login, _)| login.contains(['/', '?', '#'])) {
        return None;
    }
    let proxy =
        Matcher::builder().all(value.to_owned()).build_strict().ok()?.intercept(&"http://example.org".parse().ok()?)?;
    let url = Url::parse(&proxy.uri().to_string()).ok()?;
    (matches!(url.scheme(), "http" | "https") && url.username().is_empty()).then_some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exceptions_that_match_no_host_are_recognised() {
        for entry in ["", "*", ".example.org", "::1", "10.0.0.0/8", "fd00::/64"] {
            assert!(is_valid_exception(entry), "{entry}");
        }
        for entry in ["*.example.org", "vault:8200", "a;b", "a b", "10.0.0.0/33", "https://vault"] {
            assert!(!is_valid_exception(entry), "{entry}");
        }
    }

    #[test]
    fn a_proxy_that_cannot_be_used_is_refused() {
        for name in VARIABLES.into_iter().flatten() {
            let with = |value: &str| check(|asked| (asked == name).then(|| value.into()));
            for value in ["", "proxy:3128", "https://proxy/", "http://ann:a%5Eb@[::1]:3128"] {
                assert_eq!(with(value), Ok(()), "{value}");
            }
            for value in [
                " ",
                "http://",
                "htp://proxy",
                "socks5://proxy",
                "proxy:99999",
                "http://ann:a^b@proxy",
                "http://a:b@c@proxy",
                "http://ann:12/b@proxy",
                "http://ann:#b@proxy",
                "http://ann:1?b@proxy",
                "http://domain/ann:b@proxy",
            ] {
                assert_eq!(with(value), Err(ProxyVariableError::Invalid(name)), "{value}");
            }
        }
        assert_eq!(check(|_| Some("proxy".into())), Err(ProxyVariableError::Ignored("HTTP_PROXY")));
    }
}
