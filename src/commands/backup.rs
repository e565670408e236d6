//! `flotilla backup`

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use anyhow::{Context, Result, ensure};
use flotilla_api::{BackupPermission, from_ms};
use flotilla_backup::{
    ArchiveWriter, Beginning, FORMAT_VERSION, FORMAT_VERSION_WITHOUT_BLAKE3, Meter, Password, Source,
};
use flotilla_cli::call;
use flotilla_cli::connection::connect;
use flotilla_cli::exit::{CHECK_FAILED, USAGE, code_of, coded};
use flotilla_cli::output::{Format, answer, bytes, remark};
use flotilla_cli::profiles::first_line_of_secret;
use flotilla_cli::program::BackupArguments;
use flotilla_cli::progress::metered;
use flotilla_cli::whole_file::WholeFile;
use flotilla_client::{Client, ClientError};
use flotilla_clock::now_ms;
use flotilla_files::MissingFiles;
use flotilla_node::setup::{Verified, lost_key_warning, verify};
use serde::Serialize;
use tokio::runtime::Handle;
use zeroize::Zeroizing;

use crate::backup::{BackupJob, Connection};

const CLEAR_ARCHIVE: &str =
    "the archive is not encrypted: anyone who can read it gets the cluster secret, all password hashes and all files";
const EXPOSED_KEYS: &str = "WARNING: the archive is not encrypted, which defeats the cluster's encryption: anyone who can read it gets the \
    cluster secret, the data keys, all password hashes and all files. Use --archive-password-file";
const PASSWORD_NEEDED: &str = "this node keeps its root key outside its data folder, but an archive without a password would hold the keys \
    beside the files: use --archive-password-file, or accept that with --no-archive-password";

#[derive(Serialize)]
struct BackupSummary {
    /// `None`: standard output.
    #[serde(skip_serializing_if = "Option::is_none")]
    archive: Option<PathBuf>,
    log_index: u64,
    contents: u64,
    content_bytes: u64,
    missing: Vec<String>,
    files_without_contents: MissingFiles,
    /// No contents and no data keys are missing.
    is_whole: bool,
    is_encrypted: bool,
    is_verified: bool,
    warnings: Vec<String>,
}

pub(super) async fn run(arguments: &BackupArguments, format: Format) -> Result<()> {
    let password = password(arguments.archive_password_file.as_deref())?;
    if let Some(archive) = &arguments.verify {
        let verified = check(archive, password).await?;
        return answer(format, &verified, |verified| {
            let is_whole = verified.missing.is_empty()
                && verified.files_without_contents.is_empty()
                && verified.unopened_data_keys.is_empty();
            let but = if is_whole { "" } else { ", but it is INCOMPLETE" };
            format!("{} can be restored{but}\n\n{}", archive.display(), told(verified))
        });
    }
    let out = arguments.out.as_deref().unwrap_or(Path::new("-"));
    let mut made = if out == Path::new("-") {
        if io::stdout().is_terminal() {
            return Err(coded(USAGE, "cannot write an archive to a terminal: redirect it to a file or a program"));
        }
        back_up(arguments, io::stdout(), None, password.clone()).await?.0
    } else {
        let (file, folder) = place(out)?;
        let whole = WholeFile::begin(&file)?;
        let (mut made, whole) = back_up(arguments, whole, folder, password.clone()).await?;
        whole.finish()?;
        made.archive = Some(file);
        made
    };
    made.warnings.iter().for_each(|warning| remark(warning));
    if !made.missing.is_empty() {
        remark(&format!("the archive lacks the contents of {}", made.files_without_contents));
    }
    let Some(archive) = made.archive.clone() else { return Ok(()) };
    if !arguments.no_verify {
        check(&archive, password).await.context("the archive was written, but it cannot be restored")?;
        made.is_verified = true;
    }
    answer(format, &made, |made| {
        let proof = match (made.is_verified, made.is_whole) {
            (true, true) => "read back and verified",
            (true, false) => "INCOMPLETE; the rest was read back and can be restored",
            (false, true) => "not verified",
            (false, false) => "INCOMPLETE, and not verified",
        };
        format!("{}: {} files' contents, {}; {proof}", archive.display(), made.contents, bytes(made.content_bytes))
    })
}

/// Begins a backup. A cluster without a primary refuses the request, but its data can still be recovered.
async fn begin(client: &Client) -> Result<BackupPermission> {
    let begun = client.begin_backup().await;
    let problem = begun.as_ref().err().and_then(ClientError::problem);
    let lacks_primary = problem.is_some_and(|problem| matches!(problem.status, 503 | 504));
    call(begun).map_err(|error| {
        let way_out = "a backup needs a primary. If most nodes are permanently lost, 'flotilla recover' creates a new cluster from the folder of a surviving node: see 'flotilla manual runbooks/recover'";
        if lacks_primary { coded(code_of(&error), format!("{error}\n{way_out}")) } else { error }
    })
}

/// Refuses an archive without a password if it would undo the separation of keys and data that the operator has set up.
fn password_warnings(begun: &BackupPermission, has_password: bool, is_accepted: bool) -> Result<Vec<String>> {
    match (has_password, begun.is_encryption_on) {
        (true, _) => Ok(Vec::new()),
        (false, false) => Ok(vec![CLEAR_ARCHIVE.to_owned()]),
        (false, true) if begun.has_outside_root_key && !is_accepted => Err(coded(USAGE, PASSWORD_NEEDED)),
        (false, true) => Ok(vec![EXPOSED_KEYS.to_owned()]),
    }
}

/// Returns the archive's path and, if `out` is a folder, the folder for the contents.
fn place(out: &Path) -> Result<(PathBuf, Option<PathBuf>)> {
    let is_folder = out.is_dir() || out.as_os_str().as_encoded_bytes().ends_with(b"/");
    if !is_folder {
        return Ok((out.to_owned(), None));
    }
    use std::os::unix::fs::DirBuilderExt;
    let made = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(out);
    made.with_context(|| format!("cannot create {}", out.display()))?;
    // Names sort chronologically, so the last one is the newest.
    let time = from_ms(now_ms()).strftime("%Y%m%dT%H%M%SZ").to_string();
    Ok((out.join(format!("{time}.tar")), Some(out.to_owned())))
}

async fn back_up<W: Write + Send + 'static>(
    arguments: &BackupArguments,
    to: W,
    folder: Option<PathBuf>,
    password: Option<Arc<Password>>,
) -> Result<(BackupSummary, W)> {
    let client = connect(&arguments.connection)?;
    let begun = begin(&client).await?;
    let mut warnings = password_warnings(&begun, password.is_some(), arguments.no_archive_password)?;
    let beginning = Beginning {
        format_version: if begun.has_blake3 { FORMAT_VERSION } else { FORMAT_VERSION_WITHOUT_BLAKE3 },
        software_version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster_id: begun.cluster_id,
        cluster_name: begun.cluster_name,
        started_at: from_ms(now_ms()).to_string(),
    };
    let mut secrets: Vec<_> = begun.secrets.into_iter().map(Zeroizing::new).collect();
    let (meter, total_bytes) = (Arc::new(Meter::default()), Arc::new(AtomicU64::new(0)));
    let rounds = BackupJob {
        connection: Connection { client, runtime: Handle::current(), permission: begun.permission },
        meter: Arc::clone(&meter),
        total_bytes: Arc::clone(&total_bytes),
        scratch: folder.clone().unwrap_or_else(std::env::temp_dir),
        allows_missing: arguments.allow_missing,
    };
    let is_encrypted = password.is_some();
    let work = tokio::task::spawn_blocking(move || {
        let mut archive = ArchiveWriter::begin(to, password, folder.as_deref(), &beginning)?;
        let (state, end, files_without_contents) = rounds.run(&mut archive)?;
        let lost_keys = rounds.complete_secrets(&mut secrets, &state.state)?;
        warnings.extend(lost_keys.iter().copied().map(lost_key_warning));
        let made = BackupSummary {
            archive: None,
            log_index: end.log_index,
            contents: end.contents,
            content_bytes: end.content_bytes,
            missing: end.missing.clone(),
            files_without_contents,
            is_whole: end.missing.is_empty() && lost_keys.is_empty(),
            is_encrypted,
            is_verified: false,
            warnings,
        };
        let mut to = archive.finish(&secrets, &state, end)?;
        to.flush()?;
        anyhow::Ok((made, to))
    });
    metered("saved", &meter, &total_bytes, work).await?
}

pub(super) fn password(file: Option<&Path>) -> Result<Option<Arc<Password>>> {
    let Some(file) = file else { return Ok(None) };
    Ok(Some(Arc::new(Password::new(first_line_of_secret(file)?)?)))
}

/// Opens the archive named on the command line; `-` means standard input.
pub(super) fn source(archive: &Path) -> Result<Source> {
    if archive == Path::new("-") {
        ensure!(!io::stdin().is_terminal(), "expected an archive on standard input");
        return Ok(Source::stream(Box::new(io::stdin())));
    }
    Source::open(archive).map_err(|error| coded(CHECK_FAILED, error))
}

async fn check(archive: &Path, password: Option<Arc<Password>>) -> Result<Verified> {
    let (source, meter) = (source(archive)?, Arc::new(Meter::default()));
    let total_bytes = AtomicU64::new(source.length.unwrap_or_default());
    let scratch = std::env::temp_dir();
    let work = tokio::spawn(verify(source, password, scratch, Arc::clone(&meter)));
    metered("read", &meter, &total_bytes, work).await?.map_err(|error| coded(CHECK_FAILED, error))
}

/// A readable summary of an archive.
pub(super) fn told(archive: &Verified) -> String {
    let mut text = format!(
        "cluster        {} ({})\ntaken          {} to {}, at log index {}\naccounts       {}\nfiles          {}\ncontents       {}, {}",
        archive.cluster_name,
        archive.cluster_id,
        archive.started_at,
        archive.finished_at,
        archive.log_index,
        archive.accounts,
        archive.files,
        archive.contents,
        bytes(archive.content_bytes)
    );
    if !archive.missing.is_empty() {
        text += &format!("\nwithout        {} contents that no node had", archive.missing.len());
    }
    if !archive.files_without_contents.is_empty() {
        text += &format!("\nwarning        no contents for {}", archive.files_without_contents);
    }
    for number in &archive.unopened_data_keys {
        text += &format!("\nwarning        {}", lost_key_warning(*number));
    }
    for unopened in &archive.unopened {
        text += &format!("\nwarning        {unopened} cannot be decrypted: set it again");
    }
    text
}
