//! Lists in form fields, and a form that changes only the settings of an account. Pages of the previous release submit that form.

use flotilla_api::AccountChange;
use serde::Deserialize;

use super::tabs::find;
use super::{SentSettings, keep_time_of_expiry, of_name};
use crate::error::ApiError;
use crate::form::Checks;
use crate::resources::accounts;
use crate::server::{Body, Precondition};
use crate::{Answer, Form, see_other};

/// Parses a list of names or addresses. Only a blank field yields an empty list.
pub(super) fn read_words(field: &str, text: &str) -> Result<Vec<String>, ApiError> {
    let words = words(text);
    if words.is_empty() && !text.trim().is_empty() {
        return Err(
            ApiError::invalid(field, format!("{text:?} contains no entries")).remedy("fill it in, or leave it blank")
        );
    }
    Ok(words)
}

/// Splits a field into names or addresses.
pub(in crate::pages) fn words(text: &str) -> Vec<String> {
    text.split([' ', ',', ';', '\n', '\r']).filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

#[derive(Deserialize)]
pub(super) struct Change {
    version: u64,
    #[serde(flatten)]
    settings: SentSettings,
}

pub(super) async fn change(Form { visitor, fields }: Form<Change>, name: actix_web::web::Path<String>) -> Answer {
    let mut checks = Checks::default();
    let mut change: AccountChange = fields.settings.read(&mut checks)?;
    checks.end()?;
    if matches!(change.expires_at, Some(Some(_))) {
        keep_time_of_expiry(&mut change.expires_at, find(&visitor, &name).await?.expires_at);
    }
    let path = of_name(&name, "", "account-saved");
    let expected = Precondition(Some(fields.version));
    accounts::change(visitor.admin.clone(), visitor.administer_of()?, name, expected, Body(change)).await?;
    Ok(see_other(&path))
}
