//! Authentication by HTTP Basic or browser session against the accounts of the replicated state, with a limit on guesses.

mod login;
mod session;

pub(crate) use login::authenticate;
pub(crate) use session::{COOKIE, Session, cookie_kind, renewed};
