//! Sizes and times in settings. They keep the text that was typed, so that an export shows `10GB` again.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Mismatch, parse_duration, parse_size};

/// A size with its unit, such as `500MB` or `1.5 GiB`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String")]
pub struct Size(String);

/// A time with its unit, such as `90s`, `2m` or `7d`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String")]
pub struct TimeSpan(String);

impl Size {
    pub fn bytes(&self) -> u64 {
        parse_size(&self.0).unwrap_or_default()
    }
}

impl TimeSpan {
    pub fn duration(&self) -> Duration {
        parse_duration(&self.0).unwrap_or_default()
    }

    pub fn milliseconds(&self) -> u64 {
        u64::try_from(self.duration().as_millis()).unwrap_or(u64::MAX)
    }
}

macro_rules! checked_text {
    ($name:ident, $check:ident) => {
        impl FromStr for $name {
            type Err = Mismatch;

            fn from_str(text: &str) -> Result<Self, Mismatch> {
                $check(text).map(|_| Self(text.trim().to_owned()))
            }
        }

        impl TryFrom<String> for $name {
            type Error = Mismatch;

            fn try_from(text: String) -> Result<Self, Mismatch> {
                text.parse()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(&self.0)
            }
        }
    };
}

checked_text!(Size, parse_size);
checked_text!(TimeSpan, parse_duration);
