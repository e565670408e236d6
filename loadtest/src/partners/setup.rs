//! Creates the baseline's accounts and routes, and the sites and the schedule for the console's pages.

use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;
use flotilla_api::{IntegrationRequest, Password, RouteChange, Service, SitePauseRequest, StepChange};
use flotilla_local_cluster::wait_until;
use serde_json::json;

use super::{GROUP, PartnersArguments, account};
use crate::clients::share_out;
use crate::events::Queue;
use crate::partner::Partner;
use crate::testbed::{PASSWORD, PLAIN_ACCOUNT, Testbed};

pub(super) const SHARED_ROUTE: &str = "numbered";
pub(super) const SHARED_SCHEDULE: &str = "yearly";
/// One below the cluster's limit, because the review of a new partner adds a site.
const SITES_MAX: u64 = 9999;
const PAUSED_MAX: u64 = 2000;
/// More than one page of causes.
const FAILING_MAX: u64 = 60;
const PATIENCE: Duration = Duration::from_secs(120);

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
    let month = jiff::Timestamp::now().to_zoned_datetime(jiff::tz::TimeZone::UTC).month();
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

/// Fills the warnings and *Needs attention* with paused sites and failed files.
pub(super) async fn cause_problems(testbed: &Testbed, arguments: &PartnersArguments) -> Result<()> {
    let paused = arguments.accounts.min(PAUSED_MAX);
    share_out("pauses", paused, testbed.administrators(), |client, number| async move {
        let request = SitePauseRequest { reason: "the firewall is being replaced".to_owned() };
        client.pause_site(&format!("site-of-{}", account(number)), &request).await?;
        Ok(())
    })
    .await?;
    let administrator = testbed.administrator(0)?;
    let connections = Partner::many(testbed, 1, PLAIN_ACCOUNT).into_iter().collect::<Result<Vec<_>>>()?;
    let step = StepChange::from_pairs("fail", &[("reason".to_owned(), "the format is wrong".to_owned())])?;
    let route = RouteChange { steps: vec![step], ..RouteChange::default() };
    let failing = arguments.accounts.min(FAILING_MAX);
    for number in 0..failing {
        administrator.put_route(&account(number), None, &route, None).await?;
        connections[0].with_account(account(number)).put("in/wrong.txt", Bytes::from_static(b"wrong")).await?;
    }
    let queue = Queue::of(testbed)?;
    wait_until("the files have failed", PATIENCE, async || {
        Ok((queue.statistics().await?.queue.dead >= failing).then_some(()))
    })
    .await
}
