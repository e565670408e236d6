//! Help texts for commands whose exit codes are more specific than the common table.

pub(crate) const DOCTOR: &str =
    "Exit codes: 0 if nothing failed (warnings do not count), 1 if something failed or a node did not respond.";
pub(crate) const SYNC_VERIFY: &str =
    "Exit codes: 0 if the states of all nodes are equal, 1 if a node's state differs or a node returned no digest.";
pub(crate) const AUDIT_VERIFY: &str = "Exit codes: 0 if all rows are intact, 1 if one was changed, inserted or removed, if the signature or its key is wrong, or if the cluster removed rows before their time.";
pub(crate) const ERASE: &str = "Exit codes: 1 if a node or an object store has not finished; the erasure continues.";
pub(crate) const HAND_OVER: &str = "Exit codes: 1 if the reserve has not answered in time; the cluster stays closed.";
pub(crate) const PROMOTE: &str = "Exit codes: 0 also if the node was already promoted, 1 if the promotion is refused, 2 if it needs a confirmation, without a terminal and without --yes, 5 if the node was promoted but something is lost or unprotected.";
pub(crate) const LATE_FILES: &str = "Exit codes: with --restore, 5 if an item was not restored or needs a check, and 1 if the restore failed and must be repeated. With --export, 1 if a file could not be exported; quarantined files are left out and do not count.";
pub(crate) const WHO: &str = "Exit codes: 1 if a node did not respond; the other connections are still listed.";
pub(crate) const STATUS: &str = "Exit codes: with --wait, 3 if the node is not ready in time.";
pub(crate) const CHANGES: &str = "Exit codes: 1 if an event was refused; the others are still changed.";
pub(crate) const NODE_REMOVE: &str = "Exit codes: with --wait, 3 on timeout; the removal continues.";
pub(crate) const SECRET_CHANGE: &str =
    "Exit codes: 1 if some nodes do not have the new secret after a minute; the change continues.";
pub(crate) const RUN: &str = "Exit codes: 0 after a clean shutdown, 2 if the node file is invalid, 70 if an essential component failed, 71 if the node was removed from its cluster, or the cluster was replaced by the reserve.";
pub(crate) const BACKUP: &str = "Exit codes: with --verify, 0 if the archive can be restored, otherwise 1. If a cluster is named, 0 also means that it has recorded the backup.";
pub(crate) const RECOVER: &str = "Exit codes: 5 if the node was created but something is lost or unprotected; with --dry-run and without --exit-code, 0 if recovery is possible, even if files are missing, otherwise 1; 2 without a terminal and without --yes.";
pub(crate) const DEMO: &str = "Exit codes: 0 if the file went through the cluster, no file was lost with --zones, and the nodes shut down cleanly, otherwise 1.";
pub(crate) const IMPORT: &str = "Exit codes: with --dry-run, 0 if the import would succeed, 1 if it would be refused.";
pub(crate) const CONFIGURATION_IMPORT: &str = "Exit codes: 0 if everything has moved, 5 if something needs a decision or cannot move; the files are written in both cases.";
pub(crate) const ACCOUNT_IMPORT: &str = "Exit codes: 5 if an account needs a decision; a new one is created disabled.";
pub(crate) const FILE_IMPORT: &str =
    "Exit codes: 5 if an account differs from its source afterwards; the output names each entry.";
pub(crate) const PROFILE_SHOW: &str = "Exit codes: 1 if no profile is in use or one of its files is missing, 2 if a file with a secret is readable by other users.";
pub(crate) const RECONCILE: &str = "Exit codes: 0 if the period is closed, 5 if files were left open or have an unknown outcome, 1 if a file was delivered again or the records have a gap. The report is written in each case. With --compare: 0 if both sides agree, 5 if only unknown outcomes remain, 1 for a difference or a gap, 2 if the list cannot be used.";
pub(crate) const ROUTE_TEST: &str = "Exit codes: 0 if the test passed, 1 if a step failed or the test is incomplete.";
