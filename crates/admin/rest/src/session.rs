//! Administrators' browser sessions. Each consists of a sealed cookie and a matching row in the state.

use flotilla_sessions::CookieKind;
pub(crate) use flotilla_sessions::{Opened, SessionCookie, draw_id};

pub(crate) const COOKIE: CookieKind = CookieKind::new("__Host-flotilla-session", b"flotilla v1 session cookie");
