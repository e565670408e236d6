//! Finds people whom no deactivation at their sign-on provider would reach, providers that fail, and SAML certificates that end.

use flotilla_api::{Finding, from_ms};
use flotilla_config::SignOnSettings;
use flotilla_model::reviews::sign_on_days;
use flotilla_model::{IntegrationName, NodeId, Password, State};
use flotilla_oidc::{IdentityProvider, KIND, SignOns, name_id_warning, settings_of};
use flotilla_scim::Provisioner;

use super::{fine, warning};

const CHECK: &str = "sign-on";
const NAMES_MAX: usize = 10;
const WARN_BEFORE_MS: u64 = 30 * 86_400_000;

pub(crate) fn provider_findings(state: &State, sign_ons: &SignOns, node: NodeId, now_ms: u64) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (name, settings) in state.integrations.of_kind(KIND).filter_map(|(name, row)| Some((name, settings_of(row)?))) {
        let provider = Provisioner::new(name, &settings);
        let before = findings.len();
        let mut warn = |what: &str, people: Vec<String>, remedy| {
            if !people.is_empty() {
                findings.push(warning(node, CHECK, format!("{name}: {}", listing(what, &people)), Some(remedy)));
            }
        };
        if sign_ons.has_scim(state, name) {
            warn(
                "SCIM has not sent these mapped groups",
                provider.missing_groups(state),
                "send them, or correct the mappings",
            );
            warn(
                "SCIM has not sent these people, so it cannot disable them",
                provider.uncovered(state),
                "assign them at the provider, or disable them here",
            );
            warn(
                "access differs from what SCIM has sent",
                provider.unaligned(state),
                "remove the cause; the primary's log has the details",
            );
            warn(
                "these nested groups give their members no access",
                provider.nested_groups(state),
                "assign and map them too",
            );
        } else if sign_on_days(state).is_none() {
            let of_provider = state.partners.accounts().values().filter(|row| {
                row.enabled
                    && row
                        .password
                        .directory_person()
                        .is_some_and(|person| person.directory == *name && !person.is_gone)
            });
            let with_keys = of_provider
                .filter(|row| state.partners.ssh_keys_of(&row.name).next().is_some())
                .map(|row| row.name.to_string());
            warn(
                "these people would keep their SSH keys if they left",
                with_keys.collect(),
                "let the provider report leavers by SCIM, or set Access.signOnDays",
            );
        }
        findings.extend(identity_findings(state, &provider, sign_ons.has_scim(state, name), node));
        findings.extend(certificate_finding(sign_ons, name, &settings, node, now_ms));
        if let Some(text) = name_id_warning(state, &settings) {
            let remedy = format!("repeat 'flotilla integration set-sign-on {name}' with --id-claim");
            findings.push(warning(node, CHECK, format!("{name}: {text}"), Some(&remedy)));
        }
        findings.extend(failure_finding(sign_ons, name, node));
        if findings.len() == before && sign_ons.has_scim(state, name) {
            findings.push(fine(node, CHECK, format!("{name}: SCIM covers all its accounts and administrators")));
        }
    }
    findings.extend(leavers_tokens(state, sign_ons, node));
    let orphans = orphans(state);
    if !orphans.is_empty() {
        let detail = listing(
            "these people keep their keys and tokens, although their provider or directory was removed",
            &orphans,
        );
        findings.push(warning(node, CHECK, detail, Some("disable or remove them")));
    }
    findings
}

/// The people whom the cluster cannot tell from a namesake.
fn identity_findings(state: &State, provider: &Provisioner<'_>, has_scim: bool, node: NodeId) -> Option<Finding> {
    let (what, people, remedy) = if has_scim {
        (
            match sign_on_days(state) {
                Some(_) => "these leavers were activated again, and their SSH keys work only after their next sign-on",
                None => "these leavers were activated again, perhaps for a namesake, and have their SSH keys back",
            },
            provider.unconfirmed_returns(state),
            "let them log in with a browser, or deactivate them at the provider",
        )
    } else {
        (
            "the ids of these people are names, so a later namesake would get their files and roles",
            provider.with_reusable_ids(state),
            "give a SAML provider an --id-claim and let them log in, or set up SCIM; disable each leaver here",
        )
    };
    let detail = format!("{}: {}", provider.source.name, listing(what, &people));
    (!people.is_empty()).then(|| warning(node, CHECK, detail, Some(remedy)))
}

/// A provider whose port is open can still be unusable, as when its metadata has an unknown signer.
fn failure_finding(sign_ons: &SignOns, name: &IntegrationName, node: NodeId) -> Option<Finding> {
    let failure = sign_ons.health().remove(name)?.failure?;
    let remedy = format!("remove the cause, and run 'flotilla integration test {name}'");
    Some(warning(node, CHECK, format!("{name}: logins may fail: {failure}"), Some(&remedy)))
}

fn certificate_finding(
    sign_ons: &SignOns,
    name: &IntegrationName,
    settings: &SignOnSettings,
    node: NodeId,
    now_ms: u64,
) -> Option<Finding> {
    let (metadata, remedy) = match &settings.metadata {
        Some(stored) => (IdentityProvider::parse(stored).ok()?, "store the provider's new metadata"),
        None => (sign_ons.saml_metadata(name)?, "replace the certificate at the provider"),
    };
    let until_ms = metadata.certified_until_ms;
    let ends_soon = settings.metadata.is_some() && until_ms < now_ms + WARN_BEFORE_MS;
    let ending =
        ends_soon.then(|| format!("its stored metadata or the last certificate in it ends at {}", from_ms(until_ms)));
    let detail = metadata.date_warning(now_ms).or(ending)?;
    Some(warning(node, CHECK, format!("{name}: {detail}"), Some(remedy)))
}

fn leavers_tokens(state: &State, sign_ons: &SignOns, node: NodeId) -> Vec<Finding> {
    let findings = state.integrations.of_kind(KIND).filter_map(|(name, row)| {
        let leaver = row.scim_leaver(state).filter(|_| sign_ons.has_scim(state, name))?;
        let detail =
            format!("{name}: the SCIM token is from the former administrator {leaver}, so it can only withdraw access");
        Some(warning(node, CHECK, detail, Some("set a new token here and at the provider")))
    });
    findings.collect()
}

fn listing(what: &str, people: &[String]) -> String {
    format!("{what} ({} in all): {}", people.len(), people[..people.len().min(NAMES_MAX)].join(", "))
}

/// The enabled administrators and accounts whose provider or directory is not among the integrations.
fn orphans(state: &State) -> Vec<String> {
    let is_orphan = |password: &Password| {
        password
            .directory_person()
            .is_some_and(|person| !person.is_gone && !state.integrations.contains(&person.directory))
    };
    let accounts = state.partners.accounts().values().filter(|row| row.enabled && is_orphan(&row.password));
    let administrators = state.administrators.values().filter(|row| row.enabled && is_orphan(&row.password));
    administrators
        .map(|row| format!("administrator {}", row.name))
        .chain(accounts.map(|row| row.name.to_string()))
        .collect()
}
