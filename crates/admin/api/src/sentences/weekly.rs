//! Weekdays and a clock time, and the cron lines that say the same.

/// The name in settings, and the name in sentences.
pub const DAYS: [(&str, &str); 7] = [
    ("mon", "Monday"),
    ("tue", "Tuesday"),
    ("wed", "Wednesday"),
    ("thu", "Thursday"),
    ("fri", "Friday"),
    ("sat", "Saturday"),
    ("sun", "Sunday"),
];

/// A set of weekdays. Bit 0 is Monday.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Weekdays(u8);

impl Weekdays {
    const ALL: Self = Self(0x7f);
    const MONDAY_TO_FRIDAY: Self = Self(0x1f);

    /// Reads a list such as `mon-wed,sat`. Numbers are not read, because schedulers count the days differently.
    pub fn parse(list: &str) -> Option<Self> {
        let day = |text: &str| DAYS.iter().position(|(day, _)| day.eq_ignore_ascii_case(text.trim()));
        let add = |all: u8, range: &str| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let first = day(first)?;
            let last = day(last)?;
            Some((0..=(last + 7 - first) % 7).fold(all, |all, offset| all | (1 << ((first + offset) % 7))))
        };
        list.split(',').try_fold(0, add).map(Self)
    }

    fn days(self) -> impl Iterator<Item = (&'static str, &'static str)> {
        DAYS.into_iter().enumerate().filter(move |(bit, _)| self.0 & (1_u8 << *bit) != 0).map(|(_, day)| day)
    }

    /// Every day by its name, as the checkboxes of a form send them.
    pub fn list(self) -> String {
        self.days().map(|(name, _)| name).collect::<Vec<_>>().join(",")
    }

    pub fn in_words(self) -> String {
        match self {
            Self::ALL => "every day".to_owned(),
            Self::MONDAY_TO_FRIDAY => "Monday to Friday".to_owned(),
            _ => format!("on {}", self.days().map(|(_, name)| name).collect::<Vec<_>>().join(", ")),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WeeklyTime {
    pub days: Weekdays,
    hour: u8,
    minute: u8,
}

fn hour_and_minute(hour: &str, minute: &str) -> Option<(u8, u8)> {
    let number = |text: &str, end: u8| {
        text.parse().ok().filter(|number| *number < end && text.bytes().all(|byte| byte.is_ascii_digit()))
    };
    number(hour, 24).zip(number(minute, 60))
}

/// Reads a time such as `06:30`.
pub fn clock_time(text: &str) -> Option<(u8, u8)> {
    text.trim().split_once(':').and_then(|(hour, minute)| hour_and_minute(hour, minute))
}

impl WeeklyTime {
    pub fn of_form(days: &str, time: &str) -> Option<Self> {
        let (hour, minute) = clock_time(time)?;
        Some(Self { days: Weekdays::parse(days)?, hour, minute })
    }

    /// `None` if the line says more than weekdays and one clock time.
    pub fn of_cron(line: &str) -> Option<Self> {
        let [minute, hour, "*", "*", days] = line.split_whitespace().collect::<Vec<_>>()[..] else { return None };
        let (hour, minute) = hour_and_minute(hour, minute)?;
        Some(Self { days: if days == "*" { Weekdays::ALL } else { Weekdays::parse(days)? }, hour, minute })
    }

    pub fn cron(self) -> String {
        let days = match self.days {
            Weekdays::ALL => "*".to_owned(),
            Weekdays::MONDAY_TO_FRIDAY => "mon-fri".to_owned(),
            days => days.list(),
        };
        format!("{} {} * * {days}", self.minute, self.hour)
    }

    pub fn clock(self) -> String {
        format!("{:02}:{:02}", self.hour, self.minute)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weekdays_and_a_time_round_trip_through_cron() {
        for (days, time, line) in [
            ("mon,tue,wed,thu,fri", "06:00", "0 6 * * mon-fri"),
            ("mon,tue,wed,thu,fri,sat,sun", "23:59", "59 23 * * *"),
            ("wed,sun", "00:05", "5 0 * * wed,sun"),
        ] {
            assert_eq!(WeeklyTime::of_form(days, time).unwrap().cron(), line);
            let read = WeeklyTime::of_cron(line).unwrap();
            assert_eq!((read.days.list().as_str(), read.clock().as_str()), (days, time));
        }
    }

    #[test]
    fn other_cron_lines_are_not_read_as_weekdays() {
        for line in
            ["0 6 1 * *", "*/5 * * * *", "0 6,18 * * mon", "0 0 6 * * mon", "0 6 * * 1-5", "0 6 * * fri#2", "@daily"]
        {
            assert_eq!(WeeklyTime::of_cron(line), None, "{line}");
        }
    }
}
