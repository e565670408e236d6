//! Decides which changes lock somebody out, pause something or withdraw a key. Each setting declares its rule.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::{Value, json};

use super::fields::{DESTINATIONS, ENTRIES, SSH_AUTHORITIES, SSH_KEYS, is_secret, key_of, short_digest};
use super::item::ConfigurationItem;
use super::rights::{RightsInForce, holds_rights};
use crate::configuration::access::{AccessDeclaration, NO_ACCESS_EFFECT, Rule, SetRule};
use crate::partners::StoredSetting;

/// The declaration of the setting that a field belongs to.
pub(super) fn declaration_of(item: &ConfigurationItem, field: &str) -> AccessDeclaration {
    use ConfigurationItem as Item;
    let name = if key_of(field).is_some() { field.rsplit('.').next() } else { field.split('[').next() };
    let name = name.unwrap_or(field).trim_end_matches(ENTRIES);
    let of_setting = match item {
        Item::Parameter(parameter, _) => AccessDeclaration::of_parameter(parameter),
        Item::Integration(_) => AccessDeclaration::of_integration_setting(name),
        Item::Account(_) | Item::Group(_) => StoredSetting::access_of(name),
        Item::Route(..) | Item::Expectation(_) | Item::Lane(_) => None,
    };
    of_setting.or_else(|| AccessDeclaration::of_row_field(name)).unwrap_or(NO_ACCESS_EFFECT)
}

pub(super) fn field_in_words(field: &str) -> String {
    match (key_of(field), field.rsplit('.').next()) {
        (Some(key), Some(setting)) => format!("{setting} of the SSH key {key}"),
        _ if matches!(field, "password" | "secret" | "value") => format!("its {field}"),
        _ if is_secret(field) => "the key of a webhook".to_owned(),
        _ if matches!(field, SSH_AUTHORITIES | "origins") => "its value".to_owned(),
        _ => field.trim_end_matches(ENTRIES).to_owned(),
    }
}

fn entries(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// A parameter's value is a text, even if it is a number or a switch.
fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn number_of(value: &Value) -> u64 {
    text_of(value).parse().unwrap_or(0)
}

/// The record may hold only the digest of the word.
fn level_of(levels: &[&str], value: &Value) -> usize {
    let text = text_of(value);
    levels.iter().position(|word| text == *word || text == short_digest(json!(word).to_string())).unwrap_or(0)
}

fn words_of(value: &Value) -> BTreeSet<&str> {
    value.as_str().unwrap_or_default().split([',', ' ']).filter(|word| !word.is_empty()).collect()
}

fn has_more(one: &Value, other: &Value, unset: &Value) -> bool {
    let [one, other] = [one, other].map(|value| entries(if value.is_null() { unset } else { value }));
    one.iter().any(|entry| !other.contains(entry))
}

/// The address with IPv4 mapped into IPv6, and the number of bits that are fixed.
fn network_of(value: &Value) -> Option<(u128, u32)> {
    let text = value.as_str()?;
    let (address, bits) =
        text.split_once('/').map_or((text, None), |(address, bits)| (address, bits.parse::<u32>().ok()));
    Some(match address.parse().ok()? {
        IpAddr::V4(address) => (address.to_ipv6_mapped().to_bits(), bits.unwrap_or(32).saturating_add(96)),
        IpAddr::V6(address) => (address.to_bits(), bits.unwrap_or(128)),
    })
}

/// Values other than networks are only within themselves.
fn is_within(inner: &Value, outer: &Value) -> bool {
    let Some(((one, one_bits), (other, bits))) = network_of(inner).zip(network_of(outer)) else {
        return inner == outer;
    };
    one_bits >= bits && (one ^ other).leading_zeros() >= bits
}

fn rights_of(value: &Value) -> RightsInForce {
    RightsInForce::new(serde_json::from_value(value.clone()).unwrap_or_default())
}

impl Rule {
    pub(super) fn of(item: &ConfigurationItem, field: &str) -> Option<Self> {
        Some(declaration_of(item, field).rule).filter(|rule| *rule != Self::Neutral)
    }

    /// The rule of a field that can be judged without the other fields. Rights on folders cannot.
    pub(super) fn of_single(item: &ConfigurationItem, field: &str) -> Option<Self> {
        Self::of(item, field).filter(|_| !holds_rights(field))
    }

    /// Whether an unset field allows least, unless it inherits a value.
    pub(super) fn is_closed_if_unset(&self) -> bool {
        matches!(self, Self::Levels(_) | Self::Until | Self::Waiver)
    }

    /// Whether `to` allows something that `from` does not.
    pub(super) fn opens(&self, from: &Value, to: &Value) -> bool {
        match self {
            // The entries of these are compared one by one.
            Self::Entries | Self::MailAddresses | Self::Set(_) => false,
            Self::Neutral => false,
            Self::Switch(closed) => text_of(from) == *closed && text_of(to) != *closed,
            Self::Levels(levels) => level_of(levels, to) > level_of(levels, from),
            Self::Maximum => number_of(from) != 0 && !(1..=number_of(from)).contains(&number_of(to)),
            Self::Minimum => number_of(to) < number_of(from),
            Self::Until => number_of(to) > number_of(from),
            Self::AllowedWords => !words_of(to).is_subset(&words_of(from)),
            Self::DeniedWords => !words_of(from).is_subset(&words_of(to)),
            Self::Required => !from.is_null() && to.is_null(),
            Self::Waiver => from.is_null() && !to.is_null(),
            Self::Expiry => to.as_u64().unwrap_or(u64::MAX) > from.as_u64().unwrap_or(u64::MAX),
            Self::Networks => {
                let is_new = |network: &Value| !entries(from).iter().any(|outer| is_within(network, outer));
                !from.is_null() && (to.is_null() || entries(to).iter().any(is_new))
            }
            Self::Protocols => has_more(to, from, &json!(["https", "sftp", "ftps", "as2"])),
            // Without a list, SSH keys need a code only if the login was given a second factor. A list without SFTP lifts that too.
            Self::CodeProtocols if to.is_null() => !from.is_null(),
            Self::CodeProtocols => has_more(from, to, &json!(["sftp"])),
            Self::Rights => rights_of(to).grants_more_than(&rights_of(from)),
            Self::Secret | Self::Trusted => !to.is_null() && from != to,
        }
    }

    /// Whether `wanted` undoes a restriction that was made by hand, from `former` to `current`.
    pub(super) fn is_undone(&self, former: &Value, current: &Value, wanted: &Value, now_ms: u64) -> bool {
        // The file has seen the restriction if it keeps that, brings nothing back, and only adds something new.
        let builds_on_it = match self {
            Self::Networks | Self::Protocols => {
                let is_kept = |entry: &Value| entries(wanted).contains(entry);
                let mut withdrawn = entries(former).iter().filter(|entry| !entries(current).contains(entry));
                let added = || entries(wanted).iter().filter(|entry| !entries(current).contains(entry));
                let is_back = |entry: &Value| added().any(|new| is_within(new, entry) || is_within(entry, new));
                !current.is_null() && entries(current).iter().all(is_kept) && !withdrawn.any(is_back)
            }
            Self::Expiry | Self::Until => current.as_u64() > Some(now_ms) && !wanted.is_null() && wanted != former,
            Self::Trusted => wanted != former,
            Self::AllowedWords => (&words_of(former) - &words_of(current)).is_disjoint(&words_of(wanted)),
            Self::DeniedWords => (&words_of(current) - &words_of(former)).is_subset(&words_of(wanted)),
            _ => false,
        };
        self.opens(current, former) && self.opens(current, wanted) && !builds_on_it
    }

    pub(super) fn in_words(&self, field: &str) -> String {
        let name = field_in_words(field);
        match (self, field) {
            (_, "is_enabled") => "it was disabled".to_owned(),
            (_, "paused") => "it was paused".to_owned(),
            (_, "is_suspended") => "it was suspended after a restore or a correction of the time".to_owned(),
            (_, "steps.scan") => "a scan step was added".to_owned(),
            (Self::Switch(value), _) => format!("{name} was set to {value}"),
            (Self::Required, _) => format!("{name} was set"),
            (Self::Waiver, _) => format!("{name} was switched off"),
            (Self::Expiry | Self::Until, _) => format!("{name} was brought forward"),
            (Self::Networks | Self::Protocols | Self::Rights | Self::Levels(_) | Self::AllowedWords, _) => {
                format!("{name} was narrowed")
            }
            (Self::CodeProtocols, _) => format!("{name} was made stricter"),
            (Self::DeniedWords, _) => format!("{name} was extended"),
            (Self::Secret, _) => format!("{name} was replaced"),
            (Self::Trusted | Self::MailAddresses, _) => format!("{name} was replaced or removed"),
            (Self::Maximum, _) => format!("{name} was limited"),
            (Self::Minimum, _) => format!("{name} was raised"),
            (Self::Entries | Self::Set(_), _) => format!("an entry was removed from {name}"),
            (Self::Neutral, _) => format!("{name} was changed"),
        }
    }
}

impl SetRule {
    pub(super) fn of(item: &ConfigurationItem, field: &str) -> Self {
        if let Rule::Set(rule) = declaration_of(item, field).rule { rule } else { Self::Withdrawn }
    }

    pub(super) fn in_words(item: &ConfigurationItem, field: &str, returning: &[&String]) -> String {
        const NAMES_SHOWN: usize = 3;
        let mut names = returning.iter().take(NAMES_SHOWN).map(|name| name.as_str()).collect::<Vec<_>>().join(", ");
        if returning.len() > NAMES_SHOWN {
            names += &format!(" and {} more", returning.len() - NAMES_SHOWN);
        }
        match field {
            "groups" if matches!(item, ConfigurationItem::Account(_)) => {
                "its access was narrowed through groups".to_owned()
            }
            _ if field.ends_with(ENTRIES) => declaration_of(item, field).rule.in_words(field),
            SSH_KEYS if returning.len() > 1 => format!("the SSH keys {names} were removed"),
            SSH_KEYS => format!("the SSH key {names} was removed"),
            SSH_AUTHORITIES | "authorities_pem" => "a CA was removed".to_owned(),
            "host_keys" => format!("the host key {names} was removed"),
            "site" => format!("its site {names} was removed"),
            "certificates" if returning.is_empty() => "a certificate was pinned".to_owned(),
            "certificates" => "a certificate was removed".to_owned(),
            "public_key" => "the key was replaced".to_owned(),
            "steps.keys" | "pgp_key" => format!("the key {names} was taken out"),
            DESTINATIONS => "a step that passes files on was removed".to_owned(),
            "accounts" | "groups" | "origins" => format!("{names} was removed from {}", field_in_words(field)),
            _ => format!("an entry was removed from {field}"),
        }
    }
}
