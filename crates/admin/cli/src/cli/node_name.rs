//! Identifies a member on the command line, by id or by host.

use std::convert::Infallible;
use std::str::FromStr;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NodeName {
    Id(u64),
    Host(String),
}

impl FromStr for NodeName {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(text.parse().map_or_else(|_| Self::Host(text.to_owned()), Self::Id))
    }
}
