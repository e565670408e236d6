//! `flotilla account add --like`

use anyhow::Result;
use flotilla_api::{AccountChange, PartnerSetUp, SetUpRequest};
use flotilla_client::Client;
use serde_json::{Value, json};

use super::added::Added;
use super::call;
use crate::output::{Format, answer, remark};

/// Whether the copy is limited to keys, directly or through a group.
async fn is_keys_only(client: &Client, set_up: &PartnerSetUp) -> Result<bool> {
    let mut is_keys_only = set_up.account.get("is_keys_only") == Some(&json!(true));
    for group in set_up.account.get("groups").and_then(Value::as_array).into_iter().flatten() {
        is_keys_only |= call(client.group(group.as_str().unwrap_or_default()).await)?.is_keys_only;
    }
    Ok(is_keys_only)
}

/// Adds a copy of `original` in one change. The settings in `change` replace the copied ones.
pub(super) async fn add(
    client: &Client,
    [name, original]: [&str; 2],
    change: AccountChange,
    invite: Option<String>,
    format: Format,
) -> Result<()> {
    let mut set_up = call(client.copy_of_partner(original).await)?;
    let password = change.password.clone();
    let has_hash = change.password_hash.is_some();
    if let Value::Object(given) = json!(change) {
        set_up.account.extend(given);
    }
    let mut added = Added::new(name);
    if let Some(address) = &invite {
        set_up.account.extend([("contact".to_owned(), json!(address)), ("invite".to_owned(), json!(false))]);
    } else if !has_hash && !is_keys_only(client, &set_up).await? {
        let (made, password) = Added::with_password(name, password)?;
        set_up.account.insert("password".to_owned(), json!(password));
        added = made;
    }
    std::mem::take(&mut set_up.remarks).iter().for_each(|text| remark(text));
    let request =
        SetUpRequest { set_up, invite: invite.map(|_| name.to_owned()).into_iter().collect(), dry_run: false };
    let report = added.show_if_held("account", format, call(client.set_up_partner(name, &request).await))?;
    report.warnings.iter().for_each(|warning| remark(&format!("warning: {warning}")));
    answer(format, &added, |added| added.text("account"))
}
