//! Authenticates requests by HTTP Basic or browser session against the accounts in the replicated state, and rate-limits password guesses.

mod login;
mod session;

pub(crate) use login::authenticate;
pub(crate) use session::{COOKIE, COOKIE_AFTER_CODE, Session, cookie_kind, renewed};
