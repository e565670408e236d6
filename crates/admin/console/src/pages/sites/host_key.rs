//! *Trust this key*: the host keys that a test has refused, and the form that trusts one of them.
//!
//! The form carries the fingerprint that the page showed. The server is not asked again, because it could then present another key.

use actix_web::web;
use flotilla_api::{IntegrationCheck, IntegrationRequest, IntegrationView, Service};
use flotilla_model::Integration;
use serde::Deserialize;

use super::find;
use crate::error::ApiError;
use crate::pages::integrations::store;
use crate::resources::site_checks::presented_host_keys;
use crate::{Answer, Form, see_other};

pub(super) struct UntrustedKeys {
    pub(super) keys: Vec<PresentedKey>,
    /// The host keys that the site has so far. If there are any, the server's key has changed.
    pub(super) trusted: Vec<String>,
    /// Whether one address showed different keys to different nodes.
    pub(super) nodes_disagree: bool,
    /// Whether another address or node may still need the keys in `trusted`.
    pub(super) needs_earlier: bool,
}

pub(super) struct PresentedKey {
    pub(super) server: String,
    pub(super) fingerprint: String,
    /// The numbers of the nodes that saw the key.
    pub(super) nodes: Vec<String>,
}

impl UntrustedKeys {
    /// Removes the checks that failed for their host key, and lists each key once.
    pub(super) fn take(view: &IntegrationView, checks: &mut Vec<IntegrationCheck>) -> Self {
        let mut keys = Vec::<PresentedKey>::new();
        let mut nodes_disagree = false;
        for check in checks.iter().filter(|check| !check.succeeded) {
            let presented = presented_host_keys(&check.detail);
            let differs = |other: &IntegrationCheck| {
                let theirs = presented_host_keys(&other.detail);
                other.server == check.server && (other.succeeded || (!theirs.is_empty() && theirs != presented))
            };
            nodes_disagree |= !presented.is_empty() && checks.iter().any(differs);
            for fingerprint in presented {
                let server = check.server.clone();
                let node = check.node.to_string();
                match keys.iter_mut().find(|key| key.server == server && key.fingerprint == fingerprint) {
                    Some(key) => key.nodes.push(node),
                    None => keys.push(PresentedKey { server, fingerprint, nodes: vec![node] }),
                }
            }
        }
        checks.retain(|check| check.succeeded || presented_host_keys(&check.detail).is_empty());
        let trusted = if let Some(Service::Site(site)) = &view.service { site.host_keys.clone() } else { Vec::new() };
        Self { keys, trusted, nodes_disagree, needs_earlier: view.urls.len() > 1 || nodes_disagree }
    }
}

#[derive(Deserialize)]
pub(super) struct Trust {
    /// The version of the site that the page showed.
    version: u64,
    fingerprint: String,
    #[serde(default)]
    is_confirmed: bool,
    #[serde(default)]
    replaces: bool,
}

pub(super) async fn trust(Form { visitor, fields }: Form<Trust>, name: web::Path<String>) -> Answer {
    visitor.administer()?;
    let mut request = IntegrationRequest::from(find(&visitor, Integration::SITE, &name).await?);
    let Some(Service::Site(site)) = &mut request.service else {
        return Err(ApiError::internal("the settings of the site cannot be read").into());
    };
    if !fields.fingerprint.starts_with("SHA256:") {
        return Err(ApiError::invalid("fingerprint", "a fingerprint begins with SHA256:").into());
    }
    if !site.host_keys.is_empty() && !fields.is_confirmed {
        let error = ApiError::invalid("is_confirmed", "the site already trusts another key");
        return Err(error.remedy("ask the partner to confirm the new fingerprint, and tick the box").into());
    }
    site.host_keys.retain(|key| !fields.replaces && *key != fields.fingerprint);
    site.host_keys.push(fields.fingerprint);
    store(&visitor, &name, fields.version, request).await?;
    Ok(see_other(&format!("/console/sites/{name}?done=host-key-trusted")))
}

#[cfg(test)]
mod tests {
    use flotilla_model::NodeId;

    use super::*;

    fn refused(node: u64, letter: &str) -> IntegrationCheck {
        let detail = format!(
            "the host key of bank is not trusted: the server presents SHA256:{}A (if the partner confirms it, add it to `host_keys`)",
            letter.repeat(42)
        );
        IntegrationCheck { node: NodeId(node), server: "sftp://bank".into(), succeeded: false, detail, took_ms: 1 }
    }

    #[test]
    fn a_key_is_listed_once_and_differences_between_nodes_are_noticed() {
        let view = IntegrationView::default();
        let down = IntegrationCheck { detail: "no route to host".into(), ..refused(3, "a") };
        let mut checks = vec![refused(1, "a"), refused(2, "a"), down.clone()];
        let found = UntrustedKeys::take(&view, &mut checks);
        assert_eq!((found.keys.len(), found.nodes_disagree, checks), (1, false, vec![down]));
        assert_eq!(found.keys[0].nodes, ["1", "2"]);
        let found = UntrustedKeys::take(&view, &mut vec![refused(1, "a"), refused(2, "b")]);
        assert_eq!((found.keys.len(), found.nodes_disagree, found.needs_earlier), (2, true, true));
    }
}
