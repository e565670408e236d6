//! Why a promotion, a rehearsal or the listing of late files failed.

use std::io;
use std::path::PathBuf;

use flotilla_consensus::{BeginError, ReplayError};
use flotilla_files::{OpenError, StoreError};
use flotilla_model::Rejection;

use crate::data_dir::DataDirError;
use crate::root_key::RootKeyError;
use crate::setup::{RecoverError, RestoreError};

/// Each command can be repeated once the cause is fixed.
#[derive(Debug, thiserror::Error)]
pub enum PromoteError {
    #[error("the node in {folder:?} is running: stop it, promote it, and start it again")]
    Running { folder: PathBuf },
    #[error("{folder:?} belongs to another user: run the command as that user, such as with \"sudo -u '#{owner}'\"")]
    OtherUser { folder: PathBuf, owner: u32 },
    #[error("{folder:?} is not the folder of a reserve that has followed its cluster: run this on the reserve's host")]
    NotReserve { folder: PathBuf },
    #[error(
        "this reserve was removed from its cluster, so its data is out of date; 'flotilla recover' can still use it"
    )]
    Removed,
    #[error(
        "this reserve follows an isolated copy, whose promotion would deliver the original's files again: practise with 'flotilla reserve \
         rehearse', or end the isolation first with 'flotilla processing start'"
    )]
    Isolated,
    #[error("the cluster was already replaced by its reserve {address}: join the new cluster with an empty folder")]
    Replaced { address: String },
    #[error(
        "the main cluster has not handed over to this reserve: start the reserve, run 'flotilla reserve hand-over' and wait until it ends; \
         if the main cluster is lost, add --force"
    )]
    NoHandOver,
    #[error(
        "the hand-over is incomplete, because the contents of {files} files are missing here: start the reserve, and wait until \
         'flotilla reserve hand-over' ends"
    )]
    Incomplete { files: usize },
    #[error("the disk of {folder:?} is full: free at least {lacking_mib} MiB, and repeat the command")]
    NoSpace { folder: PathBuf, lacking_mib: u64 },
    #[error(
        "the main cluster is closed, but this reserve has not confirmed the hand-over: start the reserve, and wait until 'flotilla reserve \
         hand-over' ends; if the main cluster is lost, add --force"
    )]
    Unconfirmed,
    #[error(
        "{times}, and the two differed while the cluster worked, so the promotion could delete files early: correct the clock; \
         if it is right, start the reserve and run 'flotilla clock confirm', or, if the main cluster is lost, \
         save the report of 'flotilla reserve rehearse' and delete {progress_file:?}, without which the possible loss is unknown"
    )]
    ClockAhead { times: String, progress_file: PathBuf },
    #[error("the old cluster has no file {name:?}: name it as ACCOUNT/PATH")]
    NoSuchFile { name: String },
    #[error("the main cluster is open again ({address}), so the hand-over no longer holds: repeat it")]
    Reopened { address: String },
    #[error(
        "a primary of the old cluster answers (through {address}): switch without loss with 'flotilla reserve hand-over', or stop all \
         nodes of the old cluster first"
    )]
    PrimaryAnswers { address: String },
    #[error(
        "this folder is a copy of the reserve that runs at {address}, and its promotion would stop the main cluster: use 'flotilla reserve \
         rehearse' for a test, or stop that reserve and promote it"
    )]
    CopyOfReserve { address: String },
    #[error(
        "this folder is a copy, and its original may already have been promoted and have delivered files: stop the old cluster and add \
         --force, which holds them; only if the original has not been used since the copy was made, create the file raft/moved instead"
    )]
    CopiedFolder,
    #[error(
        "the node at {address} is running, but does not recognise this reserve: the old cluster may have changed its cluster secret, and \
         may have a primary; stop that node first"
    )]
    Unrecognised { address: String },
    #[error(
        "the copy would take the reserve's port {port}: choose other ports with --cluster-port, --admin-port and --transfer-port"
    )]
    SamePort { port: u16 },
    #[error(
        "no folder has a record of the promotion: copy promotion.json from the promoted node, and name it with --promotion; \
         after another recovery, add --all or --restore"
    )]
    NoPromotion,
    #[error("{folder:?} does not belong to the cluster {cluster}, which the promotion replaced")]
    OtherCluster { folder: PathBuf, cluster: String },
    #[error("{folder:?} and {other:?} belong to different clusters: name only the folders of the old cluster")]
    TwoClusters { folder: PathBuf, other: PathBuf },
    #[error(
        "{folder:?} is only one of its node's logs that may have late files: move it out of the data folder, and run the \
         command for each of the two folders"
    )]
    SeveralLogs { folder: PathBuf },
    #[error("{folder:?} is not empty: choose another folder for the export")]
    ExportNotEmpty { folder: PathBuf },
    #[error("{0}; 'flotilla recover' can leave out the damaged part of a log")]
    Replay(ReplayError),
    #[error("the log cannot be read: {0}")]
    Log(io::Error),
    #[error(transparent)]
    NewLog(#[from] BeginError),
    #[error("the folder for files cannot be used: {0}")]
    Files(#[from] OpenError),
    #[error("a file cannot be read or stored: {0}")]
    File(#[from] StoreError),
    #[error("the reserve's state cannot be promoted: {0}")]
    State(#[from] Rejection),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    RootKey(#[from] RootKeyError),
    #[error(transparent)]
    Secret(#[from] flotilla_pki::StoreError),
    #[error(transparent)]
    Restore(#[from] RestoreError),
    #[error(transparent)]
    Folder(#[from] RecoverError),
    #[error("the command ended unexpectedly: {reason}")]
    Failed { reason: String },
}

impl PromoteError {
    pub(super) fn failed(reason: impl std::fmt::Display) -> Self {
        Self::Failed { reason: format!("{reason:#}") }
    }
}
