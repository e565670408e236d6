//! The changes of a request as its approver reads them.

use flotilla_api::sentences::ChangeWords;
use flotilla_api::{ChangeView, HeldChangeView, HeldValueView, Service};
use flotilla_model::{Difference, FieldChange, FieldChangeKind, Integration, visible};
use flotilla_openpgp::PublicKey;

/// Blocks, because it parses OpenPGP keys and certificates.
pub(super) fn change_view(Difference { operation, subject, change, integrations }: Difference) -> HeldChangeView {
    let [old, new] = integrations.each_ref().map(|row| row.as_ref().and_then(keys_in_words));
    let keys = FieldChange { field: "fingerprint".to_owned(), kind: FieldChangeKind::Value, step: None, old, new };
    let keys = (keys.old != keys.new).then_some(keys);
    let mut read = change.clone();
    read.fields.splice(..0, keys);
    let values = read.fields.iter().map(value_view).collect();
    let ChangeWords { heading, sentences } = ChangeView::from(read).in_words();
    HeldChangeView { operation, subject: visible(&subject), heading, sentences, values, change: Some(change.into()) }
}

fn value_view(change: &FieldChange) -> HeldValueView {
    let remark = if change.kind == FieldChangeKind::Entries { " (only the entries that differ)" } else { "" };
    // Programs know these placeholders from earlier releases.
    let side = |text: &Option<String>, placeholder: &str| match text.as_deref()? {
        "(secret)" | "(new secret)" if change.kind == FieldChangeKind::Secret => Some(placeholder.to_owned()),
        text => Some(visible(text)),
    };
    HeldValueView {
        name: visible(&change.field) + remark,
        before: side(&change.old, "(hidden)"),
        after: side(&change.new, "(hidden, set by the requester)"),
    }
}

/// Adds the owner's name to the fingerprint of each key. The state machine cannot read it.
fn keys_in_words(row: &Integration) -> Option<String> {
    match Service::of(row)? {
        Service::PgpKey(settings) => {
            let key = PublicKey::parse(settings.public_key.as_bytes()).ok()?;
            Some(format!("{} of {}", key.fingerprint(), key.user()))
        }
        service => {
            let certificates = flotilla_integrations::as2_certificates_of(&service);
            let words: Vec<_> = certificates.iter().map(|certificate| certificate.in_words()).collect();
            (!words.is_empty()).then(|| words.join("; "))
        }
    }
}
