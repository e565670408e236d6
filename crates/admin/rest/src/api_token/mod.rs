//! The parts of API tokens that are not in the replicated log: the secret that a program presents, and the time of last use.

mod last_use;
mod secret;

pub(crate) use last_use::LastUse;
pub(crate) use secret::ApiTokenSecret;
