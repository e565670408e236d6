//! The texts of audit rows up to release 0.9: the whole subject in a few words, cut at 1,024 bytes. They are part of the state, so a node
//! writes them when it replays an old log.

use jiff::Timestamp;
use serde_json::Value;

use crate::audit::AuditRecord;
use crate::change::{brief, certificate_fingerprints, of_node};
use crate::command::Command;
use crate::files::SharedFolder;
use crate::integrations::Integration;
use crate::names::{AccountName, GroupName, IntegrationName, KindPattern};
use crate::partners::{FolderRights, SshAccessChange, SshKey, StoredSetting, in_words};
use crate::protocol::Protocol;
use crate::routes::{SharedRouteChange, Step};
use crate::state::State;
use crate::text::shortened;
use crate::trust::AcmeSettings;
use crate::{
    ChangeAcmeCertificate, ChangeSharedRoutes, ChangeSshAccess, CreateApiToken, ParameterChange, ParameterChanges,
    PutAccount, PutAdministrator, PutExpectation, PutIntegration, PutKindRoute, PutPartnerGroup, RemoveAccount,
    RemoveAdministrator, RemoveExpectation, RemoveIntegration, RemovePartnerGroup, RevokeApiToken,
    SetAdministratorEnabled, SetParameters,
};

pub(crate) fn cut_audit_row(row: AuditRecord) -> AuditRecord {
    AuditRecord {
        subject: shortened(row.subject),
        before: row.before.map(shortened),
        after: row.after.map(shortened),
        ..row
    }
}

/// The state of a command's subject. One match.
pub(crate) fn audit_text(state: &State, command: &Command) -> Option<String> {
    use Command as C;
    match command {
        C::Parameters(SetParameters { changes: ParameterChanges::Import(changes), .. }) => {
            let value = |change: &ParameterChange| {
                let row = state.parameters.get(&(change.name.clone(), change.node))?;
                Some(format!("{}={}", of_node(&change.name, change.node), row.value))
            };
            Some(changes.iter().filter_map(value).collect::<Vec<_>>().join(", "))
        }
        C::Integrations(PutIntegration { name, .. } | RemoveIntegration { name, .. }) => {
            let row = state.integrations.get(name)?;
            Some(format!("{} {}: {}", row.kind, row.urls.join(" "), integration_settings(row)))
        }
        C::Trust(ChangeAcmeCertificate { alias, .. }) => {
            let AcmeSettings { directory_url, names, contacts, .. } =
                &state.trust.acme_certificates().get(alias)?.settings;
            Some(format!("{} from {directory_url}, contact {}", names.join(", "), contacts.join(", ")))
        }
        C::Administrators(
            PutAdministrator { name, .. } | RemoveAdministrator { name } | SetAdministratorEnabled { name, .. },
        ) => administrator(state, name),
        C::Administrators(CreateApiToken(CreateApiToken { name, .. }) | RevokeApiToken { name }) => {
            state.administrators.api_token(name).map(|token| format!("{:?} of {}", token.role, token.owner))
        }
        C::Partners(PutAccount(PutAccount { name, .. }) | RemoveAccount { name }) => {
            let row = state.partners.accounts().get(name)?;
            let limits = limits([row.quota_bytes, row.quota_files], row.version, &row.settings);
            Some(format!("{}, {limits}", if row.enabled { "enabled" } else { "disabled" }))
        }
        C::Partners(PutPartnerGroup(PutPartnerGroup { name, .. }) | RemovePartnerGroup { name, .. }) => state
            .partners
            .groups()
            .get(name)
            .map(|row| limits([row.quota_bytes, row.quota_files], row.version, &row.settings)),
        C::Routes(ChangeSharedRoutes {
            change: SharedRouteChange::Put { kind, .. } | SharedRouteChange::Remove { kind, .. },
            ..
        }) => {
            let row = state.routes.shared_routes().get(kind)?;
            let groups: Vec<_> = row.groups.keys().map(GroupName::as_str).collect();
            let accounts: Vec<_> = row.accounts.keys().map(AccountName::as_str).collect();
            let version = row.route.version;
            let steps = steps(&row.route.steps);
            Some(format!(
                "version {version}, groups [{}]: {steps}; accounts [{}]",
                groups.join(" "),
                accounts.join(" ")
            ))
        }
        C::Expectations(PutExpectation { key, .. } | RemoveExpectation { key, .. }) => {
            state.expectations.get(key).map(crate::Expectation::json)
        }
        C::Routes(PutKindRoute { account, kind, .. }) if *kind != KindPattern::of_files() => {
            state.routes.kind_routes().get(&(account.clone(), kind.clone())).map(|route| steps(&route.steps))
        }
        C::Routes(PutKindRoute { account, .. }) => {
            state.routes.file_routes().get(account).map(|route| steps(&route.steps))
        }
        C::Partners(ChangeSshAccess {
            account,
            change: SshAccessChange::PutKey(SshKey { fingerprint, .. }) | SshAccessChange::RemoveKey { fingerprint },
            ..
        }) => {
            let key = state.partners.ssh_keys().get(&(account.clone(), fingerprint.clone()))?;
            let networks = if key.networks.is_empty() { "everywhere".to_owned() } else { key.networks.join(" ") };
            let expiry = key.expires_ms.map_or_else(String::new, |expires_ms| format!(", expires at {expires_ms}"));
            Some(format!("{:?} from {networks}{expiry}", key.label))
        }
        _ => brief(state, command),
    }
}

fn steps(steps: &[Step]) -> String {
    let words = steps.iter().map(|step| match step {
        Step::Action { settings, .. } | Step::When { settings, .. } => settings,
        other => other.kind(),
    });
    words.collect::<Vec<_>>().join(", ")
}

fn limits(quotas: [Option<u64>; 2], version: u64, settings: &[StoredSetting]) -> String {
    let [bytes, files] = quotas.map(|limit| limit.map_or_else(|| "-".to_owned(), |limit| limit.to_string()));
    let settings: String = settings.iter().flat_map(|setting| [", ".to_owned(), setting_in_words(setting)]).collect();
    format!("quota {bytes} bytes, {files} files, version {version}{settings}")
}

fn setting_in_words(setting: &StoredSetting) -> String {
    use StoredSetting as S;
    let protocols = |all: &[Protocol]| all.iter().map(|protocol| protocol.name()).collect::<Vec<_>>().join(" ");
    let name = |name: &Option<IntegrationName>| name.as_ref().map(ToString::to_string).unwrap_or_default();
    let rule = |FolderRights { folder, rights }: &FolderRights| format!("/{folder}: {}", in_words(rights));
    let share = |SharedFolder { name, owner, folder, rights }: &SharedFolder| {
        format!("/{name} is /{folder} of {owner}: {}", in_words(rights))
    };
    match setting {
        S::Contact(text) => format!("contact {text:?}"),
        S::Notes(text) => format!("notes {text:?}"),
        S::ExpiresMs(at_ms) => {
            let time = at_ms.and_then(|at| Timestamp::from_millisecond(i64::try_from(at).ok()?).ok());
            format!("expires {}", time.unwrap_or_default())
        }
        S::Networks(all) => format!("from {}", all.join(" ")),
        S::Protocols(all) => format!("by {}", protocols(all)),
        S::Rights(all) => all.iter().map(rule).collect::<Vec<_>>().join(", "),
        S::Groups(all) => format!("in {}", all.iter().map(GroupName::as_str).collect::<Vec<_>>().join(" ")),
        S::SharedFolders(all) => all.iter().map(share).collect::<Vec<_>>().join(", "),
        S::SessionsMax(most) => format!("{} sessions", most.unwrap_or(0)),
        S::BytesPerSecond(most) => format!("{} bytes/s", most.unwrap_or(0)),
        S::CodeProtocols(all) => format!("code for {}", protocols(all)),
        S::HoldUntilScanned(scanner) => format!("held until scanned by {}", name(scanner)),
        S::KeysOnly(_) => "keys only".to_owned(),
        S::Site(site) => format!("site {}", name(site)),
        S::PgpKey(key) => format!("key {}", name(key)),
        S::Variables(all) => format!("variables {all:?}"),
        // Later settings cannot be stored in the formats of release 0.9.
        _ => String::new(),
    }
}

fn administrator(state: &State, name: &AccountName) -> Option<String> {
    let row = state.administrators.get(name)?;
    let tokens = state.administrators.api_tokens().values().filter(|token| token.owner == *name).count();
    let tokens = if tokens > 0 { format!(", {tokens} API tokens") } else { String::new() };
    let accounts = state.administrators.delegations().get(name).map(|row| {
        let names: Vec<&str> = row.accounts.iter().map(AccountName::as_str).collect();
        format!(" of {}", names.join(", "))
    });
    let accounts = accounts.unwrap_or_default();
    let disabled = if row.enabled { "" } else { ", disabled" };
    Some(format!("{:?}{accounts}, version {}{disabled}{tokens}", row.role, row.version))
}

/// Only the certificates of AS2 are replaced with their fingerprints.
fn integration_settings(row: &Integration) -> String {
    let field = match row.kind.as_str() {
        Integration::AS2_PARTNER => "certificates",
        Integration::AS2_IDENTITY => "certificate",
        _ => return row.settings.clone(),
    };
    let Ok(mut settings) = serde_json::from_str::<Value>(&row.settings) else { return row.settings.clone() };
    if let Some(Value::String(pem)) = settings.get_mut(row.kind.as_str()).and_then(|own| own.get_mut(field)) {
        *pem = certificate_fingerprints(pem).join(" ");
    }
    settings.to_string()
}
