//! The configuration as one file.

use std::time::Duration;

use flotilla_api::{ConfigurationExport, ConfigurationReport, ConfigurationRequest};
use reqwest::Method;

use super::{Client, ClientError};

/// Long enough to hash the passwords of thousands of accounts.
const PATIENCE: Duration = Duration::from_secs(900);

impl Client {
    pub async fn export_configuration(&self) -> Result<ConfigurationExport, ClientError> {
        self.read(self.request(Method::GET, "configurations/file").timeout(self.patience.max(PATIENCE))).await
    }

    /// Makes all changes of the file or none.
    pub async fn apply_configuration(&self, body: &ConfigurationRequest) -> Result<ConfigurationReport, ClientError> {
        let request = self.request(Method::POST, "configurations/file/operations/apply");
        self.read(request.json(body).timeout(self.patience.max(PATIENCE))).await
    }
}
