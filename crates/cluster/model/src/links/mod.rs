//! Links to files, and file requests. Both are [grants](crate::grants) for somebody without a login. See `docs/design/links.md`.
//!
//! | file | subject |
//! |---|---|
//! | `link` | the part of a grant that describes a link |
//! | `refusal` | why a link cannot be made or used |
//! | `access` | the checks of each use: a link never gives more than its maker has now |
//! | `making` | new links, by a person or by a `share` step |
//! | `uses` | the count of a link's uses, and its last one |
//! | `downloads` | the record of downloads, including resumed ones |
//! | `uploads` | the files that answer a request, and the routes that take them |
//! | `expiry` | the mail about the link of a `share` step that nobody has used |
//! | `withdrawal` | the links of a run that is held or fails after its `share` step |

mod access;
mod downloads;
mod expiry;
mod link;
mod making;
mod refusal;
mod uploads;
mod uses;
mod withdrawal;

pub use crate::partners::LinkPolicy;
pub use access::{check_download, check_open, check_upload, is_enabled, may_make, obstacle};
pub(crate) use downloads::{is_by_third_party, note_download};
pub(crate) use expiry::report_unused;
pub use link::{FileRequest, Link, LinkMaker, LinkSubject, LinkedFile};
pub use making::{LinkTerms, NewLink, NewLinkSubject, lifetime_max_ms, upload_bytes_max};
pub(crate) use making::{add_link, release_holdings, share_files};
pub use refusal::LinkRefusal;
pub use uploads::{guest_remote, is_routed, rejected_files, split_guest_remote};
pub(crate) use uploads::{is_unrouted_guest_file, note_requested_file, store_requested};
pub(crate) use withdrawal::cancel_unchecked;
