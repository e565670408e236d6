//! Creates the baseline's accounts and routes, and the sites and the schedule for the console's pages.

use anyhow::Result;
use flotilla_api::{AccountChange, IntegrationRequest, Password, RouteChange, Service, StepChange};
use flotilla_client::Client;
use flotilla_credentials::{Limits, Passwords};
use serde_json::json;

use super::{GROUP, PartnersArguments, account};
use crate::growth::share_out;
use crate::testbed::{PASSWORD, Testbed};

/// Each change needs a commit. Concurrent clients let several changes share one.
const CLIENTS: usize = 32;
pub(super) const SHARED_ROUTE: &str = "numbered";
pub(super) const SHARED_SCHEDULE: &str = "yearly";

pub(super) fn administrators(testbed: &Testbed) -> Vec<Result<Client>> {
    (0..CLIENTS).map(|index| testbed.administrator(index)).collect()
}

/// The password is hashed only once for all accounts.
async fn add_accounts(testbed: &Testbed, count: u64) -> Result<()> {
    let hash = Passwords::new(Limits::default())?.hash(PASSWORD).await?;
    share_out("accounts", count, administrators(testbed), move |client, number| {
        let change = json!({ "password_hash": hash, "variables": [format!("number={number}")] });
        async move {
            let change: AccountChange = serde_json::from_value(change)?;
            client.put_account(&account(number), &change, None).await?;
            Ok(())
        }
    })
    .await
}

/// Each route puts the partner's number before the name of a file.
pub(super) async fn with_own_routes(testbed: &Testbed, arguments: &PartnersArguments) -> Result<()> {
    add_accounts(testbed, arguments.accounts).await?;
    let numbers = arguments.uploader_numbers();
    share_out("routes", numbers.len() as u64, administrators(testbed), move |client, position| {
        let number = numbers[position as usize];
        async move {
            let step = StepChange::from_pairs("rename", &[("name".to_owned(), format!("{number}-{{name}}"))])?;
            let route = RouteChange { steps: vec![step], ..RouteChange::default() };
            client.put_route(&account(number), None, &route, None).await?;
            Ok(())
        }
    })
    .await
}

/// Fills the pages of sites and schedules. No route uses the sites, and the schedule's next run is months away.
pub(super) async fn add_sites_and_schedule(testbed: &Testbed, arguments: &PartnersArguments) -> Result<()> {
    let url = format!("sftp://{}", testbed.node(0).sftp_address());
    share_out("sites", arguments.accounts, administrators(testbed), move |client, number| {
        let urls = vec![url.clone()];
        async move {
            let service = Some(Service::from_pairs("site", &[("user".to_owned(), account(number))])?);
            let password = Some(Password::new(PASSWORD.to_owned()));
            let site = IntegrationRequest { urls, service, password, ..IntegrationRequest::default() };
            client.put_integration(&format!("site-of-{}", account(number)), &site).await?;
            Ok(())
        }
    })
    .await?;
    let month = jiff::Timestamp::now().to_zoned(jiff::tz::TimeZone::UTC).month();
    let cron = format!("0 6 1 {} *", (month + 5) % 12 + 1);
    let set = [
        "schedule",
        "set",
        "--shared",
        SHARED_SCHEDULE,
        "--group",
        GROUP,
        "--cron",
        &cron,
        "--step",
        "select folder=in",
    ];
    testbed.cluster.command(0, &set).await?;
    Ok(())
}
