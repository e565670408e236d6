//! `flotilla backup`

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::{BackupPermission, DamagedBackup, VerifiedBackup, from_ms, to_ms};
use flotilla_backup::{
    ArchiveError, ArchiveWriter, BackupFolder, Beginning, FORMAT_VERSION, FORMAT_VERSION_WITHOUT_BLAKE3, Meter,
    Password, Source, beginning_of,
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
use flotilla_node::setup::{RestoreError, Verified, lost_key_warning, verify};
use serde::Serialize;
use tokio::runtime::Handle;
use zeroize::Zeroizing;

use crate::backup::{BackupJob, Connection, DamageFound};

const CLEAR_ARCHIVE: &str =
    "the archive is not encrypted: anyone who can read it gets the cluster secret, all password hashes and all files";
const EXPOSED_KEYS: &str = "WARNING: the archive is not encrypted, which defeats the cluster's encryption: anyone who can read it gets the \
    cluster secret, the data keys, all password hashes and all files. Use --archive-password-file";
const PASSWORD_NEEDED: &str = "this node keeps its root key outside its data folder, but an archive without a password would hold the keys \
    beside the files: use --archive-password-file, or accept that with --no-archive-password";

const HAS_DISCARDS: &str =
    "a damaged or interrupted copy was discarded, so releases before 0.11 cannot restore this archive";
const NOT_VERIFIED: &str = "the archive was not read back, so the cluster does not count it as a verified backup: run 'flotilla backup \
    --verify' on it with --config, --profile or --url";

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
    /// The cluster has recorded the backup as verified.
    is_recorded: bool,
    warnings: Vec<String>,
}

pub(super) async fn run(arguments: &BackupArguments, format: Format) -> Result<()> {
    let password = password(arguments.archive_password_file.as_deref())?;
    if let Some(archive) = &arguments.verify {
        return verify_archive(arguments, archive, password, format).await;
    }
    let out = arguments.out.as_deref().unwrap_or(Path::new("-"));
    let mut made = if out == Path::new("-") {
        if io::stdout().is_terminal() {
            return Err(coded(USAGE, "cannot write an archive to a terminal: redirect it to a file or a program"));
        }
        back_up(arguments, connect(&arguments.connection)?, io::stdout(), None, password).await?.0
    } else {
        back_up_to_disk(arguments, out, password).await?
    };
    if made.is_whole && !made.is_verified {
        made.warnings.push(NOT_VERIFIED.to_owned());
    }
    made.warnings.iter().for_each(|warning| remark(warning));
    if !made.missing.is_empty() {
        remark(&format!("the archive lacks the contents of {}", made.files_without_contents));
    }
    let Some(archive) = made.archive.clone() else { return Ok(()) };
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

/// Contacts a cluster only if the command line names one.
async fn verify_archive(
    arguments: &BackupArguments,
    archive: &Path,
    password: Option<Arc<Password>>,
    format: Format,
) -> Result<()> {
    let connection = &arguments.connection;
    let names_cluster = connection.config.is_some() || connection.profile.is_some() || !connection.url.is_empty();
    let source = source(archive)?;
    let path = source.path.clone().filter(|_| names_cluster);
    let verified = match check(source, password.clone()).await {
        Ok(verified) => verified,
        Err(error) => {
            if let (Some(path), RestoreError::Archive(cause)) = (path, &error) {
                match describe_damaged(&path, archive.is_dir(), cause, password.as_deref()) {
                    Some(backup) => remark(&record_damage(arguments, &backup).await),
                    None => remark("the cluster keeps its record, because the error proves no damage to that backup"),
                }
            }
            return Err(coded(CHECK_FAILED, error));
        }
    };
    answer(format, &verified, |verified| {
        let but = if verified.is_whole() { "" } else { ", but it is INCOMPLETE" };
        format!("{} can be restored{but}\n\n{}", archive.display(), told(verified))
    })?;
    if names_cluster {
        record(&connect(connection)?, &verified).await?;
    }
    Ok(())
}

/// `None` if the error proves no damage to a backup. `is_newest` means that a restore of the file's folder would choose it.
fn describe_damaged(
    path: &Path,
    is_newest: bool,
    cause: &ArchiveError,
    password: Option<&Password>,
) -> Option<DamagedBackup> {
    /// A copy of an old archive has a new time, but no backup takes this long.
    const BACKUP_MS_MAX: u64 = 12 * 3_600_000;
    let modified_at = path.metadata().and_then(|file| file.modified()).ok()?.try_into().ok()?;
    let Some(beginning) = beginning_of(path, password) else {
        return (is_newest && cause.is_damage()).then_some(DamagedBackup { cluster_id: None, written_at: modified_at });
    };

    let written_at = match cause {
        // The later archives of a folder share these contents.
        ArchiveError::ContentsMissing { .. } | ArchiveError::DamagedContents { .. }
            if path.with_file_name("contents").is_dir() =>
        {
            from_ms(now_ms())
        }
        // The password has opened the beginning, so a failure of the decryption is damage.
        _ if cause.is_damage()
            || matches!(cause, ArchiveError::Io(error) if error.kind() == io::ErrorKind::InvalidData) =>
        {
            from_ms(to_ms(beginning.started_at.parse().ok()?) + BACKUP_MS_MAX).min(modified_at)
        }
        _ => return None,
    };
    Some(DamagedBackup { cluster_id: Some(beginning.cluster_id), written_at })
}

/// Returns a sentence on the cluster's record.
async fn record_damage(arguments: &BackupArguments, backup: &DamagedBackup) -> String {
    let recording = async { call(connect(&arguments.connection)?.record_damaged_backup(backup).await) };
    match recording.await {
        Ok(_) => "the cluster now has no verified backup: make a new one, or verify another archive".to_owned(),
        Err(error) => format!("the cluster keeps its record: {error:#}"),
    }
}

/// The archive gets its name only after its verification, so that a restore never chooses a failed one.
async fn back_up_to_disk(
    arguments: &BackupArguments,
    out: &Path,
    password: Option<Arc<Password>>,
) -> Result<BackupSummary> {
    let is_folder = out.is_dir() || out.as_os_str().as_encoded_bytes().ends_with(b"/");
    let folder = is_folder.then(|| BackupFolder::prepare(out, password.as_deref())).transpose()?;
    let file = match &folder {
        Some(folder) => next_archive(out, folder.newest.as_deref()).await,
        None => out.to_owned(),
    };
    let whole = WholeFile::begin(&file)?;
    let client = connect(&arguments.connection)?;
    let (mut made, whole) = back_up(arguments, client.clone(), whole, folder.as_ref(), password.clone()).await?;
    let mut verified = None;
    if !arguments.no_verify {
        let checked =
            check(source(whole.temporary_path())?, password).await.map_err(|error| coded(CHECK_FAILED, error));
        verified = Some(checked.context("the new archive has failed its verification, and was not kept")?);
    }
    whole.finish()?;
    if let Some(later) = folder.and_then(|folder| folder.newest).filter(|newest| *newest > file) {
        made.warnings.push(format!(
            "a restore of the folder would choose {}, whose name sorts last: rename that archive, and check this host's clock",
            later.display()
        ));
    }
    if let Some(verified) = verified {
        made.is_verified = true;
        match record(&client, &verified).await {
            Ok(()) => made.is_recorded = true,
            Err(error) => made.warnings.push(format!("{error:#}")),
        }
    }
    made.archive = Some(file);
    Ok(made)
}

async fn record(client: &Client, verified: &Verified) -> Result<()> {
    ensure!(verified.is_whole(), "the archive is incomplete, so the cluster does not count it as a verified backup");
    let backup = VerifiedBackup { cluster_id: verified.cluster_id.clone(), taken_at: from_ms(verified.taken_ms) };
    call(client.record_backup(&backup).await)
        .map(drop)
        .context("the archive is sound, but the cluster has not recorded it")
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

/// A restore chooses the last name, so the new one must also follow a name that a wrong clock has made.
fn archive_name(newest: Option<&Path>, at_ms: u64) -> String {
    let time = from_ms(at_ms).strftime("%Y%m%dT%H%M%SZ").to_string();
    match newest.and_then(|path| path.file_stem()?.to_str()?.split('~').next()) {
        Some(later) if later > time.as_str() => format!("{later}~{time}.tar"),
        _ => format!("{time}.tar"),
    }
}

async fn next_archive(folder: &Path, newest: Option<&Path>) -> PathBuf {
    let name = || folder.join(archive_name(newest, now_ms()));
    if name().exists() {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    name()
}

/// A restore of the folder takes its last archive, which must not be that of a test copy or of an unrelated cluster.
fn check_owner(folder: &BackupFolder, begun: &BackupPermission, password: Option<&Password>) -> Result<()> {
    let (Some(newest), Some(continued)) = (&folder.newest_beginning, &begun.continued_clusters) else { return Ok(()) };
    let is_own =
        |archive: &Beginning| archive.cluster_id == begun.cluster_id || continued.contains(&archive.cluster_id);
    ensure!(
        is_own(newest) || folder.has_archive(password, is_own),
        "the folder has the backups of another cluster, {} ({}), and a restore would take this backup in their place: use another folder",
        newest.cluster_name,
        newest.cluster_id
    );
    Ok(())
}

async fn back_up<W: Write + Send + 'static>(
    arguments: &BackupArguments,
    client: Client,
    to: W,
    folder: Option<&BackupFolder>,
    password: Option<Arc<Password>>,
) -> Result<(BackupSummary, W)> {
    let begun = begin(&client).await?;
    let mut warnings = password_warnings(&begun, password.is_some(), arguments.no_archive_password)?;
    folder.map_or(Ok(()), |folder| check_owner(folder, &begun, password.as_deref()))?;
    let earlier = folder.and_then(|folder| folder.newest_beginning.as_ref());
    if let Some(other) = earlier.filter(|earlier| earlier.cluster_id != begun.cluster_id) {
        warnings.push(format!(
            "the folder's previous backup is of another cluster, {} ({}): to restore that one, name its archive instead of the folder",
            other.cluster_name, other.cluster_id
        ));
    }
    let folder = folder.map(|folder| folder.path.clone());
    let beginning = Beginning {
        format_version: if begun.has_blake3 { FORMAT_VERSION } else { FORMAT_VERSION_WITHOUT_BLAKE3 },
        software_version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster_id: begun.cluster_id,
        cluster_name: begun.cluster_name,
        started_at: from_ms(now_ms()).to_string(),
    };
    let mut secrets: Vec<_> = begun.secrets.into_iter().map(Zeroizing::new).collect();
    let meter = Arc::new(Meter::default());
    let total_bytes = Arc::new(AtomicU64::new(0));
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
        let mut damage = DamageFound::default();
        let (state, end, files_without_contents) = rounds.run(&mut archive, &mut damage)?;
        warnings.extend(damage.warnings(&state.state, &end));
        warnings.extend(archive.has_discards().then(|| HAS_DISCARDS.to_owned()));
        let lost_keys = rounds.complete_secrets(&mut secrets, &state.state)?;
        warnings.extend(lost_keys.iter().copied().map(lost_key_warning));
        let missing = end.missing_contents();
        let saved = || state.state.contents.iter().filter(|(blob, _)| !missing.contains(*blob));
        let made = BackupSummary {
            archive: None,
            log_index: end.log_index,
            contents: saved().count() as u64,
            content_bytes: saved().map(|(_, row)| row.length).sum(),
            missing: end.missing.clone(),
            files_without_contents,
            is_whole: end.missing.is_empty() && lost_keys.is_empty(),
            is_encrypted,
            is_verified: false,
            is_recorded: false,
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

async fn check(source: Source, password: Option<Arc<Password>>) -> Result<Verified, RestoreError> {
    let meter = Arc::new(Meter::default());
    let total_bytes = AtomicU64::new(source.length.unwrap_or_default());
    let scratch = std::env::temp_dir();
    let work = tokio::spawn(verify(source, password, scratch, Arc::clone(&meter)));
    metered("read", &meter, &total_bytes, work).await.unwrap_or(Err(RestoreError::Interrupted))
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
        text += &format!("\nwithout        {} contents that no node had, or that are damaged", archive.missing.len());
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_archive_sorts_after_one_with_a_future_date() {
        for (newest, expected) in [
            ("19700101T000001Z.tar", "19700101T000009Z.tar"),
            ("20990101T000000Z.tar", "20990101T000000Z~19700101T000009Z.tar"),
            ("20990101T000000Z~19700101T000001Z.tar", "20990101T000000Z~19700101T000009Z.tar"),
        ] {
            assert_eq!(archive_name(Some(Path::new(newest)), 9_000), expected);
            assert!(expected > newest);
        }
    }
}
