//! Sites that lead to the same folder. A copy at one of them counts against the others.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::copies::{DeliveryKey, DeliveryRecord};
use super::objection::Objection;
use super::passage::{Passage, Recipient};
use super::portion::Portion;
use super::ruling::Judge;
use super::target_folder::TargetFolder;
use crate::formats::Feature;
use crate::ids::TransferId;
use crate::names::IntegrationName;
use crate::routes::{ActionKind, Step};
use crate::{Integration, State};

/// The settings that choose a receiver besides the address. A server may give each user another root.
const RECEIVER_SETTINGS: [&str; 5] = ["user", "endpoint", "oauth_client_id", "query", "headers"];

/// Where a site's files arrive, as far as its settings show. `apply` compares locations, so no library's version may change them.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SiteLocation {
    address: String,
    settings: String,
}

impl SiteLocation {
    /// One location for each address of the site.
    pub fn all_of(site: &Integration) -> BTreeSet<Self> {
        let all: Value = serde_json::from_str(&site.settings).unwrap_or_default();
        let text_of = |name: &str| match &all["site"][name] {
            Value::Array(items) if items.is_empty() => Value::Null.to_string(),
            value => value.to_string(),
        };
        let settings = RECEIVER_SETTINGS.map(text_of).join(",");
        addresses_of(site).into_iter().map(|address| Self { address, settings: settings.clone() }).collect()
    }

    fn server_and_root(&self) -> (&str, &str) {
        let slash = self.address.match_indices('/').nth(2);
        self.address.split_at(slash.map_or(self.address.len(), |(at, _)| at))
    }
}

fn addresses_of(site: &Integration) -> BTreeSet<String> {
    site.urls.iter().filter_map(|url| normalised(url)).collect()
}

fn normalised(url: &str) -> Option<String> {
    let (scheme, rest) = url.trim().split_once("://")?;
    let (server, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let scheme = scheme.to_ascii_lowercase();
    let default_port = match scheme.as_str() {
        "sftp" => ":22",
        "ftpes" => ":21",
        "ftps" => ":990",
        "smb" => ":445",
        "http" => ":80",
        _ => ":443",
    };
    let server = server.strip_suffix(default_port).unwrap_or(server).to_ascii_lowercase();
    let has_home = matches!(scheme.as_str(), "sftp" | "ftpes" | "ftps");
    let folder = if has_home && path.is_empty() { "/~" } else { path.trim_end_matches('/') };
    Some(format!("{scheme}://{server}{}", percent_decoded(folder)))
}

fn percent_decoded(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let byte = part.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok());
        bytes.push(byte.unwrap_or(b'%'));
        bytes.extend(part.bytes().skip(if byte.is_some() { 2 } else { 0 }));
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

pub(super) fn site_of<'a>(state: &'a State, recipient: &Recipient) -> Option<&'a Integration> {
    let Recipient::Site(name) = recipient else { return None };
    state.integrations.get(&IntegrationName::parse(name).ok()?).filter(|row| row.kind == Integration::SITE)
}

/// The user with which a site logs in, in lower case.
pub(super) fn user_of(state: &State, recipient: &Recipient) -> Option<String> {
    let all: Value = serde_json::from_str(&site_of(state, recipient)?.settings).ok()?;
    all["site"]["user"].as_str().map(str::to_lowercase)
}

/// Most sites differ in their addresses, which spares parsing their settings.
fn share_location(one: &Integration, other: &Integration) -> bool {
    !addresses_of(one).is_disjoint(&addresses_of(other))
        && !SiteLocation::all_of(one).is_disjoint(&SiteLocation::all_of(other))
}

pub(super) fn are_aliases(state: &State, one: &Recipient, other: &Recipient) -> bool {
    one != other
        && site_of(state, one).zip(site_of(state, other)).is_some_and(|(one, other)| share_location(one, other))
}

/// The folders of two sites, for each server at which both have the same user.
pub(super) fn roots_on_one_server(state: &State, one: &Recipient, other: &Recipient) -> Vec<[String; 2]> {
    let Some((one, other)) = site_of(state, one).zip(site_of(state, other)) else { return Vec::new() };
    let others = SiteLocation::all_of(other);
    let mut roots = Vec::new();
    for own in SiteLocation::all_of(one) {
        let (server, root) = own.server_and_root();
        let alike = others.iter().filter(|other| other.settings == own.settings && other.server_and_root().0 == server);
        roots.extend(alike.map(|other| [root.to_owned(), other.server_and_root().1.to_owned()]));
    }
    roots
}

/// The names of the other sites that lead to the folder of this one.
pub fn aliases_of<'a>(state: &'a State, name: &str) -> Vec<&'a str> {
    let site = site_of(state, &Recipient::Site(name.to_owned()));
    let Some(site) = site.filter(|_| state.formats().has(Feature::BalancedDays)) else { return Vec::new() };
    let others = state.integrations.of_kind(Integration::SITE).filter(|(other, _)| other.as_str() != name);
    others.filter(|(_, other)| share_location(site, other)).map(|(other, _)| other.as_str()).collect()
}

impl Passage<'_> {
    /// Whether the run's steps send to different folders below the two sites, as for a copy that the partner archives.
    fn separates(&self, one: &Recipient, other: &Recipient) -> bool {
        self.folders_at(one).is_disjoint(&self.folders_at(other))
    }

    /// Whether the other site has another address on the same server, from which it may reach this step's folder.
    fn overlaps(&self, other: &Recipient, recipient: &Recipient) -> bool {
        other != recipient && self.may_reach(recipient, other, Some(&TargetFolder::any()))
    }

    /// The records of the guarded file and its twins at other sites for the recipient's folder, each with the copies that count.
    fn copies_at_aliases(&self, file: TransferId, recipient: &Recipient) -> Vec<(&DeliveryKey, u32)> {
        let Self { state, run, .. } = *self;
        if self.terms.is_none() || !state.formats().has(Feature::BalancedDays) {
            return Vec::new();
        }
        let mut copies = Vec::new();
        for other in state.gate.twins_of(file).into_iter().chain([file]) {
            let records: Vec<_> = state.gate.records_of(other).collect();
            for at_site in records.chunk_by(|(one, _), (next, _)| one.recipient == next.recipient) {
                let site = &at_site[0].0.recipient;
                let is_alias = are_aliases(state, site, recipient);
                // The records name no folder. A later run that selects the file may bring it to another one on purpose.
                let is_twin_or_resubmitted = other != file || run.file().is_some_and(|own| own.transfer == file);
                if !(is_alias || (is_twin_or_resubmitted && self.overlaps(site, recipient))) {
                    continue;
                }
                let is_intended = other == file && (!is_alias || self.separates(site, recipient));
                let times =
                    |record: &DeliveryRecord| if is_intended { record.times_before(run.id) } else { record.times };
                copies.extend(at_site.iter().map(|(key, record)| (*key, times(record))));
            }
        }
        copies.retain(|(_, times)| *times > 0);
        copies
    }

    /// The guarded file, or the twin, that another site has brought the recipient's folder before the run's file at `position`.
    pub(super) fn copy_at_alias(&self, position: u32, file: TransferId, recipient: &Recipient) -> Option<TransferId> {
        let is_repeated = |key: &&DeliveryKey| {
            if key.file != file {
                return !self.state.gate.are_lookalikes(file, key.file);
            }
            self.keys_at(position, file, recipient)
                .iter()
                .any(|own| Portion::have_overlap([&own.portion, &key.portion]))
        };
        self.copies_at_aliases(file, recipient).into_iter().map(|(key, _)| key).find(is_repeated).map(|key| key.file)
    }

    fn folders_at(&self, site: &Recipient) -> BTreeSet<String> {
        let mut folders = BTreeSet::new();
        // A correction may have given this delivery a step that the run's route lacks.
        for (destination, step) in self.run.route.steps.iter().chain([self.step]).flat_map(Step::destinations) {
            if let Step::Action { kind: ActionKind::Send, settings } = &step
                && Recipient::from(destination.for_partner(self.state, &self.run.account)) == *site
            {
                let settings: Value = serde_json::from_str(settings).unwrap_or_default();
                folders.insert(settings["folder"].as_str().unwrap_or_default().trim_matches('/').to_owned());
            }
        }
        folders
    }
}

impl Judge<'_> {
    /// The objection names the other site, so that a release which has shown that copy covers it.
    pub(super) fn examine_aliases(&mut self, position: u32, file: TransferId, recipient: &Recipient) {
        let passage = self.passage;
        let Passage { state, event, .. } = *passage;
        if passage.terms.is_none() || !state.formats().has(Feature::BalancedDays) {
            return;
        }
        let mut counts: BTreeMap<&Recipient, u32> = BTreeMap::new();
        for (key, times) in passage.copies_at_aliases(file, recipient) {
            *counts.entry(&key.recipient).or_default() += times;
        }
        for other in state.gate.twins_of(file).into_iter().chain([file]) {
            for (key, flight) in state.gate.flights_of_file(other).filter(|(key, _)| key.event != event.id) {
                if let Some(first) = flight.records.first()
                    && (are_aliases(state, &first.recipient, recipient)
                        || (other != file && passage.overlaps(&first.recipient, recipient)))
                {
                    let task = format!("to finish the delivery of {} to the same folder", other.in_words());
                    self.wait_for(key.event, &task);
                }
            }
        }
        for (alias, count) in counts {
            self.add_objection(position, file, Objection::Copies { recipient: alias.clone(), count });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_location_does_not_depend_on_the_spelling_of_its_address() {
        assert_eq!(normalised("sftp://bank.example/in"), normalised("sftp://Bank.example:22/%69n/"));
        assert_eq!(normalised("sftp://bank.example"), normalised("sftp://bank.example/~/"));
        assert_ne!(normalised("sftp://bank.example/in"), normalised("sftp://bank.example/~/in"));
    }
}
