//! `flotilla import`: reads another server's configuration, and writes the files that `flotilla_importer` makes of it.
//!
//! | file | subject |
//! |---|---|
//! | `host_files` | the files of an OpenSSH host |
//! | `rest_reader` | SecureTransport's REST API |
//! | `saved_answers` | its answers in a folder |
//! | `server_name` | the name that tells one old server from another |

mod host_files;
mod rest_reader;
mod saved_answers;
mod server_name;

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::{ArgGroup, Args, Subcommand};
use flotilla_importer::{Options, PasswordSource, Translation, openssh, securetransport};
use flotilla_model::{GroupName, IntegrationName};
use jiff::Timestamp;

use self::host_files::HostFolder;
use crate::cli::exit_codes::CONFIGURATION_IMPORT;
use crate::exit::{INCOMPLETE, USAGE, coded};
use crate::output::{Format, answer, printable};
use crate::whole_file::WholeFile;

#[derive(Debug, Subcommand)]
pub(crate) enum ImportCommand {
    /// Read the SFTP users of an OpenSSH host: passwords, keys, networks, folders and rights.
    #[command(after_help = CONFIGURATION_IMPORT)]
    Openssh(OpenSshArguments),
    /// Read accounts, sites, routes and schedules from SecureTransport. No real server was available to test this.
    #[command(after_help = CONFIGURATION_IMPORT)]
    Securetransport(SecureTransportArguments),
}

#[derive(Debug, Args)]
pub(crate) struct OpenSshArguments {
    /// The folder that holds a copy of the old host's files, with etc/passwd below it.
    #[arg(long, value_name = "DIR", default_value = "/")]
    root: PathBuf,
    /// The main configuration file, as a path on this machine. [default: etc/ssh/sshd_config below --root]
    #[arg(long, value_name = "FILE")]
    sshd_config: Option<PathBuf>,
    /// Import the members of this group; may be repeated. Without it and --user, all users except root and system users are imported.
    #[arg(long, value_name = "NAME")]
    unix_group: Vec<String>,
    /// Import this user, even a system user; may be repeated.
    #[arg(long, value_name = "NAME")]
    user: Vec<String>,
    /// The accounts' protocols, separated by commas. Add ftps if an FTP server has the same users.
    #[arg(long, value_delimiter = ',', default_value = "sftp", value_parser = ["sftp", "ftps", "https"])]
    protocols: Vec<String>,
    #[command(flatten)]
    common: CommonImportArguments,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("source").required(true).args(["url", "answers"])))]
pub(crate) struct SecureTransportArguments {
    /// The address of the old server's administration, such as https://st.example.org:8444.
    #[arg(long, requires_all = ["user", "password_stdin"])]
    url: Option<String>,
    /// An administrator there who can read all business units.
    #[arg(long, value_name = "NAME", conflicts_with = "answers")]
    user: Option<String>,
    /// Read that administrator's password from the first line of standard input.
    #[arg(long, conflicts_with = "answers")]
    password_stdin: bool,
    /// The CA of the old server's certificate. [default: the CAs of this machine]
    #[arg(long, value_name = "FILE", conflicts_with = "answers")]
    ca: Option<PathBuf>,
    /// Keep the answers in this new folder, for --answers. They contain password digests.
    #[arg(long, value_name = "DIR", conflicts_with = "answers")]
    save: Option<PathBuf>,
    /// Read saved answers from this folder instead of a server.
    #[arg(long, value_name = "DIR")]
    answers: Option<PathBuf>,
    /// The old server's time zone, such as Europe/Berlin. Without it, schedules and dates in names need a decision.
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// State that no server-wide rule, such as a user class or an upload restriction, limits the accounts. Otherwise a new cluster refuses them.
    #[arg(long)]
    no_server_rules: bool,
    #[command(flatten)]
    common: CommonImportArguments,
}

#[derive(Debug, Args)]
struct CommonImportArguments {
    /// The configuration file to write. Like the other files, it must not exist yet.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// The group that every imported account joins. The file defines it with flow = "old".
    #[arg(long, value_name = "NAME", default_value = "old-server")]
    group: GroupName,
    /// The old server's name, which keeps equal logins of two servers apart. [default: its host name, or else the folder that is read]
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    server_name: Option<String>,
    /// The site at which accounts without a usable hash learn their password at the first login. Define it before you apply the file.
    #[arg(long, value_name = "SITE", requires = "password_until")]
    password_from: Option<IntegrationName>,
    /// The last day on which passwords are tried at that site, such as 2027-12-31.
    #[arg(long, value_name = "DAY", requires = "password_from", value_parser = crate::cli::units::expiry)]
    password_until: Option<Timestamp>,
    /// Write the password hashes to this file, for `apply --values`. Without it, no hash moves.
    #[arg(long, value_name = "FILE")]
    values: Option<PathBuf>,
    /// Also write the report to this file.
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
}

/// The files to write. They are begun first, so that a wrong name fails before the old server is read.
struct Outputs {
    configuration: WholeFile,
    values: Option<WholeFile>,
    report: Option<WholeFile>,
}

impl CommonImportArguments {
    fn begin(&self, found_name: &str, time_zone: Option<String>) -> Result<(Options, Outputs)> {
        let source = self.password_from.clone().zip(self.password_until);
        let options = Options {
            group: self.group.clone(),
            server_name: server_name::as_variable(self.server_name.as_deref().unwrap_or(found_name)),
            password_source: source.map(|(site, until)| PasswordSource { site, until }),
            has_values_file: self.values.is_some(),
            time_zone,
            now: flotilla_api::from_ms(flotilla_clock::now_ms()),
        };
        options.check().map_err(|error| coded(USAGE, error))?;
        let paths = [Some(&self.out), self.values.as_ref(), self.report.as_ref()].into_iter().flatten();
        let paths = paths.map(std::path::absolute).collect::<Result<Vec<_>, _>>()?;
        if (1..paths.len()).any(|index| paths[..index].contains(&paths[index])) {
            return Err(coded(USAGE, "--out, --values and --report need different files"));
        }
        let begin = |path: Option<&Path>| path.map(WholeFile::begin).transpose();
        let outputs = Outputs {
            configuration: WholeFile::begin(&self.out)?,
            values: begin(self.values.as_deref())?,
            report: begin(self.report.as_deref())?,
        };
        Ok((options, outputs))
    }
}

impl Outputs {
    fn finish(self, translation: &Translation, format: Format) -> Result<()> {
        let report = &translation.report;
        let report_text = match format {
            Format::Json => serde_json::to_string_pretty(report)? + "\n",
            Format::Text => printable(&report.to_string()),
        };
        // The configuration comes last, so that it never exists without its secrets and its report.
        let files = [
            (self.values, &translation.values),
            (self.report, &report_text),
            (Some(self.configuration), &translation.configuration),
        ];
        for (mut file, text) in files.into_iter().filter_map(|(file, text)| Some((file?, text))) {
            file.write_all(text.as_bytes()).context("cannot write the files of the import")?;
            file.finish()?;
        }
        answer(format, report, ToString::to_string)?;
        if report.is_complete() {
            return Ok(());
        }
        let open = report.needs_decision.len();
        let lost = report.cannot_move.len();
        Err(coded(INCOMPLETE, format!("the file is written, but is incomplete: {open} to decide, {lost} cannot move")))
    }
}

pub(super) async fn run(command: ImportCommand, format: Format) -> Result<()> {
    match command {
        ImportCommand::Openssh(arguments) => from_openssh(&arguments, format),
        ImportCommand::Securetransport(arguments) => from_securetransport(&arguments, format).await,
    }
}

fn from_openssh(arguments: &OpenSshArguments, format: Format) -> Result<()> {
    let files = HostFolder::at(&arguments.root)?;
    let (options, outputs) = arguments.common.begin(&server_name::of_host(&files, &arguments.root)?, None)?;
    let (name, text) = files.main_config(arguments.sshd_config.as_deref())?;
    let source = openssh::Source {
        files: &files,
        config_name: &name,
        config_text: &text,
        users: &arguments.user,
        unix_groups: &arguments.unix_group,
        protocols: &arguments.protocols,
    };
    let translation = openssh::translate(&source, &options).map_err(|error| coded(USAGE, error))?;
    outputs.finish(&translation, format)
}

async fn from_securetransport(arguments: &SecureTransportArguments, format: Format) -> Result<()> {
    let name = match &arguments.answers {
        Some(folder) => server_name::of_answers(folder)?,
        None => server_name::of_url(arguments.url.as_deref().unwrap_or_default()),
    };
    let (options, outputs) = arguments.common.begin(&name, arguments.time_zone.clone())?;
    let mut answers = match (&arguments.answers, &arguments.url, &arguments.user) {
        (Some(folder), ..) => saved_answers::read(folder)?,
        (None, Some(url), Some(user)) => {
            rest_reader::read(url, user, arguments.ca.as_deref(), arguments.save.as_deref()).await?
        }
        _ => return Err(coded(USAGE, "give --answers, or --url with --user and --password-stdin")),
    };
    if let Some(folder) = &arguments.save {
        server_name::save(folder, &options.server_name)?;
    }
    answers.has_no_server_rules = arguments.no_server_rules;
    let translation = securetransport::translate(&answers, &options).map_err(|error| coded(USAGE, error))?;
    outputs.finish(&translation, format)
}
