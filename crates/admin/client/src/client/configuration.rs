//! The configuration as one file.

use std::time::Duration;

use flotilla_api::{
    ConfigurationExport, ConfigurationReport, ConfigurationRequest, ExportQuery, PartnerSetUp, SetUpRequest,
};
use reqwest::Method;

use super::calls::segment;
use super::{Client, ClientError};

/// Long enough to hash the passwords of thousands of accounts.
const PATIENCE: Duration = Duration::from_secs(900);

/// A node ends a rehearsal before this time.
const REHEARSAL_PATIENCE: std::time::Duration = std::time::Duration::from_secs(300);

impl Client {
    pub async fn rehearse_request(&self, id: u64) -> Result<flotilla_api::RehearsalReport, ClientError> {
        let request = self.request(Method::GET, &format!("approvals/{id}/rehearsal"));
        self.read(request.timeout(self.patience.max(REHEARSAL_PATIENCE))).await
    }

    /// The set-up for a new partner like this one.
    pub async fn copy_of_partner(&self, name: &str) -> Result<PartnerSetUp, ClientError> {
        self.get(&format!("accounts/{}/setUp?copy=true", segment(name))).await
    }

    /// Creates or changes a partner with all its parts, or nothing.
    pub async fn set_up_partner(&self, name: &str, body: &SetUpRequest) -> Result<ConfigurationReport, ClientError> {
        self.send(Method::POST, &format!("accounts/{}/operations/setUp", segment(name)), body, None).await
    }

    /// For tests: the whole export.
    pub async fn export_configuration(&self) -> Result<ConfigurationExport, ClientError> {
        self.export_configuration_with(&ExportQuery::default()).await
    }

    pub async fn export_configuration_with(&self, query: &ExportQuery) -> Result<ConfigurationExport, ClientError> {
        let request = self.request(Method::GET, "configurations/file").query(query);
        self.read(request.timeout(self.patience.max(PATIENCE))).await
    }

    /// Makes all changes of the file or none.
    pub async fn apply_configuration(&self, body: &ConfigurationRequest) -> Result<ConfigurationReport, ClientError> {
        let request = self.request(Method::POST, "configurations/file/operations/apply");
        let patience = if body.rehearse_s.is_some() { PATIENCE + REHEARSAL_PATIENCE } else { PATIENCE };
        let answer = self.read(request.json(body).timeout(self.patience.max(patience))).await;
        answer.map_err(|error| error.of_trial_if(body.dry_run))
    }
}
