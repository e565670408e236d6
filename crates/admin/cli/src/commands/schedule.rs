//! `flotilla schedule`

use anyhow::{Context, Result, ensure};
use clap::{ArgGroup, Args, Subcommand};
use flotilla_api::wording::event_state;
use flotilla_api::{
    Deletions, DryRunRequest, RouteChange, RouteVersionsQuery, ScheduleView, SharedRouteRequest, StepChange,
};
use flotilla_client::Client;
use flotilla_model::KindPattern;

use super::added::Saving;
use super::owner::{OWNED_NAME_IDS, OwnedName};
use super::route::arguments::StepArguments;
use super::route::shared::{self, PartnerArguments};
use super::route::versions::{self, NamesRoute, VersionCommand};
use super::{call, route};
use crate::cli::{ConnectionArguments, units};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, or_dash, remark};

#[derive(Debug, Subcommand)]
pub(crate) enum ScheduleCommand {
    /// Show the schedules with their next and last runs.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[arg(long)]
        account: Option<String>,
        /// Show each shared schedule once, with its steps and partners.
        #[arg(long)]
        shared: bool,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show the steps of a schedule, and the results of its last run.
    Show(AnySchedule),
    /// Add a schedule with its times and steps. A schedule can send, fetch, archive or delete files.
    Add(Box<ScheduleArguments>),
    /// Replace the times and all steps of a schedule, or create it.
    Set(Box<ScheduleArguments>),
    /// Show the files that a run would select now, and what it would do with them.
    Preview {
        #[command(flatten)]
        schedule: ScheduleName,
        /// With --step: use these steps instead of the stored ones.
        #[command(flatten)]
        steps: StepArguments,
    },
    /// Start an extra run now.
    Run(ScheduleName),
    /// Suspend the scheduled runs.
    #[command(visible_alias = "disable")]
    Pause(AnySchedule),
    /// Resume the scheduled runs. Runs missed during the pause are skipped.
    #[command(visible_alias = "enable")]
    Resume(AnySchedule),
    /// Remove a schedule. A run in progress continues.
    Remove(AnySchedule),
    #[command(flatten)]
    History(VersionCommand<AnySchedule>),
}

#[derive(Debug, Args)]
pub(crate) struct ScheduleName {
    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    owned: OwnedName<true>,
}

#[derive(Debug, Args)]
pub(crate) struct AnySchedule {
    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    owned: OwnedName<true>,
    /// The name of a shared schedule, instead of an account and a name.
    #[arg(long, value_name = "NAME", conflicts_with_all = OWNED_NAME_IDS)]
    shared: Option<String>,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("times").required(true).args(["cron", "every"])))]
#[command(mut_arg("steps", |steps| steps.required(true)))]
pub(crate) struct ScheduleArguments {
    #[command(flatten)]
    schedule: AnySchedule,
    #[command(flatten)]
    partners: PartnerArguments,
    /// Minute, hour, day, month and weekday, such as '30 6 * * mon-fri'.
    #[arg(long)]
    cron: Option<String>,
    /// An interval instead of a cron line, such as 5m.
    #[arg(long, value_name = "DURATION", value_parser = units::duration_text)]
    every: Option<String>,
    /// Time zone, such as Europe/Berlin. [default: UTC]
    #[arg(long)]
    time_zone: Option<String>,
    /// A calendar of holidays on which the schedule does not run.
    #[arg(long)]
    calendar: Option<String>,
    /// How to handle runs that could not start in time: catch up once, run them all, or skip them. [default: once]
    #[arg(long, value_parser = ["once", "all", "skip"])]
    missed: Option<String>,
    /// Create the schedule paused. Until `schedule resume`, only `schedule run` starts it.
    #[arg(long)]
    paused: bool,
    /// The schedule fetches a partner's files from the old server. It runs whatever the account's flow is, and its files start no route.
    #[arg(long)]
    passes_on: bool,
    #[command(flatten)]
    steps: StepArguments,
}

impl NamesRoute for AnySchedule {
    fn client(&self) -> Result<Client> {
        connect(&self.connection)
    }

    fn route(&self) -> RouteVersionsQuery {
        RouteVersionsQuery { account: self.owned.account.clone(), kind: Some(self.kind()) }
    }
}

fn pause(steps: &mut [StepChange], paused: bool) {
    if let Some(StepChange::Schedule(times)) = steps.first_mut() {
        times.paused = paused;
    }
}

impl AnySchedule {
    fn name(&self) -> &str {
        self.shared.as_deref().or(self.owned.name.as_deref()).unwrap_or_default()
    }

    fn kind(&self) -> String {
        format!("{}{}", KindPattern::SCHEDULE, self.name())
    }

    async fn find(&self, account: &str) -> Result<ScheduleView> {
        let all = call(self.client()?.schedules(Some(account.to_owned())).await)?;
        let row = all.into_iter().find(|row| row.name == self.name());
        row.with_context(|| format!("the account {account} has no schedule {}", self.name()))
    }

    async fn check_own(&self, account: &str) -> Result<()> {
        let is_shared = self.find(account).await.is_ok_and(|row| row.is_shared);
        ensure!(
            !is_shared,
            "this is a shared schedule: change it for all of its accounts with --shared {}",
            self.name()
        );
        Ok(())
    }

    async fn show(&self, deletes: Option<Deletions>, format: Format) -> Result<()> {
        let Some(account) = &self.owned.account else {
            return shared::show(&self.client()?, &self.kind(), format).await;
        };
        let row = self.find(account).await?;
        answer(format, &ScheduleView { deletes, ..row }, |row| one(row) + &route::deletions_line(deletes))
    }

    async fn set_paused(&self, paused: bool, format: Format) -> Result<()> {
        let client = self.client()?;
        let kind = self.kind();
        let Some(account) = &self.owned.account else {
            let row = call(client.shared_route(&kind).await)?;
            let version = row.version;
            let mut request = SharedRouteRequest::from(row);
            pause(&mut request.steps, paused);
            shared::confirm_deleting_schedule(&request.steps)?;
            let mut saved = call(client.put_shared_route(&kind, &request, Some(version)).await)?;
            saved.deletes.take_if(|_| paused);
            let state = if paused { "paused" } else { "resumed" };
            return answer(format, &saved, |saved| {
                format!("the {} is {state}{}", shared::in_words(&kind), shared::saved_text(saved))
            });
        };
        self.check_own(account).await?;
        let route = call(client.route(account, Some(&kind)).await)?;
        let mut steps: Vec<StepChange> = route.steps.into_iter().map(Into::into).collect();
        pause(&mut steps, paused);
        let deletes = if paused { None } else { route::deletions(&client, account, &kind, &steps).await? };
        route::confirm_deletions(deletes)?;
        let change = RouteChange { steps, lane: route.lane, priority: route.priority };
        call(client.put_route(account, Some(&kind), &change, Some(route.version)).await)?;
        self.show(deletes, format).await
    }

    async fn remove(&self, format: Format) -> Result<()> {
        let Some(account) = &self.owned.account else {
            return shared::remove(&self.client()?, &self.kind(), format).await;
        };
        self.check_own(account).await?;
        let client = self.client()?;
        let done = call(client.delete_route(account, Some(&self.kind())).await)?;
        super::queue::remark_on_work_of_removed_route(&client, Some(account)).await;
        answer(format, &done, |_| format!("the schedule {} of {account} was removed", self.name()))
    }
}

async fn save(arguments: ScheduleArguments, saving: Saving, format: Format) -> Result<()> {
    let ScheduleArguments { schedule, partners, cron, every, time_zone, calendar, missed, paused, passes_on, steps } =
        arguments;
    let pairs = [
        ("cron", cron),
        ("every", every),
        ("time_zone", time_zone),
        ("calendar", calendar),
        ("missed", missed),
        ("paused", Some(paused.to_string())),
        ("passes_on", Some(passes_on.to_string())),
    ];
    let times =
        StepChange::from_pairs("schedule", &pairs.map(|(name, value)| (name.to_owned(), value.unwrap_or_default())))?;
    let steps = [vec![times], route::read_steps(&steps)?].concat();
    let change = RouteChange { steps, ..RouteChange::default() };
    let client = schedule.client()?;
    let kind = schedule.kind();
    let Some(account) = &schedule.owned.account else {
        return shared::set(&client, &kind, partners, change, saving, format).await;
    };
    let stored: Vec<_> = change.steps.iter().filter_map(|step| flotilla_routes::step_of(step).ok()).collect();
    for text in flotilla_routes::setting_warnings(&stored) {
        remark(&format!("warning: {text}"));
    }
    let (_, deletes) = route::set(&client, account, &kind, change, saving).await?;
    shared::warn_of_hidden(&client, account, &kind, None).await;
    // The schedule is already saved, so an error here only costs the warning.
    if let Some(text) = client.route(account, Some(&kind)).await.ok().and_then(|saved| saved.warning) {
        remark(&format!("warning: {text}"));
    }
    schedule.show(deletes, format).await
}

pub(super) async fn run(command: ScheduleCommand, format: Format) -> Result<()> {
    match command {
        ScheduleCommand::List { connection, account, shared: true, list } => {
            shared::list(&connect(&connection)?, KindPattern::SCHEDULE, account.as_deref(), &list, format).await
        }
        ScheduleCommand::List { connection, account, list, .. } => {
            list.print(format, call(connect(&connection)?.schedules(account).await)?, table_of)
        }
        ScheduleCommand::Show(schedule) => schedule.show(None, format).await,
        ScheduleCommand::Add(arguments) => save(*arguments, Saving::Add, format).await,
        ScheduleCommand::Set(arguments) => save(*arguments, Saving::Set, format).await,
        ScheduleCommand::Preview { schedule: ScheduleName { connection, owned }, steps } => {
            let steps = Some(route::read_steps(&steps)?).filter(|steps| !steps.is_empty());
            let request = DryRunRequest { schedule: owned.name, steps, ..DryRunRequest::default() };
            let found = call(connect(&connection)?.dry_run_route(&owned.account.unwrap_or_default(), &request).await)?;
            answer(format, &found, route::rehearsal)
        }
        ScheduleCommand::Run(ScheduleName { connection, owned }) => {
            let account = owned.account.unwrap_or_default();
            let name = owned.name.unwrap_or_default();
            let client = connect(&connection)?;
            if super::dropped::may_ask() {
                let request = DryRunRequest { schedule: Some(name.clone()), ..DryRunRequest::default() };
                let preview = super::dropped::stored(client.dry_run_route(&account, &request).await)?;
                route::confirm_deletions(preview.and_then(|preview| preview.deletes))?;
            }
            let row = call(client.run_schedule(&account, &name).await)?;
            let deletes = route::deletions_line(row.deletes);
            answer(format, &row, |_| {
                format!("the run has started; see 'flotilla schedule show {account} {name}'{deletes}")
            })
        }
        ScheduleCommand::Pause(schedule) => schedule.set_paused(true, format).await,
        ScheduleCommand::Resume(schedule) => schedule.set_paused(false, format).await,
        ScheduleCommand::Remove(schedule) => schedule.remove(format).await,
        ScheduleCommand::History(command) => versions::run(command, format).await,
    }
}

fn table_of(rows: &[ScheduleView]) -> Table {
    let line = |row: &ScheduleView| [row.account.clone(), marked_name(row), next_run(row), last_run(row)];
    let warnings: String = rows.iter().map(cron_warning).collect();
    Table::new(["account", "schedule", "next run", "last run"], rows.iter().map(line)).followed_by(warnings)
}

fn marked_name(row: &ScheduleView) -> String {
    if row.is_shared { format!("{} (shared)", row.name) } else { row.name.clone() }
}

fn next_run(row: &ScheduleView) -> String {
    row.problem.clone().or(row.next_run_at.map(|at| at.to_string())).unwrap_or_else(|| "paused".to_owned())
}

/// An extra output line, or an empty string.
fn cron_warning(row: &ScheduleView) -> String {
    row.cron_warning
        .as_ref()
        .map(|text| format!("\nwarning: {} of {}: {text}", row.name, row.account))
        .unwrap_or_default()
}

fn last_run(row: &ScheduleView) -> String {
    or_dash(
        row.last_run.as_ref().map(|run| format!("{:.0}, event {}: {}", run.due_at, run.event, event_state(&run.state))),
    )
}

fn one(row: &ScheduleView) -> String {
    let results: String =
        row.last_run.iter().flat_map(|run| &run.results).map(|result| format!("\n  {result}")).collect();
    let warning = if row.repeats_files {
        "\nwarning: no step moves or deletes the selected files, so each run selects them again"
    } else {
        ""
    };
    let steps = route::steps_table(&row.steps);
    let next = next_run(row) + &cron_warning(row);
    let last = last_run(row);
    format!(
        "schedule {} of {}\n{steps}\nnext run: {next}\nlast run: {last}{results}{warning}",
        marked_name(row),
        row.account
    )
}
