//! The Cryptographic Message Syntax (RFC 5652), as far as AS2 uses it. `flotilla_ber` reads and writes the encoding.
//!
//! | file | subject |
//! |---|---|
//! | `oid` | object identifiers, and the parameters of algorithms |
//! | `cipher` | AES-CBC, 3DES and AES-GCM as streams |
//! | `envelope` | the content key and its RSA encryption |
//! | `sign`, `verify` | signatures |

pub(crate) mod cipher;
pub(crate) mod envelope;
pub(crate) mod oid;
mod sign;
pub(crate) mod verify;

use flotilla_ber::BerError;

use crate::error::Cause;

pub use envelope::Encryption;
pub use sign::Signing;
pub use verify::Signature;

pub(crate) const UNEXPECTED: Cause = Cause::Malformed(BerError::Unexpected.reason());

impl From<BerError> for Cause {
    fn from(error: BerError) -> Self {
        Self::Malformed(error.reason())
    }
}
