//! The arguments of `backup`, `restore` and `recover`.

use std::path::PathBuf;

use clap::Args;

use super::LocationArguments;
use crate::cli::ConnectionArguments;

#[derive(Debug, Args)]
pub struct BackupArguments {
    #[command(flatten)]
    pub connection: ConnectionArguments,
    /// Where to write the backup: a new file, a folder, or `-` for standard output. A path counts as a folder if it ends with / or names an
    /// existing folder. Later backups to the same folder write only new files, replace damaged ones, and need the same password.
    #[arg(long, short, value_name = "PLACE", required_unless_present = "verify")]
    pub out: Option<PathBuf>,
    /// Verify that this archive can be restored, instead of making a backup. `-` reads standard input. With --config, --profile or --url,
    /// that cluster records the archive as a verified backup.
    #[arg(long, value_name = "ARCHIVE", conflicts_with = "out")]
    pub verify: Option<PathBuf>,
    /// File with the password that encrypts the archive, readable only by its owner (mode 0600).
    #[arg(long, value_name = "FILE")]
    pub archive_password_file: Option<PathBuf>,
    /// Write the archive without a password although it then reveals the keys of an encrypted cluster. Required only if the node keeps
    /// its root key outside its data folder.
    #[arg(long, conflicts_with_all = ["archive_password_file", "verify"])]
    pub no_archive_password: bool,
    /// Do not read the archive back to verify that it can be restored.
    #[arg(long)]
    pub no_verify: bool,
    /// Make the backup even if no running node has the contents of some files; the archive lists them. Also accepts lost data keys.
    #[arg(long)]
    pub allow_missing: bool,
}

// The flags of every command that continues from an earlier state. A doc comment would replace the commands' own help.
#[derive(Debug, Args)]
pub struct SafeguardArguments {
    /// Run pending steps that are unsafe to repeat, without asking. Use only if the original cluster has done nothing since this state.
    /// The guards then come into no new doubt.
    #[arg(long)]
    pub run_pending_steps: bool,
    /// Do not hold guarded files, although the guards lack the files that arrived after this state. A repetition of such a file passes.
    #[arg(long)]
    pub trust_guards: bool,
    /// Advance each counter used in file names by this amount, instead of by an estimate of how many numbers the original cluster has used.
    /// A planned switch skips no numbers.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(..=1_000_000_000_000))]
    pub counter_gap: Option<u64>,
    /// Exit with 5 also if something is only held or cancelled.
    #[arg(long)]
    pub exit_code: bool,
}

#[derive(Debug, Args)]
pub struct RestoreArguments {
    /// The backup: a file, a folder, or `-` for standard input.
    pub archive: PathBuf,
    #[command(flatten)]
    pub place: LocationArguments,
    /// File with the archive's password, readable only by its owner (mode 0600).
    #[arg(long, value_name = "FILE")]
    pub archive_password_file: Option<PathBuf>,
    /// Restore although the contents of some files are absent or damaged. These files are listed as unavailable.
    #[arg(long)]
    pub allow_missing: bool,
    /// Process no events and contact no other system until `flotilla processing start`. Use this to inspect a backup while the original cluster is
    /// running.
    #[arg(long)]
    pub stopped: bool,
    #[command(flatten)]
    pub safeguards: SafeguardArguments,
}

#[derive(Debug, Args)]
pub struct RecoverArguments {
    /// The data folder of the surviving node, which must be stopped.
    pub survivor: PathBuf,
    #[command(flatten)]
    pub place: LocationArguments,
    /// The data folder of another stopped node, for files that the survivor lacks; may be repeated.
    #[arg(long, value_name = "FOLDER")]
    pub files_from: Vec<PathBuf>,
    /// Leave out this log entry and all later ones.
    #[arg(long, value_name = "INDEX")]
    pub stop_before: Option<u64>,
    /// Do not download contents that exist only in an object store; their files are listed as missing.
    #[arg(long)]
    pub without_object_store: bool,
    /// Process no events and contact no other system until `flotilla processing start`.
    #[arg(long)]
    pub stopped: bool,
    #[command(flatten)]
    pub safeguards: SafeguardArguments,
    /// Only report what would be missing. With --json the lists are complete.
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    pub yes: bool,
    /// Internal: `recover` passes this option to start its trial run.
    #[arg(long, hide = true)]
    pub rehearse: bool,
}
