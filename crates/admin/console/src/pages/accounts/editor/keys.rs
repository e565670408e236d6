//! *Their keys and server*: the values that routes use for this partner. A new key or site is added in the same change.

use actix_web::web;
use flotilla_api::{IntegrationView, Service};
use flotilla_model::{Integration, IntegrationName};
use serde_json::json;

use super::draft::{FormTexts, Keys, PartnerDraft, free_name, put, text_of, texts_of};
use super::flows::Flow;
use super::parts::{RowLine, SetUpBlock, SetUpRow, Widget};
use crate::form::filled;
use crate::resources::integrations;

/// The settings of a new site, each with its field, its control and its label.
const SITE_FIELDS: [(&str, &str, Widget, &str); 5] = [
    ("urls", "site.url", Widget::Text, "Or the address of a new site"),
    ("user", "site.user", Widget::Text, "Our user there"),
    ("password", "site.password", Widget::Secret, "Our password there"),
    ("private_key", "site.private_key", Widget::Lines, "Or our private SSH key"),
    ("host_keys", "site.host_keys", Widget::Lines, "Their host key, for SFTP"),
];

pub(super) fn show(draft: &PartnerDraft, texts: &mut FormTexts) {
    for key in ["site", "pgp_key"] {
        texts.set(key, text_of(&draft.base.account, key));
    }
    texts.set("variables", &texts_of(&draft.base.account, "variables").join("\n"));
}

fn new_name(draft: &PartnerDraft, ending: &str) -> String {
    let exists = |name: &str| IntegrationName::parse(name).is_ok_and(|name| draft.state.integrations.contains(&name));
    free_name(&format!("{:.40}-{ending}", draft.name()), exists)
}

fn lines(text: &str) -> Vec<String> {
    text.lines().filter_map(filled).collect()
}

pub(super) fn read(draft: &mut PartnerDraft) {
    for key in ["site", "pgp_key", "variables"] {
        if let Some(text) = draft.changed(key) {
            put(&mut draft.wanted.account, key, if key == "variables" { json!(lines(&text)) } else { json!(text) });
        }
        draft.note_origin(format!("account.{key}"), key);
    }
    if let Some(text) = filled(draft.typed.get("key.text")) {
        let name = new_name(draft, "key");
        draft.note_origin(format!("public_keys.{name}"), "key.text");
        put(&mut draft.wanted.account, "pgp_key", json!(name));
        draft.wanted.public_keys.insert(name, Keys::from_iter([("public_key".to_owned(), json!(text))]));
    }
    if SITE_FIELDS.iter().all(|(_, field, ..)| !draft.typed.has(field)) {
        return;
    }
    let name = new_name(draft, "site");
    let mut keys = Keys::new();
    for (key, field, ..) in SITE_FIELDS {
        let text = draft.typed.get(field);
        let value = match key {
            "urls" if text.is_empty() || text.contains(":/") => json!(lines(text)),
            "urls" => json!([format!("sftp://{text}")]),
            "host_keys" => json!(lines(text)),
            _ => json!(text),
        };
        put(&mut keys, key, value);
        draft.note_origin(format!("sites.{name}.{key}"), field);
    }
    draft.note_origin(format!("sites.{name}"), "site.url");
    put(&mut draft.wanted.account, "site", json!(name));
    draft.wanted.sites.insert(name, keys);
}

async fn saved_view(draft: &PartnerDraft, name: &str) -> Option<IntegrationView> {
    let shown =
        integrations::show(draft.visitor.admin.clone(), draft.visitor.read().ok()?, web::Path::from(name.to_owned()));
    Some(shown.await.ok()?.document)
}

/// The lines for a setting that names nothing.
fn unset(flows: &[Flow], placeholder: &str) -> RowLine {
    match flows.iter().find(|flow| flow.uses(placeholder)) {
        Some(flow) => RowLine::warning(format!("None, but the {} needs it.", flow.title())),
        None => RowLine::muted("None. No route needs it."),
    }
}

async fn key_row(draft: &PartnerDraft, flows: &[Flow]) -> SetUpRow {
    let mut row = SetUpRow::new("key", "OpenPGP key", "");
    let name = text_of(&draft.wanted.account, "pgp_key");
    row.lines = match saved_view(draft, name).await {
        _ if name.is_empty() => vec![unset(flows, "{partner.key}")],
        Some(view) => {
            let line = RowLine::plain(name).linked(format!("/console/keys/{name}"), "Open it");
            [line]
                .into_iter()
                .chain(view.detail.map(RowLine::muted))
                .chain(view.failure.map(RowLine::warning))
                .collect()
        }
        None => vec![RowLine::plain(if draft.wanted.public_keys.is_empty() {
            name.to_owned()
        } else {
            format!("{name}, new")
        })],
    };
    let grants =
        draft.saved.iter().filter(|_| draft.may_route()).flat_map(|account| draft.state.grants.of_account(account));
    for given in
        grants.filter_map(|(_, grant)| grant.waiting_pgp_key(&draft.state)).filter(|given| given.as_str() != name)
    {
        let line = RowLine::warning(format!(
            "The partner has given the key {given}. Confirm its fingerprint, and choose it here."
        ));
        row.lines.push(line.linked(format!("/console/keys/{given}"), "Open it"));
    }
    if draft.may_route() {
        row.inputs.push(draft.name_list(
            "pgp_key",
            "A saved key",
            &[("", "none")],
            &draft.integrations(Integration::PGP_KEY),
        ));
        let help = "Paste the block that begins with BEGIN PGP PUBLIC KEY.";
        row.inputs.push(draft.input(Widget::Lines, "key.text", "Or a new public key").help(help));
    }
    row
}

async fn site_row(draft: &PartnerDraft, flows: &[Flow]) -> SetUpRow {
    const UNTRUSTED: &str = "Its host key is not trusted yet.";
    let mut row = SetUpRow::new("site", "Site", "their server");
    let name = text_of(&draft.wanted.account, "site");
    let is_sftp = |urls: &str| urls.starts_with("sftp:");
    match (saved_view(draft, name).await, draft.wanted.sites.get(name)) {
        _ if name.is_empty() => row.lines.push(unset(flows, "{partner.site}")),
        (Some(view), _) => {
            let urls = view.urls.join(" ");
            row.lines
                .push(RowLine::plain(format!("{name}, {urls}")).linked(format!("/console/sites/{name}"), "Test it"));
            let is_untrusted =
                is_sftp(&urls) && matches!(&view.service, Some(Service::Site(site)) if site.host_keys.is_empty());
            row.lines.extend(view.failure.or_else(|| is_untrusted.then(|| UNTRUSTED.to_owned())).map(RowLine::warning));
        }
        (None, Some(keys)) => {
            let urls = texts_of(keys, "urls").join(" ");
            row.lines.push(RowLine::plain(format!("{name}, {urls}, new")));
            let is_untrusted = is_sftp(&urls) && !keys.contains_key("host_keys");
            row.lines.push(if is_untrusted {
                RowLine::warning(UNTRUSTED)
            } else {
                RowLine::muted("Test it after saving.")
            });
        }
        (None, None) => row.lines.push(RowLine::plain(name)),
    }
    if draft.may_route() {
        row.inputs.push(draft.name_list(
            "site",
            "A saved site",
            &[("", "none")],
            &draft.integrations(Integration::SITE),
        ));
        for (key, field, widget, label) in SITE_FIELDS {
            row.inputs.push(draft.input(widget, field, label).help(match key {
                "urls" => "Such as sftp://files.example.org/in. The site's own page has more settings.",
                "host_keys" => "The fingerprint that the partner gave you: SHA256:…",
                _ => "",
            }));
        }
    }
    row
}

pub(super) async fn block(draft: &PartnerDraft, flows: &[Flow]) -> SetUpBlock {
    let mut variables = SetUpRow::new("variables", "Variables", "for routes");
    let values: Vec<String> =
        texts_of(&draft.wanted.account, "variables").iter().map(|pair| pair.replacen('=', ": ", 1)).collect();
    variables.lines.push(if values.is_empty() { RowLine::muted("None.") } else { RowLine::plain(values.join(", ")) });
    if draft.may_route() {
        let help = "One on each line, such as number=4711. Steps use it as {partner.number}.";
        variables.inputs.push(draft.input(Widget::Lines, "variables", "Variables").help(help));
    }
    let rows = vec![key_row(draft, flows).await, site_row(draft, flows).await, variables];
    let warned =
        |row: &SetUpRow| row.lines.iter().find_map(|line| Some(format!("{}: {}", row.title, line.warning.as_ref()?)));
    SetUpBlock {
        id: "keys",
        title: "Their keys and server",
        lack: rows.iter().find_map(warned),
        rows,
        ..SetUpBlock::default()
    }
}
