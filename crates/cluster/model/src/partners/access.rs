//! Login restrictions of an account and of each of its logins: source addresses, expiry and protocols.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::{AccountSettings, Login, Password, Protocol, SshKey};

/// Where a request or a session comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Client {
    pub address: IpAddr,
    pub protocol: Protocol,
}

/// The reasons for which one set of limits refuses a login.
struct Reasons {
    disabled: &'static str,
    expired: &'static str,
    protocol: &'static str,
    keys_only: &'static str,
    key_and_password: &'static str,
    address: &'static str,
}

/// In the order of [`Login::limits`].
const REASONS: [Reasons; 2] = [
    Reasons {
        disabled: "the account is disabled",
        expired: "the account has expired",
        protocol: "the account may not use this protocol",
        keys_only: "the account is limited to SSH keys",
        key_and_password: "the account needs a key and a password together, over SFTP",
        address: "the account may not log in from this address",
    },
    Reasons {
        disabled: "the login is disabled",
        expired: "the login has expired",
        protocol: "the login may not use this protocol",
        keys_only: "the login is limited to SSH keys",
        key_and_password: "the login needs a key and a password together, over SFTP",
        address: "the login may not be used from this address",
    },
];

impl Reasons {
    fn against(&self, settings: AccountSettings<'_>, client: Client, now_ms: u64) -> Option<&'static str> {
        let protocols = settings.protocols();
        if settings.expires_ms().is_some_and(|expires_ms| expires_ms <= now_ms) {
            Some(self.expired)
        } else if !protocols.is_empty() && !protocols.contains(&client.protocol) {
            Some(self.protocol)
        } else if settings.is_keys_only() && !matches!(client.protocol, Protocol::Sftp | Protocol::As2) {
            Some(self.keys_only)
        } else if settings.requires_key_and_password() && client.protocol != Protocol::Sftp {
            Some(self.key_and_password)
        } else if !is_from(client.address, settings.networks().iter().map(String::as_str)) {
            Some(self.address)
        } else {
            None
        }
    }
}

impl Login<'_> {
    /// Why a login cannot be used now, even with the right password. Only for administrators: the client must not learn the reason.
    pub fn denial_reason(self, client: Client, now_ms: u64) -> Option<&'static str> {
        let ([of_account, own], [for_account, for_login]) = (self.limits(), &REASONS);
        if !self.account.enabled {
            Some(for_account.disabled)
        } else if self.account.password.is_gone() {
            Some("the directory no longer admits this user")
        } else if client.protocol != Protocol::As2 && self.needs_sign_on(now_ms) {
            Some("the account's person must log in at the sign-on provider again (Access.signOnDays)")
        } else if !self.is_enabled() && client.protocol != Protocol::As2 {
            // An AS2 partner acts as the account, but does not log in under its name.
            Some(for_login.disabled)
        } else if client.protocol != Protocol::As2 && self.is_closed_after_leaver() {
            Some("former staff have set the login's password or a key: replace it (Access.refuseLeaverCredentials)")
        } else if client.protocol == Protocol::Ftp && !of_account.protocols().contains(&Protocol::Ftp) {
            Some("the account may not log in without TLS")
        } else {
            for_account.against(of_account, client, now_ms).or_else(|| for_login.against(own, client, now_ms))
        }
    }

    /// Like [`Self::denial_reason`], for a password login.
    pub fn password_denial_reason(self, client: Client, now_ms: u64) -> Option<&'static str> {
        let mut limits = self.limits().into_iter().zip(&REASONS);
        self.denial_reason(client, now_ms)
            .or_else(|| limits.find(|(settings, _)| settings.is_keys_only()).map(|(_, reasons)| reasons.keys_only))
    }

    /// Whether a client that has proved this password is still admitted by it.
    pub fn has_password(self, password: &Password) -> bool {
        self.row.password == *password && !self.is_keys_only()
    }
}

impl SshKey {
    pub fn admits(&self, address: IpAddr, now_ms: u64) -> bool {
        self.expires_ms.is_none_or(|expires_ms| now_ms < expires_ms)
            && is_from(address, self.networks.iter().map(String::as_str))
    }
}

/// Whether the address is in one of the networks. An empty list allows every address.
pub fn is_from<'a>(address: IpAddr, networks: impl IntoIterator<Item = &'a str>) -> bool {
    let address = address.to_canonical();
    let mut networks = networks.into_iter().map(str::trim).filter(|network| !network.is_empty()).peekable();
    let holds = |network: &str| match network.parse::<IpNet>() {
        Ok(network) => network.contains(&address),
        Err(_) => network.parse::<IpAddr>().is_ok_and(|one| one.to_canonical() == address),
    };
    networks.peek().is_none() || networks.any(holds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_in_the_allowed_networks_are_accepted() {
        for (address, networks, expected) in [
            ("192.0.2.7", vec![], true),
            ("192.0.2.7", vec!["10.0.0.0/8", "192.0.2.0/24"], true),
            ("192.0.2.7", vec!["192.0.2.7"], true),
            ("::ffff:192.0.2.7", vec!["192.0.2.7"], true),
            ("192.0.2.8", vec!["192.0.2.7"], false),
            ("2001:db8::1", vec!["2001:db8::/32"], true),
            ("2001:db9::1", vec!["2001:db8::/32", "10.0.0.0/8"], false),
        ] {
            assert_eq!(is_from(address.parse().unwrap(), networks.clone()), expected, "{address} {networks:?}");
        }
    }
}
