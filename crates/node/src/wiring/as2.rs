//! The gateway's access to the AS2 partners.

use std::sync::Arc;

use flotilla_as2::{As2Name, Certificate, Document, Headers};
use flotilla_clock::now_ms;
use flotilla_file_space::{BoxError, Problem, codes};
use flotilla_gateway::{As2Link, As2Relationship};
use flotilla_integrations::{As2Partner, As2ReceiptError, ServiceError, Services};
use flotilla_model::IntegrationName;
use futures::future::BoxFuture;
use tokio::task::spawn_blocking;

pub(crate) struct As2Partners(pub(crate) Arc<Services>);

fn relationship_with(partner: Arc<As2Partner>) -> As2Relationship {
    let now_ms = now_ms();
    let keys = partner.keys(now_ms);
    let outdated = partner.certificates.iter().filter(|one| !keys.partner.contains(one));
    let outdated_serials = outdated.map(Certificate::serial).collect();
    As2Relationship {
        name: partner.name.clone(),
        account: partner.account.clone(),
        folder: partner.settings.folder.clone().unwrap_or_default(),
        replaces_files: partner.settings.replace_files,
        keys,
        outdated_serials,
        policy: partner.policy.clone(),
        identity: partner.signing_identity(now_ms).cloned(),
        scheme: partner.signature_scheme,
        allows_receipt_url: Box::new(move |url| partner.allows_receipt_url(url)),
    }
}

impl As2Link for As2Partners {
    fn relationship<'a>(
        &'a self,
        theirs: &'a As2Name,
        ours: Option<&'a As2Name>,
    ) -> BoxFuture<'a, Result<Option<As2Relationship>, BoxError>> {
        Box::pin(async move {
            let services = Arc::clone(&self.0);
            let theirs = theirs.clone();
            let ours = ours.cloned();
            // After a change of the settings, keys and certificates are parsed again.
            let found = spawn_blocking(move || services.as2_partner_by_names(&theirs, ours.as_ref())).await;
            match found? {
                Ok(partner) => Ok(Some(relationship_with(partner))),
                Err(ServiceError::Missing { .. }) => Ok(None),
                Err(error @ ServiceError::Unusable { .. }) => Err(error.into()),
            }
        })
    }

    fn accept_receipt<'a>(
        &'a self,
        partner: &'a IntegrationName,
        headers: Headers,
        body: Vec<u8>,
    ) -> BoxFuture<'a, Result<(), Problem>> {
        Box::pin(async move {
            let accepted = Arc::clone(&self.0).accept_as2_receipt(partner, Document { headers, body }).await;
            accepted.map_err(|error| match error {
                As2ReceiptError::Invalid(reason) => Problem::new(&codes::AS2_REFUSED, reason),
                As2ReceiptError::Unavailable(reason) => Problem::new(&codes::AS2_BUSY, reason).retryable(),
            })
        })
    }
}
