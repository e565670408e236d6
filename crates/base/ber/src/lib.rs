//! BER and DER (X.690), as far as CMS, PKCS#7 and PKCS#12 use them. Each reader limits the depth of its input.
//!
//! | file | subject |
//! |---|---|
//! | `der` | tags, and writing |
//! | `length` | the length of an element, for both readers and the writer |
//! | `rewrite` | a small file in memory, as DER for other parsers |
//! | `stream` | a CMS container of any size, in pieces |

pub mod der;
mod length;
mod rewrite;
mod stream;

pub use rewrite::to_der;
pub use stream::{BerError, Decoder, Element, Event, Head};
