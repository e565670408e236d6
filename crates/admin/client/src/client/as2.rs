//! AS2 partners and identities. The calls for integrations read, change and remove them.

use reqwest::Method;

use super::calls::segment;
use super::{Client, ClientError};
use flotilla_api::{Done, IntegrationCheck, IntegrationRequest, NewAs2Identity, Sheet};

impl Client {
    /// Also creates the account and the identity if the settings name none. Generating a key can take long on a busy node.
    pub async fn add_as2_partner(&self, name: &str, request: &IntegrationRequest) -> Result<Done, ClientError> {
        let path = format!("integrations/{}/operations/addAs2Partner", segment(name));
        self.read(self.request(Method::POST, &path).json(request).timeout(IntegrationCheck::DEADLINE)).await
    }

    pub async fn generate_as2_identity(&self, name: &str, request: &NewAs2Identity) -> Result<Done, ClientError> {
        let path = format!("integrations/{}/operations/generateAs2Identity", segment(name));
        self.read(self.request(Method::POST, &path).json(request).timeout(IntegrationCheck::DEADLINE)).await
    }

    pub async fn as2_sheet(&self, partner: &str) -> Result<Sheet, ClientError> {
        self.get(&format!("integrations/{}/as2Sheet", segment(partner))).await
    }
}
