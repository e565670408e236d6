//! The cut-off of a `guard` step: a time of day, working days and holidays, all in one time zone.

use flotilla_model::State;
use flotilla_settings::SettingError;
use flotilla_timetable::{Holidays, Zone};
use jiff::{Timestamp, ToSpan, ZonedDateTime};

use crate::GuardStep;
use crate::kinds::{days, minute};
use crate::schedule::{holidays, zone};

pub(crate) struct CutOff {
    zone: Zone,
    minute: u16,
    /// One bit for each working day, from Monday on.
    days: u8,
}

/// Why files are held at this time.
#[derive(Debug, thiserror::Error)]
pub(super) enum Lateness {
    #[error("it is {now}, and the cut-off is at {:02}:{:02}", .minute / 60, .minute % 60)]
    AfterCutOff { now: String, minute: u16 },
    #[error("it is {0}, which is not a working day")]
    DayOff(String),
    #[error("it is {0}, which is a holiday")]
    Holiday(String),
    #[error("the file has missed the cut-off of the day on which its archive arrived")]
    LateArchive,
    #[error("the cut-off cannot be checked: {0}")]
    Setting(#[from] SettingError),
    #[error("the cut-off cannot be checked: {0}")]
    Time(#[from] jiff::Error),
}

impl CutOff {
    pub(crate) fn of(step: &GuardStep) -> Result<Option<Self>, SettingError> {
        let Some(time) = &step.cut_off else { return Ok(None) };
        let minute = minute(time).filter(|minute| *minute > 0);
        let minute = minute.ok_or_else(|| SettingError::new("cut_off", "write a time from 00:01 to 24:00"))?;
        let days = step.days.iter().try_fold(0, |all, text| Some(all | days(text)?));
        let days = days.ok_or_else(|| SettingError::new("days", "use a form such as mon-fri or sat,sun"))?;
        Ok(Some(Self { zone: zone(step.time_zone.as_deref())?, minute, days: if days == 0 { 0x7f } else { days } }))
    }

    fn instant_today(&self, holidays: &Holidays, now: &ZonedDateTime) -> Result<u64, Lateness> {
        let in_words = || now.strftime("%a %Y-%m-%d %H:%M %Z").to_string();
        if self.days & (1 << now.weekday().to_monday_zero_offset()) == 0 {
            return Err(Lateness::DayOff(in_words()));
        }
        if holidays.contains(now.date()) {
            return Err(Lateness::Holiday(in_words()));
        }
        // The minutes are added to the local time, so a change of the clocks does not move the cut-off.
        let local = now.date().at(0, 0, 0, 0).checked_add(i64::from(self.minute).minutes())?;
        match local.to_zoned_datetime(self.zone.time_zone())?.timestamp() {
            at if at > now.timestamp() => Ok(at.as_millisecond() as u64),
            _ => Err(Lateness::AfterCutOff { now: in_words(), minute: self.minute }),
        }
    }
}

/// Today's cut-off, if the step has one and it is still ahead.
pub(super) fn judge(state: &State, step: &GuardStep, now_ms: u64) -> Result<Option<u64>, Lateness> {
    let Some(cut_off) = CutOff::of(step)? else { return Ok(None) };
    let holidays =
        step.calendar.as_deref().map(|name| holidays(&state.integrations, name)).transpose()?.unwrap_or_default();
    let now = Timestamp::from_millisecond(now_ms as i64)?.to_zoned_datetime(cut_off.zone.time_zone());
    cut_off.instant_today(&holidays, &now).map(Some)
}

/// Like [`judge`]. A member belongs to the day of its archive, so a late hand-over does not give it the next day's cut-off.
/// A later day's run, such as that of a schedule, treats it like an upload.
pub(super) fn judge_with_archive(
    state: &State,
    step: &GuardStep,
    now_ms: u64,
    in_archive_ms: Option<std::ops::Range<u64>>,
) -> Result<Option<u64>, Lateness> {
    let today = judge(state, step, now_ms)?;
    let is_of_today = |at_ms: u64| judge(state, step, at_ms.min(now_ms)).ok() == Some(today);
    let is_late = in_archive_ms.is_some_and(|period| is_of_today(period.end) && !is_of_today(period.start));
    if is_late { Err(Lateness::LateArchive) } else { Ok(today) }
}
