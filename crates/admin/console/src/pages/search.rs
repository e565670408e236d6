//! Global search for files, partners, transfers, events, settings and pages.

use actix_web::web;
use askama::Template;
use flotilla_api::{AccountView, RecordGap, TransferQuery, TransferView};
use serde::Deserialize;

use super::parameters::LabelledSetting;
use crate::error::ApiError;
use crate::listing::{Found, Part};
use crate::menu::all_tabs;
use crate::resources::account_search::{self, PartnerFilter};
use crate::resources::{events, parameters, transfers};
use crate::{Answer, Frame, Section, Tone, Visitor, filters, page};

const ROWS_SHOWN: usize = 10;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/search").get(show));
}

#[derive(Deserialize)]
struct Query {
    #[serde(default)]
    q: String,
}

#[derive(Template)]
#[template(path = "search.html")]
struct SearchPage {
    frame: Frame,
    text: String,
    files: Found<TransferView>,
    has_more_files: bool,
    gaps: Vec<RecordGap>,
    accounts: Found<AccountView>,
    /// The id and description of a matching event.
    event: Option<(u64, String)>,
    settings: Vec<LabelledSetting>,
    /// The path and name of each matching page.
    pages: Vec<(String, String)>,
}

impl SearchPage {
    fn is_empty(&self) -> bool {
        self.files.total + self.accounts.total + self.settings.len() + self.pages.len() == 0 && self.event.is_none()
    }
}

/// Alternative names for pages: terms from other file-transfer servers, and common synonyms.
const OTHER_NAMES: &[(&str, &str, &str)] = &[
    ("Server control, Transaction Manager, start, stop", "/console/control", "Processing"),
    ("Synchronisation, sync, repair, verify", "/console/cluster/sync", "Synchronisation"),
    ("Zones, data centres, disaster recovery", "/console/cluster/zones", "Zones"),
    ("Add server, join, join token", "/console/cluster/add", "Add node"),
    ("Cluster management, mesh, primary, secondary, servers", "/console/cluster", "Nodes"),
    ("Server configuration, parameters, settings, options", "/console/parameters", "Configuration"),
    ("encryption at rest, data keys", "/console/secret#encryption", "Encryption of stored data"),
    ("taeh, shared secret, cluster secret", "/console/secret", "Cluster secret"),
    ("Dead letters, failures, resubmit, retry", "/console/attention", "Needs attention"),
    ("Resend, send again, retention", "/console/archive", "Archive"),
    ("Transfer log, file tracking, monitor", "/console/files", "Transfer log"),
    ("Users, accounts, virtual users", "/console/accounts", "Partners"),
    ("Who is connected, online, sessions, disconnect", "/console/connections", "Connections"),
    ("Backups, back up, restore, dump", "/console/backup", "Backup"),
    ("SFTP fingerprints, hostkeys, host-keys, known_hosts, server keys", "/console/host-keys", "SSH host keys"),
    ("Branding, logo, URL", "/console/settings/company", "Company and public address"),
    ("Mail server, SMTP, email, e-mail, relay, alerts", "/console/settings/mail", "Mail"),
    ("Shared folders", "/console/groups", "Groups of partners"),
    ("LDAP, directory, single sign-on, Edge, scanner, ICAP, mail", "/console/integrations", "Integrations"),
    ("Transfer sites, SFTP, FTPS, WebDAV, S3, Azure, SMB, APIs, host keys", "/console/sites", "Sites"),
    ("GPG", "/console/keys", "OpenPGP keys"),
    ("Trading partners, EDI, MDN, AS2 certificates", "/console/as2", "AS2"),
    ("CSR, certificate requests, signing request", "/console/certificates/requests", "Certificate requests"),
    ("Password, second factor, TOTP, two-factor", "/console/password", "Your login"),
    ("API tokens, client certificates, sessions", "/console/administrators", "Administrators"),
    ("Doctor, checks, health, ports, DNS", "/console/doctor", "Diagnostics"),
];

async fn show(visitor: Visitor, query: web::Query<Query>) -> Answer {
    let text = query.into_inner().q.trim().to_owned();
    let mut frame = visitor.frame("Search", Section::Own);
    frame.search.clone_from(&text);
    if text.is_empty() {
        let files = Found { items: Vec::new(), total: 0 };
        let accounts = Found { items: Vec::new(), total: 0 };
        let event = None;
        let settings = Vec::new();
        let pages = Vec::new();
        return Ok(page(&SearchPage {
            frame,
            text,
            files,
            has_more_files: false,
            gaps: Vec::new(),
            accounts,
            event,
            settings,
            pages,
        }));
    }
    let part = Part::first(ROWS_SHOWN);
    let wanted = TransferQuery { contains: Some(text.clone()), ..TransferQuery::default() };
    let (files, _) = transfers::search(&visitor.admin, visitor.read_of()?, wanted, part.clone()).await?;
    Ok(page(&SearchPage {
        accounts: account_search::search(
            &visitor.admin,
            &visitor.read_of()?,
            &PartnerFilter { text: text.clone(), ..PartnerFilter::default() },
            &part,
        )
        .map(|row| row.account),
        event: event(&visitor, &text).await?,
        settings: if frame.is_delegate { Vec::new() } else { settings(&visitor, &text).await? },
        pages: if frame.is_delegate { Vec::new() } else { offered_pages(&visitor, &frame, &text) },
        files: files.found,
        has_more_files: files.has_more,
        gaps: files.gaps,
        frame,
        text,
    }))
}

async fn event(visitor: &Visitor, text: &str) -> Result<Option<(u64, String)>, ApiError> {
    let Ok(id) = text.parse::<u64>() else { return Ok(None) };
    if let Some(ended) = events::ended(&visitor.admin, &visitor.read_of()?, id) {
        return Ok(Some((id, format!("{} of {}, {}", ended.kind, ended.account, ended.end))));
    }
    let found = events::show(visitor.admin.clone(), visitor.read_of()?, web::Path::from(id)).await;
    Ok(found.ok().map(|event| {
        (id, format!("{} of {}, {}", event.kind, event.account, flotilla_api::wording::event_state(&event.state)))
    }))
}

/// Whether `text` contains every word of `wanted`, in any order.
fn fits(text: &str, wanted: &str) -> bool {
    let text = text.to_lowercase();
    wanted.to_lowercase().split_whitespace().all(|word| text.contains(word))
}

async fn settings(visitor: &Visitor, text: &str) -> Result<Vec<LabelledSetting>, ApiError> {
    let rows = parameters::list(visitor.admin.clone(), visitor.read()?).await.into_inner().items;
    Ok(rows.into_iter().filter_map(LabelledSetting::of).filter(|row| row.fits(text)).take(ROWS_SHOWN).collect())
}

/// The pages that the visitor may open, including those of groups, integrations and schedules.
fn offered_pages(visitor: &Visitor, frame: &Frame, text: &str) -> Vec<(String, String)> {
    let is_offered = |address: &str| {
        let entry = all_tabs().find(|entry| entry.1 == address);
        entry.is_none_or(|entry| frame.offers(entry)) && (frame.may_administer || address != "/console/cluster/add")
    };
    let fixed = pages(text).into_iter().filter(|(address, _)| is_offered(address));
    let state = visitor.admin.view().state;
    let named = |what: &str, path: &str, name: &str| {
        fits(name, text).then(|| (format!("/console/{path}/{name}"), format!("{what} {name}")))
    };
    let groups = state.partners.groups().iter().filter_map(|(name, _)| named("Group", "groups", name.as_str()));
    let integrations =
        state.integrations.iter().filter_map(|(name, _)| named("Integration", "integrations", name.as_str()));
    let schedules = state.routes.kind_routes().iter().filter_map(|((account, kind), _)| {
        let name = kind.schedule_name().filter(|name| fits(name, text))?;
        Some((format!("/console/routes/edit?account={account}&kind={kind}"), format!("Schedule {name} of {account}")))
    });
    let others = groups.take(ROWS_SHOWN).chain(integrations.take(ROWS_SHOWN)).chain(schedules.take(ROWS_SHOWN));
    fixed.map(|(address, name)| (address.to_owned(), name.to_owned())).chain(others).collect()
}

fn pages(text: &str) -> Vec<(&'static str, &'static str)> {
    let entries = all_tabs().map(|entry| (entry.2, entry.1, entry.2));
    let named = OTHER_NAMES.iter().copied().chain(entries);
    let mut found: Vec<(&str, &str)> = Vec::new();
    for (names, address, name) in named {
        if fits(&format!("{names} {name}"), text) && !found.iter().any(|(known, _)| *known == address) {
            found.push((address, name));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::pages;

    #[test]
    fn pages_are_found_by_their_alternative_names() {
        assert_eq!(pages("server control"), [("/console/control", "Processing")]);
        assert_eq!(pages("audit"), [("/console/audit", "Audit log")]);
        assert!(pages("nowhere").is_empty());
    }
}
