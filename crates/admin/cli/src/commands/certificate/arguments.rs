//! `flotilla cert`

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};

use crate::cli::{ConnectionArguments, KeyStoreArguments, Lifetime};
use crate::list::ListArguments;

#[derive(Debug, Subcommand)]
pub(crate) enum CertificateCommand {
    /// Issue a certificate from a node's internal CA.
    Generate {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        #[command(flatten)]
        alias: AliasArgument,
        /// Issue a certificate that is not bound to a node. Distribute it with `cert export` and `cert import`.
        #[arg(long)]
        shared: bool,
        #[command(flatten)]
        subject: SubjectArguments,
        /// Validity period, such as 397d, 12h, 30m or 90s.
        #[arg(long)]
        lifetime: Option<Lifetime>,
        /// Replace an existing certificate with this name.
        #[arg(long)]
        replace: bool,
    },
    /// Show the certificates of all nodes, or of one.
    List {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one certificate, and its chain in PEM.
    Show {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        #[command(flatten)]
        alias: AliasWordOrOption,
    },
    /// Write a certificate with its chain and key to a password-protected file.
    Export {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        #[command(flatten)]
        alias: AliasArgument,
        /// File to write; it must not exist yet.
        #[arg(long)]
        out: PathBuf,
        #[arg(long, value_enum, default_value_t)]
        format: FileFormat,
        #[command(flatten)]
        password: PasswordArguments,
        /// With --format pem: leave the private key unencrypted, readable by anyone who gets the file.
        #[arg(long, conflicts_with = "file_password")]
        no_password: bool,
    },
    /// Import a certificate and its key into a node, from PKCS#12 or PEM.
    #[command(visible_alias = "add")]
    Import {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        /// The file; `-` reads standard input.
        file: PathBuf,
        /// The certificate name. [default: the name in the file]
        #[arg(long)]
        alias: Option<String>,
        #[command(flatten)]
        password: PasswordArguments,
        /// The file is PEM with a key that is not encrypted, or PKCS#12 with an empty password.
        #[arg(long, conflicts_with = "file_password")]
        no_password: bool,
        /// Replace an existing certificate with this name.
        #[arg(long)]
        replace: bool,
    },
    /// Renew a certificate from an internal CA, with the same names and lifetime and a new key.
    Renew {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        #[command(flatten)]
        alias: AliasWordOrOption,
    },
    /// Revoke a certificate on all nodes. Takes effect within a second, even on open connections.
    Revoke {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        /// Serial number, in hexadecimal.
        #[arg(long, required_unless_present = "alias", conflicts_with = "alias")]
        serial: Option<String>,
        /// The certificate name, on the node named by --node.
        #[arg(long)]
        alias: Option<String>,
        /// The reason to record.
        #[arg(long, default_value = "")]
        reason: String,
        /// Revoke even if a node uses the certificate. The node is disconnected until it has another one.
        #[arg(long)]
        force: bool,
    },
    /// Show revoked certificates.
    Revocations {
        #[command(flatten)]
        connection: ConnectionArguments,
    },
    /// Remove a certificate and its key.
    #[command(alias = "delete")]
    Remove {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        #[command(flatten)]
        alias: AliasWordOrOption,
    },
    /// Create a key, which stays on the node, and a request (PKCS#10) for another CA.
    Csr {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        #[command(flatten)]
        alias: AliasArgument,
        #[command(flatten)]
        subject: SubjectArguments,
        /// File to write instead of standard output.
        #[arg(long)]
        out: Option<PathBuf>,
        /// Cancel a pending request and delete its key.
        #[arg(long, conflicts_with_all = ["out", "common_name", "san"])]
        cancel: bool,
    },
    /// Show a node's pending certificate requests.
    Requests {
        #[command(flatten)]
        key_store: KeyStoreArguments,
    },
    /// Import the certificate that a CA has issued for a request.
    ImportReply {
        #[command(flatten)]
        key_store: KeyStoreArguments,
        #[command(flatten)]
        alias: AliasArgument,
        /// PEM, DER or PKCS#7 (.p7b), with the chain if the CA sends it; `-` reads standard input.
        file: PathBuf,
    },
}

#[derive(Debug, Args)]
pub(crate) struct AliasArgument {
    /// The certificate name.
    #[arg(long)]
    pub(crate) alias: String,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct AliasWordOrOption {
    /// The certificate name.
    #[arg(value_name = "ALIAS")]
    alias_word: Option<String>,
    /// The certificate name, as an option.
    #[arg(long)]
    alias: Option<String>,
}

impl AliasWordOrOption {
    pub(crate) fn text(&self) -> &str {
        self.alias_word.as_deref().or(self.alias.as_deref()).unwrap_or_default()
    }
}

/// The subject of the new certificate.
#[derive(Debug, Args)]
pub(crate) struct SubjectArguments {
    /// Common name. [default: the node's name, or the cluster's name for a shared certificate]
    #[arg(long)]
    pub(crate) common_name: Option<String>,
    /// DNS name or address for the certificate, replacing the default; may be repeated. [default: the node's names, or all nodes' names for
    /// a shared certificate]
    #[arg(long)]
    pub(crate) san: Vec<String>,
    /// Key type: ecdsa-p256, ecdsa-p384, ed25519, rsa-2048, rsa-3072, rsa-4096.
    #[arg(long, default_value = "ecdsa-p256")]
    pub(crate) key: flotilla_pki::KeyAlgorithm,
}

#[derive(Debug, Args)]
pub(crate) struct PasswordArguments {
    /// File whose first line is the password of the certificate file. Without this option, the password is read from standard input.
    #[arg(long)]
    pub(crate) file_password: Option<PathBuf>,
}

/// File formats for a certificate with its key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum FileFormat {
    /// PKCS#12 with AES-256 and SHA-256.
    #[default]
    P12,
    /// PKCS#12 with 3DES and SHA-1, for old programs.
    P12Legacy,
    /// Key and chain in PEM.
    Pem,
}
