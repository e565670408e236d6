//! The default names and lifetimes of a host's CA and certificates.

use std::time::Duration;

const DAY: Duration = Duration::from_secs(86_400);
pub const AUTHORITY_LIFETIME: Duration = Duration::from_secs(10 * 365 * 86_400);
/// The certificate is renewed automatically after two thirds of this lifetime.
pub const CERTIFICATE_LIFETIME: Duration = Duration::from_secs(397 * DAY.as_secs());

/// The common name of a host's internal CA.
pub fn authority_name(host: &str) -> String {
    format!("Flotilla internal CA of {host}")
}

/// The names that a host's certificate covers.
pub fn certificate_names(name: &str) -> Vec<String> {
    let mut names = vec![name.to_owned()];
    names.extend(["localhost", "127.0.0.1", "::1"].into_iter().filter(|local| *local != name).map(str::to_owned));
    names
}
