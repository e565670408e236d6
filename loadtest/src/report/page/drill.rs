//! The report of a drill as one self-contained page, to be printed or filed.

use super::super::drill::{COLUMNS, DrillRecord, RESTORE_COLUMNS, cells, facts};
use super::tables::{check_row, table};
use super::{STYLE, text};

/// The table of rounds is wider than a sheet in portrait format.
const OWN_STYLE: &str = "@page { size: landscape; }\n@media print { .scroll { overflow: visible; } .totals { font-size: 11px; } }\n\
     .cases { list-style: disc; padding-left: 20px; }\n\
     .signatures { display: flex; gap: 32px; margin-top: 56px; break-inside: avoid; }\n\
     .signatures p { flex: 1; border-top: 1px solid var(--quiet); color: var(--quiet); font-size: 12.5px; }\n";

const SIGNATURES: &str =
    "<div class=\"signatures\"><p>Performed by (name, date)</p><p>Reviewed by (name, date)</p></div>\n";

const METHOD: [&str; 6] = [
    "<b>Interruption</b> is the longest time that a partner of the surviving zone waited from its first attempt to the acknowledgement \
     of an upload. <b>Wait on return</b> is the same time while the lost zone came back.",
    "<b>Retried</b> counts the uploads in the surviving zone that failed at first. <b>Uploads</b> counts those that began and were \
     acknowledged there while the other zone was away.",
    "<b>Verified</b> counts the uploads that were compared byte by byte while the zone was away: all that had not yet survived a loss \
     of this zone, and a sample of the older files. Files are read through the surviving nodes, and scheduled sends at the receiving \
     site. After the last round, all uploads are compared again.",
    "<b>Lost</b> counts acknowledged files that could not be read or had other bytes, and scheduled sends that did not arrive. \
     <b>Duplicated</b> counts files that arrived at the site a second time.",
    "<b>Recovery</b> is the time from the end of the fault until all five nodes voted, every file had copies in both zones, and all \
     partners uploaded again.",
    "Each fault begins when a scheduled send has begun to write at the receiving site. A cut drops packets between nodes silently. \
     Partners and the receiving site still reach both zones. If the zones are cut from each other while both reach the witness, the \
     cluster decides which zone continues.",
];

const METHOD_OF_PROMOTIONS: [&str; 2] = [
    "<b>Restored</b> and <b>Held</b> count the items in the report of <code>flotilla reserve late-files --restore</code>, and <b>Named</b> \
     those that it left to a person. <b>Answers</b> counts the unknown outcomes, which the drill answers by looking at the receiving site.",
    "<b>Lost</b> counts acknowledged files that were not named, and are missing in the new cluster or the receiving site. <b>Duplicated</b> \
     counts files that arrived at the receiving site a second time, or kept their temporary name too.",
];

pub(in crate::report) fn html(drill: &DrillRecord) -> String {
    let badge = |is_good: bool, good: &str, bad: &str| {
        let (class, word) = if is_good { ("good", good) } else { ("bad", bad) };
        format!("<span class=\"verdict {class}\">{word}</span>")
    };
    let goal = (!drill.is_of_promotions()).then(|| badge(drill.is_goal_met(), "✓ time goal met", "✕ time goal MISSED"));
    let badges = badge(drill.has_passed(), "✓ passed", "✕ FAILED") + goal.unwrap_or_default().as_str();
    let fact = |(name, value): (&str, String)| format!("<div><dt>{name}</dt><dd>{}</dd></div>\n", text(&value));
    let facts: String = facts(drill).into_iter().map(fact).collect();
    let checks: Vec<String> = drill.checks().iter().map(check_row).collect();
    let checks = table("A failed check fails the drill", &["Result", "Check", "Found"], "checks", &checks);
    let (rounds, method) = if drill.is_of_promotions() {
        let rows: Vec<String> = drill.restores.iter().map(|one| row(one.has_passed(), &one.cells())).collect();
        (
            table("Each round loses the main cluster and promotes its reserve", &RESTORE_COLUMNS, "totals", &rows),
            &METHOD_OF_PROMOTIONS[..],
        )
    } else {
        let rows: Vec<String> =
            drill.rounds.iter().map(|round| row(round.has_passed(), &cells(round, drill.goal_ms))).collect();
        (table("Each round loses one zone and brings it back", &COLUMNS, "totals", &rows), &METHOD[..])
    };
    let cases = drill.not_tested.iter().map(|case| format!("<li>{}</li>\n", text(case))).collect::<Vec<_>>().concat();
    let method = method.iter().map(|paragraph| format!("<p>{paragraph}</p>\n")).collect::<Vec<_>>().concat();
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>Drill: loss of a data centre</title>\n<style>\n{STYLE}{OWN_STYLE}</style>\n</head>\n<body>\n\
         <header>\n<p class=\"kind\">Flotilla drill</p>\n<div class=\"title\"><h1>Loss of a data centre</h1>{badges}</div>\n\
         <p class=\"description\">{}</p>\n<dl class=\"facts\">\n{facts}</dl>\n</header>\n<main>\n\
         <section>\n<h2>Checks</h2>\n{checks}</section>\n\
         <section>\n<h2>Not tested</h2>\n<ul class=\"cases\">\n{cases}</ul>\n</section>\n\
         <section>\n<h2>Rounds</h2>\n{rounds}</section>\n{SIGNATURES}</main>\n\
         <footer>\n{method}<p>Raw data: <a href=\"drill.json\">drill.json</a>, <a href=\"rounds.csv\">rounds.csv</a></p>\n</footer>\n\
         </body>\n</html>\n",
        text(&drill.verdict()),
    )
}

/// The first cell is the round's number.
fn row(has_passed: bool, cells: &[String]) -> String {
    let class = if has_passed { "" } else { " class=\"bad\"" };
    let others = cells[1..].iter().map(|cell| format!("<td{class}>{}</td>", text(cell))).collect::<Vec<_>>().concat();
    format!("<tr><th scope=\"row\">{}</th>{others}", cells[0])
}
