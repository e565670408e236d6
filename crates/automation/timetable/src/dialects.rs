//! Cron lines written for other schedulers that are ambiguous or need a different setting here.
//!
//! A stored line never changes its meaning. Ambiguous lines can therefore still be read, and only new ones are refused.

use crate::cron::Cron;
use crate::days::{DayRule, WeekdayNumbering, in_names};
use crate::line::{CronLayout, CronLine, argument_of, is_wildcard, normalised};

/// A line that schedulers read in different ways.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CronAmbiguity {
    /// Why the line is ambiguous, and a replacement line for each possible meaning.
    pub advice: String,
    /// How a stored schedule runs, as a phrase that follows "runs".
    pub present_meaning: String,
}

impl CronAmbiguity {
    pub fn of(expression: &str) -> Option<Self> {
        let line = CronLine::split(expression).ok()?;
        misplaced_question_mark(&line).or_else(|| weekday_numbers(&line)).or_else(|| day_and_weekday(&line))
    }
}

fn is_valid(line: &CronLine<'_>) -> bool {
    Cron::new(line).is_ok()
}

/// `?` belongs in the day or weekday field. Anywhere else, it shows that the author assumed a different field order.
fn misplaced_question_mark(line: &CronLine<'_>) -> Option<CronAmbiguity> {
    if ![line.second, line.minute, line.hour, line.month, line.year].iter().any(|field| field.contains('?')) {
        return None;
    }
    let plain = line.to_string().replace('?', "*");
    let wrapped = format!("cron({line})");
    let is_of_amazon = CronLine::split(&wrapped).is_ok_and(|other| {
        is_valid(&other) && [other.day, other.weekday].contains(&"?") && line.to_string().matches('?').count() == 1
    });
    let advice = match (is_of_amazon, is_valid(line)) {
        (true, true) => format!(
            "six fields begin with seconds here, but with minutes in AWS; write \"{wrapped}\" if the line is from AWS, or \"{plain}\" if it begins with seconds"
        ),
        (true, false) => format!("six fields begin with seconds here, but with minutes in AWS; write \"{wrapped}\""),
        (false, true) => {
            format!("? belongs in the day or weekday field; check the order of the fields, or write \"{plain}\"")
        }
        (false, false) => return None,
    };
    Some(CronAmbiguity { advice, present_meaning: format!("as \"{plain}\"") })
}

fn weekdays_in_names(line: &CronLine<'_>, numbering: WeekdayNumbering) -> Option<String> {
    let list = normalised(line.required_weekdays().unwrap_or(line.weekday));
    DayRule::of_week(&list, numbering).ok().map(|rules| in_names(&rules))
}

/// The weekday numberings of the schedulers that accept such a line.
fn numberings(line: &CronLine<'_>) -> &'static [WeekdayNumbering] {
    use WeekdayNumbering::{Crontab, Quartz, Spring};
    // Quartz and AWS require a question mark. Crontab, Spring and Kubernetes number the days alike, and the last two accept one.
    match (line.layout, [line.day, line.weekday].contains(&"?")) {
        (CronLayout::Crontab, false) => &[Crontab],
        (CronLayout::Crontab, true) | (CronLayout::WithYears, false) => &[Quartz, Crontab],
        (CronLayout::WithSeconds, false) => &[Crontab, Spring],
        (CronLayout::WithSeconds, true) => &[Quartz, Crontab, Spring],
        (CronLayout::WithYears, true) | (CronLayout::Amazon, _) => &[Quartz],
    }
}

fn weekday_numbers(line: &CronLine<'_>) -> Option<CronAmbiguity> {
    if line.weekday == "*" {
        return None;
    }
    // If `*/2` is replaced by names, both the weekday and the day must still match.
    let plus = if is_wildcard(line.day) || line.takes_either_day() { "" } else { "+" };
    let rewritten = |numbering| {
        let weekday = format!("{plus}{}", weekdays_in_names(line, numbering)?);
        let other = CronLine { weekday: &weekday, ..*line };
        is_valid(&other).then(|| other.to_string())
    };
    let own = rewritten(line.numbering());
    let mut meanings: Vec<(String, WeekdayNumbering)> = Vec::new();
    for (text, numbering) in numberings(line).iter().filter_map(|one| Some((rewritten(*one)?, *one))) {
        if meanings.iter().all(|(known, _)| *known != text) {
            meanings.push((text, numbering));
        }
    }
    if meanings.iter().all(|(text, _)| Some(text) == own.as_ref()) {
        return None;
    }
    let choice = |(text, numbering): &(String, WeekdayNumbering)| match numbering {
        WeekdayNumbering::Quartz => format!("\"{text}\" if 1 is Sunday, as in Quartz and AWS"),
        WeekdayNumbering::Crontab => format!("\"{text}\" if 0 is Sunday, as in crontab"),
        WeekdayNumbering::Spring => format!("\"{text}\" if steps begin with Monday, as in Spring"),
    };
    let choices = meanings.iter().map(choice).collect::<Vec<_>>().join(", or ");
    Some(CronAmbiguity {
        advice: format!("schedulers number the weekdays differently; write {choices}"),
        present_meaning: format!("as \"{}\"", own.unwrap_or_default()),
    })
}

/// Crontab runs on the days that match either field. Spring requires both, and Quartz and AWS refuse such a line.
fn day_and_weekday(line: &CronLine<'_>) -> Option<CronAmbiguity> {
    if line.layout == CronLayout::Crontab || !line.takes_either_day() || !is_valid(line) {
        return None;
    }
    let names = weekdays_in_names(line, line.numbering())?;
    let required = format!("+{names}");
    let both = CronLine { weekday: &required, ..*line };
    let either = if line.second.parse::<u8>() == Ok(0) && line.year == "*" {
        format!("\"{}\"", CronLine { layout: CronLayout::Crontab, weekday: &names, ..*line })
    } else {
        "two schedules".to_owned()
    };
    Some(CronAmbiguity {
        advice: format!(
            "schedulers combine a day and a weekday differently; write \"{both}\" if both must match, as in Spring, \
             or {either} if either suffices, as in crontab"
        ),
        present_meaning: "on days that match either field".to_owned(),
    })
}

/// For a line in a known dialect, explains why it cannot be read and what to write instead.
pub(crate) fn advice_for_unreadable(expression: &str) -> Option<String> {
    let words: Vec<&str> = expression.split_whitespace().collect();
    let expression = expression.trim();
    zone_prefix(&words)
        .or_else(|| interval(expression, &words))
        .or_else(|| single_time(expression))
        .or_else(|| hashed_values(&words))
        .or_else(|| trailing_command(&words))
        .or_else(|| CronAmbiguity::of(expression).map(|ambiguity| ambiguity.advice))
}

fn zone_prefix(words: &[&str]) -> Option<String> {
    let (first, rest) = words.split_first()?;
    let (_, zone) = first.split_once('=').filter(|(key, _)| ["CRON_TZ", "TZ"].contains(&&*key.to_ascii_uppercase()))?;
    Some(format!("the time zone is a separate setting; write \"{}\" and set the time zone {zone}", rest.join(" ")))
}

/// Recognises AWS's `rate(5 minutes)` and Go's `@every 5m`.
fn interval(expression: &str, words: &[&str]) -> Option<String> {
    let span = match (words, argument_of("rate", expression)) {
        ([shorthand, span], _) if shorthand.eq_ignore_ascii_case("@every") => (*span).to_owned(),
        (_, rate) => {
            let (count, unit) = rate?.trim().split_once(' ')?;
            let unit = unit.trim().to_ascii_lowercase();
            let unit = ["minute", "hour", "day"].into_iter().find(|known| unit.trim_end_matches('s') == *known)?;
            format!("{}{}", count.parse::<u32>().ok()?, &unit[..1])
        }
    };
    Some(format!("an interval is not a cron line; remove cron and set every to {span}"))
}

/// Recognises AWS's `at(2027-03-26T16:30:00)`.
fn single_time(expression: &str) -> Option<String> {
    let time: jiff::civil::DateTime = argument_of("at", expression)?.trim().parse().ok()?;
    Some(format!("a single time needs a line with a year; write \"{}\"", time.strftime("%-S %-M %-H %-d %-m ? %Y")))
}

/// Jenkins derives the value of `H` from the name of the job.
fn hashed_values(words: &[&str]) -> Option<String> {
    let fixed = |item: &str, lowest: &str| {
        let Some(rest) = item.strip_prefix(['H', 'h']) else { return item.to_owned() };
        match rest.strip_prefix('(').and_then(|rest| rest.split_once(')')) {
            Some((range, "")) => range.split('-').next().unwrap_or(range).to_owned(),
            Some((range, step)) => format!("{range}{step}"),
            None if rest.is_empty() => lowest.to_owned(),
            None => format!("*{rest}"),
        }
    };
    let lowest = ["0", "0", "0", "1", "1", "sun"];
    let lowest = lowest.get(lowest.len().checked_sub(words.len())?..)?;
    let fields = words
        .iter()
        .zip(lowest)
        .map(|(field, lowest)| field.split(',').map(|item| fixed(item, lowest)).collect::<Vec<_>>().join(","));
    let line = fields.collect::<Vec<_>>().join(" ");
    (line != words.join(" ") && is_valid(&CronLine::split(&line).ok()?))
        .then(|| format!("H stands for a value that Jenkins picks; choose the values yourself, such as \"{line}\""))
}

/// Recognises a whole crontab line, including its command.
fn trailing_command(words: &[&str]) -> Option<String> {
    let (times, command) = words.split_at_checked(5)?;
    let line = times.join(" ");
    let has_path = command.iter().any(|word| ["/", "./", "~/"].iter().any(|start| word.starts_with(start)));
    (has_path && is_valid(&CronLine::split(&line).ok()?))
        .then(|| format!("a cron line has no command; write \"{line}\" and put the work into steps"))
}
