//! Findings about invitations that need a person.

use std::collections::BTreeSet;

use flotilla_api::Finding;
use flotilla_model::{AccountName, IntegrationName, NodeId, State, grants, parameter_names};

use super::warning;

const KEYS_NAMED_MAX: usize = 10;

pub(crate) fn invitation_findings(state: &State, node: NodeId) -> Vec<Finding> {
    // A later invitation replaces the one that names a key, so the key's own name counts too.
    let by_name = state.integrations.iter().filter_map(|(key, _)| {
        let account = state.partners.accounts().get(&key.as_str().rsplit_once('-')?.0.parse().ok()?)?;
        let waits =
            grants::is_given_pgp_key(&account.name, key) && state.settings_of(&account.name).pgp_key() != Some(key);
        waits.then_some((&account.name, key))
    });
    let by_grant = state.grants.values().filter_map(|grant| Some((&grant.account, grant.waiting_pgp_key(state)?)));
    let finding = |(account, key): (&AccountName, &IntegrationName)| {
        let detail = format!("the OpenPGP key {key} came from an invitation, but is not the key of {account}");
        let remedy = format!(
            "confirm its fingerprint with the partner, then 'flotilla account set {account} --pgp-key {key}'; or 'flotilla pgp remove {key}'"
        );
        warning(node, "invitations", detail, Some(&remedy))
    };
    let waiting: BTreeSet<_> = by_name.chain(by_grant).collect();
    let mut findings: Vec<_> = waiting.iter().copied().take(KEYS_NAMED_MAX).map(finding).collect();
    let more = waiting.len() - findings.len();
    findings.extend((more > 0).then(|| warning(node, "invitations", format!("{more} more OpenPGP keys wait"), None)));
    let named = state.parameters.effective(parameter_names::MAIL_SERVER, None).filter(|row| !row.value.is_empty());
    if let Some(row) = named.filter(|_| grants::mail_server(state).is_none()) {
        let detail = format!(
            "Mail.server is {}, which is no mail integration, so the cluster sends no mail of its own",
            row.value
        );
        findings.push(warning(
            node,
            "invitations",
            detail,
            Some("see 'flotilla integration list', and correct the parameter"),
        ));
    }
    findings
}
