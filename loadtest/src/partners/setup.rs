//! Creates the baseline's accounts and routes, and the sites and the schedule for the console's pages.

use anyhow::Result;
use flotilla_api::{IntegrationRequest, Password, RouteChange, Service, StepChange};
use serde_json::json;

use super::{GROUP, PartnersArguments, account};
use crate::clients::share_out;
use crate::testbed::{PASSWORD, Testbed};

pub(super) const SHARED_ROUTE: &str = "numbered";
pub(super) const SHARED_SCHEDULE: &str = "yearly";
const SITES_MAX: u64 = 10_000;

/// Each route puts the partner's number before the name of a file.
pub(super) async fn with_own_routes(testbed: &Testbed, arguments: &PartnersArguments) -> Result<()> {
    let describe = |number: u64| {
        anyhow::Ok((account(number), serde_json::from_value(json!({ "variables": [format!("number={number}")] }))?))
    };
    testbed.add_accounts(arguments.accounts, describe).await?;
    let numbers = arguments.uploader_numbers();
    share_out("routes", numbers.len() as u64, testbed.administrators(), move |client, position| {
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
    share_out("sites", arguments.accounts.min(SITES_MAX), testbed.administrators(), move |client, number| {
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
