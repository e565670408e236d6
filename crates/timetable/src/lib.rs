//! Firing times of schedules. The crate is pure: it reads neither a clock nor the machine's time zone files, so all
//! nodes of one version compute the same times. Times are milliseconds since 1970.

mod cron;
mod holidays;
mod timetable;
mod zone;

pub use self::{holidays::Holidays, timetable::Timetable, zone::Zone};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimetableError {
    #[error("{0:?} is not a known time zone; use a name such as Europe/Berlin or UTC")]
    UnknownZone(String),
    #[error("{0:?} is not a holiday; write 2027-03-26 for one day, or 12-25 for every year")]
    InvalidHoliday(String),
    #[error("a cron expression has 5 fields (minute, hour, day, month, weekday) or 6 with seconds first, not {0}")]
    FieldCount(usize),
    #[error("{0:?} is not known; use @hourly, @daily, @weekly, @monthly or @yearly")]
    UnknownShorthand(String),
    #[error(
        "{text:?} is not a valid {field}; use *, values from {min} to {max}, lists (1,3), ranges (1-5) or steps (*/2)"
    )]
    InvalidField { field: &'static str, text: String, min: i8, max: i8 },
    #[error("the interval must be between 1 second and 10 years")]
    InvalidInterval,
    #[error("the schedule never fires; check its days, months and holidays")]
    NeverFires,
}
