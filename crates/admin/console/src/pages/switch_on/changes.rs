//! Meets a need through the same operation as its own page, so roles, four eyes and the audit log apply unchanged.

use std::collections::BTreeMap;

use actix_web::web;
use flotilla_api::{AdministratorChange, BulkParameterChange};
use flotilla_model::parameter_names;
use serde_json::{Value, json};

use super::needs::{Need, OUTBOX, account_named};
use crate::Visitor;
use crate::error::ApiError;
use crate::form::{ONLY_NEW, filled, invalid, name_taken};
use crate::pages::parameters::mail;
use crate::resources::{accounts, administrators, settings_form};
use crate::server::{Body, Precondition};

pub(super) const COMPANY: &str = "PartnerPage.company";

pub(super) struct AcceptedOffer {
    pub(super) visitor: Visitor,
    pub(super) fields: BTreeMap<String, String>,
}

/// A change that waits for approval does not stop the others. The page of the first request becomes the answer.
fn done_or_filed(result: Result<(), ApiError>) -> Result<(), ApiError> {
    match result {
        Err(error) if error.approval.is_some() => Ok(()),
        other => other,
    }
}

impl AcceptedOffer {
    pub(super) fn value(&self, field: &str) -> Option<String> {
        filled(self.fields.get(field)?)
    }

    fn required(&self, field: &str) -> Result<String, ApiError> {
        self.value(field).ok_or_else(|| ApiError::invalid(field, "fill in this field"))
    }

    pub(super) async fn meet(&self, needs: &[Need]) -> Result<(), ApiError> {
        done_or_filed(self.save_settings(needs).await)?;
        for need in needs {
            done_or_filed(self.change_account_or_right(*need).await)?;
        }
        Ok(())
    }

    async fn change_account_or_right(&self, need: Need) -> Result<(), ApiError> {
        match need {
            Need::PublicAddress | Need::MailServer | Need::Operators | Need::Links => Ok(()),
            Need::Scanner => {
                self.change_account(json!({ "hold_until_scanned": self.required("hold_until_scanned")? })).await
            }
            Need::ArchiveDays => {
                let days = self.required("archive_days")?.parse::<u32>().ok().filter(|days| *days > 0);
                let days = days.ok_or_else(|| ApiError::invalid("archive_days", "give a whole number above 0"))?;
                self.change_account(json!({ "archive_days": days })).await
            }
            Need::Outbox => {
                let settings = json!({ "is_logins_only": true, "links": "staff" });
                self.put_account(OUTBOX.to_owned(), ONLY_NEW, settings).await.map_err(name_taken)
            }
            Need::AccountLinks => self.change_account(json!({ "links": "staff" })).await,
            Need::FileRight => self.grant_file_right().await,
        }
    }

    /// The cluster's settings are one change, so a mistake saves none of them, and a request for approval has them all.
    async fn save_settings(&self, needs: &[Need]) -> Result<(), ApiError> {
        let is_new_server = needs.contains(&Need::MailServer) && self.value("mail_server").is_none();
        let server = is_new_server.then(|| mail::edit_of(&self.fields)).transpose()?.flatten();
        let mut changes = Vec::new();
        for need in needs {
            let (name, value) = match need {
                Need::PublicAddress => (parameter_names::PUBLIC_URL, self.required("public_address")?),
                Need::MailServer if is_new_server => (parameter_names::MAIL_SERVER, self.required("name")?),
                Need::MailServer => (parameter_names::MAIL_SERVER, self.required("mail_server")?),
                Need::Operators => (parameter_names::MAIL_OPERATORS, self.required("operators")?),
                Need::Links => (parameter_names::LINKS_ENABLED, "true".to_owned()),
                Need::Scanner | Need::ArchiveDays | Need::Outbox | Need::AccountLinks | Need::FileRight => continue,
            };
            let name = name.to_owned();
            changes.push(BulkParameterChange { name, node: None, value: Some(value), expected_version: None });
        }
        if let Some(company) = self.value("company").filter(|_| needs.contains(&Need::PublicAddress)) {
            let name = COMPANY.to_owned();
            changes.push(BulkParameterChange { name, node: None, value: Some(company), expected_version: None });
        }
        if changes.is_empty() {
            return Ok(());
        }
        let result = settings_form::save(&self.visitor.admin, self.visitor.administer()?, server, changes).await;
        result.map(drop).map_err(|error| match error.field.as_deref() {
            Some(parameter_names::PUBLIC_URL) => error.at("public_address"),
            Some(COMPANY) => error.at("company"),
            Some(parameter_names::MAIL_OPERATORS) => error.at("operators"),
            _ => error,
        })
    }

    async fn change_account(&self, settings: Value) -> Result<(), ApiError> {
        let name = account_named(&self.visitor.admin.view().state, &self.required("account")?);
        let name = name.ok_or_else(|| ApiError::invalid("account", "there is no such partner"))?;
        self.put_account(name.to_string(), Precondition(None), settings).await
    }

    async fn put_account(&self, name: String, expected: Precondition, settings: Value) -> Result<(), ApiError> {
        let guard = self.visitor.administer_of()?;
        let change = serde_json::from_value(settings).map_err(|error| invalid(&error))?;
        accounts::change(self.visitor.admin.clone(), guard, web::Path::from(name), expected, Body(change))
            .await
            .map(drop)
    }

    async fn grant_file_right(&self) -> Result<(), ApiError> {
        let guard = self.visitor.anybody()?;
        let name = web::Path::from(self.visitor.caller.name.clone());
        let change = Body(AdministratorChange { handles_files: Some(true), ..AdministratorChange::default() });
        administrators::change(self.visitor.admin.clone(), guard, name, Precondition(None), change).await.map(drop)
    }
}
