//! Requests for the keys of an Edge, which do not exist until the request is approved.

use serde_json::{Map, Value};

use crate::PutIntegration;
use crate::command::Command;
use crate::integrations::Integration;
use crate::legacy;
use crate::sealed::Sealed;
use crate::state::State;

/// If the command gives an Edge new keys, returns it without them. The Edge changes when the keys are agreed, so that has to wait for
/// the approval, and the request must recognise a repetition with other keys.
pub(super) fn without_edge_keys(state: &State, command: &Command) -> Option<Command> {
    let Command::Integrations(PutIntegration { name, integration, expected_version, now_ms }) = command else {
        return None;
    };
    let old = state.integrations.get(name);
    let has_new_keys = integration.kind == Integration::EDGE && old.is_none_or(|old| old.secret != integration.secret);
    if !has_new_keys || !legacy::compares_keyholders(state) {
        return None;
    }
    let fields = |row: &Integration| serde_json::from_str::<Map<String, Value>>(&row.settings).unwrap_or_default();
    let mut settings = fields(integration);
    settings.remove("renewed_at_ms");
    // An Edge that is taken over announces its next fingerprint only then.
    if let Some(stored) = old.filter(|old| old.urls == integration.urls).map(fields) {
        settings.extend(stored.into_iter().filter(|(field, _)| field == "fingerprint" || field == "renewed_at_ms"));
    }
    let secret = Some(Sealed(Vec::new()));
    let settings = Value::Object(settings).to_string();
    let integration = Integration { secret, settings, ..integration.clone() };
    Some(Command::Integrations(PutIntegration {
        name: name.clone(),
        integration,
        expected_version: *expected_version,
        now_ms: *now_ms,
    }))
}

/// Whether the command only stands for the new keys of an Edge. It can be requested, but never applied.
pub(crate) fn is_without_edge_keys(command: &Command) -> bool {
    let Command::Integrations(PutIntegration { integration, .. }) = command else { return false };
    integration.kind == Integration::EDGE && integration.secret.as_ref().is_some_and(|secret| secret.0.is_empty())
}
