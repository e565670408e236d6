//! Passwords of accounts, in the one place that the gateway and the admin server share.
//!
//! An Argon2id hash costs tens of milliseconds and 19 MiB on purpose, so three things stand around it here: a bound on
//! how many run and wait at once, a cache that answers a repeated password at the price of one HMAC, and the same amount
//! of work for a name that does not exist. This crate knows no accounts: the caller brings the stored hash.
//! [`LeakyBuckets`] limit how many wrong guesses are checked at all.
//!
//! | file | subject |
//! |---|---|
//! | `basic` | name and password in a header of HTTP |
//! | `cache` | passwords that were right a moment ago |
//! | `leaky_buckets` | a limit on attempts |
//! | `one_time_code` | codes of an authenticator |
//! | `other_hashes` | hashes that other servers have made |
//! | `passwords` | hashes, and how many are computed side by side |
//! | `random` | secrets that people copy |
//! | `waiting_room` | limits for connections before their login |

mod basic;
mod cache;
mod leaky_buckets;
mod one_time_code;
mod other_hashes;
mod passwords;
mod random;
mod waiting_room;

pub use basic::{BasicCredentials, parse_basic};
pub use leaky_buckets::{LeakyBuckets, Rate};
pub use one_time_code::{Authenticator, CODE_SECRET_BYTES, authenticator, code_step, qr_picture};
pub use passwords::{
    CredentialError, Limits, PASSWORD_BYTES_MAX, PASSWORD_CHARACTERS_MIN, PasswordRules, Passwords, check_hash,
    check_password, is_of_other_kind,
};
pub use random::{random_bytes, random_password, random_recovery_code};
pub use waiting_room::{Place, WAITING_BY_ADDRESS_MAX, WaitingRoom};
