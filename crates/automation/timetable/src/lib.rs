//! Firing times of schedules. The crate is pure: it reads neither a clock nor the machine's time zone files, so all
//! nodes of one version compute the same times. Times are milliseconds since 1970.
//!
//! | file | subject |
//! |---|---|
//! | `timetable` | from local times to instants |
//! | `line`, `field`, `days` | the syntax of cron lines |
//! | `cron` | the local times that a line matches |
//! | `dialects` | lines of other schedulers that are ambiguous, or need another setting |
//! | `zone`, `holidays` | time zones, and days without firings |
//! | `windows` | maintenance windows |

mod cron;
mod days;
mod dialects;
mod field;
mod holidays;
mod line;
mod timetable;
mod windows;
mod zone;

pub use self::{dialects::CronAmbiguity, holidays::Holidays, timetable::Timetable, windows::Windows, zone::Zone};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimetableError {
    #[error("{0:?} is not a known time zone; use a name such as Europe/Berlin or UTC")]
    UnknownZone(String),
    #[error("{0:?} is not a valid holiday; write 2027-03-26 for one day, or 12-25 for every year")]
    InvalidHoliday(String),
    #[error(
        "a cron expression has 5 fields (minute, hour, day, month, weekday), 6 with seconds first, or 7 with years last, not {0}"
    )]
    FieldCount(usize),
    #[error("cron(…) has 6 fields (minute, hour, day, month, weekday, year), not {0}")]
    AmazonFieldCount(usize),
    /// The reason, and what to write instead.
    #[error("{0}")]
    OtherDialect(String),
    #[error("{0:?} is not known; use @hourly, @daily, @weekly, @monthly or @yearly")]
    UnknownShorthand(String),
    #[error(
        "{text:?} is not a valid {field}; use *, values from {min} to {max}, lists (1,3), ranges (1-5) or steps (*/2)"
    )]
    InvalidField { field: &'static str, text: String, min: i16, max: i16 },
    #[error("the interval must be between 1 second and 10 years")]
    InvalidInterval,
    #[error("the schedule never fires; check its days, months and holidays")]
    NeverFires,
    #[error(
        "{0:?} is not a valid window; write a start and a later end, as in `Sun 02:00-04:00`, `Mon-Fri 23:30-00:15`, \
         `daily 00:00-01:00`, `Sat 22:00-Mon 06:00` or `2027-01-09 22:00-2027-01-11 06:00`"
    )]
    InvalidWindow(String),
    #[error("there can be at most {0} windows; remove those that are over")]
    TooManyWindows(usize),
}
