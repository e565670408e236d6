//! The sheet that tells a partner how to connect. It has no secret, and nothing that the partner may not use.
//!
//! | file | subject |
//! |---|---|
//! | `sheet` | the document, and its plain text |
//! | `partner` | the sheet of an account or a login |
//! | `endpoints` | the addresses at which partners reach the cluster |
//! | `keys` | our OpenPGP keys that a partner needs |

mod endpoints;
mod keys;
mod partner;
mod sheet;

pub use endpoints::{Endpoint, NodeAddresses, endpoints};
pub use keys::{OurKey, our_keys, our_keys_in};
pub use partner::partner_sheet;
pub use sheet::{As2CertificateView, Sheet, SheetLine, SheetSection};
