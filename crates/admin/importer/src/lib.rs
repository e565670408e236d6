//! Translates the configuration of another server into a file for `apply` and a report, without I/O.
//!
//! Two rules hold throughout. No account gains access: a restriction without an equivalent disables the account. No route is written in
//! part: a step without an equivalent leaves all routes of its folder out.
//!
//! | file | subject |
//! |---|---|
//! | `openssh`, `securetransport` | the two sources |
//! | `options` | the operator's choices |
//! | `partner` | an account with its password, keys and networks |
//! | `draft` | the configuration file and the values file |
//! | `report` | the three classes of findings |
//! | `names` | valid and unique names |
//! | `networks` | sets of addresses |
//! | `wildcards` | patterns with `*` and `?` |

mod draft;
mod names;
mod networks;
pub mod openssh;
mod options;
mod partner;
mod report;
pub mod securetransport;
mod wildcards;

pub use draft::Translation;
pub use options::{Options, OptionsError, PasswordSource};
pub use report::{Finding, Report};
