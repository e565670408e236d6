//! Converts local times to instants, across daylight saving changes.

use std::time::Duration;

use jiff::{
    SignedDuration, Timestamp,
    tz::{AmbiguousOffset, TimeZone},
};

use crate::{Holidays, TimetableError, Zone, cron::Cron, dialects::advice_for_unreadable, line::CronLine};

/// How far a search looks ahead. The rarest day, a 29 February on a given weekday, recurs within 40 years.
const HORIZON_YEARS: i16 = 100;
const INTERVAL_MAX: Duration = Duration::from_secs(3653 * 86_400);
const ONE_SECOND: SignedDuration = SignedDuration::from_secs(1);

#[derive(Clone, Debug)]
pub struct Timetable {
    recurrence: Recurrence,
    zone: TimeZone,
    holidays: Holidays,
}

#[derive(Clone, Debug)]
enum Recurrence {
    Cron(Cron),
    Every { interval_ms: i64 },
}

impl Timetable {
    /// Reads five fields, six with seconds first, seven with years last, AWS's `cron(…)`, or a shorthand such as `@daily`.
    /// Check new lines with [`crate::CronAmbiguity`] too.
    ///
    /// With fixed hours, times that the clock skips fire once at the end of the gap, and repeated times fire only the first
    /// time. With wildcard hours (`*`, `*/2`), the schedule fires whenever the clock shows a matching time.
    pub fn cron(expression: &str, zone: Zone, holidays: Holidays) -> Result<Self, TimetableError> {
        let cron = CronLine::split(expression).and_then(|line| Cron::new(&line));
        let cron =
            cron.map_err(|error| advice_for_unreadable(expression).map_or(error, TimetableError::OtherDialect))?;
        Self::new(Recurrence::Cron(cron), zone, holidays)
    }

    /// Fires at multiples of `interval` since 1970 in UTC. The zone only determines when holidays begin and end.
    pub fn every(interval: Duration, zone: Zone, holidays: Holidays) -> Result<Self, TimetableError> {
        if !(Duration::from_secs(1)..=INTERVAL_MAX).contains(&interval) {
            return Err(TimetableError::InvalidInterval);
        }
        Self::new(Recurrence::Every { interval_ms: interval.as_millis() as i64 }, zone, holidays)
    }

    fn new(recurrence: Recurrence, zone: Zone, holidays: Holidays) -> Result<Self, TimetableError> {
        let timetable = Self { recurrence, zone: zone.time_zone(), holidays };
        timetable.next_after(0).map(|_| timetable).ok_or(TimetableError::NeverFires)
    }

    /// The first firing later than `after_ms`, if there is any within a hundred years.
    pub fn next_after(&self, after_ms: u64) -> Option<u64> {
        let after_ms = i64::try_from(after_ms).ok()?;
        let after = Timestamp::from_second(after_ms / 1000).ok()?;
        let last_year = self.zone.to_datetime(after).year() + HORIZON_YEARS;
        let next = match &self.recurrence {
            Recurrence::Cron(cron) if cron.has_wildcard_hours => self.next_on_the_clock(cron, after, last_year),
            Recurrence::Cron(cron) => self.next_fixed(cron, after, last_year),
            Recurrence::Every { interval_ms } => self.next_multiple(*interval_ms, after_ms, last_year),
        };
        next?.as_millisecond().try_into().ok()
    }

    /// The latest firing in `(after_ms, until_ms]`. Bisects, so the number of firings does not matter.
    pub fn last_within(&self, after_ms: u64, until_ms: u64) -> Option<u64> {
        let next = |after_ms| self.next_after(after_ms).filter(|next_ms| *next_ms <= until_ms);
        let mut found_ms = next(after_ms)?;
        let mut latest_ms = until_ms;
        while found_ms < latest_ms {
            let middle_ms = found_ms.midpoint(latest_ms);
            match next(middle_ms) {
                Some(next_ms) => found_ms = next_ms,
                None => latest_ms = middle_ms,
            }
        }
        Some(found_ms)
    }

    fn next_fixed(&self, cron: &Cron, after: Timestamp, last_year: i16) -> Option<Timestamp> {
        let mut local = self.zone.to_datetime(after);
        loop {
            local = cron.first_from(local.checked_add(ONE_SECOND).ok()?, last_year, &self.holidays)?;
            let ambiguous = self.zone.to_ambiguous_timestamp(local);
            let mut instant = ambiguous.earlier().ok()?;
            if matches!(ambiguous.offset(), AmbiguousOffset::Gap { .. }) {
                instant = self.zone.following(instant).next()?.timestamp();
            }
            if instant > after {
                return Some(instant);
            }
        }
    }

    /// Searches one period with a constant UTC offset at a time.
    fn next_on_the_clock(&self, cron: &Cron, after: Timestamp, last_year: i16) -> Option<Timestamp> {
        let mut start = after.checked_add(ONE_SECOND).ok()?;
        loop {
            let offset = self.zone.to_offset(start);
            let instant =
                offset.to_timestamp(cron.first_from(offset.to_datetime(start), last_year, &self.holidays)?).ok()?;
            match self.zone.following(start).next() {
                Some(transition) if transition.timestamp() <= instant => start = transition.timestamp(),
                _ => return Some(instant),
            }
        }
    }

    fn next_multiple(&self, interval_ms: i64, mut after_ms: i64, last_year: i16) -> Option<Timestamp> {
        loop {
            let instant = Timestamp::from_millisecond((after_ms / interval_ms + 1) * interval_ms).ok()?;
            let date = Some(self.zone.to_datetime(instant).date()).filter(|date| date.year() <= last_year)?;
            if !self.holidays.contains(date) {
                return Some(instant);
            }
            let midnight = self.zone.to_timestamp(date.tomorrow().ok()?.into()).ok()?;
            after_ms = instant.as_millisecond().max(midnight.as_millisecond() - 1);
        }
    }
}
