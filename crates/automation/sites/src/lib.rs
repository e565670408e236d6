//! Clients for sites: partners' servers, buckets, and folders on the nodes.
//!
//! A delivery has two phases. `stage` does the work that is invisible to the partner, and may be repeated; `commit` makes the file visible.
//! Paths are relative to the base of the site, with `/` between names; the empty path is the base.
//!
//! | file | subject |
//! |---|---|
//! | `site` | a site: logging in, reusing a connection, and the connection test |
//! | `access` | whether `send` and `fetch` would work, for tests |
//! | `pool` | slots and idle connections |
//! | `connection` | when a connection may be reused |
//! | `kinds` | the kinds of sites, each declared once |
//! | `address`, `platform_settings` | URLs and settings, checked without I/O |
//! | `session` | examining, moving and removing files |
//! | `exclusive` | a step's connections, where each does one thing at a time |
//! | `listing` | listings, and what they leave out |
//! | `symbolic_links`, `hard_links` | the refusal to follow links that a partner may have made |
//! | `entry_marks` | entries that are not a partner's finished files |
//! | `offered_checksum` | the checksums that servers keep |
//! | `download` | reading a range of a file whose size is known |
//! | `whole_file` | reading a file to its end |
//! | `delivery` | staging, committing, and resolving unknown outcomes |
//! | `hidden_names` | the refusal to use a name that may be taken |
//! | `replacement` | replacing a file at a server that cannot rename onto it |
//! | `delivery_batch` | several deliveries at the same time, and their order |
//! | `upload` | writing a file, and verifying it under its temporary name |
//! | `upload_journal` | the record that reveals a collected temporary file |
//! | `comparison` | comparing a sent file with its original |
//! | `objects` | writing, verifying and deleting the objects of an object store |
//! | `transfer_options` | the commands and the type of a transfer over FTPS |
//! | `habits` | probing a server's quirks with a test file |
//! | `throttle` | the rate limit, progress, and the bytes of a source |
//! | `names` | acceptable paths and temporary names |
//! | `error` | errors, and which are worth retrying |
//! | `wording` | what the text of a refusal reveals |
//! | `fencing` | stopping the requests of a step that has lost its run |
//! | `protocol` | the operations that each kind of site provides |
//! | `sftp` | SFTP |
//! | `ftps` | FTP over TLS |
//! | `webdav`, `web_pages` | WebDAV and plain HTTPS; a gateway's page in place of a file |
//! | `s3` | S3 |
//! | `azure` | Azure Blob Storage |
//! | `smb` | Windows shares |
//! | `api` | HTTP APIs |
//! | `payload` | the parts of an upload to S3 or Azure |
//! | `oauth` | requests with an access token |
//! | `folder` | folders on the node |
//! | `http` | the HTTP client of WebDAV, S3, Azure and APIs |
//! | `retry_delay` | pauses before HTTP retries |
//! | `xml` | XML responses, within limits |
//! | `pinning` | certificates accepted by fingerprint |
//! | `proxy` | proxy tunnels and proxy logins |
//! | `edges` | connections through Edges, and the servers that an Edge must allow |
//! | `edge_http` | an HTTP client's connections through Edges |
//! | `secret_turns` | one login or upload at a time, so that a rejected secret is sent once |
//! | `login_failures` | logins that fail without an answer of the protocol |

mod access;
mod address;
mod api;
mod azure;
mod comparison;
mod connection;
mod delivery;
mod delivery_batch;
mod download;
mod edge_http;
mod edges;
mod entry_marks;
mod error;
mod exclusive;
mod fencing;
mod folder;
mod ftps;
mod habits;
mod hard_links;
mod hidden_names;
mod http;
mod kinds;
mod listing;
mod login_failures;
mod names;
mod oauth;
mod objects;
mod offered_checksum;
mod payload;
mod pinning;
mod platform_settings;
mod pool;
mod protocol;
mod proxy;
mod replacement;
mod retry_delay;
mod s3;
mod secret_turns;
mod session;
mod sftp;
mod site;
mod smb;
mod symbolic_links;
mod throttle;
mod transfer_options;
mod upload;
mod upload_journal;
mod web_pages;
mod webdav;
mod whole_file;
mod wording;
mod xml;

pub use access::SiteUse;
pub use address::{check_site, site_errors};
pub use azure::signature_expiry_ms;
pub use delivery::{CommitOutcome, Delivery, Staged};
pub use edges::{destination_of_url, destinations_of_site};
pub use entry_marks::EntryMark;
pub use error::{CommitError, SiteError};
pub use flotilla_cipher::{BlobHash, HashAlgorithm};
pub use ftps::fuzzing as ftps_fuzzing;
pub use habits::Habits;
pub use hard_links::{FileOwnership, OldUser, has_acl, has_default_acl};
pub use kinds::SiteKind;
pub use listing::{LeftOut, Listing, Presence};
pub use names::{delivery_tag, readable};
pub use objects::{ExpectedObject, SMALL_OBJECT_BYTES};
pub use pool::{ConnectionPool, PoolUsage, Slot};
pub use proxy::{HttpProxy, ProxyError, proxy_errors};
pub use session::{RemoteFile, Session};
pub use sftp::{fuzzing, presented_host_keys};
pub use site::{CONNECTIONS_DEFAULT, FurtherSecrets, Site, SiteConfig, connections_limit};
pub use throttle::{Chunks, Source};
pub use transfer_options::{TransferOptions, TransferReport};
pub use upload_journal::UploadJournal;
pub use whole_file::{Download, Reopening};
