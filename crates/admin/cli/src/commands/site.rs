//! `flotilla site`. Sites are integrations; these commands are those of `integration`, limited to that kind.

use anyhow::Result;
use clap::Subcommand;
use flotilla_api::IntegrationView;
use flotilla_model::Integration;

use super::added::Saving;
use super::integration::{IntegrationNoun, IntegrationTarget, IntegrationTestArguments, SitePauseArguments};
use super::service::{self, ChangeArguments, ServiceSettingArguments};
use super::settings;
use crate::cli::ConnectionArguments;
use crate::list::ListArguments;
use crate::output::{Format, Table};

#[derive(Debug, Subcommand)]
pub(crate) enum SiteCommand {
    /// Show all sites, and whether the responding node can reach them.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one site with its settings.
    Show(IntegrationTarget),
    /// Add a partner's server, a bucket, or a folder on the nodes.
    #[command(mut_arg("removed_parts", |option| option.hide(true)))]
    Add(Box<ServiceSettingArguments>),
    /// Change settings, addresses or secrets of a site, and keep the rest.
    #[command(alias = "change")]
    Set(Box<ChangeArguments>),
    /// Test the login from every node to every server of a site.
    Test(IntegrationTestArguments),
    /// Make files wait instead of contacting a site. Transfers in progress continue.
    Pause(SitePauseArguments),
    /// End the pause of a site, and send its waiting files in their order.
    Resume(IntegrationTarget),
    /// Remove a site that nothing uses.
    Remove(IntegrationTarget),
    /// Show the settings that a site can have.
    Settings,
}

pub(super) async fn run(command: SiteCommand, format: Format) -> Result<()> {
    let noun = IntegrationNoun::Site;
    match command {
        SiteCommand::List { connection, list } => list.print(format, noun.rows(&connection).await?, table_of),
        SiteCommand::Show(site) => noun.show(&site, format).await,
        SiteCommand::Add(arguments) => service::save(noun, Integration::SITE, *arguments, Saving::Add, format).await,
        SiteCommand::Set(arguments) => service::change(noun, *arguments, format).await,
        SiteCommand::Test(arguments) => noun.test_or_probe(arguments, format).await,
        SiteCommand::Pause(arguments) => noun.pause(arguments, format).await,
        SiteCommand::Resume(site) => noun.resume(&site, format).await,
        SiteCommand::Remove(site) => noun.remove(&site, format).await,
        SiteCommand::Settings => settings::explain(&[Integration::SITE], Some(Integration::SITE), format),
    }
}

fn table_of(rows: &[IntegrationView]) -> Table {
    let line = |row: &IntegrationView| [row.name.clone(), row.urls.join(" "), row.state().to_owned()];
    Table::new(["site", "servers", "state"], rows.iter().map(line))
}
