//! Connects partners' logins to the clients for the sites that know their passwords.

use std::sync::Arc;

use flotilla_file_space::{OldServerFault, OldServers};
use flotilla_integrations::{OldLoginError, Services};
use flotilla_model::IntegrationName;
use futures::future::BoxFuture;

pub(crate) struct OldServerSites(pub(crate) Arc<Services>);

fn fault(error: OldLoginError) -> OldServerFault {
    match error {
        OldLoginError::NotAsked(why) => OldServerFault::NotAsked(why),
        OldLoginError::Refused(why) => OldServerFault::Refused(why),
        OldLoginError::Unclear(why) => OldServerFault::Unclear(why),
    }
}

impl OldServers for OldServerSites {
    fn check<'a>(&'a self, site: &'a IntegrationName) -> BoxFuture<'a, Result<(), OldServerFault>> {
        Box::pin(async move { self.0.check_old_server(site).await.map_err(fault) })
    }

    fn log_in<'a>(
        &'a self,
        site: &'a IntegrationName,
        name: &'a str,
        password: &'a str,
    ) -> BoxFuture<'a, Result<(), OldServerFault>> {
        Box::pin(async move { self.0.log_in_at_old_server(site, name, password).await.map_err(fault) })
    }
}
