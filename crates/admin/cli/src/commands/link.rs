//! `flotilla link`

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use flotilla_api::{LinkQuery, LinkRenewal, LinkRequest, LinkView, RenewedLinks};
use flotilla_client::Client;

use super::call;
use crate::cli::units::{self, Lifetime};
use crate::cli::{ConnectionArguments, WatchArguments};
use crate::connection::connect;
use crate::list::ListArguments;
use crate::output::{Format, Table, answer, bytes};

#[derive(Debug, Args)]
pub(crate) struct NewLinkArguments {
    /// The account whose files the link gives or receives.
    account: String,
    /// The paths of the files to give.
    #[arg(value_name = "PATH", required_unless_present = "request_into")]
    files: Vec<String>,
    /// The recipient, who gets the link and its codes by mail.
    #[arg(long, value_name = "ADDRESS")]
    to: String,
    /// Ask for files instead. They go into a new subfolder of this folder.
    #[arg(long, value_name = "FOLDER", conflicts_with = "files")]
    request_into: Option<String>,
    /// The number of files that the request accepts. Default: 20.
    #[arg(long, value_name = "COUNT", requires = "request_into")]
    max_files: Option<u32>,
    /// The size of all its files together, such as 100MB. Default: Links.maxUploadSize.
    #[arg(long, value_name = "SIZE", value_parser = units::bytes, requires = "request_into")]
    max_size: Option<u64>,
    /// How long the link works, such as 12h or 14d. Default: 7d.
    #[arg(long, value_name = "DURATION")]
    lifetime: Option<Lifetime>,
    /// The number of visits, each with its own code. Default: 3.
    #[arg(long, value_name = "COUNT")]
    uses: Option<u32>,
    /// A text that the recipient reads after the code.
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    /// The language of the mails, such as de. Default: PartnerPage.language.
    #[arg(long)]
    language: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LinkCommand {
    /// Show links and file requests, newest first.
    #[command(mut_arg("limit", |limit| limit.default_value("20")))]
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Only the links of this account.
        #[arg(long)]
        account: Option<String>,
        /// Only recipients whose address contains this text.
        #[arg(long, value_name = "TEXT")]
        to: Option<String>,
        /// Only the links that are still open.
        #[arg(long)]
        open: bool,
        /// Only the links that a recovery has suspended.
        #[arg(long, conflicts_with = "open")]
        suspended: bool,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one link, with its files and their downloads.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The link's id, as shown by `list`.
        id: u64,
    },
    /// Mail somebody a link to files of an account, or a request for files. Only the recipient learns its address.
    Add {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        link: Box<NewLinkArguments>,
    },
    /// Mail new links in place of those that a recovery has suspended.
    Renew {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The links' ids, as shown by `list --suspended`.
        #[arg(value_name = "ID", required_unless_present = "all")]
        ids: Vec<u64>,
        /// Every suspended link that has a file without a recorded download.
        #[arg(long, conflicts_with = "ids")]
        all: bool,
    },
    /// Revoke a link. Transfers in progress stop.
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The link's id, as shown by `list`.
        id: u64,
    },
}

pub(super) async fn run(command: LinkCommand, format: Format) -> Result<()> {
    match command {
        LinkCommand::List { connection, account, to, open, suspended, list } => {
            let query = LinkQuery { limit: None, cursor: None, account, to, open, suspended };
            let client = connect(&connection)?;
            let fetch = async |cursor: Option<u64>, size: usize| {
                let page = call(client.links(&LinkQuery { cursor, limit: Some(size), ..query.clone() }).await)?;
                anyhow::Ok((page.items, page.next_cursor))
            };
            let ask = async || list.collect(table_of, &fetch).await;
            list.show(&WatchArguments::ONCE, format, &client, ask, |page| page.text(table_of)).await
        }
        LinkCommand::Show { connection, id } => answer(format, &call(connect(&connection)?.link(id).await)?, one),
        LinkCommand::Add { connection, link } => {
            let made = call(connect(&connection)?.create_link(&request_of(*link)).await)?;
            answer(format, &made, |made| {
                format!("link {} is being mailed to {}; it works until {:.0}", made.id, made.to, made.expires_at)
            })
        }
        LinkCommand::Renew { connection, ids, all } => {
            renew(&connect(&connection)?, &LinkRenewal { ids, all }, format).await
        }
        LinkCommand::Remove { connection, id } => {
            answer(format, &call(connect(&connection)?.revoke_link(id).await)?, |_| format!("link {id} was revoked"))
        }
    }
}

async fn renew(client: &Client, request: &LinkRenewal, format: Format) -> Result<()> {
    let mut result = RenewedLinks::default();
    loop {
        let round = call(client.renew_links(request).await)?;
        let is_last = round.remaining == 0 || round.renewed.is_empty();
        result.renewed.extend(round.renewed);
        result.remaining = round.remaining;
        result.refusals = round.refusals;
        if is_last {
            break;
        }
    }
    answer(format, &result, |result| {
        let line = |new: &LinkView| format!("link {} to {} is being mailed to {}", new.id, new.subject(), new.to);
        let lines: Vec<_> = result.renewed.iter().map(line).collect();
        if lines.is_empty() { "no link was renewed".to_owned() } else { lines.join("\n") }
    })?;
    ensure!(result.remaining == 0, "still suspended: {}\n{}", result.remaining, result.refusals.join("\n"));
    Ok(())
}

fn request_of(link: NewLinkArguments) -> LinkRequest {
    LinkRequest {
        account: link.account,
        to: link.to,
        files: link.files,
        request_into: link.request_into,
        files_max: link.max_files,
        size_bytes_max: link.max_size,
        lifetime_s: link.lifetime.map(|lifetime| lifetime.0),
        uses_max: link.uses,
        note: link.note.unwrap_or_default(),
        language: link.language,
    }
}

fn table_of(rows: &[LinkView]) -> Table {
    let line = |row: &LinkView| {
        [
            row.id.to_string(),
            row.account.clone(),
            row.to.clone(),
            row.subject(),
            match (&row.obstacle, row.failed_mail_event) {
                (Some(_), _) if row.status != "open" => format!("{}, blocked", row.status),
                (Some(_), _) => "blocked".to_owned(),
                (None, Some(_)) => "mail failed".to_owned(),
                (None, None) => row.status.clone(),
            },
            format!("{} of {}", row.uses, row.uses_max),
            row.result(),
            format!("{:.0}", row.expires_at),
        ]
    };
    Table::new(["id", "account", "to", "subject", "status", "uses", "files", "expires"], rows.iter().map(line))
}

fn one(row: &LinkView) -> String {
    let mailed = match (row.mailed_at, row.failed_mail_event) {
        (Some(at), _) => format!("{at:.0}"),
        (None, Some(event)) => format!("failed: see event {event}"),
        (None, None) => "not yet".to_owned(),
    };
    let mut lines = vec![
        format!("id        {}", row.id),
        format!("account   {}", row.account),
        format!("to        {}", row.to),
        format!("made by   {} at {:.0}", row.made_by, row.created_at),
        format!("mailed    {mailed}"),
        format!("status    {}", row.status),
        format!("expires   {:.0}", row.expires_at),
        format!("uses      {} of {}", row.uses, row.uses_max),
    ];
    lines.extend(row.obstacle.iter().map(|reason| format!("blocked   {reason}")));
    lines.extend(row.note.lines().map(|line| format!("note      {line}")));
    for file in &row.files {
        lines.push(format!("file      /{} ({}), downloads: {}", file.path, bytes(file.size_bytes), file.downloads));
    }
    if let Some(request) = &row.request {
        let size = bytes(request.size_bytes);
        let size_max = bytes(request.size_bytes_max);
        lines.push(format!("folder    /{}", request.folder));
        lines.push(format!("received  {} of {} files, {size} of {size_max}", request.files, request.files_max));
        lines.extend(
            (request.files_rejected > 0)
                .then(|| format!("rejected  {}, which did not pass the virus scan", request.files_rejected)),
        );
    }
    lines.join("\n")
}
