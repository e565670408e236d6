//! The place of an account's folders in the paths that SFTP and FTPS clients see. Scripts from another server begin with its paths,
//! such as `/home/ann/in`.

use flotilla_model::Login;

use super::names::{joined, valid};
use crate::codes;
use crate::problem::Problem;

/// A path as the client sees it, and one inside the account, both have no `/` at either end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Home {
    /// The client's path of the top folder.
    top: String,
    /// The client's path of the folder in which the session begins.
    start: String,
}

impl Home {
    pub(super) fn of(login: Login<'_>) -> Self {
        let [settings, _] = login.limits();
        let top = settings.home_path().unwrap_or_default();
        let top = top.replace("{account}", login.account.name.as_str()).replace("{login}", login.old_name());
        Self::new(&top, settings.start_folder().unwrap_or_default())
    }

    fn new(top: &str, start_folder: &str) -> Self {
        let top = joined("", top);
        Self { start: joined(&top, start_folder), top }
    }

    pub fn start(&self) -> &str {
        &self.start
    }

    /// The client's path for an argument, which may be relative to the client's path `current`. `~` is the start.
    pub fn absolute(&self, current: &str, raw: &[u8]) -> Result<String, Problem> {
        let text = std::str::from_utf8(raw)
            .map_err(|_| Problem::new(&codes::BAD_PATH, "names must be UTF-8: set the client to UTF-8"))?;
        Ok(match text.strip_prefix('~').filter(|rest| rest.is_empty() || rest.starts_with('/')) {
            Some(rest) => joined(&self.start, rest),
            None => joined(if text.starts_with('/') { "" } else { current }, text),
        })
    }

    /// Whether the client's path is a folder above the top one. Clients may pass through those, but not use them.
    pub fn is_above(&self, absolute: &str) -> bool {
        absolute != self.top && below(&self.top, absolute).is_some()
    }

    /// The path in the account for a client's path.
    pub fn inside(&self, absolute: &str) -> Result<String, Problem> {
        let code = if self.is_above(absolute) { &codes::NO_RIGHT } else { &codes::NOT_FOUND };
        let outside = || Problem::new(code, format!("/{absolute:.300} is outside your folder /{}", self.top));
        valid(below(absolute, &self.top).ok_or_else(outside)?.to_owned())
    }

    /// The client's path for a path in the account.
    pub fn shown(&self, path: &str) -> String {
        joined(&self.top, path)
    }

    /// The path in the account for an argument that is relative to the start.
    pub fn resolve(&self, raw: &[u8]) -> Result<String, Problem> {
        self.inside(&self.absolute(&self.start, raw)?)
    }
}

/// The rest of `path` after `folder`.
fn below<'a>(path: &'a str, folder: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(folder)?;
    if rest.is_empty() || folder.is_empty() { Some(rest) } else { rest.strip_prefix('/') }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_old_servers_paths_lead_into_the_account() {
        let home = Home::new("/home/ann/", "upload");
        for (raw, expected) in [
            (".", Ok("upload")),
            ("pay.xml", Ok("upload/pay.xml")),
            ("~/x", Ok("upload/x")),
            ("../out", Ok("out")),
            ("/home/ann", Ok("")),
            ("/home/ann/in/../out/x", Ok("out/x")),
            ("/home/anna/x", Err("not-found")),
            ("/in/x", Err("not-found")),
            ("../../bob/x", Err("not-found")),
            ("/home", Err(codes::NO_RIGHT.code)),
            ("/", Err(codes::NO_RIGHT.code)),
        ] {
            let resolved = home.resolve(raw.as_bytes());
            assert_eq!(resolved.as_deref().map_err(|problem| problem.code().code), expected, "{raw}");
        }
        assert_eq!((home.start(), home.shown("in").as_str()), ("home/ann/upload", "home/ann/in"));
    }
}
