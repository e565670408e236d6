//! Strings in schedules and routes: cron lines, and patterns with placeholders.

use flotilla_model::{BlobId, FilePath, FileSubject, Sha256, TransferId, WorkFile};
use flotilla_routes::{Naming, Placeholders};
use flotilla_timetable::{Holidays, Timetable, Zone};
use serde_json::json;

use super::{account, assert_storable, texts};

/// The lines of an input: the expression, the zone, a time in seconds since 1970, and holidays.
pub(super) fn cron_lines() -> Vec<Vec<u8>> {
    texts(&[
        "*/15 22-2 * jan-mar,12 fri-mon\nUTC\n1800000000",
        "30 30 2 * * ?\nEurope/Berlin\n1806195000\n12-25\n2027-03-26",
        "0 */2 L,L-2,1/7 * *\nAustralia/Lord_Howe\n1806760000",
        "0 0 * * mon#2,5L\nAmerica/Sao_Paulo\n1539000000",
        "* * * * *\nPacific/Apia\n1325239000",
        "0 0 9 LW,15W * ? 2027-2031/2\nEurope/Berlin\n1800000000",
        "cron(0 * ? * 6#3 *)\nAmerica/New_York\n1800000000",
        "0-29/10 2 13 * +fri\nUTC\n1800000000",
        "@yearly\nAsia/Kathmandu\n253370000000",
    ])
}

/// Checks that firing times are whole seconds in ascending order, and that searches from different start times agree on them.
pub(super) fn check_cron(input: &[u8]) -> bool {
    let Some((timetable, mut after_ms)) = read_schedule(input) else { return false };
    assert!(timetable.next_after(0).is_some(), "a schedule that never fires is accepted");
    for _ in 0..3 {
        let Some(next_ms) = timetable.next_after(after_ms) else { break };
        assert!(next_ms > after_ms && next_ms.is_multiple_of(1000), "{next_ms} follows {after_ms}");
        assert_eq!(timetable.next_after(next_ms - 1), Some(next_ms));
        assert_eq!(timetable.next_after(after_ms.midpoint(next_ms)), Some(next_ms));
        assert_eq!(timetable.last_within(after_ms, next_ms), Some(next_ms));
        after_ms = next_ms;
    }
    true
}

fn read_schedule(input: &[u8]) -> Option<(Timetable, u64)> {
    let mut lines = str::from_utf8(input).ok()?.lines();
    let expression = lines.next()?;
    let zone = Zone::parse(lines.next().unwrap_or("UTC")).ok()?;
    let seconds: u64 = lines.next().and_then(|line| line.parse().ok()).unwrap_or_default();
    let holidays = Holidays::parse(&lines.map(str::to_owned).collect::<Vec<_>>()).ok()?;
    Some((Timetable::cron(expression, zone, holidays).ok()?, seconds.saturating_mul(1000)))
}

/// The lines of an input: the pattern, the path of a partner's file, and a time in milliseconds since 1970.
pub(super) fn patterns() -> Vec<Vec<u8>> {
    texts(&[
        "{folder}/{stem}-{part:2}.{ext}\nin/PAY_{date}-7.csv\n1800000000000",
        "{{{account}} {event} {counter} {counter:4} {count} {size} {sha256} {transfer}\n.profile\n0",
        "{date} {time} {date:%d.%m. %_10H:%-M %Z %3f@Europe/Berlin}\na\n253402207200000",
        "{stem|field:-1:_|slice:2:-2|upper}/{value.id|replace:1:ä}{date-2wd(target):%d@Asia/Tokyo}{date+1d}\na_äb-c.x\n1800000000000",
        "{path}/{name}: {files} {reason}\nä/...csv\n1",
    ])
}

/// Checks that the expanded text is bounded, that a doubled brace yields one brace, and that the resulting names can be stored.
pub(super) fn check_pattern(input: &[u8]) -> bool {
    let Ok(mut lines) = str::from_utf8(input).map(str::lines) else { return false };
    let pattern = lines.next().unwrap_or_default();
    let Ok(path) = FilePath::parse(lines.next().unwrap_or("a")) else { return false };
    let at_ms = lines.next().and_then(|line| line.parse().ok()).unwrap_or_default();
    let file = FileSubject { path, blob: BlobId(1), length: 2, sha256: Sha256([3; 32]), transfer: TransferId(4) };
    let files = [WorkFile { account: account(), file }];
    let values = Placeholders { account: "alice", files: &files, at_ms, reason: "{name}", ..Placeholders::default() };
    assert_eq!(values.fill(&pattern.replace('{', "{{"), 0).ok().as_deref(), Some(pattern));
    let Ok(text) = values.fill(pattern, 0) else { return false };
    // A placeholder expands to a path, or to a time field with at most 255 bytes of padding. A filter may lengthen it.
    let least = if pattern.contains('|') { FilePath::MAX_LENGTH } else { 255 };
    assert!(text.len() <= pattern.len() * files[0].file.path.as_str().len().max(least), "{text}");
    if let Ok(folder) = values.folder(pattern, 0) {
        assert_storable(&folder);
    }
    let step = json!({"type": "move", "folder": pattern, "name": pattern});
    let action = serde_json::from_value(step).expect("a step takes any text as a pattern");
    for path in Naming::of(&action, files.len()).paths(&values).unwrap_or_default() {
        assert_storable(path.as_str());
    }
    true
}
