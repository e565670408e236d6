//! The formats in which other programs supply certificates and keys. The rest of the crate sees only DER.
//!
//! | file | subject |
//! |---|---|
//! | `content` | format detection: PEM in any text encoding, or binary |
//! | `certificates` | the certificates of a file: PEM, DER, PKCS#7 |
//! | `unsupported` | formats that are recognised but not supported, with the command that converts them |
//! | `old_keys` | private key formats that predate PKCS#8 |

mod certificates;
pub(crate) mod content;
pub(crate) mod old_keys;
mod unsupported;

pub use certificates::{CERTIFICATES_MAX_BYTES, certificates_to_pem, read_certificates};
pub(crate) use certificates::{in_binary, in_block};
pub use unsupported::ForeignForm;
