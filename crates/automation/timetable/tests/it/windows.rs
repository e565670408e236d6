//! Maintenance windows.

use flotilla_timetable::{TimetableError, Windows, Zone};
use jiff::Timestamp;

fn parse(texts: &str) -> Result<Windows, TimetableError> {
    Windows::parse(&texts.split(',').map(str::to_owned).collect::<Vec<_>>(), &Zone::parse("Europe/Berlin").unwrap())
}

#[test]
fn a_window_includes_its_start_and_excludes_its_end() {
    let ms = |text: &str| text.parse::<Timestamp>().unwrap().as_millisecond() as u64;
    // 2027-01-09 is a Saturday. The clocks change on 2027-03-28 and 2027-10-31.
    for (windows, now, end) in [
        ("Sun 02:00-04:00", "2027-01-10T01:59:59+01", None),
        ("Sun 02:00-04:00", "2027-01-10T02:00+01", Some("2027-01-10T04:00+01")),
        ("Sun 02:00-04:00", "2027-01-10T04:00+01", None),
        ("sunday 2:00 - 4:00", "2027-01-17T03:00+01", Some("2027-01-17T04:00+01")),
        ("Mon-Fri 23:30-00:15", "2027-01-09T00:10+01", Some("2027-01-09T00:15+01")),
        ("Mon-Fri 23:30-00:15", "2027-01-11T00:10+01", None),
        ("Sat-Mon 00:00-24:00", "2027-01-09T12:00+01", Some("2027-01-12T00:00+01")),
        ("daily 12:00-13:00", "2027-07-07T12:30+02", Some("2027-07-07T13:00+02")),
        ("Sat 22:00-Mon 06:00", "2027-01-10T12:00+01", Some("2027-01-11T06:00+01")),
        ("2027-01-09 22:00-06:00", "2027-01-10T05:00+01", Some("2027-01-10T06:00+01")),
        ("2027-01-09 22:00-06:00", "2027-01-17T05:00+01", None),
        ("2027-01-01 00:00-2027-01-10 03:00,Sun 02:00-04:00", "2027-01-05T00:00+01", Some("2027-01-10T04:00+01")),
        ("Sun 01:00-04:00", "2027-03-28T01:30+01", Some("2027-03-28T04:00+02")),
        ("Sun 02:00-04:00", "2027-10-31T02:30+02", Some("2027-10-31T04:00+01")),
    ] {
        assert_eq!(parse(windows).unwrap().end_of_current(ms(now)), end.map(ms), "{windows} at {now}");
    }
}

#[test]
fn an_unclear_window_is_refused() {
    for text in [
        "",
        "Sun",
        "02:00-04:00",
        "Sun 02:00",
        "Sun 02:00-02:00",
        "Sun 04:00-Sun 02:00",
        "Sun 24:00-02:00",
        "Sun 02:60-04:00",
        "Son 02:00-04:00",
        "Sun 02:0é-04:00",
        "Mon-Fri 22:00-Sat 02:00",
        "Sat 22:00-2027-01-10 02:00",
        "2027-02-30 02:00-04:00",
        "2027-01-10 02:00-2027-01-09 04:00",
    ] {
        assert_eq!(parse(text).unwrap_err(), TimetableError::InvalidWindow(text.to_owned()));
    }
    assert_eq!(parse(&["Sun 02:00-04:00"; 65].join(",")).unwrap_err(), TimetableError::TooManyWindows(64));
}
