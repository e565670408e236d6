//! Sizes and durations in settings. They keep the original text, so that `10GB` is exported as `10GB`.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::duration::before_ms;
use crate::{Mismatch, has_months, parse_duration, parse_size};

/// A size with its unit, such as `500MB` or `1.5 GiB`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String")]
pub struct Size(String);

/// A duration with its unit, such as `90s`, `2m`, `7d` or `3 months`.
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

    pub fn has_months(&self) -> bool {
        has_months(&self.0)
    }

    /// Subtracts this duration from `now_ms`, saturating at 0. Months and years follow the calendar; a fixed length could cause files to be
    /// deleted several days early.
    pub fn before_ms(&self, now_ms: u64) -> u64 {
        before_ms(&self.0, now_ms).unwrap_or(0)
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
