//! Arguments that select a cluster, or the folder of a stopped node.

use std::path::PathBuf;

use clap::Args;

/// How to connect to the cluster: through a node's folder, over the network, or with a profile.
#[derive(Debug, Default, Args)]
pub struct ConnectionArguments {
    /// Node file of a node on this host; its folder holds the credentials. [default: ./flotilla.toml, then ./flotilla/flotilla.toml, then
    /// /etc/flotilla/flotilla.toml, then /var/lib/flotilla/flotilla.toml]
    #[arg(long, short, conflicts_with_all = ["url", "profile"])]
    pub config: Option<PathBuf>,
    /// Connection profile to use: see `flotilla profile`. [env: FLOTILLA_PROFILE]
    #[arg(long, value_name = "NAME", conflicts_with = "url")]
    pub profile: Option<String>,
    /// Admin URL of any node, such as https://ft1.example.org:8444; may be repeated. If one does not respond, the next is tried.
    #[arg(long, requires = "ca")]
    pub url: Vec<String>,
    /// Administrator name, for use with --url.
    #[arg(long, requires = "url")]
    pub(crate) user: Option<String>,
    /// File with an API token, readable only by its owner (mode 0600). Use with --url instead of --user.
    #[arg(long, requires = "url", conflicts_with_all = ["user", "password_file"])]
    pub(crate) token_file: Option<PathBuf>,
    /// File with the administrator's password, readable only by its owner (mode 0600). Default: standard input.
    #[arg(long, requires = "url")]
    pub(crate) password_file: Option<PathBuf>,
    /// PEM file with an administrator's client certificate. Use with --url instead of --user; see `flotilla admin certificate`.
    #[arg(long, requires_all = ["url", "client_key"], conflicts_with_all = ["user", "token_file", "password_file"])]
    pub(crate) client_cert: Option<PathBuf>,
    /// PEM file with the certificate's unencrypted private key, readable only by its owner (mode 0600).
    #[arg(long, requires = "client_cert")]
    pub(crate) client_key: Option<PathBuf>,
    /// PEM file with the CA of that node, or the CAs of all nodes.
    #[arg(long, requires = "url")]
    pub(crate) ca: Option<PathBuf>,
    /// Make the change without the approval that four eyes requires. Works only with a node file, on that node's host. The reason goes to
    /// the audit log, the server log and `doctor`.
    #[arg(long, value_name = "REASON", conflicts_with_all = ["url", "profile"])]
    pub(crate) emergency: Option<String>,
    /// The reason that approvers read, such as a ticket. It is kept only if the change has to wait for approval.
    #[arg(long, value_name = "TEXT", conflicts_with = "emergency")]
    pub(crate) request_reason: Option<String>,
}

/// Selects the key store of a cluster node, or the one in a stopped node's folder.
#[derive(Debug, Args)]
pub(crate) struct KeyStoreArguments {
    #[command(flatten)]
    pub(crate) connection: ConnectionArguments,
    /// Node id. [default: the node that responds; for `list`, all nodes]
    #[arg(long)]
    pub(crate) node: Option<u64>,
    /// Use the folder of a stopped node instead of a cluster.
    #[arg(long, conflicts_with_all = ["config", "profile", "url", "node"])]
    pub(crate) dir: Option<PathBuf>,
}
