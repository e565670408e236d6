//! Lines that were written for Quartz, AWS, Spring, Jenkins and Kubernetes.

use flotilla_timetable::CronAmbiguity;

use crate::{assert_firings, cron, ms};

/// The reason why the line is refused for a new schedule.
fn refusal(expression: &str) -> Option<String> {
    let unreadable = cron(expression, "UTC").err().map(|error| error.to_string());
    unreadable.or_else(|| CronAmbiguity::of(expression).map(|ambiguity| ambiguity.advice))
}

#[test]
fn unambiguous_lines_run_when_their_authors_expect() {
    for (expression, times) in [
        ("0 15 10 ? * MON-FRI", "2027-01-01T10:15Z 2027-01-04T10:15Z"),
        ("0 0/30 9 1/1 * ? *", "2027-01-01T09:00Z 2027-01-01T09:30Z 2027-01-02T09:00Z"),
        ("0 15 10 ? * 6L *", "2027-01-29T10:15Z 2027-02-26T10:15Z"),
        ("0 0 0 ? * 6#3 2027-2028", "2027-01-15 2027-02-19"),
        ("0 0 0 ? * L *", "2027-01-02 2027-01-09"),
        ("0 0 0 ? * 7-2 *", "2027-01-02 2027-01-03 2027-01-04 2027-01-09"),
        ("0 0 0 1 1 ? 2027,2030/80", "2027-01-01 2030-01-01 2110-01-01"),
        ("cron(0 12 * * ? *)", "2027-01-01T12Z 2027-01-02T12Z"),
        ("cron(0 18 ? * 2-6 *)", "2027-01-01T18Z 2027-01-04T18Z 2027-01-05T18Z"),
        ("CRON( 0 0 ? * 1 2027 )", "2027-01-03 2027-01-10"),
        // Spring: no question mark, or a 0 that Quartz does not have.
        ("0 0 0 * * 1-5", "2027-01-01 2027-01-04"),
        ("0 0 0 * * 5L", "2027-01-29 2027-02-26"),
        ("0 0 0 ? * 0", "2027-01-03 2027-01-10"),
        ("0 0 0 13 * +fri", "2027-08-13 2028-10-13"),
        ("0 0 13 * fri", "2027-01-08 2027-01-13 2027-01-15"),
        // 15 May 2027 is a Saturday, and 15 August a Sunday.
        ("0 0 0 15W * ?", "2027-04-15 2027-05-14 2027-06-15 2027-07-15 2027-08-16"),
        ("0 0 0 1W * ?", "2027-04-01 2027-05-03 2027-06-01"),
        ("0 0 0 31W * ?", "2027-01-29 2027-03-31 2027-05-31"),
        ("0 0 0 LW * ?", "2027-01-29 2027-02-26 2027-03-31"),
        ("0 0 0 L-1W * ?", "2027-01-29 2027-02-26 2027-03-30"),
    ] {
        assert_eq!(refusal(expression), None, "{expression}");
        assert_firings(&cron(expression, "UTC").unwrap(), times);
    }
}

#[test]
fn errors_suggest_replacement_lines() {
    for (expression, lines) in [
        ("0 15 10 ? * 6L", &["0 15 10 ? * friL", "0 15 10 ? * satL"][..]),
        ("0 0 9 ? * 2-6", &["0 0 9 ? * mon-fri", "0 0 9 ? * tue-sat"]),
        ("0 9 ? * 2#1,7", &["0 9 ? * sat,mon#1", "0 9 ? * sun,tue#1"]),
        ("0 0 9 ? * L", &["0 0 9 ? * sat"]),
        ("0 0 9 * * 1 2027", &["0 0 9 * * sun 2027", "0 0 9 * * mon 2027"]),
        ("0 0 9 * * 0 *", &["0 0 9 * * sun *"]),
        ("0 0 9 * * */3", &["0 0 9 * * sun,wed,sat", "0 0 9 * * sun-mon,thu"]),
        ("0 0 9 13 * */3", &["0 0 9 13 * +sun,wed,sat", "0 0 9 13 * +sun-mon,thu"]),
        ("0 12 * * ? *", &["cron(0 12 * * ? *)", "0 12 * * * *"]),
        ("0 18 ? * MON-FRI *", &["cron(0 18 ? * MON-FRI *)"]),
        ("0 8 1 * ? 2027", &["cron(0 8 1 * ? 2027)"]),
        ("0 0 12 ? *", &["0 0 12 * *"]),
        ("0 0 9 1-7 * MON", &["0 0 9 1-7 * +mon", "0 9 1-7 * mon"]),
        ("30 0 9 13 * 5", &["30 0 9 13 * +fri"]),
        ("cron(0 9 13 * 6 *)", &["cron(0 9 13 * +fri *)", "0 9 13 * fri"]),
        ("CRON_TZ=Europe/Berlin 0 9 * * 1-5", &["0 9 * * 1-5"]),
        ("TZ=Asia/Tokyo @daily", &["@daily"]),
        ("at(2027-03-26T16:30:00)", &["0 30 16 26 3 ? 2027"]),
        ("H H(8-17)/2 H * *", &["0 8-17/2 1 * *"]),
        ("H/15 H(2-5) * * 1-5", &["*/15 2 * * 1-5"]),
        ("30 6 * * 1 root /usr/bin/send --all", &["30 6 * * 1"]),
        ("30 6 * * 1 ./send.sh", &["30 6 * * 1"]),
    ] {
        let text = refusal(expression).expect(expression);
        assert_eq!(text.split('"').skip(1).step_by(2).collect::<Vec<_>>(), lines, "{expression}: {text}");
        lines.iter().for_each(|line| assert_eq!(refusal(line), None, "{line}"));
    }
}

#[test]
fn other_errors_name_the_setting_or_the_field() {
    for (expression, words) in [
        ("rate(5 minutes)", "set every to 5m"),
        ("rate(1 day)", "set every to 1d"),
        ("@every 90s", "set every to 90s"),
        ("CRON_TZ=Europe/Berlin 0 9 * * *", "set the time zone Europe/Berlin"),
        ("cron(0 12 * * ?)", "has 6 fields"),
        ("cron(0 12 ? * 0 *)", "values from 1 to 7"),
        ("0 0 0 1 1 ? 2030-2027", "not a valid year"),
        ("0 0 0 1-5W * ?", "not a valid day of the month"),
        ("0 0 0 5C * ?", "not a valid day of the month"),
        ("0 0 0 29 2 ? 2027", "never fires"),
    ] {
        let text = refusal(expression).expect(expression);
        assert!(text.contains(words), "{expression}: {text}");
    }
}

#[test]
fn stored_ambiguous_lines_keep_their_times() {
    for (expression, meaning, times) in [
        ("0 15 10 ? * 6L", "as \"0 15 10 ? * satL\"", "2027-01-30T10:15Z 2027-02-27T10:15Z"),
        ("0 12 * * ? *", "as \"0 12 * * * *\"", "2027-01-01T00:12Z 2027-01-01T01:12Z"),
        ("0 0 0 13 * fri", "on days that match either field", "2027-01-08 2027-01-13 2027-01-15"),
    ] {
        let timetable = cron(expression, "UTC").unwrap();
        assert_firings(&timetable, times);
        assert_eq!(CronAmbiguity::of(expression).unwrap().present_meaning, meaning);
    }
}

#[test]
fn a_line_with_years_eventually_stops_firing() {
    for expression in ["0 0 0 1 1 ? 2027", "cron(0 * 1 1 ? 2027)"] {
        let timetable = cron(expression, "Europe/Berlin").unwrap();
        assert_eq!(timetable.next_after(0), Some(ms("2027-01-01T00+01")));
        assert_eq!(timetable.next_after(ms("2027-01-02")), None);
    }
}
