//! SSH keys as people write them, and the host keys of the cluster.
//!
//! | file | subject |
//! |---|---|
//! | `public` | a public key in the form of OpenSSH or of RFC 4716 |
//! | `authorized_keys` | a file of them, with options |
//! | `new_keys` | keys that somebody adds to an account |
//! | `host` | the cluster's own keys: made, imported, sealed |
//! | `client` | a key pair for a client |
//! | `private` | the private key with which a node logs in at a site |

mod authorized_keys;
mod client;
mod host;
mod new_keys;
mod private;
mod public;

pub use authorized_keys::{AuthorizedKey, LineError, network, parse_authorized_keys};
pub use client::{ClientKey, begin_client_key};
pub use host::{
    HostKeyError, begin_host_keys, host_key_context, import_host_key, open_host_key, partner_factor_context,
};
pub use new_keys::{NewKeys, NewKeysError};
pub use private::{LoginKeyError, is_private_key, unlock_private_key};
pub use public::{PublicKeyError, PublicKeyText, parse_public_key};
pub use russh::keys::PublicKey;
